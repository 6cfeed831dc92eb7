/* See verdicts.h. */
#include <stdlib.h>

#include "base/mutant.h"
#include "ring/quorum.h"
#include "server/node/internal.h"

#define RING_SPREAD_US UINT64_C(1000000)

static const struct tenure *tenure_of(const struct node *n, uint64_t token)
{
    return &n->verdicts.tenures[ring_partition(n->ring, token)];
}

static bool may_be_forgotten(const struct node *n, uint64_t token, struct stamp put)
{
    const struct verdicts *all = &n->verdicts;
    return !all->tenures || put.hlc <= all->in_order.forgotten_hlc ||
           put.hlc <= tenure_of(n, token)->since_hlc;
}

/* Whether a rejection or a promise that this process does not know of may rule out the put or ballot. The slot's other node may
 * have given it, or a slot that a resize has removed. */
static bool may_be_refused(const struct node *n, uint64_t token, struct stamp stamp)
{
    const struct verdicts *all = &n->verdicts;
    if (!all->tenures)
        return true;
    const struct tenure *tenure = tenure_of(n, token);
    bool has_lapsed =
        tenure->since_hlc > all->first_ring_hlc; /* `restart_hlc` allows for the previous process. */
    return stamp.hlc <= all->rejected.forgotten_hlc || stamp.hlc <= all->resized_hlc ||
           stamp.hlc <= tenure->shared_hlc || (has_lapsed && stamp.hlc <= tenure->since_hlc);
}

static bool is_in_doubt(const struct node *n, uint64_t token, struct stamp put)
{
    return may_be_forgotten(n, token, put) || may_be_refused(n, token, put);
}

/* A read must leave such a row to a round, as long as a confirmation or a rival's accept can still arrive. */
static bool is_unsafe_to_read(const struct node *n, uint64_t token, struct stamp stamp)
{
    MUTANT(order_read_ignores_move, return false);
    return !replica_too_old(n, stamp.hlc) && may_be_refused(n, token, stamp);
}

/* A verdict from the time of a move is only half of its slot's verdict. */
static bool was_in_order(const struct node *n, uint64_t token, struct stamp put)
{
    return recent_has(&n->verdicts.in_order, token, put) && put.hlc > tenure_of(n, token)->shared_hlc;
}

/* Returns the earlier verdict on the put if there is one, and otherwise remembers this verdict. A put that is too old
 * can no longer be offered or confirmed, so it gets no new verdict, but a round in progress may still have missed it. */
static enum put_verdict settle(struct node *n, uint64_t token, struct stamp put, enum put_verdict verdict)
{
    struct verdicts *all = &n->verdicts;
    if (replica_too_old(n, put.hlc))
        return recent_has(&all->rejected, token, put) || promise_finds_late(n, token, put) ? PUT_REJECTED
                                                                                           : verdict;
    if (put.hlc <= all->restart_hlc || recent_has(&all->rejected, token, put))
        return PUT_REJECTED;
    if (verdict == PUT_IN_ORDER && is_in_doubt(n, token, put))
        return verdict;
    if (recent_has(&all->in_order, token, put))
        return PUT_IN_ORDER;
    if (verdict == PUT_IN_ORDER)
        recent_add(&all->in_order, token, put);
    else if (verdict == PUT_REJECTED)
        recent_add(&all->rejected, token, put);
    return verdict;
}

static void note_read(struct node *n, uint64_t token, struct stamp put)
{
    if (!may_be_forgotten(n, token, put) && !replica_too_old(n, put.hlc))
        recent_add(&n->verdicts.read, token, put);
}

static bool is_overtaken(struct verdicts *all, uint64_t token, struct stamp put)
{
    struct arrival *latest = &all->arrivals[token % VERDICT_ARRIVALS];
    MUTANT(order_ignores_newer, return false);
    if (latest->token == token && stamp_cmp(latest->put, put) > 0)
        return true;
    *latest = (struct arrival){token, put};
    return false;
}

bool verdicts_arrive(struct node *n, uint64_t token, struct row_view row)
{
    /* A state preempts a delete, which it would otherwise undo. It must not starve the release of a lock. */
    if (row_shows_state(row) && support_allows(&n->support, FEATURES_ORDERING))
        return reservation_meets_put(n, token) && lock_sweep_has(&n->lock_sweep, token);
    struct stamp put = row_unabsorbed_put(row);
    if (stamp_is_zero(put) || !support_allows(&n->support, FEATURES_ORDERING))
        return false;
    bool reserved = reservation_meets_put(n, token) ||
                    (n->verdicts.tenures && n->now.mono_us < tenure_of(n, token)->reserved_until_us);
    MUTANT(order_unreserved, reserved = false);
    bool promised = reserved || promise_covers_put(n, token, put);
    MUTANT(order_ignores_promise, promised = false);
    if (is_overtaken(&n->verdicts, token, put) || promised)
        (void)settle(n, token, put, PUT_REJECTED);
    if (promised && replica_too_old(n, put.hlc))
        promise_meets_old_put(n, token, put);
    return reserved;
}

enum put_verdict verdict_by_row(const struct row *stored, struct stamp put)
{
    struct row_view row = row_view_of(stored);
    if (row_shows_state(row) && put.hlc < row_visible_stamp(stored).hlc)
        return PUT_REJECTED;
    bool locked = row_is_locked(stored);
    bool newer = stamp_cmp(row_ballot(row), put) > 0 || stamp_cmp(row_unabsorbed_put(row), put) > 0;
    MUTANT(order_ignores_lock, locked = false);
    MUTANT(order_ignores_newer, newer = false);
    return locked || newer ? PUT_REJECTED : PUT_IN_ORDER;
}

enum put_verdict verdicts_conclude(struct node *n, uint64_t token, struct stamp put,
                                   const struct offer *offer)
{
    enum put_verdict verdict = settle(n, token, put, offer->ack.verdict);
    if (offer->repairs && verdict == PUT_IN_ORDER && is_unsafe_to_read(n, token, put))
        return PUT_UNKNOWN;
    if (offer->repairs && verdict == PUT_IN_ORDER)
        note_read(n, token, put);
    if (offer->repairs || verdict == PUT_UNJUDGED ||
        (!is_in_doubt(n, token, put) && !replica_too_old(n, put.hlc)))
        return verdict;
    return was_in_order(n, token, put) ? PUT_IN_ORDER : PUT_UNKNOWN;
}

bool verdicts_reject_read(struct node *n, uint64_t token, const struct row *row)
{
    struct row_view view = row_view_of(row);
    struct stamp put = row_unabsorbed_put(view);
    MUTANT(order_read_ignores_verdict, return false);
    if (!support_allows(&n->support, FEATURES_ORDERING))
        return false;
    if (stamp_is_zero(put))
        return !stamp_is_zero(row_ballot(view)) && is_unsafe_to_read(n, token, row_ballot(view));
    enum put_verdict verdict = verdict_by_row(row, put);
    if (settle(n, token, put, verdict) == PUT_REJECTED || verdict == PUT_REJECTED ||
        is_unsafe_to_read(n, token, put))
        return true;
    note_read(n, token, put);
    return false;
}

uint8_t verdicts_withdraw(struct node *n, uint64_t token, struct stamp put)
{
    struct verdicts *all = &n->verdicts;
    bool read = put.hlc <= all->read.forgotten_hlc || recent_has(&all->read, token, put);
    MUTANT(order_read_put_withdrawn, read = false);
    if (read || may_be_forgotten(n, token, put) || replica_too_old(n, put.hlc))
        return 0;
    recent_add(&all->rejected, token, put);
    return put.hlc <= all->resized_hlc ? DEED_UNREAD | DEED_RESIZED : DEED_UNREAD;
}

void verdicts_start(struct node *n)
{
    if (stamp_is_zero(n->promises.before))
        return;
    n->verdicts.restart_hlc = n->clock.floor;
    reservations_cover_all(n);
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
 * verdicts_taken_over. */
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

bool verdicts_are_unsteady(const struct node *n, uint64_t token)
{
    struct ring_slot slots[REPLICAS_MAX];
    bool unsteady = n->now.mono_us < n->verdicts.steady_us;
    for (uint32_t i = ring_slots(n->ring, ring_partition(n->ring, token), slots); i-- > 0;)
        unsteady |= slots[i].from != slots[i].to;
    return unsteady && support_allows(&n->support, FEATURES_ORDERING);
}

/* A tenure lasts only through consecutive rings. Majorities overlap if their sizes differ by one step, but not by two. */
static void renew_tenure(const struct node *n, uint32_t partition, bool is_step, uint64_t now_hlc)
{
    const struct verdicts *all = &n->verdicts;
    const struct ring_value *ring = &n->ring->value;
    struct tenure *tenure = &all->tenures[partition];
    enum slot_role role = role_in(n, partition);
    bool lasts = tenure->epoch && tenure->epoch + 1 == ring->epoch &&
                 (all->homes == n->ring->homes || is_step) && keeps_tenure(ring, role);
    MUTANT(order_ring_erases_verdicts, lasts = false);
    tenure->epoch = lasts || role == SOLE_HOLDER ? ring->epoch : 0;
    bool is_shared = role == PREDECESSOR || role == SUCCESSOR;
    if (is_shared || tenure->is_shared)
        tenure->shared_hlc = hlc_merge(tenure->shared_hlc, now_hlc);
    if (tenure->is_shared && !is_shared)
        tenure->reserved_until_us = n->now.mono_us + RESERVATION_US;
    tenure->is_shared = is_shared;
    if (!lasts || is_step)
        tenure->since_hlc = hlc_merge(tenure->since_hlc, lasts ? all->resized_hlc : now_hlc);
}

int verdicts_ring_set(struct node *n)
{
    struct verdicts *all = &n->verdicts;
    const struct ring_value *ring = &n->ring->value;
    uint64_t now_hlc = hlc_now(n);
    if (all->tenures) {
        all->steady_us = n->now.mono_us + RING_SPREAD_US;
    } else {
        all->tenures = calloc(ring->partitions, sizeof *all->tenures);
        all->first_ring_hlc = now_hlc;
    }
    if (!all->tenures)
        return KV_E_NO_MEMORY;
    bool is_switching = ring->phase == RING_SWITCH && quorum_is_resizing(n->ring);
    bool is_step = is_switching && (all->homes + 1 == n->ring->homes || all->homes == n->ring->homes + 1);
    for (uint32_t partition = 0; partition < ring->partitions; partition++)
        renew_tenure(n, partition, is_step, now_hlc);
    if (is_switching || all->was_switching)
        all->resized_hlc = hlc_merge(all->resized_hlc, now_hlc);
    all->was_switching = is_switching;
    all->homes = n->ring->homes;
    return KV_OK;
}

void verdicts_taken_over(struct node *n)
{
    const struct ring_value *ring = &n->ring->value;
    uint64_t now_hlc = hlc_now(n);
    for (uint32_t partition = 0; n->verdicts.tenures && partition < ring->partitions; partition++) {
        struct tenure *tenure = &n->verdicts.tenures[partition];
        if (role_in(n, partition) != SUCCESSOR || tenure->epoch)
            continue;
        tenure->since_hlc = hlc_merge(tenure->since_hlc, now_hlc);
        tenure->epoch = ring->epoch;
    }
}

void verdicts_deinit(struct node *n)
{
    recent_deinit(&n->verdicts.in_order);
    recent_deinit(&n->verdicts.rejected);
    recent_deinit(&n->verdicts.read);
    free(n->verdicts.tenures);
}
