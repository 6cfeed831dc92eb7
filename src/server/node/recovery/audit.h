/* The audit: one comparison of all replicas, after an event that may have left a write on too few disks without anybody
 * knowing which write. Part of internal.h.
 *
 * A node that fails takes with it the hints that it kept and the writes that it had not finished replicating. A
 * coordinator may also fail to place a hint, and a client may vanish in the middle of a put (unsettled.h). The replica
 * that lacks such a write is up and has no reason to doubt itself, so health cannot vouch for the data until the
 * replicas have been compared.
 *
 * Every member notices these events, or is told of them, and audits. It compares each partition with the replicas that
 * follow it in the preference list, so every pair of replicas meets once. It also refreshes its temporary replicas. */
#ifndef NODE_AUDIT_H
#define NODE_AUDIT_H

#include "server/node/node.h"

enum audit_state { AUDIT_IDLE, AUDIT_WAITING, AUDIT_COMPARING };

struct audit {
    enum audit_state state;
    uint64_t not_before_us; /* Anti-entropy skips young rows, so the rows in doubt must age until then. */
    uint64_t look_us;
    uint32_t missed_writes; /* How often this node has asked all members to audit. */
    bool after_change;      /* An audit is needed when the ring is next stable. */
    uint64_t down_hash;     /* Identifies the members that were down at the last tick. */
    uint32_t unaudited;     /* Their number, until all members have audited without them; then 0. */
};

void audit_request(struct node *n);  /* Rows written up to this moment are in doubt. */
void audit_schedule(struct node *n); /* Rows written up to the latest loss of a peer are in doubt. */
int audit_ring_set(struct node *n);
void audit_peer_set(struct node *n, uint32_t member, bool reachable);
void audit_tick(struct node *n);
uint64_t audit_deadline_us(const struct node *n);

/* The number of members that are down, and whose acknowledged writes the other replicas may not have exchanged yet. */
uint32_t audit_unaudited_losses(const struct node *n);
bool audit_anywhere(const struct node *n); /* Whether this node or a reachable member is auditing. */

#endif
