/* See ending.h. */
#include "cmd/kvcli/lock/ending.h"

#include <signal.h>

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t before(uint64_t time_ms, uint64_t span_ms)
{
    return time_ms - least(time_ms, span_ms);
}

static uint64_t grace_ms(const struct ending *e)
{
    return least(e->ttl_ms / 10, ENDING_GRACE_MAX_MS);
}

static uint64_t last_kill_ms(const struct ending *e)
{
    return before(e->deadline_ms, least(e->ttl_ms / 20, ENDING_MARGIN_MAX_MS));
}

uint64_t ending_next_ms(const struct ending *e)
{
    if (e->terminated_ms == ENDING_NEVER)
        return least(e->wanted_ms, before(last_kill_ms(e), grace_ms(e)));
    return least(e->terminated_ms + grace_ms(e), last_kill_ms(e));
}

int ending_signal(const struct ending *e, uint64_t now_ms)
{
    if (now_ms < ending_next_ms(e))
        return 0;
    /* A machine that wakes from sleep after the deadline has no time left for a grace. */
    return e->terminated_ms == ENDING_NEVER && now_ms < last_kill_ms(e) ? SIGTERM : SIGKILL;
}
