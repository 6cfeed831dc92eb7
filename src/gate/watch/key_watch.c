#include "gate/watch/key_watch.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "base/question_time.h"
#include "gate/watch/watch_budget.h"
#include "gate/watch/watch_pool.h"

#define READS_MAX      32u /* In flight at once. */
#define STEPS_PER_TURN 1024u
#define RETRY_MS       1000u

enum key_state { KEY_UNKNOWN, KEY_ABSENT, KEY_PRESENT };

struct key_watch {
    struct key_watches *all;
    kv_event_fn notify; /* NULL if the watch was stopped during a read, whose callback then frees it. */
    void *arg;
    struct watch_member dedicated; /* If it has joined, the fields up to `counted` are unused. */
    struct map_link same_hash;
    struct list link; /* In one of the lists of key_watches, or in none during a read. */
    struct heap_node expiry;
    uint64_t expires_ms; /* Of the version `stamp`; 0: never. */
    enum key_state state;
    struct kv_stamp stamp, stamp_at_read;
    uint64_t gaps_at_read;
    size_t counted;
    size_t len;
    uint8_t key[];
};

struct key_watches {
    struct gate *gate;
    uint32_t shared_count, reads;
    struct watch_member shared;
    uint64_t gaps; /* How often the shared watch has changed its state. */
    struct map by_key;
    struct list unread, failed, settled;
    struct heap expiries;
    uint64_t retry_ms; /* When the failed reads are repeated. */
    uv_timer_t timer;
};

static void on_timer(uv_timer_t *timer);

static struct bytes key_of(const struct key_watch *w)
{
    return bytes_of(w->key, w->len);
}

static bool can_advance(const struct key_watches *all)
{
    return !list_empty(&all->unread) && watch_state_of(&all->shared) != WATCH_STARTING &&
           all->reads < READS_MAX;
}

/* Translates the next expiry from the cluster's time into the loop's. */
static uint64_t next_expiry(struct key_watches *all, uint64_t loop_ms)
{
    uint64_t at_ms = heap_deadline(&all->expiries), now_ms = gate_now_ms(all->gate);
    if (at_ms == UINT64_MAX)
        return UINT64_MAX;
    return loop_ms + (at_ms > now_ms ? at_ms - now_ms : 0);
}

static void schedule(struct key_watches *all)
{
    uint64_t now = uv_now(all->gate->loop), due = can_advance(all) ? now : next_expiry(all, now);
    if (!list_empty(&all->failed) && all->retry_ms < due)
        due = all->retry_ms;
    if (due != UINT64_MAX)
        (void)uv_timer_start(&all->timer, on_timer, due > now ? due - now : 1, 0);
}

static void emit(const struct key_watch *w, enum kv_event_kind kind)
{
    const struct kv_event e = {
        .kind = kind, .key = w->key, .key_len = w->len, .value = "", .stamp = w->stamp, .message = ""};
    w->notify(&e, w->arg);
}

/* The key is read at that time, because only a read shows that it has not been renewed. */
static void expect_expiry(struct key_watch *w, uint64_t ttl_ms)
{
    w->expires_ms = gate_now_ms(w->all->gate) + ttl_ms;
    (void)heap_set(&w->all->expiries, &w->expiry, w->expires_ms); /* join_shared has reserved the room. */
}

/* The first state of a key is not reported, nor is the end of a key that was already absent. */
static void apply(struct key_watch *w, enum kv_event_kind kind, struct kv_stamp stamp, uint64_t ttl_ms)
{
    struct key_watches *all = w->all;
    bool put = kind == KV_EVENT_PUT, reports = w->state == KEY_PRESENT || (put && w->state == KEY_ABSENT);
    w->stamp = stamp;
    w->state = put ? KEY_PRESENT : KEY_ABSENT;
    heap_remove(&all->expiries, &w->expiry);
    w->expires_ms = 0;
    if (put && ttl_ms)
        expect_expiry(w, ttl_ms);
    if (reports)
        emit(w, kind);
}

static void read_again(struct key_watch *w)
{
    w->gaps_at_read = UINT64_MAX; /* A read that is in flight may have preceded the change. */
    if (!list_linked(&w->link))
        return;
    list_remove(&w->link);
    list_push_back(&w->all->unread, &w->link);
    schedule(w->all);
}

static void on_shared_event(struct watch_member *m, const struct kv_event *e)
{
    struct key_watches *all = container_of(m, struct key_watches, shared);
    struct bytes key = bytes_of(e->key, e->key_len);
    if (e->kind > KV_EVENT_EXPIRED) {
        all->gaps++;
        list_splice(&all->unread, &all->settled);
        list_splice(&all->unread, &all->failed);
        schedule(all);
        return;
    }
    for (struct map_link *it = map_get(&all->by_key, hash64(key)); it; it = it->next) {
        struct key_watch *w = container_of(it, struct key_watch, same_hash);
        if (!bytes_eq(key_of(w), key))
            continue;
        int order = gate_stamp_cmp(e->stamp, w->stamp);
        /* A merge can lower a version within its time. Only a read distinguishes that from a put that has lost. */
        if (order < 0 && e->stamp.hlc == w->stamp.hlc)
            read_again(w);
        if (order <= 0)
            continue;
        if (e->kind == KV_EVENT_EXPIRED &&
            w->state == KEY_PRESENT) { /* A late version, which may have been renewed. */
            read_again(w);
            continue;
        }
        apply(w, e->kind, e->stamp, e->ttl_ms);
        if (e->ttl_ms)
            schedule(all);
    }
}

static void fail_read(struct key_watch *w)
{
    struct key_watches *all = w->all;
    if (list_empty(&all->failed))
        all->retry_ms = uv_now(all->gate->loop) + RETRY_MS;
    list_push_back(&all->failed, &w->link);
    if (w->state == KEY_UNKNOWN) /* The caller now expects events, so the next put must be reported. */
        w->state = KEY_ABSENT;
    emit(w, KV_EVENT_CUT_OFF);
}

static bool had_expired(const struct key_watch *w, const struct kv_result *r)
{
    return w->state == KEY_PRESENT && w->expires_ms &&
           w->expires_ms <= question_time_ms(r->asked_mark, gate_now_ms(w->all->gate));
}

/* An older version counts only if no event overtook the read; then the cluster has lost the newer version. */
static void take_result(struct key_watch *w, const struct kv_result *r)
{
    bool overtaken = gate_stamp_cmp(w->stamp, w->stamp_at_read) != 0;
    int order = gate_stamp_cmp(r->stamp, w->stamp);
    if (r->status == KV_OK && (order > 0 || (order < 0 && !overtaken)))
        apply(w, KV_EVENT_PUT, r->stamp, r->ttl_ms);
    else if (r->status == KV_E_NOT_FOUND && !overtaken)
        apply(w, had_expired(w, r) ? KV_EVENT_EXPIRED : KV_EVENT_DELETED, w->stamp, 0);
    else if (r->status == KV_OK && order == 0 && r->ttl_ms)
        expect_expiry(w, r->ttl_ms);
}

static void advance(struct key_watches *all);

static void on_read(const struct kv_result *r, void *arg)
{
    struct key_watch *w = arg;
    struct key_watches *all = w->all;
    all->reads--;
    if (!w->notify) {
        free(w);
    } else if (w->gaps_at_read != all->gaps) {
        list_push_back(&all->unread, &w->link);
    } else if (r->status == KV_OK || (r->status == KV_E_NOT_FOUND && (r->proven || had_expired(w, r)))) {
        list_push_back(&all->settled, &w->link);
        take_result(w, r);
        emit(w, KV_EVENT_READY);
    } else {
        fail_read(w);
    }
    advance(all);
}

static void advance(struct key_watches *all)
{
    for (uint32_t steps = 0; steps < STEPS_PER_TURN && can_advance(all); steps++) {
        struct key_watch *w = container_of(list_pop_front(&all->unread), struct key_watch, link);
        w->stamp_at_read = w->stamp;
        w->gaps_at_read = all->gaps;
        if (watch_state_of(&all->shared) == WATCH_READY &&
            gate_get(all->gate, key_of(w), NULL, NULL, on_read, w) == KV_OK) {
            all->reads++;
        } else {
            fail_read(w);
        }
    }
    schedule(all);
}

static void on_timer(uv_timer_t *timer)
{
    struct key_watches *all = timer->data;
    uint64_t now = gate_now_ms(all->gate);
    for (uint32_t steps = 0; steps < STEPS_PER_TURN && heap_deadline(&all->expiries) <= now; steps++) {
        struct key_watch *w = container_of(heap_first(&all->expiries), struct key_watch, expiry);
        heap_remove(&all->expiries, &w->expiry);
        read_again(w);
    }
    if (all->retry_ms <= uv_now(timer->loop))
        list_splice(&all->unread, &all->failed);
    advance(all);
}

static int join_shared(struct key_watches *all, struct key_watch *w)
{
    static const struct watch_calls calls = {.notify = on_shared_event};
    int rc = heap_reserve(&all->expiries, all->shared_count + 1);
    rc = rc ? rc : map_push(&all->by_key, hash64(key_of(w)), &w->same_hash);
    if (rc != KV_OK)
        return rc;
    if (!all->shared.from)
        rc = watch_join(all->gate->watches, &all->shared, WATCH_REPLICAS, bytes_str(""), &calls);
    if (rc != KV_OK) {
        map_drop(&all->by_key, hash64(key_of(w)), &w->same_hash);
        return rc;
    }
    all->shared_count++;
    list_push_back(&all->unread, &w->link);
    schedule(all);
    return KV_OK;
}

static void forward(struct watch_member *m, const struct kv_event *e)
{
    const struct key_watch *w = container_of(m, struct key_watch, dedicated);
    w->notify(e, w->arg);
}

/* A state is forwarded by `settle`, because the caller may then start and stop watches. */
static void forward_change(struct watch_member *m, const struct kv_event *e)
{
    if (e->kind <= KV_EVENT_EXPIRED)
        forward(m, e);
}

int key_watch_start(struct key_watches *all, struct bytes key, kv_event_fn notify, void *arg,
                    struct key_watch **out)
{
    if (key.len > KV_KEY_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (!bytes_starts_with(key, watch_permitted_prefix(all->gate)))
        return KV_E_NOT_PERMITTED;
    struct key_watch *w = watch_memory_exceeded(all->gate) ? NULL : malloc(sizeof *w + key.len);
    if (!w)
        return KV_E_NO_MEMORY;
    *w = (struct key_watch){.all = all, .notify = notify, .arg = arg, .len = key.len};
    if (key.len)
        memcpy(w->key, key.data, key.len);
    static const struct watch_calls calls = {.notify = forward_change, .settle = forward};
    int rc = watch_pool_count(all->gate->watches, WATCH_KEY) < KEY_WATCHES_DEDICATED
                 ? watch_join(all->gate->watches, &w->dedicated, WATCH_KEY, key_of(w), &calls)
                 : join_shared(all, w);
    if (rc != KV_OK) {
        free(w);
        return rc;
    }
    watch_charge(all->gate, &w->counted, 2 * (sizeof *w + key.len)); /* The caller keeps about as much. */
    *out = w;
    return KV_OK;
}

void key_watch_stop(struct key_watch *w)
{
    if (!w)
        return;
    struct key_watches *all = w->all;
    watch_charge(all->gate, &w->counted, 0);
    if (w->dedicated.from) {
        watch_leave(&w->dedicated);
        free(w);
        return;
    }
    map_drop(&all->by_key, hash64(key_of(w)), &w->same_hash);
    heap_remove(&all->expiries, &w->expiry);
    if (--all->shared_count == 0)
        watch_leave(&all->shared);
    w->notify = NULL;
    if (list_linked(&w->link)) {
        list_remove(&w->link);
        free(w);
    }
}

struct key_watches *key_watches_create(struct gate *g)
{
    struct key_watches *all = calloc(1, sizeof *all);
    if (!all)
        return NULL;
    all->gate = g;
    list_init(&all->unread);
    list_init(&all->failed);
    list_init(&all->settled);
    heap_init(&all->expiries);
    uv_timer_init(g->loop, &all->timer);
    uv_unref((uv_handle_t *)&all->timer);
    all->timer.data = all;
    return all;
}

void key_watches_destroy(struct key_watches *all)
{
    if (all)
        heap_deinit(&all->expiries);
    free(all);
}
