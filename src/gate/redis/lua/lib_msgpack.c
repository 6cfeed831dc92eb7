/* The `cmsgpack` library: MessagePack for Lua values. Like Redis, it knows neither binary nor extension types. */
#include <lauxlib.h>
#include <math.h>

#include "gate/redis/lua/libraries.h"

#define PACK_DEPTH_MAX 16 /* Deeper tables are packed as nil, which also ends cycles. */
#define OUTPUT_BYTES   256

/* The first byte of a value. Each wider form of a type has the next code. */
enum code {
    CODE_FIXMAP = 0x80,
    CODE_FIXARRAY = 0x90,
    CODE_FIXSTR = 0xa0,
    CODE_NIL = 0xc0,
    CODE_FALSE = 0xc2,
    CODE_TRUE = 0xc3,
    CODE_FLOAT32 = 0xca,
    CODE_FLOAT64 = 0xcb,
    CODE_UINT8 = 0xcc,
    CODE_INT8 = 0xd0,
    CODE_INT64 = 0xd3,
    CODE_STR8 = 0xd9,
    CODE_STR32 = 0xdb,
    CODE_ARRAY16 = 0xdc,
    CODE_MAP16 = 0xde,
    CODE_NEGATIVE_FIXINT = 0xe0,
};

union number_bits {
    float f;
    uint32_t f_bits;
    double d;
    uint64_t d_bits;
};

/* ---- packing ---- */

/* The output is a userdata in a fixed stack slot, so it counts against the memory limit and an error cannot leak it. */
struct packer {
    lua_State *lua;
    int slot;
    uint8_t *data;
    size_t len, cap;
};

static void put(struct packer *p, const void *data, size_t len)
{
    if (len > p->cap - p->len) {
        p->cap = 2 * p->cap + len;
        p->data = memcpy(lua_newuserdata(p->lua, p->cap), p->data, p->len);
        lua_replace(p->lua, p->slot);
    }
    memcpy(p->data + p->len, data, len);
    p->len += len;
}

/* Writes a code and then `size` bytes of a big-endian number. */
static void put_code(struct packer *p, unsigned code, uint64_t number, unsigned size)
{
    uint8_t bytes[9] = {(uint8_t)code};
    for (unsigned i = 0; i < size; i++)
        bytes[size - i] = (uint8_t)(number >> (8 * i));
    put(p, bytes, 1 + size);
}

/* Writes the narrowest form that holds `magnitude`. `code` is the form of `size` bytes. */
static void put_narrowest(struct packer *p, unsigned code, unsigned size, uint64_t number, uint64_t magnitude)
{
    for (; size < 8 && magnitude >> (8 * size); size *= 2)
        code++;
    put_code(p, code, number, size);
}

static void pack_integer(struct packer *p, int64_t number)
{
    uint64_t bits = (uint64_t)number;
    if (number >= -32 && number < CODE_FIXMAP)
        put_code(p, (uint8_t)bits, 0, 0);
    else if (number > 0)
        put_narrowest(p, CODE_UINT8, 1, bits, bits);
    else
        put_narrowest(p, CODE_INT8, 1, bits, ~bits << 1); /* One more bit holds the sign. */
}

static void pack_number(struct packer *p, double number)
{
    if (number >= -0x1p63 && number < 0x1p63 && number == floor(number))
        pack_integer(p, (int64_t)number);
    else if ((double)(float)number == number)
        put_code(p, CODE_FLOAT32, (union number_bits){.f = (float)number}.f_bits, 4);
    else
        put_code(p, CODE_FLOAT64, (union number_bits){.d = number}.d_bits, 8);
}

static void pack_string(struct packer *p, int index)
{
    size_t len;
    const char *text = lua_tolstring(p->lua, index, &len);
    if (len < 32)
        put_code(p, CODE_FIXSTR + (unsigned)len, 0, 0);
    else
        put_narrowest(p, CODE_STR8, 1, len, len);
    put(p, text, len);
}

static void pack_value(struct packer *p, int index, int depth);

/* A table is an array if its keys are exactly 1 to n. */
static void pack_table(struct packer *p, int index, int depth)
{
    lua_State *lua = p->lua;
    unsigned count = 0;
    double largest = 0;
    luaL_checkstack(lua, 4, "the table is nested too deeply");
    for (lua_pushnil(lua); lua_next(lua, index); lua_pop(lua, 1), count++) {
        double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        largest = fmax(largest, key >= 1 && key == floor(key) ? key : INFINITY);
    }
    bool array = largest == count;
    if (count < 16)
        put_code(p, (array ? CODE_FIXARRAY : CODE_FIXMAP) + count, 0, 0);
    else
        put_narrowest(p, array ? CODE_ARRAY16 : CODE_MAP16, 2, count, count);
    int top = lua_gettop(lua);
    if (array) {
        for (int i = 1; i <= (int)count; i++, lua_pop(lua, 1)) {
            lua_rawgeti(lua, index, i);
            pack_value(p, top + 1, depth + 1);
        }
        return;
    }
    for (lua_pushnil(lua); lua_next(lua, index); lua_pop(lua, 1)) {
        pack_value(p, top + 1, depth + 1);
        pack_value(p, top + 2, depth + 1);
    }
}

static void pack_value(struct packer *p, int index, int depth)
{
    int type = lua_type(p->lua, index);
    if (type == LUA_TSTRING)
        pack_string(p, index);
    else if (type == LUA_TNUMBER)
        pack_number(p, lua_tonumber(p->lua, index));
    else if (type == LUA_TBOOLEAN)
        put_code(p, lua_toboolean(p->lua, index) ? CODE_TRUE : CODE_FALSE, 0, 0);
    else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX)
        pack_table(p, index, depth);
    else
        put_code(p, CODE_NIL, 0, 0);
}

static int msgpack_pack(lua_State *lua)
{
    int count = lua_gettop(lua);
    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    struct packer p = {lua, count + 1, lua_newuserdata(lua, OUTPUT_BYTES), 0, OUTPUT_BYTES};
    for (int i = 1; i <= count; i++)
        pack_value(&p, i, 0);
    lua_pushlstring(lua, (const char *)p.data, p.len);
    return 1;
}

/* ---- unpacking ---- */

struct unpacker {
    lua_State *lua;
    const char *next, *end;
};

static const char *take(struct unpacker *u, uint64_t len)
{
    if (len > (uint64_t)(u->end - u->next))
        luaL_error(u->lua, "Missing bytes in input.");
    u->next += len;
    return u->next - len;
}

static uint64_t take_number(struct unpacker *u, unsigned size)
{
    const char *bytes = take(u, size);
    uint64_t number = 0;
    for (unsigned i = 0; i < size; i++)
        number = number << 8 | (uint8_t)bytes[i];
    return number;
}

static int64_t take_signed(struct unpacker *u, unsigned size)
{
    uint64_t sign = UINT64_C(1) << (8 * size - 1);
    return (int64_t)((take_number(u, size) ^ sign) - sign);
}

static void unpack_value(struct unpacker *u);

static void unpack_string(struct unpacker *u, uint64_t len)
{
    lua_pushlstring(u->lua, take(u, len), len);
}

/* The count is not trusted, so the table grows as its elements arrive. */
static void unpack_table(struct unpacker *u, uint64_t count, bool array)
{
    lua_newtable(u->lua);
    for (uint64_t i = 1; i <= count; i++) {
        if (array)
            lua_pushnumber(u->lua, (lua_Number)i);
        else
            unpack_value(u);
        unpack_value(u);
        lua_rawset(u->lua, -3);
    }
}

/* The limit of Lua's stack also bounds the recursion. */
static void unpack_value(struct unpacker *u)
{
    lua_State *lua = u->lua;
    luaL_checkstack(lua, 3, "too many values at once; use unpack_one or unpack_limit");
    unsigned code = (unsigned)take_number(u, 1);
    if (code < CODE_FIXMAP || code >= CODE_NEGATIVE_FIXINT)
        lua_pushinteger(lua, (int8_t)code);
    else if (code < CODE_FIXSTR)
        unpack_table(u, code % 16, code >= CODE_FIXARRAY);
    else if (code < CODE_NIL)
        unpack_string(u, code - CODE_FIXSTR);
    else if (code == CODE_NIL)
        lua_pushnil(lua);
    else if (code == CODE_FALSE || code == CODE_TRUE)
        lua_pushboolean(lua, code == CODE_TRUE);
    else if (code == CODE_FLOAT32)
        lua_pushnumber(lua, (union number_bits){.f_bits = (uint32_t)take_number(u, 4)}.f);
    else if (code == CODE_FLOAT64)
        lua_pushnumber(lua, (union number_bits){.d_bits = take_number(u, 8)}.d);
    else if (code >= CODE_UINT8 && code < CODE_INT8)
        lua_pushnumber(lua, (lua_Number)take_number(u, 1u << (code - CODE_UINT8)));
    else if (code >= CODE_INT8 && code <= CODE_INT64)
        lua_pushnumber(lua, (lua_Number)take_signed(u, 1u << (code - CODE_INT8)));
    else if (code >= CODE_STR8 && code <= CODE_STR32)
        unpack_string(u, take_number(u, 1u << (code - CODE_STR8)));
    else if (code >= CODE_ARRAY16)
        unpack_table(u, take_number(u, 2u << (code % 2)), code < CODE_MAP16);
    else
        luaL_error(lua, "Bad data format in input.");
}

/* Returns at most `limit` values from `offset` on, preceded by the next offset or by -1 at the end of the input.
 * If both numbers are 0, it returns all values and no offset. */
static int unpack_values(lua_State *lua, int limit, int offset)
{
    size_t len;
    const char *data = luaL_checklstring(lua, 1, &len);
    bool all = limit == 0 && offset == 0;
    if (offset < 0 || limit < 0)
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", offset, limit);
    if ((size_t)offset > len)
        return luaL_error(lua, "Start offset %d greater than input length %d.", offset, (int)len);
    struct unpacker u = {lua, data + offset, data + len};
    int count = 0;
    lua_settop(lua, 1);
    for (; u.next < u.end && (all || count < limit); count++)
        unpack_value(&u);
    if (all)
        return count;
    lua_pushinteger(lua, u.next < u.end ? u.next - data : -1);
    lua_insert(lua, 2);
    return count + 1;
}

static int msgpack_unpack(lua_State *lua)
{
    return unpack_values(lua, 0, 0);
}

static int msgpack_unpack_one(lua_State *lua)
{
    return unpack_values(lua, 1, luaL_optint(lua, 2, 0));
}

static int msgpack_unpack_limit(lua_State *lua)
{
    int limit = luaL_checkint(lua, 2);
    return unpack_values(lua, limit, luaL_optint(lua, 3, 0));
}

void lib_msgpack_open(lua_State *lua)
{
    static const luaL_Reg FUNCTIONS[] = {{"pack", msgpack_pack},
                                         {"unpack", msgpack_unpack},
                                         {"unpack_one", msgpack_unpack_one},
                                         {"unpack_limit", msgpack_unpack_limit},
                                         {NULL, NULL}};
    luaL_register(lua, "cmsgpack", FUNCTIONS);
    lua_pop(lua, 1);
}
