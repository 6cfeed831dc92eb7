#include "dns/zonefile/statement.h"

#include "kv_error.h"

/* What is still open at the end of a line. */
struct nesting {
    unsigned parentheses;
    bool quote;
};

void dns_statement_deinit(struct dns_statement *st)
{
    buf_deinit(&st->text);
    buf_deinit(&st->comment);
}

/* Appends a line and its line end, for which the caller has reserved room. Returns the problem, or NULL. */
static const char *append_line(struct dns_statement *st, struct bytes line, struct nesting *open)
{
    bool escaped = false;
    for (size_t i = 0; i < line.len; i++) {
        uint8_t c = line.data[i];
        bool special = !escaped && !open->quote;
        if (c == 0)
            return "the text contains a NUL byte";
        if (special && c == ';') {
            st->comment.len = line.len - i - 1;
            memcpy(st->comment.data, line.data + i + 1, st->comment.len);
            break;
        }
        if (special && c == ')' && open->parentheses == 0)
            return "')' without '('";
        if (special && (c == '(' || c == ')')) {
            open->parentheses += c == '(' ? 1u : -1u;
            c = ' ';
        }
        open->quote ^= !escaped && c == '"';
        escaped = !escaped && c == '\\';
        st->text.data[st->text.len++] = c;
    }
    st->text.data[st->text.len++] = '\n';
    if (open->quote != escaped) /* Only a quoted string may continue after an escaped line end. */
        return escaped ? "the line ends with a backslash" : "a quotation mark is not closed";
    return NULL;
}

static bool is_blank(const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++)
        if (!strchr(" \t\r\n", text->data[i]))
            return false;
    return true;
}

static int read_line(struct dns_statement *st, struct text *file, struct bytes *line, const char **problem)
{
    int rc = text_next_utf8(file, line, problem);
    if (rc == 1 && (buf_reserve(&st->text, line->len + 1) || buf_reserve(&st->comment, line->len + 1)))
        *problem = kv_error_text(KV_E_NO_MEMORY);
    else if (rc >= 0)
        return rc;
    st->line = file->number;
    return KV_E_IO;
}

int dns_statement_read(struct dns_statement *st, struct text *file, const char **problem)
{
    struct nesting open = {0};
    for (bool continued = false;;) {
        struct bytes line;
        int rc = read_line(st, file, &line, problem);
        if (rc == 0 && continued) {
            *problem = open.quote ? "a quotation mark is not closed" : "'(' without ')'";
            return KV_E_MALFORMED;
        }
        if (rc != 1)
            return rc;
        if (!continued) {
            buf_clear(&st->text);
            buf_clear(&st->comment);
            st->line = file->number;
            st->indented = line.len > 0 && (line.data[0] == ' ' || line.data[0] == '\t');
        }
        *problem = append_line(st, line, &open);
        if (*problem)
            return KV_E_MALFORMED;
        continued = open.parentheses > 0 || open.quote;
        if (!continued && !is_blank(&st->text)) {
            st->text.len--; /* the line end */
            return 1;
        }
    }
}
