/* See overload.h. */
#include "sim/world/overload.h"

#include "server/node/risk.h"
#include "sim/world/internal.h"

#define SLICE_US UINT64_C(2000) /* The cost of every background operation. */

void sim_overload(struct sim *s, uint32_t node, bool overloaded)
{
    struct foreground_report report = {.in_flight = overloaded};
    scheduler_report(&s->processes[node].overload.scheduler, s->now_us, report);
}

uint32_t sim_background_share(struct sim *s, uint32_t node)
{
    return scheduler_share(&s->processes[node].overload.scheduler, s->now_us);
}

uint64_t sim_background_paused_us(struct sim *s, uint32_t node, enum work_class work)
{
    return s->processes[node].overload.paused_us[work];
}

uint64_t overload_pause_us(struct sim *s, uint32_t node, const struct effect *effect)
{
    struct process *p = &s->processes[node];
    if (p->overload.scheduler.in_flight == 0)
        return 0;
    enum work_class work = work_class_of(effect, node_token_at_risk, p->node);
    if (work == WORK_NONE)
        return 0;
    scheduler_charge(&p->overload.scheduler, s->now_us, work, SLICE_US);
    uint64_t pause_us = scheduler_pause_us(&p->overload.scheduler, s->now_us, work);
    p->overload.paused_us[work] += pause_us;
    return pause_us;
}
