#include "app/resp_reply.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/buf.h"
#include "kv_error.h"

static const enum resp_type TYPES[UINT8_MAX + 1] = {
    ['+'] = RESP_STATUS, ['-'] = RESP_ERROR,   [':'] = RESP_INTEGER, ['$'] = RESP_STRING, ['*'] = RESP_ARRAY,
    ['_'] = RESP3_NULL,  [','] = RESP3_DOUBLE, ['%'] = RESP3_MAP,    ['~'] = RESP3_SET};

/* The end of the line stops strtoll, unless it counts as leading space. */
static bool parse_number(struct bytes text, int64_t *out)
{
    char *end = NULL;
    if (!isspace(text.data[0]))
        *out = strtoll((const char *)text.data, &end, 10);
    return end == (const char *)text.data + text.len;
}

int resp_reply_take_head(struct bytes *in, struct resp_reply *out)
{
    if (in->len && TYPES[in->data[0]] == RESP_NONE)
        return KV_E_INVALID;
    const uint8_t *end = in->len ? memchr(in->data, '\n', in->len) : NULL;
    if (!end)
        return KV_E_AGAIN;
    size_t len = (size_t)(end - in->data);
    enum resp_type type = TYPES[in->data[0]];
    bool sized = type == RESP_STRING || type == RESP_ARRAY || type == RESP3_MAP || type == RESP3_SET;
    *out = (struct resp_reply){type, 0, bytes_of(in->data + 1, len - 1 - (end[-1] == '\r'))};
    if ((sized || type == RESP_INTEGER) && !parse_number(out->text, &out->number))
        return KV_E_INVALID;
    if (sized && out->number > UINT32_MAX)
        return KV_E_INVALID;
    if (sized && out->number < 0)
        *out = (struct resp_reply){RESP_NULL, 0, bytes_str("")};
    *in = bytes_of(end + 1, in->len - len - 1);
    return KV_OK;
}

int resp_reply_take(struct bytes *in, struct resp_reply *out)
{
    struct bytes rest = *in, crlf;
    int rc = resp_reply_take_head(&rest, out);
    if (rc != KV_OK)
        return rc;
    if (out->type == RESP_STRING &&
        (bytes_take(&rest, (size_t)out->number, &out->text) != KV_OK || bytes_take(&rest, 2, &crlf) != KV_OK))
        return KV_E_AGAIN;
    *in = rest;
    return KV_OK;
}
