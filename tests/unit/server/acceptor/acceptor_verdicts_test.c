/* The acceptor's verdicts on offered puts, and their withdrawal. */
#include "server/acceptor/internal.h"
#include "unit/server/acceptor/acceptor_support.h"

/* The record of the floors is open, so the rejections of the test are durable at once. */
static void open_record(struct rig *r)
{
    floors_open(r->a, &r->at);
    rig_sync(r, KV_OK);
}

static void begin(struct rig *r)
{
    rig_start(r, 0);
    open_record(r);
}

static void a_newer_row_or_a_lock_rejects_a_put(void **state)
{
    struct rig r;
    begin(&r);
    assert_int_equal(rig_offer(&r, SOON_HLC, visible_row("old", 5)), PUT_IN_ORDER);
    assert_int_equal(rig_offer(&r, SOON_HLC + 1, visible_row("new", SOON_HLC + 2)), PUT_REJECTED);
    assert_int_equal(rig_offer(&r, SOON_HLC + 3, guarded_row(unlocked_row("old", 5, SOON_HLC + 4))),
                     PUT_REJECTED);
    assert_int_equal(rig_offer(&r, SOON_HLC + 5, guarded_row(locked_row("old", 5, 10))), PUT_REJECTED);
    rig_destroy(&r);
}

static void the_first_verdict_stands(void **state)
{
    struct rig r;
    begin(&r);
    assert_int_equal(rig_offer(&r, SOON_HLC, row_absent()), PUT_IN_ORDER);
    reservation_begin(&r.a->reservations, r.at.now_us, TOKEN, (struct stamp){10, 1});
    assert_int_equal(rig_offer(&r, SOON_HLC + 1, row_absent()), PUT_REJECTED);
    assert_int_equal(rig_offer(&r, SOON_HLC, visible_row("v", SOON_HLC + 1)), PUT_IN_ORDER);
    reservation_end(&r.a->reservations, r.at.now_us, TOKEN, (struct stamp){10, 1});
    struct row rejected = visible_row("v", SOON_HLC + 1);
    assert_false(rig_vouches(&r, KEY, row_ref(&rejected)));
    assert_int_equal(rig_offer(&r, SOON_HLC + 1, rejected), PUT_REJECTED);
    assert_int_equal(rig_offer(&r, SOON_HLC + 2, row_absent()), PUT_IN_ORDER);
    rig_destroy(&r);
}

static void a_rival_cannot_end_a_reservation(void **state)
{
    struct rig r;
    const struct stamp rival = {11, UINT64_C(1) << 60};
    begin(&r);
    reservation_begin(&r.a->reservations, r.at.now_us, TOKEN, (struct stamp){10, 1});
    reservation_begin(&r.a->reservations, r.at.now_us, TOKEN, rival);
    reservation_end(&r.a->reservations, r.at.now_us, TOKEN, rival);
    assert_true(reservation_allows_streak(&r.a->reservations, r.at.now_us, TOKEN));
    assert_int_equal(rig_offer(&r, SOON_HLC, row_absent()), PUT_REJECTED);
    assert_false(reservation_allows_streak(&r.a->reservations, r.at.now_us, TOKEN));
    rig_pass(&r, RESERVATION_US);
    assert_false(reservation_meets_put(&r.a->reservations, r.at.now_us, TOKEN));
    rig_destroy(&r);
}

static void a_forgotten_verdict_is_unknown(void **state)
{
    struct rig r;
    begin(&r);
    assert_int_equal(rig_offer(&r, SOON_HLC, row_absent()), PUT_IN_ORDER);
    for (uint64_t i = 1; i <= UINT64_C(2) * RECENT_MAX; i++) {
        assert_true(recent_has(&r.a->verdicts.in_order, TOKEN, (struct stamp){SOON_HLC, 1}));
        recent_add(&r.a->verdicts.in_order, RECENT_MAX, i, (struct stamp){SOON_HLC + i, 1});
    }
    assert_int_equal(rig_offer(&r, SOON_HLC, visible_row("new", SOON_HLC + 1)), PUT_UNKNOWN);
    rig_destroy(&r);
}

#define TAKEOVER ((struct ring_spec){0})
#define PUT      ((struct ring_spec){.epoch = UINT64_MAX})
#define OFFER    ((struct ring_spec){.epoch = UINT64_MAX - 1})

/* What the node of withdrawal_after would have answered to an offer of the put, to its read repair, and to a read of a round's
 * row of the same age; and whether the key was reserved. */
static enum put_verdict offer_verdict, repair_verdict;
static bool rejects_ballot, is_reserved;

/* Node 1 lives through rings, the end of its TAKEOVER, the timestamp of a PUT and its OFFER. Returns its answer to the put's
 * withdrawal. */
static uint8_t withdrawal_after(const struct ring_spec *events, size_t count)
{
    struct rig r;
    struct acceptor_write offer = {.token = TOKEN, .is_compared = true};
    rig_start_outside(&r);
    open_record(&r);
    r.a->floors.epoch = events[0].epoch; /* The node has not missed the earlier rings. */
    for (const struct ring_spec *e = events; e < events + count; e++) {
        rig_pass(&r, 1000);
        if (e->epoch == PUT.epoch)
            offer.claim.position = BALLOT(r.at.hlc);
        else if (e->epoch == OFFER.epoch)
            assert_int_equal(acceptor_verdict(r.a, &r.at, &offer), PUT_IN_ORDER);
        else if (e->epoch == TAKEOVER.epoch)
            acceptor_taken_over(r.a, &r.at);
        else
            rig_adopt(&r, e);
    }
    uint64_t put_hlc = offer.claim.position.hlc;
    struct row later = visible_row("w", put_hlc + 1);
    offer_verdict = acceptor_verdict(r.a, &r.at, &offer);
    offer.is_read_repair = true;
    offer.claim.position.origin++;
    repair_verdict = acceptor_verdict(r.a, &r.at, &offer);
    rejects_ballot = !rig_vouches(&r, KEY, round_row(put_hlc));
    is_reserved = verdicts_arrive(r.a, &r.at, TOKEN, row_view_of(&later), false).yields;
    uint8_t flags = rig_withdraw(&r, put_hlc);
    row_release(&later);
    rig_destroy(&r);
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
    struct rig r;
    begin(&r);
    struct row row = visible_row("v", START_HLC - hlc_from_ms(1000));
    assert_true(rig_vouches(&r, KEY, row_ref(&row)));
    row_release(&row);
    rig_destroy(&r);
}

static void a_forgotten_rejection_keeps_a_put_from_being_read(void **state)
{
    struct rig r;
    struct row row = visible_row("v", SOON_HLC);
    begin(&r);
    assert_int_equal(rig_withdraw(&r, row.stamp.hlc), DEED_UNREAD);
    for (uint64_t i = 1; i <= REJECTIONS_MAX; i++)
        rejection_add(r.a, &r.at, i, (struct stamp){SOON_HLC + i, 1});
    assert_false(rig_vouches(&r, KEY, row_ref(&row)));
    assert_int_equal(rig_offer(&r, SOON_HLC, row_absent()), PUT_UNKNOWN);
    rig_pass(&r, UINT64_C(2000) * ROW_AGE_MAX_MS);
    assert_false(rig_vouches(&r, KEY, row_ref(&row)));
    row_release(&row);
    rig_destroy(&r);
}

static void a_predecessor_vouches_until_its_slot_has_moved(void **state)
{
    uint32_t three = ids_to(3), others = ids_to(4) & ~id_bit(1);
    struct ring_spec first = spec(2, RING_STABLE, 0, three), pending = spec(3, RING_PENDING, three, others);
    struct ring_spec switched = spec(4, RING_SWITCH, three, others);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending, switched), DEED_UNREAD);
    assert_int_equal(WITHDRAWAL_AFTER(first, PUT, pending, switched, spec(5, RING_STABLE, 0, others)), 0);
}

static void verdicts_are_unsteady_around_a_change_of_the_replicas(void **state)
{
    struct rig r;
    struct ring_spec same = spec(2, RING_STABLE, 0, ids_to(3)),
                     fewer = spec(3, RING_PENDING, ids_to(3), ids_to(2));
    begin(&r);
    assert_false(acceptor_is_unsteady(r.a, &r.at, TOKEN));
    rig_adopt(&r, &same);
    assert_true(acceptor_is_unsteady(r.a, &r.at, TOKEN));
    rig_pass(&r, 1000000);
    assert_false(acceptor_is_unsteady(r.a, &r.at, TOKEN));
    rig_adopt(&r, &fewer);
    rig_pass(&r, 1000000);
    assert_true(acceptor_is_unsteady(r.a, &r.at, TOKEN));
    rig_destroy(&r);
}

static void only_an_unread_put_can_be_withdrawn(void **state)
{
    struct rig r;
    struct row first = visible_row("v", SOON_HLC), second = visible_row("v", SOON_HLC + 1);
    begin(&r);
    assert_int_equal(rig_offer(&r, SOON_HLC, row_absent()), PUT_IN_ORDER);
    assert_true(rig_vouches(&r, KEY, row_ref(&first)));
    assert_false(rig_withdraw(&r, first.stamp.hlc));
    assert_int_equal(rig_offer(&r, SOON_HLC + 1, first), PUT_IN_ORDER);
    assert_true(rig_withdraw(&r, second.stamp.hlc));
    assert_false(rig_vouches(&r, KEY, row_ref(&second)));
    row_release(&second);
    rig_destroy(&r);
}

static void a_state_preempts_a_round_unless_the_key_is_locked(void **state)
{
    for (int is_locked = 0; is_locked < 2; is_locked++) {
        struct rig r;
        struct msg_write counter = {.key = KEY, .row = {.kind = ROW_COUNTER, .stamp = BALLOT(SOON_HLC + 1)}};
        begin(&r);
        assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_OK);
        struct acceptor_write write = acceptor_write_begins(r.a, &r.at, TOKEN, &counter, is_locked);
        acceptor_write_ended(r.a, &r.at, &write, KV_OK, false);
        assert_int_equal(rig_accept(&r, KEY, SOON_HLC), is_locked ? KV_OK : KV_E_AGAIN);
        rig_destroy(&r);
    }
}

static void an_offer_is_unknown_if_the_stored_row_could_not_be_read(void **state)
{
    struct rig r;
    struct msg_write put = {.key = KEY, .row = {.kind = ROW_REGISTER, .stamp = BALLOT(SOON_HLC)}};
    begin(&r);
    struct acceptor_write offer = acceptor_write_begins(r.a, &r.at, TOKEN, &put, false);
    acceptor_write_ended(r.a, &r.at, &offer, KV_OK, false);
    assert_int_equal(acceptor_verdict(r.a, &r.at, &offer), PUT_UNKNOWN);
    rig_destroy(&r);
}

static void a_row_from_the_future_does_not_fence_its_partition(void **state)
{
    struct rig r;
    begin(&r);
    floor_raise(r.a, &r.at, TOKEN, (struct stamp){UINT64_MAX - 1, 1});
    assert_int_equal(floor_of(r.a, &r.at, TOKEN).hlc, r.at.hlc_floor);
    rig_destroy(&r);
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
        cmocka_unit_test(verdicts_are_unsteady_around_a_change_of_the_replicas),
        cmocka_unit_test(only_an_unread_put_can_be_withdrawn),
        cmocka_unit_test(a_state_preempts_a_round_unless_the_key_is_locked),
        cmocka_unit_test(an_offer_is_unknown_if_the_stored_row_could_not_be_read),
        cmocka_unit_test(a_row_from_the_future_does_not_fence_its_partition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
