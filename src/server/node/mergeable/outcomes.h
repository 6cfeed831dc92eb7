/* The outcomes of recent writes to mergeable keys, by which a node applies a resent write only once.
 *
 * The table is set-associative. Each set records the newest id that it has evicted, so a write that is not in the table
 * is either certainly new or reported as forgotten. */
#ifndef NODE_MERGEABLE_OUTCOMES_H
#define NODE_MERGEABLE_OUTCOMES_H

#include "model/row.h"

#define OUTCOME_SETS 8192u
#define OUTCOME_WAYS 8u

struct write_outcome {
    struct stamp id;
    uint64_t nonce; /* Of the actor that applied the write. */
    int64_t number;
    int32_t status;
    uint8_t refusal; /* enum causal_refusal */
};

struct outcome_set {
    uint64_t evicted_hlc;
    struct write_outcome ways[OUTCOME_WAYS];
};

struct outcomes {
    struct outcome_set sets[OUTCOME_SETS];
};

/* Returns NULL if the write is not in the table. `*forgotten` then says whether it may have been evicted. */
const struct write_outcome *outcomes_find(const struct outcomes *all, struct stamp id, bool *forgotten);

void outcomes_add(struct outcomes *all, const struct write_outcome *outcome);

/* Removes a write that has left no trace, so that it may be applied later. */
void outcomes_remove(struct outcomes *all, struct stamp id);

#endif
