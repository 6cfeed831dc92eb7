/* Stories of the network. */
#include "kv_error.h"
#include "sim/scenarios/scenario_table.h"

#include <stdio.h>

static void split_brain_heals(struct run *r)
{
    expect_put(r, "shared", "before", false);
    load(r, 0);
    split(r, 1u << 1 | 1u << 2);
    rest(r, 20000);
    say(r, "clients are with the three");
    expect_put(r, "shared", "in the majority", false);
    rest(r, 10000);
    heal(r);
    for (uint32_t node = 1; node <= 5; node++)
        expect_alive(r, node, 60000);
    expect_value(r, "shared", "in the majority", true);
}
SCENARIO(split_brain_heals, 5, "two nodes and three cannot reach each other for half a minute");

/* The two that were cut off are a majority of a key's homes, and hear of the cut only when it is over. */
static void cut_off_homes(struct run *r)
{
    enum { KEYS = 40 };
    char keys[KEYS][16];
    uint32_t at[PREFERENCE_MAX];
    for (int i = 0, n = 0; i < KEYS; n++) {
        snprintf(keys[i], sizeof keys[i], "key %d", n);
        places_of(r, keys[i], at);
        i += (at[0] <= 2) + (at[1] <= 2) + (at[2] <= 2) == 2;
    }
    split(r, 1u << 1 | 1u << 2);
    rest(r, 10000);
    for (int i = 0; i < KEYS; i++)
        expect_put(r, keys[i], "in the majority", false);
    heal(r);
    for (int i = 0; i < KEYS; i++)
        expect_value(r, keys[i], "in the majority", false);
}
SCENARIO(cut_off_homes, 5, "two nodes are queried immediately after a network partition heals");

static void flaky_link(struct run *r)
{
    load(r, 0);
    say(r, "the link between n1 and n2 comes and goes");
    for (uint32_t i = 0; i < 15; i++) {
        cut(r, 1, 2);
        rest(r, 700);
        heal(r);
        rest(r, 900);
        expect_put(r, "key", "during", true);
    }
    link_of(r, 1, 2)->loss_percent = link_of(r, 2, 1)->loss_percent = 60;
    rest(r, 10000);
    say(r, "the others still reach both: neither is called dead");
    expect_never_dead(r, 1);
    expect_never_dead(r, 2);
}
SCENARIO(flaky_link, 5, "one link flaps and loses many packets");

static void one_way_link(struct run *r)
{
    load(r, 0);
    cut_one_way(r, 3, 4);
    rest(r, 20000);
    say(r, "the others probe for n3: it is alive");
    expect_never_dead(r, 4);
    expect_put(r, "key", "value", true);
    expect_value(r, "key", "value", true);
}
SCENARIO(one_way_link, 5, "one link fails in one direction only");

static void restart_behind_a_cut(struct run *r)
{
    cut(r, 1, 3);
    for (uint32_t i = 0; i < 6; i++) {
        rest(r, 3000);
        crash(r, 3);
        start(r, 3);
        say(r, "n3 cannot reach n1, so it asks the others about n1");
        rest(r, 1200);
        expect(r, !takes_for_dead(r, 3, 1), "n3 knows that n1 is alive");
    }
}
SCENARIO(restart_behind_a_cut, 5, "a node restarts while its link to one member is broken");

static void ring_of_neighbours(struct run *r)
{
    load(r, 0);
    for (uint32_t i = 1; i <= 5; i++)
        for (uint32_t j = i + 2; j <= 5; j++)
            if (!(i == 1 && j == 5))
                cut(r, i, j);
    rest(r, 30000);
    heal(r);
    for (uint32_t node = 1; node <= 5; node++)
        expect_alive(r, node, 60000);
}
SCENARIO(ring_of_neighbours, 5, "every node reaches its two neighbours and no other");

static void clogged_link(struct run *r)
{
    expect_put(r, "key", "before", true);
    say(r, "streams between n1 and all others stall; datagrams pass, so gossip sees nothing");
    for (uint32_t other = 2; other <= 5; other++)
        link_of(r, 1, other)->clogged = link_of(r, other, 1)->clogged = true;
    load(r, 0);
    for (uint32_t i = 0; i < 10; i++) {
        expect_put(r, "key", "during", false);
        rest(r, 2000);
    }
    heal(r);
    expect_alive(r, 1, 30000);
    expect_value(r, "key", "during", true);
}
SCENARIO(clogged_link, 5, "one node's streams stall while its datagrams pass");
