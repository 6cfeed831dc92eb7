/* Observes the requests that pass through the shell, for the slow-request log (slowlog.h) and the busiest keys
 * (hotkeys.h), and reports both to operators. */
#ifndef UV_ACTIVITY_H
#define UV_ACTIVITY_H

#include <stdint.h>

#include "model/clock.h"

struct activity;
struct bytes;
struct conn;
struct event;
struct message;
struct shell;

/* Where the events of a step come from. */
struct step_origin {
    const struct conn *conn; /* They are messages that were just read from this connection. */
    uint64_t arrived_us;     /* They are completions of the store, for requests that arrived at this time. */
    uint64_t disk_us;
    const struct bytes *keys; /* The key of each completion, or NULL. */
};

/* Returns NULL if there is no memory. A threshold of 0 disables the slow-request log. Release it with free. */
struct activity *activity_create(uint32_t slow_threshold_ms);

/* The event loop is about to poll. */
void activity_turn(struct activity *a);

/* Examines a step's events and its effects, before the effects are carried out. For messages, it sets `arrived_us`. */
void activity_step(struct shell *s, struct now now, const struct event *events, uint32_t count,
                   struct step_origin *origin);

/* Replies to a STATS_GET that asks for the activity report. */
void activity_reply(struct shell *s, struct conn *c, const struct message *m);

uint64_t activity_slow_requests(const struct activity *a);

#endif
