/* The time bounds that the manual states, with the default timers of kvd. Tests of real processes must allow for a busy
 * machine, so only virtual time can check these bounds. The figures are the manual's, and deliberately not the constants of the
 * code.
 *
 * The other bound_ scenarios are in the files for their subjects. Each scenario states its bounds in its
 * expectations. */
#include <stdio.h>

#include "server/node/internal.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define FEW_SECONDS_MS UINT64_C(5000)
#define MINUTE_MS      UINT64_C(60000)

void scenario_set_timers(const struct scenario *scenario, struct sim_config *world)
{
#define SCENARIO_ROW(name) &scenario_##name,
    static const struct scenario *const LISTED[] = {KVD_TIMERS_SCENARIO_TABLE(SCENARIO_ROW) NULL};
    static const struct scenario *const TINY[] = {TINY_TABLES_SCENARIO_TABLE(SCENARIO_ROW) NULL};
    static const struct scenario *const EXPIRING[] = {EXPIRY_SCENARIO_TABLE(SCENARIO_ROW) NULL};
#undef SCENARIO_ROW
    for (size_t i = 0; EXPIRING[i]; i++)
        if (EXPIRING[i] == scenario)
            world->keep_expired_ms = SCENARIO_KEEP_EXPIRED_MS;
    for (size_t i = 0; TINY[i]; i++)
        if (TINY[i] == scenario)
            world->table_max = SCENARIO_TABLE_MAX;
    for (size_t i = 0; LISTED[i]; i++) {
        if (LISTED[i] != scenario)
            continue;
        world->repair_round_us = ENTROPY_ROUND_US;
        world->purge_us = PURGE_INTERVAL_US;
        world->standin_us = STANDIN_AFTER_US;
        world->aside_us = ASIDE_AFTER_US;
    }
    if (scenario == &scenario_bound_link_repair || scenario == &scenario_bound_many_tombstones)
        world->partitions = 4096; /* These bounds depend on the default number of partitions. */
}

/* The seed chooses where the periodic timers stand when the script begins. */
static void write_key(struct run *r, uint32_t at[PREFERENCE_MAX])
{
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    rest(r, sim_between(r->sim, 15000, 25000));
}

static void bound_node_down(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    write_key(r, at);
    uint64_t crashed_us = sim_now_us(r->sim);
    crash(r, at[0]);
    expect_dead(r, at[0], FEW_SECONDS_MS);
    expect(r, sim_look_least_copies(sim_node(r->sim, at[1])) < 3, "health reports the missing replica");
    expect_rows(r, "key", 4, MINUTE_MS);
    expect_elapsed(r, "re-replication", crashed_us, 30000, 30000 + 2 * FEW_SECONDS_MS);
    expect_phase(r, RING_PENDING, 11 * MINUTE_MS);
    expect_elapsed(r, "the start of the eviction", crashed_us, 10 * MINUTE_MS,
                   10 * MINUTE_MS + 2 * FEW_SECONDS_MS);
}

static void bound_anti_entropy(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    write_key(r, at);
    uint32_t node = at[seed_of(r) % REPLICAS_DEFAULT];
    /* The second loss follows a comparison immediately, which is the worst case. */
    for (uint32_t i = 0; i < 2 && !run_failed(r); i++) {
        damage(r, node, "key");
        expect_rows(r, "key", 3, 10 * MINUTE_MS);
        rest(r, 1000);
    }
    if (run_failed(r))
        return;
    crash(r, node);
    damage(r, node, "key");
    expect_dead(r, node, FEW_SECONDS_MS);
    start(r, node);
    expect_rows(r, "key", 3, 2 * FEW_SECONDS_MS);
}

static void bound_tombstones(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    write_key(r, at);
    expect(r, del(r, "key", true) == KV_OK, "a delete is acknowledged");
    rest(r, 1000);
    crash(r, at[seed_of(r) % REPLICAS_DEFAULT]);
    start(r, at[seed_of(r) % REPLICAS_DEFAULT]);
    expect_rows(r, "key", 0, MINUTE_MS + 62000);
    write_key(r, at);
    expect(r, del(r, "key", true) == KV_OK, "a delete is acknowledged");
    uint64_t deleted_us = sim_now_us(r->sim);
    expect_rows(r, "key", 0, 3 * MINUTE_MS);
    expect_elapsed(r, "the collection", deleted_us, 62000, MINUTE_MS + 62000 + 1000);
}

/* The member is the driver of the collection, another replica or a fallback node, and restarts at any step of a round. */
static void bound_restarting_member(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    write_key(r, at);
    expect(r, del(r, "key", true) == KV_OK, "a delete is acknowledged");
    rest(r, sim_between(r->sim, MINUTE_MS, 2 * MINUTE_MS));
    crash(r, at[seed_of(r) % r->founders]);
    rest(r, 2000);
    start(r, at[seed_of(r) % r->founders]);
    expect_rows(r, "key", 0, 70000);
}

/* One node drives all rounds, and nearly every tombstone needs a round of its own. */
static void bound_many_tombstones(struct run *r)
{
    enum { KEYS = 2000 };
    char key[16];
    rest(r, 3 * MINUTE_MS);
    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "key-%u", i);
        expect(r, del(r, key, false) == KV_OK, "a delete is acknowledged");
    }
    rest(r, MINUTE_MS + 62000 + 20000);
    expect(r, purge_counters(sim_node(r->sim, 1)->purge).purged == KEYS, "all tombstones are collected");
}

static bool gives_up_member(struct sim *s, void *unused)
{
    (void)unused;
    return sim_ring_gives_up(&sim_ring(s)->value);
}

static void bound_ring_change(struct run *r)
{
    join(r);
    expect_phase(r, RING_PENDING, 30000);
    uint64_t crashed_us = sim_now_us(r->sim);
    crash(r, displaced(r));
    (void)sim_run_until(r->sim, gives_up_member, NULL, MINUTE_MS * 1000);
    expect_elapsed(r, "leaving the member out", crashed_us, 20000, 20000 + 2 * FEW_SECONDS_MS);
}

static void bound_timeout(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    write_key(r, at);
    for (uint32_t node = 1; node <= r->founders; node++)
        hold(r, node);
    uint64_t began_us = sim_now_us(r->sim);
    workload_ask(r->workload,
                 &(struct workload_ask){.kind = seed_of(r) % 2 ? HISTORY_GET : HISTORY_DEL, .key = "key"},
                 &r->answer);
    while (!r->answer.done)
        rest(r, 1);
    expect_elapsed(r, "a request that no node answers", began_us, 2000, 2010);
}

static bool has_logged_alone(struct sim *s, void *unused)
{
    (void)unused;
    return sim_logged(s, 1, "event=alone") > 0;
}

static void bound_alone(struct run *r)
{
    for (uint32_t node = 1; node <= r->founders; node++)
        crash(r, node);
    uint64_t started_us = sim_now_us(r->sim);
    start(r, 1);
    (void)sim_run_until(r->sim, has_logged_alone, NULL, MINUTE_MS * 1000);
    expect_elapsed(r, "the warning", started_us, 2000, 2500);
}

SCENARIO(bound_node_down, 4,
         "a dead node is noticed in seconds, re-replicated after 30 s and evicted after 10 min");
SCENARIO(bound_anti_entropy, 3,
         "replicas compare their data within ten minutes, and seconds after one returns");
SCENARIO(bound_tombstones, 3, "a tombstone is collected after 122 s, even after a restart");
SCENARIO(bound_restarting_member, 4, "tombstones are collected if a member stays up for 70 s");
SCENARIO(bound_many_tombstones, 1, "the tombstones of all partitions wait out their minute together");
SCENARIO(bound_ring_change, 5, "a ring change leaves out a member that has been down for 20 s");
SCENARIO(bound_timeout, 3, "an unanswered request ends after 2 s");
SCENARIO(bound_alone, 3, "a node that finds no other node warns after 2 s");
