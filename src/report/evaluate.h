/* The evaluator of health and readiness. Everything that kvcli and the gateway conclude from a node's status is decided
 * here, and report/health.h only puts it into words. All functions are pure. */
#ifndef REPORT_EVALUATE_H
#define REPORT_EVALUATE_H

#include "base/buf.h"
#include "kv.h"
#include "kv_datacenter.h"

/* ---- Members ---- */

/* Returns the member of the ring that has this id, or the first with this name if `id` is 0; otherwise NULL. */
const struct kv_member *member_find(const struct kv_status *s, uint32_t id, const char *name);

uint32_t health_problems_of(const struct kv_status *s, uint32_t index);
uint32_t health_own_problems(const struct kv_status *s); /* The problems of the node that answered. */
bool health_is_absent(const struct kv_member *m);        /* Dead or stopped. */
bool health_is_down(const struct kv_member *m);          /* Absent, and not evicted. */

/* Whether the node that answered is a member that takes requests. */
bool health_is_serving(const struct kv_status *s);

/* Whether the member may have acknowledged writes, and is not known to be alive. */
bool health_is_silent_replica(const struct kv_member *m);

/* Whether the member at `index` is a member of the ring, is alive, and has none of the `problems`. */
bool quorums_usable(const struct kv_status *s, uint32_t index, uint32_t problems);

/* ---- The stored data ---- */

enum data_state {
    DATA_UNKNOWN, /* The node that answered is no member yet. */
    DATA_RESTORING,
    DATA_DEGRADED, /* Some partition lacks a replica. */
    DATA_OVERDUE,  /* The counts are full, but a data centre lags behind. */
    DATA_WHOLE,
};

struct data_health {
    enum data_state state;
    uint32_t replicas,
        majority;         /* Of the whole cluster. Both are 0 if the node does not report its factor. */
    uint32_t fewest;      /* The replicas of the partition that has the fewest. */
    uint32_t margin;      /* So many nodes may die, whichever they are, without the loss of a key. */
    bool is_lower_bound;  /* Partitions may have more replicas than the node has counted. */
    bool strands_writes;  /* The silent replicas could have formed a write quorum. */
    bool blocks_majority; /* The members that are down could be half of a partition's replicas. */
};

struct data_health health_evaluate(const struct kv_status *s);

/* ---- Requests ---- */

/* For how many of reads and writes there is a sloppy quorum. */
enum readiness { READY_FOR_NEITHER, READY_FOR_ONE, READY_FOR_BOTH };

/* The zero value describes default requests. */
struct demand {
    uint32_t r, w;
    const char *datacenter; /* That of local quorums, or NULL. */
    bool allow_remote;      /* A local quorum in another data centre will do. */
};

/* Unless the result is READY_FOR_BOTH, the reason is appended to `why`, which may be NULL. */
enum readiness quorums_readiness(const struct kv_status *s, struct demand demand, struct buf *why);

/* How many more nodes can fail, whichever they are, while every key keeps a majority of its replicas. The result is negative
 * if some key may lack its majority already. The status must have counts of replicas. */
int quorums_strict_margin(const struct kv_status *s);

/* The number of partitions in which the `count` members whose ids are in `usable` form no strict quorum of the size
 * `needed`, where 0 means a majority. */
uint32_t quorums_missing(const struct kv_ring *ring, const uint32_t *usable, uint32_t count, uint32_t needed);
bool quorums_serve_strict(const struct kv_ring *ring, const uint32_t *usable, uint32_t count,
                          struct demand demand);

#endif
