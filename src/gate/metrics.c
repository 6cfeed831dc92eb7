#include "gate/metrics.h"

#include <inttypes.h>

#include "report/series.h"
#include "gate/gate.h"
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

int metrics_write_series(const struct metrics_series *series, size_t count, struct buf *out)
{
    int rc = KV_OK;
    for (const struct metrics_series *s = series; s < series + count; s++)
        SAY("# HELP gureum_gate_%s %s\n# TYPE gureum_gate_%s %s\ngureum_gate_%s %" PRIu64 "\n", s->name,
            s->help, s->name, s->type, s->name, s->value);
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

static int write_totals(const struct gate *g, struct buf *out)
{
    const struct metrics *m = &g->metrics;
    const struct metrics_series series[] = {
        {"connections", "gauge", "Redis connections that are open.", m->open},
        {"connections_accepted_total", "counter", "Redis connections accepted.", m->connections},
        {"connections_refused_total", "counter", "Redis connections refused at the connection limit.",
         m->connections_refused},
        {"waiting_bytes", "gauge", "Bytes of incomplete requests and unread responses.", g->waiting_bytes},
        {"unordered_writes_total", "counter",
         "Puts and deletes that no majority of their replicas has ordered.", m->unordered_writes},
        {"large_collection_writes_total", "counter",
         "Attempts to write a collection that has passed half of its limit.", m->large_collection_writes},
        {"commits_total", "counter",
         "Commits of values that the gateway has computed for one or more Redis commands.", m->commits},
        {"shared_transactions_total", "counter",
         "Commits that have written several keys for several Redis commands.", m->shared_transactions},
        {"users_file_problem", "gauge",
         "1 if the users file repeats a user, 2 if it is damaged or missing, and otherwise 0.",
         g->users ? users_file_state(g->users) : USERS_FILE_OK},
    };
    return metrics_write_series(series, sizeof series / sizeof *series, out);
}

static int write_certificate_expiry(const struct tls_keys *keys, struct buf *out)
{
    const struct metrics_series expiry = {
        "keys_end_seconds", "gauge",
        "Unix time at which the first of the gateway's TLS certificates expires.",
        (uint64_t)tls_keys_end_s(keys)};
    return metrics_write_series(&expiry, 1, out);
}

int metrics_write(const struct gate *g, struct buf *out)
{
    const struct metrics *m = &g->metrics;
    int rc = KV_OK;
    SAY("# HELP gureum_gate_info Always 1; the label is the version of the gateway.\n# TYPE gureum_gate_info "
        "gauge\n"
        "gureum_gate_info{version=\"%s\"} 1\n",
        KV_VERSION);
    rc = rc ? rc : write_totals(g, out);
    rc = rc ? rc : g->hooks->write_metrics(g, out);
    rc = rc || !g->keys ? rc : write_certificate_expiry(g->keys, out);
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
