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

static int quoted_value(struct records *r, size_t at)
{
    uint8_t quote = r->raw.data[at];
    const uint8_t *text = r->raw.data + at + 1;
    bool is_path = quote == '"' && at + 4 < r->raw.len && isalpha(text[0]) && text[1] == ':' &&
                   text[2] == '\\' && text[3] != '\\';
    size_t from = at + 1;
    buf_clear(&r->lines.value);
    for (at++;; at++) {
        int rc = at < r->raw.len ? KV_OK : records_continue_quoted(r);
        if (rc != KV_OK)
            return rc;
        if (r->raw.data[at] == quote)
            break;
        size_t before = at;
        rc = buf_append_byte(&r->lines.value, quote == '"' ? unescape(r, &at) : r->raw.data[at]);
        /* In \\host\share, a writer of escapes would also have doubled the last backslash. */
        is_path |= at == before && at > from && r->raw.data[at] == '\\' && r->raw.data[from] == '\\' &&
                   r->raw.data[from + 1] == '\\';
        if (rc != KV_OK)
            return rc;
    }
    if (is_path && r->lines.value.len < at - from)
        return records_refuse(
            r, "a backslash of this Windows path would be an escape in double quotes; use single quotes");
    return only_comment_follows(buf_bytes(&r->raw), at + 1)
               ? KV_OK
               : records_refuse(r, "unexpected text after a closing quote");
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
