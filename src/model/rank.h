/* The rank of a replica by the cost of asking it. Both coordinators ask the lowest rank first. */
#ifndef MODEL_RANK_H
#define MODEL_RANK_H

#include <stdint.h>

/* The cost doubles from rank to rank, so that replicas of about equal cost share the reads. */
static inline uint8_t cost_rank(uint64_t cost)
{
    return cost ? (uint8_t)(64 - __builtin_clzll(cost)) : 0;
}

#endif
