/* The feature gate of release 0.4.0. An older release cannot read mergeable rows, the rows of transactions, or a ring
 * with data centres, so none of them may exist until every member runs 0.4.0. Nodes exchange their level (enum
 * support_level) in HELLO and WELCOME, and persist it.
 *
 * SUPPORT_ALL is revoked when a member turns out to run an older release, so an upgrade can be rolled back. The first
 * such row or ring raises the level to SUPPORT_IN_USE, which is final. Part of internal.h. */
#ifndef NODE_SUPPORT_H
#define NODE_SUPPORT_H

#include "model/message.h"

#define SUPPORT_REFUSAL_TEXT \
    "this cluster uses features that older releases cannot read, so every node needs Gureum 0.4.0 or later"

struct node;
struct peer;

enum peer_support { PEER_SUPPORT_UNKNOWN, PEER_SUPPORT_NO, PEER_SUPPORT_YES };

struct support {
    enum support_level level;
    enum support_level stored;
    enum support_level writing; /* SUPPORT_NONE: no write of META_SUPPORT is in progress. */
};

void support_restore(struct node *n, struct bytes stored);
int support_ring_set(struct node *n);
void support_written(struct node *n, int status);

/* Whether a node that announces `level` must be kept out of the cluster. */
bool support_excludes(const struct node *n, uint8_t level);
void support_heard(struct node *n, struct peer *p, uint8_t level);

/* Logs that an excluded peer has answered, and disconnects from it. */
void support_disconnect(struct node *n, struct peer *p);

/* Records that this node is about to create or store something that an older release cannot read. */
void support_use(struct node *n);

#endif
