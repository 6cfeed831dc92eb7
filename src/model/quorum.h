/* Rules for reading a quorum, shared by the two coordinators: a node's (server/coord/get.c) and libkv's
 * (client/coordinator.c). A client must get the same answer from either. */
#ifndef MODEL_QUORUM_H
#define MODEL_QUORUM_H

#include <stdbool.h>
#include <stdint.h>

#include "model/majority.h"

/* How many of a key's replicas overlap every majority of them. */
static inline uint32_t quorum_cover(uint32_t homes)
{
    return homes - majority_of(homes) + 1;
}

/* Whether a tombstone or an expired row is proven to be the newest. `answered` counts the fallbacks too, and `cover`
 * is the number of homes that prove an absence. */
static inline bool quorum_proves_deletion(uint32_t homes, uint32_t cover, uint32_t answered,
                                          uint32_t homes_answered)
{
    return answered >= majority_of(homes) || homes_answered >= cover;
}

/* The rank of a replica by the cost of asking it; the lowest is asked first. Ranks double, so that replicas of
 * about equal cost share the reads. */
static inline uint8_t quorum_rank(uint64_t cost)
{
    return cost ? (uint8_t)(64 - __builtin_clzll(cost)) : 0;
}

#endif
