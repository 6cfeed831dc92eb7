#include "app/config_text.h"

#include <ctype.h>

#include "app/text.h"
#include "kv_error.h"

/* Spaces, and those of web pages and of Korean, Chinese and Japanese keyboards. Returns how long; 0: none. */
static size_t blank(struct bytes s)
{
    static const char *const WIDE[] = {"\xc2\xa0", "\xe3\x80\x80"};
    if (s.len > 0 && (s.data[0] == ' ' || s.data[0] == '\t'))
        return 1;
    for (size_t i = 0; i < 2; i++)
        if (bytes_starts_with(s, bytes_str(WIDE[i])))
            return strlen(WIDE[i]);
    return 0;
}

static struct bytes skip(struct bytes s, size_t n)
{
    return bytes_of(s.data + n, s.len - n);
}

static struct bytes trim(struct bytes s)
{
    size_t n, end = 0;
    while ((n = blank(s)) > 0)
        s = skip(s, n);
    for (size_t i = 0; i < s.len; i += n)
        if ((n = blank(skip(s, i))) == 0)
            end = i + (n = 1);
    return bytes_of(s.data, end);
}

/* The setting that a text begins with, and what follows its =. NULL: none. */
static const char *setting_of(struct bytes s, const char *const names[], struct bytes *value)
{
    for (; *names; names++) {
        size_t n = 0;
        for (const char *c = *names; *c && n < s.len; c++, n++)
            if (tolower(s.data[n]) != *c && !(*c == '_' && s.data[n] == '-'))
                break;
        *value = (*names)[n] ? s : trim(skip(s, n));
        if (!(*names)[n] && value->len > 0 && value->data[0] == '=') {
            *value = trim(skip(*value, 1));
            return *names;
        }
    }
    return NULL;
}

static bool is_comment(struct bytes s)
{
    return s.len > 0 && (s.data[0] == '#' || bytes_starts_with(s, bytes_str("//")));
}

/* Follows quotes and comments through a line that stays as it is: which one is open behind it, '*' for a
 * comment; 0: none. */
static char open_after(struct bytes s, char open)
{
    for (size_t i = 0; i < s.len; i++) {
        char c = (char)s.data[i];
        bool starred = bytes_starts_with(skip(s, i), bytes_str(open == '*' ? "*/" : "/*"));
        if (open == '*') {
            open = starred ? 0 : open;
            i += starred;
        } else if (open) {
            open = c == open ? 0 : open;
            i += c == '\\';
        } else if (starred) {
            open = '*';
            i++;
        } else if (is_comment(skip(s, i))) {
            break;
        } else if (c == '"' || c == '\'') {
            open = c;
        }
    }
    return open;
}

/* Typographic quotes, as word processors make them. */
static struct bytes unquoted(struct bytes s)
{
    static const char *const MARKS[] = {"\xe2\x80\x9c", "\xe2\x80\x9d", "\xe2\x80\x9e"};
    bool begins = false, ends = false;
    for (size_t i = 0; i < 3 && s.len >= 6; i++) {
        begins |= bytes_starts_with(s, bytes_str(MARKS[i]));
        ends |= memcmp(s.data + s.len - 3, MARKS[i], 3) == 0;
    }
    return begins && ends ? bytes_of(s.data + 3, s.len - 6) : s;
}

/* The value without the comment behind it. False: libconfuse reads it better, with its own quotes, brackets
 * and settings that share a line. */
static bool is_plain(struct bytes *value, const char *const names[])
{
    struct bytes other;
    for (size_t i = 0; i < value->len; i++) {
        struct bytes rest = skip(*value, i);
        if (is_comment(rest)) {
            *value = trim(bytes_of(value->data, i));
            break;
        }
        if (strchr("\"'", rest.data[0]) || bytes_starts_with(rest, bytes_str("/*")) ||
            (blank(rest) && setting_of(trim(rest), names, &other)))
            return false;
    }
    return true;
}

static int write_value(const char *name, struct bytes value, struct buf *out)
{
    int rc = buf_printf(out, "%s = \"", name);
    for (size_t i = 0; rc == KV_OK && i < value.len; i++) {
        if (value.data[i] == '\\')
            rc = buf_append_byte(out, '\\');
        rc = rc ? rc : buf_append_byte(out, value.data[i]);
    }
    return rc ? rc : buf_append_byte(out, '"');
}

/* What one line leaves to the next. */
struct place {
    char open;             /* as open_after */
    const char *waiting;   /* the setting whose value must be there */
    uint64_t line;         /* where that began */
    const char *truncated; /* A setting whose value runs into a comment without a space, as in a//b. */
};

static int config_line(struct place *p, uint64_t number, struct bytes line, const char *const names[],
                       struct buf *out)
{
    struct bytes text = trim(line), value;
    const char *name = p->open ? NULL : setting_of(text, names, &value);
    if (p->waiting && name)
        return KV_E_MALFORMED;
    if (text.len > 0 && !is_comment(text))
        p->waiting = NULL;
    if (name && is_plain(&value, names)) {
        if (value.len > 0 && is_comment(skip(text, (size_t)(value.data - text.data) + value.len)))
            p->truncated = name;
        if (value.len > 0)
            return write_value(name, unquoted(value), out);
        p->waiting = name;
        p->line = number;
        return buf_printf(out, "%s =", name);
    }
    char open = open_after(line, p->open);
    if (open && !p->open)
        p->line = number;
    p->open = open;
    int rc = name ? buf_printf(out, "%s = ", name) : KV_OK;
    return rc ? rc : buf_append(out, name ? value : line);
}

int config_text(FILE *file, const char *const names[], struct buf *out, char *why, size_t size)
{
    struct place p = {0};
    struct text text;
    struct bytes line;
    int rc = text_init(&text, file, NULL);
    while (rc == KV_OK && (rc = text_next(&text, &line)) == 1) {
        rc = memchr(line.data, 0, line.len) ? KV_E_INVALID : config_line(&p, text.number, line, names, out);
        rc = rc ? rc : buf_append_byte(out, '\n');
    }
    if (p.waiting && (rc == KV_OK || rc == KV_E_MALFORMED))
        snprintf(why, size, "%llu: '%s' has no value", (unsigned long long)p.line, p.waiting);
    else if (rc == KV_E_MALFORMED)
        snprintf(why, size, "%llu: the line is not valid %s", (unsigned long long)text.number + 1,
                 text.encoding);
    else if (rc == KV_E_INVALID)
        snprintf(why, size, "%llu: the file is not text; save it as UTF-8", (unsigned long long)text.number);
    else if (p.open && rc == KV_OK)
        snprintf(why, size, "%llu: a %s is never closed", (unsigned long long)p.line,
                 p.open == '*' ? "comment" : "quote");
    else if (p.truncated)
        snprintf(why, size,
                 "# or // starts a comment in the value of %s; put the value in quotes, or a space before "
                 "the comment",
                 p.truncated);
    text_deinit(&text);
    return rc == KV_OK && (p.waiting || p.open) ? KV_E_MALFORMED : rc;
}
