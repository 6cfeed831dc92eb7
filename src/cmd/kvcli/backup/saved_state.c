/* See saved_state.h. */
#include "cmd/kvcli/backup/saved_state.h"

#include <stdlib.h>

struct row_view saved_state_row(struct bytes state)
{
    struct row_view row = {0};
    if (row_peek(state, &row.head) == KV_OK)
        row.payload = bytes_of(state.data + ROW_HEADER_BYTES, state.len - ROW_HEADER_BYTES);
    return row;
}

int saved_state_init(struct saved_state *saved, struct bytes state)
{
    *saved = (struct saved_state){0};
    struct row_view row = saved_state_row(state);
    int rc = row_is_mergeable(&row.head) ? causal_decode(row, &saved->decoded) : KV_E_CORRUPT;
    if (rc != KV_OK)
        return rc;
    const struct causal_state *s = &saved->decoded;
    saved->kind = s->kind == ROW_COUNTER ? KV_KIND_COUNTER
                  : s->kind == ROW_SET   ? KV_KIND_SET
                                         : KV_KIND_CAUSAL;
    saved->values = calloc(s->value_count + 1, sizeof *saved->values);
    if (!saved->values)
        return KV_E_NO_MEMORY;
    if (saved->kind == KV_KIND_CAUSAL && s->reset.is_sibling)
        saved->values[saved->value_count++] = (struct kv_bytes){s->reset.value.data, s->reset.value.len};
    for (size_t i = 0; i < s->value_count; i++)
        if (saved->kind != KV_KIND_SET || i == 0 || !bytes_eq(s->values[i].bytes, s->values[i - 1].bytes))
            saved->values[saved->value_count++] =
                (struct kv_bytes){s->values[i].bytes.data, s->values[i].bytes.len};
    return KV_OK;
}

static bool is_same_value(struct kv_bytes saved, const struct kv_causal_value *live)
{
    return bytes_eq(bytes_of(saved.data, saved.len), bytes_of(live->data, live->len));
}

/* Siblings come in another order than in the backup, and may repeat. They are few, so counting them is cheap. */
static bool has_sibling_as_often(const struct saved_state *saved, const struct kv_causal_result *r,
                                 const struct kv_causal_value *sibling)
{
    size_t in_file = 0, live = 0;
    for (size_t i = 0; i < r->value_count; i++) {
        in_file += is_same_value(saved->values[i], sibling);
        live += is_same_value((struct kv_bytes){r->values[i].data, r->values[i].len}, sibling);
    }
    return in_file == live;
}

bool saved_state_equals(const struct saved_state *saved, const struct kv_causal_result *r)
{
    if (r->kind != saved->kind)
        return false;
    if (r->kind == KV_KIND_COUNTER)
        return r->total == causal_counter_value(&saved->decoded);
    bool equal = r->value_count == saved->value_count;
    for (size_t i = 0; equal && i < r->value_count; i++)
        equal = r->kind == KV_KIND_SET ? is_same_value(saved->values[i], &r->values[i])
                                       : has_sibling_as_often(saved, r, &r->values[i]);
    return equal;
}

void saved_state_deinit(struct saved_state *saved)
{
    causal_state_deinit(&saved->decoded);
    free(saved->values);
}
