/* Changes of the replication factors, and of the list of data centres. Inside ring/ only.
 *
 * RING_REPLICATION and RING_RETIRE name a target, and stay in the queue until it is reached. Each pass through PENDING
 * and SWITCH adds or removes one replica in one data centre. A majority of n replicas intersects every majority of
 * n + 1, as in Raft's single-server changes, so requests need no joint quorums. */
#ifndef RING_FACTOR_H
#define RING_FACTOR_H

#include "model/ring_value.h"

static inline bool ring_factor_is_target(const struct ring_change *c)
{
    return c->kind == RING_REPLICATION || c->kind == RING_RETIRE;
}

/* ring_change_check for RING_REPLICATION, RING_RETIRE and RING_RENAME. */
int ring_factor_check(const struct ring_value *v, const struct ring_change *c, bool *known, char error[128]);

/* The data centre that a joining node belongs in: the one that it names, or else the obvious one. Returns NULL if it has
 * to name one. */
const char *ring_factor_datacenter_of(const struct ring_value *v, const struct ring_change *join);

/* Queues a target, or updates its entry. The queue has one RING_REPLICATION at most, and one RING_RETIRE for each data centre. */
void ring_factor_ask(struct ring_value *v, const struct ring_change *c);

/* Whether the target `c` needs another pass. */
bool ring_factor_unfinished(const struct ring_value *v, const struct ring_change *c);

/* A write during a change of factor may reach only half of an even number of replicas (see quorum.c). A cluster without named
 * data centres therefore ends with a *levelling* pass, in which nothing moves and each replica reads a majority. */
bool ring_factor_needs_levelling(const struct ring_value *v);
bool ring_factor_levels(const struct ring_value *v); /* Whether that pass is under way. */

/* Queues that pass for a cluster that has outgrown its even factor. The queue must have room. */
void ring_factor_ask_levelling(struct ring_value *v);

/* Makes the next pass of `c` in a value that has just become PENDING. Returns false if none is needed. */
bool ring_factor_apply(struct ring_value *v, const struct ring_change *c);

/* Updates the data centres of a value that is becoming STABLE with the factors from `before` or after the change. */
void ring_factor_settle(struct ring_value *v, bool before);

/* Ends the filling or draining of the data centres that have reached their targets. */
void ring_factor_review(struct ring_value *v);

/* Commands accept nodes, their numbers and data centres in the same place. Returns KV_E_INVALID for a name of a data centre
 * such as "3" or "n1", or for the name of a member of `v`, which may be NULL. */
int ring_factor_check_name(const struct ring_value *v, const char *name, char error[128]);

#endif
