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
    if (!n->coord)
        return;
    coord_peer_answered(n->coord, n->now, p->id, t->round_trip_us);
    coord_peer_set_late(n->coord, n->now, p->id, asked_us, took_us > TIMING_ROUND_TRIP_MAX_US);
    /* Requests avoid such a peer, so the next sample must show soon whether the delay lasts. */
    if (took_us > TIMING_SUPPORTED_US && asked_us == t->asked_us)
        timing_ping(n, p->id);
}

bool timing_is_too_far(const struct node *n, uint32_t member, uint32_t round_trips, uint32_t time_us)
{
    const struct peer *p = peers_find(n, member);
    uint64_t round_trip_us = p ? p->timing.sample_us : 0;
    return round_trip_us > TIMING_SUPPORTED_US && round_trips * round_trip_us > time_us;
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
