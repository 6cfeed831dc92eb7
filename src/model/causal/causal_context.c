/* A context is the state that a read returned, without its values. Merging it into a row therefore removes exactly the
 * values that the read saw. Its bytes are the kind, that state, and a checksum that also covers the key. */
#include "model/causal/causal_internal.h"

#include "base/base64.h"
#include "kv_error.h"

#define CHECKSUM_BYTES 4u

static uint32_t checksum(struct bytes key, struct bytes body)
{
    return (uint32_t)hash64_seeded(body, hash64(key));
}

int causal_context(struct bytes key, struct row_view row, struct buf *out)
{
    struct causal_state s;
    int status = causal_decode_as(row, row_is_mergeable(&row.head) ? row.head.kind : ROW_REGISTER, &s);
    if (status != KV_OK)
        return status;
    struct causal_state bare = {.kind = s.kind, .reset.stamp = s.reset.stamp, .seen = s.seen};
    size_t start = out->len;
    status = buf_append_byte(out, s.kind);
    if (status == KV_OK)
        status = state_encode(&bare, out);
    if (status == KV_OK)
        status = buf_append_be32(out, checksum(key, bytes_of(out->data + start, out->len - start)));
    causal_state_deinit(&s);
    return status;
}

int context_decode(struct bytes key, struct bytes context, struct causal_state *out)
{
    *out = (struct causal_state){0};
    if (context.len <= CHECKSUM_BYTES)
        return KV_E_INVALID;
    struct bytes body = bytes_of(context.data, context.len - CHECKSUM_BYTES);
    uint8_t kind = body.data[0];
    if (be32_get(body.data + body.len) != checksum(key, body) || kind < ROW_REGISTER || kind > ROW_SET)
        return KV_E_INVALID;
    int status = state_decode(kind, bytes_of(body.data + 1, body.len - 1), out);
    if (status == KV_OK && causal_size(out) == 0)
        return KV_OK;
    causal_state_deinit(out);
    return status == KV_E_NO_MEMORY ? status : KV_E_INVALID;
}

static bool state_includes(const struct causal_state *s, const struct causal_state *context)
{
    uint64_t replaced_hlc = s->reset.stamp.hlc;
    const struct causal_vector *v = &context->seen;
    if (stamp_cmp(s->reset.stamp, context->reset.stamp) < 0)
        return false;
    if (v->floor.last_hlc > replaced_hlc && v->floor.born_hlc > s->seen.floor.born_hlc)
        return false;
    for (size_t i = 0; i < v->len; i++) {
        const struct causal_entry *e = &v->entries[i];
        if (e->last_hlc > replaced_hlc && !vector_covers(&s->seen, &e->actor, e->count))
            return false;
    }
    return true;
}

int causal_includes(struct bytes key, struct row_view row, struct bytes context, bool *includes)
{
    struct causal_state wanted, s = {0};
    int status = context_decode(key, context, &wanted);
    if (status == KV_OK)
        status = causal_decode_as(row, wanted.kind, &s);
    *includes = status == KV_OK && state_includes(&s, &wanted);
    causal_state_deinit(&s);
    causal_state_deinit(&wanted);
    return status;
}

int causal_context_to_text(struct bytes context, struct buf *out)
{
    return base64_append(BASE64_URL, context, out);
}

int causal_context_from_text(struct bytes text, struct buf *out)
{
    int status = buf_reserve(out, text.len);
    return status == KV_OK && !base64_decode_url(text, out->data, &out->len) ? KV_E_INVALID : status;
}
