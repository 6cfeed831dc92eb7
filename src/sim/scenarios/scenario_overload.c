/* A scenario in which the background scheduler of every node is held at its minimum share. */
#include "sim/world/overload.h"
#include "sim/scenarios/scenario_table.h"

#define NODES     5u
#define REPAIR_MS UINT64_C(120000)

static bool was_paused(struct run *r, enum work_class work)
{
    uint64_t paused_us = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        paused_us += sim_background_paused_us(sim_of(r), node, work);
    return paused_us > 0;
}

static void overload_all(struct run *r, bool overloaded)
{
    for (uint32_t node = 1; node <= NODES; node++)
        sim_overload(sim_of(r), node, overloaded);
    rest(r, 1000);
    for (uint32_t node = 1; node <= NODES; node++)
        expect(r, sim_background_share(sim_of(r), node) == (overloaded ? SHARE_MIN : SHARE_FULL),
               "the background share follows the load");
}

static void repair_under_overload(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    for_keys(r, expect_put, "early", "value", false);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    say(r, "all nodes are overloaded, and their background work gets only its minimum share");
    overload_all(r, true);

    crash(r, at[0]);
    say(r, "the key is re-replicated; the disk of the dead node still counts");
    expect_rows(r, "key", 4, REPAIR_MS);
    expect(r, was_paused(r, WORK_STREAMING) && !was_paused(r, WORK_URGENT), "streaming is paced");
    for_keys(r, expect_put, "late", "value", false);

    crash(r, at[1]);
    say(r, "the key has one replica left, so its repair is urgent");
    expect_rows(r, "key", 5, REPAIR_MS);
    expect(r, was_paused(r, WORK_URGENT), "the scheduler knows which partitions are at risk");

    start(r, at[0]);
    start(r, at[1]);
    say(r, "the hints are delivered, and the temporary replicas are deleted");
    expect_rows(r, "key", 3, REPAIR_MS);
    damage(r, at[2], "key");
    say(r, "anti-entropy restores a lost row");
    expect_rows(r, "key", 3, REPAIR_MS);
    expect(r, was_paused(r, WORK_HINTS), "hinted handoff is paced");
    expect(r, was_paused(r, WORK_CLEANUP), "cleanup is paced");
    expect(r, was_paused(r, WORK_ANTI_ENTROPY), "anti-entropy is paced");
    overload_all(r, false);
}
SCENARIO(repair_under_overload, NODES,
         "background work gets only its minimum share, and every repair still finishes");
