/* Returns the disk space of deleted rows without waiting for further writes.
 *
 * RocksDB compacts only when new tables pile up. A tombstone is small, so the tombstones of a large amount of data may
 * never fill a table, and the values that they replace stay on disk. This module estimates the size of those values, and
 * starts a compaction when they make up a quarter of the tables. reclaim.c covers the more urgent case of a full disk.
 *
 * The estimate is not persisted, so values that were deleted just before a restart wait for the next
 * compaction. */
#ifndef STORE_GARBAGE_H
#define STORE_GARBAGE_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/bytes.h"

struct store;

enum garbage_state { GARBAGE_COUNTING, GARBAGE_FLUSHING, GARBAGE_COMPACTING };

/* Only `pending` may be read outside the writer's thread. */
struct garbage {
    uint64_t deletes; /* Since the last step. */
    uint64_t samples; /* Of these deletes. */
    uint64_t bytes;   /* The estimate for all deletes since the last compaction began. */
    enum garbage_state state;
    uint32_t steps;  /* Spent waiting in this state. */
    uint32_t rounds; /* Still to come. Each round moves the tombstones down one level. */
    bool eager;      /* RocksDB was told to compact even a single table of level 0. */
    uint64_t step_ms;
    atomic_bool pending;
};

/* Call this before a tombstone replaces the row of this key, or before the row is removed. */
void garbage_add(struct store *s, struct bytes key);

#endif
