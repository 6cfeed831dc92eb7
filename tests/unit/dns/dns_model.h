/* A model of the cluster and of the servers that run a mirror (dns/mirror/mirror.h) against it. The model delays, repeats and reorders everything
 * that the real cluster may: a put can sit in a hint, a watch can list a key that has long been deleted, a request can
 * take effect late or without an answer, and servers are cut off, paused and restarted. */
#ifndef UNIT_DNS_MODEL_H
#define UNIT_DNS_MODEL_H

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/prng.h"
#include "dns/zone/base.h"
#include "dns/zone/layout.h"
#include "dns/mirror/mirror.h"
#include "dns/mirror/replace.h"
#include "dns/zone/serial.h"
#include "kv_error.h"
#include "unit/seeds.h"

#define SERVERS     3u
#define RECORDS_MAX 4096u
#define LAB         bytes_of("\3lab", 5)
#define OK(call)    assert_int_equal(call, KV_OK)

struct vector {
    void **items;
    size_t count;
};

static void push(struct vector *v, void *item)
{
    if ((v->count & (v->count - 1)) == 0) {
        void **grown = realloc(v->items, (v->count ? 2 * v->count : 1) * sizeof *v->items);
        assert_non_null(grown);
        v->items = grown;
    }
    v->items[v->count++] = item;
}

static void *take(struct vector *v, size_t at)
{
    void *item = v->items[at];
    v->items[at] = v->items[--v->count];
    return item;
}

/* ---- the cluster ---- */

struct row {
    uint64_t version;
    uint64_t
        visible_ms; /* Until then the row is in a hint: a watch may report it, and a strict read does not find it. */
    uint64_t expires_ms; /* 0 if the row has no TTL. */
    bool deleted;
    uint64_t expired_version; /* If the row stands for an expiry: the version of the value. */
    struct buf value;
};

struct key {
    struct buf name;
    struct vector rows;
    uint64_t reported[SERVERS]; /* the version that each watch has reported */
    bool queued[SERVERS];
};

struct call {
    struct dns_request *request;
    uint64_t version; /* A client chooses the version when it makes the request, however late that arrives. */
    uint64_t due_ms;
    bool executed;
    struct dns_outcome outcome;
    struct buf value;
};

enum sight { NEVER_SEEN, SEEN, SEEN_REMOVED };

struct server {
    struct dns_zones zones;
    struct dns_mirror *mirror;
    struct vector news, calls;
    uint64_t away_until_ms;
    uint64_t listed_ms; /* The server has had every row that was out of its hint by then. */
    bool needs_ready;
    bool has_serial;
    uint32_t serial;
    uint64_t content;
    enum sight sight[RECORDS_MAX];
};

enum fate { UNWRITTEN, ADDED, REMOVED, LEASED };

static struct world {
    struct prng random;
    struct map keys;
    struct server servers[SERVERS];
    uint32_t server_count;
    uint64_t now_ms, clock;
    bool stormy; /* Otherwise nothing is late and nothing fails. */
    bool lacks_majority;
    bool checks_content;
    enum fate fates[RECORDS_MAX];
    uint64_t settled_ms[RECORDS_MAX]; /* From then on, no part that names the record is in a hint. */
    uint32_t record_count;
    uint32_t named[8], named_count; /* the records that the current draft names */
    struct vector leases;           /* of struct key */
    uint32_t events[DNS_MIRROR_NO_MEMORY + 1];
} world;

static uint64_t draw(uint64_t below)
{
    return prng_below(&world.random, below);
}

static bool mishap(uint64_t one_in)
{
    return world.stormy && draw(one_in) == 0;
}

/* As in the cluster, a version holds the time above a counter of 16 bits. */
static uint64_t next_version(void)
{
    world.clock = world.clock < world.now_ms << 16 ? world.now_ms << 16 : world.clock + 1;
    return world.clock;
}

static void queue_news(struct key *k, uint32_t server)
{
    if (!k->queued[server])
        push(&world.servers[server].news, k);
    k->queued[server] = true;
}

static struct key *write_row(struct bytes name, const struct bytes *value, uint64_t version,
                             uint64_t delay_ms)
{
    struct key *k = map_get(&world.keys, hash64(name));
    if (!k) {
        k = calloc(1, sizeof *k);
        OK(buf_set(&k->name, name));
        OK(map_set(&world.keys, hash64(name), k));
    }
    struct row *row = calloc(1, sizeof *row);
    *row = (struct row){.version = version, .visible_ms = world.now_ms + delay_ms, .deleted = !value};
    if (value)
        OK(buf_set(&row->value, *value));
    push(&k->rows, row);
    for (uint32_t i = 0; i < world.server_count; i++)
        queue_news(k, i);
    return k;
}

static struct key *put(struct bytes name, struct bytes value, uint64_t version)
{
    return write_row(name, &value, version, mishap(8) ? draw(200000) : 0);
}

static struct row *last_row(const struct key *k)
{
    return k->rows.items[k->rows.count - 1];
}

static const struct row *newest_row(const struct key *k, bool also_hinted)
{
    const struct row *newest = NULL;
    for (size_t i = 0; k && i < k->rows.count; i++) {
        const struct row *row = k->rows.items[i];
        if ((also_hinted || row->visible_ms <= world.now_ms) && (!newest || row->version > newest->version))
            newest = row;
    }
    return newest;
}

static const struct row *live_row(const struct key *k)
{
    const struct row *row = newest_row(k, false);
    return row && !row->deleted ? row : NULL;
}

static void key_free(uint64_t id, void *key, void *arg)
{
    struct key *k = key;
    (void)arg;
    while (k->rows.count > 0) {
        struct row *row = take(&k->rows, 0);
        buf_deinit(&row->value);
        free(row);
    }
    map_remove(&world.keys, id);
    free(k->rows.items);
    buf_deinit(&k->name);
    free(k);
}

/* A round of compaction makes many deletes, so most rounds would fail if deletes were as unlucky as other requests. */
static uint64_t odds_of(const struct call *c)
{
    return c->request->kind == DNS_REQUEST_DELETE ? 1000 : c->request->kind == DNS_REQUEST_READ ? 100 : 15;
}

static void execute(struct call *c)
{
    const struct dns_request *r = c->request;
    struct bytes name = buf_bytes(&r->key), value = buf_bytes(&r->value);
    const struct row *row = live_row(map_get(&world.keys, hash64(name)));
    c->executed = true;
    if (mishap(odds_of(c)) || (world.lacks_majority && r->kind != DNS_REQUEST_PUT)) {
        c->outcome.status = KV_E_UNAVAILABLE;
        return;
    }
    if (r->kind == DNS_REQUEST_PUT) {
        last_row(put(name, value, c->version))->expires_ms = r->ttl_ms ? world.now_ms + r->ttl_ms : 0;
    } else if (r->kind == DNS_REQUEST_DELETE) {
        write_row(name, NULL, c->version, 0);
    } else if (r->kind == DNS_REQUEST_SWAP && r->expected.hlc == (row ? row->version : 0)) {
        c->outcome.version.hlc = next_version();
        last_row(write_row(name, &value, world.clock, 0))->expires_ms =
            r->ttl_ms ? world.now_ms + r->ttl_ms : 0;
    } else {
        c->outcome.status = r->kind == DNS_REQUEST_SWAP ? KV_E_CONDITION : row ? KV_OK : KV_E_NOT_FOUND;
        if (row)
            OK(buf_set(&c->value, buf_bytes(&row->value)));
        c->outcome.value = buf_bytes(&c->value);
        c->outcome.version.hlc = row ? row->version : 0;
    }
    if (mishap(odds_of(c)))
        c->outcome = (struct dns_outcome){.status = KV_E_TIMEOUT};
}

/* ---- servers ---- */

static struct dns_zone *zone_of(struct server *s)
{
    return dns_zones_get(&s->zones, LAB);
}

static struct bytes owner_of(uint32_t id, uint8_t out[DNS_NAME_MAX])
{
    return bytes_of(out, (size_t)snprintf((char *)out, DNS_NAME_MAX, "\4%04x\3lab", id) + 1);
}

static const struct dns_node *find(const struct dns_zone *z, uint32_t id)
{
    uint8_t owner[DNS_NAME_MAX];
    return dns_zone_find(z, owner_of(id, owner));
}

/* Checks what a client can observe at one server. */
static void observe(struct server *s)
{
    const struct dns_zone *z = zone_of(s);
    uint64_t content = 0;
    if (!z || !s->zones.complete)
        return;
    for (uint32_t id = 0; world.checks_content && id < world.record_count; id++) {
        bool served = find(z, id) != NULL;
        content += served ? hash64_mix(id + 1) : 0;
        if (served && s->sight[id] == SEEN_REMOVED)
            fail_msg("removed record %u has returned", id);
        if (served)
            s->sight[id] = SEEN;
        else if (s->sight[id] == SEEN)
            s->sight[id] = world.fates[id] == REMOVED && world.settled_ms[id] <= s->listed_ms ? SEEN_REMOVED
                                                                                              : NEVER_SEEN;
    }
    uint32_t serial = dns_zone_serial(z);
    if (s->has_serial && (serial != s->serial || content != s->content))
        assert_true(dns_serial_greater(serial, s->serial));
    s->has_serial = true;
    s->serial = serial;
    s->content = content;
}

static int submit(struct dns_request *request, void *server)
{
    struct call *c = calloc(1, sizeof *c);
    *c = (struct call){.request = request, .version = next_version()};
    c->due_ms = world.now_ms + (mishap(odds_of(c)) ? draw(100000) : 0);
    push(&((struct server *)server)->calls, c);
    return KV_OK;
}

static void on_changed(struct dns_zone *zone, void *server)
{
    (void)zone;
    observe(server);
}

static void on_report(enum dns_mirror_event event, const struct dns_zone *zone, struct bytes text,
                      void *server)
{
    (void)zone;
    (void)server;
    if (event == DNS_MIRROR_NOT_A_PART || event == DNS_MIRROR_NO_MEMORY)
        fail_msg("event %d: %.*s", (int)event, (int)text.len, (const char *)text.data);
    world.events[event]++;
}

static void relist_key(uint64_t id, void *key, void *server)
{
    uint32_t index = (uint32_t)((struct server *)server - world.servers);
    (void)id;
    ((struct key *)key)->reported[index] = 0;
    queue_news(key, index);
}

static void start(struct server *s)
{
    struct dns_mirror_io io = {.submit = submit, .changed = on_changed, .report = on_report, .arg = s};
    s->mirror = dns_mirror_create(&s->zones, &io, prng_u64(&world.random), world.now_ms);
    s->needs_ready = true;
    map_each(&world.keys, relist_key, s);
}

static void stop(struct server *s)
{
    while (s->calls.count > 0) {
        struct call *c = take(&s->calls, 0);
        dns_mirror_discard(c->request);
        buf_deinit(&c->value);
        free(c);
    }
    dns_mirror_destroy(s->mirror);
    dns_zones_deinit(&s->zones);
    *s = (struct server){.news = s->news, .calls = s->calls};
}

static uint64_t ttl_of(const struct row *row)
{
    return row->expires_ms > world.now_ms ? row->expires_ms - world.now_ms : row->expires_ms > 0;
}

/* Reports a version that is newer than the last one, but not always the newest. */
static void report_news(struct server *s)
{
    uint32_t index = (uint32_t)(s - world.servers);
    struct key *k = take(&s->news, draw(s->news.count));
    const struct row *newest = newest_row(k, true),
                     *row = mishap(4) ? k->rows.items[draw(k->rows.count)] : newest;
    k->queued[index] = false;
    if (row != newest)
        queue_news(k, index);
    if (row->version <= k->reported[index])
        return;
    if (row->visible_ms > world.now_ms && draw(20) > 0) {
        queue_news(k, index);
        return;
    }
    k->reported[index] = row->version;
    if (row->expired_version)
        dns_mirror_expired(s->mirror, buf_bytes(&k->name), (struct dns_version){row->expired_version, 0});
    else if (row->deleted)
        dns_mirror_gone(s->mirror, buf_bytes(&k->name), (struct dns_version){row->version, 0});
    else
        dns_mirror_put(s->mirror, buf_bytes(&k->name), buf_bytes(&row->value),
                       (struct dns_version){row->version, 0}, ttl_of(row));
}

static void advance_call(struct server *s)
{
    size_t at = draw(s->calls.count);
    struct call *c = s->calls.items[at];
    if (c->due_ms > world.now_ms)
        return;
    if (!c->executed) {
        execute(c);
        c->due_ms = world.now_ms + (mishap(odds_of(c)) ? draw(100000) : 0);
        return;
    }
    take(&s->calls, at);
    dns_mirror_complete(c->request, &c->outcome);
    buf_deinit(&c->value);
    free(c);
}

/* A listing is complete except for the rows that are still in hints. */
static bool has_caught_up(const struct server *s)
{
    for (size_t i = 0; i < s->news.count; i++) {
        const struct key *k = s->news.items[i];
        const struct row *row = newest_row(k, false);
        if (row && row->version > k->reported[s - world.servers])
            return false;
    }
    return true;
}

static void run_server(struct server *s)
{
    if (s->away_until_ms > world.now_ms)
        return;
    dns_mirror_set_time(s->mirror, world.now_ms);
    for (uint64_t budget = world.stormy ? draw(400) : UINT64_MAX; budget > 0; budget--) {
        if (world.checks_content && has_caught_up(s)) {
            s->listed_ms = world.now_ms;
            if (s->needs_ready)
                dns_mirror_ready(s->mirror);
            s->needs_ready = false;
        }
        if (s->news.count + s->calls.count == 0)
            break;
        if (draw(s->news.count + s->calls.count) < s->news.count)
            report_news(s);
        else
            advance_call(s);
    }
    dns_mirror_tick(s->mirror, world.now_ms);
    observe(s);
}

static void expire_if_due(uint64_t id, void *key, void *arg)
{
    const struct key *k = key;
    const struct row *row = newest_row(k, true);
    (void)id;
    (void)arg;
    if (row->expires_ms && row->expires_ms <= world.now_ms)
        last_row(write_row(buf_bytes(&k->name), NULL, next_version(), 0))->expired_version = row->version;
}

static void pass(uint32_t seconds)
{
    for (; seconds > 0; seconds--) {
        world.now_ms += 1000;
        if (world.checks_content)
            map_each(&world.keys, expire_if_due, NULL);
        for (uint32_t i = 0; i < world.server_count; i++)
            run_server(&world.servers[i]);
    }
}

#endif
