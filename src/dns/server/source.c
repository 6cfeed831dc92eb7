/* Connects the mirror of the zones (dns/mirror/mirror.h) to the cluster: it passes on the events of a watch, and carries out the
 * mirror's requests. */
#include "base/sleep.h"
#include "dns/server/source.h"

#include <stdlib.h>
#include <sys/random.h>

#include "dns/server/transfers.h"
#include "dns/mirror/mirror.h"
#include "dns/zone/excerpt.h"
#include "dns/zone/layout.h"
#include "kv_error.h"
#include "kv_follow.h"
#include "kv_update.h"

#define TICK_MS 1000u

struct source {
    struct server *server;
    struct kv_follower *follower;
    struct dns_mirror *mirror;
    uv_timer_t tick;
    uint64_t cut_off_ms; /* since when changes may be missing; 0: none are */
    uint64_t current_ms; /* When the zones last had every change. */
    struct sleep_watch cluster_clock;
    uint64_t slept_ms;
};

static uint64_t elapsed_ms(struct source *source)
{
    uint64_t mono_us = uv_hrtime() / 1000, cluster_ms = kv_time_ms(source->server->kv);
    if (cluster_ms)
        source->slept_ms += sleep_watch_read(&source->cluster_clock, mono_us, cluster_ms);
    return mono_us / 1000 + source->slept_ms;
}

uint64_t source_elapsed_ms(const struct server *s)
{
    return elapsed_ms(s->source);
}

static void fail(struct server *s, int rc)
{
    log_line(&s->log, LOG_ERROR, "event=failed text=\"%s\"", kv_error_text(rc));
    exit(1);
}

/* ---- what the mirror asks for ---- */

static struct dns_version version_of(struct kv_stamp stamp)
{
    return (struct dns_version){stamp.hlc, stamp.origin};
}

static void on_result(const struct kv_result *r, void *request)
{
    if (r->status == KV_E_CLOSED) {
        dns_mirror_discard(request);
        return;
    }
    struct dns_outcome outcome = {.status = r->status,
                                  .message = r->message,
                                  .value = bytes_of(r->value, r->value_len),
                                  .version = version_of(r->stamp)};
    dns_mirror_complete(request, &outcome);
}

static int submit(struct dns_request *r, void *arg)
{
    static const struct kv_request STRICT = {.flags = KV_STRICT};
    struct kv *kv = ((struct source *)arg)->server->kv;
    switch (r->kind) {
    case DNS_REQUEST_PUT:
        return kv_put(kv, r->key.data, r->key.len, r->value.data, r->value.len,
                      &(struct kv_request){.ttl_ms = r->ttl_ms}, on_result, r);
    case DNS_REQUEST_READ: return kv_get(kv, r->key.data, r->key.len, &STRICT, on_result, r);
    case DNS_REQUEST_DELETE: return kv_del(kv, r->key.data, r->key.len, &STRICT, on_result, r);
    case DNS_REQUEST_SWAP: break;
    }
    struct kv_update swap = {.condition = r->expected.hlc ? KV_IF_STAMP : KV_IF_ABSENT,
                             .stamp = {r->expected.hlc, r->expected.origin},
                             .value = r->value.data,
                             .value_len = r->value.len,
                             .ttl_ms = r->ttl_ms};
    return kv_update(kv, r->key.data, r->key.len, &swap, NULL, on_result, r);
}

static void on_changed(struct dns_zone *zone, void *arg)
{
    struct server *s = ((struct source *)arg)->server;
    char name[DNS_NAME_TEXT_MAX];
    notify_changed(s->notify, zone);
    dns_name_print(dns_node_name(zone->apex), name);
    log_line(&s->log, LOG_DEBUG, "event=changed zone=%s serial=%u records=%llu", name, dns_zone_serial(zone),
             (unsigned long long)zone->record_count);
}

static void on_report(enum dns_mirror_event event, const struct dns_zone *zone, struct bytes text, void *arg)
{
    struct server *s = ((struct source *)arg)->server;
    char name[DNS_NAME_TEXT_MAX] = "";
    if (zone)
        dns_name_print(dns_node_name(zone->apex), name);
    switch (event) {
    case DNS_MIRROR_READY:
        log_line(&s->log, LOG_INFO, "event=ready zones=%zu", map_count(&s->zones.by_name));
        break;
    case DNS_MIRROR_NOT_A_PART:
        log_line(&s->log, LOG_WARN, "event=no_part key=\"%.*s\"", (int)text.len, (const char *)text.data);
        break;
    case DNS_MIRROR_KEYS_LOST:
        log_line(&s->log, LOG_WARN,
                 "event=zone_keys_lost zone=%s text=\"keys of the zone were deleted, and their changes are "
                 "no longer served; kvcli restore --replace --prefix dns/ restores them from a backup\"",
                 name);
        break;
    case DNS_MIRROR_SERIAL_RAISED:
        log_line(&s->log, LOG_WARN, "event=serial_raised zone=%s serial=%u", name,
                 zone ? dns_zone_serial(zone) : 0);
        break;
    case DNS_MIRROR_NOT_COMPACTED:
        log_line(&s->log, LOG_WARN, "event=not_summed zone=%s text=\"%.*s\"", name, (int)text.len,
                 (const char *)text.data);
        break;
    case DNS_MIRROR_NO_MEMORY: fail(s, KV_E_NO_MEMORY);
    }
}

/* ---- the watch ---- */

static void on_event(const struct kv_event *e, void *arg);

static int watch(struct source *source)
{
    return kv_follow(source->server->kv, DNS_PREFIX, sizeof DNS_PREFIX - 1, KV_REPORT_RESET, on_event, source,
                     &source->follower);
}

static void begin_reload(struct source *source, const char *reason)
{
    struct server *s = source->server;
    log_line(&s->log, LOG_WARN, "event=reloading text=\"%s\"", reason);
    kv_unfollow(s->kv, source->follower);
    dns_mirror_reset(source->mirror);
    if (!source->cut_off_ms)
        source->cut_off_ms = elapsed_ms(source);
    int rc = watch(source);
    if (rc != KV_OK)
        fail(s, rc);
}

/* The reply need not be durable, and this side of a network partition may have only one node. */
static void send_excerpt(struct server *s, struct bytes question_key, struct bytes name)
{
    static const struct kv_request REQUEST = {.w = 1, .ttl_ms = DNS_EXCERPT_TTL_MS};
    struct buf key = {0}, value = {0};
    if (s->zones.complete && dns_excerpt_key(question_key, &key) == KV_OK &&
        dns_excerpt_write(&s->zones, name, &value) == KV_OK)
        (void)kv_put(s->kv, key.data, key.len, value.data, value.len, &REQUEST, NULL, NULL);
    buf_deinit(&key);
    buf_deinit(&value);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct source *source = arg;
    struct server *s = source->server;
    struct bytes key = bytes_of(e->key, e->key_len);
    dns_mirror_set_time(source->mirror, elapsed_ms(source));
    switch (e->kind) {
    case KV_EVENT_PUT:
        if (dns_key_parse(key).kind == DNS_KEY_QUESTION)
            send_excerpt(s, key, bytes_of(e->value, e->value_len));
        transfers_note_arrival(s, e->stamp);
        dns_mirror_put(source->mirror, key, bytes_of(e->value, e->value_len), version_of(e->stamp),
                       e->ttl_ms);
        break;
    case KV_EVENT_DELETED: dns_mirror_gone(source->mirror, key, version_of(e->stamp)); break;
    case KV_EVENT_EXPIRED: dns_mirror_expired(source->mirror, key, version_of(e->stamp)); break;
    case KV_EVENT_READY:
        source->cut_off_ms = s->zones.silent_s = 0;
        source->current_ms = elapsed_ms(source);
        dns_mirror_ready(source->mirror);
        break;
    case KV_EVENT_RESET: begin_reload(source, e->message); break;
    case KV_EVENT_CUT_OFF:
        log_line(&s->log, LOG_WARN,
                 "event=cut_off text=\"%s; this server lets no lease expire until it has caught up\"",
                 e->message);
        if (!source->cut_off_ms)
            source->cut_off_ms = elapsed_ms(source);
        dns_mirror_cut_off(source->mirror);
        break;
    }
}

static void on_tick(uv_timer_t *timer)
{
    struct source *source = timer->data;
    struct server *s = source->server;
    uint64_t now = elapsed_ms(source);
    uint64_t lag = source->cut_off_ms ? KV_LAG_UNKNOWN : kv_follow_lag_ms(s->kv, source->follower);
    if (lag < now - source->current_ms)
        source->current_ms = now - lag;
    if (source->cut_off_ms)
        s->zones.silent_s = (now - source->cut_off_ms) / 1000;
    dns_mirror_tick(source->mirror, now);
}

uint64_t source_age_ms(const struct server *s)
{
    return source_elapsed_ms(s) - s->source->current_ms;
}

bool source_is_unsettled(const struct server *s, const struct dns_zone *zone)
{
    return dns_mirror_is_unsettled(s->source->mirror, zone);
}

void source_apply(struct server *s, struct bytes part)
{
    dns_mirror_stored(s->source->mirror, part);
}

void source_withdraw(struct server *s, struct bytes part)
{
    dns_mirror_withdraw(s->source->mirror, part);
}

int source_open(struct server *s, struct source **out)
{
    uint64_t seed;
    if (getrandom(&seed, sizeof seed, 0) != sizeof seed)
        return KV_E_IO;
    struct source *source = calloc(1, sizeof *source);
    if (!source)
        return KV_E_NO_MEMORY;
    struct dns_mirror_io io = {.submit = submit, .changed = on_changed, .report = on_report, .arg = source};
    source->server = s;
    source->cut_off_ms = source->current_ms = elapsed_ms(source);
    source->mirror = dns_mirror_create(&s->zones, &io, seed, elapsed_ms(source));
    if (!source->mirror) {
        free(source);
        return KV_E_NO_MEMORY;
    }
    source->tick.data = source;
    uv_timer_init(s->loop, &source->tick);
    uv_timer_start(&source->tick, on_tick, TICK_MS, TICK_MS);
    *out = s->source = source;
    return watch(source);
}

void source_stop(struct source *source)
{
    uv_timer_stop(&source->tick);
}

void source_close(struct source *source)
{
    dns_mirror_destroy(source->mirror);
    free(source);
}
