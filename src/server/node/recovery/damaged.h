/* The rows that this store has lost, until it has them back (damaged.c). Part of internal.h. */
#ifndef NODE_DAMAGED_H
#define NODE_DAMAGED_H

#include "server/node/node.h"

struct damaged {
    struct gaps gaps;  /* where this store has lost rows, and has not got them back */
    uint32_t loss;     /* the store's number for them, */
    uint32_t mending;  /* and for those that were there when the comparisons under way began */
    uint64_t lost_hlc; /* what is lost was stamped before */
    uint64_t look_us;  /* when to see to them; UINT64_MAX: all has been asked for */
    uint32_t look_at;  /* from which partition on */
    enum tables_state tables;
};

void damaged_gaps(struct node *n, const struct event *in);
void damaged_tables(struct node *n, struct table_repair repair);
void damaged_whole_written(struct node *n, const struct event *in);
uint32_t damaged_partitions(const struct node *n); /* partitions that have gaps */
bool damaged_repairs(const struct node *n,
                     uint32_t partition); /* Whether it is damaged, and repaired under this ring. */
int damaged_ring_set(struct node *n);
void damaged_tick(struct node *n);
uint64_t damaged_deadline_us(const struct node *n);

#endif
