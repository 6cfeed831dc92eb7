/* Feeds events to the node. The reads and writes that arrive together share a step, and so do their completions. Each piece of
 * code thus runs over many keys in a row, and the processor fetches their rows side by side. Part of shell.h. */
#ifndef SHELL_STEP_H
#define SHELL_STEP_H

#include "model/event.h"

struct conn;
struct shell;
struct storage_job;

struct stepper {
    bool is_stepping;

    /* The events that had happened before one reading of the clocks share that reading. */
    struct now now;
    uint32_t steps_left;

    /* The messages of the connection that is being read. A fault can duplicate each of them. */
    uint32_t message_count, event_count;
    struct message messages[STEP_EVENTS_MAX];
    struct event events[2 * STEP_EVENTS_MAX];
};

/* The next events may have happened since the clocks were last read. */
static inline void step_renew_time(struct stepper *p)
{
    p->steps_left = 0;
}

/* `m` is one of `p->messages`. */
void step_queue_message(struct stepper *p, const struct conn *c, struct message *m);

/* Steps the node with the queued messages, unless their connection has been closed, and releases all messages. */
void step_queued(struct shell *s, const struct conn *c);

void step_job(struct shell *s, const struct storage_job *job);

#endif
