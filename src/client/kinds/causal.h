/* The calls of kv_causal.h in the core of libkv. causal.c has their kinds. */
#ifndef CLIENT_CAUSAL_H
#define CLIENT_CAUSAL_H

#include "client/client.h"

struct client_request;

struct causal_request {
    enum kv_causal_action action;
    struct operation operation;
    struct row state;      /* The row of the answer, which is kept until the request is released. */
    int64_t number;        /* As in msg_response. */
    uint8_t refusal;       /* enum causal_refusal */
    struct blob *encoded;  /* Owns the result's `state`. */
    struct stamp ballot;   /* The outer stamp, if the nodes store `state` wrapped. */
    bool guarded;          /* As in struct msg_read_reply. */
    struct blob *inflated; /* Owns a sibling that was stored compressed. */
    void *lists;           /* Owns the result's values, vector and context. */
};

/* Results (causal_result.c). */

void client_causal_release(struct causal_request *causal);
enum kv_kind client_kind_of(const struct row *row);

/* Fills the result from the row of an answer, and changes `*status` if a read finds the wrong kind. KV_E_CORRUPT,
 * KV_E_NO_MEMORY. */
int client_causal_result(struct client *c, struct client_request *r, const struct row *row, int *status);

/* As keyed_result_value, but a mergeable row yields the value that a plain read shows. */
int client_result_flattened(struct client_request *r, const struct row *row);

/* Explains a status that is specific to mergeable keys, or returns NULL. */
const char *client_causal_why(struct client_request *r, int status);

#endif
