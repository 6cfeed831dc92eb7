/* Stories of members that stay away for so long that the others set them aside. */
#include "kv_error.h"
#include "ring/step.h"
#include "sim/world/rings.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#include <stdio.h>

struct away_limits scenario_away_limits(const struct scenario *scenario)
{
#define SCENARIO_ROW(name, aside_s, return_s) \
    if (scenario == &scenario_##name)         \
        return (struct away_limits){aside_s * UINT64_C(1000000), return_s * UINT64_C(1000000)};
    AWAY_SCENARIO_TABLE(SCENARIO_ROW)
#undef SCENARIO_ROW
    return (struct away_limits){0, 0};
}

static void set_aside_and_back(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    load(r, 0);
    places_of(r, "key", at);
    expect_put(r, "key", "old", true);
    expect_put(r, "secret", "old", true);
    crash(r, at[0]);
    expect_aside(r, at[0], 120000);
    say(r, "another home dies, and there is a majority without the first");
    crash(r, at[1]);
    expect_put(r, "key", "new", true);
    expect(r, del(r, "secret", true) == KV_OK, "a delete finds a majority, too");
    start(r, at[1]);
    start(r, at[0]);
    expect_home(r, at[0], 120000);
    expect_value(r, "key", "new", true);
    expect_absent(r, "secret");
}
SCENARIO(set_aside_and_back, 5, "a replica is down for long, is evicted, and is readmitted by itself");

#define UNHEARD 24

static bool is_home_of(struct run *r, uint32_t node, const char *key)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    return at[0] == node || at[1] == node || at[2] == node;
}

/* It dies before it has noted that the other homes lack these rows; and of some it is no home any more when it is
 * taken back. */
static void aside_hands_over(struct run *r)
{
    char keys[UNHEARD][16];
    for (int i = 0, n = 0; i < UNHEARD; n++) {
        snprintf(keys[i], sizeof keys[i], "key %d", n);
        i += is_home_of(r, 2, keys[i]);
    }
    split(r, 1u << 0 | 1u << 2); /* the clients are on its side */
    for (int i = 0; i < UNHEARD; i++)
        expect(r, put_once(r, keys[i], "here alone") == KV_OK, "a replica takes puts by itself");
    crash(r, 2);
    rest(r, 10000); /* what is still on its way to the others is lost */
    heal(r);
    expect_aside(r, 2, 120000);
    join(r);
    join(r);
    expect_members(r, 7, 300000);
    start(r, 2);
    expect_home(r, 2, 120000);
    rest(r, 10000);
    for (int i = 0; i < UNHEARD; i++)
        expect_value(r, keys[i], "here alone", true);
}
SCENARIO(aside_hands_over, 5, "an evicted node hands over the rows that only it has");

/* Three of five are left, and could change the ring; but new homes would read only the one that missed the put. */
static void two_homes_stay(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    crash(r, at[2]);
    expect_put(r, "key", "value", true);
    crash(r, at[0]);
    crash(r, at[1]);
    start(r, at[2]);
    rest(r, 60000);
    expect(r, epoch_of(r, at[2]) == 1, "the ring stays as it is");
    expect(r, get(r, "key", true, NULL) == KV_E_UNAVAILABLE, "strict requests wait for one of the two");
    start(r, at[0]);
    expect_aside(r, at[1], 120000);
    expect_value(r, "key", "value", true);
}
SCENARIO(two_homes_stay, 5, "two replicas of a key die at once; neither is evicted before the other is back");

static void three_stay(struct run *r)
{
    expect_put(r, "key", "value", true);
    crash(r, 1);
    expect_aside(r, 1, 120000);
    crash(r, 2);
    rest(r, 60000);
    expect(r, ring_owned(sim_ring(sim_of(r)), 2) > 0, "no node is evicted from a ring of three members");
    expect_value(r, "key", "value", true);
    start(r, 2);
    start(r, 1);
    expect_home(r, 1, 120000);
}
SCENARIO(three_stay, 4, "members die one after another; three stay");

/* Each half declares the members of the other dead one by one, and the first can be overdue while the rest are only suspected. */
static void halves_evict_nobody(struct run *r)
{
    rest(r, 3000);
    uint64_t epoch = epoch_of(r, 1);
    for (uint32_t i = 0; i < 5; i++) {
        split(r, 0x1e);
        rest(r, 6000);
        heal(r);
        rest(r, 4000);
    }
    expect(r, epoch_of(r, 1) == epoch, "no eviction is decided when the network partition ends");
}
SCENARIO(halves_evict_nobody, 8,
         "the network splits into equal halves for longer than the delay of an eviction");

/* The cap on a member's share makes an eviction move partitions between the other members too. */
static uint32_t node_that_gains_and_loses(struct run *r)
{
    const struct ring *ring = sim_ring(sim_of(r));
    uint8_t movers[MEMBERS_MAX];
    ring_movers(ring, movers);
    for (uint32_t i = ring->value.member_count; i-- > 0;)
        if (movers[i] == (RING_GAINS | RING_LOSES))
            return sim_ring_process(sim_of(r), ring, ring->value.members[i].id);
    return 0;
}

static void death_in_eviction(struct run *r)
{
    load(r, 0);
    crash(r, 3);
    expect_phase(r, RING_PENDING, 60000);
    uint32_t second = node_that_gains_and_loses(r);
    expect(r, second != 0, "a node both receives and hands over partitions");
    if (!second)
        return;
    expect_phase(r, RING_SWITCH, 60000);
    crash(r, second);
    expect_aside(r, 3, 60000);
    expect_aside(r, second, 120000);
    start(r, 3);
    start(r, second);
    expect_home(r, 3, 120000);
    expect_home(r, second, 120000);
}
SCENARIO(death_in_eviction, 8, "a second node dies just before an eviction ends, and is evicted next");

static void away_for_too_long(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "secret", at);
    expect_put(r, "secret", "old", true);
    rest(r, 1000);
    crash(r, at[0]);
    expect_aside(r, at[0], 120000);
    expect(r, del(r, "secret", true) == KV_OK, "a delete is acknowledged");
    rest(r, 10000);
    expect(r, sim_member(sim_of(r), at[0]) > 0,
           "the evicted node is still a member, so it may return with its data");
    expect_rows(r, "secret", 4, 1000);
    say(r, "when it no longer may, the key is forgotten");
    expect_rows(r, "secret", 1, 600000);
    start(r, at[0]);
    expect_home(r, at[0], 300000);
    expect_absent(r, "secret");
}
SCENARIO(away_for_too_long, 5,
         "a replica returns after tombstones were collected, and starts with an empty store");

/* ---- with the limits of kvd, for as long as --seconds says */

#define SLACK_MS 180000u /* on either side of a limit: to notice, to decide, and for clocks that differ */

enum fate { KEPT, DELETED, CHANGED, EXPIRES, GIVEN_A_TIME, OUTLIVES, PUT_ALONE, FATES };
enum absence { DEAD, CUT_OFF, ASLEEP, ABSENCES };

static void before_absence(struct run *r, uint32_t node, uint64_t away_ms, char keys[FATES][16])
{
    for (int i = 0, n = 0; i < FATES; n++) {
        snprintf(keys[i], sizeof keys[i], "key %d", n);
        i += is_home_of(r, node, keys[i]);
    }
    for (int i = 0; i < PUT_ALONE; i++) {
        uint64_t ttl_ms = i == EXPIRES ? away_ms / 2 : i == OUTLIVES ? away_ms + 20 * SLACK_MS : 0;
        expect(r, put_for(r, keys[i], "old", ttl_ms) == KV_OK, "a put is acknowledged");
    }
    rest(r, 1000);
}

static void go_away(struct run *r, uint32_t node, enum absence how, const char *key)
{
    if (how != CUT_OFF) {
        (how == DEAD ? crash : hold)(r, node);
        return;
    }
    split(r, 1u << 0 | 1u << node);
    expect(r, !key || put_once(r, key, "here alone") == KV_OK, "a replica takes a put by itself");
    rest(r, 10000);
    clients_reach(r, ~(1u << node));
}

static void away_for_days(struct run *r)
{
    struct away_limits limits = scenario_away_limits(&scenario_away_for_days);
    uint64_t away_ms = r->config->seconds * UINT64_C(1000), aside_ms = limits.aside_us / 1000;
    uint64_t late_ms = aside_ms + limits.return_us / 1000, first_ms = sim_between(sim_of(r), 0, away_ms / 2);
    uint32_t node = (uint32_t)sim_between(sim_of(r), 1, r->founders);
    enum absence how = (enum absence)(seed_of(r) % ABSENCES);
    char keys[FATES][16];
    before_absence(r, node, away_ms, keys);
    bool in_time =
        away_ms + SLACK_MS < late_ms; /* else what only its disk has is kept aside, not handed over */
    go_away(r, node, how, in_time ? keys[PUT_ALONE] : NULL);
    shift_clock(r, node, (int64_t)sim_between(sim_of(r), 0, 120000) - 60000);
    shift_clock(r, node % r->founders + 1, (int64_t)sim_between(sim_of(r), 0, 10000) - 5000);
    rest(r, 20000 + first_ms);
    expect(r, del(r, keys[DELETED], true) == KV_OK, "a delete is acknowledged");
    expect(r, put_for(r, keys[GIVEN_A_TIME], "new", away_ms / 4) == KV_OK, "a put is acknowledged");
    expect_put(r, keys[CHANGED], "new", true);
    rest(r, away_ms - first_ms);

    if (away_ms + SLACK_MS < aside_ms)
        expect(r, epoch_of(r, node % r->founders + 1) == 1, "the ring stays as it is");
    if (away_ms > aside_ms + SLACK_MS && in_time)
        expect_aside(r, node, 1);
    if (away_ms > late_ms + SLACK_MS)
        expect_rows(r, keys[DELETED], 1, 600000); /* the old row alone is left, on the disk that is away */
    if (how == CUT_OFF)
        heal(r);
    else
        (how == DEAD ? start : resume)(r, node);
    rest(r, 20000);
    expect_home(r, node, 300000);
    expect_value(r, keys[KEPT], "old", true);
    expect_value(r, keys[OUTLIVES], "old", true);
    expect_value(r, keys[CHANGED], "new", true);
    expect_absent(r, keys[DELETED]);
    expect_absent(r, keys[EXPIRES]);
    expect_absent(r, keys[GIVEN_A_TIME]);
    if (how == CUT_OFF && in_time)
        expect_value(r, keys[PUT_ALONE], "here alone", true);
}
SCENARIO(away_for_days, 5, "a replica is dead, partitioned or paused for --seconds, under the limits of kvd");
