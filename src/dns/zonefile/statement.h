/* Splits a zone file into statements: lines without their comments, joined while a parenthesis is open. */
#ifndef CMD_KVCLI_ZONEFILE_STATEMENT_H
#define CMD_KVCLI_ZONEFILE_STATEMENT_H

#include "app/text.h"

struct dns_statement {
    struct buf text;
    struct buf comment; /* the last comment in the statement, without its semicolon */
    uint64_t line;      /* where the statement begins */
    bool indented;      /* so a record belongs to the previous owner name */
};

void dns_statement_deinit(struct dns_statement *st);

/* Returns 1 for a statement and 0 at the end of the file. Otherwise sets `*problem` and returns KV_E_MALFORMED if the
 * next line can be read, or KV_E_IO if it cannot. */
int dns_statement_read(struct dns_statement *st, struct text *file, const char **problem);

#endif
