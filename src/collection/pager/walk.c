#include "collection/pager/walk.h"

#include <stdlib.h>

#include "collection/pager/state.h"

static int reach(const struct page_id *id, bool is_leaf, void *arg)
{
    struct walk *walk = arg;
    struct page_record *record = page_set_note(walk->pages, buf_bytes(&walk->key), id);
    if (!record)
        return KV_E_NO_MEMORY;
    if (record->walk == walk->pages->walks)
        return KV_E_CORRUPT; /* A tree reaches no page twice. */
    record->walk = walk->pages->walks;
    record->is_leaf = is_leaf;
    list_remove(&record->queued);
    if (!walk->wants || walk->wants(walk, record))
        list_push_back(&walk->queue, &record->queued);
    return KV_OK;
}

void page_walk_deinit(struct walk *walk)
{
    if (list_linked(&walk->queue))
        page_queue_clear(&walk->queue);
    buf_deinit(&walk->key);
}

void page_walk_begin(struct walk *walk, struct bytes root)
{
    page_walk_deinit(walk);
    list_init(&walk->queue);
    walk->pages->walks++;
    walk->task->walk = walk;
    if (collection_is_root(root) && task_check(walk->task, buf_set(&walk->key, root_key(root))))
        task_check(walk->task, root_each_child(root, reach, walk));
}

static void enter(struct walk *walk, struct page_record *record, struct bytes page)
{
    if (page.len == 0 || record->is_leaf || task_check(walk->task, page_each_child(page, reach, walk)))
        walk->visit(walk, record, page);
}

static void on_page(struct task *task, struct reply reply)
{
    struct walk *walk = task->walk;
    struct page_record *record = reply.item;
    if (walk->uses_cache && !record->is_leaf)
        cache_add(task->pager, buf_bytes(&walk->key), &record->id, reply_value(reply));
    enter(walk, record, reply_value(reply));
}

bool page_walk_advance(struct walk *walk)
{
    struct task *task = walk->task;
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    for (struct page_record *record; task_has_room(task) && (record = page_queue_pop(&walk->queue));) {
        struct bytes key = buf_bytes(&walk->key), page = blob_bytes(record->page);
        if (page.len == 0 && walk->uses_cache)
            page = cache_find(task->pager, key, &record->id, &arena);
        if (page.len)
            enter(walk, record, page);
        else
            task_fetch_page(task, key, &record->id, on_page, record);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
    return task->status == KV_OK && task->pending == 0;
}

/* ---- whether a missing page is lost ---- */

struct diagnosis {
    struct walk walk;
    struct page_set pages;
    struct page_id missing;
    struct buf key;
};

void task_fail_as_lost(struct task *task)
{
    task->pager->stats.pages_lost++;
    task_fail(task, KV_E_CORRUPT,
              "a page of the collection is lost; restore the key from a backup, or keep the remaining "
              "elements with 'kvcli collections salvage KEY'");
}

static bool may_lead_to_missing(const struct walk *walk, const struct page_record *record)
{
    return !record->is_leaf || page_id_eq(&record->id, &walk->task->diagnosis->missing);
}

static void check_page(struct walk *walk, struct page_record *record, struct bytes page)
{
    if (page.len == 0 && page_id_eq(&record->id, &walk->task->diagnosis->missing))
        task_fail_as_lost(walk->task);
}

static void search(struct task *task)
{
    if (!page_walk_advance(&task->diagnosis->walk))
        return;
    task->pager->stats.restarts++;
    task_fail(task, KV_E_STALE, "the collection has changed while its pages were read; try again");
}

static void on_root(struct task *task, struct reply reply)
{
    page_walk_begin(&task->diagnosis->walk, reply_value(reply));
}

static void read_root(struct task *task)
{
    task_request(task, order_strict_get(buf_bytes(&task->diagnosis->key)), NULL, on_root, NULL);
    task->step = search;
}

void diagnosis_begin(struct task *task, struct bytes key, const struct page_id *id)
{
    struct diagnosis *d = task->diagnosis = malloc(sizeof *d);
    if (!d) {
        task_check(task, KV_E_NO_MEMORY);
        return;
    }
    *d = (struct diagnosis){.walk = {.task = task,
                                     .pages = &d->pages,
                                     .wants = may_lead_to_missing,
                                     .visit = check_page,
                                     .uses_cache = true},
                            .missing = *id};
    page_set_init(&d->pages);
    task_drop_requests(task);
    task_check(task, buf_set(&d->key, key));
    task->step = read_root;
}

void diagnosis_destroy(struct diagnosis *d)
{
    if (!d)
        return;
    page_walk_deinit(&d->walk);
    page_set_clear(&d->pages);
    buf_deinit(&d->key);
    free(d);
}
