/* Searches the variations of a script for a violation, shrinks the script, and reports it with a fitting hint. */
#ifndef COURSE_TESTBED_SEARCH_H
#define COURSE_TESTBED_SEARCH_H

#include "course/testbed/script.h"

/* Writes one variation of a script. Which variation exposes a mistake depends on the design of the solution. */
typedef void script_writer(struct script *script, struct prng *dice);

/* Plays so many variations, each of which begins as a copy of `blank`. */
void script_search(const struct script *blank, script_writer *write, uint32_t variations);

/* Plays one script. After a violation, the script is shrunk and drawn, and the check fails. */
void script_require(struct script *script);

/* Fails the check with the judge's violation. */
[[noreturn]] void script_fail(void);

/* ---- For rules_shrink() */

/* Shrinking is limited by work and not by time, so that the report and the diagram show the same run. */
struct shrinking {
    struct script *script; /* Its seed is always one with which its steps fail. */
    uint32_t violation;
    uint32_t seeds; /* to try for each candidate */
    uint64_t events, events_max;
};

/* Takes the violation of the run that has just ended. */
struct shrinking shrinking_begin(struct script *script, uint64_t events_max);

/* Returns whether the script fails in the same way with other steps. The caller may then adopt those steps. */
bool shrinking_accepts(struct shrinking *shrinking, const struct script_step *steps, uint32_t count);

void shrinking_remove_steps(struct shrinking *shrinking);

#endif
