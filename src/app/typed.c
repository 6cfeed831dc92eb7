#include "app/typed.h"

#include "app/utf8.h"
#include "kv_error.h"

void typed_init(struct typed *t, FILE *file)
{
    *t = (struct typed){0};
    (void)text_init(&t->text, file, NULL); /* It fails only for a named encoding. */
}

void typed_deinit(struct typed *t)
{
    text_deinit(&t->text);
    buf_deinit(&t->lines);
}

static char *trim(char *line)
{
    line += strspn(line, " \t");
    char *end = line;
    for (char *at = line; *at;) {
        bool blank = *at == ' ' || *at == '\t';
        at += *at == '\\' && at[1] ? 2 : 1;
        end = blank ? end : at;
    }
    *end = '\0';
    return line;
}

static void refill(struct typed *t)
{
    struct bytes line;
    int rc = text_next_utf8(&t->text, &line, &t->problem);
    if (rc == 1 && (buf_set(&t->lines, line) != KV_OK || buf_append_byte(&t->lines, 0) != KV_OK))
        t->problem = kv_error_text(KV_E_NO_MEMORY);
    else if (rc == 1)
        t->rest = (char *)t->lines.data;
    t->number += t->problem != NULL;
}

const char *typed_lookalike(struct bytes text)
{
    static const char *const LOOKALIKES[] = {"\u00a0", "\u3000", "\u200b", "\ufeff", "‘", "’", "“", "”", "„"};
    for (size_t i = 0; i < sizeof LOOKALIKES / sizeof *LOOKALIKES; i++)
        if (memmem(text.data, text.len, LOOKALIKES[i], strlen(LOOKALIKES[i])))
            return i < 4 ? "it has a no-break space or another invisible character; retype the line"
                         : "it has a typographic quote; use straight quotes";
    return NULL;
}

char *typed_line(struct typed *t)
{
    if (!t->rest && !t->problem)
        refill(t);
    if (!t->rest || t->problem)
        return NULL;
    t->number++;
    return trim(strsep(&t->rest, "\r"));
}

char *typed_entry(struct typed *t)
{
    char *line;
    do
        line = typed_line(t);
    while (line && (!*line || *line == '#'));
    if (!line)
        return NULL;
    const char *last = line + strlen(line) - 1;
    while (((uint8_t)*last & 0xc0) == 0x80)
        last--;
    t->problem = typed_lookalike(bytes_of(line, utf8_next(bytes_str(line))));
    t->problem = t->problem ? t->problem : typed_lookalike(bytes_str(last));
    return t->problem ? NULL : line;
}
