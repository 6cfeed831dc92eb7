/* The stages of a put or a delete (docs/internals/requests.md#ordered-writes). The put is offered to its
 * replicas, and confirmed in a Paxos round if they do not find it in order. Once W nodes have stored it, a
 * failure only makes it unordered. */
#ifndef CLIENT_ORDERING_H
#define CLIENT_ORDERING_H

#include "model/message.h"

struct client;
struct client_request;

enum put_stage {
    PUT_STORING,
    PUT_STORED,     /* The result is filled in, but the verdict is open. */
    PUT_CONFIRMING, /* The request is routed and repeated like a conditional write. */
    PUT_PROPOSING,  /* The same, for a strict put that was not offered, and so is stored nowhere yet. */
};

static inline bool put_stage_is_round(enum put_stage stage)
{
    return stage == PUT_CONFIRMING || stage == PUT_PROPOSING;
}

/* Whether the request is a put that its quorum can order. */
bool client_offers(const struct client_request *r);

/* W nodes have stored the put, and the result is filled in. Finishes the put, or begins to confirm it. */
void client_put_judged(struct client *c, uint64_t now_us, struct client_request *r, enum put_verdict verdict);

/* Sends a strict put straight to its proposer. An offer that races with a ring change may be left without a verdict. */
void client_put_propose(struct client_request *r);

/* A proposer has answered the confirmation. */
void client_put_confirmed(struct client *c, uint64_t now_us, struct client_request *r,
                          const struct msg_response *m);

/* A put that may be stored cannot be ordered. It has no try left. */
void client_put_give_up(struct client *c, uint64_t now_us, struct client_request *r);

#endif
