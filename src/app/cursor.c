#include "app/cursor.h"

#include <inttypes.h>
#include <stdlib.h>

#include "app/lines.h"
#include "kv_error.h"
#include "model/key.h"

#define TOKEN_DIGITS 16u

int cursor_write(const struct kv_cursor *c, struct buf *out)
{
    int rc = buf_printf(out, "%016" PRIx64 ":", c->token);
    return rc ? rc : lines_escape(bytes_of(c->key, c->key_len), out);
}

int cursor_read(struct bytes text, struct buf *key, struct kv_cursor *out)
{
    char token[TOKEN_DIGITS + 1] = "", *end;
    if (text.len <= TOKEN_DIGITS || text.data[TOKEN_DIGITS] != ':')
        return KV_E_INVALID;
    memcpy(token, text.data, TOKEN_DIGITS);
    out->token = strtoull(token, &end, 16);
    if (end != token + TOKEN_DIGITS)
        return KV_E_INVALID;
    buf_clear(key);
    int rc = lines_unescape(bytes_of(text.data + TOKEN_DIGITS + 1, text.len - TOKEN_DIGITS - 1), key);
    out->key = key->data;
    out->key_len = key->len;
    return rc;
}

struct kv_cursor cursor_after(struct bytes key)
{
    return (struct kv_cursor){key_token(key), key.data, key.len};
}
