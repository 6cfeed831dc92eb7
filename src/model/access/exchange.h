/* The body of MSG_ACCESS and of its reply. The shell of a node answers these messages, and the core never sees them.
 *
 * They carry two things. The access list (list.h) spreads from the authority to the members, and from the members to the
 * gateways. The enrolment of an invited machine (cmd/kvcerts/enrolment.h) passes through a member's mailbox, so that the machine
 * with the authority needs no open port of its own. */
#ifndef MODEL_ACCESS_EXCHANGE_H
#define MODEL_ACCESS_EXCHANGE_H

#include "base/blob.h"

/* The name in the certificate of an invitation ends like this. No other client may post to a mailbox. */
#define INVITATION_SUFFIX ".invite"

#define ENROLMENT_MAX_BYTES (16u << 10) /* Of a request, and of its grant. */

enum access_step {
    ACCESS_SURVEY, /* The reply has the holders. */
    ACCESS_SYNC, /* `text` may offer a list. The reply has the node's list if that is newer than `number`. */
    ACCESS_FETCH, /* The reply has the node's list if its number differs, because an older list can be a fork. */
    ACCESS_REQUEST, /* `text` is an enrolment request. The reply has the grant, once there is one. */
    ACCESS_COLLECT, /* The reply has a request without a grant, and its `ticket`; or KV_E_NOT_FOUND. */
    ACCESS_GRANT, /* `text` answers the request `ticket`. KV_E_NOT_FOUND: its sender has taken the grant, or has gone. */
};

/* A member, or a gateway that has lately asked the node for the list. */
struct access_holder {
    const char *name;
    uint64_t gateway; /* The random id of a gateway's process; 0 for a member. */
    uint64_t number;  /* The newest list that it is known to hold; 0: none. */
};

struct msg_access {
    uint8_t step;     /* enum access_step */
    int32_t status;   /* Of a reply. */
    uint64_t number;  /* Of the sender's list; 0: it has none. */
    uint64_t gateway; /* As in struct access_holder, if a gateway asks. */
    uint64_t ticket;
    struct blob *text;
    uint32_t holder_count;
    const struct access_holder *holders;
};

/* How libkv reports a step. Everything is valid only during the callback. */
struct access_answer {
    int status; /* KV_OK: a node has replied. */
    const char *message;
    const char *node;
    struct msg_access reply;
};
typedef void (*access_answer_fn)(const struct access_answer *answer, void *arg);

#endif
