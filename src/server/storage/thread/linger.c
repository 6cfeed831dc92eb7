/* See linger.h. */
#include "server/storage/thread/linger.h"

bool linger_should_yield(const struct lingering *l, uint64_t now_us)
{
    return l->yields < LINGER_YIELDS_MAX && now_us >= l->suspended_until_us;
}

bool linger_yielded(struct lingering *l, uint64_t began_us, uint64_t ended_us)
{
    l->yields++;
    if (ended_us - began_us >= LINGER_HOG_US)
        l->suspended_until_us = ended_us + LINGER_SUSPEND_US;
    return ended_us - began_us >= LINGER_SWITCH_US;
}

void linger_batch_written(struct lingering *l)
{
    l->yields = 0;
}
