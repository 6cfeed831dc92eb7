/* Scenarios in which a firewall passes TCP but drops UDP (server/node/probe_path.h). */
#include "model/condition.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/world/look.h"
#include "sim/world/rings.h"

enum { NODES = 5, EVERY_NODE = 0 };

/* A silent member is declared dead within this time when UDP works, too. */
#define DETECTION_MS 3500U
#define WARNING_MS   15000U

/* Either end may be EVERY_NODE. */
static void set_udp_loss(struct run *r, uint32_t from, uint32_t to, uint8_t percent)
{
    for (uint32_t i = 1; i <= NODES; i++)
        for (uint32_t j = 1; j <= NODES; j++)
            if (i != j && (from == EVERY_NODE || i == from) && (to == EVERY_NODE || j == to))
                link_of(r, i, j)->loss_percent = percent;
}

/* Looks often, because a member may be declared dead and refute that a moment later. */
static void expect_all_stay(struct run *r, enum member_state at_worst, uint64_t ms)
{
    struct sim *s = sim_of(r);
    bool stay = true;
    for (uint64_t passed_ms = 0; passed_ms < ms && stay; passed_ms += 20) {
        rest(r, 20);
        for (uint32_t i = 1; i <= NODES; i++)
            for (uint32_t j = 1; j <= NODES; j++)
                stay = stay && sim_look_sees(sim_node(s, i), sim_member(s, j)) <= at_worst;
    }
    expect(r, stay, at_worst == MEMBER_ALIVE ? "no member is suspected" : "no member is declared dead");
}

/* Bit i of `nodes` stands for node i. */
static void expect_warned(struct run *r, uint32_t nodes)
{
    struct sim *s = sim_of(r);
    uint32_t warned = 0;
    for (uint32_t i = 1; i <= NODES; i++)
        if (sim_look_problems(sim_node(s, 1), sim_member(s, i)) & PROBLEM_UDP_BLOCKED)
            warned |= 1U << i;
    expect(r, warned == nodes, "health warns of exactly the nodes that receive no UDP");
}

static void expect_failures_are_detected(struct run *r)
{
    say(r, "n4 is paused; its connections stay open");
    hold(r, 4);
    expect_dead(r, 4, DETECTION_MS);
    resume(r, 4);
    expect_alive(r, 4, DETECTION_MS);
    rest(r, WARNING_MS);
    say(r, "n5 hears the others, but nothing that it sends arrives");
    for (uint32_t i = 1; i < NODES; i++) {
        link_of(r, NODES, i)->patient = true;
        cut_one_way(r, NODES, i);
    }
    expect_dead(r, NODES, DETECTION_MS);
    for (uint32_t i = 1; i < NODES; i++)
        link_of(r, NODES, i)->cut = false;
    for (uint32_t i = 1; i <= NODES; i++)
        expect_alive(r, i, WARNING_MS);
}

static void silent_members_are_detected(struct run *r)
{
    load(r, 0);
    rest(r, 5000);
    expect_failures_are_detected(r);
}
SCENARIO(silent_members_are_detected, NODES,
         "a member is paused, and another can only receive, while UDP passes");

static void play_blocked(struct run *r, enum member_state at_first)
{
    load(r, 0);
    rest(r, 2000);
    set_udp_loss(r, EVERY_NODE, EVERY_NODE, 100);
    expect_all_stay(r, at_first, WARNING_MS);
    expect_all_stay(r, MEMBER_ALIVE, 10000);
    expect_warned(r, (1U << (NODES + 1)) - 2);
    expect_put(r, "key", "over TCP", true);
    expect_failures_are_detected(r);
    crash(r, 3);
    expect_dead(r, 3, DETECTION_MS);
    start(r, 3);
    expect_alive(r, 3, DETECTION_MS);
    set_udp_loss(r, EVERY_NODE, EVERY_NODE, 0);
    rest(r, WARNING_MS);
    expect_warned(r, 0);
    expect_value(r, "key", "over TCP", true);
}

static void udp_is_blocked(struct run *r)
{
    play_blocked(r, MEMBER_ALIVE);
}
SCENARIO(udp_is_blocked, NODES, "a firewall drops all UDP, and members fail meanwhile");

/* The hub learns that a heartbeat was lost only by suspecting its sender. */
static void udp_is_blocked_at_hub(struct run *r)
{
    play_blocked(r, MEMBER_SUSPECT);
}
SCENARIO(udp_is_blocked_at_hub, NODES, "a firewall drops all UDP in a cluster with a hub");

static void udp_is_blocked_one_way(struct run *r)
{
    load(r, 0);
    rest(r, 2000);
    say(r, "n3 receives no datagram");
    set_udp_loss(r, EVERY_NODE, 3, 100);
    expect_all_stay(r, MEMBER_ALIVE, WARNING_MS);
    expect_warned(r, 1U << 3);
    set_udp_loss(r, EVERY_NODE, 3, 0);
    say(r, "only the datagrams from n2 to n4 are dropped");
    set_udp_loss(r, 2, 4, 100);
    expect_all_stay(r, MEMBER_ALIVE, 3 * WARNING_MS);
    expect_warned(r, 1U << 4);
}
SCENARIO(udp_is_blocked_one_way, NODES, "UDP is dropped towards one node, and then on one link");
