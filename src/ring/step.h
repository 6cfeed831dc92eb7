/* The values that the steps of a change lead to; when each may be taken is next.c's part. Inside ring/ only.
 * KV_E_NO_MEMORY from all of them; `out` is the caller's to deinit when they succeed. */
#ifndef RING_STEP_H
#define RING_STEP_H

#include "ring/ring.h"

/* Who moves: a bit or both for each member, by index. */
#define RING_LOSES 1u /* a displaced home: of some partition it is a home before and not after */
#define RING_GAINS 2u /* a new home: of some partition it has something to take over (ring_takes_over) */
void ring_movers(const struct ring *r, uint8_t out[MEMBERS_MAX]);

/* KV_E_INVALID: the change makes no sense for this ring. */
int ring_step_begin(const struct ring_value *v, const struct ring_change *c, struct ring_value *out);

int ring_step_ask(const struct ring_value *v, const struct ring_change *c, struct ring_value *out);
int ring_step_drop(const struct ring_value *v, struct ring_value *out);
int ring_step_switch(const struct ring_value *v, struct ring_value *out);
int ring_step_finish(const struct ring *r, struct ring_value *out);
int ring_step_give_up(const struct ring_value *v, uint32_t member, struct ring_value *out);
int ring_step_back(const struct ring_value *v, struct ring_value *out);
int ring_step_undo(const struct ring *r, struct ring_value *out);
int ring_step_postpone(const struct ring *r, struct ring_value *out); /* An undo that keeps the request. */

/* A member that is away for long becomes one that is set aside; one that is back gets its weight again. Both are
 * changes like others, and pass the same phases. */
int ring_step_set_aside(const struct ring_value *v, uint32_t member, uint64_t now_ms, struct ring_value *out);
int ring_step_take_back(const struct ring_value *v, uint32_t member, struct ring_value *out);

/* Includes a member in an eviction that has just begun. */
void ring_step_evict(struct member *m, uint64_t now_ms);

/* These two edit the queue in place. The first moves an entry to the front. */
void ring_step_promote(struct ring_value *v, uint32_t at);
void ring_step_dequeue(struct ring_value *v, uint32_t at);

/* Whether an operator's entry of the queue concerns the member, and whether the ring is carrying it out. */
bool ring_step_concerns(const struct ring_change *c, const struct member *m);
bool ring_step_is_running(const struct ring_value *v, uint32_t at);

/* STABLE: it can no longer come back with what it has. */
int ring_step_too_late(const struct ring_value *v, uint32_t member, struct ring_value *out);

/* STABLE as it is to be once what is under way is done; what only waits is left aside. For plans. */
int ring_step_settled(const struct ring_value *v, struct ring_value *out);

#endif
