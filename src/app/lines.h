/* What kvcli dump writes: lines of key<TAB>value with the escapes \t \n \\ \xHH, between two marks. A
 * third column is the time at which the key expires, in ms since 1970. For a causal key, a counter or a
 * set, the value is the plain view, and the third column is "state " and the whole state in base64. */
#ifndef CMD_LINES_H
#define CMD_LINES_H

#include "app/text.h"

/* A mark is a line that begins so and has no tab. Every release since 0.2.0 skips such a line. Up to 0.8.0, a dump had
 * only one mark, before the first line that needed escapes or a third column. */
#define LINES_MARK "#gureum-escapes"
#define LINES_BEGIN \
    LINES_MARK      \
    ": beginning of a dump; escapes: \\t \\n \\\\ \\xHH; third column: expiry (ms since 1970) or state"
#define LINES_END            LINES_MARK ": end of the dump"
#define LINES_END_INCOMPLETE LINES_MARK ": end of an incomplete dump"

#define LINES_STATE_WORD "state "

struct lines {
    struct text text;
    bool marked;     /* A mark has been read. */
    bool unfinished; /* A dump has begun, and its last line has not been read. */
    bool incomplete; /* A dump has said that it lacks keys. */
    struct buf key, value;
    struct buf state;    /* Of a mergeable key; otherwise empty. */
    uint64_t expires_ms; /* 0: never */
};

void lines_init(struct lines *l, FILE *file);
void lines_deinit(struct lines *l);

/* The next line into l->key and l->value. 1: there is one, 0: the end, negative: KV_E_MALFORMED (no tab, a
 * bad escape, an empty key, a dump without its end: `l->text.number` says where; reading may go on), KV_E_IO. Empty lines are
 * skipped. Escapes are read in front of the mark too: dumps of version 0.1 have none. */
int lines_next(struct lines *l);

/* The same of one line that was read; 0: it is empty, or the mark. */
int lines_parse(struct lines *l, struct bytes line);

/* Appends a line. `state` is empty unless the key is mergeable, and such a key never expires. */
int lines_write(struct bytes key, struct bytes value, uint64_t expires_ms, struct bytes state,
                struct buf *out);

bool lines_is_mark(struct bytes line);

/* Appends a field with its escapes. */
int lines_escape(struct bytes field, struct buf *out);

/* Undoes the escapes of one field. KV_E_MALFORMED. */
int lines_unescape(struct bytes field, struct buf *out);

#endif
