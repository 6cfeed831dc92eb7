/* The functions that an assignment defines in order to run on the testbed. A runner contains one assignment, so the linker
 * connects them. */
#ifndef COURSE_TESTBED_ASSIGNMENT_H
#define COURSE_TESTBED_ASSIGNMENT_H

#include "course/testbed/script.h"

/* ---- The student's program. The first four functions are events, in which the program may call env_ functions. */

void program_start(struct host *host);
void program_on_message(struct host *host, uint32_t from, struct bytes data);
void program_on_timer(struct host *host, int timer);
void program_on_request(struct host *host, const struct call_request *request);

/* Follows every event that the host has survived. */
void program_after_event(struct host *host);

/* The host has crashed, or the run has ended. */
void program_stop(struct host *host);

/* ---- The rules by which a run is judged */

/* Forgets the previous run, and calls testbed_init(). */
void rules_begin(const struct script *script);

/* A call has been created, but its node has not seen it yet. */
void rules_on_call(const struct call *call);
void rules_on_answer(const struct call *call);

/* Replaces the step's sets by the nodes that they stand for at this moment. */
void rules_resolve(struct script_step *step);

/* Carries out any step; script_perform() helps with the common verbs. The rules may append sentences to `narration`, which
 * is NULL in a quiet run. */
void rules_perform(const struct script *script, const struct script_step *step, struct buf *narration);

/* Returns the sentence for one of the assignment's own verbs, as a pattern of script_describe(). */
const char *rules_pattern(const struct script_step *step);

struct explanation {
    const char *property; /* NULL unless safety is violated */
    const char *hint;     /* NULL: the hint in the table of checks applies, which knows the scenario. */
};

/* Explains the judge's violation. */
struct explanation rules_explain(void);

/* Simplifies the script of the run that has just failed, with the functions of search.h. */
void rules_shrink(struct script *script);

/* Draws the narrated run that has just failed, with timeline_sketch(). */
void rules_draw(void);

#endif
