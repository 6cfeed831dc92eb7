/* Heartbeat keys. The sides of a network partition may give one record several leases, and a compaction deletes the keys of
 * those that have ended. A record has only one heartbeat key, however, which every heartbeat and every delete overwrites. Its
 * last write therefore decides whether the record is served, and the servers make the leases agree with it.
 *
 * If the key holds a withdrawal or has expired, the servers end every lease of the record that was last
 * renewed before that version. If the key holds a copy of a lease and the record has been missing for five
 * seconds, they store a sequel. They do not trust a copy from their first listing, because the record
 * may have been deleted without a withdrawal. If the key is absent, they go by the leases alone. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/hash.h"
#include "dns/mirror/lease.h"
#include "dns/mirror/mirror_private.h"

enum heartbeat_state {
    HEARTBEAT_LIVE,       /* The record must have a lease. */
    HEARTBEAT_UNTRUSTED,  /* The lease may have ended without a write of this key. */
    HEARTBEAT_OVERRIDDEN, /* A later change has removed the lease, and no withdrawal has arrived yet. */
    HEARTBEAT_WITHDRAWN,  /* The record was deleted. */
    HEARTBEAT_LAPSED,     /* The last heartbeat has run out. */
};

struct heartbeat {
    struct list link;
    struct dns_track *track;
    struct buf key, value;
    struct dns_part lease; /* It points into `value`. */
    enum heartbeat_state state;
    struct dns_version version;
    uint64_t since_ms; /* When the state was set. For a live key, when its record last had a lease. */
    uint64_t expires_ms;
};

static struct dns_part_record record_of(const struct dns_part *lease)
{
    struct bytes records = lease->records;
    struct dns_part_record r = {0};
    int count = dns_part_next(lease, &records, &r);
    KV_ASSERT(count == 1);
    return r;
}

/* Without these requests the leases alone decide, so a failure needs no repetition. */
static void ignore_outcome(const struct dns_request *request, const struct dns_outcome *outcome)
{
    (void)request;
    (void)outcome;
}

static bool make_key(const struct dns_entry *lease, struct buf *key)
{
    struct dns_part_record r = record_of(&lease->part);
    return dns_mirror_ok(lease->track->mirror, dns_heartbeat_key(r.owner, r.type, r.data, key));
}

/* ---- the table ---- */

static void set_state(struct heartbeat *h, enum heartbeat_state state)
{
    h->state = state;
    h->since_ms = h->track->mirror->now_ms;
}

static void destroy(struct heartbeat *h)
{
    map_remove(&h->track->mirror->heartbeats, hash64(buf_bytes(&h->key)));
    if (h->lease.lease)
        map_remove(&h->track->heartbeat_by_series, dns_part_tag(&h->lease, 0).origin);
    list_remove(&h->link);
    buf_deinit(&h->key);
    buf_deinit(&h->value);
    free(h);
}

void dns_heartbeat_put(struct dns_track *t, struct bytes key, struct bytes value, struct dns_version version,
                       uint64_t ttl_ms)
{
    struct dns_mirror *m = t->mirror;
    struct heartbeat *h = map_get(&m->heartbeats, hash64(key));
    if (h && h->version.hlc == version.hlc && h->version.origin == version.origin)
        return;
    /* Heartbeats that keep arriving must not postpone the return of their record. */
    uint64_t since_ms =
        h && h->state == HEARTBEAT_LIVE && bytes_eq(buf_bytes(&h->value), value) ? h->since_ms : m->now_ms;
    if (h)
        destroy(h);
    h = malloc(sizeof *h);
    if (!h) {
        (void)dns_mirror_ok(m, KV_E_NO_MEMORY);
        return;
    }
    *h = (struct heartbeat){
        .track = t, .version = version, .since_ms = since_ms, .expires_ms = m->now_ms + ttl_ms};
    list_push_back(&t->heartbeats, &h->link);
    if (!dns_mirror_ok(m, buf_set(&h->key, key)) || !dns_mirror_ok(m, buf_set(&h->value, value)) ||
        !dns_mirror_ok(m, map_set(&m->heartbeats, hash64(key), h)) ||
        dns_part_read(buf_bytes(&h->value), &h->lease) != KV_OK)
        destroy(h);
    else if (!h->lease.lease)
        h->state = HEARTBEAT_WITHDRAWN;
    else if (dns_mirror_ok(m, map_set(&t->heartbeat_by_series, dns_part_tag(&h->lease, 0).origin, h)))
        h->state = m->zones->complete ? HEARTBEAT_LIVE : HEARTBEAT_UNTRUSTED;
}

void dns_heartbeat_deleted(struct dns_mirror *m, struct bytes key)
{
    struct heartbeat *h = map_get(&m->heartbeats, hash64(key));
    if (h)
        destroy(h);
}

void dns_heartbeat_expired(struct dns_mirror *m, struct bytes key, struct dns_version version)
{
    struct heartbeat *h = map_get(&m->heartbeats, hash64(key));
    if (!h)
        return;
    h->version = version;
    h->expires_ms = m->now_ms;
    set_state(h, HEARTBEAT_LAPSED);
}

void dns_heartbeats_reload(struct dns_track *t)
{
    list_each_safe (at, &t->heartbeats) {
        struct heartbeat *h = container_of(at, struct heartbeat, link);
        if (h->state != HEARTBEAT_UNTRUSTED)
            destroy(h);
    }
}

void dns_heartbeats_deinit(struct dns_track *t)
{
    list_each_safe (at, &t->heartbeats)
        destroy(container_of(at, struct heartbeat, link));
    map_deinit(&t->heartbeat_by_series);
}

/* ---- leases that must end ---- */

/* A parent zone may hold a shadowed record that has the same key. */
static struct heartbeat *heartbeat_of(const struct dns_entry *lease)
{
    struct buf key = {0};
    struct heartbeat *h =
        make_key(lease, &key) ? map_get(&lease->track->mirror->heartbeats, hash64(buf_bytes(&key))) : NULL;
    buf_deinit(&key);
    return h && h->track == lease->track ? h : NULL;
}

static bool precedes(const struct dns_entry *lease, const struct heartbeat *h)
{
    return (lease->part.sequel ? lease->tag.time_ms : lease->written_ms) < dns_version_ms(h->version);
}

bool dns_lease_is_overruled(const struct dns_entry *lease)
{
    const struct dns_track *t = lease->track;
    const struct heartbeat *h = heartbeat_of(lease);
    if (!h || !precedes(lease, h))
        return false;
    /* The change that goes with a withdrawal normally removes the lease, and an end would raise the serial once more. */
    bool awaits_removal =
        dns_lease_is_live(t->zone, lease->tag) && t->mirror->now_ms - h->since_ms < DNS_SETTLE_MS;
    return h->state == HEARTBEAT_LAPSED || (h->state == HEARTBEAT_WITHDRAWN && !awaits_removal);
}

/* The watch may have reported the change already, so its leases can be gone. Their heartbeat keys still name the series. */
void dns_heartbeats_withdraw(struct dns_track *t, const struct dns_part *change)
{
    struct bytes removals = change->removed;
    struct dns_removed removed;
    while (dns_part_next_removed(&removals, &removed) == 1) {
        const struct heartbeat *h = map_get(&t->heartbeat_by_series, removed.tag.origin);
        struct buf value = {0};
        if (h && dns_mirror_ok(t->mirror, dns_lease_write_withdrawal(dns_track_name(t), &value)))
            (void)dns_track_request(t, DNS_REQUEST_PUT, buf_bytes(&h->key), buf_bytes(&value),
                                    ignore_outcome);
        buf_deinit(&value);
    }
}

/* ---- records that must return ---- */

void dns_heartbeat_note_renewal(const struct dns_entry *lease)
{
    struct heartbeat *h = heartbeat_of(lease);
    if (h && h->state == HEARTBEAT_LIVE && !precedes(lease, h) &&
        lease->expires_ms + DNS_SETTLE_MS < h->expires_ms)
        set_state(h, HEARTBEAT_UNTRUSTED);
}

static bool lacks_record(const struct dns_zone *z, const struct dns_part *lease)
{
    struct dns_part_record r = record_of(lease);
    const struct dns_node *n = dns_zone_find(z, r.owner);
    struct dns_span hidden = dns_node_search(n, DNS_HIDDEN, r.type, r.data);
    return dns_zone_soa(z) && !dns_node_find(n, r.type, r.data) && hidden.begin == hidden.end;
}

static void attend_live(struct heartbeat *h)
{
    struct dns_track *t = h->track;
    uint64_t written_ms = dns_version_ms(h->version);
    if (dns_lease_removed_ms(t, dns_part_tag(&h->lease, 0)) >= written_ms)
        set_state(h, HEARTBEAT_OVERRIDDEN);
    else if (t->mirror->phase != DNS_CURRENT || !lacks_record(t->zone, &h->lease))
        h->since_ms = t->mirror->now_ms;
    else if (t->mirror->now_ms - h->since_ms >= DNS_SETTLE_MS)
        dns_lease_continue(t, &h->lease, written_ms, h->expires_ms);
}

void dns_heartbeats_attend(struct dns_track *t)
{
    const struct dns_mirror *m = t->mirror;
    list_each_safe (at, &t->heartbeats) {
        struct heartbeat *h = container_of(at, struct heartbeat, link);
        if (m->now_ms >= h->expires_ms + DNS_WITHDRAWAL_MS) {
            destroy(h);
        } else if (h->state == HEARTBEAT_LIVE) {
            attend_live(h);
        } else if (h->state == HEARTBEAT_OVERRIDDEN && m->phase == DNS_CURRENT &&
                   m->now_ms - h->since_ms >= DNS_SETTLE_MS) {
            /* A server that learns of the removal only from a base would bring the record back. */
            (void)dns_track_request(t, DNS_REQUEST_DELETE, buf_bytes(&h->key), bytes_str(""), ignore_outcome);
            set_state(h, HEARTBEAT_UNTRUSTED);
        }
    }
}

/* ---- records that are not served ---- */

static bool is_served(const struct dns_track *t, const struct dns_part_record *r)
{
    const struct dns_zone *z = t->zone, *nearest = dns_zones_find(t->mirror->zones, r->owner);
    /* During a reload, the served zones are other objects than those of the tracks. */
    bool in_child_zone = nearest && nearest->apex->len > z->apex->len;
    return !in_child_zone && dns_node_find(dns_zone_find(z, r->owner), r->type, r->data) &&
           !dns_zone_occluder(z, r->owner, r->type);
}

/* A heartbeat does not read its zone, and so cannot see that a concurrent change has hidden its record. Without its key, the
 * next heartbeat reads the zone, and fails, warns or stores the record in a child zone. */
void dns_lease_expose_if_unserved(struct dns_entry *lease)
{
    struct dns_part_record r = record_of(&lease->part);
    if (is_served(lease->track, &r)) {
        lease->exposed_ms = 0;
    } else if (lease->exposed_ms <= lease->since_ms) {
        lease->exposed_ms = lease->track->mirror->now_ms + 1;
        struct buf key = {0};
        if (make_key(lease, &key))
            (void)dns_track_request(lease->track, DNS_REQUEST_DELETE, buf_bytes(&key), bytes_str(""),
                                    ignore_outcome);
        buf_deinit(&key);
    }
}
