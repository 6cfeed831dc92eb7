#include "cmd/kvcli/key.h"

#include "app/utf8.h"
#include "base/number.h"
#include "kv_error.h"

static const char NAMED[] = "a\ab\be\033E\033f\fn\nr\rt\tv\v\\\\''\"\"??"; /* letter, byte */

static int digit(char c, int base)
{
    int v = hex_digit((uint8_t)c);
    return v < base ? v : -1;
}

const char *key_quoted_end(const char *text)
{
    if (text[0] != '$' || text[1] != '\'')
        return NULL;
    for (const char *p = text + 2; *p; p++) {
        if (*p == '\'')
            return p + 1;
        if (*p == '\\' && p[1])
            p++;
    }
    return NULL;
}

/* Up to `most` digits from *p on. */
static uint8_t number(const char **p, int base, int most)
{
    int v = 0;
    for (; most > 0 && digit(**p, base) >= 0; most--, (*p)++)
        v = v * base + digit(**p, base);
    return (uint8_t)v;
}

/* The byte that stands behind a backslash; what is no escape stays as it is, as in a shell. */
static int escape(const char **p, struct buf *out)
{
    char c = *(*p)++;
    for (const char *n = NAMED; *n; n += 2)
        if (*n == c)
            return buf_append_byte(out, (uint8_t)n[1]);
    if (c == 'x' && digit(**p, 16) >= 0)
        return buf_append_byte(out, number(p, 16, 2));
    if (digit(c, 8) >= 0) {
        (*p)--;
        return buf_append_byte(out, number(p, 8, 3));
    }
    int rc = buf_append_byte(out, '\\');
    return rc ? rc : buf_append_byte(out, (uint8_t)c);
}

int key_parse(const char *word, struct buf *out)
{
    const char *end = key_quoted_end(word);
    if (!end || *end)
        return buf_append(out, bytes_str(word));
    int rc = KV_OK;
    for (const char *p = word + 2; p < end - 1 && rc == KV_OK;) {
        if (*p == '\\') {
            p++;
            rc = escape(&p, out);
        } else {
            rc = buf_append_byte(out, (uint8_t)*p++);
        }
    }
    return rc;
}

int key_parse_field(struct bytes field, struct buf *out)
{
    struct buf word = {0};
    if (!bytes_starts_with(field, bytes_str("$'")) || memchr(field.data, 0, field.len))
        return buf_append(out, field);
    int rc = buf_append(&word, field);
    rc = rc ? rc : buf_append_byte(&word, 0);
    rc = rc ? rc : key_parse((const char *)word.data, out);
    buf_deinit(&word);
    return rc;
}

/* Control characters: those of ASCII, and U+0080 to U+009F, which terminals obey too. */
static bool is_control(const uint8_t *c, size_t len)
{
    return *c < 0x20 || *c == 0x7f || (len == 2 && c[0] == 0xc2 && c[1] < 0xa0);
}

static bool is_word(struct bytes key, bool whole)
{
    if (key.len == 0 || key.data[0] == '-') /* would be read as an option */
        return false;
    if (key.len > 2 && key.data[0] == '$' && key.data[1] == '\'' && key.data[key.len - 1] == '\'')
        return false;
    if (whole)
        return memchr(key.data, 0, key.len) == NULL;
    while (key.len > 0) {
        size_t n = utf8_next(key);
        if (n == 0 || is_control(key.data, n))
            return false;
        key = bytes_of(key.data + n, key.len - n);
    }
    return true;
}

int key_print(struct bytes key, bool whole, struct buf *out)
{
    return is_word(key, whole) ? buf_append(out, key) : key_print_quoted(key, out);
}

/* -0 does not count, because it is an option. */
static bool is_negative_number(struct bytes text)
{
    bool nonzero = false;
    if (text.len < 2 || text.data[0] != '-')
        return false;
    for (size_t i = 1; i < text.len; i++) {
        int value = digit((char)text.data[i], 10);
        if (value < 0 && (i == 1 || text.data[i] != '.'))
            return false;
        nonzero |= value > 0;
    }
    return nonzero;
}

int key_print_value(struct bytes value, struct buf *out)
{
    return is_negative_number(value) ? buf_append(out, value) : key_print(value, false, out);
}

int key_print_quoted(struct bytes key, struct buf *out)
{
    int rc = buf_append(out, bytes_str("$'"));
    while (key.len > 0 && rc == KV_OK) {
        uint8_t c = key.data[0];
        size_t n = utf8_next(key);
        bool control = n == 0 || is_control(key.data, n);
        n = n ? n : 1;
        if (c == '\n' || c == '\t' || c == '\r')
            rc = buf_printf(out, "\\%c", c == '\n' ? 'n' : c == '\t' ? 't' : 'r');
        else if (c == '\\' || c == '\'')
            rc = buf_printf(out, "\\%c", c);
        else if (control)
            for (size_t i = 0; i < n && rc == KV_OK; i++)
                rc = buf_printf(out, "\\x%02x", key.data[i]);
        else
            rc = buf_append(out, bytes_of(key.data, n));
        key = bytes_of(key.data + n, key.len - n);
    }
    return rc ? rc : buf_append_byte(out, '\'');
}
