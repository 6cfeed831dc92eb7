/* The flags of kv_gateway.h on a simulated cluster: long queues for a lock, and majorities that vanish during a commit. */
#include "unit/sim/txn_user.h"

#include "kv_gateway.h"

enum { RIVALS = 6, TIMEOUT_MS = 2000, DELAY_US = 150000 };

static void on_ordered(const struct kv_result *r, void *arg)
{
    assert_int_equal(r->status, KV_OK);
    assert_false(r->unordered);
    on_single(r, arg);
}

static void begin_single(struct user *u, enum client_op op)
{
    static const struct kv_update ADD = {.what = KV_ADD, .number = 1};
    submit(u, (struct client_order){.op = op,
                                    .key = bytes_str("a"),
                                    .value = bytes_str(op == CLIENT_PUT ? "7" : ""),
                                    .update = &ADD,
                                    .callback.result = on_ordered});
}

static void patient_requests_outlast_a_queue_of_slow_transactions(void **state)
{
    struct user *u = *state, rivals[RIVALS];
    for (uint32_t i = 0; i < NODES * NODES; i++) {
        struct sim_link *link = sim_link(u->sim, 1 + i / NODES, 1 + i % NODES);
        link->delay_min_us = link->delay_max_us = DELAY_US;
    }
    sim_run(u->sim, 30 * SECOND_US);
    u->request = (struct kv_request){.timeout_ms = TIMEOUT_MS, .flags = KV_PATIENT};
    for (struct user *rival = rivals; rival < rivals + RIVALS; rival++) {
        *rival = (struct user){.sim = u->sim, .request = u->request};
        connect(rival);
        begin(rival, TXN(WRITES(PUT("a", "3"), PUT("b", "3"), PUT("c", "3"))));
    }
    sim_run(u->sim, SECOND_US);
    begin_single(u, CLIENT_PUT);
    begin_single(u, CLIENT_PUT);
    begin_single(u, CLIENT_UPDATE);
    u->request.flags |= KV_STRICT;
    begin_single(u, CLIENT_GET);
    await(u);
    for (struct user *rival = rivals; rival < rivals + RIVALS; rival++) {
        assert_int_equal(await(rival), KV_OK);
        sim_kv_destroy(rival->kv);
    }
}

/* Finds a key after "a" that shares at most one replica with it, and two of the key's replicas that "a" does not need. */
static struct kv_key distant_key(struct sim *s, uint32_t own[2])
{
    static char key[16];
    uint32_t a[PREFERENCE_MAX], at[PREFERENCE_MAX];
    places(s, "a", a);
    for (uint32_t n = 0, found = 0; found < 2; n++) {
        (void)snprintf(key, sizeof key, "k%u", n);
        places(s, key, at);
        found = 0;
        for (uint32_t i = 0; i < 3 && found < 2; i++)
            if (at[i] != a[0] && at[i] != a[1] && at[i] != a[2])
                own[found++] = at[i];
    }
    return (struct kv_key){key, strlen(key)};
}

static bool has_sent_commit(struct sim *s, void *user)
{
    return ((struct user *)user)->steps == 3;
}

static struct kv_key lose_secondary_during_commit(struct user *u, uint32_t victims[2])
{
    struct kv_key key = distant_key(u->sim, victims);
    u->request.flags = KV_PATIENT | KV_TXN_PUBLISH;
    u->steps = 0;
    begin(u, TXN(WRITES(PUT("a", "x"), {.key = key, .value = "y", .value_len = 1})));
    expect(u->sim, sim_run_until(u->sim, has_sent_commit, u, SECOND_US));
    sim_kill(u->sim, victims[0]);
    sim_kill(u->sim, victims[1]);
    await(u);
    return key;
}

static void patience_ends_at_a_lock_that_cannot_be_resolved(void **state)
{
    struct user *u = *state;
    uint32_t victims[2];
    lose_secondary_during_commit(u, victims);
    assert_int_equal(run(u, TXN(READS(KEY("a")))), KV_E_UNAVAILABLE);
    assert_in_range(u->last.us, 1, 10 * SECOND_US);
}

static void a_recorded_commit_is_acknowledged_and_visible(void **state)
{
    struct user *u = *state;
    uint32_t victims[2], at[PREFERENCE_MAX];
    struct kv_key key = lose_secondary_during_commit(u, victims);
    assert_int_equal(u->last.outcome, KV_TXN_COMMITTED);
    assert_true(u->last.unordered);
    places(u->sim, "a", at);
    get_is(u->sim, sim_client(u->sim), at[0], "a", "x", NULL);
    get_is(u->sim, sim_client(u->sim), at[0], key.data, "y", NULL);

    submit(u, (struct client_order){.op = CLIENT_DEL, .key = bytes_str("a"), .callback.result = on_single});
    await(u);
    assert_int_equal(sim_start(u->sim, victims[0]), KV_OK);
    sim_run(u->sim, 10 * SECOND_US);
    assert_int_equal(run(u, TXN(READS(KEY("a"), key))), KV_OK);
    assert_string_equal(u->values, "-,y");
}

static void a_lock_that_replaces_a_prelock_reads_the_put_beside_it(void **state)
{
    struct user *u = *state;
    u->request.flags = KV_TXN_PRELOCK;
    assert_int_equal(run(u, TXN(READS(KEY("a")))), KV_OK);
    u->request = (struct kv_request){.w = 1};
    submit(u, (struct client_order){.op = CLIENT_PUT,
                                    .key = bytes_str("a"),
                                    .value = bytes_str("7"),
                                    .callback.result = on_single});
    await(u);
    u->request = (struct kv_request){.flags = KV_TXN_PRELOCK};
    sim_run(u->sim, 3 * SECOND_US); /* The next round begins with a prepare, and so finds the put. */
    assert_int_equal(run(u, TXN(READS(KEY("a")))), KV_OK);
    assert_string_equal(u->values, "7");
}

static void the_nodes_leave_a_prelock_for_as_long_as_it_asks(void **state)
{
    enum { HOLD_MS = 7000 };
    struct user *u = *state,
                holder = {.sim = u->sim, .request = {.flags = KV_TXN_PRELOCK, .ttl_ms = HOLD_MS}};
    connect(&holder);
    assert_int_equal(run(&holder, TXN(READS(KEY("a"), KEY("b")))), KV_OK);
    sim_kv_destroy(holder.kv);
    u->request.flags = KV_PATIENT;
    assert_int_equal(run(u, TXN(WRITES(PUT("b", "3")))), KV_OK);
    assert_in_range(u->last.us / 1000, HOLD_MS, 2 * HOLD_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TXN_TEST(patient_requests_outlast_a_queue_of_slow_transactions),
        TXN_TEST(patience_ends_at_a_lock_that_cannot_be_resolved),
        TXN_TEST(a_recorded_commit_is_acknowledged_and_visible),
        TXN_TEST(a_lock_that_replaces_a_prelock_reads_the_put_beside_it),
        TXN_TEST(the_nodes_leave_a_prelock_for_as_long_as_it_asks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
