/* Transactions with more keys than fit into one window, on a simulated cluster. */
#include "unit/sim/txn_user.h"

#include "kv_gateway.h"

enum { KEYS = 1200 };

static char names[KEYS][8];
static struct kv_key keys[KEYS];
static struct kv_txn_write writes[KEYS];

static const struct kv_txn WRITE_ALL = {.writes = writes, .write_count = KEYS};
static const struct kv_txn READ_ALL = {.reads = keys, .read_count = KEYS};

static uint32_t locks_held(struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        count += lock_sweep_census(sim_node(s, node)).count;
    return count;
}

static const char *ends(struct user *u)
{
    assert_int_equal(run(u, TXN(READS(keys[0], keys[KEYS - 1]))), KV_OK);
    return u->values;
}

static bool has_sent_half(struct sim *s, void *user)
{
    return ((struct user *)user)->steps >= KEYS / 2;
}

static void a_failed_condition_ends_the_round_early(void **state)
{
    struct user *u = *state;
    assert_int_equal(
        run(u, TXN(IF({.key = keys[5], .test = KV_TXN_PRESENT}), .writes = writes, .write_count = KEYS)),
        KV_E_CONDITION);
    assert_in_range(u->steps, 1, 4 * TXN_WINDOW);
    sim_run(u->sim, SECOND_US);
    assert_int_equal(locks_held(u->sim), 0);
    assert_string_equal(ends(u), "-,-");
}

static void a_rival_leaves_a_slow_client_its_locks(void **state)
{
    struct user *u = *state, rival = {.sim = u->sim};
    connect(&rival);
    begin(u, &WRITE_ALL);
    expect(u->sim, sim_run_until(u->sim, has_sent_half, u, SECOND_US));
    sim_kv_pause(u->kv, SECOND_US);
    assert_string_equal(ends(&rival), "x,x");
    assert_int_equal(await(u), KV_OK);
    assert_int_equal(u->last.attempts, 1);
    sim_kv_destroy(rival.kv);
}

static void busy_keys_waste_a_bounded_share_of_the_steps(void **state)
{
    struct user *u = *state;
    sim_kv_stop_after(u->kv, KV_TXN_STEP_LOCKED);
    for (uint32_t i = 20; i < KEYS; i += 60)
        run(u, TXN(WRITES(writes[i])));
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    assert_int_equal(run(u, &WRITE_ALL), KV_OK);
    assert_in_range(u->steps, 2 * KEYS, 5 * KEYS);
}

static void a_timeout_in_the_middle_leaves_no_lock(void **state)
{
    struct user *u = *state;
    u->request.timeout_ms = 400;
    sim_kv_stop_after(u->kv, KV_TXN_STEP_LOCKED);
    run(u, TXN(WRITES(writes[KEYS - 2])));
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    assert_int_equal(run(u, &WRITE_ALL), KV_E_UNAVAILABLE);
    assert_int_equal(u->last.outcome, KV_TXN_NOT_APPLIED);
    sim_run(u->sim, SECOND_US);
    assert_in_range(locks_held(u->sim), 0, 3);
}

static void small_transactions_pass_large_ones_that_wait(void **state)
{
    struct user *u = *state, small = {.sim = u->sim, .kv = u->kv};
    sim_kv_stop_after(u->kv, KV_TXN_STEP_PRIMARY_LOCKED);
    run(u, &WRITE_ALL);
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    u->failed = 0;
    for (uint32_t i = 0; i < 5; i++)
        begin(u, TXN(.writes = writes, .write_count = TXN_WINDOW));
    assert_string_equal(snapshot(&small), "1,2,-");
    assert_int_equal(u->pending, 5);
    await(u);
    assert_int_equal(u->failed, 0);
}

static uint32_t most_contests;

static bool is_resolved(struct sim *s, void *unused)
{
    uint32_t locks = 0;
    for (uint32_t node = 1; node <= NODES; node++) {
        uint32_t active = updates_active(sim_node(s, node)->updates);
        most_contests = active > most_contests ? active : most_contests;
        locks += sim_node(s, node)->lock_sweep.count;
    }
    return locks == 0;
}

static void the_nodes_resolve_it_with_room_to_spare(void **state)
{
    struct user *u = *state;
    for (enum kv_txn_step step = KV_TXN_STEP_LOCKED; step <= KV_TXN_STEP_COMMITTED; step++) {
        sim_kv_stop_after(u->kv, step);
        assert_int_equal(run(u, &WRITE_ALL), KV_E_TIMEOUT);
        sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
        expect(u->sim, sim_run_until(u->sim, is_resolved, NULL, 7 * SECOND_US));
        assert_string_equal(ends(u), step == KV_TXN_STEP_COMMITTED ? "x,x" : "-,-");
    }
    assert_in_range(most_contests, 1, CONTESTS_MAX - 1);
}

static void note_record(const struct message *m, void *bytes)
{
    if (m->request.update.what == UPDATE_COMMIT)
        *(size_t *)bytes = m->request.row.raw_size;
}

static void read_locks_stay_out_of_the_record(void **state)
{
    struct user *u = *state;
    size_t record_bytes = 0;
    sim_kv_tap(u->kv, note_record, &record_bytes);
    sim_kv_stop_after(u->kv, KV_TXN_STEP_COMMITTED);
    u->request.flags = KV_TXN_CLAIM; /* A claim locks all its keys. */
    run(u, TXN(.reads = keys, .read_count = 300, WRITES(writes[KEYS - 1])));
    assert_int_equal(record_bytes, KV_TXN_RECORD_KEY_BYTES + keys[0].len);
    assert_true(locks_held(u->sim) > 2 * 300);
    u->request.flags = 0;
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    expect(u->sim, sim_run_until(u->sim, is_resolved, NULL, 7 * SECOND_US));
    assert_string_equal(ends(u), "-,x");
    assert_false(support_has_pages(&sim_node(u->sim, 1)->support));
}

static void only_a_long_record_is_noted_as_large(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, names[0], at);
    assert_int_equal(run(u, TXN(.reads = keys, .read_count = 300, .writes = writes, .write_count = 100)),
                     KV_OK);
    assert_false(support_has_pages(&sim_node(u->sim, at[0])->support));
    assert_int_equal(run(u, TXN(.writes = writes, .write_count = 101)), KV_OK);
    assert_true(support_has_pages(&sim_node(u->sim, at[0])->support));
}

static void distant_nodes_need_no_longer_timeout(void **state)
{
    struct user *u = *state;
    for (uint32_t from = 1; from <= NODES; from++)
        for (uint32_t to = 1; to <= NODES; to++)
            *sim_link(u->sim, from, to) = (struct sim_link){.delay_min_us = 75000, .delay_max_us = 75000};
    sim_run(u->sim, 20 * SECOND_US);
    assert_int_equal(run(u, &READ_ALL), KV_OK);
    assert_int_equal(u->last.attempts, 1);
    assert_int_equal(run(u, &WRITE_ALL), KV_OK);
    assert_int_equal(u->last.attempts, 1);
}

int main(void)
{
    for (uint32_t i = 0; i < KEYS; i++) {
        keys[i] = (struct kv_key){names[i], (size_t)snprintf(names[i], sizeof *names, "k%04u", i)};
        writes[i] = (struct kv_txn_write){.key = keys[i], .value = "x", .value_len = 1};
    }
    const struct CMUnitTest tests[] = {
        TXN_TEST(a_failed_condition_ends_the_round_early),
        TXN_TEST(a_rival_leaves_a_slow_client_its_locks),
        TXN_TEST(busy_keys_waste_a_bounded_share_of_the_steps),
        TXN_TEST(a_timeout_in_the_middle_leaves_no_lock),
        TXN_TEST(small_transactions_pass_large_ones_that_wait),
        TXN_TEST(the_nodes_resolve_it_with_room_to_spare),
        TXN_TEST(read_locks_stay_out_of_the_record),
        TXN_TEST(only_a_long_record_is_noted_as_large),
        TXN_TEST(distant_nodes_need_no_longer_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
