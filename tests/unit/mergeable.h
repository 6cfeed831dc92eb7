/* Mergeable rows for the tests of the parts that store and carry them. Each test includes this file once. */
#ifndef TESTS_UNIT_MERGEABLE_H
#define TESTS_UNIT_MERGEABLE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "kv_error.h"
#include "model/causal/causal.h"

/* Applies an operation of `member` at the time `hlc` to `*row`. */
static inline void apply_to(struct row *row, struct causal_op op, uint32_t member, uint64_t hlc)
{
    struct causal_author author = {
        .member_id = member, .nonce = member, .hlc = hlc, .state_max_bytes = CAUSAL_STATE_MAX_BYTES, 0};
    struct causal_outcome outcome;
    op.key = bytes_str("k");
    assert_int_equal(causal_apply(row, NULL, &op, &author, &outcome), KV_OK);
    row_release(row);
    *row = outcome.row;
}

/* A counter with a single addition. Those of different members are concurrent. */
static inline struct row counter_of(uint32_t member, uint64_t hlc, int64_t amount)
{
    struct row row = row_absent();
    apply_to(&row, (struct causal_op){.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .amount = amount}, member,
             hlc);
    return row;
}

static inline struct row deleted_counter_of(uint32_t member, uint64_t hlc)
{
    struct row row = counter_of(member, hlc, 1000);
    apply_to(&row, (struct causal_op){.kind = ROW_COUNTER, .verb = CAUSAL_DELETE}, member, hlc + 1);
    return row;
}

static inline void change_set(struct row *row, uint8_t verb, const char *value, uint32_t member, uint64_t hlc)
{
    struct bytes bytes = bytes_str(value);
    apply_to(row, (struct causal_op){.kind = ROW_SET, .verb = verb, .values = &bytes, .value_count = 1},
             member, hlc);
}

static inline struct row plain_tombstone(uint64_t hlc)
{
    return (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {hlc, 1}};
}

static inline int64_t total_of(const struct row *row)
{
    struct causal_state state;
    assert_int_equal(row->kind, ROW_COUNTER);
    assert_int_equal(causal_check(row_view_of(row)), KV_OK);
    assert_int_equal(causal_decode(row_view_of(row), &state), KV_OK);
    int64_t total = causal_counter_value(&state);
    causal_state_deinit(&state);
    return total;
}

static inline void assert_flat_counter(const struct row *row, const char *text)
{
    assert_int_equal(row->kind, ROW_REGISTER);
    assert_int_equal(row->flattened_from, ROW_COUNTER);
    assert_int_equal(row_check(row, 100), KV_OK);
    assert_true(bytes_eq(blob_bytes(row->payload), bytes_str(text)));
}

static inline void assert_same_row(const struct row *a, const struct row *b)
{
    assert_int_equal(a->kind, b->kind);
    assert_int_equal(a->flags, b->flags);
    assert_int_equal(stamp_cmp(a->stamp, b->stamp), 0);
    assert_true(bytes_eq(blob_bytes(a->payload), blob_bytes(b->payload)));
}

#endif
