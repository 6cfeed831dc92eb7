/* The judge plays the clients, and checks the safety of a run. It never looks into a message or a disk. It sees only
 * terms, leaders, applied entries and answers, so whatever it reports is wrong in any design. */
#ifndef COURSE_RAFT_JUDGE_H
#define COURSE_RAFT_JUDGE_H

#include "course/raft/testbed.h"

/* Violations of one property are told apart where the evidence points to different mistakes. */
enum violation {
    NO_VIOLATION,
    TWO_LEADERS,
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
    TOO_MANY_MESSAGES,
    BROKEN_CONTRACT,
};

enum call_state { CALL_PENDING, CALL_SUCCEEDED, CALL_REFUSED };

/* A request, and what became of it. */
struct call {
    struct raft_request request; /* The result of a get replaces its `value`. */
    enum call_state state;
    uint32_t node, node_starts;
    uint64_t term; /* of the node, when the request arrived */
    uint64_t began,
        ended; /* on the judge's counter, which also orders what happens in the same microsecond */
    uint64_t began_us, ended_us;
    uint64_t index;         /* in the log; 0 until a node applies the request */
    enum violation suspect; /* the likely cause, if the result of this get proves to be wrong */
};

struct reign {
    uint64_t term;
    uint32_t leader;
};

struct judge {
    enum violation violation; /* the first one */
    char evidence[1024];
    struct reign newest;   /* of the highest term that has had a leader */
    uint64_t highest_term; /* of any node */
    struct buf reigns;     /* of struct reign */
    struct buf log;        /* of struct commit; the first is index 1 */
    struct call calls[RAFT_REQUESTS_MAX];
    uint32_t call_count, puts, unchecked_answers;
    uint64_t counter;
};

extern struct judge judge;

/* Forgets the previous run. */
void judge_init(void);

/* Records a violation, unless the run has one already. The evidence consists of whole sentences. */
void judge_fail(enum violation violation, const char *format, ...) __attribute__((format(printf, 2, 3)));

void judge_status(struct host *host, struct raft_status status);

/* Sends a request. Every put has a value of its own. A host that is down refuses the request. */
const struct call *judge_call(struct host *host, enum raft_operation operation, uint32_t key);

/* Checks that the answers so far are linearizable. */
void judge_history(void);

/* A short text that can be returned by value. */
struct phrase {
    char text[48];
};

/* For example "put k1=103", or "a no-op" for the id 0. */
struct phrase judge_describe(uint64_t request_id);

#endif
