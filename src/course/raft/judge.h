/* The safety of a run. These rules see only terms, leaders, applied entries and answers. */
#ifndef COURSE_RAFT_JUDGE_H
#define COURSE_RAFT_JUDGE_H

#include "course/raft/raft.h"
#include "course/testbed/judge.h"

/* Violations of one property are told apart where the evidence points to different mistakes. */
enum violation {
    TWO_LEADERS = FIRST_OWN_VIOLATION,
    MINORITY_LEADER,
    ENTRIES_DIFFER,
    OLD_ENTRY_REPLACED,
    DEPOSED_READ,
    EARLY_READ,
    EARLY_REPLY,
    FALSE_REFUSAL,
    NOT_LINEARIZABLE,
    NO_LEADER,
    NO_TIMEOUT,
    UNSTABLE_LEADER,
    NO_SERVICE,
    NODE_BEHIND,
    LEADER_BEHIND,
    REPLICATION_STALLS,
};

/* What a node has reported since its last start. */
struct node_report {
    struct raft_status status; /* after the last event */
    uint64_t applied;          /* the last index */
};

/* A call's place in the protocol. */
struct call_facts {
    uint64_t term;          /* of the node, when the request arrived */
    uint64_t index;         /* in the log; 0 until a node applies the request */
    enum violation suspect; /* the likely cause, if the result of this get proves to be wrong */
};

struct reign {
    uint64_t term;
    uint32_t leader;
};

struct consensus {
    struct reign newest;   /* of the highest term that has had a leader */
    uint64_t highest_term; /* of any node */
    struct buf reigns;     /* of struct reign */
    struct buf log;        /* of struct commit; the first is index 1 */
    struct node_report reports[RAFT_NODES_MAX + 1];
    struct call_facts facts[JUDGE_CALLS_MAX];
    uint32_t unchecked_answers;
};

extern struct consensus consensus;

static inline struct node_report *report_of(const struct host *host)
{
    return &consensus.reports[host->id];
}

static inline struct call_facts *facts_of(const struct call *call)
{
    return &consensus.facts[call - judge.calls];
}

void judge_status(struct host *host, struct raft_status status);

/* Checks that the answers so far are linearizable. */
void judge_history(void);

#endif
