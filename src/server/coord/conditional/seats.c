/* The acceptors of a Paxos round: which homes take part, and whether enough of them can still answer. */
#include "server/coord/conditional/contest.h"
#include "server/coord/coord.h"
#include "kv_error.h"
#include "model/causal/causal.h"
#include "model/majority.h"

#define ISOLATED_PATIENCE_US UINT64_C(2000)

bool seats_take(struct updates *u, struct contest *c)
{
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t partition = ring_partition(u->ring, c->token), count = ring_slots(u->ring, partition, slots),
             there = 0;
    bool after = u->ring->value.phase == RING_SWITCH;
    c->epoch = u->ring->value.epoch;
    c->seat_count = c->extra = 0;
    c->round_trip_us = 0;
    c->needed = majority_of(u->ring->homes);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t home = after ? slots[i].to : slots[i].from, other = after ? slots[i].from : slots[i].to;
        if (!home) {
            c->extra = other;
            continue;
        }
        c->seats[c->seat_count++] =
            (struct seat){.home = home, .other = other == home ? 0 : other, .other_vote = VOTE_YES};
        if (!coord_peer_reachable(u->coord, home))
            continue;
        there++;
        uint32_t round_trip_us = coord_peer_round_trip_us(u->coord, home);
        c->round_trip_us = round_trip_us > c->round_trip_us ? round_trip_us : c->round_trip_us;
    }
    return there >= c->needed;
}

uint32_t seats_granted(const struct contest *c)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->seat_count; i++)
        count += c->seats[i].home_vote == VOTE_YES && c->seats[i].other_vote == VOTE_YES;
    return count;
}

uint32_t seats_refused(const struct contest *c)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->seat_count; i++)
        count += seat_refused(&c->seats[i]);
    return count;
}

void seats_hear_promise(struct updates *u, struct contest *c, uint32_t member, const struct msg_read_reply *r)
{
    for (struct seat *s = c->seats; s < c->seats + c->seat_count; s++) {
        if (s->home != member || s->home_vote == VOTE_YES)
            continue;
        u->guarded |= row_is_guarded(&r->row); /* This node may be the last to learn of the upgrade. */

        bool promised = r->status == KV_OK && r->promised && row_merge(&c->newest, &r->row, NULL) == KV_OK;
        if (promised)
            recall_heard(c, r, contest_ballot_of(u, &r->row), (uint32_t)(s - c->seats));
        s->home_vote = promised ? VOTE_YES : VOTE_FAILED;
        s->held = r->rejected ? (struct stamp){0} : r->row.stamp;
        s->full = r->full;
    }
}

static enum vote vote_of(int status)
{
    switch (status) {
    case KV_OK: return VOTE_YES;
    case KV_E_AGAIN:
    case KV_E_OVERLOADED:
    case KV_E_FULL: return VOTE_DENIED;
    default: return VOTE_FAILED;
    }
}

void seats_hear_ack(struct contest *c, uint32_t member, int status)
{
    for (struct seat *s = c->seats; s < c->seats + c->seat_count; s++) {
        enum vote *vote = s->home == member ? &s->home_vote : &s->other_vote;
        if ((s->home == member || s->other == member) && *vote != VOTE_YES)
            *vote = vote_of(status);
    }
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

struct prepared seats_summarize(const struct updates *u, const struct contest *c, uint32_t awaited)
{
    struct prepared p = {
        .effect = effect_of(c),
        .seats = c->seat_count,
        .needed = c->needed,
        .promised = seats_granted(c),
        .awaited = awaited,
        .stable = u->ring->value.phase == RING_STABLE,
        .restorable = !c->open_accepts && c->accept != ACCEPT_RESTORE &&
                      (!u->guarded || !(row_is_put(&c->newest) || row_is_overlaid(&c->newest))),
    };
    for (const struct seat *s = c->seats; s < c->seats + c->seat_count; s++) {
        p.agreeing += s->home_vote == VOTE_YES && stamp_cmp(s->held, c->newest.stamp) == 0;
        p.any_full |= s->full;
        p.full += s->full && !(c->result.flags & ROW_TOMBSTONE);
    }
    return p;
}

bool seats_awaited(struct updates *u, const struct step *at, const struct contest *c)
{
    uint32_t hoped = 0;
    for (uint32_t i = 0; i < c->seat_count; i++) {
        const struct seat *s = &c->seats[i];
        hoped += !seat_refused(s) &&
                 (s->home_vote == VOTE_YES || coord_peer_awaited(u->coord, at->now, s->home)) &&
                 (s->other_vote == VOTE_YES || coord_peer_awaited(u->coord, at->now, s->other));
    }
    return hoped >= c->needed;
}

static bool lacks_majority(const struct updates *u, const struct step *at, const struct contest *c)
{
    uint32_t up = 0;
    for (uint32_t i = 0; i < c->seat_count; i++)
        up += !coord_peer_is_down(u->coord, at->now, c->seats[i].home);
    return up < c->needed;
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
    for (uint32_t i = 0; i < c->seat_count; i++)
        if (seat_refused(&c->seats[i]) && coord_peer_reachable(u->coord, c->seats[i].home))
            return true;
    return false;
}
