/* See outcomes.h. */
#include "server/node/mergeable/outcomes.h"

static uint32_t set_of(struct stamp id)
{
    return (uint32_t)(hash64_mix(id.hlc + hash64_mix(id.origin)) % OUTCOME_SETS);
}

const struct write_outcome *outcomes_find(const struct outcomes *all, struct stamp id, bool *forgotten)
{
    const struct outcome_set *set = &all->sets[set_of(id)];
    *forgotten = false;
    for (uint32_t i = 0; i < OUTCOME_WAYS; i++)
        if (stamp_cmp(set->ways[i].id, id) == 0)
            return &set->ways[i];
    *forgotten = id.hlc <= set->evicted_hlc;
    return NULL;
}

void outcomes_add(struct outcomes *all, const struct write_outcome *outcome)
{
    struct outcome_set *set = &all->sets[set_of(outcome->id)];
    struct write_outcome *oldest = &set->ways[0];
    for (uint32_t i = 1; i < OUTCOME_WAYS; i++)
        if (stamp_cmp(set->ways[i].id, oldest->id) < 0)
            oldest = &set->ways[i];
    if (oldest->id.hlc > set->evicted_hlc)
        set->evicted_hlc = oldest->id.hlc;
    *oldest = *outcome;
}

void outcomes_remove(struct outcomes *all, struct stamp id)
{
    struct outcome_set *set = &all->sets[set_of(id)];
    for (uint32_t i = 0; i < OUTCOME_WAYS; i++)
        if (stamp_cmp(set->ways[i].id, id) == 0)
            set->ways[i] = (struct write_outcome){0};
}
