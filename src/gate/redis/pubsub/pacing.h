/* Slows down a publisher that is faster than a link to another gateway, so that a burst does not overflow the link's queue.
 * The delay is bounded and applies only to connections that publish much, so a slow gateway does not hold up the others. */
#ifndef GATE_PUBSUB_PACING_H
#define GATE_PUBSUB_PACING_H

#include <uv.h>

#include "base/list.h"

struct command;
struct gate;

/* The state of one connection. */
struct pace {
    size_t bytes;            /* Published since the links were last checked. */
    struct command *delayed; /* A PUBLISH whose message is sent, and whose reply waits. */
    uint64_t receivers;
    uint64_t deadline_ms;
    struct list link;
};

struct pacer {
    struct gate *gate;
    struct list delayed; /* struct pace, the oldest first */
    uv_timer_t timer;
};

void pacer_init(struct pacer *p, struct gate *g);

/* Ends a PUBLISH of `bytes` with the reply `receivers`, either now or when the links have drained. */
void pacer_reply(struct pacer *p, struct command *c, size_t bytes, uint64_t receivers);

/* Ends the delay of a connection, if it has one. */
void pace_resume(struct pace *pace);

#endif
