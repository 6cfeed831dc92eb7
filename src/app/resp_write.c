#include "app/resp_write.h"

#include <stdio.h>

#include "kv_error.h"

int resp_write_head(struct buf *to, char kind, int64_t number)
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
    return buf_append(to, bytes_of(p, (size_t)(line + sizeof line - p)));
}

/* A range has thousands of short strings, so their frames are written in place. Returns false if the string is not short, or if the
 * buffer lacks room. */
static bool put_short_string(struct buf *to, struct bytes string)
{
    if (string.len > 99 || to->len + string.len + sizeof "$99\r\n\r\n" > to->cap)
        return false;
    uint8_t *at = to->data + to->len;
    *at++ = '$';
    if (string.len > 9)
        *at++ = (uint8_t)('0' + string.len / 10);
    *at++ = (uint8_t)('0' + string.len % 10);
    at = bytes_put(bytes_put(bytes_put(at, bytes_of("\r\n", 2)), string), bytes_of("\r\n", 2));
    to->len = (size_t)(at - to->data);
    return true;
}

int resp_write_string(struct buf *to, struct bytes string)
{
    if (put_short_string(to, string))
        return KV_OK;
    int rc = resp_write_head(to, '$', (int64_t)string.len);
    rc = rc ? rc : buf_append(to, string);
    return rc ? rc : buf_append(to, bytes_of("\r\n", 2));
}

const char *resp_print_double(double number, char text[RESP_DOUBLE_BYTES])
{
    (void)snprintf(text, RESP_DOUBLE_BYTES, "%.17g", number);
    return text;
}
