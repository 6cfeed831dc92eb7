/* See tenures.h. */
#include <stdlib.h>

#include "base/mutant.h"
#include "ring/quorum.h"
#include "server/node/internal.h"

#define RING_SPREAD_US UINT64_C(1000000)

const struct tenure *tenure_of(const struct node *n, uint64_t token)
{
    return &n->tenures.of[ring_partition(n->ring, token)];
}

enum slot_role {
    NO_SLOT,
    SOLE_HOLDER, /* The slot may be one that the change adds or removes. */
    PREDECESSOR,
    SUCCESSOR,
};

static enum slot_role role_in(const struct node *n, uint32_t partition)
{
    struct ring_slot slots[REPLICAS_MAX];
    for (uint32_t i = n->self ? ring_slots(n->ring, partition, slots) : 0; i-- > 0;) {
        if (slots[i].to == n->self)
            return !slots[i].from || slots[i].from == n->self ? SOLE_HOLDER : SUCCESSOR;
        if (slots[i].from == n->self)
            return slots[i].to ? PREDECESSOR : SOLE_HOLDER;
    }
    return NO_SLOT;
}

/* A slot that moves counts only with both of its nodes, so each of them speaks for it. A successor's tenure begins with
 * tenures_taken_over. */
static bool keeps_tenure(const struct ring_value *ring, enum slot_role role)
{
    switch (role) {
    case SOLE_HOLDER: return true;
    case PREDECESSOR: return !ring->undo;
    case SUCCESSOR: return !ring->undo && ring->phase == RING_SWITCH;
    case NO_SLOT: break;
    }
    return false;
}

bool tenure_is_unsteady(const struct node *n, uint64_t token)
{
    struct ring_slot slots[REPLICAS_MAX];
    bool unsteady = n->now.mono_us < n->tenures.steady_us;
    for (uint32_t i = ring_slots(n->ring, ring_partition(n->ring, token), slots); i-- > 0;)
        unsteady |= slots[i].from != slots[i].to;
    return unsteady && support_allows(&n->support, FEATURES_ORDERING);
}

/* A tenure lasts only through consecutive rings. Majorities overlap if their sizes differ by one step, but not by two. */
static void renew(const struct node *n, uint32_t partition, bool is_switching, uint64_t now_hlc)
{
    const struct tenures *all = &n->tenures;
    const struct ring_value *ring = &n->ring->value;
    struct tenure *tenure = &all->of[partition];
    enum slot_role role = role_in(n, partition);
    bool is_step = is_switching && (all->homes + 1 == n->ring->homes || all->homes == n->ring->homes + 1);
    bool lasts = tenure->epoch && tenure->epoch + 1 == ring->epoch &&
                 (all->homes == n->ring->homes || is_step) && keeps_tenure(ring, role);
    MUTANT(order_ring_erases_verdicts, lasts = false);
    tenure->epoch = lasts || role == SOLE_HOLDER ? ring->epoch : 0;
    bool is_shared = role == PREDECESSOR || role == SUCCESSOR;
    bool is_first_ring = all->homes == 0; /* The record of the floors allows for the previous process. */
    tenure->is_unsettled =
        is_shared || tenure->is_shared || is_switching || all->was_switching || (!lasts && !is_first_ring);
    if (tenure->is_shared && !is_shared)
        tenure->reserved_until_us = n->now.mono_us + RESERVATION_US;
    tenure->is_shared = is_shared;
    if (!lasts || is_step)
        tenure->since_hlc = hlc_merge(tenure->since_hlc, lasts ? all->resized_hlc : now_hlc);
}

int tenures_ring_set(struct node *n)
{
    struct tenures *all = &n->tenures;
    const struct ring_value *ring = &n->ring->value;
    uint64_t now_hlc = hlc_now(n);
    if (all->of)
        all->steady_us = n->now.mono_us + RING_SPREAD_US;
    else if (!(all->of = calloc(ring->partitions, sizeof *all->of)))
        return KV_E_NO_MEMORY;
    bool is_switching = ring->phase == RING_SWITCH && quorum_is_resizing(n->ring);
    for (uint32_t partition = 0; partition < ring->partitions; partition++)
        renew(n, partition, is_switching, now_hlc);
    if (is_switching || all->was_switching)
        all->resized_hlc = hlc_merge(all->resized_hlc, now_hlc);
    all->was_switching = is_switching;
    all->homes = n->ring->homes;
    return KV_OK;
}

void tenures_taken_over(struct node *n)
{
    const struct ring_value *ring = &n->ring->value;
    uint64_t now_hlc = hlc_now(n);
    for (uint32_t partition = 0; partition < ring->partitions; partition++) {
        struct tenure *tenure = &n->tenures.of[partition];
        if (role_in(n, partition) != SUCCESSOR || tenure->epoch)
            continue;
        tenure->since_hlc = hlc_merge(tenure->since_hlc, now_hlc);
        tenure->epoch = ring->epoch;
    }
}

void tenures_deinit(struct node *n)
{
    free(n->tenures.of);
}
