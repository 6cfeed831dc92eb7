#include "gate/redis/script.h"

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "gate/word.h"
#include "tls/digest.h"

#define STEPS     10000 /* of Lua, between looks at the clock */
#define DEPTH_MAX 100   /* of tables in tables */
#define CHUNK     "user_script"

struct box {
    const struct script *script;
    struct reply *reply; /* NULL: it is only read */
    struct buf answer;   /* of the last call */
    size_t used;
    uint64_t end_ms;
    bool failed; /* what is raised now would end the process: there is memory for the message */
};

static uint64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void *allocate(void *arg, void *old, size_t old_size, size_t size)
{
    struct box *b = arg;
    if (!b->failed && size > old_size && b->used + size - old_size > SCRIPT_MEMORY_BYTES)
        return NULL;
    void *new = size ? realloc(old, size) : NULL;
    if (size == 0)
        free(old);
    if (new || size == 0)
        b->used += size - old_size;
    return new;
}

static struct box *box_of(lua_State *lua)
{
    struct box *b;
    (void)lua_getallocf(lua, (void **)&b);
    return b;
}

static void on_steps(lua_State *lua, lua_Debug *at)
{
    (void)at;
    if (now_ms() <= box_of(lua)->end_ms)
        return;
    lua_sethook(lua, on_steps, LUA_MASKCOUNT, 1); /* so that no pcall of the script goes on */
    luaL_error(lua, "the script exceeded the time limit of %d ms", (int)SCRIPT_TIME_MS);
}

/* ---- answers of commands, as Lua has them ---- */

static void push_field(lua_State *lua, const char *name, struct bytes text)
{
    lua_createtable(lua, 0, 1);
    lua_pushlstring(lua, (const char *)text.data, text.len);
    lua_setfield(lua, -2, name);
}

/* What is missing is false. The answer is whole: it is ours. */
static void push_answer(lua_State *lua, struct bytes *in)
{
    const uint8_t *end = memchr(in->data, '\r', in->len);
    struct bytes line = bytes_of(in->data + 1, (size_t)(end - in->data) - 1);
    char kind = (char)in->data[0];
    int64_t number = 0;
    *in = bytes_of(end + 2, in->len - line.len - 3);
    (void)word_integer(line, &number);
    luaL_checkstack(lua, 4, "tables are nested too deeply");
    if (kind == '+' || kind == '-') {
        push_field(lua, kind == '+' ? "ok" : "err", line);
    } else if (kind == ':') {
        lua_pushnumber(lua, (lua_Number)number);
    } else if (number < 0) {
        lua_pushboolean(lua, false);
    } else if (kind == '$') {
        lua_pushlstring(lua, (const char *)in->data, (size_t)number);
        *in = bytes_of(in->data + number + 2, in->len - (size_t)number - 2);
    } else {
        lua_createtable(lua, (int)number, 0);
        for (int i = 1; i <= number; i++) {
            push_answer(lua, in);
            lua_rawseti(lua, -2, i);
        }
    }
}

/* Numbers are said as they would be printed. */
static struct bytes word_at(lua_State *lua, int i)
{
    char text[32];
    size_t len;
    if (lua_type(lua, i) == LUA_TNUMBER) {
        (void)snprintf(text, sizeof text, "%.17g", lua_tonumber(lua, i));
        lua_pushstring(lua, text);
        lua_replace(lua, i);
    } else if (lua_type(lua, i) != LUA_TSTRING) {
        luaL_error(lua, "Lua redis lib command arguments must be strings or integers");
    }
    const char *word = lua_tolstring(lua, i, &len);
    return bytes_of(word, len);
}

static int call(lua_State *lua, bool raises)
{
    struct box *b = box_of(lua);
    int count = lua_gettop(lua);
    if (count == 0)
        return luaL_error(lua, "Please specify at least one argument for this redis.call()");
    struct bytes *words = lua_newuserdata(lua, (size_t)count * sizeof *words);
    for (int i = 0; i < count; i++)
        words[i] = word_at(lua, i + 1);
    buf_clear(&b->answer);
    b->script->call(b->script->arg, words, (uint32_t)count, &b->answer);
    struct bytes answer = buf_bytes(&b->answer);
    if (answer.len == 0)
        return luaL_error(lua, "out of memory");
    bool failed = answer.data[0] == '-';
    push_answer(lua, &answer);
    return failed && raises ? lua_error(lua) : 1;
}

static int redis_call(lua_State *lua)
{
    return call(lua, true);
}

static int redis_pcall(lua_State *lua)
{
    return call(lua, false);
}

static int redis_error_reply(lua_State *lua)
{
    size_t len;
    const char *text = luaL_checklstring(lua, 1, &len);
    push_field(lua, "err", bytes_of(text, len));
    return 1;
}

static int redis_status_reply(lua_State *lua)
{
    size_t len;
    const char *text = luaL_checklstring(lua, 1, &len);
    push_field(lua, "ok", bytes_of(text, len));
    return 1;
}

static int redis_sha1hex(lua_State *lua)
{
    uint8_t digest[DIGEST_BYTES];
    char hex[2 * DIGEST_BYTES + 1];
    size_t len;
    const char *text = luaL_checklstring(lua, 1, &len);
    if (digest_of(bytes_of(text, len), digest) != 0)
        return luaL_error(lua, "out of memory");
    for (size_t i = 0; i < DIGEST_BYTES; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", digest[i]);
    lua_pushstring(lua, hex);
    return 1;
}

static int redis_nothing(lua_State *lua) /* log, replicate_commands, set_repl */
{
    lua_pushboolean(lua, true);
    return 1;
}

/* ---- what a script returns ---- */

static bool say_field(lua_State *lua, const char *name, struct reply *to)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    const char *text = lua_type(lua, -1) == LUA_TSTRING ? lua_tostring(lua, -1) : NULL;
    if (text && name[0] == 'e')
        reply_error(to, "%s", text);
    else if (text)
        reply_simple(to, text);
    lua_pop(lua, 1);
    return text != NULL;
}

/* Fractions are cut, and a table ends at the first nil. */
static void say(lua_State *lua, struct reply *to, int depth)
{
    size_t len;
    const char *text;
    int count = 0;
    if (to->to->len > SCRIPT_MEMORY_BYTES || now_ms() > box_of(lua)->end_ms)
        luaL_error(lua, "the script's result is too large"); /* a table may have another one many times */
    if (depth == DEPTH_MAX || !lua_checkstack(lua, 4)) {
        reply_error(to, "ERR reached lua stack limit");
        return;
    }
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        text = lua_tolstring(lua, -1, &len);
        reply_bytes(to, bytes_of(text, len));
        break;
    case LUA_TNUMBER: reply_integer(to, (int64_t)lua_tonumber(lua, -1)); break;
    case LUA_TBOOLEAN:
        if (lua_toboolean(lua, -1))
            reply_integer(to, 1);
        else
            reply_null(to);
        break;
    case LUA_TTABLE:
        if (say_field(lua, "err", to) || say_field(lua, "ok", to))
            break;
        for (bool more = true; more; lua_pop(lua, 1)) {
            lua_rawgeti(lua, -1, count + 1);
            more = !lua_isnil(lua, -1);
            count += more;
        }
        reply_array(to, (size_t)count);
        for (int i = 1; i <= count; i++) {
            lua_rawgeti(lua, -1, i);
            say(lua, to, depth + 1);
            lua_pop(lua, 1);
        }
        break;
    default: reply_null(to); break;
    }
}

/* ---- the box ---- */

#define PATTERN_MAX_BYTES 4096

/* Lua 5.1 matches by calling itself for each item of a pattern, and no limit but the end of our stack. */
static int match(lua_State *lua)
{
    size_t len;
    (void)luaL_checklstring(lua, 2, &len);
    if (len > PATTERN_MAX_BYTES)
        return luaL_error(lua, "a pattern is limited to %d bytes", PATTERN_MAX_BYTES);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, LUA_MULTRET);
    return lua_gettop(lua);
}

static void open_libraries(lua_State *lua)
{
    static const luaL_Reg LIBRARIES[] = {{"", luaopen_base},
                                         {LUA_TABLIBNAME, luaopen_table},
                                         {LUA_STRLIBNAME, luaopen_string},
                                         {LUA_MATHLIBNAME, luaopen_math}};
    /* What reads files, or bytes that are no source, which could break out; and what runs without the clock: the
     * handler of an error that a hook raised, and threads, each of which counts its own steps. */
    static const char *const GONE[] = {"dofile",         "loadfile", "load",     "loadstring", "require",
                                       "module",         "getfenv",  "setfenv",  "newproxy",   "print",
                                       "collectgarbage", "xpcall",   "coroutine"};
    static const luaL_Reg REDIS[] = {{"call", redis_call},
                                     {"pcall", redis_pcall},
                                     {"error_reply", redis_error_reply},
                                     {"status_reply", redis_status_reply},
                                     {"sha1hex", redis_sha1hex},
                                     {"log", redis_nothing},
                                     {"replicate_commands", redis_nothing},
                                     {"set_repl", redis_nothing}};
    static const char *const LEVELS[] = {"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"};
    static const char *const MATCHERS[] = {"find", "match", "gmatch", "gfind", "gsub"};
    for (size_t i = 0; i < sizeof LIBRARIES / sizeof *LIBRARIES; i++) {
        lua_pushcfunction(lua, LIBRARIES[i].func);
        lua_pushstring(lua, LIBRARIES[i].name);
        lua_call(lua, 1, 0);
    }
    for (size_t i = 0; i < sizeof GONE / sizeof *GONE; i++) {
        lua_pushnil(lua);
        lua_setglobal(lua, GONE[i]);
    }
    lua_getglobal(lua, LUA_STRLIBNAME);
    for (size_t i = 0; i < sizeof MATCHERS / sizeof *MATCHERS; i++) {
        lua_getfield(lua, -1, MATCHERS[i]);
        lua_pushcclosure(lua, match, 1);
        lua_setfield(lua, -2, MATCHERS[i]);
    }
    lua_pop(lua, 1);
    lua_newtable(lua);
    for (size_t i = 0; i < sizeof REDIS / sizeof *REDIS; i++) {
        lua_pushcfunction(lua, REDIS[i].func);
        lua_setfield(lua, -2, REDIS[i].name);
    }
    for (int i = 0; i < 4; i++) {
        lua_pushinteger(lua, i);
        lua_setfield(lua, -2, LEVELS[i]);
    }
    lua_setglobal(lua, "redis");
}

static void set_words(lua_State *lua, const char *name, const struct bytes *words, uint32_t count)
{
    lua_createtable(lua, (int)count, 0);
    for (uint32_t i = 0; i < count; i++) {
        lua_pushlstring(lua, (const char *)words[i].data, words[i].len);
        lua_rawseti(lua, -2, (int)i + 1);
    }
    lua_setglobal(lua, name);
}

static void load(lua_State *lua, struct bytes source)
{
    if (source.len && source.data[0] == LUA_SIGNATURE[0])
        luaL_error(lua, "the script is not Lua source code");
    if (luaL_loadbuffer(lua, (const char *)source.data, source.len, "@" CHUNK) != 0)
        lua_error(lua);
}

/* All that may fail in Lua is in here: what is raised ends it. */
static int inside(lua_State *lua)
{
    struct box *b = lua_touserdata(lua, 1);
    const struct script *s = b->script;
    load(lua, s->source);
    if (!b->reply)
        return 0;
    open_libraries(lua);
    set_words(lua, "KEYS", s->keys, s->key_count);
    set_words(lua, "ARGV", s->args, s->arg_count);
    lua_sethook(lua, on_steps, LUA_MASKCOUNT | LUA_MASKCALL, STEPS);
    lua_call(lua, 0, 1);
    lua_sethook(lua, NULL, 0, 0);
    say(lua, b->reply, 0);
    return 0;
}

/* What was raised: a text, or a command's error in a table. */
static void take_error(lua_State *lua, char why[256])
{
    const char *text = lua_tostring(lua, -1);
    bool named = lua_istable(lua, -1);
    if (named) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, -2);
        text = lua_tostring(lua, -1);
    }
    (void)snprintf(why, 256, "%s%s", named ? "" : "ERR ", text ? text : "the script failed");
}

static bool run(struct box *b, char why[256])
{
    lua_State *lua = lua_newstate(allocate, b);
    if (!lua) {
        (void)snprintf(why, 256, "OVERLOADED out of memory");
        return false;
    }
    b->end_ms = now_ms() + SCRIPT_TIME_MS;
    bool ok = lua_cpcall(lua, inside, b) == 0;
    b->failed = !ok;
    if (!ok)
        take_error(lua, why);
    lua_close(lua);
    buf_deinit(&b->answer);
    return ok;
}

bool script_run(const struct script *s, struct reply *reply)
{
    struct box b = {.script = s, .reply = reply};
    char why[256];
    size_t from = reply->to->len;
    if (run(&b, why))
        return true;
    reply->to->len = from;
    reply_error(reply, "%s script: %.*s", why, (int)s->digest.len, (const char *)s->digest.data);
    return false;
}

bool script_check(struct bytes source, char why[256])
{
    struct script s = {.source = source};
    struct box b = {.script = &s};
    return run(&b, why);
}
