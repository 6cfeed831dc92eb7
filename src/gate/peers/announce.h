/* The address under which clients and other gateways reach this gateway. */
#ifndef GATE_PEERS_ANNOUNCE_H
#define GATE_PEERS_ANNOUNCE_H

#include "gate/peers/peer.h"

struct gate;

/* Whether `host` is an IP address or has the form of a host name, and so is safe in replies and log lines. */
bool announce_host_is_valid(const char *host);

bool announce_host_is_loopback(const char *host);

/* Describes this gateway, from its options and its certificate. */
void announce_describe(const struct gate *g, struct peer *self);

#endif
