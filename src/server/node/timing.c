#include "server/node/internal.h"

/* A peer that was paused or busy answers one HELLO late. The smaller of the last two samples ignores that. */
void timing_measured(struct node *n, struct peer *p, uint64_t asked_us)
{
    uint64_t took_us = n->now.mono_us - asked_us;
    struct peer_timing *t = &p->timing;
    if (took_us <= TIMING_ROUND_TRIP_MAX_US) {
        uint32_t sample_us = (uint32_t)took_us;
        t->round_trip_us = t->sample_us && t->sample_us < sample_us ? t->sample_us : sample_us;
        t->sample_us = sample_us;
        roster_round_trip_set(&n->members, &n->swim_config, timing_farthest_us(n));
    }
    if (n->coord)
        coord_peer_answered(n->coord, n->now, p->id, t->round_trip_us);
}

uint32_t timing_farthest_us(const struct node *n)
{
    uint32_t most_us = 0;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        if (p->up && p->timing.round_trip_us > most_us)
            most_us = p->timing.round_trip_us;
    }
    return most_us;
}

void timing_ping(void *node, uint32_t member)
{
    struct node *n = node;
    struct peer *p = peers_find(n, member);
    if (p && p->up)
        peers_say_hello(n, p);
}
