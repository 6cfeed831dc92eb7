/* The commands EVAL and SCRIPT. They run in the gateway, and hand the Lua code to a worker process (pool.h). */
#ifndef GATE_LUA_EVAL_H
#define GATE_LUA_EVAL_H

#include "base/bytes.h"

struct command;
struct gate;
struct scripts;

struct scripts *scripts_new(struct gate *gate); /* NULL: out of memory */

/* Ends the scripts in progress with an error. Call this while the client library is still open. */
void scripts_stop(struct scripts *scripts);

void scripts_free(struct scripts *scripts);

/* Returns the number of keys that a command such as EVAL declares, or 0 if that number is invalid. The keys lack the prefix of
 * their database. */
uint32_t script_keys(const struct command *c, const struct bytes **keys);

#endif
