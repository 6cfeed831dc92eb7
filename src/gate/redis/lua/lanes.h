/* The scheduling policy for scripts: a multilevel feedback queue.
 *
 * Each lane has workers of its own and a budget of CPU time. A script that exceeds the budget starts again in the next
 * lane, so a slow script occupies a worker of the first lane only briefly.
 *
 * A script that has to wait for the nodes, because it computes a key, lacks a page or scans, starts again in a lane for such scripts. That lane
 * has more workers, since they are mostly idle. The next run of that script on the same connection begins there.
 *
 * In that lane, the values stay in the gateway, and the worker pauses for each read. A script thus restarts
 * once, however many keys it discovers. In the other lanes, a script is restarted instead of paused,
 * because pausing would need a process for each script that waits. */
#ifndef GATE_LUA_LANES_H
#define GATE_LUA_LANES_H

#include <stdint.h>

#define LANE_SLOWEST     2u
#define LANE_WAITING     3u
#define LANE_COUNT       4u
#define LANE_WORKERS_MAX 8u

struct lane_policy {
    uint32_t workers;
    uint32_t budget_ms;
    uint32_t queue_max; /* of scripts that wait for a worker */
    int niceness;       /* of the workers, relative to the gateway */
};

extern const struct lane_policy LANE_POLICIES[LANE_COUNT];

/* The scripts whose last run was slow. They skip the first lane, so that a client which retries at once cannot crowd that
 * lane. The table is direct-mapped, and forgetting an entry costs only one more attempt in the first lane. */
struct lane_history {
    uint64_t slow[4096];
};

/* `identity` is a hash of the script and its connection. */
bool lane_remembers(const struct lane_history *history, uint64_t identity);
uint32_t lane_first(const struct lane_history *history, uint64_t identity);
void lane_record(struct lane_history *history, uint64_t identity, bool slow);

#endif
