/* Scenarios in which a ring change meets a second failure, or the operator changes their mind. */
#include <stdio.h>

#include "ring/quorum.h"
#include "sim/world/fault_state.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/scenario_table.h"

static uint64_t newest_epoch(struct run *r)
{
    return sim_ring(r->sim)->value.epoch;
}

static void request(struct run *r, struct ring_change change)
{
    struct sim_call *call = sim_change(r->sim, sim_client(r->sim), 1, &change, NULL);
    expect(r, sim_wait(r->sim, call)->status == KV_OK, "the request is accepted");
}

static void destroy(struct run *r, uint32_t node)
{
    crash(r, node);
    r->faults->lost[node] = true;
}

static void two_are_removed(struct run *r)
{
    for_keys(r, expect_put, "key", "before", true);
    rest(r, 1000);
    destroy(r, 4);
    destroy(r, 5);
    rest(r, 15000);
    request(r, (struct ring_change){.kind = RING_REMOVE, .member = sim_member(r->sim, 4)});
    rest(r, 70000);
    expect(r, newest_epoch(r) == 2, "the first removal waits in the queue");
    request(r, (struct ring_change){.kind = RING_REMOVE, .member = sim_member(r->sim, 5)});
    expect_members(r, 3, 5000);
    expect(r, newest_epoch(r) == 6, "one ring change removes both members");
    for_keys(r, expect_value, "key", "before", true);
}

SCENARIO(two_are_removed, 5, "two of five nodes are lost, and one ring change removes both");

static void joiner_and_member_die(struct run *r)
{
    crash(r, 3);
    expect_dead(r, 3, 15000);
    uint32_t joiner = join(r);
    expect_phase(r, seed_of(r) % 2 ? RING_PENDING : RING_SWITCH, 60000);
    destroy(r, joiner);
    rest(r, 1000);
    for_keys(r, expect_put, "key", "sloppy", false);
    if (seed_of(r) % 2 == 0) { /* The join ends before the others notice the death. */
        lose(r, joiner);
        return;
    }
    expect_members(r, 3, 15000);
    rest(r, 1000);
    for_keys(r, expect_put, "key", "strict", true);
}

SCENARIO(joiner_and_member_die, 3, "one of three nodes is dead when a joiner dies; puts still succeed");

static void begin_to_fill_site(struct run *r)
{
    for (uint32_t node = 4; node <= 6; node++) {
        (void)snprintf(sim_setup(r->sim, node)->datacenter, NAME_MAX_BYTES + 1, "us");
        (void)join(r);
        expect_members(r, node, 60000);
    }
    set_factor(r, "us", 2);
}

static void new_site_dies(struct run *r)
{
    begin_to_fill_site(r);
    expect_phase(r, RING_PENDING, 30000);
    for (uint32_t node = 4; node <= 6; node++)
        destroy(r, node);
    rest(r, 10000);
    request(r, (struct ring_change){.kind = RING_RETIRE, .datacenter = "us", .dead = true});
    expect_members(r, 3, 10000);
    for_keys(r, expect_put, "key", "after", true);
}

SCENARIO(new_site_dies, 3, "a data centre dies while it is filled; it gets no votes, and can be retired");

/* The slow disk keeps the change from ending before the cancellation is decided. */
static void leave_is_cancelled(struct run *r)
{
    uint32_t member = sim_member(r->sim, 5);
    load(r, 0);
    rest(r, 3000);
    slow_disk(r, 5, 200);
    request(r, (struct ring_change){.kind = RING_LEAVE, .member = member});
    expect_phase(r, (enum ring_phase)(seed_of(r) % 3), 60000);
    hold_for(r, 5, 1000);
    request(r, (struct ring_change){.kind = RING_CANCEL, .member = member});
    expect_members(r, 5, 10000);
    rest(r, 3000);
    expect(r, sim_node(r->sim, 5) && sim_member(r->sim, 5) == member, "the node stays a member");
}

SCENARIO(leave_is_cancelled, 5, "a node is told to leave, and that is cancelled in any phase");

static bool has_epoch(struct sim *s, void *epoch)
{
    return sim_ring(s)->value.epoch >= *(const uint64_t *)epoch;
}

/* The seventh ring after the request begins the pass that dismisses the members. */
static void retirement_is_cancelled(struct run *r)
{
    struct ring_change keep = {.kind = RING_REPLICATION};
    KV_ASSERT(replication_set(&keep.replication, "us", 2));
    begin_to_fill_site(r);
    run_verify_ring(r);
    load(r, 0);
    rest(r, 3000);
    uint64_t epoch = newest_epoch(r) + 1 + seed_of(r) % 8;
    request(r, (struct ring_change){.kind = RING_RETIRE, .datacenter = "us"});
    expect(r, sim_run_until(r->sim, has_epoch, &epoch, SETTLE_LIMIT_US), "the retirement proceeds");
    hold_for(r, 6, 500);
    request(r, keep);
    expect_members(r, 6, 60000);
    expect(r, sim_ring(r->sim)->homes == 5, "the data centre has its replicas again");
}

SCENARIO(retirement_is_cancelled, 3, "the retirement of a data centre is cancelled at any step");

static void even_factor_is_levelled(struct run *r)
{
    uint32_t factor = seed_of(r) % 2 ? 2 : 4;
    load(r, 0);
    rest(r, 3000);
    set_factor(r, "", factor);
    run_verify_ring(r);
    expect(r, quorum_of_ring(sim_ring(r->sim), STRICT_READ).cover == factor / 2,
           "half of the replicas make a scan complete");
    crash(r, 2);
    rest(r, 10000);
}

SCENARIO(even_factor_is_levelled, 5,
         "after a change to an even factor, scans tolerate as much as in a new cluster");

static void outgrown_factor_is_levelled(struct run *r)
{
    load(r, 0);
    rest(r, 3000);
    set_factor(r, "", 4);
    run_verify_ring(r);
    leave(r, 4);
    expect_members(r, 3, 60000);
    for (uint32_t members = 4; members <= 5; members++) {
        join(r);
        expect_phase(r, RING_PENDING, 10000);
        expect(r, quorum_of_ring(sim_ring(r->sim), STRICT_READ).cover > sim_ring(r->sim)->homes / 2,
               "a complete scan needs a majority while the cluster grows");
        expect_members(r, members, 60000);
    }
    expect(r, quorum_of_ring(sim_ring(r->sim), STRICT_READ).cover == 2,
           "half of the replicas make a scan complete afterwards");
}

SCENARIO(outgrown_factor_is_levelled, 4, "a cluster grows from fewer members than its even factor to more");

static void lost_majority_returns(struct run *r)
{
    uint32_t client = sim_client(r->sim);
    for_keys(r, expect_put, "key", "before", true);
    rest(r, 1000);
    destroy(r, 3);
    rest(r, 10000);
    expect(r, sim_wait(r->sim, sim_recover(r->sim, client, 1, "n2,n3"))->status == KV_E_INVALID,
           "a member that answers is not given up");
    destroy(r, 2);
    rest(r, 15000);
    expect(r, sim_wait(r->sim, sim_recover(r->sim, client, 1, "n2,n3"))->status == KV_OK,
           "the recovery begins");
    expect_members(r, 1, 5000);
    for_keys(r, expect_value, "key", "before", true);
    for_keys(r, expect_put, "key", "after", true);
    start(r, 2);
    start(r, 3);
    rest(r, 5000);
    expect(r, !sim_node(r->sim, 2) && !sim_node(r->sim, 3),
           "the lost members exit, although they are a majority of their ring");
    for_keys(r, expect_value, "key", "after", true);
}

SCENARIO(lost_majority_returns, 3,
         "one of three nodes continues by force, and then the other two are started");
