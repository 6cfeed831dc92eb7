/* The parts of kv_status and kv_ring from which a program can judge the health of a cluster. Part of kv.h.
 *
 * A report is the view of the queried node. That node notices a dead node within a few seconds, and a single failed link within
 * about one more second per member. After an outage, it uses its old replication factor until it has fetched the ring. A client
 * that reaches only one side of a network partition cannot distinguish the other side from dead nodes.
 *
 * A partition whose replicas are all down never counts as fully replicated. */
#ifndef KV_HEALTH_H
#define KV_HEALTH_H

#include <stdint.h>

/* What can be wrong with a member that is up. A member with one of the first six problems, or with an expired certificate,
 * does not count as a replica. */
enum kv_problem {
    KV_PROBLEM_CATCHING_UP = 1 << 0, /* It was down or cut off, and is receiving the writes that it missed. */
    KV_PROBLEM_DISK_FULL = 1 << 1,   /* It refuses writes. */
    KV_PROBLEM_DAMAGED = 1 << 2,     /* It may have lost rows, and is fetching them from other replicas. */
    KV_PROBLEM_HINTS_PENDING = 1 << 3, /* Other nodes have kept hints for it for more than two seconds. */
    KV_PROBLEM_SUSPECTED = 1 << 4,     /* The failure detector suspects it. */
    KV_PROBLEM_UNREACHABLE = 1 << 5,   /* The answering node has no working connection to it. */
    KV_PROBLEM_VERIFYING = 1 << 6,   /* It is comparing its partitions with other replicas after a failure. */
    KV_PROBLEM_CLOCK_SKEW = 1 << 7,  /* Its wall clock differs from those of its peers. */
    KV_PROBLEM_CLOCK_AHEAD = 1 << 8, /* The timestamps that it issues are ahead of the real time. */
    KV_PROBLEM_OLD_RELEASE = 1 << 9, /* Deprecated. Never set. */
    KV_PROBLEM_RESTORING =
        1 << 10, /* It started from a snapshot, and waits for all members. It is UNREACHABLE too. */
    KV_PROBLEM_UDP_BLOCKED = 1 << 11,          /* Probes from some member reach it only over TCP. */
    KV_PROBLEM_CERTIFICATE_EXPIRING = 1 << 12, /* Its TLS certificate expires within 30 days. */
    KV_PROBLEM_CERTIFICATE_EXPIRED = 1 << 13,  /* It cannot make or accept new connections. */
    KV_PROBLEM_GARBAGE = 1 << 14, /* The collection of its tombstones or expired keys is overdue. */
    /* Its disk has too little free space to repair a damaged table. It is DAMAGED too. */
    KV_PROBLEM_DAMAGE_NEEDS_SPACE = 1 << 15,
};

/* One replica of a partition, by member ids. While the replica moves, a write needs both members. */
struct kv_replica {
    uint32_t member; /* The member that serves reads. */
    uint32_t twin;   /* The other end of the move; equal to `member` if the replica does not move. */
};

/* A replica that moves; both members hold it until the change is over. One is "" if it is added or dropped. */
struct kv_move {
    const char *from;
    const char *to;
};

struct kv_placement {
    uint32_t width; /* The replication factor, or the number of members if that is smaller. */
    const struct kv_replica *replicas; /* The replicas of partition p begin at replicas[p * width]. */
};

#endif
