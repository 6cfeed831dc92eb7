/* A replica's verdicts on the puts that it is offered. */
#include <stdlib.h>

#include "model/pack.h"
#include "unit/server/node/node_support.h"

#include "unit/rings.h"
#include "unit/wrapped.h"

#define SOON_HLC (hlc_from_ms(WALL_MS + HLC_RESERVE_MS) + 10)
#define TOKEN    key_token(bytes_str("k"))

static void begin(struct bench *b)
{
    bench_member(b, 3);
    b->node->support.level[FEATURES_ORDERING] = SUPPORT_IN_USE;
}

/* Offers a put to a replica whose store holds `stored`. The write completes before the read. */
static enum put_verdict offer(struct bench *b, uint64_t hlc, struct row stored)
{
    struct endpoint from = client(b);
    struct message m = write_of(b, "k", "v");
    m.write.row.stamp = (struct stamp){hlc, 1};
    m.write.offer = true;
    say(b, from, &m);
    uint64_t op = effect(b, EF_STORE_READ)->op;
    assert_true(effect(b, EF_STORE_READ)->read.with_write);
    written(b, op, KV_OK);
    assert_null(sent(b, MSG_WRITE_ACK));
    step(b, &(struct event){.type = EV_STORE_READ, .read = {.op = op, .row = stored}});
    row_release(&stored);
    assert_int_equal(sent(b, MSG_WRITE_ACK)->write_ack.status, KV_OK);
    return sent(b, MSG_WRITE_ACK)->write_ack.verdict;
}

static void a_newer_row_or_a_lock_rejects_a_put(void **state)
{
    struct bench b;
    begin(&b);
    assert_int_equal(offer(&b, SOON_HLC, visible_row("old", 5)), PUT_IN_ORDER);
    assert_int_equal(offer(&b, SOON_HLC + 1, visible_row("new", SOON_HLC + 2)), PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC + 3, guarded_row(unlocked_row("old", 5, SOON_HLC + 4))),
                     PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC + 5, guarded_row(locked_row("old", 5, 10))), PUT_REJECTED);
    bench_destroy(&b);
}

static void the_first_verdict_stands(void **state)
{
    struct bench b;
    begin(&b);
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_IN_ORDER);
    reservation_begin(b.node, TOKEN, (struct stamp){10, 1});
    assert_int_equal(offer(&b, SOON_HLC + 1, row_absent()), PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC, visible_row("v", SOON_HLC + 1)), PUT_IN_ORDER);
    reservation_end(b.node, TOKEN, (struct stamp){10, 1});
    struct row rejected = visible_row("v", SOON_HLC + 1);
    assert_true(verdicts_reject_read(b.node, TOKEN, &rejected));
    assert_int_equal(offer(&b, SOON_HLC + 1, rejected), PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC + 2, row_absent()), PUT_IN_ORDER);
    bench_destroy(&b);
}

static void a_rival_cannot_end_a_reservation(void **state)
{
    struct bench b;
    const struct stamp rival = {11, UINT64_C(1) << 60};
    begin(&b);
    reservation_begin(b.node, TOKEN, (struct stamp){10, 1});
    reservation_begin(b.node, TOKEN, rival);
    reservation_end(b.node, TOKEN, rival);
    assert_true(reservation_allows_streak(b.node, TOKEN));
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_REJECTED);
    assert_false(reservation_allows_streak(b.node, TOKEN));
    tick_at(&b, b.now.mono_us + RESERVATION_US);
    assert_false(reservation_meets_put(b.node, TOKEN));
    bench_destroy(&b);
}

static void a_forgotten_verdict_is_unknown(void **state)
{
    struct bench b;
    begin(&b);
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_IN_ORDER);
    for (uint64_t i = 1; i <= UINT64_C(2) * RECENT_MAX; i++) {
        assert_true(recent_has(&b.node->verdicts.in_order, TOKEN, (struct stamp){SOON_HLC, 1}));
        recent_add(&b.node->verdicts.in_order, i, (struct stamp){SOON_HLC + i, 1});
    }
    assert_int_equal(offer(&b, SOON_HLC, visible_row("new", SOON_HLC + 1)), PUT_UNKNOWN);
    bench_destroy(&b);
}

/* Node 1 adopts the rings in turn. Returns whether it can still vouch for a put from before the last ring. */
static bool vouches_after(struct ring_spec first, struct ring_spec second)
{
    struct bench b;
    begin(&b);
    struct ring *own = b.node->ring, *rings[] = {rings_make(&first), rings_make(&second)};
    free(b.node->verdicts.tenures); /* These rings have another number of partitions. */
    b.node->verdicts.tenures = NULL;
    b.node->ring = rings[0];
    assert_int_equal(verdicts_ring_set(b.node), KV_OK);
    b.node->ring = own;
    tick_at(&b, b.now.mono_us + 1000);
    struct stamp put = {hlc_now(b.node), 1};
    b.node->ring = rings[1];
    assert_int_equal(verdicts_ring_set(b.node), KV_OK);
    bool vouches = verdicts_withdraw(b.node, TOKEN, put);
    b.node->ring = own;
    ring_destroy(rings[0]);
    ring_destroy(rings[1]);
    bench_destroy(&b);
    return vouches;
}

static struct ring_spec spec(uint64_t epoch, enum ring_phase phase, uint32_t before, uint32_t after)
{
    return (struct ring_spec){
        .epoch = epoch, .replicas = 3, .phase = phase, .before = before, .after = after, .since = 3};
}

static void only_a_replica_of_the_same_quorum_vouches_for_earlier_puts(void **state)
{
    uint32_t three = ids_to(3), two = ids_to(2), others = ids_to(4) & ~id_bit(1);
    assert_true(vouches_after(spec(2, RING_STABLE, 0, three), spec(3, RING_PENDING, three, two)));
    assert_false(vouches_after(spec(3, RING_PENDING, three, two), spec(4, RING_SWITCH, three, two)));
    assert_false(vouches_after(spec(3, RING_PENDING, others, three), spec(4, RING_SWITCH, others, three)));
    assert_false(vouches_after(spec(2, RING_STABLE, 0, three), spec(9, RING_STABLE, 0, three)));
}

static bool is_unsteady_under(struct bench *b, struct ring_spec ring)
{
    struct ring *own = b->node->ring;
    b->node->ring = rings_make(&ring);
    bool unsteady = verdicts_are_unsteady(b->node, TOKEN);
    ring_destroy(b->node->ring);
    b->node->ring = own;
    return unsteady;
}

static void verdicts_are_unsteady_around_a_change_of_the_replicas(void **state)
{
    struct bench b;
    begin(&b);
    assert_false(verdicts_are_unsteady(b.node, TOKEN));
    assert_true(is_unsteady_under(&b, spec(3, RING_PENDING, ids_to(3), ids_to(2))));
    assert_int_equal(verdicts_ring_set(b.node), KV_OK);
    assert_true(verdicts_are_unsteady(b.node, TOKEN));
    tick_at(&b, b.now.mono_us + 1000000);
    assert_false(verdicts_are_unsteady(b.node, TOKEN));
    b.node->support.level[FEATURES_ORDERING] = 0; /* An older member would not understand the round. */
    assert_false(is_unsteady_under(&b, spec(3, RING_PENDING, ids_to(3), ids_to(2))));
    bench_destroy(&b);
}

static void only_an_unread_put_can_be_withdrawn(void **state)
{
    struct bench b;
    struct row first = visible_row("v", SOON_HLC), second = visible_row("v", SOON_HLC + 1);
    begin(&b);
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_IN_ORDER);
    assert_false(verdicts_reject_read(b.node, TOKEN, &first));
    assert_false(verdicts_withdraw(b.node, TOKEN, first.stamp));
    assert_int_equal(offer(&b, SOON_HLC + 1, first), PUT_IN_ORDER);
    assert_true(verdicts_withdraw(b.node, TOKEN, second.stamp));
    assert_true(verdicts_reject_read(b.node, TOKEN, &second));
    row_release(&second);
    bench_destroy(&b);
}

static uint8_t fate_in(struct bench *b, const struct row *row, struct stamp put)
{
    struct deed asked = {.id = put, .flags = DEED_PUT};
    deeds_recall(b->node, TOKEN, row, &asked, 1);
    return asked.fate;
}

static void a_refused_accept_leaves_its_deeds(void **state)
{
    struct bench b;
    struct deed put = {.id = {15, 1}, .fate = DEED_DONE};
    struct msg_write accepted = {.row = guarded_row(visible_row("a", 20))};
    struct msg_write refused = {
        .row = guarded_row(visible_row("b", 30)), .base = accepted.row.stamp, .deed_count = 1, .deeds = &put};
    begin(&b);
    deeds_note(b.node, TOKEN, &accepted);
    deeds_note_refused(b.node, TOKEN, &refused);
    assert_int_equal(fate_in(&b, &accepted.row, put.id), DEED_NONE);
    assert_int_equal(fate_in(&b, &refused.row, put.id), DEED_DONE);
    assert_int_equal(fate_in(&b, &refused.row, (struct stamp){16, 1}), DEED_NONE);
    row_release(&accepted.row);
    row_release(&refused.row);
    bench_destroy(&b);
}

static void an_accept_under_another_ring_leaves_its_deeds(void **state)
{
    struct bench b;
    struct deed put = {.id = {15, 1}, .fate = DEED_DONE};
    struct row row = guarded_row(visible_row("a", 20));
    bench_member(&b, 3);
    struct endpoint proposer = member(&b, 2);
    struct message m = message_of(&b, MSG_WRITE);
    m.write = (struct msg_write){.key = bytes_str("k"), .row = row_ref(&row), .deed_count = 1, .deeds = &put};
    m.ring_epoch++;
    say(&b, proposer, &m);
    assert_int_equal(sent(&b, MSG_WRITE_ACK)->write_ack.status, KV_E_WRONG_RING);
    assert_int_equal(fate_in(&b, &row, put.id), DEED_DONE);
    row_release(&row);
    bench_destroy(&b);
}

static void a_new_table_vouches_for_the_ballots_after_its_first_row(void **state)
{
    struct bench b;
    struct msg_write accept = {.row = guarded_row(visible_row("a", 30)), .base = {20, 1}};
    struct deed asked[] = {
        {.id = {25, 1}}, {.id = {25, 1}, .first_ballot_hlc = 20}, {.id = {25, 1}, .first_ballot_hlc = 21}};
    begin(&b);
    deeds_note(b.node, TOKEN, &accept);
    deeds_recall(b.node, TOKEN, &accept.row, asked, 3);
    assert_int_equal(asked[0].fate, DEED_UNKNOWN);
    assert_int_equal(asked[1].fate, DEED_UNKNOWN);
    assert_int_equal(asked[2].fate, DEED_NONE);
    row_release(&accept.row);
    bench_destroy(&b);
}

static bool is_last_in(struct bench *b, const struct row *row, struct stamp id)
{
    struct deed asked = {.id = id};
    deeds_recall(b->node, TOKEN, row, &asked, 1);
    assert_int_equal(asked.fate, DEED_DONE);
    return asked.flags & DEED_LAST;
}

/* Otherwise the repeated request would report a version that the key never had. */
static void a_request_stays_the_last_while_its_value_keeps_its_version(void **state)
{
    struct bench b;
    struct deed deed = {.id = {15, 1}, .fate = DEED_DONE, .flags = DEED_LAST};
    struct msg_write made = {.row = guarded_row(visible_row("a", 20)), .deed_count = 1, .deeds = &deed};
    struct msg_write rewritten = {.row = guarded_row(unlocked_row("a", 20, 30)), .base = made.row.stamp};
    struct msg_write replaced = {.row = guarded_row(visible_row("b", 40)), .base = rewritten.row.stamp};
    begin(&b);
    deeds_note(b.node, TOKEN, &made);
    deeds_note(b.node, TOKEN, &rewritten);
    assert_true(is_last_in(&b, &rewritten.row, deed.id));
    deeds_note(b.node, TOKEN, &replaced);
    assert_false(is_last_in(&b, &replaced.row, deed.id));
    row_release(&made.row);
    row_release(&rewritten.row);
    row_release(&replaced.row);
    bench_destroy(&b);
}

static bool is_superseded_in(struct bench *b, const struct row *row, uint64_t put_hlc)
{
    struct deed asked = {.id = {put_hlc, 1}, .flags = DEED_PUT};
    deeds_recall(b->node, TOKEN, row, &asked, 1);
    return asked.flags & DEED_SUPERSEDED;
}

static void only_a_newer_absorbed_put_supersedes_a_put(void **state)
{
    struct bench b;
    struct deed deeds[] = {{.id = {15, 1}, .fate = DEED_DONE, .flags = DEED_PUT},
                           {.id = {18, 1}, .fate = DEED_DONE}};
    struct msg_write first = {.row = guarded_row(visible_row("a", 10))};
    struct msg_write second = {
        .row = guarded_row(visible_row("b", 30)), .base = first.row.stamp, .deed_count = 2, .deeds = deeds};
    begin(&b);
    deeds_note(b.node, TOKEN, &first);
    deeds_note(b.node, TOKEN, &second);
    assert_true(is_superseded_in(&b, &second.row, 14));
    assert_false(is_superseded_in(&b, &second.row, 16));
    assert_false(is_superseded_in(&b, &first.row, 14));
    row_release(&first.row);
    row_release(&second.row);
    bench_destroy(&b);
}

static void a_state_preempts_a_round_unless_the_key_is_locked(void **state)
{
    struct bench b;
    struct row_view counter = {.head = {.kind = ROW_COUNTER, .stamp = {SOON_HLC, 1}}};
    begin(&b);
    reservation_begin(b.node, TOKEN, (struct stamp){10, 1});
    assert_false(verdicts_arrive(b.node, TOKEN, counter));
    struct row locked = guarded_row(locked_row(NULL, 0, 10));
    b.node->lock_sweep.mark = LOCK_MARK_STORED;
    lock_sweep_note(b.node, bytes_str("k"), &locked, blob_bytes(locked.payload));
    assert_true(verdicts_arrive(b.node, TOKEN, counter));
    row_release(&locked);
    bench_destroy(&b);
}

static void repair_respects_the_promises_of_the_previous_process(void **state)
{
    struct bench b;
    struct page_entry undecided = {.key = bytes_str("k"), .row = guarded_row(visible_row("v", SOON_HLC))};
    struct blob *pack = pack_rows(&undecided, 1);
    begin(&b);
    assert_false(promises_hold(b.node, pack));
    b.node->promises.before = (struct stamp){SOON_HLC + 1, UINT64_MAX};
    assert_true(promises_hold(b.node, pack));
    blob_unref(pack);
    row_release(&undecided.row);
    bench_destroy(&b);
}

static struct endpoint upgraded_member(struct bench *b)
{
    struct endpoint at = to_conn(++b->next_conn);
    struct message m = member_hello(b, 2);
    m.hello.support = m.hello.ordering = SUPPORT_IN_USE;
    say(b, at, &m);
    return at;
}

static bool stores(struct bench *b, const struct row *row, uint8_t flags)
{
    struct endpoint from = upgraded_member(b);
    struct message m = write_of(b, "k", "v");
    row_release(&m.write.row);
    m.write.row = row_ref(row);
    m.write.flags = flags;
    say(b, from, &m);
    return effect(b, EF_STORE_WRITE) != NULL;
}

static bool read_is_rejected(struct bench *b, const char *key, const struct row *stored)
{
    struct endpoint from = upgraded_member(b);
    struct message m = message_of(b, MSG_READ);
    m.read.key = bytes_str(key);
    say(b, from, &m);
    step(b, &(struct event){.type = EV_STORE_READ,
                            .read = {.op = effect(b, EF_STORE_READ)->op, .row = *stored}});
    return sent(b, MSG_READ_REPLY)->read_reply.rejected;
}

static void a_late_row_is_stored_but_not_accepted(void **state)
{
    struct bench b;
    struct row late = guarded_row(visible_row("v", SOON_HLC)),
               next = guarded_row(visible_row("w", SOON_HLC + 2));
    uint8_t bound[8], record[8];
    be64_put(bound, SOON_HLC + 1);
    begin(&b);
    assert_int_equal(promises_restore(b.node, bytes_of(bound, 8)), KV_OK);
    assert_false(stores(&b, &late, WRITE_HANDOFF));
    if (!meta_write(&b, META_DOUBTS))
        tick_at(&b, b.now.mono_us + 1);
    uint64_t op = meta_write(&b, META_DOUBTS)->op;
    memcpy(record, meta_write(&b, META_DOUBTS)->meta.value.data, sizeof record);
    assert_false(stores(&b, &late, WRITE_HANDOFF));
    written(&b, op, KV_OK);
    assert_false(stores(&b, &late, WRITE_BACK));
    assert_true(stores(&b, &late, WRITE_HANDOFF));
    assert_true(read_is_rejected(&b, "k", &late));
    assert_false(read_is_rejected(&b, "k", &next));
    assert_false(read_is_rejected(&b, "other", &late));
    b.node->support.level[FEATURES_ORDERING] = SUPPORT_NONE;
    assert_false(promise_admit(
        b.node, &(struct msg_write){.key = bytes_str("k"), .row = late, .flags = WRITE_HANDOFF}));
    bench_destroy(&b);

    begin(&b);
    doubts_restore(b.node, bytes_of(record, sizeof record));
    assert_int_equal(promises_restore(b.node, bytes_of(bound, 8)), KV_OK);
    assert_true(read_is_rejected(&b, "k", &late));
    tick_at(&b, b.now.mono_us + UINT64_C(2000) * ROW_AGE_MAX_MS);
    assert_false(promise_rejects_read(b.node, TOKEN, &late));
    row_release(&late);
    row_release(&next);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newer_row_or_a_lock_rejects_a_put),
        cmocka_unit_test(the_first_verdict_stands),
        cmocka_unit_test(a_rival_cannot_end_a_reservation),
        cmocka_unit_test(a_forgotten_verdict_is_unknown),
        cmocka_unit_test(only_a_replica_of_the_same_quorum_vouches_for_earlier_puts),
        cmocka_unit_test(only_an_unread_put_can_be_withdrawn),
        cmocka_unit_test(only_a_newer_absorbed_put_supersedes_a_put),
        cmocka_unit_test(a_refused_accept_leaves_its_deeds),
        cmocka_unit_test(a_request_stays_the_last_while_its_value_keeps_its_version),
        cmocka_unit_test(an_accept_under_another_ring_leaves_its_deeds),
        cmocka_unit_test(a_new_table_vouches_for_the_ballots_after_its_first_row),
        cmocka_unit_test(verdicts_are_unsteady_around_a_change_of_the_replicas),
        cmocka_unit_test(repair_respects_the_promises_of_the_previous_process),
        cmocka_unit_test(a_late_row_is_stored_but_not_accepted),
        cmocka_unit_test(a_state_preempts_a_round_unless_the_key_is_locked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
