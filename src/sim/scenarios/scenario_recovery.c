/* Scenarios in which a whole zone fails, or disks are restored from copies. */
#include "kv_error.h"
#include "sim/world/operator.h"
#include "sim/world/rings.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#include <stdio.h>

#define NODES 5u

static void move_to_zone(struct run *r, uint32_t node, const char *zone)
{
    struct sim *s = sim_of(r);
    struct ring_change change = {.kind = RING_ZONE, .member = sim_member(s, node)};
    (void)snprintf(change.zone, sizeof change.zone, "%s", zone);
    (void)snprintf(sim_setup(s, node)->zone, sizeof change.zone, "%s", zone);
    const struct sim_reply *reply = sim_wait(s, sim_change(s, sim_client(s), 1, &change, NULL));
    expect(r, reply->status == KV_OK, "the change of zone is accepted");
    expect_members(r, NODES, 120000);
}

static void zone_is_evicted(struct run *r)
{
    move_to_zone(r, 4, "box");
    move_to_zone(r, 5, "box");
    load(r, 0);
    uint64_t epoch = sim_ring(sim_of(r))->value.epoch;
    faults_begin(r->faults, FAULT_ZONE, 4, 0, UINT64_C(3600000000));
    expect_aside(r, 4, 30000);
    expect_aside(r, 5, 1);
    expect(r, sim_ring(sim_of(r))->value.epoch == epoch + 3, "one ring change evicts both nodes");
}

SCENARIO(zone_is_evicted, NODES, "both nodes of a zone die, and are evicted together");

/* With four replicas, only one of the five members can be spared. */
static void zone_fails(struct run *r)
{
    set_factor(r, "", 4);
    run_verify_ring(r);
    move_to_zone(r, 4, "box");
    move_to_zone(r, 5, "box");
    expect_put(r, "key", "before", true);
    uint64_t epoch = sim_ring(sim_of(r))->value.epoch;
    faults_begin(r->faults, FAULT_ZONE, 4, 0, UINT64_C(3600000000));
    rest(r, 150000);
    if (sim_eviction_loop(sim_of(r)))
        return; /* the invariant reports it */
    expect(r, epoch_of(r, 1) == epoch,
           "no eviction begins, since each node would receive the other's partitions");
    expect(r, sim_logged(sim_of(r), 1, "n4 cannot be evicted while n5 is down") == 1,
           "the reason is logged once");
    expect_put(r, "key", "meanwhile", true);
    say(r, "one node of the zone returns, and takes over from the other");
    start(r, 5);
    expect_aside(r, 4, 120000);
    expect_value(r, "key", "meanwhile", true);
}
SCENARIO(zone_fails, NODES,
         "both nodes of a zone die, and only one can be spared; no eviction begins until the other is back");

/* ---- cold copies */

static struct sim_store *copy_while_stopped(struct run *r, uint32_t node)
{
    stop(r, node);
    expect_dead(r, node, 30000);
    struct sim_store *copy = sim_store_copy(sim_store(sim_of(r), node));
    start(r, node);
    expect_alive(r, node, 30000);
    return copy;
}

static bool is_refused(struct sim *s, void *node)
{
    return sim_store_refused(s, *(const uint32_t *)node);
}

static void expect_copy_refused(struct run *r, uint32_t node, struct sim_store *copy)
{
    struct sim *s = sim_of(r);
    uint32_t member = sim_member(s, node);
    crash(r, node);
    sim_put_back(s, node, copy);
    start(r, node);
    expect(r, sim_run_until(s, is_refused, &node, 5000000), "the peers refuse the copy");
    sim_kill(s, node); /* It still runs if the expectation has failed. */
    sim_wipe(s, node);
    start(r, node);
    expect_replaced(r, node, member, 120000);
}

static void cold_copy_is_refused(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "old", true);
    expect_rows(r, "key", 3, 5000);
    struct sim_store *copy = copy_while_stopped(r, at[0]);
    expect(r, del(r, "key", true) == KV_OK, "the delete is acknowledged");
    expect_rows(r, "key", 0, 600000);
    expect_copy_refused(r, at[0], copy);
    expect_absent(r, "key");
}
SCENARIO(cold_copy_is_refused, NODES,
         "a copy that was made while its node was stopped is put back after a delete, and is refused");

/* The peers see no acknowledgement of a write that a client sends to the replicas itself. */
static void cold_copy_of_idle_node(struct run *r)
{
    expect_copy_refused(r, 1, copy_while_stopped(r, 1));
}
SCENARIO(cold_copy_of_idle_node, NODES,
         "a copy is refused although the peers have seen only the start of the original");

/* ---- snapshots */

static void restore_all(struct run *r, struct sim_store *snapshots[NODES + 1])
{
    say(r, "all disks are restored from their snapshots");
    for (uint32_t i = 1; i <= NODES; i++)
        sim_kill(sim_of(r), i);
    rest(r, 20000);
    for (uint32_t i = 1; i <= NODES; i++) {
        sim_put_back(sim_of(r), i, snapshots[i]);
        sim_from_snapshot(sim_of(r), i);
    }
}

static bool all_compared(struct sim *s, void *arg)
{
    (void)arg;
    return !sim_unmended(s);
}

static void expect_recovered(struct run *r)
{
    expect(r, sim_run_until(sim_of(r), all_compared, NULL, 120000000), "all replicas have been compared");
    for (uint32_t i = 1; i <= NODES; i++)
        expect(r, sim_logged(sim_of(r), i, "stale_store") == 0, "no store is refused");
}

/* Only n5's snapshot has the keys "late", so a quorum that answered before comparing would miss them. */
static void snapshots_of_all_disks(struct run *r)
{
    struct sim_store *snapshots[NODES + 1];
    char late[SCENARIO_KEYS][32];
    uint32_t at[PREFERENCE_MAX];
    for_keys(r, expect_put, "early", "value", true);
    for (uint32_t i = 1; i < NODES; i++) {
        rest(r, 2000);
        snapshots[i] = sim_store_copy(sim_store(sim_of(r), i));
    }
    for (int i = 0, n = 0; i < SCENARIO_KEYS; n++) {
        (void)snprintf(late[i], sizeof late[i], "late %d", n);
        places_of(r, late[i], at);
        if (at[0] == NODES || at[1] == NODES || at[2] == NODES)
            expect_put(r, late[i++], "value", true);
    }
    rest(r, 2000);
    snapshots[NODES] = sim_store_copy(sim_store(sim_of(r), NODES));
    restore_all(r, snapshots);
    for (uint32_t i = 1; i <= NODES; i++)
        start(r, 1 + (uint32_t)((i + seed_of(r)) % NODES));
    expect_recovered(r);
    crash(r, NODES);
    for_keys(r, expect_value, "early", "value", true);
    for (int i = 0; i < SCENARIO_KEYS; i++)
        expect_value(r, late[i], "value", true);
}
SCENARIO(snapshots_of_all_disks, NODES, "all disks are restored from snapshots taken seconds apart");

static bool has_late_key(struct sim *s, uint32_t node)
{
    return sim_store_row(sim_store(s, node), bytes_str("late")) != NULL;
}

/* The fallback node is repaired last, so its hint reaches a replica that has already compared its rows with the others. */
static void snapshot_with_a_hint(struct run *r)
{
    struct sim *s = sim_of(r);
    struct sim_store *snapshots[NODES + 1];
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "late", at);
    for (uint32_t i = 0; i < 3; i++)
        snapshots[at[i]] = sim_store_copy(sim_store(s, at[i]));
    crash(r, at[0]);
    expect_put(r, "late", "value", false);
    rest(r, 2000);
    for (uint32_t i = 3; i < NODES; i++)
        snapshots[at[i]] = sim_store_copy(sim_store(s, at[i]));
    restore_all(r, snapshots);
    for (uint32_t i = 1; i <= NODES; i++)
        start(r, i);
    slow_disk(r, at[3], 200);
    uint32_t disks = 0;
    for (uint32_t ms = 0; ms < 60000 && disks < 3; ms += 100) {
        rest(r, 100);
        disks = 0;
        for (uint32_t i = 1; i <= NODES; i++)
            disks += has_late_key(s, i);
        expect(r, !has_late_key(s, at[0]) || sim_look_least_copies(sim_node(s, at[0])) <= disks,
               "health counts no copy that does not exist");
    }
    expect(r, disks >= 3, "the hinted write is copied");
    slow_disk(r, at[3], 0);
}
SCENARIO(snapshot_with_a_hint, NODES, "after a start from snapshots, a hint is the only copy of a write");

/* Only n5's snapshot knows the newest epochs. The other four are a majority, and could decide those epochs again. */
static void snapshots_across_a_change(struct run *r)
{
    struct sim *s = sim_of(r);
    struct sim_store *snapshots[NODES + 1];
    for_keys(r, expect_put, "early", "value", true);
    rest(r, 2000);
    for (uint32_t i = 1; i < NODES; i++)
        snapshots[i] = sim_store_copy(sim_store(s, i));
    move_to_zone(r, 1, "box");
    move_to_zone(r, 2, "box");
    rest(r, 5000);
    snapshots[NODES] = sim_store_copy(sim_store(s, NODES));
    uint64_t newest = epoch_of(r, NODES);
    restore_all(r, snapshots);
    for (uint32_t i = 1; i < NODES; i++)
        start(r, i);
    (void)operator_ask(faults_operator(r->faults), RING_WEIGHT, 3, 2);
    rest(r, 30000);
    expect(r, epoch_of(r, 1) == 1, "the ring does not change before all members have been heard");
    expect(r, put(r, "key", "value", false) != KV_OK, "no write is acknowledged under the old ring");
    start(r, NODES);
    expect_recovered(r);
    rest(r, 5000);
    expect_members(r, NODES, 120000);
    expect(r, epoch_of(r, 1) > newest, "the change follows the newest ring of any snapshot");
    for_keys(r, expect_value, "early", "value", true);
}
SCENARIO(snapshots_across_a_change, NODES,
         "all disks are restored, and only the last snapshot has the newest ring");
