/* Detects that the client's ring no longer describes the cluster at its addresses.
 *
 * A client normally accepts only rings with a higher epoch. That rule fails when the cluster is rebuilt or restored from
 * snapshots, because the epoch then repeats or goes back. Each node's WELCOME is therefore compared with the ring. When at
 * least one connected node contradicts the ring and none confirms it, the ring is *orphaned*: the client stops coordinating
 * requests with it, and accepts the next ring whatever its epoch, as a new client would. */
#ifndef CLIENT_LINEAGE_H
#define CLIENT_LINEAGE_H

#include "model/message.h"
#include "model/ring_value.h"

struct client;
struct client_node;

enum lineage_verdict {
    LINEAGE_CONFIRMS,
    LINEAGE_BEHIND,  /* The node has an older epoch. It may only be lagging. */
    LINEAGE_FOREIGN, /* The node's store is not in the ring, or the node has another ring of the same epoch. */
};

struct node_lineage {
    uint64_t store_id; /* From the node's WELCOME, or from the ring until it connects; 0 if unknown. */
    enum lineage_verdict verdict;
};

struct client_lineage {
    bool orphaned;
};

/* Whether `p` may be `member`. A rebuilt cluster reuses names, addresses and member ids, but never store ids. */
bool client_lineage_matches(const struct client_node *p, const struct member *member);

/* Judges the WELCOME of a node that has just become ready. */
void client_lineage_welcome(struct client *c, uint64_t now_us, struct client_node *p,
                            const struct message *m);

/* A message from `p` carried this epoch. */
void client_lineage_heard(struct client *c, uint64_t now_us, struct client_node *p, uint64_t epoch);

/* Decides again whether the ring is orphaned, and asks for a new ring if it is. */
void client_lineage_review(struct client *c, uint64_t now_us);

/* Forgets whatever contradicts `next`, which is about to replace the client's ring. */
void client_lineage_adopt(struct client *c, const struct ring_value *next);

#endif
