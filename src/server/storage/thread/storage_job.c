/* A storage job: an effect's copy, which outlives the turn that asked for it. */
#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"
#include "server/storage/thread/storage_state.h"

#define JOB_ARENA_MAX_BYTES (8u << 20) /* the largest page of keys, or the most keys of the largest size */

static struct storage_job *job_take(struct storage *s)
{
    struct list *node = list_pop_front(&s->spare);
    if (node) {
        s->spare_count--;
        return container_of(node, struct storage_job, link);
    }
    struct storage_job *job = calloc(1, sizeof *job);
    if (job)
        job->storage = s;
    return job;
}

void job_free(struct storage_job *job)
{
    buf_deinit(&job->key_long);
    buf_deinit(&job->prefix);
    free(job);
}

void storage_job_release(struct storage_job *job)
{
    struct storage *s = job->storage;
    struct event *e = &job->event;
    s->read_bytes -= job->read_bytes;
    job->read_bytes = 0;
    if (e->type == EV_STORE_READ) {
        row_release(&e->read.row);
    } else if (e->type == EV_STORE_PAGE) {
        for (uint32_t i = 0; i < e->page.count; i++)
            blob_unref(e->page.entries[i].row.payload);
    }
    while (job->put_count > 0)
        row_release(&job->puts[--job->put_count].row);
    blob_unref(job->pack);
    job->pack = NULL;
    if (job->has_arena) {
        arena_deinit(&job->arena);
        job->has_arena = false;
        job->fetch = NULL;
    }
    /* Large buffers are not worth keeping for the next small key. */
    if (job->key_long.cap > 2 * KEY_MAX_BYTES)
        buf_deinit(&job->key_long);
    e->type = EV_START; /* none of a store: it holds nothing */
    if (s->spare_count == STORAGE_SPARE_MAX) {
        job_free(job);
        return;
    }
    s->spare_count++;
    list_push_front(&s->spare, &job->link);
}

static int job_copy_key(struct storage_job *job, struct bytes key, struct bytes *out)
{
    if (key.len <= JOB_KEY_INLINE_BYTES) {
        if (key.len)
            memcpy(job->key_inline, key.data, key.len);
        *out = bytes_of(job->key_inline, key.len);
        return KV_OK;
    }
    int rc = buf_set(&job->key_long, key);
    *out = buf_bytes(&job->key_long);
    return rc;
}

/* What is in it is freed when the job is released. */
static void arena_begin(struct storage_job *job)
{
    arena_init(&job->arena, JOB_ARENA_MAX_BYTES);
    job->has_arena = true;
}

static int job_copy_versions(struct storage_job *job, const struct effect *e)
{
    arena_begin(job);
    KV_ASSERT(e->remove.count > 0 && e->remove.count <= STORE_KEYS_MAX);
    job->flag = e->remove.unless_hinted;
    job->count = e->remove.count;
    job->versions = arena_alloc(&job->arena, job->count * sizeof *job->versions);
    for (uint32_t i = 0; job->versions && i < job->count; i++) {
        struct bytes key = arena_copy(&job->arena, e->remove.entries[i].key);
        if (!key.data)
            return KV_E_NO_MEMORY;
        job->versions[i] = (struct row_version){key, e->remove.entries[i].stamp};
    }
    return job->versions ? KV_OK : KV_E_NO_MEMORY;
}

static int job_copy_keys(struct storage_job *job, const struct bytes *keys, uint32_t count)
{
    arena_begin(job);
    KV_ASSERT(count <= STORE_KEYS_MAX);
    job->count = count;
    job->keys = arena_alloc(&job->arena, job->count * sizeof *job->keys);
    for (uint32_t i = 0; job->keys && i < job->count; i++) {
        job->keys[i] = arena_copy(&job->arena, keys[i]);
        if (!job->keys[i].data)
            return KV_E_NO_MEMORY;
    }
    return job->keys ? KV_OK : KV_E_NO_MEMORY;
}

static int fill_has(struct storage_job *job, const struct effect *e)
{
    int rc = job_copy_keys(job, e->has.keys, e->has.count);
    job->flag = rc == KV_OK && rows_know_all(job->storage, job);
    job->has = arena_alloc(&job->arena, job->count * sizeof *job->has);
    return job->has ? rc : KV_E_NO_MEMORY;
}

static int fill_expire(struct storage_job *job, const struct effect *e)
{
    int rc = job_copy_keys(job, e->expire.keys, e->expire.count);
    job->by_hlc = e->expire.by_hlc;
    job->tombstones = arena_alloc(&job->arena, job->count * sizeof *job->tombstones);
    return job->tombstones ? rc : KV_E_NO_MEMORY;
}

static int fill_tree(struct storage_job *job, const struct effect *e)
{
    arena_begin(job);
    job->flag = e->tree.rehash;
    job->tree = arena_alloc(&job->arena, sizeof *job->tree);
    if (!job->tree)
        return KV_E_NO_MEMORY;
    *job->tree = (struct store_tree){.partition = e->tree.partition, .partitions = e->tree.partitions};
    return KV_OK;
}

/* Members that are gone may have hints too, but not for long. */
static int fill_totals(struct storage_job *job)
{
    arena_begin(job);
    job->count = 0;
    job->totals = arena_alloc(&job->arena, MEMBERS_MAX * sizeof *job->totals);
    return job->totals ? KV_OK : KV_E_NO_MEMORY;
}

static int fill_page(struct storage_job *job, struct cursor after, uint32_t limit)
{
    arena_begin(job);
    job->run = (struct store_run){.after.token = after.token, .limit = limit};
    return job_copy_key(job, after.key, &job->run.after.key);
}

static int fill_filter(struct storage_job *job, struct bytes prefix, enum key_class keys)
{
    int rc = buf_set(&job->prefix, prefix);
    job->run.prefix = buf_bytes(&job->prefix);
    job->run.keys = keys;
    return rc;
}

static int fill_ordered(struct storage_job *job, const struct effect *e)
{
    arena_begin(job);
    job->ordered = arena_alloc(&job->arena, sizeof *job->ordered);
    if (!job->ordered)
        return KV_E_NO_MEMORY;
    *job->ordered = e->ordered;
    return key_range_copy(&job->ordered->range, &job->arena) ? KV_OK : KV_E_NO_MEMORY;
}

static int fill_read(struct storage_job *job, const struct effect *e)
{
    int rc;
    switch (e->type) {
    case EF_STORE_READ: job->flag = e->read.stamp_only; return job_copy_key(job, e->read.key, &job->put.key);
    case EF_STORE_RANGE:
        rc = fill_page(job, e->range.after, e->range.limit);
        job->run.until_token = e->range.until_token;
        return rc == KV_OK ? fill_filter(job, e->range.prefix, e->range.keys) : rc;
    case EF_STORE_ORDERED: return fill_ordered(job, e);
    case EF_STORE_HINTS: job->member = e->hints.member; return fill_page(job, e->hints.after, e->hints.limit);
    case EF_STORE_ROWS:
        rc = fill_page(job, e->rows.after, e->rows.limit);
        job->run.until_token = e->rows.until_token;
        job->run.limit_bytes = e->rows.limit_bytes;
        job->run.filter = e->rows.filter;
        job->run.headers = e->rows.headers;
        job->run.gaps = e->rows.gaps;
        job->flag = e->rows.listing;
        return rc == KV_OK ? fill_filter(job, e->rows.prefix, e->rows.keys) : rc;
    case EF_STORE_TOTALS: return fill_totals(job);
    default: KV_ASSERT(e->type == EF_STORE_TREE); return fill_tree(job, e);
    }
}

static void take_put(struct storage_job *job, struct effect *e, struct bytes key)
{
    struct store_put *put = &job->puts[job->put_count];
    job->ops[job->put_count++] = e->op;
    put->key = key;
    put->row = e->write.row;
    put->wins_below =
        blob_bytes(put->row.payload).len > STORAGE_SMALL_ROW_BYTES ? rows_wins_below(job->storage, put) : 0;
    put->hint_count = e->write.hint_count;
    memcpy(put->hints, e->write.hints, put->hint_count * sizeof *put->hints);
    e->write.row = row_absent();
    e->type = EF_NONE;
}

static bool move_puts_to_arena(struct storage_job *job)
{
    if (!job->has_arena)
        arena_begin(job);
    struct store_put *puts = arena_alloc(&job->arena, STEP_EVENTS_MAX * sizeof *puts);
    uint64_t *ops = arena_alloc(&job->arena, STEP_EVENTS_MAX * sizeof *ops);
    if (!puts || !ops)
        return false;
    puts[0] = job->put;
    ops[0] = job->op;
    job->puts = puts;
    job->ops = ops;
    return true;
}

/* The rows of a job get one answer. A full disk still takes deletes, so those do not share a job with puts. */
bool job_add_put(struct storage_job *job, struct effect *e)
{
    if (e->type != EF_STORE_WRITE || job->put_count == 0 || job->put_count == STEP_EVENTS_MAX ||
        id_owner(e->op) != ID_REPLICA || id_owner(job->op) != ID_REPLICA ||
        job->arrived_us != job->storage->arrived_us ||
        blob_bytes(e->write.row.payload).len > STORAGE_SMALL_ROW_BYTES ||
        ((e->write.row.flags ^ job->puts->row.flags) & ROW_TOMBSTONE))
        return false;
    if (job->puts == &job->put && !move_puts_to_arena(job))
        return false;
    struct bytes key = arena_copy(&job->arena, e->write.key);
    if (key.data)
        take_put(job, e, key);
    return key.data != NULL;
}

size_t job_payload_bytes(const struct storage_job *job)
{
    size_t bytes = blob_bytes(job->pack).len;
    for (uint32_t i = 0; i < job->put_count; i++)
        bytes += blob_bytes(job->puts[i].row.payload).len;
    return bytes;
}

/* What the effect owns moves into the job, and only if all goes well. */
static int fill_write(struct storage_job *job, struct effect *e)
{
    int rc;
    switch (e->type) {
    case EF_STORE_WRITE:
        rc = job_copy_key(job, e->write.key, &job->put.key);
        job->puts = &job->put;
        job->ops = &job->op;
        if (rc == KV_OK)
            take_put(job, e, job->put.key);
        return rc;
    case EF_STORE_MERGE:
        job->pack = e->merge.pack;
        e->merge.pack = NULL;
        return KV_OK;
    case EF_STORE_META:
        job->meta_name = e->meta.name;
        job->flag = e->meta.guards_rows;
        return buf_set(&job->key_long, e->meta.value);
    case EF_STORE_DELETE: return job_copy_versions(job, e);
    case EF_STORE_WHOLE:
        job->mending = e->whole.mending;
        job->whole = e->whole.run;
        return KV_OK;
    case EF_STORE_HAS: return fill_has(job, e);
    case EF_STORE_EXPIRE: return fill_expire(job, e);
    default:
        KV_ASSERT(e->type == EF_STORE_HINT_DONE);
        job->member = e->hint_done.member;
        job->stamp = e->hint_done.stamp;
        job->flag = e->hint_done.drop_row;
        job->role = handoff_role_of(e->hint_done.drop_row, e->hint_done.fallback);
        return job_copy_key(job, e->hint_done.key, &job->put.key);
    }
}

bool job_is_write(const struct storage_job *job)
{
    switch (job->type) {
    case EF_STORE_READ:
    case EF_STORE_RANGE:
    case EF_STORE_ORDERED:
    case EF_STORE_HINTS:
    case EF_STORE_ROWS:
    case EF_STORE_TREE:
    case EF_STORE_TOTALS: return false;
    default: return true;
    }
}

int job_create(struct storage *s, struct effect *effect, struct storage_job **out)
{
    struct storage_job *job = job_take(s);
    if (!job)
        return KV_E_NO_MEMORY;
    job->type = effect->type;
    job->op = effect->op;
    job->arrived_us = s->arrived_us;
    job->took_us = 0;
    int rc = job_is_write(job) ? fill_write(job, effect) : fill_read(job, effect);
    if (rc != KV_OK) {
        storage_job_release(job);
        return rc;
    }
    effect->type = EF_NONE;
    *out = job;
    return KV_OK;
}

void storage_set_arrival(struct storage *s, uint64_t arrived_us)
{
    s->arrived_us = arrived_us;
}

void jobs_set_took(struct list *jobs, uint64_t begun_us)
{
    uint64_t took_us = mono_us() - begun_us;
    list_each (it, jobs)
        container_of(it, struct storage_job, link)->took_us = took_us;
}

void job_set_tree(struct storage_job *job, int status, bool gaps)
{
    job->event.type = EV_STORE_TREE;
    job->event.tree.op = job->op;
    job->event.tree.status = status;
    job->event.tree.partition = job->tree->partition;
    job->event.tree.gaps = gaps;
    job->event.tree.hashes = job->tree->hashes;
}

void job_set_page(struct storage_job *job, int status, const struct page_entry *entries, uint32_t count,
                  struct cursor next, bool done)
{
    job->event.type = EV_STORE_PAGE;
    job->event.page.op = job->op;
    job->event.page.status = status;
    job->event.page.count = count;
    job->event.page.entries = entries;
    job->event.page.next = next;
    job->event.page.done = done;
    job->event.page.omitted_hlc = 0;
}
