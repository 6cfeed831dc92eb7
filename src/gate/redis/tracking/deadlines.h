/* The times at which keys expire. The nodes do not report expiry to the watch that tracking uses, so the gateway keeps these
 * times for the keys under BCAST prefixes. */
#ifndef GATE_REDIS_DEADLINES_H
#define GATE_REDIS_DEADLINES_H

#include "base/bytes.h"
#include "base/heap.h"
#include "base/map.h"

/* {0} is empty. */
struct deadlines {
    struct map by_key;
    struct heap by_time;
    size_t bytes;
};

/* A key that is present keeps the earlier time. It `recurs` if further expiries may follow, as in a hash whose fields have TTLs.
 * Returns KV_OK or KV_E_NO_MEMORY. */
int deadlines_add(struct deadlines *all, struct bytes key, uint64_t at_ms, bool recurs);
bool deadlines_recur(const struct deadlines *all, struct bytes key);
void deadlines_remove(struct deadlines *all, struct bytes key); /* Accepts an absent key. */
bool deadlines_contain(const struct deadlines *all, struct bytes key);
void deadlines_clear(struct deadlines *all);

/* Finds the earliest key, if it is due by `now_ms`. The key's bytes are valid until it is removed. */
bool deadlines_due(const struct deadlines *all, uint64_t now_ms, struct bytes *key);

#endif
