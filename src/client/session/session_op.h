/* The way of a request through its session, which the files session*.c share.
 *
 *     turn -> [ring] -> read:   lookup --------------------------> record -> [settle] -> [tidy] -> done
 *                    -> write:  [settle] -> [clock] -> launch --->
 *
 * Requests of one session for one key take turns, so only evictions and settling change a key's entries meanwhile. */
#ifndef CLIENT_SESSION_OP_H
#define CLIENT_SESSION_OP_H

#include "client/session/session_lookup.h"

enum op_stage {
    STAGE_QUEUED,
    STAGE_RING,
    STAGE_CONTACT,    /* The token looks foreign, but the handle's ring may be that of a replaced cluster. */
    STAGE_RING_AGAIN, /* after STAGE_CONTACT */
    STAGE_CLOCK,
    STAGE_SETTLE_AGAIN,
    STAGE_WORKING,
};

struct session_op {
    struct list link;
    struct heap_node timer;
    struct session_waiter waiter;
    struct kv_session *session;
    struct client_request *request; /* NULL while it is launched */
    struct session_op *successor;   /* the next request for the key */
    uint64_t turn_key;              /* in client_sessions.last_of_key */
    enum op_stage stage;
    uint64_t deadline_us;
    uint64_t distance_us;       /* the allowance for a slow network */
    struct session_entry entry; /* the version that is being recorded or settled */
    const char *why_majority;   /* NULL unless the session has given a write a strict quorum */
    lookup_fn *settled;         /* the `done` of session_op_settle */
    uint64_t settle_until_us;
    uint32_t tidied;
    size_t reserved_bytes; /* This write's share of kv_session.reserved_bytes. */
};

/* session.c. Delivering or failing frees the op. A NULL `why` stands for the usual text of the status. */
void session_op_deliver(struct client *c, uint64_t now_us, struct session_op *op);
void session_op_fail(struct client *c, uint64_t now_us, struct session_op *op, int status, const char *why);
void session_op_wake_at(struct client *c, struct session_op *op, uint64_t at_us);

/* Whether a new unsettled version of the key is likely to fit. If not, the request uses a majority from the start. */
bool session_op_has_room(const struct session_op *op);

/* Keeps room for the version of a write, so that the session can record the write even if no majority confirms it. Returns
 * false if there is no room. */
bool session_op_reserve(struct session_op *op);

/* Adds the row to the token, and goes on as session_op_tidy. */
void session_op_record(struct client *c, uint64_t now_us, struct session_op *op, const struct row *row,
                       bool settled);

/* Settles some old entries if the token is filling up, and then delivers the request. */
void session_op_tidy(struct client *c, uint64_t now_us, struct session_op *op);

/* Finds out whether a majority has `op->entry`, which session_op_take_entry sets. It waits a little for a recent write
 * to reach its other replicas. */
void session_op_settle(struct client *c, uint64_t now_us, struct session_op *op, lookup_fn *done);
void session_op_take_entry(struct session_op *op, const struct session_entry *e);

/* session_read.c */
void session_read_begin(struct client *c, uint64_t now_us, struct session_op *op);

/* session_write.c */
void session_write_begin(struct client *c, uint64_t now_us, struct session_op *op);
void session_write_ended(struct client *c, uint64_t now_us, struct session_op *op);

#endif
