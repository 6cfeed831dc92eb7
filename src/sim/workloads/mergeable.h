/* Clients that work on causal keys, counters and sets, and the record of their operations. The name of a key gives its
 * type:
 *
 *     cart-1      a causal key
 *     counter-1   a counter
 *     tags-1      a set
 *     mixed-1     written with all three types and with plain puts; it is checked only for convergence and dots
 *
 * In the random workload, half of the keys are busy all the time. The others are written in bursts that end with
 * deletes, so that their tombstones are collected before clients with old contexts create them again.
 *
 * The mixed keys get conflicting types on purpose, so `served` accepts their wrong_type refusals. */
#ifndef SIM_MERGEABLE_H
#define SIM_MERGEABLE_H

#include "sim/check/mergeable_history.h"
#include "sim/plan.h"
#include "sim/workloads/workload.h"

struct mergeable;

/* Uses the clients of `clients`. With `calm`, the run has no faults, so every operation reaches a majority of the replicas. */
struct mergeable *mergeable_create(struct sim *s, const struct workload *clients, bool calm);
void mergeable_destroy(struct mergeable *m);

/* Spreads `ops` random operations over the next `us`. */
void mergeable_begin(struct mergeable *m, uint32_t ops, uint64_t us);
void mergeable_end(struct mergeable *m);

/* From now on, all reads and removals must observe every acknowledged write. */
void mergeable_converged(struct mergeable *m);

struct mergeable_answer {
    bool done;
    int status;
    bool unknown;
    uint64_t items; /* that the operation added, or that a read returned */
};

/* Begins a PLAN_MERGEABLE step. Client 0 is the scenario's own. `answer` may be NULL. */
void mergeable_perform(struct mergeable *m, const struct plan_step *step, struct mergeable_answer *answer);

/* Runs the simulation until the step has ended. */
struct mergeable_answer mergeable_await(struct mergeable *m, const struct plan_step *step);

bool mergeable_is_key(const char *name);
uint32_t mergeable_key_count(const struct mergeable *m);
const char *mergeable_key(const struct mergeable *m, uint32_t number);

/* A disk has lost its row of the key; `wiped`: with all other rows. */
void mergeable_lost(struct mergeable *m, struct bytes name, bool wiped);

struct mergeable_counts {
    uint64_t judged; /* Answered requests for keys of one type. */
    uint32_t pending, done, ok;
    uint32_t wrong_type; /* Refused requests for mixed keys. */
};
struct mergeable_counts mergeable_counts(const struct mergeable *m);

/* Checks the histories of all keys. Returns the violated invariant and appends the evidence to `story`, or returns
 * NULL. */
const char *mergeable_judge(struct mergeable *m, uint64_t *judged, struct buf *story);

#endif
