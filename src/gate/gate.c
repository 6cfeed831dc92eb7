#include "gate/gate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>

#include "base/number.h"
#include "kv_error.h"
#include "kv_gateway.h"

/* libkv supplies the millisecond, and the monotonic clock the rest. A script's worker has no handle, only the offset. */
uint64_t gate_now_us(struct gate *g)
{
    uint64_t least_us = kv_time_ms(g->kv) * 1000, mono_us = uv_hrtime() / 1000;
    if (least_us)
        g->clock_offset_us =
            min_u64(max_u64(mono_us + g->clock_offset_us, least_us), least_us + 999) - mono_us;
    return mono_us + g->clock_offset_us;
}

uint64_t gate_now_ms(struct gate *g)
{
    return gate_now_us(g) / 1000;
}

bool gate_time_may_be_late(struct gate *g)
{
    return g->kv ? !kv_confirmed_time_ms(g->kv) : g->time_may_be_late;
}

uint64_t gate_wall_ms(void)
{
    struct timeval now;
    gettimeofday(&now, NULL);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_usec / 1000;
}

static void on_idle(uv_idle_t *idle)
{
    uv_idle_stop(idle);
}

void gate_stay_awake(struct gate *g)
{
    uv_idle_start(&g->awake, on_idle);
}

bool gate_waits(struct gate *g, size_t before, size_t now)
{
    g->waiting_bytes += now - before;
    return now <= before || g->waiting_bytes <= (size_t)g->o->memory_mib << 20;
}
