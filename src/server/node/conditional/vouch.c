/* See vouch.h. */
#include "server/node/conditional/vouch.h"

#include "base/mutant.h"

struct claim claim_of_put(const struct row *stored, struct stamp put)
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
struct claim claim_of_row(const struct row *stored)
{
    struct row_view row = row_view_of(stored);
    if (!row_is_overlaid(stored))
        return (struct claim){row_position(row), STANDING_CLEAR};
    return row_shows_state(row) ? (struct claim){0} : claim_of_put(stored, row_unabsorbed_put(row));
}

bool vouches_for(struct claim claim, struct stamp bound)
{
    return claim.standing == STANDING_CLEAR &&
           (stamp_is_zero(claim.position) || stamp_cmp(claim.position, bound) > 0);
}
