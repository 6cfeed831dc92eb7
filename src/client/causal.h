/* The calls of kv_causal.h in the core of libkv. A read is a get that asks for the state. A write goes to one node, and
 * after an unknown outcome only to the same process again, which remembers whether it has applied the write. */
#ifndef CLIENT_CAUSAL_H
#define CLIENT_CAUSAL_H

#include "client/client.h"

struct client_node;
struct client_request;

struct causal_request {
    enum kv_causal_action action;
    struct operation operation;
    struct client_node *actor; /* The node to which the write was last sent. */
    uint64_t process;          /* The process that ran there at that time. */
    struct row state;          /* The row of the answer, which is kept until the request is released. */
    int64_t number;            /* As in msg_response. */
    uint8_t refusal;           /* enum causal_refusal */
    struct blob *encoded;      /* Owns the result's `state`. */
    struct stamp ballot;       /* The outer stamp, if the nodes store `state` wrapped. */
    bool guarded;              /* As in struct msg_read_reply. */
    struct blob *inflated;     /* Owns a sibling that was stored compressed. */
    void *lists;               /* Owns the result's values, vector and context. */
};

/* Requests (causal.c). */

/* Returns why the order is invalid, or NULL if it is valid. */
const char *client_causal_invalid(const struct client_order *o);

/* The size of the payload that the order needs, at most. */
uint64_t client_causal_bytes(const struct client_order *o);

/* KV_E_NO_MEMORY, or KV_E_INVALID for a context that cannot be decoded. */
int client_causal_fill(struct client *c, struct client_request *r, const struct client_order *o);
void client_causal_release(struct causal_request *causal);

/* Whether the write may have been applied, so that only `causal.actor` may receive it. */
bool client_causal_bound(const struct client_request *r);

/* Whether the node that the write is bound to has failed for good. */
bool client_causal_orphaned(const struct client_request *r);

/* Whether `p` is about to leave the ring. It would refuse the write, or exit first and leave the outcome unknown. */
bool client_causal_must_avoid(const struct client *c, const struct client_request *r,
                              const struct client_node *p);

/* Called before the write is sent to `p`. Returns false if the request has ended instead. */
bool client_causal_sending(struct client *c, uint64_t now_us, struct client_request *r,
                           struct client_node *p);

/* Results (causal_result.c). */

enum kv_kind client_kind_of(const struct row *row);

/* Fills the result from the row of an answer, and changes `*status` if a read finds the wrong kind. KV_E_CORRUPT,
 * KV_E_NO_MEMORY. */
int client_causal_result(struct client *c, struct client_request *r, const struct row *row, int *status);

/* Explains a status that is specific to mergeable keys, or returns NULL. */
const char *client_causal_why(struct client_request *r, int status);

#endif
