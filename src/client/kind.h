/* The boundary between libkv's engine and the kinds of request.
 *
 * The engine (submit.c, request.c, try.c, answer.c, route.c, coordinator.c) admits, routes, retries and hedges a request
 * without knowing what it asks. A kind supplies the rest: the rules for the engine, and the functions below.
 * kinds/kinds.h lists the kinds, and says how to add one. */
#ifndef CLIENT_KIND_H
#define CLIENT_KIND_H

#include "client/client.h"

struct client_node;
struct client_request;
struct try;

enum request_route {
    ROUTE_NODE,          /* Any node answers for itself, even if the cluster has a hub. */
    ROUTE_CLUSTER,       /* Any node answers for the cluster, unless the cluster has a hub. */
    ROUTE_VOTER,         /* The same, in any data centre, because a member without replicas has no vote. */
    ROUTE_COORDINATOR,   /* Any node, which collects a quorum. The routes below do that for one key. */
    ROUTE_NEAR_REPLICA,  /* A replica that answers quickly. */
    ROUTE_FIRST_REPLICA, /* The first replica that responds, so that the writes of a key queue on one node. */
    ROUTE_PROPOSER, /* The first replica that is not down, because two proposers would preempt each other. */
};

/* Whether a request may be sent again when a node may already have applied it. */
enum request_repeat {
    REPEAT_FREELY, /* It is idempotent, so several nodes may have it at once. */
    REPEAT_DEDUPLICATED, /* A Paxos round recognises its id. It moves to another node only when the first has failed. */
    REPEAT_PINNED, /* Only the process that received it remembers the outcome, so it may go nowhere else. */
};

enum request_effect {
    EFFECT_NONE,
    EFFECT_CONTROL,  /* It changes a node or the ring, and reports no unknown outcome. */
    EFFECT_PREPARES, /* It is a write, but the current round only reads. */
    EFFECT_WRITES,   /* The current round may apply the request's row. */
    EFFECT_REWRITES, /* The same, for a row that is stored already, and must therefore keep its version. */
};

/* What libkv may ask of the key's replicas itself, instead of asking a coordinator (coordinator.c). */
enum request_direct {
    DIRECT_NONE,
    DIRECT_READ,         /* The value, from R replicas. */
    DIRECT_READ_STATE,   /* The same, with the whole state of a mergeable key. */
    DIRECT_READ_DECIDED, /* The value for which a majority vouches. */
    DIRECT_VERSION,      /* The versions of a majority, before a write. */
    DIRECT_WRITE,
    DIRECT_OFFER, /* A write on which each replica gives its verdict. */
};

enum request_lane {
    LANE_WINDOW, /* It waits for its turn in a window (window.c). */
    LANE_BYPASS, /* Its owner limits the requests in flight and keeps their time. */
    LANE_URGENT, /* The same, and it overtakes the others on a connection, which may be waiting for its locks. */
};

/* How the engine treats a request. A kind may change the rules between two rounds. The order of each enum matters. */
struct request_rules {
    enum request_route route;
    enum request_repeat repeat;
    enum request_effect effect;
    enum request_direct direct;
    enum request_lane lane;
};

struct request_kind {
    enum message_type question, answer; /* MSG_RING_GET: the handle's ring is the answer, if it is current. */
    struct request_rules rules;         /* The rules with which a request begins. */
    uint64_t patience_us; /* The wait before a second node is asked; 0: the node's usual time. */

    /* These two serve a request that goes to a node. `fill` writes the body of the question, and is NULL if there is none. `judge`
     * finishes the request, begins its next round, or reports a refusal. */
    void (*fill)(struct client *c, uint64_t now_us, struct client_request *r, struct message *m);
    void (*judge)(struct client *c, uint64_t now_us, const struct try *t, const struct message *m);
    /* This takes their place when libkv asks the replicas itself, as it normally does for gets and puts. `p` has completed the
     * quorum. It is NULL for a kind whose rule is always DIRECT_NONE. */
    void (*judge_quorum)(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct client_node *p);
    /* Completes the result in `r->done`, which has its status and the engine's explanation. */
    void (*finish)(struct client *c, uint64_t now_us, struct client_request *r);

    /* The remaining functions may be NULL. */

    /* Refuses an invalid order of LANE_WINDOW with a negative status. Otherwise returns the size of what it sends besides `o->value`. */
    int (*check)(struct client *c, const struct client_order *o);
    /* Copies the order into the kind's state, which is zero so far. `release` frees that state. */
    int (*init)(struct client *c, struct client_request *r, const struct client_order *o);
    void (*release)(struct client_request *r);
    /* These two replace client_window_wait and client_window_overdue. */
    void (*enter)(struct client *c, uint64_t now_us, struct client_request *r);
    void (*overdue)(struct client *c, uint64_t now_us, struct client_request *r);
    /* Returns why the request must not be sent to `p`, or KV_OK. After KV_E_WRONG_RING it goes to another node.
     * A direct write needs this function. */
    int (*objection)(const struct client *c, struct client_request *r, const struct client_node *p);
    /* Replaces client_request_give_up. */
    void (*give_up)(struct client *c, uint64_t now_us, struct client_request *r, int status);
};

#endif
