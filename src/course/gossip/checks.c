/* The checks of the assignment "gossip". */
#include "course/gossip/gossip.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "course/harness/check.h"
#include "sim/world/look.h"
#include "sim/world/rings.h"
#include "sim/scenarios/scenario.h"

#define CLAIM(status, incarnation) ((struct claim){1, incarnation, status})
#define SECOND_US                  UINT64_C(1000000)
#define NOW_US                     (20 * SECOND_US)
#define EARLIER_US                 (19 * SECOND_US)
#define SELF                       9u

/* A failure detector may err, so the only property of safety is that no claim replaces a newer one. */
#define CLAIM_ORDER "the order of claims"

struct text {
    char chars[192];
};

static const char *truth(bool value)
{
    return value ? "true" : "false";
}

static struct text describe_claim(struct claim c)
{
    static const char *const names[] = {"ALIVE", "SUSPECT", "DEAD", "LEFT"};
    struct text t;
    snprintf(t.chars, sizeof t.chars, "%s(generation %" PRIu64 ", incarnation %u)",
             (unsigned)c.status <= LEFT ? names[c.status] : "?", c.generation, c.incarnation);
    return t;
}

/* The text contains exactly the fields that matter, so two entries are equal if their texts are. */
static struct text describe(struct table_entry e)
{
    struct text t = describe_claim(e.claim);
    if (e.claim.status != SUSPECT)
        return t;
    size_t used = strlen(t.chars);
    used +=
        (size_t)snprintf(t.chars + used, sizeof t.chars - used, " since %" PRIu64 " us with %zu accuser%s [",
                         e.suspected_at_us, e.accuser_count, e.accuser_count == 1 ? "" : "s");
    for (size_t i = 0; i < e.accuser_count && i < MAX_ACCUSERS; i++)
        used += (size_t)snprintf(t.chars + used, sizeof t.chars - used, i ? " %u" : "%u", e.accusers[i]);
    snprintf(t.chars + used, sizeof t.chars - used, "]");
    return t;
}

/* The unused fields hold the remains of an earlier suspicion, as they do in a running node. */
static struct table_entry entry_with(struct claim claim)
{
    return (struct table_entry){claim, SECOND_US, {6, 7}, 2};
}

/* `accusers` has one digit for each accuser. */
static struct table_entry suspect(uint32_t incarnation, uint64_t since_us, const char *accusers)
{
    struct table_entry e = {CLAIM(SUSPECT, incarnation), since_us, {0}, strlen(accusers)};
    for (size_t i = 0; i < e.accuser_count; i++)
        e.accusers[i] = (uint32_t)(accusers[i] - '0');
    return e;
}

static bool is_older(struct claim a, struct claim b)
{
    if (a.generation != b.generation)
        return a.generation < b.generation;
    return a.incarnation != b.incarnation ? a.incarnation < b.incarnation : a.status < b.status;
}

/* The student's function must return true exactly if it changes the entry. */
static void expect_change(const char *call, struct table_entry before, struct table_entry expected,
                          struct table_entry actual, bool news)
{
    bool changes = strcmp(describe(before).chars, describe(expected).chars) != 0;
    CHECK_SAFETY(strcmp(describe(actual).chars, describe(expected).chars) == 0,
                 is_older(actual.claim, before.claim) ? CLAIM_ORDER : NULL,
                 "%s, when the entry is %s: expected %s, got %s", call, describe(before).chars,
                 changes ? describe(expected).chars : "no change", describe(actual).chars);
    CHECK(news == changes, "%s, when the entry is %s: expected the return value %s (%s), got %s", call,
          describe(before).chars, truth(changes), changes ? "the change is news" : "this is not news",
          truth(news));
}

/* ---- precedence ---- */

static void expect_ascending(const struct claim *claims, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count; k++)
            CHECK_SAFETY(claim_overrides(claims[i], claims[k]) == (i > k), i < k ? CLAIM_ORDER : NULL,
                         "claim_overrides for the received %s and the known %s: expected %s, got %s",
                         describe_claim(claims[i]).chars, describe_claim(claims[k]).chars, truth(i > k),
                         truth(i <= k));
}

static void status_precedence(void)
{
    expect_ascending((struct claim[]){CLAIM(ALIVE, 3), CLAIM(SUSPECT, 3), CLAIM(DEAD, 3), CLAIM(LEFT, 3)}, 4);
}

static void incarnations(void)
{
    expect_ascending(
        (struct claim[]){CLAIM(DEAD, 2), CLAIM(SUSPECT, 3), CLAIM(ALIVE, 4), CLAIM(LEFT, 4), CLAIM(ALIVE, 5)},
        5);
}

static void generations(void)
{
    expect_ascending(
        (struct claim[]){{1, 8, DEAD}, {2, 0, ALIVE}, {2, 5, LEFT}, {UINT64_C(1) << 32, 0, ALIVE}}, 4);
}

/* ---- gossip and probes ---- */

static void expect_receive(struct table_entry before, struct claim claim, uint32_t accuser,
                           struct table_entry expected)
{
    char call[320];
    struct table_entry actual = before;
    bool news = gossip_receive(&actual, claim, accuser, NOW_US);
    snprintf(call, sizeof call, "gossip_receive of %s with accuser %u at %" PRIu64 " us",
             describe_claim(claim).chars, accuser, NOW_US);
    expect_change(call, before, expected, actual, news);
}

static void expect_ignored(struct table_entry before, struct claim claim, uint32_t accuser)
{
    expect_receive(before, claim, accuser, before);
}

static void newer_claims(void)
{
    expect_receive(entry_with(CLAIM(ALIVE, 3)), CLAIM(DEAD, 3), 2, entry_with(CLAIM(DEAD, 3)));
    expect_receive(suspect(3, EARLIER_US, "2"), CLAIM(ALIVE, 4), 2, entry_with(CLAIM(ALIVE, 4)));
    expect_receive(entry_with(CLAIM(DEAD, 3)), CLAIM(ALIVE, 4), 2, entry_with(CLAIM(ALIVE, 4)));
    expect_receive(entry_with(CLAIM(LEFT, 3)), (struct claim){2, 0, ALIVE}, 2,
                   entry_with((struct claim){2, 0, ALIVE}));
    expect_ignored(entry_with(CLAIM(ALIVE, 4)), CLAIM(SUSPECT, 3), 2);
    expect_ignored(suspect(3, EARLIER_US, "2"), CLAIM(ALIVE, 3), 4);
    expect_ignored(entry_with(CLAIM(ALIVE, 3)), CLAIM(ALIVE, 3), 2);
    expect_ignored(entry_with(CLAIM(DEAD, 3)), CLAIM(DEAD, 3), 2);
    expect_ignored(entry_with(CLAIM(DEAD, 3)), CLAIM(SUSPECT, 3), 2);
}

static void new_suspicion(void)
{
    expect_receive(entry_with(CLAIM(ALIVE, 3)), CLAIM(SUSPECT, 3), 2, suspect(3, NOW_US, "2"));
    expect_receive(suspect(3, EARLIER_US, "24"), CLAIM(SUSPECT, 4), 5, suspect(4, NOW_US, "5"));
    expect_receive(entry_with(CLAIM(DEAD, 3)), CLAIM(SUSPECT, 4), 7, suspect(4, NOW_US, "7"));
}

static void confirmations(void)
{
    expect_receive(suspect(3, EARLIER_US, "2"), CLAIM(SUSPECT, 3), 4, suspect(3, EARLIER_US, "24"));
    expect_receive(suspect(3, EARLIER_US, "245"), CLAIM(SUSPECT, 3), 6, suspect(3, EARLIER_US, "2456"));
    expect_ignored(suspect(3, EARLIER_US, "24"), CLAIM(SUSPECT, 3), 2);
    expect_ignored(suspect(3, EARLIER_US, "24"), CLAIM(SUSPECT, 3), 4);
    expect_ignored(suspect(3, EARLIER_US, "2"), CLAIM(SUSPECT, 2), 4);
    expect_ignored(suspect(3, EARLIER_US, "2"), (struct claim){0, 3, SUSPECT}, 4);
    expect_ignored(suspect(3, EARLIER_US, "2456"), CLAIM(SUSPECT, 3), 7);
}

static void expect_probe(struct table_entry before, struct table_entry expected)
{
    char call[96];
    struct table_entry actual = before;
    bool news = gossip_probe_failed(&actual, SELF, NOW_US);
    snprintf(call, sizeof call, "gossip_probe_failed by the node %u at %" PRIu64 " us", SELF, NOW_US);
    expect_change(call, before, expected, actual, news);
}

static void failed_probe(void)
{
    expect_probe(entry_with(CLAIM(ALIVE, 3)), suspect(3, NOW_US, "9"));
    expect_probe(suspect(3, EARLIER_US, "2"), suspect(3, EARLIER_US, "29"));
    expect_probe(suspect(3, EARLIER_US, "9"), suspect(3, EARLIER_US, "9"));
    expect_probe(entry_with(CLAIM(DEAD, 3)), entry_with(CLAIM(DEAD, 3)));
    expect_probe(entry_with(CLAIM(LEFT, 3)), entry_with(CLAIM(LEFT, 3)));
}

/* ---- timeouts ---- */

static struct timeout_policy policy_with(uint32_t enough_confirmations)
{
    return (struct timeout_policy){SECOND_US, 6 * SECOND_US, enough_confirmations};
}

static void expect_timeout(uint32_t confirmed, uint32_t enough, uint64_t expected_us)
{
    const uint64_t tolerance_us = 100;
    uint64_t actual_us = gossip_timeout_us(policy_with(enough), confirmed);
    CHECK(actual_us >= expected_us - tolerance_us && actual_us <= expected_us + tolerance_us,
          "gossip_timeout_us for min_us 1000000, max_us 6000000, C = %u and K = %u: expected %" PRIu64
          ", got %" PRIu64,
          confirmed, enough, expected_us, actual_us);
}

static void timeout_formula(void)
{
    expect_timeout(0, 3, 6000000);
    expect_timeout(1, 3, 3500000);
    expect_timeout(2, 3, 2037594);
    expect_timeout(3, 3, 1000000);
    expect_timeout(3, 1, 1000000);
    expect_timeout(0, 0, 1000000);
}

static void expect_timer(struct table_entry before, uint64_t now_us, bool dies)
{
    char call[128];
    struct table_entry actual = before, expected = before;
    expected.claim.status = dies ? DEAD : before.claim.status;
    bool news = gossip_check_timeout(&actual, policy_with(3), now_us);
    snprintf(call, sizeof call,
             "gossip_check_timeout at %" PRIu64 " us, for min_us 1000000, max_us 6000000 and K = 3", now_us);
    expect_change(call, before, expected, actual, news);
}

static void expiry(void)
{
    expect_timer(suspect(3, NOW_US, "2"), NOW_US + 6001000, true);
    expect_timer(suspect(3, NOW_US, "2"), NOW_US + 5999000, false);
    expect_timer(suspect(3, NOW_US, "24"), NOW_US + 3499000, false);
    expect_timer(suspect(3, NOW_US, "24"), NOW_US + 3501000, true);
    expect_timer(suspect(3, NOW_US, "2456"), NOW_US + 999000, false);
    expect_timer(suspect(3, NOW_US, "2456"), NOW_US + 1000000, true);
    expect_timer(entry_with(CLAIM(ALIVE, 4)), NOW_US, false);
    expect_timer(entry_with(CLAIM(DEAD, 4)), NOW_US, false);
    expect_timer(entry_with(CLAIM(LEFT, 4)), NOW_US, false);
}

/* ---- refutation ---- */

static void expect_refute(uint32_t before, struct claim claim, uint32_t expected)
{
    uint32_t actual = before;
    bool news = gossip_refute(&actual, claim);
    CHECK_SAFETY(
        actual == expected && news == (expected != before), actual < before ? CLAIM_ORDER : NULL,
        "gossip_refute of %s, when this node is in incarnation %u: expected incarnation %u and %s, got %u "
        "and %s",
        describe_claim(claim).chars, before, expected, truth(expected != before), actual, truth(news));
}

static void refutation(void)
{
    expect_refute(3, CLAIM(SUSPECT, 3), 4);
    expect_refute(3, CLAIM(DEAD, 3), 4);
    expect_refute(3, CLAIM(LEFT, 3), 4);
    expect_refute(3, CLAIM(SUSPECT, 7), 8);
}

static void stale_accusations(void)
{
    expect_refute(0, CLAIM(SUSPECT, 0), 1);
    expect_refute(1, CLAIM(SUSPECT, 0), 1);
    expect_refute(4, CLAIM(DEAD, 3), 4);
    expect_refute(4, CLAIM(ALIVE, 4), 4);
    expect_refute(4, CLAIM(ALIVE, 6), 4);
}

/* ---- simulations ---- */

static bool n5_sees_n3_alive(struct sim *s, void *unused)
{
    (void)unused;
    return sim_look_sees(sim_node(s, 5), sim_member(s, 3)) == MEMBER_ALIVE;
}

static void crash_and_restart(struct run *r)
{
    crash(r, 3);
    expect_dead(r, 3, 15000);
    cut(r, 3, 5); /* A connection would tell n5 of the new generation without the student's code. */
    start(r, 3);
    expect(r, sim_run_until(sim_of(r), n5_sees_n3_alive, NULL, 15 * SECOND_US),
           "n5 learns by gossip that n3 is alive");
    heal(r);
    expect_alive(r, 3, 15000);
}
static const struct scenario restart = {"restart", "a node crashes, is declared dead, and restarts", 5,
                                        crash_and_restart};

static bool any_node_sees_n2_as(struct sim *s, void *state)
{
    for (uint32_t node = 1; node <= 5; node++)
        if (node != 2 && sim_look_sees(sim_node(s, node), sim_member(s, 2)) == *(enum member_state *)state)
            return true;
    return false;
}

static bool n2_becomes(struct run *r, enum member_state state, uint64_t within_us)
{
    return sim_run_until(sim_of(r), any_node_sees_n2_as, &state, within_us);
}

/* Gureum probes a suspect for 360 ms even if the timeout is 0, and min_us is 900 ms. The pause ends in between. */
static void pause_until_suspected(struct run *r)
{
    hold(r, 2);
    expect(r, n2_becomes(r, MEMBER_SUSPECT, 15 * SECOND_US), "a node suspects the paused n2");
    expect(r, !n2_becomes(r, MEMBER_DEAD, SECOND_US / 2), "n2 stays a suspect for at least half a second");
    resume(r, 2);
    expect(r, !n2_becomes(r, MEMBER_DEAD, 10 * SECOND_US),
           "n2 refutes the suspicion before any node declares it dead");
    expect_alive(r, 2, 5000);
}
static const struct scenario short_pause = {"short_pause", "a paused node resumes soon after it is suspected",
                                            5, pause_until_suspected};

static bool sides_see_each_other_dead(struct sim *s, void *unused)
{
    (void)unused;
    return sim_look_sees(sim_node(s, 1), sim_member(s, 5)) == MEMBER_DEAD &&
           sim_look_sees(sim_node(s, 5), sim_member(s, 1)) == MEMBER_DEAD;
}

static void split_and_heal(struct run *r)
{
    split(r, 1u << 4 | 1u << 5);
    expect(r, sim_run_until(sim_of(r), sides_see_each_other_dead, NULL, 60 * SECOND_US),
           "n1 and n5, on different sides, declare each other dead");
    heal(r);
    for (uint32_t node = 1; node <= 5; node++)
        expect_alive(r, node, 60000);
    /* So far, refuting a suspicion was enough. After a long isolation, n5 hears only that it is DEAD. */
    split(r, 1u << 5);
    rest(r, 20000);
    heal(r);
    expect_alive(r, 5, 60000);
}
static const struct scenario network_partition = {"network_partition", "the network splits and heals", 5,
                                                  split_and_heal};

static void pause_on_lossy_links(struct run *r)
{
    for (uint32_t from = 1; from <= 5; from++)
        for (uint32_t to = 1; to <= 5; to++)
            *link_of(r, from, to) =
                (struct sim_link){.loss_percent = 10, .duplicate_percent = 20, .reorder_percent = 20};
    uint32_t node = 1 + (uint32_t)(check_seed() % 5);
    hold(r, node);
    expect_dead(r, node, 60000);
    resume(r, node);
    expect_alive(r, node, 60000);

    /* A paused node usually finds the suspicion in its queue. An isolated one hears only that it is DEAD. */
    split(r, 1u << node);
    rest(r, 20000);
    heal(r);
    expect_alive(r, node, 60000);
}
static const struct scenario long_pause = {"long_pause", "a node pauses while the network loses gossip", 5,
                                           pause_on_lossy_links};

/* A detector that never declares a death violates no invariant of a random run, so the scenario demands a death. */
static void unreliable_network(void)
{
    check_simulate((struct run_config){.classes = FAULT_BIT(DELAY) | FAULT_BIT(LOSS) | FAULT_BIT(DUPLICATE) |
                                                  FAULT_BIT(REORDER) | FAULT_BIT(ONE_WAY) |
                                                  FAULT_BIT(PARTITION) | FAULT_BIT(CRASH) | FAULT_BIT(STOP) |
                                                  FAULT_BIT(PAUSE)});
    check_hint(
        "Even if gossip is lost, a silent suspect must become DEAD, and must refute that when it returns.");
    check_simulate((struct run_config){.scenario = &long_pause});
}

static uint64_t datagrams_used;

static uint64_t datagrams(struct run *r)
{
    uint64_t sum = 0;
    for (uint32_t node = 1; node <= 5; node++)
        sum += sim_usage(sim_of(r), node).datagrams;
    return sum;
}

static void measure_failure(struct run *r)
{
    rest(r, 5000);
    uint64_t before = datagrams(r), end_us = sim_now_us(sim_of(r)) + 30 * SECOND_US;
    hold(r, 2);
    expect_dead(r, 2, 15000);
    resume(r, 2);
    expect_alive(r, 2, 15000);
    if (sim_now_us(sim_of(r)) < end_us)
        sim_run(sim_of(r), end_us - sim_now_us(sim_of(r)));
    datagrams_used = datagrams(r) - before;
}
static const struct scenario one_failure = {"one_failure", "a node is declared dead and refutes that", 5,
                                            measure_failure};

static void gossip_dies_down(void)
{
    check_simulate((struct run_config){.scenario = &one_failure});
    check_budget("datagrams in 30 s with one failure", datagrams_used, 900);
}

#define NEWS_HINT "Return true only if the entry has changed. Otherwise the gossip never dies down."

const struct check assignment_checks[] = {
    {STAGE_UNIT, "status_precedence",
     "Within an incarnation, ALIVE < SUSPECT < DEAD < LEFT. An equal claim does not override.",
     .run = status_precedence, .milestone = 1},
    {STAGE_UNIT, "incarnations",
     "Compare the incarnations before the statuses: that is how a refutation wins. A lower incarnation "
     "never overrides, whatever its status is.",
     .run = incarnations, .milestone = 1},
    {STAGE_UNIT, "generations",
     "A restarted member begins again at incarnation 0, so compare the generations first. A lower "
     "generation never overrides, whatever its incarnation is.",
     .run = generations},
    {STAGE_UNIT, "newer_claims", "Adopt only a claim that overrides the entry. " NEWS_HINT,
     .run = newer_claims, .milestone = 2},
    {STAGE_UNIT, "new_suspicion",
     "A new suspicion starts now, and the accusers of an earlier one do not count.", .run = new_suspicion,
     .milestone = 2},
    {STAGE_UNIT, "confirmations",
     "Count each accuser once, and only for the same claim. A confirmation does not restart the suspicion.",
     .run = confirmations},
    {STAGE_UNIT, "failed_probe",
     "A failed probe is only a suspicion, with this node as the accuser. It keeps the member's incarnation. "
     "For a suspect it is one more confirmation, and a member that is DEAD or LEFT stays so.",
     .run = failed_probe, .milestone = 2},
    {STAGE_UNIT, "timeout_formula",
     "The timeout falls from max_us to min_us. Test C >= K first: that covers K = 0, where the formula "
     "divides by zero.",
     .run = timeout_formula, .milestone = 3},
    {STAGE_UNIT, "expiry",
     "Only a suspect can time out, and it becomes DEAD once its timeout has passed. The first accuser is not "
     "a confirmation.",
     .run = expiry, .milestone = 3},
    {STAGE_UNIT, "refutation",
     "Refute every status except ALIVE, with an incarnation above that of the claim.", .run = refutation,
     .milestone = 4},
    {STAGE_UNIT, "stale_accusations",
     "A claim from an earlier incarnation is already refuted, and ALIVE needs no answer.",
     .run = stale_accusations},
    {STAGE_SCENARIOS, "restart",
     "A suspect must become DEAD after its timeout, and a new generation overrides DEAD.",
     .scenario = &restart},
    {STAGE_SCENARIOS, "short_pause",
     "A suspect needs time to refute, and its refutation must override the suspicion.",
     .scenario = &short_pause},
    {STAGE_SCENARIOS, "network_partition",
     "Both sides declare each other dead. After healing, every node must refute that with a higher "
     "incarnation.",
     .scenario = &network_partition},
    {STAGE_SEEDS, "unreliable_network", "Late and duplicated gossip must never replace a newer claim.",
     .run = unreliable_network, .seeds = 20},
    {STAGE_BUDGET, "gossip_dies_down", NEWS_HINT, .run = gossip_dies_down},
    {0},
};
