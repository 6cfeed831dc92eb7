/* The rules of paxos.h that both the adapter and the checks enforce. */
#ifndef COURSE_PAXOS_RULES_H
#define COURSE_PAXOS_RULES_H

#include "course/paxos/paxos.h"

#define RULE_LOCAL_PROMISE \
    "A new ballot must exceed local_promise. Otherwise a restarted proposer could use a ballot twice."
#define RULE_CHOSEN_VALUE                                                                                 \
    "PAXOS_CHOSEN carries the value of this attempt's ACCEPT, which need not be own_value. Once phase 2 " \
    "has begun, that value is fixed."

/* The student's compare_ballots() may be wrong. */
static inline bool ballot_below(struct paxos_ballot a, struct paxos_ballot b)
{
    return a.round < b.round || (a.round == b.round && a.node < b.node);
}

static inline bool same_ballot(struct paxos_ballot a, struct paxos_ballot b)
{
    return a.round == b.round && a.node == b.node;
}

#endif
