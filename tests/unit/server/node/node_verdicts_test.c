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

/* The rejections of the test are durable at once. */
static void begin_open(struct bench *b)
{
    begin(b);
    b->node->floors.record = FLOORS_OPEN;
    b->node->floors.close_us = UINT64_MAX;
    b->node->promises.until = hlc_add_ms(SOON_HLC, 1000);
}

static bool vouches(struct bench *b, const struct row *row)
{
    return verdicts_vouch(b->node, TOKEN, row, b->now.mono_us);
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
    begin_open(&b);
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
    begin_open(&b);
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_IN_ORDER);
    reservation_begin(b.node, TOKEN, (struct stamp){10, 1});
    assert_int_equal(offer(&b, SOON_HLC + 1, row_absent()), PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC, visible_row("v", SOON_HLC + 1)), PUT_IN_ORDER);
    reservation_end(b.node, TOKEN, (struct stamp){10, 1});
    struct row rejected = visible_row("v", SOON_HLC + 1);
    assert_false(vouches(&b, &rejected));
    assert_int_equal(offer(&b, SOON_HLC + 1, rejected), PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC + 2, row_absent()), PUT_IN_ORDER);
    bench_destroy(&b);
}

static void a_rival_cannot_end_a_reservation(void **state)
{
    struct bench b;
    const struct stamp rival = {11, UINT64_C(1) << 60};
    begin_open(&b);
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
    begin_open(&b);
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_IN_ORDER);
    for (uint64_t i = 1; i <= UINT64_C(2) * RECENT_MAX; i++) {
        assert_true(recent_has(&b.node->verdicts.in_order, TOKEN, (struct stamp){SOON_HLC, 1}));
        recent_add(&b.node->verdicts.in_order, RECENT_MAX, i, (struct stamp){SOON_HLC + i, 1});
    }
    assert_int_equal(offer(&b, SOON_HLC, visible_row("new", SOON_HLC + 1)), PUT_UNKNOWN);
    bench_destroy(&b);
}

#define TAKEOVER ((struct ring_spec){0})
#define PUT      ((struct ring_spec){.epoch = UINT64_MAX})
#define OFFER    ((struct ring_spec){.epoch = UINT64_MAX - 1})

/* What the node of withdrawal_after would have answered to an offer of the put, to its read repair, and to a read of a round's
 * row of the same age; and whether the key was reserved. */
static enum put_verdict offer_verdict, repair_verdict;
static bool rejects_ballot, is_reserved;

static void adopt(struct bench *b)
{
    b->node->out = &b->out;
    b->node->partitions = b->node->ring->value.partitions;
    assert_int_equal(tenures_ring_set(b->node), KV_OK);
    assert_int_equal(floors_ring_set(b->node), KV_OK);
    if (b->node->floors.writes)
        floors_written(b->node, KV_OK);
}

/* Node 1 lives through rings, the end of its TAKEOVER, the timestamp of a PUT and its OFFER. Returns its answer to the put's
 * withdrawal. */
static uint8_t withdrawal_after(const struct ring_spec *events, size_t count)
{
    struct bench b;
    struct stamp put = {0};
    struct offer offer = {0};
    begin_open(&b);
    struct ring *own = b.node->ring, *ring = NULL;
    tenures_deinit(b.node); /* These rings have another number of partitions. */
    floors_deinit(b.node);
    b.node->tenures = (struct tenures){0};
    b.node->floors.hlc = NULL;
    b.node->floors.epoch = events[0].epoch;
    for (const struct ring_spec *e = events; e < events + count; e++) {
        b.node->now.wall_ms = hlc_to_ms(hlc_now(b.node)) + 1;
        if (e->epoch == PUT.epoch) {
            offer.claim.position = put = (struct stamp){hlc_now(b.node), 1};
        } else if (e->epoch == OFFER.epoch) {
            assert_int_equal(verdicts_conclude(b.node, TOKEN, &offer, b.now.mono_us), PUT_IN_ORDER);
        } else if (e->epoch == TAKEOVER.epoch) {
            tenures_taken_over(b.node);
        } else {
            ring_destroy(ring);
            b.node->ring = ring = rings_make(e);
            adopt(&b);
        }
    }
    struct row round = guarded_row(visible_row("v", put.hlc)), later = visible_row("w", put.hlc + 1);
    offer_verdict = verdicts_conclude(b.node, TOKEN, &offer, b.now.mono_us);
    offer.repairs = true;
    offer.claim.position.origin++;
    repair_verdict = verdicts_conclude(b.node, TOKEN, &offer, b.now.mono_us);
    rejects_ballot = !vouches(&b, &round);
    is_reserved = verdicts_arrive(b.node, TOKEN, row_view_of(&later)).yields;
    uint8_t flags = verdicts_withdraw(b.node, TOKEN, put);
    row_release(&round);
    row_release(&later);
    b.node->ring = own;
    ring_destroy(ring);
    bench_destroy(&b);
    return flags;
}

#define WITHDRAWAL_AFTER(...)                           \
    withdrawal_after((struct ring_spec[]){__VA_ARGS__}, \
                     sizeof((struct ring_spec[]){__VA_ARGS__}) / sizeof(struct ring_spec))

static struct ring_spec spec(uint64_t epoch, enum ring_phase phase, uint32_t before, uint32_t after)
{
    return (struct ring_spec){
        .epoch = epoch, .replicas = 3, .phase = phase, .before = before, .after = after, .since = 3};
}

static void a_replica_vouches_for_earlier_puts_across_one_resize(void **state)
{
    uint32_t three = ids_to(3), two = ids_to(2), one = ids_to(1);
    struct ring_spec first = spec(2, RING_STABLE, 0, three), pending = spec(3, RING_PENDING, three, two);
    struct ring_spec switched = spec(4, RING_SWITCH, three, two), second = spec(5, RING_STABLE, 0, two);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending), DEED_UNREAD);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending, switched, second), DEED_UNREAD | DEED_RESIZED);
    assert_int_equal(offer_verdict, PUT_UNKNOWN);
    assert_int_equal(WITHDRAWAL_AFTER(first, pending, switched, PUT, second), DEED_UNREAD | DEED_RESIZED);
    assert_int_equal(WITHDRAWAL_AFTER(first, pending, switched, second, PUT), DEED_UNREAD);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending, switched, second, spec(6, RING_PENDING, two, one),
                                      spec(7, RING_SWITCH, two, one)),
                     0);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, spec(9, RING_STABLE, 0, three)), 0);
}

static void a_successor_vouches_for_the_puts_after_its_takeover(void **state)
{
    uint32_t three = ids_to(3), others = ids_to(4) & ~id_bit(1);
    struct ring_spec pending = spec(3, RING_PENDING, others, three),
                     switched = spec(4, RING_SWITCH, others, three);
    struct ring_spec stable = spec(5, RING_STABLE, 0, three);
    assert_int_equal(WITHDRAWAL_AFTER(pending, PUT, switched), 0);
    assert_int_equal(WITHDRAWAL_AFTER(pending, PUT, TAKEOVER, switched), 0);
    assert_int_equal(WITHDRAWAL_AFTER(pending, TAKEOVER, PUT, switched, stable), DEED_UNREAD);
    assert_int_equal(offer_verdict, PUT_UNKNOWN); /* The successor lacks the promises of its predecessor. */
    assert_int_equal(WITHDRAWAL_AFTER(pending, TAKEOVER, switched, stable, PUT), DEED_UNREAD);
    assert_int_equal(offer_verdict, PUT_IN_ORDER);
    assert_int_equal(WITHDRAWAL_AFTER(pending, TAKEOVER, PUT, spec(4, RING_PENDING, others, three)), 0);
}

static void a_successor_allows_for_what_its_predecessor_has_refused(void **state)
{
    uint32_t three = ids_to(3), others = ids_to(4) & ~id_bit(1);
    struct ring_spec pending = spec(3, RING_PENDING, others, three),
                     switched = spec(4, RING_SWITCH, others, three);
    struct ring_spec stable = spec(5, RING_STABLE, 0, three);
    (void)WITHDRAWAL_AFTER(pending, TAKEOVER, switched, PUT, OFFER, stable);
    assert_int_equal(offer_verdict, PUT_UNKNOWN);
    assert_int_equal(repair_verdict, PUT_UNKNOWN);
    assert_true(rejects_ballot);
    assert_true(is_reserved);
    (void)WITHDRAWAL_AFTER(stable, PUT, OFFER, spec(6, RING_STABLE, 0, three));
    assert_int_equal(offer_verdict, PUT_IN_ORDER);
    assert_int_equal(repair_verdict, PUT_IN_ORDER);
    assert_false(rejects_ballot);
    assert_false(is_reserved);
    (void)WITHDRAWAL_AFTER(spec(2, RING_STABLE, 0, three), PUT, spec(9, RING_STABLE, 0, three));
    assert_true(rejects_ballot); /* The slot may have moved in the rings that the node has missed. */
}

/* A round needs disk space, and a node with a full disk must serve reads after a restart too. */
static void a_start_leaves_no_read_to_a_round(void **state)
{
    struct bench b;
    begin_open(&b);
    struct row row = visible_row("v", hlc_from_ms(WALL_MS - 1000));
    assert_true(vouches(&b, &row));
    row_release(&row);
    bench_destroy(&b);
}

static void a_forgotten_rejection_keeps_a_put_from_being_read(void **state)
{
    struct bench b;
    struct row row = visible_row("v", SOON_HLC);
    begin_open(&b);
    assert_int_equal(verdicts_withdraw(b.node, TOKEN, row.stamp), DEED_UNREAD);
    for (uint64_t i = 1; i <= REJECTIONS_MAX; i++)
        rejection_add(b.node, i, (struct stamp){SOON_HLC + i, 1});
    assert_false(vouches(&b, &row));
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_UNKNOWN);
    tick_at(&b, b.now.mono_us + UINT64_C(2000) * ROW_AGE_MAX_MS);
    assert_false(vouches(&b, &row));
    row_release(&row);
    bench_destroy(&b);
}

static void a_predecessor_vouches_until_its_slot_has_moved(void **state)
{
    uint32_t three = ids_to(3), others = ids_to(4) & ~id_bit(1);
    struct ring_spec first = spec(2, RING_STABLE, 0, three), pending = spec(3, RING_PENDING, three, others);
    struct ring_spec switched = spec(4, RING_SWITCH, three, others);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending, switched), DEED_UNREAD);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending, switched, spec(5, RING_STABLE, 0, others)), 0);
}

/* Returns whether the node advises a strict put with this W to skip its offer. */
static bool advises_round(uint8_t w)
{
    struct bench b;
    bench_member(&b, 3);
    peer_up(&b, 2);
    peer_up(&b, 3);
    b.node->support.level[FEATURES_ORDERING] = SUPPORT_IN_USE;
    assert_int_equal(tenures_ring_set(b.node), KV_OK);
    struct endpoint from = client(&b);
    struct message m = message_of(&b, MSG_REQUEST);
    m.request = (struct msg_request){.op = OP_STAMP,
                                     .flags = REQ_STRICT | REQ_OFFER,
                                     .r = 1,
                                     .w = w,
                                     .timeout_us = 1000000,
                                     .key = bytes_str("k")};
    say(&b, from, &m);
    struct event read = {.type = EV_STORE_READ,
                         .read = {.op = effect(&b, EF_STORE_READ)->op, .row = row_absent()}};
    step(&b, &read);
    bool advises = sent(&b, MSG_RESPONSE)->response.verdict == PUT_UNKNOWN;
    bench_destroy(&b);
    return advises;
}

static void a_put_that_needs_more_than_a_majority_is_always_offered(void **state)
{
    assert_true(advises_round(2));
    assert_false(advises_round(3));
}

static bool is_unsteady_under(struct bench *b, struct ring_spec ring)
{
    struct ring *own = b->node->ring;
    b->node->ring = rings_make(&ring);
    bool unsteady = tenure_is_unsteady(b->node, TOKEN);
    ring_destroy(b->node->ring);
    b->node->ring = own;
    return unsteady;
}

static void verdicts_are_unsteady_around_a_change_of_the_replicas(void **state)
{
    struct bench b;
    begin_open(&b);
    assert_false(tenure_is_unsteady(b.node, TOKEN));
    assert_true(is_unsteady_under(&b, spec(3, RING_PENDING, ids_to(3), ids_to(2))));
    assert_int_equal(tenures_ring_set(b.node), KV_OK);
    assert_true(tenure_is_unsteady(b.node, TOKEN));
    tick_at(&b, b.now.mono_us + 1000000);
    assert_false(tenure_is_unsteady(b.node, TOKEN));
    b.node->support.level[FEATURES_ORDERING] = 0; /* An older member would not understand the round. */
    assert_false(is_unsteady_under(&b, spec(3, RING_PENDING, ids_to(3), ids_to(2))));
    bench_destroy(&b);
}

static void only_an_unread_put_can_be_withdrawn(void **state)
{
    struct bench b;
    struct row first = visible_row("v", SOON_HLC), second = visible_row("v", SOON_HLC + 1);
    begin_open(&b);
    assert_int_equal(offer(&b, SOON_HLC, row_absent()), PUT_IN_ORDER);
    assert_true(vouches(&b, &first));
    assert_false(verdicts_withdraw(b.node, TOKEN, first.stamp));
    assert_int_equal(offer(&b, SOON_HLC + 1, first), PUT_IN_ORDER);
    assert_true(verdicts_withdraw(b.node, TOKEN, second.stamp));
    assert_false(vouches(&b, &second));
    row_release(&second);
    bench_destroy(&b);
}

static void a_state_preempts_a_round_unless_the_key_is_locked(void **state)
{
    struct bench b;
    struct row_view counter = {.head = {.kind = ROW_COUNTER, .stamp = {SOON_HLC, 1}}};
    begin_open(&b);
    reservation_begin(b.node, TOKEN, (struct stamp){10, 1});
    assert_false(verdicts_arrive(b.node, TOKEN, counter).yields);
    struct row locked = guarded_row(locked_row(NULL, 0, 10));
    b.node->lock_sweep.mark = LOCK_MARK_STORED;
    lock_sweep_note(b.node, bytes_str("k"), &locked, blob_bytes(locked.payload));
    assert_true(verdicts_arrive(b.node, TOKEN, counter).yields);
    row_release(&locked);
    bench_destroy(&b);
}

static void repair_respects_the_promises_of_the_previous_process(void **state)
{
    struct bench b;
    struct page_entry undecided = {.key = bytes_str("k"), .row = guarded_row(visible_row("v", SOON_HLC))};
    struct blob *pack = pack_rows(&undecided, 1);
    begin_open(&b);
    b.node->support.level[FEATURES_ORDERING] = SUPPORT_NONE;
    assert_false(promises_hold(b.node, pack));
    b.node->promises.before = (struct stamp){SOON_HLC + 1, UINT64_MAX};
    assert_true(promises_hold(b.node, pack));
    blob_unref(pack);
    row_release(&undecided.row);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newer_row_or_a_lock_rejects_a_put),
        cmocka_unit_test(the_first_verdict_stands),
        cmocka_unit_test(a_rival_cannot_end_a_reservation),
        cmocka_unit_test(a_forgotten_verdict_is_unknown),
        cmocka_unit_test(a_replica_vouches_for_earlier_puts_across_one_resize),
        cmocka_unit_test(a_successor_vouches_for_the_puts_after_its_takeover),
        cmocka_unit_test(a_successor_allows_for_what_its_predecessor_has_refused),
        cmocka_unit_test(a_start_leaves_no_read_to_a_round),
        cmocka_unit_test(a_forgotten_rejection_keeps_a_put_from_being_read),
        cmocka_unit_test(a_predecessor_vouches_until_its_slot_has_moved),
        cmocka_unit_test(a_put_that_needs_more_than_a_majority_is_always_offered),
        cmocka_unit_test(only_an_unread_put_can_be_withdrawn),
        cmocka_unit_test(verdicts_are_unsteady_around_a_change_of_the_replicas),
        cmocka_unit_test(repair_respects_the_promises_of_the_previous_process),
        cmocka_unit_test(a_state_preempts_a_round_unless_the_key_is_locked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
