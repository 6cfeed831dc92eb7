/* The merge law of mergeable rows, among themselves and with rows of other kinds. */
#include "model/causal/causal_internal.h"

#include "base/mutant.h"
#include "kv_error.h"
#include "model/guarded.h"
#include "model/paged.h"
#include "model/value.h"

/* Writes of different kinds are ordered by time. At the same time, a plain write is the latest, and otherwise the kind
 * with the higher number. */
static struct stamp reset_stamp(const struct row *row, uint8_t kind)
{
    if (!row_is_mergeable(row))
        return row->stamp;
    if (row->kind > kind)
        return (struct stamp){row->stamp.hlc, 0};
    return row->stamp.hlc > 1 ? (struct stamp){row->stamp.hlc - 1, UINT64_MAX} : (struct stamp){0};
}

/* A sibling has no expiry time of its own, so a value with a TTL cannot become one. */
static int keep_as_sibling(struct row_view row, struct causal_state *s)
{
    struct wrapped wrapped;
    if (row_is_wrapped(&row.head)) {
        if (wrapped_decode(&row.head, row.payload, &wrapped) != KV_OK || wrapped.visible.kind != ROW_REGISTER)
            return KV_OK;
        row = (struct row_view){wrapped.visible, wrapped.visible_payload};
    }
    const struct row *head = &row.head;
    if ((head->flags & ROW_TOMBSTONE) || head->expires_hlc || head->raw_size > CAUSAL_PLAIN_SIBLING_MAX_BYTES)
        return KV_OK;
    if (row_paged_bytes(head, row.payload)) /* Nothing would keep the pages of a sibling. */
        return KV_OK;
    if (head->flags & ROW_LZ4) {
        struct row packed = *head;
        packed.payload = blob_copy(row.payload);
        int status = packed.payload ? value_unpack(&packed, head->raw_size, &s->inflated) : KV_E_NO_MEMORY;
        row_release(&packed);
        if (status != KV_OK)
            return status == KV_E_NO_MEMORY ? status : KV_OK;
    }
    s->reset.is_sibling = true;
    s->reset.value = s->inflated ? blob_bytes(s->inflated) : row.payload;
    return KV_OK;
}

int causal_decode_as(struct row_view row, uint8_t kind, struct causal_state *out)
{
    if (row.head.kind == kind && row_is_mergeable(&row.head))
        return causal_decode(row, out);
    *out = (struct causal_state){.kind = kind};
    if (row_is_absent(&row.head))
        return KV_OK;
    out->reset.stamp = reset_stamp(&row.head, kind);
    return kind == ROW_CAUSAL && !row_is_mergeable(&row.head) ? keep_as_sibling(row, out) : KV_OK;
}

static bool kind_wins(const struct row *a, const struct row *b)
{
    if (a->stamp.hlc != b->stamp.hlc)
        return a->stamp.hlc > b->stamp.hlc;
    return row_is_mergeable(b) && (!row_is_mergeable(a) || a->kind > b->kind);
}

static bool is_same_row(const struct row *a, const struct row *b)
{
    return a->kind == b->kind && stamp_cmp(a->stamp, b->stamp) == 0;
}

static int merge_as(uint8_t kind, struct row_view a, struct row_view b, enum merge_result *result,
                    struct row *merged)
{
    struct causal_state x, y;
    int x_status = causal_decode_as(a, kind, &x), y_status = causal_decode_as(b, kind, &y);
    int status = x_status == KV_E_NO_MEMORY || y_status == KV_E_NO_MEMORY ? KV_E_NO_MEMORY : KV_OK;
    if (x_status == KV_OK && y_status == KV_OK) {
        status = state_merge(&x, &y);
        if (status == KV_OK)
            status = state_to_row(&x, merged);
    }
    if (!row_is_absent(merged)) {
        *result = is_same_row(merged, &a.head)   ? MERGE_FIRST
                  : is_same_row(merged, &b.head) ? MERGE_SECOND
                                                 : MERGE_NEW;
    } else {
        bool second = x_status != y_status ? y_status == KV_OK : stamp_cmp(b.head.stamp, a.head.stamp) > 0;
        *result = second ? MERGE_SECOND : MERGE_FIRST;
    }
    if (*result != MERGE_NEW)
        row_release(merged);
    causal_state_deinit(&x);
    causal_state_deinit(&y);
    return status;
}

int causal_merge_values(struct row_view a, struct row_view b, enum merge_result *result, struct row *merged)
{
    *merged = row_absent();
    bool second;
    if (row_is_absent(&a.head) || row_is_absent(&b.head)) {
        second = !row_is_absent(&b.head);
    } else if (rows_merge_by_stamp(&a.head, &b.head)) {
        second = row_wins(&b.head, &a.head);

    } else if (stamp_cmp(a.head.stamp, b.head.stamp) == 0) {
        second = b.head.kind > a.head.kind; /* a state outranks its own flattened copy */
    } else {
        second = kind_wins(&b.head, &a.head);
        const struct row *latest = second ? &b.head : &a.head;
        if (row_is_mergeable(latest))
            return merge_as(latest->kind, a, b, result, merged);
    }
    *result = second ? MERGE_SECOND : MERGE_FIRST;
    return KV_OK;
}

int causal_merge(struct row_view a, struct row_view b, enum merge_result *result, struct row *merged)
{
    bool guarded =
        (row_is_guarded(&a.head) || row_is_guarded(&b.head)) && !rows_merge_by_stamp(&a.head, &b.head);
    MUTANT(causal_replaces_lock, guarded &= !row_is_mergeable(&a.head) && !row_is_mergeable(&b.head));
    *merged = row_absent();
    return (guarded ? guarded_merge : causal_merge_values)(a, b, result, merged);
}

int row_merge(struct row *row, const struct row *other, enum merge_result *result)
{
    enum merge_result which = MERGE_FIRST;
    struct row merged;
    int status = causal_merge(row_view_of(row), row_view_of(other), &which, &merged);
    if (status != KV_OK)
        return status;
    if (which != MERGE_FIRST) {
        row_release(row);
        *row = which == MERGE_NEW ? merged : row_ref(other);
    }
    if (result)
        *result = which;
    return KV_OK;
}
