/* Reads the keys and values of a file for load and check. The format comes from --format, the file's extension, or an
 * unmistakable beginning: a dump's mark, JSON's bracket, or a header row. Any other file has literal KEY<TAB>VALUE lines.
 * Reading stops at the first line that does not fit the format, or that has a second reading although no format was named. */
#ifndef CMD_KVCLI_RECORDS_H
#define CMD_KVCLI_RECORDS_H

#include <jansson.h>

#include "app/lines.h"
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

/* A header row is looked for in this many lines. */
#define RECORDS_AHEAD_LINES 20u

struct csv {
    char separator;       /* 0: none fits. */
    size_t columns[2];    /* where keys and values are, from 0 */
    size_t width;         /* The number of columns, up to the last one that the header names. */
    uint64_t header_line; /* 0: there is no header row. */
    /* Private. */
    struct buf heading; /* as it stands in the file */
    bool spaced;        /* a space stands behind every separator, and belongs to it: so in the heading */
    bool probing;       /* The row is a line that was read ahead, so an open quote does not continue. */
};

/* The position in a sequence of JSON objects, which may stand in arrays. */
struct json_spread {
    struct bytes rest; /* What is unread of the current line. */
    size_t arrays;     /* How many are open. */
    uint64_t objects;  /* How many have been parsed. */
};

struct flat_object {
    json_t *members; /* NULL: the file has no flat object. */
    void *next;      /* An iterator of `members`. */
};

/* What the exports of Consul and etcd in the file contained. */
struct exports {
    enum record_format seen; /* FORMAT_TEXT: neither */
    uint64_t flagged;        /* Consul entries with flags */
    bool leased;             /* The current record is an etcd key with a lease. */
    bool truncated;          /* the export, or a JSON dump, says that it lacks keys */
    /* Private. */
    json_t *entries; /* etcd's "kvs" */
    size_t next;
    bool has_values; /* An etcd entry had a value. */
    bool is_literal; /* A record has shown that the file is not a part of an export. */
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
    bool is_listing;       /* The file is the output of scan --values, as --format or a $'...' shows. */
    uint64_t line;         /* The number of the line that records_line returned last. */
    struct csv csv;
    struct exports exports;
    /* Private. */
    bool format_named; /* by --format, so no line has a second reading */
    struct buf ahead[RECORDS_AHEAD_LINES];
    size_t ahead_count;
    struct piece_place next_piece; /* Its total is 0 unless a collection is unfinished. */
    struct buf piece_key;
    struct json_spread json;
    struct flat_object object;
};

/* `encoding` is as text_init takes it. If the file can be read twice, this function validates all of it first. It fails as
 * records_next does, or with KV_E_INVALID if r->problem concerns the whole file. */
int records_init(struct records *r, FILE *file, const char *name, enum record_format format,
                 const char *encoding);
void records_deinit(struct records *r);

/* Prints which lines, columns and fields of the file were not read as data. */
void records_report(const struct records *r, const char *path);

/* 1: a record; 0: the end. Every error ends the reading: KV_E_MALFORMED (r->problem, in line r->number), KV_E_IO (errno), or
 * KV_E_NO_MEMORY. */
int records_next(struct records *r);

/* Checks the state of the current record against its value, and returns the key's type. Only the state is stored, so an
 * edit of the value would be lost. Returns KV_E_MALFORMED with r->problem, or KV_E_NO_MEMORY. */
int records_check_state(struct records *r, enum kv_kind *kind);

/* Sets r->problem, and returns KV_E_MALFORMED. */
int records_refuse(struct records *r, const char *problem);

/* The next line, which is valid until the next call. Returns as records_next does. */
int records_line(struct records *r, struct bytes *line);

/* Appends the next line to r->raw, because a quoted field continues there. */
int records_continue_quoted(struct records *r);

/* What must stand in front of r->raw, so that it is read in the same way from another file. */
int records_head(const struct records *r, struct buf *out);

/* csv.c. csv_begin looks in r->ahead for the separator and a header row. If it finds a header, the file is a table.
 * csv_record reads r->raw as records_next does, but returns 0 for an empty row. */
int csv_begin(struct records *r);
int csv_record(struct records *r);
bool csv_is_header(struct bytes key, struct bytes value);

/* json_lines.c. json_next returns as records_next does. json_member ignores the letter case of the name. */
bool json_begins(struct bytes line);
int json_next(struct records *r);
json_t *json_member(const json_t *o, const char *name);

/* tsv.c. tsv_record returns as csv_record does. tsv_unquote removes the $'...' of scan --values from the current record. */
int tsv_record(struct records *r);
int tsv_unquote(struct records *r);

/* A line of a listing may resemble a header row or another format. It loads back if scan then puts its key in $'...'. */
bool tsv_is_doubtful(struct bytes line);
int tsv_quote_key(struct bytes key, struct buf *line);

/* env_file.c. env_record reads r->raw, and returns as csv_record does. */
bool env_is_comment(struct bytes line);
bool env_is_assignment(struct bytes line);
int env_record(struct records *r);

/* json_object.c. An object may be flat unless it resembles a record or an error of kvcli. object_begin takes valid JSON.
 * It and object_waiting return as records_next does, with 0 after the last member. */
bool object_may_be_flat(json_t *o);
int object_begin(struct records *r, struct bytes text);
int object_waiting(struct records *r);
void object_deinit(struct flat_object *f);

/* exports.c. exports_format: FORMAT_CONSUL, FORMAT_ETCD or FORMAT_JSON, judged by the object's fields. The others
 * return as records_next does. exports_check_literal refuses a plain record that may be an entry of an export. */
enum record_format exports_format(const json_t *o);
int exports_consul(struct records *r, const json_t *o);
int exports_etcd(struct records *r, json_t *o);
int exports_check_literal(struct records *r, const json_t *o);
int exports_waiting(struct records *r);
void exports_deinit(struct exports *e);

#endif
