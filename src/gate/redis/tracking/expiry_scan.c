#include "gate/redis/tracking/expiry_scan.h"

#include <stdlib.h>

#include "base/number.h"
#include "gate/redis/tracking/next_expiry.h"
#include "gate/redis/tracking/redis_track.h"
#include "gate/watch/watch_budget.h"
#include "model/collection/expiry.h"

#define OTHER_DATABASES "@db" /* See model/collection/database.h. */

#define INSPECTIONS_MAX        32u
#define INSPECTION_LAG_MAX_MS  1000u
#define BACKLOG_MAX_BYTES      (16u << 10) /* Of uninspected keys, when the scan asks for its next page. */
#define PAUSE_MS               60000u
#define TIMED_HASH_LEAST_BYTES (COLLECTION_HEADER_BYTES + 2 * EXPIRY_BYTES)

struct inspection {
    struct redis *redis;
    uint64_t since_ms;
    size_t key_len;
    uint8_t key[];
};

static struct redis_conn *conn_of(struct list *link)
{
    return container_of(link, struct redis_conn, track.link);
}

/* Moves the prefixes of all clients from one state to another. */
static void move_prefixes(struct redis *redis, enum prefix_state from, enum prefix_state to)
{
    list_each (it, &redis->track.conns) {
        struct redis_conn *conn = conn_of(it);
        if (conn->track.all && broadcast_move(conn->track.broadcast, from, to) && to == PREFIX_SCANNED)
            track_invalidate_all(conn);
    }
}

static void end_scan(struct redis *redis, enum prefix_state result)
{
    redis->track.scan.state = EXPIRY_SCAN_IDLE;
    redis->track.scan.wanted |= result == PREFIX_NEW;
    move_prefixes(redis, PREFIX_SCANNING, result);
}

static void forget_prefixes(struct redis *redis)
{
    deadlines_clear(&redis->track.scan.uninspected);
    move_prefixes(redis, PREFIX_SCANNING, PREFIX_NEW);
    move_prefixes(redis, PREFIX_SCANNED, PREFIX_NEW);
    redis->track.scan.wanted = true;
}

static bool is_paused(const struct redis *redis)
{
    return uv_now(redis->gate->loop) < redis->track.scan.resume_ms;
}

void expiry_scan_overflow(struct redis *redis)
{
    if (is_paused(redis))
        return;
    redis->track.scan.resume_ms = uv_now(redis->gate->loop) + PAUSE_MS;
    forget_prefixes(redis);
    log_line(&redis->gate->log, LOG_WARN,
             "event=tracking_incomplete text=\"too many keys under the BCAST prefixes have a TTL, so their "
             "clients lose their whole cache every second; raise --memory, or track longer prefixes\"");
}

/* Half of the room is left to the keys that clients read and write. */
static void note(struct redis *redis, struct deadlines *table, struct bytes key, uint64_t at_ms, bool recurs)
{
    bool has_room =
        table->bytes <= track_deadlines_max_bytes(redis->gate) / 2 || deadlines_contain(table, key);
    if (!has_room || deadlines_add(table, key, at_ms, recurs) != KV_OK)
        expiry_scan_overflow(redis);
}

/* ---- inspections ---- */

static void continue_inspections(struct redis *redis);

/* A key that is gone or unreadable may have expired meanwhile, so it is due at once. */
static void take_inspection(struct redis *redis, struct bytes key, uint64_t since_ms,
                            const struct kv_result *r)
{
    struct bytes value = bytes_of(r->value, r->value_len);
    uint64_t left_ms = 0;
    if (r->status == KV_OK) {
        if (!key_expiry_has_fields(value))
            return;
        uint64_t row_ms =
            r->ttl_ms ? r->ttl_ms + (max_u64(gate_now_ms(redis->gate), since_ms) - since_ms) : 0;
        left_ms = next_expiry_find(redis, value, row_ms, since_ms);
        if (left_ms == 0)
            return;
    }
    note(redis, &redis->track.deadlines, key, since_ms + left_ms, r->status != KV_E_NOT_FOUND);
}

static void on_inspected(const struct kv_result *r, void *arg)
{
    struct inspection *i = arg;
    struct redis *redis = i->redis;
    redis->track.scan.inspections--;
    take_inspection(redis, bytes_of(i->key, i->key_len), i->since_ms, r);
    free(i);
    continue_inspections(redis);
}

static bool begin_inspection(struct redis *redis, struct bytes key, uint64_t since_ms)
{
    struct inspection *i = malloc(sizeof *i + key.len);
    if (!i)
        return false;
    *i = (struct inspection){redis, since_ms, key.len};
    memcpy(i->key, key.data, key.len);
    if (gate_get(redis->gate, bytes_of(i->key, i->key_len), NULL, NULL, on_inspected, i) != KV_OK) {
        free(i);
        return false;
    }
    redis->track.scan.inspections++;
    return true;
}

static void ask(struct redis *redis, struct kv_cursor after);

static void continue_inspections(struct redis *redis)
{
    struct expiry_scan *scan = &redis->track.scan;
    struct bytes key;
    if (redis->stopping || !redis->gate->kv)
        return;
    while (scan->inspections < INSPECTIONS_MAX && deadlines_due(&scan->uninspected, UINT64_MAX, &key) &&
           begin_inspection(redis, key, heap_deadline(&scan->uninspected.by_time)))
        deadlines_remove(&scan->uninspected, key);
    if (scan->has_next_page && scan->uninspected.bytes <= BACKLOG_MAX_BYTES) {
        scan->has_next_page = false;
        ask(redis, scan->next_page);
    }
}

void expiry_scan_inspect(struct redis *redis, struct bytes key)
{
    if (!is_paused(redis))
        note(redis, &redis->track.scan.uninspected, key, gate_now_ms(redis->gate), false);
}

/* ---- the scan ---- */

static void note_page(struct redis *redis, const struct kv_scan_page *page)
{
    struct deadlines *deadlines = &redis->track.deadlines;
    for (uint32_t i = 0; i < page->count && !is_paused(redis); i++) {
        const struct kv_scan_entry *e = &page->entries[i];
        struct bytes key = bytes_of(e->key, e->key_len);
        if (!track_is_broadcast(redis, key))
            continue;
        /* A time that is known already may come from a write that is newer than the page. */
        if (e->ttl_ms && !deadlines_contain(deadlines, key))
            note(redis, deadlines, key, gate_now_ms(redis->gate) + e->ttl_ms, false);
        if (e->kind <= KV_KIND_PLAIN && e->value_len >= TIMED_HASH_LEAST_BYTES) {
            reads_note_size(redis->gate, key, e->value_len);
            expiry_scan_inspect(redis, key);
        }
    }
}

static void on_page(const struct kv_scan_page *page, void *arg);

static void ask(struct redis *redis, struct kv_cursor after)
{
    struct expiry_scan *scan = &redis->track.scan;
    struct bytes permitted = watch_permitted_prefix(redis->gate);
    struct bytes prefix = scan->state == EXPIRY_SCAN_DATABASE_0 ? bytes_of(scan->prefix, scan->prefix_len)
                                                                : bytes_str(OTHER_DATABASES);
    if (!bytes_starts_with(prefix, permitted))
        prefix = permitted;
    if (kv_scan(redis->gate->kv, prefix.data, prefix.len, after, 0, NULL, on_page, redis) != KV_OK)
        end_scan(redis, PREFIX_NEW);
}

static void keep_cursor(struct expiry_scan *scan, struct kv_cursor next)
{
    bytes_put(scan->next_page_key, bytes_of(next.key, next.key_len));
    scan->next_page = (struct kv_cursor){next.token, scan->next_page_key, next.key_len};
    scan->has_next_page = true;
}

/* A page counts even if replicas were down, because the return of a node resets the scan. */
static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct redis *redis = arg;
    struct expiry_scan *scan = &redis->track.scan;
    if (page->status == KV_OK)
        note_page(redis, page);
    if (page->status != KV_OK || list_empty(&redis->track.conns) || is_paused(redis) ||
        page->next.key_len > sizeof scan->next_page_key) {
        end_scan(redis, PREFIX_NEW);
    } else if (!page->done) {
        keep_cursor(scan, page->next);
    } else if (scan->state == EXPIRY_SCAN_DATABASE_0 && scan->prefix_len > 0) {
        scan->state = EXPIRY_SCAN_OTHER_DATABASES;
        keep_cursor(scan, (struct kv_cursor){0});
    } else {
        end_scan(redis, PREFIX_SCANNED);
    }
    continue_inspections(redis);
}

/* The scan covers the longest common prefix of all new prefixes. */
static void include(struct expiry_scan *scan, struct broadcast_prefix *p)
{
    size_t len = p->entry.prefix.len, common = 0;
    if (p->state != PREFIX_NEW)
        return;
    p->state = PREFIX_SCANNING;
    if (scan->state == EXPIRY_SCAN_IDLE) {
        scan->state = EXPIRY_SCAN_DATABASE_0;
        scan->prefix_len = len;
        memcpy(scan->prefix, p->text, len);
    }
    while (common < len && common < scan->prefix_len && scan->prefix[common] == p->text[common])
        common++;
    scan->prefix_len = common;
}

static void begin_scan(struct redis *redis)
{
    struct expiry_scan *scan = &redis->track.scan;
    if (!scan->wanted || scan->state != EXPIRY_SCAN_IDLE || redis->stopping || is_paused(redis) ||
        watch_state_of(&redis->track.watch) != WATCH_READY)
        return;
    scan->wanted = false;
    list_each (it, &redis->track.conns)
        if (conn_of(it)->track.all)
            list_each (prefix, &conn_of(it)->track.broadcast->prefixes)
                include(scan, container_of(prefix, struct broadcast_prefix, link));
    if (scan->state != EXPIRY_SCAN_IDLE)
        ask(redis, (struct kv_cursor){0});
}

void expiry_scan_tick(struct redis *redis)
{
    struct tracks *all = &redis->track;
    struct bytes late;
    bool is_blind =
        watch_state_of(&all->watch) != WATCH_READY ||
        deadlines_due(&all->scan.uninspected, gate_now_ms(redis->gate) - INSPECTION_LAG_MAX_MS, &late);
    list_each (it, &all->conns) {
        struct redis_conn *conn = conn_of(it);
        if (conn->track.all && (is_blind || !broadcast_is_scanned(conn->track.broadcast)))
            track_invalidate_all(conn);
    }
    if (list_empty(&all->conns))
        deadlines_clear(&all->scan.uninspected);
    continue_inspections(redis);
    begin_scan(redis);
}

void expiry_scan_request(struct redis *redis)
{
    redis->track.scan.wanted = true;
    begin_scan(redis);
}

void expiry_scan_reset(struct redis *redis)
{
    deadlines_clear(&redis->track.deadlines);
    redis->track.scan.resume_ms = 0;
    forget_prefixes(redis);
    begin_scan(redis);
}
