/* Converts between C values and the lines of the protocol. A simulation makes up to a million calls, so the conversion
 * builds no tree and avoids printf(). */
#include "course/bridge/bridge.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <string.h>

#include "base/assert.h"
#include "course/bridge/cache.h"
#include "course/harness/student.h"
#include "kv_error.h"

enum reply_status { REPLY_RETURNED, REPLY_REUSABLE, REPLY_CRASHED, REPLY_ENDLESS };

static thread_local struct {
    const char *function;
    struct buf request, reply;
    char *next; /* the unread part of `reply` */
    struct reply_cache cache;
} call;

static uint64_t load(const void *place, size_t size)
{
    switch (size) {
    case sizeof(bool): return *(const bool *)place;
    case sizeof(uint16_t): return *(const uint16_t *)place;
    case sizeof(uint32_t): return *(const uint32_t *)place;
    default: return *(const uint64_t *)place;
    }
}

static void store(void *place, size_t size, uint64_t number)
{
    switch (size) {
    case sizeof(bool): *(bool *)place = number; break;
    case sizeof(uint16_t): *(uint16_t *)place = (uint16_t)number; break;
    case sizeof(uint32_t): *(uint32_t *)place = (uint32_t)number; break;
    default: *(uint64_t *)place = number;
    }
}

/* ---- The request. Every value is followed by a comma, which the end of a list takes back. */

static void put_char(char c)
{
    if (call.request.len == call.request.cap)
        KV_ASSERT(buf_reserve(&call.request, 1) == KV_OK);
    call.request.data[call.request.len++] = (uint8_t)c;
}

static void put_text(const char *text)
{
    while (*text)
        put_char(*text++);
}

static void put_end(const char *text)
{
    call.request.len -= call.request.data[call.request.len - 1] == ',';
    put_text(text);
}

static void put_number(uint64_t number)
{
    char digits[sizeof "18446744073709551615"];
    size_t count = 0;
    do
        digits[count++] = (char)('0' + number % 10);
    while (number /= 10);
    while (count)
        put_char(digits[--count]);
    put_char(',');
}

static void put_bytes(const uint8_t *data, size_t size)
{
    static const char digits[] = "0123456789abcdef";
    put_char('"');
    for (size_t i = 0; i < size; i++) {
        put_char(digits[data[i] >> 4]);
        put_char(digits[data[i] & 15]);
    }
    put_text("\",");
}

static void put_field(const struct bridge_field *field, const uint8_t *base);

static void put_element(const struct bridge_field *field, const uint8_t *element)
{
    if (field->members == NUMBER) {
        put_number(load(element, field->element_size));
        return;
    }
    put_char('[');
    for (const struct bridge_field *member = field->members; member->name; member++)
        put_field(member, element);
    put_end("],");
}

static void put_list(const struct bridge_field *field, const uint8_t *base)
{
    uint64_t count =
        field->count_size ? load(base + field->count_offset, field->count_size) : field->capacity;
    put_char('[');
    for (size_t i = 0; i < count && i < field->capacity; i++)
        put_element(field, base + field->offset + i * field->element_size);
    put_end("],");
}

static void put_set(const uint8_t *flags, size_t count)
{
    put_char('[');
    for (const uint8_t *at = flags; (at = memchr(at, true, count - (size_t)(at - flags))); at++)
        put_number((uint64_t)(at - flags));
    put_end("],");
}

static void put_field(const struct bridge_field *field, const uint8_t *base)
{
    switch (field->shape) {
    case BRIDGE_ONE: put_element(field, base + field->offset); break;
    case BRIDGE_LIST: put_list(field, base); break;
    case BRIDGE_SET: put_set(base + field->offset, field->capacity); break;
    case BRIDGE_BYTES: put_bytes(base, field->capacity); break;
    }
}

/* ---- The reply */

static void require(bool is_well_formed)
{
    if (!is_well_formed)
        student_crash("crash", "The solution's reply does not follow the protocol of the bridge.");
}

static char peek(void)
{
    while (*call.next == ',' || *call.next == ' ')
        call.next++;
    return *call.next;
}

static void take_char(char c)
{
    require(peek() == c);
    call.next++;
}

bool bridge_has_more(void)
{
    return peek() != ']';
}

uint64_t bridge_take_number(const char *name, uint64_t max)
{
    bool fits = peek() != '-';
    const char *text = call.next;
    uint64_t number = 0;
    for (call.next += !fits; *call.next >= '0' && *call.next <= '9'; call.next++)
        fits = fits && !ckd_mul(&number, number, 10u) && !ckd_add(&number, number, *call.next - '0');
    require(call.next > text);
    if (!fits || number > max)
        student_error("Every number must stay within the range that the interface gives it.",
                      "%s() produced %.*s for `%s`, which must be from 0 to %" PRIu64, call.function,
                      (int)(call.next - text), text, name, max);
    return number;
}

static int take_hex_digit(void)
{
    unsigned char digit = (unsigned char)*call.next++;
    require(isxdigit(digit));
    return digit <= '9' ? digit - '0' : tolower(digit) - 'a' + 10;
}

struct bytes bridge_take_bytes(void)
{
    take_char('"');
    char *data = call.next; /* The bytes overwrite their own digits. */
    size_t size = 0;
    while (*call.next != '"') {
        int high = take_hex_digit();
        data[size++] = (char)(high << 4 | take_hex_digit());
    }
    call.next++;
    data[size] = '\0';
    return bytes_of(data, size);
}

static size_t take_field(const struct bridge_field *field, uint8_t *base);

static void take_element(const struct bridge_field *field, uint8_t *element)
{
    size_t size = field->element_size;
    if (field->members == NUMBER) {
        store(element, size,
              bridge_take_number(field->name, size == sizeof(bool) ? 1 : UINT64_MAX >> (64 - 8 * size)));
        return;
    }
    take_char('[');
    for (const struct bridge_field *member = field->members; member->name; member++)
        take_field(member, element);
    take_char(']');
}

static size_t take_field(const struct bridge_field *field, uint8_t *base)
{
    uint8_t *place = base + field->offset;
    size_t count = 0;
    if (field->shape == BRIDGE_ONE) {
        take_element(field, place);
        return 1;
    }
    if (field->shape == BRIDGE_SET)
        memset(place, false, field->capacity);
    for (take_char('['); bridge_has_more(); count++) {
        if (count == field->capacity)
            student_error("The interface limits the length of this list. Look for an item that you add "
                          "twice, or that does not belong there.",
                          "%s() produced more than %zu items for `%s`", call.function, count, field->name);
        if (field->shape == BRIDGE_SET)
            place[bridge_take_number(field->name, field->capacity - 1)] = true;
        else
            take_element(field, place + count * field->element_size);
    }
    take_char(']');
    if (field->count_size)
        store(base + field->count_offset, field->count_size, count);
    return count;
}

/* ---- Calls */

size_t bridge_call(const char *function, const struct bridge_argument *arguments)
{
    call.function = function;
    buf_clear(&call.request);
    put_text("[\"");
    put_text(function);
    put_text("\",");
    for (const struct bridge_argument *a = arguments; a->field.name; a++)
        if (a->is_sent)
            put_field(&a->field, a->in);
    put_end("]\n");

    buf_clear(&call.reply);
    bool is_cached = reply_cache_find(&call.cache, buf_bytes(&call.request), &call.reply);
    if (!is_cached)
        bridge_exchange(buf_bytes(&call.request), &call.reply);
    KV_ASSERT(buf_append_byte(&call.reply, '\0') == KV_OK);
    call.next = (char *)call.reply.data;

    take_char('[');
    uint64_t status = bridge_take_number("status", REPLY_ENDLESS);
    if (status == REPLY_REUSABLE && !is_cached)
        reply_cache_add(&call.cache, buf_bytes(&call.request), buf_bytes(&call.reply));
    if (status >= REPLY_CRASHED)
        student_crash(status == REPLY_CRASHED ? "crash" : "cpu_limit",
                      (const char *)bridge_take_bytes().data);
    size_t count = 0;
    for (const struct bridge_argument *a = arguments; a->field.name; a++)
        if (a->out)
            count = take_field(&a->field, a->out);
    return count;
}

int bridge_compare(const char *function, const struct bridge_field *type, const void *a, const void *b)
{
    struct bridge_field field = {.name = "operand", .members = type};
    BRIDGE_CALL_AS(function, {a, NULL, true, field}, {b, NULL, true, field});
    char first = peek();
    require(first == '-' || isdigit((unsigned char)first));
    return first == '-' ? -1 : first != '0';
}
