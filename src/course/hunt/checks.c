/* The student's scenario must pass on the correct store, and fail when the student's planted bug is enabled. */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/mutant_table.h"
#include "course/harness/check.h"
#include "course/hunt/checks.h"
#include "course/hunt/hunt.h"

#define STEP_BUDGET    8u
#define TICKET_DIGITS  6u
#define PUBLIC_REPORTS 8u /* An id without a ticket must keep its report when the pool grows. */

#ifdef MUTANTS
#define BUG(name) MUTANT_##name
static void enable_bug(int bug)
{
    mutant_awake = bug;
}
#else /* Only the linters compile this file without planted bugs. */
#define BUG(name) 0
static void enable_bug(int bug)
{
    (void)bug;
}
#endif

/* In the order of the bug reports in the handout. A planted bug is suitable if it has a symptom of its own, needs a fault,
 * and can be made to violate a guarantee with every seed by STEP_BUDGET calls of hunt.h. */
static const struct {
    int bug;
    const char *clue;
} pool[] = {
    {BUG(ack_before_sync), "Make the disks much slower than the network."},
    {BUG(quorum_off_by_one), "Let the write reach one replica long before it reaches the others."},
    {BUG(drop_write_back), "Leave a value on only one replica, and then read it there."},
    {BUG(resurrect_tombstone), "Let one replica miss a delete, and make sure that a get asks this replica."},
    {BUG(timeout_is_failure),
     "A strict put has two rounds. Let the second round time out, and look for the value later."},
    {BUG(strict_counts_fallbacks),
     "Let two replicas refuse a strict put while they stay up, and let the other nodes accept it."},
    {BUG(expiry_before_winner),
     "Let one replica miss a value that expires, and make sure that a get asks this replica."},
    {BUG(clock_back), "Let a node restart with a wall clock that shows an earlier time than before."},
    {BUG(forget_hint), "Let other nodes take a write in the place of two replicas."},
    {BUG(handoff_refused), "Let two replicas refuse a write, and go on refusing it while the hints arrive."},
    {BUG(double_ack),
     "Make the other replicas so slow to get a strict put that the coordinator sends it again."},
    {BUG(arrival_order), "Keep one write in the network until a later write of the key has been stored."},
    {BUG(stale_incarnation),
     "Let a slow node be suspected and refute it, while its older gossip is still under way."},
    {BUG(no_refutation), "Let a node be declared dead although it never stops running."},
};

/* A ticket is an id, a colon, and hexadecimal digits that the grader has derived from the teacher's secret. */
int hunt_report(void)
{
    const char *colon = strrchr(check_student(), ':'), *digits = colon ? colon + 1 : "";
    if (strlen(digits) == TICKET_DIGITS && strspn(digits, "0123456789abcdef") == TICKET_DIGITS)
        return 1 + (int)(strtoul(digits, NULL, 16) % (sizeof pool / sizeof pool[0]));
    return 1 + (int)(hash64(bytes_str(check_student())) % PUBLIC_REPORTS);
}

/* The student writes a test, and no part of the store. */
bool assignment_answers_for_safety(void)
{
    return false;
}

static void passes_on_correct_code(void)
{
    check_variant("bug report", hunt_report());
    enable_bug(BUG(none));
    check_hint("A test must pass on correct code. Expect only what the store guarantees: under faults, an "
               "operation may fail, and a sloppy get may return an old value.");
    check_simulate((struct run_config){.scenario = hunt_as_scenario(EXPECTATIONS_COUNT)});
    check_hint(NULL);
    CHECK_HINTED(
        hunt_usage().faults, "Add a fault of hunt.h that recreates the circumstances in your bug report.",
        "The scenario injects no fault. You have bug report %d, and that bug needs a fault to show reliably.",
        hunt_report());
}

static bool fails_with_bug(enum expectations expectations)
{
    struct run_config config = {.seed = check_seed(), .scenario = hunt_as_scenario(expectations)};
    struct run_result result;
    enable_bug(pool[hunt_report() - 1].bug);
    run_seed(&config, &result);
    bool fails = result.invariant != NULL;
    run_result_deinit(&result);
    return fails;
}

/* Two bugs can also show by accident: one in any put that wins a race, and one in any quick restart. */
static bool aims_at_bug(struct hunt_usage on_correct_code)
{
    int bug = pool[hunt_report() - 1].bug;
    if (bug == BUG(quorum_off_by_one))
        return on_correct_code.hindrances;
    return bug != BUG(clock_back) || on_correct_code.clock_shifts;
}

static void exposes_the_bug(void)
{
    passes_on_correct_code();
    bool is_aimed = aims_at_bug(hunt_usage());
    CHECK(fails_with_bug(EXPECTATIONS_COUNT),
          "With the bug of report %d, these steps violated no guarantee and no expectation: the bug stayed "
          "hidden.\nClue: %s",
          hunt_report(), pool[hunt_report() - 1].clue);
    CHECK(is_aimed, "The bug of report %d showed only by accident, because no fault forces it.\nClue: %s",
          hunt_report(), pool[hunt_report() - 1].clue);
}

static void violates_a_guarantee(void)
{
    exposes_the_bug();
    CHECK(fails_with_bug(EXPECTATIONS_IGNORED),
          "With the bug, one of your expectations fails, but the store violates none of its guarantees.");
}

static void is_short(void)
{
    passes_on_correct_code();
    check_budget("steps", hunt_usage().operations + hunt_usage().faults, STEP_BUDGET);
}

/* Any harmless fault passes the first check, so that check weighs less. */
const struct check assignment_checks[] = {
    {STAGE_SCENARIOS, "passes_on_correct_code", .run = passes_on_correct_code, .milestone = 1},
    {STAGE_SCENARIOS, "exposes_the_bug",
     "Aim each fault at a node that takes part in the reported symptom, and keep the fault in effect until "
     "the bug has shown.",
     .run = exposes_the_bug, .weight = 2, .milestone = 2},
    {STAGE_SCENARIOS, "violates_a_guarantee",
     "Carry the scenario on until the bug does harm. The handout lists the guarantees that the simulator "
     "checks.",
     .run = violates_a_guarantee, .weight = 2, .milestone = 3},
    {STAGE_SEEDS, "works_with_any_timing",
     "Each seed has other message and disk delays. Force the order of events with faults and hunt_sleep, "
     "instead of relying on a race.",
     .run = exposes_the_bug, .seeds = 8},
    {STAGE_BUDGET, "is_short",
     "Remove each step in turn, and keep it out if the scenario still fails with the bug.", .run = is_short},
    {0},
};
