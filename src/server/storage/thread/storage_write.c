/* The write side of the storage: what is gathered becomes batches, in order of arrival. Any failure of a log
 * write or sync but a full disk ends the process at once: after a failed fsync the kernel may have dropped
 * the pages, and a retry would succeed without writing them. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "kv_error.h"
#include "model/pack.h"
#include "server/storage/thread/storage_state.h"

/* The mean covers about this many syncs. One sync that merely waited for a processor must not make the disk look slow: moving
 * the writes to the storage thread would add thread switches just when processors are scarce. */
#define MEAN_SYNCS 8u

static void write_plain(enum log_level level, const char *text, void *arg)
{
    (void)arg;
    fprintf(stderr, "level=%s %s\n", log_level_name(level), text);
}

struct log storage_fatal_log = {LOG_ERROR, write_plain, NULL};

/* The line is written directly: the loop may be waiting for us. Nothing unacknowledged is acknowledged any more. */
[[noreturn]] static void die(const char *what, int rc, const char *detail)
{
    log_line(&storage_fatal_log, LOG_ERROR,
             "event=storage_failed what=%s status=%s text=\"%s; the node exits now\" code=storage_failed",
             what, kv_error_word(rc), detail);
    _exit(rc == KV_E_NO_MEMORY ? 1 : 70); /* the systemd unit does not restart a node after status 70 */
}

[[noreturn]] void storage_die(const char *what, int rc)
{
    die(what, rc, rc != KV_E_NO_MEMORY && *store_last_error() ? store_last_error() : kv_error_text(rc));
}

void watch_directory(struct storage *s)
{
    char error[STORE_ERROR_MAX];
    uint64_t now_us = mono_us();
    if (now_us - s->watched_us < STORAGE_WATCH_US)
        return;
    s->watched_us = now_us;
    int rc = store_check_presence(s->store, error);
    if (rc != KV_OK)
        die("directory", rc, error);
    store_write_back(s->store, now_us);
}

static void set_written(const struct storage *s, struct storage_job *job, int status)
{
    job->event.type = EV_STORE_WRITTEN;
    job->batch = store_batch_number(s->store);
    job->event.written.op = job->op;
    job->event.written.status = status;
    job->event.written.sequence = s->durable;
    job->event.written.deleted = 0;
    job->event.written.unsure = status == KV_E_FULL && s->unsure;
}

/* Writes one batch: KV_OK or KV_E_FULL. */
static int write_puts(struct storage *s, struct store_put *puts, size_t count)
{
    bool sync = s->mode == SYNC_ALWAYS;
    uint64_t sequence = 0, begin = mono_us();
    int rc = s->lacks_guard ? KV_E_FULL : store_write(s->store, puts, count, sync, &sequence);
    if (rc != KV_OK && rc != KV_E_FULL)
        storage_die("write", rc);
    s->unsure = rc == KV_E_FULL && sequence;
    s->writes.batches++;
    s->writes.rows += count;
    if (sync) {
        s->writes.syncs++;
        s->writes.last_sync_us = mono_us() - begin;
        s->writes.mean_sync_us =
            (s->writes.mean_sync_us * (MEAN_SYNCS - 1) + s->writes.last_sync_us) / MEAN_SYNCS;
        s->durable = rc == KV_OK ? sequence : s->durable;
    } else if (s->mode == SYNC_INTERVAL && s->unsynced_since_us == 0) {
        s->unsynced_since_us = begin;
    }
    s->full = rc == KV_E_FULL || store_scarce(s->store);
    return rc;
}

/* Only reads, but on this thread it sees all writes that were asked for before. With `flag`, the row cache adds
 * the rows (storage_rows.c). */
static void look_for_keys(struct storage *s, struct storage_job *job)
{
    job->event.type = EV_STORE_HAS;
    job->event.has.op = job->op;
    job->event.has.status =
        (job->flag ? store_has_hints : store_has)(s->store, job->keys, job->count, job->has);
    job->event.has.count = job->count;
    job->event.has.keys = job->has;
}

/* What the pool has read of a tree: recorded here, unless a write came between. */
static int keep_tree(struct storage *s, struct storage_job *job)
{
    int rc = store_tree_keep(s->store, job->tree);
    job->event.tree.status = rc == KV_OK && job->tree->more ? KV_E_AGAIN : rc;
    s->writes.tree_leaves += (uint64_t)__builtin_popcountll(job->tree->leaves);
    return rc == KV_E_NO_MEMORY ? KV_OK : rc; /* the tree's only, and no reason to die */
}

static const char *job_word(const struct storage_job *job)
{
    switch (job->type) {
    case EF_STORE_META: return "meta";
    case EF_STORE_DELETE: return "delete";
    case EF_STORE_EXPIRE: return "expire";
    case EF_STORE_TREE: return "tree";
    case EF_STORE_WHOLE: return "gap";
    default: return "hint";
    }
}

/* The store says how many rows went, and the rows in memory have to know which. */
static bool is_gone(struct storage *s, struct bytes key)
{
    struct row row;
    bool gone = store_read(s->store, key, STORE_ANY, true, &row) == KV_OK && row_is_absent(&row);
    row_release(&row); /* An overlaid row comes with its payload. */
    return gone;
}

static void write_other(struct storage *s, struct storage_job *job)
{
    int rc = KV_OK;
    uint32_t deleted = 0;
    switch (job->type) {
    case EF_STORE_META:
        rc = store_meta_put(s->store, job->meta_name, buf_bytes(&job->key_long));
        s->durable = rc == KV_OK ? store_sequence(s->store) : s->durable;
        if (job->flag)
            s->lacks_guard = rc != KV_OK;
        break;
    case EF_STORE_DELETE:
        rc = store_delete(s->store, job->versions, job->count, job->flag, &deleted);
        s->writes.rows_deleted += deleted;
        for (uint32_t i = 0; deleted < job->count && i < job->count; i++)
            if (!is_gone(s, job->versions[i].key))
                job->versions[i].stamp = (struct stamp){0};
        break;
    case EF_STORE_EXPIRE:
        rc = store_expire(s->store, job->keys, job->count, job->by_hlc, job->tombstones);
        for (uint32_t i = 0; i < job->count; i++)
            deleted += !row_is_absent(&job->tombstones[i]);
        s->writes.payloads_dropped += deleted;
        break;
    case EF_STORE_WHOLE: rc = store_gap_close(s->store, job->mending, job->whole); break;
    case EF_STORE_HAS: look_for_keys(s, job); break;
    case EF_STORE_TREE: rc = keep_tree(s, job); break;
    default:
        rc = store_hint_done(s->store, job->member, job->put.key, job->stamp, job->role);
        s->writes.hints_done += rc == KV_OK;
        job->flag = job->flag && is_gone(s, job->put.key);
    }
    if (rc != KV_OK && rc != KV_E_FULL && rc != KV_E_AGAIN)
        storage_die(job_word(job), rc);
    if (rc == KV_E_FULL)
        s->full = true; /* going well proves nothing: these may use the store's reserve */
    if (job->event.type == EV_STORE_HAS || job->event.type == EV_STORE_TREE)
        return;
    set_written(s, job, rc);
    job->event.written.deleted = deleted;
}

/* ---- batches: runs of puts and packs, all written at once ---- */

struct batch {
    struct storage_job *jobs[STORAGE_BATCH_MAX];
    size_t count;
    size_t rows;
    size_t puts;       /* The rows that are not in packs. */
    size_t bytes;      /* of payloads */
    size_t pack_bytes; /* of which in packs */
};

static uint32_t count_rows(const struct blob *pack)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row row;
    uint32_t count = 0;
    while (rest.len && pack_take(&rest, &row) == KV_OK)
        count++;
    return count;
}

static void batch_add(struct batch *b, struct storage_job *job)
{
    size_t bytes = job_payload_bytes(job);
    b->jobs[b->count++] = job;
    b->rows += job->type == EF_STORE_MERGE ? count_rows(job->pack) : job->put_count;
    b->puts += job->put_count;
    KV_ASSERT(b->puts <= STORAGE_BATCH_MAX);
    b->bytes += bytes;
    b->pack_bytes += job->type == EF_STORE_MERGE ? bytes : 0;
}

static bool batch_is_full(const struct batch *b)
{
    return b->count == STORAGE_BATCH_MAX || b->bytes >= STORAGE_BATCH_MAX_BYTES ||
           b->pack_bytes >= STORAGE_PACKS_MAX_BYTES;
}

/* The rows of a pack as puts, each with a payload of its own. NULL: no memory. */
static struct store_put *unpack(const struct blob *pack, struct store_put *puts)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row row;
    for (; rest.len && pack_take(&rest, &row) == KV_OK; puts++) {
        *puts = (struct store_put){.key = row.key, .row = row.row};
        puts->row.payload = blob_copy(row.payload);
        if (row.payload.len && !puts->row.payload)
            return NULL;
    }
    return puts;
}

/* Rows of packs own their payload, those of puts are their jobs'. */
static void release_unpacked(const struct batch *b, struct store_put *puts)
{
    for (size_t i = 0; i < b->count; i++) {
        if (b->jobs[i]->type != EF_STORE_MERGE) {
            puts += b->jobs[i]->put_count;
            continue;
        }
        for (uint32_t k = count_rows(b->jobs[i]->pack); k > 0; k--)
            row_release(&puts++->row);
    }
}

/* The packs of a batch share its duration by their sizes. */
static void charge_packs(const struct batch *b, uint64_t took_us)
{
    for (size_t i = 0; i < b->count; i++)
        if (b->jobs[i]->type == EF_STORE_MERGE)
            b->jobs[i]->schedule.cost_us += took_us * blob_bytes(b->jobs[i]->pack).len / b->pack_bytes;
}

static struct store_put *copy_puts(const struct storage_job *job, struct store_put *to)
{
    return mempcpy(to, job->puts, job->put_count * sizeof *to);
}

static int write_with_packs(struct storage *s, const struct batch *b)
{
    uint64_t begun_us = mono_us();
    struct store_put *puts = calloc(b->rows, sizeof *puts), *at = puts;
    for (size_t i = 0; at && i < b->count; i++) {
        if (b->jobs[i]->type == EF_STORE_MERGE)
            at = unpack(b->jobs[i]->pack, at);
        else
            at = copy_puts(b->jobs[i], at);
    }
    if (!at)
        storage_die("unpack", KV_E_NO_MEMORY);
    int rc = write_puts(s, puts, b->rows);
    release_unpacked(b, puts);
    free(puts);
    charge_packs(b, mono_us() - begun_us);
    return rc;
}

static int write_without(struct storage *s, const struct batch *b)
{
    struct store_put puts[STORAGE_BATCH_MAX], *at = puts;
    for (size_t i = 0; i < b->count; i++)
        at = copy_puts(b->jobs[i], at);
    return write_puts(s, puts, (size_t)(at - puts));
}

static bool is_delete(const struct storage_job *job)
{
    return job->type == EF_STORE_WRITE && job->puts->row.flags & ROW_TOMBSTONE;
}

/* On a full disk deletes go on, and must not be refused for the company they were in. */
static void write_deletes(struct storage *s, const struct batch *b)
{
    struct batch deletes = {.count = 0};
    for (size_t i = 0; i < b->count; i++)
        if (is_delete(b->jobs[i]))
            deletes.jobs[deletes.count++] = b->jobs[i];
    if (deletes.count == 0 || deletes.count == b->count)
        return;
    int rc = write_without(s, &deletes);
    for (size_t i = 0; i < deletes.count; i++)
        set_written(s, deletes.jobs[i], rc);
}

/* All of them get the same answer, but for deletes on a full disk. */
static void batch_write(struct storage *s, struct batch *b)
{
    if (b->count == 0)
        return;
    int rc = b->pack_bytes ? write_with_packs(s, b) : write_without(s, b);
    for (size_t i = 0; i < b->count; i++)
        set_written(s, b->jobs[i], rc);
    if (rc == KV_E_FULL)
        write_deletes(s, b);
    b->count = b->rows = b->puts = b->bytes = b->pack_bytes = 0;
}

void write_all(struct storage *s, struct list *jobs)
{
    struct batch batch = {.count = 0};
    watch_directory(s);
    list_each (it, jobs) {
        struct storage_job *job = container_of(it, struct storage_job, link);
        bool joins = job->type == EF_STORE_WRITE || job->type == EF_STORE_MERGE;
        if (batch.puts + job->put_count > STORAGE_BATCH_MAX)
            batch_write(s, &batch);
        if (joins)
            batch_add(&batch, job);
        if (!joins || batch_is_full(&batch))
            batch_write(s, &batch);
        if (!joins) {
            uint64_t begun_us = mono_us();
            write_other(s, job);
            job->schedule.cost_us += mono_us() - begun_us;
        }
    }
    batch_write(s, &batch);
}

void sync_if_due(struct storage *s, bool now)
{
    if (s->mode != SYNC_INTERVAL || s->unsynced_since_us == 0)
        return;
    if (!now && mono_us() - s->unsynced_since_us < STORAGE_INTERVAL_US)
        return;
    int rc = store_sync(s->store);
    if (rc != KV_OK && rc != KV_E_FULL)
        storage_die("sync", rc);
    s->writes.syncs++;
    s->durable = rc == KV_OK ? store_sequence(s->store) : s->durable;
    s->unsynced_since_us = rc == KV_OK ? 0 : mono_us(); /* a full disk: again after the interval */
    if (rc == KV_E_FULL)
        s->full = true;
}

void count_slow(struct storage *s, uint64_t begun_us)
{
    uint64_t us = mono_us() - begun_us;
    if (us < STORAGE_SLOW_US)
        return;
    s->writes.slow_writes++;
    s->writes.last_slow_us = us;
}

void try_recover(struct storage *s)
{
    if (!s->full && mono_us() - s->tried_us >= STORAGE_SPACE_US) { /* Another program may fill the disk. */
        s->tried_us = mono_us();
        s->full = !store_has_room(s->store);
    }
    if (!s->full || mono_us() - s->tried_us < STORAGE_RECOVER_US)
        return;
    int rc = store_recover(s->store);
    s->tried_us = mono_us();
    if (rc == KV_OK)
        s->full = false;
    else if (rc != KV_E_FULL)
        storage_die("recover", rc);
}
