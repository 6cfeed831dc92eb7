/* The garbage collector, which alone deletes pages. Any number of collectors may work on a key at once. */
#ifndef COLLECTION_PAGER_COLLECTOR_H
#define COLLECTION_PAGER_COLLECTOR_H

#include "collection/pager/pager.h"

#define PAGER_TICK_MS 100U

/* Collects the garbage of one key now, without a grace period. It needs no ticks. */
int pager_collect(struct pager *pager, struct bytes key, pager_done_fn done, void *arg);

/* Drives the collection in the background. Call it every PAGER_TICK_MS with a monotonic time, once the cluster supports pages. */
void pager_tick(struct pager *pager, uint64_t now_ms);

/* Reports that a root has been replaced by `value`, which is empty after a delete. Only the header of `value` is read. The call
 * is cheap, and merely makes the space return sooner. */
void pager_note_write(struct pager *pager, struct bytes key, struct bytes value);

struct pager_demand {
    struct bytes prefix;
    /* The collector has given up on `key`. If `key` is empty, the scan has failed, and meets no further key. */
    void (*on_failure)(struct pager_demand *demand, struct bytes key, int status, const char *message);

    /* The pager sets the rest. */
    double part; /* This much of the store has been listed, from 0 to 1. */
    uint64_t key_count;
    bool has_ended;
};

/* Makes the ticks visit each collection once, as fast as they can, instead of collecting in the background. The grace period
 * still applies. Call it before the first tick. `demand` is borrowed until it has ended. */
int pager_collect_all(struct pager *pager, struct pager_demand *demand);

#endif
