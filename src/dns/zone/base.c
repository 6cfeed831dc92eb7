#include "dns/zone/base.h"

#include <stdlib.h>

#include "kv_error.h"

#define MAGIC "DNS\2"

enum { UPGRADED = 1 };

int dns_base_read(struct bytes value, struct dns_base *out)
{
    struct bytes magic;
    uint8_t flags;
    *out = (struct dns_base){0};
    if (bytes_take(&value, sizeof MAGIC - 1, &magic) || !bytes_eq(magic, bytes_str(MAGIC)) ||
        bytes_take_byte(&value, &flags) || bytes_take_be64(&value, &out->state.forgotten) ||
        bytes_take_be64(&value, &out->state.horizon_ms) || dns_part_read(value, &out->sum) || out->sum.lease)
        return KV_E_MALFORMED;
    out->state.upgraded = flags & UPGRADED;
    return KV_OK;
}

int dns_base_apply(struct dns_zone *z, const struct dns_base *base)
{
    bool news;
    int rc = dns_zone_apply(z, &base->sum, &news);
    z->base = base->state;
    z->base.listed = z->update_count;
    return rc;
}

int dns_base_spent_tags(const struct dns_base *base, struct buf *out)
{
    const struct dns_part *sum = &base->sum;
    bool *has_record = calloc(sum->update_count, sizeof *has_record);
    if (!has_record)
        return KV_E_NO_MEMORY;
    struct bytes records = sum->records;
    struct dns_part_record record = {0};
    while (dns_part_next(sum, &records, &record) == 1)
        has_record[record.update] = true;
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < sum->update_count; i++)
        if (!has_record[i])
            rc = buf_append(out, bytes_of(sum->updates.data + i * DNS_TAG_BYTES, DNS_TAG_BYTES));
    free(has_record);
    return rc;
}

/* Marks the changes to forget, and accounts for them in `state`. A sum needs one tag, so the last is never forgotten. */
static void mark_forgotten(const struct dns_zone *z, struct bytes tags, bool *omit,
                           struct dns_base_state *state)
{
    uint32_t left = z->base.listed;
    for (size_t at = 0; at < tags.len && left > 1; at += DNS_TAG_BYTES) {
        struct dns_tag tag = dns_tag_get(tags.data + at);
        uint32_t ordinal = dns_zone_ordinal(z, tag);
        if (ordinal == 0 || omit[ordinal - 1])
            continue;
        omit[ordinal - 1] = true;
        left--;
        state->forgotten++;
        if (tag.time_ms >= state->horizon_ms)
            state->horizon_ms = tag.time_ms + 1;
    }
}

int dns_base_write(const struct dns_zone *z, struct bytes forget, struct buf *out)
{
    struct dns_base_state state = z->base;
    bool *omit = calloc(z->update_count, sizeof *omit);
    if (!omit)
        return KV_E_NO_MEMORY;
    mark_forgotten(z, forget, omit, &state);
    int rc = buf_append(out, bytes_str(MAGIC));
    if (rc == KV_OK)
        rc = buf_append_byte(out, UPGRADED);
    if (rc == KV_OK)
        rc = buf_append_be64(out, state.forgotten);
    if (rc == KV_OK)
        rc = buf_append_be64(out, state.horizon_ms);
    if (rc == KV_OK)
        rc = dns_zone_sum(z, omit, out);
    free(omit);
    return rc;
}

enum dns_standing dns_base_judge(const struct dns_zone *z, const struct dns_part *part)
{
    /* A lease is in no base while it lives, however old it is. Its key alone says whether it does. */
    if (part->lease)
        return DNS_PART_CURRENT;
    /* A copy that is written late may contain forgotten changes, and it contains nothing that a base lacks. */
    if (part->copy && z->base.upgraded)
        return DNS_PART_REDUNDANT;
    enum dns_standing standing = DNS_PART_REDUNDANT;
    for (uint32_t i = 0; i < part->update_count; i++) {
        struct dns_tag tag = dns_part_tag(part, i);
        uint32_t ordinal = dns_zone_ordinal(z, tag);
        if (ordinal == 0 && tag.time_ms < z->base.horizon_ms)
            return DNS_PART_DOUBTFUL;
        if (ordinal == 0 || ordinal > z->base.listed)
            standing = DNS_PART_CURRENT;
    }
    return standing;
}
