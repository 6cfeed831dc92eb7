/* The one rule by which a replica's copy of a row counts towards the majority that makes the row decided
 * (docs/internals/requests.md#vouching-for-a-row). It is `vouches` in the models of tests/spec/. */
#ifndef NODE_CONDITIONAL_VOUCH_H
#define NODE_CONDITIONAL_VOUCH_H

#include "model/guarded.h"

/* What the stored row alone says about a put. */
enum standing {
    STANDING_CLEAR,
    STANDING_LOCKED,
    STANDING_SUPERSEDED, /* The store has a higher ballot, put or state. */
};

/* A row or put whose place in the order is in question. A zero position needs no place. */
struct claim {
    struct stamp position;
    enum standing standing;
};

struct claim claim_of_put(const struct row *stored, struct stamp put);
struct claim claim_of_row(const struct row *stored);

/* `bound` is the key's rejection_bound. */
bool vouches_for(struct claim claim, struct stamp bound);

#endif
