/* See lock_sweep.h. */
#include "server/node/conditional/lock_sweep.h"

#include <stdlib.h>

#include "base/number.h"
#include "model/paged.h"
#include "server/node/internal.h"

#define NOT_IN_BATCH UINT32_MAX

struct stored_lock {
    struct map_link same_token;
    struct list link;
    struct heap_node timer;
    uint32_t batch_index;
    struct stamp stamp; /* The ballot of the row. */
    uint64_t acquired_hlc;
    uint64_t primary_token; /* 0 if only the header of the row was read. */
    bool guarded;           /* No put replaces the row. */
    bool unconfirmed;       /* The row was old when it arrived, so the store may well have a newer one. */
    size_t key_len;
    uint8_t key[];
};

static struct bytes key_of(const struct stored_lock *lock)
{
    return bytes_of(lock->key, lock->key_len);
}

static struct effect *add_effect(struct node *n, enum effect_type type)
{
    struct effect *e = outbox_add(n->out, type);
    e->op = id_make(ID_LOCK_SWEEP, 0);
    return e;
}

/* ---- The table of locks ---- */

static struct stored_lock *find(const struct lock_sweep *sweep, struct bytes key)
{
    for (struct map_link *it = map_get(&sweep->by_token, key_token(key)); it; it = it->next) {
        struct stored_lock *lock = container_of(it, struct stored_lock, same_token);
        if (bytes_eq(key_of(lock), key))
            return lock;
    }
    return NULL;
}

static struct stored_lock *add(struct lock_sweep *sweep, struct bytes key)
{
    struct stored_lock *lock = calloc(1, sizeof *lock + key.len);
    if (!lock || heap_reserve(&sweep->timers, sweep->count + 1) != KV_OK ||
        map_push(&sweep->by_token, key_token(key), &lock->same_token) != KV_OK) {
        free(lock);
        return NULL;
    }
    lock->batch_index = NOT_IN_BATCH;
    lock->key_len = key.len;
    memcpy(lock->key, key.data, key.len);
    list_push_back(&sweep->all, &lock->link);
    sweep->count++;
    return lock;
}

static void leave_batch(struct lock_sweep *sweep, struct stored_lock *lock)
{
    if (lock->batch_index != NOT_IN_BATCH)
        sweep->batch[lock->batch_index] = NULL;
    lock->batch_index = NOT_IN_BATCH;
}

static void forget(struct lock_sweep *sweep, struct stored_lock *lock)
{
    leave_batch(sweep, lock);
    heap_remove(&sweep->timers, &lock->timer);
    map_drop(&sweep->by_token, key_token(key_of(lock)), &lock->same_token);
    list_remove(&lock->link);
    sweep->count--;
    free(lock);
}

/* A node that is not a replica of the key comes last. */
static uint32_t rank_among_replicas(const struct node *n, struct bytes key)
{
    uint32_t homes[REPLICAS_MAX], rank = 0;
    uint32_t count = n->ring ? ring_homes(n->ring, ring_partition(n->ring, key_token(key)), homes) : 0;
    while (rank < count && homes[rank] != n->self)
        rank++;
    return rank;
}

/* A fallback node misses the release once the replica is back, and may keep its outdated hint for a minute. */
static bool is_hint(const struct node *n, const struct stored_lock *lock)
{
    return !n->ring || rank_among_replicas(n, key_of(lock)) >= n->ring->homes;
}

static void schedule(struct node *n, struct stored_lock *lock, uint64_t after_us)
{
    uint64_t wait_us = after_us + rank_among_replicas(n, key_of(lock)) * LOCK_SWEEP_STAGGER_US;
    leave_batch(&n->lock_sweep, lock);
    int rc = heap_set(&n->lock_sweep.timers, &lock->timer, n->now.mono_us + wait_us);
    KV_ASSERT(rc == KV_OK); /* add() has reserved the room. */
}

static void search_later(struct node *n)
{
    struct lock_search *search = &n->lock_sweep.search;
    if (search->state == LOCK_SEARCH_IDLE) {
        search->state = LOCK_SEARCH_DUE;
        search->due_us = n->now.mono_us + LOCK_SWEEP_AFTER_US;
    } else if (search->state == LOCK_SEARCH_READING || search->after_token) {
        search->repeats = true;
    }
}

static void store_mark(struct node *n)
{
    n->lock_sweep.mark = LOCK_MARK_WRITING;
    struct effect *e = add_effect(n, EF_STORE_META);
    e->meta.name = META_LOCKS;
    e->meta.value = bytes_str("1");
}

void lock_sweep_note(struct node *n, struct bytes key, const struct row *row, struct bytes payload)
{
    struct lock_sweep *sweep = &n->lock_sweep;
    struct stored_lock *lock = sweep->count ? find(sweep, key) : NULL;
    struct stamp ballot = row_is_guarded(row) || (lock && lock->guarded)
                              ? row_ballot((struct row_view){*row, payload})
                              : row->stamp;
    if (lock && stamp_cmp(ballot, lock->stamp) <= 0)
        return;
    if (!row_is_locked(row)) {
        if (lock)
            forget(sweep, lock);
        return;
    }
    if (sweep->mark == LOCK_MARK_NONE)
        store_mark(n);
    lock = lock ? lock : add(sweep, key);
    if (!lock) {
        search_later(n);
        return;
    }
    /* The search reads only headers. The ballot is then the best estimate of the lock's age. */
    struct wrapped wrapped;
    bool decoded = payload.len && wrapped_decode(row, payload, &wrapped) == KV_OK;
    lock->stamp = ballot;
    lock->primary_token = decoded ? key_token(wrapped.lock.primary.len ? wrapped.lock.primary : key) : 0;
    lock->guarded = row_is_guarded(row);
    lock->acquired_hlc = decoded ? wrapped.lock.acquired_hlc : row->stamp.hlc;
    lock->unconfirmed = decoded && hlc_is_older(row->stamp.hlc, hlc_now(n), LOCK_SWEEP_AFTER_US / 1000);
    schedule(n, lock, max_u64(LOCK_SWEEP_AFTER_US, decoded ? lock_grace_us(&wrapped.lock, 0) : 0));
}

bool lock_sweep_has(const struct lock_sweep *sweep, uint64_t token)
{
    return map_get(&sweep->by_token, token) != NULL;
}

void lock_sweep_each(const struct lock_sweep *sweep,
                     void (*visit)(struct bytes key, const uint64_t *primary_token, void *arg), void *arg)
{
    list_each (it, &sweep->all) {
        const struct stored_lock *lock = container_of(it, struct stored_lock, link);
        visit(key_of(lock), lock->primary_token ? &lock->primary_token : NULL, arg);
    }
}

void lock_sweep_write_failed(struct node *n)
{
    if (n->lock_sweep.mark != LOCK_MARK_NONE)
        search_later(n);
}

struct lock_census lock_sweep_census(const struct node *n)
{
    struct lock_census census = {0};
    uint64_t now_hlc = hlc_now(n), oldest_hlc = now_hlc;
    list_each (it, &n->lock_sweep.all) {
        const struct stored_lock *lock = container_of(it, struct stored_lock, link);
        if (lock->unconfirmed || is_hint(n, lock) || key_is_private_primary(key_of(lock)))
            continue;
        census.count++;
        oldest_hlc = lock->acquired_hlc < oldest_hlc ? lock->acquired_hlc : oldest_hlc;
    }
    census.oldest_age_ms = hlc_to_ms(now_hlc - oldest_hlc);
    return census;
}

/* ---- Looking up the locks that are due ---- */

static void look_up(struct node *n)
{
    struct lock_sweep *sweep = &n->lock_sweep;
    if (n->now.mono_us < sweep->yields_until_us && n->updates && !updates_have_spare_room(n->updates)) {
        sweep->paused_until_us = n->now.mono_us + LOCK_SWEEP_PAUSE_US;
        return;
    }
    sweep->yields_until_us = n->now.mono_us + LOCK_SWEEP_YIELD_US;
    struct bytes *keys = arena_alloc(&n->out->arena, LOCK_SWEEP_BATCH * sizeof *keys);
    while (sweep->batch_count < LOCK_SWEEP_BATCH && heap_deadline(&sweep->timers) <= n->now.mono_us) {
        struct stored_lock *lock = container_of(heap_first(&sweep->timers), struct stored_lock, timer);
        struct bytes key = arena_copy(&n->out->arena, key_of(lock));
        if (!keys || !key.len) {
            schedule(n, lock, LOCK_SWEEP_AFTER_US);
            continue;
        }
        heap_remove(&sweep->timers, &lock->timer);
        lock->batch_index = sweep->batch_count++;
        sweep->batch[lock->batch_index] = lock;
        keys[lock->batch_index] = key;
    }
    if (!sweep->batch_count)
        return;
    struct effect *e = add_effect(n, EF_STORE_HAS);
    e->has.count = sweep->batch_count;
    e->has.keys = keys;
}

static void looked_up(struct node *n, const struct event *in)
{
    struct lock_sweep *sweep = &n->lock_sweep;
    bool answered = in->has.status == KV_OK;
    for (uint32_t i = 0; i < sweep->batch_count; i++) {
        struct stored_lock *lock = sweep->batch[i];
        if (!lock)
            continue;
        if (answered && !in->has.keys[i].locked) {
            forget(sweep, lock);
            continue;
        }
        lock->unconfirmed = lock->unconfirmed && !answered;
        schedule(n, lock, LOCK_SWEEP_AFTER_US);
        if (n->stopping || !node_serving(n) || is_hint(n, lock) || outbox_room(n->out) < OUT_MAX / 2)
            continue;
        sweep->swept++;
        updates_sweep(n->updates, step_of(n), key_of(lock));
    }
    sweep->batch_count = 0;
}

/* ---- Searching the store ---- */

static void read_page(struct node *n)
{
    struct lock_search *search = &n->lock_sweep.search;
    struct bytes key = arena_copy(&n->out->arena, buf_bytes(&search->after_key));
    if (n->replica.full || key.len != search->after_key.len) {
        search->due_us = n->now.mono_us + LOCK_SWEEP_AFTER_US;
        return;
    }
    search->state = LOCK_SEARCH_READING;
    struct effect *e = add_effect(n, EF_STORE_ROWS);
    e->rows.after = (struct cursor){search->after_token, key};
    e->rows.filter.kind = FILTER_LOCKED;
    e->rows.headers = true;
    e->rows.listing = true;
    e->rows.gaps = true;
}

static void page_read(struct node *n, const struct event *in)
{
    struct lock_search *search = &n->lock_sweep.search;
    for (uint32_t i = 0; in->page.status == KV_OK && i < in->page.count; i++)
        if (row_is_locked(&in->page.entries[i].row))
            lock_sweep_note(n, in->page.entries[i].key, &in->page.entries[i].row, (struct bytes){0});
    search->state = LOCK_SEARCH_DUE;
    search->due_us = n->now.mono_us + LOCK_SWEEP_AFTER_US;
    if (in->page.status != KV_OK)
        return;
    if (in->page.done) {
        buf_deinit(&search->after_key);
        *search = (struct lock_search){.state = search->repeats ? LOCK_SEARCH_DUE : LOCK_SEARCH_IDLE,
                                       .due_us = search->due_us};
    } else if (buf_set(&search->after_key, in->page.next.key) == KV_OK) {
        search->after_token = in->page.next.token;
        search->due_us = n->now.mono_us;
    }
}

/* ---- The node's callbacks ---- */

void lock_sweep_init(struct lock_sweep *sweep, struct bytes stored_mark)
{
    *sweep = (struct lock_sweep){.mark = stored_mark.len ? LOCK_MARK_STORED : LOCK_MARK_NONE,
                                 .search.state = stored_mark.len ? LOCK_SEARCH_DUE : LOCK_SEARCH_IDLE};
    map_init(&sweep->by_token);
    list_init(&sweep->all);
    heap_init(&sweep->timers);
}

void lock_sweep_deinit(struct node *n)
{
    struct lock_sweep *sweep = &n->lock_sweep;
    list_each_safe (it, &sweep->all)
        free(container_of(it, struct stored_lock, link));
    map_deinit(&sweep->by_token);
    heap_deinit(&sweep->timers);
    buf_deinit(&sweep->search.after_key);
}

void lock_sweep_stored(struct node *n, const struct event *in)
{
    if (in->type == EV_STORE_HAS)
        looked_up(n, in);
    else if (in->type == EV_STORE_PAGE)
        page_read(n, in);
    else /* After a failure, the next locked row writes the mark again. */
        n->lock_sweep.mark = in->written.status == KV_OK ? LOCK_MARK_STORED : LOCK_MARK_NONE;
}

uint64_t lock_sweep_deadline_us(const struct node *n)
{
    const struct lock_sweep *sweep = &n->lock_sweep;
    if (!n->self || n->stopping)
        return UINT64_MAX;
    uint64_t look_up_us =
        sweep->batch_count ? UINT64_MAX : max_u64(heap_deadline(&sweep->timers), sweep->paused_until_us);
    uint64_t search_us = sweep->search.state == LOCK_SEARCH_DUE ? sweep->search.due_us : UINT64_MAX;
    return look_up_us < search_us ? look_up_us : search_us;
}

void lock_sweep_tick(struct node *n)
{
    struct lock_sweep *sweep = &n->lock_sweep;
    if (lock_sweep_deadline_us(n) > n->now.mono_us || outbox_room(n->out) < 2)
        return;
    if (!sweep->batch_count)
        look_up(n);
    if (sweep->search.state == LOCK_SEARCH_DUE && sweep->search.due_us <= n->now.mono_us)
        read_page(n);
}
