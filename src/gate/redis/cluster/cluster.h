/* Cluster mode: on its second Redis port, a gateway presents itself as a master of a Redis Cluster.
 *
 * Any gateway can serve any key, so the slot map only spreads the load, and correctness never depends on it. A connection of
 * this port has MODE_CLUSTER. docs/internals/gateway.md, "Cluster mode", has the design.
 *
 * Clients send SCAN, KEYS and DBSIZE to every master and combine the replies, so each gateway returns only
 * the keys of the slots that it owned when the command began. The nodes know nothing about slots, so each
 * gateway still scans all keys. A flush is idempotent, so it can cover all slots. */
#ifndef GATE_CLUSTER_CLUSTER_H
#define GATE_CLUSTER_CLUSTER_H

#include <uv.h>

#include "gate/peers/peers.h"
#include "gate/redis/cluster/slots.h"
#include "gate/redis/commands/walk.h"

struct command;
struct redis;
struct redis_conn;

/* Whether this gateway takes part in its own slot map. */
enum cluster_role {
    CLUSTER_OWNER,
    CLUSTER_LEAVING, /* It is draining or isolated, and keeps its slots until the others have learned that. */
    CLUSTER_WITHDRAWN, /* It redirects every key. */
};

struct cluster {
    struct redis *redis;
    uv_tcp_t listener;
    uv_timer_t leave_timer;
    struct peers_observer observer;
    enum cluster_role role;
    bool joined;              /* Clients may have seen the map. */
    uint64_t last_stale_id;   /* Connections up to this ID were opened before the gateway last lost a slot. */
    struct key_counts counts; /* Of this gateway's slots. */
    struct slot_map map;      /* The owners are indexes of `gateways`. */
    uint32_t self, gateway_count;
    struct peer gateways[PEERS_MAX]; /* This gateway and those that may own slots, sorted by ID. */
};

/* Returns NULL if memory is short. The caller binds `listener`, and frees the result after the loop has closed the handles. */
struct cluster *cluster_create(struct redis *redis);

/* Answers MOVED and returns true if another gateway owns the command's first key. It also refuses a command that
 * the client should repeat with a new slot map. Call it before the keys are mapped into the connection's database. */
bool cluster_redirects(struct command *c);

/* The same for one key, by its name in its database. */
bool cluster_redirects_key(struct command *c, struct bytes name);

/* Limits a walk to this gateway's slots if the connection is in Cluster mode. */
void cluster_limit_walk(const struct redis_conn *conn, struct walk *w);

/* Whether the client may be invited to repeat a command that has failed with `status` and has not been applied. */
bool cluster_invites_retry(const struct command *c, int status);

/* commands.c */
void run_cluster(struct command *c);
void run_cluster_flag(struct command *c); /* READONLY, READWRITE and ASKING */

#endif
