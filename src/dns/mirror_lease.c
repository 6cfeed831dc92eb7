/* Ends leases. A lease's key expires whether or not a server is running, so each server stores a *will* for it. A server
 * that finds a will without its lease knows that the lease has ended unnoticed, and counts it as the others did. Every
 * server writes the same bytes under the same keys, so they need not coordinate. */
#include "dns/lease.h"
#include "dns/mirror_private.h"

static bool is_connected(const struct dns_mirror *m)
{
    return m->phase == DNS_CURRENT || m->phase == DNS_CHECKING;
}

static void finish(struct dns_track *t, struct dns_tag lease)
{
    struct buf value = {0};
    struct dns_entry *final = NULL;
    if (dns_mirror_ok(t->mirror, dns_lease_write_final(t->zone, lease, &value)))
        final = dns_entry_create_own(t->mirror, buf_bytes(&value), DNS_UNSAVED);
    buf_deinit(&value);
    if (!final)
        return;
    dns_entry_save(final);
    dns_track_admit(final);
}

static void write_will(struct dns_track *t, struct dns_tag lease)
{
    struct buf key = {0}, value = {0};
    struct dns_entry *will = map_get(&t->will_by_tag, dns_tag_hash(lease));
    if (!will && dns_mirror_ok(t->mirror, dns_will_key(dns_track_name(t), lease, &key)) &&
        dns_mirror_ok(t->mirror, dns_part_end(dns_track_name(t), lease, &value)))
        will = dns_entry_create(t->mirror, buf_bytes(&key), buf_bytes(&value), DNS_UNSAVED);
    if (will)
        dns_entry_save(will);
    buf_deinit(&key);
    buf_deinit(&value);
}

static bool has_ended(const struct dns_zone *z, struct dns_tag lease)
{
    return dns_zone_ordinal(z, dns_lease_end(lease)) > 0;
}

void dns_lease_attend(struct dns_entry *lease)
{
    struct dns_track *t = lease->track;
    struct dns_tag tag = lease->tag;
    /* While this server is cut off, the lease may have been renewed on the other side. */
    if (!is_connected(t->mirror) || lease->use != DNS_APPLIED)
        return;
    bool expired = lease->presence == DNS_DELETED;
    if (!expired && dns_lease_is_live(t->zone, tag)) {
        write_will(t, tag);
        return;
    }
    dns_entry_destroy(lease);
    /* A key that still holds the lease gets a stub, which makes the next heartbeat register anew. */
    if (!expired || !has_ended(t->zone, tag))
        finish(t, tag);
}

static void attend_tag(struct dns_track *t, struct dns_tag tag)
{
    struct dns_entry *lease = map_get(&t->lease_by_tag, dns_tag_hash(tag));
    if (lease)
        dns_lease_attend(lease);
}

void dns_leases_attend_named(struct dns_track *t, const struct dns_part *part)
{
    struct bytes removals = part->removed;
    struct dns_removed removed;
    while (dns_part_next_removed(&removals, &removed) == 1)
        attend_tag(t, removed.tag);
    for (uint32_t i = 0; i < part->update_count; i++)
        attend_tag(t, dns_part_tag(part, i));
}

/* ---- wills ---- */

static void on_lease_read(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_track *t = request->track;
    struct dns_tag tag = dns_key_parse(buf_bytes(&request->key)).tag;
    struct dns_entry *will = map_get(&t->will_by_tag, dns_tag_hash(tag));
    if (!will)
        return;
    will->busy = false;
    will->since_ms = t->mirror->now_ms;
    if (!is_connected(t->mirror) || dns_zone_ordinal(t->zone, tag) ||
        dns_entry_find(t->mirror, buf_bytes(&request->key)))
        return;
    /* A new server that reaches no majority goes by its listing. A lease that it ends wrongly is registered again. */
    if (outcome->status == KV_E_NOT_FOUND || (outcome->status != KV_OK && t->mirror->phase == DNS_CHECKING))
        finish(t, tag);
}

static void look_for_lease(struct dns_entry *will)
{
    struct dns_track *t = will->track;
    struct buf key = {0};
    if (t->mirror->phase == DNS_CURRENT && t->mirror->now_ms - will->since_ms < DNS_SETTLE_MS)
        return;
    if (dns_mirror_ok(t->mirror, dns_part_key(dns_track_name(t), will->tag, &key)))
        will->busy =
            dns_track_request(t, DNS_REQUEST_READ, buf_bytes(&key), bytes_str(""), on_lease_read) == KV_OK;
    buf_deinit(&key);
}

static void on_will_deleted(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_entry *will = dns_entry_find(request->track->mirror, buf_bytes(&request->key));
    if (will && outcome->status == KV_OK)
        dns_entry_destroy(will);
    else if (will)
        will->busy = false;
}

/* Whether this server has yet to store the part under the key of `tag`. */
static bool is_unsaved(struct dns_track *t, struct dns_tag tag)
{
    struct buf key = {0};
    bool made = dns_mirror_ok(t->mirror, dns_part_key(dns_track_name(t), tag, &key));
    const struct dns_entry *e = made ? dns_entry_find(t->mirror, buf_bytes(&key)) : NULL;
    buf_deinit(&key);
    return e && e->presence == DNS_UNSAVED;
}

static void attend_will(struct dns_entry *will)
{
    struct dns_track *t = will->track;
    if (will->busy || dns_lease_is_live(t->zone, will->tag))
        return;
    if (!dns_zone_ordinal(t->zone, will->tag))
        look_for_lease(will);
    else if (!is_unsaved(t, will->tag) && !is_unsaved(t, dns_lease_end(will->tag)))
        will->busy = dns_track_request(t, DNS_REQUEST_DELETE, buf_bytes(&will->key), bytes_str(""),
                                       on_will_deleted) == KV_OK;
}

static void attend_lease(uint64_t id, void *lease, void *arg)
{
    (void)id;
    (void)arg;
    dns_lease_attend(lease);
}

void dns_leases_attend_all(struct dns_track *t)
{
    if (!is_connected(t->mirror))
        return;
    map_each(&t->lease_by_tag, attend_lease, NULL);
    list_each (at, &t->wills)
        attend_will(dns_entry_of(at));
}
