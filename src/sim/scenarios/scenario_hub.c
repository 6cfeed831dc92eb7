/* Stories of topologies with a hub, which is n1. */
#include <stdio.h>

#include "kv_error.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

/* No member has been told at any time that another one than `node` is dead. */
static void expect_others_spared(struct run *r, uint32_t node)
{
    bool spared = true;
    for (uint32_t about = 1; about <= 5; about++) {
        char text[64];
        snprintf(text, sizeof text, "event=member_dead member=%u ", sim_member(sim_of(r), about));
        for (uint32_t told = 1; told <= 5 && about != node; told++)
            spared = spared && !sim_logged(sim_of(r), told, text);
    }
    expect(r, spared, "no other node was declared dead");
}

/* One dies while the hub is away. The restarted hub has to find that out by itself, and must not take members
 * for dead that it just has not heard yet. */
static void hub_away(struct run *r, uint32_t node, void (*meanwhile)(struct run *r))
{
    expect_put(r, "key", "before", true);
    crash(r, 1);
    crash(r, node);
    rest(r, 5000);
    meanwhile(r);
    expect_never_dead(r, node);
    start(r, 1);
    expect_dead(r, node, 30000);
    expect_others_spared(r, node);
    expect_put(r, "key", "after", true);
    start(r, node);
    expect_alive(r, node, 30000);
    expect_value(r, "key", "after", true);
}

/* Of those that are no homes of the key, nor the hub. */
static uint32_t bystander(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    return at[3] == 1 ? at[4] : at[3];
}

static void expect_no_put(struct run *r)
{
    struct sim *s = sim_of(r);
    struct sim_options options = {.there = true};
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    uint32_t home = at[0] == 1 ? at[1] : at[0];
    const struct sim_reply *reply = sim_wait(s, sim_put(s, sim_client(s), home, "key", "never", &options));
    expect(r, reply->status == KV_E_NOT_COORDINATOR, "a node that is not the hub refuses to coordinate");
    expect(r, put(r, "key", "never", true) != KV_OK, "no other node does while the hub is down");
}

static void hub_coordinates_no_more(struct run *r)
{
    hub_away(r, bystander(r), expect_no_put);
}
SCENARIO(hub_coordinates_no_more, 5, "central: the hub dies, then a member, and the hub returns");

static void expect_a_put(struct run *r)
{
    say(r, "nodes that have the list go on with it");
    expect_put(r, "key", "meanwhile", true);
}

static void hub_tells_no_more(struct run *r)
{
    hub_away(r, bystander(r), expect_a_put);
}
SCENARIO(hub_tells_no_more, 5, "directory: the hub dies, then a member, and the hub returns");

static void hub_moves(struct run *r)
{
    expect_put(r, "key", "before", true);
    rest(r, 2000);
    crash(r, 1);
    move(r, 1);
    (void)put(r, "key", "meanwhile", true);
    rest(r, 2000);
    start(r, 1);
    expect_alive(r, 1, 30000);
    rest(r, 5000);
    expect_put(r, "key", "after", true);
}
SCENARIO(hub_moves, 3, "central: the hub returns at another address, and a connected client finds it");

static void bound_hub_restart(struct run *r)
{
    crash(r, 1);
    rest(r, sim_between(sim_of(r), 1000, 20000));
    start(r, 1);
    expect(r, sim_run_until(sim_of(r), run_settled, r, 1000000), "the hub knows all members within a second");
}
SCENARIO(bound_hub_restart, 5, "directory: a restarted hub rebuilds the member list within a second");
