/* Measures the availability of the student's cluster, of Gureum with a hub, and of Gureum's peers. All three get the same
 * nodes, network delays, kills and puts. scripts/lab/plot.py reads these notes:
 *
 *     outage FROM_MS TO_MS NODE...
 *     system NAME INTERVAL_MS RESULTS      with one digit per put: 1 if it was acknowledged in time, and otherwise 0 */
#include <stdio.h>

#include "course/harness/check.h"
#include "course/raft/script.h"
#include "course/testbed/assignment.h"
#include "sim/describe.h"

#define WARM_UP_MS  10000u
#define INTERVAL_MS 100u /* between two puts; also the time within which a put must succeed */
#define OUTAGE_MS   4000u
#define PERIOD_MS   8000u
#define OUTAGES     (sizeof VICTIMS / sizeof *VICTIMS)
#define PUTS        ((OUTAGES * PERIOD_MS + PERIOD_MS - OUTAGE_MS) / INTERVAL_MS)
#define STORE_KEYS  64u /* enough to reach all replica sets */

/* Every node fails once, so the kills strike both the hub and the leader without knowing either. */
static const uint32_t VICTIMS[] = {N1, N2, N3, N4, N5, N2 | N3, N3 | N4 | N5};

struct system {
    const char *name;
    struct sim *sim;
    void (*set_running)(struct system *system, uint32_t node, bool running);
    bool (*put)(struct system *system, uint32_t number); /* It takes INTERVAL_MS. */
    struct sim_kv *client;
    bool acknowledged[PUTS];
};

static uint32_t victims_at(uint32_t ms)
{
    return ms % PERIOD_MS >= PERIOD_MS - OUTAGE_MS ? VICTIMS[ms / PERIOD_MS] : 0;
}

static void measure(struct system *system)
{
    struct buf note = {0};
    text_printf(&note, "system %s %u ", system->name, INTERVAL_MS);
    sim_run(system->sim, WARM_UP_MS * US_PER_MS);
    for (uint32_t number = 0; number < PUTS; number++) {
        for (uint32_t node = 1; node <= RAFT_NODES_MAX; node++)
            system->set_running(system, node, !(victims_at(number * INTERVAL_MS) & NODE(node)));
        text_printf(&note, "%d", system->put(system, number));
    }
    check_note((const char *)note.data);
    buf_deinit(&note);
}

/* ---- The student's cluster */

static void set_host_running(struct system *system, uint32_t node, bool running)
{
    (void)system;
    if (running)
        host_start(&testbed.hosts[node]);
    else
        host_crash(&testbed.hosts[node]);
}

/* The client finds a leader as soon as there is one, as it would by asking all nodes. */
static bool put_at_leader(struct system *system, uint32_t number)
{
    (void)system;
    struct host *leader = &testbed.hosts[consensus.newest.leader ? consensus.newest.leader : 1];
    const struct call *call = judge_call(leader, CALL_PUT, number % RAFT_KEYS);
    testbed_run(NULL, NULL, INTERVAL_MS);
    if (judge.violation)
        script_fail();
    return call->state == CALL_SUCCEEDED;
}

static void measure_student(void)
{
    rules_begin(&(struct script){.nodes = RAFT_NODES_MAX, .seed = check_seed()});
    measure(&(struct system){
        .name = "raft", .sim = testbed.sim, .set_running = set_host_running, .put = put_at_leader});
    testbed_deinit();
}

/* ---- Gureum, through libkv with its default options */

static void set_node_running(struct system *system, uint32_t node, bool running)
{
    if (running && !sim_node(system->sim, node))
        KV_ASSERT(sim_start(system->sim, node) == KV_OK);
    else if (!running && sim_node(system->sim, node))
        sim_kill(system->sim, node);
}

static void on_result(const struct kv_result *result, void *acknowledged)
{
    *(bool *)acknowledged = result->status == KV_OK;
}

static bool put_in_store(struct system *system, uint32_t number)
{
    char key[16];
    snprintf(key, sizeof key, "k%u", number % STORE_KEYS);
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str(key),
                                 .value = bytes_str("value"),
                                 .callback.result = on_result,
                                 .arg = &system->acknowledged[number]};
    KV_ASSERT(sim_kv_submit(system->client, &order) == KV_OK);
    sim_run(system->sim, INTERVAL_MS * US_PER_MS);
    return system->acknowledged[number];
}

static void measure_store(const char *name, enum topology topology)
{
    struct sim_config config = {.seed = check_seed(),
                                .nodes = RAFT_NODES_MAX,
                                .topology = topology,
                                .delay_min_us = DELAY_MIN_US,
                                .delay_max_us = DELAY_MAX_US};
    struct system system = {
        .name = name, .sim = sim_create(&config), .set_running = set_node_running, .put = put_in_store};
    for (uint32_t node = 1; node <= RAFT_NODES_MAX; node++)
        set_node_running(&system, node, true);
    system.client = sim_kv_create(system.sim);
    measure(&system);
    sim_kv_destroy(system.client);
    sim_destroy(system.sim);
}

void measure_availability(void)
{
    for (uint32_t i = 0; i < OUTAGES; i++) {
        struct buf note = {0};
        text_printf(&note, "outage %u %u", (i + 1) * PERIOD_MS - OUTAGE_MS, (i + 1) * PERIOD_MS);
        for (uint32_t node = 1; node <= RAFT_NODES_MAX; node++)
            if (VICTIMS[i] & NODE(node))
                text_printf(&note, " n%u", node);
        check_note((const char *)note.data);
        buf_deinit(&note);
    }
    measure_student();
    measure_store("hub", TOPOLOGY_CENTRAL);
    measure_store("peers", TOPOLOGY_RING);
}
