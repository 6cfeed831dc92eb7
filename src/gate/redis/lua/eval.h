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

/* Yields the key that a command such as EVAL declares, without the prefix of its database. False: there is none. */
bool script_key(const struct command *c, struct bytes *key);

#endif
