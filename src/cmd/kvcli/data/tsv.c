/* Literal KEY<TAB>VALUE lines, and the listings of scan --values, which are such lines with $'...' around some fields.
 * Unless a format was named, a line that another format would read differently is refused. */
#include "cmd/kvcli/data/records.h"
#include "cmd/kvcli/key.h"
#include "kv_error.h"

static const char LISTING_QUOTE[] = "$'";

/* Empty columns at the end are a spreadsheet's, and do not belong to the value. Returns false if the line has no tab. */
static bool split(struct bytes line, struct bytes *key, struct bytes *value)
{
    const uint8_t *tab = memchr(line.data, '\t', line.len);
    *key = bytes_of(line.data, tab ? (size_t)(tab - line.data) : line.len);
    *value = tab ? bytes_of(tab + 1, line.len - key->len - 1) : bytes_of(NULL, 0);
    while (value->len > 0 && value->data[value->len - 1] == '\t')
        value->len--;
    return tab;
}

/* A spreadsheet needs quotes for a cell in which it doubles a quote, or which continues in the next line. */
enum quoting { QUOTED_NOT, QUOTED_PLAIN, QUOTED_NEEDED };

static enum quoting quoting_of(struct bytes field)
{
    if (field.len == 0 || field.data[0] != '"')
        return QUOTED_NOT;
    bool doubled = false;
    for (size_t i = 1; i < field.len; i++) {
        if (field.data[i] != '"')
            continue;
        if (i + 1 == field.len)
            return doubled ? QUOTED_NEEDED : QUOTED_PLAIN;
        if (field.data[++i] != '"')
            return QUOTED_NOT;
        doubled = true;
    }
    return QUOTED_NEEDED;
}

/* Returns the second reading of a line, or NULL. `windows`: the file was saved there, so scan did not write it. */
static const char *second_reading(struct bytes line, struct bytes key, struct bytes value, bool windows)
{
    bool has_tab = value.len > 0 && memchr(value.data, '\t', value.len);
    bool env_like = value.len > 0 && (env_is_comment(value) || bytes_starts_with(value, bytes_str("= ")) ||
                                      bytes_eq(key, bytes_str("export")));
    if (env_like && env_is_assignment(line))
        return "this may be NAME=VALUE or KEY<TAB>VALUE; choose with --format env or --format tsv";
    if (!bytes_starts_with(key, bytes_str(LISTING_QUOTE)) &&
        (quoting_of(key) || quoting_of(value) >= (windows || has_tab ? QUOTED_PLAIN : QUOTED_NEEDED)))
        return "these quotes may be data or a spreadsheet's; --format csv removes them, and --format tsv or "
               "--format scan keeps them";
    if (csv_is_header(key, value))
        return "a header row follows other rows; put an empty line after a title, or use --format tsv or "
               "--format scan to store the row";
    if (has_tab)
        return "the line has a third column. Add a header row that names the columns key and value, or use "
               "--format dump for the lines of a dump, or --format tsv if the tab belongs to the value";
    return NULL;
}

bool tsv_is_doubtful(struct bytes line)
{
    struct bytes key, value;
    split(line, &key, &value);
    bool dropped =
        (key.data[0] == ' ' && env_is_comment(line)) || bytes_starts_with(key, bytes_str("\xef\xbb\xbf"));
    return dropped || second_reading(line, key, value, false) || json_begins(line);
}

int tsv_quote_key(struct bytes key, struct buf *line)
{
    struct buf quoted = {0};
    const uint8_t *tab = memchr(line->data, '\t', line->len);
    int rc = key_print_quoted(key, &quoted);
    rc = rc ? rc : buf_append(&quoted, bytes_of(tab, line->len - (size_t)(tab - line->data)));
    buf_deinit(line);
    *line = quoted;
    return rc;
}

static int unquote(struct records *r, struct buf *field)
{
    if (!bytes_starts_with(buf_bytes(field), bytes_str(LISTING_QUOTE)))
        return KV_OK;
    struct buf meant = {0};
    int rc = key_parse_field(buf_bytes(field), &meant);
    r->is_listing |= meant.len < field->len;
    buf_deinit(field);
    *field = meant;
    return rc;
}

int tsv_unquote(struct records *r)
{
    int rc = unquote(r, &r->lines.key);
    rc = rc ? rc : unquote(r, &r->lines.value);
    return rc ? rc : r->lines.key.len ? 1 : records_refuse(r, "the key is empty");
}

int tsv_record(struct records *r)
{
    struct bytes line = buf_bytes(&r->raw), key, value;
    if (!split(line, &key, &value))
        return records_refuse(
            r, "expected KEY<TAB>VALUE, but found no tab (--format csv reads commas and semicolons, "
               "and --format env reads NAME=VALUE)");
    const char *problem = !key.len          ? "the key is empty"
                          : r->format_named ? NULL
                                            : second_reading(line, key, value, r->lines.text.windows);
    if (problem)
        return records_refuse(r, problem);
    int rc = buf_set(&r->lines.key, key);
    rc = rc ? rc : buf_set(&r->lines.value, value);
    return rc ? rc : r->format == FORMAT_TSV ? 1 : tsv_unquote(r);
}
