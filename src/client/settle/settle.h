/* Tells the nodes when they need not worry about the puts that this handle has coordinated (coordinator.c).
 *
 * Such a put is acknowledged before its last replica has answered, and only this handle knows whether that answer came.
 * The put is *settled* once every replica has it, or a node has taken it over (late.c). A node starts an audit if a
 * connection carries a direct write, and then closes or falls silent without MSG_SETTLED (server/node/recovery/unsettled.h).
 *
 * A further write counts as a sign of life, so a busy handle sends nothing extra. The message goes out when a connection's
 * writes have ceased, and before the handle closes or its loop stops. A handle that cannot settle a put within
 * SETTLE_OVERDUE_US asks for the audit itself, because its later writes would hide the problem. */
#ifndef CLIENT_SETTLE_H
#define CLIENT_SETTLE_H

#include <stdint.h>

struct client;
struct client_node;

enum settle_state {
    SETTLE_UNUSED, /* The connection has carried no direct write. */
    SETTLE_OWED,
    SETTLE_SENT,
};

/* The state of one connection. */
struct settle_conn {
    enum settle_state state;
    uint64_t wrote_us; /* The time of the latest direct write. */
};

struct settle {
    uint64_t look_us;       /* UINT64_MAX while no connection is owed the message. */
    uint64_t next_alarm_us; /* The previous request for an audit covers the failures until this time. */
};

void client_settle_init(struct settle *s);
void client_settle_welcome(struct client_node *p);

/* A direct write is being sent to the node. */
void client_settle_wrote(struct client *c, uint64_t now_us, struct client_node *p);

/* A replica may lack an acknowledged put, and neither this handle nor a node will deliver it. */
void client_settle_fail(struct client *c, uint64_t now_us);

void client_settle_tick(struct client *c, uint64_t now_us);

#endif
