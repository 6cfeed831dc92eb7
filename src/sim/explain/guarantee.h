/* The simulator's invariants and faults in the words of a textbook. */
#ifndef CMD_KVSIM_EXPLAIN_GUARANTEE_H
#define CMD_KVSIM_EXPLAIN_GUARANTEE_H

#include "sim/explain/journal.h"
#include "sim/plan.h"

struct guarantee {
    const char *invariant;
    const char *title; /* says that the guarantee is violated */
    const char *definition;
};

/* An invariant that is not in the table gets a general text. */
const struct guarantee *guarantee_of(const char *invariant);

/* Appends a step of a plan as a sentence without its time. `value` is what a put writes. */
void describe_step(const struct plan *plan, const struct plan_step *step, const char *value,
                   const struct journal *journal, struct buf *out);

/* Each of these kinds of client has its own numbers in a plan. */
const char *client_word(enum plan_action action);

#endif
