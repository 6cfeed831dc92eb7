#include <stdlib.h>

#include "base/mutant.h"
#include "collection/pager/state.h"
#include "collection/pager/whole.h"
#include "model/collection/expiry.h"
#include "model/collection/collection.h"

/* A reader bypasses the cache, which could hide the loss of a page. */
struct reader {
    struct task task;
    struct walk walk;
    struct page_set own_pages;
    struct page_source source;
    struct buf key, root;
    enum pager_read_mode mode;
    size_t limit_bytes;
    uint32_t attempts;
    uint32_t doubtful_pages; /* This walk has missed them, but they may have been collected. */
    bool has_read_root;      /* The root comes from a strict read that followed all earlier walks. */
    struct pager_result result;
    pager_result_fn done;
    void *arg;
};

static struct reader *reader_of(struct task *task)
{
    return container_of(task, struct reader, task);
}

static struct bytes find(struct page_source *source, struct bytes key, const struct page_id *id,
                         enum page_need need, struct arena *arena)
{
    (void)need, (void)arena;
    const struct page_record *record =
        page_set_find(container_of(source, struct reader, source)->walk.pages, key, id);
    return blob_bytes(record ? record->page : NULL);
}

static void assemble(struct task *task)
{
    struct reader *r = reader_of(task);
    struct bytes root = buf_bytes(&r->root);
    bool salvages = r->mode == PAGER_READ_SALVAGE;
    MUTANT(page_missing, salvages = true);
    MUTANT(page_closure, salvages = true);
    int rc = (salvages ? root_salvage : root_assemble)(root, &r->source, &r->result.value);
    task_check(task, rc == KV_E_AGAIN ? KV_E_CORRUPT : rc);
    r->result.items = collection_count(root);
    r->result.lost_items = r->result.items - collection_count(buf_bytes(&r->result.value));
    task->step = NULL;
}

static void take_page(struct walk *walk, struct page_record *record, struct bytes page)
{
    struct reader *r = reader_of(walk->task);
    MUTANT(page_missing, if (page.len == 0) return);
    if (page.len) {
        task_check(&r->task, page_set_keep(walk->pages, record, page));
    } else if (r->mode == PAGER_READ_EXACT) {
        diagnosis_begin(&r->task, buf_bytes(&walk->key), &record->id);
    } else if (record->state != PAGE_MISSING || !r->has_read_root) {
        record->state = PAGE_MISSING;
        r->doubtful_pages++;
    } else if (r->mode == PAGER_READ_SALVAGE) {
        r->result.lost_pages++;
    } else {
        task_fail_as_lost(&r->task);
    }
}

/* A walk that has missed an inner page has not reached all the pages that are still useful, so a page outlasts a few walks. */
static void drop_old_pages(struct page_set *pages)
{
    enum { WALKS_KEPT = 3 };
    list_each_safe (it, &pages->records) {
        struct page_record *record = container_of(it, struct page_record, link);
        if (record->walk + WALKS_KEPT <= pages->walks)
            page_set_remove(pages, record);
    }
}

static void read_root(struct task *task);

static void read_pages(struct task *task)
{
    struct reader *r = reader_of(task);
    if (!page_walk_advance(&r->walk))
        return;
    drop_old_pages(r->walk.pages);
    task->pager->stats.restarts += r->doubtful_pages > 0;
    task->step = r->doubtful_pages ? read_root : assemble;
}

static void begin_walk(struct task *task)
{
    struct reader *r = reader_of(task);
    struct bytes root = buf_bytes(&r->root);
    r->doubtful_pages = r->result.lost_pages = 0;
    if (!collection_is_root(root)) {
        task_check(task, buf_set(&r->result.value, root));
        task->step = NULL;
    } else if (r->limit_bytes && collection_counted_bytes(root) > r->limit_bytes) {
        task_fail(task, KV_E_TOO_LARGE, "the collection has %zu bytes; the limit of this request is %zu",
                  collection_counted_bytes(root), r->limit_bytes);
    } else if (r->attempts++ == PAGER_READ_ATTEMPTS) {
        task_fail(task, KV_E_STALE,
                  "the collection changes faster than it can be read; %u attempts have failed",
                  PAGER_READ_ATTEMPTS);
    } else {
        page_walk_begin(&r->walk, root);
        task->step = read_pages;
        MUTANT(page_closure, if (r->attempts > 1) task->step = assemble);
    }
}

static void on_root(struct task *task, struct reply reply)
{
    struct reader *r = reader_of(task);
    r->has_read_root = true;
    r->result.is_newer |= r->root.len && !version_eq(r->result.version, reply.result->stamp);
    r->result.version = reply.result->stamp;
    r->result.expires_ms = reply.result->ttl_ms;
    struct expiry_summary fields;
    r->result.row_is_short = reply.status == KV_OK && r->result.expires_ms &&
                             expiry_summarize(reply_value(reply), 0, &fields) &&
                             expiry_row_is_short(&fields, r->result.expires_ms);
    if (task_check(task, reply.status))
        task_check(task, buf_set(&r->root, reply_value(reply)));
}

static void read_root(struct task *task)
{
    task_request(task, order_strict_get(buf_bytes(&reader_of(task)->key)), NULL, on_root, NULL);
    task->step = begin_walk;
}

static void destroy(struct reader *r)
{
    page_walk_deinit(&r->walk);
    page_set_clear(&r->own_pages);
    buf_deinit(&r->key);
    buf_deinit(&r->root);
    free(r);
}

static void finish(int status, const char *message, void *arg)
{
    struct reader *r = arg;
    struct pager_result result = r->result;
    pager_result_fn done = r->done;
    void *done_arg = r->arg;
    destroy(r);
    result.status = status;
    result.message = message;
    done(&result, done_arg);
    buf_deinit(&result.value);
}

int pager_read(struct pager *pager, const struct pager_read *read, pager_result_fn done, void *arg)
{
    struct reader *r = malloc(sizeof *r);
    if (!r)
        return KV_E_NO_MEMORY;
    *r = (struct reader){.task.pager = pager,
                         .walk = {.task = &r->task,
                                  .pages = read->view ? &read->view->pages : &r->own_pages,
                                  .visit = take_page},
                         .source.find = find,
                         .mode = read->mode,
                         .limit_bytes = read->limit_bytes,
                         .result = {.version = read->version, .expires_ms = read->expires_ms},
                         .done = done,
                         .arg = arg};
    page_set_init(&r->own_pages);
    int rc = buf_set(&r->key, read->key);
    rc = rc ? rc : buf_set(&r->root, read->root);
    rc = rc ? rc : task_start(&r->task, read->root.len ? begin_walk : read_root, finish, r);
    if (rc != KV_OK)
        destroy(r);
    return rc;
}
