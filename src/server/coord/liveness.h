/* Tells a slow member from one that is down, for the requests that wait for it.
 *
 * A fallback may answer only in the place of a replica that is down. If it could answer for a slow one, a read
 * quorum could miss a write quorum although R + W > N. A fixed timeout cannot make that distinction, and the
 * failure detector takes longer than a request has. So the coordinator pings a member whose answer is overdue.
 * The member answers a ping without its disk; only if that answer is missing too does the member count as down.
 *
 * A ping waits behind the large values on its connection. A member's progress with those values (model/transfer.h)
 * therefore counts as an answer, and a large transfer is overdue only when that progress has stalled.
 *
 * A member whose messages are delayed by seconds never counts as down for long, because its answers to earlier questions keep
 * arriving. Such a member is *late* from a ping that took too long until a ping that is answered in time. No fallback answers in
 * its place. But an overdue Paxos round gives up on it, so that the client has time for another coordinator. So does a strict read
 * whose deadline that member would miss.
 *
 * Every wait grows with the member's round-trip time, so that distance alone never looks like a failure. */
#ifndef COORD_LIVENESS_H
#define COORD_LIVENESS_H

#include <stdint.h>

#include "model/transfer.h"

#define LIVENESS_OVERDUE_US UINT64_C(300000) /* an answer is overdue after this, plus two round trips */
#define LIVENESS_PING_US    UINT64_C(700000) /* the same for the answer to a ping */
#define LIVENESS_LOOK_US    UINT64_C(50000)  /* how often a request looks again at an overdue member */

struct liveness {
    uint32_t round_trip_us; /* of the network alone; 0: not measured */
    uint64_t heard_us;      /* when the member last answered anything */
    uint64_t pinged_us;     /* when the unanswered ping was sent; 0: there is none */
    uint64_t connected_us;  /* What was sent earlier is lost, whatever progress the member reports. */
    struct transfer_signs progress;
    uint64_t late_us; /* How long the last ping took if the member is late, and otherwise 0. */
};

static inline uint64_t liveness_patience_us(const struct liveness *l)
{
    return LIVENESS_OVERDUE_US + 2 * (uint64_t)l->round_trip_us;
}

static inline void liveness_heard(struct liveness *l, uint64_t now_us)
{
    l->heard_us = now_us;
    l->pinged_us = 0;
}

/* Whether a member with an overdue answer has to be pinged now. */
static inline bool liveness_wants_ping(const struct liveness *l, uint64_t now_us)
{
    return !l->pinged_us && now_us >= l->heard_us + liveness_patience_us(l);
}

static inline bool liveness_is_down(const struct liveness *l, uint64_t now_us)
{
    return l->pinged_us && now_us >= l->pinged_us + LIVENESS_PING_US + 2 * (uint64_t)l->round_trip_us;
}

#endif
