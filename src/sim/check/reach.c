/* See reach.h. */
#include "sim/check/reach.h"

#include "model/key.h"
#include "model/majority.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"
#include "sim/world/store_state.h"

#define STEADY_AFTER_US UINT64_C(1500000)

/* The usual delay between sites is no fault. */
static bool is_prompt(struct sim *s, uint32_t from, uint32_t to)
{
    const struct sim_link *link = sim_link(s, from, to);
    return !link->tail_percent && link->delay_max_us <= s->config.site_delay_us + s->config.delay_max_us;
}

static bool is_healthy(struct sim *s, uint32_t node, uint32_t place)
{
    return !sim_paused(s, node) && !sim_look_stopping(sim_node(s, node)) &&
           !sim_setup(s, node)->disk_extra_us && !sim_store(s, node)->full && !net_stalls(s, place, node) &&
           !net_stalls(s, node, place) && is_prompt(s, 0, node) && is_prompt(s, node, 0);
}

static bool is_new(const struct reach *reach, const struct sim *s, uint32_t node)
{
    return s->now_us < reach->connected_from_us[node];
}

static bool reaches_side(const struct reach *reach, struct sim *s, uint32_t node)
{
    const struct node *n = sim_node(s, node);
    if (!is_new(reach, s, node) && !sim_look_ready(n, sim_mono_us(s, node)))
        return false;
    for (uint32_t peer = 1; peer <= s->config.nodes; peer++) {
        if (peer == node || !(reach->side >> peer & 1))
            continue;
        bool dialling = is_new(reach, s, node) || is_new(reach, s, peer);
        if (net_stalls(s, node, peer) || !is_prompt(s, node, peer) ||
            !(dialling || sim_look_reaches(n, sim_member(s, peer))))
            return false;
    }
    return true;
}

/* Returns false if a member has returned to the side, and may still take the others for dead. */
static bool update_side(struct reach *reach, struct sim *s, uint32_t place)
{
    uint64_t before = reach->side, staying = 0;
    uint32_t known = reach->newest_member;
    reach->side = 0;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        uint32_t member = sim_member(s, i);
        if (known && member > known) /* Member ids only grow. */
            reach->connected_from_us[i] = s->now_us + STEADY_AFTER_US;
        else if (member)
            staying |= UINT64_C(1) << i;
        reach->newest_member = member > reach->newest_member ? member : reach->newest_member;
        if (member && sim_node(s, i) && !(net_is_cut(s, place, i) && net_is_cut(s, i, place)))
            reach->side |= UINT64_C(1) << i;
    }
    return !(reach->side & ~before & staying);
}

static bool is_ring_stable(const struct reach *reach, struct sim *s)
{
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct ring *own = reach->side >> i & 1 ? node_ring(sim_node(s, i)) : sim_ring(s);
        if (!own || own->value.epoch != reach->epoch)
            return false;
    }
    return sim_ring(s)->value.epoch == reach->epoch && sim_ring(s)->value.phase == RING_STABLE;
}

void reach_look(struct reach *reach, struct sim *s, uint32_t place)
{
    KV_ASSERT(s->config.nodes < REACH_NODES);
    uint64_t before = reach->side;
    bool steady = update_side(reach, s, place) && reach->side && !sim_unmended(s) &&
                  (s->config.topology == TOPOLOGY_RING || reach->side >> SIM_HUB & 1);
    for (uint32_t i = 1; steady && i <= s->config.nodes; i++)
        steady = !(reach->side >> i & 1) || (is_healthy(s, i, place) && reaches_side(reach, s, i));
    if (!steady)
        reach->steady_from_us = s->now_us + STEADY_AFTER_US;
    if (reach->side != before || !is_ring_stable(reach, s))
        reach->stable_from_us = s->now_us + STEADY_AFTER_US;
    reach->epoch = sim_ring(s) ? sim_ring(s)->value.epoch : 0;
}

/* While the ring changes, a coordinator may read the old replicas or the new ones, so both sets must be within reach. */
void reach_look_key(const struct reach *reach, struct sim *s, struct bytes key, struct reach_key *replicas)
{
    const struct ring *ring = sim_ring(s);
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t count = ring ? ring_slots(ring, ring_partition(ring, key_token(key)), slots) : 0;
    for (uint32_t after = 0; after < 2; after++) {
        uint32_t all = 0, near = 0;
        for (uint32_t i = 0; i < count; i++) {
            uint32_t member = after ? slots[i].to : slots[i].from;
            all += member != 0;
            near += (reach->side >> sim_process_of(s, member) & 1) != 0;
        }
        if (near < majority_of(all))
            replicas->majority_from_us = s->now_us + STEADY_AFTER_US;
        if (near < all)
            replicas->complete_from_us = s->now_us + STEADY_AFTER_US;
    }
}

enum reach_extent reach_since(const struct reach *reach, const struct reach_key *replicas, uint64_t since_us)
{
    if (since_us < reach->steady_from_us || since_us < replicas->majority_from_us)
        return REACH_UNCERTAIN;
    return since_us < replicas->complete_from_us ? REACH_MAJORITY : REACH_COMPLETE;
}
