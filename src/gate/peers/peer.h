/* A gateway as the other gateways know it. */
#ifndef GATE_PEERS_PEER_H
#define GATE_PEERS_PEER_H

#include "net/tls/identity.h"

#define PEER_ID_DIGITS 40u
#define PEER_HOST_MAX  253u
#define PEERS_MAX      256u /* Gateways in a view, including this one. */

enum peer_state {
    PEER_LIVE,
    PEER_ISOLATED,    /* The gateway runs, but reaches no quorum of nodes. */
    PEER_DRAINING,    /* The gateway has received SIGTERM and is about to stop. */
    PEER_UNREACHABLE, /* The gateway is dead, paused or behind a network partition. */
};

const char *peer_state_name(enum peer_state state);

struct peer {
    char id[PEER_ID_DIGITS + 1];  /* Hexadecimal. It stays the same when the gateway restarts. */
    char host[PEER_HOST_MAX + 1]; /* A name or an IP address, without brackets. */
    uint16_t redis_port;
    uint16_t cluster_port;  /* 0 without --redis-cluster. */
    uint16_t sentinel_port; /* 0 without --sentinel. */
    struct identity who;    /* From its certificate. IDENTITY_NONE without TLS, and before its first link. */
    enum peer_state state;
    bool self;
    bool substitute; /* It serves the same clients in the same way as this gateway. True for `self`. */
    bool remote;     /* It belongs to another data centre, so no client waits for it. */
    bool demoted;    /* It is isolated while a substitute is not, so it gets no clients. */
    bool linked;     /* Messages can be sent to it. False for `self`. */
    bool direct;     /* It is linked without a detour through a third gateway. */
};

bool peer_shares_cluster_address(const struct peer *a, const struct peer *b);

#endif
