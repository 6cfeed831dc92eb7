/* What this replica reports about the order of the rows that it is offered and asked for
 * (docs/internals/requests.md#ordered-writes).
 *
 * A rejection lasts until a higher row replaces the rejected one (rejections.c). That a put was in order, or was read, is
 * kept only in memory and for recent puts. A replica that may have forgotten this answers PUT_UNKNOWN instead of
 * PUT_REJECTED, and withdraws nothing. */
#include "server/acceptor/internal.h"

static struct claim claim_of_put(const struct row *stored, struct stamp put)
{
    struct row_view row = row_view_of(stored);
    bool locked = row_is_locked(stored), newer = stamp_cmp(row_position(row), put) > 0;
    MUTANT(order_ignores_lock, locked = false);
    MUTANT(order_ignores_newer, newer = false);
    if (newer || (row_shows_state(row) && put.hlc < row_visible_stamp(stored).hlc))
        return (struct claim){put, STANDING_SUPERSEDED};
    return (struct claim){put, locked ? STANDING_LOCKED : STANDING_CLEAR};
}

/* A mergeable state has no place in the order, even if it lies over the row of a round. */
static struct claim claim_of_row(const struct row *stored)
{
    struct row_view row = row_view_of(stored);
    if (!row_is_overlaid(stored))
        return (struct claim){row_position(row), STANDING_CLEAR};
    return row_shows_state(row) ? (struct claim){0} : claim_of_put(stored, row_unabsorbed_put(row));
}

/* The one rule by which a replica's copy of a row counts towards the majority that makes the row decided
 * (docs/internals/requests.md#vouching-for-a-row). It is `vouches` in the models. `bound` is the key's rejection_bound. */
static bool vouches_for(struct claim claim, struct stamp bound)
{
    return claim.standing == STANDING_CLEAR &&
           (stamp_is_zero(claim.position) || stamp_cmp(claim.position, bound) > 0);
}

static const struct tenure *tenure_of(const struct acceptor *a, uint64_t token)
{
    return &a->tenures.of[token_partition(token, a->config.partitions)];
}

/* Whether the set would have the put if this slot had ever added it. Once false, this stays false. Old puts are left out,
 * because reads of them would push the recent puts out of the set. */
static bool is_tracked(const struct acceptor *a, const struct acceptor_step *at, const struct recent *set,
                       uint64_t token, struct stamp put)
{
    uint64_t forgotten_hlc = set->forgotten_hlc;
    MUTANT(verdict_evicted, forgotten_hlc = 0);
    return put.hlc > forgotten_hlc && !is_too_old(a, at, put.hlc) && put.hlc > tenure_of(a, token)->since_hlc;
}

static bool is_surely_absent(const struct acceptor *a, const struct acceptor_step *at,
                             const struct recent *set, uint64_t token, struct stamp put)
{
    return is_tracked(a, at, set, token, put) && !recent_has(set, token, put);
}

static void remember(struct acceptor *a, const struct acceptor_step *at, struct recent *set, uint64_t token,
                     struct stamp put)
{
    if (is_surely_absent(a, at, set, token, put))
        recent_add(set, limit_of(a, RECENT_MAX), token, put);
}

static bool is_overtaken(struct acceptor *a, uint64_t token, struct stamp put)
{
    struct arrival *latest = &a->verdicts.arrivals[token % limit_of(a, VERDICT_ARRIVALS)];
    MUTANT(order_ignores_newer, return false);
    if (latest->token == token && stamp_cmp(latest->put, put) > 0)
        return true;
    *latest = (struct arrival){token, put};
    return false;
}

static struct admission admit_put(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                                  struct stamp put)
{
    bool reserved = reservation_meets_put(&a->reservations, at->now_us, token) ||
                    at->now_us < tenure_of(a, token)->reserved_until_us;
    bool late = promise_is_above(a, at, token, put);
    MUTANT(order_unreserved, reserved = false);
    MUTANT(order_old_put_not_late, late &= !is_too_old(a, at, put.hlc));
    bool promised = reserved || late;
    MUTANT(order_ignores_promise, promised = false);
    bool overtaken =
        is_overtaken(a, token, put) && !is_too_old(a, at, put.hlc); /* An old put is never offered. */
    bool rejected = (overtaken || promised) && !recent_has(&a->verdicts.in_order, token, put);
    return (struct admission){.rejected = rejected, .yields = reserved};
}

struct admission verdicts_arrive(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                                 struct row_view row, bool is_locked)
{
    struct admission admission = {0};
    struct stamp put = row_unabsorbed_put(row), position = row_position(row);
    if (!stamp_is_zero(put))
        admission = admit_put(a, at, token, put);
    else if (row.head.flags & ROW_UPDATED)
        admission.rejected = promise_is_above(a, at, token, position);
    MUTANT(repair_ignores_promise, admission.rejected &= !stamp_is_zero(put));
    /* A state preempts a delete, which it would otherwise undo. It must not starve the release of a lock. */
    if (row_shows_state(row))
        admission.yields = reservation_meets_put(&a->reservations, at->now_us, token) && is_locked;
    if (admission.rejected)
        rejection_add(a, at, token, position);
    return admission;
}

/* Returns whether the rejection is final, so that neither this process nor a later one will vouch for the put. */
static bool reject_for_good(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                            struct claim claim)
{
    bool is_superseded = claim.standing == STANDING_SUPERSEDED;
    bool is_below_floor = stamp_cmp(claim.position, floor_of(a, at, token)) <= 0;
    (is_superseded ? rejection_add_settled : rejection_add)(a, at, token, claim.position);
    if (!is_superseded &&
        !(is_below_floor ? floors_are_durable(&a->floors) : floors_would_cover(a, at, claim.position)))
        return false;
    KV_ASSERT(!vouches_for((struct claim){claim.position, STANDING_CLEAR},
                           rejection_bound(a, at, token, at->now_us)));
    return true;
}

void acceptor_offer_read(struct acceptor *a, const struct acceptor_step *at, struct acceptor_write *offer,
                         const struct row *stored)
{
    if (a->rejections.open.count)
        rejection_settle(a, at, offer->token, row_position(row_view_of(stored)));
    offer->claim = claim_of_put(stored, offer->claim.position);
    offer->is_compared = true;
}

enum put_verdict acceptor_verdict(struct acceptor *a, const struct acceptor_step *at,
                                  const struct acceptor_write *offer)
{
    struct verdicts *all = &a->verdicts;
    struct stamp put = offer->claim.position;
    uint64_t token = offer->token;
    if (!offer->is_compared || stamp_is_zero(put))
        return PUT_UNKNOWN;
    if (vouches_for(offer->claim, rejection_bound(a, at, token, offer->began_us))) {
        remember(a, at, &all->in_order, token, put);
        if (offer->is_read_repair)
            remember(a, at, &all->read, token, put);
        return PUT_IN_ORDER;
    }
    /* Below the floor, an earlier verdict may have been only half of the verdict of a moving slot. */
    if (stamp_cmp(put, floor_of(a, at, token)) <= 0)
        return PUT_UNKNOWN;
    /* The put may have been withdrawn, which matters only to a read. */
    if (recent_has(&all->in_order, token, put))
        return offer->is_read_repair ? PUT_UNKNOWN : PUT_IN_ORDER;
    return is_tracked(a, at, &all->in_order, token, put) && reject_for_good(a, at, token, offer->claim)
               ? PUT_REJECTED
               : PUT_UNKNOWN;
}

bool acceptor_vouch(struct acceptor *a, const struct acceptor_step *at, uint64_t token, const struct row *row,
                    uint64_t began_us)
{
    struct stamp put = row_unabsorbed_put(row_view_of(row));
    rejection_settle(a, at, token, row_position(row_view_of(row)));
    MUTANT(order_read_ignores_verdict, if (!stamp_is_zero(put)) return true);
    if (!vouches_for(claim_of_row(row), rejection_bound(a, at, token, began_us)))
        return false;
    remember(a, at, &a->verdicts.in_order, token, put);
    remember(a, at, &a->verdicts.read, token, put);
    return true;
}

void acceptor_withdraw(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct deed *asked)
{
    if (!deed_asks_withdrawal(asked))
        return;
    struct stamp put = asked->id;
    bool unread = is_surely_absent(a, at, &a->verdicts.read, token, put);
    MUTANT(order_read_put_withdrawn, unread = is_tracked(a, at, &a->verdicts.read, token, put));
    if (unread && reject_for_good(a, at, token, (struct claim){put, STANDING_CLEAR}))
        asked->flags |= put.hlc <= a->tenures.resized_hlc ? DEED_UNREAD | DEED_RESIZED : DEED_UNREAD;
}
