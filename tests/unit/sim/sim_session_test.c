/* Sessions on a simulated cluster: when they stay available, and when they fail. */
#include "unit/sim/sim_support.h"

#include <stdio.h>

#include "client/session/session.h"
#include "sim/world/kv.h"
#include "sim/world/operator.h"
#include "sim/world/rings.h"

enum { NODES = 5, MANY_KEYS = 400 };

#define COLLECTED_US (200 * SECOND_US)

static const struct kv_request ONE = {.r = 1, .w = 1};

struct user {
    struct sim *sim;
    struct sim_kv *kv;
    struct kv_session *session;
    uint32_t pending, failed;
    struct kv_result last;
    char value[32], message[300];
};

static void on_result(const struct kv_result *r, void *arg)
{
    struct user *u = arg;
    u->pending--;
    u->failed += r->status != KV_OK;
    u->last = *r;
    (void)snprintf(u->value, sizeof u->value, "%.*s", (int)r->value_len, (const char *)r->value);
    (void)snprintf(u->message, sizeof u->message, "%s", r->message);
}

static bool is_idle(struct sim *s, void *user)
{
    return ((struct user *)user)->pending == 0;
}

static void submit(struct user *u, struct client_order order)
{
    order.session = u->session;
    order.callback.result = on_result;
    order.arg = u;
    u->pending++;
    assert_int_equal(sim_kv_submit(u->kv, &order), KV_OK);
}

static int await(struct user *u)
{
    expect(u->sim, sim_run_until(u->sim, is_idle, u, 60 * SECOND_US));
    return u->last.status;
}

static void begin_put(struct user *u, const char *key, const char *value, const struct kv_request *request)
{
    submit(u, (struct client_order){
                  .op = CLIENT_PUT, .key = bytes_str(key), .value = bytes_str(value), .request = request});
}

static int put(struct user *u, const char *key, const char *value, const struct kv_request *request)
{
    begin_put(u, key, value, request);
    return await(u);
}

static void begin_get(struct user *u, const char *key)
{
    submit(u, (struct client_order){.op = CLIENT_GET, .key = bytes_str(key), .request = &ONE});
}

static int get(struct user *u, const char *key)
{
    begin_get(u, key);
    return await(u);
}

static const char *key_of(uint32_t number)
{
    static char key[16];
    (void)snprintf(key, sizeof key, "key-%u", number);
    return key;
}

static int set_up(void **state)
{
    static struct user u;
    u = (struct user){.sim = cluster(1, NODES)};
    u.kv = sim_kv_create(u.sim);
    *state = &u;
    return session_open(bytes_str(KV_SESSION_NEW), &u.session);
}

static int tear_down(void **state)
{
    struct user *u = *state;
    session_unref(u->session);
    sim_kv_destroy(u->kv);
    sim_destroy(u->sim);
    return 0;
}

static void kill_all(struct user *u, const uint32_t *nodes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        sim_kill(u->sim, nodes[i]);
    expect(u->sim, sim_run_until(u->sim, is_settled, NULL, 60 * SECOND_US));
}

static void start_all(struct user *u, const uint32_t *nodes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(sim_start(u->sim, nodes[i]), KV_OK);
    sim_run(u->sim, 15 * SECOND_US);
}

static void a_write_on_a_dead_fallback_is_an_error_until_it_returns(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "k", at);
    assert_int_equal(put(u, "k", "old", &(struct kv_request){.w = 3}), KV_OK);
    kill_all(u, at, 3);
    assert_int_equal(put(u, "k", "new", &ONE), KV_OK);
    sim_kill(u->sim, at[3]);
    sim_kill(u->sim, at[4]);
    start_all(u, at, 3);
    get_is(u->sim, sim_client(u->sim), at[0], "k", "old", NULL);
    assert_int_equal(get(u, "k"), KV_E_UNAVAILABLE);
    submit(u, (struct client_order){.op = CLIENT_UPDATE,
                                    .key = bytes_str("k"),
                                    .update = &(struct kv_update){.what = KV_READ}});
    assert_int_equal(await(u), KV_E_UNAVAILABLE);

    for (uint32_t i = 0; i < 3; i++) {
        sim_cut(u->sim, at[3], at[i], true);
        sim_cut(u->sim, at[i], at[3], true);
    }
    start_all(u, at + 3, 1);
    assert_int_equal(get(u, "k"), KV_OK);
    assert_string_equal(u->value, "new");
}

static void a_conditional_write_waits_for_a_put_that_is_still_replicating(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "k", at);
    assert_int_equal(put(u, "k", "1", &(struct kv_request){.w = 3}), KV_OK);
    for (uint32_t node = 1; node <= NODES; node++) {
        struct sim_link *link = sim_link(u->sim, at[2], node);
        link->delay_min_us = link->delay_max_us = 150000;
    }
    assert_int_equal(put(u, "k", "10", &(struct kv_request){.w = 1, .via = sim_setup(u->sim, at[2])->name}),
                     KV_OK);
    submit(u, (struct client_order){.op = CLIENT_UPDATE,
                                    .key = bytes_str("k"),
                                    .update = &(struct kv_update){.what = KV_ADD, .number = 1}});
    assert_int_equal(await(u), KV_OK);
    assert_string_equal(u->value, "11");
}

static void a_long_session_survives_a_dead_node(void **state)
{
    struct user *u = *state;
    kill_all(u, (uint32_t[]){2}, 1);
    for (uint32_t i = 0; i < MANY_KEYS; i++)
        assert_int_equal(put(u, key_of(i), key_of(i), &ONE), KV_OK);
    start_all(u, (uint32_t[]){2}, 1);
    kill_all(u, (uint32_t[]){4}, 1);
    for (uint32_t i = 0; i < MANY_KEYS; i++) {
        assert_int_equal(get(u, key_of(i)), KV_OK);
        assert_string_equal(u->value, key_of(i));
    }
}

static void a_batch_may_be_larger_than_the_token(void **state)
{
    struct user *u = *state;
    for (uint32_t i = 0; i < MANY_KEYS; i++)
        begin_put(u, key_of(i), "first", &ONE);
    for (uint32_t i = 0; i < MANY_KEYS; i++)
        begin_get(u, key_of(i));
    await(u);
    assert_int_equal(u->failed, 0);
    begin_put(u, "k", "one", &ONE);
    begin_put(u, "k", "two", &ONE);
    assert_int_equal(get(u, "k"), KV_OK);
    assert_string_equal(u->value, "two");
}

static void a_full_token_refuses_writes_until_majorities_return(void **state)
{
    struct user *u = *state;
    uint32_t stored = 0;
    assert_int_equal(get(u, "k"), KV_E_NOT_FOUND);
    kill_all(u, (uint32_t[]){1, 2, 3, 4}, 4);
    while (stored < MANY_KEYS && put(u, key_of(stored), "v", &ONE) == KV_OK)
        stored++;
    assert_in_range(stored, 50, 100);
    assert_int_equal(u->last.status, KV_E_UNAVAILABLE);
    assert_false(u->last.unknown);
    assert_non_null(strstr(u->message, "session"));
    assert_int_equal(put(u, key_of(0), "v", &ONE), KV_OK);
    start_all(u, (uint32_t[]){1, 2, 3, 4}, 4);
    for (uint32_t i = 0; i < MANY_KEYS; i++)
        assert_int_equal(i < stored ? get(u, key_of(i)) : put(u, key_of(i), "v", &ONE), KV_OK);
}

static void a_collected_tombstone_reads_as_not_found(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX], other = sim_client(u->sim);
    const char *const keys[] = {"settled", "unsettled", "in doubt"};
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(put(u, keys[i], "v", i ? &ONE : NULL), KV_OK);
        sim_run(u->sim, SECOND_US);
        expect_status(u->sim, sim_wait(u->sim, sim_delete(u->sim, other, 1, keys[i], NULL)), KV_OK);
    }
    sim_run(u->sim, COLLECTED_US);
    for (uint32_t node = 1; node <= NODES; node++)
        for (uint32_t i = 0; i < 3; i++)
            assert_null(sim_store_row(sim_store(u->sim, node), bytes_str(keys[i])));
    assert_int_equal(get(u, "unsettled"), KV_E_NOT_FOUND);
    places(u->sim, "in doubt", at);
    kill_all(u, at + 4, 1);
    assert_int_equal(get(u, "settled"), KV_E_NOT_FOUND);
    assert_int_equal(get(u, "unsettled"), KV_E_NOT_FOUND);
    assert_int_equal(get(u, "in doubt"), KV_E_UNAVAILABLE);
}

static void an_own_expiry_needs_no_proof(void **state)
{
    struct user *u = *state;
    assert_int_equal(put(u, "k", "v", &(struct kv_request){.w = 1, .ttl_ms = 1000}), KV_OK);
    sim_run(u->sim, COLLECTED_US);
    kill_all(u, (uint32_t[]){3}, 1);
    assert_int_equal(get(u, "k"), KV_E_NOT_FOUND);
}

static void a_token_cannot_move_the_clock(void **state)
{
    struct user *u = *state;
    struct session_token *token = &u->session->token;
    assert_int_equal(put(u, "k", "v", &ONE), KV_OK);
    uint64_t seen_hlc = token->hlc += hlc_from_ms(1500);
    assert_int_equal(put(u, "k", "v", &ONE), KV_OK);
    assert_true(u->last.stamp.hlc > seen_hlc);

    token->hlc += hlc_from_ms(30000);
    assert_int_equal(put(u, "k", "v", &ONE), KV_E_UNAVAILABLE);
    token->hlc += hlc_from_ms(3600000);
    uint64_t began_us = sim_now_us(u->sim);
    assert_int_equal(get(u, "k"), KV_E_INVALID);
    assert_true(sim_now_us(u->sim) - began_us < SECOND_US / 10);

    session_token_deinit(token);
    assert_int_equal(put(u, "k", "v", &ONE), KV_OK);
    assert_true(u->last.stamp.hlc < seen_hlc + hlc_from_ms(1000));
    token->cluster.store_id++;
    assert_int_equal(get(u, "k"), KV_E_INVALID);
    assert_non_null(strstr(u->message, "another cluster"));
}

static void a_handle_can_be_closed_at_any_moment(void **state)
{
    struct user *u = *state;
    for (uint64_t us = 0; us < 12000; us += 400) {
        for (uint32_t i = 0; i < 100; i++) {
            begin_put(u, key_of(i), "v", &ONE);
            begin_get(u, key_of(i));
        }
        sim_run(u->sim, us);
        sim_kv_destroy(u->kv);
        assert_int_equal(u->session->pending, 0);
        assert_int_equal(u->session->tidying, 0);
        assert_int_equal(u->session->refs, 1);
        u->kv = sim_kv_create(u->sim);
    }
}

static int get_strictly(struct user *u, const char *key)
{
    static const struct kv_request STRICT = {.flags = KV_STRICT};
    submit(u, (struct client_order){.op = CLIENT_GET, .key = bytes_str(key), .request = &STRICT});
    return await(u);
}

static void cut_fallbacks(struct user *u, const uint32_t *at, bool cut)
{
    for (uint32_t replica = 0; replica < 3; replica++) {
        for (uint32_t fallback = 3; fallback < NODES; fallback++) {
            sim_cut(u->sim, at[fallback], at[replica], cut);
            sim_cut(u->sim, at[replica], at[fallback], cut);
        }
    }
}

static void a_strict_read_returns_only_what_a_majority_holds(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "k", at);
    assert_int_equal(put(u, "k", "old", &(struct kv_request){.w = 3}), KV_OK);
    kill_all(u, at, 3);
    assert_int_equal(put(u, "k", "new", &ONE), KV_OK);
    cut_fallbacks(u, at, true);
    start_all(u, at, 3);
    assert_int_equal(get(u, "k"), KV_OK);
    assert_int_equal(get_strictly(u, "k"), KV_E_UNAVAILABLE);
    cut_fallbacks(u, at, false);
    expect(u->sim, sim_run_until(u->sim, is_handed_over, NULL, 60 * SECOND_US));
    assert_int_equal(get_strictly(u, "k"), KV_OK);
    assert_string_equal(u->value, "new");
}

static void the_proof_of_a_deletion_survives_an_outdated_ring(void **state)
{
    struct user *u = *state;
    assert_int_equal(put(u, "k", "v", &ONE), KV_OK);
    sim_run(u->sim, SECOND_US);
    expect_status(u->sim, sim_wait(u->sim, sim_delete(u->sim, sim_client(u->sim), 1, "k", NULL)), KV_OK);
    sim_run(u->sim, COLLECTED_US);
    assert_int_equal(get(u, "other"), KV_E_NOT_FOUND);
    struct ring_operator *o = operator_create(u->sim);
    struct ring_change change = {.kind = RING_REPLICATION};
    assert_true(replication_set(&change.replication, DATACENTER_DEFAULT, 4) && operator_ask_for(o, &change));
    sim_run(u->sim, 10 * SECOND_US);
    assert_true(sim_ring(u->sim)->homes == 4 && sim_ring(u->sim)->value.phase == RING_STABLE);
    operator_destroy(o);
    assert_int_equal(get(u, "k"), KV_E_NOT_FOUND);
}

static void drop_rows_before_confirmation(const struct message *m, void *sim)
{
    for (uint32_t node = 1; m->request.r == 3 && node <= NODES; node++)
        if (sim_store_row(sim_store(sim, node), bytes_str("k")))
            sim_store_damage(sim_store(sim, node), bytes_str("k"));
}

static void a_strict_read_survives_the_collection_of_its_tombstone(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "k", at);
    assert_int_equal(put(u, "k", "v", &ONE), KV_OK);
    sim_run(u->sim, 15 * SECOND_US);
    expect_status(u->sim, sim_wait(u->sim, sim_delete(u->sim, sim_client(u->sim), 1, "k", NULL)), KV_OK);
    sim_run(u->sim, SECOND_US);
    sim_store_damage(sim_store(u->sim, at[0]), bytes_str("k"));
    sim_store_damage(sim_store(u->sim, at[1]), bytes_str("k"));
    struct sim_link *link = sim_link(u->sim, at[0], at[2]);
    link->delay_min_us = link->delay_max_us = 50000;
    sim_kv_tap(u->kv, drop_rows_before_confirmation, u->sim);
    struct kv_request strict = {.flags = KV_STRICT, .via = sim_setup(u->sim, at[0])->name};
    submit(u, (struct client_order){.op = CLIENT_GET, .key = bytes_str("k"), .request = &strict});
    assert_int_equal(await(u), KV_E_NOT_FOUND);
}

static void writes_in_flight_are_acknowledged_or_not_stored(void **state)
{
    struct user *u = *state;
    uint32_t stored = 0;
    assert_int_equal(put(u, "k", "v", NULL), KV_OK);
    kill_all(u, (uint32_t[]){1, 2, 3, 4}, 4);
    for (uint32_t i = 0; i < MANY_KEYS; i++)
        begin_put(u, key_of(i), "v", &ONE);
    await(u);
    for (uint32_t i = 0; i < MANY_KEYS; i++)
        stored += sim_store_row(sim_store(u->sim, 5), bytes_str(key_of(i))) != NULL;
    assert_in_range(stored, 50, 100);
    assert_int_equal(stored + u->failed, MANY_KEYS);
}

static void on_causal_result(const struct kv_causal_result *r, void *arg)
{
    on_result(&r->result, arg);
}

static int add_one(struct user *u, const char *key, struct kv_session *session)
{
    static const struct kv_causal_op ADD = {.action = KV_COUNTER_ADD, .amount = 1};
    struct client_order order = client_causal_order(bytes_str(key), &ADD, &ONE, on_causal_result, u);
    order.session = session;
    u->pending++;
    assert_int_equal(sim_kv_submit(u->kv, &order), KV_OK);
    return await(u);
}

static void a_write_succeeds_although_its_version_vector_does_not_fit(void **state)
{
    struct user *u = *state;
    char key[1781] = "";
    uint32_t at[PREFERENCE_MAX];
    memset(key, 'k', sizeof key - 1);
    places(u->sim, key, at);
    assert_int_equal(add_one(u, key, NULL), KV_OK);
    kill_all(u, at + 1, 2);
    for (uint32_t i = 0; i < 10; i++) {
        sim_kill(u->sim, at[0]);
        start_all(u, at, 1);
        assert_int_equal(add_one(u, key, NULL), KV_OK);
    }
    assert_int_equal(add_one(u, key, u->session), KV_OK);
    assert_int_equal(get(u, key), KV_OK);
    assert_string_equal(u->value, "12");
    assert_int_equal(add_one(u, key, NULL), KV_OK);
    start_all(u, at + 1, 2);
    assert_int_equal(get(u, key), KV_OK);
    assert_string_equal(u->value, "13");
}

#define SESSION_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SESSION_TEST(a_write_on_a_dead_fallback_is_an_error_until_it_returns),
        SESSION_TEST(a_conditional_write_waits_for_a_put_that_is_still_replicating),
        SESSION_TEST(a_long_session_survives_a_dead_node),
        SESSION_TEST(a_batch_may_be_larger_than_the_token),
        SESSION_TEST(a_full_token_refuses_writes_until_majorities_return),
        SESSION_TEST(a_collected_tombstone_reads_as_not_found),
        SESSION_TEST(an_own_expiry_needs_no_proof),
        SESSION_TEST(a_token_cannot_move_the_clock),
        SESSION_TEST(a_handle_can_be_closed_at_any_moment),
        SESSION_TEST(a_strict_read_returns_only_what_a_majority_holds),
        SESSION_TEST(the_proof_of_a_deletion_survives_an_outdated_ring),
        SESSION_TEST(a_strict_read_survives_the_collection_of_its_tombstone),
        SESSION_TEST(writes_in_flight_are_acknowledged_or_not_stored),
        SESSION_TEST(a_write_succeeds_although_its_version_vector_does_not_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
