/* CSV as spreadsheets save it and as it is typed (RFC 4180, and what they do besides): fields in quotes may
 * hold the separator, doubled quotes and line ends; spaces are part of a field, but for those around its
 * quotes. A header row such as key,value or name,value tells the columns, else they are the only two; titles may stand
 * above it. */
#include <strings.h>

#include "cmd/kvcli/data/records.h"
#include "kv_error.h"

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
        int rc = *at < r->raw.len ? KV_OK : r->csv.probing ? KV_E_MALFORMED : records_continue_quoted(r);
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
            rc = records_refuse(r, "unexpected text after a closing quote; put the cell in quotes and double "
                                   "the quotes inside, or use --format tsv for literal lines");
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

/* A word such as "name" heads the keys only if no column is called "key". */
enum word_kind { WORD_VALUE, WORD_KEY, WORD_NAME, WORD_KINDS };

/* What a row holds. */
struct row {
    size_t filled; /* fields with something in them */
    size_t width;  /* The number of columns up to the last filled one. */
    size_t counts[WORD_KINDS],
        columns[WORD_KINDS]; /* How often each kind of header word occurs, and where. */
    size_t hints;    /* The cells that end with a header word, such as "Default value" or "user_id". */
    bool spaced;     /* a space is in front of such a word */
    bool key, value; /* it has a key, and a column for the value */
};

static void take_word(struct row *row, struct bytes text, size_t column)
{
    static const char *const WORDS[] = {"value",    "values",   "값",     "key",     "keys",
                                        "키",       "name",     "id",     "setting", "parameter",
                                        "variable", "property", "option", "flag"};
    struct bytes cell = trim(text);
    size_t at = cell.len;
    while (at > 0 && cell.data[at - 1] != ' ' && cell.data[at - 1] != '_')
        at--;
    struct bytes word = at ? bytes_of(cell.data + at, cell.len - at) : cell;
    for (size_t w = 0; w < sizeof WORDS / sizeof *WORDS; w++) {
        if (word.len != strlen(WORDS[w]) || strncasecmp((const char *)word.data, WORDS[w], word.len) != 0)
            continue;
        row->hints++;
        if (at)
            return;
        enum word_kind kind = w < 3 ? WORD_VALUE : w < 6 ? WORD_KEY : WORD_NAME;
        row->columns[kind] = column;
        row->counts[kind]++;
        row->spaced |= column > 0 && text.data[0] == ' ';
    }
}

static bool is_header(const struct row *row)
{
    return row->counts[WORD_VALUE] == 1 && row->counts[row->counts[WORD_KEY] ? WORD_KEY : WORD_NAME] == 1;
}

bool csv_is_header(struct bytes key, struct bytes value)
{
    struct row row = {0};
    take_word(&row, value, 1);
    if (row.counts[WORD_VALUE] || row.counts[WORD_KEY])
        take_word(&row, key, 0);
    return is_header(&row);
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
        row->width = there ? i + 1 : row->width;
        row->key |= key && there && out->len > 0;
        row->value |= value;
        take_word(row, buf_bytes(out), i);
    }
    buf_deinit(&other);
    return rc;
}

int csv_record(struct records *r)
{
    const struct csv *c = &r->csv;
    struct row row;
    if (!c->separator)
        return records_refuse(r, "no single separator fits the first rows; add a header row such as "
                                 "key,value or a first line such as sep=;");
    int rc = read_row(r, &row);
    if (rc != KV_OK || row.filled == 0) /* an empty row of the sheet */
        return rc;
    bool header_like =
        c->header_line ? bytes_eq(buf_bytes(&r->raw), buf_bytes(&c->heading)) : is_header(&row);
    if (header_like && !r->format_named)
        return records_refuse(
            r, "a header row follows other rows; put an empty line after a title, delete the other rows or a "
               "repeated header, or use --format csv to store the row");
    if (row.width > c->width)
        return records_refuse(
            r, c->header_line
                   ? "the row has more columns than the header; put a cell in quotes if it contains the "
                     "separator"
                   : "more than two columns; add a header row that names the columns key and value");
    if (!row.key || !row.value)
        return records_refuse(r, row.key ? "the row has no value column; add the separator, or delete the row"
                                         : "the key is empty");
    if (!r->surplus_line && row.width > 2 && row.filled > 1U + (r->lines.value.len > 0))
        r->surplus_line = r->number;
    return c->separator != '\t' || r->format_named ? 1 : tsv_unquote(r);
}

/* ---- the first lines ---- */

/* Reads a line of r->ahead as a row. A line that is no row counts as one with many cells. */
static struct row probe(struct records *r, size_t index)
{
    struct row row;
    r->csv.probing = true;
    if (buf_set(&r->raw, buf_bytes(&r->ahead[index])) != KV_OK || read_row(r, &row) != KV_OK)
        row = (struct row){.filled = SIZE_MAX};
    r->csv.probing = false;
    return row;
}

/* Without an extension, a line with a tab is KEY<TAB>VALUE, whatever else it contains. */
static bool fits_separator(const struct records *r, const struct buf *line)
{
    return r->format == FORMAT_CSV || r->csv.separator == '\t' || !line->len ||
           !memchr(line->data, '\t', line->len);
}

/* Titles may stand above the header: comments, rows with one cell, and any rows that an empty row follows.
 * Several rows with two cells are data, which must not be dropped. */
static bool take_header(struct records *r, size_t index)
{
    struct csv *c = &r->csv;
    struct row row = probe(r, index);
    if (!is_header(&row) || !fits_separator(r, &r->ahead[index]))
        return false;
    for (size_t i = index, filled; i-- > r->line && (filled = probe(r, i).filled) > 0;)
        if (!fits_separator(r, &r->ahead[i]) ||
            (filled > 1 && (r->ahead[i].data[0] != '#' || c->separator == '\t')))
            return false;
    for (size_t i = r->line, pairs = 0; i < index; i++)
        if (probe(r, i).filled > 1 && r->ahead[i].data[0] != '#' && ++pairs > 1)
            return false;
    c->columns[0] = row.columns[row.counts[WORD_KEY] ? WORD_KEY : WORD_NAME];
    c->columns[1] = row.columns[WORD_VALUE];
    c->width = row.width;
    c->spaced = row.spaced;
    r->line = c->header_line = index + 1;
    r->format = FORMAT_CSV;
    return true;
}

static const char SEPARATORS[] = "\t,;|";
enum { HAS_TAB = 1, HAS_BAR = 8 };

/* Returns one bit for each of the SEPARATORS that the line has outside quotes. Quotes may continue from the line before. */
static unsigned separators_in(struct bytes line, bool *quoted)
{
    unsigned found = 0;
    for (size_t i = 0; i < line.len; i++) {
        const char *s = *quoted ? NULL : memchr(SEPARATORS, line.data[i], sizeof SEPARATORS - 1);
        *quoted ^= line.data[i] == '"' && (*quoted || i == 0 || strchr("\t,;|\" ", line.data[i - 1]));
        found |= s ? 1U << (s - SEPARATORS) : 0;
        if (found == HAS_TAB && !memchr(line.data + i, '"', line.len - i))
            break; /* A key that ends at a tab makes the commas of its value data. */
    }
    return found;
}

/* Without a header row, the first rows show whether a space belongs to the separator, and whether the first one is in doubt. */
static int begin_without_header(struct records *r)
{
    struct csv *c = &r->csv;
    c->separator = r->format == FORMAT_CSV ? c->separator : '\t';
    c->spaced = r->format == FORMAT_CSV && c->separator != '\t';
    for (size_t i = r->line; i < r->ahead_count && c->spaced; i++) {
        const struct buf *line = &r->ahead[i];
        const uint8_t *at = line->len ? memchr(line->data, c->separator, line->len - 1) : NULL;
        c->spaced = !at || at[1] == ' ';
    }
    if (r->format_named || !c->separator || r->line + 2 > r->ahead_count ||
        lines_is_mark(buf_bytes(&r->ahead[r->line])))
        return KV_OK;
    struct row first = probe(r, r->line);
    r->number = r->line + 1;
    if (first.filled == 1 && first.value && probe(r, r->line + 1).filled == 0)
        return records_refuse(r, "this may be a title or a key with an empty value; add a header row below a "
                                 "title, or name the format with --format");
    if (r->format == FORMAT_CSV && !is_header(&first) && first.hints > 0 && first.filled > 1)
        return records_refuse(
            r,
            "this may be a header row; name the columns key and value, or use --format csv to store the row");
    return KV_OK;
}

int csv_begin(struct records *r)
{
    struct csv *c = &r->csv;
    unsigned common = ~0U;
    bool quoted = false;
    char given = 0;
    *c = (struct csv){.columns = {0, 1}, .width = 2};
    for (size_t i = 0; i < r->ahead_count && !lines_is_mark(buf_bytes(&r->ahead[i])); i++) {
        struct bytes line = buf_bytes(&r->ahead[i]);
        if (common == ~0U && !given && line.len == 5 && bytes_starts_with(line, bytes_str("sep="))) {
            given = (char)line.data[4];
            r->format = FORMAT_CSV;
            r->line = i + 1;
            continue;
        }
        bool continued = quoted;
        for (size_t s = 0; !continued && s < (given ? 1 : sizeof SEPARATORS - 1); s++) {
            c->separator = given ? given : SEPARATORS[s];
            if (take_header(r, i))
                return buf_set(&c->heading, line);
        }
        unsigned found = separators_in(line, &quoted);
        common &= found && !continued ? found : ~0U;
    }
    /* Values contain a bar more often than files use it as their separator. */
    common &= common == HAS_BAR ? ~0U : ~(unsigned)HAS_BAR;
    c->separator = given || __builtin_popcount(common) != 1 ? given : SEPARATORS[__builtin_ctz(common)];
    return begin_without_header(r);
}
