/* A request's targets: the members that its key's partition goes to under the ring in force; and their votes. */
#include "base/mutant.h"
#include "server/coord/internal.h"

enum reach request_reach(const struct coord *c, const struct msg_request *q)
{
    bool wanted = (q->flags & REQ_LOCAL_QUORUM) && !(q->flags & REQ_STRICT) && q->op != OP_STAMP;
    MUTANT(local_waits_for_remote, wanted = false);
    return wanted && scope_local(c->ring, c->config.self) != SCOPE_GLOBAL ? REACH_LOCAL : REACH_GLOBAL;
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

static uint32_t scope_of(const struct coord *c, const struct request *r, uint32_t partition)
{
    if (r->reach == REACH_GLOBAL)
        return SCOPE_GLOBAL;
    bool local = r->reach == REACH_LOCAL;
    uint32_t scope =
        local ? scope_local(c->ring, c->config.self) : ring_datacenter_of(c->ring, c->config.self);
    if (scope != SCOPE_GLOBAL && c->ring->twin_width &&
        (local ? !has_home_left(c, partition, scope) : is_all_given_up(c, partition, scope)))
        return SCOPE_GLOBAL;
    return scope;
}

/* Every target new; straight from the ring's table, whose indexes find the peers without a search. */
void request_place(struct coord *c, struct request *r)
{
    uint16_t members[POSITIONS_MAX];
    uint32_t partition = ring_partition(c->ring, r->token);
    struct quorum_level level = {.access = r->op == OP_PUT ? QUORUM_WRITE : QUORUM_READ,
                                 .scope = scope_of(c, r, partition),
                                 .size = r->size,
                                 .sloppy = !request_strict(r)};
    r->quorum = quorum_place(c->ring, partition, level, members);
    if (r->quorum.homes == 0) {
        level.scope = SCOPE_GLOBAL;
        r->quorum = quorum_place(c->ring, partition, level, members);
    }
    if (level.scope == SCOPE_GLOBAL && r->reach == REACH_LOCAL)
        r->reach = REACH_GLOBAL;
    MUTANT(remote_counts_as_local, level.scope = SCOPE_GLOBAL; level.size = r->quorum.needed; r->quorum = quorum_place(c->ring, partition, level, members));
    for (uint32_t p = 0; p < r->quorum.width; p++)
        r->targets[p] =
            (struct target){.peer = c->by_index[members[p]], .first_attempt = (uint16_t)(r->attempts + 1)};
}

const position_set *request_neighbours(const struct coord *c, const struct request *r,
                                       position_set out[POSITIONS_MAX])
{
    if (r->reach != REACH_GLOBAL || r->quorum.listed == r->quorum.homes ||
        ring_value_datacenters(&c->ring->value) == 1)
        return NULL;
    position_set fallbacks[DATACENTERS_MAX] = {0};
    for (uint32_t p = r->quorum.homes; p < r->quorum.listed; p++)
        fallbacks[r->targets[p].peer->datacenter] |= position_bit(p);
    for (uint32_t p = 0; p < r->quorum.width; p++)
        out[p] = fallbacks[r->targets[p].peer->datacenter];
    return out;
}

/* ---- under the next ring */

static bool is_read(const struct quorum *s, uint32_t p)
{
    return p < s->homes;
}

static bool is_holder(const struct quorum *s, uint32_t p)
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
static bool stays_true(const struct request *r, const struct quorum *before, uint32_t was, uint32_t is)
{
    if (is_holder(before, was) != is_holder(&r->quorum, is))
        return false;
    return r->op == OP_PUT || is_read(before, was) == is_read(&r->quorum, is);
}

/* A set of holders by their old positions, by their new ones. Who is no holder any more needs no hint. */
static position_set moved(const struct request *r, position_set holders, const uint8_t where[POSITIONS_MAX])
{
    position_set result = 0;
    for (uint32_t p = 0; p < POSITIONS_MAX; p++) {
        if ((holders & position_bit(p)) && where[p] < r->quorum.width && is_holder(&r->quorum, where[p]))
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

/* What one node of a moving slot has said, or is about to say, is only half of the slot's verdict on a row. */
static bool loses_partner(const struct request *r, const struct quorum *before, uint32_t was, uint32_t is)
{
    return is_holder(&r->quorum, is) && quorum_slot_of(before, was) != position_bit(was) &&
           quorum_slot_of(&r->quorum, is) == position_bit(is);
}

void request_place_again(struct coord *c, struct request *r, bool one_change)
{
    struct target old[POSITIONS_MAX];
    uint8_t where[POSITIONS_MAX];
    struct quorum before = r->quorum;
    uint32_t dropped = r->asked_before;
    memcpy(old, r->targets, before.width * sizeof *old);
    memset(where, UINT8_MAX, sizeof where);
    request_place(c, r);
    if (one_change &&
        before.veto > r->quorum.veto) /* The verdicts that are kept were given for the larger veto. */
        r->quorum.veto = before.veto;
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
                       one_change && is_holder(&before, i) && is_holder(&r->quorum, p));
        if (request_offers(r) && loses_partner(r, &before, i, p))
            r->targets[p].verdict = PUT_UNKNOWN;
    }
    for (uint32_t p = 0; p < r->quorum.width; p++) {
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

/* ---- votes */

uint32_t request_position(const struct request *r, uint32_t member)
{
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        if (r->targets[p].peer->member == member)
            return p;
    }
    return PLAN_NONE;
}

uint32_t request_asked(const struct request *r)
{
    uint32_t asked = r->asked_before;
    for (uint32_t p = 0; p < r->quorum.width; p++)
        asked += r->targets[p].asked;
    return asked;
}

position_set request_ok(const struct request *r)
{
    position_set ok = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        if (r->targets[p].ok)
            ok |= position_bit(p);
    }
    return ok;
}

struct votes request_votes(const struct request *r, uint64_t now_us)
{
    struct votes votes = {.yes = request_ok(r)};
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (!g->ok && (g->state == TARGET_SENT || g->state == TARGET_HELD))
            votes.pending |= position_bit(p);
        if (!g->ok && g->state == TARGET_SENT && liveness_is_down(&g->peer->liveness, now_us))
            votes.silent |= position_bit(p);
        if (!peer_reachable(g->peer))
            votes.unreachable |= position_bit(p);
        votes.hints[p] = g->hints_kept;
    }
    return votes;
}

struct verdict_votes request_verdicts(const struct request *r)
{
    struct verdict_votes verdicts = {0};
    for (uint32_t p = 0; p < r->quorum.width; p++)
        verdict_votes_add(&verdicts, position_bit(p), r->targets[p].verdict);
    MUTANT(order_counts_fallbacks, if (quorum_judge_majority(&r->quorum, &(struct votes){.yes = request_ok(r)}) != QUORUM_WON) return (struct verdict_votes){.in_order = UINT32_MAX});
    return verdicts;
}

uint64_t request_watch_overdue(struct coord *c, const struct step *t, const struct request *r)
{
    uint64_t look_us = UINT64_MAX;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (!g->ok && target_overdue(g, t->now.mono_us) && coord_peer_awaited(c, t->now, g->peer->member))
            look_us = t->now.mono_us + LIVENESS_LOOK_US;
    }
    return look_us;
}

bool request_expects(const struct request *r, uint64_t now_us)
{
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (!g->ok && g->state == TARGET_SENT && !target_overdue(g, now_us))
            return true;
    }
    return false;
}
