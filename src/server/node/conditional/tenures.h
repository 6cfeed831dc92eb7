/* For how long this process has spoken for its slot in the quorum of each partition. Earlier puts may have been judged or read
 * by the previous process, by the slot's previous node, or by a quorum whose size differed by more than one. Part of
 * internal.h. */
#ifndef NODE_CONDITIONAL_TENURES_H
#define NODE_CONDITIONAL_TENURES_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct tenure {
    uint64_t since_hlc;
    uint64_t epoch;             /* The last ring in which this node kept its place in the quorum, or 0. */
    uint64_t reserved_until_us; /* The reservations of the slot's other node may last until then. */
    bool is_shared;             /* The slot is moving. */
    bool is_unsettled; /* Up to this ring, other nodes may have promised or rejected in this node's place. */
};

struct tenures {
    struct tenure *of;    /* One for each partition. */
    uint32_t homes;       /* The number of replicas in the last ring. */
    bool was_switching;   /* The last ring was the SWITCH phase of a change in that number. */
    uint64_t resized_hlc; /* Earlier puts may have been judged by a quorum of another size. */
    uint64_t steady_us;   /* From then on, the other members have adopted the last ring too. */
};

const struct tenure *tenure_of(const struct node *n, uint64_t token);

/* Whether a ring change may make the replicas forget their verdicts on a put of this key that is offered next. */
bool tenure_is_unsteady(const struct node *n, uint64_t token);

int tenures_ring_set(struct node *n);

/* This node has streamed all partitions that it gains. Their old replicas have thus adopted the change, and count for no
 * later put, and no read of one, without this node. */
void tenures_taken_over(struct node *n);

void tenures_deinit(struct node *n);

#endif
