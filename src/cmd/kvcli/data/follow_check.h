/* Finds out for `kvcli follow --exec` whether a key expired because its owner is gone, or because renewals fail.
 *
 * The watch cannot tell, because it stays healthy while only writes fail. Two requests can, and a read-only user may send
 * both. A linearizable read of the expired key needs the same majority as a renewal, and queues behind a renewal that waits
 * for a slow disk. The cluster's status names the full disks, which refuse a renewal but still answer that read. */
#ifndef CMD_KVCLI_FOLLOW_CHECK_H
#define CMD_KVCLI_FOLLOW_CHECK_H

#include <uv.h>

#include "cmd/kvcli/data/follow_listing.h"

/* The caller sets the first three fields, and zeroes the rest. */
struct checker {
    uv_loop_t *loop;
    struct kv *kv;
    struct listing *listing;
    uint32_t reads;     /* The number of reads in flight. */
    uint64_t status_ms; /* When the next status request is due; UINT64_MAX while one is in flight. */
    uint64_t warn_ms;   /* No warning is printed before this time. */
};

/* Sends the requests that are due. Their results go to the listing, which must outlive the handle. */
void checker_run(struct checker *c);

#endif
