/* One pass over one key: it lists the pages, reads their tickets, reads the root, walks the inner pages, and deletes the rest. The
 * listing may be stale or incomplete, because it only proposes candidates. The steps stand in reverse order. */
#include "collection/pager/collector.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "base/number.h"
#include "collection/pager/state.h"
#include "kv_gateway.h"
#include "model/clock.h"
#include "model/collection/collection.h"

#define CANDIDATES_MAX \
    (1U << 20) /* Several times the pages of the largest collection. The next pass finds the others. */

static struct sweep *sweep_of(struct task *task)
{
    return container_of(task, struct sweep, task);
}

static size_t candidate_count(const struct sweep *s)
{
    return s->candidates.len / sizeof(struct candidate);
}

static struct candidate *candidate_at(const struct sweep *s, size_t i)
{
    return (struct candidate *)(void *)s->candidates.data + i;
}

/* The candidates are sorted, so those of one guard form a group. Its first member has the state of the guard. */
static size_t group_end(const struct sweep *s, size_t first)
{
    struct page_id guard = guard_of(&candidate_at(s, first)->id);
    size_t end = first + 1;
    for (; end < candidate_count(s); end++) {
        struct page_id other = guard_of(&candidate_at(s, end)->id);
        if (!page_id_eq(&guard, &other))
            break;
    }
    return end;
}

/* ---- deleting ---- */

static void on_deleted(struct task *task, struct reply reply)
{
    (void)reply;
    task->pager->stats.pages_deleted++;
}

static void delete_garbage(struct task *task)
{
    struct sweep *s = sweep_of(task);
    struct pager_order del = {.op = PAGER_DEL, .key = buf_bytes(&s->key), .request.flags = KV_SLOPPY};
    while (task_has_room(task) && s->garbage.len) {
        s->garbage.len -= sizeof(struct page_id);
        const struct page_id *id = (const struct page_id *)(s->garbage.data + s->garbage.len);
        cache_remove(task->pager, del.key, id);
        task_request(task, del, id, on_deleted, NULL);
    }
    if (s->garbage.len == 0)
        task->step = NULL;
}

/* ---- marking ---- */

static void separate_garbage(struct task *task)
{
    struct sweep *s = sweep_of(task);
    size_t kept = 0;
    for (size_t i = 0; i < candidate_count(s);) {
        struct page_id guard = guard_of(&candidate_at(s, i)->id);
        bool has_ended = candidate_at(s, i)->guard == GUARD_ENDED || guard_is_below(&guard, s->version);
        for (size_t end = group_end(s, i); i < end; i++) {
            struct page_id id = candidate_at(s, i)->id;
            if (!has_ended || page_set_find(&s->reached, buf_bytes(&s->key), &id))
                *candidate_at(s, kept++) =
                    (struct candidate){id, has_ended ? GUARD_ENDED : GUARD_HOLDS, UINT64_MAX};
            else if (!page_id_eq(&id, &guard))
                task_check(task, buf_append(&s->garbage, bytes_of(&id, sizeof id)));
        }
    }
    s->candidates.len = kept * sizeof(struct candidate);
    page_set_clear(&s->reached);
    task->step = s->done ? delete_garbage : NULL;
}

static bool is_inner(const struct walk *walk, const struct page_record *record)
{
    (void)walk;
    return !record->is_leaf;
}

static void require_page(struct walk *walk, struct page_record *record, struct bytes page)
{
    MUTANT(page_whole_walk, return);
    if (page.len == 0)
        diagnosis_begin(walk->task, buf_bytes(&walk->key), &record->id);
}

static void read_tickets(struct task *task);

static void walk_tree(struct task *task)
{
    if (!page_walk_advance(&sweep_of(task)->walk))
        return;
    task->step = separate_garbage;
    MUTANT(page_order, task->step = read_tickets);
}

/* ---- the root ---- */

static void read_root(struct task *task);

/* Returns the least clock value above all abandoned guards that the key's version has not passed, or 0 if there is no such guard.
 * A guard from the future has to wait, because no fence can pass it yet. */
static uint64_t hlc_above_guards(const struct sweep *s)
{
    uint64_t now_ms = pager_time_ms(s->task.pager), hlc = 0;
    for (size_t i = 0; i < candidate_count(s); i++) {
        const struct candidate *c = candidate_at(s, i);
        if (c->guard == GUARD_ABANDONED && guard_kind_of(&c->id) == GUARD_VERSION &&
            !guard_is_below(&c->id, s->version) && hlc_to_ms(guard_hlc(&c->id)) <= now_ms)
            hlc = max_u64(hlc, guard_hlc(&c->id) + 1);
    }
    return hlc;
}

/* A tombstone that keeps the id of the absence is no change for a watcher. Nor does a new version change the value. */
static void write_fence(struct task *task)
{
    struct sweep *s = sweep_of(task);
    struct kv_update bury = {.condition = KV_IF_ABSENT, .what = KV_REMOVE, .before = true};
    struct kv_update touch = {
        .condition = KV_IF_STAMP, .what = KV_EXPIRE, .stamp = s->version, .ttl_ms = KV_TTL_KEEP};
    struct pager_order order = {.op = PAGER_UPDATE,
                                .key = buf_bytes(&s->key),
                                .update = s->fence == FENCE_BURIED ? bury : touch,
                                .fence_hlc = max_u64(hlc_above_guards(s), 1)};
    MUTANT(page_fence_ignores_guard, order.fence_hlc = 1);
    task_request(task, order, NULL, NULL, NULL);
    task->step = read_root;
}

enum finding { FOUND_VALUE, FOUND_TOMBSTONE, FOUND_NO_PROOF };

static void judge_root(struct task *task, enum finding found, struct bytes value)
{
    struct sweep *s = sweep_of(task);
    if (s->fence == FENCE_ALLOWED && (found == FOUND_NO_PROOF || hlc_above_guards(s))) {
        s->fence = found == FOUND_VALUE ? FENCE_TOUCHED : FENCE_BURIED;
        task->step = write_fence;
    } else if (found == FOUND_NO_PROOF) {
        task_fail(task, KV_E_STALE, "the key has changed or expired during its collection; try again");
    } else {
        s->root_bytes = collection_is_root(value) ? collection_counted_bytes(value) : 0;
        page_walk_begin(&s->walk, value);
        task->step = walk_tree;
    }
}

static void on_tombstone(struct task *task, struct reply reply)
{
    struct kv_stamp version = sweep_of(task)->version;
    bool is_tombstone = version.hlc && version_eq(reply.result->stamp, version);
    MUTANT(page_bury, is_tombstone = version.hlc != 0);
    judge_root(task, is_tombstone ? FOUND_TOMBSTONE : FOUND_NO_PROOF, (struct bytes){0});
}

/* The read of the root does not distinguish a tombstone from an expired value. A tombstone needs no fence. */
static void read_tombstone(struct task *task)
{
    struct pager_order get = {.op = PAGER_GET,
                              .key = buf_bytes(&sweep_of(task)->key),
                              .request.flags = KV_STRICT | KV_THROUGH_NODE | KV_TOMBSTONE_VERSION};
    task_request(task, get, NULL, on_tombstone, NULL);
}

static void on_root(struct task *task, struct reply reply)
{
    sweep_of(task)->version = reply.result->stamp;
    if (reply.status == KV_OK)
        judge_root(task, FOUND_VALUE, reply_value(reply));
    else
        task->step = read_tombstone;
}

static struct pager_order order_read(const struct sweep *s)
{
    struct pager_order get = order_strict_get(buf_bytes(&s->key));
    MUTANT(page_strict, get.request = (struct kv_request){.r = 1, .flags = KV_ABSENT_VERSION});
    return get;
}

static void read_root(struct task *task)
{
    struct pager_order get = order_read(sweep_of(task));
    MUTANT(page_locks, get.request.flags = KV_ABSENT_VERSION);
    task_request(task, get, NULL, on_root, NULL);
}

/* ---- tickets: each was created before its first page, so one that is absent has ended ---- */

static void on_revoked(struct task *task, struct reply reply)
{
    (void)task;
    ((struct candidate *)reply.item)->guard = GUARD_ENDED;
}

static void on_ticket(struct task *task, struct reply reply)
{
    struct candidate *first = reply.item;
    struct page_id ticket = guard_of(&first->id);
    struct pager_order revoke = {
        .op = PAGER_UPDATE, .key = buf_bytes(&sweep_of(task)->key), .update.what = KV_REMOVE};
    /* A listed ticket that the read has missed may be on a minority of the replicas, where every later scan would find it again. */
    bool may_exist = reply.status != KV_E_NOT_FOUND || page_id_eq(&first->id, &ticket);
    if (may_exist && first->guard == GUARD_ABANDONED)
        task_request(task, revoke, &ticket, on_revoked, first);
    else if (reply.status == KV_E_NOT_FOUND)
        first->guard = GUARD_ENDED;
}

/* Such a pass need not read the root, nor bury a key that is just being created. */
static bool has_only_valid_tickets(const struct sweep *s)
{
    for (size_t i = 0; i < candidate_count(s); i = group_end(s, i))
        if (guard_kind_of(&candidate_at(s, i)->id) == GUARD_VERSION ||
            candidate_at(s, i)->guard == GUARD_ENDED)
            return false;
    return true;
}

static void read_tickets(struct task *task)
{
    struct sweep *s = sweep_of(task);
    for (; task_has_room(task) && s->next < candidate_count(s); s->next = group_end(s, s->next)) {
        struct candidate *first = candidate_at(s, s->next);
        struct page_id ticket = guard_of(&first->id);
        if (guard_kind_of(&ticket) == GUARD_TICKET && first->guard != GUARD_ENDED)
            task_request(task, order_read(s), &ticket, on_ticket, first);
    }
    if (task->pending)
        return;
    task->step = has_only_valid_tickets(s) ? separate_garbage : read_root;
    MUTANT(page_order, task->step = separate_garbage);
}

/* ---- candidates ---- */

static int compare_ids(const void *a, const void *b)
{
    return memcmp(&((const struct candidate *)a)->id, &((const struct candidate *)b)->id, PAGE_ID_BYTES);
}

/* Time decides only when a guard is ended by force. If its writer is alive, that writer merely has to start again. */
static void group_candidates(struct task *task)
{
    struct sweep *s = sweep_of(task);
    uint64_t now_ms = pager_time_ms(task->pager);
    task->step = NULL;
    if (candidate_count(s) == 0)
        return;
    qsort(s->candidates.data, candidate_count(s), sizeof(struct candidate), compare_ids);
    for (size_t i = 0; i < candidate_count(s);) {
        struct candidate *first = candidate_at(s, i);
        uint64_t written_ms = 0;
        for (size_t end = group_end(s, i); i < end; i++)
            written_ms = max_u64(written_ms, candidate_at(s, i)->written_ms);
        if (written_ms <= now_ms && now_ms - written_ms >= task->pager->config.abandon_ms)
            first->guard = GUARD_ABANDONED;
        MUTANT(page_guard, if (first->guard == GUARD_ABANDONED) first->guard = GUARD_ENDED);
    }
    task->step = read_tickets;
    MUTANT(page_order, task->step = read_root);
}

int cursor_advance(struct kv_cursor *cursor, struct buf *key, const struct kv_scan_page *page)
{
    int rc = buf_set(key, bytes_of(page->next.key, page->next.key_len));
    *cursor = (struct kv_cursor){page->next.token, key->data, key->len};
    return rc;
}

static void on_listed(struct task *task, struct reply reply)
{
    struct sweep *s = sweep_of(task);
    for (uint32_t i = 0; i < reply.scan->count; i++) {
        const struct kv_scan_entry *entry = &reply.scan->entries[i];
        struct candidate c = {.written_ms = hlc_to_ms(entry->stamp.hlc)};
        if (bytes_eq(page_key_split(bytes_of(entry->key, entry->key_len), &c.id), buf_bytes(&s->key)))
            task_check(task, buf_append(&s->candidates, bytes_of(&c, sizeof c)));
    }
    task_check(task, cursor_advance(&s->cursor, &s->cursor_key, reply.scan));
    s->fence = FENCE_ALLOWED;
    if (reply.scan->done || candidate_count(s) >= CANDIDATES_MAX)
        task->step = group_candidates;
}

static void list_pages(struct task *task)
{
    struct sweep *s = sweep_of(task);
    struct pager_order scan = {.op = PAGER_SCAN,
                               .key = buf_bytes(&s->key),
                               .after = s->cursor,
                               .request.flags = KV_SLOPPY | KV_SCAN_PAGES_OF_KEY};
    task_request(task, scan, NULL, on_listed, NULL);
}

/* ---- the interface ---- */

struct sweep *sweep_create(struct pager *pager, struct bytes key)
{
    struct sweep *s = malloc(sizeof *s);
    if (!s)
        return NULL;
    *s = (struct sweep){.task.pager = pager,
                        .walk = {.task = &s->task,
                                 .pages = &s->reached,
                                 .wants = is_inner,
                                 .visit = require_page,
                                 .uses_cache = true}};
    page_set_init(&s->reached);
    if (buf_set(&s->key, key) == KV_OK)
        return s;
    free(s);
    return NULL;
}

void sweep_destroy(struct sweep *s)
{
    if (!s)
        return;
    task_cancel(&s->task);
    page_walk_deinit(&s->walk);
    page_set_clear(&s->reached);
    buf_deinit(&s->key);
    buf_deinit(&s->candidates);
    buf_deinit(&s->garbage);
    buf_deinit(&s->cursor_key);
    free(s);
}

int sweep_mark(struct sweep *s, pager_done_fn done, void *arg)
{
    bool lists = s->candidates.len == 0 && s->key.len <= PAGER_KEY_MAX_BYTES;
    return task_start(&s->task, lists ? list_pages : group_candidates, done, arg);
}

int sweep_delete(struct sweep *s, pager_done_fn done, void *arg)
{
    return task_start(&s->task, delete_garbage, done, arg);
}

static void on_collected(int status, const char *message, void *arg)
{
    struct sweep *s = arg;
    s->done(status, message, s->arg);
    sweep_destroy(s);
}

int pager_collect(struct pager *pager, struct bytes key, pager_done_fn done, void *arg)
{
    struct sweep *s = sweep_create(pager, key);
    if (!s)
        return KV_E_NO_MEMORY;
    s->done = done;
    s->arg = arg;
    int rc = sweep_mark(s, on_collected, s);
    if (rc != KV_OK)
        sweep_destroy(s);
    return rc;
}
