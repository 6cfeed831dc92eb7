/* The private state of sim/workloads/workload.h. */
#ifndef SIM_WORKLOAD_STATE_H
#define SIM_WORKLOAD_STATE_H

#include "sim/world/internal.h"
#include "sim/plan.h"
#include "sim/workloads/workload.h"

struct user {
    struct workload *workload;
    struct sim_timer timer;
    struct sim_kv *kv;
    uint32_t number;
    uint32_t values; /* given out */
};

/* A scan of all keys of the set, page by page, again and again. */
struct sweep {
    struct workload *workload;
    struct sim_timer timer;
    struct sim_kv *kv;
    bool running;
    struct buf after; /* the key behind which the next page begins, and its token */
    uint64_t after_token;
    uint64_t start_ns;
    bool *seen; /* by key */
    size_t seen_count;
};

/* One that was complete. */
struct swept {
    uint64_t start_ns, end_ns;
    bool *seen;
    size_t seen_count;
};

/* One request, from its beginning to the end of the run: the record. */
struct act {
    struct workload *workload;
    struct history_op seen; /* key and value are numbers of `keys` and `values` */
    struct workload_answer *answer;
    struct stamp
        stamp;      /* The version that was written or read; zero until the answer, and if there is none. */
    uint8_t quorum; /* The W that the request asked for, or 0 for a majority. */
    bool done;
    uint32_t least_homes; /* The smallest replication factor since the request began. */
};

struct loss {
    uint32_t rows;    /* Writes that a power cut has undone. */
    uint32_t disks;   /* Disks with the key that were wiped or rolled back. */
    uint64_t void_ns; /* When the key lost more than the guarantees cover, or 0. */
};

struct workload {
    struct sim *sim;
    uint32_t user_count;
    uint32_t limit;
    uint64_t gap_us; /* between two requests of one client, on average */
    bool on;
    struct user users[PLAN_CLIENTS_MAX + 1]; /* 0: the scenario's */
    struct act **ops;
    uint32_t count, cap, begun;
    uint32_t pending;
    uint64_t ok;
    struct history_names keys, values;
    struct loss *losses; /* by key */
    size_t losses_cap;
    uint32_t members; /* of the set */
    uint32_t mortals; /* keys that are to go */
    struct updated *updated;
    struct sweep sweep;
    struct swept *swept;
    uint32_t swept_count;
    char unsettled[300]; /* the first; "": none */
};

static inline bool workload_is_void(const struct workload *w, uint32_t key, uint64_t at_ns)
{
    return w->losses[key].void_ns && w->losses[key].void_ns <= at_ns;
}

#endif
