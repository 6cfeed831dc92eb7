/* .env files: NAME=VALUE lines with comments, an optional `export`, and values in single or double quotes, which may span
 * lines. Programs disagree about variables and backslashes in such files. This reader expands no variable, and reads
 * escapes only in double quotes. */
#include <ctype.h>

#include "cmd/kvcli/data/records.h"
#include "kv_error.h"

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static size_t skip_spaces(struct bytes line, size_t at)
{
    while (at < line.len && is_space(line.data[at]))
        at++;
    return at;
}

static bool only_comment_follows(struct bytes line, size_t at)
{
    at = skip_spaces(line, at);
    return at == line.len || line.data[at] == '#';
}

bool env_is_comment(struct bytes line)
{
    return only_comment_follows(line, 0);
}

/* Reads "NAME =" at `at`. Returns the offset after the equals sign, or 0. */
static size_t name_at(struct bytes line, size_t at, struct bytes *name)
{
    size_t end = at;
    while (end < line.len && line.data[end] > ' ' && !strchr("=\"'#,;", line.data[end]))
        end++;
    *name = bytes_of(line.data + at, end - at);
    end = skip_spaces(line, end);
    return name->len > 0 && end < line.len && line.data[end] == '=' ? end + 1 : 0;
}

static size_t find_name(struct bytes line, struct bytes *name)
{
    size_t at = name_at(line, skip_spaces(line, 0), name);
    if (at || !bytes_eq(*name, bytes_str("export")))
        return at;
    return name_at(line, skip_spaces(line, (size_t)(name->data - line.data) + name->len), name);
}

bool env_is_assignment(struct bytes line)
{
    struct bytes name;
    return find_name(line, &name) > 0;
}

/* A # begins a comment only after a space, so that colours and URLs keep theirs. */
static int bare_value(struct records *r, size_t after_equals)
{
    size_t begin = skip_spaces(buf_bytes(&r->raw), after_equals);
    size_t end = begin;
    for (size_t at = begin; at < r->raw.len; at++) {
        if (r->raw.data[at] == '#' && is_space(r->raw.data[at - 1]))
            break;
        end = is_space(r->raw.data[at]) ? end : at + 1;
    }
    return buf_set(&r->lines.value, bytes_of(r->raw.data + begin, end - begin));
}

/* Returns the byte at *at of a value in double quotes, and moves *at to the last byte of an escape. */
static uint8_t unescape(struct records *r, size_t *at)
{
    static const char LETTERS[] = "nrt\\\"$`";
    static const char MEANINGS[] = "\n\r\t\\\"$`";
    uint8_t next = *at + 1 < r->raw.len ? r->raw.data[*at + 1] : 0;
    const char *letter = r->raw.data[*at] == '\\' && next ? strchr(LETTERS, next) : NULL;
    if (!letter)
        return r->raw.data[*at];
    ++*at;
    return (uint8_t)MEANINGS[letter - LETTERS];
}

/* Such a path has C:, ., .., ~, %NAME% or \\server before a single backslash. */
static bool begins_windows_path(struct bytes text)
{
    size_t len = bytes_starts_with(text, bytes_str("\\\\")) ? 2 : 0;
    while (len < text.len && text.data[len] != '\\' && text.data[len] != ' ')
        len++;
    if (len == 0 || len + 1 >= text.len || text.data[len] != '\\' || !isalpha(text.data[len + 1]))
        return false;
    const uint8_t *root = text.data;
    return (len == 2 && isalpha(root[0]) && root[1] == ':') || (len <= 2 && memcmp(root, "..", len) == 0) ||
           (len == 1 && root[0] == '~') || (len > 2 && root[0] == '%' && root[len - 1] == '%') ||
           (len > 2 && root[0] == '\\' && isalnum(root[2]));
}

static int quoted_value(struct records *r, size_t at)
{
    uint8_t quote = r->raw.data[at];
    size_t from = at + 1;
    bool has_lone_backslash = false; /* A writer of escapes would have doubled it. */
    buf_clear(&r->lines.value);
    for (at++;; at++) {
        int rc = at < r->raw.len ? KV_OK : records_continue_quoted(r);
        if (rc != KV_OK)
            return rc;
        if (r->raw.data[at] == quote)
            break;
        size_t before = at;
        rc = buf_append_byte(&r->lines.value, quote == '"' ? unescape(r, &at) : r->raw.data[at]);
        has_lone_backslash |= at == before && r->raw.data[at] == '\\';
        if (rc != KV_OK)
            return rc;
    }
    struct bytes text = bytes_of(r->raw.data + from, at - from);
    if (r->lines.value.len < text.len && (has_lone_backslash || begins_windows_path(text)))
        return records_refuse(r,
                              "a backslash in these double quotes may be data, as in a Windows path, or an "
                              "escape; use single quotes, or double each backslash that is data");
    return only_comment_follows(buf_bytes(&r->raw), at + 1)
               ? KV_OK
               : records_refuse(r, "unexpected text after a closing quote; put the whole value in double "
                                   "quotes, and write a double quote inside them as \\\"");
}

int env_record(struct records *r)
{
    struct bytes line = buf_bytes(&r->raw);
    struct bytes name;
    if (env_is_comment(line))
        return 0;
    size_t after_equals = find_name(line, &name);
    if (!after_equals)
        return records_refuse(r, "expected NAME=VALUE, or a comment that begins with #");
    size_t at = skip_spaces(line, after_equals);
    if (at < line.len && line.data[at] == '`')
        return records_refuse(r, "programs disagree about backticks; put the value in single quotes");
    bool quoted = at < line.len && (line.data[at] == '"' || line.data[at] == '\'');
    int rc = buf_set(&r->lines.key, name);
    if (rc == KV_OK)
        rc = quoted ? quoted_value(r, at) : bare_value(r, after_equals);
    return rc ? rc : 1;
}
