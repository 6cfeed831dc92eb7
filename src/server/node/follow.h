/* Clients that follow are told of each row that this store takes, once it is durable: of puts and deletes, and
 * of rows that come late, by hints, anti-entropy or a change of the ring. Part of internal.h.
 *
 * A follower asks one node for each partition, so most rows are told by one of their homes only:
 *
 *     BEGIN partitions ->   <- BEGIN     from now on all that is written to them is told
 *     LIST after ->         <- LIST      a page of the rows that were there, until it is `done`
 *                           <- CHANGES   whenever rows were written, older ones than were told before, too
 *     TAKEN ->              <- TAKEN     so much of it has arrived; and a sign of life
 *
 * BEGIN is answered when all writes before it are in the store: so every row is told, listed, or both. The
 * follower compares stamps (client/watch/follow.h).
 *
 * Nothing is kept for a follower that is slow or away. With FOLLOW_WINDOW_BYTES under way it is told that this
 * was all (KV_E_AGAIN), and begins anew. */
#ifndef NODE_FOLLOW_H
#define NODE_FOLLOW_H

#include "server/node/follow_merged.h"
#include "server/node/node.h"

#define FEEDS_MAX           2048u      /* followers of one node; more: overloaded. Gates share theirs */
#define FOLLOW_WINDOW_BYTES (8u << 20) /* told to one, and not taken yet; a single change may be larger */
#define FOLLOW_CHANGE_BYTES 64u        /* that a change counts for besides its row */

/* One follower of one connection. */
struct feed {
    uint64_t conn;
    uint32_t follower;
    uint64_t id; /* of its last BEGIN */
    uint64_t op; /* the storage operation that it waits for; 0: none */
    uint64_t told, taken;
    uint64_t told_at_list; /* `told` when the current page was requested from the store. */
    bool stale;            /* The watcher must list again, but the outbox had no room for that notice. */
    bool local_quorum;     /* As in msg_follow. */
    struct buf prefix;
    struct buf partitions, lists; /* a bit for each */
};

/* Rows that somebody follows, on their way into the store. */
struct told_write {
    uint64_t op;
    struct blob *pack; /* NULL: it is over */
};

struct follow {
    struct feed *feeds;
    uint32_t count, cap;
    uint64_t serial;
    struct told_write *writes; /* in order; those before `first` are over */
    uint32_t first, end, room;
    bool unsure; /* rows that a full disk refused may turn up when it has room again */
    uint64_t changes, behind;
    struct log_limit refused;
    struct follow_merged merged;
};

void follow_message(struct node *n, uint64_t conn, const struct message *m); /* FOLLOW */
void follow_closed(struct node *n, uint64_t conn);

/* Of rows on their way into the store (writes.c): costs a look at `count` when there are no followers. */
void follow_write(struct node *n, uint64_t op, struct bytes key, const struct row *row);
void follow_pack(struct node *n, uint64_t op, struct blob *pack);

/* EV_STORE_WRITTEN of any part; EV_STORE_HAS and EV_STORE_PAGE of ID_FOLLOW. */
void follow_written(struct node *n, const struct event *in);
void follow_stored(struct node *n, const struct event *in);

/* Whether any watcher covers the key; and the notification of a pack of plain or flattened rows. A `ballot`
 * other than zero is the outer stamp of the only row, which was unwrapped. A `kind` other than zero is the
 * `flattened_from` of the only row. */
bool follow_wanted(const struct node *n, struct bytes key);
void follow_notify(struct node *n, struct blob *pack, bool merged, struct stamp ballot, uint8_t kind);

/* Replaces a stored row by what watchers receive. KV_E_CORRUPT and KV_E_NO_MEMORY leave the row absent. */
int follow_flatten(struct row *row);

/* The ballot by which a watcher orders the value of a stored row, or zero if its version is enough. */
struct stamp follow_ballot(const struct row *row);

/* Makes every watcher list again, because the store has changed in a way that no notification describes. */
void follow_relist(struct node *n);

void follow_check(const struct node *n);
void follow_deinit(struct node *n);

#endif
