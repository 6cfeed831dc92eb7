/* Keeps a gateway's copy of the cluster's access list (model/access/list.h) current.
 *
 * A gateway stores nothing, so it asks a node before it opens its listeners, and then twice a second. The question also
 * reports which list the gateway has, and a change of access is complete when every gateway has reported the new one. */
#ifndef GATE_LIST_POLL_H
#define GATE_LIST_POLL_H

#include <uv.h>

#include "net/tls/held_list.h"

struct gate;

enum list_poll_state {
    LIST_POLL_OFF,     /* The gateway has no certificate that entitles it to the list. */
    LIST_POLL_UNHEARD, /* No node has answered yet. */
    LIST_POLL_HEARD,
};

struct list_poll {
    enum list_poll_state state;
    struct held_list held;
    uint64_t id;
    uint32_t pending;
    uint64_t refused_number; /* The last list that was logged as unusable. */
    uv_timer_t timer;
};

/* Needs the gateway's libkv handle. Runs the loop until a node has answered, or for at most five seconds. */
void list_poll_start(struct gate *g);

/* The list's CA may have been removed. */
void list_poll_credentials_reloaded(struct gate *g);

#endif
