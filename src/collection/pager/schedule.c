/* The queue of visits; see schedule.h. */
#include "collection/pager/schedule.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/hash.h"
#include "model/collection/collection.h"
#include "model/limits.h"

#define WRITTEN_MAX      4096U /* Writes add keys up to this number, and sources add more. */
#define TRACKED_MAX      8192U
#define KNOWN_MAX_BYTES  (16U << 20) /* The remembered candidates of all keys. */
#define RUNNING_MAX      8U
#define STARTS_PER_TICK  64U
#define GARBAGE_SHARE    4U
#define RETRIES_PER_SCAN 9U /* This and the next relate the backoff to `scan_ms`. */
#define SCANS_PER_RETRY  3U
#define DEMAND_ATTEMPTS  3U

/* A later need includes the earlier ones. */
enum need { NEED_NOTHING, NEED_KNOWN_PAGES, NEED_LISTING };

enum tracked_state { TRACKED_IDLE, TRACKED_WAITING, TRACKED_READY, TRACKED_RUNNING };

/* A key that this pager does not write is forgotten after its visit. */
enum knowledge { KEY_NOT_WRITTEN, PAGES_PARTLY_KNOWN, PAGES_KNOWN };

struct tracked {
    struct list link;
    struct heap_node timer;
    struct schedule *schedule;
    enum tracked_state state;
    struct sweep *sweep; /* The current pass. Its task is idle during the grace period. */
    enum need need;
    struct buf known; /* An array of struct candidate. */
    enum knowledge knowledge;
    size_t root_bytes, garbage_bytes;
    uint32_t failures;
    uint64_t due_ms; /* Neither a pass nor its deletions begin earlier. */
    struct blob *key;
};

/* ---- the tracked keys ---- */

static struct buf take_known(struct tracked *t)
{
    struct buf known = t->known;
    t->schedule->known_bytes -= known.len;
    t->known = (struct buf){0};
    return known;
}

static void remember(struct tracked *t, struct bytes candidates)
{
    struct schedule *s = t->schedule;
    if (t->knowledge == KEY_NOT_WRITTEN)
        return;
    if (s->known_bytes + candidates.len <= KNOWN_MAX_BYTES && buf_append(&t->known, candidates) == KV_OK)
        s->known_bytes += candidates.len;
    else
        t->knowledge = PAGES_PARTLY_KNOWN;
}

static void take_out(struct tracked *t)
{
    if (t->state == TRACKED_IDLE || t->state == TRACKED_READY)
        list_remove(&t->link);
    heap_remove(&t->schedule->waiting, &t->timer);
    t->state = TRACKED_RUNNING;
}

/* Moves the key to the end of the queue that its need and its time call for. */
static void requeue(struct tracked *t)
{
    struct schedule *s = t->schedule;
    take_out(t);
    if (!t->sweep && t->need == NEED_NOTHING) {
        t->state = TRACKED_IDLE;
        list_push_back(&s->idle, &t->link);
    } else if (t->due_ms > s->now_ms) {
        t->state = TRACKED_WAITING;
        int rc = heap_set(&s->waiting, &t->timer, t->due_ms);
        KV_ASSERT(rc == KV_OK); /* `track` has reserved the room. */
    } else {
        t->state = TRACKED_READY;
        list_push_back(&s->ready, &t->link);
        s->queued++;
    }
}

static void forget(struct tracked *t)
{
    struct buf known = take_known(t);
    buf_deinit(&known);
    take_out(t);
    map_remove(&t->schedule->by_hash, hash64(blob_bytes(t->key)));
    sweep_destroy(t->sweep);
    blob_unref(t->key);
    free(t);
}

/* Returns NULL if the key has to wait for a later report or scan. */
static struct tracked *track(struct schedule *s, struct bytes key)
{
    struct tracked *t = map_get(&s->by_hash, hash64(key));
    if (t)
        return bytes_eq(blob_bytes(t->key), key) ? t : NULL;
    t = heap_reserve(&s->waiting, map_count(&s->by_hash) + 1) == KV_OK ? malloc(sizeof *t) : NULL;
    if (!t)
        return NULL;
    *t = (struct tracked){.schedule = s, .key = blob_copy(key)};
    if (!t->key || map_set(&s->by_hash, hash64(key), t) != KV_OK) {
        blob_unref(t->key);
        free(t);
        return NULL;
    }
    list_push_back(&s->idle, &t->link);
    return t;
}

static void require(struct tracked *t, enum need need)
{
    if (need > t->need)
        t->need = need;
    if (t->state == TRACKED_IDLE)
        requeue(t);
}

bool schedule_add(struct schedule *s, struct source *from, struct bytes key)
{
    struct tracked *t = track(s, key);
    uint64_t queued = s->queued;
    if (t)
        require(t, NEED_LISTING);
    else if (s->demand)
        s->demand->on_failure(s->demand, key, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    from->queued = s->queued;
    return s->queued > queued;
}

bool schedule_wants_more(const struct schedule *s, const struct source *from)
{
    return !task_is_running(&from->task) && s->now_ms >= from->due_ms && s->begun >= from->queued &&
           map_count(&s->by_hash) < TRACKED_MAX;
}

/* ---- this pager's writes ---- */

static struct tracked *track_write(struct schedule *s, struct bytes key)
{
    if (!s)
        return NULL;
    if (map_count(&s->by_hash) >= WRITTEN_MAX && !map_get(&s->by_hash, hash64(key))) {
        if (list_empty(&s->idle))
            return NULL;
        forget(container_of(s->idle.next, struct tracked, link));
    }
    struct tracked *t = track(s, key);
    if (t && t->knowledge == KEY_NOT_WRITTEN)
        t->knowledge = PAGES_PARTLY_KNOWN;
    return t;
}

static void note_size(struct tracked *t, size_t root_bytes)
{
    enum need need = root_bytes ? NEED_KNOWN_PAGES : NEED_LISTING;
    t->garbage_bytes += t->root_bytes > root_bytes ? t->root_bytes - root_bytes : 0;
    t->root_bytes = root_bytes;
    require(t, t->garbage_bytes >= root_bytes / GARBAGE_SHARE ? need : NEED_NOTHING);
}

void pager_note_write(struct pager *pager, struct bytes key, struct bytes value)
{
    struct tracked *t = track_write(pager->schedule, key);
    if (t)
        note_size(t, collection_is_root(value) ? collection_counted_bytes(value) : 0);
}

/* A new page replaces another one, or is garbage itself, unless the collection grows. */
void schedule_note_page(struct pager *pager, const struct page_change *change, const struct page_id *id,
                        size_t bytes)
{
    struct tracked *t = track_write(pager->schedule, change->key);
    struct candidate candidate = {*id, GUARD_HOLDS, UINT64_MAX};
    if (!t)
        return;
    remember(t, bytes_of(&candidate, sizeof candidate));
    if (!collection_is_root(change->value)) /* A computed value also replaces the pages of other gateways. */
        t->knowledge = PAGES_PARTLY_KNOWN;
    t->garbage_bytes += bytes;
    note_size(t, collection_counted_bytes(change->value));
}

/* ---- passes ---- */

/* Keys that keep failing must not crowd out the others, so the scan has to find some of them again. */
static void fail_pass(struct tracked *t, int status, const char *message)
{
    struct schedule *s = t->schedule;
    uint64_t scan_ms = s->pager->config.scan_ms;
    t->need = NEED_LISTING;
    t->due_ms =
        s->now_ms + backoff_delay(scan_ms / RETRIES_PER_SCAN, t->failures++, scan_ms * SCANS_PER_RETRY);
    bool gives_up = s->demand ? status != KV_E_STALE || t->failures == DEMAND_ATTEMPTS
                              : map_count(&s->by_hash) > WRITTEN_MAX;
    if (gives_up && s->demand)
        s->demand->on_failure(s->demand, blob_bytes(t->key), status, message);
    (gives_up ? forget : requeue)(t);
}

static void end_pass(struct tracked *t, int status, const char *message)
{
    sweep_destroy(t->sweep);
    t->sweep = NULL;
    if (status != KV_OK) {
        fail_pass(t, status, message);
        return;
    }
    t->failures = 0;
    bool is_crowded = map_count(&t->schedule->by_hash) > WRITTEN_MAX;
    (t->need == NEED_NOTHING && (t->known.len == 0 || is_crowded) ? forget : requeue)(t);
}

static void start_ready(struct schedule *s);

static void on_deleted(int status, const char *message, void *arg)
{
    struct tracked *t = arg;
    struct schedule *s = t->schedule;
    end_pass(t, status, message);
    s->running--;
    start_ready(s);
}

static void on_marked(int status, const char *message, void *arg)
{
    struct tracked *t = arg;
    struct schedule *s = t->schedule;
    struct sweep *sweep = t->sweep;
    if (status == KV_OK) {
        remember(t, buf_bytes(&sweep->candidates));
        buf_deinit(&sweep->candidates);
        t->root_bytes = sweep->root_bytes;
        t->due_ms = s->now_ms + s->pager->config.grace_ms;
    }
    if (status == KV_OK && sweep->garbage.len)
        requeue(t);
    else
        end_pass(t, status, message);
    s->running--;
    start_ready(s);
}

static int begin_pass(struct tracked *t)
{
    t->sweep = sweep_create(t->schedule->pager, blob_bytes(t->key));
    if (!t->sweep)
        return KV_E_NO_MEMORY;
    t->sweep->candidates = take_known(t);
    if (t->need == NEED_LISTING || t->knowledge != PAGES_KNOWN)
        buf_clear(&t->sweep->candidates);
    if (t->knowledge == PAGES_PARTLY_KNOWN)
        t->knowledge = PAGES_KNOWN;
    t->need = NEED_NOTHING;
    t->garbage_bytes = 0;
    return sweep_mark(t->sweep, on_marked, t);
}

static void start_ready(struct schedule *s)
{
    while (!list_empty(&s->ready) && s->running < RUNNING_MAX && s->starts_left > 0) {
        struct tracked *t = container_of(s->ready.next, struct tracked, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a key leaves the list before it is freed. */
        take_out(t);
        s->begun++;
        s->starts_left -= !s->demand;
        int rc = t->sweep ? sweep_delete(t->sweep, on_deleted, t) : begin_pass(t);
        if (rc == KV_OK)
            s->running++;
        else
            end_pass(t, rc, kv_error_text(rc));
    }
}

/* ---- ticks ---- */

static int create(struct pager *pager, uint64_t now_ms, struct pager_demand *demand)
{
    struct schedule *s = pager->schedule = malloc(sizeof *s);
    if (!s)
        return KV_E_NO_MEMORY;
    *s = (struct schedule){.pager = pager, .now_ms = now_ms, .demand = demand};
    s->reports.source.task.pager = s->scan.source.task.pager = pager;
    list_init(&s->idle);
    list_init(&s->ready);
    scan_init(s);
    return KV_OK;
}

static void forget_entry(uint64_t hash, void *tracked, void *arg)
{
    (void)hash, (void)arg;
    forget(tracked);
}

void schedule_destroy(struct schedule *s)
{
    if (!s)
        return;
    map_each(&s->by_hash, forget_entry, NULL);
    heap_deinit(&s->waiting);
    buf_deinit(&s->reports.source.cursor_key);
    buf_deinit(&s->scan.source.cursor_key);
    map_deinit(&s->scan.met);
    free(s);
}

int pager_collect_all(struct pager *pager, struct pager_demand *demand)
{
    KV_ASSERT(!pager->schedule);
    return create(pager, 0, demand);
}

void pager_tick(struct pager *pager, uint64_t now_ms)
{
    if (!pager->schedule && create(pager, now_ms, NULL) != KV_OK)
        return;
    struct schedule *s = pager->schedule;
    s->now_ms = now_ms;
    s->starts_left = STARTS_PER_TICK;
    while (heap_deadline(&s->waiting) <= now_ms)
        requeue(container_of(heap_first(&s->waiting), struct tracked, timer));
    start_ready(s);
    scan_tick(s);
    if (!s->demand && (s->scan.mode != SCAN_ALONE || map_count(&s->by_hash) > 0))
        reports_tick(s);
}
