/* The background scheduler of a simulated node.
 *
 * A simulated node normally reports no latency, so its scheduler allows everything. A scenario can overload the node: the
 * scheduler then hears of a request that never completes, and falls to its minimum share.
 *
 * Without the scheduler, fixed limits apply while the node has requests: it streams one page at a time, and
 * an anti-entropy pass rests for as long as it has worked. */
#ifndef SIM_OVERLOAD_H
#define SIM_OVERLOAD_H

#include "server/storage/scheduler/scheduler.h"
#include "sim/world/cluster.h"

struct overload {
    struct scheduler scheduler;
    uint64_t paused_us[WORK_CLASSES]; /* The sum of the pauses that the scheduler has imposed. */
};

/* The overload outlasts restarts of the node. */
void sim_overload(struct sim *s, uint32_t node, bool overloaded);
uint32_t sim_background_share(struct sim *s, uint32_t node);
uint64_t sim_background_paused_us(struct sim *s, uint32_t node, enum work_class work);

/* Charges one storage operation, and returns the pause that the scheduler demands for it. */
uint64_t overload_pause_us(struct sim *s, uint32_t node, const struct effect *effect);

#endif
