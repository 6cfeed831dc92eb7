/* Counts the members that vote on the next ring. Each caller has its own evidence that a member is up. */
#ifndef RING_VOTERS_H
#define RING_VOTERS_H

#include "ring/quorum.h"
#include "model/ring_value.h"

struct ring_voters {
    uint32_t all, up;
};

typedef bool (*ring_is_up_fn)(const struct member *m, const void *arg);

static inline struct ring_voters ring_count_voters(const struct ring_value *v, ring_is_up_fn is_up,
                                                   const void *arg)
{
    struct ring_voters voters = {0};
    for (uint32_t i = 0; i < v->member_count; i++) {
        if (!ring_value_votes(v, &v->members[i]))
            continue;
        voters.all++;
        voters.up += is_up(&v->members[i], arg);
    }
    return voters;
}

static inline bool ring_voters_suffice(struct ring_voters voters)
{
    return quorum_is_majority(voters.up, voters.all);
}

#endif
