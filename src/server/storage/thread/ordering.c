/* See ordering.h. */
#include "base/assert.h"
#include "kv_error.h"
#include "server/storage/thread/storage_state.h"

#define LOOP_ROWS_MAX 64U   /* A larger page reads the store only in the pool. */
#define LOOP_US       1000U /* For the reads of one page on the event loop. */

void ordering_init(struct ordering *o)
{
    pthread_mutex_init(&o->lock, NULL);
    list_init(&o->waiting);
}

void ordering_deinit(struct ordering *o)
{
    key_order_deinit(&o->keys);
    pthread_mutex_destroy(&o->lock);
}

/* ---- The set */

/* Under the lock. */
static void give_up(struct ordering *o, enum ordering_state state)
{
    key_order_deinit(&o->keys);
    o->state = state;
    o->outgrown_us = mono_us();
}

/* Returns whether the set still exists. */
static bool add(struct ordering *o, struct bytes key)
{
    pthread_mutex_lock(&o->lock);
    if (ordering_has_set(o) && (key_order_add(&o->keys, key) != KV_OK || o->keys.bytes > o->limit_bytes))
        give_up(o, ORDERING_OUTGROWN);
    pthread_mutex_unlock(&o->lock);
    return ordering_has_set(o);
}

void ordering_written(struct ordering *o, struct bytes key)
{
    if (ordering_has_set(o) && !collection_is_page_key(key))
        (void)add(o, key);
}

void ordering_deleted(struct ordering *o, struct bytes key)
{
    if (!ordering_has_set(o))
        return;
    pthread_mutex_lock(&o->lock);
    key_order_remove(&o->keys, key);
    pthread_mutex_unlock(&o->lock);
}

/* A larger cache ends the pause after an overflow, because the cache of a node that has just started is still growing. */
void ordering_limit(struct ordering *o, size_t cache_bytes)
{
    pthread_mutex_lock(&o->lock);
    size_t limit_bytes = cache_bytes / ORDERING_SHARE;
    if (o->state == ORDERING_OUTGROWN && limit_bytes > 2 * o->limit_bytes)
        o->state = ORDERING_NONE;
    if (o->state != ORDERING_OUTGROWN)
        o->limit_bytes = limit_bytes;
    if (o->keys.bytes > limit_bytes)
        give_up(o, ORDERING_OUTGROWN);
    pthread_mutex_unlock(&o->lock);
}

size_t ordering_bytes(struct ordering *o)
{
    pthread_mutex_lock(&o->lock);
    size_t bytes = o->keys.bytes;
    pthread_mutex_unlock(&o->lock);
    return bytes;
}

/* ---- Pages */

struct reader {
    struct storage *storage;
    enum { READER_ON_LOOP, READER_IN_POOL } place;
    uint64_t until_us; /* On the loop, no read of the store begins from this time on. */
    uint32_t reads;    /* In the pool. */
};

/* While the store answers from the kernel's page cache, a small page costs a third as much on the loop as in the pool. KV_E_AGAIN: the
 * pool has to read the page. */
static int read_header(struct reader *r, struct bytes key, struct row *header)
{
    struct storage *s = r->storage;
    if (r->place == READER_IN_POOL) {
        r->reads++;
        return store_read_visible(s->store, key, STORE_ANY, header);
    }
    if (rows_visible_header(&s->rows, key, header))
        return KV_OK;
    uint64_t began_us = mono_us();
    if (began_us >= r->until_us || s->disk_us >= STORAGE_WARM_US)
        return KV_E_AGAIN;
    int status = store_read_visible(s->store, key, STORE_SOON, header);
    read_measure(s, mono_us() - began_us);
    return status;
}

/* The keys are copied, so that no thread holds the lock while it reads the disk. KV_E_NOT_FOUND: the set is not ready. */
static int take_batch(struct ordering *o, const struct key_range *range, struct key_batch *batch)
{
    pthread_mutex_lock(&o->lock);
    int status = o->state == ORDERING_READY ? key_order_first(&o->keys, range, batch) : KV_E_NOT_FOUND;
    pthread_mutex_unlock(&o->lock);
    return status;
}

static int fill_from_set(struct reader *reader, struct range_page *page)
{
    struct key_range rest = page->wanted;
    struct key_batch batch = {0};
    struct key_bound passed;
    int status = KV_OK;
    for (size_t at = 0; status == KV_OK; at++) {
        if (at == key_batch_count(&batch) || !key_range_has(&rest, key_batch_at(&batch, at))) {
            at = 0;
            if ((status = take_batch(&reader->storage->ordering, &rest, &batch)) != KV_OK ||
                key_batch_count(&batch) == 0)
                break;
        }
        struct bytes key = key_batch_at(&batch, at);
        struct row header;
        if ((status = read_header(reader, key, &header)) == KV_OK &&
            (status = range_page_offer(page, key, &header)) == KV_OK &&
            !range_page_rest(page, key, &header, &passed, &rest))
            break;
    }
    key_batch_deinit(&batch);
    return status;
}

static void end_page(struct storage_job *job, struct range_page *page, int status)
{
    range_page_finish(page, status, &job->arena, &job->event);
    job->event.page.op = job->op;
}

void ordering_read_in_pool(struct storage_job *job)
{
    struct range_page page;
    range_page_init(&page, job->ordered);
    struct reader reader = {job->storage, READER_IN_POOL, 0, 0};
    int status = fill_from_set(&reader, &page);
    job->count = reader.reads;
    end_page(job, &page, status == KV_E_NOT_FOUND ? store_fill_range(job->storage->store, &page) : status);
    range_page_deinit(&page);
}

static void read_page(struct storage *s, struct storage_job *job)
{
    struct range_page page;
    range_page_init(&page, job->ordered);
    struct reader reader = {s, READER_ON_LOOP, page.limit <= LOOP_ROWS_MAX ? mono_us() + LOOP_US : 0, 0};
    if (fill_from_set(&reader, &page) == KV_OK) {
        end_page(job, &page, KV_OK);
        read_finish(s, job);
    } else {
        read_cold(s, job);
    }
    range_page_deinit(&page);
}

/* ---- The build */

static int add_stored(void *ordering, uint64_t token, const struct packed_row *row)
{
    (void)token;
    return add(ordering, row->key) ? KV_OK : KV_E_NO_MEMORY;
}

static void slice_work(uv_work_t *work)
{
    struct storage *s = container_of(work, struct storage, ordering.work);
    s->ordering.pass_status = store_pass_keys(s->store, &s->ordering.pass, add_stored, &s->ordering);
}

static void slice_done(uv_work_t *work, int status);

static void queue_slice(struct storage *s)
{
    int rc = uv_queue_work(s->loop, &s->ordering.work, slice_work, slice_done);
    KV_ASSERT(rc == 0);
    s->ordering.is_in_pool = true;
    s->pool_jobs++;
}

static void slice_done(uv_work_t *work, int status)
{
    (void)status; /* The work is never cancelled. */
    struct storage *s = container_of(work, struct storage, ordering.work);
    struct ordering *o = &s->ordering;
    s->pool_jobs--;
    o->is_in_pool = false;
    if (s->joined)
        return;
    if (o->state == ORDERING_BUILDING && o->pass_status == KV_E_AGAIN) {
        queue_slice(s);
        return;
    }
    pthread_mutex_lock(&o->lock);
    if (o->state == ORDERING_BUILDING && o->pass_status == KV_OK)
        o->state = ORDERING_READY;
    else if (o->state == ORDERING_BUILDING)
        give_up(o, ORDERING_NONE);
    pthread_mutex_unlock(&o->lock);
    while (!list_empty(&o->waiting))
        read_page(s, container_of(list_pop_front(&o->waiting), struct storage_job, link));
}

/* A write that a full disk has refused earlier may yet turn up in the store, behind the build's back. */
static void build_if_due(struct storage *s)
{
    struct ordering *o = &s->ordering;
    if (ordering_has_set(o) || o->is_in_pool || s->full || s->joined)
        return;
    pthread_mutex_lock(&o->lock);
    if (o->state == ORDERING_NONE || mono_us() >= o->outgrown_us + ORDERING_RETRY_US)
        o->state = ORDERING_BUILDING;
    pthread_mutex_unlock(&o->lock);
    if (o->state != ORDERING_BUILDING)
        return;
    o->pass = (struct key_pass){0};
    queue_slice(s);
}

void ordering_start_job(struct storage *s, struct storage_job *job)
{
    build_if_due(s);
    if (s->ordering.is_in_pool && indexing_status(s).state != INDEX_READY)
        list_push_back(&s->ordering.waiting, &job->link);
    else
        read_page(s, job);
}
