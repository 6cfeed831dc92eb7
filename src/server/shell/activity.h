/* Observes the requests that pass through the shell, for the slow-request log (slowlog.h) and the busiest keys
 * (hotkeys.h), and reports both to operators. */
#ifndef UV_ACTIVITY_H
#define UV_ACTIVITY_H

#include <stdint.h>

#include "model/clock.h"

struct activity;
struct conn;
struct event;
struct message;
struct shell;
struct storage_job;

/* Returns NULL if there is no memory. A threshold of 0 disables the slow-request log. Release it with free. */
struct activity *activity_create(uint32_t slow_threshold_ms);

/* The event loop is about to poll. */
void activity_turn(struct activity *a);

/* The next step handles a message that was just read from this connection, or the completion of this job. */
void activity_message(struct activity *a, const struct conn *c);
void activity_job(struct activity *a, const struct storage_job *job);

/* Examines a step's event and its effects, before the effects are carried out. */
void activity_step(struct shell *s, struct now now, const struct event *e);

/* Replies to a STATS_GET that asks for the activity report. */
void activity_reply(struct shell *s, struct conn *c, const struct message *m);

uint64_t activity_slow_requests(const struct activity *a);

#endif
