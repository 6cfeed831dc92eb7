/* The merge law of guarded rows, and the counting of verdicts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "model/guarded.h"
#include "model/verdict.h"
#include "unit/wrapped.h"

static struct row merge_of(const struct row *a, const struct row *b)
{
    struct row merged = row_ref(a);
    assert_int_equal(row_merge(&merged, b, NULL), KV_OK);
    assert_int_equal(row_check(&merged, VALUE_MAX_BYTES), KV_OK);
    return merged;
}

static void expect_merge(struct row a, struct row b, uint64_t version, uint64_t ballot, bool locked)
{
    struct row merged = merge_of(&a, &b);
    assert_int_equal(row_visible_stamp(&merged).hlc, version);
    assert_int_equal(row_ballot(row_view_of(&merged)).hlc, ballot);
    assert_int_equal(row_is_locked(&merged), locked);
    row_release(&merged);
    row_release(&a);
    row_release(&b);
}

static void a_put_keeps_the_lock_and_the_ballot(void **state)
{
    expect_merge(guarded_row(locked_row("old", 5, 10)), visible_row("put", 20), 20, 10, true);
    expect_merge(guarded_row(visible_row("sum", 10)), visible_row("put", 20), 20, 10, false);
}

static void an_abort_keeps_an_older_put_but_not_an_undecided_round(void **state)
{
    expect_merge(guarded_row(unlocked_row("old", 5, 10)), visible_row("put", 7), 7, 10, false);
    expect_merge(guarded_row(unlocked_row("old", 5, 10)), guarded_row(visible_row("sum", 7)), 5, 10, false);
}

static void rows_of_older_releases_merge_by_stamp(void **state)
{
    expect_merge(locked_row("old", 5, 10), visible_row("put", 20), 20, 0, false);
}

static struct row counter_row(uint32_t member, uint64_t hlc)
{
    struct causal_op add = {.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .key = bytes_str("k"), .amount = 1};
    struct causal_author author = {member, 1, hlc, CAUSAL_STATE_MAX_BYTES, 0};
    struct causal_outcome outcome = {0};
    assert_int_equal(causal_apply(&(struct row){0}, NULL, &add, &author, &outcome), KV_OK);
    return outcome.row;
}

static void a_state_and_a_lock_keep_each_other(void **state)
{
    expect_merge(guarded_row(locked_row(NULL, 0, 10)), counter_row(1, 20), 20, 10, true);
    expect_merge(guarded_row(locked_row(NULL, 0, 10)), counter_row(1, 7), 7, 10, true);
    expect_merge(guarded_row(unlocked_row(NULL, 0, 10)), counter_row(1, 7), 7, 10, false);
    expect_merge(guarded_row(visible_row("set", 10)), counter_row(1, 7), 10, 10, false);
}

static void the_order_of_arrival_does_not_matter(void **state)
{
    struct row rows[] = {visible_row("old", 5),
                         visible_row("a", 7),
                         guarded_row(locked_row("old", 5, 10)),
                         visible_row("b", 11),
                         guarded_row(unlocked_row("old", 5, 12)),
                         guarded_row(unlocked_row("b", 11, 14)),
                         guarded_row(visible_row("sum", 16)),
                         visible_row("c", 20),
                         counter_row(1, 8),
                         counter_row(2, 9),
                         counter_row(3, 21)};
    const size_t count = sizeof rows / sizeof *rows;
    for (size_t i = 0; i < count * count * count; i++) {
        const struct row *a = &rows[i % count], *b = &rows[i / count % count], *c = &rows[i / count / count];
        struct row ab = merge_of(a, b), cb = merge_of(c, b), left = merge_of(&ab, c),
                   right = merge_of(&cb, a);
        assert_int_equal(stamp_cmp(left.stamp, right.stamp), 0);
        assert_true(bytes_eq(blob_bytes(left.payload), blob_bytes(right.payload)));
        row_release(&ab);
        row_release(&cb);
        row_release(&left);
        row_release(&right);
    }
    for (size_t i = 0; i < count; i++)
        row_release(&rows[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_put_keeps_the_lock_and_the_ballot),
        cmocka_unit_test(an_abort_keeps_an_older_put_but_not_an_undecided_round),
        cmocka_unit_test(rows_of_older_releases_merge_by_stamp),
        cmocka_unit_test(a_state_and_a_lock_keep_each_other),
        cmocka_unit_test(the_order_of_arrival_does_not_matter),

    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
