/* Stories of processes. */
#include <stdio.h>

#include "kv_error.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/world/internal.h"

static void two_die_one_returns(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "greeting", at);
    expect_put(r, "greeting", "one", true);
    say(r, "two of the three homes die");
    crash(r, at[0]);
    crash(r, at[1]);
    expect_dead(r, at[0], 30000);
    expect_dead(r, at[1], 30000);
    expect(r, put(r, "greeting", "never", true) != KV_OK, "a strict put needs a second replica, and fails");
    expect_put(r, "guest", "two", false);
    expect_put(r, "greeting", "three", false);
    start(r, at[0]);
    expect_alive(r, at[0], 30000);
    expect_value(r, "greeting", "three", true);
    expect_put(r, "greeting", "four", true);
    expect_value(r, "greeting", "four", true);
}
SCENARIO(two_die_one_returns, 5,
         "two of three replicas crash; sloppy puts continue, and one replica returns");

static void rolling_restart(struct run *r)
{
    load(r, 0);
    for (uint32_t node = 1; node <= 5; node++) {
        stop(r, node);
        rest(r, 1500);
        expect_put(r, "during", node % 2 ? "odd" : "even", true);
        start(r, node);
        expect_alive(r, node, 20000);
    }
    expect_value(r, "during", "odd", true);
}
SCENARIO(rolling_restart, 5, "the nodes restart one after another under load");

static void pause_and_refute(struct run *r)
{
    expect_put(r, "key", "before", true);
    hold(r, 2);
    expect_dead(r, 2, 40000);
    expect_put(r, "key", "meanwhile", true);
    resume(r, 2);
    expect_alive(r, 2, 20000);
    expect_value(r, "key", "meanwhile", true);
}
SCENARIO(pause_and_refute, 5, "a node is paused until it is declared dead, then resumes and refutes that");

static void homes_stand_still(struct run *r)
{
    static const char *const keys[] = {"greeting", "guest", "key", "other"};
    for (uint32_t i = 0; i < 4; i++)
        expect_put(r, keys[i], "there", false);
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t at[PREFERENCE_MAX];
        places_of(r, keys[i], at);
        rest(r, 2000);
        for (uint32_t home = 0; home < 3; home++)
            hold_for(r, at[home], 800);
        expect_value(r, keys[i], "there", false);
    }
}
SCENARIO(homes_stand_still, 5,
         "all replicas of a key pause for 0.8 s during a read, which must not report it absent");

static void all_lose_power(struct run *r)
{
    expect_put(r, "key", "kept", true);
    expect_put(r, "other", "kept too", false);
    for (uint32_t node = 1; node <= 5; node++)
        power_cut(r, node);
    rest(r, 3000);
    for (uint32_t node = 5; node >= 1; node--) {
        start(r, node);
        rest(r, 700);
    }
    expect_alive(r, 1, 30000);
    rest(r, 3000);
    expect_value(r, "key", "kept", true);
    expect_value(r, "other", "kept too", true);
}
SCENARIO(all_lose_power, 5, "every machine loses power at once; acknowledged writes survive");

static void start_all(struct run *r)
{
    for (uint32_t node = 1; node <= 5; node++)
        start(r, node);
    for (uint32_t node = 1; node <= 5; node++)
        expect_alive(r, node, 30000);
    rest(r, 3000); /* a started node asks for the peers' clocks first */
}

static void moved_one_by_one(struct run *r)
{
    load(r, 0);
    expect_put(r, "key", "kept", true);
    for (uint32_t node = 1; node <= 5; node++) {
        stop(r, node);
        move(r, node);
        rest(r, 1500);
        start(r, node);
        expect_alive(r, node, 20000);
    }
    say(r, "no node has the address that the ring says; what was learned is on the disks");
    for (uint32_t node = 1; node <= 5; node++)
        power_cut(r, node);
    start_all(r);
    expect_value(r, "key", "kept", true);
}
SCENARIO(moved_one_by_one, 5, "each node comes back at another address, and then all lose power");

static void all_move_at_once(struct run *r)
{
    expect_put(r, "key", "kept", true);
    for (uint32_t node = 1; node <= 5; node++)
        crash(r, node);
    for (uint32_t node = 1; node <= 5; node++)
        move(r, node);
    for (uint32_t node = 2; node <= 5; node++)
        tell(r, node, 1);
    start_all(r);
    tell_clients(r, 1);
    expect_value(r, "key", "kept", true);
    say(r, "now they exchange their addresses, and no client is told");
    for (uint32_t node = 1; node <= 5; node++)
        crash(r, node);
    exchange(r);
    start_all(r);
    expect_value(r, "key", "kept", true);
}
SCENARIO(all_move_at_once, 5, "all nodes restart at new addresses, and each knows one of those addresses");

/* The name leads to any node that runs, and often to the one that dials it. */
static void all_behind_one_name(struct run *r)
{
    for (uint32_t node = 1; node <= 3; node++) {
        crash(r, node);
        move(r, node);
    }
    sim_setup(sim_of(r), 1)->told = SIM_ANYBODY;
    tell(r, 2, 3);
    for (uint32_t node = 1; node <= 3; node++)
        start(r, node);
    expect_alive(r, 1, 20000);
    tell_clients(r, 1);
}
SCENARIO(all_behind_one_name, 3,
         "all nodes restart at new addresses; one knows only a host name that resolves to all");

static void deleted_while_away(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "secret", at);
    expect_put(r, "secret", "old", true);
    rest(r, 1000);
    crash(r, at[0]);
    expect_dead(r, at[0], 30000);
    expect(r, del(r, "secret", true) == KV_OK, "the delete is acknowledged without the replica that is down");
    start(r, at[0]);
    expect_alive(r, at[0], 30000);
    say(r, "the others go, and the one that was away must not bring it back");
    expect_absent(r, "secret");
    rest(r, 5000);
    expect_absent(r, "secret");
}
SCENARIO(deleted_while_away, 5, "a key is deleted while one of its replicas is down");

#define MISSED 24

/* Each key as soon as it can be asked for, over and over while the two catch up. */
static void two_catch_up(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    char key[16];
    const char *value;
    places_of(r, "key 0", at);
    crash(r, at[0]);
    crash(r, at[1]);
    expect_dead(r, at[0], 30000);
    expect_dead(r, at[1], 30000);
    for (int i = 0; i < MISSED; i++) {
        snprintf(key, sizeof key, "key %d", i);
        expect_put(r, key, "there", false);
    }
    say(r, "both return, with disks that are slow to take what was kept for them");
    slow_disk(r, at[0], 300);
    slow_disk(r, at[1], 300);
    start(r, at[0]);
    start(r, at[1]);
    for (int i = 0; i < 20 * MISSED; i++) {
        snprintf(key, sizeof key, "key %d", i % MISSED);
        expect(r, get(r, key, false, &value) != KV_E_NOT_FOUND,
               "a get finds the keys that were written while the replica was down");
        rest(r, 10);
    }
}
SCENARIO(two_catch_up, 5,
         "two of three replicas return, and their \"not found\" counts only after they have caught up");

/* Three seeds in a row: each is cut off by itself; they still reach each other; they stand still. */
static void back_before_they_know(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    uint64_t how = seed_of(r) % 3;
    places_of(r, "key", at);
    rest(r, 20000);              /* founders learn of each other by and by that they say what they keep */
    for (int i = 0; i < 30; i++) /* the client connects to all homes */
        expect(r, get(r, "key", false, NULL) == KV_E_NOT_FOUND, "there is no such key yet");
    split(r, 1u << at[0] | 1u << at[1]);
    if (how == 0)
        cut(r, at[0], at[1]);
    for (int i = 0; how == 2 && i < 2; i++)
        hold(r, at[i]);
    rest(r, 1500);
    for (int i = 0; i < 5;
         i++) /* it finds them silent: else the put would wait for them in its connections */
        (void)get(r, "key", false, NULL);
    rest(r, 500);
    expect_put(r, "key", "there", false);
    say(r, "the client reaches these two, before any other node does");
    crash(r, at[2]); /* so that it asks them */
    rest(r, 10);
    clients_reach(r, 1u << at[0] | 1u << at[1]);
    for (int i = 0; how == 2 && i < 2; i++)
        resume(r, at[i]);
    rest(r, 300);
    for (int i = 0; i < 5; i++)
        expect(r, get(r, "key", false, NULL) != KV_E_NOT_FOUND || !was_proven(r),
               "replicas that were unreachable do not report the key as certainly absent");
}
SCENARIO(back_before_they_know, 5,
         "two replicas are down too briefly to declare others dead, and must still catch up");

/* The side that has the put lacks a majority of the key's replicas, so the client also asks the other side. */
static void found_by_minority(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "old", false);
    rest(r, 1000);
    split(r, 1u << at[0] | 1u << at[1]);
    rest(r, BROKEN_MS);
    expect_put(r, "key", "new", false);
    rest(r, BROKEN_MS);
    say(r, "the client reaches both sides of the network partition, and the side with the put answers first");
    clients_reach(r, ~(1u << at[1]));
    slow_link(r, 0, at[0], 400);
    for (int i = 0; i < 10; i++) { /* Until the client knows the distances, it may ask only the slow side. */
        rest(r, 1000);
        (void)get(r, "key", false, NULL);
    }
    for (int i = 0; i < 10; i++) {
        rest(r, 1000);
        expect_value(r, "key", "new", false);
    }
}
SCENARIO(found_by_minority, 5,
         "a get keeps the put that one side has shown, although the other side lacks it");
