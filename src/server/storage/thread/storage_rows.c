/* The rows in memory (server/storage/cache/rows.h) follow the store: what the write side has done reaches them before it
 * reaches the node, and after a start they are read from it, beside all else, some ten thousand at a time. */
#include "kv_error.h"
#include "model/key.h"
#include "model/pack.h"
#include "server/storage/thread/memory.h"
#include "server/storage/thread/storage_state.h"

#define ROWS_MORE_BYTES ((size_t)8 << 20) /* than their share, which may be next to nothing */

/* ---- what writes mean */

static void forget_key(struct storage *s, struct bytes key)
{
    rows_forget(&s->rows, (struct token_run){key_token(key), key_token(key)});
    ordering_written(&s->ordering, key);
}

/* A read may have brought this row or a later one into the cache ahead of this report, so only an older row proves that the key
 * has been reported before. */
static bool overwrites(const struct rows *rows, struct keyed_row row)
{
    struct row there;
    return rows_peek(rows, row.key, &there) && !row_is_absent(&there) &&
           rows_merge_by_stamp(&there, row.row) && row_wins(row.row, &there);
}

static void follow_row(struct storage *s, struct keyed_row row)
{
    if (ordering_has_set(&s->ordering) && !overwrites(&s->rows, row))
        ordering_written(&s->ordering, row.key);
    rows_written(&s->rows, row);
}

static void follow_delete(struct storage *s, struct bytes key, struct stamp stamp)
{
    rows_deleted(&s->rows, key, stamp);
    ordering_deleted(&s->ordering, key);
}

static void follow_puts(struct storage *s, const struct storage_job *job)
{
    uint64_t tokens[STEP_EVENTS_MAX] = {0};
    for (uint32_t i = 0; i < job->put_count; i++)
        tokens[i] = key_token(job->puts[i].key);
    rows_expect(&s->rows, tokens, job->put_count);
    for (uint32_t i = 0; i < job->put_count; i++)
        follow_row(s, keyed_row_of(job->puts[i].key, &job->puts[i].row));
}

static void follow_pack(struct storage *s, const struct blob *pack)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row row;
    while (rest.len && pack_take(&rest, &row) == KV_OK)
        follow_row(s, (struct keyed_row){row.key, &row.row, row.payload});
}

static void follow_gaps(struct rows *rows, const struct gaps *gaps)
{
    for (uint32_t i = 0; i < gaps->count; i++)
        rows_forget(rows, gaps->runs[i]);
}

/* A full disk may end with the engine opened anew, and in it what was refused before. */
static void follow_refused(struct storage *s, const struct storage_job *job)
{
    struct bytes rest = blob_bytes(job->pack);
    struct packed_row row;
    switch (job->type) {
    case EF_STORE_WRITE:
        for (uint32_t i = 0; i < job->put_count; i++)
            forget_key(s, job->puts[i].key);
        break;
    case EF_STORE_HINT_DONE: forget_key(s, job->put.key); break;
    case EF_STORE_MERGE:
        while (rest.len && pack_take(&rest, &row) == KV_OK)
            forget_key(s, row.key);
        break;
    case EF_STORE_DELETE:
        for (uint32_t i = 0; i < job->count; i++)
            forget_key(s, job->versions[i].key);
        break;
    case EF_STORE_EXPIRE:
        for (uint32_t i = 0; i < job->count; i++)
            forget_key(s, job->keys[i]);
        break;
    default: break;
    }
}

uint64_t rows_wins_below(struct storage *s, const struct store_put *put)
{
    struct row there;
    bool wins = !s->full && rows_peek(&s->rows, put->key, &there) && rows_merge_by_stamp(&there, &put->row) &&
                row_wins(&put->row, &there);
    return wins ? s->heard_batch + 1 : 0;
}

void rows_foresee(const struct rows *rows, const struct list *from, const struct list *jobs)
{
    uint64_t tokens[ROWS_EXPECTED];
    uint32_t count = 0;
    for (const struct list *it = from; it != jobs && count < ROWS_EXPECTED; it = it->next) {
        const struct storage_job *job = container_of(it, struct storage_job, link);
        if (job->type == EF_STORE_WRITE || job->type == EF_STORE_READ)
            tokens[count++] = key_token(job->put.key);
    }
    rows_expect(rows, tokens, count);
}

/* While keys are being evicted, the cache might lose these before the job is complete. */
bool rows_know_all(struct storage *s, const struct storage_job *job)
{
    struct row head;
    bool known = s->rows.complete == ROWS_SEGMENTS && s->rows.bytes <= s->rows.limit_bytes && !s->full;
    for (uint32_t i = 0; known && i < job->count; i++)
        known = rows_peek(&s->rows, job->keys[i], &head);
    return known;
}

/* Eviction waits for the queries that rely on the cache, unless a stalled disk would let the cache grow without bound. */
bool rows_must_shrink(const struct storage *s)
{
    return s->rows.bytes > s->rows.limit_bytes + (s->cache_queries ? ROWS_MORE_BYTES : 0);
}

/* The cache has now heard of exactly the writes before this job. If it has lost a key meanwhile, the node asks again later. */
static void answer_has(struct rows *rows, struct storage_job *job)
{
    for (uint32_t i = 0; i < job->count && job->event.has.status == KV_OK; i++) {
        struct row head;
        if (!rows_peek(rows, job->keys[i], &head))
            job->event.has.status = KV_E_OVERLOADED;
        job->has[i].row = head.stamp;
        job->has[i].locked = row_is_locked(&head);
    }
}

void rows_follow(struct storage *s, struct storage_job *job)
{
    struct rows *rows = &s->rows;
    if (job->event.type == EV_STORE_HAS && job->flag)
        answer_has(rows, job);
    if (job->event.type == EV_STORE_GAPS)
        follow_gaps(rows, job->event.gaps.gaps);
    if (job->event.type != EV_STORE_WRITTEN)
        return;
    if (job->event.written.status == KV_E_FULL) {
        follow_refused(s, job);
        return;
    }
    switch (job->type) {
    case EF_STORE_WRITE: follow_puts(s, job); break;
    case EF_STORE_MERGE: follow_pack(s, job->pack); break;
    case EF_STORE_DELETE:
        for (uint32_t i = 0; i < job->count; i++)
            if (!stamp_is_zero(job->versions[i].stamp))
                follow_delete(s, job->versions[i].key, job->versions[i].stamp);
        break;
    case EF_STORE_EXPIRE:
        for (uint32_t i = 0; i < job->count; i++)
            if (!row_is_absent(&job->tombstones[i]))
                rows_expired(rows, job->keys[i], &job->tombstones[i]);
        break;
    case EF_STORE_HINT_DONE:
        if (job->flag)
            follow_delete(s, job->put.key, job->stamp);
        break;
    default: break;
    }
}

/* ---- reading them whole */

static int load_row(void *arg, uint64_t token, const struct packed_row *row)
{
    struct loader *l = arg;
    l->token = token;
    pacer_checkpoint(&l->task);
    return rows_load_add(&l->load, token, (struct keyed_row){row->key, &row->row, row->payload});
}

static void load_work(uv_work_t *work)
{
    struct loader *l = container_of(work, struct loader, work);
    struct token_run run = rows_load_run(&l->load);
    l->token = run.first;
    l->task =
        (struct paced_task){.pacer = store_pacer(l->store), .work = WORK_LOADING, .began_us = mono_us()};
    l->status = store_each_key(l->store, run, rows_load_value_max(&l->load), load_row, l);
}

static void load_done(uv_work_t *work, int status)
{
    (void)status; /* never cancelled */
    struct storage *s = container_of(work, struct storage, loader.work);
    struct loader *l = &s->loader;
    rows_load_end(&s->rows, &l->load, l->status, l->token);
    if (!s->rows.segments[l->load.from].complete)
        l->in_vain = l->load.from;
    s->pool_jobs--;
    l->running = false;
    if (l->status != KV_E_FULL)
        load_next(s);
}

/* What is refused by a full disk may yet turn up in the store, so nothing is read ahead meanwhile. */
void load_next(struct storage *s)
{
    struct loader *l = &s->loader;
    if (l->running || s->joined || s->full || !rows_load_begin(&s->rows, &l->load, walk_awaited(s)))
        return;
    l->store = s->store;
    l->running = uv_queue_work(s->loop, &l->work, load_work, load_done) == 0;
    s->pool_jobs += l->running;
}

void storage_use_memory(struct storage *s, size_t bytes)
{
    size_t used = s->rows.bytes + ordering_bytes(&s->ordering);
    size_t share = bytes ? bytes : memory_share(memory_now(), used);
    ordering_limit(&s->ordering, share + ROWS_MORE_BYTES);
    s->rows.limit_bytes = share + ROWS_MORE_BYTES - ordering_bytes(&s->ordering);
    s->rows.limit_grows = !bytes && share > used + used / 4;
    load_next(s);
    if (s->full || (!s->loader.running && (s->rows.complete < ROWS_SEGMENTS || s->rows.stripped)))
        storage_want_compaction(s); /* for its room, or because gets read the tables */
}
