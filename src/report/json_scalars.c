/* See json_scalars.h. The scalars are put in quotes before jansson parses the text. */
#include "report/json_scalars.h"

#include <string.h>

#include "base/buf.h"
#include "kv_error.h"

static bool is_one_of(uint8_t c, const char *set)
{
    return c && strchr(set, c);
}

/* Moves past at most `most` bytes of `set`, and returns how many there were. */
static size_t skip(struct bytes *rest, const char *set, size_t most)
{
    size_t count = 0;
    while (count < most && count < rest->len && is_one_of(rest->data[count], set))
        count++;
    *rest = bytes_of(rest->data + count, rest->len - count);
    return count;
}

static bool is_scalar(struct bytes token)
{
    static const char DIGITS[] = "0123456789";
    if (bytes_eq(token, bytes_str("true")) || bytes_eq(token, bytes_str("false")))
        return true;
    (void)skip(&token, "-", 1);
    if (!skip(&token, "0", 1) && !skip(&token, DIGITS, SIZE_MAX))
        return false;
    if (skip(&token, ".", 1) && !skip(&token, DIGITS, SIZE_MAX))
        return false;
    if (!skip(&token, "eE", 1))
        return token.len == 0;
    (void)skip(&token, "+-", 1);
    return skip(&token, DIGITS, SIZE_MAX) && token.len == 0;
}

#define SPACES      " \t\r\n"
#define PUNCTUATION "{}[],:"

/* Returns the string, word, space or punctuation mark that begins at `at`. */
static struct bytes token_at(struct bytes text, size_t at)
{
    size_t end = at + 1;
    if (text.data[at] == '"') {
        while (end < text.len && text.data[end] != '"')
            end += text.data[end] == '\\' ? 2 : 1;
        end = end < text.len ? end + 1 : text.len;
    } else if (!is_one_of(text.data[at], SPACES PUNCTUATION)) {
        while (end < text.len && !is_one_of(text.data[end], SPACES PUNCTUATION "\""))
            end++;
    }
    return bytes_of(text.data + at, end - at);
}

static bool is_listed(struct bytes quoted, const char *const *names)
{
    for (; quoted.len >= 2 && *names; names++)
        if (bytes_eq(bytes_of(quoted.data + 1, quoted.len - 2), bytes_str(*names)))
            return true;
    return false;
}

/* A scalar in the place of a member's name stays an error. */
static bool precedes_colon(struct bytes text, size_t at)
{
    struct bytes rest = bytes_of(text.data + at, text.len - at);
    (void)skip(&rest, SPACES, SIZE_MAX);
    return skip(&rest, ":", 1) > 0;
}

/* Leaves `out` empty if no scalar needs quotes. */
static int quote_scalars(struct bytes text, const char *const *names, struct buf *out)
{
    struct bytes previous = {0};
    bool wanted = !names;
    size_t copied = 0;
    for (size_t at = 0; at < text.len;) {
        struct bytes token = token_at(text, at);
        at += token.len;
        if (is_one_of(token.data[0], SPACES))
            continue;
        if (wanted && is_scalar(token) && !precedes_colon(text, at)) {
            if (buf_append(out, bytes_of(text.data + copied, at - token.len - copied)) != KV_OK ||
                buf_append_byte(out, '"') != KV_OK || buf_append(out, token) != KV_OK ||
                buf_append_byte(out, '"') != KV_OK)
                return KV_E_NO_MEMORY;
            copied = at;
        }
        wanted = !names || (token.data[0] == ':' && is_listed(previous, names));
        previous = token;
    }
    return copied ? buf_append(out, bytes_of(text.data + copied, text.len - copied)) : KV_OK;
}

json_t *json_load_scalars_as_text(struct bytes text, const char *const *names, size_t flags,
                                  json_error_t *error)
{
    struct buf quoted = {0};
    /* Without memory for the copy, the scalars keep their types, and the caller refuses them. */
    if (quote_scalars(text, names, &quoted) == KV_OK && quoted.len > 0)
        text = buf_bytes(&quoted);
    json_t *parsed = json_loadb(text.len ? (const char *)text.data : "", text.len, flags, error);
    buf_deinit(&quoted);
    return parsed;
}
