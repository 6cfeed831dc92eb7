/* Reads: from the rows in memory (storage_rows.c) or the engine's memory at once, from disk in libuv's pool. Everything here runs
 * on the loop's thread, but for read_in_pool.
 *
 *     submitted --> postponed --(memory)--> cached, or the disk is quick? --> finished --> stepped, released
 *                                             \--> cold --(a place in the pool)--> pool --> finished
 *
 * Most of what the engine has to read is in the kernel's page cache, where a large store has the greater part
 * of its rows after a start or a compaction. Then the way through the pool costs several times what the read
 * does. So the time that reads take is watched, and one that took long sends the next ones to the
 * pool again. */
#include "base/assert.h"
#include "kv_error.h"
#include "model/lock.h"
#include "server/storage/thread/storage_state.h"

static void set_read(struct storage_job *job, int status, struct row *row)
{
    job->event.type = EV_STORE_READ;
    job->event.read.op = job->op;
    job->event.read.status = status;
    job->event.read.row = *row;
    job->event.read.full = job->storage->full;
}

static void read_page(struct storage_job *job)
{
    struct store *store = job->storage->store;
    uint64_t omitted_hlc = 0;
    struct store_run asked = job->run, *run = &asked;
    if (job->type == EF_STORE_RANGE || (job->type == EF_STORE_ROWS && job->flag))
        asked.omitted_hlc = &omitted_hlc;
    struct page_entry *entries = NULL;
    uint32_t count = 0;
    bool done = false;
    struct cursor next = {0};
    int rc;
    if (job->type == EF_STORE_RANGE)
        rc = store_range(store, run, &job->arena, &entries, &count, &next, &done);
    else if (job->type == EF_STORE_HINTS)
        rc = store_hints(store, job->member, run->after, run->limit, &job->arena, &entries, &count, &next,
                         &done);
    else
        rc = store_rows(store, run, &job->arena, &entries, &count, &next, &done);
    job_set_page(job, rc, entries, rc == KV_OK ? count : 0, next, done);
    job->event.page.omitted_hlc = omitted_hlc;
}

static void add_total(uint32_t member, uint64_t count, uint64_t bytes, void *arg)
{
    struct storage_job *job = arg;
    if (job->count < MEMBERS_MAX)
        job->totals[job->count] = (struct hint_total){member, count, bytes};
    job->count++;
}

static void read_totals(struct storage_job *job)
{
    int rc = store_hint_totals(job->storage->store, add_total, job);
    job->event.type = EV_STORE_TOTALS;
    job->event.totals.op = job->op;
    job->event.totals.status = rc == KV_OK && job->count > MEMBERS_MAX ? KV_E_NO_MEMORY : rc;
    job->event.totals.count = job->count;
    job->event.totals.members = job->totals;
}

static void read_tree(struct storage_job *job)
{
    struct store_tree *tree = job->tree;
    struct store *store = job->storage->store;
    int rc = store_tree_hash(store, tree->partition, tree->partitions, job->flag, tree);
    job_set_tree(job, rc,
                 store_has_gap(store, partitions_run(tree->partition, tree->partition, tree->partitions)));
}

static void read_in_pool(struct storage_job *job)
{
    struct store *store = job->storage->store;
    if (fetch_is_due(job)) {
        fetch_in_pool(job);
        return;
    }
    if (job->type == EF_STORE_READ) {
        struct row row = row_absent();
        int rc = store_read(store, job->put.key, STORE_ANY, job->flag, &row);
        set_read(job, rc, &row);
        return;
    }
    if (job->type == EF_STORE_TREE) {
        read_tree(job);
        return;
    }
    if (job->type == EF_STORE_TOTALS)
        read_totals(job);
    else if (job->type == EF_STORE_ORDERED)
        ordering_read_in_pool(job);
    else
        read_page(job);
}

static void pool_work(uv_work_t *work)
{
    struct storage_job *job = container_of(work, struct storage_job, work);
    uint64_t begun_us = mono_us();
    read_in_pool(job);
    job->took_us = mono_us() - begun_us;
    job->schedule.cost_us += job->took_us;
}

static void start_cold(struct storage *s);

/* `job` is finished; the rows that it read count until they are released. */
void read_finish(struct storage *s, struct storage_job *job)
{
    const struct event *e = &job->event;
    if (e->type == EV_STORE_READ)
        job->read_bytes = (uint32_t)blob_bytes(e->read.row.payload).len;
    for (uint32_t i = 0; e->type == EV_STORE_PAGE && i < e->page.count; i++)
        job->read_bytes += (uint32_t)blob_bytes(e->page.entries[i].row.payload).len;
    s->read_bytes += job->read_bytes;
    list_push_back(&s->finished, &job->link);
}

/* Whether no client waits for it. */
static bool is_background(const struct storage_job *job)
{
    return job->type == EF_STORE_HINTS || job->type == EF_STORE_ROWS || job->type == EF_STORE_TREE ||
           job->type == EF_STORE_TOTALS;
}

/* What was read is in memory from now on. Not if the disk was full at the beginning or is now: what was
 * refused may turn up in the store meanwhile. */
static void keep_row(struct storage *s, const struct storage_job *job, int status, const struct row *row)
{
    if (status == KV_OK && job->keeps && !s->full)
        rows_fill(&s->rows, job->put.key, row, job->changes);
}

/* One that was slow counts for long. */
void read_measure(struct storage *s, uint64_t took_us)
{
    s->disk_us = took_us > s->disk_us ? took_us : s->disk_us - (s->disk_us - took_us + 7) / 8;
}

static void pool_done(uv_work_t *work, int status)
{
    (void)status; /* never cancelled */
    struct storage_job *job = container_of(work, struct storage_job, work);
    struct storage *s = job->storage;
    if (job->type == EF_STORE_READ) {
        read_measure(s, job->took_us);
        keep_row(s, job, job->event.read.status, &job->event.read.row);
    }
    if (job->type == EF_STORE_ORDERED && job->count)
        read_measure(s, job->took_us / job->count);
    s->pool_jobs--;
    s->pool_background -= is_background(job);
    if (fetch_is_due(job))
        fetch_done(s, job);
    else if (job->type == EF_STORE_TREE && job->event.tree.status == KV_OK && !s->joined)
        gather(s, job); /* What was found in a tree is recorded by the write side. */
    else
        read_finish(s, job);
    start_cold(s);
}

/* One background job is always let in, lest a store that is busy never repairs anything. */
static struct list *next_cold(struct storage *s)
{
    uint32_t background_max = list_empty(&s->cold) ? STORAGE_BACKGROUND_MAX : 1;
    if (!list_empty(&s->background) && s->pool_background < background_max)
        return &s->background;
    return list_empty(&s->cold) ? NULL : &s->cold;
}

static void start_cold(struct storage *s)
{
    struct list *from;
    while (!s->joined && s->pool_jobs < STORAGE_COLD_MAX && (from = next_cold(s)) != NULL) {
        struct storage_job *job = container_of(list_pop_front(from), struct storage_job, link);
        int rc = uv_queue_work(s->loop, &job->work, pool_work, pool_done);
        KV_ASSERT(rc == 0); /* fails without a function only */
        s->pool_jobs++;
        s->pool_background += is_background(job);
    }
}

void read_cold(struct storage *s, struct storage_job *job)
{
    list_push_back(is_background(job) ? &s->background : &s->cold, &job->link);
    start_cold(s);
}

/* While the disk is slow, only what the engine knows without it: its filters tell of most keys that have no row. */
static int read_from_store(struct storage *s, struct storage_job *job, struct row *row)
{
    int rc = KV_E_AGAIN;
    if (s->disk_us < STORAGE_WARM_US) {
        uint64_t begun_us = mono_us();
        rc = store_read(s->store, job->put.key, STORE_SOON, job->flag, row);
        job->took_us = mono_us() - begun_us;
        read_measure(s, job->took_us);
        s->reads.cold_reads++;
        return rc;
    }
    if (!rows_has(&s->rows, job->put.key))
        rc = store_read(s->store, job->put.key, STORE_CACHED, job->flag, row);
    s->reads.cached_reads += rc != KV_E_AGAIN;
    s->reads.cold_reads += rc == KV_E_AGAIN;
    return rc;
}

static bool read_from_memory(struct storage *s, struct bytes key, bool stamp_only, struct row *row)
{
    return rows_get(&s->rows, key, stamp_only, row) &&
           (row->payload || !row_is_overlaid(row) || rows_get(&s->rows, key, false, row));
}

static void count_hits(struct storage *s, uint32_t hits)
{
    s->reads.row_cache_hits += hits;
    s->reads.cached_reads += hits;
}

static bool complete_from_memory(struct storage *s, struct effect *e, struct event *done)
{
    if (!read_from_memory(s, e->read.key, e->read.stamp_only, &done->read.row) ||
        blob_bytes(done->read.row.payload).len > STORAGE_SMALL_ROW_BYTES) {
        row_release(&done->read.row);
        return false;
    }
    done->type = EV_STORE_READ;
    done->read.op = e->op;
    done->read.status = KV_OK;
    done->read.full = s->full;
    if (!e->read.with_write)
        storage_loop_wanted(s);
    e->type = EF_NONE;
    return true;
}

void storage_read_cached(struct storage *s, struct outbox *out, struct cached_reads *reads)
{
    struct effect *wanted[STEP_EVENTS_MAX];
    uint64_t tokens[STEP_EVENTS_MAX] = {0};
    uint32_t count = 0;
    for (struct effect *e = out->effects; e < out->effects + out->count && count < STEP_EVENTS_MAX; e++) {
        if (e->type == EF_STORE_READ && id_owner(e->op) == ID_REPLICA) {
            wanted[count] = e;
            tokens[count++] = key_token(e->read.key);
        }
    }
    rows_expect(&s->rows, tokens, count);
    reads->count = 0;
    for (uint32_t i = 0; i < count; i++)
        if (complete_from_memory(s, wanted[i], &reads->events[reads->count]))
            reads->causes[reads->count++] = wanted[i]->cause;
    count_hits(s, reads->count);
    s->scheduling.report.completed += reads->count;
}

/* On the loop's thread. KV_E_AGAIN: that would take too long. */
static int read_here(struct storage *s, struct storage_job *job, struct row *row)
{
    struct bytes key = job->put.key;
    if (read_from_memory(s, key, job->flag, row)) {
        count_hits(s, 1);
        return KV_OK;
    }
    job->changes = rows_changes(&s->rows, key);
    job->keeps = !s->full;
    int rc = read_from_store(s, job, row);
    keep_row(s, job, rc, row);
    return rc;
}

static void start_read(struct storage *s, struct storage_job *job)
{
    if (job->type == EF_STORE_READ) {
        struct row row = row_absent();
        int rc = read_here(s, job, &row);
        if (rc != KV_E_AGAIN) {
            set_read(job, rc, &row);
            read_finish(s, job);
            return;
        }
    } else if (job->type == EF_STORE_TREE) {
        /* After a start all partitions are compared, and few have changed: each way through the pool would wait behind
         * clients' reads. */
        if (!job->flag &&
            store_tree_known(s->store, job->tree->partition, job->tree->partitions, job->tree)) {
            job_set_tree(job, KV_OK, false);
            read_finish(s, job);
            return;
        }
    } else if (job->type == EF_STORE_ORDERED) {
        s->reads.pages++;
        ordering_start_job(s, job);
        return;
    } else if (job->type != EF_STORE_TOTALS) {
        s->reads.pages++;
        if (job->type == EF_STORE_RANGE && walk_page(s, job))
            return;
    }
    if (!walk_takes(s, job))
        read_cold(s, job);
}

/* Those of a turn together, so that the processor fetches their rows side by side. */
void read_continue(struct storage *s)
{
    for (uint32_t i = 0; !list_empty(&s->postponed) && s->read_bytes < STORAGE_READ_MAX_BYTES; i++) {
        if (i % ROWS_EXPECTED == 0)
            rows_foresee(&s->rows, s->postponed.next, &s->postponed);
        start_read(s, container_of(list_pop_front(&s->postponed), struct storage_job, link));
    }
}
