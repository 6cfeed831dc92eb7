/* Records that expire. A lease is renewed by putting the same part under the same key, which changes nothing in the zone.
 * A heartbeat finds that part under a key that is derived from the record, and so does not have to read the zone. */
#include "base/hash.h"
#include "cmd/kvcli/dns/dns.h"
#include "dns/zone/layout.h"

/* cli->key is the lease's key. The lease is served without its heartbeat key, so that put may fail. */
static int put_lease(struct dns_work *w, const struct dns_part_record *r, struct bytes part, uint32_t seconds)
{
    struct buf key = {0};
    struct kv_request request = cli_request(w->cli);
    request.ttl_ms = (uint64_t)seconds * 1000;
    /* Every heartbeat of an occluded record has to read the zone, so that it prints the warning. */
    bool occluded = w->zone && dns_zone_occluder(w->zone, r->owner, r->type);
    int rc = dns_heartbeat_key(r->owner, r->type, r->data, &key);
    rc = rc ? rc : map_set(&w->leases.renewed, hash64(buf_bytes(&key)), w);
    if (rc == KV_OK && !occluded)
        (void)kv_put(w->cli->kv, key.data, key.len, part.data, part.len, &request, NULL, NULL);
    buf_deinit(&key);
    if (rc != KV_OK)
        return dns_work_no_memory(w);
    w->leases.stored = kv_put_wait(w->cli->kv, w->cli->key.data, w->cli->key.len, part.data, part.len,
                                   &request, &w->leases.result) == KV_OK;
    kv_wait(w->cli->kv);
    return w->leases.stored ? EXIT_OK : cli_finish(w->cli, &w->leases.result, false);
}

static int store(struct dns_work *w, const struct dns_part_record *r, struct dns_tag tag, uint32_t seconds)
{
    struct dns_draft draft = {.lease = true};
    struct dns_part_record only = *r;
    struct bytes zone = dns_node_name(w->zone->apex);
    struct buf part = {0};
    only.update = only.place = 0;
    buf_clear(&w->cli->key);
    int exit = dns_draft_tag(&draft, tag) || dns_draft_add(&draft, &only) ||
                       dns_draft_write(&draft, zone, &part) || dns_part_key(zone, tag, &w->cli->key)
                   ? dns_work_no_memory(w)
                   : put_lease(w, r, buf_bytes(&part), seconds);
    dns_draft_deinit(&draft);
    buf_deinit(&part);
    return exit;
}

int dns_work_lease(struct dns_work *w, const struct dns_part_record *r, uint32_t seconds)
{
    const struct dns_node *n = dns_zone_find(w->zone, r->owner);
    const struct dns_record *renewed = NULL;
    for (uint32_t i = 0; n && i < n->count; i++) {
        const struct dns_record *here = n->records[i];
        struct bytes data = dns_record_data(here);
        if (!w->zone->leases[here->update] || here->type != r->type ||
            !dns_rdata_equal(r->type, data, r->data))
            continue;
        /* A part never changes, so another TTL or check needs another lease. */
        if (!renewed && !here->hidden && here->ttl == r->ttl && here->check == r->check &&
            bytes_eq(data, r->data))
            renewed = here;
        else if (renewed && w->zone->updates[here->update].origin == w->zone->updates[renewed->update].origin)
            continue; /* Its removal would apply to the whole series (dns/mirror/lease.h), so it is left to expire. */
        else if (dns_draft_remove(&w->draft,
                                  &(struct dns_removed){w->zone->updates[here->update], 0, r->owner}))
            return dns_work_no_memory(w);
    }
    if (renewed)
        return store(w, r, w->zone->updates[renewed->update], seconds);
    struct dns_tag tag = {0};
    int exit = dns_work_next_tag(w, &tag);
    w->leases.created++;
    return exit == EXIT_OK ? store(w, r, tag, seconds) : exit;
}

uint32_t dns_work_lease_left_s(const struct dns_work *w, const struct dns_record *r)
{
    if (!w->zone->leases[r->update])
        return 0;
    return (uint32_t)(uintptr_t)map_get(&w->leases.left_s, dns_tag_hash(w->zone->updates[r->update]));
}

static bool get(struct dns_work *w, const struct buf *key, struct bytes *value)
{
    struct kv_request request = cli_request(w->cli);
    struct kv_result result;
    if (kv_get_wait(w->cli->kv, key->data, key->len, &request, &result) != KV_OK)
        return false;
    *value = bytes_of(result.value, result.value_len);
    return true;
}

static bool is_lease_of(const struct dns_part *part, const struct dns_part_record *r, bool ttl_given)
{
    struct bytes records = part->records;
    struct dns_part_record leased = {0};
    return part->lease && dns_part_next(part, &records, &leased) == 1 && bytes_eq(leased.owner, r->owner) &&
           leased.type == r->type && bytes_eq(leased.data, r->data) && (!ttl_given || leased.ttl == r->ttl) &&
           (!r->check || leased.check == r->check);
}

/* Whether the lease goes on. A server that has written its will replaces its key when a change removes the record. Without
 * a will, only the zone can tell. Leaves the lease's key in cli->key. */
static bool is_current(struct dns_work *w, const struct dns_part *lease, struct bytes part)
{
    struct buf *key = &w->cli->key;
    struct dns_tag tag = dns_part_tag(lease, 0);
    struct bytes value;
    buf_clear(key);
    if (dns_will_key(lease->zone, tag, key) != KV_OK || !get(w, key, &value))
        return false;
    buf_clear(key);
    return dns_part_key(lease->zone, tag, key) == KV_OK && get(w, key, &value) && bytes_eq(value, part);
}

bool dns_work_heartbeat(struct dns_work *w, const struct dns_part_record *r, bool ttl_given, int *exit)
{
    struct buf key = {0}, part = {0};
    struct bytes value;
    struct dns_part lease;
    bool found = dns_heartbeat_key(r->owner, r->type, r->data, &key) == KV_OK && get(w, &key, &value) &&
                 buf_set(&part, value) == KV_OK && dns_part_read(buf_bytes(&part), &lease) == KV_OK &&
                 is_lease_of(&lease, r, ttl_given) && is_current(w, &lease, buf_bytes(&part));
    if (found) {
        *exit = put_lease(w, r, buf_bytes(&part), w->cli->expires_s);
        if (*exit == EXIT_OK)
            *exit = cli_finish(w->cli, &w->leases.result, false);
    }
    buf_deinit(&key);
    buf_deinit(&part);
    return found;
}
