/* The connection limit of an HTTP listener that requires a login. At the limit, a new connection displaces the oldest one on
 * which no request has carried a valid password. libmicrohttpd stops accepting at its own limit, so it is given a higher one,
 * and this module enforces --connections. */
#ifndef GATE_HTTPD_SLOTS_H
#define GATE_HTTPD_SLOTS_H

#include <microhttpd.h>

#include "base/list.h"
#include "gate/gate.h"

struct http_slot;

struct http_slots {
    struct gate *gate;
    struct list anonymous; /* The oldest first. */
    uint32_t used;         /* Displaced connections do not count, although libmicrohttpd closes them later. */
};

void http_slots_init(struct http_slots *all, struct gate *g);

/* The value for MHD_OPTION_CONNECTION_LIMIT. */
unsigned http_slots_daemon_limit(const struct http_slots *all);

/* Returns whether a new connection may stay, which can displace another one. */
bool http_slots_make_room(struct http_slots *all);

/* Sets `out` to NULL if the listener requires no login. Returns false for lack of memory. */
bool http_slot_open(struct http_slots *all, struct MHD_Connection *connection, struct http_slot **out);
void http_slot_close(struct http_slots *all, struct http_slot *slot);

/* From now on the connection cannot be displaced. */
void http_slot_logged_in(struct http_slot *slot);

/* Makes libmicrohttpd close the connection. */
void http_hang_up(struct MHD_Connection *connection);

#endif
