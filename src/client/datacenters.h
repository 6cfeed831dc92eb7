/* Translates between the ring's data centres and the structs of kv_datacenter.h. */
#ifndef CLIENT_DATACENTERS_H
#define CLIENT_DATACENTERS_H

#include "base/arena.h"
#include "kv_datacenter.h"
#include "ring/describe.h"

/* These two copy everything into the arena, and return NULL without memory. */
const struct kv_datacenters *client_datacenters_of_status(struct arena *arena,
                                                          const struct msg_status *status);

/* `members` lists `count` member ids; NULL stands for all members in order. */
const struct kv_datacenters *client_datacenters_of_ring(struct arena *arena, const struct ring *ring,
                                                        const uint32_t *members, uint32_t count);

/* Fills the kind, the names and the factors of a zeroed `out`. Returns false if they are invalid. */
bool client_datacenter_change(const struct kv_datacenter_change *change, struct ring_change *out);

#endif
