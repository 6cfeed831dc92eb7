/* The path of the failure detector's messages: UDP, and also TCP while UDP is in doubt. Part of internal.h.
 *
 * A firewall often passes TCP and drops UDP. As in memberlist, a member that answers a probe over TCP is therefore not dead.
 * SWIM and the hub only produce datagrams. This file sends a copy of a datagram over the connection to the member, and hands a
 * copy that arrives to membership as if it were the datagram. So no timeout changes, and an open connection proves nothing:
 * only an answer does.
 *
 * A *question* is a message that demands an answer: a ping, a heartbeat, or the hub's call.
 *
 *   path       meaning                                  what is copied to TCP
 *   UDP        a datagram answered the last question    nothing
 *   ASKED      a question is unanswered                 further questions
 *   TCP        only TCP has answered since then         everything
 *
 * A message that came over TCP is answered on both paths. Every copy has a datagram as its twin, so the path returns to UDP
 * as soon as that works, and a node that receives only copies knows that its UDP port is blocked. */
#ifndef NODE_PROBE_PATH_H
#define NODE_PROBE_PATH_H

#include "server/node/node.h"

struct peer;

enum probe_path_state { PATH_UDP, PATH_ASKED, PATH_TCP };

/* Counts the copies that have arrived since the last datagram. */
struct udp_silence {
    uint32_t copies;
    uint64_t counted_us;
};

struct probe_path {
    enum probe_path_state state;
    struct udp_silence silence;
};

struct probe_paths {
    struct udp_silence silence; /* Of all members together, since a large cluster probes each pair rarely. */
    bool blocked;               /* Datagrams from at least one reachable member do not arrive. */
    uint64_t copies_sent;
};

/* Copies the datagrams among the effects from `first` on, which membership has just added. `asker` is NULL unless they answer
 * a copy that came from the member `asker_id` on that connection. */
void probe_path_copy(struct node *n, uint32_t first, const struct endpoint *asker, uint32_t asker_id);

/* Notes a membership message from the member m->from. */
void probe_path_heard_datagram(struct node *n, const struct message *m);
void probe_path_heard_copy(struct node *n, const struct message *m);

/* Updates `blocked`, and logs its changes. */
void probe_path_judge(struct node *n);

#endif
