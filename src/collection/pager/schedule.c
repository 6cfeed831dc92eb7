/* Decides when the collector visits which key. Nothing here affects safety. A key is visited for three reasons:
 *
 * - Its new pages and its removed items amount to a share of its size. The candidates are then the pages that this pager has
 *   written or seen. Such a pass lists nothing, so its cost does not depend on the tombstones of earlier pages.
 * - Its root is gone. The pager learns that from its owner, or by polling the keys that it tracks.
 * - The scan of the store has met its pages. This finds what dead writers have left, and the keys that no pager tracks.
 *
 * Scans pause for a multiple of their duration, so they take a fixed share of the time however many rows they pass. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/hash.h"
#include "base/number.h"
#include "collection/pager/collector.h"
#include "collection/pager/state.h"
#include "kv_gateway.h"
#include "model/clock.h"
#include "model/collection/collection.h"

#define TRACKED_MAX       4096U
#define KNOWN_MAX_BYTES   (16U << 20) /* The remembered candidates of all keys. */
#define RUNNING_MAX       8U
#define GARBAGE_SHARE     4U
#define POLLS_PER_SCAN    3U  /* This and the next relate intervals to `scan_ms`. */
#define SCANS_PER_AUDIT   20U /* A key that shows no new page is listed this rarely. */
#define PAUSE_FACTOR      200U
#define IDLE_PAUSE_FACTOR 500U /* While no key is known to have pages. */
#define PAUSE_MAX_SCANS   4U   /* A request that a failure has delayed must not stop the scan for long. */

/* A later need includes the earlier ones. */
enum need { NEED_NOTHING, NEED_KNOWN_PAGES, NEED_AUDIT, NEED_LISTING };

struct tracked {
    struct list link;
    struct schedule *schedule;
    struct sweep *sweep; /* The current pass. Its task is idle during the grace period. */
    enum need need, served;
    struct buf known; /* An array of struct candidate. */
    bool knows_pages; /* `known` goes back to a listing, and has had room for all pages since. */
    size_t root_bytes, garbage_bytes;
    uint32_t failures;
    uint64_t due_ms; /* Neither a pass nor its deletions begin earlier. */
    uint64_t poll_ms, audit_ms;
    uint64_t listed_ms; /* The cluster time of the latest listing, or 0 if that pass may have left garbage. */
    struct blob *key;
};

struct schedule {
    struct pager *pager;
    uint64_t now_ms;
    struct map by_hash; /* Of two keys with the same hash, only one is tracked at a time. */
    struct list keys;   /* The one that was visited longest ago comes first. */
    size_t known_bytes;
    uint32_t running;

    struct task poll;
    struct buf polled_key;

    struct task scan;
    struct kv_cursor cursor;
    struct buf cursor_key;
    uint64_t scan_due_ms;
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
    if (s->known_bytes + candidates.len <= KNOWN_MAX_BYTES && buf_append(&t->known, candidates) == KV_OK)
        s->known_bytes += candidates.len;
    else
        t->knows_pages = false;
}

static void forget(struct tracked *t)
{
    struct buf known = take_known(t);
    buf_deinit(&known);
    map_remove(&t->schedule->by_hash, hash64(blob_bytes(t->key)));
    list_remove(&t->link);
    sweep_destroy(t->sweep);
    blob_unref(t->key);
    free(t);
}

static bool make_room(struct schedule *s)
{
    if (map_count(&s->by_hash) < TRACKED_MAX)
        return true;
    struct tracked *t = container_of(s->keys.next, struct tracked, link);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): `forget` unlinks what it frees. */
    if (!t->sweep && (t->need == NEED_NOTHING || t->failures > 0)) {
        forget(t);
        return true;
    }
    list_remove(&t->link);
    list_push_back(&s->keys, &t->link);
    return false;
}

/* Returns NULL if the key has to wait for a later scan. */
static struct tracked *track(struct schedule *s, struct bytes key)
{
    if (!s || key.len == 0)
        return NULL;
    struct tracked *t = map_get(&s->by_hash, hash64(key));
    if (t)
        return bytes_eq(blob_bytes(t->key), key) ? t : NULL;
    t = make_room(s) ? malloc(sizeof *t) : NULL;
    if (!t)
        return NULL;
    *t = (struct tracked){.schedule = s, .key = blob_copy(key)};
    if (!t->key || map_set(&s->by_hash, hash64(key), t) != KV_OK) {
        blob_unref(t->key);
        free(t);
        return NULL;
    }
    list_push_back(&s->keys, &t->link);
    return t;
}

static void require(struct tracked *t, enum need need)
{
    if (need > t->need)
        t->need = need;
}

static uint64_t poll_interval_ms(const struct schedule *s)
{
    return s->pager->config.scan_ms / POLLS_PER_SCAN;
}

static void note_size(struct tracked *t, size_t root_bytes)
{
    t->garbage_bytes += t->root_bytes > root_bytes ? t->root_bytes - root_bytes : 0;
    t->root_bytes = root_bytes;
    t->poll_ms = t->schedule->now_ms + poll_interval_ms(t->schedule);
    if (t->garbage_bytes >= root_bytes / GARBAGE_SHARE)
        require(t, root_bytes ? NEED_KNOWN_PAGES : NEED_LISTING);
}

void pager_note_write(struct pager *pager, struct bytes key, struct bytes value)
{
    struct tracked *t = track(pager->schedule, key);
    if (t)
        note_size(t, collection_is_root(value) ? collection_counted_bytes(value) : 0);
}

/* A new page replaces another one, or is garbage itself, unless the collection grows. */
void schedule_note_page(struct pager *pager, const struct page_change *change, const struct page_id *id,
                        size_t bytes)
{
    struct tracked *t = track(pager->schedule, change->key);
    struct candidate candidate = {*id, GUARD_HOLDS, UINT64_MAX};
    if (!t)
        return;
    remember(t, bytes_of(&candidate, sizeof candidate));
    t->garbage_bytes += bytes;
    note_size(t, collection_counted_bytes(change->value));
}

/* ---- passes ---- */

static void end_pass(int status, const char *message, void *arg)
{
    (void)message;
    struct tracked *t = arg;
    struct schedule *s = t->schedule;
    s->running--;
    sweep_destroy(t->sweep);
    t->sweep = NULL;
    if (status != KV_OK) {
        uint64_t scan_ms = s->pager->config.scan_ms;
        t->due_ms = s->now_ms + backoff_delay(poll_interval_ms(s) / POLLS_PER_SCAN, t->failures++,
                                              scan_ms * POLLS_PER_SCAN);
        require(t, NEED_LISTING);
        return;
    }
    t->failures = 0;
    if (t->root_bytes == 0 && t->known.len == 0 && t->need == NEED_NOTHING)
        forget(t);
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
        t->listed_ms = sweep->has_spared ? 0 : t->listed_ms;
        t->audit_ms = max_u64(t->audit_ms, s->now_ms + sweep->listing_us * PAUSE_FACTOR / 1000);
        t->due_ms = s->now_ms + s->pager->config.grace_ms;
    }
    if (t->served == NEED_AUDIT &&
        sweep->garbage.len == 0) /* A scan that finds only clean keys slows down. */
        s->scan_due_ms = max_u64(s->scan_due_ms, s->now_ms) + PAGER_TICK_MS;
    if (status != KV_OK || sweep->garbage.len == 0)
        end_pass(status, message, t);
    else
        s->running--;
}

static int begin_pass(struct tracked *t)
{
    struct pager *pager = t->schedule->pager;
    t->sweep = sweep_create(pager, blob_bytes(t->key));
    if (!t->sweep)
        return KV_E_NO_MEMORY;
    t->sweep->candidates = take_known(t);
    if (t->need != NEED_KNOWN_PAGES || !t->knows_pages) {
        buf_clear(&t->sweep->candidates);
        t->listed_ms = pager->port.time_ms(pager->port.context);
        t->knows_pages = true;
    }
    t->served = t->need;
    t->need = NEED_NOTHING;
    t->garbage_bytes = 0;
    return sweep_mark(t->sweep, on_marked, t);
}

static void advance_pass(struct tracked *t)
{
    t->schedule->running++;
    int rc = t->sweep ? sweep_delete(t->sweep, end_pass, t) : begin_pass(t);
    if (rc != KV_OK)
        end_pass(rc, "", t);
}

/* ---- polling and scanning: a request that fails is simply due again later ---- */

static void ignore_result(int status, const char *message, void *arg)
{
    (void)status, (void)message, (void)arg;
}

static void on_polled(struct task *task, struct reply reply)
{
    pager_note_write(task->pager, buf_bytes(&task->pager->schedule->polled_key), reply_value(reply));
}

static void poll_root(struct task *task)
{
    struct pager_order get = {.op = PAGER_GET,
                              .key = buf_bytes(&task->pager->schedule->polled_key),
                              .request = {.r = 1, .flags = KV_SLOPPY}};
    task_request(task, get, NULL, on_polled, NULL);
    task->step = NULL;
}

static void on_scanned(struct task *task, struct reply reply)
{
    struct pager *pager = task->pager;
    struct schedule *s = pager->schedule;
    uint64_t time_ms = pager->port.time_ms(pager->port.context), scan_ms = pager->config.scan_ms;
    for (uint32_t i = 0; i < reply.scan->count; i++) {
        const struct kv_scan_entry *entry = &reply.scan->entries[i];
        struct page_id id;
        struct tracked *t = track(s, page_key_split(bytes_of(entry->key, entry->key_len), &id));
        if (t && s->now_ms >= t->audit_ms &&
            (hlc_to_ms(entry->stamp.hlc) >= t->listed_ms ||
             time_ms >= t->listed_ms + SCANS_PER_AUDIT * scan_ms))
            require(t, NEED_AUDIT);
    }
    uint64_t pause_ms =
        (uint64_t)reply.scan->us * (list_empty(&s->keys) ? IDLE_PAUSE_FACTOR : PAUSE_FACTOR) / 1000;
    s->scan_due_ms = s->now_ms + min_u64(pause_ms, PAUSE_MAX_SCANS * scan_ms);
    if (reply.scan->done || cursor_advance(&s->cursor, &s->cursor_key, reply.scan) != KV_OK) {
        s->cursor = (struct kv_cursor){0};
        s->scan_due_ms += scan_ms;
    }
}

static void scan_store(struct task *task)
{
    struct pager_order scan = {
        .op = PAGER_SCAN, .after = task->pager->schedule->cursor, .request.flags = KV_SLOPPY | KV_SCAN_PAGES};
    task_request(task, scan, NULL, on_scanned, NULL);
    task->step = NULL;
}

/* ---- ticks ---- */

static struct schedule *create(struct pager *pager, uint64_t now_ms)
{
    struct schedule *s = malloc(sizeof *s);
    if (!s)
        return NULL;
    *s = (struct schedule){.pager = pager, .poll.pager = pager, .scan.pager = pager};
    s->scan_due_ms = now_ms + backoff_jitter(&pager->prng, poll_interval_ms(s));
    list_init(&s->keys);
    return s;
}

void schedule_destroy(struct schedule *s)
{
    if (!s)
        return;
    list_each_safe (it, &s->keys)
        forget(container_of(it, struct tracked, link));
    map_deinit(&s->by_hash);
    buf_deinit(&s->polled_key);
    buf_deinit(&s->cursor_key);
    free(s);
}

/* Returns whether it has begun any work on the key. */
static bool visit(struct schedule *s, struct tracked *t)
{
    if (t->sweep || t->need != NEED_NOTHING) {
        if (s->running == RUNNING_MAX || s->now_ms < t->due_ms ||
            (t->sweep && task_is_running(&t->sweep->task)))
            return false;
        advance_pass(t);
        return true;
    }
    if (s->now_ms < t->poll_ms || task_is_running(&s->poll))
        return false;
    t->poll_ms = s->now_ms + poll_interval_ms(s);
    return buf_set(&s->polled_key, blob_bytes(t->key)) == KV_OK &&
           task_start(&s->poll, poll_root, ignore_result, NULL) == KV_OK;
}

void pager_tick(struct pager *pager, uint64_t now_ms)
{
    struct schedule *s = pager->schedule = pager->schedule ? pager->schedule : create(pager, now_ms);
    struct list visited;
    uint32_t waiting = 0;
    if (!s)
        return;
    s->now_ms = now_ms;
    list_init(&visited);
    list_each_safe (it, &s->keys) {
        struct tracked *t = container_of(it, struct tracked, link);
        waiting += t->need == NEED_AUDIT;
        if (visit(s, t)) {
            list_remove(it);
            list_push_back(&visited, it);
        }
    }
    list_splice(&s->keys, &visited);
    if (now_ms >= s->scan_due_ms && waiting < TRACKED_MAX / 4 && !task_is_running(&s->scan)) {
        s->scan_due_ms = now_ms + pager->config.scan_ms;
        (void)task_start(&s->scan, scan_store, ignore_result, NULL);
    }
}
