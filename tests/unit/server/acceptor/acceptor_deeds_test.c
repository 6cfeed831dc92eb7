/* What a replica recalls of the requests in a row. */
#include "unit/server/acceptor/acceptor_support.h"

#include "base/prng.h"
#include "server/acceptor/internal.h"
#include "unit/rounds.h"

#define ROWS 200u

static uint8_t fate_in(struct rig *r, const struct row *row, struct stamp put)
{
    struct deed asked = {.id = put, .flags = DEED_PUT};
    acceptor_recall(r->a, TOKEN, row, &asked, 1);
    return asked.fate;
}

static void a_refused_accept_leaves_its_deeds(void **state)
{
    struct rig r;
    struct deed put = {.id = {15, 1}, .fate = DEED_DONE};
    struct msg_write accepted = {.row = guarded_row(visible_row("a", 20))};
    struct msg_write refused = {
        .row = guarded_row(visible_row("b", 30)), .base = accepted.row.stamp, .deed_count = 1, .deeds = &put};
    rig_start(&r, 0);
    deeds_note(&r.a->deeds, TOKEN, &accepted);
    deeds_note(&r.a->deeds, TOKEN, &refused);
    assert_int_equal(fate_in(&r, &accepted.row, put.id), DEED_NONE);
    assert_int_equal(fate_in(&r, &refused.row, put.id), DEED_DONE);
    assert_int_equal(fate_in(&r, &refused.row, (struct stamp){16, 1}), DEED_NONE);
    row_release(&accepted.row);
    row_release(&refused.row);
    rig_destroy(&r);
}

/* Otherwise the replica would vouch that the first key's row lacks the request, and a repetition would be applied. */
static void a_deed_of_one_key_leaves_that_of_another_with_the_same_id(void **state)
{
    struct rig r;
    struct deed put = {.id = {15, 1}, .fate = DEED_DONE}, other = {.id = {16, 1}, .fate = DEED_DONE};
    struct msg_write first = {.row = guarded_row(visible_row("a", 20)), .deed_count = 1, .deeds = &other};
    struct msg_write second = {
        .row = guarded_row(visible_row("b", 30)), .base = first.row.stamp, .deed_count = 1, .deeds = &put};
    rig_start(&r, 0);
    deeds_note(&r.a->deeds, TOKEN, &first);
    deeds_note(&r.a->deeds, TOKEN, &second);
    deeds_note(&r.a->deeds, TOKEN + 1, &second);
    assert_int_equal(fate_in(&r, &second.row, put.id), DEED_DONE);
    deeds_note(&r.a->deeds, TOKEN + 2, &second);
    assert_int_equal(r.a->deeds.count, 4);
    row_release(&first.row);
    row_release(&second.row);
    rig_destroy(&r);
}

static void a_new_table_vouches_for_the_ballots_after_its_first_row(void **state)
{
    struct rig r;
    struct msg_write accept = {.row = guarded_row(visible_row("a", 30)), .base = {20, 1}};
    struct deed asked[] = {
        {.id = {25, 1}}, {.id = {25, 1}, .first_ballot_hlc = 20}, {.id = {25, 1}, .first_ballot_hlc = 21}};
    rig_start(&r, 0);
    deeds_note(&r.a->deeds, TOKEN, &accept);
    acceptor_recall(r.a, TOKEN, &accept.row, asked, 3);
    assert_int_equal(asked[0].fate, DEED_UNKNOWN);
    assert_int_equal(asked[1].fate, DEED_UNKNOWN);
    assert_int_equal(asked[2].fate, DEED_NONE);
    row_release(&accept.row);
    rig_destroy(&r);
}

static bool is_last_in(struct rig *r, const struct row *row, struct stamp id)
{
    struct deed asked = {.id = id};
    acceptor_recall(r->a, TOKEN, row, &asked, 1);
    assert_int_equal(asked.fate, DEED_DONE);
    return asked.flags & DEED_LAST;
}

/* Otherwise the repeated request would report a version that the key never had. */
static void a_request_stays_the_last_while_its_value_keeps_its_version(void **state)
{
    struct rig r;
    struct deed deed = {.id = {15, 1}, .fate = DEED_DONE, .flags = DEED_LAST};
    struct msg_write made = {.row = guarded_row(visible_row("a", 20)), .deed_count = 1, .deeds = &deed};
    struct msg_write rewritten = {.row = guarded_row(unlocked_row("a", 20, 30)), .base = made.row.stamp};
    struct msg_write replaced = {.row = guarded_row(visible_row("b", 40)), .base = rewritten.row.stamp};
    rig_start(&r, 0);
    deeds_note(&r.a->deeds, TOKEN, &made);
    deeds_note(&r.a->deeds, TOKEN, &rewritten);
    assert_true(is_last_in(&r, &rewritten.row, deed.id));
    deeds_note(&r.a->deeds, TOKEN, &replaced);
    assert_false(is_last_in(&r, &replaced.row, deed.id));
    row_release(&made.row);
    row_release(&rewritten.row);
    row_release(&replaced.row);
    rig_destroy(&r);
}

static bool is_superseded_in(struct rig *r, const struct row *row, uint64_t put_hlc)
{
    struct deed asked = {.id = {put_hlc, 1}, .flags = DEED_PUT};
    acceptor_recall(r->a, TOKEN, row, &asked, 1);
    return asked.flags & DEED_SUPERSEDED;
}

static void only_a_newer_absorbed_put_supersedes_a_put(void **state)
{
    struct rig r;
    struct deed deeds[] = {{.id = {15, 1}, .fate = DEED_DONE, .flags = DEED_PUT},
                           {.id = {18, 1}, .fate = DEED_DONE}};
    struct msg_write first = {.row = guarded_row(visible_row("a", 10))};
    struct msg_write second = {
        .row = guarded_row(visible_row("b", 30)), .base = first.row.stamp, .deed_count = 2, .deeds = deeds};
    rig_start(&r, 0);
    deeds_note(&r.a->deeds, TOKEN, &first);
    deeds_note(&r.a->deeds, TOKEN, &second);
    assert_true(is_superseded_in(&r, &second.row, 14));
    assert_false(is_superseded_in(&r, &second.row, 16));
    assert_false(is_superseded_in(&r, &first.row, 14));
    row_release(&first.row);
    row_release(&second.row);
    rig_destroy(&r);
}

static uint8_t fate_of(struct rig *r, uint64_t hlc, const struct row *row)
{
    struct deed asked = {.id = {hlc, 9}};
    acceptor_recall(r->a, 1, row, &asked, 1);
    return asked.fate;
}

/* An update that comes again soon after a put was in no row that counts. Of one that comes soon after an update it is not
 * known, unless this node has the updates since the last put. */
static void a_put_ends_what_updates_did(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    struct row put = {.stamp = {hlc_from_ms(5000), 1}}, updated = put;
    updated.flags = ROW_UPDATED;
    assert_int_equal(fate_of(&r, put.stamp.hlc + 1, &put), DEED_NONE);
    assert_int_equal(fate_of(&r, put.stamp.hlc, &put), DEED_UNKNOWN);
    assert_int_equal(fate_of(&r, put.stamp.hlc + 1, &updated), DEED_UNKNOWN);

    updated.stamp.hlc += 10;
    const struct deed deed = {.id = {put.stamp.hlc + 5, 3}, .fate = DEED_DONE};
    struct msg_write w = {.row = updated, .base = put.stamp, .deed_count = 1, .deeds = &deed};
    deeds_note(&r.a->deeds, 1, &w);
    assert_int_equal(fate_of(&r, put.stamp.hlc + 1, &updated), DEED_UNKNOWN);
    rig_crash(&r);
    w.base_put = true;
    deeds_note(&r.a->deeds, 1, &w);
    assert_int_equal(fate_of(&r, put.stamp.hlc + 1, &updated), DEED_NONE);
    rig_destroy(&r);
}

static void rows_of_transactions_contain_no_other_request(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    struct row locked = {.stamp = {hlc_from_ms(5000), 1}, .flags = ROW_UPDATED | ROW_WRAPPED | ROW_LOCKED};
    struct row released = {.stamp = {hlc_from_ms(5100), 1}, .flags = ROW_UPDATED};
    deeds_note(&r.a->deeds, 1, &(struct msg_write){.row = locked});
    deeds_note(&r.a->deeds, 1, &(struct msg_write){.row = released, .base = locked.stamp});
    assert_int_equal(fate_of(&r, locked.stamp.hlc + 1, &released), DEED_NONE);

    for (uint64_t token = 2; token < 2 + EMPTY_CHAINS_KEPT; token++)
        deeds_note(&r.a->deeds, token, &(struct msg_write){.row = locked});
    assert_int_equal(map_count(&r.a->deeds.keys), EMPTY_CHAINS_KEPT);
    assert_int_equal(fate_of(&r, locked.stamp.hlc + 1, &released), DEED_UNKNOWN);
    rig_destroy(&r);
}

/* Row i has one request. Row 0 stands for the absent key. */
static struct stamp ballot_of(uint32_t row)
{
    return row ? (struct stamp){DEED_SPAN_HLC + 10 * (uint64_t)row, 1} : (struct stamp){0};
}

static struct stamp request_of(uint32_t row)
{
    return (struct stamp){ballot_of(row).hlc - 1, 7};
}

static struct row head_of(uint32_t row)
{
    return (struct row){.kind = ROW_REGISTER, .flags = ROW_UPDATED, .stamp = ballot_of(row)};
}

static void note(struct rig *r, uint64_t token, uint32_t row, uint32_t base)
{
    struct deed deed = {.id = request_of(row), .fate = DEED_DONE};
    deeds_note(
        &r->a->deeds, token,
        &(struct msg_write){.row = head_of(row), .base = ballot_of(base), .deed_count = 1, .deeds = &deed});
}

static uint8_t recall(struct rig *r, uint64_t token, uint32_t row, uint32_t request)
{
    struct deed asked = {.id = request_of(request)};
    struct row head = head_of(row);
    acceptor_recall(r->a, token, &head, &asked, 1);
    return asked.fate;
}

/* Each row is made from the last decided row, or from one of the up to three undecided rows since then. */
static void draw_tree(struct prng *dice, uint32_t bases[ROWS])
{
    uint32_t decided = 0;
    for (uint32_t row = 1; row < ROWS; row++) {
        bases[row] = decided + (uint32_t)prng_below(dice, row - decided);
        decided = row - decided == 4 || prng_below(dice, 3) == 0 ? row : decided;
    }
}

/* Returns the number of requests whose fate in the row the replica does not know. */
static uint32_t check_row(struct rig *r, const uint32_t bases[ROWS], uint32_t row)
{
    uint32_t unknown = 0;
    for (uint32_t request = row, ancestor = row; request > 0; request--) {
        uint8_t fate = recall(r, TOKEN, row, request);
        unknown += fate == DEED_UNKNOWN;
        assert_int_not_equal(fate, request == ancestor ? DEED_NONE : DEED_DONE);
        ancestor = request == ancestor ? bases[ancestor] : ancestor;
    }
    return unknown;
}

/* After the first accept, each group of four arrives in a random order. */
static uint32_t unknown_fates_in_a_duel(uint64_t seed, uint32_t loss_percent)
{
    struct rig r;
    struct prng dice;
    uint32_t bases[ROWS] = {0}, unknown = 0;
    rig_start(&r, 0);
    prng_init(&dice, seed);
    draw_tree(&dice, bases);
    note(&r, TOKEN, 1, 0);
    for (uint32_t first = 2; first + 4 <= ROWS; first += 4) {
        uint32_t order = (uint32_t)prng_below(&dice, 4);
        for (uint32_t i = 0; i < 4; i++)
            if (prng_below(&dice, 100) >= loss_percent)
                note(&r, TOKEN, first + (i ^ order), bases[first + (i ^ order)]);
        for (uint32_t row = first; row < first + 4; row++)
            unknown += check_row(&r, bases, row);
    }
    rig_destroy(&r);
    return unknown;
}

static void rival_accepts_in_any_order_leave_no_gap(void **state)
{
    for (uint32_t seed = 1; seed <= rounds_of(200); seed++)
        assert_int_equal(unknown_fates_in_a_duel(seed, 0), 0);
}

static void lost_accepts_never_cause_a_wrong_answer(void **state)
{
    for (uint32_t seed = 1; seed <= rounds_of(200); seed++)
        assert_true(unknown_fates_in_a_duel(seed, 10) > 0);
}

static void a_key_leaves_the_forks_when_its_rivalry_ends(void **state)
{
    struct rig r;
    uint32_t last = FORK_ACCEPTS + 2;
    rig_start(&r, 0);
    note(&r, TOKEN, 1, 0);
    note(&r, TOKEN, 2, 1);
    note(&r, TOKEN, 3, 1);
    assert_non_null(map_get(&r.a->deeds.forks, TOKEN));
    for (uint32_t row = 4; row <= last; row++)
        note(&r, TOKEN, row, row - 1);
    assert_int_equal(r.a->deeds.fork_bytes, 0);
    for (uint32_t request = 1; request <= last; request++)
        assert_int_equal(recall(&r, TOKEN, last, request), request == 2 ? DEED_NONE : DEED_DONE);
    rig_destroy(&r);
}

static void the_forks_of_all_keys_are_bounded(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    for (uint64_t token = 1; token <= 5000; token++) {
        uint32_t row = 2 * (uint32_t)token;
        note(&r, token, row, 0);
        note(&r, token, row + 1, 0);
        assert_true(r.a->deeds.fork_bytes <= FORKS_MAX_BYTES);
    }
    assert_null(map_get(&r.a->deeds.forks, 1));
    assert_int_equal(recall(&r, 1, 3, 3), DEED_DONE);
    rig_destroy(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refused_accept_leaves_its_deeds),
        cmocka_unit_test(a_deed_of_one_key_leaves_that_of_another_with_the_same_id),
        cmocka_unit_test(a_new_table_vouches_for_the_ballots_after_its_first_row),
        cmocka_unit_test(a_request_stays_the_last_while_its_value_keeps_its_version),
        cmocka_unit_test(only_a_newer_absorbed_put_supersedes_a_put),
        cmocka_unit_test(a_put_ends_what_updates_did),
        cmocka_unit_test(rows_of_transactions_contain_no_other_request),
        cmocka_unit_test(rival_accepts_in_any_order_leave_no_gap),
        cmocka_unit_test(lost_accepts_never_cause_a_wrong_answer),
        cmocka_unit_test(a_key_leaves_the_forks_when_its_rivalry_ends),
        cmocka_unit_test(the_forks_of_all_keys_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
