/* Registers this gateway in the nodes' directory, reads the registrations of the others, and notices the loss of a quorum.
 *
 * Every gateway registers at the first three nodes, in the order of the member list, that are up and have a directory. Two
 * gateways therefore meet at some node, also within one side of a network partition. */
#ifndef GATE_PEERS_DISCOVERY_H
#define GATE_PEERS_DISCOVERY_H

#include "gate/peers/protocol.h"
#include "kv.h"

struct gate;
struct discovery;

struct discovery_calls {
    void (*found)(void *arg, const struct registration *gateway);
    /* A node has answered with this status. */
    void (*answered)(void *arg, const struct kv_status *status);
    /* An isolated gateway `has_a_quorum` if it can still serve either reads or writes. */
    void (*health)(void *arg, enum health health, bool has_a_quorum);
    void (*round_ended)(void *arg);
};

/* Keeps the data centre in `self` up to date. Returns NULL if memory ran out. */
struct discovery *discovery_create(struct gate *g, struct registration *self,
                                   const struct discovery_calls *calls, void *arg);
/* Sends the requests that are due. */
void discovery_tick(struct discovery *d);
/* Whether the first search has ended, with or without success. */
bool discovery_has_searched(const struct discovery *d);
/* Only after the gateway's libkv handle has closed. */
void discovery_destroy(struct discovery *d);

/* For a gateway that may not register. It still has to learn the cluster's state. */
void discovery_only_probe(struct discovery *d);

#endif
