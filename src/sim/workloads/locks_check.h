/* The checkers of the lock workload (locks.h), which judge by the virtual time.
 *
 * `exclusive`: a token exceeds all earlier ones, and at a grant no other holder has any time left on its lease, whatever the wall
 * clocks say. A holder that was merely paused therefore cannot overlap with the next either, provided that something stops its work
 * on time, as `kvcli lock` does. In a run without faults, a contender whose clock is right also respects every hold.
 *
 * `fair`, in a run without faults and with short round trips: until a waiter dies, no contender passes one that joined the queue before
 * it arrived, and the lock does not stay free while somebody waits. After a death, nobody is passed for long. */
#ifndef SIM_LOCKS_CHECK_H
#define SIM_LOCKS_CHECK_H

#include "client/lock/contender.h"
#include "sim/run_internal.h"

#define LOCK_PLAYERS 5U

/* What the checkers know of one process, which runs one contender after another. */
struct lock_witness {
    enum { PLAYER_IDLE, PLAYER_ASKING, PLAYER_WORKING, PLAYER_RELEASING } state;
    struct sim_kv *kv;
    struct contender contender;
    uint32_t freezes;       /* Of its machine, before this contender began. */
    int64_t clock_error_ms; /* In its idea of the cluster's time. */
    uint64_t began_us;
    uint64_t sent_us;   /* Its latest request for the lock's key. */
    uint64_t joined_us; /* When it last joined the queue, or 0. */
    uint64_t passed_us; /* When it was first passed since then, or 0. */
};

struct lock_check {
    struct run *run;
    struct lock_witness players[LOCK_PLAYERS];
    uint64_t token; /* The highest that was granted. */
    uint64_t hold_until_us;
    uint64_t free_since_us; /* The latest release without a hold, until the next grant; otherwise 0. */
    uint64_t slowest_us;    /* The longest round trip. */
    bool has_deaths;
    const char *invariant; /* The first that was violated, or NULL. */
    char violation[256];
};

struct contender_time lock_witness_time(const struct sim *s, const struct lock_witness *w);

/* Judges the contender's event, before its player's state changes. */
void lock_check_event(struct lock_check *c, const struct lock_witness *w);

#endif
