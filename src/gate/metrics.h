/* What the gate counts of its requests, and how Prometheus wants to read it. */
#ifndef GATE_METRICS_H
#define GATE_METRICS_H

#include "base/buf.h"

#define METRICS_BUCKETS   16u
#define METRICS_CALLS_MAX 320u

extern const uint64_t METRICS_ENDS_US[METRICS_BUCKETS - 1];

/* One kind of request: a Redis command, or a route of HTTP. */
struct metrics_call {
    const char *door; /* "redis" or "http" */
    const char *name;
    uint64_t count, errors;
    uint64_t rejected; /* The errors of Redis commands that were not allowed to run. */
    uint64_t released; /* Commands that `count` has twice: when MULTI queued them, and when they ran. */
    uint64_t us;       /* all together */
    uint64_t buckets[METRICS_BUCKETS]; /* by time */
};

struct metrics {
    struct metrics_call calls[METRICS_CALLS_MAX];
    uint32_t call_count;
    uint64_t connections, connections_refused; /* of Redis clients */
    uint64_t open;
    uint64_t requests; /* of both doors */
    uint64_t errors;
    uint64_t hits, misses; /* Keys that read-only Redis commands have found, and have not found. */
    uint64_t unordered_writes;
    uint64_t large_collection_writes;
    uint64_t commits, shared_transactions;
};

/* The place of a kind of request; the names are kept as they are given, so they must last. */
struct metrics_call *metrics_call(struct metrics *m, const char *door, const char *name);

void metrics_add(struct metrics *m, struct metrics_call *call, uint64_t us, bool error);

/* A series without labels. Its name is written with the prefix gureum_gate_. */
struct metrics_series {
    const char *name, *type, *help;
    uint64_t value;
};

int metrics_write_series(const struct metrics_series *series, size_t count, struct buf *out);

/* In Prometheus' text format. The counters of a node are those of kvcli stats, under names and in units as
 * Prometheus wants them. */
struct gate;
struct kv_stats;
int metrics_write(const struct gate *g, struct buf *out);
int metrics_write_node(const struct kv_stats *stats, struct buf *out);

#endif
