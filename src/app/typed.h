/* The reader of files that people type: users, TSIG keys, session tokens, transactions and plans. It decodes a file as
 * text.h does, and also drops what editors leave behind. Data files use text.h directly, because their spaces and
 * carriage returns may belong to a value. */
#ifndef APP_TYPED_H
#define APP_TYPED_H

#include "app/text.h"

struct typed {
    uint64_t number;     /* The line that was read last, or that has the problem. The first line is 1. */
    const char *problem; /* It is NULL unless reading has failed. */
    /* Private. */
    struct text text;
    struct buf lines;
    char *rest; /* The unread part of `lines`, or NULL. */
};

/* The caller closes the file. */
void typed_init(struct typed *t, FILE *file);
void typed_deinit(struct typed *t);

/* Returns the next line, or NULL at the end or after a problem. LF, CR LF and CR each end a line. Spaces and tabs around the
 * line are dropped, except for one behind a backslash. The caller may modify the line until the next call. */
char *typed_line(struct typed *t);

/* As typed_line, but skips empty lines and those that begin with '#'. A lookalike at either end of a line is a problem. */
char *typed_entry(struct typed *t);

/* Returns a problem if the text has a character that only looks like a space or a quote, and otherwise NULL. */
const char *typed_lookalike(struct bytes text);

#endif
