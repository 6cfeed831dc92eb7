/* The classes of background work, and the class to which a storage effect belongs. */
#ifndef SCHEDULER_WORK_H
#define SCHEDULER_WORK_H

#include <stdint.h>

enum work_class {
    WORK_NONE,   /* Not scheduled: a client or the ring waits for this work. */
    WORK_URGENT, /* Streaming and anti-entropy of a partition that has one replica left. */
    WORK_STREAMING,
    WORK_HINTS,
    WORK_ANTI_ENTROPY,
    WORK_SCRUBBING,
    WORK_CLEANUP, /* Tombstone garbage collection, and deleting the partitions that have moved away. */
    WORK_LOADING, /* Filling the row cache. */
    WORK_COUNTING,
    WORK_FLUSH,
    WORK_COMPACTION,
    WORK_CLASSES,
};

struct effect;

/* Returns whether the partition of a token has lost all replicas but one. */
typedef bool work_at_risk(const void *arg, uint64_t token);

/* `at_risk` may be NULL, and then no work is urgent. */
enum work_class work_class_of(const struct effect *effect, work_at_risk *at_risk, const void *arg);

#endif
