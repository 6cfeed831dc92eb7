/* The mirror's tables of keys and zones, and the events that fill them. */
#include <stdlib.h>

#include "base/hash.h"
#include "dns/mirror/lease.h"
#include "dns/mirror/mirror_private.h"

bool dns_mirror_ok(struct dns_mirror *m, int rc)
{
    if (rc != KV_OK)
        m->io.report(DNS_MIRROR_NO_MEMORY, NULL, bytes_str(""), m->io.arg);
    return rc == KV_OK;
}

/* ---- zones ---- */

void dns_track_report(struct dns_track *t, enum dns_mirror_event event, const char *text)
{
    t->mirror->io.report(event, t->zone, bytes_str(text), t->mirror->io.arg);
}

static uint64_t track_id(struct bytes name)
{
    char text[DNS_NAME_TEXT_MAX];
    dns_name_print(name, text);
    return hash64(bytes_str(text));
}

static struct dns_track *track_ensure(struct dns_mirror *m, struct bytes name)
{
    uint64_t id = track_id(name);
    struct dns_track *t = map_get(&m->tracks, id);
    if (t)
        return t;
    t = calloc(1, sizeof *t);
    if (!t || dns_zones_make(m->zones, name, &t->zone) != KV_OK || map_set(&m->tracks, id, t) != KV_OK) {
        free(t);
        (void)dns_mirror_ok(m, KV_E_NO_MEMORY);
        return NULL;
    }
    t->mirror = m;
    list_init(&t->parts);
    list_init(&t->wills);
    list_init(&t->heartbeats);
    dns_compaction_rebase(t, NULL);
    return t;
}

void dns_track_invalidate(struct dns_track *t)
{
    t->epoch++;
    t->base_since_ms = t->mirror->now_ms;
    t->stale = true;
    list_each (at, &t->parts)
        dns_entry_of(at)->verdict = DNS_UNASKED;
}

void dns_track_offer_base(struct dns_track *t, struct bytes value, struct dns_version version)
{
    struct dns_base base;
    if (dns_version_is_older(version, t->base_version))
        return;
    if (t->reload.step == DNS_RELOAD_BASE_UNLISTED)
        t->reload.step = DNS_RELOAD_WAITING;
    t->base_version = version;
    if (bytes_eq(value, buf_bytes(&t->base)))
        return;
    if (value.len == 0 || dns_base_read(value, &base) != KV_OK ||
        !bytes_eq(base.sum.zone, dns_track_name(t))) {
        if (t->base.len == 0)
            return;
        dns_track_report(t, DNS_MIRROR_KEYS_LOST, "");
        value = bytes_str("");
    }
    if (!dns_mirror_ok(t->mirror, buf_set(&t->base, value)))
        return;
    dns_track_invalidate(t);
    dns_track_settle(t);
}

static void track_destroy(uint64_t id, void *track, void *arg)
{
    struct dns_track *t = track;
    (void)id;
    (void)arg;
    list_each_safe (at, &t->parts)
        dns_entry_destroy(dns_entry_of(at));
    list_each_safe (at, &t->wills)
        dns_entry_destroy(dns_entry_of(at));
    dns_heartbeats_deinit(t);
    map_deinit(&t->removed_ms);
    map_deinit(&t->lease_by_tag);
    map_deinit(&t->will_by_tag);
    buf_deinit(&t->base);
    dns_compaction_deinit(&t->compaction);
    free(t);
}

/* ---- requests ---- */

void dns_mirror_discard(struct dns_request *request)
{
    buf_deinit(&request->key);
    buf_deinit(&request->value);
    free(request);
}

int dns_track_request(struct dns_track *t, enum dns_request_kind kind, struct bytes key, struct bytes value,
                      void (*done)(const struct dns_request *request, const struct dns_outcome *outcome))
{
    struct dns_mirror *m = t->mirror;
    struct dns_request *request = malloc(sizeof *request);
    if (!request)
        return KV_E_NO_MEMORY;
    *request = (struct dns_request){.kind = kind, .track = t, .epoch = t->epoch, .done = done};
    const struct dns_entry *sequel = kind == DNS_REQUEST_SWAP ? dns_entry_find(m, key) : NULL;
    if (sequel)
        request->ttl_ms = sequel->expires_ms - m->now_ms;
    else if (kind == DNS_REQUEST_SWAP && t->base.len > 0)
        request->expected = t->base_version;
    else if (kind == DNS_REQUEST_PUT && dns_key_parse(key).kind == DNS_KEY_HEARTBEAT)
        request->ttl_ms = DNS_WITHDRAWAL_MS;
    int rc = buf_set(&request->key, key);
    if (rc == KV_OK)
        rc = buf_set(&request->value, value);
    if (rc == KV_OK)
        rc = m->io.submit(request, m->io.arg);
    if (rc == KV_OK)
        m->reads += kind == DNS_REQUEST_READ;
    else
        dns_mirror_discard(request);
    return rc;
}

static void track_publish(uint64_t id, void *track, void *arg)
{
    (void)id;
    (void)arg;
    dns_track_publish(track, false);
}

/* Until its reads are answered, a new server may count fewer changes than it did before it was restarted. */
static void finish_checking(struct dns_mirror *m)
{
    if (m->phase != DNS_CHECKING || m->reads > 0)
        return;
    m->phase = DNS_CURRENT;
    m->zones->complete = true;
    map_each(&m->tracks, track_publish, NULL);
    m->io.report(DNS_MIRROR_READY, NULL, bytes_str(""), m->io.arg);
}

void dns_mirror_complete(struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_mirror *m = request->track->mirror;
    m->reads -= request->kind == DNS_REQUEST_READ;
    request->done(request, outcome);
    dns_mirror_discard(request);
    finish_checking(m);
}

/* ---- keys ---- */

struct dns_entry *dns_entry_find(const struct dns_mirror *m, struct bytes key)
{
    return map_get(&m->entries, hash64(key));
}

static struct map *index_of(const struct dns_entry *e)
{
    if (e->is_will)
        return &e->track->will_by_tag;
    return e->part.lease ? &e->track->lease_by_tag : NULL;
}

static void entry_free(struct dns_entry *e)
{
    buf_deinit(&e->key);
    buf_deinit(&e->value);
    free(e);
}

void dns_entry_destroy(struct dns_entry *e)
{
    map_remove(&e->track->mirror->entries, hash64(buf_bytes(&e->key)));
    struct map *index = index_of(e);
    if (index && map_get(index, dns_tag_hash(e->tag)) == e)
        map_remove(index, dns_tag_hash(e->tag));
    list_remove(&e->link);
    entry_free(e);
}

struct dns_entry *dns_entry_create(struct dns_mirror *m, struct bytes key, struct bytes value,
                                   enum dns_presence presence)
{
    struct dns_entry *e = calloc(1, sizeof *e);
    if (!e) {
        (void)dns_mirror_ok(m, KV_E_NO_MEMORY);
        return NULL;
    }
    if (dns_mirror_ok(m, buf_set(&e->key, key)) && dns_mirror_ok(m, buf_set(&e->value, value)) &&
        dns_part_read(buf_bytes(&e->value), &e->part) == KV_OK)
        e->track = track_ensure(m, e->part.zone);
    if (!e->track) {
        entry_free(e);
        return NULL;
    }
    struct dns_entry *old = dns_entry_find(m, key);
    if (old)
        dns_entry_destroy(old);
    struct dns_key parsed = dns_key_parse(buf_bytes(&e->key));
    e->is_will = parsed.kind == DNS_KEY_WILL;
    e->tag = e->is_will ? parsed.tag : dns_part_tag(&e->part, 0);
    e->presence = presence;
    e->since_ms = m->now_ms;
    list_push_back(e->is_will ? &e->track->wills : &e->track->parts, &e->link);
    struct map *index = index_of(e);
    if (dns_mirror_ok(m, map_set(&m->entries, hash64(buf_bytes(&e->key)), e)) && index)
        (void)dns_mirror_ok(m, map_set(index, dns_tag_hash(e->tag), e));
    return e;
}

struct dns_entry *dns_entry_create_own(struct dns_mirror *m, struct bytes value, enum dns_presence presence)
{
    struct dns_part part;
    struct buf key = {0};
    struct dns_entry *e = NULL;
    if (dns_part_read(value, &part) == KV_OK &&
        dns_mirror_ok(m, dns_part_key(part.zone, dns_part_tag(&part, 0), &key))) {
        const struct dns_entry *old = dns_entry_find(m, buf_bytes(&key));
        if (!old || old->presence == DNS_DELETED || !bytes_eq(buf_bytes(&old->value), value))
            e = dns_entry_create(m, buf_bytes(&key), value, presence);
    }
    buf_deinit(&key);
    return e;
}

static void set_presence(struct dns_entry *e, enum dns_presence presence)
{
    e->presence = presence;
    e->since_ms = e->track->mirror->now_ms;
}

static void on_saved(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_entry *e = dns_entry_find(request->track->mirror, buf_bytes(&request->key));
    if (!e)
        return;
    e->busy = false;
    if ((outcome->status == KV_OK || outcome->status == KV_E_CONDITION) && e->presence == DNS_UNSAVED)
        set_presence(e, DNS_SAVED);
}

void dns_entry_save(struct dns_entry *e)
{
    if (e->presence != DNS_UNSAVED || e->busy ||
        (e->part.sequel && e->expires_ms <= e->track->mirror->now_ms))
        return;
    /* A sequel must not overwrite a heartbeat that has renewed it already. */
    enum dns_request_kind kind = e->part.sequel ? DNS_REQUEST_SWAP : DNS_REQUEST_PUT;
    e->busy = dns_track_request(e->track, kind, buf_bytes(&e->key), buf_bytes(&e->value), on_saved) == KV_OK;
}

/* ---- events ---- */

static bool put_base(struct dns_mirror *m, struct bytes zone_text, struct bytes value,
                     struct dns_version version)
{
    struct dns_base base;
    bool valid = dns_base_read(value, &base) == KV_OK;
    if (valid)
        (void)track_ensure(m, base.sum.zone);
    struct dns_track *t = map_get(&m->tracks, hash64(zone_text));
    if (t)
        dns_track_offer_base(t, value, version);
    return valid && t;
}

static bool put_entry(struct dns_mirror *m, struct bytes key, struct bytes value, struct dns_version version,
                      uint64_t ttl_ms)
{
    struct dns_entry *e = dns_entry_find(m, key);
    bool known = e && bytes_eq(buf_bytes(&e->value), value) && (e->presence != DNS_DELETED || e->part.lease);
    if (known && e->presence == DNS_UNLISTED)
        dns_reload_extend(e->track);
    if (!known)
        e = dns_entry_create(m, key, value, DNS_WATCHED);
    if (!e)
        return false;
    set_presence(e, DNS_WATCHED);
    e->written_ms = dns_version_ms(version);
    e->expires_ms = m->now_ms + ttl_ms;
    dns_leases_note_removals(e);
    if (e->part.lease)
        dns_heartbeat_note_renewal(e);
    if (e->is_will || m->phase == DNS_RELOADING)
        return true;
    if (!known)
        dns_track_admit(e);
    else if (e->part.lease)
        dns_lease_attend(e);
    return true;
}

static void put_heartbeat(struct dns_mirror *m, struct bytes key, struct bytes value,
                          struct dns_version version, uint64_t ttl_ms)
{
    struct dns_part part;
    struct dns_track *t = dns_part_read(value, &part) == KV_OK ? track_ensure(m, part.zone) : NULL;
    if (t)
        dns_heartbeat_put(t, key, value, version, ttl_ms);
}

void dns_mirror_set_time(struct dns_mirror *m, uint64_t now_ms)
{
    m->now_ms = now_ms;
}

void dns_mirror_put(struct dns_mirror *m, struct bytes key, struct bytes value, struct dns_version version,
                    uint64_t ttl_ms)
{
    struct dns_key parsed = dns_key_parse(key);
    bool valid = true;
    switch (parsed.kind) {
    case DNS_KEY_BASE: valid = put_base(m, parsed.zone, value, version); break;
    case DNS_KEY_PART:
    case DNS_KEY_WILL:
    case DNS_KEY_FOREIGN: valid = put_entry(m, key, value, version, ttl_ms); break;
    case DNS_KEY_HEARTBEAT: put_heartbeat(m, key, value, version, ttl_ms); break;
    case DNS_KEY_FINAL_BASE:
    case DNS_KEY_QUESTION:
    case DNS_KEY_EXCERPT:
    case DNS_KEY_UPGRADED:
    case DNS_KEY_HEAD: break;
    }
    if (!valid)
        m->io.report(DNS_MIRROR_NOT_A_PART, NULL, key, m->io.arg);
}

void dns_mirror_gone(struct dns_mirror *m, struct bytes key, struct dns_version version)
{
    struct dns_key parsed = dns_key_parse(key);
    struct dns_track *t = parsed.kind == DNS_KEY_BASE ? map_get(&m->tracks, hash64(parsed.zone)) : NULL;
    struct dns_entry *e = dns_entry_find(m, key);
    if (parsed.kind == DNS_KEY_HEARTBEAT)
        dns_heartbeat_deleted(m, key);
    if (t)
        dns_track_offer_base(t, bytes_str(""), version);
    if (!e || e->presence == DNS_UNSAVED)
        return;
    /* A part that is in use stays until the base or the sum that replaces it has arrived. */
    if (e->is_will || e->use != DNS_APPLIED) {
        dns_entry_destroy(e);
        return;
    }
    set_presence(e, DNS_DELETED);
    e->verdict = DNS_UNASKED;
    if (e->part.lease)
        dns_lease_attend(e);
}

void dns_mirror_expired(struct dns_mirror *m, struct bytes key, struct dns_version version)
{
    if (dns_key_parse(key).kind == DNS_KEY_HEARTBEAT)
        dns_heartbeat_expired(m, key, version);
    else
        dns_mirror_gone(m, key, version);
}

void dns_mirror_stored(struct dns_mirror *m, struct bytes part)
{
    struct dns_entry *e = dns_entry_create_own(m, part, DNS_SAVED);
    if (!e)
        return;
    dns_leases_note_removals(e);
    dns_track_admit(e);
}

void dns_mirror_withdraw(struct dns_mirror *m, struct bytes part)
{
    struct dns_part change;
    struct dns_track *t =
        dns_part_read(part, &change) == KV_OK ? map_get(&m->tracks, track_id(change.zone)) : NULL;
    if (t)
        dns_heartbeats_withdraw(t, &change);
}

bool dns_mirror_is_unsettled(const struct dns_mirror *m, const struct dns_zone *zone)
{
    if (!m->zones->complete || m->phase == DNS_RELOADING)
        return true;
    const struct dns_track *t = zone ? map_get(&m->tracks, track_id(dns_node_name(zone->apex))) : NULL;
    /* A server that is cut off cannot finish its reads, and goes on with the zone of its side. */
    return t &&
           (t->reload.step != DNS_RELOAD_DONE || (m->phase == DNS_CURRENT && (t->stale || t->reads > 0)));
}

static void track_catch_up(uint64_t id, void *track, void *arg)
{
    (void)id;
    (void)arg;
    dns_reload_extend(track);
    dns_reload_advance(track);
    dns_track_settle(track);
    dns_leases_attend_all(track);
}

void dns_mirror_ready(struct dns_mirror *m)
{
    m->phase = m->zones->complete ? DNS_CURRENT : DNS_CHECKING;
    map_each(&m->tracks, track_catch_up, NULL);
    if (m->phase == DNS_CURRENT)
        m->io.report(DNS_MIRROR_READY, NULL, bytes_str(""), m->io.arg);
    finish_checking(m);
}

void dns_mirror_cut_off(struct dns_mirror *m)
{
    if (m->phase != DNS_RELOADING)
        m->phase = m->zones->complete ? DNS_CUT_OFF : DNS_LOADING;
}

static void track_reload(uint64_t id, void *track, void *arg)
{
    (void)id;
    (void)arg;
    dns_reload_begin(track);
}

void dns_mirror_reset(struct dns_mirror *m)
{
    m->phase = DNS_RELOADING;
    map_each(&m->tracks, track_reload, NULL);
}

/* The put that finishes a lease can lose against a later delete or heartbeat of its key, and then only this server counts
 * the part. Such a part names no record, so it is safe to repeat the put until the watch reports it. */
static void save_again_if_unreported(struct dns_entry *e)
{
    const struct dns_mirror *m = e->track->mirror;
    if (m->phase == DNS_CURRENT && e->presence == DNS_SAVED && e->use == DNS_APPLIED &&
        e->part.record_count + e->part.removed_count == 0 && m->now_ms - e->since_ms >= DNS_SETTLE_MS)
        set_presence(e, DNS_UNSAVED);
}

static void track_tick(uint64_t id, void *track, void *arg)
{
    struct dns_track *t = track;
    (void)id;
    (void)arg;
    list_each (at, &t->parts) {
        save_again_if_unreported(dns_entry_of(at));
        dns_entry_save(dns_entry_of(at));
    }
    dns_reload_advance(t);
    dns_track_review(t);
    if (t->mirror->phase != DNS_CURRENT) {
        dns_heartbeats_attend(t);
        return;
    }
    dns_leases_attend_all(t);
    if (t->reload.step == DNS_RELOAD_DONE)
        dns_compaction_tick(t);
}

void dns_mirror_tick(struct dns_mirror *m, uint64_t now_ms)
{
    m->now_ms = now_ms;
    map_each(&m->tracks, track_tick, NULL);
}

struct dns_mirror *dns_mirror_create(struct dns_zones *zones, const struct dns_mirror_io *io, uint64_t seed,
                                     uint64_t now_ms)
{
    struct dns_mirror *m = calloc(1, sizeof *m);
    if (!m)
        return NULL;
    *m = (struct dns_mirror){.zones = zones, .io = *io, .now_ms = now_ms};
    prng_init(&m->random, seed);
    return m;
}

void dns_mirror_destroy(struct dns_mirror *m)
{
    map_each(&m->tracks, track_destroy, NULL);
    map_deinit(&m->tracks);
    map_deinit(&m->entries);
    map_deinit(&m->heartbeats);
    free(m);
}
