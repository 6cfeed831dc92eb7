/* What a node does when its machine has slept (base/sleep.h). Part of internal.h.
 *
 * The other nodes' reservations have run out meanwhile, so the node gives up its streaks and open rounds. Its cluster time
 * is late, and it does not trust one machine's clocks to say by how much (hlc.c, rule 1). It therefore asks its peers.
 * Until they answer, it begins no round, welcomes no client, and has its clients repeat their requests.
 *
 * The node's own timers only run out late, which is safe: its reservations and the waits of garbage collection last longer. */
#ifndef NODE_WAKE_H
#define NODE_WAKE_H

#include "base/sleep.h"
#include "model/clock.h"

struct node;
struct peer;

enum wake_state {
    WAKE_OVER,
    WAKE_ASKING,   /* The node does not know the time. */
    WAKE_INFORMED, /* The node knows the time, and further peers may still answer. */
};

struct wake {
    enum wake_state state;
    struct sleep_watch boot, wall;
    uint64_t woke_us; /* The answer to an earlier question for the time may predate the sleep. */
    uint64_t due_us;  /* The end of the wait for answers. */
};

/* Runs at the start of each step. Returns the length of the sleep that has just ended, or 0. */
uint64_t wake_begin(struct node *n, struct now now);

/* A peer has reported its clocks in time, and hlc.c has taken them. */
void wake_hear(struct node *n, const struct clock_report *theirs);

/* Whether the peer has reported its wall clock since this node started or slept. */
bool wake_has_answered(const struct node *n, const struct peer *p);

/* Whether the peer's last known wall clock has a vote in the median. */
bool wake_counts_clock(const struct node *n, const struct peer *p);

bool wake_lacks_time(const struct node *n);
uint64_t wake_deadline_us(const struct node *n);

#endif
