#include "cmd/kvcli/data/records.h"

#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#include "cmd/kvcli/backup/saved_state.h"
#include "cmd/kvcli/import/rdb.h"
#include "kv_error.h"

bool records_format(const char *word, enum record_format *out)
{
    static const char *const WORDS[] = {"",    "dump", "scan",   "tsv",    "csv",
                                        "env", "json", "object", "consul", "etcd"};
    for (*out = FORMAT_DUMP; *out <= FORMAT_ETCD; (*out)++)
        if (strcasecmp(word, WORDS[*out]) == 0)
            return true;
    return false;
}

#define PROBLEM(r, ...) snprintf((r)->problem, sizeof(r)->problem, __VA_ARGS__)

/* This comment begins the records that load --failed has copied from a .env file. */
#define ENV_MARK "# .env"

int records_refuse(struct records *r, const char *problem)
{
    PROBLEM(r, "%s", problem);
    return KV_E_MALFORMED;
}

int records_check_state(struct records *r, enum kv_kind *kind)
{
    struct bytes state = buf_bytes(&r->lines.state);
    struct saved_state saved;
    struct row plain = row_absent();
    int rc = saved_state_init(&saved, state);
    rc = rc ? rc : causal_flatten(saved_state_row(state), &plain);
    if (rc != KV_OK && rc != KV_E_NO_MEMORY) {
        PROBLEM(r, "the saved state is damaged");
        rc = KV_E_MALFORMED;
    } else if (rc == KV_OK && !bytes_eq(blob_bytes(plain.payload), buf_bytes(&r->lines.value))) {
        PROBLEM(r,
                "the value disagrees with the saved state; load the unedited line, and then change the key "
                "with kvcli counter, set or put --causal");
        rc = KV_E_MALFORMED;
    }
    *kind = saved.kind;
    row_release(&plain);
    saved_state_deinit(&saved);
    return rc;
}

static int refuse_cut_dump(struct records *r)
{
    return records_refuse(
        r, "the dump stops here without its last line, so it was cut short. Copy or make it again; to "
           "load the part that is left, end it with the line '" LINES_END "'");
}

static int dump_record(struct records *r, struct bytes line)
{
    /* Without its end, the line may still be valid, with a shorter value, an earlier expiry or no state. */
    if (r->lines.marked && r->lines.text.lacks_newline && r->line == r->lines.text.number &&
        !lines_is_mark(line)) {
        PROBLEM(
            r, "the dump ends within this line, so it was cut short; if the line is complete, add a newline");
        return KV_E_MALFORMED;
    }
    r->was_paged |= bytes_eq(line, bytes_str(PAGED_MARK));
    r->piece = piece_take_column(&line);
    int rc = lines_parse(&r->lines, line);
    r->exports.truncated = r->lines.incomplete;
    if (rc == KV_E_MALFORMED && lines_is_mark(line))
        return refuse_cut_dump(r);
    if (rc == KV_E_MALFORMED)
        PROBLEM(r,
                "expected KEY<TAB>VALUE as dump writes it: with a tab even before an empty value, with "
                "\\\\ as the escape for a backslash, and with only an expiry or a state in the third column");
    if (rc != 1 || r->lines.state.len == 0)
        return rc;
    enum kv_kind kind;
    rc = records_check_state(r, &kind);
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
    /* Up to 0.8.0, a dump had plain lines before its mark. */
    if (lines_is_mark(line) && (r->format <= FORMAT_TSV || (!r->format_named && r->csv.separator == '\t')))
        r->format = FORMAT_DUMP;
    if (r->format == FORMAT_DUMP)
        return line.len ? dump_record(r, line) : 0;
    if (is_blank(line))
        return 0;
    return r->format == FORMAT_ENV ? env_record(r) : r->format == FORMAT_CSV ? csv_record(r) : tsv_record(r);
}

static const uint8_t BYTE_ORDER_MARK[] = {0xef, 0xbb, 0xbf};

static int take_line(struct records *r, struct bytes *line)
{
    const char *encoding = r->lines.text.encoding;
    int rc = 1;
    if (r->line < r->ahead_count)
        *line = buf_bytes(&r->ahead[r->line]);
    else if ((rc = text_next(&r->lines.text, line)) != 1 && rc != KV_E_MALFORMED)
        return rc;
    r->line++;
    if (rc == KV_E_MALFORMED || (r->format != FORMAT_DUMP && !encoding && !text_is_utf8(*line))) {
        r->number = r->line;
        PROBLEM(r,
                "the text is not %s. Name the encoding (--encoding windows-1252, euc-kr, utf-16le, "
                "...; " TEXT_BYTES " stores the raw bytes), or use --format dump if kvcli dump wrote the "
                "file. Unpack an archive, and save a workbook as CSV",
                encoding ? encoding : "UTF-8, or has a NUL byte");
        return KV_E_MALFORMED;
    }
    return 1;
}

int records_line(struct records *r, struct bytes *line)
{
    int rc = take_line(r, line);
    /* Files that were put together have it in the middle, too. */
    if (rc == 1 && r->format != FORMAT_DUMP &&
        bytes_starts_with(*line, bytes_of(BYTE_ORDER_MARK, sizeof BYTE_ORDER_MARK)))
        *line = bytes_of(line->data + sizeof BYTE_ORDER_MARK, line->len - sizeof BYTE_ORDER_MARK);
    return rc;
}

int records_continue_quoted(struct records *r)
{
    struct bytes line;
    int rc = take_line(r, &line);
    if (rc == 0)
        PROBLEM(r, "a quote is never closed");
    if (rc != 1)
        return rc ? rc : KV_E_MALFORMED;
    rc = buf_append_byte(&r->raw, '\n');
    return rc ? rc : buf_append(&r->raw, line);
}

static int refuse_rdb(struct records *r)
{
    PROBLEM(r, RDB_ADVICE);
    return KV_E_INVALID;
}

static int next_line_record(struct records *r)
{
    struct bytes line;
    int rc;
    do {
        if ((rc = records_line(r, &line)) != 1)
            return rc == 0 && r->lines.unfinished ? refuse_cut_dump(r) : rc;
        r->number = r->line;
        rc = buf_set(&r->raw, line);
        rc = rc ? rc : record(r, line);
    } while (rc == 0);
    return rc;
}

int records_next(struct records *r)
{
    r->piece = (struct piece_place){0};
    r->was_paged = false;
    int rc = r->format >= FORMAT_JSON ? json_next(r) : next_line_record(r);
    return rc < 0 ? rc : pieces_check(r, rc == 0);
}

static enum record_format format_of(const char *name)
{
    static const struct {
        const char *end;
        enum record_format format;
    } NAMES[] = {{".csv", FORMAT_CSV},     {".json", FORMAT_JSON}, {".jsonl", FORMAT_JSON},
                 {".ndjson", FORMAT_JSON}, {".env", FORMAT_ENV},   {".dump", FORMAT_DUMP}};
    size_t n = strlen(name);
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++) {
        size_t end = strlen(NAMES[i].end);
        if (n > end && strcasecmp(name + n - end, NAMES[i].end) == 0)
            return NAMES[i].format;
    }
    const char *base = basename(name);
    return strcmp(base, ".env") == 0 || bytes_starts_with(bytes_str(base), bytes_str(".env.")) ? FORMAT_ENV
                                                                                               : FORMAT_TEXT;
}

/* `line` is the first one that is not blank. */
static enum record_format choose_format(const char *name, struct bytes line)
{
    enum record_format named = format_of(name);
    if (lines_is_mark(line))
        return FORMAT_DUMP;
    if (named != FORMAT_TEXT) /* dump also writes JSON. */
        return named == FORMAT_DUMP && json_begins(line) ? FORMAT_JSON : named;
    return json_begins(line) ? FORMAT_JSON : bytes_eq(line, bytes_str(ENV_MARK)) ? FORMAT_ENV : FORMAT_TEXT;
}

static int begin(struct records *r, FILE *file, const char *name, enum record_format format,
                 const char *encoding)
{
    struct bytes line, first = bytes_of(NULL, 0);
    int rc = 0;
    *r = (struct records){
        .format = format, .format_named = format != FORMAT_TEXT, .is_listing = format == FORMAT_SCAN};
    if (text_init(&r->lines.text, file, encoding) != KV_OK) {
        PROBLEM(r, "unknown encoding '%s'; iconv --list shows the names", encoding);
        return KV_E_INVALID;
    }
    while (r->ahead_count < RECORDS_AHEAD_LINES && (rc = text_next(&r->lines.text, &line)) == 1) {
        if (r->ahead_count == 0 && rdb_begins(line))
            return refuse_rdb(r);
        struct buf *kept = &r->ahead[r->ahead_count++];
        if (buf_set(kept, line) != KV_OK)
            return KV_E_NO_MEMORY;
        first = is_blank(first) ? buf_bytes(kept) : first;
    }
    if (rc < 0 &&
        rc != KV_E_MALFORMED) /* records_line meets a wrong encoding again, after the lines before it. */
        return rc;
    r->format = r->format_named ? format : choose_format(name, first);
    return r->format == FORMAT_TEXT || r->format == FORMAT_CSV ? csv_begin(r) : KV_OK;
}

int records_init(struct records *r, FILE *file, const char *name, enum record_format format,
                 const char *encoding)
{
    struct stat s;
    off_t start = fstat(fileno(file), &s) == 0 && S_ISREG(s.st_mode) ? ftello(file) : -1;
    int rc = begin(r, file, name, format, encoding);
    if (rc != KV_OK || start < 0)
        return rc;
    while ((rc = records_next(r)) == 1)
        ;
    if (rc != 0)
        return rc;
    bool is_listing = r->is_listing; /* It holds for the lines before the first $'...' too. */
    records_deinit(r);
    *r = (struct records){0};
    rc = fseeko(file, start, SEEK_SET) == 0 ? begin(r, file, name, format, encoding) : KV_E_IO;
    r->is_listing = is_listing;
    return rc;
}

void records_deinit(struct records *r)
{
    lines_deinit(&r->lines);
    buf_deinit(&r->raw);
    buf_deinit(&r->csv.heading);
    buf_deinit(&r->piece_key);
    for (size_t i = 0; i < r->ahead_count; i++)
        buf_deinit(&r->ahead[i]);
    object_deinit(&r->object);
    exports_deinit(&r->exports);
}

void records_report(const struct records *r, const char *path)
{
    if (r->object.members && r->format != FORMAT_OBJECT)
        fprintf(stderr, "kvcli: %s was read as one JSON object whose members are the keys\n", path);
    /* The header key,value in the first line of CSV leaves no doubt. */
    if (r->csv.header_line && (r->csv.header_line > 1 || r->csv.separator == '\t' ||
                               !bytes_starts_with(buf_bytes(&r->csv.heading), bytes_str("key"))))
        fprintf(stderr, "kvcli: %s: line %llu is a header row, and only the rows below it were read\n", path,
                (unsigned long long)r->csv.header_line);
    if (r->surplus_line)
        fprintf(stderr, "kvcli: warning: %s has further %s, first in line %llu; only %s were read\n", path,
                r->format == FORMAT_JSON ? "fields" : "columns", (unsigned long long)r->surplus_line,
                r->format == FORMAT_JSON ? "key, value, and expires_ms or else ttl_ms" : "key and value");
}

int records_head(const struct records *r, struct buf *out)
{
    if (r->format == FORMAT_DUMP || r->format == FORMAT_ENV)
        return buf_printf(out, "%s\n", r->format == FORMAT_ENV ? ENV_MARK : LINES_MARK);
    if (r->format != FORMAT_CSV || !r->csv.separator)
        return KV_OK;
    int rc = buf_printf(out, "sep=%c\n", r->csv.separator);
    if (rc == KV_OK && r->csv.header_line && (rc = buf_append(out, buf_bytes(&r->csv.heading))) == KV_OK)
        rc = buf_append_byte(out, '\n');
    return rc;
}
