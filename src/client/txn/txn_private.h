/* A handle's private primaries: hidden keys on which it holds a read lock in advance. A transaction that borrows one stores its
 * commit record there. All its own keys are then secondaries, which are locked in one round and released in one round, and the
 * record is released after the reply. docs/internals/multi-key.md#private-primaries has the reasons.
 *
 *     FREE -> WANTED -> LOCKING -> READY -> LENT -> LOCKING, after a commit
 *                                    |        |
 *                                    +--------+---> FREE
 *
 * A private primary has the same replicas as a key that the transaction writes, so it needs no further majority. Each of its
 * locks serves one transaction. */
#ifndef CLIENT_TXN_PRIVATE_H
#define CLIENT_TXN_PRIVATE_H

#include "model/row.h"

#define PRIVATE_PRIMARIES_MAX 32U

/* An unused lock is released after this time, well before the nodes would take it for abandoned. */
#define PRIVATE_IDLE_US UINT64_C(2000000)

/* A lock that is never used costs two rounds. One is therefore taken only after a series of this many transactions, and only for
 * replicas that a recent transaction has lacked too. */
#define PRIVATE_SERIES 4U

#define PRIVATE_CANDIDATES_MAX 8U

/* After a transaction has met contention or a failure, this many do without a private primary. */
#define PRIVATE_PAUSE 64U

struct client;

struct private_primary {
    enum private_state { PRIVATE_FREE, PRIVATE_WANTED, PRIVATE_LOCKING, PRIVATE_READY, PRIVATE_LENT } state;
    uint64_t replicas; /* A digest of the members and of the ring's epoch. */
    uint64_t since_us; /* When it was last lacked, or when its lock was requested. */
    struct blob *key;
    struct stamp lock_id;
};

/* A LOCK or a RELEASE of a private primary. */
struct private_request {
    struct stamp id; /* For a LOCK, that of its own transaction. For a RELEASE, that of the lock. */
    bool applies;
};

struct private_primaries {
    struct private_primary all[PRIVATE_PRIMARIES_MAX];
    uint32_t series, pause;
    uint64_t series_until_us;
    bool is_eager;   /* For the simulator: a transaction borrows one without a series or a pause. */
    uint64_t due_us; /* No lock becomes idle earlier. */
};

/* Returns a locked key with the replicas of one of the `written` keys, or NULL. A lack may begin the locking of one for later
 * transactions. */
struct private_primary *private_borrow(struct client *c, uint64_t now_us, const struct bytes *written,
                                       uint32_t count);

enum private_ending {
    PRIVATE_APPLIED, /* The lock has the commit record, and all secondaries have been applied. */
    PRIVATE_ABORTED, /* A condition has failed, and the transaction has discarded the lock. */
    PRIVATE_DISTURBED, /* The transaction has discarded the lock for another reason, or has left it to the nodes. */
};

void private_return(struct client *c, uint64_t now_us, struct private_primary *p, enum private_ending ending);

/* Releases the locks that are idle, which on a closed handle are all that are not lent. */
void private_tick(struct client *c, uint64_t now_us);

/* The machine has slept, so the nodes may have removed the locks. */
static inline void private_wake(struct private_primaries *primaries)
{
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++)
        p->since_us = 0;
}

void private_deinit(struct private_primaries *primaries);

#endif
