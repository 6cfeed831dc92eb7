/* The acceptors of a Paxos round: which homes take part, and whether enough of them can still answer. */
#include "server/coord/conditional/contest.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "server/coord/coord.h"
#include "kv_error.h"
#include "model/causal/causal.h"

#define ISOLATED_PATIENCE_US UINT64_C(2000)

/* A round is begun anew after this, even if its homes are alive: a home may have dropped the request, or its
 * connection may have been replaced meanwhile. */
#define ROUND_MAX_US UINT64_C(1200000)

void seats_begin(struct seats *s)
{
    s->quorum.access = QUORUM_WRITE;
    s->asked = s->yes = s->failed = s->denied = 0;
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        s->asked |= quorum_unit(&s->quorum, p);
}

bool seats_take(struct updates *u, struct contest *c)
{
    struct seats *s = &c->seats;
    uint16_t indexes[POSITIONS_MAX];
    position_set reachable = 0;
    *s = (struct seats){.quorum =
                            quorum_place(u->ring, ring_partition(u->ring, c->token), STRICT_READ, indexes)};
    seats_begin(s);
    c->epoch = u->ring->value.epoch;
    c->round_trip_us = 0;
    for (uint32_t p = 0; p < s->quorum.width; p++) {
        s->members[p] = u->ring->value.members[indexes[p]].id;
        if (!(s->asked & position_bit(p)) || !coord_peer_reachable(u->coord, s->members[p]))
            continue;
        reachable |= position_bit(p);
        uint32_t round_trip_us = coord_peer_round_trip_us(u->coord, s->members[p]);
        c->round_trip_us = round_trip_us > c->round_trip_us ? round_trip_us : c->round_trip_us;
    }
    return quorum_is_won_by(&s->quorum, reachable);
}

struct votes seats_votes(const struct seats *s)
{
    KV_ASSERT(!(s->yes & s->failed) && !((s->yes | s->failed) & ~s->asked) && !(s->denied & ~s->failed));
    struct votes votes = {.yes = s->yes};
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        if (!(quorum_unit(&s->quorum, p) & s->failed))
            votes.pending |= quorum_unit(&s->quorum, p) & s->asked & ~s->yes;
    return votes;
}

/* Returns POSITIONS_MAX unless the member was asked and has not agreed yet. */
static uint32_t open_seat(const struct seats *s, uint32_t member)
{
    for (uint32_t p = 0; p < s->quorum.width; p++)
        if (s->members[p] == member && (s->asked & ~s->yes & position_bit(p)))
            return p;
    return POSITIONS_MAX;
}

static void set_position(position_set *set, uint32_t position, bool included)
{
    *set = included ? *set | position_bit(position) : *set & ~position_bit(position);
}

void seats_hear_promise(struct contest *c, uint32_t member, const struct msg_read_reply *r)
{
    struct seats *s = &c->seats;
    uint32_t p = open_seat(s, member);
    if (p == POSITIONS_MAX)
        return;
    if (p >= s->quorum.homes) { /* The other node of a moving slot only promises. */
        set_position(&s->yes, p, r->status == KV_OK && r->promised);
        set_position(&s->failed, p, r->status != KV_OK || !r->promised);
        return;
    }
    bool promised = r->status == KV_OK && r->promised && row_merge(&c->newest, &r->row, NULL) == KV_OK;
    if (promised)
        recall_heard(c, r, contest_ballot_of(&r->row), p);
    set_position(&s->yes, p, promised);
    set_position(&s->failed, p, !promised);
    set_position(&s->full, p, r->full);
    set_position(&s->rejecting, p, r->rejected);
    s->held[p] = r->row.stamp;
}

void seats_hear_ack(struct contest *c, uint32_t member, int status)
{
    struct seats *s = &c->seats;
    uint32_t p = open_seat(s, member);
    if (p == POSITIONS_MAX)
        return;
    set_position(&s->yes, p, status == KV_OK);
    set_position(&s->failed, p, status != KV_OK);
    set_position(&s->denied, p, status == KV_E_AGAIN || status == KV_E_OVERLOADED || status == KV_E_FULL);
}

static enum batch_effect effect_of(const struct contest *c)
{
    if (list_empty(&c->batch))
        return EFFECT_EMPTY;
    if (c->writes)
        return EFFECT_WRITES;
    if (row_is_absent(&c->result))
        return EFFECT_READS_ABSENT;
    return row_is_mergeable(&c->result) ? EFFECT_READS_STATE : EFFECT_READS;
}

struct prepared seats_summarize(const struct updates *u, const struct contest *c, position_set awaited)
{
    const struct seats *s = &c->seats;
    position_set holding = 0;
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        if (stamp_cmp(s->held[p], c->newest.stamp) == 0)
            holding |= s->yes & position_bit(p);
    /* A rewrite ends a doubt for good, whereas every later read would have to wait for the slowest replica again. */
    bool prefers_rewrite = (holding & s->rejecting) && !s->full;
    struct votes agreeing = {.yes = holding & ~s->rejecting, .pending = prefers_rewrite ? 0 : awaited};
    return (struct prepared){
        .effect = effect_of(c),
        .agreement = quorum_judge(&s->quorum, &agreeing),
        .awaited = awaited,
        .has_room = (c->result.flags & ROW_TOMBSTONE) || quorum_is_won_by(&s->quorum, s->asked & ~s->full),
        .any_full = s->full,
        .stable = u->ring->value.phase == RING_STABLE,
    };
}

bool seats_awaited(struct updates *u, const struct step *at, const struct contest *c)
{
    const struct seats *s = &c->seats;
    struct votes votes = seats_votes(s);
    for (uint32_t p = 0; p < s->quorum.width; p++)
        if ((votes.pending & position_bit(p)) && !coord_peer_is_prompt(u->coord, at->now, s->members[p]))
            votes.pending &= ~position_bit(p);
    return quorum_judge(&s->quorum, &votes) != QUORUM_LOST;
}

/* A restart sends the row again. If the limit ignored the row's size, no round could finish on a slow link. */
uint64_t seats_round_limit_us(const struct contest *c)
{
    const struct row *row = c->phase == PHASE_DECIDE ? &c->result : &c->newest;
    return ROUND_MAX_US + 2 * c->round_trip_us + (blob_bytes(row->payload).len >> 20) * TIMEOUT_PER_MIB_US;
}

bool seats_are_transferring(const struct updates *u, const struct step *at, const struct contest *c)
{
    MUTANT(transfer_round_repeated, return false);
    const struct seats *s = &c->seats;
    position_set pending = seats_votes(s).pending, hoped = s->yes;
    for (uint32_t p = 0; p < s->quorum.width; p++)
        if ((pending & position_bit(p)) &&
            coord_peer_is_transferring(u->coord, at->now, s->members[p], c->sent_us))
            hoped |= position_bit(p);
    return at->now.mono_us < c->sent_us + TIMEOUT_PUT_MAX_US && quorum_is_won_by(&s->quorum, hoped);
}

position_set seats_missing(struct updates *u, const struct step *at, const struct contest *c)
{
    const struct seats *s = &c->seats;
    position_set missing = 0;
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        if (!(s->yes & position_bit(p)) && coord_peer_awaited(u->coord, at->now, s->members[p]))
            missing |= quorum_unit(&s->quorum, p);
    return missing;
}

static bool lacks_majority(const struct updates *u, const struct step *at, const struct contest *c)
{
    const struct seats *s = &c->seats;
    position_set up = s->asked;
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        set_position(&up, p,
                     !coord_peer_is_down(u->coord, at->now, s->members[p]) &&
                         !coord_peer_is_late(u->coord, s->members[p]));
    return !quorum_is_won_by(&s->quorum, up);
}

/* Until the failure detector notices a partition, clients keep coming to a coordinator on the minority's side. It turns them
 * away almost at once while its rounds keep failing. The rounds are still sent, since an answer shows that the partition is over. */
uint64_t seats_patience_us(const struct updates *u, const struct step *at, const struct contest *c)
{
    bool isolated = at->now.mono_us < u->isolated_until_us && lacks_majority(u, at, c);
    return (isolated ? ISOLATED_PATIENCE_US : LIVENESS_OVERDUE_US) + 2 * c->round_trip_us;
}

void seats_note_isolation(struct updates *u, const struct step *at)
{
    u->isolated_until_us = at->now.mono_us + LIVENESS_OVERDUE_US;
}

bool seats_contested(const struct updates *u, const struct contest *c)
{
    const struct seats *s = &c->seats;
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        if ((quorum_unit(&s->quorum, p) & s->failed) && coord_peer_reachable(u->coord, s->members[p]))
            return true;
    return false;
}
