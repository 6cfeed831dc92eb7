/* A replica of one mergeable key, with a clock that all replicas share. */
#ifndef UNIT_CAUSAL_REPLICA_H
#define UNIT_CAUSAL_REPLICA_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "kv_error.h"
#include "model/causal/causal_internal.h"
#include "model/clock.h"
#include "model/value.h"

#define KEY bytes_str("cart")

/* Makes a row from a payload. */
static inline int causal_row(uint8_t kind, struct bytes payload, struct row *out)
{
    struct causal_state s;
    *out = row_absent();
    int status = causal_decode((struct row_view){{.kind = kind}, payload}, &s);
    if (status == KV_OK)
        status = state_to_row(&s, out);
    causal_state_deinit(&s);
    return status == KV_E_CORRUPT ? KV_E_INVALID : status;
}

struct replica {
    struct row row;
    uint32_t id;
    uint64_t nonce;
    uint64_t read_delay_hlc; /* How long the node takes to read its row. */
};

static uint64_t now;

static inline int try_op(struct replica *r, struct causal_op op, int64_t *number)
{
    struct causal_author author = {r->id, r->nonce, ++now, CAUSAL_STATE_MAX_BYTES, 0};
    author.read_hlc = now - r->read_delay_hlc;
    struct causal_outcome out;
    op.key = KEY;
    int status = causal_apply(&r->row, NULL, &op, &author, &out);
    if (status != KV_OK)
        return status;
    row_release(&r->row);
    r->row = out.row;
    *number = out.number;
    if (row_is_mergeable(&r->row))
        assert_int_equal(causal_check(row_view_of(&r->row)), KV_OK);
    return KV_OK;
}

static inline int try_value(struct replica *r, uint8_t kind, uint8_t verb, struct bytes value,
                            const struct buf *context)
{
    int64_t number;
    struct causal_op op = {.kind = kind, .verb = verb, .values = &value, .value_count = 1};
    op.context = context ? buf_bytes(context) : (struct bytes){0};
    return try_op(r, op, &number);
}

static inline void apply(struct replica *r, uint8_t kind, uint8_t verb, const char *value,
                         const struct buf *context)
{
    assert_int_equal(try_value(r, kind, verb, bytes_str(value), context), KV_OK);
}

static inline int try_add(struct replica *r, int64_t amount)
{
    int64_t number;
    return try_op(r, (struct causal_op){.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .amount = amount}, &number);
}

static inline void add(struct replica *r, int64_t amount)
{
    assert_int_equal(try_add(r, amount), KV_OK);
}

static inline void receive(struct replica *r, const struct row *row)
{
    assert_int_equal(row_merge(&r->row, row, NULL), KV_OK);
}

static inline void receive_plain(struct replica *r, struct bytes value, uint64_t hlc)
{
    struct row row = {.kind = ROW_REGISTER, .stamp = {hlc, 7}};
    assert_int_equal(value_pack(value, &row), KV_OK);
    receive(r, &row);
    row_release(&row);
}

static inline void exchange(struct replica *a, struct replica *b)
{
    receive(a, &b->row);
    receive(b, &a->row);
}

static inline void read_context(const struct replica *r, struct buf *out)
{
    buf_clear(out);
    assert_int_equal(causal_context(KEY, row_view_of(&r->row), out), KV_OK);
}

static inline void seal(struct replica *r)
{
    struct row sealed;
    uint64_t sealed_hlc;
    if (causal_seal(row_view_of(&r->row), now, &sealed, &sealed_hlc) == KV_OK)
        receive(r, &sealed);
    row_release(&sealed);
}

static inline void prune(struct replica *r)
{
    struct row pruned;
    assert_int_equal(causal_prune(row_view_of(&r->row), now, &pruned), KV_OK);
    receive(r, &pruned);
    assert_int_equal(stamp_cmp(r->row.stamp, pruned.stamp), 0);
    row_release(&pruned);
}

/* The values with a space after each, or the value of a counter. */
static inline void expect(const struct replica *r, const char *expected)
{
    struct causal_state s;
    struct buf text = {0};
    assert_int_equal(causal_decode(row_view_of(&r->row), &s), KV_OK);
    assert_int_equal(buf_printf(&text, "%s", ""), KV_OK);
    if (s.kind == ROW_COUNTER)
        assert_int_equal(buf_printf(&text, "%lld", (long long)causal_counter_value(&s)), KV_OK);
    for (size_t i = s.reset.is_sibling ? 0 : 1; i <= s.value_count; i++) {
        struct bytes value = i ? s.values[i - 1].bytes : s.reset.value;
        assert_int_equal(buf_printf(&text, "%.*s ", (int)value.len, (const char *)value.data), KV_OK);
    }
    assert_string_equal((const char *)text.data, expected);
    buf_deinit(&text);
    causal_state_deinit(&s);
}

static inline void expect_flat(const struct replica *r, const char *expected)
{
    struct row flat;
    assert_int_equal(causal_flatten(row_view_of(&r->row), &flat), KV_OK);
    assert_int_equal(row_check(&flat, CAUSAL_STATE_MAX_BYTES), KV_OK);
    assert_true(flat.kind == ROW_REGISTER && bytes_eq(blob_bytes(flat.payload), bytes_str(expected)));
    row_release(&flat);
}

static inline struct row merged(const struct row *x, const struct row *y)
{
    struct row row = row_ref(x);
    assert_int_equal(row_merge(&row, y, NULL), KV_OK);
    return row;
}

static inline void expect_equal_and_release(struct row x, struct row y)
{
    assert_true(x.kind == y.kind && x.flags == y.flags && stamp_cmp(x.stamp, y.stamp) == 0);
    assert_true(bytes_eq(blob_bytes(x.payload), blob_bytes(y.payload)));
    row_release(&x);
    row_release(&y);
}

#endif
