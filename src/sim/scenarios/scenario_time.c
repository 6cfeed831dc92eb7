/* Scenarios in which nothing is broken but time: long round trips, and wrong clocks at a cold start. */
#include <stdio.h>

#include "sim/world/look.h"
#include "sim/run_internal.h"

#define NODES   5u
#define HOUR_MS INT64_C(3600000)
#define DAY_MS  (24 * HOUR_MS)

/* These clients speak only to the node `via`, and so know no other clock. */
static const struct sim_reply *put_via(struct run *r, uint32_t client, uint32_t via, const char *key,
                                       const char *value, struct sim_options options)
{
    return sim_wait(r->sim, sim_put(r->sim, client, via, key, value, &options));
}

static bool reads_via(struct run *r, uint32_t client, uint32_t via, const char *key, const char *value,
                      struct sim_options options)
{
    const struct sim_reply *reply = sim_wait(r->sim, sim_get(r->sim, client, via, key, &options));
    return reply->status == KV_OK && bytes_eq(buf_bytes(&reply->value), bytes_str(value));
}

static void slow_replica_is_read(struct run *r)
{
    uint32_t at[PREFERENCE_MAX], client = sim_client(r->sim);
    places_of(r, "key", at);
    expect(r, put_via(r, client, at[0], "key", "old", (struct sim_options){.w = 3})->status == KV_OK,
           "a put works");
    say(r, "all that n%u sends takes 400 ms", at[0]);
    for (uint32_t node = 1; node <= NODES; node++)
        slow_link(r, at[0], node, 400);
    expect(r, put_via(r, client, at[0], "key", "new", (struct sim_options){.w = 1})->status == KV_OK,
           "W=1 works");
    expect(r, reads_via(r, client, at[1], "key", "new", (struct sim_options){.r = 3}), "R=3 meets W=1");
    heal(r);
    rest(r, 2000);
    say(r, "the disk of n%u takes up to 1.5 s", at[0]);
    slow_disk(r, at[0], 1500);
    for (uint32_t i = 0; i < 5 && !run_failed(r); i++) {
        const char *value = i % 2 ? "odd" : "even";
        struct sim_options all = {.w = 3, .timeout_ms = 10000};
        expect(r, put_via(r, client, at[1], "key", value, all)->status == KV_OK, "W=3 works");
        expect(r,
               reads_via(r, client, at[0], "key", value, (struct sim_options){.r = 1, .timeout_ms = 10000}),
               "a read with R=1 sees a write with W=3");
    }
}
SCENARIO(slow_replica_is_read, NODES, "R + W > N holds while one replica is slow but alive");

struct addition {
    bool done;
    int status;
    uint32_t attempts;
};

static void on_added(const struct kv_result *result, void *arg)
{
    *(struct addition *)arg = (struct addition){true, result->status, result->attempts};
}

/* Returns how many round trips between the nodes one conditional write took; 0: it failed, or was sent twice. */
static uint64_t round_trips_to_add(struct run *r, struct sim_kv *kv, const char *key, uint64_t round_trip_ms)
{
    struct addition addition = {0};
    struct kv_update update = {.what = KV_ADD, .number = 1};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str(key),
                                 .update = &update,
                                 .callback.result = on_added,
                                 .arg = &addition};
    uint64_t began_us = sim_now_us(r->sim);
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    KV_ASSERT(sim_run_until(r->sim, sim_is_true, &addition.done, SETTLE_LIMIT_US));
    uint64_t took_ms = (sim_now_us(r->sim) - began_us) / 1000;
    return addition.status == KV_OK && addition.attempts == 1 ? took_ms / round_trip_ms : 0;
}

static void far_conditional_writes(struct run *r)
{
    struct sim_kv *kv = sim_kv_create(r->sim);
    (void)round_trips_to_add(r, kv, "warm", 1);
    for (uint64_t round_trip_ms = 40; round_trip_ms <= 400; round_trip_ms += 120) {
        char key[32];
        (void)snprintf(key, sizeof key, "count-%llu", (unsigned long long)round_trip_ms);
        say(r, "the round trip between nodes becomes %llu ms", (unsigned long long)round_trip_ms);
        for (uint32_t from = 1; from <= NODES; from++)
            for (uint32_t to = 1; to <= NODES; to++)
                slow_link(r, from, to, round_trip_ms / 2);
        expect(r, round_trips_to_add(r, kv, key, round_trip_ms) == 2,
               "the first write takes two round trips");
        rest(r,
             20000); /* The one-round path lasts for four round trips, as the proposer has measured them. */
        expect(r, round_trips_to_add(r, kv, key, round_trip_ms) == 2, "a write after a pause prepares again");
        expect(r, round_trips_to_add(r, kv, key, round_trip_ms) == 1, "the next write takes one round trip");
    }
    sim_kv_destroy(kv);
    rest(r, 30000);
    for (uint32_t node = 1; node <= NODES; node++)
        expect_never_dead(r, node);
}
SCENARIO(far_conditional_writes, NODES,
         "a conditional write takes two round trips of up to 400 ms, and the next takes one");

/* A client that adds to one counter again and again, always through the same node. */
struct rival {
    struct sim_kv *kv;
    char via[8];
    struct addition addition;
};

static void rival_add(struct rival *rival)
{
    struct kv_update update = {.what = KV_ADD, .number = 1};
    struct kv_request request = {.via = rival->via};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str("count"),
                                 .update = &update,
                                 .request = &request,
                                 .callback.result = on_added,
                                 .arg = &rival->addition};
    rival->addition.done = false;
    KV_ASSERT(sim_kv_submit(rival->kv, &order) == KV_OK);
}

static void slow_down(struct run *r, uint64_t one_way_ms)
{
    for (uint32_t from = 1; from <= NODES; from++)
        for (uint32_t to = 1; to <= NODES; to++)
            slow_link(r, from, to, one_way_ms);
    rest(r, 10000);
}

static void rival_coordinators(struct run *r)
{
    struct rival rivals[NODES];
    uint32_t added = 0, failed = 0;
    slow_down(r, 30 + prng_below(sim_prng(r->sim), 171));
    for (uint32_t i = 0; i < NODES; i++) {
        rivals[i].kv = sim_kv_create(r->sim);
        (void)snprintf(rivals[i].via, sizeof rivals[i].via, "n%u", i + 1);
        rival_add(&rivals[i]);
    }
    for (uint32_t ms = 0; ms < 60000; ms += 10) {
        rest(r, 10);
        for (uint32_t i = 0; i < NODES; i++) {
            if (!rivals[i].addition.done)
                continue;
            added += rivals[i].addition.status == KV_OK;
            failed += rivals[i].addition.status != KV_OK;
            rival_add(&rivals[i]);
        }
    }
    for (uint32_t i = 0; i < NODES; i++) {
        KV_ASSERT(sim_run_until(r->sim, sim_is_true, &rivals[i].addition.done, SETTLE_LIMIT_US));
        sim_kv_destroy(rivals[i].kv);
    }
    say(r, "%u conditional writes succeeded and %u failed", added, failed);
    expect(r, failed == 0 && added >= 200, "no write fails, even in the first collision");
}
SCENARIO(rival_coordinators, NODES,
         "five clients change one key through five different nodes, on a slow network");

static void expect_added(struct run *r, struct rival *rival, const char *what)
{
    KV_ASSERT(sim_run_until(r->sim, sim_is_true, &rival->addition.done, SETTLE_LIMIT_US));
    expect(r, rival->addition.status == KV_OK, what);
}

static void forwarded_requests(struct run *r)
{
    uint32_t at[PREFERENCE_MAX], reader = sim_client(r->sim);
    places_of(r, "count", at);
    slow_down(r, 30);
    struct rival rival = {.kv = sim_kv_create(r->sim)};
    (void)snprintf(rival.via, sizeof rival.via, "n%u", at[3]);
    rival_add(&rival);
    expect_added(r, &rival, "a forwarded write succeeds");
    say(r, "strict reads through n%u meet writes that only some replicas have accepted", at[3]);
    slow_link(r, at[0], at[1], 60);
    slow_link(r, at[0], at[2], 60);
    for (uint32_t ms = 0; ms < 200; ms += 10) {
        rival_add(&rival);
        rest(r, ms);
        const struct sim_options strict = {.strict = true};
        const struct sim_reply *reply = sim_wait(r->sim, sim_get(r->sim, reader, at[3], "count", &strict));
        expect(r, reply->status == KV_OK, "a strict read succeeds beside a write");
        expect_added(r, &rival, "a write succeeds beside a strict read");
    }
    expect(r, sim_look_rounds(sim_node(r->sim, at[3])) == 0, "only the first replica proposes");
    cut(r, at[0], at[1]);
    cut(r, at[0], at[2]);
    rest(r, 3000);
    rival_add(&rival);
    expect_added(r, &rival, "a write succeeds although the first replica reaches no majority");
    sim_kv_destroy(rival.kv);
    heal(r);
}
SCENARIO(forwarded_requests, NODES,
         "on a slow network only the first replica proposes, unless it reaches no majority");

static int64_t clock_error_ms(struct run *r, uint32_t node)
{
    return (int64_t)sim_look_cluster_ms(sim_node(r->sim, node)) -
           (int64_t)(SIM_WALL_MS + sim_now_us(r->sim) / 1000);
}

/* New clients write through each node in turn, and each write has to win over the one before. */
static void expect_writes_in_order(struct run *r, const char *key)
{
    for (uint32_t node = 1; node <= NODES && !run_failed(r); node++) {
        char value[32];
        (void)snprintf(value, sizeof value, "via-n%u-%llu", node, (unsigned long long)sim_now_us(r->sim));
        uint32_t client = sim_client(r->sim);
        expect(r, put_via(r, client, node, key, value, (struct sim_options){0})->status == KV_OK,
               "each node takes puts");
        rest(r, 600);
        expect(r, reads_via(r, client, node % NODES + 1, key, value, (struct sim_options){0}),
               "the later put wins");
    }
}

static void cut_all_power(struct run *r, uint64_t ms)
{
    for (uint32_t node = 1; node <= NODES; node++)
        power_cut(r, node);
    rest(r, ms);
}

/* The seed chooses the wrong clock, the direction of its error, the order of the starts and the pauses. */
static void cold_start_wrong_clock(struct run *r)
{
    struct prng *dice = sim_prng(r->sim);
    uint32_t first = (uint32_t)prng_below(dice, NODES),
             wrong = (first + (uint32_t)prng_below(dice, 3) / 2) % NODES + 1;
    expect(r, put_for(r, "lease", "held", HOUR_MS) == KV_OK, "a key gets a TTL of an hour");
    cut_all_power(r, 1000 + prng_below(dice, 100000));
    shift_clock(r, wrong, prng_below(dice, 4) ? DAY_MS : -DAY_MS);
    for (uint32_t i = 0; i < NODES; i++) {
        uint32_t node = (first + i) % NODES + 1;
        start(r, node);
        rest(r, i == 0 ? 4000 : prng_below(dice, 4000));
        (void)put_via(r, sim_client(r->sim), node, "early", "any", (struct sim_options){.w = 1});
    }
    rest(r, 3000);
    for (uint32_t node = 1; node <= NODES; node++) {
        int64_t error_ms = clock_error_ms(r, node);
        expect(r, error_ms > -1500 && error_ms < (int64_t)CLOCK_DRIFT_MAX_MS, "each node has the right time");
        expect(r, reads_via(r, sim_client(r->sim), node, "lease", "held", (struct sim_options){0}),
               "the key has not expired");
    }
    expect_writes_in_order(r, "early");
    expect_put(r, "key", "by a client that has outlived the cluster", false);
}
SCENARIO(cold_start_wrong_clock, NODES,
         "all nodes lose power and start one by one; one wall clock is a day off");

/* Two wrong clocks confirm each other. Their rows can only be overwritten if all nodes take over that time. */
static void cluster_is_ahead(struct run *r)
{
    expect_put(r, "key", "before", false);
    cut_all_power(r, 1000);
    for (uint32_t node = 1; node <= 2; node++) {
        shift_clock(r, node, DAY_MS);
        start(r, node);
    }
    rest(r, 5000);
    expect(r,
           put_via(r, sim_client(r->sim), 1, "ahead", "tomorrow", (struct sim_options){0})->status == KV_OK,
           "a put with a timestamp one day ahead succeeds");
    for (uint32_t node = 1; node <= 2; node++) {
        crash(r, node);
        shift_clock(r, node, 0);
    }
    for (uint32_t node = NODES; node >= 1; node--) {
        start(r, node);
        rest(r, 3000);
    }
    expect_writes_in_order(r, "ahead");
    expect_put(r, "key", "after", false);
    say(r, "the cluster time runs slow; an idle client has to keep pace with it");
    rest(r, 300000);
    expect_put(r, "key", "much later", false);
    expect_value(r, "key", "much later", false);
    expect_writes_in_order(r, "ahead");
    for (uint32_t node = 1; node <= NODES; node++)
        expect(r, clock_error_ms(r, node) < DAY_MS - 2000, "the wall clocks are catching up");
}
SCENARIO(cluster_is_ahead, NODES, "two nodes have stamped rows a day ahead; later writes still win");

/* This happens when a laptop wakes up. Each node notices at another moment that most clocks agree on the new time. */
static void all_clocks_step(struct run *r)
{
    expect_put(r, "key", "before", false);
    rest(r, prng_below(sim_prng(r->sim), 4000));
    for (uint32_t node = 1; node <= NODES; node++) {
        shift_clock(r, node, HOUR_MS);
        rest(r, prng_below(sim_prng(r->sim), 300));
    }
    uint32_t apart_ms = 0, stepped = 0;
    for (uint32_t ms = 0; ms < 10000 && stepped < NODES; ms += 10) {
        rest(r, 10);
        stepped = 0;
        for (uint32_t node = 1; node <= NODES; node++)
            stepped += clock_error_ms(r, node) > HOUR_MS - CLOCK_DRIFT_MAX_MS;
        apart_ms += stepped % NODES ? 10 : 0;
    }
    expect(r, stepped == NODES && apart_ms <= 20, "all nodes step within one message delay");
    expect_writes_in_order(r, "stepped");
    expect_put(r, "key", "after", false);
}
SCENARIO(all_clocks_step, NODES, "all wall clocks jump ahead by an hour; the nodes step their time together");
