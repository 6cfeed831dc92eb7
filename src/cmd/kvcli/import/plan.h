/* Finds out what there is to import: the servers, their databases, and the numbers of keys. */
#ifndef CMD_KVCLI_IMPORT_PLAN_H
#define CMD_KVCLI_IMPORT_PLAN_H

#include "cmd/kvcli/import/source.h"

/* One database of one server. */
struct keyspace {
    struct source_address address;
    uint32_t database;
};

struct import_plan {
    struct buf keyspaces; /* An array of struct keyspace. */
    uint64_t keys;
    uint64_t slot_digest; /* Identifies a Redis Cluster's assignment of slots; 0 for a single server. */
};

/* Both report problems through the failure of `s`, which is connected to the server that the URL names. */
void import_plan_make(struct source *s, const struct redis_url *url, struct import_plan *out);

/* Fails if a replica is no longer in sync, or if the slots of a Redis Cluster have moved. SCAN may then have missed keys. */
void import_plan_verify(struct source *s, const struct import_plan *plan);

/* Appends the masters that own slots in a reply to CLUSTER NODES, which is modified. A master without a host is at `asked`.
 * Returns NULL, or why the cluster cannot be imported now. */
const char *import_plan_add_masters(struct import_plan *plan, char *nodes,
                                    const struct source_address *asked);

void source_select(struct source *s, uint32_t database);

#endif
