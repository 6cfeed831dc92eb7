/* One run in a child process, which may crash or loop for ever without harm to the caller. */
#ifndef CMD_KVSIM_EXPLAIN_TRIAL_H
#define CMD_KVSIM_EXPLAIN_TRIAL_H

#include "sim/explain/focus.h"
#include "sim/run.h"

struct outcome {
    /* The violated invariant, or "assertion", "contract", "crash" or "endless". Empty if the run passed or was cut
     * short. */
    char invariant[24];
    char detail[400];    /* one sentence on what was observed */
    char evidence[2048]; /* The lines of the verdict that are marked with ">", without the mark. */
    struct focus focus;
};

struct journal;

/* Runs `config`, and gives up after `limit_ms` of CPU time (0: no limit). If `journal` is not NULL, the run is recorded in it.
 * The journal and config->record must be in memory from trial_share. */
void trial_run(const struct run_config *config, struct journal *journal, uint64_t limit_ms,
               struct outcome *out);

/* Inside a trial, ends the run with the outcome "contract"; otherwise returns. `subject` is passed to
 * focus_finder_blame(). If it is NULL, the focus follows from the last events. */
void trial_end_by_contract(const char *detail, const struct bytes *subject);

/* Whether two outcomes are the same failure. */
bool trial_same_failure(const struct outcome *a, const struct outcome *b);

/* Zeroed memory that child processes share with the caller. */
void *trial_share(size_t size);
void trial_unshare(void *memory, size_t size);

#endif
