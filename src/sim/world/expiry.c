/* See expiry.h. */
#include "sim/world/expiry.h"

#include "model/majority.h"
#include "sim/check/witness.h"
#include "sim/world/look.h"

#define CENSUS_US UINT64_C(100000)

static void count_row(struct bytes key, const struct row *row, void *census)
{
    (void)key;
    census_add(census, row);
}

const struct census *sim_expiry_census(struct sim *s, struct process *p, struct census *out)
{
    if (!s->config.keep_expired_ms || s->now_us < p->census_us)
        return NULL;
    p->census_us = s->now_us + CENSUS_US;
    *out = (struct census){.at_hlc = sim_look_hlc(p->node)};
    sim_store_each(p->store, count_row, out);
    return out;
}

void sim_expiry_check(struct sim *s, struct process *p, const struct effect *e)
{
    if (e->type != EF_STORE_ROWS || e->rows.filter.kind != FILTER_EXPIRED || e->rows.after.token ||
        !s->config.witness)
        return;
    uint64_t needed_hlc = hlc_add_ms(e->rows.filter.hlc, s->config.keep_expired_ms);
    struct bytes floor = sim_store_meta(p->store, META_FLOOR);
    uint32_t reached = 1;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        reached += i != p->index && s->processes[i].ever_said_hlc >= needed_hlc;
    if (!floor.len || be64_get(floor.data) < needed_hlc)
        witness_bad_drop(s->config.witness, p->index,
                         "its own durable clock has not passed their expiry by the whole wait");
    if (reached < majority_of(sim_look_unevicted(p->node)))
        witness_bad_drop(s->config.witness, p->index,
                         "no majority has passed their expiry by the whole wait");
}
