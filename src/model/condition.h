/* What a node reports about its own state, so that its peers can judge the health of the cluster. */
#ifndef MODEL_CONDITION_H
#define MODEL_CONDITION_H

#include <stdint.h>

#include "model/datacenter.h"

/* These bits travel on the wire, and equal those of enum kv_problem, where each is explained. */
enum problem {
    PROBLEM_CATCHING_UP = 1 << 0,
    PROBLEM_DISK_FULL = 1 << 1,
    PROBLEM_DAMAGED = 1 << 2,
    PROBLEM_HINTS_PENDING = 1 << 3,
    PROBLEM_SUSPECTED = 1 << 4,
    PROBLEM_UNREACHABLE = 1 << 5,
    PROBLEM_VERIFYING = 1 << 6,
    PROBLEM_CLOCK_SKEW = 1 << 7,
    PROBLEM_CLOCK_AHEAD = 1 << 8,
    /* Bit 9 is reserved. */
    PROBLEM_RESTORING = 1 << 10,
    PROBLEM_UDP_BLOCKED = 1 << 11,
    PROBLEM_CERTIFICATE_EXPIRING = 1 << 12,
    PROBLEM_CERTIFICATE_EXPIRED = 1 << 13,
    PROBLEM_GARBAGE = 1 << 14,
    PROBLEM_DAMAGE_NEEDS_SPACE = 1 << 15,
};

/* A member with one of these problems does not count as a replica. */
#define PROBLEMS_INCOMPLETE                                                                                  \
    (PROBLEM_CATCHING_UP | PROBLEM_DISK_FULL | PROBLEM_DAMAGED | PROBLEM_HINTS_PENDING | PROBLEM_SUSPECTED | \
     PROBLEM_UNREACHABLE | PROBLEM_CERTIFICATE_EXPIRED)

#define CONDITION_OWED_MAX 8u

struct condition {
    uint32_t problems;      /* Bits of enum problem. */
    uint32_t missed_writes; /* Grows when a member has missed a write of the sender and has no hint for it. */
    uint32_t owed_count;
    uint32_t owed[CONDITION_OWED_MAX]; /* Members for which the sender keeps overdue hints. */
    /* The sender's relay (server/node/datacenter/links.h). Both fields are indexed like the data centres of its ring. */
    uint32_t backlogs; /* A bit for each queue that has a backlog. */
    uint32_t behind_since_s
        [DATACENTERS_MAX]; /* The cluster time of the oldest write that is overdue there, or 0. */
    uint32_t
        behind_locally; /* 1 if the sender is catching up for a reason that lies in its own data centre. */
    uint32_t
        lone_writes; /* 1 if a write that the sender took with a quorum of one may still be on a single disk. */
};

#endif
