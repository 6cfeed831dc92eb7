/* Reloads a zone after the watch was reset. A key that the new watch does not list may be lost, or it may wait in a hint,
 * where no read finds it either. Its part therefore stays in the zone for a grace period. A base is never in a hint, so a
 * base that has gone back proves that data was lost, and ends the grace period at once.
 *
 * During the grace period, the server neither compacts nor updates the zone. */
#include "dns/mirror/mirror_private.h"

#define GRACE_MS 15000u /* It restarts whenever a missing key arrives. */

void dns_reload_begin(struct dns_track *t)
{
    list_each_safe (at, &t->wills)
        dns_entry_destroy(dns_entry_of(at));
    list_each (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        if (e->presence == DNS_WATCHED || e->presence == DNS_SAVED)
            e->presence = DNS_UNLISTED;
    }
    dns_heartbeats_reload(t);
    t->reload.step = t->base.len > 0 ? DNS_RELOAD_BASE_UNLISTED : DNS_RELOAD_WAITING;
    dns_track_invalidate(t);
}

void dns_reload_extend(struct dns_track *t)
{
    t->reload.until_ms = t->mirror->now_ms + GRACE_MS;
}

static void drop_unlisted(struct dns_track *t)
{
    list_each_safe (at, &t->parts)
        if (dns_entry_of(at)->presence == DNS_UNLISTED)
            dns_entry_destroy(dns_entry_of(at));
}

static void on_base_read(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_track *t = request->track;
    bool answered = outcome->status == KV_OK || outcome->status == KV_E_NOT_FOUND;
    t->reads--;
    if (answered && request->epoch == t->epoch && t->reload.step == DNS_RELOAD_BASE_UNLISTED) {
        struct bytes value = outcome->status == KV_OK ? outcome->value : bytes_str("");
        if (value.len == 0 || dns_version_is_older(outcome->version, t->base_version)) {
            drop_unlisted(t);
            t->base_version = outcome->version;
        }
        dns_track_offer_base(t, value, outcome->version);
    }
    dns_track_settle(t);
    if (t->reload.step == DNS_RELOAD_WAITING)
        dns_reload_advance(t);
}

static void read_base(struct dns_track *t)
{
    struct buf key = {0};
    if (t->reads == 0 && dns_mirror_ok(t->mirror, dns_base_key(dns_track_name(t), &key)))
        t->reads +=
            dns_track_request(t, DNS_REQUEST_READ, buf_bytes(&key), bytes_str(""), on_base_read) == KV_OK;
    buf_deinit(&key);
}

/* A part goes the way of any deleted part. A lease is not ended here, because its will is the better evidence. */
static void give_up(struct dns_entry *e)
{
    if (e->part.lease) {
        e->track->stale = true;
        dns_entry_destroy(e);
        return;
    }
    e->presence = DNS_DELETED;
    e->verdict = DNS_UNASKED;
}

void dns_reload_advance(struct dns_track *t)
{
    const struct dns_mirror *m = t->mirror;
    bool waits = false;
    if (t->reload.step == DNS_RELOAD_DONE || !dns_mirror_is_connected(m))
        return;
    if (t->reload.step == DNS_RELOAD_BASE_UNLISTED) {
        read_base(t);
        return;
    }
    list_each_safe (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        if (e->presence != DNS_UNLISTED)
            continue;
        waits = true;
        if (m->now_ms >= t->reload.until_ms)
            give_up(e);
    }
    if (!waits)
        t->reload.step = DNS_RELOAD_DONE;
}
