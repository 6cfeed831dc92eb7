/* A request's targets: the members that its key's partition goes to under the ring in force; and what it
 * amounts to when some of them have done what was asked. */
#include "base/mutant.h"
#include "server/coord/internal.h"

static uint8_t quorum_of(const struct request *r)
{
    return r->quorum ? r->quorum : (uint8_t)majority_of(r->shape.homes);
}

static void add_target(const struct coord *c, struct request *r, uint16_t index)
{
    uint32_t p = r->shape.width++;
    r->targets[p] = (struct target){.peer = c->by_index[index], .first_attempt = (uint16_t)(r->attempts + 1)};
}

/* The ring changes: twins and extras, and the members that are given up. */
static void add_twins(const struct coord *c, struct request *r, uint32_t partition, uint32_t scope)
{
    struct plan_shape *s = &r->shape;
    const uint16_t *list = &c->ring->table[(size_t)partition * c->ring->width];
    const uint16_t *twins = &c->ring->twins[(size_t)partition * c->ring->twin_width];
    for (uint32_t i = 0; i < c->ring->twin_width; i++) {
        if (twins[i] == RING_NOBODY || !scope_includes(c->ring, scope, twins[i]) ||
            request_position(r, c->by_index[twins[i]]->member) != PLAN_NONE)
            continue;
        MUTANT(forget_dual_write, add_target(c, r, twins[i]); continue);
        if (i < c->ring->homes)
            s->twin[request_position(r, c->by_index[list[i]]->member)] = s->width;
        add_target(c, r, twins[i]);
    }
    for (uint32_t p = 0; p < s->width; p++) {
        if (r->targets[p].peer->given_up)
            s->given_up |= position_bit(p);
    }
}

enum reach request_reach(const struct coord *c, const struct msg_request *q)
{
    bool wanted = (q->flags & REQ_LOCAL_QUORUM) && !(q->flags & REQ_STRICT) && q->op != OP_STAMP;
    MUTANT(local_waits_for_remote, wanted = false);
    return wanted && scope_local(c->ring, c->config.self) != SCOPE_GLOBAL ? REACH_LOCAL : REACH_GLOBAL;
}

/* The first replica of a new data centre is an extra, which has no slot yet. A relayed put treats it as its only home. */
static bool add_extra_as_home(const struct coord *c, struct request *r, uint32_t partition, uint32_t scope)
{
    const struct ring *ring = c->ring;
    for (uint32_t i = ring->homes; i < ring->twin_width; i++) {
        uint16_t extra = ring->twins[(size_t)partition * ring->twin_width + i];
        if (extra != RING_NOBODY && scope_includes(ring, scope, extra)) {
            add_target(c, r, extra);
            return true;
        }
    }
    return false;
}

static bool is_all_given_up(const struct coord *c, uint32_t partition, uint32_t scope)
{
    uint32_t holders[HOLDERS_MAX], count = ring_holders(c->ring, partition, holders);
    for (uint32_t i = 0; i < count; i++)
        if (ring_datacenter_of(c->ring, holders[i]) == scope)
            return false;
    return true;
}

/* A successor drops its rows if the change is undone, so it must not be the only node that a local write is entrusted to. */
static bool has_home_left(const struct coord *c, uint32_t partition, uint32_t scope)
{
    const uint16_t *list = &c->ring->table[(size_t)partition * c->ring->width];
    for (uint32_t i = 0; i < c->ring->homes; i++)
        if (scope_includes(c->ring, scope, list[i]) && !c->by_index[list[i]]->given_up)
            return true;
    return false;
}

/* Begins the shape, and returns the scope of the request under the ring in force. */
static uint32_t begin_shape(const struct coord *c, struct request *r, uint32_t partition)
{
    uint32_t scope = SCOPE_GLOBAL;
    if (r->reach == REACH_LOCAL)
        scope = scope_local(c->ring, c->config.self);
    else if (r->reach == REACH_RELAYED)
        scope = ring_datacenter_of(c->ring, c->config.self);
    if (scope != SCOPE_GLOBAL && c->ring->twin_width &&
        (r->reach == REACH_LOCAL ? !has_home_left(c, partition, scope)
                                 : is_all_given_up(c, partition, scope)))
        scope = SCOPE_GLOBAL;
    r->shape = (struct plan_shape){.homes = (uint8_t)scope_homes(c->ring, scope)};
    if (r->shape.homes == 0 && add_extra_as_home(c, r, partition, scope)) {
        r->shape.homes = 1;
    } else if (r->shape.homes == 0) {
        scope = SCOPE_GLOBAL;
        r->shape.homes = (uint8_t)c->ring->homes;
    }
    if (scope == SCOPE_GLOBAL && r->reach == REACH_LOCAL)
        r->reach = REACH_GLOBAL;
    MUTANT(remote_counts_as_local, r->shape = (struct plan_shape){.homes = (uint8_t)c->ring->homes}; return SCOPE_GLOBAL);
    return scope;
}

/* Every target new; straight from the ring's table, whose indexes find the peers without a search. */
void request_place(struct coord *c, struct request *r)
{
    const struct ring *ring = c->ring;
    uint32_t partition = ring_partition(ring, r->token);
    const uint16_t *list = &ring->table[(size_t)partition * ring->width];
    KV_ASSERT(ring->width <= PREFERENCE_MAX && ring->twin_width <= REPLICAS_MAX);
    KV_ASSERT(ring->homes >= 1 && ring->homes <= REPLICAS_MAX && ring->homes <= ring->width);
    uint32_t scope = begin_shape(c, r, partition);
    for (uint32_t i = 0; i < ring->width && list[i] != RING_NOBODY; i++)
        if (scope_includes(ring, scope, list[i]))
            add_target(c, r, list[i]);
    r->shape.listed = r->shape.width;
    if (ring->twin_width)
        add_twins(c, r, partition, scope);
    r->needed = quorum_of(r);
    r->cover = (uint8_t)ring_cover(ring, scope);
    MUTANT(remote_counts_as_local, if (r->reach == REACH_LOCAL && !r->quorum) r->needed = (uint8_t)majority_of(scope_homes(ring, scope_local(ring, c->config.self))));
}

const position_set *request_neighbours(const struct coord *c, const struct request *r,
                                       position_set out[POSITIONS_MAX])
{
    if (r->reach != REACH_GLOBAL || r->shape.listed == r->shape.homes ||
        ring_value_datacenters(&c->ring->value) == 1)
        return NULL;
    position_set fallbacks[DATACENTERS_MAX] = {0};
    for (uint32_t p = r->shape.homes; p < r->shape.listed; p++)
        fallbacks[r->targets[p].peer->datacenter] |= position_bit(p);
    for (uint32_t p = 0; p < r->shape.width; p++)
        out[p] = fallbacks[r->targets[p].peer->datacenter];
    return out;
}

/* ---- under the next ring */

static bool is_read(const struct plan_shape *s, uint32_t p)
{
    return p < s->homes;
}

static bool is_holder(const struct plan_shape *s, uint32_t p)
{
    return p < s->homes || p >= s->listed;
}

/* Whether what a member told a request under the ring before still says the same.
 *
 * A put: "it has the row" stays true while it is a home. A replica acknowledges under an epoch only what was
 * in its store before it adopted the next, so the row is part of what a new home takes over from it. Where
 * its slot (C) has become (C, D), the slot is whole only when D has it too, and D is a target that has not
 * acknowledged. But a member that is no home keeps a row only as long as the hint that came with it: a
 * fallback may have handed it over and dropped it before it became a home; and a home that is none any more
 * will drop it.
 *
 * A get: "it held this after the get had begun" is no less true under another ring. Every put that was
 * finished before then was whole on W slots, so a read home of one of them held its row, or a newer one, when
 * it answered: that is what the phases are for, whichever of their rings the put, this member and its answer
 * were under. Answers from R different slots meet each such W. So an answer counts as long as its member is a
 * read home still; it need not be confirmed. A member that is no read home any more is not asked again; one
 * that was none when it answered (a fallback, a twin) may have lacked what its slot had.
 *
 * This takes a member to be in the same slot before and after. It is, within one change: a home that stays
 * keeps its slot. When rings of another change came in between, it may have left its slot, dropped its rows
 * and come back to another one, and nothing is taken over. */
static bool stays_true(const struct request *r, const struct plan_shape *before, uint32_t was, uint32_t is)
{
    if (is_holder(before, was) != is_holder(&r->shape, is))
        return false;
    return r->op == OP_PUT || is_read(before, was) == is_read(&r->shape, is);
}

/* A set of holders by their old positions, by their new ones. Who is no holder any more needs no hint. */
static position_set moved(const struct request *r, position_set holders, const uint8_t where[POSITIONS_MAX])
{
    position_set result = 0;
    for (uint32_t p = 0; p < POSITIONS_MAX; p++) {
        if ((holders & position_bit(p)) && where[p] < r->shape.width && is_holder(&r->shape, where[p]))
            result |= position_bit(where[p]);
    }
    return result;
}

/* Only what cannot be undone is remembered: that it was asked, and (get) what it holds. */
static void begin_anew(struct request *r, struct target *g, const struct target *before, bool holds)
{
    g->asked = before->asked;
    g->unsure = before->unsure || before->ok || (before->asked && before->state != TARGET_REFUSED);
    if (holds && r->op != OP_PUT)
        g->held = before->held;
}

/* What is open between a request and a member, now that the ring in force is another. */
static void settle_state(struct target *g)
{
    bool reachable = peer_reachable(g->peer);
    if (g->state == TARGET_HELD || (g->state == TARGET_LOST && reachable))
        target_move(g, TARGET_IDLE);
    else if (!reachable)
        (void)target_lost(g);
}

void request_place_again(struct coord *c, struct request *r, bool one_change)
{
    struct target old[POSITIONS_MAX];
    uint8_t where[POSITIONS_MAX];
    struct plan_shape before = r->shape;
    uint32_t dropped = r->asked_before;
    memcpy(old, r->targets, before.width * sizeof *old);
    memset(where, UINT8_MAX, sizeof where);
    request_place(c, r);
    for (uint32_t i = 0; i < before.width; i++) {
        uint32_t p = request_position(r, old[i].peer->member);
        if (p == PLAN_NONE) {
            dropped += old[i].asked;
            continue;
        }
        where[i] = (uint8_t)p;
        if (one_change && stays_true(r, &before, i, p))
            r->targets[p] = old[i];
        else
            begin_anew(r, &r->targets[p], &old[i],
                       one_change && is_holder(&before, i) && is_holder(&r->shape, p));
    }
    for (uint32_t p = 0; p < r->shape.width; p++) {
        struct target *g = &r->targets[p];
        g->hints_sent = moved(r, g->hints_sent, where);
        g->hints_kept = moved(r, g->hints_kept, where);
        settle_state(g);
    }
    if (r->phase == PHASE_WRITE_BACK)
        r->phase = PHASE_READ;
    r->retries = 0;
    r->asked_before = (uint8_t)(dropped < UINT8_MAX / 2 ? dropped : UINT8_MAX / 2);
    c->counters.replans++;
}

/* ---- what it amounts to */

uint32_t request_position(const struct request *r, uint32_t member)
{
    for (uint32_t p = 0; p < r->shape.width; p++) {
        if (r->targets[p].peer->member == member)
            return p;
    }
    return PLAN_NONE;
}

position_set request_done(const struct request *r, position_set set)
{
    if (r->op == OP_PUT)
        return plan_whole(&r->shape, set);
    return set & positions_below(r->shape.listed) & ~r->shape.given_up;
}

/* A sloppy put without any fallback node counts a moving slot of which one holder has the row and the other is down, provided
 * that a hint is kept. The holder then does what a fallback node would do. */
static uint32_t half_slots(const struct request *r, position_set having, position_set hinted)
{
    position_set down = 0, fallbacks = positions_below(r->shape.listed) & ~positions_below(r->shape.homes);
    if (r->op != OP_PUT || request_strict(r) || !plan_moves(&r->shape))
        return 0;
    for (uint32_t p = 0; p < r->shape.width; p++)
        down |= peer_reachable(r->targets[p].peer) || r->targets[p].ok ? 0 : position_bit(p);
    uint32_t count = 0;
    for (uint32_t p = 0; p < r->shape.homes && !(fallbacks & ~down); p++) {
        position_set slot = plan_unit(&r->shape, p);
        count += !(slot & r->shape.given_up) && (slot & having & ~down) && (slot & down & hinted);
    }
    return count;
}

uint32_t request_reachable(const struct request *r)
{
    position_set up = 0;
    for (uint32_t p = 0; p < r->shape.width; p++) {
        if (peer_reachable(r->targets[p].peer))
            up |= position_bit(p);
    }
    return position_count(plan_window(r->shape.homes, request_done(r, up), request_strict(r))) +
           half_slots(r, up, ~up);
}

uint32_t request_asked(const struct request *r)
{
    uint32_t asked = r->asked_before;
    for (uint32_t p = 0; p < r->shape.width; p++)
        asked += r->targets[p].asked;
    return asked;
}

position_set request_counted(const struct request *r)
{
    MUTANT(strict_counts_fallbacks, return positions_below(r->shape.listed));
    return positions_below(request_strict(r) ? r->shape.homes : r->shape.listed);
}

position_set request_ok(const struct request *r)
{
    position_set ok = 0;
    for (uint32_t p = 0; p < r->shape.width; p++) {
        if (r->targets[p].ok)
            ok |= position_bit(p);
    }
    return ok;
}

/* The holders of the slot that `position` belongs to. */
static position_set slot_of(const struct plan_shape *s, uint32_t position)
{
    for (uint32_t home = 0; home < s->homes; home++)
        if (plan_unit(s, home) & position_bit(position))
            return plan_unit(s, home);
    return position_bit(position);
}

struct copies request_copies(const struct request *r)
{
    struct copies copies = {0};
    position_set ok = r->op == OP_PUT ? request_ok(r) : 0;
    if (!(ok & ~positions_below(r->shape.homes)))
        return copies;
    position_set whole = request_done(r, ok);
    for (uint32_t p = 0; p < r->shape.homes; p++)
        copies.counted |= whole & position_bit(p) ? plan_unit(&r->shape, p) : 0;
    for (uint32_t p = r->shape.homes; p < r->shape.listed; p++) {
        position_set hints = r->targets[p].hints_kept & ~copies.counted;
        if (hints)
            copies.counted |= slot_of(&r->shape, (uint32_t)__builtin_ctz(hints));
        else
            copies.redundant |= ok & position_bit(p);
    }
    return copies;
}

uint32_t request_acked(const struct request *r)
{
    MUTANT(two_as_two, return position_count(request_ok(r)));
    position_set hinted = 0;
    for (uint32_t p = 0; p < r->shape.width; p++)
        hinted |= r->targets[p].hints_kept;
    return position_count(request_done(r, request_ok(r) & ~request_copies(r).redundant) &
                          request_counted(r)) +
           half_slots(r, request_ok(r), hinted);
}

static uint32_t homes_among(const struct request *r, position_set members)
{
    return position_count(request_done(r, members) & positions_below(r->shape.homes));
}

uint32_t request_homes_awaited(const struct request *r, uint64_t now_us)
{
    position_set ok = request_ok(r), alive = ok;
    for (uint32_t p = 0; p < r->shape.width; p++) {
        const struct target *g = &r->targets[p];
        if ((g->state == TARGET_SENT && !liveness_is_down(&g->peer->liveness, now_us)) ||
            g->state == TARGET_HELD)
            alive |= position_bit(p);
    }
    return homes_among(r, alive) - homes_among(r, ok);
}

uint32_t request_homes_lacking(const struct request *r)
{
    uint32_t majority = majority_of(r->shape.homes), answered = homes_among(r, request_ok(r));
    return request_needs_majority(r) && answered < majority ? majority - answered : 0;
}

struct verdict_count request_verdicts(const struct request *r)
{
    position_set with[PUT_UNKNOWN + 1] = {0};
    for (uint32_t p = 0; p < r->shape.width; p++)
        with[r->targets[p].verdict] |= position_bit(p);
    MUTANT(order_counts_fallbacks, if (request_homes_lacking(r)) return (struct verdict_count){.in_order = r->needed});
    return (struct verdict_count){
        .judged = homes_among(r, request_ok(r) & ~with[PUT_UNJUDGED]),
        .in_order = homes_among(r, with[PUT_IN_ORDER]),
        .rejected = homes_among(r, with[PUT_REJECTED]),
    };
}

uint32_t request_quorum(const struct request *r, uint64_t now_us)
{
    uint32_t acked = request_acked(r);
    MUTANT(fallback_for_slow_home, return acked);
    if (acked == homes_among(r, request_ok(r)) || request_strict(r))
        return acked;
    uint32_t most = r->shape.homes - request_homes_awaited(r, now_us);
    return acked < most ? acked : most;
}

uint64_t request_watch_overdue(struct coord *c, const struct step *t, const struct request *r)
{
    uint64_t look_us = UINT64_MAX;
    for (uint32_t p = 0; p < r->shape.width; p++) {
        const struct target *g = &r->targets[p];
        if (!g->ok && target_overdue(g, t->now.mono_us) && coord_peer_awaited(c, t->now, g->peer->member))
            look_us = t->now.mono_us + LIVENESS_LOOK_US;
    }
    return look_us;
}

bool request_expects(const struct request *r, uint64_t now_us)
{
    for (uint32_t p = 0; p < r->shape.width; p++) {
        const struct target *g = &r->targets[p];
        if (!g->ok && g->state == TARGET_SENT && !target_overdue(g, now_us))
            return true;
    }
    return false;
}
