/* Clients that may have left a write on too few replicas. Part of internal.h.
 *
 * A client that coordinates a put has its answer when W replicas have acknowledged. If the client then dies or is paused,
 * no node knows whether the other replicas have received the write. The connection of such a write is therefore
 * *unsettled* until the client sends MSG_SETTLED (client/settle/settle.h). If it closes first, or carries no further write for
 * UNSETTLED_SILENT_US, the node asks for an audit, and logs event=unsettled_writes.
 *
 * The rule applies only to clients whose HELLO announces that message. Any other client would start an audit whenever it
 * exits or becomes idle. */
#ifndef NODE_UNSETTLED_H
#define NODE_UNSETTLED_H

#include "base/list.h"
#include "base/log.h"
#include "model/message.h"

/* A client's latest write can follow an unsettled put by 1.75 s, and health must notice that put within five seconds. */
#define UNSETTLED_SILENT_US UINT64_C(2500000)

struct inbound;
struct node;

enum unsettled_state { UNSETTLED_UNSUPPORTED, UNSETTLED_NO_WRITE, UNSETTLED_HAS_WRITTEN };

/* The part of an inbound connection that belongs to this module. */
struct unsettled_conn {
    enum unsettled_state state;
    struct list link; /* In unsettled.conns while the connection is unsettled. */
    uint64_t wrote_us;
};

enum unsettled_cause { UNSETTLED_CLOSED, UNSETTLED_SILENT, UNSETTLED_FAILED, UNSETTLED_CAUSES };

struct unsettled {
    struct list conns;
    uint32_t causes; /* A bit for each enum unsettled_cause that has occurred since the last audit request. */
    struct log_limit logged[UNSETTLED_CAUSES];
};

void unsettled_init(struct unsettled *u);
void unsettled_hello(struct inbound *c, const struct msg_hello *h);
void unsettled_wrote(struct node *n, struct inbound *c);
void unsettled_message(struct node *n, struct inbound *c, const struct msg_settled *m);
void unsettled_closed(struct node *n, struct inbound *c);

/* Whether a client has left its writes in doubt since the previous call. */
bool unsettled_take_doubt(struct node *n);

/* Whether a later call of unsettled_take_doubt may return true without a further event. */
bool unsettled_is_watching(const struct unsettled *u);

#endif
