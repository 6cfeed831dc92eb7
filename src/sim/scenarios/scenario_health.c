/* Scenarios in which a node is up but lacks a write, and health must not vouch for the data until it has the write. */
#include "kv_error.h"
#include "sim/world/internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/world/observe.h"

#define GRACE_MS   5000u
#define RECOVER_MS 60000u

static bool reports_healthy(struct sim *s, void *node)
{
    return sim_look_least_copies(sim_node(s, *(const uint32_t *)node)) == 3;
}

static void expect_healthy(struct run *r, uint32_t node)
{
    expect(r, sim_run_until(sim_of(r), reports_healthy, &node, RECOVER_MS * UINT64_C(1000)),
           "health reports three replicas");
}

static bool holds(struct run *r, uint32_t node, struct stamp stamp)
{
    const struct row *row = sim_store_row(sim_store(sim_of(r), node), bytes_str("key"));
    return row && stamp_cmp(row->stamp, stamp) >= 0;
}

static struct stamp acknowledged(struct run *r, struct sim_call *call)
{
    const struct sim_reply *reply = sim_wait(sim_of(r), call);
    expect(r, reply->status == KV_OK, "the write is acknowledged");
    return reply->stamp;
}

static void update_reaches_stand_in(struct run *r)
{
    uint32_t at[PREFERENCE_MAX], client = sim_client(sim_of(r));
    places_of(r, "key", at);
    crash(r, at[2]);
    expect_dead(r, at[2], 30000);
    expect_healthy(r, at[0]);
    struct stamp stamp = acknowledged(r, sim_append(sim_of(r), client, at[0], "key", "mark", NULL));
    rest(r, GRACE_MS);
    expect(r, holds(r, at[3], stamp), "the temporary replica has the conditional write");
}
SCENARIO(update_reaches_stand_in, 5,
         "a conditional write reaches the temporary replica of a node that is down");

static void full_disk_is_reported(struct run *r)
{
    uint32_t client = sim_client(sim_of(r)), observer = 1;
    fill_disk(r, 3, true);
    struct stamp stamp = acknowledged(r, sim_put(sim_of(r), client, 2, "key", "value", NULL));
    rest(r, GRACE_MS);
    expect(r, !reports_healthy(sim_of(r), &observer), "health does not count the node whose disk is full");
    crash(r, 3);
    start(r, 3);
    for (uint32_t ms = 0; ms < GRACE_MS; ms += 50) {
        expect(r, sim_look_least_copies(sim_node(sim_of(r), observer)) >= 2,
               "the other two replicas always count");
        rest(r, 50);
    }
    fill_disk(r, 3, false);
    expect_healthy(r, observer);
    expect(r, holds(r, 3, stamp), "the node has the write when health counts it again");
}
SCENARIO(full_disk_is_reported, 3,
         "a node with a full disk is no replica until it has the writes that it refused");

/* The third replica never learns that it has missed a write, and the only hint for it is gone. */
static void hint_dies_with_node(struct run *r)
{
    uint32_t at[PREFERENCE_MAX], client = sim_client(sim_of(r));
    places_of(r, "key", at);
    link_of(r, at[0], at[2])->clogged = link_of(r, at[3], at[2])->clogged = true;
    struct stamp stamp = acknowledged(r, sim_put(sim_of(r), client, at[0], "key", "value", NULL));
    rest(r, GRACE_MS);
    expect(r, !reports_healthy(sim_of(r), &at[1]), "health does not count the node whose hints are overdue");
    crash(r, at[3]);
    crash(r, at[0]);
    rest(r, BROKEN_MS - GRACE_MS);
    heal(r);
    expect_healthy(r, at[1]);
    bool repaired = holds(r, at[2], stamp);
    if (!repaired)
        observe_violation(sim_of(r), "scenario", bytes_str("key"), 0, 0);
    expect(r, repaired,
           "the replica that missed the write is repaired before the cluster reports that it is healthy");
}
SCENARIO(hint_dies_with_node, 7,
         "a node dies with the only hint for a replica, and the audit repairs that replica");

/* The coordinator is one of the two replicas that have the write, and dies before it has placed a hint. */
static void quorum_member_dies(struct run *r)
{
    struct sim *s = sim_of(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    rest(r, 3 * (uint64_t)GRACE_MS);
    struct stamp stamp = acknowledged(r, sim_put(s, sim_client(s), at[0], "key", "value", NULL));
    expect_rows(r, "key", 3, 1000);
    rest(r, GRACE_MS);
    damage(r, at[2], "key"); /* To the other nodes, this looks like a write that never arrived. */
    crash(r, at[0]);
    expect_dead(r, at[0], GRACE_MS);
    for (uint32_t ms = 0; ms < GRACE_MS; ms += 50) {
        for (uint32_t i = 1; i < 5; i++)
            expect(r, holds(r, at[2], stamp) || sim_look_least_copies(sim_node(s, at[i])) == 1,
                   "health counts one replica while only one has the write");
        rest(r, 50);
    }
    expect(r, sim_look_least_copies(sim_node(s, at[1])) == 2, "health counts two replicas after the audit");
}
SCENARIO(quorum_member_dies, 5, "one of the two replicas with a write dies, and health waits for the audit");

static void only_temporary_replicas(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    for (uint32_t i = 0; i < 3; i++) {
        expect_healthy(r, at[3]);
        crash(r, at[i]);
        expect_dead(r, at[i], 30000);
    }
    rest(r, 30000);
    expect(r, sim_look_least_copies(sim_node(sim_of(r), at[3])) == 2,
           "three temporary replicas count as two");
}
SCENARIO(only_temporary_replicas, 7, "a partition whose replicas are all down is never fully replicated");

/* An odd seed cuts one replica off, and an even seed two. */
static void client_bypasses_stand_in(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    for (uint32_t i = 0; i < 20; i++) /* libkv coordinates once it has connected to all replicas. */
        expect_put(r, "key", "old", false);
    uint32_t dead = 1u << at[2] | (seed_of(r) % 2 ? 0 : 1u << at[1]);
    split(r, dead);
    clients_reach(r, UINT32_MAX);
    rest(r, 2 * (uint64_t)GRACE_MS);
    expect_healthy(r, at[0]);
    expect_put(r, "key", "new", false);
    rest(r, 10);
    struct stamp stamp = sim_store_row(sim_store(sim_of(r), at[2]), bytes_str("key"))->stamp;
    expect(r, !holds(r, at[3], stamp), "the put bypasses the temporary replica");
    for (uint32_t i = 0; i < 2; i++) {
        rest(r, 1000);
        expect(r, sim_look_least_copies(sim_node(sim_of(r), at[3])) == 3 - (uint32_t)__builtin_popcount(dead),
               "health counts no temporary replica before the audit");
    }
    expect_healthy(r, at[0]);
    expect(r, holds(r, at[3], stamp), "the temporary replica has the put when health counts it again");
}
SCENARIO(client_bypasses_stand_in, 5, "a client writes to replicas that the other nodes have declared dead");

static void node_bypasses_stand_in(struct run *r)
{
    struct sim *s = sim_of(r);
    uint32_t at[PREFERENCE_MAX];
    char key[] = "a";
    /* If the hub were a replica, the coordinator would miss it and place a hint. */
    while (places_of(r, key, at) && (at[0] == SIM_HUB || at[1] == SIM_HUB || at[2] == SIM_HUB))
        key[0]++;
    cut(r, SIM_HUB, at[0]);
    rest(r, 2 * (uint64_t)GRACE_MS);
    expect_healthy(r, SIM_HUB);
    (void)acknowledged(r, sim_append(s, sim_client(s), at[0], key, "mark", NULL));
    rest(r, GRACE_MS);
    expect_healthy(r, SIM_HUB);
    expect(r, sim_store_row(sim_store(s, at[3]), bytes_str(key)) != NULL,
           "the temporary replica has the write");
}
SCENARIO(node_bypasses_stand_in, 7,
         "directory: a replica that the hub has declared dead coordinates a write");
