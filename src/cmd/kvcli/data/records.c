#include "cmd/kvcli/data/records.h"

#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#include "app/utf8.h"
#include "cmd/kvcli/backup/saved_state.h"
#include "cmd/kvcli/import/rdb.h"
#include "cmd/kvcli/key.h"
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
    case VERDICT_SCAN:
        r->format = FORMAT_SCAN;
        r->sure = true;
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
                "--format tsv (\\n is a backslash and an n), --format dump (\\n is a newline), or --format "
                "scan for "
                "the output of scan --values",
                (unsigned long long)j->escape_line);
        return KV_E_INVALID;
    case VERDICT_QUOTES:
        PROBLEM(r,
                "line %llu has quotes that may be data, or a spreadsheet's quoting. Use --format tsv (every "
                "row is "
                "stored as it is) or --format csv (quotes are removed), or --format scan for the output of "
                "scan --values",
                (unsigned long long)j->quoted_line);
        return KV_E_INVALID;
    }
    return KV_E_INVALID;
}

/* Only a pipe is judged by its first line. In a file, such a line may be a title above a table. */
static bool is_env(const struct records *r, struct bytes line)
{
    if (bytes_starts_with(line, bytes_str(LINES_MARK)))
        return false;
    if (r->named == FORMAT_ENV)
        return env_is_assignment(line) || (env_is_comment(line) && !memchr(line.data, '\t', line.len));
    return r->named == FORMAT_TEXT && !r->whole && env_is_assignment(line) &&
           !memchr(line.data, '\t', line.len);
}

/* What the first line that is not empty says of the format, and the file's name where that leaves a doubt. */
static enum record_format guess(const struct records *r, struct bytes line)
{
    bool json = json_opening(line);
    if (line.len == 5 && bytes_starts_with(line, bytes_str("sep=")))
        return FORMAT_CSV;
    if (is_env(r, line))
        return FORMAT_ENV;
    if (memchr(line.data, '\t', line.len)) {
        if (tsv_is_quoted_header(line))
            return FORMAT_CSV;
        json = json && (r->named == FORMAT_JSON || json_whole(line));
        return json ? FORMAT_JSON : r->named == FORMAT_CSV && csv_is_heading(line) ? FORMAT_CSV : FORMAT_TEXT;
    }
    if (r->named == FORMAT_CSV)
        return FORMAT_CSV;
    return json ? FORMAT_JSON : r->named == FORMAT_JSON ? FORMAT_JSON : FORMAT_TEXT;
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

static int dump_record(struct records *r, struct bytes line)
{
    /* Without its end, the line may still be valid, with a shorter value, an earlier expiry or no state. */
    if (r->lines.marked && r->lines.text.lacks_newline) {
        PROBLEM(
            r, "the dump ends within this line, so it was cut short; if the line is complete, add a newline");
        return KV_E_MALFORMED;
    }
    r->was_paged |= bytes_eq(line, bytes_str(PAGED_MARK));
    if (r->lines.marked)
        r->piece = piece_take_column(&line);
    int rc = lines_parse(&r->lines, line);
    if (rc == KV_E_MALFORMED)
        PROBLEM(r, "expected KEY<TAB>VALUE as dump writes it; a field is missing, or an escape is invalid");
    if (rc != 1 || r->lines.state.len == 0)
        return rc;
    enum kv_kind kind;
    rc = records_check_state(r, &kind);
    return rc ? rc : 1;
}

static int scan_record(struct records *r, struct bytes key, struct bytes value)
{
    buf_clear(&r->lines.key);
    buf_clear(&r->lines.value);
    int rc = key_parse_field(key, &r->lines.key);
    rc = rc ? rc : key_parse_field(value, &r->lines.value);
    if (rc != KV_OK || r->lines.key.len > 0)
        return rc ? rc : 1;
    PROBLEM(r, "the key is empty");
    return KV_E_MALFORMED;
}

/* A pipe was taken for a dump because of the order of its keys, but the output of scan --values has the same order. */
static int presumed_dump_record(struct records *r, struct bytes line)
{
    struct bytes key, value;
    if (tsv_split(&r->tsv.columns, line, &key, &value))
        return dump_record(r, line);
    uint64_t escape_line = r->judge.escape_line;
    judge_record(r, key, value);
    if (judge_verdict(&r->judge) != VERDICT_SCAN) {
        r->assumed |= r->judge.escape_line != 0;
        return dump_record(r, line);
    }
    if (escape_line) {
        PROBLEM(r,
                "line %llu looks like the output of scan --values, but the backslashes from line %llu on "
                "were read as "
                "the escapes of a dump. Repeat the command with --format scan or --format dump",
                (unsigned long long)r->number, (unsigned long long)escape_line);
        return KV_E_INVALID;
    }
    r->format = FORMAT_SCAN;
    return scan_record(r, key, value);
}

static void weigh_env(struct records *r, struct bytes line, bool has_tab)
{
    if (has_tab && !env_is_comment(line))
        r->env_evidence = ENV_EXCLUDED;
    else if (r->env_evidence == ENV_ONLY_COMMENTS && !env_is_comment(line))
        r->env_evidence = env_is_assignment(line) ? ENV_LIKELY : ENV_EXCLUDED;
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
    weigh_env(r, line, tab);
    int rc = find_header(r, line, tab);
    if (rc != KV_OK || r->number <= r->tsv.header_line)
        return rc;
    const struct tsv_columns *columns = &r->tsv.columns;
    if (!r->sure && r->tsv.header_line)
        judge_cells(&r->judge, r->number, line,
                    columns->key > columns->value ? columns->key : columns->value);
    struct bytes key, value;
    const char *problem = tsv_split(columns, line, &key, &value);
    if (problem) {
        PROBLEM(r, "%s",
                tab ? problem
                    : "expected KEY<TAB>VALUE, but found no tab (--format csv reads commas and semicolons, "
                      "and --format env reads NAME=VALUE)");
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
    if (r->format == FORMAT_SCAN)
        return scan_record(r, key, value);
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

/* A filter such as grep separates a dump's lines from their mark, and the state would then become part of a plain value. */
static bool has_saved_state(struct bytes line)
{
    if (!memmem(line.data, line.len, "\t" LINES_STATE_WORD, strlen("\t" LINES_STATE_WORD)))
        return false;
    struct lines parsed = {.marked = true};
    struct saved_state saved = {0};
    bool found = lines_parse(&parsed, line) == 1 && parsed.state.len &&
                 saved_state_init(&saved, buf_bytes(&parsed.state)) == KV_OK;
    saved_state_deinit(&saved);
    lines_deinit(&parsed);
    return found;
}

static int record(struct records *r, struct bytes line)
{
    bool dump = r->format == FORMAT_DUMP || r->lines.marked;
    if (!dump && is_blank(line))
        return 0;
    if (!r->lines.marked && (dump || r->guessing) && has_saved_state(line)) {
        PROBLEM(r, "this line of a dump holds a mergeable key, so the line " LINES_MARK " must precede it");
        return KV_E_MALFORMED;
    }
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
    case FORMAT_DUMP:
        return r->guessing && !r->whole && !r->lines.marked ? presumed_dump_record(r, line)
                                                            : dump_record(r, line);
    case FORMAT_ENV: return env_record(r);
    case FORMAT_CSV: return csv_record(r, line);
    case FORMAT_JSON:
    case FORMAT_OBJECT:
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

int records_continue_quoted(struct records *r)
{
    struct bytes line;
    int rc = text_next(&r->lines.text, &line);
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
        if (r->lines.text.number == 1 && rdb_begins(line))
            return refuse_rdb(r);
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

static int restart(struct records *r)
{
    r->begun = r->lines.marked = false;
    csv_deinit(&r->csv);
    json_deinit(&r->json);
    object_deinit(&r->object);
    exports_deinit(&r->exports);
    return text_rewind(&r->lines.text);
}

/* A table with a header row and with cells that need their quotes is a spreadsheet's, if all of it can be read so. */
static bool is_spreadsheet(struct records *r)
{
    if (!r->tsv.header_line || !r->judge.sheet_line || r->judge.foreign_line || r->lines.marked ||
        restart(r) != KV_OK)
        return false;
    int rc;
    r->format = FORMAT_CSV;
    r->sure = true;
    do {
        rc = records_next(r);
    } while (rc == 1);
    r->sure = rc == 0 && r->csv.titled && r->csv.separator == '\t';
    r->format = r->sure ? FORMAT_CSV : FORMAT_TEXT;
    return r->sure;
}

/* Chooses the format of a file whose first line has left it open. */
static int decide(struct records *r)
{
    r->judge.no_scan |= r->lines.marked;
    if (r->env_evidence == ENV_LIKELY && !r->lines.marked) {
        r->format = FORMAT_ENV;
        return KV_OK;
    }
    return is_spreadsheet(r) ? KV_OK : apply_verdict(r);
}

/* Reads a file once to see what it is; nothing is in doubt behind a dump's mark. */
static int look(struct records *r)
{
    int rc;
    r->looking = true;
    do {
        rc = records_next(r);
    } while ((rc == 1 || rc == KV_E_MALFORMED) && !r->lines.marked && !r->sure);
    if (rc == KV_E_IO || rc == KV_E_INVALID || rc == KV_E_NO_MEMORY)
        return rc;
    rc = r->sure ? KV_OK : decide(r);
    r->looking = false;
    r->sure = true;
    if (r->format == FORMAT_DUMP || r->format == FORMAT_CSV)
        r->tsv.header_line = 0;
    r->tsv.rows = CSV_HELD_MAX; /* the search for a header is over */
    return rc ? rc : restart(r);
}

static enum record_format format_of(const char *name)
{
    static const struct {
        const char *end;
        enum record_format format;
    } NAMES[] = {{".csv", FORMAT_CSV},
                 {".json", FORMAT_JSON},
                 {".jsonl", FORMAT_JSON},
                 {".ndjson", FORMAT_JSON},
                 {".env", FORMAT_ENV}};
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
    if (rdb_is_open_file(fileno(file)))
        return refuse_rdb(r);
    r->whole = fstat(fileno(file), &s) == 0 && S_ISREG(s.st_mode) && ftello(file) == 0;
    return r->sure || !r->whole ? KV_OK : look(r);
}

void records_deinit(struct records *r)
{
    lines_deinit(&r->lines);
    buf_deinit(&r->raw);
    csv_deinit(&r->csv);
    json_deinit(&r->json);
    object_deinit(&r->object);
    exports_deinit(&r->exports);
    buf_deinit(&r->tsv.header);
}

void records_note_surplus(struct records *r)
{
    if (!r->surplus_line && !r->looking)
        r->surplus_line = r->number;
}

static void report_line(const char *kind, const char *path, uint64_t line, const char *text)
{
    if (line)
        fprintf(stderr, "kvcli: %s%s: line %llu %s\n", kind, path, (unsigned long long)line, text);
}

static void report_guess(const struct records *r, const char *path)
{
    const struct judge *j = &r->judge;
    if (r->format == FORMAT_SCAN && j->scan_line) {
        report_line("", path, j->scan_line,
                    "has the $'...' of scan --values, so such quotes were removed; --format tsv keeps them");
    } else if (r->format == FORMAT_SCAN && !j->no_escapes) {
        report_line("", path, j->escape_line,
                    "has a backslash, which was kept as scan --values prints it; --format dump reads it as "
                    "an escape");
    } else if (r->format == FORMAT_CSV) {
        report_line(
            "", path, j->sheet_line,
            "has a spreadsheet's quotes, so the quotes of all cells were removed; --format tsv keeps them");
    } else if (r->format == FORMAT_ENV && r->named != FORMAT_ENV) {
        fprintf(stderr, "kvcli: %s was read as a .env file\n", path);
    } else if (r->format <= FORMAT_DUMP) {
        report_line("warning: ", path, j->scan_line,
                    "has a $'...' that was kept as data, because other lines are not as scan --values prints "
                    "them; --format scan removes such quotes");
        report_line("warning: ", path, j->plain_quotes_line,
                    "has a value in quotes, which were kept as data; --format csv removes a spreadsheet's "
                    "quotes, and --format tsv keeps them");
    }
}

void records_report(const struct records *r, const char *path)
{
    if (r->guessing)
        report_guess(r, path);
    if (r->object.members && r->format != FORMAT_OBJECT)
        fprintf(stderr, "kvcli: %s was read as one JSON object whose members are the keys\n", path);
    report_line("warning: ", path, r->env.variable_line,
                "has a $ that may begin a variable, but no variable was expanded; single quotes mark a value "
                "as literal");
    report_line("warning: ", path, r->env.escape_line,
                "has \\n, \\r or \\t in double quotes, which was read as a control character; single quotes "
                "keep the backslash");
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
        return buf_printf(out, LINES_MARK "\n");
    if (r->tsv.header_line)
        return buf_printf(out, "%.*s\n", (int)r->tsv.header.len, (const char *)r->tsv.header.data);
    if (r->format != FORMAT_CSV || !r->csv.separator)
        return KV_OK;
    int rc = buf_printf(out, "sep=%c\n", r->csv.separator);
    if (rc == KV_OK && r->csv.titled && (rc = buf_append(out, buf_bytes(&r->csv.heading))) == KV_OK)
        rc = buf_append_byte(out, '\n');
    return rc;
}
