/* What Redis clients send: a command is an array of byte strings (RESP), or one typed line. Pure: bytes in,
 * words out.
 *
 *     *2\r\n $3\r\nGET\r\n $8\r\ngreeting\r\n          get "greeting"\r\n
 */
#ifndef GATE_RESP_H
#define GATE_RESP_H

#include "base/buf.h"

#define RESP_LINE_MAX_BYTES 65536u       /* of a typed command, and of a length */
#define RESP_WORDS_MAX      (1u << 20)   /* of a command */
#define RESP_BULK_MAX_BYTES (512u << 20) /* Redis's own limit: what says more is no RESP */

/* The same for those who have not said who they are, as in Redis. */
#define RESP_STRANGER_WORDS_MAX 10u
#define RESP_STRANGER_MAX_BYTES 16384u /* of a word */

enum resp_result {
    RESP_MORE,    /* the command is not whole yet */
    RESP_SKIP,    /* it is too large to be kept: drop `used` bytes, and go on with those behind them */
    RESP_COMMAND, /* `count` words, in the first `used` bytes; none: an empty line */
    RESP_REFUSED, /* it ends with the first `used` bytes, and was too large */
    RESP_BROKEN,  /* this is no RESP: `why` */
};

struct resp_word {
    size_t from, len;
};

/* {0}: at the beginning of a command. */
struct resp {
    bool stranger; /* set before a call */
    struct resp_word *words;
    uint32_t count, cap;
    uint32_t wanted; /* words that are to come, as the array said */
    size_t at;       /* read so far */
    size_t bulk;     /* of the word that is read: its length, and that of its end of line */
    bool in_word;    /* its length is known */
    bool dropping;   /* the command is too large */
    bool typed;      /* the words are in `text` */
    struct buf text;
    char why[64];
};

/* `in` begins where the command does (after RESP_SKIP: where that said), and has all that it had at the last
 * call. A command of more than `limit` bytes is read to its end and refused. */
enum resp_result resp_next(struct resp *r, struct bytes in, size_t limit, size_t *used);

/* Word `i` of a whole command, in the same bytes. */
struct bytes resp_word(const struct resp *r, struct bytes in, uint32_t i);

/* How many bytes of the word that is read are missing. */
size_t resp_missing(const struct resp *r, size_t have);

void resp_reset(struct resp *r); /* for the next command */
void resp_deinit(struct resp *r);

#endif
