/* The storage thread: writes are gathered during a turn of the loop and written in one batch, with one sync
 * (group commit): while one batch syncs, the next gathers. When nothing else is in flight a lone write is
 * synced on the loop's own thread, which saves two thread switches for a single client. Reads are answered
 * from the rows in memory on the loop's thread. What misses is read there too, for as long as the disk answers
 * at once because the kernel has the pages; else, and pages of rows always, in libuv's pool, a few at a time,
 * so that values that were read and not yet stepped never fill the memory.
 *
 * A finished job is handed to `done` on the loop's thread, as the event to step the node with; the rows of one write job
 * share that event's result. References are
 * counted on the loop's thread only: a job holds its row from submission until it is released there. */
#ifndef UV_STORAGE_H
#define UV_STORAGE_H

#include <uv.h>

#include "base/log.h"
#include "base/list.h"
#include "model/outbox.h"
#include "server/storage/thread/background.h"
#include "server/storage/engine/store.h"

enum sync_mode { SYNC_ALWAYS, SYNC_INTERVAL, SYNC_NONE };

#define STORAGE_INTERVAL_US      UINT64_C(100000) /* --sync interval: at most this much is unsynced */
#define STORAGE_BATCH_MAX        512u             /* rows of one batch: bounds the wait of the first, */
#define STORAGE_BATCH_MAX_BYTES  (8u << 20)       /* and what the engine copies at once */
#define STORAGE_PACKS_MAX_BYTES  (1u << 17)       /* of packs: puts wait for those of their batch */
#define STORAGE_INLINE_MAX_US    UINT64_C(2000)   /* a slower disk is never synced on the loop's thread */
#define STORAGE_INLINE_MAX_BYTES 65536u           /* and more than this neither */
#define STORAGE_INLINE_MAX       64u              /* writes */
#define STORAGE_INLINE_QUIET     8u /* turns without a read or a request, before more than one write is */
#define STORAGE_INLINE_LONE      4u /* turns with one write, before that is taken for a lone client's */
#define STORAGE_WARM_US          UINT64_C(100) /* reads that take less come from memory, not from a disk */
#define STORAGE_SLOW_US          UINT64_C(1000000) /* a batch of writes that takes longer is logged as slow */
#define STORAGE_SPACE_US UINT64_C(2000000) /* Free space is checked this often, even without writes. */
#define STORAGE_WATCH_US \
    UINT64_C(10000) /* A write checks the data directory unless the last check is this recent. */
#define STORAGE_RECOVER_US      UINT64_C(500000) /* a full disk is tried again this often */
#define STORAGE_COLD_MAX        16u              /* jobs in the pool: its threads are never idle with these */
#define STORAGE_BACKGROUND_MAX  2u /* of them such as no client waits for, so that threads are left */
#define STORAGE_READ_MAX_BYTES  (UINT64_C(32) << 20) /* of values read, not yet stepped; then others wait */
#define STORAGE_SPARE_MAX       2048u                /* jobs kept for use again */
#define STORAGE_SMALL_ROW_BYTES 4096u /* A larger row begins a new job, so that the limits on memory apply. */
#define JOB_KEY_INLINE_BYTES    256u

struct storage;
struct fetch;

/* Hundreds are in flight, and cold by the time that they complete: what a get or put touches comes first. */
struct storage_job {
    struct list link;
    struct storage *storage;
    uint64_t op;
    struct blob *pack; /* of a merge */
    /* EF_STORE_WRITE: the rows that have arrived together, and their operations. One row needs only `put` and `op`, and more
     * rows live in the arena. */
    struct store_put *puts;
    uint64_t *ops;
    uint32_t put_count;
    enum effect_type type;
    struct job_schedule schedule;
    uint64_t arrived_us; /* See storage_set_arrival. */
    uint64_t took_us;    /* Spent in the store: for a write, with all others of its group commit. */
    uint64_t batch;      /* A write is complete: store_batch_number by then. */
    uint32_t read_bytes; /* booked in storage's */
    uint32_t changes;    /* EF_STORE_READ: rows_changes when it began, */
    bool keeps;          /* and whether its row may stay in memory */
    bool flag; /* stamp_only, drop_row, unless_hinted, rehash, listing, guards_rows, rows_know_all */
    bool has_arena;
    struct buf key_long;  /* keys above JOB_KEY_INLINE_BYTES, meta values */
    struct store_put put; /* also the key of the other kinds */
    uint8_t key_inline[JOB_KEY_INLINE_BYTES];
    struct event event;   /* the completion */
    struct store_run run; /* of a page */
    uint32_t member;
    enum handoff_role role;
    struct stamp stamp;
    uint32_t count;               /* of `versions` or `keys`, which live in the arena */
    struct row_version *versions; /* EF_STORE_DELETE */
    struct bytes *keys;           /* EF_STORE_HAS, EF_STORE_EXPIRE */
    struct row *tombstones;       /* EF_STORE_EXPIRE: the result for each key, */
    uint64_t by_hlc;              /* and its argument. */
    struct store_has *has;
    struct store_tree *tree;       /* in the arena too */
    struct range_request *ordered; /* EF_STORE_ORDERED: the same. */
    struct fetch
        *fetch; /* The rows that the job reads singly (storage_fetch.c), or NULL. It is in the arena. */
    struct hint_total *totals; /* EF_STORE_TOTALS: likewise */
    uint32_t mending;          /* EF_STORE_WHOLE */
    struct token_run whole;
    const char *meta_name;
    struct buf prefix;
    struct arena arena; /* entries of a page, and what comes in numbers */
    uv_work_t work;
};

/* Hits of the rows in memory are cached reads too. */
struct storage_counters {
    uint64_t batches, rows, rows_deleted, hints_done, tree_leaves, syncs, inline_writes, cached_reads,
        row_cache_hits, cold_reads, pages;
    uint64_t payloads_dropped;
    uint64_t rows_held, pages_held, rows_bytes; /* in memory now */
    uint64_t rows_whole;                        /* percent of all tokens whose rows are all there */
    bool rows_loading;                          /* more are being read */
    uint64_t key_order_state, key_order_bytes;  /* See ordering.h. */
    uint64_t last_sync_us;
    uint64_t mean_sync_us;              /* a moving average */
    uint64_t mended;                    /* rows that were copied out of damaged tables */
    uint64_t slow_writes, last_slow_us; /* batches that took STORAGE_SLOW_US or more; how long the last one */
};

/* Is given each finished job, on the loop's thread, never from within storage_submit. False: that is enough
 * for this turn. */
typedef bool storage_done(struct storage_job *job, void *arg);

int storage_create(uv_loop_t *loop, struct store *store, enum sync_mode mode, storage_done *done, void *arg,
                   struct storage **out);

/* Takes over a store effect: its row's reference moves into the job (the effect becomes EF_NONE). It begins
 * with the next storage_flush. KV_E_NO_MEMORY. */
int storage_submit(struct storage *s, struct effect *effect);

struct cached_reads {
    uint32_t count;
    uint32_t causes[STEP_EVENTS_MAX];     /* Those of the effects. */
    struct event events[STEP_EVENTS_MAX]; /* The caller releases their rows. */
};

/* Completes the replica's reads in the outbox whose rows are small and in memory. Their effects become EF_NONE. */
void storage_read_cached(struct storage *s, struct outbox *out, struct cached_reads *reads);

/* The jobs that are submitted from now on serve a request that reached the node at this time. */
void storage_set_arrival(struct storage *s, uint64_t arrived_us);

/* Hands what was gathered to the thread, or writes it here and now; calls `done` for what is finished, until
 * that makes `max` events. Returns their number, at most `max`. */
uint32_t storage_flush(struct storage *s, uint32_t max);

/* Something has come that would wait for a sync on the loop's thread, and so may more of its kind: a request to coordinate. */
void storage_loop_wanted(struct storage *s);

/* Sets the test for partitions whose repair is urgent. */
void storage_on_risk(struct storage *s, work_at_risk *at_risk, const void *arg);

/* Returns a copy of the background scheduler, for statistics. */
struct scheduler storage_scheduler(struct storage *s);

/* Call this before storage_flush, if nothing else waits for the end of the turn. It may yield the processor (linger.h).
 * Returns true if the caller should first poll its sockets, without blocking. */
bool storage_linger(struct storage *s);

/* Whether another storage_flush would find something to do. */
bool storage_pending(const struct storage *s);

/* After `done` has used the event. */
void storage_job_release(struct storage_job *job);

/* A fault: each batch takes so much longer. 0 takes it back, also for the batch that is being written. */
void storage_slow_disk(struct storage *s, uint32_t ms);
struct storage_counters storage_counters(struct storage *s);

/* So much is for rows from the disk; 0: what the machine has to spare now. To be called about once a second,
 * and from the first time on rows are read ahead. */
void storage_use_memory(struct storage *s, size_t bytes);

/* Wakes the storage thread if deleted rows may hold disk space. Call it once per second. */
void storage_look_for_garbage(struct storage *s);
bool storage_full(const struct storage *s);
struct table_repair storage_table_repair(const struct storage *s);

/* Whether the pool still reads for it. */
bool storage_reads(const struct storage *s);

/* Finishes what is queued, syncs, joins the thread. */
void storage_stop(struct storage *s);
void storage_destroy(struct storage *s);

/* Receives the reason when a failed disk ends the process, from any thread. It writes to standard error by default. */
extern struct log storage_fatal_log;

#endif
