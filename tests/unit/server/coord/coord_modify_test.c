/* What a change makes of what is there, and of several in one round. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/coord/conditional/modify.h"
#include "kv_error.h"
#include "model/value.h"

#define NOW       (UINT64_C(1000) << 16)
#define VALUE_MAX 16u

static struct row row_of(const char *value)
{
    if (!value)
        return row_absent();
    struct bytes text = bytes_str(value);
    return (struct row){.kind = ROW_REGISTER,
                        .raw_size = (uint32_t)text.len,
                        .stamp = {NOW - 1, 7},
                        .payload = blob_copy(text)};
}

/* What the round writes. */
static struct row end_of(struct modify_base *base)
{
    struct row row = modify_end(base);
    if (row.kind)
        row.stamp = (struct stamp){NOW, 1};
    return row;
}

/* NULL: there is nothing. */
static void assert_is(const struct row *row, const char *value)
{
    assert_int_equal(!value, row_is_dead(row, NOW));
    if (value)
        assert_true(bytes_eq(blob_bytes(row->payload), bytes_str(value)));
}

static const struct {
    const char *there;
    struct update update;
    const char *operand;
    int status;
    const char *then;
} CASES[] = {
    {NULL, {.what = UPDATE_READ}, NULL, KV_E_NOT_FOUND, NULL},
    {"a", {.what = UPDATE_READ}, NULL, KV_OK, "a"},
    {"a", {.what = UPDATE_SET}, "b", KV_OK, "b"},
    {NULL, {.what = UPDATE_SET, .condition = UPDATE_IF_ABSENT}, "b", KV_OK, "b"},
    {"a", {.what = UPDATE_SET, .condition = UPDATE_IF_ABSENT}, "b", KV_E_CONDITION, "a"},
    {NULL, {.what = UPDATE_SET, .condition = UPDATE_IF_PRESENT}, "b", KV_E_CONDITION, NULL},
    {"a", {.what = UPDATE_SET, .condition = UPDATE_IF_STAMP, .stamp = {NOW - 1, 7}}, "b", KV_OK, "b"},
    {"a",
     {.what = UPDATE_SET, .condition = UPDATE_IF_STAMP, .stamp = {NOW - 1, 6}},
     "b",
     KV_E_CONDITION,
     "a"},
    {"a", {.what = UPDATE_REMOVE}, NULL, KV_OK, NULL},
    {NULL, {.what = UPDATE_REMOVE}, NULL, KV_E_NOT_FOUND, NULL},
    {NULL, {.what = UPDATE_ADD, .number = -3}, NULL, KV_OK, "-3"},
    {NULL, {.what = UPDATE_ADD_WITH_TTL, .number = 4, .ttl_ms = 5}, NULL, KV_OK, "4"},
    {"x", {.what = UPDATE_ADD_WITH_TTL, .number = 4, .ttl_ms = 5}, NULL, KV_E_INVALID, "x"},
    {"40", {.what = UPDATE_ADD, .number = 2}, NULL, KV_OK, "42"},
    {"-9223372036854775808", {.what = UPDATE_ADD, .number = 1}, NULL, KV_OK, "-9223372036854775807"},
    {"9223372036854775807", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, "9223372036854775807"},
    {"9223372036854775808", {.what = UPDATE_ADD, .number = 0}, NULL, KV_E_INVALID, "9223372036854775808"},
    {" 1", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, " 1"},
    {"007", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, "007"},
    {"-0", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, "-0"},
    {"1 ", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, "1 "},
    {"-", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, "-"},
    {"", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, ""},
    {"0x1", {.what = UPDATE_ADD, .number = 1}, NULL, KV_E_INVALID, "0x1"},
    {"ab", {.what = UPDATE_APPEND}, "cd", KV_OK, "abcd"},
    {NULL, {.what = UPDATE_APPEND}, "cd", KV_OK, "cd"},
    {"0123456789", {.what = UPDATE_APPEND}, "0123456", KV_E_TOO_LARGE, "0123456789"},
    {"a", {.what = UPDATE_EXPIRE, .ttl_ms = 5}, NULL, KV_OK, "a"},
    {NULL, {.what = UPDATE_EXPIRE, .ttl_ms = 5}, NULL, KV_E_NOT_FOUND, NULL},
};

static void each_change_alone(void **state)
{
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct row there = row_of(CASES[i].there), operand = row_of(CASES[i].operand);
        struct modify m;
        modify_init(&m, &CASES[i].update, &operand);
        struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
        modify_apply(&m, &base);
        assert_int_equal(m.status, CASES[i].status);
        assert_int_equal(base.version, m.status == KV_OK && CASES[i].update.what != UPDATE_READ);
        struct row then = end_of(&base), answer = modify_answer(&m, (struct stamp){NOW, 1}, base.version);
        assert_is(&then, CASES[i].then);
        bool told = m.status != KV_OK || CASES[i].update.what != UPDATE_SET;
        if (told)
            assert_is(&answer, CASES[i].then);
        else
            assert_null(answer.payload);
        row_release(&then);
        row_release(&answer);
        row_release(&there);
        row_release(&operand);
        modify_deinit(&m);
    }
}

/* Each sees what those before it have made, and a stamp that only the last one's value has. */
static void several_in_one_round(void **state)
{
    struct row there = row_of("5"), none = row_absent();
    struct modify m[3];
    struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
    for (int i = 0; i < 3; i++) {
        struct update add = {.what = UPDATE_ADD, .number = 1, .before = i == 2};
        modify_init(&m[i], &add, &none);
        modify_apply(&m[i], &base);
    }
    struct row then = end_of(&base);
    static const char *const ANSWERS[] = {"6", "7", "7"};
    for (int i = 0; i < 3; i++) {
        struct row answer = modify_answer(&m[i], (struct stamp){NOW, 1}, base.version);
        assert_is(&answer, ANSWERS[i]);
        assert_true(stamp_cmp(answer.stamp, (struct stamp){NOW, 1}) != 0);
        row_release(&answer);
        modify_deinit(&m[i]);
    }
    assert_is(&then, "8");
    row_release(&then);
    row_release(&there);
}

static void a_remove_if_absent_writes_a_tombstone(void **state)
{
    struct row none = row_absent();
    struct modify m;
    modify_init(&m, &(struct update){.condition = UPDATE_IF_ABSENT, .what = UPDATE_REMOVE}, &none);
    struct modify_base base = modify_begin(&none, NOW, VALUE_MAX);
    modify_apply(&m, &base);
    assert_int_equal(m.status, KV_E_NOT_FOUND);
    struct row then = end_of(&base);
    assert_true(then.flags & ROW_TOMBSTONE);
    row_release(&then);
    modify_deinit(&m);
}

/* A session needs the tombstone, in order to know that the key is not older than what it has seen. */
static void a_read_of_the_state_returns_the_tombstone(void **state)
{
    struct row none = row_absent();
    struct row tombstone = {.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {NOW - 1, 1}};
    struct modify m;
    modify_init(&m, &(struct update){.what = UPDATE_READ}, &none);
    m.wants_state = true;
    struct modify_base base = modify_begin(&tombstone, NOW, VALUE_MAX);
    modify_apply(&m, &base);
    assert_int_equal(m.status, KV_E_NOT_FOUND);
    struct row then = end_of(&base), answer = modify_answer(&m, tombstone.stamp, base.version);
    assert_true(answer.flags & ROW_TOMBSTONE);
    assert_int_equal(stamp_cmp(answer.stamp, tombstone.stamp), 0);
    row_release(&then);
    modify_deinit(&m);
}

static void a_time_to_live_is_kept_or_given(void **state)
{
    struct row there = row_of("5"), none = row_absent(), until = row_of(NULL);
    there.expires_hlc = NOW + 99;
    until.expires_hlc = NOW + 7; /* the client says when, not how long */
    struct update add = {.what = UPDATE_ADD, .number = 1}, expire = {.what = UPDATE_EXPIRE, .ttl_ms = 5},
                  set = {.what = UPDATE_SET}, keep = {.what = UPDATE_SET, .ttl_ms = UPDATE_TTL_KEEP};
    const struct update *const updates[] = {&add, &expire, &set, &keep, &expire, &keep};
    const uint64_t expires[] = {NOW + 99, NOW + (UINT64_C(5) << 16), 0, NOW + 99, NOW + 7, NOW + 99};
    for (int i = 0; i < 6; i++) {
        struct modify m;
        modify_init(&m, updates[i], i < 4 ? &none : &until);
        struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
        modify_apply(&m, &base);
        struct row then = end_of(&base);
        assert_true(then.expires_hlc == expires[i]);
        row_release(&then);
        modify_deinit(&m);
    }
    row_release(&there);
}

/* The second addition of each round finds the key that the first has left. */
static void only_an_addition_that_creates_the_key_sets_its_ttl(void **state)
{
    static const struct {
        const char *there;
        uint64_t expires_hlc;
        const char *then;
        uint64_t then_expires_hlc;
    } cases[] = {
        {NULL, 0, "2", NOW + (UINT64_C(5) << 16)},
        {"7", NOW - 1, "2", NOW + (UINT64_C(5) << 16)},
        {"7", NOW + 99, "9", NOW + 99},
        {"7", 0, "9", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct row there = row_of(cases[i].there), none = row_absent();
        there.expires_hlc = cases[i].expires_hlc;
        struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
        for (uint64_t ttl_ms = 5; ttl_ms <= 6; ttl_ms++) {
            struct modify m;
            modify_init(&m, &(struct update){.what = UPDATE_ADD_WITH_TTL, .number = 1, .ttl_ms = ttl_ms},
                        &none);
            modify_apply(&m, &base);
            assert_int_equal(m.status, KV_OK);
            modify_deinit(&m);
        }
        struct row then = end_of(&base);
        assert_is(&then, cases[i].then);
        assert_int_equal(then.expires_hlc, cases[i].then_expires_hlc);
        row_release(&then);
        row_release(&there);
    }
}

/* Twice in one round: to what was put, and to what the first has made of it. */
static void what_was_put_packed_is_appended_to(void **state)
{
    char text[2003];
    memset(text, 'a', sizeof text);
    struct row there = {.kind = ROW_REGISTER, .stamp = {NOW - 1, 7}}, tail = row_of("b");
    assert_int_equal(value_pack(bytes_of(text, 2000), &there), KV_OK);
    assert_true(there.flags & ROW_LZ4);
    struct update append = {.what = UPDATE_APPEND};
    struct modify_base base = modify_begin(&there, NOW, 2002);
    for (int i = 0; i < 3; i++) {
        struct modify m;
        modify_init(&m, &append, i ? &tail : &there);
        modify_apply(&m, &base);
        assert_int_equal(m.status, i ? KV_OK : KV_E_TOO_LARGE);
        modify_deinit(&m);
    }
    struct row then = end_of(&base);
    text[2000] = text[2001] = 'b';
    assert_true(bytes_eq(blob_bytes(then.payload), bytes_of(text, 2002)));
    assert_int_equal(row_check(&then, 2002), KV_OK);
    row_release(&then);
    row_release(&tail);
    row_release(&there);
}

static struct deed append_to(struct modify *m, const char *value)
{
    struct row there = row_of(value);
    struct modify_base base = modify_begin(&there, NOW, 100);
    modify_apply(m, &base);
    struct row then = end_of(&base);
    row_release(&then);
    row_release(&there);
    return modify_deed(m, (struct stamp){NOW, 7}, (struct stamp){NOW, 5000}, base.version + 1);
}

static void only_its_own_proposer_recalls_a_large_answer(void **state)
{
    struct row tail = row_of("!"), newest = row_of("later");
    struct modify own, other;
    modify_init(&own, &(struct update){.what = UPDATE_APPEND}, &tail);
    modify_init(&other, &(struct update){.what = UPDATE_APPEND}, &tail);
    struct deed first = append_to(&own, "the value in the first attempt");
    struct deed second = append_to(&own, "the value in the second attempt");
    assert_true(modify_recall(&own, &first, &newest));
    assert_true(bytes_eq(blob_bytes(own.answer.payload), bytes_str("the value in the first attempt!")));
    assert_true(modify_recall(&own, &second, &newest));
    assert_true(bytes_eq(blob_bytes(own.answer.payload), bytes_str("the value in the second attempt!")));
    (void)append_to(&other, "the value at another proposer");
    assert_false(modify_recall(&other, &first, &newest));
    modify_deinit(&own);
    modify_deinit(&other);
    row_release(&newest);
    row_release(&tail);
}

static void a_compressed_answer_is_not_recalled_as_raw_bytes(void **state)
{
    char text[600];
    struct row there = {.kind = ROW_REGISTER, .stamp = {NOW - 1, 7}}, next = row_of("x");
    struct modify m;
    memset(text, 'a', sizeof text);
    assert_int_equal(value_pack(bytes_of(text, sizeof text), &there), KV_OK);
    assert_true(blob_bytes(there.payload).len <= DEED_VALUE_BYTES);
    struct modify_base base = modify_begin(&there, NOW, sizeof text);
    modify_init(&m, &(struct update){.what = UPDATE_SET, .before = true}, &next);
    modify_apply(&m, &base);
    struct deed deed = modify_deed(&m, (struct stamp){NOW, 9}, (struct stamp){NOW, 5000}, base.version);
    struct row then = end_of(&base);
    assert_true(modify_recall(&m, &deed, &then));
    assert_true((m.answer.flags & ROW_LZ4) && m.answer.raw_size == sizeof text);
    struct row answer = modify_answer(&m, (struct stamp){NOW + 5, 5000}, 0);
    assert_int_equal(stamp_cmp(answer.stamp, there.stamp), 0); /* The old value keeps its version. */
    row_release(&answer);
    modify_deinit(&m);
    modify_init(&m, &(struct update){.what = UPDATE_SET, .before = true}, &next); /* at another proposer */
    assert_false(modify_recall(&m, &deed, &then));
    modify_deinit(&m);
    row_release(&then);
    row_release(&next);
    row_release(&there);
}

/* A session expects the key to have at least the version of any answer. */
static void the_versions_of_a_batch_rise_to_that_of_its_row(void **state)
{
    const struct stamp ballot = {NOW, 1000};
    struct row there = row_of("5"), none = row_absent();
    struct modify m[4];
    struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
    for (int i = 0; i < 4; i++) {
        modify_init(&m[i], &(struct update){.what = i ? UPDATE_ADD : UPDATE_READ, .number = 1}, &none);
        modify_apply(&m[i], &base);
    }
    struct row then = modify_end(&base);
    struct stamp previous = there.stamp;
    for (int i = 0; i < 4; i++) {
        struct row answer = modify_answer(&m[i], ballot, base.version);
        assert_true(i ? stamp_cmp(answer.stamp, previous) > 0 : stamp_cmp(answer.stamp, there.stamp) == 0);
        previous = answer.stamp;
        row_release(&answer);
        modify_deinit(&m[i]);
    }
    assert_int_equal(stamp_cmp(previous, ballot), 0);
    row_release(&then);
    row_release(&there);
}

/* Applies a delete that finds the value expired. Its tombstone has a new version, although the batch counts no change. */
static struct row bury_expired(struct modify_base *base, struct stamp ballot)
{
    struct modify removal;
    base->there = false;
    modify_init(&removal, &(struct update){.what = UPDATE_REMOVE}, &(struct row){.kind = ROW_REGISTER});
    modify_apply(&removal, base);
    modify_deinit(&removal);
    struct row then = modify_end(base);
    then.stamp = ballot;
    then.flags |= ROW_ROUND_FLAGS;
    return then;
}

static void an_answer_keeps_its_version_when_its_batch_buries_the_value(void **state)
{
    const struct stamp ballot = {NOW + 10, 1000};
    struct row there = row_of("5"), none = row_absent();
    struct modify read;
    struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
    base.ballot = ballot;
    modify_init(&read, &(struct update){.what = UPDATE_READ}, &none);
    modify_apply(&read, &base);
    struct row then = bury_expired(&base, ballot);
    assert_true(stamp_cmp(row_visible_stamp(&then), there.stamp) > 0);
    struct row answer = modify_answer(&read, row_visible_stamp(&then), base.version);
    assert_is(&answer, "5");
    assert_int_equal(stamp_cmp(answer.stamp, there.stamp), 0);
    row_release(&answer);
    modify_deinit(&read);
    row_release(&then);
    row_release(&there);
}

/* The round that buries the value repeats the deed of a request that it has recalled, and that deed still names the row as its answer. */
static void a_recalled_answer_is_not_the_tombstone_of_its_value(void **state)
{
    const struct stamp ballot = {NOW + 10, 1000};
    struct row there = row_of("5"), none = row_absent();
    const struct deed deed = {
        .version = there.stamp, .fate = DEED_DONE, .flags = DEED_VALUE | DEED_LAST, .len = 1, .value = "5"};
    struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
    base.ballot = ballot;
    struct row then = bury_expired(&base, ballot);
    struct modify add;
    modify_init(&add, &(struct update){.what = UPDATE_ADD, .number = 1}, &none);
    assert_true(modify_recall(&add, &deed, &then));
    struct row answer = modify_answer(&add, row_visible_stamp(&then), 0);
    assert_is(&answer, "5");
    assert_int_equal(stamp_cmp(answer.stamp, there.stamp), 0);
    row_release(&answer);
    modify_deinit(&add);
    row_release(&then);
    row_release(&there);
}

static void a_lock_reports_the_version_that_met_its_condition(void **state)
{
    struct row there = row_of("5"), none = row_absent();
    struct modify m;
    struct modify_base base = modify_begin(&there, NOW, VALUE_MAX);
    base.ballot = (struct stamp){NOW, 1000};
    modify_init(&m, &(struct update){.what = UPDATE_LOCK, .condition = UPDATE_IF_STAMP, .stamp = there.stamp},
                &none);
    m.lock = (struct lock_request){.txn = {NOW, 3}, .intent = LOCK_INTENT_READ};
    modify_apply(&m, &base);
    assert_int_equal(m.status, KV_OK);
    /* Later requests of the batch abort the lock and make one change. */
    struct row answer = modify_answer(&m, base.ballot, 1), then = modify_end(&base);
    assert_int_equal(stamp_cmp(answer.stamp, there.stamp), 0);
    row_release(&answer);
    row_release(&then);
    row_release(&there);
    modify_deinit(&m);
}

/* A plain put may have a slow clock, so a newer put may have ended before it began. */
static void only_a_strict_put_may_be_superseded(void **state)
{
    const struct row absent = row_absent(), put = {.kind = ROW_REGISTER, .stamp = {5, 1}};
    for (int strict = 0; strict <= 1; strict++) {
        struct modify c;
        struct modify_base base = modify_begin(&absent, 10, 1024);
        modify_init(&c, &(struct update){.what = UPDATE_PUT, .condition = UPDATE_IF_PRESENT}, &put);
        c.strict = strict;
        c.superseded = true;
        modify_apply(&c, &base);
        assert_int_equal(c.status, strict ? KV_OK : KV_E_CONDITION);
        assert_int_equal(base.version, 0);
        struct row result = modify_end(&base);
        row_release(&result);
        modify_deinit(&c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_strict_put_may_be_superseded),
        cmocka_unit_test(each_change_alone),
        cmocka_unit_test(a_lock_reports_the_version_that_met_its_condition),
        cmocka_unit_test(a_remove_if_absent_writes_a_tombstone),
        cmocka_unit_test(several_in_one_round),
        cmocka_unit_test(a_read_of_the_state_returns_the_tombstone),
        cmocka_unit_test(a_time_to_live_is_kept_or_given),
        cmocka_unit_test(only_an_addition_that_creates_the_key_sets_its_ttl),
        cmocka_unit_test(what_was_put_packed_is_appended_to),
        cmocka_unit_test(only_its_own_proposer_recalls_a_large_answer),
        cmocka_unit_test(a_compressed_answer_is_not_recalled_as_raw_bytes),
        cmocka_unit_test(the_versions_of_a_batch_rise_to_that_of_its_row),
        cmocka_unit_test(an_answer_keeps_its_version_when_its_batch_buries_the_value),
        cmocka_unit_test(a_recalled_answer_is_not_the_tombstone_of_its_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
