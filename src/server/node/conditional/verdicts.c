/* See verdicts.h. */
#include "base/mutant.h"
#include "server/node/internal.h"

/* Whether the set would have the put if this slot had ever added it. Once false, this stays false. Old puts are left out,
 * because reads of them would push the recent puts out of the set. */
static bool is_tracked(const struct node *n, const struct recent *set, uint64_t token, struct stamp put)
{
    uint64_t forgotten_hlc = set->forgotten_hlc;
    MUTANT(verdict_evicted, forgotten_hlc = 0);
    return put.hlc > forgotten_hlc && !replica_too_old(n, put.hlc) &&
           put.hlc > tenure_of(n, token)->since_hlc;
}

static bool is_surely_absent(const struct node *n, const struct recent *set, uint64_t token, struct stamp put)
{
    return is_tracked(n, set, token, put) && !recent_has(set, token, put);
}

static void remember(struct node *n, struct recent *set, uint64_t token, struct stamp put)
{
    if (is_surely_absent(n, set, token, put))
        recent_add(set, table_limit(n, RECENT_MAX), token, put);
}

static bool is_overtaken(struct node *n, uint64_t token, struct stamp put)
{
    struct arrival *latest = &n->verdicts.arrivals[token % table_limit(n, VERDICT_ARRIVALS)];
    MUTANT(order_ignores_newer, return false);
    if (latest->token == token && stamp_cmp(latest->put, put) > 0)
        return true;
    *latest = (struct arrival){token, put};
    return false;
}

static struct admission admit_put(struct node *n, uint64_t token, struct stamp put)
{
    bool reserved =
        reservation_meets_put(n, token) || n->now.mono_us < tenure_of(n, token)->reserved_until_us;
    bool late = promise_is_above(n, token, put);
    MUTANT(order_unreserved, reserved = false);
    MUTANT(order_old_put_not_late, late &= !replica_too_old(n, put.hlc));
    bool promised = reserved || late;
    MUTANT(order_ignores_promise, promised = false);
    bool overtaken =
        is_overtaken(n, token, put) && !replica_too_old(n, put.hlc); /* An old put is never offered. */
    bool rejected = (overtaken || promised) && !recent_has(&n->verdicts.in_order, token, put);
    return (struct admission){.rejected = rejected, .yields = reserved};
}

struct admission verdicts_arrive(struct node *n, uint64_t token, struct row_view row)
{
    struct admission admission = {0};
    bool orders = support_allows(&n->support, FEATURES_ORDERING);
    struct stamp put = row_unabsorbed_put(row), position = row_position(row);
    if (orders && !stamp_is_zero(put))
        admission = admit_put(n, token, put);
    else if (!stamp_is_zero(put) ||
             (row.head.flags & ROW_UPDATED)) /* A row that is late during an upgrade stays late after it. */
        admission.rejected = promise_is_above(n, token, position);
    MUTANT(repair_ignores_promise, admission.rejected &= !stamp_is_zero(put));
    /* A state preempts a delete, which it would otherwise undo. It must not starve the release of a lock. */
    if (orders && row_shows_state(row))
        admission.yields = reservation_meets_put(n, token) && lock_sweep_has(&n->lock_sweep, token);
    if (admission.rejected)
        rejection_add(n, token, position);
    return admission;
}

/* Returns whether the rejection is final, so that neither this process nor a later one will vouch for the put. */
static bool reject_for_good(struct node *n, uint64_t token, struct claim claim)
{
    bool is_superseded = claim.standing == STANDING_SUPERSEDED;
    bool is_below_floor = stamp_cmp(claim.position, floor_of(n, token)) <= 0;
    (is_superseded ? rejection_add_settled : rejection_add)(n, token, claim.position);
    if (!is_superseded && !(is_below_floor ? floors_are_durable(n) : floors_would_cover(n, claim.position)))
        return false;
    KV_ASSERT(!vouches_for((struct claim){claim.position, STANDING_CLEAR},
                           rejection_bound(n, token, n->now.mono_us)));
    return true;
}

enum put_verdict verdicts_conclude(struct node *n, uint64_t token, const struct offer *offer,
                                   uint64_t began_us)
{
    struct verdicts *all = &n->verdicts;
    struct stamp put = offer->claim.position;
    if (stamp_is_zero(put))
        return PUT_UNKNOWN;
    if (vouches_for(offer->claim, rejection_bound(n, token, began_us))) {
        remember(n, &all->in_order, token, put);
        if (offer->repairs)
            remember(n, &all->read, token, put);
        return PUT_IN_ORDER;
    }
    /* Below the floor, an earlier verdict may have been only half of the verdict of a moving slot. */
    if (stamp_cmp(put, floor_of(n, token)) <= 0)
        return PUT_UNKNOWN;
    if (recent_has(&all->in_order, token,
                   put)) /* The put may have been withdrawn, which matters only to a read. */
        return offer->repairs ? PUT_UNKNOWN : PUT_IN_ORDER;
    return is_tracked(n, &all->in_order, token, put) && reject_for_good(n, token, offer->claim) ? PUT_REJECTED
                                                                                                : PUT_UNKNOWN;
}

bool verdicts_vouch(struct node *n, uint64_t token, const struct row *row, uint64_t began_us)
{
    struct stamp put = row_unabsorbed_put(row_view_of(row));
    MUTANT(order_read_ignores_verdict, if (!stamp_is_zero(put)) return true);
    if (!support_allows(&n->support, FEATURES_ORDERING))
        return true;
    if (!vouches_for(claim_of_row(row), rejection_bound(n, token, began_us)))
        return false;
    remember(n, &n->verdicts.in_order, token, put);
    remember(n, &n->verdicts.read, token, put);
    return true;
}

uint8_t verdicts_withdraw(struct node *n, uint64_t token, struct stamp put)
{
    bool unread = is_surely_absent(n, &n->verdicts.read, token, put);
    MUTANT(order_read_put_withdrawn, unread = is_tracked(n, &n->verdicts.read, token, put));
    if (!unread || !reject_for_good(n, token, (struct claim){put, STANDING_CLEAR}))
        return 0;
    return put.hlc <= n->tenures.resized_hlc ? DEED_UNREAD | DEED_RESIZED : DEED_UNREAD;
}

void verdicts_deinit(struct node *n)
{
    recent_deinit(&n->verdicts.in_order);
    recent_deinit(&n->verdicts.read);
}
