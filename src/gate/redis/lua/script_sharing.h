/* Copies scripts to the other gateways, so that EVALSHA keeps working when a client fails over. This is best effort: a script
 * that has not arrived costs the client a NOSCRIPT, as after a failover in Redis. */
#ifndef GATE_SCRIPT_SHARING_H
#define GATE_SCRIPT_SHARING_H

#include "gate/peers/peers.h"
#include "gate/redis/lua/cache.h"

struct script_sharing {
    struct peers *peers;
    struct script_cache *cache;
    struct peers_observer observer;
};

/* From now on, scripts from other gateways enter `cache`, and a gateway that connects gets the scripts that were used last. */
void script_sharing_start(struct script_sharing *sharing, struct peers *peers, struct script_cache *cache);

/* Sends a script to the gateways that are connected now. */
void script_sharing_send(const struct script_sharing *sharing, uint64_t scope, struct bytes source);

#endif
