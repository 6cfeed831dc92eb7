/* The acceptors of a Paxos round: which homes take part, and whether enough of them can still answer. */
#include "coord/contest.h"
#include "coord/coord.h"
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
        c->seats[c->seat_count++] = (struct seat){.home = home, .other = other == home ? 0 : other};
        if (!coord_peer_reachable(u->coord, home))
            continue;
        there++;
        uint32_t round_trip_us = coord_peer_round_trip_us(u->coord, home);
        c->round_trip_us = round_trip_us > c->round_trip_us ? round_trip_us : c->round_trip_us;
    }
    return there >= c->needed;
}

bool seats_awaited(struct updates *u, const struct step *at, const struct contest *c)
{
    uint32_t hoped = 0;
    for (uint32_t i = 0; i < c->seat_count; i++) {
        const struct seat *s = &c->seats[i];
        bool other_ok = c->phase == PHASE_PREPARE || s->other_ok;
        hoped += !s->refused && (s->home_ok || coord_peer_awaited(u->coord, at->now, s->home)) &&
                 (other_ok || coord_peer_awaited(u->coord, at->now, s->other));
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
        if (c->seats[i].refused && coord_peer_reachable(u->coord, c->seats[i].home))
            return true;
    return false;
}
