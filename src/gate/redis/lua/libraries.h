/* The global environment of a script. Each function adds its part to the globals of a new Lua state. */
#ifndef GATE_LUA_LIBRARIES_H
#define GATE_LUA_LIBRARIES_H

#include <lua.h>
#include <setjmp.h>

#include "gate/redis/conn/reply.h"

/* What the `redis` table needs from the worker. */
struct script_host {
    size_t message_bytes; /* The limit of a command and of the result. */
    /* Runs the command in `words` (see script_word_put). The reply is valid until the next call. An empty
     * reply aborts the script. */
    struct bytes (*call)(struct script_host *host, struct bytes words);
    jmp_buf abort; /* Takes an enum script_outcome. A Lua error would not do, because pcall catches it. */
    struct reply_error error; /* Of an aborted script; empty if the gateway knows the error. */
    struct buf words;
    bool resp3; /* set by redis.setresp */
};

/* The host of a Lua state or of one of its coroutines. */
struct script_host *script_host_of(lua_State *lua);

/* Ends the script with an error that pcall cannot catch. `error` must outlive the script. */
[[noreturn]] void script_refuse(lua_State *lua, enum refusal refusal, const char *error);

/* The safe parts of Lua's standard library, with cjson and bit. */
void lib_standard_open(lua_State *lua);

void lib_redis_open(lua_State *lua);
void lib_struct_open(lua_State *lua);
void lib_msgpack_open(lua_State *lua);

/* From now on, reading an undefined global or creating a global raises an error. */
void lib_standard_seal(lua_State *lua);

#endif
