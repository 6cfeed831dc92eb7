/* One run: a cluster, a workload, faults, and the verdict. The same configuration gives the same run, event
 * for event, in every build.
 *
 *     forming    the founders find each other; one seed in five has them do it under faults
 *     safety     whatever faults the seed chooses, at any time; or a scenario's script
 *     liveness   everything heals, and the cluster must come to rest within a bound of virtual time
 *
 * Invariants:
 *     formed     a ring is there in time                    members    after healing all nodes see all others
 *     alive      no node leaves by itself                   converged  all homes of all keys are equal
 *     placed     hints have come where they belong          purged     no dead row is left anywhere
 *     bounded    every request ends; nothing is left over   clock      no advertised clock goes back
 *     settled    strict answers agree with the disks         crossed    no answer under another ring
 *     risen      what was purged does not come back         stamped    a put has one stamp
 *     updated    updates happen once, one after another      scenario   what a script expects
 *     followed   who follows is told what there is          served     without faults no request fails
 *     durable, own, linear, absent: of what clients saw, in check_history.h
 *     serial, isolated, unlocked: of transactions, in bank.h
 *     fresh, atomic, marked, merged, kept: of plain requests among the others, in ordering_check.h
 *     present    stored keys are never reported absent, in old_keys.h
 *     siblings, counted, add_wins, dots, pruned: of mergeable keys, in verify_mergeable.c
 *     session    read-your-writes and monotonic reads, in session_check.h
 *     dropped    expired payloads are dropped only by the rule, in witness.h
 *     local, filled: of data centres, in sites_load.h
 *     whole, reclaimed, kept: of paged collections, in paged.h
 *     usable     keys and health recover after the faults, in verify_usable.c
 *     exclusive, fair: of the distributed lock, in locks_check.h
 *     health     reports claim no more replicas than exist, in sim/check/health.h
 *     recovered  the advice of health ends a disaster, in disaster.c
 *
 * docs/internals/testing.md, "Exemptions", lists what several checkers excuse. The header of each checker or workload
 * has its own exemptions. */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include "sim/world/fault.h"
#include "sim/features.h"

struct scenario;

enum run_workload {
    WORKLOAD_PLAIN,    /* sim/workloads/workload.h */
    WORKLOAD_CAUSAL,   /* sim/workloads/mergeable.h */
    WORKLOAD_SESSION,  /* sim/workloads/sessions.h */
    WORKLOAD_BANK,     /* sim/workloads/bank.h */
    WORKLOAD_ORDERING, /* sim/workloads/ordering.h */
    WORKLOAD_COMMIT,   /* sim/workloads/commit.h */
    WORKLOAD_PAGED,    /* sim/workloads/paged.h */
    WORKLOAD_LEASES,   /* sim/workloads/leases.h */
    WORKLOAD_SWARM,    /* Each seed draws its features, its settings and some of the other workloads. */
    WORKLOAD_RECOVERY, /* sim/workloads/disaster.c */
    WORKLOAD_LOCKS,    /* sim/workloads/locks.h */
    WORKLOAD_PREFIXES, /* sim/workloads/prefixes.h */
    WORKLOAD_COUNT
};

const char *run_workload_name(enum run_workload workload);

/* The size of a run unless the user chooses another. */
struct run_size {
    uint32_t ops, seconds;
};
struct run_size run_default_size(enum run_workload workload);

enum run_batching { BATCHING_BY_SEED, BATCHING_ON, BATCHING_OFF };

struct run_config {
    uint64_t seed;
    uint32_t nodes;   /* 0: 3 to 9, by the seed */
    uint64_t classes; /* of faults that the seed may choose from; 0: none */
    uint32_t ops;     /* of the workload */
    uint32_t seconds; /* of virtual time in which faults happen */
    enum topology topology;
    enum run_workload workload;
    enum run_batching batching;
    bool datacenters;                /* The seed chooses a layout of sites.h, and `nodes` is ignored. */
    const struct scenario *scenario; /* NULL: faults instead */
    void (*log)(uint32_t node, uint64_t now_us, const char *text);
    struct sim_observer observer;
    const struct plan *plan; /* followed instead of random operations and faults (sim/plan.h); may be NULL */
    struct plan *record;     /* receives the random operations and faults; may be NULL */
};

/* Whether the run has a layout of sim/world/sites.h, by request or because its seed draws one. */
bool run_has_datacenters(const struct run_config *config);

struct run_result {
    const char *invariant; /* the violated one; NULL: none */
    struct buf story;      /* what shows it, in lines */
    uint64_t trace;
    uint64_t virtual_us;
    uint64_t settled_us; /* from healing until all nodes saw all others */
    uint32_t nodes;
    uint64_t classes; /* chosen */
    uint64_t ops, ops_ok;
    /* Those of `ops` that had to be refused, because the workload mixes types or keeps clients in a retired site. */
    uint64_t ops_refused;
    uint64_t ops_judged; /* Those of `ops` whose result a checker could have found wrong. */
    uint64_t judged;     /* keys and gets that the checkers had something to say about */
    struct tally tally;
    struct coverage coverage;
};

/* The caller frees `story`. */
void run_seed(const struct run_config *config, struct run_result *out);
void run_result_deinit(struct run_result *r);

/* "durable", …; NULL behind the last. */
extern const char *const run_invariants[];
extern const char *const run_invariant_texts[];

#endif
