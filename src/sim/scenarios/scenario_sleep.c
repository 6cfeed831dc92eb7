/* Scenarios in which machines sleep. The seed decides whether the boot clock shows the sleep. */
#include "sim/run_internal.h"
#include "sim/scenarios/writer.h"

#define NODES    5u
#define SLEEP_MS 40000u /* Nodes still accept a version from before a sleep of this length. */
#define TTL_MS   20000u

static void begin_addition(struct writer *w, uint32_t node)
{
    const struct kv_update add = {.what = KV_ADD, .number = 1};
    writer_submit(w, node, 0,
                  (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str("k"), .update = &add});
}

static void set_peer_delay(struct run *r, uint64_t ms)
{
    for (uint32_t from = 1; from <= NODES; from++)
        for (uint32_t to = 1; to <= NODES; to++)
            slow_link(r, from, to, ms);
}

/* The right time would end the streak too. But the only peer that the proposer reaches has slept as well, and has a wall
 * clock that is behind. */
static void proposer_sleeps(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(r->sim)}, late = {.kv = sim_kv_create(r->sim)};
    rest(r, 4000);
    places_of(r, "k", at);
    slow_link(r, at[2], at[0], 380); /* A streak lasts for four round trips to the farthest replica. */
    rest(r, 20000);
    begin_addition(&w, at[0]);
    expect(r, writer_await(r, &w) == KV_OK, "an addition begins a streak");
    faults_begin(r->faults, FAULT_SLEEP, at[0], 0, 5000000);
    faults_perform(r->faults,
                   &(struct plan_step){.fault = FAULT_SLEEP, .node = at[4], .duration_us = 5000000});
    struct plan_step apart = {
        .fault = FAULT_PARTITION, .group = 1u << at[0] | 1u << at[4], .duration_us = 5750000};
    faults_perform(r->faults, &apart);
    faults_perform(r->faults, &(struct plan_step){
                                  .fault = FAULT_JUMP, .node = at[4], .amount = -5000, .duration_us = 1});
    uint64_t slept_us = sim_now_us(r->sim);
    rest(r, 3500);
    writer_begin_put(&w, at[1], "k", "500");
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered, "the put is ordered");
    rest(r, 5700 - (sim_now_us(r->sim) - slept_us) / 1000);
    sim_kv_place(late.kv, at[0]);
    begin_addition(&late, at[0]);
    expect(r, writer_await(r, &late) != KV_OK || strcmp(late.value, "501") == 0,
           "a later addition sees the put, or fails");
    sim_kv_destroy(w.kv);
    sim_kv_destroy(late.kv);
}
SCENARIO(proposer_sleeps, NODES, "a proposer sleeps for longer than its reservations last, and misses a put");

static void begin_lock(struct writer *w, uint32_t node, const char *key)
{
    const struct kv_update set = {.what = KV_SET, .value = "7", .value_len = 1, .ttl_ms = TTL_MS};
    writer_submit(w, node, 0,
                  (struct client_order){
                      .op = CLIENT_UPDATE, .key = bytes_str(key), .value = bytes_str("7"), .update = &set});
}

static void begin_put(struct writer *w, const char *key, uint64_t ttl_ms)
{
    const struct kv_request request = {.ttl_ms = ttl_ms};
    const struct client_order order = {.op = CLIENT_PUT,
                                       .key = bytes_str(key),
                                       .value = bytes_str("7"),
                                       .request = &request,
                                       .callback.result = writer_on_result,
                                       .arg = w};
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

/* The clients reach the nodes sooner than the nodes reach each other. The reader's machine stays awake. */
static void cluster_sleeps(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(r->sim)};
    uint32_t reader = sim_client(r->sim), at[PREFERENCE_MAX];
    const struct sim_options own = {.local = true};
    rest(r, 4000);
    places_of(r, "old", at);
    begin_lock(&w, at[0], "old");
    expect(r, writer_await(r, &w) == KV_OK, "a key gets a TTL");
    rest(r, 100);
    expect(r, sim_wait(r->sim, sim_get(r->sim, reader, at[0], "old", &own))->status == KV_OK,
           "the key is read");
    faults_begin(r->faults, FAULT_CLUSTER_SLEEP, 1, 0, SLEEP_MS * UINT64_C(1000));
    rest(r, SLEEP_MS);
    set_peer_delay(r, 50);
    uint64_t woke_ms = SIM_WALL_MS + sim_now_us(r->sim) / 1000;
    struct writer plain = {.kv = w.kv};
    begin_put(&w, "new", TTL_MS);
    begin_put(&plain, "plain", 0);
    expect(r, sim_wait(r->sim, sim_get(r->sim, reader, at[0], "old", &own))->status != KV_OK,
           "the key has expired during the sleep");
    expect(r, writer_await(r, &w) == KV_OK, "a put succeeds right after the sleep");
    /* Nodes refuse a TTL that counts from the old time, so only a put without one shows which time the client has. */
    expect(r, writer_await(r, &plain) == KV_OK && hlc_to_ms(plain.version.hlc) + 1000 >= woke_ms,
           "a put has a version from after the sleep");
    rest(r, TTL_MS - 2000);
    expect(r, is_read_as(r, 1, KV_STRICT, "new", "7"), "the put has its whole TTL");
    rest(r, 3000);
    expect(r, !is_read_as(r, 1, KV_STRICT, "new", "7"), "the put expires on time");
    sim_kv_destroy(w.kv);
}
SCENARIO(cluster_sleeps, NODES, "all nodes and a client sleep; old TTLs run out, and new ones last");

/* One other replica is enough for the round, but not for the time. */
static void round_outlasts_sleep(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(r->sim)};
    uint32_t at[PREFERENCE_MAX];
    rest(r, 4000);
    places_of(r, "k", at);
    begin_lock(&w, at[0], "k");
    expect(r, writer_await(r, &w) == KV_OK, "a number gets a TTL");
    rest(r, 4000);
    set_peer_delay(r, 5);
    begin_addition(&w, at[0]);
    rest(r, 3);
    for (uint32_t node = 1; node <= NODES; node++)
        faults_begin(r->faults, FAULT_SLEEP, node, 0,
                     (TTL_MS + (node == at[0] || node == at[1] ? 0 : 200)) * UINT64_C(1000));
    rest(r, TTL_MS + 2000);
    (void)writer_await(r, &w);
    expect(r, is_read_as(r, at[0], KV_STRICT, "k", "1"), "the addition finds that the number has expired");
    sim_kv_destroy(w.kv);
}
SCENARIO(round_outlasts_sleep, NODES, "all nodes sleep during a round, and its key expires meanwhile");
