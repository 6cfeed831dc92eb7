/* Stories of two nodes that update the same key at once. Each cannot reach the other, and asks itself, whose
 * disk is slow, and the third home. Of what was read or acknowledged nothing may be missing in the end. */
#include <stdio.h>
#include <string.h>

#include "kv_error.h"
#include "sim/world/internal.h"
#include "sim/scenarios/scenario_table.h"

#define SLOW_MS     200u
#define LATE_MS     100u
#define PATIENCE_MS 600u /* then the node, too, stops trying */
#define OTHERS      8u   /* keys */

struct duel {
    uint32_t client, homes[PREFERENCE_MAX];
};

static struct sim_call *append(struct run *r, const struct duel *d, uint32_t home, const char *mark)
{
    say(r, "%s is appended through n%u", mark, d->homes[home]);
    return sim_append(sim_of(r), d->client, d->homes[home], "list", mark,
                      &(struct sim_options){.timeout_ms = PATIENCE_MS});
}

/* Homes that promise anything note on their disks up to when they do. */
static void update_others(struct run *r, const struct duel *d)
{
    char key[16];
    for (uint32_t i = 0; i < OTHERS; i++) {
        (void)snprintf(key, sizeof key, "other-%u", i);
        (void)sim_append(sim_of(r), d->client, d->homes[3], key, ".", NULL);
    }
}

/* So the node learns which peer answers late, and asks others. */
static void get_others(struct run *r, const struct duel *d, uint32_t home)
{
    char key[16];
    for (uint32_t i = 0; i < 4 * OTHERS; i++) {
        (void)snprintf(key, sizeof key, "other-%u", i);
        (void)sim_wait(sim_of(r), sim_get(sim_of(r), d->client, d->homes[home], key, NULL));
    }
}

static struct duel begin(struct run *r)
{
    struct duel d = {.client = sim_client(sim_of(r))};
    places_of(r, "list", d.homes);
    for (uint32_t home = 0; home < 3; home++)
        expect(r, sim_wait(sim_of(r), append(r, &d, home, "."))->status == KV_OK,
               "an append through each replica succeeds");
    rest(r, 300); /* the third home of the last one, too */
    return d;
}

static void expect_in_the_end(struct run *r, const struct duel *d, const char *mark)
{
    struct sim *s = sim_of(r);
    rest(r, 2 * SLOW_MS); /* the second goes on */
    for (uint32_t i = 0; i < 3; i++)
        slow_disk(r, d->homes[i], 0);
    heal(r);
    rest(r, 2000);
    const struct sim_reply *now = sim_wait(s, append(r, d, 2, "!"));
    say(r, "the list is %s", (const char *)now->value.data);
    expect(r, now->status == KV_OK && strstr((const char *)now->value.data, mark),
           "the list still has the earlier append");
}

static void promiser_restarts(struct run *r)
{
    struct duel d = begin(r);
    cut(r, d.homes[0], d.homes[1]);
    slow_disk(r, d.homes[0], SLOW_MS);
    slow_disk(r, d.homes[1], SLOW_MS);
    struct sim_call *one = append(r, &d, 0, "one");
    rest(r, 5);
    append(r, &d, 1, "two");
    rest(r, 5);
    say(r, "n%u, which has promised the second to take nothing older, forgets what is not on its disk",
        d.homes[2]);
    crash(r, d.homes[2]);
    start(r, d.homes[2]);
    rest(r, 10);
    update_others(r, &d);
    if (sim_wait(sim_of(r), one)->status == KV_OK)
        expect_in_the_end(r, &d, "one");
}
SCENARIO(promiser_restarts, 5,
         "two nodes write a key conditionally at once, and the replica that saw both restarts");

static void late(struct run *r, uint32_t from, uint32_t to)
{
    slow_link(r, from, to, LATE_MS);
    say(r, "what n%u says to n%u takes %u ms", from, to, LATE_MS);
}

static void undecided_row_repaired(struct run *r)
{
    struct duel d = begin(r);
    struct sim *s = sim_of(r);
    cut(r, d.homes[0], d.homes[1]);
    late(r, d.homes[2], d.homes[0]);
    append(r, &d, 0, "one");
    rest(r, LATE_MS / 2);
    cut_one_way(r, d.homes[0], d.homes[2]);
    rest(r, BROKEN_MS);
    say(r, "only n%u itself has taken it; what is still on its way to others is lost", d.homes[0]);
    heal(r);
    expect_alive(r, d.homes[0], 10000);
    cut(r, d.homes[0], d.homes[1]);
    late(r, d.homes[2], d.homes[1]);
    get_others(r, &d, 2);
    update_others(r, &d);
    rest(r, 2 * LATE_MS);
    append(r, &d, 1, "two");
    rest(r, LATE_MS / 4);
    /* With the default R, the get would decide the row in a round instead of copying it. */
    say(r, "a get finds the first one's row, and brings it to n%u", d.homes[2]);
    (void)sim_wait(s, sim_get(s, d.client, d.homes[0], "list", &(struct sim_options){.r = 1, .there = true}));
    rest(r, LATE_MS / 4);
    const struct sim_reply *seen =
        sim_wait(s, sim_get(s, d.client, d.homes[2], "list", &(struct sim_options){.strict = true}));
    if (seen->status == KV_OK && strstr((const char *)seen->value.data, "one"))
        expect_in_the_end(r, &d, "one");
}
SCENARIO(undecided_row_repaired, 5,
         "repair copies an undecided Paxos value to a replica that promised to reject it");

/* The proposer gets the promise of the third replica, accepts its own row, and loses power before anybody else has that row. */
static void accept_alone(struct run *r, const struct duel *d, uint32_t home, const char *mark)
{
    late(r, d->homes[2], d->homes[home]);
    append(r, d, home, mark);
    rest(r, LATE_MS / 2);
    split(r, 1u << d->homes[home] | 1u);
    link_of(r, d->homes[2], d->homes[home])->cut = false;
    rest(r, 2 * LATE_MS);
    power_cut(r, d->homes[home]);
    rest(r, BROKEN_MS);
    heal(r);
}

static void old_promise_meets_repair(struct run *r)
{
    struct duel d = begin(r);
    struct sim *s = sim_of(r);
    power_cut(r, d.homes[1]);
    expect_dead(r, d.homes[1], 20000);
    accept_alone(r, &d, 0, "one");
    start(r, d.homes[1]);
    rest(r, 10000);
    accept_alone(r, &d, 1, "two");
    rest(r, ROW_AGE_MAX_MS);
    say(r, "repair brings the first row to n%u, which promised the second round", d.homes[2]);
    start(r, d.homes[0]);
    rest(r, 10000);
    (void)sim_wait(s, sim_get(s, d.client, d.homes[2], "list", NULL));
    rest(r, 1000);
    const struct sim_reply *seen =
        sim_wait(s, sim_get(s, d.client, d.homes[2], "list", &(struct sim_options){.strict = true}));
    expect(r, seen->status == KV_OK && strstr((const char *)seen->value.data, "one"),
           "the first row is read");
    start(r, d.homes[1]);
    rest(r, 10000);
    expect_in_the_end(r, &d, "one");
}
SCENARIO(old_promise_meets_repair, 5,
         "two rounds end on one replica each, and the older row is repaired and read minutes later");

static void old_put_meets_round(struct run *r)
{
    struct sim *s = sim_of(r);
    struct duel d = {.client = sim_client(s)};
    places_of(r, "list", d.homes);
    split(r, 1u << d.homes[2]);
    clients_reach(r, UINT32_MAX);
    struct sim_call *old = sim_put(s, d.client, d.homes[2], "list", "old", &(struct sim_options){.w = 1});
    expect(r, sim_wait(s, old)->status == KV_OK, "one replica stores a put");
    power_cut(r, d.homes[2]);
    rest(r, ROW_AGE_MAX_MS + 5000);
    heal(r);
    rest(r, 1000);
    late(r, d.homes[0], d.homes[1]);
    late(r, d.homes[1], d.homes[0]);
    cut(r, d.homes[1], d.homes[2]);
    append(r, &d, 1, "new");
    rest(r, LATE_MS + 10);
    say(r, "the put reaches n%u between the prepare and the accept", d.homes[0]);
    start(r, d.homes[2]);
    rest(r, LATE_MS);
    const struct sim_reply *seen =
        sim_wait(s, sim_get(s, d.client, d.homes[2], "list", &(struct sim_options){.strict = true}));
    expect(r, seen->status == KV_OK, "a strict get succeeds");
    expect_in_the_end(r, &d, strstr((const char *)seen->value.data, "old") ? "old" : "new");
}
SCENARIO(old_put_meets_round, 5, "a put from over a minute ago arrives during a round that has not seen it");

static void slow_home_is_updated(struct run *r)
{
    struct duel d = {.client = sim_client(sim_of(r))};
    places_of(r, "list", d.homes);
    slow_disk(r, d.homes[2], SLOW_MS);
    expect(r, sim_wait(sim_of(r), append(r, &d, 0, "one"))->status == KV_OK, "two replicas are enough");
    expect_rows(r, "list", 3, 5 * SLOW_MS);
}
SCENARIO(slow_home_is_updated, 5,
         "a replica receives a conditional write before its Paxos promise is on disk");

static const struct sim_reply *append_again(struct run *r, const struct duel *d, uint32_t home,
                                            struct sim_call *first, bool says_so)
{
    say(r, "it comes again, through n%u", d->homes[home]);
    return sim_wait(sim_of(r), sim_append(sim_of(r), d->client, d->homes[home], "list", "one",
                                          &(struct sim_options){.same = first, .again = says_so}));
}

static void update_comes_again(struct run *r)
{
    struct duel d = begin(r);
    struct sim_call *one = append(r, &d, 0, "one");
    rest(r, 30);
    say(r, "n%u dies, and the client cannot know whether it was made", d.homes[0]);
    crash(r, d.homes[0]);
    const struct sim_reply *again = append_again(r, &d, 1, one, true);
    expect(r, again->status == KV_OK && strcmp((const char *)again->value.data, "...one") == 0,
           "the retry gets the reply that was lost");
    expect(r, sim_wait(sim_of(r), append(r, &d, 2, "two"))->status == KV_OK, "another is made");
    rest(r, 50);
    (void)append_again(r, &d, 2, one, false); /* what was sent first, and is late */
    const struct sim_reply *now = sim_wait(sim_of(r), append(r, &d, 1, "!"));
    expect(r, now->status == KV_OK && strcmp((const char *)now->value.data, "...onetwo!") == 0,
           "each append is applied once");
}
SCENARIO(update_comes_again, 5,
         "a conditional write is retried at another node, and then the original arrives");

/* With an odd seed the accept arrives between the rival's two rounds, and with an even seed after them. */
static void accept_is_overtaken(struct run *r)
{
    struct duel d = begin(r);
    struct sim *s = sim_of(r);
    (void)sim_wait(s, append(r, &d, 0, "."));
    rest(r, 5);
    cut(r, d.homes[0], d.homes[1]);
    late(r, d.homes[0], d.homes[2]);
    if (seed_of(r) % 2)
        late(r, d.homes[2], d.homes[1]);
    struct sim_call *one = append(r, &d, 0, "one");
    rest(r, LATE_MS / 4);
    struct sim_call *two = append(r, &d, 1, "two");
    bool has_one = sim_wait(s, one)->status == KV_OK, has_two = sim_wait(s, two)->status == KV_OK;
    if (has_one)
        expect_in_the_end(r, &d, "one");
    if (has_two)
        expect_in_the_end(r, &d, "two");
}
SCENARIO(accept_is_overtaken, 5, "a rival's prepare overtakes an accept that skipped its own prepare");
