/* Inside the storage: what its files share. */
#ifndef UV_STORAGE_STATE_H
#define UV_STORAGE_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "server/storage/cache/walk.h"
#include "server/storage/thread/indexing.h"
#include "server/storage/thread/linger.h"
#include "server/storage/thread/ordering.h"
#include "server/storage/thread/storage.h"

/* Reads segments of the rows in memory whole, in the pool: storage_rows.c. */
struct loader {
    uv_work_t work;
    struct store *store;
    struct paced_task task;
    struct rows_load load;
    uint64_t token; /* got so far */
    int status;
    bool running;
    uint32_t in_vain; /* the last segment that a load began with and did not complete */
};

struct storage {
    uv_loop_t *loop;
    struct store *store;
    enum sync_mode mode;
    storage_done *done;
    void *arg;
    struct list gathered;   /* loop's thread: submitted this turn */
    struct list finished;   /* loop's thread: to be given to done */
    struct list postponed;  /* loop's thread: reads that have not begun */
    struct list cold;       /* loop's thread: jobs for which the pool has no place yet */
    struct list background; /* loop's thread: those of them that come last */
    struct list walks;      /* loop's thread: jobs that go over the rows in memory, or wait for them */
    struct list spare;
    uint32_t spare_count;
    uint64_t arrived_us; /* See storage_set_arrival. */
    uint32_t gathered_count;
    uint32_t quiet_turns;   /* in which something was written, since storage_loop_wanted */
    uint32_t crowded_turns; /* with one write each that are yet to come before those are a lone client's */
    uint32_t pool_jobs;     /* in libuv's pool */
    uint32_t pool_background;
    uint64_t read_bytes; /* of finished reads */
    uint64_t disk_us;    /* what a row from the disk takes lately */
    uv_async_t wake;
    /* Under the mutex. */
    pthread_mutex_t lock;
    pthread_cond_t work;
    struct list queue;
    struct list completed;
    bool busy;        /* the thread is in the store's write side */
    bool inline_busy; /* the loop's thread is */
    bool stopping;
    bool compaction_wanted, compacts; /* the second: the store has been told */
    uint32_t slow_disk_ms;
    struct storage_counters published; /* of the write side */
    /* Of the thread that is in the write side. */
    struct storage_counters writes;
    uint64_t mend_us;    /* the next step of mending is due, if there is anything to mend */
    uint64_t watched_us; /* When the data directory was last checked. */
    uint64_t durable;    /* sequence of the store's newest write that is on disk for certain */
    atomic_bool full;
    bool unsure;                             /* the last batch was refused, but may be there all the same */
    bool lacks_guard;                        /* See `guards_rows` in model/outbox.h. */
    uint64_t tried_us;                       /* when something was last done about that */
    atomic_uint_least64_t unsynced_since_us; /* 0: nothing is */
    /* Of the loop's thread. */
    bool mending; /* the thread has been told that there is damage */
    struct storage_counters reads;
    struct rows rows;
    uint64_t heard_batch;   /* The row cache has been told of all batches up to this one. */
    uint32_t cache_queries; /* Jobs of EF_STORE_HAS that the row cache has yet to answer. */
    struct loader loader;
    struct background scheduling;
    struct lingering linger;
    struct indexing indexing;
    struct ordering ordering;
    pthread_t thread;
    bool joined;
};

static inline uint64_t mono_us(void)
{
    return uv_hrtime() / 1000;
}

/* storage_write.c: for the thread that is in the write side. */

/* Carries the jobs out, in order; runs of puts become batches. */
void write_all(struct storage *s, struct list *jobs);
void sync_if_due(struct storage *s, bool now);

/* Of a batch that was begun then and is done. */
void count_slow(struct storage *s, uint64_t begun_us);

/* Ends the process if the data directory has gone. Checks at most once in STORAGE_WATCH_US. */
void watch_directory(struct storage *s);
void try_recover(struct storage *s);
[[noreturn]] void storage_die(const char *what, int rc);

/* storage_rows.c: for the loop's thread. What a job of the write side means for the rows in memory. */
void rows_follow(struct storage *s, struct storage_job *job);
bool rows_know_all(struct storage *s, const struct storage_job *job); /* The keys of an EF_STORE_HAS. */
bool rows_must_shrink(const struct storage *s);
uint64_t rows_wins_below(struct storage *s, const struct store_put *put); /* See store_put.wins_below. */
void rows_foresee(const struct rows *rows, const struct list *from,
                  const struct list *jobs); /* ROWS_EXPECTED of them */

/* Reads on, if there is anything to read, and room. */
void load_next(struct storage *s);

/* storage_walk.c: for the loop's thread. */
bool walk_takes(struct storage *s, struct storage_job *job); /* false: it is one for the store */
bool walk_page(struct storage *s, struct storage_job *job);  /* at once; false: the job needs the pool */
void walk_continue(struct storage *s);
void walk_keep_hashes(struct storage *s); /* when the thread has ended */
bool walk_pending(const struct storage *s);
uint32_t walk_awaited(const struct storage *s); /* the segment to load first; SEGMENT_NONE: any */

/* storage_fetch.c: single reads of the rows that a walk lacks. The first two prepare the job for the pool. If they
 * cannot, the store answers it alone. */
void fetch_for_page(struct storage *s, struct storage_job *job, const struct rows_page *page);
void fetch_for_tree(struct storage *s, struct storage_job *job);
bool fetch_is_due(const struct storage_job *job);
void fetch_in_pool(struct storage_job *job);
void fetch_done(struct storage *s, struct storage_job *job);

/* storage_mend.c: for the thread that is in the write side. A step, if one is due; the job that it returns
 * reports rows that were lost, else NULL. */
struct storage_job *mend_step(struct storage *s);
struct storage_job *job_of_gaps(struct storage *s); /* NULL: no memory */

/* storage_job.c: jobs. A new one is filled from an effect; on failure it is freed, and the effect is whole.
 */
int job_create(struct storage *s, struct effect *effect, struct storage_job **out);
bool job_add_put(struct storage_job *job, struct effect *effect); /* False: the effect needs its own job. */
void job_free(struct storage_job *job);
size_t job_payload_bytes(const struct storage_job *job);
void jobs_set_took(struct list *jobs, uint64_t begun_us);
void job_set_tree(struct storage_job *job, int status, bool gaps);
void job_set_page(struct storage_job *job, int status, const struct page_entry *entries, uint32_t count,
                  struct cursor next, bool done);

/* What the write side does, though it may only look. */
bool job_is_write(const struct storage_job *job);

/* storage.c: to the write side, with the next flush. */
void gather(struct storage *s, struct storage_job *job);

/* See store_begin_compacting. To be said again and again. */
void storage_want_compaction(struct storage *s);

/* The write side does nothing, and the rows in memory know all that it has done. */
bool storage_at_rest(struct storage *s);

/* storage_read.c: begins the reads that were submitted, as far as there is memory for what they find. */
void read_continue(struct storage *s);
void read_cold(struct storage *s, struct storage_job *job); /* in the pool */
void read_finish(struct storage *s, struct storage_job *job);
void read_measure(struct storage *s, uint64_t took_us); /* Of one row from the store; see `disk_us`. */

#endif
