/* This node's side of the links between data centres. It connects the relay (server/coord/relay/relay.h) to the coordinator, the store
 * and anti-entropy, and it knows how far behind each data centre is. Part of internal.h. */
#ifndef NODE_DATACENTER_LINKS_H
#define NODE_DATACENTER_LINKS_H

#include "base/map.h"
#include "server/coord/relay/relay.h"
#include "server/coord/relay/relay_inbox.h"

struct node;

struct links {
    struct relay *relay; /* NULL until this node is a member. */
    struct relay_inbox inbox;
    struct map unstored; /* The rows that clients have sent with WRITE_RELAY, by their storage operation. */
    uint64_t look_us;    /* When the repairs and the backlog are next looked at; 0 before the first time. */
    uint64_t backlog_us; /* Some relay has had a backlog ever since; 0 if none has. */
    uint64_t
        restart_hlc; /* The clock of the previous process did not exceed this value; 0 if there was none. */
};

/* Whether the ring has more than one data centre. */
bool links_exist(const struct node *n);

/* Whether a member is in this node's data centre. */
bool links_is_local(const struct node *n, uint32_t member);

/* Whether this node's data centre holds replicas, before or after the current change of the ring. */
bool links_has_replicas(const struct node *n);

/* The name of this node's data centre. Before the node is a member, it is the name that the node was started with. */
const char *links_own_name(const struct node *n);

int links_create(struct node *n); /* After the coordinator. KV_E_NO_MEMORY. */
int links_ring_set(struct node *n);
void links_peer_set(struct node *n, uint32_t member, bool reachable);
void links_tick(struct node *n);
uint64_t links_deadline_us(const struct node *n);
void links_check(const struct node *n);
void links_deinit(struct node *n);

/* The `relay` callback of the coordinator. */
void links_relay(void *node, struct bytes key, const struct row *row, uint64_t began_hlc);

/* A write with WRITE_RELAY is relayed only when the store has taken it, so that a refused write stays without effect. */
void links_relay_when_stored(struct node *n, uint64_t op, const struct msg_write *w);
void links_written(struct node *n, const struct event *in);

/* MSG_RELAY. */
void links_receive(struct node *n, struct endpoint from, const struct message *m);

/* The part of the limit for hints that a write with these hints must leave unused. A data centre that is down for long
 * would otherwise use up the room that the hints of local quorums need. */
uint64_t links_hint_reserve_bytes(const struct node *n, const struct msg_write *w);

/* Whether a replica whose clock is past `hlc` could still accept a batch that this node has renewed (server/coord/relay/relay.h). */
bool links_outlive(const struct node *n, uint64_t hlc);

/* Whether a node that stops should wait for batches that it is sending or storing. */
bool links_busy(const struct node *n);

/* Adds the state of this node's relay to what it reports to its peers. */
void links_report(const struct node *n, struct condition *c);

/* The age of the oldest local-quorum write that a data centre is not known to have, or 0. It covers the writes of this
 * node and of all reachable members. Peers report only a lag above one second, and round it up to the second. */
uint64_t links_lag_ms(const struct node *n, uint32_t datacenter);

#endif
