/* See sites.h. */
#include "sim/world/sites.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "sim/world/internal.h"
#include "sim/plan.h"

#define CHANGE_GAP_US UINT64_C(8000000) /* The longest time between two of the operator's decisions. */
#define OUTAGE_GAP_US UINT64_C(18000000)
#define OUTAGE_MAX_US UINT64_C(10000000)
#define JOIN_US       UINT64_C(1000000)

struct sites {
    struct sim *sim;
    struct faults *faults;
    uint64_t classes;
    struct sim_timer change, outage;
};

static const struct sites_layout layouts[] = {
    {"00000000", 6, "eu=3"},            /* One site, whose factor changes. */
    {"0001111", 3, "eu=3"},             /* A second site is added. */
    {"00001111", 4, "eu=3"},            /* The same with a fallback node. */
    {"00011101", 6, "eu=3,us=3"},       /* Neither site has a majority. */
    {"000011112", 8, "eu=3,us=3"},      /* A third site can break the tie. */
    {"000111222", 8, "eu=2,us=2,ap=1"}, /* Any site can fail. */
    {"333333", 5, "default=3"},         /* A cluster that was founded without data centres. */
};

const struct sites_layout *sites_layout_of(uint64_t seed)
{
    return &layouts[hash64_mix(seed ^ UINT64_C(0x517e5)) % (sizeof layouts / sizeof *layouts)];
}

const char *sites_name(uint32_t site)
{
    static const char *const names[SITES_COUNT] = {"eu", "us", "ap", "default"};
    return names[site];
}

static bool is_in(struct sim *s, uint32_t node, const char *site)
{
    return strcmp(sim_setup(s, node)->datacenter, site) == 0;
}

void sites_spread_out(struct sim *s)
{
    for (uint32_t from = 1; s->config.site_delay_us && from <= s->config.nodes; from++) {
        for (uint32_t to = 1; to <= s->config.nodes; to++) {
            if (is_in(s, to, sim_setup(s, from)->datacenter))
                continue;
            struct sim_link *link = sim_link(s, from, to);
            link->delay_min_us = s->config.site_delay_us;
            link->delay_max_us = s->config.site_delay_us + s->config.delay_max_us;
        }
    }
}

/* ---- the operator ---- */

static void fire_change(struct sim *s, struct sim_timer *t)
{
    struct sites *sites = container_of(t, struct sites, change);
    sim_schedule(s, t, s->now_us + sim_between(s, 1, CHANGE_GAP_US));
    faults_draw(sites->faults, prng_below(&s->prng, 2) ? FAULT_OF_SITES : FAULT_BIT(FACTOR));
}

/* ---- failures of whole sites ---- */

static void fire_outage(struct sim *s, struct sim_timer *t)
{
    struct sites *sites = container_of(t, struct sites, outage);
    const char *site = sim_setup(s, (uint32_t)sim_between(s, 1, s->config.nodes))->datacenter;
    bool kills = (sites->classes & FAULT_BIT(ZONE)) && prng_below(&s->prng, 2);
    struct plan_step step = {.fault = FAULT_CRASH, .duration_us = sim_between(s, 100000, OUTAGE_MAX_US)};
    sim_schedule(s, t, s->now_us + sim_between(s, 1, OUTAGE_GAP_US));
    for (step.node = 1; step.node <= s->config.nodes; step.node++) {
        if (!is_in(s, step.node, site))
            continue;
        step.group |= UINT32_C(1) << step.node;
        if (kills)
            faults_inject(sites->faults, step);
    }
    if (kills || !(sites->classes & FAULT_BIT(PARTITION)))
        return;
    /* Each client is near the nodes of its own site, so only links between nodes are cut. */
    uint32_t inside = step.group;
    step.fault = FAULT_PARTIAL;
    step.group = ~inside;
    for (step.node = 1; step.node <= s->config.nodes; step.node++)
        if (inside >> step.node & 1U)
            faults_inject(sites->faults, step);
}

/* ---- create and destroy ---- */

struct sites *sites_create(struct sim *s, struct faults *faults, uint64_t classes)
{
    const struct sites_layout *layout = sites_layout_of(s->config.seed);
    struct sites *sites = sim_must(calloc(1, sizeof *sites));
    *sites = (struct sites){.sim = s,
                            .faults = faults,
                            .classes = classes,
                            .change = {.fire = fire_change, .embedded = true},
                            .outage = {.fire = fire_outage, .embedded = true}};
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        struct sim_setup *setup = sim_setup(s, i);
        char error[REPLICATION_ERROR_BYTES];
        (void)snprintf(setup->datacenter, sizeof setup->datacenter, "%s",
                       sites_name((uint32_t)(layout->nodes[i - 1] - '0')));
        KV_ASSERT(replication_parse(layout->factors, &setup->replication, error) == KV_OK);
    }
    sites_spread_out(s);
    sim_say(s, 0, "the sites of the nodes are %s, %llu ms apart, with %s", layout->nodes,
            (unsigned long long)(s->config.site_delay_us / 1000), layout->factors);
    return sites;
}

void sites_begin(struct sites *sites)
{
    struct sim *s = sites->sim;
    for (uint32_t node = s->config.founders + 1; node <= s->config.nodes && prng_below(&s->prng, 8); node++)
        faults_inject(sites->faults,
                      (struct plan_step){.fault = FAULT_JOIN, .node = node, .duration_us = JOIN_US});
    sim_schedule(s, &sites->change, s->now_us + sim_between(s, 1, CHANGE_GAP_US));
    sim_schedule(s, &sites->outage, s->now_us + sim_between(s, 1, OUTAGE_GAP_US));
}

void sites_end(struct sites *sites)
{
    sim_cancel(sites->sim, &sites->change);
    sim_cancel(sites->sim, &sites->outage);
}

void sites_destroy(struct sites *sites)
{
    if (sites)
        sites_end(sites);
    free(sites);
}
