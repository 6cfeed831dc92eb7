#include "model/collection/expiry.h"

#define KIND_OFFSET 7u
#define SIZE_OFFSET 12u

void expiry_skip_expired(struct collection *c, uint64_t now_ms)
{
    c->now_ms = now_ms;
    for (size_t at = 0; at < c->expiries.len; at += EXPIRY_BYTES)
        c->expired += expiry_has_passed(be64_get(c->expiries.data + at), now_ms);
    c->left -= c->expired;
}

bool expiry_summarize(struct bytes value, uint64_t now_ms, struct expiry_summary *out)
{
    struct collection c;
    if (collection_open(value, &c) != COLLECTION_HASH || c.expiries.len == 0)
        return false;
    *out =
        (struct expiry_summary){.key_ms = be64_get(c.expiries.data - EXPIRY_BYTES), .next_ms = EXPIRY_NEVER};
    for (size_t at = 0; at < c.expiries.len; at += EXPIRY_BYTES) {
        uint64_t stored = be64_get(c.expiries.data + at), expires_ms = stored ? stored : EXPIRY_NEVER;
        if (expires_ms > now_ms && expires_ms < out->next_ms)
            out->next_ms = expires_ms;
        if (expires_ms > out->last_ms)
            out->last_ms = expires_ms;
    }
    return true;
}

int expiry_begin_table(struct buf *to, size_t start)
{
    to->data[start + KIND_OFFSET] = EXPIRY_KIND_BYTE;
    return buf_append_be64(to, EXPIRY_OF_ROW);
}

void expiry_set_key(uint8_t *hash, uint64_t key_ms)
{
    be64_put(hash + COLLECTION_HEADER_BYTES + be32_get(hash + SIZE_OFFSET), key_ms);
}
