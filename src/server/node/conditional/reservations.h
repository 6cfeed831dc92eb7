/* A Paxos round reserves its key for RESERVATION_US. The replica rejects puts meanwhile, so they cannot
 * preempt the round (docs/internals/requests.md#reservations). The rate of rounds bounds the table. Part
 * of internal.h.
 *
 * An accept renews the reservation, which covers the proposer's one-round path. A round that only confirms
 * a single put, or rewrites the row, ends its reservation and that path instead, so that the key's puts take
 * one round trip again when contention ends. */
#ifndef NODE_CONDITIONAL_RESERVATIONS_H
#define NODE_CONDITIONAL_RESERVATIONS_H

#include "base/list.h"
#include "base/map.h"
#include "model/row.h"

struct node;

struct reservations {
    struct map by_token;
    struct list by_age;
    uint64_t all_until_us;
};

/* A replica that has ever given a promise reserves all keys when it starts. */
void reservations_start(struct node *n);
void reservation_begin(struct node *n, uint64_t token, struct stamp ballot);
/* The reservation stays if another proposer or a higher ballot needs it. */
void reservation_end(struct node *n, uint64_t token, struct stamp ballot);
/* Whether the key is reserved. If so, the next round must prepare, in order to see the put. */
bool reservation_meets_put(struct node *n, uint64_t token);
/* Whether this node's proposer may skip the prepare. */
bool reservation_allows_streak(const struct node *n, uint64_t token);
void reservations_deinit(struct node *n);

#endif
