#include "gate/redis/conn/reply.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "kv_error.h"

#define ERROR_MAX_BYTES 512u

static void put(struct reply *r, struct bytes bytes)
{
    r->failed =
        r->failed || (r->limit && r->to->len + bytes.len > r->limit) || buf_append(r->to, bytes) != KV_OK;
}

/* "$5\r\n" */
static void put_number(struct reply *r, char kind, int64_t number)
{
    char line[32], *p = line + sizeof line;
    uint64_t left = number < 0 ? -(uint64_t)number : (uint64_t)number;
    *--p = '\n';
    *--p = '\r';
    do
        *--p = (char)('0' + left % 10);
    while (left /= 10);
    if (number < 0)
        *--p = '-';
    *--p = kind;
    put(r, bytes_of(p, (size_t)(line + sizeof line - p)));
}

/* An end of line in what is said (a user's word, say) would end the answer. */
static void put_line(struct reply *r, char kind, const char *text)
{
    put(r, bytes_of(&kind, 1));
    size_t from = r->to->len;
    put(r, bytes_str(text));
    for (size_t i = from; i < r->to->len; i++)
        if (r->to->data[i] == '\r' || r->to->data[i] == '\n')
            r->to->data[i] = ' ';
    put(r, bytes_of("\r\n", 2));
}

void reply_simple(struct reply *r, const char *text)
{
    put_line(r, '+', text);
}

const char *refusal_prefix(enum refusal refusal)
{
    static const char *const PREFIXES[] = {"", "OVERLOADED ", "UNSUPPORTED ", "FAILED "};
    KV_ASSERT(refusal <= REFUSAL_MUST_WAIT);
    return PREFIXES[refusal];
}

void reply_refuse(struct reply *r, enum refusal refusal, const char *format, ...)
{
    char text[ERROR_MAX_BYTES];
    size_t len = (size_t)snprintf(text, sizeof text, "%s", refusal_prefix(refusal));
    r->refusal = refusal;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text + len, sizeof text - len, format, args);
    va_end(args);
    put_line(r, '-', text);
}

void reply_integer(struct reply *r, int64_t number)
{
    put_number(r, ':', number);
}

/* "inf" is how Redis says it. */
static const char *print_double(double number, char text[32])
{
    (void)snprintf(text, 32, "%.17g", number);
    return text;
}

void reply_double(struct reply *r, double number)
{
    char text[32];
    if (r->resp3)
        put_line(r, ',', print_double(number, text));
    else
        reply_score(r, number);
}

void reply_score(struct reply *r, double number)
{
    char text[32];
    reply_text(r, print_double(number, text));
}

/* A range has thousands of short strings, so their frames are written in place. Returns false if the string is not short, or if the
 * buffer lacks room. */
static bool put_short_string(struct reply *r, struct bytes bytes)
{
    size_t end = r->to->len + bytes.len + sizeof "$99\r\n\r\n";
    if (bytes.len > 99 || r->failed || end > r->to->cap || (r->limit && end > r->limit))
        return false;
    uint8_t *at = r->to->data + r->to->len;
    *at++ = '$';
    if (bytes.len > 9)
        *at++ = (uint8_t)('0' + bytes.len / 10);
    *at++ = (uint8_t)('0' + bytes.len % 10);
    at = bytes_put(bytes_put(bytes_put(at, bytes_of("\r\n", 2)), bytes), bytes_of("\r\n", 2));
    r->to->len = (size_t)(at - r->to->data);
    return true;
}

void reply_bytes(struct reply *r, struct bytes bytes)
{
    if (put_short_string(r, bytes))
        return;
    put_number(r, '$', (int64_t)bytes.len);
    put(r, bytes);
    put(r, bytes_of("\r\n", 2));
}

void reply_text(struct reply *r, const char *text)
{
    reply_bytes(r, bytes_str(text));
}

void reply_verbatim(struct reply *r, struct bytes text)
{
    if (!r->resp3) {
        reply_bytes(r, text);
        return;
    }
    put_number(r, '=', (int64_t)text.len + 4);
    put(r, bytes_of("txt:", 4));
    put(r, text);
    put(r, bytes_of("\r\n", 2));
}

void reply_null(struct reply *r)
{
    put(r, bytes_str(r->resp3 ? "_\r\n" : "$-1\r\n"));
}

void reply_null_array(struct reply *r)
{
    put(r, bytes_str(r->resp3 ? "_\r\n" : "*-1\r\n"));
}

void reply_array(struct reply *r, size_t count)
{
    put_number(r, '*', (int64_t)count);
}

void reply_map(struct reply *r, size_t pairs)
{
    put_number(r, r->resp3 ? '%' : '*', (int64_t)(r->resp3 ? pairs : 2 * pairs));
}

void reply_set(struct reply *r, size_t count)
{
    put_number(r, r->resp3 ? '~' : '*', (int64_t)count);
}

void reply_push(struct reply *r, size_t count)
{
    put_number(r, r->resp3 ? '>' : '*', (int64_t)count);
}
