/* Transactions on a simulated cluster whose clients, nodes and network fail. */
#include "unit/sim/txn_user.h"

static void an_abandoned_transaction_is_resolved_within_a_second(void **state)
{
    struct user *u = *state;
    for (enum kv_txn_step step = KV_TXN_STEP_PRIMARY_LOCKED; step <= KV_TXN_STEP_APPLIED; step++) {
        assert_int_equal(run(u, TXN(WRITES(PUT("a", "1"), PUT("b", "2"), REMOVE("c")))), KV_OK);
        sim_kv_stop_after(u->kv, step);
        assert_int_equal(run(u, TXN(WRITES(PUT("a", "x"), REMOVE("b"), PUT("c", "z")))), KV_E_TIMEOUT);
        assert_int_equal(u->last.outcome, KV_TXN_UNKNOWN);
        sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
        get_is(u->sim, sim_client(u->sim), 1, "a", step >= KV_TXN_STEP_COMMITTED ? "x" : "1", NULL);
        assert_string_equal(snapshot(u), step >= KV_TXN_STEP_COMMITTED ? "x,-,z" : "1,2,-");
        assert_in_range(u->last.us, 1, SECOND_US);
    }
}

static void a_timeout_behind_a_lock_leaves_no_lock(void **state)
{
    struct user *u = *state;
    sim_kv_stop_after(u->kv, KV_TXN_STEP_LOCKED);
    run(u, TXN(WRITES(PUT("c", "x"), PUT("d", "x"))));
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    u->request.timeout_ms = 100;
    assert_int_equal(run(u, TXN(WRITES(PUT("a", "x"), PUT("c", "x"), PUT("e", "x")))), KV_E_UNAVAILABLE);
    assert_int_equal(u->last.outcome, KV_TXN_NOT_APPLIED);
    assert_string_equal(u->message,
                        "the transaction failed at the key 'c': other transactions kept it locked until "
                        "the timeout; nothing was changed");
    assert_int_equal(run(u, TXN(READS(KEY("a"), KEY("e")))), KV_OK);
    assert_string_equal(u->values, "1,-");
}

static void a_transaction_that_a_node_aborted_starts_again(void **state)
{
    struct user *u = *state, other = {.sim = u->sim};
    connect(&other);
    u->steps = 0;
    begin(u, TXN(READS(KEY("a")), WRITES(PUT("a", "late"), PUT("b", "late"))));
    expect(u->sim, sim_run_until(u->sim, has_sent_second_lock, u, SECOND_US));
    sim_kv_pause(u->kv, 2 * SECOND_US);
    assert_int_equal(run(&other, TXN(WRITES(PUT("a", "early"), PUT("b", "early")))), KV_OK);
    assert_int_equal(await(u), KV_OK);
    assert_int_equal(u->last.attempts, 2);
    assert_string_equal(u->values, "early");
    assert_string_equal(snapshot(u), "late,late,-");
    sim_kv_destroy(other.kv);
}

static void without_a_majority_nothing_is_applied(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "b", at);
    sim_kill(u->sim, at[0]);
    sim_kill(u->sim, at[1]);
    expect(u->sim, sim_run_until(u->sim, is_settled, NULL, 60 * SECOND_US));
    assert_int_equal(run(u, TXN(WRITES(PUT("a", "x"), PUT("b", "x")))), KV_E_UNAVAILABLE);
    assert_int_equal(u->last.outcome, KV_TXN_NOT_APPLIED);
    assert_int_equal(run(u, TXN(READS(KEY("a"), KEY("b")))), KV_E_UNAVAILABLE);
    assert_int_equal(u->last.outcome, KV_TXN_NOT_APPLIED);
    assert_int_equal(sim_start(u->sim, at[0]), KV_OK);
    sim_run(u->sim, 10 * SECOND_US);
    assert_string_equal(snapshot(u), "1,2,-");
}

static uint32_t locks_held(struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        count += lock_sweep_census(sim_node(s, node)).count;
    return count;
}

/* The client still reaches the key's first replica, and the failure detector needs several seconds to notice the partition. */
static void a_coordinator_without_a_majority_passes_its_requests_on(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "b", at);
    for (uint32_t node = 1; node <= NODES; node++) {
        sim_cut(u->sim, at[0], node, node != at[0]);
        sim_cut(u->sim, node, at[0], node != at[0]);
    }
    assert_int_equal(run(u, TXN(WRITES(PUT("a", "x"), PUT("b", "x")))), KV_OK);
    assert_in_range(u->last.us, 1, 2 * SECOND_US);
    for (uint32_t i = 0; i < 20; i++) {
        assert_int_equal(run(u, TXN(WRITES(PUT("a", "y"), PUT("b", "y")))), KV_OK);
        assert_in_range(u->last.us, 1, i ? SECOND_US / 10 : SECOND_US);
    }
    sim_heal(u->sim);
    assert_string_equal(snapshot(u), "y,y,-");
    sim_run(u->sim, 10 * SECOND_US);
    assert_int_equal(locks_held(u->sim), 0);
}

/* A replica holds hints back for a minute after its restart, so the fallback node keeps a copy of the locked row that long. */
static void a_lock_that_survives_only_as_a_hint_is_not_counted(void **state)
{
    struct user *u = *state;
    uint32_t at[PREFERENCE_MAX];
    places(u->sim, "b", at);
    sim_kill(u->sim, at[1]);
    sim_kv_stop_after(u->kv, KV_TXN_STEP_LOCKED);
    run(u, TXN(WRITES(PUT("a", "x"), PUT("b", "x"))));
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    sim_run(u->sim, SECOND_US);
    assert_int_equal(sim_start(u->sim, at[1]), KV_OK);
    sim_run(u->sim, 3 * SECOND_US);
    assert_string_equal(snapshot(u), "1,2,-");
    sim_run(u->sim, 15 * SECOND_US);
    assert_int_equal(locks_held(u->sim), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TXN_TEST(an_abandoned_transaction_is_resolved_within_a_second),
        TXN_TEST(a_timeout_behind_a_lock_leaves_no_lock),
        TXN_TEST(a_transaction_that_a_node_aborted_starts_again),
        TXN_TEST(without_a_majority_nothing_is_applied),
        TXN_TEST(a_coordinator_without_a_majority_passes_its_requests_on),
        TXN_TEST(a_lock_that_survives_only_as_a_hint_is_not_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
