/* A script lists what happens to a cluster. Scenarios and random runs are both scripts, and are shrunk in the same way.
 *
 * Invariant: a correct solution passes every list of steps. A step that demands progress must therefore create the
 * conditions that progress needs, or demand nothing without them. */
#ifndef COURSE_TESTBED_SCRIPT_H
#define COURSE_TESTBED_SCRIPT_H

#include "course/testbed/judge.h"
#include "sim/world/fault.h"

#define SCRIPT_STEPS_MAX 160u

/* Sets of nodes. The higher bits are free for sets that rules_resolve() looks up. */
enum {
    N1 = NODE(1),
    N2 = NODE(2),
    N3 = NODE(3),
    N4 = NODE(4),
    N5 = NODE(5),
    ALL = NODE(TESTBED_NODES_MAX + 1) - N1,
};

/* The common verbs. An assignment numbers its own from FIRST_OWN_VERB. */
enum {
    SPLIT,   /* `who` and the others form two connected groups, and all clocks are normal. */
    ISOLATE, /* Each of `who` loses all links. */
    HOLD, /* Messages from `who` to `peers` wait for RELEASE: those of the next `amount` ms, or all if that is 0. */
    RELEASE,
    THROTTLE, /* Each link from `who` delivers one message per `amount` ms, and loses the others. */
    FLAKY,    /* `amount` is the testbed's flaky_percent. */
    FAULT,    /* The simulator's network fault `fault` strikes `who` and `peers` for `amount` ms. */
    CLOCK,    /* `amount` is the speed in percent. */
    CRASH,
    DOOM, /* `amount` is an enum doom. */
    RESTART,
    WAIT, /* for `amount` ms */
    FIRST_OWN_VERB,
};

struct script_step {
    uint32_t verb;
    uint32_t who, peers;
    uint32_t amount, key;
    uint32_t salt; /* for random choices that must stay the same when other steps are removed */
    enum fault_class fault;
};

struct script {
    uint32_t nodes;
    uint32_t stage; /* for an assignment whose rules differ from stage to stage */
    uint32_t variation;
    uint64_t seed;
    uint32_t count;
    struct script_step steps[SCRIPT_STEPS_MAX];
};

void script_append(struct script *script, struct script_step step);

/* For example, STEP(script, HOLD, N1, .peers = N2 | N3). */
#define STEP(script, action, ...) \
    script_append(script, (struct script_step){.verb = action, .who = __VA_ARGS__})

enum play_mode { PLAY_QUIETLY, PLAY_NARRATED };

/* Runs the script on a new testbed, up to the first violation. Returns the number of steps that have begun. */
uint32_t script_play(const struct script *script, enum play_mode mode);

/* Carries out a step with a common verb. */
void script_perform(const struct script_step *step);

/* Ends all faults among the nodes of `group`, and cuts the group off from the others. */
void script_end_faults(uint32_t group);

/* Appends a sentence about a step whose sets contain only nodes. In the sentence's pattern, $w and $p stand for the sets, $a for
 * the amount, $k for the key, $r for a range of `amount` keys, $f for the fault, and $g for the situation of a group. */
void script_describe(const struct script_step *step, struct buf *out);

#endif
