/* A script lists what happens to a cluster. Scenarios and random runs are both scripts, and are shrunk in the same way.
 *
 * Invariant: a correct solution passes every list of steps. Only an EXPECT_ step demands progress, and it first creates the
 * conditions that progress needs. All other steps only try: a node that cannot win its election is no failure. */
#ifndef COURSE_RAFT_SCRIPT_H
#define COURSE_RAFT_SCRIPT_H

#include "course/raft/judge.h"
#include "sim/world/fault.h"

#define SCRIPT_STEPS_MAX 160u

/* Sets of nodes. The last two depend on who has led the highest term when the step begins. */
enum {
    N1 = NODE(1),
    N2 = NODE(2),
    N3 = NODE(3),
    N4 = NODE(4),
    N5 = NODE(5),
    ALL = N1 | N2 | N3 | N4 | N5,
    LEADER = NODE(6),
    FOLLOWERS = NODE(7),
};

enum verb {
    /* ELECT steers an election without reading a message. The only links are those between `who` and each of `peers`. The
     * clocks of the peers are slow, and those of all other nodes stand still. The step ends at the moment of the victory,
     * and leaves the links and the clocks as they are. CAMPAIGN ends earlier, when `who` enters a new term. */
    ELECT,
    CAMPAIGN,
    SPLIT,   /* `who` and the others form two connected groups, and all clocks are normal. */
    ISOLATE, /* Each of `who` loses all links. */
    HOLD, /* Messages from `who` to `peers` wait for RELEASE: those of the next `amount` ms, or all if that is 0. */
    RELEASE,
    REPEAT, /* Like ELECT, but the slow clock is that of `who`, whose held messages arrive again and again. */
    THROTTLE, /* Each link from `who` delivers one message per `amount` ms, and loses the others. */
    FLAKY,    /* `amount` is the testbed's flaky_percent. */
    FAULT,    /* The simulator's network fault `fault` strikes `who` and `peers` for `amount` ms. */
    CLOCK,    /* `amount` is the speed in percent. */
    CRASH,
    DOOM, /* `amount` is an enum doom. */
    RESTART,
    PUT, /* Each of `who` receives `amount` puts of `key`. */
    GET,
    WAIT, /* for `amount` ms */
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

struct script_step {
    enum verb verb;
    uint32_t who, peers;
    uint32_t amount, key;
    enum fault_class fault;
};

struct script {
    uint32_t nodes;
    uint64_t seed;
    uint32_t slow_percent; /* the speed of a slow clock */
    uint32_t count;
    struct script_step steps[SCRIPT_STEPS_MAX];
};

void script_append(struct script *script, struct script_step step);

/* For example, STEP(script, ELECT, N1, .peers = N2 | N3). */
#define STEP(script, action, ...) \
    script_append(script, (struct script_step){.verb = action, .who = __VA_ARGS__})

enum play_mode { PLAY_QUIETLY, PLAY_NARRATED };

/* Runs the script on a new testbed, up to the first violation. Returns the number of steps that have begun. */
uint32_t script_play(const struct script *script, enum play_mode mode);

/* Carries out an EXPECT_ step, once the faults have ended. */
void script_expect(const struct script_step *step);

/* Appends a sentence about a step whose sets contain only nodes. */
void script_describe(const struct script_step *step, struct buf *out);

/* Writes one variation of a script. Which variation exposes a mistake depends on the design of the solution. */
typedef void script_writer(struct script *script, struct prng *dice);

/* Plays so many variations. The first one that fails is shrunk and drawn, and fails the check. */
void script_check(script_writer *write, uint32_t variations);

/* Both a scenario and the evidence of a run can point to these rules. */
#define RESTRICTION_HINT                                                                               \
    "Vote only for a candidate whose log is at least as up to date as your own. Compare the terms of " \
    "the last entries first, and the lengths only if those terms are equal (section 5.4.1)."
#define TRUNCATION_HINT                                                                           \
    "A late message must not shorten the log. Remove entries only from the first one whose term " \
    "conflicts (figure 2)."

/* Fails the check with the judge's violation. */
_Noreturn void script_fail(void);

/* The random runs of the three parts. */
script_writer script_random_elections, script_random_requests, script_random_crashes;

/* Reports the data of `lab.sh plot` as notes. */
void measure_availability(void);

#endif
