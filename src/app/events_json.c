#include "app/events_json.h"

#include <string.h>

#include "app/json_escape.h"
#include "app/utf8.h"

/* The length of the field name at `text`, or 0 if no field begins there. */
static size_t name_length(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_");
    return text[len] == '=' ? len : 0;
}

/* Copies one character as JSON requires. A byte that is not UTF-8 becomes the replacement character. */
static const char *copy_character(const char *text, char **out)
{
    size_t len = utf8_next(bytes_of(text, strnlen(text, 4)));
    if (len == 0) {
        *out = stpcpy(*out, "\\ufffd");
        return text + 1;
    }
    *out += json_escape(JSON_ESCAPES_BASIC, bytes_of(text, len), *out);
    return text + len;
}

/* The closing quote is missing if the line was truncated. */
static const char *copy_quoted(const char *text, char **out)
{
    while (*text && *text != '"')
        text = copy_character(text + (text[0] == '\\' && text[1]), out);
    return text + (*text == '"');
}

/* An unquoted value may contain spaces, so it ends only where the next field begins. */
static const char *copy_unquoted(const char *text, char **out)
{
    while (*text && !(*text == ' ' && name_length(text + 1)))
        text = copy_character(text, out);
    return text;
}

void events_json(const char *line, char *out)
{
    const char *separator = "";
    *out++ = '{';
    while (*line) {
        size_t len = name_length(line);
        out = stpcpy(stpcpy(out, separator), "\"");
        out = len ? stpncpy(out, line, len) : stpcpy(out, "text");
        out = stpcpy(out, "\":\"");
        line += len ? len + 1 : 0;
        if (*line == '"')
            line = copy_quoted(line + 1, &out);
        line = copy_unquoted(line, &out);
        *out++ = '"';
        line += *line == ' ';
        separator = ",";
    }
    (void)stpcpy(out, "}");
}
