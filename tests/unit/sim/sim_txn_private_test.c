/* Transactions whose commit record is on a private primary of their handle. */
#include "unit/sim/txn_user.h"

#include "client/txn/txn.h"
#include "model/paged.h"
#include "server/coord/conditional/contest.h"
#include "sim/world/fault.h"
#include "sim/world/machine_clock.h"

#define BOTH(text) TXN(WRITES(PUT("a", text), PUT("b", text)))

/* The requests of a handle, and the key of its latest COMMIT. */
static struct {
    uint32_t private_commits, private_locks;
    char commit_key[64];
    size_t commit_key_len;
} sent;

static void note_request(const struct message *m, void *user)
{
    const struct msg_request *q = &m->request;
    bool is_private = key_is_private_primary(q->key);
    count_step(m, user);
    sent.private_locks += is_private && q->update.what == UPDATE_LOCK;
    if (q->update.what != UPDATE_COMMIT)
        return;
    sent.private_commits += is_private;
    assert_in_range(q->key.len, 1, sizeof sent.commit_key);
    memcpy(sent.commit_key, q->key.data, q->key.len);
    sent.commit_key_len = q->key.len;
}

static bool commits_privately(struct user *u, const struct kv_txn *txn)
{
    sent.private_commits = 0;
    assert_int_equal(run(u, txn), KV_OK);
    return sent.private_commits > 0;
}

/* Afterwards, a private primary for "a" is ready. */
static void warm_up(struct user *u)
{
    sim_kv_tap(u->kv, note_request, u);
    for (uint32_t i = 0; i < 3 * PRIVATE_SERIES; i++)
        assert_int_equal(run(u, BOTH("0")), KV_OK);
    assert_true(commits_privately(u, BOTH("0")));
    sim_run(u->sim, SECOND_US / 10);
}

static void count_lock(struct bytes key, const struct row *row, void *count)
{
    *(uint32_t *)count += row_is_locked(row);
}

static uint32_t stored_locks(struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        sim_store_each(sim_store(s, node), count_lock, &count);
    return count;
}

static bool has_no_locks(struct sim *s, void *arg)
{
    return stored_locks(s) == 0;
}

static bool has_sent_private_commit(struct sim *s, void *arg)
{
    return sent.private_commits > 0;
}

static void the_reply_comes_when_every_write_is_visible(void **state)
{
    struct user *u = *state;
    warm_up(u);
    assert_true(
        commits_privately(u, TXN(READS(KEY("b")), WRITES(PUT("a", "x"), REMOVE("b"), PUT("c", "z")))));
    assert_string_equal(u->values, "0");
    assert_false(u->last.unordered);
    struct kv_stamp of_a = u->versions[0];
    assert_string_equal(snapshot(u), "x,-,z");
    assert_memory_equal(&u->reads[0].stamp, &of_a, sizeof of_a);
}

static void the_nodes_report_nothing_of_it(void **state)
{
    struct user *u = *state;
    warm_up(u);
    assert_true(stored_locks(u->sim) > 0);
    for (uint32_t node = 1; node <= NODES; node++)
        assert_int_equal(lock_sweep_census(sim_node(u->sim, node)).count, 0);
    sim_run(u->sim, PRIVATE_IDLE_US / 2); /* The lock is older than the usual grace period. */
    assert_true(commits_privately(u, BOTH("1")));
    expect(u->sim, sim_run_until(u->sim, has_no_locks, NULL, PRIVATE_IDLE_US + SECOND_US / 10));
    for (uint32_t node = 1; node <= NODES; node++) {
        const struct node *n = sim_node(u->sim, node);
        struct update_counters counters = updates_counters(n->updates);
        assert_int_equal(counters.lock_waits + counters.resolved_aborts + counters.resolved_commits, 0);
        assert_int_equal(n->updates->resolver.serial, 0);
        assert_false(support_has_pages(&n->support));
    }
}

static void a_closing_handle_releases_its_locks(void **state)
{
    struct user *u = *state;
    warm_up(u);
    sim_kv_destroy(u->kv);
    u->kv = NULL;
    expect(u->sim, sim_run_until(u->sim, has_no_locks, NULL, SECOND_US / 10));
}

static void occasional_transactions_lock_nothing_in_advance(void **state)
{
    struct user *u = *state;
    sim_kv_tap(u->kv, note_request, u);
    sent.private_locks = 0;
    for (uint32_t i = 0; i < 3 * PRIVATE_SERIES; i++) {
        sim_run(u->sim, i % 2 ? 0 : PRIVATE_IDLE_US);
        assert_int_equal(run(u, BOTH("1")), KV_OK);
    }
    assert_int_equal(sent.private_locks, 0);
}

static void a_transaction_beside_another_has_none(void **state)
{
    struct user *u = *state;
    warm_up(u);
    begin(u, TXN(READS(KEY("x"), KEY("y"))));
    assert_false(commits_privately(u, BOTH("1")));
    assert_true(commits_privately(u, BOTH("2")));
}

static uint32_t replicas_of(struct sim *s, struct bytes key)
{
    const struct ring *ring = sim_node(s, 1)->ring;
    uint32_t homes[REPLICAS_MAX], members = 0;
    for (uint32_t n = ring_homes(ring, ring_partition(ring, key_token(key)), homes); n--;)
        members |= 1U << homes[n];
    return members;
}

static void it_has_the_replicas_of_a_written_key(void **state)
{
    struct user *u = *state;
    uint32_t borrowed = 0;
    sim_kv_tap(u->kv, note_request, u);
    for (uint32_t i = 0; i < 200; i++) {
        char names[2][16];
        struct kv_txn_write writes[2];
        for (uint32_t k = 0; k < 2; k++) {
            size_t len = (size_t)snprintf(names[k], sizeof *names, "%u/%u", k, i);
            writes[k] = (struct kv_txn_write){.key = {names[k], len}, .value = ""};
        }
        if (!commits_privately(u, &(struct kv_txn){.writes = writes, .write_count = 2}))
            continue;
        uint32_t members = replicas_of(u->sim, bytes_of(sent.commit_key, sent.commit_key_len));
        assert_true(members == replicas_of(u->sim, bytes_str(names[0])) ||
                    members == replicas_of(u->sim, bytes_str(names[1])));
        borrowed++;
    }
    assert_in_range(borrowed, 170, 200);
}

static void a_busy_key_is_awaited_without_it(void **state)
{
    struct user *u = *state, other = {.sim = u->sim};
    warm_up(u);
    connect(&other);
    sim_kv_stop_after(other.kv, KV_TXN_STEP_LOCKED);
    run(&other, TXN(WRITES(PUT("b", "lost"), PUT("c", "lost"))));
    assert_false(commits_privately(u, BOTH("1")));
    assert_int_equal(u->last.attempts, 2);
    assert_false(commits_privately(u, BOTH("2")));
    assert_string_equal(snapshot(u), "2,2,-");
    sim_kv_destroy(other.kv);
}

static void a_failed_condition_leaves_no_lock(void **state)
{
    struct user *u = *state;
    warm_up(u);
    assert_int_equal(run(u, TXN(IF({KEY("b"), .test = KV_TXN_ABSENT}), WRITES(PUT("a", "x"), PUT("b", "x")))),
                     KV_E_CONDITION);
    assert_string_equal(u->actual, "0");
    expect(u->sim, sim_run_until(u->sim, has_no_locks, NULL, PRIVATE_IDLE_US));
    assert_string_equal(snapshot(u), "0,0,-");
}

static void the_nodes_finish_for_a_client_that_stalls_after_its_commit(void **state)
{
    struct user *u = *state, other = {.sim = u->sim};
    connect(&other);
    warm_up(u);
    sent.private_commits = 0;
    begin(u, BOTH("committed"));
    expect(u->sim, sim_run_until(u->sim, has_sent_private_commit, NULL, SECOND_US));
    sim_kv_pause(u->kv, 2 * SECOND_US);
    sim_run(u->sim, SECOND_US / 10);
    get_is(u->sim, sim_client(u->sim), 1, "b", "committed", NULL);
    assert_string_equal(snapshot(&other), "committed,committed,-");
    assert_int_equal(await(u), KV_OK);
    sim_kv_destroy(other.kv);
}

static void a_transaction_starts_again_if_the_nodes_have_aborted_it(void **state)
{
    struct user *u = *state, other = {.sim = u->sim};
    connect(&other);
    warm_up(u);
    begin(u, TXN(READS(KEY("a")), WRITES(PUT("a", "late"), PUT("b", "late"))));
    sim_kv_pause(u->kv, 2 * SECOND_US);
    sim_run(u->sim, SECOND_US / 10);
    assert_int_equal(run(&other, BOTH("early")), KV_OK);
    assert_int_equal(await(u), KV_OK);
    assert_int_equal(u->last.attempts, 2);
    assert_string_equal(u->values, "early");
    assert_string_equal(snapshot(u), "late,late,-");
    sim_kv_destroy(other.kv);
}

/* The monotonic clock has stood still, so the lock seems fresh although the nodes may have removed it. */
static void a_lock_is_not_lent_after_a_sleep(void **state)
{
    struct user *u = *state;
    struct faults *faults = faults_create(u->sim, 0, SECOND_US);
    warm_up(u);
    for (uint32_t machine = 0; machine < SIM_CLIENT_MACHINES; machine++)
        faults_begin(faults, FAULT_CLIENT_SLEEP, machine, 0, 10 * SECOND_US);
    sim_run(u->sim, 10 * SECOND_US + SECOND_US / 10);
    assert_false(commits_privately(u, BOTH("1")));
    assert_int_equal(u->last.attempts, 1);
    faults_destroy(faults);
}

/* No simulated fault refuses only the COMMIT, so this test answers the steps itself. */
static void a_refused_commit_is_repeated_on_an_own_key(void **state)
{
    const struct txn_moment moment = {.may_restart = true};
    struct txn t;
    assert_int_equal(txn_init(&t, BOTH("1")), KV_OK);
    txn_adopt_primary(&t, bytes_str("private"), (struct stamp){1, 1});
    while (txn_advance(&t, &moment) && t.attempts == 1) {
        for (struct txn_key *key = t.keys; key < t.keys + txn_step_count(&t); key++)
            key->answer = (struct txn_answer){
                .status = key->verb == TXN_STEP_COMMIT ? KV_E_UNAVAILABLE : KV_OK, .message = ""};
    }
    assert_int_equal(t.attempts, 2);
    assert_ptr_equal(t.primary, t.keys);
    txn_deinit(&t);
}

/* The handle has heard nothing for a second, so its own idea of the time would shorten the TTL. */
static void a_shared_ttl_is_not_shortened(void **state)
{
    struct user *u = *state;
    warm_up(u);
    sim_run(u->sim, SECOND_US);
    assert_int_equal(run(u, TXN(WRITES({.key = KEY("a"), .value = "", .ttl_ms = 5000},
                                       {.key = KEY("b"), .value = "", .ttl_ms = 5000}))),
                     KV_OK);
    snapshot(u);
    assert_in_range(u->reads[1].ttl_ms, 4800, 5100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TXN_TEST(the_reply_comes_when_every_write_is_visible),
        TXN_TEST(the_nodes_report_nothing_of_it),
        TXN_TEST(a_closing_handle_releases_its_locks),
        TXN_TEST(occasional_transactions_lock_nothing_in_advance),
        TXN_TEST(a_transaction_beside_another_has_none),
        TXN_TEST(it_has_the_replicas_of_a_written_key),
        TXN_TEST(a_busy_key_is_awaited_without_it),
        TXN_TEST(a_failed_condition_leaves_no_lock),
        TXN_TEST(the_nodes_finish_for_a_client_that_stalls_after_its_commit),
        TXN_TEST(a_transaction_starts_again_if_the_nodes_have_aborted_it),
        TXN_TEST(a_lock_is_not_lent_after_a_sleep),
        cmocka_unit_test(a_refused_commit_is_repeated_on_an_own_key),
        TXN_TEST(a_shared_ttl_is_not_shortened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
