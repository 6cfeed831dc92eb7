#include "gate/metrics.h"

#include <inttypes.h>

#include "report/series.h"
#include "gate/gate.h"
#include "gate/peers/metrics.h"
#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/redis.h"
#include "kv_error.h"

/* Upper ends of the buckets, the last has none: from a cached read to a disk that stands still. */
const uint64_t METRICS_ENDS_US[METRICS_BUCKETS - 1] = {
    50, 100, 200, 500, 1000, 2000, 5000, 10000, 20000, 50000, 100000, 200000, 500000, 1000000, 5000000};

struct metrics_call *metrics_call(struct metrics *m, const char *door, const char *name)
{
    for (uint32_t i = 0; i < m->call_count; i++)
        if (m->calls[i].name == name) /* the names are the tables' own */
            return &m->calls[i];
    if (m->call_count == METRICS_CALLS_MAX)
        return NULL;
    struct metrics_call *call = &m->calls[m->call_count++];
    *call = (struct metrics_call){.door = door, .name = name};
    return call;
}

void metrics_add(struct metrics *m, struct metrics_call *call, uint64_t us, bool error)
{
    uint32_t bucket = 0;
    m->requests++;
    m->errors += error;
    if (!call)
        return;
    while (bucket < METRICS_BUCKETS - 1 && us > METRICS_ENDS_US[bucket])
        bucket++;
    call->buckets[bucket]++;
    call->count++;
    call->errors += error;
    call->us += us;
}

/* ---- for Prometheus ---- */

/* Keeps the first error of many. */
#define SAY(...) (rc = rc ? rc : buf_printf(out, __VA_ARGS__))

static int write_one(struct buf *out, const char *name, const char *type, const char *help, double value)
{
    int rc = KV_OK;
    SAY("# HELP gureum_gate_%s %s\n# TYPE gureum_gate_%s %s\ngureum_gate_%s %.17g\n", name, help, name, type,
        name, value);
    return rc;
}

static int write_histogram(const struct metrics_call *call, struct buf *out)
{
    int rc = KV_OK;
    uint64_t sum = 0;
    for (uint32_t b = 0; b < METRICS_BUCKETS; b++) {
        sum += call->buckets[b];
        SAY("gureum_gate_request_duration_seconds_bucket{door=\"%s\",request=\"%s\",le=\"", call->door,
            call->name);
        if (b < METRICS_BUCKETS - 1)
            SAY("%g\"} %" PRIu64 "\n", (double)METRICS_ENDS_US[b] / 1e6, sum);
        else
            SAY("+Inf\"} %" PRIu64 "\n", sum);
    }
    SAY("gureum_gate_request_duration_seconds_sum{door=\"%s\",request=\"%s\"} %" PRIu64 ".%06u\n", call->door,
        call->name, call->us / 1000000, (unsigned)(call->us % 1000000));
    SAY("gureum_gate_request_duration_seconds_count{door=\"%s\",request=\"%s\"} %" PRIu64 "\n", call->door,
        call->name, call->count);
    return rc;
}

static int write_pager(struct pager_stats s, struct buf *out)
{
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } all[] = {
        {"page_cache_bytes", "gauge", "Bytes of cached pages of large collections.", s.cache_bytes},
        {"pages_read_total", "counter", "Pages fetched from the nodes.", s.pages_read},
        {"pages_written_total", "counter", "Pages stored.", s.pages_written},
        {"pages_deleted_total", "counter", "Pages deleted as garbage.", s.pages_deleted},
        {"pages_lost_total", "counter", "Operations that have met a lost page.", s.pages_lost},
        {"page_restarts_total", "counter", "Operations that started again because a page had been replaced.",
         s.restarts},
        {"page_scan_age_seconds", "gauge",
         "Time since the gateways last completed their scan for unused pages.", s.scan_age_ms / 1000},
    };
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < sizeof all / sizeof *all; i++)
        rc = write_one(out, all[i].name, all[i].type, all[i].help, (double)all[i].value);
    return rc;
}

int metrics_write(const struct gate *g, struct buf *out)
{
    const struct metrics *m = &g->metrics;
    int rc = KV_OK;
    SAY("# HELP gureum_gate_info Always 1; the label is the version of the gateway.\n# TYPE gureum_gate_info "
        "gauge\n"
        "gureum_gate_info{version=\"%s\"} 1\n",
        KV_VERSION);
    rc =
        rc ? rc : write_one(out, "connections", "gauge", "Redis connections that are open.", (double)m->open);
    rc = rc ? rc
            : write_one(out, "connections_accepted_total", "counter", "Redis connections accepted.",
                        (double)m->connections);
    rc = rc ? rc
            : write_one(out, "connections_refused_total", "counter",
                        "Redis connections refused at the connection limit.", (double)m->connections_refused);
    rc = rc ? rc
            : write_one(out, "waiting_bytes", "gauge", "Bytes of incomplete requests and unread responses.",
                        (double)g->waiting_bytes);
    rc = rc ? rc
            : write_one(out, "unordered_writes_total", "counter",
                        "Puts and deletes that no majority of their replicas has ordered.",
                        (double)m->unordered_writes);
    rc = rc ? rc
            : write_one(out, "large_collection_writes_total", "counter",
                        "Attempts to write a collection that has passed half of its limit.",
                        (double)m->large_collection_writes);
    rc = rc ? rc
            : write_one(out, "commits_total", "counter",
                        "Commits of values that the gateway has computed for one or more Redis commands.",
                        (double)m->commits);
    rc = rc ? rc
            : write_one(out, "shared_transactions_total", "counter",
                        "Commits that have written several keys for several Redis commands.",
                        (double)m->shared_transactions);
    rc = rc ? rc
            : write_one(out, "users_file_problem", "gauge",
                        "1 if the users file repeats a user, 2 if it is damaged or missing, and otherwise 0.",
                        g->users ? users_file_state(g->users) : USERS_FILE_OK);
    if (g->redis)
        rc = rc ? rc : write_pager(pager_stats(g->redis->paging.pager), out);
    if (g->redis)
        rc = rc ? rc : atomicity_write_metrics(&g->redis->fallbacks, out);
    if (g->redis)
        rc = rc ? rc : errors_write_metrics(&g->redis->errors, out);
    if (g->peers)
        rc = rc ? rc : peers_write_metrics(g->peers, out);
    if (g->redis)
        rc = rc ? rc : pubsub_write_metrics(g->redis, out);
    if (g->keys)
        rc = rc ? rc
                : write_one(out, "keys_end_seconds", "gauge",
                            "Unix time at which the first of the gateway's TLS certificates expires.",
                            (double)tls_keys_end_s(g->keys));
    SAY("# HELP gureum_gate_errors_total Requests that failed.\n# TYPE gureum_gate_errors_total counter\n");
    for (uint32_t i = 0; i < m->call_count; i++)
        SAY("gureum_gate_errors_total{door=\"%s\",request=\"%s\"} %" PRIu64 "\n", m->calls[i].door,
            m->calls[i].name, m->calls[i].errors);
    SAY("# HELP gureum_gate_request_duration_seconds Time from a request to its response.\n"
        "# TYPE gureum_gate_request_duration_seconds histogram\n");
    for (uint32_t i = 0; i < m->call_count; i++)
        rc = rc ? rc : write_histogram(&m->calls[i], out);
    return rc;
}

int metrics_write_node(const struct kv_stats *s, struct buf *out)
{
    int rc = KV_OK;
    SAY("# HELP gureum_node_up 1 if the gateway's own node responds.\n# TYPE gureum_node_up gauge\n"
        "gureum_node_up %d\n",
        s->status == KV_OK);
    if (rc == KV_OK && s->status == KV_OK)
        rc = series_write_all(s->node, s->stats, s->count, out);
    return rc;
}
