/* Stories of rings that change, undisturbed and in time. Those of faults meanwhile are in scenario_change.c.
 */
#include "kv_error.h"
#include "sim/run_internal.h"
#include "sim/world/rings.h"
#include "sim/scenarios/scenario_table.h"

static void join_under_load(struct run *r)
{
    load(r, 0);
    expect_put(r, "key", "before", true);
    uint32_t joiner = join(r);
    expect_phase(r, RING_PENDING, 30000);
    expect_put(r, "key", "meanwhile", true);
    expect_members(r, 6, 120000);
    expect(r, ring_owned(sim_ring(sim_of(r)), sim_member(sim_of(r), joiner)) > 0,
           "the new node owns partitions");
    expect_value(r, "key", "meanwhile", true);
}
SCENARIO(join_under_load, 5, "a node joins under load");

static void leave_under_load(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    load(r, 0);
    places_of(r, "key", at);
    expect_put(r, "key", "before", true);
    leave(r, at[0]);
    expect_phase(r, RING_PENDING, 30000);
    expect_put(r, "key", "meanwhile", true);
    expect_members(r, 4, 120000);
    expect_value(r, "key", "meanwhile", true);
    leave(r, at[1]);
    expect_members(r, 3, 120000);
    expect_value(r, "key", "meanwhile", true);
}
SCENARIO(leave_under_load, 5, "two replicas of a key leave one after the other under load");

static void three_joins_at_once(struct run *r)
{
    load(r, 0);
    expect_put(r, "key", "value", true);
    for (uint32_t i = 0; i < 3; i++)
        join(r);
    expect_members(r, 8, 300000);
    expect_value(r, "key", "value", true);
}
SCENARIO(three_joins_at_once, 5, "three nodes join at once, and their ring changes are queued");

static void remove_dead(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    load(r, 0);
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    rest(r, 1000);
    lose(r, at[0]);
    expect_members(r, 4, 120000);
    expect_value(r, "key", "value", true);
    say(r, "the key has three homes again: another may go");
    places_of(r, "key", at);
    rest(r, 5000);
    crash(r, at[0]);
    expect_value(r, "key", "value", true);
}
SCENARIO(remove_dead, 5, "a machine is lost permanently and is removed");

static void replace_wiped(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    load(r, 0);
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    rest(r, 1000);
    uint32_t member = sim_member(sim_of(r), at[0]);
    wipe(r, at[0]);
    rest(r, 2000);
    expect_replaced(r, at[0], member, 120000);
    expect_members(r, 5, 120000);
    expect_value(r, "key", "value", true);
}
SCENARIO(replace_wiped, 5, "a replica loses its disk and rejoins under its old name");

static bool may_be_stored(struct run *r, const char *key)
{
    const char *value = NULL;
    return get(r, key, true, &value) != KV_E_NOT_FOUND;
}

/* Three of four replicas have the write, and two of them lose their disks. The last copy is down or slow meanwhile. */
static void half_of_the_disks_are_lost(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    set_factor(r, "", 4);
    run_verify_ring(r);
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    rest(r, 1000);
    damage(r, at[2], "key"); /* As if it had missed the write, and the hint had been lost. */
    bool is_down = seed_of(r) % 2;
    if (is_down)
        crash(r, at[3]);
    for (uint32_t node = 1; node <= 7; node++)
        slow_link(r, at[3], node, 400);
    lose(r, at[0]);
    lose(r, at[1]);
    for (uint32_t round = 0; round < 12; round++) {
        rest(r, 5000);
        expect(r, may_be_stored(r, "key"), "no strict read misses the write");
    }
    if (is_down)
        start(r, at[3]);
    expect_members(r, 5, 300000);
    expect_value(r, "key", "value", true);
}
SCENARIO(half_of_the_disks_are_lost, 7,
         "two of four replicas are removed, and only one survivor has a write");

static void store_restored(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    load(r, 0);
    places_of(r, "key", at);
    expect_put(r, "key", "old", true);
    rest(r, 1000);
    uint32_t member = sim_member(sim_of(r), at[0]);
    put_back(r, at[0], 5000);
    expect_put(r, "key", "new", true);
    rest(r, 6000);
    say(r, "its store is older than what it has acknowledged: it does not vote, and joins as new");
    expect_value(r, "key", "new", true);
    expect_replaced(r, at[0], member, 120000);
    expect_value(r, "key", "new", true);
}
SCENARIO(store_restored, 5,
         "a replica restored from an old disk image is refused, and rejoins as a new node");

static void one_to_five_and_back(struct run *r)
{
    uint32_t joined[4];
    expect_put(r, "key", "alone", true);
    for (uint32_t i = 0; i < 4; i++) {
        joined[i] = join(r);
        expect_members(r, i + 2, 120000);
        expect_value(r, "key", "alone", true);
    }
    expect_put(r, "key", "in company", true);
    for (uint32_t i = 4; i > 0; i--) {
        leave(r, joined[i - 1]);
        expect_members(r, i, 120000);
        expect_value(r, "key", "in company", true);
    }
}
SCENARIO(one_to_five_and_back, 1, "a single node grows to a cluster of five, and shrinks again");
