/* Starting a cluster from disk snapshots of all its nodes (kvd --from-snapshots). Part of internal.h.
 *
 * Snapshots that were taken one after another are no consistent cut: a node may have forgotten writes, promises and
 * rings that another node's snapshot remembers. Before the node is created, the shell (server/shell/boot.c) erases what the store
 * knows about its peers' stores, so that it does not refuse them, and marks all rows as possibly lost. The node then
 *
 *   1. waits until it has heard every member. Meanwhile it serves no client and proposes no ring. So it learns the
 *      newest ring and the highest clock of any snapshot: no epoch gets a second value, and new versions and ballots
 *      exceed all that were stored. An operator ends the wait for a member without a snapshot by removing or
 *      replacing that member.
 *   2. compares each partition with all its other replicas before it answers reads of it (damaged.c).
 *
 * A node forgets only what it knows about others. So a single restored disk is still refused by its peers, whatever
 * options it is started with.
 *
 * A copy that was refused, and then starts in this way alone, announces its earlier refusal. It sends no gossip and accepts no clients. */
#ifndef NODE_SNAPSHOT_H
#define NODE_SNAPSHOT_H

#include "server/node/node.h"

struct peer;

struct snapshot {
    enum snapshot_stage stage;
    bool was_refused;          /* As in struct msg_hello. */
    uint64_t look_us;          /* SNAPSHOT_WAITING: when to check the peers again */
    uint64_t log_us;           /* and when to log again which of them are missing */
    uint64_t refused_until_us; /* A peer that still runs will have repeated its refusal by then. */
};

int snapshot_restore(struct node *n, struct bytes stage, bool was_refused); /* KV_E_CORRUPT */
void snapshot_start(struct node *n);
void snapshot_tick(struct node *n);
uint64_t snapshot_deadline_us(const struct node *n);

bool snapshot_waiting(const struct node *n);

/* Whether the change may be requested now, and whether the node may propose the next step of the ring. */
bool snapshot_allows(const struct node *n, const struct ring_change *c);
bool snapshot_allows_steps(const struct node *n);

/* A peer has refused this node, because it remembers a newer state of this node's store. */
void snapshot_refused(struct node *n, struct peer *p);

/* Whether the node waits beside a peer that runs without the option. Clients must then ask the peers, because this node's advice
 * would be to roll them back. */
bool snapshot_is_refused(const struct node *n);

/* Whether the store may be an outdated copy that no peer has accepted. Such a node sends no gossip, because its generation could
 * outrank the next start from the current directory. */
bool snapshot_is_unconfirmed(const struct node *n);

#endif
