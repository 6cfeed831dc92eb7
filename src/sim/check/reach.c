/* See reach.h. */
#include "sim/check/reach.h"

#include "model/key.h"
#include "model/majority.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"
#include "sim/world/store_state.h"

#define STEADY_AFTER_US UINT64_C(1500000)

static bool is_prompt(struct sim *s, uint32_t from, uint32_t to)
{
    const struct sim_link *link = sim_link(s, from, to);
    return !link->tail_percent && !link->delay_max_us;
}

static bool is_healthy(struct sim *s, uint32_t node, uint32_t place)
{
    const struct node *n = sim_node(s, node);
    return !sim_paused(s, node) && !sim_look_stopping(n) && sim_look_ready(n, 1000000 + s->now_us) &&
           node_ring(n)->value.epoch == sim_ring(s)->value.epoch && !sim_setup(s, node)->disk_extra_us &&
           !sim_store(s, node)->full && !net_stalls(s, place, node) && !net_stalls(s, node, place) &&
           is_prompt(s, 0, node) && is_prompt(s, node, 0);
}

static bool reaches_side(struct sim *s, uint32_t node, uint64_t side)
{
    const struct node *n = sim_node(s, node);
    for (uint32_t peer = 1; peer <= s->config.nodes; peer++) {
        uint32_t member = peer != node && side >> peer & 1 ? sim_member(s, peer) : 0;
        if (member &&
            (net_stalls(s, node, peer) || !is_prompt(s, node, peer) || !sim_look_reaches(n, member)))
            return false;
    }
    return true;
}

void reach_look(struct reach *reach, struct sim *s, uint32_t place)
{
    const struct ring *ring = sim_ring(s);
    uint64_t side = 0;
    KV_ASSERT(s->config.nodes < 64);
    for (uint32_t i = 1; ring && i <= s->config.nodes; i++)
        if (sim_node(s, i) && sim_member(s, i) && !(net_is_cut(s, place, i) && net_is_cut(s, i, place)))
            side |= UINT64_C(1) << i;
    bool steady = ring && ring->value.phase == RING_STABLE && ring->value.epoch == reach->epoch &&
                  side == reach->side && !sim_unmended(s) &&
                  (s->config.topology == TOPOLOGY_RING || side >> SIM_HUB & 1);
    for (uint32_t i = 1; steady && i <= s->config.nodes; i++)
        steady = !(side >> i & 1) || (is_healthy(s, i, place) && reaches_side(s, i, side));
    if (!steady)
        *reach = (struct reach){side, ring ? ring->value.epoch : 0, s->now_us + STEADY_AFTER_US};
}

enum reach_extent reach_since(const struct reach *reach, struct sim *s, struct bytes key, uint64_t since_us)
{
    if (!reach->side || since_us < reach->steady_from_us)
        return REACH_UNCERTAIN;
    const struct ring *ring = sim_ring(s);
    uint32_t homes[REPLICAS_MAX], count = ring_homes(ring, ring_partition(ring, key_token(key)), homes),
                                  near = 0;
    for (uint32_t i = 0; i < count; i++)
        near += (reach->side >> sim_process_of(s, homes[i]) & 1) != 0;
    return near == count ? REACH_COMPLETE : near >= majority_of(count) ? REACH_MAJORITY : REACH_UNCERTAIN;
}
