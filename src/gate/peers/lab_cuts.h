/* In a local cluster (--lab), a network partition consists of fault rules in the nodes. A gateway stands for a process on the
 * machine of its first node, so it polls that node's rules. It gives up its links to the gateways of all nodes from which its
 * own node drops everything. */
#ifndef GATE_PEERS_LAB_CUTS_H
#define GATE_PEERS_LAB_CUTS_H

#include "base/buf.h"
#include "kv.h"

struct gate;

/* All zeros is the initial state. */
struct lab_cuts {
    struct buf nodes;   /* An array of the nodes' ids and the hashes of their addresses. */
    struct buf dropped; /* An array of node ids, in which 0 stands for all nodes. */
    uint64_t due_ms;    /* UINT64_MAX while a request is pending. */
    struct gate *gate;
};

void lab_cuts_tick(struct lab_cuts *cuts, struct gate *g);
void lab_cuts_learn_nodes(struct lab_cuts *cuts, const struct kv_status *status);
/* `node_hash` comes from the other gateway's registration. */
bool lab_cuts_block(const struct lab_cuts *cuts, uint64_t node_hash);
void lab_cuts_deinit(struct lab_cuts *cuts);

#endif
