/* Keeps a served zone equal to its base plus its parts. A part cannot be taken out of a zone, so the zone is built again
 * whenever the base changes or keys are lost. */
#include "dns/mirror/lease.h"
#include "dns/mirror/mirror_private.h"
#include "dns/mirror/replace.h"
#include "dns/zone/serial.h"

#define READS_MAX 256u /* for one zone at a time */

/* A new base waits this long for the verdict on a doubtful part that is being served. */
#define PATIENCE_MS 60000u

/* ---- the serial ---- */

static bool serial_is_behind(const struct dns_track *t, bool records_changed)
{
    uint32_t now = dns_zone_serial(t->zone), before = (uint32_t)t->served_serial;
    if (now == before)
        return records_changed;
    return dns_serial_wide(t->zone) < t->served_serial && !dns_serial_greater(now, before);
}

/* The new serial is stored as a change, so that all servers agree on it. */
static void raise_serial(struct dns_track *t)
{
    struct dns_mirror *m = t->mirror;
    struct buf value = {0};
    struct dns_tag tag = dns_zone_next_tag(t->zone, 0, prng_u64(&m->random));
    struct dns_entry *e = NULL;
    bool news;
    if (dns_mirror_ok(m, dns_serial_write_part(t->zone, (uint32_t)t->served_serial + 1, tag, &value)))
        e = dns_entry_create_own(m, buf_bytes(&value), DNS_UNSAVED);
    buf_deinit(&value);
    if (!e || !dns_mirror_ok(m, dns_zone_apply(t->zone, &e->part, &news)))
        return;
    e->use = DNS_APPLIED;
    dns_entry_save(e);
    dns_track_report(t, DNS_MIRROR_SERIAL_RAISED, "");
}

void dns_track_publish(struct dns_track *t, bool records_changed)
{
    struct dns_mirror *m = t->mirror;
    if (m->zones->complete && dns_zone_soa(t->zone)) {
        if (t->served && serial_is_behind(t, records_changed))
            raise_serial(t);
        t->served = true;
        t->served_serial = dns_serial_wide(t->zone);
    }
    m->io.changed(t->zone, m->io.arg);
}

/* ---- parts that arrive ---- */

static void apply(struct dns_entry *e)
{
    struct dns_track *t = e->track;
    bool news;
    if (!dns_mirror_ok(t->mirror, dns_zone_apply(t->zone, &e->part, &news)))
        return;
    e->use = DNS_APPLIED;
    if (news)
        dns_track_publish(t, true);
    if (e->part.lease)
        dns_lease_attend(e);
    else if (news)
        dns_leases_attend_named(t, &e->part);
}

/* A replica that is behind can report a lease whose end has been forgotten. A lease that is being served needs no read for
 * each new base, because a base lists an ended lease before a later base forgets it. */
static bool may_be_forgotten_lease(const struct dns_zone *z, const struct dns_entry *e)
{
    return e->part.lease && (e->presence == DNS_WATCHED || e->presence == DNS_UNLISTED) &&
           (e->use != DNS_APPLIED || e->track->missed_base) && e->tag.time_ms < z->base.horizon_ms &&
           !dns_zone_ordinal(z, e->tag);
}

/* Without a majority, the watch decides about a lease, since all old leases would otherwise vanish in an outage. */
static bool confirms(const struct dns_outcome *read, const struct dns_entry *e)
{
    return e->part.lease ? read->status != KV_E_NOT_FOUND : read->status == KV_OK;
}

static enum dns_standing judge(const struct dns_zone *z, const struct dns_entry *e)
{
    enum dns_standing standing =
        may_be_forgotten_lease(z, e) ? DNS_PART_DOUBTFUL : dns_base_judge(z, &e->part);
    if (standing == DNS_PART_DOUBTFUL && (e->presence == DNS_UNSAVED || e->verdict == DNS_FOUND))
        return DNS_PART_CURRENT;
    return standing;
}

static void on_part_read(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_track *t = request->track;
    struct dns_entry *e = dns_entry_find(t->mirror, buf_bytes(&request->key));
    t->reads--;
    if (e && e->verdict == DNS_ASKING && e->presence != DNS_DELETED && request->epoch == t->epoch) {
        e->verdict = confirms(outcome, e) ? DNS_FOUND : DNS_UNDECIDED;
        if (e->verdict == DNS_FOUND && e->use == DNS_UNUSED && !t->stale)
            apply(e);
    }
    if (t->reads == 0)
        dns_track_settle(t);
}

static void ask(struct dns_entry *e)
{
    struct dns_track *t = e->track;
    if (e->verdict != DNS_UNASKED || t->reads >= READS_MAX)
        return;
    int rc = dns_track_request(t, DNS_REQUEST_READ, buf_bytes(&e->key), bytes_str(""), on_part_read);
    e->verdict = rc == KV_OK ? DNS_ASKING : DNS_UNDECIDED;
    t->reads += rc == KV_OK;
}

void dns_track_admit(struct dns_entry *e)
{
    switch (judge(e->track->zone, e)) {
    case DNS_PART_CURRENT: apply(e); break;
    case DNS_PART_REDUNDANT: e->use = DNS_IN_BASE; break;
    case DNS_PART_DOUBTFUL: ask(e); break;
    }
}

/* ---- parts that were deleted ---- */

static void decide_deleted(struct dns_track *t, enum dns_verdict verdict)
{
    list_each (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        if (e->presence == DNS_DELETED && e->verdict == DNS_ASKING) {
            e->verdict = verdict;
            t->stale |= verdict == DNS_GONE;
        }
    }
}

static void on_base_read(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_track *t = request->track;
    if (request->epoch == t->epoch && outcome->status == KV_OK)
        dns_track_offer_base(t, outcome->value, outcome->version);
    bool confirmed = outcome->status == KV_OK || (outcome->status == KV_E_NOT_FOUND && t->base.len == 0);
    if (request->epoch == t->epoch)
        decide_deleted(t, confirmed ? DNS_GONE : DNS_UNDECIDED);
    if (--t->reads == 0)
        dns_track_settle(t);
}

/* A deleted part may be in a base that the watch has yet to report. The part is dropped only if a read shows otherwise. */
static void ask_about_deleted(struct dns_track *t)
{
    struct buf key = {0};
    int rc = dns_base_key(dns_track_name(t), &key);
    if (rc == KV_OK)
        rc = dns_track_request(t, DNS_REQUEST_READ, buf_bytes(&key), bytes_str(""), on_base_read);
    buf_deinit(&key);
    if (rc == KV_OK)
        t->reads++;
    else
        decide_deleted(t, DNS_UNDECIDED);
}

/* ---- building ---- */

/* Asks about the doubtful parts. Returns whether the new zone has to wait for one of them. */
static bool awaits_verdicts(struct dns_track *t, const struct dns_zone *fresh)
{
    bool waits = false, deleted = false;
    if (!t->mirror->zones->complete)
        return false;
    list_each (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        if (e->use == DNS_IN_BASE || e->verdict == DNS_GONE || judge(fresh, e) != DNS_PART_DOUBTFUL)
            continue;
        if (e->presence != DNS_DELETED) {
            ask(e);
        } else if (e->verdict == DNS_UNASKED) {
            e->verdict = DNS_ASKING;
            deleted = true;
        }
        bool patient =
            e->use == DNS_APPLIED && !e->part.lease && t->mirror->now_ms - t->base_since_ms < PATIENCE_MS;
        waits |= e->verdict != DNS_UNDECIDED || patient;
    }
    if (deleted)
        ask_about_deleted(t);
    return waits;
}

static int add_parts(struct dns_track *t, struct dns_zone *fresh)
{
    /* Judge all parts against the base alone, so that their order does not matter. */
    list_each (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        enum dns_standing standing = judge(fresh, e);
        if (standing == DNS_PART_CURRENT)
            e->use = DNS_APPLIED;
        else
            e->use = standing == DNS_PART_REDUNDANT ? DNS_IN_BASE : DNS_UNUSED;
    }
    int rc = KV_OK;
    list_each (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        bool news;
        if (rc == KV_OK && e->use == DNS_APPLIED && e->verdict != DNS_GONE)
            rc = dns_zone_apply(fresh, &e->part, &news);
    }
    return rc;
}

/* Drops the entries that no zone will need again. Returns whether a change was lost with one of them. */
static bool drop_spent_entries(struct dns_track *t, const struct dns_zone *fresh)
{
    bool lost = false;
    list_each_safe (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        if (e->verdict == DNS_GONE)
            lost |= e->use == DNS_APPLIED && !dns_zone_covers(fresh, &e->part);
        bool unreported = e->presence != DNS_WATCHED && e->presence != DNS_UNSAVED;
        if (e->verdict == DNS_GONE || (e->use != DNS_APPLIED && unreported))
            dns_entry_destroy(e);
    }
    return lost;
}

static int apply_base(struct dns_track *t, struct dns_zone *fresh, const struct dns_base *base)
{
    const struct buf *spent = &t->compaction.spent;
    uint64_t forgotten = t->zone->base.forgotten;
    int rc = dns_base_apply(fresh, base);
    for (size_t at = 0; at < spent->len; at += DNS_TAG_BYTES)
        forgotten += !dns_zone_ordinal(fresh, dns_tag_get(spent->data + at));
    t->missed_base = forgotten != fresh->base.forgotten;
    return rc;
}

static void rebuild(struct dns_track *t)
{
    struct dns_base base;
    bool has_base = dns_base_read(buf_bytes(&t->base), &base) == KV_OK;
    struct dns_zone *fresh = dns_zone_create(dns_track_name(t));
    if (!fresh) {
        (void)dns_mirror_ok(t->mirror, KV_E_NO_MEMORY);
        return;
    }
    if ((has_base && !dns_mirror_ok(t->mirror, apply_base(t, fresh, &base))) || awaits_verdicts(t, fresh) ||
        !dns_mirror_ok(t->mirror, add_parts(t, fresh))) {
        dns_zone_destroy(fresh);
        return;
    }
    if (drop_spent_entries(t, fresh))
        dns_track_report(t, DNS_MIRROR_KEYS_LOST, "");
    bool records_changed = !dns_zone_same(t->zone, fresh);
    bool serial_changed = dns_serial_wide(t->zone) != dns_serial_wide(fresh);
    dns_zone_replace(t->zone, fresh);
    t->stale = false;
    dns_compaction_rebase(t, has_base ? &base : NULL);
    if (records_changed || serial_changed)
        dns_track_publish(t, records_changed);
    dns_leases_attend_all(t);
    dns_leases_reindex(t);
}

void dns_track_settle(struct dns_track *t)
{
    if (t->mirror->phase == DNS_RELOADING || t->reads > 0)
        return;
    if (t->stale)
        rebuild(t);
    list_each (at, &t->parts)
        if (dns_entry_of(at)->use == DNS_UNUSED)
            ask(dns_entry_of(at));
}

/* A stub normally follows the change that removes its lease. No such change comes if a paused heartbeat has revived a
 * lease that was forgotten here, and another server has finished it again. */
static bool is_stub_of_live_lease(const struct dns_entry *e)
{
    return !e->part.lease && e->use == DNS_APPLIED && dns_lease_is_live(e->track->zone, e->tag) &&
           e->track->mirror->now_ms - e->since_ms >= DNS_SETTLE_MS;
}

void dns_track_review(struct dns_track *t)
{
    const struct dns_mirror *m = t->mirror;
    bool deleted = false;
    if (t->reads > 0 || m->phase == DNS_CHECKING)
        return;
    list_each (at, &t->parts) {
        struct dns_entry *e = dns_entry_of(at);
        if (e->verdict == DNS_UNDECIDED)
            e->verdict = DNS_UNASKED;
        t->stale |= is_stub_of_live_lease(e);
        if (m->phase == DNS_CURRENT && e->presence == DNS_DELETED && !e->part.lease &&
            e->verdict == DNS_UNASKED && m->now_ms - e->since_ms >= DNS_SETTLE_MS) {
            e->verdict = DNS_ASKING;
            deleted = true;
        }
    }
    if (deleted)
        ask_about_deleted(t);
    dns_track_settle(t);
}
