/* The time bounds that the manual states for data centres. See scenario_bounds.c. */
#include <stdio.h>

#include "server/node/internal.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

/* The founders are the three replicas of the default data centre, and the nodes from REMOTE on are those of "us". */
#define FOUNDERS   3u
#define REMOTE     (FOUNDERS + 1)
#define ONE_WAY_MS UINT64_C(60)
#define LOCAL_MS   UINT64_C(3) /* This covers the disks and the messages within a data centre. */

static void add_site(struct run *r, uint8_t replicas)
{
    struct ring_change change = {.kind = RING_REPLICATION};
    for (uint32_t node = REMOTE; node < REMOTE + replicas; node++) {
        struct sim_setup *setup = sim_setup(r->sim, node);
        (void)snprintf(setup->datacenter, sizeof setup->datacenter, "us");
        expect(r, join(r) == node, "the next spare node joins");
        expect_members(r, node, 60000);
    }
    expect(r,
           replication_set(&change.replication, "us", replicas) &&
               operator_ask_for(faults_operator(r->faults), &change),
           "the operator gives the new data centre its replicas");
    expect_phase(r, RING_PENDING, 30000);
    run_verify_ring(r);
    r->sim->config.site_delay_us = ONE_WAY_MS * 1000;
    sites_spread_out(r->sim);
    rest(r, sim_between(r->sim, 15000, 25000));
}

static void on_put(const struct kv_result *result, void *run)
{
    expect(run, result->status == KV_OK, "a local put is acknowledged");
}

static bool is_idle(struct sim *s, void *kv)
{
    (void)s;
    return sim_kv_pending(kv) == 0;
}

static void put_locally(struct run *r, struct sim_kv *kv, const char *key)
{
    static const struct kv_request LOCAL = {.flags = KV_LOCAL_QUORUM, .via = "n1"};
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str(key),
                                 .value = bytes_str(key),
                                 .request = &LOCAL,
                                 .callback.result = on_put,
                                 .arg = r};
    expect(r, sim_kv_submit(kv, &order) == KV_OK && sim_run_until(r->sim, is_idle, kv, DRAIN_LIMIT_US),
           "a local put ends");
}

static bool has_arrived(struct sim *s, void *key)
{
    return sim_store_row(sim_store(s, REMOTE), *(const struct bytes *)key) != NULL;
}

static void expect_arrival(struct run *r, const char *key, uint64_t since_us, uint64_t most_ms)
{
    struct bytes name = bytes_str(key);
    (void)sim_run_until(r->sim, has_arrived, &name, SETTLE_LIMIT_US);
    expect_elapsed(r, key, since_us, 0, most_ms);
}

static bool has_stepped(struct sim *s, void *since_us)
{
    return sim_node(s, 2)->now.mono_us > *(const uint64_t *)since_us;
}

/* The report comes from a node that has queued nothing itself. Its clock is current only right after a step. */
static uint64_t lag_ms(struct run *r)
{
    const struct node *n = sim_node(r->sim, 2);
    uint64_t stepped_us = n->now.mono_us;
    (void)sim_run_until(r->sim, has_stepped, &stepped_us, DRAIN_LIMIT_US);
    return links_lag_ms(n, ring_value_find_datacenter(&n->ring->value, "us"));
}

static void expect_lag(struct run *r, uint64_t written_us)
{
    uint64_t lag = lag_ms(r), age_ms = (sim_now_us(r->sim) - written_us) / 1000;
    expect(r, lag + LOCAL_MS >= age_ms && lag <= age_ms + 1000 + LOCAL_MS,
           "the lag is the age of the write, to a second");
}

static uint64_t queued(struct run *r)
{
    const struct node *n = sim_node(r->sim, 1);
    return relay_link(n->links.relay, ring_value_find_datacenter(&n->ring->value, "us")).queued;
}

static void cut_the_link(struct run *r, struct sim_kv *kv)
{
    split(r, 1U << REMOTE);
    put_locally(r, kv, "early-write");
    uint64_t written_us = sim_now_us(r->sim);
    rest(r, 5000);
    expect_lag(r, written_us);
    rest(r, sim_between(r->sim, 45000, 150000));
    expect(r, queued(r) == 1, "the write stays queued while the link is down");
    expect_lag(r, written_us);
    put_locally(r, kv, "late-write");
    heal(r);
    uint64_t healed_us = sim_now_us(r->sim);
    expect_arrival(r, "late-write", healed_us, 5000);
    expect_arrival(r, "early-write", healed_us, 5000);
    rest(r, 15000);
    expect(r, lag_ms(r) == 0, "the lag has ended");
}

static void bound_datacenters(struct run *r)
{
    add_site(r, 1);
    if (run_failed(r))
        return;
    struct sim_kv *kv = sim_kv_create(r->sim);
    sim_kv_set_datacenter(kv, DATACENTER_DEFAULT);
    put_locally(r, kv, "relayed-write");
    expect_arrival(r, "relayed-write", sim_now_us(r->sim), ONE_WAY_MS + 10 + LOCAL_MS);
    rest(r, 1000);
    cut_the_link(r, kv);
    put_locally(r, kv, "write-before-stop");
    uint64_t stopped_us = sim_now_us(r->sim);
    stop(r, 1);
    expect(r, sim_store_row(sim_store(r->sim, REMOTE), bytes_str("write-before-stop")) != NULL,
           "a node delivers its queue before it stops");
    expect_elapsed(r, "the graceful stop", stopped_us, 0, 5000);
    sim_kv_destroy(kv);
}
SCENARIO(bound_datacenters, FOUNDERS,
         "a local write crosses a link after 10 ms, or within seconds of the end of an outage");

#define LOST_KEYS 2000u

static const char *lost_key(char key[16], uint32_t number)
{
    (void)snprintf(key, 16, "key-%u", number);
    return key;
}

static void lose_the_queues(struct run *r)
{
    char key[16];
    struct sim_kv *kv = sim_kv_create(r->sim);
    sim_kv_set_datacenter(kv, DATACENTER_DEFAULT);
    uint64_t written_us = sim_now_us(r->sim);
    for (uint32_t i = 0; i < LOST_KEYS; i++)
        put_locally(r, kv, lost_key(key, i));
    sim_kv_destroy(kv);
    rest(r, 10000);
    for (uint32_t node = 1; node <= FOUNDERS; node++)
        crash(r, node);
    for (uint32_t node = 1; node <= FOUNDERS; node++)
        start(r, node);
    rest(r, 10000);
    expect(r, lag_ms(r) + 1000 >= (sim_now_us(r->sim) - written_us) / 1000, "the lag survives the restart");
}

static void bound_link_repair(struct run *r)
{
    char key[16];
    add_site(r, FOUNDERS);
    if (run_failed(r))
        return;
    split(r, 7U << REMOTE);
    lose_the_queues(r);
    heal(r);
    sites_spread_out(r->sim);
    uint64_t healed_us = sim_now_us(r->sim);
    rest(r, 2000);
    for (uint32_t node = 1; seed_of(r) % 2 && node <= 2 * FOUNDERS; node++)
        (void)sim_repair(r->sim, sim_client(r->sim), node);
    for (uint32_t i = 0; i < LOST_KEYS; i++)
        expect_rows(r, lost_key(key, i), 2 * FOUNDERS, 120000);
    expect_elapsed(r, "anti-entropy", healed_us, 0, 18000);
}
SCENARIO(bound_link_repair, FOUNDERS,
         "anti-entropy replaces lost queues within seconds, with or without kvcli repair");

static void note_total(const struct kv_causal_result *result, void *total)
{
    *(int64_t *)total = result->result.status == KV_OK ? result->total : -1;
}

/* Begins to add 1 to a counter at the only node of "us". `*total` becomes the counter's value, or -1 after a failure. */
static void begin_addition(struct sim_kv *kv, uint32_t flags, int64_t *total)
{
    static const struct kv_causal_op ADD = {.action = KV_COUNTER_ADD, .amount = 1};
    struct kv_request request = {.flags = flags, .via = "n4"};
    struct client_order order = client_causal_order(bytes_str("views"), &ADD, &request, note_total, total);
    *total = 0;
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
}

static void expect_addition(struct run *r, uint32_t flags, int64_t wanted)
{
    int64_t total;
    struct sim_kv *kv = sim_kv_create(r->sim);
    sim_kv_set_datacenter(kv, "us");
    begin_addition(kv, flags, &total);
    (void)sim_run_until(r->sim, is_idle, kv, DRAIN_LIMIT_US);
    expect(r, total == wanted, "an addition succeeds, and the total includes all earlier additions");
    sim_kv_destroy(kv);
}

static void local_beside_global(struct run *r)
{
    int64_t global, local;
    add_site(r, 1);
    struct sim_kv *kv = sim_kv_create(r->sim);
    sim_kv_set_datacenter(kv, "us");
    begin_addition(kv, KV_LOCAL_QUORUM, &local);
    rest(r, 3000);
    begin_addition(kv, KV_GLOBAL_QUORUM, &global);
    begin_addition(kv, KV_LOCAL_QUORUM, &local);
    rest(r, ONE_WAY_MS);
    expect(r, local > 0 && global == 0, "the local addition ends before the global one");
    rest(r, 3000);
    expect_addition(r, KV_GLOBAL_QUORUM, 4);
    sim_kv_destroy(kv);
}
SCENARIO(local_beside_global, FOUNDERS, "a local addition to a counter does not wait for a global one");

static void lone_site_starts(struct run *r)
{
    add_site(r, 1);
    for (int64_t total = 1; total <= 5; total++) { /* So many actors are pruned. */
        expect_addition(r, KV_LOCAL_QUORUM, total);
        crash(r, REMOTE);
        start(r, REMOTE);
        rest(r, 5000);
    }
    rest(r, 400000);
    crash(r, REMOTE);
    split(r, 1U | 1U << REMOTE);
    rest(r, 120000);
    start(r, REMOTE);
    rest(r, 5000);
    expect_addition(r, KV_LOCAL_QUORUM, 6);
    heal(r);
    rest(r, 60000);
    expect_addition(r, KV_GLOBAL_QUORUM, 7);
}
SCENARIO(lone_site_starts, FOUNDERS,
         "the only node of a data centre starts while the link is down, and adds to a counter");

/* Gossip declares the nodes of a data centre dead one by one, so the first can be overdue while the others still count as alive. To
 * make that lag certain, the probes of the others pass for a while. */
static void cut_site_is_not_evicted(struct run *r)
{
    add_site(r, 3);
    set_factor(r, "us", 2);
    expect_phase(r, RING_PENDING, 30000);
    run_verify_ring(r);
    uint32_t last = join(r); /* The default data centre needs a majority of all members. */
    expect_members(r, last, 60000);
    rest(r, sim_between(r->sim, 15000, 25000));
    uint64_t epoch = epoch_of(r, 1);
    split(r, 1U << REMOTE);
    for (uint32_t near = 1; near <= last; near = near == FOUNDERS ? last : near + 1)
        for (uint32_t far = REMOTE + 1; far < last; far++)
            link_of(r, near, far)->clogged = link_of(r, far, near)->clogged = true;
    rest(r, 8000);
    split(r, 7U << REMOTE);
    rest(r, 10000);
    heal(r);
    rest(r, 5000);
    expect(r, epoch_of(r, 1) == epoch, "the ring has not changed");
}
SCENARIO(cut_site_is_not_evicted, FOUNDERS,
         "no node is evicted while the link to its data centre is down, however short the wait");
