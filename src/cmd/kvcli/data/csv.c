/* CSV as spreadsheets save it and as it is typed (RFC 4180, and what they do besides): fields in quotes may
 * hold the separator, doubled quotes and line ends; spaces are part of a field, but for those around its
 * quotes. A row with the words key and value tells the columns, else they are the only two; titles may stand
 * above it. */
#include <stdio.h>
#include <strings.h>

#include "cmd/kvcli/data/records.h"
#include "kv_error.h"

static int problem(struct records *r, const char *text)
{
    snprintf(r->problem, sizeof r->problem, "%s", text);
    return KV_E_MALFORMED;
}

/* The separator that a line shows outside its quotes; 0: none, or both , and ; */
static char separator_of(struct bytes line, bool *both)
{
    bool quoted = false, comma = false, semicolon = false;
    for (size_t i = 0; i < line.len; i++) {
        uint8_t c = line.data[i];
        quoted ^= c == '"';
        if (!quoted && c == '\t')
            return '\t';
        comma |= !quoted && c == ',';
        semicolon |= !quoted && c == ';';
    }
    *both = comma && semicolon;
    return *both ? 0 : comma ? ',' : semicolon ? ';' : 0;
}

static bool at_end(const struct records *r, size_t at)
{
    return at >= r->raw.len || r->raw.data[at] == (uint8_t)r->csv.separator;
}

static size_t behind_spaces(const struct records *r, size_t at)
{
    while (!at_end(r, at) && r->raw.data[at] == ' ')
        at++;
    return at;
}

/* What is in quotes; *at is behind the first one, and then behind the last. */
static int quoted_field(struct records *r, size_t *at, struct buf *out)
{
    for (;; (*at)++) {
        int rc = *at < r->raw.len ? KV_OK : records_continue_quoted(r);
        if (rc != KV_OK)
            return rc;
        bool quote = r->raw.data[*at] == '"';
        if (quote && (++*at >= r->raw.len || r->raw.data[*at] != '"'))
            return KV_OK;
        if ((rc = buf_append_byte(out, r->raw.data[*at])) != KV_OK)
            return rc;
    }
}

/* Reads the field that begins at *at of r->raw, and moves behind its separator: above the length when it was
 * the last. */
static int field(struct records *r, size_t *at, struct buf *out, bool *quoted)
{
    int rc = KV_OK;
    size_t from = *at, text = behind_spaces(r, *at);
    buf_clear(out);
    *quoted = !at_end(r, text) && r->raw.data[text] == '"';
    if (*quoted) {
        *at = text + 1;
        rc = quoted_field(r, at, out);
        *at = behind_spaces(r, *at);
        if (rc == KV_OK && !at_end(r, *at))
            rc = problem(r, "unexpected text after a closing quote");
    } else {
        from += r->csv.spaced && from > 0 && text > from;
        for (*at = text; !at_end(r, *at);)
            ++*at;
        rc = buf_append(out, bytes_of(r->raw.data + from, *at - from));
    }
    ++*at;
    return rc;
}

static struct bytes trim(struct bytes s)
{
    while (s.len > 0 && s.data[0] == ' ')
        s = bytes_of(s.data + 1, s.len - 1);
    while (s.len > 0 && s.data[s.len - 1] == ' ')
        s.len--;
    return s;
}

/* What a row holds. */
struct row {
    size_t filled;    /* fields with something in them */
    size_t others;    /* of them, those that are neither key nor value */
    size_t heading;   /* how many of them are the words key and value */
    size_t titles[2]; /* and where */
    bool spaced;      /* a space is in front of such a word */
    bool key, value;  /* it has a key, and a column for the value */
};

static void take_word(struct row *row, struct bytes text, size_t column)
{
    static const char *const WORDS[] = {"key", "value"};
    struct bytes word = trim(text);
    for (size_t w = 0; w < 2; w++) {
        if (word.len != strlen(WORDS[w]) || strncasecmp((const char *)word.data, WORDS[w], word.len) != 0)
            continue;
        row->titles[w] = column;
        row->heading++;
        row->spaced |= column > 0 && text.data[0] == ' ';
    }
}

static int read_row(struct records *r, struct row *row)
{
    struct buf other = {0};
    int rc = KV_OK;
    size_t at = 0;
    *row = (struct row){0};
    for (size_t i = 0; rc == KV_OK && at <= r->raw.len; i++) {
        bool quoted, key = i == r->csv.columns[0], value = i == r->csv.columns[1];
        struct buf *out = key ? &r->lines.key : value ? &r->lines.value : &other;
        rc = field(r, &at, out, &quoted);
        bool there = trim(buf_bytes(out)).len > 0 || quoted;
        row->filled += there;
        row->others += there && !key && !value;
        row->key |= key && there && out->len > 0;
        row->value |= value;
        take_word(row, buf_bytes(out), i);
    }
    buf_deinit(&other);
    return rc;
}

/* Of r->raw, when it is known where the columns are. */
static int data_row(struct records *r)
{
    bool both = false;
    struct row row;
    if (!r->csv.separator && !(r->csv.separator = separator_of(buf_bytes(&r->raw), &both)))
        return problem(r, both ? "the separator may be , or ; so add a first line sep=, or sep=;"
                               : "no comma, semicolon or tab separates the columns");
    int rc = read_row(r, &row);
    if (rc != KV_OK || row.filled == 0) /* an empty row of the sheet */
        return rc;
    if (row.others > 0 && !r->csv.titled)
        return problem(r, "more than two columns; add a header row that names the columns key and value");
    if (row.others > 0)
        records_note_surplus(r);
    return row.key && row.value ? 1
                                : problem(r, row.key ? "the row has no value column" : "the key is empty");
}

/* ---- until it is known: rows are held back ---- */

static int hold(struct records *r)
{
    struct csv *c = &r->csv;
    c->held[c->held_count].number = r->number;
    return buf_set(&c->held[c->held_count++].raw, buf_bytes(&r->raw));
}

/* Whether the row is the heading: what stands above it is titles, if it is one cell a row, or if an empty row
 * comes between. */
static bool take_heading(struct records *r, const struct row *row, char separator)
{
    struct csv *c = &r->csv;
    if (row->heading != 2 || row->titles[0] == row->titles[1] || (c->data && !c->gap))
        return false;
    c->titled = c->known = true;
    c->spaced = row->spaced;
    c->separator = separator;
    c->passed = c->held_count > 0 ? r->number : 0;
    c->held_count = 0;
    memcpy(c->columns, row->titles, sizeof c->columns);
    return true;
}

/* Of a file that may be read on, rows are held until a heading would come too late; of a pipe, which may wait
 * for its next line, until one has two cells. */
static int first_row(struct records *r)
{
    struct csv *c = &r->csv;
    struct row row = {0};
    bool both = false;
    char given = c->separator;
    c->gap |= r->number > c->last + 1;
    c->separator = given ? given : separator_of(buf_bytes(&r->raw), &both);
    int rc = c->separator ? read_row(r, &row) : KV_OK;
    c->last = r->lines.text.number;
    if (rc == KV_OK && take_heading(r, &row, c->separator))
        return buf_set(&c->heading, buf_bytes(&r->raw));
    bool empty = rc == KV_OK && c->separator && row.filled == 0, data = rc != KV_OK || row.filled > 1;
    c->separator = given;
    if (rc != KV_OK && rc != KV_E_MALFORMED)
        return rc;
    c->gap = empty || (c->gap && !data);
    c->data |= data;
    if (empty)
        return 0;
    rc = hold(r);
    c->known = c->held_count == CSV_HELD_MAX || (data && !r->whole);
    return rc;
}

int csv_record(struct records *r, struct bytes line)
{
    if (!r->csv.separator && line.len == 5 && bytes_starts_with(line, bytes_str("sep="))) {
        r->csv.separator = (char)line.data[4];
        return 0;
    }
    return r->csv.known ? data_row(r) : first_row(r);
}

int csv_waiting(struct records *r)
{
    struct csv *c = &r->csv;
    int rc = 0;
    while (rc == 0 && c->known && c->held_at < c->held_count) {
        r->number = c->held[c->held_at].number;
        rc = buf_set(&r->raw, buf_bytes(&c->held[c->held_at++].raw));
        rc = rc ? rc : data_row(r);
    }
    return rc;
}

bool csv_end(struct records *r)
{
    bool waiting = !r->csv.known && r->csv.held_count > 0;
    r->csv.known = true;
    return waiting;
}

void csv_deinit(struct csv *c)
{
    for (size_t i = 0; i < CSV_HELD_MAX; i++)
        buf_deinit(&c->held[i].raw);
    buf_deinit(&c->heading);
    *c = (struct csv){.columns = {0, 1}};
}

bool csv_is_heading(struct bytes line)
{
    struct row row = {0};
    const uint8_t *tab = memchr(line.data, '\t', line.len);
    size_t key = tab ? (size_t)(tab - line.data) : line.len;
    take_word(&row, bytes_of(line.data, key), 0);
    if (tab)
        take_word(&row, bytes_of(tab + 1, line.len - key - 1), 1);
    return row.heading == 2 && row.titles[0] != row.titles[1];
}
