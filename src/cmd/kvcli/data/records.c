#include "cmd/kvcli/data/records.h"

#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#include "app/utf8.h"
#include "kv_error.h"

bool records_format(const char *word, enum record_format *out)
{
    static const char *const WORDS[] = {"", "dump", "tsv", "csv", "json", "consul", "etcd"};
    for (*out = FORMAT_DUMP; *out <= FORMAT_ETCD; (*out)++)
        if (strcasecmp(word, WORDS[*out]) == 0)
            return true;
    return false;
}

#define PROBLEM(r, ...) snprintf((r)->problem, sizeof(r)->problem, __VA_ARGS__)

/* The verdict on the lines seen so far. KV_E_INVALID: r->problem asks what must be said. */
static int apply_verdict(struct records *r)
{
    const struct judge *j = &r->judge;
    switch (judge_verdict(j)) {
    case VERDICT_TEXT: return KV_OK;
    case VERDICT_DUMP:
        r->format = FORMAT_DUMP;
        r->sure = true;
        r->assumed = j->escape_line || j->foreign_line;
        return KV_OK;
    case VERDICT_FOREIGN:
        PROBLEM(r,
                "line %llu is not UTF-8. Name the encoding (--encoding windows-1252, euc-kr, shift_jis, ...; "
                "%s stores the raw bytes), or use --format dump if kvcli dump wrote the file",
                (unsigned long long)j->foreign_line, TEXT_BYTES);
        return KV_E_INVALID;
    case VERDICT_ESCAPES:
        PROBLEM(r,
                "line %llu has a backslash that may be data, or an escape written by kvcli dump 0.1.0. Use "
                "--format tsv (\\n is a backslash and an n) or --format dump (\\n is a newline)",
                (unsigned long long)j->escape_line);
        return KV_E_INVALID;
    case VERDICT_QUOTES:
        PROBLEM(r,
                "line %llu has quotes that may be data, or a spreadsheet's quoting. Use --format tsv (every "
                "row is "
                "stored as it is) or --format csv (quotes are removed)",
                (unsigned long long)j->quoted_line);
        return KV_E_INVALID;
    }
    return KV_E_INVALID;
}

/* What the first line that is not empty says of the format, and the file's name where that leaves a doubt. */
static enum record_format guess(const struct records *r, struct bytes line)
{
    bool json = line.data[0] == '{' || line.data[0] == '[';
    if (memchr(line.data, '\t', line.len)) {
        if (tsv_is_quoted_header(line))
            return FORMAT_CSV;
        json = json && (r->named == FORMAT_JSON || json_whole(line));
        return json ? FORMAT_JSON : r->named == FORMAT_CSV && csv_is_heading(line) ? FORMAT_CSV : FORMAT_TEXT;
    }
    if (r->named == FORMAT_CSV || (line.len == 5 && bytes_starts_with(line, bytes_str("sep="))))
        return FORMAT_CSV;
    return json ? FORMAT_JSON : r->named;
}

static int text_problem(struct records *r, int rc)
{
    if (rc != KV_E_MALFORMED)
        return rc;
    PROBLEM(r, "line %llu is not %s", (unsigned long long)r->lines.text.number + 1, r->lines.text.encoding);
    return KV_E_INVALID;
}

static void judge_record(struct records *r, struct bytes key, struct bytes value)
{
    struct bytes meant = key;
    if (memchr(key.data, '\\', key.len)) {
        buf_clear(&r->lines.key);
        if (lines_unescape(key, &r->lines.key) == KV_OK)
            meant = buf_bytes(&r->lines.key);
    }
    judge_line(&r->judge, r->number, key, value, meant, r->lines.text.windows);
    if (r->lines.text.encoding) /* the user has said what it is */
        r->judge.foreign_line = 0;
}

static int dump_record(struct records *r, struct bytes line)
{
    r->was_paged |= bytes_eq(line, bytes_str(PAGED_MARK));
    if (r->lines.marked)
        r->piece = piece_take_column(&line);
    int rc = lines_parse(&r->lines, line);
    if (rc == KV_E_MALFORMED)
        PROBLEM(r, "expected KEY<TAB>VALUE as dump writes it; a field is missing, or an escape is invalid");
    return rc;
}

/* As in CSV, titles may stand above the header: rows without a value, or any rows if an empty line follows
 * them. The rows of a pipe are stored as they come, so there the header must be the first row with a tab. */
static int find_header(struct records *r, struct bytes line, const uint8_t *tab)
{
    struct tsv *t = &r->tsv;
    if (!r->guessing || t->rows >= (r->whole ? CSV_HELD_MAX : 1) || (!tab && !r->whole))
        return KV_OK;
    bool after_gap = r->number > t->last_line + 1;
    t->rows++;
    t->last_line = r->number;
    if ((t->data && !after_gap) || !tsv_read_header(line, &t->columns)) {
        struct bytes key, value;
        t->data |= !tsv_split(&t->columns, line, &key, &value) && value.len > 0;
        return KV_OK;
    }
    t->header_line = r->number;
    t->rows = CSV_HELD_MAX;
    r->judge = (struct judge){0}; /* the titles do not count */
    return buf_set(&t->header, line);
}

/* Tab-separated, and a dump from its mark on. */
static int text_record(struct records *r, struct bytes line)
{
    const uint8_t *tab = memchr(line.data, '\t', line.len);
    if (r->lines.marked || (!tab && bytes_starts_with(line, bytes_str(LINES_MARK))))
        return dump_record(r, line);
    int rc = find_header(r, line, tab);
    if (rc != KV_OK || r->number <= r->tsv.header_line)
        return rc;
    struct bytes key, value;
    const char *problem = tsv_split(&r->tsv.columns, line, &key, &value);
    if (problem) {
        PROBLEM(r, "%s",
                tab ? problem
                    : "expected KEY<TAB>VALUE, but found no tab (--format csv reads commas and semicolons)");
        return KV_E_MALFORMED;
    }
    if (!r->sure) {
        judge_record(r, key, value);
        rc = r->looking ? KV_OK : apply_verdict(r);
        if (rc != KV_OK || r->format == FORMAT_DUMP)
            return rc ? rc : dump_record(r, line);
    }
    if (r->tsv.columns.count > 2)
        records_note_surplus(r);
    rc = buf_set(&r->lines.key, key);
    rc = rc ? rc : buf_set(&r->lines.value, value);
    return rc ? rc : 1;
}

/* Of spaces and tabs only: what a person sees as an empty line, a spreadsheet's empty row among them. */
static bool is_blank(struct bytes line)
{
    size_t i = 0;
    while (i < line.len && (line.data[i] == ' ' || line.data[i] == '\t'))
        i++;
    return i == line.len;
}

static int record(struct records *r, struct bytes line)
{
    bool dump = r->format == FORMAT_DUMP || r->lines.marked;
    if (!dump && is_blank(line))
        return 0;
    if (!r->begun && !r->sure) {
        r->format = guess(r, line);
        r->sure = r->format != FORMAT_TEXT;
    }
    r->begun = true;
    if (r->sure && !dump && !r->lines.text.encoding && !utf8_ok(line)) {
        PROBLEM(r, "not UTF-8; name the encoding with --encoding (%s stores the raw bytes)", TEXT_BYTES);
        return KV_E_MALFORMED;
    }
    switch (r->format) {
    case FORMAT_DUMP: return dump_record(r, line);
    case FORMAT_CSV: return csv_record(r, line);
    case FORMAT_JSON:
    case FORMAT_CONSUL:
    case FORMAT_ETCD: return json_record(r, line);
    default: return text_record(r, line);
    }
}

static const uint8_t BYTE_ORDER_MARK[] = {0xef, 0xbb, 0xbf};

/* The next of what was read already, and at the end of the file, of what is left; 0: none. */
static int waiting(struct records *r, bool end)
{
    if (r->format == FORMAT_CSV)
        return !end || csv_end(r) ? csv_waiting(r) : 0;
    return r->format < FORMAT_JSON ? 0 : end ? json_end(r) : json_waiting(r);
}

int records_next(struct records *r)
{
    struct bytes line;
    int rc;
    r->piece = (struct piece_place){0};
    r->was_paged = false;
    do {
        if ((rc = waiting(r, false)) != 0)
            return rc;
        if ((rc = text_next(&r->lines.text, &line)) != 1) {
            int left = waiting(r, true);
            return left ? left : text_problem(r, rc);
        }
        /* Files that were put together have it in the middle, too. */
        if (r->format != FORMAT_DUMP && !r->lines.marked &&
            bytes_starts_with(line, bytes_of(BYTE_ORDER_MARK, sizeof BYTE_ORDER_MARK)))
            line = bytes_of(line.data + sizeof BYTE_ORDER_MARK, line.len - sizeof BYTE_ORDER_MARK);
        r->number = r->json.depth > 0 ? r->number : r->lines.text.number;
        r->lines.expires_ms = r->ttl_ms = 0;
        rc = buf_set(&r->raw, line);
        if (rc == KV_OK && line.len > 0)
            rc = record(r, line);
    } while (rc == 0);
    return rc;
}

/* Reads a file once to see what it is; nothing is in doubt behind a dump's mark. */
static int look(struct records *r)
{
    int rc;
    r->looking = true;
    do {
        rc = records_next(r);
    } while ((rc == 1 || rc == KV_E_MALFORMED) && !r->lines.marked && !r->sure);
    r->looking = false;
    if (rc == KV_E_IO || rc == KV_E_INVALID || rc == KV_E_NO_MEMORY)
        return rc;
    rc = r->sure ? KV_OK : apply_verdict(r);
    r->sure = true;
    r->begun = r->lines.marked = false;
    csv_deinit(&r->csv);
    json_deinit(&r->json);
    exports_deinit(&r->exports);
    if (r->format == FORMAT_DUMP)
        r->tsv.header_line = 0;
    r->tsv.rows = CSV_HELD_MAX; /* the search for a header is over */
    return rc ? rc : text_rewind(&r->lines.text);
}

static enum record_format format_of(const char *name)
{
    static const struct {
        const char *end;
        enum record_format format;
    } NAMES[] = {
        {".csv", FORMAT_CSV}, {".json", FORMAT_JSON}, {".jsonl", FORMAT_JSON}, {".ndjson", FORMAT_JSON}};
    size_t n = strlen(name);
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++) {
        size_t end = strlen(NAMES[i].end);
        if (n > end && strcasecmp(name + n - end, NAMES[i].end) == 0)
            return NAMES[i].format;
    }
    return FORMAT_TEXT;
}

int records_init(struct records *r, FILE *file, const char *name, enum record_format format,
                 const char *encoding)
{
    struct stat s;
    *r = (struct records){.format = format,
                          .guessing = format == FORMAT_TEXT,
                          .sure = format != FORMAT_TEXT,
                          .named = format_of(name)};
    r->tsv.columns = (struct tsv_columns){.key = 0, .value = 1, .count = 2};
    csv_deinit(&r->csv);
    if (text_init(&r->lines.text, file, encoding) != KV_OK) {
        PROBLEM(r, "unknown encoding '%s'; iconv --list shows the names", encoding);
        return KV_E_INVALID;
    }
    r->whole = fstat(fileno(file), &s) == 0 && S_ISREG(s.st_mode) && ftello(file) == 0;
    return r->sure || !r->whole ? KV_OK : look(r);
}

void records_deinit(struct records *r)
{
    lines_deinit(&r->lines);
    buf_deinit(&r->raw);
    buf_deinit(&r->state);
    csv_deinit(&r->csv);
    json_deinit(&r->json);
    exports_deinit(&r->exports);
    buf_deinit(&r->tsv.header);
}

void records_note_surplus(struct records *r)
{
    if (!r->surplus_line && !r->looking)
        r->surplus_line = r->number;
}

void records_report_skipped(const struct records *r, const char *path)
{
    if (r->csv.passed)
        fprintf(stderr, "kvcli: %s was read from line %llu on, which names the columns\n", path,
                (unsigned long long)r->csv.passed);
    if (r->tsv.header_line)
        fprintf(stderr,
                "kvcli: %s: line %llu is a header row, and only the rows below it were read; --format tsv "
                "reads every row as data\n",
                path, (unsigned long long)r->tsv.header_line);
    if (r->surplus_line)
        fprintf(stderr, "kvcli: warning: %s has further %s, first in line %llu; only %s were read\n", path,
                r->format == FORMAT_JSON ? "fields" : "columns", (unsigned long long)r->surplus_line,
                r->format == FORMAT_JSON ? "key, value, and expires_ms or else ttl_ms" : "key and value");
}

int records_head(const struct records *r, struct buf *out)
{
    if (r->lines.marked)
        return lines_write_mark(out);
    if (r->tsv.header_line)
        return buf_printf(out, "%.*s\n", (int)r->tsv.header.len, (const char *)r->tsv.header.data);
    if (r->format != FORMAT_CSV || !r->csv.separator)
        return KV_OK;
    int rc = buf_printf(out, "sep=%c\n", r->csv.separator);
    if (rc == KV_OK && r->csv.titled && (rc = buf_append(out, buf_bytes(&r->csv.heading))) == KV_OK)
        rc = buf_append_byte(out, '\n');
    return rc;
}
