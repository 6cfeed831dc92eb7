/* The verbs of transactions, the queue of waiters and the resolver, one scenario at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "unit/server/coord/lock_cluster.h"

enum { A, B, C };

static struct cluster *c;

static int set_up(void **state)
{
    c = cluster_create(1);
    return 0;
}

static int tear_down(void **state)
{
    cluster_destroy(c);
    return 0;
}

static uint32_t ask(uint32_t key, struct msg_request request, const char *value)
{
    return submit(c, first_home(c, key), key, request, bytes_str(value));
}

static const struct msg_response *reply_to(uint32_t request)
{
    settle(c);
    assert_true(c->replied[request]);
    return &c->replies[request];
}

static struct msg_request verb(enum update_what what)
{
    return (struct msg_request){.update = {.what = (uint8_t)what}};
}

static struct stamp set(uint32_t key, const char *value)
{
    const struct msg_response *r = reply_to(ask(key, verb(UPDATE_SET), value));
    assert_int_equal(r->status, KV_OK);
    return r->row.stamp;
}

/* Each transaction belongs to a client of its own. */
static struct msg_request lock_request(uint64_t txn)
{
    return (struct msg_request){.update = {.what = UPDATE_LOCK},
                                .lock = {.txn = {1, txn}, .intent = LOCK_INTENT_PUT, .waits = true}};
}

static struct stamp granted(uint32_t request)
{
    const struct msg_response *r = reply_to(request);
    assert_int_equal(r->status, KV_OK);
    assert_int_equal(r->lock.state, LOCK_HELD);
    return r->lock.id;
}

static struct stamp lock_primary(uint32_t key, uint64_t txn, const char *value)
{
    return granted(ask(key, lock_request(txn), value));
}

static struct stamp lock_secondary(uint32_t key, uint64_t txn, struct stamp primary_id, const char *value)
{
    struct msg_request request = lock_request(txn);
    request.lock.primary = key_of(A);
    request.lock.id = primary_id;
    return granted(ask(key, request, value));
}

static struct msg_request on_lock(enum update_what what, struct stamp id, bool applies)
{
    return (struct msg_request){.update = {.what = (uint8_t)what}, .lock = {.id = id, .applies = applies}};
}

static const struct msg_response *release(uint32_t key, struct stamp id, bool applies)
{
    return reply_to(ask(key, on_lock(UPDATE_RELEASE, id, applies), ""));
}

/* Commits on key A, with the lock on key B, if any, in the record. */
static const struct msg_response *commit(struct stamp id, struct stamp secondary_id, uint8_t flags)
{
    struct buf record = {0};
    if (!stamp_is_zero(secondary_id))
        assert_int_equal(lock_secondary_append(&record, (struct lock_secondary){key_of(B), secondary_id}),
                         KV_OK);
    struct msg_request request = on_lock(UPDATE_COMMIT, id, false);
    request.flags = flags;
    uint32_t sent = submit(c, first_home(c, A), A, request, buf_bytes(&record));
    buf_deinit(&record);
    return reply_to(sent);
}

static const struct stamp NO_LOCK;

static void assert_value(const struct msg_response *r, const char *value)
{
    assert_int_equal(r->status, KV_OK);
    assert_true(bytes_eq(blob_bytes(r->row.payload), bytes_str(value)));
}

static const struct msg_response *read_key(uint32_t key)
{
    return reply_to(ask(key, verb(UPDATE_READ), ""));
}

static const struct row *stored(uint32_t key)
{
    return &c->nodes[1].keys[key].row;
}

#define assert_same_stamp(a, b) assert_int_equal(stamp_cmp(a, b), 0)

static void the_steps_after_a_lock_take_one_round_each(void **state)
{
    struct stamp primary = lock_primary(A, 1, "a1"), secondary = lock_secondary(B, 1, primary, "b1");
    c->prepares = c->accepts = 0;
    assert_int_equal(commit(primary, secondary, 0)->lock.state, LOCK_COMMITTED);
    struct stamp version = release(B, secondary, true)->row.stamp;
    assert_int_equal(release(A, primary, true)->lock.state, LOCK_COMMITTED);
    assert_int_equal(c->prepares, 0);
    assert_int_equal(c->accepts, 3);
    assert_false(row_is_wrapped(stored(A)) || row_is_wrapped(stored(B)));
    assert_value(read_key(A), "a1");
    assert_value(read_key(B), "b1");
    assert_same_stamp(read_key(B)->row.stamp, version);
}

static void a_discarded_lock_keeps_the_version_and_the_expiry(void **state)
{
    struct msg_request request = verb(UPDATE_SET);
    request.update.ttl_ms = 5000;
    struct row before = reply_to(ask(A, request, "old"))->row;
    struct stamp id = lock_primary(A, 1, "new");
    assert_int_equal(stored(A)->expires_hlc, 0);
    assert_int_equal(release(A, id, false)->lock.state, LOCK_HELD);
    assert_int_equal(stored(A)->expires_hlc, before.expires_hlc);
    assert_value(read_key(A), "old");

    request = verb(UPDATE_APPEND);
    request.update.condition = UPDATE_IF_STAMP;
    request.update.stamp = before.stamp;
    assert_value(reply_to(ask(A, request, "er")), "older");
    assert_false(row_is_wrapped(stored(A)));
}

static void absent_and_deleted_keys_keep_their_versions(void **state)
{
    release(A, lock_primary(A, 1, "x"), false);
    assert_true(stored(A)->flags & ROW_TOMBSTONE);
    assert_int_equal(read_key(A)->status, KV_E_NOT_FOUND);
    assert_true(stamp_is_zero(read_key(A)->dead_stamp));

    set(A, "x");
    struct stamp tombstone = reply_to(ask(A, verb(UPDATE_REMOVE), ""))->dead_stamp;
    assert_same_stamp(tombstone, stored(A)->stamp);
    const struct msg_response *lock = reply_to(ask(A, lock_request(2), "y"));
    assert_same_stamp(lock->dead_stamp, tombstone);
    assert_false(stored(A)->flags & ROW_TOMBSTONE);
    release(A, lock->lock.id, false);
    assert_same_stamp(read_key(A)->dead_stamp, tombstone);
}

static void a_failed_condition_takes_no_lock(void **state)
{
    set(A, "there");
    struct msg_request request = lock_request(1);
    request.update.condition = UPDATE_IF_ABSENT;
    request.omits_value = true;
    const struct msg_response *r = reply_to(ask(A, request, "x"));
    assert_int_equal(r->status, KV_E_CONDITION);
    assert_true(bytes_eq(blob_bytes(r->row.payload), bytes_str("there")));
    assert_false(row_is_wrapped(stored(A)));
}

static void a_lock_reports_the_version_of_a_write_in_the_same_batch(void **state)
{
    uint32_t write = ask(A, verb(UPDATE_SET), "first"), lock = ask(A, lock_request(1), "x");
    struct stamp version = reply_to(write)->row.stamp;
    assert_int_equal(c->accepts, 1);
    assert_value(reply_to(lock), "first");
    assert_same_stamp(reply_to(lock)->row.stamp, version);
    release(A, granted(lock), false);
    assert_same_stamp(read_key(A)->row.stamp, version);
}

static void a_batch_keeps_its_lock_and_version_under_a_new_ballot(void **state)
{
    uint32_t write = ask(A, verb(UPDATE_SET), "first"), lock = ask(A, lock_request(1), "x");
    while (!c->accepts)
        deliver(c, 0);
    struct stamp first_ballot = stored(A)->stamp;
    while (c->queued)
        lose(c, 0);
    run_for_ms(c, 1400);
    assert_true(stamp_cmp(stored(A)->stamp, first_ballot) > 0);
    assert_same_stamp(reply_to(write)->row.stamp, row_visible_stamp(stored(A)));
    assert_int_equal(commit(granted(lock), NO_LOCK, 0)->status, KV_OK);
}

static void a_repeated_lock_is_the_same_but_a_later_one_is_not(void **state)
{
    struct stamp id = lock_primary(A, 1, "x");
    assert_same_stamp(lock_primary(A, 1, "x"), id);
    release(A, id, false);
    assert_int_not_equal(stamp_cmp(lock_primary(A, 1, "x"), id), 0);
    assert_int_equal(commit(id, NO_LOCK, 0)->status, KV_E_CONDITION);
    assert_int_equal(release(A, id, false)->lock.state, LOCK_NONE);
    assert_true(row_is_locked(stored(A)));
}

static void a_release_cannot_contradict_the_primary(void **state)
{
    struct stamp id = lock_primary(A, 1, "x");
    assert_int_equal(release(A, id, true)->status, KV_E_CONDITION);
    commit(id, NO_LOCK, 0);
    assert_int_equal(release(A, id, false)->status, KV_E_CONDITION);
    assert_int_equal(reply_to(ask(A, on_lock(UPDATE_ABORT, id, false), ""))->lock.state, LOCK_COMMITTED);
    release(A, id, true);
    assert_value(read_key(A), "x");
}

static void a_repeated_commit_learns_the_outcome_after_the_lock_is_gone(void **state)
{
    struct stamp committed = lock_primary(A, 1, "x");
    commit(committed, NO_LOCK, 0);
    release(A, committed, true);
    struct stamp aborted = lock_primary(A, 2, "y");
    assert_int_equal(reply_to(ask(A, on_lock(UPDATE_ABORT, aborted, false), ""))->lock.state, LOCK_ABORTED);
    assert_int_equal(commit(committed, NO_LOCK, REQ_AGAIN)->lock.state, LOCK_COMMITTED);
    assert_int_equal(commit(aborted, NO_LOCK, REQ_AGAIN)->lock.state, LOCK_ABORTED);
    c->forgetful = true;
    assert_int_equal(commit(committed, NO_LOCK, REQ_AGAIN)->status, KV_E_TIMEOUT);
    assert_int_equal(commit(lock_primary(A, 3, "z"), NO_LOCK, REQ_AGAIN)->status, KV_OK);
}

static void waiters_are_served_in_order_and_share_the_round_of_the_release(void **state)
{
    struct stamp holder = lock_primary(A, 1, "1");
    c->prepares = c->accepts = 0;
    uint32_t second = ask(A, lock_request(2), "2"), reader = ask(A, verb(UPDATE_READ), "");
    uint32_t third = ask(A, lock_request(3), "3");
    struct msg_request impatient = lock_request(4);
    impatient.lock.waits = false;
    assert_int_equal(reply_to(ask(A, impatient, "4"))->status, KV_E_BUSY);
    commit(holder, NO_LOCK, 0);
    release(A, holder, true);
    assert_value(reply_to(second), "1");
    assert_int_equal(c->prepares, 0);
    assert_int_equal(c->accepts, 2);
    assert_false(c->replied[reader] || c->replied[third]);

    commit(granted(second), NO_LOCK, 0);
    release(A, granted(second), true);
    assert_value(reply_to(reader), "2");
    assert_value(reply_to(third), "2");
}

static void an_older_transaction_passes_younger_waiters(void **state)
{
    struct stamp holder = lock_primary(A, 1, "1");
    uint32_t oldest = ask(A, lock_request(2), "2");
    run_for_ms(c, 100);
    uint32_t youngest = ask(A, lock_request(3), "3");
    run_for_ms(c, 10);
    struct msg_request request = lock_request(4);
    request.lock.age_us = 50 * MS;
    uint32_t older = ask(A, request, "4");
    release(A, holder, false);
    release(A, granted(oldest), false);
    assert_false(c->replied[youngest]);
    release(A, granted(older), false);
    granted(youngest);
}

static void a_waiter_polls_slowly_and_sees_a_release_through_another_node(void **state)
{
    struct stamp holder = lock_primary(A, 1, "1");
    uint32_t reader = ask(A, verb(UPDATE_READ), "");
    c->prepares = 0;
    run_for_ms(c, 210);
    assert_in_range(c->prepares, 1, 4);
    c->prepares = 0;
    commit(holder, NO_LOCK, 0);
    assert_int_equal(c->prepares, 0);
    submit(c, first_home(c, A) % NODES + 1, A, on_lock(UPDATE_RELEASE, holder, true), bytes_str(""));
    run_for_ms(c, 60);
    assert_value(reply_to(reader), "1");
}

static void a_write_that_waited_long_is_applied_once_without_the_replicas_memory(void **state)
{
    c->forgetful = true;
    struct stamp holder = lock_primary(A, 1, "1");
    struct msg_request add = verb(UPDATE_ADD);
    add.update.number = 10;
    uint32_t waiter = ask(A, add, "");
    run_for_ms(c, 300);
    commit(holder, NO_LOCK, 0);
    release(A, holder, true);
    assert_value(reply_to(waiter), "11");
}

static void two_waiting_copies_of_a_write_are_applied_once(void **state)
{
    struct stamp holder = lock_primary(A, 1, "1");
    struct msg_request add = verb(UPDATE_ADD);
    add.update.number = 10;
    add.row.stamp = (struct stamp){cluster_step(c).hlc, 77};
    uint32_t first = ask(A, add, "");
    add.flags = REQ_AGAIN;
    uint32_t second = ask(A, add, "");
    run_for_ms(c, 120);
    commit(holder, NO_LOCK, 0);
    release(A, holder, true);
    assert_value(reply_to(first), "11");
    assert_value(reply_to(second), "11");
    assert_value(read_key(A), "11");
}

static void a_waiter_is_refused_before_its_deadline(void **state)
{
    struct stamp holder = lock_primary(A, 1, "1");
    struct msg_request write = verb(UPDATE_SET);
    write.timeout_us = 200 * MS;
    uint32_t waiter = ask(A, write, "late");
    run_for_ms(c, 140);
    assert_false(c->replied[waiter]);
    run_for_ms(c, 20);
    assert_int_equal(reply_to(waiter)->status, KV_E_BUSY);
    release(A, holder, false);
    assert_int_equal(read_key(A)->status, KV_E_NOT_FOUND);
}

/* Sends a write and a read of the key's state, and returns the number of prepares that the two need. */
static uint32_t prepares_beside_a_write(uint32_t key, bool wants_state)
{
    uint32_t before = c->prepares;
    struct msg_request read = verb(UPDATE_READ);
    read.wants_state = wants_state;
    ask(key, verb(UPDATE_SET), "first");
    deliver(c, 0);
    advance(c, 0);
    advance(c, 1);
    ask(key, verb(UPDATE_SET), "second");
    deliver(c, c->queued - 1);
    uint32_t request = ask(key, read, "");
    deliver(c, c->queued - 1);
    assert_int_equal(reply_to(request)->status, KV_OK);
    return c->prepares - before;
}

/* A mergeable write may have been acknowledged since the last prepare. */
static void a_read_of_a_state_needs_a_prepare_after_its_arrival(void **state)
{
    assert_int_equal(prepares_beside_a_write(A, false), 1);
    assert_int_equal(prepares_beside_a_write(B, true), 2);
    /* The key is now on the one-round path. */
    assert_int_equal(prepares_beside_a_write(A, false), 0);
    assert_int_equal(prepares_beside_a_write(A, true), 1);
}

static void the_holder_passes_a_full_queue(void **state)
{
    struct stamp holder = lock_primary(A, 1, "1");
    uint32_t last = 0;
    for (uint32_t i = 0; i < CONTEST_MAX; i++)
        last = ask(A, verb(UPDATE_READ), "");
    assert_int_equal(read_key(A)->status, KV_E_OVERLOADED);
    assert_int_equal(commit(holder, NO_LOCK, 0)->status, KV_OK);
    release(A, holder, true);
    assert_value(reply_to(last), "1");
}

static void a_waiter_aborts_an_uncommitted_transaction_after_the_grace_period(void **state)
{
    set(B, "old");
    struct stamp primary = lock_primary(A, 1, "a1"), secondary = lock_secondary(B, 1, primary, "b1");
    uint32_t reader = ask(B, verb(UPDATE_READ), "");
    run_for_ms(c, 450);
    assert_false(c->replied[reader]);
    run_for_ms(c, 110);
    assert_value(reply_to(reader), "old");
    assert_int_equal(commit(primary, secondary, 0)->lock.state, LOCK_ABORTED);
}

static void retries_extend_the_grace_period(void **state)
{
    struct msg_request request = lock_request(1);
    request.lock.retries = 1;
    granted(ask(A, request, "x"));
    uint32_t reader = ask(A, verb(UPDATE_READ), "");
    run_for_ms(c, 950);
    assert_false(c->replied[reader]);
    run_for_ms(c, 110);
    assert_int_equal(reply_to(reader)->status, KV_E_NOT_FOUND);
}

static void the_resolver_applies_exactly_the_recorded_locks(void **state)
{
    struct stamp primary = lock_primary(A, 1, "a1"), secondary = lock_secondary(B, 1, primary, "b1");
    lock_secondary(C, 1, primary, "not recorded");
    commit(primary, secondary, 0);
    run_for_ms(c, 500);
    assert_int_equal(read_key(C)->status, KV_E_NOT_FOUND); /* An old lock costs no further wait. */
    assert_value(read_key(B), "b1");
    assert_false(row_is_locked(stored(A)));
    assert_value(read_key(A), "a1");
}

static void the_resolver_takes_over_from_a_silent_coordinator(void **state)
{
    struct stamp primary = lock_primary(A, 1, "a1");
    commit(primary, lock_secondary(B, 1, primary, "b1"), 0);
    run_for_ms(c, 500);
    uint32_t reader = submit(c, first_home(c, A) % NODES + 1, B, verb(UPDATE_READ), bytes_str("")), lost = 0;
    for (uint32_t ms = 0; ms < 300; ms++) {
        while (c->queued) {
            if (c->queue[0].message.type == MSG_REQUEST && c->queue[0].from) {
                lose(c, 0);
                lost++;
            } else {
                deliver(c, 0);
            }
        }
        advance(c, MS);
    }
    assert_int_equal(lost, 1);
    assert_value(reply_to(reader), "b1");
}

/* Loses the resolver's requests for key C. Returns the number of messages that concerned key B. */
static uint32_t run_without_requests_for_c(uint32_t ms)
{
    uint32_t about_b = 0;
    for (; ms > 0; ms--) {
        while (c->queued) {
            const struct envelope *e = &c->queue[0];
            about_b += bytes_eq(buf_bytes(&e->key), key_of(B));
            if (e->message.type == MSG_REQUEST && bytes_eq(buf_bytes(&e->key), key_of(C)))
                lose(c, 0);
            else
                deliver(c, 0);
        }
        advance(c, MS);
    }
    return about_b;
}

static void the_resolver_repeats_only_the_requests_that_failed(void **state)
{
    struct stamp primary = lock_primary(A, 1, "a1");
    struct buf record = {0};
    for (uint32_t key = B; key <= C; key++) {
        struct lock_secondary secondary = {key_of(key), lock_secondary(key, 1, primary, "new")};
        assert_int_equal(lock_secondary_append(&record, secondary), KV_OK);
    }
    reply_to(submit(c, first_home(c, A), A, on_lock(UPDATE_COMMIT, primary, false), buf_bytes(&record)));
    buf_deinit(&record);
    run_for_ms(c, 500);
    uint32_t reader = submit(c, first_home(c, C) % NODES + 1, A, verb(UPDATE_READ), bytes_str(""));
    run_without_requests_for_c(20);
    assert_true(!row_is_locked(stored(B)) && row_is_locked(stored(C)));
    assert_int_equal(run_without_requests_for_c(300), 0);
    assert_false(row_is_locked(stored(C)));
    assert_value(reply_to(reader), "a1");
}

static void the_queued_locks_of_a_dead_client_do_not_delay_others(void **state)
{
    lock_primary(A, 1, "x");
    struct msg_request same_client = lock_request(1);
    same_client.lock.txn.hlc++;
    uint32_t dismissed = ask(A, same_client, "y"), disconnected = ask(A, lock_request(2), "z");
    c->queue[c->queued - 1].conn = CLIENT_CONN + 1;
    uint32_t live = ask(A, lock_request(3), "live");
    settle(c);
    updates_connection_closed(c->nodes[first_home(c, A)].updates, CLIENT_CONN + 1);
    run_for_ms(c, 560);
    granted(live);
    assert_int_equal(reply_to(dismissed)->status, KV_E_AGAIN);
    assert_false(c->replied[disconnected]);
}

static void a_dead_client_is_also_dismissed_where_another_node_aborts(void **state)
{
    uint32_t node = first_home(c, A) % NODES + 1;
    lock_primary(A, 1, "x");
    struct msg_request same_client = lock_request(1);
    same_client.lock.txn.hlc++;
    uint32_t dismissed = submit(c, node, A, same_client, bytes_str("y"));
    uint32_t live = submit(c, node, A, lock_request(3), bytes_str("live"));
    run_for_ms(c, 700);
    assert_int_equal(reply_to(dismissed)->status, KV_E_AGAIN);
    granted(live);
}

static void waiters_follow_the_first_replica_to_another_node(void **state)
{
    uint32_t node = first_home(c, A);
    lock_primary(A, 1, "x");
    uint32_t waiter = ask(A, lock_request(2), "y");
    settle(c);
    struct ring *next;
    assert_int_equal(ring_create(&c->world->ring->value, &next), KV_OK);
    uint16_t *homes = next->table + (size_t)ring_partition(next, key_token(key_of(A))) * next->width;
    uint16_t first = homes[0];
    homes[0] = homes[1];
    homes[1] = first;
    struct step at = cluster_step(c);
    updates_ring_set(c->nodes[node].updates, &at, next);
    collect(c, node);
    assert_int_equal(reply_to(waiter)->status, KV_E_WRONG_RING);
    assert_int_equal(reply_to(waiter)->asked, 0);
    ring_destroy(next);
}

static void sweep(uint32_t node, uint32_t key)
{
    struct step at = cluster_step(c);
    updates_sweep(c->nodes[node].updates, &at, key_of(key));
    collect(c, node);
    run_for_ms(c, 100);
}

static void the_sweep_resolves_a_lock_that_nobody_needs(void **state)
{
    struct stamp primary = lock_primary(A, 1, "a1");
    commit(primary, lock_secondary(B, 1, primary, "b1"), 0);
    run_for_ms(c, 1000);
    sweep(first_home(c, A) % NODES + 1, A);
    assert_false(row_is_wrapped(stored(A)) || row_is_wrapped(stored(B)));
    assert_value(read_key(B), "b1");
    for (uint32_t id = 1; id <= NODES; id++)
        assert_int_equal(updates_active(c->nodes[id].updates), 0);
}

static void the_sweep_replaces_a_lock_that_only_a_minority_has(void **state)
{
    struct stamp version = set(A, "old");
    struct row *row = &c->nodes[NODES].keys[A].row, locked;
    struct lock lock = {.id = {1, 1}, .state = LOCK_HELD};
    assert_int_equal(row_wrap(row, &lock, &locked), KV_OK);
    locked.stamp = (struct stamp){row->stamp.hlc + 1, 1};
    row_release(row);
    *row = locked;
    run_for_ms(c, 1000);
    sweep(NODES, A);
    assert_false(row_is_locked(row));
    assert_same_stamp(read_key(A)->row.stamp, version);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_steps_after_a_lock_take_one_round_each),
        TEST(a_discarded_lock_keeps_the_version_and_the_expiry),
        TEST(absent_and_deleted_keys_keep_their_versions),
        TEST(a_failed_condition_takes_no_lock),
        TEST(a_lock_reports_the_version_of_a_write_in_the_same_batch),
        TEST(a_batch_keeps_its_lock_and_version_under_a_new_ballot),
        TEST(a_repeated_lock_is_the_same_but_a_later_one_is_not),
        TEST(a_release_cannot_contradict_the_primary),
        TEST(a_repeated_commit_learns_the_outcome_after_the_lock_is_gone),
        TEST(waiters_are_served_in_order_and_share_the_round_of_the_release),
        TEST(an_older_transaction_passes_younger_waiters),
        TEST(a_waiter_polls_slowly_and_sees_a_release_through_another_node),
        TEST(a_write_that_waited_long_is_applied_once_without_the_replicas_memory),
        TEST(two_waiting_copies_of_a_write_are_applied_once),
        TEST(a_waiter_is_refused_before_its_deadline),
        TEST(a_read_of_a_state_needs_a_prepare_after_its_arrival),
        TEST(the_holder_passes_a_full_queue),
        TEST(a_waiter_aborts_an_uncommitted_transaction_after_the_grace_period),
        TEST(retries_extend_the_grace_period),
        TEST(the_resolver_applies_exactly_the_recorded_locks),
        TEST(the_resolver_takes_over_from_a_silent_coordinator),
        TEST(the_resolver_repeats_only_the_requests_that_failed),
        TEST(the_queued_locks_of_a_dead_client_do_not_delay_others),
        TEST(waiters_follow_the_first_replica_to_another_node),
        TEST(a_dead_client_is_also_dismissed_where_another_node_aborts),
        TEST(the_sweep_resolves_a_lock_that_nobody_needs),
        TEST(the_sweep_replaces_a_lock_that_only_a_minority_has),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
