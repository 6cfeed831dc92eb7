/* Forced recovery: the survivors continue without members that are lost for good, even without a majority.
 *
 * No Paxos decides the ring of a recovery. One survivor computes it, and its epoch is far above any that the lost members can have
 * reached. That ring is PENDING, and has only the survivors. Each replica reads its partitions from every other survivor,
 * which also finds hints, temporary replicas and half-moved data. See docs/internals/cluster.md. */
#ifndef RING_RECOVER_H
#define RING_RECOVER_H

#include "ring/ring.h"

#define RING_GENERATION_EPOCHS UINT64_C(1000000)

/* Whether the member does not survive. `names` is the operator's list, separated by commas. A member whose store the ring has
 * already rejected or replaced is lost without being named. */
bool ring_recover_loses(const struct ring_value *v, const struct member *m, const char *names);

/* The ring that the survivor `self` begins a recovery with. If self->id is 0, it is a blank node that replaces the lost hub.
 * Returns KV_E_INVALID if that would not be a ring, or KV_E_NO_MEMORY. */
int ring_recover(const struct ring_value *v, const char *names, const struct member *self,
                 struct ring_value *out);

enum ring_fate {
    RING_FATE_WHOLE, /* A survivor has every write that a majority acknowledged. */
    RING_FATE_STALE, /* A replica survives, but such a write may be missing. */
    RING_FATE_LOST,
};

/* `lost` is indexed like the members. */
enum ring_fate ring_recover_fate(const struct ring *r, const bool lost[MEMBERS_MAX], uint32_t partition);

#endif
