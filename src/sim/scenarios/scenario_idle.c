/* A node changes its address while a client is idle, and the client's first request needs that very node. */
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

#define IDLE_MS (CLIENT_IDLE_US / 1000 + 2000)

static void move_unnoticed(struct run *r, uint32_t node)
{
    crash(r, node);
    move(r, node);
    rest(r, IDLE_MS);
    start(r, node);
    expect_alive(r, node, 30000);
    rest(r, 1000);
}

/* With an odd seed the client has connected to another member when it lost the hub. With an even seed it was idle by then. */
static void idle_client_finds_hub(struct run *r)
{
    expect_put(r, "key", "before", true);
    rest(r, seed_of(r) % 2 ? 1000 : IDLE_MS);
    move_unnoticed(r, SIM_HUB);
    expect(r, put(r, "key", "after", true) == KV_OK, "the first request finds the hub");
}
SCENARIO(idle_client_finds_hub, 3, "central: the hub changes its address while a client is idle");

/* With an odd seed the client has never connected to the node. */
static void idle_client_finds_node(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    writer_connect(r, &w, 1);
    if (seed_of(r) % 2 == 0)
        writer_connect(r, &w, 3);
    move_unnoticed(r, 3);
    uint64_t began_us = sim_now_us(sim_of(r));
    writer_begin_put(&w, 3, "key", "value");
    expect(r, writer_await(r, &w) == KV_OK, "the first request finds the node");
    expect_elapsed(r, "the request", began_us, 0, 500);
    sim_kv_destroy(w.kv);
}
SCENARIO(idle_client_finds_node, 3,
         "a node changes its address, and an idle client then names it as its coordinator");
