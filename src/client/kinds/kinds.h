/* The kinds of request, and the state of each. client/kind.h defines what a kind is.
 *
 * A new kind needs:
 *   - a file with its struct request_kind, and its state in the union of struct client_request (client/state.h);
 *   - a value of enum client_op, a result and a callback (client/client.h), and their two lines in kinds.c;
 *   - a case for its answer in client_message (client/client.c), and a public call in client/shell/. */
#ifndef CLIENT_KINDS_H
#define CLIENT_KINDS_H

#include "client/kind.h"
#include "client/kinds/causal.h"
#include "client/kinds/put.h"

extern const struct request_kind GET_REQUEST;             /* get.c */
extern const struct request_kind PUT_REQUEST;             /* put.c */
extern const struct request_kind UPDATE_REQUEST;          /* update.c: a conditional write */
extern const struct request_kind CAUSAL_REQUEST;          /* causal.c: a write of a mergeable key */
extern const struct request_kind CAUSAL_GET_REQUEST;      /* causal.c: its read */
extern const struct request_kind SCAN_REQUEST;            /* scan.c */
extern const struct request_kind ACTIVITY_REQUEST;        /* activity.c */
extern const struct request_kind ACCESS_EXCHANGE_REQUEST; /* access.c */
extern const struct request_kind STEP_REQUEST;            /* client/txn/txn_step.c: a step of a transaction */
extern const struct request_kind STATUS_REQUEST, RING_REQUEST, WHERE_REQUEST;                  /* members.c */
extern const struct request_kind STATS_REQUEST, FAULT_REQUEST, REPAIR_REQUEST, CHANGE_REQUEST; /* admin.c */

const struct request_kind *request_kind_of(const struct client_order *o);

struct get_state {
    struct stamp deleted; /* The newest tombstone behind the absences that were not proven. */
};

struct update_state {
    struct update change;
    struct txn_step *step; /* NULL, unless the request is a step of a transaction. */
};

struct scan_state {
    uint64_t after_token;
    struct blob *after_key;
    struct key_range *range; /* In the request's arena. NULL: the scan is in token order. */
    uint32_t limit;
    bool dead_keys;
};

struct change_state {
    struct msg_change *message; /* In the arena, as is `sentence`. */
    const char *sentence;       /* From the latest answer, or NULL. */
};

#endif
