/* The round-trip time to each peer, measured by the HELLO that a node repeats on its connections. The timers of
 * requests and of the failure detector grow with it. Part of internal.h. */
#ifndef NODE_TIMING_H
#define NODE_TIMING_H

#include <stdint.h>

#define TIMING_ROUND_TRIP_MAX_US UINT64_C(1000000) /* a longer sample shows a pause, not a distance */
#define TIMING_SUPPORTED_US \
    UINT64_C(450000) /* The longest round trip that the guarantees allow, with a margin. */

struct node;
struct peer;

struct peer_timing {
    uint32_t round_trip_us; /* 0: not measured */
    uint32_t sample_us;     /* the latest measurement */
    uint64_t asked_us;      /* when the latest HELLO was sent */
};

/* A peer has answered the HELLO that was sent at `asked_us`. */
void timing_measured(struct node *n, struct peer *p, uint64_t asked_us);

/* The longest round trip to a connected peer. */
uint32_t timing_farthest_us(const struct node *n);

/* Whether the latest sample puts the member beyond the supported distance, and so many round trips to it take longer than `time_us`. */
bool timing_is_too_far(const struct node *n, uint32_t member, uint32_t round_trips, uint32_t time_us);

/* Sends a HELLO, which the peer answers without its disk (server/coord/liveness.h). */
void timing_ping(void *node, uint32_t member);

#endif
