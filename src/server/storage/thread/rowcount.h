/* How many rows a node holds. The engine's own estimate is far off with merges. So unless all are in memory, or on their
 * way there, they are counted: in the pool, and so rarely that counting takes at most a hundredth of one core.
 * Each count also shows the row cache whether all keys would fit again, and fills the cache's filter of keys.
 *
 * While few rows of an indexed store change, most counts cover only the dead rows, so their cost follows the garbage. */
#ifndef UV_ROWCOUNT_H
#define UV_ROWCOUNT_H

#include <uv.h>

#include "base/list.h"
#include "server/storage/thread/storage.h"

#define ROWCOUNT_DUTY 100u /* a count that cost t is followed by at least 100 t of rest */
#define ROWCOUNT_DUTY_SHRUNK \
    10u /* The same after an eighth of the rows were removed, since the keys may fit now. */

#define ROWCOUNT_DUTY_STEADY 1000u /* The same for all rows of an indexed store, while few of them change. */
#define ROWCOUNT_FEW_SHARE   16u   /* Fewer than this fraction of the rows are few. */

enum count_scope { COUNT_ALL, COUNT_DEAD, COUNT_SCOPES };

struct rowcount {
    uv_work_t work;
    struct storage *storage;
    bool running;
    atomic_bool stop;
    bool counted;
    int status;
    struct census next;   /* result of the count that runs */
    struct census census; /* The last result, if `counted`. */
    uint64_t now_hlc;     /* The time for the next count; dead_rows_poll sets it. */
    bool outdated;        /* Rows have expired since the last count. */
    uint64_t rows;        /* of the last one that is finished; until then the engine's estimate */
    enum count_scope scope;
    struct key_filter *filter; /* The running count fills this filter for the row cache, unless it is NULL. */
    bool met_gap;
    uint64_t
        cost_us[COUNT_SCOPES]; /* processor time of the last one: waiting for a thread or a core is none */
    uint64_t ended_us[COUNT_SCOPES];
    uint64_t rows_written; /* of the store, when the last count began */
    uint64_t rows_deleted; /* Likewise, of the last count of all rows. */
    uint64_t known_at;     /* the same of the last one that is finished */
    int64_t growth,
        known_growth; /* Writes minus deletions before the latest and the last finished count of all rows. */
};

void rowcount_init(struct rowcount *r, struct storage *storage);

/* No more counts; one that runs ends at once. */
void rowcount_stop(struct rowcount *r);

/* Called about once a second: counts again if something was written since and it is time. */
void rowcount_poll(struct rowcount *r, uv_loop_t *loop, const struct storage_counters *c);

/* The next count may be far away, so this omits the rows that have certainly gone since the last count. */
uint64_t rowcount_rows(const struct rowcount *r, const struct storage_counters *c);
uint64_t rowcount_pages(const struct rowcount *r, const struct storage_counters *c);

/* Rows written or deleted since that count began: by at most so many it is wrong. */
uint64_t rowcount_behind(const struct rowcount *r, const struct storage_counters *c);

#endif
