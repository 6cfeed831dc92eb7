#include "gate/redis/tracking/expiry_scan.h"

#include "gate/redis/tracking/redis_track.h"
#include "gate/watch/watch_budget.h"

#define OTHER_DATABASES "@db" /* See model/collection/database.h. */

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

/* Returns false if there is no room. Half of the room is left to the keys that clients read and write. */
static bool note_page(struct redis *redis, const struct kv_scan_page *page)
{
    struct deadlines *deadlines = &redis->track.deadlines;
    for (const struct kv_scan_entry *e = page->entries; e < page->entries + page->count; e++) {
        struct bytes key = bytes_of(e->key, e->key_len);
        /* A time that is known already may come from a write that is newer than the page. */
        if (e->ttl_ms == 0 || !track_is_broadcast(redis, key) || deadlines_contain(deadlines, key))
            continue;
        if (deadlines->bytes > track_deadlines_max_bytes(redis->gate) / 2 ||
            deadlines_add(deadlines, key, gate_now_ms(redis->gate) + e->ttl_ms) != KV_OK)
            return false;
    }
    return true;
}

static void log_full(struct redis *redis)
{
    struct log_limit *limit = &redis->track.scan.full_log;
    if (log_allowed(uv_hrtime() / 1000, &limit->last_us, &limit->suppressed))
        log_line(&redis->gate->log, LOG_WARN,
                 "event=tracking_incomplete text=\"too many keys under the BCAST prefixes have a TTL, so the "
                 "expiry "
                 "of some is reported only after a write or a read through this gateway; raise --memory\"");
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

/* A page counts even if replicas were down, because the return of a node resets the scan. */
static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct redis *redis = arg;
    struct expiry_scan *scan = &redis->track.scan;
    if (page->status != KV_OK || list_empty(&redis->track.conns)) {
        end_scan(redis, PREFIX_NEW);
    } else if (page->count && !note_page(redis, page)) {
        log_full(redis);
        end_scan(redis, PREFIX_SCANNED);
    } else if (!page->done) {
        ask(redis, page->next);
    } else if (scan->state == EXPIRY_SCAN_DATABASE_0 && scan->prefix_len > 0) {
        scan->state = EXPIRY_SCAN_OTHER_DATABASES;
        ask(redis, (struct kv_cursor){0});
    } else {
        end_scan(redis, PREFIX_SCANNED);
    }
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

void expiry_scan_tick(struct redis *redis)
{
    struct expiry_scan *scan = &redis->track.scan;
    if (!scan->wanted || scan->state != EXPIRY_SCAN_IDLE || redis->stopping ||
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

void expiry_scan_request(struct redis *redis)
{
    redis->track.scan.wanted = true;
    expiry_scan_tick(redis);
}

void expiry_scan_reset(struct redis *redis)
{
    deadlines_clear(&redis->track.deadlines);
    move_prefixes(redis, PREFIX_SCANNING, PREFIX_NEW);
    move_prefixes(redis, PREFIX_SCANNED, PREFIX_NEW);
    expiry_scan_request(redis);
}
