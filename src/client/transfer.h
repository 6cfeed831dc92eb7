/* The client's side of large transfers (model/transfer.h). A request with a large value is not sent to a second node
 * while the first one makes progress. A node that shows no progress is bypassed like any other slow or silent node.
 *
 * Only the answer reveals the size of a get. The handle assumes that a get is as large as the previous one, so the first
 * small answer restores the hedging of small gets. A handle that has read no value yet relies on the nodes, which report
 * progress only if they handle large values. */
#ifndef CLIENT_TRANSFER_H
#define CLIENT_TRANSFER_H

#include "model/transfer.h"

#define DROPPABLE_MIN_BYTES (4u << 10)  /* The limit on requests bounds the memory of smaller values. */
#define DROPPABLE_MAX_BYTES (32u << 20) /* Of a handle. */

struct client;
struct client_node;
struct client_request;
struct try;

/* Takes note of any whole message from a node. */
void client_transfer_message(struct client *c, uint64_t now_us, struct client_node *p,
                             const struct message *m);

/* Counts the value that has arrived for a read with KV_DROPPABLE, until client_next_done returns that read. If the handle already
 * holds too much, this ends the read instead, and returns true. Values would otherwise pile up while they wait for the versions of
 * other replicas, or for a program that is slower than the nodes. */
bool client_transfer_drops(struct client *c, uint64_t now_us, struct client_request *r,
                           const struct row *row);

/* Returns true if the request is not to be hedged now. Its timer has then been set. */
bool client_transfer_defers_hedge(struct client *c, uint64_t now_us, struct client_request *r);

/* Ends a queued try of a get, and returns true, if another node has connected sooner and is working on a large answer. */
bool client_transfer_withdraws(struct client *c, uint64_t now_us, struct try *t);

/* A try has been sent. If its value is large, its patience begins now, and the tries that still wait for connections end. */
void client_transfer_sent(struct client *c, uint64_t now_us, const struct try *t);

/* The longest wait for a hedge after the program has stood still, which may have kept the value from leaving. */
uint64_t client_transfer_hedge_max_us(const struct client_request *r);

/* Whether a large write has less time left than its refused try has taken, so that another try would be wasted. */
bool client_transfer_lacks_time(const struct client_request *r, const struct try *refused, uint64_t now_us);

#endif
