/* The random workload on mergeable keys. */
#include <stdio.h>

#include "sim/workloads/mergeable_state.h"

/* A bursty key is written, then deleted, and then left alone for longer than the short grace period of a run. */
#define CYCLE_US   UINT64_C(12000000)
#define WRITING_US UINT64_C(2500000)
#define BURST_US   UINT64_C(3500000)

/* New keys replace the old ones after this many operations, before the old ones run out of items. */
#define OPS_PER_GENERATION 400u
#define KEYS_PER_TYPE      4u

/* How often each enum plan_verb is chosen. */
typedef uint8_t verb_weights[PLAN_VERBS];

static const struct {
    const char *prefix;
    verb_weights busy, bursty;
} types[] = {
    {"cart", {6, 8, 2, 1, 1, 0, 0}, {4, 6, 3, 4, 2, 1, 0}},
    {"counter", {2, 3, 0, 0, 0, 0, 0}, {3, 8, 0, 0, 0, 2, 0}},
    {"tags", {4, 4, 1, 3, 6, 0, 0}, {3, 4, 2, 3, 3, 1, 0}},
    {"mixed", {2, 4, 1, 1, 2, 3, 4}, {2, 4, 1, 1, 2, 3, 4}},
};

static enum plan_verb draw_verb(struct prng *prng, const verb_weights weights)
{
    uint32_t sum = 0, verb = 0;
    for (uint32_t i = 0; i < PLAN_VERBS; i++)
        sum += weights[i];
    for (uint32_t dice = (uint32_t)prng_below(prng, sum); dice >= weights[verb]; verb++)
        dice -= weights[verb];
    return (enum plan_verb)verb;
}

/* Keys 0 and 1 of a type are busy. Keys 2 and 3 are bursty, and all their bursts begin at different times. */
static void draw_key_and_verb(struct mergeable *m, struct plan_step *step)
{
    struct prng *prng = &m->sim->prng;
    uint32_t type = (uint32_t)prng_below(prng, 7) / 2;
    uint32_t number = prng_below(prng, 4) ? 2 + (uint32_t)prng_below(prng, 2) : 0;
    uint64_t offset_us = (number % 2) * CYCLE_US / 2 + type * CYCLE_US / 8;
    uint64_t phase_us = (m->sim->now_us - m->load.began_us + offset_us) % CYCLE_US;
    if (number == 0 || phase_us >= BURST_US) {
        number = (uint32_t)prng_below(prng, 2);
        step->verb = draw_verb(prng, types[type].busy);
    } else {
        step->verb = phase_us < WRITING_US ? draw_verb(prng, types[type].bursty) : VERB_CLEAR;
    }
    (void)snprintf(step->key, sizeof step->key, "%s-%u", types[type].prefix,
                   number + KEYS_PER_TYPE * (m->load.begun / OPS_PER_GENERATION));
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct mergeable *m = container_of(t, struct mergeable, load.timer);
    struct plan_step step = {.at_us = s->now_us, .action = PLAN_MERGEABLE};
    draw_key_and_verb(m, &step);
    uint32_t repeats = prng_below(&s->prng, 8) ? 1 : 3; /* Simultaneous writes to a key share a round. */
    for (; repeats > 0 && m->load.begun < m->load.ops; repeats--, m->load.begun++) {
        step.client = 1 + (uint32_t)prng_below(&s->prng, workload_client_count(m->clients));
        step.variant = (uint32_t)prng_below(&s->prng, MERGEABLE_ITEMS_MAX);
        step.strict = prng_below(&s->prng, 4) == 0;
        step.quorum = !step.strict && prng_below(&s->prng, 12) == 0;
        step.via = prng_below(&s->prng, 5) ? 0 : 1 + (uint32_t)prng_below(&s->prng, s->config.founders);
        plan_append(s->config.record, step);
        mergeable_perform(m, &step, NULL);
    }
    if (m->load.begun < m->load.ops)
        sim_schedule(s, t, s->now_us + sim_between(s, 0, 2 * m->load.gap_us));
}

void mergeable_begin(struct mergeable *m, uint32_t ops, uint64_t us)
{
    if (!ops)
        return;
    m->load =
        (struct mergeable_load){.timer = {.fire = fire, .embedded = true},
                                .ops = ops,
                                .began_us = m->sim->now_us,
                                .gap_us = us * 5 / 4 / ops}; /* A firing begins 5/4 operations on average. */
    sim_schedule(m->sim, &m->load.timer, m->sim->now_us);
}

void mergeable_end(struct mergeable *m)
{
    if (m->load.ops)
        sim_cancel(m->sim, &m->load.timer);
}
