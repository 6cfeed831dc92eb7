#include "app/config_text.h"

#include <ctype.h>
#include <fnmatch.h>

#include "app/typed.h"
#include "kv_error.h"

#define BLANKS " \t"

static bool is_comment_or_end(const char *s)
{
    return !*s || *s == '#' || strncmp(s, "//", 2) == 0;
}

/* libconfuse would let an open quote swallow the rest of the file. Returns the problem, or NULL. */
static const char *check_quoted(const char *value)
{
    const char *end = value + 1;
    while (*end && *end != *value)
        end += *end == '\\' && end[1] ? 2 : 1;
    if (!*end)
        return "a quote is not closed in this line";
    end += 1 + strspn(end + 1, BLANKS);
    const char *problem = typed_lookalike(bytes_str(end));
    return is_comment_or_end(end) ? NULL : problem ? problem : "only a comment may follow the closing quote";
}

/* Cuts the comment off a value without quotes. Returns the problem, or NULL. */
static const char *check_bare(char *value, bool *touches_comment)
{
    char *end = value;
    while (!is_comment_or_end(end))
        end++;
    *touches_comment = *end && end > value && !strchr(BLANKS, end[-1]);
    while (end > value && strchr(BLANKS, end[-1]))
        end--;
    *end = '\0';
    const char *problem = typed_lookalike(bytes_str(value));
    if (!problem && (strpbrk(value, "\"'") || strstr(value, "/*") || strstr(value, " ;") ||
                     fnmatch("*[!, \t][ \t]*=*", value, 0) == 0))
        return "write one setting per line, start a comment with #, and put any other value in quotes";
    return *value ? problem : "the setting has no value";
}

static int write_value(const char *name, const char *value, struct buf *out)
{
    int rc = buf_printf(out, "%s = \"", name);
    for (; rc == KV_OK && *value; value++) {
        if (*value == '\\')
            rc = buf_append_byte(out, '\\');
        rc = rc ? rc : buf_append_byte(out, (uint8_t)*value);
    }
    return rc ? rc : buf_append_byte(out, '"');
}

/* Returns the problem, or NULL. */
static const char *write_setting(char *name, struct buf *out, char *warning, size_t size)
{
    char *end = name;
    for (; isalnum((uint8_t)*end) || *end == '_' || *end == '-'; end++)
        *end = (char)(*end == '-' ? '_' : tolower((uint8_t)*end));
    char *value = end + strspn(end, BLANKS);
    const char *problem = typed_lookalike(bytes_str(value));
    if (end == name || *value != '=')
        return problem ? problem : "expected NAME = VALUE, or a comment that starts with #";
    value += 1 + strspn(value + 1, BLANKS);
    *end = '\0';
    bool quoted = *value == '"' || *value == '\'', touches_comment = false;
    problem = quoted ? check_quoted(value) : check_bare(value, &touches_comment);
    if (touches_comment)
        snprintf(warning, size,
                 "# or // starts a comment in the value of %s; put the value in quotes, or a space before "
                 "the comment",
                 name);
    int rc = quoted ? buf_printf(out, "%s = %s", name, value) : write_value(name, value, out);
    return rc ? kv_error_text(rc) : problem;
}

int config_text(FILE *file, struct buf *out, char *why, size_t size)
{
    struct typed text;
    const char *problem = NULL;
    typed_init(&text, file);
    for (char *line; !problem && (line = typed_line(&text));) {
        problem = is_comment_or_end(line) ? NULL : write_setting(line, out, why, size);
        if (buf_append_byte(out, '\n') != KV_OK)
            problem = kv_error_text(KV_E_NO_MEMORY);
    }
    problem = problem ? problem : text.problem;
    if (problem)
        snprintf(why, size, "%llu: %s", (unsigned long long)text.number, problem);
    typed_deinit(&text);
    return ferror(file) ? KV_E_IO : problem ? KV_E_MALFORMED : KV_OK;
}
