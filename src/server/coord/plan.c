/* Planning (Dynamo section 4.6, sloppy quorum and hinted handoff): see plan.h. */
#include "server/coord/plan.h"

#include <stddef.h>

#include "base/assert.h"

static uint32_t lowest(position_set s)
{
    return s ? (uint32_t)__builtin_ctz(s) : PLAN_NONE;
}

position_set plan_heirs(const struct quorum *s, position_set homes)
{
    position_set heirs = homes & ~s->given_up;
    for (position_set left = homes & s->given_up; left; left &= left - 1)
        heirs |= quorum_unit(s, lowest(left));
    return heirs & ~s->given_up;
}

position_set plan_window(uint32_t homes, position_set good, bool strict)
{
    if (strict)
        return good & positions_below(homes);
    position_set window = 0;
    for (uint32_t taken = 0; taken < homes && good; taken++) {
        window |= good & -good;
        good &= good - 1;
    }
    return window;
}

/* The member that takes the hints no fallback can take. */
static uint32_t carrier(const struct plan_view *v, position_set send)
{
    position_set sent = send & ~v->no_hints;
    position_set all = sent | (v->carriers & ~v->no_hints);
    if (v->self != PLAN_NONE && (all & position_bit(v->self)))
        return v->self;
    return lowest(sent ? sent : all);
}

/* Gives each of the `seats` the first of the `spare` fallbacks that is still free, and among its `neighbours` if those are
 * given. Returns the seats that are left. */
static position_set seat_fallbacks(struct plan *plan, position_set seats, position_set spare,
                                   const position_set *neighbours)
{
    for (position_set left = seats; left; left &= left - 1) {
        uint32_t seat = lowest(left),
                 p = lowest(spare & ~plan->send & (neighbours ? neighbours[seat] : spare));
        if (p == PLAN_NONE)
            continue;
        plan->send |= position_bit(p);
        plan->hints[p] = position_bit(seat);
        seats &= ~position_bit(seat);
    }
    return seats;
}

/* Returns the holders that are left. A partner that has yet to answer gets the hint in a later plan. */
static position_set seat_partners(struct plan *plan, const struct plan_view *v, position_set bare)
{
    for (position_set left = bare; left; left &= left - 1) {
        position_set holder = position_bit(lowest(left));
        position_set partner = quorum_slot_of(v->moving, lowest(left)) & ~holder & ~v->no_hints;
        if (partner & (plan->send | v->carriers)) {
            plan->send |= partner;
            plan->hints[lowest(partner)] |= holder;
        }
        if (partner & (plan->send | v->coming))
            bare &= ~holder;
    }
    return bare;
}

struct plan plan_write(const struct plan_view *v)
{
    KV_ASSERT(v->holders && !(v->holders & v->fallbacks));
    struct plan plan = {.send = v->idle & v->holders};
    position_set bare = v->holders & ~v->covered & ~plan.send; /* holders that neither have the row nor a hint
                                                                  yet */
    position_set seats = bare | v->vacant;
    position_set spare = v->idle & v->fallbacks & ~v->no_hints;
    if (v->neighbours)
        seats = seat_fallbacks(&plan, seats, spare, v->neighbours);
    seats = seat_fallbacks(&plan, seats, spare, NULL);
    bare = v->moving ? seat_partners(&plan, v, bare & seats) : bare & seats;
    uint32_t last = bare ? carrier(v, plan.send) : PLAN_NONE;
    if (last != PLAN_NONE) {
        plan.send |= position_bit(last);
        plan.hints[last] |= bare;
    }
    return plan;
}

uint32_t plan_reader(uint32_t homes, position_set candidates, const uint8_t distance[PREFERENCE_MAX])
{
    uint32_t best = PLAN_NONE;
    for (position_set s = candidates & positions_below(homes); s; s &= s - 1) {
        uint32_t p = lowest(s);
        if (best == PLAN_NONE || distance[p] < distance[best])
            best = p;
    }
    return best != PLAN_NONE ? best : lowest(candidates);
}
