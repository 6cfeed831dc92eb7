/* Reads one key until the result includes what a session has seen of it. The steps are, as far as they are needed:
 *
 *     USUAL      the read that the application asked for
 *     MAJORITY   a strict read, which meets every settled version and settles the version that it returns
 *     REPLICAS   the own row of each replica
 *     GLOBAL     a plain read of a majority, if replicas are in other data centres or a lock may hide the version
 *     MEMBERS    the own row of every member, since a fallback may hold the version with a hint
 *     STATUS     whether the ring is stable and no member is evicted
 *     RECHECK    the replicas again, since a hint may have been delivered meanwhile
 *
 * The last three steps together prove that a version no longer exists, because the key was deleted and its tombstone has
 * been collected.
 *
 * A strict read of a plain key must stay linearizable, so it returns only what a majority of the replicas
 * holds. When a single node has a newer row, the lookup repeats the strict read with all replicas, whose
 * read repair spreads that row. While only fallback nodes have the version, the read fails. */
#ifndef CLIENT_SESSION_LOOKUP_H
#define CLIENT_SESSION_LOOKUP_H

#include "client/session/session.h"

struct client_node;

enum lookup_goal {
    LOOKUP_READ,
    LOOKUP_READ_MAJORITY,
    LOOKUP_SETTLE, /* Succeeds only if a majority of the replicas has the versions. */
};

enum lookup_verdict {
    LOOKUP_MET,         /* `row` stands for all that the session has seen of the key. */
    LOOKUP_BOTH_DEAD,   /* `row` is older, but both it and the session's versions mean "not found". */
    LOOKUP_TOO_OLD,     /* No reachable node has the versions, or with LOOKUP_SETTLE no majority. */
    LOOKUP_NO_MAJORITY, /* A majority read was needed, and failed or was not allowed. */
    LOOKUP_FAILED,      /* The application's own read failed. */
};

struct lookup_result {
    enum lookup_verdict verdict;
    struct stamp ballot; /* The latest outer stamp of a wrapped row that was found. */
    bool guarded;        /* That row is guarded. */
    struct row row;
    bool by_majority;              /* A majority read returned `row`. */
    uint64_t hlc;                  /* `row` is dead if it has expired by this time. */
    uint64_t asked_ms;             /* The earliest question of its requests. */
    uint64_t deadline_us;          /* The order's deadline, extended by any wait for a lock. */
    int refusal;                   /* why a request could not even be made; KV_OK: all could */
    struct client_request *source; /* The last request that contributed or failed; may be NULL. */
};

/* The result is borrowed. */
typedef void lookup_fn(struct client *c, uint64_t now_us, struct lookup_result *result, void *arg);

struct lookup_order {
    enum lookup_goal goal;
    const struct client_request *like; /* gives the options; it must outlive the call of `done` */
    struct blob *key;
    const struct session_token *token; /* The versions to meet are its entries of the key, */
    const struct session_entry *only;  /* or only this one, unless it is NULL. */
    uint64_t deadline_us;
    bool optional;   /* The request does not depend on the result, so the lookup waits for no lock. */
    lookup_fn *done; /* called once, maybe before session_lookup returns */
    void *arg;
};

/* KV_E_NO_MEMORY: `done` is not called. */
int session_lookup(struct client *c, uint64_t now_us, const struct lookup_order *order);

/* Frees all lookups of a handle that is being destroyed. */
void session_lookups_destroy(struct list *lookups);

/* Makes a request for a waiter. It goes to the node `via` if that is not NULL, otherwise where `like` would go, and with a
 * NULL `like` to any node. */
struct session_route {
    const struct client_request *like;
    struct client_node *via;
    bool majority; /* R is a majority by the coordinator's ring, whatever the handle's default is. */
};
int session_ask(struct client *c, uint64_t now_us, const struct client_order *order,
                struct session_route route, struct session_waiter *waiter);

/* Whether R or W is known to be a majority. The factor may have risen if a node has reported a newer ring. */
bool session_is_majority(const struct client *c, uint32_t quorum);

/* The time until a deadline for kv_request.timeout_ms, which is at least 1. */
uint32_t session_timeout_ms(uint64_t now_us, uint64_t deadline_us);

#endif
