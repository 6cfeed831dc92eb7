/* The checker of the ordering workload, on short histories that keep or break each of its rules. */
#include "unit/sim/sim_support.h"

#include "model/lock.h"
#include "sim/check/ordering_check.h"
#include "sim/check/witness.h"

#define NONE SERIAL_ABSENT
#define TTL  ORDERING_TTL(0)

#define OP(result, start, end, mask, ...) \
    {.outcome = ORDERING_##result,        \
     .verb = "op",                        \
     .manner = "",                        \
     .keys = (mask),                      \
     .serial.start_us = (start),          \
     .serial.end_us = (end),              \
     __VA_ARGS__}
#define PUT(result, start, end, ...) OP(result, start, end, 1, .serial.writes[0] = SERIAL_PUT, __VA_ARGS__)
#define DEL(result, start, end, ...) \
    OP(result, start, end, 1, .deletes = 1, .serial.writes[0] = SERIAL_DELETE, __VA_ARGS__)
#define GET(result, start, end, writer, ...) \
    OP(result, start, end, 1, .serial.reads[0] = (writer), __VA_ARGS__)
#define BOTH(result, start, end) OP(result, start, end, 3, .serial.writes = {SERIAL_PUT, SERIAL_PUT})
#define WROTE(version)           .written[0].hlc = (version)
#define SAW(version)             .seen[0].hlc = (version)

#define EXPECT(invariant, ...)                                                                    \
    assert_string_equal(                                                                          \
        verdict_of((const struct ordering_op[]){__VA_ARGS__},                                     \
                   sizeof(const struct ordering_op[]){__VA_ARGS__} / sizeof(struct ordering_op)), \
        invariant)

/* The last operation is the audit. */
static const char *verdict_of(const struct ordering_op *ops, uint32_t count)
{
    struct ordering_history history = {.ops = ops, .count = count, .audit = count};
    struct ordering_verdict v = ordering_check(&history);
    struct buf text = {0};
    if (!v.invariant)
        v = ordering_check_versions(&history);
    if (!v.invariant)
        return "ok";
    ordering_report(&history, &v.detail, &text);
    assert_non_null(strstr((const char *)text.data, "> #"));
    buf_deinit(&text);
    return v.invariant;
}

static void a_version_belongs_to_one_write(void **state)
{
    EXPECT("ok", PUT(ORDERED, 1, 2, WROTE(10)), GET(ORDERED, 3, 4, 1, SAW(10)));
    EXPECT("versioned", PUT(ORDERED, 1, 2, WROTE(10)), GET(ORDERED, 3, 4, 1, SAW(20)));
    EXPECT("versioned", PUT(UNKNOWN, 1, 2), GET(ORDERED, 3, 4, 1, SAW(10)), GET(ORDERED, 5, 6, 1, SAW(20)));
    EXPECT("versioned", PUT(ORDERED, 1, 2, WROTE(10)), PUT(ORDERED, 3, 4), GET(ORDERED, 5, 6, 2, SAW(10)));
    EXPECT("ok", PUT(ORDERED, 1, 4, WROTE(20)), GET(MAJORITY_READ, 2, 3, 1, SAW(10)));
    EXPECT("ok", PUT(ORDERED, 1, 2, WROTE(10)), OP(ORDERED, 3, 4, 1, .serial.writes[TTL] = SERIAL_PUT),
           GET(ORDERED, 5, 6, 1, SAW(20)));
}

static void a_later_put_wins_without_slack(void **state)
{
    EXPECT("serial", PUT(ORDERED, 1, 2), PUT(ORDERED, 3, 4), GET(ORDERED, 5, 6, 1));
    EXPECT("ok", PUT(ORDERED, 1, 3), PUT(ORDERED, 2, 4), GET(ORDERED, 5, 6, 1));
}

static void pipelined_puts_keep_their_order(void **state)
{
    EXPECT("serial", PUT(ORDERED, 1, 4), PUT(ORDERED, 1, 4, .serial.after = 1), GET(ORDERED, 5, 6, 1));
    EXPECT("ok", PUT(ORDERED, 1, 4), PUT(ORDERED, 1, 4, .serial.after = 1), GET(ORDERED, 5, 6, 2));
}

static void an_unordered_put_takes_effect_at_most_once(void **state)
{
    EXPECT("ok", PUT(UNORDERED, 1, 2), GET(ORDERED, 3, 4, NONE));
    EXPECT("ok", PUT(UNORDERED, 1, 2), PUT(ORDERED, 3, 4), GET(ORDERED, 5, 6, 2), GET(ORDERED, 7, 8, 1));
    EXPECT("serial", PUT(UNORDERED, 1, 2), GET(ORDERED, 3, 4, 1), PUT(ORDERED, 5, 6), GET(ORDERED, 7, 8, 1));
    EXPECT("serial", GET(ORDERED, 1, 2, 2), PUT(UNORDERED, 3, 4));
}

static void an_unordered_put_does_not_excuse_half_a_transaction(void **state)
{
    EXPECT("ok", BOTH(UNKNOWN, 1, 4), PUT(UNORDERED, 2, 3), OP(ORDERED, 5, 6, 3, .serial.reads = {2, 1}));
    EXPECT("serial", BOTH(UNKNOWN, 1, 4), PUT(UNORDERED, 2, 3),
           OP(ORDERED, 5, 6, 3, .serial.reads = {NONE, 1}));
}

static void a_change_of_the_ttl_is_a_write(void **state)
{
    EXPECT("ok", PUT(ORDERED, 1, 2), GET(ORDERED, 3, 4, 1, .serial.writes[TTL] = SERIAL_PUT),
           GET(ORDERED, 5, 6, 1, .serial.reads[TTL] = 2));
    EXPECT("serial", PUT(ORDERED, 1, 2), GET(ORDERED, 3, 4, 1, .serial.writes[TTL] = SERIAL_PUT),
           GET(ORDERED, 5, 6, 1, .serial.reads[TTL] = NONE));
}

static void a_majority_read_may_be_early_but_not_stale(void **state)
{
    EXPECT("ok", PUT(ORDERED, 1, 9), GET(MAJORITY_READ, 2, 3, 1), GET(MAJORITY_READ, 4, 5, NONE));
    EXPECT("ok", PUT(ORDERED, 1, 2), DEL(ORDERED, 3, 4), GET(SLOPPY_READ, 5, 6, 1));
    EXPECT("fresh", PUT(ORDERED, 1, 2), DEL(ORDERED, 3, 4), GET(MAJORITY_READ, 5, 6, 1));
    EXPECT("fresh", DEL(ORDERED, 1, 2), PUT(ORDERED, 3, 4), GET(MAJORITY_READ, 5, 6, NONE));
    EXPECT("ok", DEL(UNORDERED, 1, 2), PUT(ORDERED, 3, 4), GET(MAJORITY_READ, 5, 6, NONE));
}

static void no_read_sees_a_write_that_was_not_applied(void **state)
{
    EXPECT("isolated", PUT(NOT_APPLIED, 1, 2), GET(SLOPPY_READ, 3, 4, 1));
    EXPECT("isolated", OP(ORDERED, 1, 4, 3, .serial.reads[1] = NONE), GET(SLOPPY_READ, 2, 3, 1));
    EXPECT("serial", BOTH(UNKNOWN, 1, 2), GET(SLOPPY_READ, 3, 4, 1), GET(ORDERED, 5, 6, NONE));
    EXPECT("ok", GET(ORDERED, 1, 4, NONE), GET(SLOPPY_READ, 2, 3, 1));
    EXPECT("isolated", GET(ORDERED, 1, 4, NONE), GET(MAJORITY_READ, 2, 3, 1));
}

#define GET_OTHER(result, start, end, writer) OP(result, start, end, 2, .serial.reads[1] = (writer))

static void no_get_returns_the_state_before_a_transaction_that_was_shown(void **state)
{
    EXPECT("atomic", BOTH(ORDERED, 1, 9), GET_OTHER(SLOPPY_READ, 2, 3, 1),
           GET(MAJORITY_READ, 4, 5, NONE, .majority_keys = 3));
    EXPECT("atomic", PUT(ORDERED, 1, 2), BOTH(UNKNOWN, 3, 4), GET_OTHER(ORDERED, 5, 6, 2),
           GET(MAJORITY_READ, 7, 8, 1, .majority_keys = 3));
    EXPECT("ok", BOTH(ORDERED, 1, 9), GET_OTHER(SLOPPY_READ, 2, 4, 1),
           GET(MAJORITY_READ, 3, 5, NONE, .majority_keys = 3));
    EXPECT("ok", BOTH(ORDERED, 1, 9), GET_OTHER(SLOPPY_READ, 2, 3, 1),
           GET(MAJORITY_READ, 4, 5, NONE, .majority_keys = 1));
}

static void a_delete_beats_an_unordered_put_with_an_earlier_timestamp(void **state)
{
    EXPECT("merged", PUT(UNORDERED, 1, 2, WROTE(10)), DEL(ORDERED, 3, 4, WROTE(20)),
           GET(ORDERED, 5, 6, 1, SAW(10)));
    EXPECT("ok", PUT(UNORDERED, 1, 2, WROTE(30)), DEL(ORDERED, 3, 4, WROTE(20)),
           GET(ORDERED, 5, 6, 1, SAW(30)));
}

static void only_a_later_write_discards_an_unordered_put(void **state)
{
    EXPECT("ok", PUT(ORDERED, 1, 2, WROTE(30)), PUT(UNORDERED, 3, 4, WROTE(20)),
           GET(ORDERED, 5, 6, 1, SAW(30)));
    EXPECT("kept", PUT(ORDERED, 1, 2, WROTE(10)), PUT(UNORDERED, 3, 4, WROTE(20)),
           GET(ORDERED, 5, 6, 1, SAW(10)));
    EXPECT("kept", PUT(ORDERED, 1, 2, WROTE(10)), PUT(UNORDERED, 3, 4, WROTE(20)),
           GET(ORDERED, 5, 6, 1, SAW(30)));
}

static void the_witness_sees_a_ballot_hide_a_put(void **state)
{
    struct witness w = {0};
    struct row older = {.kind = ROW_REGISTER, .stamp = {10, 1}},
               newer = {.kind = ROW_REGISTER, .stamp = {20, 1}}, wrapped;
    assert_int_equal(row_wrap(&older, NULL, &wrapped), KV_OK);
    wrapped.stamp = (struct stamp){30, 1};
    witness_merged(&w, bytes_str("key"), &older, &wrapped, 1, 0);
    assert_int_equal(w.undone.key.len, 0);
    witness_merged(&w, bytes_str("key"), &newer, &wrapped, 2, 0);
    assert_int_equal(w.undone.node, 2);
    row_release(&wrapped);
    witness_deinit(&w);
}

static void only_a_plain_read_may_miss_a_published_transaction(void **state)
{
    EXPECT("ok", PUT(ORDERED, 1, 2, WROTE(10)), PUT(ORDERED, 3, 4, WROTE(20), .published = true),
           GET(MAJORITY_READ, 5, 6, 1, SAW(10)));
    EXPECT("merged", PUT(ORDERED, 1, 2, WROTE(10)), PUT(ORDERED, 3, 4, WROTE(20)),
           GET(MAJORITY_READ, 5, 6, 1, SAW(10)));
    EXPECT("merged", PUT(UNORDERED, 1, 2, WROTE(10)), PUT(ORDERED, 3, 4, WROTE(20), .published = true),
           GET(ORDERED, 5, 6, 1, SAW(10)));
}

static void a_scan_is_judged_by_its_versions(void **state)
{
    EXPECT("merged", PUT(ORDERED, 1, 2, WROTE(20)), OP(MAJORITY_READ, 3, 4, 1, SAW(10)));
    EXPECT("ok", PUT(ORDERED, 1, 2, WROTE(20)), OP(MAJORITY_READ, 3, 4, 1, SAW(20)));
    EXPECT("ok", PUT(ORDERED, 1, 4, WROTE(20)), OP(MAJORITY_READ, 3, 5, 1, SAW(10)));
    EXPECT("ok", PUT(ORDERED, 1, 2, WROTE(20)), OP(SLOPPY_READ, 3, 4, 1, SAW(10)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_version_belongs_to_one_write),
        cmocka_unit_test(a_later_put_wins_without_slack),
        cmocka_unit_test(pipelined_puts_keep_their_order),
        cmocka_unit_test(an_unordered_put_takes_effect_at_most_once),
        cmocka_unit_test(an_unordered_put_does_not_excuse_half_a_transaction),
        cmocka_unit_test(a_change_of_the_ttl_is_a_write),
        cmocka_unit_test(a_majority_read_may_be_early_but_not_stale),
        cmocka_unit_test(no_read_sees_a_write_that_was_not_applied),
        cmocka_unit_test(no_get_returns_the_state_before_a_transaction_that_was_shown),
        cmocka_unit_test(a_delete_beats_an_unordered_put_with_an_earlier_timestamp),
        cmocka_unit_test(only_a_later_write_discards_an_unordered_put),
        cmocka_unit_test(the_witness_sees_a_ballot_hide_a_put),
        cmocka_unit_test(only_a_plain_read_may_miss_a_published_transaction),
        cmocka_unit_test(a_scan_is_judged_by_its_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
