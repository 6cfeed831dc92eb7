/* The version vector and the dots that each node holds for a mergeable key, as where and explain show them. */
#ifndef CMD_KVCLI_REPLICA_VERSIONS_H
#define CMD_KVCLI_REPLICA_VERSIONS_H

#include "cmd/kvcli/kvcli.h"

/* Asks the replicas and the fallback nodes of cli->key, and waits for them. Returns a new array with an object for each
 * replica and for each fallback node that holds the key, or NULL if none of them holds a mergeable key. */
json_t *replica_versions_fetch(const struct cli *cli);

/* Prints that array as text. It may be NULL. */
void replica_versions_print(const json_t *replicas);

#endif
