#include "collection/pager/view.h"

#include <stdlib.h>

#include "collection/pager/state.h"

static int want(struct page_view *view, struct bytes key, const struct page_id *id, enum page_need need)
{
    if (!bytes_eq(view->last_key, key))
        view->last_key = arena_copy(&view->keys, key);
    struct page_record *record = view->last_key.len ? page_set_note(&view->pages, key, id) : NULL;
    if (!record)
        return KV_E_NO_MEMORY;
    record->key = view->last_key;
    record->is_counted |= need == PAGE_ONCE; /* The page does not stay, so its arrival adds nothing. */
    list_push_back(&view->wanted, &record->queued);
    return KV_OK;
}

/* Each required page counts once, whether it is cached or fetched, so a warm gateway refuses what a cold one refuses. */
static int count_page(struct page_view *view, struct page_record *record, struct bytes page)
{
    if (!record)
        return KV_E_NO_MEMORY;
    view->counted_bytes += record->is_counted ? 0 : page.len;
    record->is_counted = true;
    return view->counted_bytes > view->limit_bytes ? KV_E_TOO_LARGE : KV_OK;
}

static struct bytes find(struct page_source *source, struct bytes key, const struct page_id *id,
                         enum page_need need, struct arena *arena)
{
    struct page_view *view = container_of(source, struct page_view, source);
    if (view->counted_bytes > view->limit_bytes) {
        source->status = KV_E_TOO_LARGE;
        return (struct bytes){0};
    }
    struct page_record *record = page_set_find(&view->pages, key, id);
    bool is_kept = record && record->page;
    struct bytes page =
        is_kept ? arena_copy(arena, blob_bytes(record->page)) : cache_find(view->task.pager, key, id, arena);
    if (need == PAGE_OPTIONAL || (record && list_linked(&record->queued)))
        return page;
    int rc = KV_OK;
    if (page.len == 0) /* A kept page is missed only if the arena is full. */
        rc = is_kept ? KV_E_TOO_LARGE : want(view, key, id, need);
    else if (need == PAGE_REQUIRED)
        rc = count_page(view, page_set_note(&view->pages, key, id), page);
    else if (is_kept && source->status == KV_OK)
        page_set_remove(&view->pages, record);
    if (rc == KV_OK)
        return page;
    source->status = rc;
    return (struct bytes){0};
}

void page_view_init(struct page_view *view, struct pager *pager, size_t limit_bytes)
{
    *view = (struct page_view){.task.pager = pager, .source.find = find, .limit_bytes = limit_bytes};
    page_set_init(&view->pages);
    list_init(&view->wanted);
    arena_init(&view->keys, SIZE_MAX / 2);
}

void page_view_deinit(struct page_view *view)
{
    task_cancel(&view->task);
    page_set_clear(&view->pages);
    arena_deinit(&view->keys);
}

struct page_view *page_view_create(struct pager *pager, size_t limit_bytes)
{
    struct page_view *view = malloc(sizeof *view);
    if (view)
        page_view_init(view, pager, limit_bytes);
    return view;
}

void page_view_destroy(struct page_view *view)
{
    if (view)
        page_view_deinit(view);
    free(view);
}

struct page_source *page_view_source(struct page_view *view)
{
    return &view->source;
}

size_t page_view_bytes(const struct page_view *view)
{
    return view->pages.bytes;
}

static void on_page(struct task *task, struct reply reply)
{
    struct page_view *view = container_of(task, struct page_view, task);
    struct page_record *record = reply.item;
    struct bytes page = reply_value(reply);
    if (page.len == 0) {
        page_queue_clear(&view->wanted);
        diagnosis_begin(task, record->key, &record->id);
    } else if (count_page(view, record, page) != KV_OK) {
        page_queue_clear(&view->wanted);
        task_fail(task, KV_E_TOO_LARGE,
                  "the command needs more than %zu bytes of a collection at once; work on smaller ranges",
                  view->limit_bytes);
    } else {
        task_check(task, page_set_keep(&view->pages, record, page));
        cache_add(task->pager, record->key, &record->id, page);
    }
}

bool page_view_advance(struct page_view *view)
{
    struct task *task = &view->task;
    view->source.status = KV_OK;
    for (struct page_record *record; task_has_room(task) && (record = page_queue_pop(&view->wanted));)
        task_fetch_page(task, record->key, &record->id, on_page, record);
    return task->status == KV_OK && task->pending == 0;
}

static void fetch(struct task *task)
{
    if (page_view_advance(container_of(task, struct page_view, task)))
        task->step = NULL;
}

int page_view_fetch(struct page_view *view, pager_done_fn done, void *arg)
{
    return task_start(&view->task, fetch, done, arg);
}
