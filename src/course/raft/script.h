/* The steps that the capstone adds to those of the testbed.
 *
 * Only an EXPECT_ step demands progress, and it first creates the conditions that progress needs. All other steps only try: a
 * node that cannot win its election is no failure. */
#ifndef COURSE_RAFT_SCRIPT_H
#define COURSE_RAFT_SCRIPT_H

#include "course/raft/judge.h"
#include "course/testbed/search.h"

/* These sets depend on who has led the highest term when the step begins. */
enum { LEADER = NODE(TESTBED_NODES_MAX + 1), FOLLOWERS = NODE(TESTBED_NODES_MAX + 2) };

enum {
    /* ELECT steers an election without reading a message. The only links are those between `who` and each of `peers`. The
     * clocks of the peers are slow, and those of all other nodes stand still. The step ends at the moment of the victory,
     * and leaves the links and the clocks as they are. CAMPAIGN ends earlier, when `who` enters a new term. */
    ELECT = FIRST_OWN_VERB,
    CAMPAIGN,
    REPEAT, /* Like ELECT, but the slow clock is that of `who`, whose held messages arrive again and again. */
    PUT,    /* Each of `who` receives `amount` puts of `key`. */
    GET,
    AWAIT_APPLY,
    /* These steps end all faults among `who`, and cut `who` off from the others. */
    EXPECT_LEADER,
    EXPECT_NO_LEADER, /* `who` must be a minority. */
    EXPECT_STALEMATE, /* `who` must be all five nodes, which are then partitioned into minorities. */
    EXPECT_CALM,
    EXPECT_SERVICE,
    EXPECT_SUCCESSOR, /* The node `peers`, a deposed leader, still reaches `who`, but hears no reply. */
    EXPECT_CAMPAIGN, /* The node `peers`, one of `who`, has a slow clock. It must time out, unless another node wins. */
};

/* Carries out an EXPECT_ step, once the faults have ended. */
void script_expect(const struct script_step *step);

/* Plays so many variations. The first one that fails is shrunk and drawn, and fails the check. */
void script_check(script_writer *write, uint32_t variations);

/* Both a scenario and the evidence of a run can point to these rules. */
#define RESTRICTION_HINT                                                                               \
    "Vote only for a candidate whose log is at least as up to date as your own. Compare the terms of " \
    "the last entries first, and the lengths only if those terms are equal (section 5.4.1)."
#define TRUNCATION_HINT                                                                           \
    "A late message must not shorten the log. Remove entries only from the first one whose term " \
    "conflicts (figure 2)."

/* The random runs of the three parts. */
script_writer script_random_elections, script_random_requests, script_random_crashes;

/* Reports the data of `lab.sh plot` as notes. */
void measure_availability(void);

#endif
