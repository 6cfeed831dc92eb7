/* How this gateway describes itself to clients and to the other gateways. */
#ifndef GATE_PEERS_ANNOUNCE_H
#define GATE_PEERS_ANNOUNCE_H

#include "gate/peers/protocol.h"

struct gate;

/* Derives the registration from the gateway's options and certificate. Returns false if there are no random numbers. */
bool announce_register(const struct gate *g, struct registration *self);

/* Describes a registered gateway that has not been reached yet. */
void announce_to_peer(const struct registration *r, struct peer *out);

#endif
