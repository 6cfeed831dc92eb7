/* The directory through which gateways find each other. A gateway attaches its registration to a STATUS_GET, and the reply
 * lists all current registrations. They are soft state: kept in memory only, not replicated, and dropped unless renewed.
 * Only gateways interpret their contents. */
#ifndef NODE_GATEWAYS_H
#define NODE_GATEWAYS_H

#include "base/arena.h"
#include "model/limits.h"

#define GATEWAY_TTL_US UINT64_C(30000000)

struct gateway_entry;

/* All zeros is an empty directory. */
struct gateways {
    struct gateway_entry *entries;
    uint32_t count;
};

void gateways_deinit(struct gateways *g);

/* Adds a registration, or replaces the one that begins with the same GATEWAY_ID_BYTES. A full directory ignores a new
 * gateway. Stores a copy of the directory in `arena` and returns its length, which is 0 if memory ran out. */
uint32_t gateways_register(struct gateways *g, uint64_t now_us, struct bytes registration,
                           struct arena *arena, const struct bytes **list);

#endif
