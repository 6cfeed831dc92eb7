/* The keys under --crdt-prefix, which are counters and add-wins sets (kv_causal.h).
 *
 * Only additions and removals have their own code. A read presents the key's state as a string or as a set in the format
 * of collection.h, so every read command works unchanged. Any other write would replace the state by last write wins,
 * and is refused. */
#ifndef GATE_REDIS_CRDT_H
#define GATE_REDIS_CRDT_H

#include "gate/redis/redis.h"

/* Whether a key, as it is stored, has one of the prefixes within its database. */
bool crdt_covers(const struct gate *g, struct bytes key);

/* Refuses a command that may not use such a key, and then returns true. The keys must not have been placed yet. */
bool crdt_refuses(struct command *c);

/* Runs the command if it changes a counter or a set, and then returns true. The keys must have been placed. */
bool crdt_runs(struct command *c);

/* As command_get. */
int crdt_get(struct command *c, struct bytes key, kv_result_fn done, void *arg);

/* Deletes the key, whatever it holds. The result is KV_E_NOT_FOUND if it had no value. `key` must outlive the request. */
int crdt_delete(struct command *c, struct bytes key, kv_result_fn done, void *arg);

/* As crdt_delete, for a key outside the prefixes that a conditional write has found to be mergeable. Like that write, it uses a
 * majority of all replicas, whatever the connection's quorums are. */
int crdt_delete_by_majority(struct command *c, struct bytes key, kv_result_fn done, void *arg);

#endif
