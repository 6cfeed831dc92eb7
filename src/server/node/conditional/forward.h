/* Forwarding of the requests that need a Paxos round to the first live home of their key.
 *
 * libkv sends such requests to that home, so that a single node proposes. But a client can choose another coordinator
 * (--via), or be confined to its own data centre. On a fast network the rival proposers soon sort themselves out. On a
 * slow one they preempt each other for longer than a request may take, so there a node forwards every such request.
 *
 * Forwarding is only a longer path from the client to a coordinator: the request keeps its id, and a lost answer
 * is reported as an unknown outcome. A home may be cut off from the majority while this node is not. This node then
 * avoids the home for a while, and coordinates a request itself if the home has certainly not applied it.
 * Part of internal.h. */
#ifndef NODE_CONDITIONAL_FORWARD_H
#define NODE_CONDITIONAL_FORWARD_H

#include "base/list.h"
#include "base/map.h"
#include "model/event.h"

#define FORWARD_MAX 4096u /* forwarded requests that await their answers */

struct node;

struct forwarding {
    struct map by_id;
    struct list waiting; /* valid while count is above 0 */
    uint32_t count;
    uint64_t bytes; /* The memory that the waiting requests hold. */
    uint64_t serial;
    uint64_t look_us;
};

/* Takes a checked conditional write, or a strict get that needs a round. False: this node has to coordinate it. */
bool forward_request(struct node *n, struct endpoint client, const struct message *m);

/* Whether this node is too far from the key's replicas to coordinate the conditional write or strict get within its
 * timeout. The client should then spend that time at another node. */
bool forward_lacks_time(const struct node *n, const struct msg_request *q);

void forward_answer(struct node *n, const struct message *m);

void forward_peer_set(struct node *n, uint32_t member, bool reachable);
void forward_tick(struct node *n);
uint64_t forward_deadline_us(const struct node *n);
void forward_deinit(struct node *n);

/* Asks the key's proposer to rewrite a row for which this replica does not vouch, if the acceptor wants that. */
void rewrite_ask(struct node *n, struct bytes key, const struct row *doubted);

/* The proposer's side. It drops the request while the node is busy with rounds. */
void rewrite_begin(struct node *n, struct bytes key);

#endif
