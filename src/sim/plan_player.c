/* Carries out the steps of a plan at their times. */
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "sim/plan.h"
#include "sim/run_internal.h"

struct plan_player {
    struct run *run;
    struct sim_timer step_timer, revive_timer;
    uint32_t next;
    uint32_t puts;
};

struct plan_step plan_draw(struct sim *s, enum plan_action action, uint32_t client, const char *key)
{
    struct plan_step step = {.at_us = s->now_us,
                             .action = action,
                             .client = client,
                             .variant = (uint32_t)prng_below(&s->prng, UINT16_MAX)};
    (void)snprintf(step.key, sizeof step.key, "%s", key);
    plan_append(s->config.record, step);
    return step;
}

void plan_seed(struct sim *s, const struct plan_step *step)
{
    prng_init(&s->prng, hash64_mix(hash64_mix(s->config.seed) + step->at_us) + step->variant);
}

static void perform(struct plan_player *player, const struct plan_step *step)
{
    struct run *r = player->run;
    char value[8] = "";
    if (step->action == PLAN_PUT)
        plan_value(player->puts++, value);
    if (step->action == PLAN_FAULT)
        faults_perform(r->faults, step);
    else if (step->action == PLAN_MERGEABLE)
        mergeable_perform(run_mergeable(r), step, NULL);
    else if (step->action == PLAN_SHARED)
        bank_perform(r->bank, step);
    else if (step->action == PLAN_SESSION)
        sessions_perform(r->sessions, step);
    else if (step->action == PLAN_LOCAL)
        sites_load_perform(r->sites_load, step);
    else if (step->action != PLAN_WATCH)
        workload_perform(r->workload, step, value);
    else if (!r->followed && r->config->topology != TOPOLOGY_CENTRAL)
        r->followed = followed_create(r->sim, (uint64_t)r->config->seconds * 1000000);
}

static void schedule_next(struct plan_player *player)
{
    const struct plan *plan = player->run->config->plan;
    if (player->next < plan->count)
        sim_schedule(player->run->sim, &player->step_timer, plan->steps[player->next].at_us);
}

static void fire_step(struct sim *s, struct sim_timer *t)
{
    struct plan_player *player = container_of(t, struct plan_player, step_timer);
    (void)s;
    perform(player, &player->run->config->plan->steps[player->next++]);
    schedule_next(player);
}

static void fire_revive(struct sim *s, struct sim_timer *t)
{
    struct plan_player *player = container_of(t, struct plan_player, revive_timer);
    faults_revive_exited(player->run->faults);
    sim_schedule(s, t, s->now_us + REVIVE_US);
}

struct plan_player *plan_player_create(struct run *r)
{
    struct plan_player *player = sim_must(calloc(1, sizeof *player));
    player->run = r;
    player->step_timer = (struct sim_timer){.fire = fire_step, .embedded = true};
    player->revive_timer = (struct sim_timer){.fire = fire_revive, .embedded = true};
    r->sim->reseeds = true;
    schedule_next(player);
    if (!r->config->scenario) /* A scenario decides itself when its nodes start. */
        sim_schedule(r->sim, &player->revive_timer, (r->sim->now_us / REVIVE_US + 1) * REVIVE_US);
    return player;
}

void plan_player_destroy(struct plan_player *player)
{
    if (!player)
        return;
    sim_cancel(player->run->sim, &player->step_timer);
    sim_cancel(player->run->sim, &player->revive_timer);
    free(player);
}
