/* Scenarios in which a client outlives an outage of the whole cluster. */
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"
#include "sim/world/look.h"

#define NODES     3u
#define AHEAD_MS  3600000
#define OUTAGE_MS 20000u

static void for_nodes(struct run *r, void (*action)(struct run *r, uint32_t node))
{
    for (uint32_t node = 1; node <= NODES; node++)
        action(r, node);
}

static void restart_with_clocks(struct run *r, int64_t offset_ms)
{
    for_nodes(r, crash);
    for (uint32_t node = 1; node <= NODES; node++)
        shift_clock(r, node, offset_ms);
    for_nodes(r, start);
    rest(r, 5000);
}

static int put_briefly(struct run *r, struct writer *w, const char *via, const char *value)
{
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str("k"),
                                 .value = bytes_str(value),
                                 .request = &(struct kv_request){.timeout_ms = 2000, .via = via},
                                 .callback.result = writer_on_result,
                                 .arg = w};
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
    return writer_await(r, w);
}

/* A cluster time that is ahead of all wall clocks advances only while a node runs. The client's clock does not stop. */
static void outlast_stopped_time(struct run *r, void (*begin_outage)(struct run *r),
                                 void (*end_outage)(struct run *r))
{
    restart_with_clocks(r, AHEAD_MS);
    restart_with_clocks(r, 0);
    struct writer w = {.kv = sim_kv_create(r->sim)};
    expect(r, put_briefly(r, &w, NULL, "before") == KV_OK, "a put succeeds before the outage");
    begin_outage(r);
    rest(r, OUTAGE_MS - 3000);
    expect(r, put_briefly(r, &w, NULL, "during") == KV_E_TIMEOUT, "a put times out during the outage");
    uint64_t minted_ms = sim_kv_time_ms(w.kv);
    end_outage(r);
    rest(r, 5000);
    expect(r, sim_look_cluster_ms(sim_node(r->sim, 1)) + 5000 < minted_ms,
           "the cluster time has not reached the timestamp of that put");
    expect(r, put_briefly(r, &w, NULL, "after") == KV_OK, "the same client writes at once");
    expect(r, is_read_as(r, 2, KV_STRICT, "k", "after"), "its put has replaced the earlier ones");
    sim_kv_destroy(w.kv);
}

/* The nodes hang before they crash, because a client without a connection assigns no timestamp. */
static void hang(struct run *r)
{
    for_nodes(r, hold);
}

static void restart(struct run *r)
{
    for_nodes(r, crash);
    for_nodes(r, start);
}

static void time_stops_in_outage(struct run *r)
{
    outlast_stopped_time(r, hang, restart);
}
SCENARIO(time_stops_in_outage, NODES,
         "the cluster time stands still while all nodes are down, and a client's clock does not");

/* The amount 1 selects a sleep that the boot clock does not show. */
static void sleep_for(struct run *r, uint64_t ms)
{
    struct plan_step step = {.fault = FAULT_SLEEP, .amount = 1, .duration_us = ms * 1000};
    for (step.node = 1; step.node <= NODES; step.node++)
        faults_perform(r->faults, &step);
}

static void fall_asleep(struct run *r)
{
    sleep_for(r, OUTAGE_MS);
}

static void await_waking(struct run *r)
{
    rest(r, 1000);
}

static void time_stops_in_sleep(struct run *r)
{
    outlast_stopped_time(r, fall_asleep, await_waking);
}
SCENARIO(time_stops_in_sleep, NODES,
         "the cluster time stands still while all nodes sleep, and a client's clock does not");

/* An idle client keeps its connections, and so its old idea of the time. The refusal of n1 arrives before the other nodes can
 * correct that. After the shorter sleep, the client's samples are not even due for renewal. */
static void idle_client_outlasts_sleep(struct run *r)
{
    static const uint64_t SLEEPS_MS[] = {OUTAGE_MS, 2000};
    restart_with_clocks(r, AHEAD_MS);
    restart_with_clocks(r, 0);
    for (uint32_t node = 2; node <= NODES; node++)
        slow_link(r, node, 0, 30);
    for (uint32_t i = 0; i < 2; i++) {
        struct writer w = {.kv = sim_kv_create(r->sim)};
        const char *value = i ? "short" : "long";
        for (uint32_t node = 1; node <= NODES; node++)
            writer_connect(r, &w, node);
        sleep_for(r, SLEEPS_MS[i]);
        rest(r, SLEEPS_MS[i] + 200);
        expect(r, put_briefly(r, &w, "n1", value) == KV_OK, "a put through n1 succeeds at once");
        expect(r, is_read_as(r, 2, KV_STRICT, "k", value), "that put is the latest");
        sim_kv_destroy(w.kv);
    }
}
SCENARIO(idle_client_outlasts_sleep, NODES,
         "the cluster time stands still while all nodes sleep, and an idle client does not notice");

/* The WELCOME of n2 names the hub's new address. The client has the current ring, so only its search for n3 needs the hub. */
static void idle_hub_is_dialled(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(r->sim)};
    for (uint32_t node = 1; node <= NODES; node++)
        writer_connect(r, &w, node);
    for_nodes(r, crash);
    for_nodes(r, move);
    tell(r, 2, SIM_HUB);
    tell(r, 3, SIM_HUB);
    for_nodes(r, start);
    rest(r, 5000);
    sim_kv_tell(w.kv, 2);
    expect(r, put_briefly(r, &w, NULL, "1") == KV_OK,
           "the client reaches the node whose address it was given");
    writer_begin_put(&w, 3, "k", "2");
    expect(r, writer_await(r, &w) == KV_OK, "the client learns the address of another node from the hub");
    sim_kv_destroy(w.kv);
}
SCENARIO(idle_hub_is_dialled, NODES,
         "directory: all nodes move, and a client gets only the address of a node that is not the hub");
