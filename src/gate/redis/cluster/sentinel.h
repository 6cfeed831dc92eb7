/* Every gateway answers as a Redis Sentinel that monitors one service. Its master is the gateway that peers.h names, and the
 * other gateways are its fellow sentinels. There are no replicas, because every gateway accepts writes.
 *
 * The Redis port answers SENTINEL too. The port of --sentinel is for clients that must tell a Sentinel from a data server: it
 * reports the mode "sentinel", serves no keys, and delivers only Sentinel's events.
 *
 * A stranded gateway answers LOADING, because redis-py treats that word as a connection failure and goes
 * on to its next address. Other errors end its search. */
#ifndef GATE_REDIS_SENTINEL_H
#define GATE_REDIS_SENTINEL_H

#include "base/buf.h"
#include "gate/peers/peers.h"

#define STRANDED_TEXT "this gateway reaches no quorum of nodes, and has lost contact with other gateways"

struct command;
struct redis;
struct redis_conn;

/* Publishes the events of a failover to this gateway's subscribers. */
struct sentinel {
    struct peers_observer observer;
    struct redis *redis;
    struct peer master; /* The master that the subscribers last heard of. */
    bool joined;        /* The clients that waited for peers_joined have been resumed. */
    bool stranded;      /* The clients have been disconnected because of peers_stranded. */
};

void sentinel_start(struct sentinel *s, struct redis *redis);

/* If this gateway is stranded, answers so that the client turns to another gateway, and returns true. */
bool sentinel_refuses(struct command *c);

/* Appends the section "Sentinel" of INFO. */
void sentinel_write_info(const struct redis_conn *conn, struct buf *out);

void run_sentinel(struct command *c);
void run_role(struct command *c);

#endif
