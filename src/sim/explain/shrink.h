/* Removes operations and faults from a failing run while it keeps failing in the same way (delta debugging: Zeller
 * and Hildebrandt, 2002).
 *
 * The shrinker first tries timing seeds until the plan violates the same invariant as the original run. It
 * then removes the operations on other keys and the steps after the failure, and finally ever smaller
 * groups of steps, until no single step can be removed. Each candidate runs in a child process (trial.h),
 * so it may crash. */
#ifndef CMD_KVSIM_EXPLAIN_SHRINK_H
#define CMD_KVSIM_EXPLAIN_SHRINK_H

#include "sim/explain/trial.h"
#include "sim/plan.h"

enum shrink_end {
    SHRINK_NOT_TRIED,
    SHRINK_NOT_REPRODUCED, /* No plan failed in the same way, so the original run is the result. */
    SHRINK_OUT_OF_TIME,
    SHRINK_MINIMAL, /* No single step can be removed. */
};

struct shrunk {
    enum shrink_end end;
    struct plan plan; /* The caller frees `steps`. */
    struct outcome outcome;
    uint32_t runs;
};

/* `original` is the plan of the run `config`, which ended as `failure`. */
void shrink(const struct run_config *config, const struct plan *original, const struct outcome *failure,
            uint32_t seconds, struct shrunk *out);

static inline bool shrunk_has_plan(const struct shrunk *shrunk)
{
    return shrunk->end >= SHRINK_OUT_OF_TIME;
}

/* Shrinks any failing array of `count` steps in place, and returns its new length. Afterwards, no single step and no two
 * adjacent steps can be removed. `fails` must accept every subsequence. */
typedef bool shrink_test(const void *steps, uint32_t count, void *arg);
uint32_t shrink_list(void *steps, uint32_t count, size_t step_bytes, shrink_test *fails, void *arg);

/* For example: "3 operations and 1 fault". */
void shrink_describe_size(const struct plan *plan, struct buf *out);

#endif
