/* Counts the tombstones and expired rows of a node, for its metrics and for server/node/recovery/expiry.h. If all keys are in memory, the event loop examines a
 * bounded number of them each second. Otherwise the background row count (rowcount.h) supplies the figures. */
#ifndef STORAGE_DEAD_ROWS_H
#define STORAGE_DEAD_ROWS_H

#include "model/garbage/census.h"
#include "server/storage/thread/rowcount.h"

#define DEAD_ROWS_PER_POLL 8192u

struct dead_rows {
    struct census published;
    struct census partial; /* Of the segments before `next_segment`. */
    uint32_t next_segment;
    uint64_t writes; /* The store's count of changes when the last pass began. */
};

/* Call this once per second, after rowcount_poll. */
void dead_rows_poll(struct dead_rows *d, struct storage *s, struct rowcount *count, uint64_t wall_ms);

/* The time since the oldest dead row was deleted or expired, or 0 if there is none. */
uint64_t dead_rows_oldest_ms(const struct dead_rows *d, uint64_t wall_ms);

#endif
