/* See sites.h. */
#include "sim/sites.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "sim/internal.h"
#include "sim/operator.h"
#include "sim/plan.h"
#include "sim/rings.h"

#define CHANGE_GAP_US UINT64_C(8000000) /* The longest time between two of the operator's decisions. */
#define OUTAGE_GAP_US UINT64_C(18000000)
#define OUTAGE_MAX_US UINT64_C(10000000)
#define SAFE_FACTOR   3u /* The checkers assume that a key survives the loss of one disk. */

#define LOSSY_FAULTS \
    (FAULT_BIT(WIPE) | FAULT_BIT(REMOVE) | FAULT_BIT(RESTORE) | FAULT_BIT(DAMAGE) | FAULT_BIT(POWER))

struct sites {
    struct sim *sim;
    struct faults *faults;
    uint32_t classes;
    struct sim_timer change, outage;
};

static const struct sites_layout layouts[] = {
    {"00000000", 6, "eu=3"},            /* One site, whose factor changes. */
    {"0001111", 3, "eu=3"},             /* A second site is added. */
    {"00001111", 4, "eu=3"},            /* The same with a fallback node. */
    {"00011101", 6, "eu=3,us=3"},       /* Neither site has a majority. */
    {"000011112", 8, "eu=3,us=3"},      /* A third site can break the tie. */
    {"000111222", 8, "eu=2,us=2,ap=1"}, /* Any site can fail. */
};

const struct sites_layout *sites_layout_of(uint64_t seed)
{
    return &layouts[hash64_mix(seed ^ UINT64_C(0x517e5)) % (sizeof layouts / sizeof *layouts)];
}

const char *sites_name(uint32_t site)
{
    static const char *const names[SITES_COUNT] = {"eu", "us", "ap"};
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

/* Members that are going to stay, so that a new factor does not depend on those that were told to leave. */
static uint32_t staying(const struct sites *sites, const char *site)
{
    uint32_t count = 0;
    for (uint32_t i = 1; i <= sites->sim->config.nodes; i++)
        count += is_in(sites->sim, i, site) && faults_is_staying(sites->faults, i);
    return count;
}

static uint32_t replicas_elsewhere(const struct ring_value *v, uint32_t datacenter)
{
    uint32_t total = 0;
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++)
        total += i == datacenter ? 0 : ring_value_target(v, i);
    return total;
}

static void change_site(struct sites *sites, const struct ring_value *v, uint32_t datacenter)
{
    struct sim *s = sites->sim;
    const char *site = ring_value_datacenter_name(v, datacenter);
    uint32_t others = replicas_elsewhere(v, datacenter), size = staying(sites, site);
    uint32_t safe = sites->classes & LOSSY_FAULTS ? SAFE_FACTOR : 1;
    uint32_t least = others < safe ? safe - others : 0;
    uint32_t most = size < REPLICAS_MAX - others ? size : REPLICAS_MAX - others;
    struct ring_change change = {.kind = RING_REPLICATION};
    if (least == 0 && ring_value_target(v, datacenter) && prng_below(&s->prng, 3) == 0) {
        change.kind = RING_RETIRE;
        change.dead = sites->classes & LOSSY_FAULTS; /* Most of the site may never return. */
        (void)snprintf(change.datacenter, sizeof change.datacenter, "%s", site);
        sim_say(s, 0, "the operator retires %s", site);
    } else if (least <= most) {
        uint32_t factor = prng_below(&s->prng, 3) ? (uint32_t)sim_between(s, least, most) : most;
        (void)replication_set(&change.replication, site, factor);
        sim_say(s, 0, "the operator sets %s=%u", site, factor);
    } else {
        return;
    }
    (void)operator_ask_for(faults_operator(sites->faults), &change);
}

static void fire_change(struct sim *s, struct sim_timer *t)
{
    struct sites *sites = container_of(t, struct sites, change);
    const struct ring *ring = sim_ring(s);
    sim_schedule(s, t, s->now_us + sim_between(s, 1, CHANGE_GAP_US));
    if (!ring || operator_waiting(faults_operator(sites->faults)))
        return;
    uint32_t datacenter = (uint32_t)prng_below(&s->prng, ring_value_datacenters(&ring->value));
    if (!ring_value_retires(&ring->value, datacenter))
        change_site(sites, &ring->value, datacenter);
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
            faults_perform(sites->faults, &step);
    }
    if (kills || !(sites->classes & FAULT_BIT(PARTITION)))
        return;
    /* Each client is near the nodes of its own site, so only links between nodes are cut. */
    uint32_t inside = step.group;
    step.fault = FAULT_PARTIAL;
    step.group = ~inside;
    for (step.node = 1; step.node <= s->config.nodes; step.node++)
        if (inside >> step.node & 1U)
            faults_perform(sites->faults, &step);
}

/* ---- create and destroy ---- */

struct sites *sites_create(struct sim *s, struct faults *faults, uint32_t classes)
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
    while (faults_join(sites->faults) && prng_below(&s->prng, 8))
        continue;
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
