#include "gate/redis/lua/lanes.h"

#include <stddef.h>

#include "gate/redis/lua/protocol.h"

/* The number of connections bounds the first and the last queue, since each connection has only one script in progress. */
const struct lane_policy LANE_POLICIES[LANE_COUNT] = {
    {.workers = 2, .budget_ms = 4, .queue_max = UINT32_MAX, .niceness = 0},
    {.workers = 2, .budget_ms = 40, .queue_max = 256, .niceness = 2},
    {.workers = 2, .budget_ms = SCRIPT_CPU_MS, .queue_max = 64, .niceness = 5},
    [LANE_WAITING] = {.workers = LANE_WORKERS_MAX,
                      .budget_ms = SCRIPT_CPU_MS,
                      .queue_max = UINT32_MAX,
                      .niceness = 2},
};

static size_t slot_of(const struct lane_history *history, uint64_t identity)
{
    return identity % (sizeof history->slow / sizeof *history->slow);
}

bool lane_remembers(const struct lane_history *history, uint64_t identity)
{
    return history->slow[slot_of(history, identity)] == identity;
}

uint32_t lane_first(const struct lane_history *history, uint64_t identity)
{
    return lane_remembers(history, identity) ? 1 : 0;
}

void lane_record(struct lane_history *history, uint64_t identity, bool slow)
{
    uint64_t *entry = &history->slow[slot_of(history, identity)];
    if (slow)
        *entry = identity;
    else if (*entry == identity)
        *entry = 0;
}
