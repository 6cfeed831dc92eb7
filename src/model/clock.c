/* The hybrid logical clock: see clock.h. */
#include "model/clock.h"

#include "base/assert.h"
#include "base/number.h"
#include "model/limits.h"

void clock_init(struct clock *c, uint64_t floor)
{
    c->hlc = floor;
    c->floor = floor;
}

void clock_receive(struct clock *c, uint64_t seen)
{
    c->hlc = hlc_merge(c->hlc, seen);
}

bool clock_accepts(const struct clock *c, uint64_t wall_ms, uint64_t stamp_hlc)
{
    return hlc_is_plausible(c->hlc, wall_ms, stamp_hlc);
}

uint64_t clock_peek(const struct clock *c, uint64_t wall_ms)
{
    return hlc_read(c->hlc, wall_ms);
}

/* Far ahead of the wall clock, but only a little ahead of a logical clock that runs before it. Otherwise a
 * node that is restarted again and again would begin each time at the last floor and raise it by the whole
 * reserve, until peers refuse its stamps. */
uint64_t clock_floor_wanted(const struct clock *c, uint64_t wall_ms)
{
    uint64_t wall = hlc_from_ms(wall_ms);
    if (c->floor > hlc_add_ms(wall, HLC_RESERVE_MS / 2) &&
        c->floor > hlc_add_ms(c->hlc, HLC_RESERVE_AHEAD_MS / 2))
        return 0;
    uint64_t wanted = max_u64(hlc_add_ms(wall, HLC_RESERVE_MS), hlc_add_ms(c->hlc, HLC_RESERVE_AHEAD_MS));
    return wanted > c->floor ? wanted : 0;
}

void clock_floor_written(struct clock *c, uint64_t floor)
{
    c->floor = max_u64(c->floor, floor);
}

uint32_t clock_settle_ms(const struct clock *c, uint64_t wall_ms)
{
    uint64_t own_ms = hlc_to_ms(c->hlc);
    uint64_t fine_ms = wall_ms + CLOCK_DRIFT_MAX_MS;
    if (own_ms <= fine_ms)
        return 0;
    uint64_t most_ms = HLC_RESERVE_MS - CLOCK_DRIFT_MAX_MS;
    return (uint32_t)(own_ms - fine_ms < most_ms ? own_ms - fine_ms : most_ms);
}
