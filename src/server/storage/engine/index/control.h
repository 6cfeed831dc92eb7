/* How the storage thread drives a store's index (index.h). */
#ifndef STORE_INDEX_CONTROL_H
#define STORE_INDEX_CONTROL_H

#include <stdint.h>

struct store;

/* The values of the metric index_state. */
enum index_state { INDEX_NONE, INDEX_BUILDING, INDEX_READY };

/* INDEX_KEEP maintains what exists, but neither begins nor continues a build. */
enum index_goal { INDEX_KEEP, INDEX_BUILD, INDEX_DROP };

struct index_status {
    enum index_state state;
    uint32_t percent; /* The share of the token space that has been indexed. */
    bool lacks_space; /* The build or the sweep waits for disk space. */
    uint64_t bytes;   /* Of the index's tables. */
    uint64_t data_bytes;
    uint64_t discarded; /* How often damage has made this process drop the index. */
};

/* Any thread may ask. */
struct index_status store_index_status(const struct store *s);

/* Takes a step of a few milliseconds towards the goal, and sweeps the entries that are due by `now_hlc`. This is a write. Call it
 * at least once per second while there is an index. KV_E_AGAIN: more work is waiting. KV_E_FULL, KV_E_IO, KV_E_NO_MEMORY. */
int store_index_step(struct store *s, enum index_goal goal, uint64_t now_hlc);

#endif
