/* Stories of rows that are repaired, and of dead ones that are purged. */
#include <stdio.h>
#include <string.h>

#include "kv_error.h"
#include "sim/scenarios/scenario_table.h"

#define PURGED_MS UINT64_C(180000) /* the wait of a minute, and a few looks */

static void damaged_store_repaired(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    damage(r, at[0], "key");
    damage(r, at[1], "key");
    say(r, "it is not read, and the third home gives it back");
    expect_rows(r, "key", 3, 60000);
    expect_value(r, "key", "value", true);
}
SCENARIO(damaged_store_repaired, 5, "two of three replicas silently lose a row that is never read");

static void torn_home_refilled(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "one", true);
    expect_rows(r, "key", 3, 10000);
    split(r, 1u << at[2]);
    expect_put(r, "key", "two", true);
    tear(r, at[1], "key");
    heal(r);
    say(r, "n%u has the new value, n%u an old one, and n%u must not say that there is none", at[0], at[2],
        at[1]);
    expect_value(r, "key", "two", true);
    expect_rows(r, "key", 3, 60000);
    crash(r, at[0]);
    expect_value(r, "key", "two", true);
}
SCENARIO(torn_home_refilled, 5, "one of the two replicas that have a put loses it to a bad disk block");

static void doubted_homes_read(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    doubt(r, at[0]);
    doubt(r, at[1]);
    damage(r, at[2], "key");
    rest(r, 10);
    say(r, "only n%u does not doubt what it has, and it has not got the key", at[2]);
    expect_value(r, "key", "value", false);
}
SCENARIO(doubted_homes_read, 5,
         "two of three replicas may be missing rows; the rows that they have stay readable");

static void torn_home_alone(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    const char *value = "";
    places_of(r, "key", at);
    expect_put(r, "key", "one", true);
    expect_rows(r, "key", 3, 10000);
    split(r, 1u << at[2]);
    expect_put(r, "key", "two", true);
    rest(r, 1000);
    tear(r, at[1], "key");
    crash(r, at[0]);
    crash(r, at[3]);
    rest(r, 10000);
    say(r, "it has only n%u to compare with, which has an old value", at[2]);
    heal(r);
    expect_alive(r, at[2], 30000);
    int status = get(r, "key", true, &value);
    expect(r, status != KV_OK || strcmp(value, "two") == 0, "a strict get does not return the old value");
}
SCENARIO(torn_home_alone, 5, "a replica that lost a put is left with only a replica that missed that put");

static void torn_home_waits(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    crash(r, at[0]);
    expect_dead(r, at[0], 30000);
    tear(r, at[1], NULL);
    expect_rows(r, "key", 3, 20000);
    rest(r, 20000);
    uint64_t torn = compared_by(r, at[1]), other = compared_by(r, at[2]);
    rest(r, 60000);
    torn = compared_by(r, at[1]) - torn;
    other = compared_by(r, at[2]) - other;
    say(r, "in a minute it has compared %llu partitions, and n%u %llu", (unsigned long long)torn, at[2],
        (unsigned long long)other);
    expect(r, torn <= 2 * other,
           "the damaged node compares at most twice as many partitions as another node");
    expect_value(r, "key", "value", false);
}
SCENARIO(torn_home_waits, 5,
         "a replica loses all its data, and needs a dead node to confirm that repair is complete");

static void torn_source(struct run *r)
{
    load(r, 0);
    rest(r, 3000);
    tear(r, 1, NULL);
    join(r);
    expect_members(r, 6, 120000);
}
SCENARIO(torn_source, 5, "a node joins while one of its streaming sources has lost all its rows");

static void torn_leaver(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    crash(r, at[0]);
    rest(r, 50); /* The leave would not begin once this node is known to be dead. */
    expect_put(r, "key", "value", false);
    expect_rows(r, "key", 3, 300);
    say(r, "n%u keeps it for n%u, and cannot read it any more when it is to leave", at[3], at[0]);
    leave(r, at[3]);
    expect_phase(r, RING_PENDING, 30000);
    tear(r, at[3], NULL);
    start(r, at[0]);
    expect_members(r, 4, 120000);
    expect_value(r, "key", "value", true);
}
SCENARIO(torn_leaver, 5, "a leaving node has lost the rows that it held for another node");

static void tombstones_purged(struct run *r)
{
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    expect(r, del(r, "key", true) == KV_OK, "the delete succeeds");
    expect_rows(r, "key", 0, PURGED_MS);
    expect_absent(r, "key");
    expect_put(r, "key", "again", true);
    expect_value(r, "key", "again", true);
}
SCENARIO(tombstones_purged, 5, "a key is deleted, and its tombstone is later garbage-collected everywhere");

static void purge_waits_for_the_absent(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    say(r, "a node that is no home of it might have a row, too");
    crash(r, at[3]);
    expect_dead(r, at[3], 30000);
    expect(r, del(r, "key", true) == KV_OK, "the delete succeeds");
    rest(r, PURGED_MS);
    expect_rows(r, "key", 3, 1);
    start(r, at[3]);
    expect_alive(r, at[3], 30000);
    expect_rows(r, "key", 0, 2 * PURGED_MS);
    expect_absent(r, "key");
}
SCENARIO(purge_waits_for_the_absent, 5, "no tombstone is garbage-collected until all nodes have answered");

static void home_misses_delete(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 10000);
    split(r, 1u << at[0]);
    expect(r, del(r, "key", true) == KV_OK, "the delete succeeds while a replica is unreachable");
    rest(r, PURGED_MS);
    heal(r);
    say(r, "the home has the old row; it must not bring it back");
    expect_rows(r, "key", 0, 2 * PURGED_MS);
    expect_absent(r, "key");
}
SCENARIO(home_misses_delete, 5,
         "a replica is partitioned off from before a delete until garbage collection is due");

static void clients_miss_a_home(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    char key[16];
    for (uint32_t i = 0; i < 20; i++) { /* the client has connections to all */
        (void)snprintf(key, sizeof key, "warm-%u", i);
        expect_put(r, key, "up", false);
    }
    places_of(r, "key", at);
    say(r, "what clients send to n%u is stuck on the way", at[2]);
    link_of(r, 0, at[2])->clogged = link_of(r, 0, at[2])->patient = true;
    expect_put(r, "key", "value", false);
    expect_rows(r, "key", 3, 2000);
    expect(r, del(r, "key", true) == KV_OK, "the delete succeeds");
    expect_rows(r, "key", 0, 2 * PURGED_MS);
    heal(r);
    say(r, "the first put arrives at last; it must not bring the key back");
    rest(r, 5000);
    expect_rows(r, "key", 0, 1);
    expect_absent(r, "key");
}
SCENARIO(clients_miss_a_home, 5,
         "a client's put reaches one replica only after the tombstone was garbage-collected");

/* Each is stood in for before the next dies: in the end none of the homes is left. */
static void homes_die_one_by_one(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "before", true);
    rest(r, 1000);
    for (uint32_t home = 0; home < 3; home++) {
        crash(r, at[home]);
        expect_dead(r, at[home], 30000);
        expect_put(r, "other", home % 2 ? "odd" : "even", false);
        rest(r, 2000);
        expect_rows(r, "key", 3 + home,
                    1); /* disks of the dead included; a copy lost now would be made again */
        rest(r, 13000);
        expect_value(r, "key", "before", false);
    }
    say(r, "both that are left were no homes; all return, and nothing is left behind");
    for (uint32_t home = 0; home < 3; home++)
        start(r, at[home]);
    for (uint32_t home = 0; home < 3; home++)
        expect_alive(r, at[home], 30000);
    expect_value(r, "key", "before", true);
    expect_value(r, "other", "even", true);
    expect_rows(r, "key", 3, 60000);
}
SCENARIO(homes_die_one_by_one, 5, "all replicas of a key crash in turn, but re-replication saves the key");
