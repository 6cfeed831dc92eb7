/* What readers see of a mergeable row. */
#include "model/causal/causal_internal.h"

#include "kv_error.h"

#include <inttypes.h>

static bool repeats_member(const struct causal_state *s, size_t i)
{
    return s->kind == ROW_SET && i > 0 && bytes_eq(s->values[i].bytes, s->values[i - 1].bytes);
}

size_t causal_size(const struct causal_state *s)
{
    size_t size = s->reset.is_sibling;
    for (size_t i = 0; i < s->value_count; i++)
        size += !repeats_member(s, i);
    return size;
}

int64_t causal_counter_value(const struct causal_state *s)
{
    return (int64_t)(vector_sum(&s->seen, UINT64_MAX).total - vector_sum(&s->cancelled, UINT64_MAX).total);
}

/* The value of a reset is older than every sibling with a dot. */
static struct bytes newest_sibling(const struct causal_state *s)
{
    const struct causal_value *newest = NULL;
    for (size_t i = 0; i < s->value_count; i++)
        if (!newest || s->values[i].hlc > newest->hlc)
            newest = &s->values[i];
    return newest ? newest->bytes : s->reset.value;
}

static int append_flat(const struct causal_state *s, struct buf *out)
{
    if (s->kind == ROW_CAUSAL)
        return buf_append(out, newest_sibling(s));
    if (s->kind == ROW_COUNTER)
        return buf_printf(out, "%" PRId64, causal_counter_value(s));
    int status = KV_OK;
    for (size_t i = 0; i < s->value_count && status == KV_OK; i++) {
        if (repeats_member(s, i))
            continue;
        status = i > 0 ? buf_append_byte(out, '\n') : KV_OK;
        if (status == KV_OK)
            status = buf_append(out, s->values[i].bytes);
    }
    return status;
}

int causal_flatten(struct row_view row, struct row *out)
{
    *out =
        (struct row){.kind = ROW_REGISTER, .flags = row.head.flags & ROW_TOMBSTONE, .stamp = row.head.stamp};
    if (out->flags & ROW_TOMBSTONE)
        return KV_OK;
    struct causal_state s;
    struct buf flat = {0};
    int status = causal_decode(row, &s);
    if (status == KV_OK)
        status = append_flat(&s, &flat);
    if (status == KV_OK && flat.len > 0) {
        out->raw_size = (uint32_t)flat.len;
        out->payload = blob_copy(buf_bytes(&flat));
        status = out->payload ? KV_OK : KV_E_NO_MEMORY;
    }
    if (status != KV_OK)
        *out = row_absent();
    buf_deinit(&flat);
    causal_state_deinit(&s);
    return status;
}
