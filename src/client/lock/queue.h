/* A contender's place among the waiters for a lock, as a pure state machine. The order is advisory: it only delays a contender's
 * conditional write, so no fault of the queue can give a lock two holders, or keep it unused for more than a moment.
 *
 *     OUTSIDE --> JOINING --> BEHIND --> FIRST --> LEAVING --> LEFT
 *
 * The queue is a linked list, like that of a CLH lock (Craig, 1993; Magnusson, Landin and Hagersten, 1994). The rules are:
 *
 *   1. A waiter joins by exchanging its id for the one in the *tail*, the key NAME.lock-queue. That id is its predecessor, and the
 *      version that it has replaced is its *turn*. An exchange has no condition that rivals could falsify, so a slow waiter gets in.
 *   2. A waiter that leaves writes its *mark*, the key NAME.lock-queue/ID, which only its successor watches. The mark names the
 *      predecessor for which it was still waiting, and is otherwise `done`. The successor is then first, and watches the lock.
 *   3. A dead waiter writes no mark. Anybody may therefore take a lock that has been free for a grace period.
 *   4. A holder publishes its turn in the lock. A waiter that sees a later turn than its own has been overtaken, and joins again. */
#ifndef CLIENT_QUEUE_H
#define CLIENT_QUEUE_H

#include "client/lock/lease.h"
#include "kv_update.h"

#define QUEUE_SUFFIX_BYTES sizeof ".lock-queue/0123456789abcdef"

enum queue_state {
    QUEUE_ALONE, /* It has found no queue, so it joins only if the lock is busy. */
    QUEUE_OUTSIDE,
    QUEUE_JOINING,
    QUEUE_BEHIND,
    QUEUE_FIRST,
    QUEUE_UNORDERED, /* The outcome of the exchange is unknown, so the contender goes ahead, but owes a mark. */
    QUEUE_LEAVING,   /* The mark is on its way. */
    QUEUE_LEFT,      /* This is also the state of a contender that does not queue. */
};

struct queue {
    enum queue_state state;
    uint64_t id;
    uint64_t predecessor; /* While it is BEHIND. */
    uint64_t turn;
    uint64_t turn_before; /* The lock's turn when it joined. */
    uint64_t since_us;    /* When it first joined. */
    /* The request, for the key whose name is that of the lock and `suffix`. At most one is in flight. */
    char suffix[QUEUE_SUFFIX_BYTES];
    struct kv_update update;
    char value[17];
};

/* Writes what follows the lock's name in the name of this waiter's mark. */
void queue_mark_suffix(uint64_t id, char out[QUEUE_SUFFIX_BYTES]);

/* Prepares the exchange. If the lock is free, the contender joins only a queue that exists. */
void queue_join(struct queue *q, uint64_t now_us, const struct lease *lock, bool is_free);

/* Returns whether a mark is due, and prepares it. `is_served` means that the contender has got the lock. While the exchange is in
 * flight, this changes nothing. */
bool queue_leave(struct queue *q, bool is_served);

void queue_answered(struct queue *q, const struct kv_result *result);
void queue_see_mark(struct queue *q, struct bytes mark);
void queue_see_lock(struct queue *q, const struct lease *lock);

/* Returns for how long the lock must have been free before this contender takes it. */
uint64_t queue_grace_us(const struct queue *q, uint64_t free_since_us, uint64_t round_trip_us);

#endif
