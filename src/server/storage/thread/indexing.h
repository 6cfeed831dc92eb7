/* Decides whether the store should have an index (server/storage/engine/index/index.h), and lets the storage thread build and
 * sweep it between its batches. */
#ifndef STORAGE_INDEXING_H
#define STORAGE_INDEXING_H

#include <stdatomic.h>

#include "base/log.h"
#include "server/storage/engine/index/control.h"

#define INDEXING_IDLE UINT64_MAX

struct storage;

/* The values of kvd --index. */
enum index_mode { INDEX_AUTO, INDEX_ON, INDEX_OFF };

/* The values of the metric index_waits. */
enum index_obstacle { INDEX_UNHINDERED, INDEX_AWAITS_SPACE = 2 };

struct indexing {
    /* The event loop passes these to the storage thread. */
    _Atomic enum index_goal goal;
    atomic_uint_least64_t now_hlc;
    atomic_uint_least64_t due_us; /* The next step. INDEXING_IDLE: after the next poll. */
    /* What the log has reported. */
    struct index_status reported;
    enum index_obstacle obstacle;
};

struct indexing_poll {
    enum index_mode mode;
    uint64_t now_hlc;
    const struct log *log;
};

/* For the event loop, once per second. */
void indexing_poll(struct storage *s, const struct indexing_poll *poll);
struct index_status indexing_status(const struct storage *s);
enum index_obstacle indexing_obstacle(const struct storage *s);
bool indexing_is_building(const struct storage *s); /* False while the build waits. */

/* For the storage thread. A step needs the write side, and is postponed while the event loop has it. */
bool indexing_is_due(const struct storage *s);
void indexing_step(struct storage *s);
void indexing_postpone(struct storage *s);

#endif
