/* What lines of key<TAB>value tell about the program that wrote them. A backslash may be the text's own, or
 * an escape of a dump of version 0.1, which had no mark; quotes may be the text's own, a spreadsheet's, or
 * the $'...' of scan --values. */
#ifndef CMD_KVCLI_JUDGE_H
#define CMD_KVCLI_JUDGE_H

#include "base/bytes.h"

/* Lines are counted from 1; 0: there is none. */
struct judge {
    uint64_t escape_line;       /* the first with what a dump would mean as an escape */
    uint64_t foreign_line;      /* the first that is not UTF-8 */
    uint64_t quoted_line;       /* the first with quotes as only a spreadsheet sets them */
    uint64_t sheet_line;        /* The first with a cell that a spreadsheet has to quote. */
    uint64_t plain_quotes_line; /* The first with a value in quotes that no spreadsheet needs. */
    uint64_t scan_line;         /* The first with a $'...' exactly as scan --values prints it. */
    bool no_scan;               /* A field is not as scan --values prints it. */
    bool no_escapes;            /* a backslash that begins none */
    bool json;                  /* a value is JSON as it stands, and none with its escapes undone */
    bool no_dump;               /* a control character: dumps escape them all */
    bool control_escape;        /* \x00 to \x1f: what a dump writes of binary data */
    uint64_t pairs, rising;     /* of lines; whose keys are in token order, as a dump's */
    uint64_t token;
};

enum verdict {
    VERDICT_TEXT,    /* everything means itself */
    VERDICT_DUMP,    /* escapes are escapes */
    VERDICT_SCAN,    /* $'...' is quoting, and all else means itself */
    VERDICT_FOREIGN, /* text in an encoding that must be named */
    VERDICT_ESCAPES, /* escapes or not: the user must say */
    VERDICT_QUOTES,  /* a spreadsheet's quotes or not: the same */
};

/* Looks at a line. `key` and `value` as they stand there; `meant`: the key with its escapes undone.
 * `windows`: the file comes from there, as those of many spreadsheets do. */
void judge_line(struct judge *j, uint64_t number, struct bytes key, struct bytes value, struct bytes meant,
                bool windows);

/* Looks at all cells of a row below a header. A tab inside one of the first `columns_read` cells shifts the key or value. */
void judge_cells(struct judge *j, uint64_t number, struct bytes line, size_t columns_read);

enum verdict judge_verdict(const struct judge *j);

#endif
