/* The checks of "paxos". In a simulated cluster, the student's code chooses each new ring. */
#include "course/paxos/checks.h"

#include <stdio.h>

#include "course/harness/check.h"
#include "sim/scenarios/scenario_table.h"

#define NODES     5u
#define CHANGE_MS UINT64_C(120000)

/* Asks the node to propose another weight for itself, so different nodes propose different rings. */
static void propose_at(struct run *r, uint32_t node)
{
    struct sim *s = sim_of(r);
    struct ring_change change = {.kind = RING_WEIGHT, .weight = sim_setup(s, node)->weight + 1};
    snprintf(change.name, sizeof change.name, "%s", sim_setup(s, node)->name);
    say(r, "n%u proposes a ring in which it has more weight", node);
    sim_change(s, sim_client(s), node, &change, &(struct sim_options){.there = true, .timeout_ms = 10000});
}

static void expect_new_ring(struct run *r, uint64_t old_epoch)
{
    rest(r, 10000);
    expect(r, epoch_of(r, 2) > old_epoch, "a new ring is chosen within 10 s");
    expect_members(r, NODES, CHANGE_MS);
}

static void play_one_proposer(struct run *r)
{
    uint64_t epoch = epoch_of(r, 2);
    propose_at(r, 1);
    expect_new_ring(r, epoch);
}

static void play_five_proposers(struct run *r)
{
    uint64_t epoch = epoch_of(r, 2);
    for (uint32_t node = 1; node <= NODES; node++)
        propose_at(r, node);
    expect_new_ring(r, epoch);
}

/* n5 gets promises for a high ballot, and stalls. n1 has missed that ballot, so n1 can succeed only by a retry. */
static void play_rival_proposers(struct run *r)
{
    uint64_t epoch = epoch_of(r, 2);
    cut(r, 1, NODES);
    for (uint32_t node = 2; node < NODES; node++)
        cut_one_way(r, node, NODES);
    propose_at(r, NODES);
    rest(r, 50);
    hold(r, NODES);
    propose_at(r, 1);
    rest(r, 2000);
    expect(r, epoch_of(r, 2) > epoch,
           "n1 is rejected, retries with a higher ballot, and gets its ring chosen within 2 s");
    heal(r);
    resume(r, NODES);
    expect_new_ring(r, epoch);
}

static bool all_have_accepted(struct sim *s, void *before)
{
    (void)s;
    return check_messages(MSG_ACCEPTED) >= *(const uint64_t *)before + NODES;
}

/* n1 learns that its ring is chosen, but no other node does. Only the acceptors' state preserves that choice. */
static void play_chosen_in_secret(struct run *r)
{
    uint64_t epoch = epoch_of(r, 2), before = check_messages(MSG_ACCEPTED);
    for (uint32_t node = 2; node <= NODES; node++)
        link_of(r, node, 1)->delay_min_us = link_of(r, node, 1)->delay_max_us = 20000;
    propose_at(r, 1);
    expect(r, sim_run_until(sim_of(r), all_have_accepted, &before, 5000000),
           "all nodes accept the proposal of n1");
    for (uint32_t node = 2; node <= NODES; node++)
        cut_one_way(r, 1, node);
    rest(r, 50);
    propose_at(r, 2);
    rest(r, 5000);
    heal(r);
    expect_new_ring(r, epoch);
}

/* Both sides propose before they notice the partition. Afterwards a minority would not even try. */
static void play_both_sides(struct run *r)
{
    uint32_t nodes[NODES] = {1, 2, 3, 4, 5};
    prng_shuffle_u32(sim_prng(sim_of(r)), nodes, NODES);
    uint64_t epoch = epoch_of(r, nodes[0]);
    split(r, 1u << nodes[0] | 1u << nodes[1]);
    clients_reach(r, UINT32_MAX);
    propose_at(r, nodes[0]);
    propose_at(r, nodes[2]);
    rest(r, 2000);
    expect(r, epoch_of(r, nodes[0]) == epoch, "the minority chooses no ring");
    heal(r);
    expect_new_ring(r, epoch);
}

static void play_partition_during_join(struct run *r)
{
    play_both_sides(r);
    scenario_partition_during_join.play(r);
}

static const struct scenario partition_during_join = {
    "partition_during_join", "the network splits while nodes propose, and again while a node joins", NODES,
    play_partition_during_join};
static const struct scenario both_sides = {"both_sides", "nodes on both sides of a network partition propose",
                                           NODES, play_both_sides};
static const struct scenario one_proposer = {"one_proposer", "one node proposes a new ring", NODES,
                                             play_one_proposer};
static const struct scenario rival_proposers = {
    "rival_proposers", "a node proposes after a rival with a higher ballot has stalled", NODES,
    play_rival_proposers};
static const struct scenario five_proposers = {"five_proposers", "five nodes propose different rings at once",
                                               NODES, play_five_proposers};
static const struct scenario chosen_in_secret = {
    "chosen_in_secret", "a ring is chosen, but its proposer cannot announce it, and another node proposes",
    NODES, play_chosen_in_secret};

static void ring_changes_under_faults(void)
{
    uint32_t changes = FAULT_BIT(JOIN) | FAULT_BIT(LEAVE) | FAULT_BIT(WEIGHT);
    uint32_t faults = FAULT_BIT(CRASH) | FAULT_BIT(PARTITION) | FAULT_BIT(DELAY);
    check_simulate(
        (struct run_config){.nodes = NODES, .classes = changes | faults, .ops = 100, .seconds = 30});
    /* Random faults almost never meet two proposers at once. */
    check_simulate((struct run_config){.scenario = &both_sides});
}

static void messages_of_rivals(void)
{
    check_simulate((struct run_config){.scenario = &five_proposers});
    check_budget("PREPARE and ACCEPT messages", check_messages(MSG_PREPARE) + check_messages(MSG_ACCEPT),
                 450);
}

/* The proposer's unit cases choose most hints according to the failure. A hint in this table is for a wrong value. */
const struct check assignment_checks[] = {
    {STAGE_UNIT, "ballots_are_ordered",
     "The round decides; between equal rounds, the node id decides. In C, a difference of two fields may "
     "not fit in an int.",
     .run = ballots_are_ordered, .milestone = 1},
    {STAGE_UNIT, "acceptor_promises",
     "An acceptor remembers the highest ballot it has promised, and rejects lower ones.",
     .run = acceptor_promises, .milestone = 1},
    {STAGE_UNIT, "acceptor_repeats_replies",
     "A ballot that equals the promise is not rejected: a lost reply makes the proposer ask again.",
     .run = acceptor_repeats_replies},
    {STAGE_UNIT, "acceptor_keeps_promise",
     "A promise binds the acceptor: it accepts no lower ballot, and a rejected request changes nothing.",
     .run = acceptor_keeps_promise, .milestone = 1},
    {STAGE_UNIT, "acceptor_reports_accepted",
     "Every promise reports the last accepted proposal. A higher ballot may replace that proposal, even with "
     "another value.",
     .run = acceptor_reports_accepted},
    {STAGE_UNIT, "acceptor_accepts_unprepared",
     "Accepting a ballot also promises it, even if the PREPARE of that ballot was lost.",
     .run = acceptor_accepts_unprepared},
    {STAGE_UNIT, "proposer_picks_ballot", .run = proposer_picks_ballot},
    {STAGE_UNIT, "proposer_alone", .run = proposer_alone, .milestone = 2},
    {STAGE_UNIT, "proposer_needs_majority", .run = proposer_needs_majority},
    {STAGE_UNIT, "proposer_ignores_duplicates", .run = proposer_ignores_duplicates},
    {STAGE_UNIT, "proposer_adopts_value",
     "A value that a promise reports may already be chosen, so the proposer must propose that value instead "
     "of its own.",
     .run = proposer_adopts_value, .milestone = 4},
    {STAGE_UNIT, "proposer_adopts_highest",
     "Among the reported proposals, take the one with the highest ballot: not the first, the last or the "
     "most frequent. Compare whole ballots, because two ballots can have the same round.",
     .run = proposer_adopts_highest},
    {STAGE_UNIT, "proposer_retries", .run = proposer_retries, .milestone = 3},
    {STAGE_UNIT, "proposer_ignores_old_replies", .run = proposer_ignores_old_replies},
    {STAGE_UNIT, "proposer_starts_afresh",
     "Each attempt chooses its value afresh. Reset the count, the value and that value's ballot together.",
     .run = proposer_starts_afresh},

    {STAGE_SCENARIOS, "one_proposer", "Without rivals, one PREPARE and one ACCEPT must get a value chosen.",
     .scenario = &one_proposer},
    {STAGE_SCENARIOS, "rival_proposers", "A rejected proposer must retry with a higher ballot.",
     .scenario = &rival_proposers},
    {STAGE_SCENARIOS, "five_proposers", "Of several simultaneous proposals, exactly one must be chosen.",
     .scenario = &five_proposers},
    {STAGE_SCENARIOS, "chosen_in_secret",
     "The second proposer must learn the chosen value from the promises, and propose that value again.",
     .scenario = &chosen_in_secret},
    {STAGE_SCENARIOS, "proposer_dies",
     "Any majority of acceptors must be enough. Do not wait for all of them.",
     .scenario = &scenario_proposer_dies},
    {STAGE_SCENARIOS, "partition_during_join",
     "A minority must choose nothing, and must catch up afterwards.", .scenario = &partition_during_join},

    {STAGE_SEEDS, "random_schedules", .run = random_schedules, .seeds = 10},
    {STAGE_SEEDS, "ring_changes_under_faults",
     "Nodes join and leave during crashes and network partitions. Each epoch must get exactly one ring.",
     .run = ring_changes_under_faults, .seeds = 10},

    {STAGE_BUDGET, "messages_of_rivals",
     "Send ACCEPT once per attempt, and not again for each further promise.", .run = messages_of_rivals},
    {0},
};
