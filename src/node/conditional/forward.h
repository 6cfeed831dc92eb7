/* Forwarding of conditional writes for a contended key to its first live home.
 *
 * libkv sends every conditional write of a key to that home, so that a single node proposes. A client can choose
 * another coordinator (--via), and clients can disagree about which homes are alive. On a fast network the rival
 * proposers soon sort themselves out. On a slow one they preempt each other for longer than a request may take.
 * So a node that loses a round on a slow network passes the following requests for that key on to the first home.
 *
 * Forwarding is only a longer path from the client to a coordinator: the request keeps its id, and a lost answer
 * is reported as an unknown outcome. Part of internal.h. */
#ifndef NODE_CONDITIONAL_FORWARD_H
#define NODE_CONDITIONAL_FORWARD_H

#include "base/list.h"
#include "base/map.h"
#include "model/event.h"

#define FORWARD_KEYS 256u  /* contended keys that are remembered; a power of two */
#define FORWARD_MAX  4096u /* forwarded requests that await their answers */

struct node;

struct forwarding {
    struct contended {
        uint64_t token, until_us;
    } keys[FORWARD_KEYS];
    struct map by_id;
    struct list waiting; /* valid while count is above 0 */
    uint32_t count;
    uint64_t serial;
    uint64_t look_us;
};

/* A rival has preempted this node's round for a key. The callback of updates_on_rival. */
void forward_rival_met(void *node, uint64_t token, uint64_t round_trip_us);

/* Takes a checked conditional write. False: this node has to coordinate it. */
bool forward_request(struct node *n, struct endpoint client, const struct message *m);
void forward_answer(struct node *n, const struct message *m);

void forward_peer_set(struct node *n, uint32_t member, bool reachable);
void forward_tick(struct node *n);
uint64_t forward_deadline_us(const struct node *n);
void forward_deinit(struct node *n);

#endif
