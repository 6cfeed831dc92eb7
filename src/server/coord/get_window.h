/* Flow control for large gets. A coordinator reads only a few large values at a time, and its other gets wait in a queue.
 * Otherwise the replicas would read more values than their connections can queue, and would discard the excess.
 *
 * Only an answer reveals the size of a get, so each get takes as much room as the recent values needed. Gets take no room while
 * the values are small. A get whose replicas have stalled returns its room, so that it does not hold up the other keys.
 *
 * Invariant: `used_bytes` is the sum of the room of all requests. Private to this folder. */
#ifndef COORD_GET_WINDOW_H
#define COORD_GET_WINDOW_H

#include "base/list.h"
#include "model/transfer.h"

#define GET_WINDOW_BYTES (24u << 20)
/* A replica with a slow disk reports progress too, so no get keeps its room for longer than this. */
#define GET_WINDOW_HOLD_US TRANSFER_QUIET_MAX_US

struct coord;
struct request;
struct step;

struct get_window {
    struct list queue;
    uint64_t used_bytes;
    bool has_read;
    uint32_t value_bytes; /* The largest recent value. It fades by a quarter with each smaller value. */
};

/* The part of a request that belongs to this module. */
struct get_room {
    struct list link; /* In the queue while the get waits. */
    uint64_t admitted_us;
    uint32_t bytes;
    bool admitted;
};

/* Returns whether the get may run. If not, it waits with its timer set, or it has been refused and has ended. */
bool get_window_admits(struct coord *c, const struct step *t, struct request *r);

/* The get is about to end. */
void get_window_leave(struct coord *c, struct request *r);

#endif
