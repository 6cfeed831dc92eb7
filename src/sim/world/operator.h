/* The operator of a simulated cluster: asks for changes of the ring as a person with kvcli would, at any node
 * that answers, again and again until the change is known; and then lets the cluster do it. */
#ifndef SIM_OPERATOR_H
#define SIM_OPERATOR_H

#include "sim/world/cluster.h"

struct ring_operator;

struct ring_operator *operator_create(struct sim *s);
void operator_destroy(struct ring_operator *o);

/* Asks for a change concerning the process `node`, as soon as a node answers: RING_LEAVE, RING_REMOVE,
 * RING_WEIGHT. The member is looked up by name and store now, so that a later namesake is spared. False: it
 * is no member, or too much is asked for already. */
bool operator_ask(struct ring_operator *o, enum ring_change_kind kind, uint32_t node, uint32_t weight);

/* The same for a change that concerns a data centre. */
bool operator_ask_for(struct ring_operator *o, const struct ring_change *change);

/* The operator does not notice that machines are lost, and asks for their removal only at operator_resume. */
void operator_postpone(struct ring_operator *o, const struct ring_change *change);
bool operator_has_postponed(const struct ring_operator *o);
void operator_resume(struct ring_operator *o);
/* The operator stops asking for the changes that no node has accepted. */
void operator_forget(struct ring_operator *o);

/* Changes that no node has accepted yet. */
uint32_t operator_waiting(const struct ring_operator *o);

/* Whether a change that takes `node` out of the ring was ever asked for, while it had the store it has now:
 * one that came back with another is a new member of that name, which was not told to leave. The
 * request also lapses if the node was replacing a member, and that replacement is undone. */
bool operator_dismissed(const struct ring_operator *o, uint32_t node);

#endif
