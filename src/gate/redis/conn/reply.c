#include "gate/redis/conn/reply.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "app/resp_write.h"
#include "base/assert.h"
#include "kv_error.h"

#define ERROR_MAX_BYTES 512u

static bool has_room(struct reply *r, size_t bytes)
{
    r->failed = r->failed || (r->limit && r->to->len + bytes > r->limit);
    return !r->failed;
}

static void put(struct reply *r, struct bytes bytes)
{
    if (has_room(r, bytes.len))
        r->failed = buf_append(r->to, bytes) != KV_OK;
}

/* The length of a frame is known only once it has been written, so a frame that exceeds the limit is taken back. */
static void end_frame(struct reply *r, size_t start, int status)
{
    r->failed = status != KV_OK;
    if (!has_room(r, 0))
        r->to->len = start;
}

/* "$5\r\n" */
static void put_number(struct reply *r, char kind, int64_t number)
{
    size_t start = r->to->len;
    if (!r->failed)
        end_frame(r, start, resp_write_head(r->to, kind, number));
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

void reply_double(struct reply *r, double number)
{
    char text[RESP_DOUBLE_BYTES];
    if (r->resp3)
        put_line(r, ',', resp_print_double(number, text));
    else
        reply_score(r, number);
}

void reply_score(struct reply *r, double number)
{
    char text[RESP_DOUBLE_BYTES];
    reply_text(r, resp_print_double(number, text));
}

void reply_bytes(struct reply *r, struct bytes bytes)
{
    size_t start = r->to->len;
    if (has_room(r, bytes.len))
        end_frame(r, start, resp_write_string(r->to, bytes));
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
