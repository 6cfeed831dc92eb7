/* The invariant "health": no node reports more replicas than the simulated disks hold.
 *
 * Twice a second the report of every running node is judged. If the node says that every partition has k replicas, each
 * write that was acknowledged more than five seconds ago must be on k disks, not counting the members that the node
 * reports as down.
 *
 * Exemptions: writes that are on no live replica, runs without anti-entropy, and a node that has yet to notice a failure, a return or
 * a new replication factor. */
#ifndef SIM_HEALTH_H
#define SIM_HEALTH_H

#include "sim/world/cluster.h"

struct health_judge;

struct health_judge *health_judge_create(struct sim *s);
void health_judge_destroy(struct health_judge *j);

/* These three do nothing if `j` is NULL. */
void health_judge_acknowledged(struct health_judge *j, struct bytes key, struct stamp stamp);
void health_judge_lost(struct health_judge *j, struct bytes key);
void health_judge_torn(struct health_judge *j);

/* The first false report, in words; NULL if there was none. */
const char *health_judge_verdict(const struct health_judge *j);

#endif
