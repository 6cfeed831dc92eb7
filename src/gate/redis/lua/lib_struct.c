/* The `struct` library, which packs values into binary strings. A format consists of these options:
 *
 *     > <        big-endian, little-endian        ![n]       align fields to at most n bytes
 *     b B h H    integers of 1 and 2 bytes        l L T      integers of 8 bytes
 *     i[n] I[n]  integers of n bytes, default 4   f d        float, double
 *     x          a zero byte                      s          a zero-terminated string
 *     c[n]       a string of n bytes. c0 packs a whole string, and unpacks as many bytes as the previous value says.
 *
 * Lower-case integers are signed. */
#include <lauxlib.h>
#include <limits.h>

#include "gate/redis/lua/libraries.h"

#define INTEGER_MAX_BYTES 32
#define DEFAULT_ALIGNMENT 8

enum field_type {
    FIELD_SIGNED,
    FIELD_UNSIGNED,
    FIELD_FLOAT,
    FIELD_DOUBLE,
    FIELD_PADDING,
    FIELD_CHARS,
    FIELD_STRING,
};

struct field {
    enum field_type type;
    size_t size; /* 0: it depends on the value */
};

struct format {
    lua_State *lua;
    const char *next;
    bool big_endian;
    size_t alignment;
};

static struct format format_argument(lua_State *lua)
{
    return (struct format){lua, luaL_checkstring(lua, 1), __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__, 1};
}

static size_t take_number(struct format *f, size_t fallback)
{
    const char *start = f->next;
    size_t number = 0;
    for (; *f->next >= '0' && *f->next <= '9'; f->next++) {
        number = number * 10 + (size_t)(*f->next - '0');
        if (number > INT_MAX)
            luaL_error(f->lua, "integral size overflow");
    }
    return f->next == start ? fallback : number;
}

static struct field parse_field(struct format *f, char option)
{
    enum field_type integer = option >= 'a' ? FIELD_SIGNED : FIELD_UNSIGNED;
    size_t size;
    switch (option) {
    case 'b':
    case 'B': return (struct field){integer, 1};
    case 'h':
    case 'H': return (struct field){integer, 2};
    case 'l':
    case 'L':
    case 'T': return (struct field){integer, 8};
    case 'i':
    case 'I':
        if ((size = take_number(f, 4)) > INTEGER_MAX_BYTES)
            luaL_error(f->lua, "integral size %d is larger than limit of %d", (int)size, INTEGER_MAX_BYTES);
        return (struct field){integer, size};
    case 'f': return (struct field){FIELD_FLOAT, sizeof(float)};
    case 'd': return (struct field){FIELD_DOUBLE, sizeof(double)};
    case 'x': return (struct field){FIELD_PADDING, 1};
    case 'c': return (struct field){FIELD_CHARS, take_number(f, 1)};
    case 's': return (struct field){FIELD_STRING, 0};
    default:
        luaL_argerror(f->lua, 1, lua_pushfstring(f->lua, "invalid format option '%c'", option));
        return (struct field){FIELD_PADDING, 0};
    }
}

/* Applies the options up to the next field. Returns false at the end of the format. */
static bool next_field(struct format *f, struct field *field)
{
    while (*f->next) {
        char option = *f->next++;
        if (option == '<' || option == '>') {
            f->big_endian = option == '>';
        } else if (option == '!') {
            f->alignment = take_number(f, DEFAULT_ALIGNMENT);
            if (f->alignment == 0 || (f->alignment & (f->alignment - 1)))
                luaL_error(f->lua, "alignment %d is not a power of 2", (int)f->alignment);
        } else if (option != ' ') {
            *field = parse_field(f, option);
            return true;
        }
    }
    return false;
}

/* The number of bytes that align a field at this offset. */
static size_t padding(const struct format *f, struct field field, size_t offset)
{
    if (field.size == 0 || field.type == FIELD_CHARS)
        return 0;
    size_t unit = field.size < f->alignment ? field.size : f->alignment;
    return (unit - (offset & (unit - 1))) & (unit - 1);
}

union number_bits {
    float f;
    uint32_t f_bits;
    double d;
    uint64_t d_bits;
};

static uint64_t bits_of(struct field field, lua_Number number)
{
    if (field.type == FIELD_FLOAT)
        return (union number_bits){.f = (float)number}.f_bits;
    if (field.type == FIELD_DOUBLE)
        return (union number_bits){.d = number}.d_bits;
    if (number >= 0)
        return number < 0x1p64 ? (uint64_t)number : 0;
    return (uint64_t)(number >= -0x1p63 ? (int64_t)number : INT64_MIN);
}

static lua_Number number_of(struct field field, uint64_t bits)
{
    if (field.type == FIELD_FLOAT)
        return (union number_bits){.f_bits = (uint32_t)bits}.f;
    if (field.type == FIELD_DOUBLE)
        return (union number_bits){.d_bits = bits}.d;
    if (field.type == FIELD_UNSIGNED)
        return (lua_Number)bits;
    if (field.size > 0 && field.size < 8 && bits >> (8 * field.size - 1))
        bits |= UINT64_MAX << (8 * field.size);
    return (lua_Number)(int64_t)bits;
}

static void add_bits(const struct format *f, luaL_Buffer *out, uint64_t bits, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        size_t byte = f->big_endian ? size - 1 - i : i;
        luaL_addchar(out, byte < 8 ? bits >> (8 * byte) : 0);
    }
}

static uint64_t read_bits(const struct format *f, const char *data, size_t size)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < size; i++)
        bits = bits << 8 | (uint8_t)data[f->big_endian ? i : size - 1 - i];
    return bits;
}

/* Adds the string at stack index `argument`, and returns the number of bytes added. */
static size_t add_string(lua_State *lua, luaL_Buffer *out, struct field field, int argument)
{
    size_t len;
    const char *text = luaL_checklstring(lua, argument, &len);
    luaL_argcheck(lua, len >= field.size, argument, "string too short");
    size_t size =
        field.size ? field.size : len + (field.type == FIELD_STRING); /* Lua terminates its strings. */
    luaL_addlstring(out, text, size);
    return size;
}

static int struct_pack(lua_State *lua)
{
    struct format f = format_argument(lua);
    struct field field;
    luaL_Buffer out;
    size_t offset = 0;
    int argument = 2;
    lua_pushnil(lua); /* A missing argument must not find the buffer's pieces on the stack. */
    luaL_buffinit(lua, &out);
    while (next_field(&f, &field)) {
        size_t gap = padding(&f, field, offset);
        add_bits(&f, &out, 0, gap);
        if (field.type == FIELD_CHARS || field.type == FIELD_STRING)
            field.size = add_string(lua, &out, field, argument++);
        else if (field.type == FIELD_PADDING)
            add_bits(&f, &out, 0, field.size);
        else
            add_bits(&f, &out, bits_of(field, luaL_checknumber(lua, argument++)), field.size);
        offset += gap + field.size;
    }
    luaL_pushresult(&out);
    return 1;
}

/* Pops the number that was unpacked before a c0 field. */
static size_t pop_length(lua_State *lua, int results, size_t available)
{
    if (results == 0 || !lua_isnumber(lua, -1))
        luaL_error(lua, "format 'c0' needs a previous size");
    lua_Number len = lua_tonumber(lua, -1);
    luaL_argcheck(lua, len >= 0 && len <= (lua_Number)available, 2, "data string too short");
    lua_pop(lua, 1);
    return (size_t)len;
}

/* Returns the values, and then the position of the first unread byte. */
static int struct_unpack(lua_State *lua)
{
    struct format f = format_argument(lua);
    struct field field;
    size_t len;
    const char *data = luaL_checklstring(lua, 2, &len);
    lua_Integer position = luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, position > 0, 3, "offset must be 1 or greater");
    size_t offset = (size_t)position - 1;
    int arguments = lua_gettop(lua);
    while (next_field(&f, &field)) {
        offset += padding(&f, field, offset);
        luaL_argcheck(lua, offset <= len && field.size <= len - offset, 2, "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        if (field.type == FIELD_STRING) {
            field.size = strlen(data + offset) + 1;
            if (field.size > len - offset)
                return luaL_error(lua, "unfinished string in data");
            lua_pushstring(lua, data + offset);
        } else if (field.type == FIELD_CHARS) {
            if (field.size == 0)
                field.size = pop_length(lua, lua_gettop(lua) - arguments, len - offset);
            lua_pushlstring(lua, data + offset, field.size);
        } else if (field.type != FIELD_PADDING) {
            lua_pushnumber(lua, number_of(field, read_bits(&f, data + offset, field.size)));
        }
        offset += field.size;
    }
    lua_pushnumber(lua, (lua_Number)offset + 1);
    return lua_gettop(lua) - arguments;
}

static int struct_size(lua_State *lua)
{
    struct format f = format_argument(lua);
    struct field field;
    size_t offset = 0;
    while (next_field(&f, &field)) {
        luaL_argcheck(lua, field.type != FIELD_STRING, 1, "option 's' has no fixed size");
        luaL_argcheck(lua, field.type != FIELD_CHARS || field.size, 1, "option 'c0' has no fixed size");
        offset += padding(&f, field, offset) + field.size;
    }
    lua_pushnumber(lua, (lua_Number)offset);
    return 1;
}

void lib_struct_open(lua_State *lua)
{
    static const luaL_Reg FUNCTIONS[] = {
        {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL}};
    luaL_register(lua, "struct", FUNCTIONS);
    lua_pop(lua, 1);
}
