/* See machine_clock.h. */
#include "sim/world/machine_clock.h"

#include "base/number.h"

#define MILLION     INT64_C(1000000)
#define WAIT_MAX_US (UINT64_C(1) << 40) /* A longer wait would overflow when it is scaled. */

static uint64_t passed_us(const struct machine_clock *c, uint64_t now_us)
{
    int64_t us = (int64_t)(now_us - c->since_us);
    return (uint64_t)(us + us * c->rate_ppm / MILLION);
}

uint64_t machine_clock_mono_us(const struct machine_clock *c, uint64_t now_us)
{
    return c->mono_us + (c->state == MACHINE_AWAKE ? passed_us(c, now_us) : 0);
}

uint64_t machine_clock_boot_us(const struct machine_clock *c, uint64_t now_us)
{
    return c->boot_us + (c->state == MACHINE_FROZEN ? 0 : passed_us(c, now_us));
}

void machine_clock_set_state(struct machine_clock *c, uint64_t now_us, enum machine_state state)
{
    c->mono_us = machine_clock_mono_us(c, now_us);
    c->boot_us = machine_clock_boot_us(c, now_us);
    c->since_us = now_us;
    c->freezes += state == MACHINE_FROZEN;
    c->state = state;
}

void machine_clock_set_rate(struct machine_clock *c, uint64_t now_us, int64_t rate_ppm)
{
    machine_clock_set_state(c, now_us, c->state);
    c->rate_ppm = rate_ppm;
}

struct now machine_clock_read(const struct machine_clock *c, uint64_t now_us, uint64_t wall_ms)
{
    return (struct now){machine_clock_mono_us(c, now_us), wall_ms, machine_clock_boot_us(c, now_us) / 1000};
}

uint64_t machine_clock_due_us(const struct machine_clock *c, uint64_t now_us, uint64_t deadline_us)
{
    uint64_t mono_us = machine_clock_mono_us(c, now_us), rate = (uint64_t)(MILLION + c->rate_ppm);
    uint64_t wait_us = deadline_us > mono_us ? min_u64(deadline_us - mono_us, WAIT_MAX_US) : 1;
    return now_us + (wait_us * (uint64_t)MILLION + rate - 1) / rate;
}
