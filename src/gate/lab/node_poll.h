/* What the first web page shows of each node of a local cluster: the control messages that the node has sent, its view of the
 * members, its injected faults, and its replica of the watched name (lookups.h).
 *
 * The poll has its own handle of libkv. On the load's handle, a failed poll would reveal a fault that the load's requests are
 * meant to discover, and a network partition would hide half of the nodes. */
#ifndef GATE_LAB_NODE_POLL_H
#define GATE_LAB_NODE_POLL_H

#include "gate/gate.h"
#include "gate/lab/lab_state.h"

struct node_poll;

/* `nodes` has some addresses of the cluster, and is borrowed. Returns NULL if memory runs out. */
struct node_poll *node_poll_create(struct gate *gate, const char *nodes);
void node_poll_close(struct node_poll *poll); /* gate.clients counts the handle until it has closed. */
void node_poll_destroy(struct node_poll *poll);

/* Asks the running nodes, unless that was done a moment ago. More viewers therefore cause no more requests. If `hub` is
 * not 0, only the node with that number is asked for its view. */
void node_poll_run(struct node_poll *poll, const struct lab_state *lab, uint32_t hub);

/* The latest answers. A member is missing if the node did not answer that question, and `octet` also if it holds no replica.
 *
 *     {"n1": {"at": 81234567, "sent": {"control_messages_out": 120, "control_probes_out": 60, ...},
 *             "sees": {"n1": "alive", "n2": "dead", ...}, "home": true, "octet": 10,
 *             "faults": [{"effect": "broken", "from": "n2"}, {"effect": "lossy"}, {"effect": "local"}]}, ...}
 *
 * A link is "broken" if it drops all messages, and "lossy" if it drops, delays or repeats some. Without "from", the fault is on all
 * links of the node. A "local" fault is a slow disk or a wrong clock. `home` is also known of a node that is off.
 * `at` is the gateway's time of the counters in microseconds. The counters restart with their node. */
json_t *node_poll_json(const struct node_poll *poll);

#endif
