/* Group commit and reads around the store's port; see storage.h.
 *
 * The thread owns `store_write` while it is busy; the loop's thread may write only when the thread is idle
 * and its queue is empty, which `busy` under the mutex decides. */
#include <sched.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"
#include "kv_error.h"
#include "server/storage/thread/memory.h"
#include "server/storage/thread/storage_state.h"

/* Under the lock, which is free meanwhile: until then, or until there may be something new. */
static void wait_until(struct storage *s, uint64_t until_us)
{
    struct timespec t = {.tv_sec = (time_t)(until_us / 1000000),
                         .tv_nsec = (long)(until_us % 1000000) * 1000};
    pthread_cond_timedwait(&s->work, &s->lock, &t);
}

/* Until there is something to write, or it is time to sync or to look for space. */
static void wait_for_work(struct storage *s)
{
    uint64_t until_us = mono_us() + (s->full ? STORAGE_RECOVER_US : STORAGE_SPACE_US);
    uint64_t unsynced_us = s->unsynced_since_us;
    if (store_damaged(s->store) && s->mend_us < until_us)
        until_us = s->mend_us;
    until_us = min_u64(until_us, s->indexing.due_us);
    if (unsynced_us && unsynced_us + STORAGE_INTERVAL_US < until_us)
        until_us = unsynced_us + STORAGE_INTERVAL_US;
    wait_until(s, until_us);
}

/* A slow disk, until the fault is taken back. */
static void be_slow(struct storage *s, uint64_t begun_us)
{
    while (mono_us() < begun_us + s->slow_disk_ms * UINT64_C(1000))
        wait_until(s, begun_us + s->slow_disk_ms * UINT64_C(1000));
}

/* Where processors are scarce, other threads that are ready to run have more rows for the batch: a quarter
 * fewer syncs at 50 clients. Where they are not, this costs nothing. */
static void let_gather(struct storage *s)
{
    pthread_mutex_unlock(&s->lock);
    sched_yield();
    pthread_mutex_lock(&s->lock);
}

/* Under the lock: what the loop's thread did not ask for. */
static void complete(struct storage *s, struct storage_job *told)
{
    if (!told)
        return;
    list_push_back(&s->completed, &told->link);
    uv_async_send(&s->wake);
}

/* Under the lock. The writes before this step have been acknowledged already. */
static void step_index(struct storage *s)
{
    if (!indexing_is_due(s))
        return;
    s->busy = true;
    pthread_mutex_unlock(&s->lock);
    indexing_step(s);
    pthread_mutex_lock(&s->lock);
    s->busy = false;
}

static void *run_thread(void *arg)
{
    struct storage *s = arg;
    pthread_mutex_lock(&s->lock);
    for (;;) {
        while (list_empty(&s->queue) && !s->stopping) {
            wait_for_work(s);
            if (!list_empty(&s->queue))
                break;
            if (s->inline_busy) {
                indexing_postpone(s);
                continue;
            }
            s->busy = true; /* keeps the loop's thread away from the store's write side */
            bool compacts = s->compacts = s->compaction_wanted;
            pthread_mutex_unlock(&s->lock);
            watch_directory(s);
            if (compacts)
                store_begin_compacting(s->store);
            try_recover(s);
            store_collect_garbage(s->store, mono_us() / 1000);
            sync_if_due(s, false);
            indexing_step(s);
            struct storage_job *told = mend_step(s);
            pthread_mutex_lock(&s->lock);
            complete(s, told);
            s->published = s->writes;
            s->busy = false;
        }
        if (list_empty(&s->queue))
            break; /* stopping, and nothing is left */
        s->busy = true;
        let_gather(s);
        struct list mine;
        list_init(&mine);
        list_splice(&mine, &s->queue);
        uint64_t begun_us = mono_us();
        be_slow(s, begun_us);
        pthread_mutex_unlock(&s->lock);
        write_all(s, &mine);
        sync_if_due(s, false);
        try_recover(s); /* also when there is never nothing to write */
        jobs_set_took(&mine, begun_us);
        store_collect_garbage(s->store, mono_us() / 1000);
        count_slow(s, begun_us);
        struct storage_job *told = mend_step(s);
        pthread_mutex_lock(&s->lock);
        list_splice(&s->completed, &mine);
        complete(s, told);
        s->published = s->writes;
        s->busy = false;
        uv_async_send(&s->wake);
        step_index(s);
    }
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

/* ---- the loop's side ---- */

void gather(struct storage *s, struct storage_job *job)
{
    list_push_back(&s->gathered, &job->link);
    s->cache_queries += job->type == EF_STORE_HAS && job->flag;
    s->gathered_count++;
}

void storage_loop_wanted(struct storage *s)
{
    s->quiet_turns = 0;
}

int storage_submit(struct storage *s, struct effect *effect)
{
    if (s->gathered_count && job_add_put(container_of(s->gathered.prev, struct storage_job, link), effect)) {
        s->gathered_count++;
        s->scheduling.report.in_flight++;
        return KV_OK;
    }
    struct storage_job *job;
    enum work_class work = background_classify(s, effect);
    bool can_wait = effect->type == EF_STORE_READ && effect->read.with_write;
    int rc = job_create(s, effect, &job);
    if (rc != KV_OK || background_submit(s, job, work))
        return rc;
    if (job_is_write(job)) {
        gather(s, job);
    } else {
        if (!can_wait)
            storage_loop_wanted(s);
        list_push_back(&s->postponed, &job->link);
    }
    return KV_OK;
}

/* To `finished`, when the rows in memory know what was done. */
static void finish_writes(struct storage *s, struct list *jobs)
{
    uint32_t i = 0;
    list_each (it, jobs) {
        if (i++ % ROWS_EXPECTED == 0)
            rows_foresee(&s->rows, it, jobs);
        struct storage_job *job = container_of(it, struct storage_job, link);
        rows_follow(s, job);
        s->cache_queries -= job->type == EF_STORE_HAS && job->flag;
        if (job->type == EF_STORE_WRITE)
            s->heard_batch = job->batch;
    }
    list_splice(&s->finished, jobs);
}

static void collect_completed(struct storage *s)
{
    struct list mine;
    list_init(&mine);
    pthread_mutex_lock(&s->lock);
    list_splice(&mine, &s->completed);
    pthread_mutex_unlock(&s->lock);
    finish_writes(s, &mine);
}

static bool is_small(const struct storage *s)
{
    size_t bytes = 0;
    list_each (it, &s->gathered) {
        const struct storage_job *job = container_of(it, struct storage_job, link);
        if (job->type == EF_STORE_DELETE || job->type == EF_STORE_HAS || job->type == EF_STORE_EXPIRE)
            return false; /* many keys, perhaps cold */
        bytes += job_payload_bytes(job);
    }
    return bytes <= STORAGE_INLINE_MAX_BYTES;
}

/* Under the lock. */
static bool is_at_rest(const struct storage *s)
{
    return !s->busy && list_empty(&s->queue) && list_empty(&s->completed) && !s->full &&
           !store_damaged(s->store);
}

bool storage_at_rest(struct storage *s)
{
    pthread_mutex_lock(&s->lock);
    bool rests = is_at_rest(s);
    pthread_mutex_unlock(&s->lock);
    return rests;
}

/* Whether what was gathered is better written here and now: it saves two changes of threads. A lone client's write
 * is; others are if nothing would have to wait, and they are not so many that two threads are worth it. None overtakes
 * what the thread has completed: the rows in memory hear of everything in its order. Called under the lock. */
static bool inline_is_better(const struct storage *s)
{
    if (!is_at_rest(s) || s->slow_disk_ms)
        return false;
    bool alone = s->crowded_turns == 0;
    bool quiet = s->quiet_turns >= STORAGE_INLINE_QUIET && s->gathered_count <= STORAGE_INLINE_MAX;
    return s->published.mean_sync_us < STORAGE_INLINE_MAX_US && (alone || quiet) && is_small(s);
}

bool storage_linger(struct storage *s)
{
    bool lone = s->gathered_count == 1 && s->crowded_turns == 0;
    if (s->gathered_count == 0 || lone || s->mode != SYNC_ALWAYS || s->quiet_turns < STORAGE_INLINE_QUIET ||
        !list_empty(&s->finished))
        return false;
    pthread_mutex_lock(&s->lock);
    bool here = inline_is_better(s);
    pthread_mutex_unlock(&s->lock);
    uint64_t began_us = mono_us();
    if (!here || !linger_should_yield(&s->linger, began_us))
        return false;
    sched_yield();
    return linger_yielded(&s->linger, began_us, mono_us());
}

static void start_writing(struct storage *s)
{
    if (s->gathered_count == 0)
        return;
    linger_batch_written(&s->linger);
    s->quiet_turns++;
    s->crowded_turns =
        s->gathered_count > 1 ? STORAGE_INLINE_LONE : s->crowded_turns - (s->crowded_turns > 0);
    pthread_mutex_lock(&s->lock);
    bool here = inline_is_better(s);
    bool was_timed = s->unsynced_since_us != 0;
    if (!here) {
        bool was_empty = list_empty(&s->queue);
        list_splice(&s->queue, &s->gathered);
        if (was_empty && !s->busy)
            pthread_cond_signal(&s->work);
    } else {
        s->inline_busy = true;
    }
    pthread_mutex_unlock(&s->lock);
    s->gathered_count = 0;
    if (!here)
        return;
    uint64_t begun_us = mono_us();
    write_all(s, &s->gathered);
    jobs_set_took(&s->gathered, begun_us);
    count_slow(s, begun_us);
    finish_writes(s, &s->gathered);
    s->writes.inline_writes++;
    pthread_mutex_lock(&s->lock);
    s->published = s->writes;
    s->inline_busy = false;
    if (s->full || (s->unsynced_since_us && !was_timed))
        pthread_cond_signal(&s->work); /* so that it waits with a shorter time-out from now on */
    pthread_mutex_unlock(&s->lock);
}

/* A thread that is never idle meanwhile writes enough for the store to begin by itself. */
void storage_want_compaction(struct storage *s)
{
    pthread_mutex_lock(&s->lock);
    s->compaction_wanted = true;
    if (!s->compacts)
        pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
}

void storage_look_for_garbage(struct storage *s)
{
    if (!store_has_garbage(s->store))
        return;
    pthread_mutex_lock(&s->lock);
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
}

/* A read has met damage while the thread was waiting for something to write. */
static void wake_to_mend(struct storage *s)
{
    bool damaged = store_damaged(s->store);
    if (damaged && !s->mending) {
        pthread_mutex_lock(&s->lock);
        pthread_cond_signal(&s->work);
        pthread_mutex_unlock(&s->lock);
    }
    s->mending = damaged;
}

uint32_t storage_flush(struct storage *s, uint32_t max)
{
    uint32_t count = 0;
    bool more = true;
    background_report(s);
    background_admit(s);
    read_continue(s);
    walk_continue(s);
    wake_to_mend(s);
    start_writing(s);
    if (rows_must_shrink(s))
        rows_sweep(&s->rows);
    while (more && count < max && !list_empty(&s->finished)) {
        struct storage_job *job = container_of(list_pop_front(&s->finished), struct storage_job, link);
        count += job->put_count ? min_u32(job->put_count, max - count) : 1;
        more = background_deliver(s, job);
        read_continue(s);
    }
    background_report(s);
    return count;
}

bool storage_pending(const struct storage *s)
{
    return s->gathered_count > 0 || !list_empty(&s->finished) || !list_empty(&s->postponed) ||
           s->scheduling.changed || walk_pending(s) || rows_must_shrink(s);
}

static void on_wake(uv_async_t *wake)
{
    collect_completed(container_of(wake, struct storage, wake));
}

int storage_create(uv_loop_t *loop, struct store *store, enum sync_mode mode, storage_done *done, void *arg,
                   struct storage **out)
{
    struct storage *s = calloc(1, sizeof *s);
    if (!s)
        return KV_E_NO_MEMORY;
    s->loop = loop;
    s->store = store;
    s->mode = mode;
    s->disk_us = STORAGE_WARM_US;       /* the first reads tell */
    s->durable = store_sequence(store); /* opening has flushed what was in the log */
    s->done = done;
    s->arg = arg;
    list_init(&s->gathered);
    list_init(&s->finished);
    list_init(&s->postponed);
    list_init(&s->cold);
    list_init(&s->background);
    list_init(&s->walks);
    list_init(&s->spare);
    list_init(&s->queue);
    list_init(&s->completed);
    pthread_mutex_init(&s->lock, NULL);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&s->work, &monotonic);
    pthread_condattr_destroy(&monotonic);
    s->loader.in_vain = SEGMENT_NONE;
    s->indexing.due_us = INDEXING_IDLE;
    ordering_init(&s->ordering);
    if (rows_init(&s->rows) != KV_OK || uv_async_init(loop, &s->wake, on_wake) != 0 ||
        pthread_create(&s->thread, NULL, run_thread, s) != 0) {
        rows_deinit(&s->rows);
        free(s);
        return KV_E_NO_MEMORY;
    }
    background_init(s);
    s->rows.limit_bytes = MEMORY_LEAST_BYTES;
    /* A key takes more room in memory than in the index, so the cache need not load keys to learn that they do not fit. Obsolete
     * entries may make this figure too high, until the first count corrects it. */
    s->rows.keys_need_bytes = (size_t)store_index_status(store).bytes;
    ordering_limit(&s->ordering, MEMORY_LEAST_BYTES);
    struct gaps gaps;
    (void)store_gaps(store, &gaps);
    struct storage_job *told = gaps.count ? job_of_gaps(s) : NULL;
    if (told)
        list_push_back(&s->finished, &told->link);
    *out = s;
    return KV_OK;
}

void storage_slow_disk(struct storage *s, uint32_t ms)
{
    pthread_mutex_lock(&s->lock);
    s->slow_disk_ms = ms;
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
}

struct storage_counters storage_counters(struct storage *s)
{
    pthread_mutex_lock(&s->lock);
    struct storage_counters c = s->published;
    pthread_mutex_unlock(&s->lock);
    c.cached_reads = s->reads.cached_reads;
    c.row_cache_hits = s->reads.row_cache_hits;
    c.rows_held = s->rows.count;
    c.pages_held = s->rows.pages;
    c.rows_bytes = s->rows.bytes;
    c.rows_whole = s->rows.complete * UINT64_C(100) / ROWS_SEGMENTS;
    c.rows_loading = s->loader.running;
    c.key_order_state = s->ordering.state;
    c.key_order_bytes = ordering_bytes(&s->ordering);
    c.cold_reads = s->reads.cold_reads;
    c.pages = s->reads.pages;
    return c;
}

bool storage_full(const struct storage *s)
{
    return s->full;
}

bool storage_reads(const struct storage *s)
{
    return s->pool_jobs > 0;
}

void storage_stop(struct storage *s)
{
    background_stop(s);
    start_writing(s);
    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
    pthread_join(s->thread, NULL);
    s->joined = true;
    sync_if_due(s, true);
    collect_completed(s);
    walk_keep_hashes(s);
    uv_close((uv_handle_t *)&s->wake, NULL);
}

void storage_destroy(struct storage *s)
{
    KV_ASSERT(s->joined && s->pool_jobs == 0);
    struct list *const left[] = {&s->finished, &s->postponed,        &s->cold, &s->background,
                                 &s->walks,    &s->ordering.waiting, &s->spare};
    struct list *node;
    for (size_t i = 0; i < sizeof left / sizeof *left; i++)
        while ((node = list_pop_front(left[i])) != NULL)
            if (left[i] == &s->spare)
                job_free(container_of(node, struct storage_job, link));
            else
                storage_job_release(container_of(node, struct storage_job, link));
    rows_deinit(&s->rows);
    ordering_deinit(&s->ordering);
    pthread_cond_destroy(&s->work);
    pthread_mutex_destroy(&s->lock);
    free(s);
}
