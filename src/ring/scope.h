/* The scope of a request is the set of members that it may ask and count: one data centre, given by its index in the
 * ring, or SCOPE_GLOBAL. Indexes change between epochs, so a request computes its scope anew under each ring. */
#ifndef RING_SCOPE_H
#define RING_SCOPE_H

#include "ring/ring.h"

#define SCOPE_GLOBAL DATACENTER_NONE

/* The scope of a local-quorum request that `self` coordinates. */
static inline uint32_t scope_local(const struct ring *ring, uint32_t self)
{
    uint32_t own = ring_datacenter_of(ring, self);
    return own != DATACENTER_NONE && ring_serves_locally(ring, own) ? own : SCOPE_GLOBAL;
}

/* `index` is a position in the ring's list of members. */
static inline bool scope_includes(const struct ring *ring, uint32_t scope, uint32_t index)
{
    return scope == SCOPE_GLOBAL || ring->value.members[index].datacenter == scope;
}

/* The number of replicas that a partition has in the scope. */
static inline uint32_t scope_homes(const struct ring *ring, uint32_t scope)
{
    return scope == SCOPE_GLOBAL ? ring->homes : ring->local_homes[scope];
}

#endif
