/* The libraries that come from packages, without their unsafe functions and with Redis's changes. */
#include <lauxlib.h>
#include <lualib.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "gate/redis/lua/libraries.h"

#define RANDOM_MAX     INT32_MAX
#define HEX_DIGITS_MAX 8

/* The entry points of Lua CJSON and LuaBitOp. Neither project provides a header. */
int luaopen_cjson(lua_State *lua);
int luaopen_bit(lua_State *lua);

/* Calls the function that a wrapper replaced, with the wrapper's arguments. */
static int call_original(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

/* As in Redis, pcall returns the message of an error table such as {err = "ERR ..."}. */
static int base_pcall(lua_State *lua)
{
    int count = call_original(lua);
    if (!lua_toboolean(lua, 1) && lua_istable(lua, 2)) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, 2);
        if (lua_isstring(lua, -1))
            lua_replace(lua, 2);
        else
            lua_pop(lua, 1);
    }
    return count;
}

/* Lua 5.1 computes the number of results in an int, and writes beyond its stack when that overflows. */
static int base_unpack(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    int64_t first = luaL_optint(lua, 2, 1), last = luaL_optint(lua, 3, (int)lua_objlen(lua, 1));
    int64_t count = first <= last ? last - first + 1 : 0;
    if (count > LUAI_MAXCSTACK || !lua_checkstack(lua, (int)count))
        return luaL_error(lua, "too many results to unpack");
    for (int64_t i = first; i <= last; i++)
        lua_rawgeti(lua, 1, (int)i);
    return (int)count;
}

/* Returns the compiled function, or nil and a message. Lua does not verify bytecode, so bytecode is refused. */
static int load_source(lua_State *lua, int index, const char *name)
{
    size_t len;
    const char *source = lua_tolstring(lua, index, &len);
    if (source[0] == LUA_SIGNATURE[0])
        script_refuse(lua, REFUSAL_UNSUPPORTED, "a script cannot load bytecode; load source code instead");
    if (luaL_loadbuffer(lua, source, len, name) == 0)
        return 1;
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

static int base_loadstring(lua_State *lua)
{
    return load_source(lua, 1, luaL_optstring(lua, 2, luaL_checkstring(lua, 1)));
}

/* Calls the reader function until it returns nil or an empty string, and returns the concatenated pieces. */
static int read_pieces(lua_State *lua)
{
    luaL_Buffer source;
    luaL_buffinit(lua, &source);
    for (;;) {
        lua_pushvalue(lua, 1);
        lua_call(lua, 0, 1);
        if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1))
            return luaL_error(lua, "reader function must return a string");
        if (lua_objlen(lua, -1) == 0)
            break;
        luaL_addvalue(&source);
    }
    lua_pop(lua, 1);
    luaL_pushresult(&source);
    return 1;
}

static int base_load(lua_State *lua)
{
    const char *name = luaL_optstring(lua, 2, "=(load)");
    luaL_checktype(lua, 1, LUA_TFUNCTION);
    lua_pushnil(lua);
    lua_pushcfunction(lua, read_pieces);
    lua_pushvalue(lua, 1);
    return lua_pcall(lua, 1, 1, 0) == 0 ? load_source(lua, -1, name) : 2;
}

/* LuaBitOp 1.0.2 negates the digit count, and overruns its buffer when the count is INT32_MIN. */
static int bit_tohex(lua_State *lua)
{
    if (!lua_isnone(lua, 2)) {
        lua_Number digits = luaL_checknumber(lua, 2);
        lua_pushnumber(lua, fmax(-HEX_DIGITS_MAX, fmin(digits, HEX_DIGITS_MAX)));
        lua_replace(lua, 2);
    }
    return call_original(lua);
}

/* The generator is POSIX's rand48, so a seed yields the same numbers as in Redis. Its state is a userdata, which the
 * heap snapshot resets to "not seeded" after each script. */
struct generator {
    unsigned short state[3];
    bool seeded;
};

static int math_randomseed(lua_State *lua)
{
    struct generator *g = lua_touserdata(lua, lua_upvalueindex(1));
    uint32_t seed = (uint32_t)luaL_checkinteger(lua, 1);
    *g = (struct generator){{0x330e, (unsigned short)seed, (unsigned short)(seed >> 16)}, true};
    return 0;
}

static int math_random(lua_State *lua)
{
    struct generator *g = lua_touserdata(lua, lua_upvalueindex(1));
    int count = lua_gettop(lua);
    if (!g->seeded && getrandom(g->state, sizeof g->state, 0) != sizeof g->state)
        return luaL_error(lua, "cannot seed the random number generator");
    g->seeded = true;
    lua_Number fraction = (lua_Number)(nrand48(g->state) % RANDOM_MAX) / RANDOM_MAX;
    if (count > 2)
        return luaL_error(lua, "wrong number of arguments");
    if (count == 0) {
        lua_pushnumber(lua, fraction);
        return 1;
    }
    lua_Number low = count == 2 ? luaL_checkint(lua, 1) : 1, high = luaL_checkint(lua, count);
    luaL_argcheck(lua, low <= high, count, "interval is empty");
    lua_pushnumber(lua, floor(fraction * (high - low + 1)) + low);
    return 1;
}

static void replace_generator(lua_State *lua)
{
    lua_getglobal(lua, LUA_MATHLIBNAME);
    *(struct generator *)lua_newuserdata(lua, sizeof(struct generator)) = (struct generator){0};
    lua_pushvalue(lua, -1);
    lua_pushcclosure(lua, math_random, 1);
    lua_setfield(lua, -3, "random");
    lua_pushcclosure(lua, math_randomseed, 1);
    lua_setfield(lua, -2, "randomseed");
    lua_pop(lua, 1);
}

static void wrap_function(lua_State *lua, const char *library, const char *name, lua_CFunction wrapper)
{
    lua_getglobal(lua, library);
    lua_getfield(lua, -1, name);
    lua_pushcclosure(lua, wrapper, 1);
    lua_setfield(lua, -2, name);
    lua_pop(lua, 1);
}

static void open_cjson(lua_State *lua)
{
    lua_pushcfunction(lua, luaopen_cjson);
    lua_call(lua, 0, 1);
    /* A kept buffer comes from malloc, and the heap snapshot would preserve a stale pointer to it. */
    lua_getfield(lua, -1, "encode_keep_buffer");
    lua_pushboolean(lua, false);
    lua_call(lua, 1, 0);
    lua_setglobal(lua, "cjson");
}

void lib_standard_open(lua_State *lua)
{
    static const lua_CFunction LIBRARIES[] = {luaopen_base, luaopen_table, luaopen_string, luaopen_math,
                                              luaopen_bit};
    /* These functions reach files, change environments, or run code from the garbage collector. */
    static const char *const REMOVED[] = {"dofile", "loadfile", "print", "getfenv", "setfenv", "newproxy"};
    for (size_t i = 0; i < sizeof LIBRARIES / sizeof *LIBRARIES; i++) {
        lua_pushcfunction(lua, LIBRARIES[i]);
        lua_call(lua, 0, 0);
    }
    for (size_t i = 0; i < sizeof REMOVED / sizeof *REMOVED; i++) {
        lua_pushnil(lua);
        lua_setglobal(lua, REMOVED[i]);
    }
    open_cjson(lua);
    replace_generator(lua);
    lua_register(lua, "load", base_load);
    lua_register(lua, "loadstring", base_loadstring);
    lua_register(lua, "unpack", base_unpack);
    wrap_function(lua, "_G", "pcall", base_pcall);
    wrap_function(lua, "bit", "tohex", bit_tohex);
}

/* A global that Redis has is refused with UNSUPPORTED, because some clients turn an ERR reply into a plain `false`. */
static int read_undefined_global(lua_State *lua)
{
    const char *name = luaL_checkstring(lua, 2);
    if (strcmp(name, "os") == 0)
        script_refuse(lua, REFUSAL_UNSUPPORTED,
                      "the os library is not available; redis.call('TIME') returns the time");
    if (strcmp(name, "newproxy") == 0)
        script_refuse(lua, REFUSAL_UNSUPPORTED, "newproxy is not available; use a table with a metatable");
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name);
}

static int create_global(lua_State *lua)
{
    return luaL_error(lua, "Attempt to modify a readonly table");
}

void lib_standard_seal(lua_State *lua)
{
    static const luaL_Reg METAMETHODS[] = {
        {"__index", read_undefined_global}, {"__newindex", create_global}, {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, METAMETHODS);
    lua_setmetatable(lua, LUA_GLOBALSINDEX);
}
