/* The log of a node whose join makes no progress says what the join is waiting for. Part of internal.h. */
#ifndef NODE_WAITING_H
#define NODE_WAITING_H

#include <stdint.h>

struct node;

struct waiting {
    uint64_t progress;  /* A number that grows while the join advances. */
    uint64_t looked_us; /* When `progress` was taken. */
    uint64_t said_us;
    uint64_t said_hash; /* Of the reason that was logged last. */
};

/* It needs no deadline, because a joining node asks or probes its peers every second. */
void waiting_tick(struct node *n);

#endif
