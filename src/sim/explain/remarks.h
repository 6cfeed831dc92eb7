/* Remarks point out the steps of a diagram that break a rule of the protocol. They follow from the journal alone, so
 * they apply to a student's mistake as well as to a planted bug. */
#ifndef CMD_KVSIM_EXPLAIN_REMARKS_H
#define CMD_KVSIM_EXPLAIN_REMARKS_H

#include "sim/explain/journal.h"

#define REMARKS_MAX 6u

struct remarks {
    uint32_t count;
    struct remark {
        const struct entry *entry; /* a shown one */
        struct buf text;
    } items[REMARKS_MAX]; /* in the order of their entries */
};

void remarks_find(const struct journal *journal, struct remarks *out);

/* An operation that breaks a rule is an offender, even if the checker noticed only a later one. */
void remarks_mark_offenders(const struct remarks *remarks, struct journal *journal);

void remarks_deinit(struct remarks *remarks);

#endif
