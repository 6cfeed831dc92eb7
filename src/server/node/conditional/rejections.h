/* For each key, the highest position (row_position) at which this replica has rejected a row. A rejection covers all lower
 * rows of its key too, because the rejected row replaces them. Part of internal.h.
 *
 * A rejection is open until the store holds a higher row, and then it is settled. Time never settles a rejection. If the
 * table is full, the oldest open rejection moves into the floor of its partition. A settled rejection matters only to the
 * store reads that began before it was settled, which may still return the rejected row. */
#ifndef NODE_CONDITIONAL_REJECTIONS_H
#define NODE_CONDITIONAL_REJECTIONS_H

#include "base/list.h"
#include "base/map.h"
#include "model/row.h"

#define REJECTIONS_MAX 65536u /* Keys with an open rejection, and as many with only a settled one. */

struct node;

struct rejection_queue {
    struct list by_age; /* Valid only while the queue has entries. */
    uint32_t count;
};

struct rejections {
    struct map by_token;
    struct rejection_queue open, settled;
    uint64_t
        complete_from_us; /* A store read that began earlier may need a rejection that has been dropped. */
};

/* Rejects a row that is stored, or may be later. */
void rejection_add(struct node *n, uint64_t token, struct stamp position);

/* Rejects a row below the stored one. The disk needs no other record of that. */
void rejection_add_settled(struct node *n, uint64_t token, struct stamp position);

/* Takes back one rejection_add, for a row that the store has refused. Otherwise a full disk would stop strict reads. */
void rejection_revoke(struct node *n, uint64_t token, struct stamp position, uint64_t added_us);

/* The store holds a row at this position. */
void rejection_settle(struct node *n, uint64_t token, struct stamp stored);

/* The highest position for which the replica cannot vouch in a store read that began at that time. It includes the floor. */
struct stamp rejection_bound(const struct node *n, uint64_t token, uint64_t began_us);

typedef void rejection_fn(const struct node *n, uint64_t token, struct stamp position, void *arg);
void rejections_each_open(const struct node *n, rejection_fn *visit, void *arg);

void rejections_check(const struct node *n);
void rejections_deinit(struct node *n);

#endif
