#include "model/collection/expiry.h"

#include "base/collection_magic.h"
#include "base/number.h"

#define KIND_OFFSET 7u
#define SIZE_OFFSET 12u

/* Releases before 0.8.0 sent the row's TTL as a duration, which began when the request reached a node. Their rows therefore end a
 * little after the last field, or a little before it if the gateway's clock was ahead. */
#define ROW_LATE_MAX_MS  3000U
#define ROW_EARLY_MAX_MS 500U

void expiry_skip_expired(struct collection *c, uint64_t now_ms)
{
    c->now_ms = now_ms;
    for (size_t at = 0; at < c->expiries.len; at += EXPIRY_BYTES)
        c->expired += expiry_has_passed(be64_get(c->expiries.data + at), now_ms);
    c->left -= c->expired;
}

static bool summarize_root(struct bytes root, uint64_t now_ms, struct expiry_summary *out)
{
    if (root.len < EXPIRY_ROOT_END || be64_get(root.data + EXPIRY_ROOT_FIRST_AT) == EXPIRY_NEVER)
        return false;
    out->key_ms = be64_get(root.data + COLLECTION_HEADER_BYTES);
    out->last_ms = be64_get(root.data + EXPIRY_ROOT_LAST_AT);
    out->next_ms = out->last_ms <= now_ms ? EXPIRY_NEVER
                                          : max_u64(be64_get(root.data + EXPIRY_ROOT_FIRST_AT), now_ms + 1);
    return true;
}

bool expiry_summarize(struct bytes value, uint64_t now_ms, struct expiry_summary *out)
{
    struct collection c;
    if (collection_is_root(value))
        return summarize_root(value, now_ms, out);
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

bool expiry_row_is_short(const struct expiry_summary *fields, uint64_t row_ms)
{
    if (fields->key_ms == EXPIRY_OF_ROW)
        return false;
    return row_ms >= fields->last_ms ? row_ms - fields->last_ms <= ROW_LATE_MAX_MS
                                     : fields->last_ms - row_ms <= ROW_EARLY_MAX_MS;
}

uint64_t expiry_reading_time(struct bytes value, uint64_t asked_ms, uint64_t now_ms)
{
    struct expiry_summary fields;
    if (asked_ms >= now_ms || !expiry_summarize(value, asked_ms, &fields))
        return now_ms;
    return min_u64(now_ms, fields.next_ms - 1);
}

int expiry_begin_table(struct buf *to, size_t start)
{
    to->data[start + KIND_OFFSET] = EXPIRY_KIND_BYTE;
    return buf_append_be64(to, EXPIRY_OF_ROW);
}

void expiry_set_key(uint8_t *hash, uint64_t key_ms)
{
    size_t items_bytes = hash[KIND_OFFSET] & COLLECTION_ROOT_BIT ? 0 : be32_get(hash + SIZE_OFFSET);
    be64_put(hash + COLLECTION_HEADER_BYTES + items_bytes, key_ms);
}
