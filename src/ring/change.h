/* How the ring changes: pure functions from one ring value to the next (docs/internals/cluster.md;
 * the phases are those of reconfiguration by an auxiliary ring, as in Vertical Paxos). ring_paxos/ decides on the
 * next value; server/node/ring_change/change.c knows which member has adopted which epoch, and asks here for the next step.
 *
 *     STABLE(old) --begin--> PENDING --switch--> SWITCH --finish--> STABLE(target)
 *                             |  ^ \              |
 *                       undo  |  |  give up       | back (undo, or a displaced home that died)
 *                STABLE(old) <-  +-- a home       v
 *                                +--------------- PENDING
 *
 * What is asked for waits in the value's queue, so that it is as durable and as agreed upon as the ring is:
 * any node may go on with it. The first of the queue is made when the ring is STABLE; one that makes no sense
 * (any more) is dropped. A change of the replication factors takes several passes through the phases (factor.h). */
#ifndef RING_CHANGE_H
#define RING_CHANGE_H

#include "ring/ring.h"

/* Whether a change could be asked for now: KV_E_INVALID with a sentence (no such member, weight out of range,
 * no member would be left, ...), KV_E_OVERLOADED (the queue is full). That a JOIN under the name of a member
 * that lives is refused (KV_E_DUPLICATE_ID) is up to the caller, which knows what members are alive. Asking
 * for what is queued or in force already is KV_OK, and `*known` is set. */
int ring_change_check(const struct ring_value *v, const struct ring_change *c, bool *known, char error[128]);

/* v with `c` at the end of its queue and the next epoch. KV_E_NO_MEMORY; the caller deinits `out`. */
int ring_change_ask(const struct ring_value *v, const struct ring_change *c, struct ring_value *out);

/* What a driver knows of a member. */
struct ring_word {
    uint32_t member;
    uint64_t epoch;       /* the ring it is known to have adopted; 0: not heard of */
    uint64_t whole_epoch; /* it said that it holds all its new partitions and, if it leaves, keeps no hints,
                           * under this source_epoch; 0: never */
    bool alive;           /* swim does not call it dead; of itself a driver knows it */
    uint64_t dead_us;     /* how long it has been dead */
    /* The time, in ms of the cluster's clock, when a member has been away so long that it may be set aside; or,
     * where it is already, that it is too late for what it has. 0: not yet, or this driver may not judge. */
    uint64_t overdue_ms;
};

/* No member is set aside that would leave fewer: two could lose the other, and with it every majority. */
#define RING_LEAST 3u

/* Times after which a driver gives a member up. */
#define RING_GIVE_UP_US  UINT64_C(20000000) /* a displaced home that is dead */
#define RING_UNDO_US     UINT64_C(60000000) /* a new home that is dead */
#define RING_BLOCKING_US UINT64_C(10000000) /* a dead member, if an undo would restore a majority */
#define RING_CONFIRM_US  UINT64_C(1000000)  /* a dead member that an operator has written off */

enum ring_step {
    RING_WAIT,  /* nothing to be done now: a condition is not met */
    RING_BEGIN, /* STABLE -> PENDING, with the first of the queue */
    RING_DROP,  /* STABLE: the first of the queue makes no sense */
    RING_TO_SWITCH,
    RING_FINISH,  /* SWITCH -> STABLE(target) */
    RING_GIVE_UP, /* PENDING or SWITCH -> PENDING, with a member marked dead */
    RING_BACK,    /* SWITCH -> PENDING, undo */
    RING_UNDO,    /* PENDING -> STABLE(old) */
    /* STABLE, and nothing is asked for: */
    RING_SET_ASIDE, /* -> PENDING, without a member that is away for long */
    RING_TAKE_BACK, /* -> PENDING, with one that was set aside */
    RING_TOO_LATE,  /* -> STABLE: one that is set aside can no longer come back with what it has */
};

/* The step that is next, and the value it leads to (in `out`, deinit'ed by the caller, unless RING_WAIT).
 * `ring` is the one in force with its tables; `words` are in order of member id, one for each member but
 * those that are not known. KV_E_NO_MEMORY.
 *
 * The conditions (next.c says why), of members that are not given up. A displaced home is one that loses a
 * partition, a new home one that has something to take over:
 *
 * - DROP: what is asked for makes no sense (any more): there is no such member, the last one would leave, the
 *   dead one that was to be removed or replaced lives, ...
 * - TO_SWITCH: every new home, and every member that leaves, has said WHOLE under source_epoch; every
 *   displaced home has adopted this epoch, and where one is given up so many of the others that it is in no
 *   majority; all of them are alive; no `undo`.
 * - FINISH: every displaced home has adopted SWITCH, and every member that gains a vote is alive. An eviction does not
 *   wait for a displaced home that has been dead for RING_GIVE_UP_US, if the old homes that may be at PENDING are no quorum.
 * - GIVE_UP: a displaced home or a leaving member that is no new home has been dead for RING_GIVE_UP_US, and
 *   enough others are alive to take its rows over from; or a member whose removal or replacement is
 *   asked for has been dead for RING_CONFIRM_US.
 * - BACK: a new home has been dead for RING_UNDO_US, and FINISH has to wait. In a change of factor, this and the UNDO also
 *   follow the death of a displaced home that cannot be given up.
 * - UNDO: a new home has been dead for RING_UNDO_US, or a member that was to be set aside is back, or `undo`. After a SWITCH it waits until no node can
 *   read under that any more: every new home, but those dead for so long, and of every moving partition's
 *   homes after the change so many that the others are no majority, have adopted PENDING.
 * - SET_ASIDE: a member is overdue, and of each of its partitions a majority of homes is alive without it. It
 *   leaves no fewer members than a partition has homes, nor fewer than RING_LEAST. Such a change is not undone after
 *   a SWITCH: the member would have missed what it is then taken to have.
 * - TAKE_BACK: it is alive, and has said WHOLE under this epoch: the homes have all that only it had.
 *   Neither SET_ASIDE nor TAKE_BACK begins while ring_change_obstacle finds that it could not finish.
 * - TOO_LATE: it is overdue again. */
int ring_change_next(const struct ring *ring, const struct ring_word *words, uint32_t count,
                     enum ring_step *step, struct ring_value *out);

/* Returns the reason for a RING_BACK, or for a RING_UNDO that the ring has not asked for, as a clause. */
const char *ring_change_undo_reason(const struct ring *ring, const struct ring_word *words, uint32_t count);

/* Why the nodes do not evict a member, or do not take an evicted member back. */
enum ring_obstacle_kind {
    RING_NO_OBSTACLE,
    RING_TOO_FEW,       /* fewer members than the replication factor, or than RING_LEAST, would remain */
    RING_NO_QUORUM,     /* a partition of the member has no majority of live replicas */
    RING_NEW_HOME_DOWN, /* a member that would receive partitions is down */
    RING_OLD_HOME_DOWN, /* a member that would hand over partitions is down, and others cannot do that for it */
    RING_DATACENTER_DOWN, /* most of the member's data centre is unreachable */
};

struct ring_obstacle {
    enum ring_obstacle_kind kind;
    uint32_t member; /* the other member that is down; 0: none */
};

/* Checks the eviction of `member` from a STABLE ring with an empty queue, or its return if it is evicted. Of the words
 * only `alive` and `overdue_ms` count. While other members are down this computes a placement, which takes milliseconds.
 * KV_E_NO_MEMORY. */
int ring_change_obstacle(const struct ring *ring, const struct ring_word *words, uint32_t count,
                         uint32_t member, struct ring_obstacle *out);

/* What a change would do, for --plan, once what is under way is done: how many replicas would move and how
 * many at least for members as busy as they would then be. */
struct ring_plan {
    uint32_t moved, least, total; /* partition replicas */
    double max_over_mean;         /* afterwards */
};

/* KV_E_INVALID with a sentence, KV_E_NO_MEMORY. A JOIN needs no store_id here: the node need not exist. */
int ring_change_plan(const struct ring_value *v, const struct ring_change *c, struct ring_plan *out,
                     char error[128]);

/* The same for several changes, one after the other. Removals are made together, so only their net movement counts. */
int ring_change_plan_all(const struct ring_value *v, const struct ring_change *changes, uint32_t count,
                         struct ring_plan *out, char error[128]);

/* The name of a kind ("join") and a step. */
const char *ring_change_kind_name(uint8_t kind);
const char *ring_step_name(enum ring_step step);

#endif
