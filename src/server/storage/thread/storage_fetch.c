/* Completes a walk over the row cache that has all its keys, but lacks some values or has met unsure rows (rows_page).
 * The pool reads only these rows, so the cost follows the size of the answer and not that of the store.
 *
 * The pool's thread touches only `struct fetch`, because the page's entries hold references that the loop's thread counts. */
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "server/storage/thread/storage_state.h"

#define TREE_FETCH_MAX 256u /* With more unsure rows, the store hashes the partition this time. */

struct fetch {
    enum { FETCH_DUE, FETCH_OVER } state;
    const struct rows_want *wants;
    uint32_t count;
    uint32_t read; /* The first wants, whose rows are in `rows`. */
    int status;
    struct page_entry *entries; /* Of the page; NULL for a tree. */
    struct row rows[];
};

static bool begin(struct storage *s, struct storage_job *job, const struct rows_want *wants, uint32_t count)
{
    job->fetch = arena_alloc(&job->arena, sizeof *job->fetch + count * sizeof *job->fetch->rows);
    if (!job->fetch)
        return false;
    *job->fetch = (struct fetch){.state = FETCH_DUE, .wants = wants, .count = count};
    job->keeps = !s->full;
    return true;
}

static void release_page(struct storage_job *job, uint32_t from)
{
    for (uint32_t i = from; i < job->event.page.count; i++)
        blob_unref(job->event.page.entries[i].row.payload);
    job->event.page.count = from;
}

void fetch_for_page(struct storage *s, struct storage_job *job, const struct rows_page *page)
{
    if (!begin(s, job, page->wants, page->want_count)) {
        release_page(job, 0);
        return;
    }
    job->fetch->entries = page->entries;
}

/* A job tries this only once, because writes may make rows unsure again and again. */
void fetch_for_tree(struct storage *s, struct storage_job *job)
{
    struct token_run run = partitions_run(job->tree->partition, job->tree->partition, job->tree->partitions);
    struct rows_want *wants = job->fetch ? NULL : arena_alloc(&job->arena, TREE_FETCH_MAX * sizeof *wants);
    uint32_t count = wants ? rows_unsure(&s->rows, run, &job->arena, wants, TREE_FETCH_MAX) : 0;
    if (count > 0)
        (void)begin(s, job, wants, count);
}

bool fetch_is_due(const struct storage_job *job)
{
    return job->fetch && job->fetch->state == FETCH_DUE;
}

/* The rows may have grown since the walk, so their size is bounded again. */
void fetch_in_pool(struct storage_job *job)
{
    struct fetch *f = job->fetch;
    size_t bytes = 0, max_bytes = f->entries ? ROWS_PAGE_MAX_BYTES : TREE_READ_MAX_BYTES;
    while (f->status == KV_OK && f->read < f->count && bytes < max_bytes) {
        struct row *row = &f->rows[f->read];
        f->status = store_read(job->storage->store, f->wants[f->read++].key, STORE_ANY, false, row);
        bytes += blob_bytes(row->payload).len;
    }
}

/* The row as the job has asked for it. */
static struct row entry_row(const struct storage_job *job, const struct row *row)
{
    if (job->type == EF_STORE_RANGE)
        return row_visible_header(row, blob_bytes(row->payload));
    struct row head = *row;
    head.payload = NULL;
    return job->run.headers ? head : row_ref(row);
}

/* The page ends before the first row that was not read, and loses the rows that are gone or that fail the filter. */
static void complete_page(struct storage_job *job)
{
    struct fetch *f = job->fetch;
    if (f->read < f->count) {
        struct bytes last = f->entries[f->wants[f->read].entry - 1].key;
        release_page(job, f->wants[f->read].entry);
        job->event.page.next = (struct cursor){key_token(last), last};
        job->event.page.done = false;
    }
    uint32_t kept = 0, next = 0;
    for (uint32_t i = 0; i < job->event.page.count; i++) {
        struct page_entry entry = f->entries[i];
        if (next < f->read && f->wants[next].entry == i) {
            const struct row *row = &f->rows[next++];
            if (row_is_absent(row) || !row_filter_passes(job->run.filter, row))
                continue;
            entry.row = entry_row(job, row);
        }
        f->entries[kept++] = entry;
    }
    job->event.page.count = kept;
}

void fetch_done(struct storage *s, struct storage_job *job)
{
    struct fetch *f = job->fetch;
    f->state = FETCH_OVER;
    if (!f->entries) {
        list_push_back(&s->walks, &job->link);
    } else if (f->status == KV_OK) {
        complete_page(job);
        read_finish(s, job);
    } else { /* The store's own walk knows where a page ends before damage. */
        release_page(job, 0);
        read_cold(s, job);
    }
    for (uint32_t i = 0; i < f->read; i++) {
        if (f->status == KV_OK && job->keeps && !s->full)
            rows_fill(&s->rows, f->wants[i].key, &f->rows[i], f->wants[i].changes);
        row_release(&f->rows[i]);
    }
}
