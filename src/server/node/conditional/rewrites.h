/* A replica that does not vouch for an old row makes every strict read of it ask another replica, and so does every plain
 * read of a 0.5.0 client. When such a read finds the row, the replica therefore asks the key's proposer to write the row again
 * under a new ballot. The value and the version stay. No reader waits for that, and a request that is lost is made again by a
 * later read. Part of internal.h. */
#ifndef NODE_CONDITIONAL_REWRITES_H
#define NODE_CONDITIONAL_REWRITES_H

#include "model/message.h"

/* Keys share slots by their hash. This limits a replica to 2,048 rewrites per second, and a hot key to four. */
#define REWRITE_SLOTS        512u
#define REWRITE_PAUSE_US     UINT64_C(250000)
#define REWRITE_BYTES_PER_US 8u
#define REWRITE_BURST_US     UINT64_C(100000)

struct node;

struct rewrites {
    uint64_t next_us[REWRITE_SLOTS];
    uint64_t paid_us; /* The rows that have been asked for use up REWRITE_BYTES_PER_US until then. */
    uint64_t asked;
};

void rewrite_ask(struct node *n, struct bytes key, const struct row *doubted);

/* Returns false if the response does not belong to a rewrite. */
bool rewrite_answered(struct node *n, const struct message *m);

/* The proposer's side. It drops the request while the node is busy with rounds. */
void rewrite_begin(struct node *n, struct bytes key);

#endif
