/* The zones, as the cluster has them: parts that other programs write are told as they come, and many of a zone are summed
 * up into one. */
#include <stdlib.h>
#include <sys/random.h>

#include "base/hash.h"
#include "base/list.h"
#include "base/prng.h"
#include "cmd/kvdns/kvdns.h"
#include "kv_error.h"
#include "kv_follow.h"

#define SILENCE_MS 1000u
#define SUM_MS \
    10000u /* between two looks whether a zone has too many parts; each server has its own moment */
#define KEYS_MOST 32u /* of a zone, and one more for each hundred records, for a sum writes all of them */

/* A key of the cluster. */
struct part {
    struct list link;
    struct dns_zone *zone; /* NULL: it is none of ours */
    bool summed;           /* what it says is in the sum that is being stored */
    bool leased, expired;
    struct dns_tag tag; /* of a lease */
    size_t key_len;
    uint8_t key[];
};

struct source {
    struct server *server;
    struct kv_follower *follower;
    struct map by_key; /* of hash64(key) */
    struct list parts;
    uv_timer_t silence, sum;
    struct prng random;
    uint64_t cut_off_ms; /* since when changes may be missing; 0: none are */
    struct dns_zone *summing;
    struct dns_zones *target;  /* Where the watch puts parts: the served zones, or `reloaded`. */
    struct dns_zones reloaded; /* Filled after a reset, while the old zones are still served. */
};

static void fail(struct server *s, int rc)
{
    log_line(&s->log, LOG_ERROR, "event=failed text=\"%s\"", kv_error_text(rc));
    exit(1);
}

/* ---- parts ---- */

static struct part *part_find(const struct source *source, struct bytes key)
{
    return map_get(&source->by_key, hash64(key));
}

static void part_free(struct source *source, struct part *p)
{
    if (p->zone)
        p->zone->key_count -= !p->leased;
    map_remove(&source->by_key, hash64(bytes_of(p->key, p->key_len)));
    list_remove(&p->link);
    free(p);
}

static struct part *part_make(struct source *source, struct bytes key)
{
    struct part *p = calloc(1, sizeof *p + key.len);
    if (!p || map_set(&source->by_key, hash64(key), p) != KV_OK)
        fail(source->server, KV_E_NO_MEMORY);
    p->key_len = key.len;
    memcpy(p->key, key.data, key.len);
    list_push_back(&source->parts, &p->link);
    return p;
}

static int apply(struct server *s, struct dns_zones *zones, struct bytes value, struct dns_zone **zone)
{
    bool news = false;
    int rc = dns_zones_apply(zones, value, zone, &news);
    if (rc == KV_E_NO_MEMORY)
        fail(s, rc);
    if (news && zones == &s->zones) {
        char name[DNS_NAME_TEXT_MAX];
        notify_changed(s->notify, *zone);
        dns_name_print(dns_node_name((*zone)->apex), name);
        log_line(&s->log, LOG_DEBUG, "event=changed zone=%s serial=%u records=%llu", name,
                 dns_zone_serial(*zone), (unsigned long long)(*zone)->record_count);
    }
    return rc;
}

void source_apply(struct server *s, struct bytes part)
{
    struct dns_zone *zone;
    (void)apply(s, &s->zones, part, &zone);
}

/* ---- what is told ---- */

/* Of update.c: no zone's name is empty. */
static bool is_head(struct bytes key)
{
    return key.len >= sizeof DNS_PREFIX && key.data[sizeof DNS_PREFIX - 1] == '/';
}

/* A lease counts by itself: no sum has it. A part never changes, so one that is put again is a lease that goes on. */
static void put_in(struct source *source, struct bytes key, struct bytes value)
{
    struct server *s = source->server;
    struct part *p = part_find(source, key);
    struct dns_part part;
    if (p) {
        p->expired = false;
        return;
    }
    p = part_make(source, key);
    if (apply(s, source->target, value, &p->zone) != KV_OK || dns_part_read(value, &part) != KV_OK) {
        p->zone = NULL;
        log_line(&s->log, LOG_WARN, "event=no_part key=\"%.*s\"", (int)key.len, (const char *)key.data);
        return;
    }
    p->leased = part.lease;
    p->tag = dns_part_tag(&part, 0);
    p->zone->key_count += !p->leased;
}

/* Every server notices, and writes the same. */
static void end_lease(struct source *source, struct part *p)
{
    struct server *s = source->server;
    struct buf key = {0}, value = {0};
    struct bytes name = dns_node_name(p->zone->apex);
    if (dns_part_end(name, p->tag, &value) == KV_OK &&
        dns_part_key(name, dns_lease_end(p->tag), &key) == KV_OK) {
        source_apply(s, buf_bytes(&value));
        (void)kv_put(s->kv, key.data, key.len, value.data, value.len, NULL, NULL, NULL);
    }
    buf_deinit(&key);
    buf_deinit(&value);
    part_free(source, p);
}

/* While this server is cut off, a lease may have been renewed on the other side: it stays. */
static void expire(struct source *source, struct part *p)
{
    p->expired = true;
    if (!source->cut_off_ms && p->zone && p->leased)
        end_lease(source, p);
}

static void on_event(const struct kv_event *e, void *arg);

static int watch(struct source *source)
{
    return kv_follow(source->server->kv, DNS_PREFIX, sizeof DNS_PREFIX - 1, KV_REPORT_RESET, on_event, source,
                     &source->follower);
}

static void forget_parts(struct source *source)
{
    list_each_safe (at, &source->parts)
        part_free(source, container_of(at, struct part, link));
    dns_zones_deinit(&source->reloaded);
    source->reloaded = (struct dns_zones){0};
}

/* A part cannot be taken out of a zone again, so all zones are read anew when the cluster has lost parts. */
static void begin_reload(struct source *source, const char *reason)
{
    struct server *s = source->server;
    log_line(&s->log, LOG_WARN, "event=reloading text=\"%s\"", reason);
    kv_unfollow(s->kv, source->follower);
    forget_parts(source);
    source->target = &source->reloaded;
    if (!source->cut_off_ms)
        source->cut_off_ms = uv_now(s->loop);
    int rc = watch(source);
    if (rc != KV_OK)
        fail(s, rc);
}

static void notify_zone(uint64_t key, void *zone, void *notify)
{
    (void)key;
    notify_changed(notify, zone);
}

static void end_reload(struct source *source)
{
    struct server *s = source->server;
    int rc = dns_zones_exchange(&s->zones, &source->reloaded);
    list_each (at, &source->parts) {
        struct part *p = container_of(at, struct part, link);
        if (p->zone && rc == KV_OK)
            rc = dns_zones_make(&s->zones, dns_node_name(p->zone->apex), &p->zone);
    }
    if (rc != KV_OK)
        fail(s, rc);
    dns_zones_deinit(&source->reloaded);
    source->reloaded = (struct dns_zones){0};
    source->target = &s->zones;
    map_each(&s->zones.by_name, notify_zone, s->notify);
}

static void on_ready(struct source *source)
{
    struct server *s = source->server;
    if (source->target == &source->reloaded)
        end_reload(source);
    log_line(&s->log, LOG_INFO, "event=ready zones=%zu", map_count(&s->zones.by_name));
    s->zones.complete = true;
    source->cut_off_ms = s->zones.silent_s = 0;
    list_each_safe (at, &source->parts) {
        struct part *p = container_of(at, struct part, link);
        if (p->expired && p->zone && p->leased)
            end_lease(source, p);
    }
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct source *source = arg;
    struct server *s = source->server;
    struct bytes key = bytes_of(e->key, e->key_len);
    struct part *p = is_head(key) ? NULL : part_find(source, key);
    switch (e->kind) {
    case KV_EVENT_PUT:
        if (!is_head(key))
            put_in(source, key, bytes_of(e->value, e->value_len));
        break;
    case KV_EVENT_DELETED:
        if (p)
            part_free(source, p);
        break;
    case KV_EVENT_EXPIRED:
        if (p)
            expire(source, p);
        break;
    case KV_EVENT_READY: on_ready(source); break;
    case KV_EVENT_RESET: begin_reload(source, e->message); break;
    case KV_EVENT_CUT_OFF:
        log_line(&s->log, LOG_WARN, "event=cut_off text=\"%s\"", e->message);
        source->cut_off_ms = uv_now(s->loop);
        break;
    }
}

static void on_silence(uv_timer_t *timer)
{
    struct source *source = timer->data;
    if (source->cut_off_ms)
        source->server->zones.silent_s = (uv_now(timer->loop) - source->cut_off_ms) / 1000;
}

/* ---- summing up ---- */

static void on_summed(const struct kv_result *r, void *arg)
{
    struct source *source = arg;
    struct server *s = source->server;
    if (r->status != KV_OK)
        log_line(&s->log, LOG_WARN, "event=not_summed text=\"%s\"", r->message);
    list_each (at, &source->parts) {
        struct part *p = container_of(at, struct part, link);
        if (p->summed && r->status == KV_OK)
            (void)kv_del(s->kv, p->key, p->key_len, NULL, NULL, NULL); /* one that stays is summed again */
        p->summed = false;
    }
    source->summing = NULL;
}

static void sum_up(struct source *source, struct dns_zone *zone)
{
    struct buf key = {0}, value = {0};
    struct dns_tag tag = dns_zone_next_tag(zone, server_now_ms(), prng_u64(&source->random));
    int rc = dns_zone_sum(zone, &value);
    if (rc == KV_OK)
        rc = dns_part_key(dns_node_name(zone->apex), tag, &key);
    if (rc == KV_OK)
        rc = kv_put(source->server->kv, key.data, key.len, value.data, value.len, NULL, on_summed, source);
    if (rc == KV_OK) {
        source->summing = zone;
        list_each (at, &source->parts) {
            struct part *p = container_of(at, struct part, link);
            p->summed = p->zone == zone && !p->leased;
        }
    }
    buf_deinit(&key);
    buf_deinit(&value);
}

static void look_at(uint64_t key, void *value, void *arg)
{
    struct source *source = arg;
    struct dns_zone *zone = value;
    (void)key;
    if (!source->summing && zone->key_count > KEYS_MOST + zone->record_count / 100)
        sum_up(source, zone);
}

static void on_sum(uv_timer_t *timer)
{
    struct source *source = timer->data;
    if (source->server->zones.complete && !source->cut_off_ms)
        map_each(&source->server->zones.by_name, look_at, source);
}

/* ---- from beginning to end ---- */

int source_open(struct server *s, struct source **out)
{
    uint64_t seed;
    struct source *source = calloc(1, sizeof *source);
    if (!source || getrandom(&seed, sizeof seed, 0) != sizeof seed)
        return KV_E_NO_MEMORY;
    source->server = s;
    source->target = &s->zones;
    source->silence.data = source->sum.data = source;
    source->cut_off_ms = uv_now(s->loop);
    list_init(&source->parts);
    prng_init(&source->random, seed);
    uv_timer_init(s->loop, &source->silence);
    uv_timer_init(s->loop, &source->sum);
    uv_timer_start(&source->silence, on_silence, SILENCE_MS, SILENCE_MS);
    uv_timer_start(&source->sum, on_sum, prng_below(&source->random, SUM_MS), SUM_MS);
    *out = source;
    return watch(source);
}

void source_close(struct source *source)
{
    forget_parts(source);
    map_deinit(&source->by_key);
    free(source);
}
