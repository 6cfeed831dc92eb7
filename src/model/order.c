/* The rules that order writes: the hybrid logical clock (model/clock.h) and last write wins (model/row.h). Nodes,
 * clients and the storage engine all apply these rules. */
#include "base/mutant.h"
#include "model/clock.h"
#include "model/limits.h"
#include "model/row.h"

uint64_t hlc_merge(uint64_t hlc, uint64_t seen)
{
    return seen > hlc ? seen : hlc;
}

uint64_t hlc_read(uint64_t hlc, uint64_t wall_ms)
{
    return hlc_merge(hlc, hlc_from_ms(wall_ms));
}

uint64_t hlc_next(uint64_t hlc, uint64_t wall_ms)
{
    uint64_t now = hlc_read(hlc, wall_ms);
    return now > hlc ? now : hlc + 1;
}

bool hlc_is_plausible(uint64_t hlc, uint64_t wall_ms, uint64_t seen)
{
    return seen <= hlc_read(hlc_add_ms(hlc, 1), wall_ms + CLOCK_DRIFT_MAX_MS);
}

bool row_wins(const struct row *a, const struct row *b)
{
    MUTANT(arrival_order, return !row_is_absent(a));
    return stamp_cmp(a->stamp, b->stamp) > 0;
}

bool row_is_dead(const struct row *r, uint64_t hlc)
{
    if (row_is_absent(r) || (r->flags & ROW_TOMBSTONE))
        return true;
    return r->expires_hlc != 0 && r->expires_hlc <= hlc;
}
