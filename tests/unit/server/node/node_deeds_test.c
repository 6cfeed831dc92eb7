/* What a replica recalls of the requests in a row. */
#include "unit/server/node/node_support.h"

#include "base/prng.h"
#include "unit/rounds.h"
#include "unit/wrapped.h"

#define TOKEN key_token(bytes_str("k"))
#define ROWS  200u

static void begin(struct bench *b)
{
    bench_member(b, 3);
    b->node->support.level[FEATURES_ORDERING] = SUPPORT_IN_USE;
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
    deeds_note(b.node, TOKEN, &refused);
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

static void note(struct bench *b, uint64_t token, uint32_t row, uint32_t base)
{
    struct deed deed = {.id = request_of(row), .fate = DEED_DONE};
    deeds_note(
        b->node, token,
        &(struct msg_write){.row = head_of(row), .base = ballot_of(base), .deed_count = 1, .deeds = &deed});
}

static uint8_t recall(struct bench *b, uint64_t token, uint32_t row, uint32_t request)
{
    struct deed asked = {.id = request_of(request)};
    struct row head = head_of(row);
    deeds_recall(b->node, token, &head, &asked, 1);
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
static uint32_t check_row(struct bench *b, const uint32_t bases[ROWS], uint32_t row)
{
    uint32_t unknown = 0;
    for (uint32_t request = row, ancestor = row; request > 0; request--) {
        uint8_t fate = recall(b, TOKEN, row, request);
        unknown += fate == DEED_UNKNOWN;
        assert_int_not_equal(fate, request == ancestor ? DEED_NONE : DEED_DONE);
        ancestor = request == ancestor ? bases[ancestor] : ancestor;
    }
    return unknown;
}

/* After the first accept, each group of four arrives in a random order. */
static uint32_t unknown_fates_in_a_duel(uint64_t seed, uint32_t loss_percent)
{
    struct bench b;
    struct prng dice;
    uint32_t bases[ROWS] = {0}, unknown = 0;
    begin(&b);
    prng_init(&dice, seed);
    draw_tree(&dice, bases);
    note(&b, TOKEN, 1, 0);
    for (uint32_t first = 2; first + 4 <= ROWS; first += 4) {
        uint32_t order = (uint32_t)prng_below(&dice, 4);
        for (uint32_t i = 0; i < 4; i++)
            if (prng_below(&dice, 100) >= loss_percent)
                note(&b, TOKEN, first + (i ^ order), bases[first + (i ^ order)]);
        for (uint32_t row = first; row < first + 4; row++)
            unknown += check_row(&b, bases, row);
    }
    bench_destroy(&b);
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
    struct bench b;
    uint32_t last = FORK_ACCEPTS + 2;
    begin(&b);
    note(&b, TOKEN, 1, 0);
    note(&b, TOKEN, 2, 1);
    note(&b, TOKEN, 3, 1);
    assert_true(forks_holds(&b.node->deeds.forks, TOKEN));
    for (uint32_t row = 4; row <= last; row++)
        note(&b, TOKEN, row, row - 1);
    assert_int_equal(b.node->deeds.forks.bytes, 0);
    for (uint32_t request = 1; request <= last; request++)
        assert_int_equal(recall(&b, TOKEN, last, request), request == 2 ? DEED_NONE : DEED_DONE);
    bench_destroy(&b);
}

static void the_forks_of_all_keys_are_bounded(void **state)
{
    struct bench b;
    begin(&b);
    for (uint64_t token = 1; token <= 5000; token++) {
        uint32_t row = 2 * (uint32_t)token;
        note(&b, token, row, 0);
        note(&b, token, row + 1, 0);
        assert_true(b.node->deeds.forks.bytes <= FORKS_MAX_BYTES);
    }
    assert_false(forks_holds(&b.node->deeds.forks, 1));
    assert_int_equal(recall(&b, 1, 3, 3), DEED_DONE);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refused_accept_leaves_its_deeds),
        cmocka_unit_test(an_accept_under_another_ring_leaves_its_deeds),
        cmocka_unit_test(a_new_table_vouches_for_the_ballots_after_its_first_row),
        cmocka_unit_test(a_request_stays_the_last_while_its_value_keeps_its_version),
        cmocka_unit_test(only_a_newer_absorbed_put_supersedes_a_put),
        cmocka_unit_test(rival_accepts_in_any_order_leave_no_gap),
        cmocka_unit_test(lost_accepts_never_cause_a_wrong_answer),
        cmocka_unit_test(a_key_leaves_the_forks_when_its_rivalry_ends),
        cmocka_unit_test(the_forks_of_all_keys_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
