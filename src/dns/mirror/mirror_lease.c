/* Ends and continues leases. A lease's key expires whether or not a server is running, so each server stores a *will* for it. A server
 * that finds a will without its lease knows that the lease has ended unnoticed, and counts it as the others did. Every
 * server writes the same bytes under the same keys, so they need not coordinate.
 *
 * A heartbeat reads the lease's copy in the heartbeat key, the will and the lease, and puts the lease
 * again. When a change removes the record, the servers overwrite the lease's key, which sends the next
 * heartbeat through the zone.
 *
 * An end is final, because bases cannot take it back. A server that sees an ended
 * lease whose key still has time left therefore stores a sequel (lease.h) for the remaining time. All
 * servers create the same key by compare-and-set, so that they never shorten a later heartbeat.
 *
 * A removal applies to the whole series, and the versions of the keys order it against a renewal. A later
 * renewal gets a sequel. An earlier renewal gets none, and a sequel that was made before the removal
 * arrived is ended. */
#include "dns/mirror/lease.h"
#include "dns/mirror/mirror_private.h"

/* Servers learn of an expiry at slightly different times, so a lease with less time left is not continued. */
#define SEQUEL_LEAST_MS 500u

#define UNREPORTED UINTPTR_MAX /* In `removed_ms`: this server has just stored the removal. */

/* Stores a part that is made of `value`, unless this server has it already, and frees the buffer. */
static void store_own(struct dns_track *t, int rc, struct buf *value, uint64_t expires_ms)
{
    struct dns_entry *e = NULL;
    if (dns_mirror_ok(t->mirror, rc))
        e = dns_entry_create_own(t->mirror, buf_bytes(value), DNS_UNSAVED);
    buf_deinit(value);
    if (!e)
        return;
    e->expires_ms = expires_ms;
    dns_entry_save(e);
    dns_track_admit(e);
}

static void finish(struct dns_track *t, struct dns_tag lease)
{
    struct buf value = {0};
    store_own(t, dns_lease_write_final(t->zone, lease, &value), &value, 0);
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

/* ---- removals ---- */

uint64_t dns_lease_removed_ms(const struct dns_track *t, struct dns_tag lease)
{
    return (uintptr_t)map_get(&t->removed_ms, lease.origin);
}

void dns_leases_note_removals(const struct dns_entry *e)
{
    struct dns_track *t = e->track;
    struct bytes removals = e->part.removed;
    struct dns_removed removed;
    uintptr_t time = e->written_ms ? e->written_ms : UNREPORTED;
    /* A sum is written later than the removals that it repeats. */
    if (e->part.update_count > 1)
        return;
    while (dns_part_next_removed(&removals, &removed) == 1) {
        uint64_t before = dns_lease_removed_ms(t, removed.tag);
        if (time > before || before == UNREPORTED)
            // NOLINTNEXTLINE(performance-no-int-to-ptr): the map holds numbers
            (void)dns_mirror_ok(t->mirror, map_set(&t->removed_ms, removed.tag.origin, (void *)time));
    }
}

void dns_leases_reindex(struct dns_track *t)
{
    map_deinit(&t->removed_ms);
    list_each (at, &t->parts)
        dns_leases_note_removals(dns_entry_of(at));
}

/* ---- leases ---- */

/* Whether a lease that the zone no longer has was renewed later than any change removed it. If the zone has neither the
 * lease's end nor such a change, a compaction has taken the change, whose time is then unknown. */
static bool was_renewed(const struct dns_entry *lease)
{
    const struct dns_track *t = lease->track;
    uint64_t removed = dns_lease_removed_ms(t, lease->tag);
    return !lease->part.sequel && (removed ? lease->written_ms > removed : has_ended(t->zone, lease->tag));
}

/* Whether a heartbeat has renewed the sequel, which makes the older lease obsolete. */
static bool is_superseded(const struct dns_entry *lease, struct dns_tag sequel)
{
    const struct dns_entry *e = map_get(&lease->track->lease_by_tag, dns_tag_hash(sequel));
    return e && !e->part.sequel;
}

/* The lease's key is left alone, because a stub could overwrite a later renewal that is still in a hint. */
void dns_lease_continue(struct dns_track *t, const struct dns_part *lease, uint64_t renewed_ms,
                        uint64_t expires_ms)
{
    struct dns_tag sequel = dns_lease_sequel_tag(dns_part_tag(lease, 0), renewed_ms);
    struct buf value = {0};
    bool exists = dns_zone_ordinal(t->zone, sequel) || map_get(&t->lease_by_tag, dns_tag_hash(sequel));
    if (!exists && expires_ms >= t->mirror->now_ms + SEQUEL_LEAST_MS)
        store_own(t, dns_lease_write_sequel(lease, sequel, &value), &value, expires_ms);
}

/* No watch reports the expiry of a sequel that was never stored. */
static bool has_expired(const struct dns_entry *lease)
{
    return lease->presence == DNS_DELETED ||
           (lease->presence != DNS_WATCHED && lease->expires_ms <= lease->track->mirror->now_ms);
}

static void attend_live(struct dns_entry *lease)
{
    struct dns_track *t = lease->track;
    struct dns_tag tag = lease->tag;
    /* While this server is cut off, the lease may have been renewed on the other side. */
    if (!dns_mirror_is_connected(t->mirror))
        return;
    /* The change that removed the series may arrive after the renewal that it overrides. */
    if (has_expired(lease) || (lease->part.sequel && dns_lease_removed_ms(t, tag) >= tag.time_ms)) {
        dns_entry_destroy(lease);
        finish(t, tag);
    } else if (dns_lease_is_overruled(lease)) {
        finish(t, tag); /* Storing the end attends to the lease again, which replaces its key. */
    } else if (lease->presence != DNS_UNSAVED) {
        write_will(t, tag);
        dns_lease_expose_if_unserved(lease);
    }
}

static void attend_over(struct dns_entry *lease)
{
    struct dns_track *t = lease->track;
    struct dns_tag tag = lease->tag, sequel = dns_lease_sequel_tag(tag, lease->written_ms);
    bool expired = has_expired(lease), ended = has_ended(t->zone, tag);
    if (expired || !was_renewed(lease) || is_superseded(lease, sequel) || dns_lease_is_overruled(lease)) {
        /* A key that heartbeats may still renew gets a stub, which makes the next heartbeat register anew. */
        bool needs_final = !ended || (!expired && !lease->part.sequel);
        dns_entry_destroy(lease);
        if (needs_final)
            finish(t, tag);
    } else {
        struct buf end = {0};
        dns_lease_continue(t, &lease->part, lease->written_ms, lease->expires_ms);
        /* Without a stub, only an end keeps the lease's tag. Storing the end attends to the lease again. */
        if (!ended)
            store_own(t, dns_part_end(dns_track_name(t), tag, &end), &end, 0);
    }
}

void dns_lease_attend(struct dns_entry *lease)
{
    enum dns_mirror_phase phase = lease->track->mirror->phase;
    if (phase == DNS_LOADING || phase == DNS_RELOADING || lease->use != DNS_APPLIED ||
        lease->presence == DNS_UNLISTED)
        return;
    if (dns_lease_is_live(lease->track->zone, lease->tag))
        attend_live(lease);
    else
        attend_over(lease);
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
    if (!dns_mirror_is_connected(t->mirror) || dns_zone_ordinal(t->zone, tag) ||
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
    dns_heartbeats_attend(t);
    if (!dns_mirror_is_connected(t->mirror))
        return;
    map_each(&t->lease_by_tag, attend_lease, NULL);
    list_each (at, &t->wills)
        attend_will(dns_entry_of(at));
}
