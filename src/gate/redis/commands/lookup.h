/* Provides the keys that the patterns of SORT name. A run of SORT collects the keys that its step lacks. The step then
 * fetches them together, and SORT runs again: at most once for BY and once for GET. */
#ifndef GATE_REDIS_LOOKUP_H
#define GATE_REDIS_LOOKUP_H

#include "round/key_set.h"
#include "gate/redis/types/type.h"

/* A type_call.lookup for the call of a type_job. The state of the job's command is the key_set of the missing keys. */
struct type_value lookup_in_step(struct type_call *t, struct bytes name, struct bytes field);

/* Fetches the missing keys if the user may read them, and calls the command's handler again. */
void lookup_fetch(struct command *c, const struct key_set *missing);

#endif
