/* Answers the requests for pages in byte order (model/range/range_page.h).
 *
 * The first request makes the node sort its keys into a set in memory (server/storage/cache/key_order.h), so a store that is never
 * listed in order pays nothing. A page then takes its keys from that set, and their headers from the row cache or the store.
 *
 *     NONE --(a request)--> BUILDING --> READY
 *                              \-----------\--(the keys exceed their share of memory)--> OUTGROWN --(later, a request)--> BUILDING
 *
 * Invariant: a READY set has every user's key whose write has been reported, or was refused and may yet turn up in the store. It
 * may have further keys, which cost only time. Writes enter the set from the beginning of the build, so the build misses none.
 * A key stays when its row is lost to damage, so a page that would lack the row fails when it reads the header.
 *
 * While the set is built, requests use the index, or else wait, because each would have to read all rows for itself. Without a
 * set or a build, the store selects the page (server/storage/engine/order.c). */
#ifndef STORAGE_ORDERING_H
#define STORAGE_ORDERING_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "base/list.h"
#include "server/storage/cache/key_order.h"
#include "server/storage/engine/store.h"

#define ORDERING_SHARE    4U /* The set may take this fraction of the cache. */
#define ORDERING_RETRY_US UINT64_C(600000000)

struct storage;
struct storage_job;

/* The values of the metric key_order_state. */
enum ordering_state { ORDERING_NONE, ORDERING_BUILDING, ORDERING_READY, ORDERING_OUTGROWN };

struct ordering {
    /* The pool builds and reads the set, and the event loop changes it. Every change of these fields needs the lock. */
    pthread_mutex_t lock;
    _Atomic enum ordering_state state;
    struct key_order keys;
    size_t limit_bytes;
    uint64_t outgrown_us;
    /* The build. One slice at a time is in the pool. */
    uv_work_t work;
    struct key_pass pass;
    int pass_status;
    bool is_in_pool;
    struct list waiting; /* Jobs. */
};

void ordering_init(struct ordering *o);
void ordering_deinit(struct ordering *o);

/* The functions below are for the event loop, except for the last one. */

/* Gives the set its share of the cache's memory. */
void ordering_limit(struct ordering *o, size_t cache_bytes);
size_t ordering_bytes(struct ordering *o);

static inline bool ordering_has_set(const struct ordering *o)
{
    enum ordering_state state = o->state;
    return state == ORDERING_BUILDING || state == ORDERING_READY;
}

/* A write of the key has ended, successfully or not; or its row has left the store. */
void ordering_written(struct ordering *o, struct bytes key);
void ordering_deleted(struct ordering *o, struct bytes key);

/* Takes over a job of EF_STORE_ORDERED. */
void ordering_start_job(struct storage *s, struct storage_job *job);

/* Sets the job's `count` to the number of headers that it has read singly. */
void ordering_read_in_pool(struct storage_job *job);

#endif
