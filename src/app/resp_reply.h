/* The reader of RESP replies, for Lua scripts, kvcli import and kvbench. It neither copies nor allocates. The elements of an
 * aggregate are read as further replies. */
#ifndef APP_RESP_REPLY_H
#define APP_RESP_REPLY_H

#include "base/bytes.h"

enum resp_type {
    RESP_NONE,
    RESP_STATUS,
    RESP_ERROR,
    RESP_INTEGER,
    RESP_STRING,
    RESP_ARRAY,
    RESP_NULL, /* A string or an array with a negative length. */
    RESP3_NULL,
    RESP3_DOUBLE,
    RESP3_MAP,
    RESP3_SET,
};

struct resp_reply {
    enum resp_type type;
    int64_t number;    /* An integer, or the length of a string or an aggregate. */
    struct bytes text; /* The rest of the first line, or the string that resp_reply_take has read. */
};

/* Both return KV_E_AGAIN for incomplete input and KV_E_INVALID for malformed input, and advance `in` only on success.
 * resp_reply_take_head leaves a string's bytes and their CRLF to the caller. */
int resp_reply_take_head(struct bytes *in, struct resp_reply *out);
int resp_reply_take(struct bytes *in, struct resp_reply *out);

#endif
