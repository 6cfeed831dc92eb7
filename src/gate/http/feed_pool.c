#include "gate/http/feed_pool.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "gate/watch/watch_budget.h"

#define OVERSIZED_MAX 16u     /* Prefixes that are remembered as too large, */
#define OVERSIZED_MS  300000u /* and for how long, so that clients that reconnect do not list them again. */

struct oversized {
    uint64_t hash, until_ms;
};

struct feed_pool {
    struct gate *gate;
    const struct feed_pool_calls *calls;
    struct shared_feed *feeds[WATCH_PREFIXES_MAX]; /* Those that have a watch, oldest first. */
    uint32_t count, last_id, next_oversized;
    struct oversized oversized[OVERSIZED_MAX];
    uv_timer_t timer;
};

static void notify_all(struct shared_feed *f, enum feed_news news)
{
    list_each (it, &f->members)
        f->pool->calls->notify(container_of(it, struct feed_member, link), news);
}

static void stop_watch(struct shared_feed *f)
{
    kv_unfollow(f->pool->gate->kv, f->follower);
    f->follower = NULL;
    watch_charge(f->pool->gate, &f->counted, 0);
    feed_deinit(&f->feed);
    feed_init(&f->feed, ++f->pool->last_id);
}

static void free_if_unused(struct shared_feed *f)
{
    if (f->state != FEED_ENDED || !list_empty(&f->members))
        return;
    buf_deinit(&f->prefix);
    free(f);
}

static void end_feed(struct shared_feed *f)
{
    struct feed_pool *pool = f->pool;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < pool->count; i++)
        if (pool->feeds[i] != f)
            pool->feeds[kept++] = pool->feeds[i];
    pool->count = kept;
    stop_watch(f);
    f->state = FEED_ENDED;
    notify_all(f, FEED_NEWS_STATE);
    free_if_unused(f);
}

/* libmicrohttpd does not poll a suspended connection, so a stream outlives its client until the next write. */
static bool is_abandoned(const struct shared_feed *f)
{
    list_each (it, &f->members)
        if (!f->pool->calls->has_hung_up(container_of(it, struct feed_member, link)))
            return false;
    return true;
}

/* Ends the oldest feed without clients, other than `spared`. Returns whether there was one. */
static bool evict_idle(struct feed_pool *pool, const struct shared_feed *spared)
{
    for (uint32_t i = 0; i < pool->count; i++) {
        struct shared_feed *f = pool->feeds[i];
        if (f != spared && is_abandoned(f)) {
            end_feed(f);
            return true;
        }
    }
    return false;
}

static void end_oversized(struct shared_feed *f)
{
    struct feed_pool *pool = f->pool;
    log_line(&pool->gate->log, LOG_WARN,
             "event=follow_ended text=\"a watch was closed because its keys exceed the gateway's --memory "
             "limit\"");
    pool->oversized[pool->next_oversized++ % OVERSIZED_MAX] =
        (struct oversized){hash64(buf_bytes(&f->prefix)), uv_now(pool->gate->loop) + OVERSIZED_MS};
    end_feed(f);
}

static bool is_oversized(const struct feed_pool *pool, struct bytes prefix)
{
    uint64_t hash = hash64(prefix);
    for (uint32_t i = 0; i < OVERSIZED_MAX; i++)
        if (pool->oversized[i].hash == hash && pool->oversized[i].until_ms > uv_now(pool->gate->loop))
            return true;
    return false;
}

/* Counts the feed's memory, and returns whether the feed may keep it. */
static bool fits(struct shared_feed *f)
{
    struct gate *g = f->pool->gate;
    size_t before = f->counted;
    watch_charge(g, &f->counted, feed_memory(&f->feed) + kv_follow_memory(f->follower));
    while (f->counted > before && watch_memory_exceeded(g))
        if (!evict_idle(f->pool, f))
            return false;
    return true;
}

static void on_event(const struct kv_event *e, void *arg);

static int start_watch(struct shared_feed *f)
{
    f->state = FEED_LISTING;
    return kv_follow(f->pool->gate->kv, f->prefix.data, f->prefix.len, KV_REPORT_RESET, on_event, f,
                     &f->follower);
}

/* The cluster has lost versions that clients know. The new feed id also makes clients start over that reconnect later. */
static void start_over(struct shared_feed *f)
{
    stop_watch(f);
    if (start_watch(f) == KV_OK)
        notify_all(f, FEED_NEWS_RESTART);
    else
        end_feed(f);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct shared_feed *f = arg;
    if (e->kind == KV_EVENT_RESET) {
        start_over(f);
    } else if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF) {
        f->state = e->kind == KV_EVENT_READY ? FEED_READY : FEED_CUT_OFF;
        (void)snprintf(f->message, sizeof f->message, "%s", e->message);
        notify_all(f, FEED_NEWS_STATE);
    } else if (feed_add(&f->feed, e, uv_now(f->pool->gate->loop)) != KV_OK || !fits(f)) {
        end_oversized(f);
    } else {
        struct bytes key = bytes_of(e->key, e->key_len);
        for (struct prefix_entry *it = NULL; (it = prefix_index_match(&f->index, key, it));)
            f->pool->calls->notify(container_of(it, struct feed_member, entry), FEED_NEWS_CHANGE);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct feed_pool *pool = timer->data;
    for (uint32_t i = pool->count; i-- > 0;) {
        struct shared_feed *f = pool->feeds[i];
        if (list_empty(&f->members) && uv_now(timer->loop) > f->idle_since_ms + FEED_DEAD_MS)
            end_feed(f);
    }
}

static int start_feed(struct feed_pool *pool, struct bytes prefix, struct shared_feed **out)
{
    struct shared_feed *f = calloc(1, sizeof *f);
    if (!f)
        return KV_E_NO_MEMORY;
    f->pool = pool;
    f->idle_since_ms = uv_now(pool->gate->loop);
    feed_init(&f->feed, ++pool->last_id);
    list_init(&f->members);
    pool->feeds[pool->count++] = f;
    int rc = buf_set(&f->prefix, prefix);
    rc = rc ? rc : start_watch(f);
    if (rc == KV_OK)
        *out = f;
    else
        end_feed(f);
    return rc;
}

/* The oldest feed that covers the prefix is chosen, so a client that reconnects finds the feed that it had before. */
static int find_feed(struct feed_pool *pool, struct bytes wanted, struct shared_feed **out)
{
    struct bytes watched[WATCH_PREFIXES_MAX], permitted = watch_permitted_prefix(pool->gate);
    for (uint32_t i = 0; i < pool->count; i++) {
        *out = pool->feeds[i];
        if (bytes_starts_with(wanted, buf_bytes(&(*out)->prefix)))
            return KV_OK;
    }
    if (!bytes_starts_with(wanted, permitted))
        return KV_E_NOT_PERMITTED;
    while (pool->count >= WATCH_EXACT_MAX && evict_idle(pool, NULL))
        continue;
    uint32_t count = pool->count;
    for (uint32_t i = 0; i < count; i++)
        watched[i] = buf_bytes(&pool->feeds[i]->prefix);
    struct bytes prefix = watch_choose_prefix(wanted, watched, count, permitted);
    return count == WATCH_PREFIXES_MAX || is_oversized(pool, prefix) ? KV_E_OVERLOADED
                                                                     : start_feed(pool, prefix, out);
}

int feed_pool_join(struct feed_pool *pool, struct feed_member *m)
{
    int rc =
        m->entry.prefix.len > KV_KEY_MAX_BYTES ? KV_E_TOO_LARGE : find_feed(pool, m->entry.prefix, &m->from);
    rc = rc ? rc : prefix_index_add(&m->from->index, &m->entry);
    if (rc == KV_OK)
        list_push_front(&m->from->members, &m->link); /* The newest is the likeliest to end is_abandoned. */
    return rc;
}

void feed_pool_leave(struct feed_member *m)
{
    struct shared_feed *f = m->from;
    prefix_index_remove(&f->index, &m->entry);
    list_remove(&m->link);
    f->idle_since_ms = uv_now(f->pool->gate->loop);
    free_if_unused(f);
}

struct feed_pool *feed_pool_create(struct gate *g, const struct feed_pool_calls *calls)
{
    struct feed_pool *pool = malloc(sizeof *pool);
    if (!pool)
        return NULL;
    *pool = (struct feed_pool){.gate = g, .calls = calls};
    uv_timer_init(g->loop, &pool->timer);
    pool->timer.data = pool;
    (void)uv_timer_start(&pool->timer, on_timer, FEED_DEAD_MS / 10, FEED_DEAD_MS / 10);
    uv_unref((uv_handle_t *)&pool->timer);
    return pool;
}

void feed_pool_destroy(struct feed_pool *pool)
{
    if (!pool)
        return;
    for (uint32_t i = pool->count; i-- > 0;)
        end_feed(pool->feeds[i]);
    free(pool);
}
