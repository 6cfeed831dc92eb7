/* What a join is waiting for. The log of a node whose join makes no progress gives the reason. Part of internal.h. */
#ifndef NODE_WAITING_H
#define NODE_WAITING_H

#include <stdint.h>

struct node;

struct waiting {
    bool was_called;    /* A member has connected to this process. */
    uint64_t progress;  /* A number that grows while the join advances. */
    uint64_t looked_us; /* When `progress` was taken. */
    uint64_t said_us;
    uint64_t said_hash; /* Of the reason that was logged last. */
};

/* Whether this node is a joining member that no other member has connected to. It streams over its own connections, so it
 * could finish behind a closed port, and would then be a replica that no request reaches. */
bool waiting_for_call(const struct node *n);

/* It needs no deadline, because a joining node asks or probes its peers every second. */
void waiting_tick(struct node *n);

#endif
