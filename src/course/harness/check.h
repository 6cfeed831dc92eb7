/* The checks by which an assignment is graded. Each assignment lists its checks in src/course/NAME/checks.c, and the
 * grader runs every check in a process of its own. docs/course/internals.md describes the whole framework. */
#ifndef COURSE_HARNESS_CHECK_H
#define COURSE_HARNESS_CHECK_H

#include <stdint.h>

#include "course/harness/sketch.h"
#include "model/message.h"
#include "sim/run.h"

enum stage {
    STAGE_UNIT,
    STAGE_SCENARIOS,
    STAGE_SEEDS,
    STAGE_BUDGET,
    /* The capstone has its three parts in place of the stages above. */
    STAGE_ELECTION,
    STAGE_REPLICATION,
    STAGE_RECOVERY,
    STAGE_MEASUREMENT, /* It is not graded; `lab.sh plot` runs it. */
    /* The six stages of "dynamo" */
    STAGE_SERVER,
    STAGE_HUB,
    STAGE_RING,
    STAGE_QUORUMS,
    STAGE_HANDOFF,
    STAGE_REPAIR,
    STAGE_CONTRAST, /* It is not graded, but every report shows its figures. */
};

struct check {
    enum stage stage;
    const char *name;
    const char *hint;                /* the rule to look at after a failure, unless check_hint() names one */
    void (*run)(void);               /* The check passes if this function returns. */
    const struct scenario *scenario; /* instead of `run`: simulate this scenario */
    uint32_t seeds;                  /* The check runs once for each of so many seeds; 0 means once. */
    uint32_t weight;                 /* 1 to 9, relative to the other checks of the stage; 0 means 1 */
    uint32_t milestone; /* 1 to 9: that milestone of the handout is reached only if this check passes */
};

/* Each assignment defines this table. An entry without a name ends it. */
extern const struct check assignment_checks[];

/* Whether a simulated cluster that violates safety is the fault of the student's code. The default is true. An assignment
 * defines this function if even an unfinished function can make the store lose data. */
bool assignment_answers_for_safety(void);

/* Ends the check as failed. The message should state the input, the expected result and the actual result. If the check
 * has sketched nothing, a message of the form "CALL: expected X, got Y" is drawn as that call. */
[[noreturn]] void check_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

#define CHECK(condition, ...) ((condition) ? (void)0 : check_fail(__VA_ARGS__))

/* Replaces the hint of the running check. A check can fail for several reasons, and the hint must match the reason. */
void check_hint(const char *hint);

#define CHECK_HINTED(condition, hint, ...) \
    ((condition) ? (void)0 : (check_hint(hint), check_fail(__VA_ARGS__)))

/* Classes the failure that follows as a violation of safety, which caps the mark: the code has done something that no
 * later step can make right. Code that only makes no progress, as the starting file does, is never unsafe. `property`
 * is a noun phrase in lower case, such as "agreement". NULL leaves the failure an ordinary one. */
void check_unsafe(const char *property);

#define CHECK_SAFETY(condition, property, ...) \
    ((condition) ? (void)0 : (check_unsafe(property), check_fail(__VA_ARGS__)))

/* Classes the failure that follows as a crash of the student's code, whose message is the cause and needs no hint. */
void check_crashed(void);

enum check_verdict { CHECK_PASSES, CHECK_FAILS, CHECK_VIOLATES_SAFETY };

/* Runs a part of a check on trial: a failure ends only that part, and is not reported. The part must own no resources,
 * because it may be left at any CHECK(). Afterwards there are no steps, no sketch and no hint. */
enum check_verdict check_try(void (*part)(void *arg), void *arg);

/* The seed of this run. A teacher's secret changes all seeds, so a correct solution must pass with any seed. */
uint64_t check_seed(void);

/* The argument of --student, or "" if there is none. */
const char *check_student(void);

/* Names the variant of the assignment that check_student() has chosen, for the teacher's report. */
void check_variant(const char *kind, int number);

/* Tells the grader that a repetition of this check would write a diagram. check_simulate() does so by itself, and so
 * does the failure of a check that has drawn with sketch.h. shrink_list() of sim/explain/shrink.h shortens a schedule. */
void check_offer_diagram(void);

/* Withdraws that offer. `reason` completes the sentence "There is no diagram: ". */
void check_withdraw_diagram(const char *reason);

/* Runs the simulator with check_seed() as the seed. If the run violates an invariant, the check fails, and the grader
 * can draw the run. For a random run, `ops` and `seconds` default to 400 and 20. */
void check_simulate(struct run_config config);

/* The number of messages of this type that simulated nodes have sent since the check began. */
uint64_t check_messages(enum message_type type);

/* Adds a line to the report of a check that passes. */
void check_note(const char *text);

/* Fails if `used` exceeds `limit`. The report shows both numbers in either case. `what` is a plural noun phrase. */
void check_budget(const char *what, uint64_t used, uint64_t limit);

#endif
