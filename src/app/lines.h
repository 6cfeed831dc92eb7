/* What kvcli dump writes: lines of key<TAB>value. They are plain as long as they can be; in front of the
 * first that needs escapes, or has a time to live, stands a mark. From there on \t \n \\ \xHH are read, and a
 * third column is the time at which the key expires, in ms since 1970. For a causal key, a counter or a
 * set, the value is the plain view, and the third column is "state " and the whole state in base64. */
#ifndef CMD_LINES_H
#define CMD_LINES_H

#include "app/text.h"

/* The mark: a line that begins so and has no tab. */
#define LINES_MARK "#gureum-escapes"

#define LINES_STATE_WORD "state "

struct lines {
    struct text text;
    bool marked;
    struct buf key, value;
    struct buf state;    /* Of a mergeable key; otherwise empty. */
    uint64_t expires_ms; /* 0: never */
};

void lines_init(struct lines *l, FILE *file);
void lines_deinit(struct lines *l);

/* The next line into l->key and l->value. 1: there is one, 0: the end, negative: KV_E_MALFORMED (no tab, a
 * bad escape, an empty key: `l->text.number` says where; reading may go on), KV_E_IO. Empty lines are
 * skipped. Escapes are read in front of the mark too: dumps of version 0.1 have none. */
int lines_next(struct lines *l);

/* The same of one line that was read; 0: it is empty, or the mark. */
int lines_parse(struct lines *l, struct bytes line);

/* Writes a line, and the mark where it is needed (`*marked`). */
int lines_write(struct bytes key, struct bytes value, uint64_t expires_ms, bool *marked, struct buf *out);

/* The same for a mergeable key, which never expires. */
int lines_write_mergeable(struct bytes key, struct bytes value, struct bytes state, bool *marked,
                          struct buf *out);

/* Whether a field is `word`, ignoring case and surrounding spaces, as in a header row. */
bool lines_is_word(struct bytes field, const char *word);

/* Appends the mark. */
int lines_write_mark(struct buf *out);

/* Appends a field with its escapes. */
int lines_escape(struct bytes field, struct buf *out);

/* Undoes the escapes of one field. KV_E_MALFORMED. */
int lines_unescape(struct bytes field, struct buf *out);

#endif
