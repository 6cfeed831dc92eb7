/* See watch_pool.h. A watch is in the list of its kind until it has ended. */
#include "gate/watch/watch_pool.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/hash.h"
#include "gate/watch/watch_budget.h"
#include "kv_gateway.h"

#define OVERSIZED_MAX 16U     /* Prefixes that are remembered as too large, */
#define OVERSIZED_MS  300000U /* and for how long, so that clients that reconnect do not list them again. */

struct oversized {
    uint64_t hash, until_ms;
};

struct watch_pool {
    struct gate *gate;
    struct list watches[WATCH_KINDS]; /* Oldest first. */
    uint32_t counts[WATCH_KINDS], last_feed_id, next_oversized;
    struct oversized oversized[OVERSIZED_MAX];
    uv_timer_t timer;
};

static struct shared_watch *watch_at(struct list *link)
{
    return container_of(link, struct shared_watch, link);
}

static struct watch_member *member_at(struct list *link)
{
    return container_of(link, struct watch_member, link);
}

/* The watch may have been freed when this function returns. */
static void announce(struct shared_watch *w, const struct kv_event *e)
{
    struct watch_member *m = NULL;
    list_each (it, &w->members) {
        m = member_at(it);
        m->calls->notify(m, e);
    }
    if (m && m->calls->settle)
        m->calls->settle(m, e);
}

static void stop_watch(struct shared_watch *w)
{
    kv_unfollow(w->pool->gate->kv, w->follower);
    w->follower = NULL;
    watch_charge(w->pool->gate, &w->counted, 0);
    feed_deinit(&w->feed);
    feed_init(&w->feed, 0);
}

static void end_watch(struct shared_watch *w)
{
    KV_ASSERT(w->state != WATCH_ENDED && w->pool->counts[w->kind] > 0);
    w->pool->counts[w->kind]--;
    list_remove(&w->link);
    stop_watch(w);
    w->state = WATCH_ENDED;
    if (list_empty(&w->members))
        free(w);
    else
        announce(w, &(struct kv_event){.kind = KV_EVENT_CUT_OFF, .value = "", .message = ""});
}

/* ---- limits ---- */

/* libmicrohttpd does not poll a suspended connection, so a stream outlives its client until the next write. The newest
 * member is the likeliest to be alive. */
static bool is_abandoned(const struct shared_watch *w)
{
    for (struct list *it = w->members.prev; it != &w->members; it = it->prev)
        if (!member_at(it)->calls->has_hung_up(member_at(it)))
            return false;
    return true;
}

/* Ends the oldest feed without clients, other than `spared`. Returns whether there was one. */
static bool evict_idle(struct watch_pool *pool, const struct shared_watch *spared)
{
    list_each (it, &pool->watches[WATCH_FEED]) {
        // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyser misses that list_remove relinks the head
        if (watch_at(it) != spared && is_abandoned(watch_at(it))) {
            end_watch(watch_at(it));
            return true;
        }
    }
    return false;
}

static void end_oversized(struct shared_watch *w)
{
    struct watch_pool *pool = w->pool;
    log_line(&pool->gate->log, LOG_WARN,
             "event=follow_ended text=\"a watch was closed because its keys exceed the gateway's --memory "
             "limit\"");
    pool->oversized[pool->next_oversized++ % OVERSIZED_MAX] = (struct oversized){
        hash64(bytes_of(w->prefix, w->prefix_len)), uv_now(pool->gate->loop) + OVERSIZED_MS};
    end_watch(w);
}

static bool is_oversized(const struct watch_pool *pool, struct bytes prefix)
{
    uint64_t hash = hash64(prefix);
    for (uint32_t i = 0; i < OVERSIZED_MAX; i++)
        if (pool->oversized[i].hash == hash && pool->oversized[i].until_ms > uv_now(pool->gate->loop))
            return true;
    return false;
}

/* Counts the watch's memory, and returns by how many bytes it has grown. */
static size_t measure(struct shared_watch *w)
{
    size_t before = w->counted;
    watch_charge(w->pool->gate, &w->counted, feed_memory(&w->feed) + kv_follow_memory(w->follower));
    return w->counted > before ? w->counted - before : 0;
}

static bool add_to_feed(struct shared_watch *w, const struct kv_event *e)
{
    if (feed_add(&w->feed, e, gate_now_ms(w->pool->gate)) != KV_OK)
        return false;
    if (measure(w) == 0)
        return true;
    while (watch_memory_exceeded(w->pool->gate))
        if (!evict_idle(w->pool, w))
            return false;
    return true;
}

/* Only a watch that is growing is ended, so that a new large watch cannot displace the established ones. */
static void on_timer(uv_timer_t *timer)
{
    struct watch_pool *pool = timer->data;
    struct shared_watch *culprit = NULL;
    size_t most_growth = 0;
    list_each_safe (it, &pool->watches[WATCH_FEED])
        if (list_empty(&watch_at(it)->members) &&
            uv_now(timer->loop) > watch_at(it)->idle_since_ms + FEED_DEAD_MS)
            end_watch(watch_at(it));
    list_each (it, &pool->watches[WATCH_CHANGES]) {
        size_t growth = measure(watch_at(it));
        if (growth > most_growth) {
            most_growth = growth;
            culprit = watch_at(it);
        }
    }
    if (culprit && watch_memory_exceeded(pool->gate))
        end_watch(culprit);
    if (pool->counts[WATCH_FEED] + pool->counts[WATCH_CHANGES] == 0)
        uv_timer_stop(timer);
}

/* ---- events ---- */

static void on_event(const struct kv_event *e, void *arg);

/* A new feed id makes the clients of an earlier listing start over when they reconnect. */
static int start_watch(struct shared_watch *w)
{
    static const uint32_t FLAGS[] = {[WATCH_FEED] = KV_REPORT_RESET,
                                     [WATCH_CHANGES] = KV_FROM_NOW,
                                     [WATCH_KEY] = KV_FROM_NOW | KV_ONE_KEY,
                                     [WATCH_REPLICAS] = KV_EVERY_COPY};
    KV_ASSERT(!w->follower && w->counted == 0);
    w->state = WATCH_STARTING;
    feed_init(&w->feed, w->kind == WATCH_FEED ? ++w->pool->last_feed_id : 0);
    /* Only feeds serve HTTP clients. The Redis side reads the pages that it needs itself. */
    uint32_t flags = FLAGS[w->kind] | (w->kind == WATCH_FEED ? 0 : (uint32_t)KV_PAGED);
    return kv_follow(w->pool->gate->kv, w->prefix, w->prefix_len, flags, on_event, w, &w->follower);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct shared_watch *w = arg;
    KV_ASSERT(w->state != WATCH_ENDED);
    if (e->kind == KV_EVENT_RESET) { /* The cluster has lost versions that clients know. */
        stop_watch(w);
        if (start_watch(w) == KV_OK)
            announce(w, &(struct kv_event){.kind = KV_EVENT_RESET, .value = "", .message = ""});
        else
            end_watch(w);
    } else if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF) {
        w->state = e->kind == KV_EVENT_READY ? WATCH_READY : WATCH_CUT_OFF;
        (void)snprintf(w->message, sizeof w->message, "%s", e->message);
        announce(w, e);
    } else if (w->kind == WATCH_FEED && !add_to_feed(w, e)) {
        end_oversized(w);
    } else {
        struct bytes key = bytes_of(e->key, e->key_len);
        for (struct prefix_entry *it = NULL; (it = prefix_index_match(&w->index, key, it));) {
            struct watch_member *m = container_of(it, struct watch_member, entry);
            m->calls->notify(m, e);
        }
    }
}

/* ---- members ---- */

/* The oldest feed is chosen, so a client that reconnects finds the feed that it had before. Notifications avoid a wider
 * watch while slots are plentiful, because its size might get it ended. */
static struct shared_watch *find_shared(struct watch_pool *pool, enum watch_kind kind, struct bytes wanted)
{
    struct shared_watch *narrowest = NULL;
    list_each (it, &pool->watches[kind]) {
        struct shared_watch *w = watch_at(it);
        if (!bytes_starts_with(wanted, bytes_of(w->prefix, w->prefix_len)))
            continue;
        if (kind != WATCH_CHANGES || w->prefix_len == wanted.len)
            return w;
        if (!narrowest || w->prefix_len > narrowest->prefix_len)
            narrowest = w;
    }
    return pool->counts[kind] >= WATCH_EXACT_MAX ? narrowest : NULL;
}

/* Shortens the prefix if slots are scarce. Returns false if it cannot be watched now. */
static bool find_slot(struct watch_pool *pool, enum watch_kind kind, struct bytes *prefix)
{
    struct bytes watched[WATCH_PREFIXES_MAX];
    uint32_t count = 0;
    while (kind == WATCH_FEED && pool->counts[kind] >= WATCH_EXACT_MAX && evict_idle(pool, NULL))
        continue;
    KV_ASSERT(pool->counts[kind] <= WATCH_PREFIXES_MAX);
    list_each (it, &pool->watches[kind])
        watched[count++] = bytes_of(watch_at(it)->prefix, watch_at(it)->prefix_len);
    *prefix = watch_choose_prefix(*prefix, watched, count, watch_permitted_prefix(pool->gate));
    return count < WATCH_PREFIXES_MAX && !(kind == WATCH_FEED && is_oversized(pool, *prefix));
}

static int add_watch(struct watch_pool *pool, enum watch_kind kind, struct bytes prefix,
                     struct shared_watch **out)
{
    if (!bytes_starts_with(prefix, watch_permitted_prefix(pool->gate)))
        return KV_E_NOT_PERMITTED;
    if (kind != WATCH_KEY && !find_slot(pool, kind, &prefix))
        return KV_E_OVERLOADED;
    struct shared_watch *w = malloc(sizeof *w + prefix.len);
    if (!w)
        return KV_E_NO_MEMORY;
    *w = (struct shared_watch){.kind = kind, .pool = pool, .prefix_len = prefix.len};
    if (prefix.len)
        memcpy(w->prefix, prefix.data, prefix.len);
    list_init(&w->members);
    int rc = start_watch(w);
    if (rc != KV_OK) {
        free(w);
        return rc;
    }
    list_push_back(&pool->watches[kind], &w->link);
    pool->counts[kind]++;
    if (!uv_is_active((uv_handle_t *)&pool->timer))
        (void)uv_timer_start(&pool->timer, on_timer, WATCH_MEASURE_MS, WATCH_MEASURE_MS);
    *out = w;
    return KV_OK;
}

static void release_if_unused(struct shared_watch *w)
{
    if (!list_empty(&w->members))
        return;
    if (w->state == WATCH_ENDED)
        free(w);
    else if (w->kind == WATCH_FEED)
        w->idle_since_ms = uv_now(w->pool->gate->loop);
    else
        end_watch(w);
}

int watch_join(struct watch_pool *pool, struct watch_member *m, enum watch_kind kind, struct bytes prefix,
               const struct watch_calls *calls)
{
    KV_ASSERT(!m->from && (kind != WATCH_FEED || calls->has_hung_up));
    if (prefix.len > KV_KEY_MAX_BYTES)
        return KV_E_TOO_LARGE;
    *m = (struct watch_member){.entry.prefix = prefix, .calls = calls};
    struct bytes wanted = kind == WATCH_REPLICAS ? watch_permitted_prefix(pool->gate) : prefix;
    struct shared_watch *w = kind == WATCH_KEY ? NULL : find_shared(pool, kind, wanted);
    int rc = w ? KV_OK : add_watch(pool, kind, wanted, &w);
    rc = rc ? rc : prefix_index_add(&w->index, &m->entry);
    if (rc == KV_OK) {
        m->from = w;
        list_push_back(&w->members, &m->link);
    } else if (w) {
        release_if_unused(w);
    }
    return rc;
}

void watch_leave(struct watch_member *m)
{
    struct shared_watch *w = m->from;
    if (!w)
        return;
    m->from = NULL;
    prefix_index_remove(&w->index, &m->entry);
    list_remove(&m->link);
    release_if_unused(w);
}

uint32_t watch_pool_count(const struct watch_pool *pool, enum watch_kind kind)
{
    return pool->counts[kind];
}

struct watch_pool *watch_pool_create(struct gate *g)
{
    struct watch_pool *pool = malloc(sizeof *pool);
    if (!pool)
        return NULL;
    *pool = (struct watch_pool){.gate = g};
    for (int kind = 0; kind < WATCH_KINDS; kind++)
        list_init(&pool->watches[kind]);
    uv_timer_init(g->loop, &pool->timer);
    pool->timer.data = pool;
    uv_unref((uv_handle_t *)&pool->timer);
    return pool;
}

void watch_pool_destroy(struct watch_pool *pool)
{
    if (!pool)
        return;
    list_each_safe (it, &pool->watches[WATCH_FEED])
        end_watch(watch_at(it));
    free(pool);
}
