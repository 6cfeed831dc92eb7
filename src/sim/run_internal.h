/* What run.c, verify.c and the scenarios share. */
#ifndef SIM_RUN_INTERNAL_H
#define SIM_RUN_INTERNAL_H

#include "sim/workloads/bank.h"
#include "sim/workloads/followed.h"
#include "sim/world/internal.h"
#include "sim/workloads/leases.h"
#include "sim/workloads/locks.h"
#include "sim/workloads/prefixes.h"
#include "sim/workloads/mergeable.h"
#include "sim/workloads/old_keys.h"
#include "sim/workloads/paged.h"
#include "sim/world/operator.h"
#include "sim/plan.h"
#include "sim/world/rings.h"
#include "sim/run.h"
#include "sim/scenarios/scenario.h"
#include "sim/workloads/sessions.h"
#include "sim/world/sites.h"
#include "sim/workloads/sites_load.h"

#define SETTLE_LIMIT_US UINT64_C(60000000)  /* after healing: until all nodes see all others */
#define RING_LIMIT_US   UINT64_C(600000000) /* … until all changes of the ring are made, or undone */
#define REVIVE_US       UINT64_C(1000000)   /* … between two starts of a node that ends by itself */
/* The allowance for repair: the age limit of a row, and the minute by which a clock may have jumped. */
#define HELD_US         UINT64_C(130000000)
#define HINTS_LIMIT_US  (HELD_US + UINT64_C(10000000)) /* … until all hints are handed over */
#define MENDED_LIMIT_US (HELD_US + UINT64_C(60000000))
#define YOUNG_LIMIT_US  UINT64_C(120000000) /* … until clocks have passed all stamps: none is so far ahead */
#define EQUAL_LIMIT_US \
    (HELD_US + 3 * SIM_REPAIR_ROUND_US) /* … until all homes are equal: two rounds, and some */
#define EQUAL_LOOK_US UINT64_C(500000)
#define PURGED_LIMIT_US \
    (HELD_US + 2 * SIM_REPAIR_ROUND_US + UINT64_C(60000000)) /* … and all dead rows purged */
#define FOLLOWED_LIMIT_US UINT64_C(300000000)                /* … and all followers know it */
#define DRAIN_LIMIT_US    UINT64_C(20000000)                 /* … until what was asked has ended */
#define RECONNECT_US      UINT64_C(3000000)                  /* … until all clients have dialled again */
#define STAY_US           UINT64_C(4000000)                  /* and so long it must stay so */
#define STAY_LOOK_US      UINT64_C(50000)

/* A load is a set of clients with their keys and their checker. */
enum load {
    LOAD_REGISTERS,
    LOAD_MERGEABLE,
    LOAD_SESSIONS,
    LOAD_BANK,
    LOAD_ORDERING,
    LOAD_WATCHERS,
    LOAD_LOCAL,
    LOAD_PAGED,
    LOAD_LEASES,
    LOAD_OLD_KEYS,
    LOAD_LOCKS,    /* The swarm does not draw this one, which has faults of its own. */
    LOAD_PREFIXES, /* Nor this one, whose listings are costly. */
    LOAD_COUNT
};
#define LOAD_BIT(name) (UINT32_C(1) << LOAD_##name)

struct run {
    const struct run_config *config;
    struct run_result *result;
    struct sim *sim;
    uint32_t features, loads; /* The bits of enum feature and enum load. */
    uint32_t founders;
    uint32_t nodes; /* processes: founders, and those that may join */
    bool calm;      /* no faults, long round trips, and no request may fail (sim/check/served.h) */
    bool early;     /* faults begin before the cluster is formed */
    bool purges;    /* rows grow old so soon that dead ones are purged while faults happen */
    bool repairs;   /* homes compare what they have all the time, and not only in the end, when asked */
    struct witness witness;
    struct workload *workload;
    struct commit_load *commit;
    struct bank *bank;              /* NULL in a run with another workload. */
    struct paged *paged;            /* The same. */
    struct leases *leases;          /* The same. */
    struct locks *locks;            /* The same. */
    struct prefixes_load *prefixes; /* The same. */
    struct old_keys *old_keys;      /* The same. */
    struct mergeable *mergeable;    /* NULL until run_mergeable is called */
    struct followed *followed;      /* NULL: a scenario, or a topology without followers */
    struct sessions *sessions;      /* NULL: another workload */
    struct sites *sites;            /* NULL in a run without data centres, as is the next. */
    struct sites_load *sites_load;
    struct faults *faults;
    struct plan_player *player;    /* NULL: the run follows no plan. */
    struct workload_answer answer; /* to the scenario's latest request */
    uint64_t healed_us;
    uint64_t revive_us; /* a node that has ended by itself is started again, not before */
};

/* The first violation is the verdict; the later ones are its consequences. */
void run_violated(struct run *r, const char *invariant, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static inline bool run_failed(const struct run *r)
{
    return r->result->invariant != NULL;
}

/* Whether every live member sees every member as it is. */
bool run_settled(struct sim *s, void *run);

/* Chooses the run's settings from its seed, and creates the simulation. */
void run_set_up(struct run *r);

/* loads.c */
void loads_choose(struct run *r, bool datacenters);
uint32_t loads_side_ops(const struct run *r); /* The requests of each load besides the one on shared keys. */
void loads_begin(struct run *r, uint64_t us);
void loads_end(struct run *r);
uint32_t loads_pending(const struct run *r);
void loads_destroy(struct run *r); /* Adds their counts to the run's result. */
/* The callbacks of struct sim_config. */
void loads_lost(struct bytes key, bool wiped, void *arg);
void loads_rolled_back(struct bytes key, void *arg);
void loads_torn(struct bytes key, void *arg);
void loads_ring_changes(void *arg);

/* The workload of mergeable keys. Its first use adds its steps to run_verify. */
struct mergeable *run_mergeable(struct run *r);

/* The keys of all workloads. */
uint32_t run_key_count(const struct run *r);
struct bytes run_key(const struct run *r, uint32_t number);

/* Liveness, and the checkers. */
void run_verify(struct run *r);

/* The last steps of run_verify: what clients saw, and what must never have happened at any time. */
void run_verify_history(struct run *r);
void run_verify_scans(struct run *r);
void run_verify_safety(struct run *r);
void run_verify_nodes(struct run *r); /* The part of run_verify_safety that holds even if data was lost. */

/* The steps of run_verify for mergeable keys, in their order. They do nothing in a run without such keys. */
void run_read_mergeable(struct run *r);
void run_verify_pruned(struct run *r);
void run_verify_collected(struct run *r);
void run_verify_mergeable(struct run *r);

/* Waits until no ring change is under way. */
void run_verify_ring(struct run *r);
/* Whether a request that began at `since_us` may have failed although the faults had ended: its client was still reconnecting or had an old address, or a
 * ring change that was proposed earlier has been decided since. Waits for the end of such a change. */
bool run_was_disturbed(struct run *r, uint64_t since_us);

/* Takes the place of run_verify in a run of the workload `recovery`. */
void run_disaster(struct run *r);

/* verify_usable.c */
void run_verify_survivors(struct run *r);
void run_verify_usable(struct run *r);
void run_verify_healthy(struct run *r);

#endif
