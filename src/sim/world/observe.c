#include "sim/world/observe.h"

#include <stdlib.h>

#include "sim/world/internal.h"
#include "sim/world/store_state.h"

#define DRIFT_STEP_MS 100 /* A drifting clock is reported again after it has moved this far. */

struct observed_node {
    int64_t offset_ms;
    uint64_t disk_extra_us;
    bool disk_full;
    uint64_t epoch;
    struct gossip view[SIM_MEMBERS_MAX + 1];
};

struct observation {
    struct sim_link *links;
    struct observed_node *nodes;
    uint32_t crossed, backwards, failed; /* as in struct sim */
};

struct observation *observation_create(const struct sim *s)
{
    if (!s->config.observer.notify)
        return NULL;
    size_t places = s->config.nodes + 1;
    struct observation *o = sim_must(calloc(1, sizeof *o));
    o->links = sim_must(calloc(places * places, sizeof *o->links));
    o->nodes = sim_must(calloc(places, sizeof *o->nodes));
    return o;
}

void observation_destroy(struct observation *o)
{
    if (!o)
        return;
    free(o->links);
    free(o->nodes);
    free(o);
}

static void notify(struct sim *s, struct sim_event event)
{
    event.sim = s;
    event.at_us = s->now_us;
    s->config.observer.notify(&event, s->config.observer.arg);
}

void observe(struct sim *s, struct sim_event event)
{
    if (!s || !s->observation)
        return;
    /* A scenario acts between two steps of the simulation, where its earlier faults have not been polled yet. */
    if (event.type == SIM_OPERATION_BEGAN || event.type == SIM_NODE_STARTED ||
        event.party >= SIM_PARTY_CALLER)
        observe_environment(s);
    notify(s, event);
}

void observe_node(struct sim *s, enum sim_event_type type, uint32_t node, const char *text)
{
    observe(s, (struct sim_event){.type = type, .party = node, .text = text});
}

void observe_violation(struct sim *s, const char *invariant, struct bytes key, uint32_t node, uint32_t peer)
{
    observe(s, (struct sim_event){
                   .type = SIM_VIOLATION, .text = invariant, .key = key, .party = node, .peer = peer});
}

void observe_name(struct sim *s, uint32_t party, enum plan_action action, uint32_t client, uint32_t number)
{
    observe(s,
            (struct sim_event){
                .type = SIM_OPERATION_NAMED, .party = party, .peer = client, .id = number, .amount = action});
}

void observe_offender(struct sim *s, uint32_t client, uint64_t began_us)
{
    observe(s, (struct sim_event){
                   .type = SIM_OFFENDER, .party = SIM_PARTY_CLIENT + client, .amount = (int64_t)began_us});
}

static bool links_are_equal(const struct sim_link *a, const struct sim_link *b)
{
    return a->cut == b->cut && a->clogged == b->clogged && a->loss_percent == b->loss_percent &&
           a->duplicate_percent == b->duplicate_percent && a->reorder_percent == b->reorder_percent &&
           a->tail_percent == b->tail_percent && a->delay_min_us == b->delay_min_us &&
           a->delay_max_us == b->delay_max_us;
}

static void observe_links(struct sim *s)
{
    struct sim_link *known = s->observation->links;
    for (uint32_t from = 0; from <= s->config.nodes; from++) {
        for (uint32_t to = 0; to <= s->config.nodes; to++, known++) {
            const struct sim_link *link = sim_link(s, from, to);
            if (links_are_equal(link, known))
                continue;
            *known = *link;
            notify(s, (struct sim_event){.type = SIM_LINK_CHANGED, .party = from, .peer = to, .link = link});
        }
    }
}

static void observe_clock(struct sim *s, uint32_t node)
{
    int64_t *known_ms = &s->observation->nodes[node].offset_ms;
    int64_t offset_ms = sim_clock_offset_ms(s, node);
    int64_t step_ms = s->processes[node].setup.drift_ppm ? DRIFT_STEP_MS : 1;
    if (llabs(offset_ms - *known_ms) < step_ms)
        return;
    *known_ms = offset_ms;
    notify(s, (struct sim_event){.type = SIM_CLOCK_OFFSET, .party = node, .amount = offset_ms});
}

static void observe_disk(struct sim *s, uint32_t node)
{
    bool *known_full = &s->observation->nodes[node].disk_full, full = s->processes[node].store->full;
    if (*known_full != full)
        notify(s, (struct sim_event){.type = SIM_DISK_FULL, .party = node, .amount = full});
    *known_full = full;
    uint64_t *known_us = &s->observation->nodes[node].disk_extra_us;
    if (*known_us == s->processes[node].setup.disk_extra_us)
        return;
    *known_us = s->processes[node].setup.disk_extra_us;
    notify(s, (struct sim_event){.type = SIM_DISK_SLOW, .party = node, .amount = (int64_t)*known_us});
}

static void observe_culprit(struct sim *s, const char *invariant, uint32_t *known, uint32_t node)
{
    if (*known != node)
        observe_violation(s, invariant, NO_KEY, node, 0);
    *known = node;
}

void observe_environment(struct sim *s)
{
    if (!s->observation)
        return;
    observe_links(s);
    for (uint32_t node = 1; node <= s->config.nodes; node++) {
        observe_clock(s, node);
        observe_disk(s, node);
    }
    observe_culprit(s, "crossed", &s->observation->crossed, s->crossed);
    observe_culprit(s, "clock", &s->observation->backwards, s->backwards);
    observe_culprit(s, "alive", &s->observation->failed, s->failed);
}

void observe_view(struct sim *s, uint32_t node)
{
    const struct node *n = s->processes[node].node;
    const struct ring *ring = s->observation ? node_ring(n) : NULL;
    if (!ring)
        return;
    struct observed_node *known = &s->observation->nodes[node];
    if (known->epoch != ring->value.epoch)
        notify(s, (struct sim_event){.type = SIM_RING_ADOPTED, .party = node, .ring = &ring->value});
    known->epoch = ring->value.epoch;
    for (uint32_t i = 0; i < ring->value.member_count; i++) {
        struct gossip now = {.member = ring->value.members[i].id};
        if (!sim_look_belief(n, now.member, &now.generation, &now.incarnation))
            continue;
        now.state = (uint8_t)sim_look_sees(n, now.member);
        struct gossip *before = &known->view[now.member];
        if (before->member && before->generation == now.generation &&
            before->incarnation == now.incarnation && before->state == now.state)
            continue;
        *before = now;
        notify(s, (struct sim_event){.type = SIM_VIEW_CHANGED, .party = node, .gossip = before});
    }
}
