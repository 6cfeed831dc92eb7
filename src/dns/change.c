#include "dns/change.h"

#include <stdlib.h>

#include "dns/serial.h"
#include "kv_error.h"

struct dns_added {
    struct dns_part_record record; /* what it points to is in `bytes` */
    bool gone;
    uint8_t bytes[];
};

void dns_change_deinit(struct dns_change *c)
{
    for (uint32_t i = 0; i < c->added_count; i++)
        free(c->added[i]);
    free(c->added);
    free(c->gone);
    buf_deinit(&c->removed);
}

/* Room for a power of two: it is full when `count` is one. */
static void *grow(void *array, uint32_t count)
{
    return count & (count - 1) ? array : realloc(array, (count ? (size_t)count * 2 : 1) * sizeof(void *));
}

static bool is_gone(const struct dns_change *c, const struct dns_record *r)
{
    for (uint32_t i = 0; i < c->gone_count; i++)
        if (c->gone[i] == r)
            return true;
    return false;
}

/* ---- what is there now ---- */

int dns_change_next(const struct dns_change *c, struct bytes owner, uint32_t *at, struct dns_part_record *out)
{
    const struct dns_node *n = dns_zone_find(c->zone, owner);
    uint32_t here = n ? n->served : 0;
    for (; *at < here; ++*at) {
        const struct dns_record *r = n->records[*at];
        if (is_gone(c, r))
            continue;
        *out = (struct dns_part_record){.owner = owner,
                                        .ttl = r->ttl,
                                        .type = r->type,
                                        .check = r->check,
                                        .leased = c->zone->leases[r->update],
                                        .data = dns_record_data(r)};
        ++*at;
        return 1;
    }
    while (*at - here < c->added_count) {
        const struct dns_added *a = c->added[(*at)++ - here];
        if (!a->gone && bytes_eq(a->record.owner, owner)) {
            *out = a->record;
            return 1;
        }
    }
    return 0;
}

/* ---- changing it ---- */

int dns_change_add(struct dns_change *c, const struct dns_part_record *r)
{
    struct dns_added *a = malloc(sizeof *a + r->owner.len + r->data.len);
    struct dns_added **added = a ? grow(c->added, c->added_count) : NULL;
    if (!added) {
        free(a);
        return KV_E_NO_MEMORY;
    }
    a->record = *r;
    a->gone = false;
    a->record.owner = bytes_of(a->bytes, r->owner.len);
    a->record.data = bytes_of(a->bytes + r->owner.len, r->data.len);
    memcpy(a->bytes, r->owner.data, r->owner.len);
    memcpy(a->bytes + r->owner.len, r->data.data, r->data.len);
    c->added = added;
    c->added[c->added_count++] = a;
    return KV_OK;
}

static int remove_here(struct dns_change *c, const struct dns_node *n, const struct dns_record *r)
{
    const struct dns_record **gone = grow(c->gone, c->gone_count);
    if (!gone)
        return KV_E_NO_MEMORY;
    c->gone = gone;
    c->gone[c->gone_count++] = r;
    c->removed_count++;
    return dns_removed_append(&c->removed, &(struct dns_removed){.tag = c->zone->updates[r->update],
                                                                 .place = r->place,
                                                                 .owner = dns_node_name(n)});
}

int dns_change_remove(struct dns_change *c, struct bytes owner, uint16_t type, struct bytes data)
{
    const struct dns_node *n = dns_zone_find(c->zone, owner);
    /* Hidden ones as well: they would be served from then on. */
    for (uint32_t i = 0; n && i < n->count; i++) {
        const struct dns_record *r = n->records[i];
        if ((type && r->type != type) || (data.data && !dns_rdata_equal(r->type, data, dns_record_data(r))) ||
            is_gone(c, r))
            continue;
        int rc = remove_here(c, n, r);
        if (rc)
            return rc;
    }
    for (uint32_t i = 0; i < c->added_count; i++) {
        struct dns_added *a = c->added[i];
        if (bytes_eq(a->record.owner, owner) && (!type || a->record.type == type) &&
            (!data.data || dns_rdata_equal(a->record.type, data, a->record.data)))
            a->gone = true;
    }
    return KV_OK;
}

bool dns_change_accepts_serial(struct dns_change *c, uint32_t serial)
{
    if (dns_serial_greater(serial, dns_zone_serial(c->zone)))
        return true;
    c->ignored_soa = true;
    c->ignored_serial = serial;
    return false;
}

bool dns_change_is_any(const struct dns_change *c)
{
    for (uint32_t i = 0; i < c->added_count; i++)
        if (!c->added[i]->gone)
            return true;
    return c->gone_count > 0;
}

int dns_change_write(const struct dns_change *c, struct dns_tag tag, struct buf *out)
{
    struct dns_draft draft = {.removed_count = c->removed_count};
    int rc = dns_draft_tag(&draft, tag);
    if (rc == KV_OK)
        rc = buf_append(&draft.removed, buf_bytes(&c->removed));
    for (uint32_t i = 0; rc == KV_OK && i < c->added_count; i++) {
        struct dns_part_record r = c->added[i]->record;
        r.update = 0;
        r.place = draft.record_count;
        if (!c->added[i]->gone)
            rc = dns_draft_add(&draft, &r);
    }
    bool has_soa = false;
    for (uint32_t i = 0; i < c->added_count; i++)
        has_soa |= !c->added[i]->gone && c->added[i]->record.type == DNS_SOA;
    if (has_soa)
        (void)dns_serial_floor(c->zone, (uint32_t)draft.serial, 1, &draft.serial);
    if (rc == KV_OK)
        rc = dns_draft_write(&draft, dns_node_name(c->zone->apex), out);
    dns_draft_deinit(&draft);
    return rc;
}
