/* `kvsim growth`: how much a cluster does, and what its control costs, as nodes are added: the same node
 * code, with service times. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/kvsim/kvsim.h"
#include "cmd/kvsim/options.h"
#include "kv_error.h"
#include "sim/growth.h"

#define SECOND_US UINT64_C(1000000)
#define SIZES_MAX 32u

static const char doc[] =
    "Simulates how a cluster scales. For each cluster size, it measures control traffic while the cluster is "
    "idle, and then throughput and latency under load. It runs the real node and client code with service "
    "times measured on real nodes. docs/internals/testing.md explains those times, and "
    "scripts/growth-check.sh measures them on your machine.\v"
    "The core and disk columns show utilisation, for the busiest node and as the mean of all nodes.\n\n"
    "Examples:\n"
    "  kvsim growth                                    3 to 100 nodes\n"
    "  kvsim growth --nodes 3,5 --put-share 1          puts only\n"
    "  kvsim growth --topology central                 a hub coordinates everything\n"
    "  kvsim growth --nodes 100 --clients-per-node 0   control traffic only\n"
    "  kvsim growth --nodes 3,5 --cores 2 --clients 50 --pipeline 16";

struct options {
    struct growth_config run;
    uint32_t sizes[SIZES_MAX];
    uint32_t size_count;
    uint32_t clients_per_node;
    uint32_t clients; /* in all; UINT32_MAX: so many for each node */
    uint32_t records; /* 0: so many for each node */
    bool json;
};

#define RECORDS_PER_NODE 100u

/* ---- options --------------------------------------------------------------------------------- */

/* A decimal number times `scale`, as an integer. */
static bool take_scaled(const char *text, double max, double scale, uint64_t *out)
{
    char *end;
    double v = strtod(text, &end);
    if (!strchr(".0123456789", *text) || end == text || *end || !(v >= 0 && v <= max))
        return kvsim_expected("a number from 0 to %.0f", max);
    *out = (uint64_t)llround(v * scale);
    return true;
}

static bool take_ns(const char *text, uint32_t *out)
{
    uint64_t ns;
    if (!take_scaled(text, 1000000, 1000, &ns))
        return false;
    *out = (uint32_t)ns;
    return true;
}

static bool take_share(const char *text, uint32_t *out_percent)
{
    uint64_t percent;
    if (!take_scaled(text, 1, 100, &percent))
        return false;
    *out_percent = (uint32_t)percent;
    return true;
}

static bool take_sizes(const char *text, struct options *o)
{
    o->size_count = 0;
    for (bool more = true; more; o->size_count++) {
        uint64_t nodes;
        more = strchr(text, ',');
        if (o->size_count == SIZES_MAX || !take_part(&text, more ? ',' : '\0', 1, SIM_NODES_MAX, &nodes))
            return kvsim_expected("up to %u sizes from 1 to %u, separated by commas", SIZES_MAX,
                                  SIM_NODES_MAX);
        o->sizes[o->size_count] = (uint32_t)nodes;
    }
    return true;
}

enum {
    OPT_NODES = 256,
    OPT_TOPOLOGY,
    OPT_CLIENTS_PER_NODE,
    OPT_CLIENTS,
    OPT_PIPELINE,
    OPT_PUT_SHARE,
    OPT_SECONDS,
    OPT_QUIET,
    OPT_RECORDS,
    OPT_VALUE,
    OPT_REPLICAS,
    OPT_PARTITIONS,
    OPT_SEED,
    OPT_JSON,
    OPT_MESSAGE,
    OPT_SOCKET,
    OPT_READ,
    OPT_ROW,
    OPT_BATCH,
    OPT_SYNC,
    OPT_CLIENT,
    OPT_DELAY,
    OPT_CORES
};

static const struct argp_option option_table[] = {
    {"nodes", OPT_NODES, "N,...", 0, "Cluster sizes, each 1 to 128 (default: 3,5,10,20,50,100)", 0},
    {"topology", OPT_TOPOLOGY, "ring|central|directory", 0,
     "ring (default): all nodes are equal; central: a hub keeps the member list and coordinates all "
     "requests; directory: the hub only keeps the list",
     0},
    {"clients-per-node", OPT_CLIENTS_PER_NODE, "C", 0,
     "Clients per node; 0 measures only control traffic (default: 1)", 0},
    {"clients", OPT_CLIENTS, "C", 0, "Total number of clients, instead of --clients-per-node", 0},
    {"pipeline", OPT_PIPELINE, "P", 0, "Operations in flight per client (default: 128)", 0},
    {"put-share", OPT_PUT_SHARE, "X", 0, "Fraction of operations that are puts, 0 to 1 (default: 0.5)", 0},
    {"seconds", OPT_SECONDS, "S", 0, "Virtual seconds under load, after a warm-up half as long (default: 1)",
     0},
    {"quiet-seconds", OPT_QUIET, "S", 0, "Virtual seconds without clients (default: 30)", 0},
    {"records", OPT_RECORDS, "N", 0, "Number of keys (default: 100 per node)", 0},
    {"value-size", OPT_VALUE, "BYTES", 0, "Size of each value (default: 100)", 0},
    {"replicas", OPT_REPLICAS, "N", 0, "Replication factor (default: 3)", 0},
    {"partitions", OPT_PARTITIONS, "Q", 0,
     "Number of partitions (default: 1024, a quarter of a real cluster's, so that large rings form sooner)",
     0},
    {"seed", OPT_SEED, "S", 0, "Random seed (default: 1)", 0},
    {"json", OPT_JSON, 0, 0, "Print JSON lines", 0},
    {0, 0, 0, 0, "Service times, in microseconds:", 1},
    {"message-us", OPT_MESSAGE, "U", 0, "Event loop CPU time per message sent or received", 0},
    {"socket-us", OPT_SOCKET, "U", 0, "Event loop CPU time per socket read or write", 0},
    {"read-us", OPT_READ, "U", 0, "Event loop CPU time per row read from the cache", 0},
    {"row-us", OPT_ROW, "U", 0, "Storage thread CPU time per row written", 0},
    {"batch-us", OPT_BATCH, "U", 0, "Storage thread CPU time per batch of rows", 0},
    {"sync-us", OPT_SYNC, "U", 0, "Disk time for the fsync of one batch", 0},
    {"client-us", OPT_CLIENT, "U", 0, "Client CPU time per operation", 0},
    {"delay-us", OPT_DELAY, "U", 0, "One-way network delay of a message", 0},
    {"cores", OPT_CORES, "N", 0,
     "Let nodes and clients share one machine with N cores (default: one core each)", 0},
    {0},
};

static bool take_option(int opt, const char *arg, void *to)
{
    struct options *o = to;
    struct growth_config *c = &o->run;
    switch (opt) {
    case OPT_NODES: return take_sizes(arg, o);
    case OPT_TOPOLOGY: return topology_parse(arg, &c->topology) == KV_OK;
    case OPT_CLIENTS_PER_NODE: return take_u32(arg, 0, 100, &o->clients_per_node);
    case OPT_CLIENTS: return take_u32(arg, 0, 10000, &o->clients);
    case OPT_PIPELINE: return take_u32(arg, 1, 1024, &c->pipeline);
    case OPT_PUT_SHARE: return take_share(arg, &c->put_percent);
    case OPT_SECONDS:
        return take_scaled(arg, 3600, SECOND_US, &c->load_us) &&
               (c->load_us > 0 || kvsim_expected("more than 0"));
    case OPT_QUIET: return take_scaled(arg, 86400, SECOND_US, &c->quiet_us);
    case OPT_RECORDS: return take_u32(arg, 1, 10000000, &o->records);
    case OPT_VALUE: return take_u32(arg, 0, 1u << 20, &c->value_bytes);
    case OPT_REPLICAS: return take_u32(arg, 1, REPLICAS_MAX, &c->replicas);
    case OPT_PARTITIONS: return take_u32(arg, 1, RING_PARTITIONS_MAX, &c->partitions);
    case OPT_SEED: return take_u64(arg, 0, UINT64_MAX, &c->seed);
    case OPT_JSON: o->json = true; return true;
    case OPT_MESSAGE: return take_ns(arg, &c->service.message_ns);
    case OPT_SOCKET: return take_ns(arg, &c->service.socket_ns);
    case OPT_READ: return take_ns(arg, &c->service.read_ns);
    case OPT_ROW: return take_ns(arg, &c->service.row_ns);
    case OPT_BATCH: return take_ns(arg, &c->service.batch_ns);
    case OPT_SYNC: return take_u32(arg, 0, 1000000, &c->service.sync_us);
    case OPT_CLIENT: return take_ns(arg, &c->service.client_ns);
    case OPT_DELAY: return take_u64(arg, 1, 1000000, &c->delay_us);
    case OPT_CORES: return take_u32(arg, 1, 1024, &c->service.cores);
    default: return false;
    }
}

static const struct options defaults = {
    .run = {.seed = 1,
            .replicas = 3,
            .partitions = 1024,
            .pipeline = 128,
            .value_bytes = 100,
            .put_percent = 50,
            .quiet_us = 30 * SECOND_US,
            .load_us = SECOND_US,
            .delay_us = 50,
            .service = {.message_ns = 1200,
                        .socket_ns = 3600,
                        .row_ns = 2000,
                        .batch_ns = 190000,
                        .sync_us = 750,
                        .client_ns = 5000}},
    .sizes = {3, 5, 10, 20, 50, 100},
    .size_count = 6,
    .clients_per_node = 1,
    .clients = UINT32_MAX,
};

/* ---- the report ------------------------------------------------------------------------------ */

static void print_head(const struct options *o)
{
    printf("%s, seed %" PRIu64 "\n", topology_name(o->run.topology), o->run.seed);
    printf("%5s %9s %17s %17s %11s %11s %6s %6s %7s %26s\n", "", "", "get ms", "put ms", "core", "disk",
           "msgs", "rows/", "", "control traffic per node/s");
    printf("%5s %9s %8s %8s %8s %8s %5s %5s %5s %5s %6s %6s %7s %8s %8s %8s\n", "nodes", "ops/s", "p50",
           "p99", "p50", "p99", "max", "mean", "max", "mean", "/op", "sync", "failed", "messages", "bytes",
           "busiest");
}

static void print_row(uint32_t nodes, const struct growth_result *r)
{
    printf("%5u %9.0f %8.2f %8.2f %8.2f %8.2f %5.2f %5.2f %5.2f %5.2f %6.2f %6.1f %7" PRIu64
           " %8.1f %8.0f %8.0f\n",
           nodes, r->ops_per_s, (double)r->get.p50_us / 1e3, (double)r->get.p99_us / 1e3,
           (double)r->put.p50_us / 1e3, (double)r->put.p99_us / 1e3, r->core_max, r->core_mean, r->disk_max,
           r->disk_mean, r->messages_per_op, r->rows_per_sync, r->failures, r->control_messages_per_s,
           r->control_bytes_per_s, r->control_bytes_max_per_s);
    fflush(stdout);
}

static void json_latency(const char *what, const struct growth_latency *l)
{
    printf("\"%s\":{\"ops\":%" PRIu64 ",\"p50_us\":%" PRIu64 ",\"p99_us\":%" PRIu64 "},", what, l->count,
           l->p50_us, l->p99_us);
}

static void print_json(uint32_t nodes, const struct growth_config *c, const struct growth_result *r)
{
    printf("{\"topology\":\"%s\",\"nodes\":%u,\"clients\":%u,\"pipeline\":%u,\"put_percent\":%u,\"ops_per_"
           "s\":%.1f,"
           "\"failures\":%" PRIu64 ",",
           topology_name(c->topology), nodes, c->clients, c->pipeline, c->put_percent, r->ops_per_s,
           r->failures);
    json_latency("get", &r->get);
    json_latency("put", &r->put);
    printf("\"core\":{\"max\":%.3f,\"mean\":%.3f},\"disk\":{\"max\":%.3f,\"mean\":%.3f},", r->core_max,
           r->core_mean, r->disk_max, r->disk_mean);
    printf("\"messages_per_op\":%.3f,\"rows_per_sync\":%.2f,", r->messages_per_op, r->rows_per_sync);
    printf("\"control\":{\"messages_per_s\":%.2f,\"bytes_per_s\":%.1f,\"messages_max_per_s\":%.2f,"
           "\"bytes_max_per_s\":%.1f},\"trace\":\"%016" PRIx64 "\"}\n",
           r->control_messages_per_s, r->control_bytes_per_s, r->control_messages_max_per_s,
           r->control_bytes_max_per_s, r->trace);
    fflush(stdout);
}

int kvsim_growth(int argc, char **argv)
{
    struct options o = defaults;
    kvsim_options("kvsim growth", option_table, doc, take_option, argc, argv, &o);
    o.run.warmup_us = o.run.load_us / 2;
    if (!o.json)
        print_head(&o);
    for (uint32_t i = 0; i < o.size_count; i++) {
        struct growth_result r;
        uint32_t nodes = o.sizes[i];
        o.run.nodes = nodes;
        o.run.clients = o.clients == UINT32_MAX ? nodes * o.clients_per_node : o.clients;
        o.run.records = o.records ? o.records : nodes * RECORDS_PER_NODE;
        growth_run(&o.run, &r);
        if (!r.formed) {
            fprintf(stderr, "kvsim growth: %u nodes did not form a ring within two virtual minutes\n", nodes);
            return 1;
        }
        if (o.json)
            print_json(nodes, &o.run, &r);
        else
            print_row(nodes, &r);
    }
    return 0;
}
