/* What an explanation needs from the operating system, besides trial_share(), trial_unshare() and kvsim_write_page().
 * system.c implements all of these for Linux, and src/course/editor/host.c for a browser. */
#ifndef SIM_EXPLAIN_SYSTEM_H
#define SIM_EXPLAIN_SYSTEM_H

#include "sim/explain/trial.h"

struct child_report {
    struct outcome outcome;
    bool finished;
};

/* Calls `work` in a copy of this process, and waits. If the child dies before it has finished the shared report, the
 * outcome receives the cause. The child may use `limit_ms` of CPU time (0: no limit), and `stall_ms` without progress. */
void system_run_child(void (*work)(void *arg), void *arg, uint64_t stall_ms, uint64_t limit_ms,
                      struct child_report *report);
void system_note_progress(void);

/* The time that this process and its children have used. */
uint64_t system_spent_ms(void);

#endif
