/* Keys and values out of a file, in the formats that load and check read: what kvcli dump or scan --values wrote,
 * tab-separated text, CSV as spreadsheets save it, .env files, JSON, exports of Consul and etcd. Which one it is and how it is encoded is found
 * out where the file leaves no doubt; else it is refused, with the line and what to say.
 *
 * The output of scan --values is recognised by its $'...' quotes. TSV with a header row loses its quotes if a quoted cell contains a
 * tab, a quote or a line break. A flat JSON object with a member named key or value needs --format object. */
#ifndef CMD_KVCLI_RECORDS_H
#define CMD_KVCLI_RECORDS_H

#include <jansson.h>

#include "app/lines.h"
#include "cmd/kvcli/data/judge.h"
#include "cmd/kvcli/data/pieces.h"
#include "kv_causal.h"

/* FORMAT_TEXT: tab-separated, by default. */
enum record_format {
    FORMAT_TEXT,
    FORMAT_DUMP,
    FORMAT_SCAN,
    FORMAT_TSV,
    FORMAT_CSV,
    FORMAT_ENV,
    FORMAT_JSON, /* This format and the following ones are JSON. */
    FORMAT_OBJECT,
    FORMAT_CONSUL,
    FORMAT_ETCD
};

/* How many rows may stand above a heading. */
#define CSV_HELD_MAX 20u

struct csv {
    char separator;    /* 0: not known yet */
    size_t columns[2]; /* where keys and values are, from 0 */
    uint64_t passed;   /* the line of the heading, if rows above it were passed over as titles */
    /* Private. */
    struct buf heading; /* as it stands in the file */
    bool titled;        /* there is one */
    bool known;         /* whether there is one */
    bool spaced;        /* a space stands behind every separator, and belongs to it: so in the heading */
    bool data, gap;     /* among the rows held is one with two cells; an empty one came behind it */
    uint64_t last;      /* line that was read of them */
    struct {
        uint64_t number;
        struct buf raw;
    } held[CSV_HELD_MAX];
    size_t held_count, held_at;
};

/* JSON objects that do not have a line each. */
struct json_spread {
    bool known, on;   /* whether it is so */
    struct buf text;  /* from the object on that is being read */
    size_t begin, at; /* of that object; how far it was looked through */
    size_t depth;     /* of brackets there; 0: none has begun */
    bool quoted;
    bool in_array;
    uint64_t objects; /* How many have been parsed. */
    /* The first object is flat only if no line follows it, because the records of other programs look the same. */
    struct buf first, after_first;
    uint64_t first_line;
};

struct flat_object {
    json_t *members; /* NULL: the file has no flat object. */
    void *next;      /* An iterator of `members`. */
};

/* The first lines of a .env file that other programs may read differently, or 0. */
struct env_file {
    uint64_t variable_line, escape_line;
};

/* What the lines of a file without a known format have shown. */
enum env_evidence { ENV_ONLY_COMMENTS, ENV_LIKELY, ENV_EXCLUDED };

/* Positions from 0, and the number of columns. */
struct tsv_columns {
    size_t key, value, count;
};

struct tsv {
    uint64_t header_line; /* 0: there is no header row */
    /* Private. */
    struct tsv_columns columns;
    struct buf header;
    uint64_t rows, last_line; /* rows seen while a header may still come, and the line of the latest */
    bool data;                /* one of those rows has a value */
};

/* What the exports of Consul and etcd in the file contained. */
struct exports {
    enum record_format seen; /* FORMAT_TEXT: neither */
    uint64_t flagged;        /* Consul entries with flags */
    bool leased;             /* The current record is an etcd key with a lease. */
    bool truncated;          /* the export, or a JSON dump, says that it lacks keys */
    bool undecoded;          /* an entry was read literally only because its "flags" is not a number */
    /* Private. */
    json_t *entries; /* etcd's "kvs" */
    size_t next;
    char scope[160]; /* Consul's partition and namespace */
};

#define RECORD_FORMATS "dump, tsv, csv, json, object, env, scan, consul or etcd"

/* One of RECORD_FORMATS; false: none of them. */
bool records_format(const char *word, enum record_format *out);

struct records {
    struct lines lines; /* its key, value, state and expires_ms are the record's */
    enum record_format format;
    uint64_t ttl_ms; /* of a record that gives a duration instead of expires_ms; 0: none */
    bool typed;      /* The record names its type. Without a state, that type is plain. */
    struct piece_place piece;
    bool was_paged;        /* The value is a collection that was stored in pages. */
    uint64_t surplus_line; /* The first line with a field or column that is not read, or 0. */
    uint64_t number;       /* of the record's first line */
    struct buf raw;        /* the record as it stands in the file, in UTF-8 */
    char problem[300];     /* why a record, or the rest of the file, cannot be read */
    bool assumed;          /* to be a dump of version 0.1, which nothing says for certain */
    struct csv csv;
    struct tsv tsv;
    struct exports exports;
    /* Private. */
    enum record_format named; /* by the end of the file's name; FORMAT_TEXT: nothing */
    bool whole;               /* the file is there to its end, and can be read twice */
    bool begun;               /* the first line was there */
    bool guessing;            /* the format was not named */
    bool sure;                /* the format was named, or found out */
    bool looking;             /* through the whole file, to find out */
    struct judge judge;
    struct json_spread json;
    struct flat_object object;
    struct env_file env;
    enum env_evidence env_evidence;
};

/* `name`: of the file; one that ends in .csv is CSV. `encoding`: as text_init takes it. Looks at the whole
 * file where it can be read twice. KV_E_INVALID: refused, r->problem says why, nothing was read; KV_E_IO
 * (errno). */
int records_init(struct records *r, FILE *file, const char *name, enum record_format format,
                 const char *encoding);
void records_deinit(struct records *r);

/* Prints which lines, columns and fields of the file were not read as data, and which of two readings was chosen. */
void records_report(const struct records *r, const char *path);

/* 1: a record; 0: the end; KV_E_MALFORMED: this is none, go on; KV_E_INVALID: refused from here on; KV_E_IO.
 */
int records_next(struct records *r);

/* Checks the state of the current record against its value, and returns the key's type. Only the state is stored, so an
 * edit of the value would be lost. Returns KV_E_MALFORMED with r->problem, or KV_E_NO_MEMORY. */
int records_check_state(struct records *r, enum kv_kind *kind);

/* The current record has a field or column that is not read. */
void records_note_surplus(struct records *r);

/* Appends the next line to r->raw, because a quoted field continues there. */
int records_continue_quoted(struct records *r);

/* What must stand in front of r->raw, so that it is read in the same way from another file. */
int records_head(const struct records *r, struct buf *out);

/* csv.c, json_lines.c: the record that begins with `line`, as records_next; 0: with the next line,
 * or it waits. */
int csv_record(struct records *r, struct bytes line);
int json_record(struct records *r, struct bytes line);

/* The next record of what was read already; 0: there is none. */
int csv_waiting(struct records *r);
int json_waiting(struct records *r);

/* At the end of the file. csv_end: whether rows wait that were held back. json_end: KV_E_MALFORMED, if an object
 * was not whole. */
bool csv_end(struct records *r);
int json_end(struct records *r);

/* tsv.c. tsv_read_header: whether `line` is a header row. tsv_split: NULL, or why the row is not a record. */
bool tsv_read_header(struct bytes line, struct tsv_columns *out);
bool tsv_is_quoted_header(struct bytes line); /* which shows that a spreadsheet quoted the whole file */
const char *tsv_split(const struct tsv_columns *columns, struct bytes line, struct bytes *key,
                      struct bytes *value);

/* Removes the first column from `rest` and returns it. After the last column, rest->data is NULL. */
struct bytes tsv_take_column(struct bytes *rest);

/* env_file.c. env_record reads r->raw, and returns as csv_record does. */
bool env_is_comment(struct bytes line);
bool env_is_assignment(struct bytes line);
int env_record(struct records *r);

/* json_object.c. An object may be flat unless it resembles a record or an error of kvcli. object_begin takes valid JSON.
 * It and object_waiting return as json_record and json_waiting do. */
bool object_may_be_flat(json_t *o);
int object_begin(struct records *r, struct bytes text);
int object_waiting(struct records *r);
void object_deinit(struct flat_object *f);

/* exports.c. exports_format: FORMAT_CONSUL, FORMAT_ETCD or FORMAT_JSON, judged by the object's fields. The others
 * return as json_record and json_waiting do. */
enum record_format exports_format(const json_t *o);
int exports_consul(struct records *r, const json_t *o);
int exports_etcd(struct records *r, const json_t *o);
int exports_waiting(struct records *r);
void exports_deinit(struct exports *e);

/* As before the first line. */
void csv_deinit(struct csv *c);
void json_deinit(struct json_spread *j);

/* Whether a line with tabs is a heading, or JSON, and no record. */
bool csv_is_heading(struct bytes line);
bool json_whole(struct bytes line);

/* The bracket or brace with which a non-empty line begins after its spaces, or 0. */
char json_opening(struct bytes line);

#endif
