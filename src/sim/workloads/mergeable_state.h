/* The private state of sim/workloads/mergeable.h. */
#ifndef SIM_MERGEABLE_STATE_H
#define SIM_MERGEABLE_STATE_H

#include "sim/world/internal.h"
#include "sim/workloads/mergeable.h"

#define MERGEABLE_CLIENTS (PLAN_CLIENTS_MAX + 1)

/* A context that a client holds, and the items of the answer that it came with. */
struct held_context {
    char *text; /* NULL: none */
    uint64_t items;
};

struct mergeable_key {
    char name[PLAN_KEY_BYTES];
    bool is_mixed;
    struct mergeable_history history;
    uint32_t item_count;
    struct held_context first[MERGEABLE_CLIENTS], latest[MERGEABLE_CLIENTS];
};

/* The random workload of mergeable_load.c. */
struct mergeable_load {
    struct sim_timer timer;
    uint32_t ops, begun;
    uint64_t began_us, gap_us;
};

struct mergeable {
    struct sim *sim;
    enum mergeable_reach reach; /* of operations that are not strict */
    const struct workload *clients;
    struct mergeable_key **keys;
    uint32_t key_count;
    struct list requests; /* those under way */
    struct mergeable_counts counts;
    struct mergeable_load load;
};

/* The last operations of a run use the fresh handle of client 0, because the others may have lost a hub that moved. */
static inline uint32_t handle_of(const struct mergeable_op *op)
{
    return op->reach == REACH_ALL ? 0 : op->client;
}

/* Appends one line about the operation, for traces and verdicts. */
void mergeable_describe(const struct mergeable_key *key, const struct mergeable_op *op, struct buf *out);

#endif
