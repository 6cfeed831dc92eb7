#include "dns/zone/part.h"

#include <inttypes.h>

#include "base/hash.h"
#include "kv_error.h"

#define MAGIC "DNS\1"

enum { SAME_OWNER = 1, NEXT_PLACE = 2, CHECKED = 4 };
enum { LEASE = 1, COPY = 2, SEQUEL = 4 };

static int take_name(struct bytes *in, struct bytes *out)
{
    size_t len = dns_name_length(*in);
    return len ? bytes_take(in, len, out) : KV_E_MALFORMED;
}

static int take_be16(struct bytes *in, uint16_t *out)
{
    struct bytes two;
    int rc = bytes_take(in, 2, &two);
    *out = rc ? 0 : be16_get(two.data);
    return rc;
}

struct dns_tag dns_tag_get(const uint8_t bytes[DNS_TAG_BYTES])
{
    return (struct dns_tag){be64_get(bytes), be64_get(bytes + 8)};
}

uint64_t dns_tag_hash(struct dns_tag tag)
{
    return hash64_mix(tag.time_ms + hash64_mix(tag.origin));
}

struct dns_tag dns_part_tag(const struct dns_part *part, uint32_t update)
{
    return dns_tag_get(part->updates.data + (size_t)update * DNS_TAG_BYTES);
}

int dns_part_next(const struct dns_part *part, struct bytes *in, struct dns_part_record *r)
{
    uint8_t flags;
    uint16_t len;
    bool first = r->owner.len == 0;
    if (in->len == 0)
        return 0;
    if (bytes_take_byte(in, &flags) || (!(flags & SAME_OWNER) && take_name(in, &r->owner)) ||
        r->owner.len == 0)
        return KV_E_MALFORMED;
    if (flags & NEXT_PLACE)
        r->place = first ? 0 : r->place + 1;
    else if (bytes_take_be32(in, &r->update) || bytes_take_be32(in, &r->place))
        return KV_E_MALFORMED;
    r->check = 0;
    if (take_be16(in, &r->type) || bytes_take_be32(in, &r->ttl) ||
        (flags & CHECKED && take_be16(in, &r->check)) || take_be16(in, &len) ||
        bytes_take(in, len, &r->data) || r->update >= part->update_count || r->ttl > DNS_TTL_MAX ||
        !dns_name_within(r->owner, part->zone) || !dns_rdata_readable(r->type, r->data))
        return KV_E_MALFORMED;
    return 1;
}

int dns_part_next_removed(struct bytes *in, struct dns_removed *out)
{
    struct bytes tag;
    if (in->len == 0)
        return 0;
    if (bytes_take(in, DNS_TAG_BYTES, &tag) || bytes_take_be32(in, &out->place) || take_name(in, &out->owner))
        return KV_E_MALFORMED;
    out->tag = dns_tag_get(tag.data);
    return 1;
}

/* Both lists to their ends: from then on nothing in them can be wrong. */
static int check(const struct dns_part *part)
{
    struct bytes records = part->records, removed = part->removed;
    struct dns_part_record record = {0};
    struct dns_removed gone;
    uint32_t count = 0, record_count = 0;
    int rc;
    while ((rc = dns_part_next(part, &records, &record)) == 1)
        record_count++;
    if (rc == 0)
        while ((rc = dns_part_next_removed(&removed, &gone)) == 1)
            count++;
    bool single = part->update_count == 1 && count == 0 && record_count == 1;
    return rc || count != part->removed_count || record_count != part->record_count ||
                   (part->lease && !single)
               ? KV_E_MALFORMED
               : KV_OK;
}

int dns_part_read(struct bytes in, struct dns_part *out)
{
    struct bytes magic;
    uint32_t removed_bytes;
    uint8_t flags;
    *out = (struct dns_part){0};
    if (bytes_take(&in, sizeof MAGIC - 1, &magic) || !bytes_eq(magic, bytes_str(MAGIC)) ||
        bytes_take_byte(&in, &flags) || take_name(&in, &out->zone) || bytes_take_be32(&in, &out->serial) ||
        bytes_take_be32(&in, &out->update_count) || out->update_count == 0 ||
        bytes_take(&in, (size_t)out->update_count * DNS_TAG_BYTES, &out->updates) ||
        bytes_take_be32(&in, &out->removed_count) || bytes_take_be32(&in, &removed_bytes) ||
        bytes_take(&in, removed_bytes, &out->removed) || bytes_take_be32(&in, &out->record_count))
        return KV_E_MALFORMED;
    out->lease = flags & LEASE;
    out->sequel = flags & SEQUEL;
    out->copy = flags & COPY;
    out->records = in;
    return check(out);
}

/* ---- writing ---- */

struct dns_tag dns_lease_end(struct dns_tag lease)
{
    return (struct dns_tag){lease.time_ms, hash64_mix(lease.origin + 1)};
}

static int append_tag(struct buf *b, struct dns_tag tag)
{
    int rc = buf_append_be64(b, tag.time_ms);
    return rc ? rc : buf_append_be64(b, tag.origin);
}

int dns_draft_tag(struct dns_draft *d, struct dns_tag tag)
{
    return append_tag(&d->updates, tag);
}

int dns_removed_append(struct buf *removed, const struct dns_removed *r)
{
    int rc = append_tag(removed, r->tag);
    return rc || (rc = buf_append_be32(removed, r->place)) ? rc : buf_append(removed, r->owner);
}

int dns_draft_remove(struct dns_draft *d, const struct dns_removed *r)
{
    d->removed_count++;
    return dns_removed_append(&d->removed, r);
}

int dns_draft_add(struct dns_draft *d, const struct dns_part_record *r)
{
    struct buf *b = &d->records;
    bool same = bytes_eq(r->owner, bytes_of(d->owner, d->owner_len));
    bool next =
        d->owner_len ? r->update == d->update && r->place == d->place + 1 : r->update == 0 && r->place == 0;
    uint8_t type[2] = {(uint8_t)(r->type >> 8), (uint8_t)r->type};
    uint8_t check[2] = {(uint8_t)(r->check >> 8), (uint8_t)r->check};
    uint8_t len[2] = {(uint8_t)(r->data.len >> 8), (uint8_t)r->data.len};
    int rc = buf_append_byte(
        b, (uint8_t)((same ? SAME_OWNER : 0) | (next ? NEXT_PLACE : 0) | (r->check ? CHECKED : 0)));
    if (rc || (!same && (rc = buf_append(b, r->owner))) ||
        (!next && ((rc = buf_append_be32(b, r->update)) || (rc = buf_append_be32(b, r->place)))) ||
        (rc = buf_append(b, bytes_of(type, 2))) || (rc = buf_append_be32(b, r->ttl)) ||
        (r->check && (rc = buf_append(b, bytes_of(check, 2)))) || (rc = buf_append(b, bytes_of(len, 2))) ||
        (rc = buf_append(b, r->data)))
        return rc;
    memcpy(d->owner, r->owner.data, r->owner.len);
    d->owner_len = r->owner.len;
    d->update = r->update;
    d->place = r->place;
    d->record_count++;
    if (r->type == DNS_SOA) {
        uint32_t serial = be32_get(r->data.data + r->data.len - DNS_SOA_NUMBERS);
        d->serial = serial > d->serial ? serial : d->serial;
    }
    return KV_OK;
}

static int append_removals(const struct dns_draft *d, struct bytes zone, struct buf *out)
{
    bool wide = d->serial > UINT32_MAX;
    size_t wide_bytes = wide ? DNS_TAG_BYTES + sizeof(uint32_t) + zone.len : 0;
    int rc = buf_append_be32(out, d->removed_count + wide);
    if (rc || (rc = buf_append_be32(out, (uint32_t)(d->removed.len + wide_bytes))) ||
        (rc = buf_append(out, buf_bytes(&d->removed))))
        return rc;
    return wide ? dns_removed_append(out, &(struct dns_removed){.tag = {0, d->serial}, .owner = zone})
                : KV_OK;
}

int dns_draft_write(const struct dns_draft *d, struct bytes zone, struct buf *out)
{
    int rc = buf_append(out, bytes_str(MAGIC));
    if (rc || (rc = buf_append_byte(out, (uint8_t)((d->lease ? LEASE : 0) | (d->sequel ? SEQUEL : 0)))) ||
        (rc = buf_append(out, zone)) ||
        (rc = buf_append_be32(out, d->serial > UINT32_MAX ? 0 : (uint32_t)d->serial)) ||
        (rc = buf_append_be32(out, (uint32_t)(d->updates.len / DNS_TAG_BYTES))) ||
        (rc = buf_append(out, buf_bytes(&d->updates))) || (rc = append_removals(d, zone, out)) ||
        (rc = buf_append_be32(out, d->record_count)))
        return rc;
    return buf_append(out, buf_bytes(&d->records));
}

void dns_draft_deinit(struct dns_draft *d)
{
    buf_deinit(&d->updates);
    buf_deinit(&d->removed);
    buf_deinit(&d->records);
}

int dns_part_end(struct bytes zone, struct dns_tag lease, struct buf *out)
{
    struct dns_draft d = {0};
    int rc = dns_draft_tag(&d, dns_lease_end(lease));
    if (rc == KV_OK)
        rc = dns_draft_tag(&d, lease);
    if (rc == KV_OK)
        rc = dns_draft_write(&d, zone, out);
    dns_draft_deinit(&d);
    return rc;
}

int dns_part_key(struct bytes zone, struct dns_tag tag, struct buf *out)
{
    char text[DNS_NAME_TEXT_MAX];
    dns_name_print(zone, text);
    return buf_printf(out, DNS_PREFIX "%s/%013" PRIx64 "%016" PRIx64, text, tag.time_ms, tag.origin);
}
