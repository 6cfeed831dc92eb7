/* Whether a group commit on the event loop waits for more writes.
 *
 * A sync costs as much processor time as twenty small rows. Before the event loop syncs, it therefore yields the processor.
 * If another thread was ready to run, more writes have probably arrived by the time the yield returns, and the loop reads
 * them into the same batch. On a machine with an idle processor the yield returns at once, and the batch waits for nothing.
 *
 * A lone write does not linger, nor does any write while reads are arriving (storage_linger in storage.c).
 *
 * This file holds only the decisions. The caller yields and reads the clock. */
#ifndef STORAGE_LINGER_H
#define STORAGE_LINGER_H

#include <stdint.h>

#define LINGER_YIELDS_MAX 3u           /* per batch */
#define LINGER_SWITCH_US  UINT64_C(20) /* A shorter yield did not run another thread. */
#define LINGER_HOG_US UINT64_C(2500)   /* A longer yield probably ran a thread that uses up its time slice. */
#define LINGER_SUSPEND_US UINT64_C(100000) /* After such a yield, batches do not linger for this long. */

struct lingering {
    uint32_t yields; /* for the current batch */
    uint64_t suspended_until_us;
};

bool linger_should_yield(const struct lingering *l, uint64_t now_us);

/* Records a yield. Returns true if the loop should read its sockets again before it writes the batch. */
bool linger_yielded(struct lingering *l, uint64_t began_us, uint64_t ended_us);

void linger_batch_written(struct lingering *l);

#endif
