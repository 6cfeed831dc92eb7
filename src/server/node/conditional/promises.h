/* What this node has promised to updates (server/coord/conditional/update.h): to accept none of a key below a stamp. Part of
 * internal.h.
 *
 * A row that hinted handoff or anti-entropy brings below a promise is *late*. The replica stores it, but has not accepted it in
 * the sense of Paxos: the promised round may yet replace the row without having seen it. Reads therefore report the row as
 * rejected, so it does not count towards the majority that makes a row decided. That round may have left its own row on a replica
 * that is down, so the age of the promise does not matter. A row stays late until anti-entropy has compared all replicas.
 *
 * While the promised round may still run, a late row from read repair is refused, because the reader would count the
 * acknowledgement towards its majority. A restart forgets which rows are late, so the replica records on disk that it has such
 * rows before it stores the first. After a restart with that record, all earlier rows of rounds count as late. */
#ifndef NODE_PROMISES_H
#define NODE_PROMISES_H

#include "base/list.h"
#include "base/map.h"
#include "server/node/node.h"

/* Kept in memory, by hash, so that a promise may hold for other keys too: that only costs another round. Over
 * a restart each is replaced by the latest time that any can have had, which is on disk. It ends when no
 * update that it was given to can be accepted any more. */
struct promise {
    struct stamp stamp; /* the largest of all keys; */
    uint64_t token;     /* ... of this one, which was promised or updated last, */
    struct stamp own;   /* ... the largest that was promised or is here */
    uint32_t writing;   /* rows of these keys on their way to the disk */
};

/* A ballot for each of some keys. */
struct ballots {
    struct map by_token;
    struct list by_age; /* Valid only while the map has entries. */
};

struct promises {
    struct promise *table; /* NULL: none was ever asked for */
    uint64_t until;        /* none is given above; on disk */
    uint64_t asked;        /* ... what is being written; 0: nothing is */
    bool unnoted;          /* the disk has refused that: nobody waits for it */
    struct stamp before;   /* of an earlier life: for all keys */
    struct map packs;      /* blobs of rows, on their way to the disk: by operation */
    struct ballots bare;   /* promised, and no row as new as that is here */
    struct stamp lapsed;   /* The highest promise that has left `bare` because of its age. */
    struct ballots late;   /* The promises that late rows have passed. */
    struct stamp all_late; /* The same for all keys, if `late` was full or has been lost in a restart. */
    uint64_t late_hlc;     /* The highest promise that a late row has met, or 0. */
    uint64_t
        unsettled_round; /* The last round of anti-entropy that may have missed a row of a promised round. */
    uint64_t failed_sessions; /* The counter of anti-entropy at the last tick. */
};

int promises_restore(struct node *n, struct bytes noted); /* KV_E_CORRUPT */

/* Whether the disk has to be waited for before this promise can be given (held.h). */
bool promise_waits(struct node *n, uint64_t token, struct stamp stamp);

/* The same for a row of an update that came by WRITE: whether it may come in when the disk has noted more. */
bool promise_holds_up(struct node *n, const struct msg_write *w);

/* Of READ: KV_E_AGAIN and the like, or no update below `stamp` is accepted from now on, and the row that is read next is
 * the newest that was. */
int promise_give(struct node *n, uint64_t token, struct stamp stamp);

/* Whether a row may come in by WRITE; puts always may. A late row is recorded as such. It is held back until
 * DOUBT_LATE_ROWS is on disk, and while a member runs a release that does not know rejected rows. */
bool promise_admit(struct node *n, const struct msg_write *w);

/* A put that is too old for a verdict is recorded as late if it arrives below a promise. */
void promise_meets_old_put(struct node *n, uint64_t token, struct stamp put);

/* Whether the put, or the ballot of the stored row, may be late. A put is late only while the promised round may still run,
 * because a put that was not chosen is unordered. */
bool promise_finds_late(const struct node *n, uint64_t token, struct stamp put);
bool promise_rejects_read(const struct node *n, uint64_t token, const struct row *row);
bool promises_expect_late_rows(const struct node *n);

/* Whether a round may have been promised that it need not see this put. */
bool promise_covers_put(const struct node *n, uint64_t token, struct stamp put);

/* Whether nothing has happened to the key since this was promised or written (server/coord/conditional/streak.h). */
bool promise_is_last(void *node, uint64_t token, struct stamp stamp);

/* A row is given to the store, once there is a table; and is there. */
void promise_writing(struct node *n, uint64_t token, const struct row *row);
void promise_written(struct node *n, uint64_t token, struct stamp stamp, int status);

void promise_pack(struct node *n, uint64_t op, struct blob *pack);
void promise_pack_written(struct node *n, uint64_t op);

/* Admits the rows of a repair, as promise_admit does. Returns true if a row is held back. */
bool promises_hold(struct node *n, const struct blob *pack);

/* The others. NULL: there are none, or no memory. Partitions of those that are held back are compared again soon. */
struct blob *promises_pass(struct node *n, const struct blob *pack);

void promises_tick(struct node *n);
void promises_noted(struct node *n, int status);
void promises_deinit(struct node *n);

#endif
