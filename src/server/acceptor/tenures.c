/* For how long this process has spoken for its slot in the quorum of each partition. Earlier puts may have been judged or read
 * by the previous process, by the slot's previous node, or by a quorum whose size differed by more than one. */
#include "ring/quorum.h"
#include "server/acceptor/internal.h"

#define RING_SPREAD_US UINT64_C(1000000)

enum slot_role {
    NO_SLOT,
    SOLE_HOLDER, /* The slot may be one that the change adds or removes. */
    PREDECESSOR,
    SUCCESSOR,
};

static enum slot_role role_in(const struct ring *ring, uint32_t self, uint32_t partition)
{
    struct ring_slot slots[REPLICAS_MAX];
    for (uint32_t i = ring_slots(ring, partition, slots); i-- > 0;) {
        if (slots[i].to == self)
            return !slots[i].from || slots[i].from == self ? SOLE_HOLDER : SUCCESSOR;
        if (slots[i].from == self)
            return slots[i].to ? PREDECESSOR : SOLE_HOLDER;
    }
    return NO_SLOT;
}

/* A slot that moves counts only with both of its nodes, so each of them speaks for it. A successor's tenure begins with
 * acceptor_taken_over. */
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

bool acceptor_is_unsteady(const struct acceptor *a, const struct acceptor_step *at, uint64_t token)
{
    struct ring_slot slots[REPLICAS_MAX];
    bool unsteady = at->now_us < a->tenures.steady_us;
    for (uint32_t i = ring_slots(at->ring, ring_partition(at->ring, token), slots); i-- > 0;)
        unsteady |= slots[i].from != slots[i].to;
    return unsteady;
}

/* A tenure lasts only through consecutive rings. Majorities overlap if their sizes differ by one step, but not by two. */
static void renew(const struct tenures *all, const struct acceptor_step *at, uint32_t partition,
                  bool is_switching)
{
    const struct ring_value *ring = &at->ring->value;
    struct tenure *tenure = &all->of[partition];
    enum slot_role role = role_in(at->ring, all->self, partition);
    bool is_step = is_switching && (all->homes + 1 == at->ring->homes || all->homes == at->ring->homes + 1);
    bool lasts = tenure->epoch && tenure->epoch + 1 == ring->epoch &&
                 (all->homes == at->ring->homes || is_step) && keeps_tenure(ring, role);
    MUTANT(order_ring_erases_verdicts, lasts = false);
    tenure->epoch = lasts || role == SOLE_HOLDER ? ring->epoch : 0;
    bool is_shared = role == PREDECESSOR || role == SUCCESSOR;
    bool is_first_ring = all->homes == 0; /* The record of the floors allows for the previous process. */
    tenure->is_unsettled =
        is_shared || tenure->is_shared || is_switching || all->was_switching || (!lasts && !is_first_ring);
    if (tenure->is_shared && !is_shared)
        tenure->reserved_until_us = at->now_us + RESERVATION_US;
    tenure->is_shared = is_shared;
    if (!lasts || is_step)
        tenure->since_hlc = hlc_merge(tenure->since_hlc, lasts ? all->resized_hlc : at->hlc);
}

void tenures_ring_set(struct tenures *all, const struct acceptor_step *at, uint32_t self)
{
    const struct ring_value *ring = &at->ring->value;
    if (all->self)
        all->steady_us = at->now_us + RING_SPREAD_US;
    all->self = self;
    bool is_switching = ring->phase == RING_SWITCH && quorum_is_resizing(at->ring);
    for (uint32_t partition = 0; partition < ring->partitions; partition++)
        renew(all, at, partition, is_switching);
    if (is_switching || all->was_switching)
        all->resized_hlc = hlc_merge(all->resized_hlc, at->hlc);
    all->was_switching = is_switching;
    all->homes = at->ring->homes;
}

void acceptor_taken_over(struct acceptor *a, const struct acceptor_step *at)
{
    for (uint32_t partition = 0; partition < a->config.partitions; partition++) {
        struct tenure *tenure = &a->tenures.of[partition];
        if (role_in(at->ring, a->tenures.self, partition) != SUCCESSOR || tenure->epoch)
            continue;
        tenure->since_hlc = hlc_merge(tenure->since_hlc, at->hlc);
        tenure->epoch = at->ring->value.epoch;
    }
}
