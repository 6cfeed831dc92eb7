/* kvbench: a load generator with YCSB's workloads, and a checker of what it recorded. */
#include "cmd/kvbench/kvbench.h"

#include <argp.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/kvbench/contexts.h"
#include "app/exit.h"
#include "app/flag.h"
#include "app/keys.h"
#include "app/locality.h"
#include "app/output.h"
#include "app/stop.h"
#include "app/repeats.h"
#include "app/version.h"

enum {
    KEY_WORKLOAD = 0x100,
    KEY_RECORDS,
    KEY_VALUE,
    KEY_CLIENTS,
    KEY_PIPELINE,
    KEY_DURATION,
    KEY_OPS,
    KEY_RATE,
    KEY_WARM_UP,
    KEY_DIST,
    KEY_STRICT,
    KEY_LOAD,
    KEY_IN_ORDER,
    KEY_JSON,
    KEY_HISTORY,
    KEY_TIMEOUT,
    KEY_SEED,
    KEY_PREFIX,
    KEY_UNIQUE,
    KEY_VIA,
    KEY_FINAL,
    KEY_NO_FINAL,
    KEY_SKEW,
    KEY_QUIET,
    KEY_REDIS,
    KEY_REDIS_WAIT,
    KEY_SIDE,
    KEY_BUCKET,
    KEY_EVENTS,
    KEY_PHASES,
    KEY_ANY_NODE,
    KEY_THROUGH_NODES,
    KEY_TLS_DIR
};

static const struct argp_option OPTIONS[] = {
    {0, 0, 0, 0, "Workload:", 1},
    {"workload", KEY_WORKLOAD, "a|b|c|d|f|put|get|cas|add|renew|causal|counter", 0,
     "YCSB workload a (50 % updates), b (5 % updates), c (reads only), d (read latest, 5 % inserts) or f (50 "
     "% read-modify-write); or only put, get, cas (get and compare-and-set, repeated after a conflict), "
     "add (increment by a conditional write), renew (reset the TTL to one hour), causal (put with the "
     "context of the key's last result) or counter (add to a CRDT counter)",
     0},
    {"load", KEY_LOAD, 0, 0, "Write every record once before the workload", 0},
    {"in-order", KEY_IN_ORDER, 0, 0,
     "With --load, write in token order as kvcli restore does, which is much faster for large data sets", 0},
    {"records", KEY_RECORDS, "N", 0, "Number of keys (default: 10000)", 0},
    {"value-size", KEY_VALUE, "BYTES", 0, "Size of each value (default: 100)", 0},
    {"distribution", KEY_DIST, "zipfian|uniform", 0, "Key distribution (default: zipfian, with theta 0.99)",
     0},
    {"unique", KEY_UNIQUE, 0, 0,
     "Only put, and use a new key each time, so that no overwrite hides a lost write", 0},
    {"key-prefix", KEY_PREFIX, "TEXT", 0,
     "Prefix of the keys, up to 200 bytes; the workloads add, causal and counter put sum-, causal- or "
     "counter- before it (default: user)",
     0},
    {"seed", KEY_SEED, "S", 0, "Random seed; the same seed gives the same operations (default: 1)", 0},
    {0, 0, 0, 0, "Load and duration:", 2},
    {"clients", KEY_CLIENTS, "N", 0, "Number of clients, each with its own connections (default: 50)", 0},
    {"pipeline", KEY_PIPELINE, "N", 0, "Operations in flight per client (default: 1)", 0},
    {"rate", KEY_RATE, "OPS", 0,
     "Total operations per second. Latency is then measured from each operation's scheduled start. A --load "
     "before a workload is not limited",
     0},
    {"warm-up", KEY_WARM_UP, "S", 0,
     "Leave the first S seconds of --duration, in which the clients connect, out of the latency figures "
     "(default: 0)",
     0},
    {"duration", KEY_DURATION, "S", 0,
     "Seconds to run; Ctrl-C ends the run early and prints the results (default: 10)", 0},
    {"ops", KEY_OPS, "N", 0, "Stop after N operations instead of after --duration", 0},
    {0, 0, 0, 0, "Connection and output:", 3},
    {"nodes", 'n', "HOST:PORT,...", 0, "Seed nodes (default: $KV_NODES, or 127.0.0.1:7601 to 7605)", 0},
    {"via", KEY_VIA, "NODE", 0, "Send all requests to this node", 0},
    {"through-nodes", KEY_THROUGH_NODES, 0, 0,
     "Let nodes coordinate all requests. By default the clients coordinate where they can, as libkv does", 0},
    {"tls-dir", KEY_TLS_DIR, "DIR", 0, "Connect with the TLS certificate in DIR (default: $KV_TLS_DIR)", 0},
    {"read-quorum", 'r', "N", 0, "Replicas that must answer a get, R (default: a majority)", 0},
    {"write-quorum", 'w', "N", 0, "Replicas that must store a put, W (default: a majority)", 0},
    {"strict", KEY_STRICT, 0, 0, "Use strict (linearizable) instead of sloppy quorums", 0},
    LOCALITY_OPTIONS,
    {"timeout", KEY_TIMEOUT, "MS", 0, "Timeout of an operation (default: 2000, plus 1000 per MiB of value)",
     0},
    {"json", KEY_JSON, 0, 0, "Print one JSON object for the load and one for the run", 0},
    {"quiet", KEY_QUIET, 0, 0, "Do not print a progress line every second", 0},
    {"history", KEY_HISTORY, "FILE", 0, "Record every operation in FILE, for check and timeline", 0},
    {"side", KEY_SIDE, "HOST:PORT,...", 0,
     "Simulate a network partition: between SIGUSR1 and SIGUSR2, the clients reach only these nodes", 0},
    {0, 0, 0, 0, "Benchmarking Redis for comparison (workloads put, get and a):", 4},
    {"redis", KEY_REDIS, "HOST:PORT,...", 0,
     "Address of a Redis primary, or of the primaries of a Redis Cluster in slot order. A put is SET "
     "followed by WAIT 1",
     0},
    {"redis-wait", KEY_REDIS_WAIT, "WHEN", 0,
     "When to send WAIT: each (after each SET, the default), batch (once per pipeline) or none. Use none for "
     "kvgate, whose reply to SET already means that a quorum has stored the value",
     0},
    {0, 0, 0, 0, "Options of check:", 5},
    {"final", KEY_FINAL, "FILE", 0,
     "Read the final values from FILE, written by kvcli dump, instead of from the cluster", 0},
    {"no-final", KEY_NO_FINAL, 0, 0, "Check only the history, without reading the final values", 0},
    {"skew-ms", KEY_SKEW, "MS", 0,
     "Allowed clock skew: sloppy puts of different clients within this time may win in either order "
     "(default: 10)",
     0},
    {0, 0, 0, 0, "Options of timeline (also --skew-ms and --json):", 6},
    {"bucket", KEY_BUCKET, "MS", 0, "Time span of each output line (default: 100)", 0},
    {"phases", KEY_PHASES, 0, 0, "Print one line per phase of --events instead of per bucket", 0},
    {"events", KEY_EVENTS, "FILE", 0,
     "Read the start of each phase from FILE, as lines of <ns><TAB><name>. Times are relative to the first "
     "event",
     0},
    {0, 0, 0, 0, "Options of names:", 7},
    {"any-node", KEY_ANY_NODE, 0, 0,
     "Let clients route requests as the topology prescribes, instead of only to their own node", 0},
    {0},
};

static double number(struct argp_state *state, const char *what, const char *arg, double min, double max)
{
    char *end;
    double v = strtod(arg, &end);
    if (*arg == 0 || *end || !(v >= min) || !(v <= max))
        argp_error(state, "%s '%s': expected a number from %.0f to %.0f", what, arg, min, max);
    return v;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct bench_options *o = state->input;
    switch (key) {
    case 'n': o->nodes = arg; break;
    case KEY_TLS_DIR: keys_set(flag_tls_dir(state, arg)); break;
    case KEY_VIA: o->via = arg; break;
    case KEY_WORKLOAD: o->workload = arg; break;
    case KEY_LOAD: o->load = true; break;
    case KEY_IN_ORDER: o->in_order = true; break;
    case KEY_RECORDS: o->records = (uint64_t)number(state, "--records", arg, 1, 1e12); break;
    case KEY_VALUE: o->value_size = (uint32_t)number(state, "--value-size", arg, 0, 64 << 20); break;
    case KEY_CLIENTS: o->clients = (uint32_t)number(state, "--clients", arg, 1, 10000); break;
    case KEY_PIPELINE: o->pipeline = (uint32_t)number(state, "--pipeline", arg, 1, 4096); break;
    case KEY_DURATION: o->duration_s = number(state, "--duration", arg, 0.001, 1e9); break;
    case KEY_OPS: o->ops = (uint64_t)number(state, "--ops", arg, 1, 1e15); break;
    case KEY_RATE: o->rate = number(state, "--rate", arg, 0.001, 1e9); break;
    case KEY_WARM_UP: o->warm_up_s = number(state, "--warm-up", arg, 0, 1e9); break;
    case KEY_DIST:
        if (strcmp(arg, "zipfian") != 0 && strcmp(arg, "uniform") != 0)
            argp_error(state, "--distribution '%s': expected zipfian or uniform", arg);
        o->distribution = arg[0] == 'z' ? DIST_ZIPFIAN : DIST_UNIFORM;
        break;
    case 'r': o->r = (uint8_t)number(state, "--read-quorum", arg, 1, 7); break;
    case 'w': o->w = (uint8_t)number(state, "--write-quorum", arg, 1, 7); break;
    case KEY_STRICT: o->strict = true; break;
    case KEY_THROUGH_NODES: o->through_nodes = true; break;
    case KEY_UNIQUE: o->unique = true; break;
    case KEY_TIMEOUT: o->timeout_ms = (uint32_t)number(state, "--timeout", arg, 1, 600000); break;
    case KEY_JSON: o->json = true; break;
    case KEY_QUIET: o->quiet = true; break;
    case KEY_HISTORY: o->history = arg; break;
    case KEY_SEED: o->seed = (uint64_t)number(state, "--seed", arg, 0, 1e18); break;
    case KEY_PREFIX:
        if (strlen(arg) > BENCH_PREFIX_MAX_BYTES)
            argp_error(state, "--key-prefix has %zu bytes; the limit is %u", strlen(arg),
                       BENCH_PREFIX_MAX_BYTES);
        o->key_prefix = arg;
        break;
    case KEY_FINAL: o->final = arg; break;
    case KEY_NO_FINAL: o->no_final = true; break;
    case KEY_SKEW: o->skew_ms = (uint32_t)number(state, "--skew-ms", arg, 0, 60000); break;
    case KEY_SIDE: o->side = arg; break;
    case KEY_BUCKET: o->bucket_ms = (uint32_t)number(state, "--bucket", arg, 1, 3600000); break;
    case KEY_EVENTS: o->events = arg; break;
    case KEY_ANY_NODE: o->any_node = true; break;
    case KEY_PHASES: o->phases = true; break;
    case KEY_REDIS: o->redis = arg; break;
    case KEY_REDIS_WAIT:
        if (strcmp(arg, "each") != 0 && strcmp(arg, "batch") != 0 && strcmp(arg, "none") != 0)
            argp_error(state, "--redis-wait '%s': expected each, batch or none", arg);
        o->redis_batch = arg[0] == 'b';
        o->redis_no_wait = arg[0] == 'n';
        break;
    case ARGP_KEY_ARG:
        if (o->file_count == 64)
            argp_error(state, "too many arguments; the limit is 64");
        o->files[o->file_count++] = arg;
        break;
    default: return locality_parse(key, arg, state);
    }
    return 0;
}

static const char DOC[] =
    "Benchmarks a Gureum cluster, or checks a recorded history for consistency violations.\v"
    "Examples:\n"
    "  kvbench --load --workload a --duration 30\n"
    "  kvbench --workload put --clients 50 --pipeline 16 --json\n"
    "  kvbench --workload a --rate 2000 --duration 60 --history run.jsonl\n"
    "  kvbench check run.jsonl\n"
    "  kvbench check --no-final run.jsonl\n"
    "  kvbench timeline --bucket 100 run.jsonl > availability.csv\n"
    "  printf '%s\\tkill\\n' $(kvbench clock) >> events      # a phase begins\n"
    "  kvbench timeline --phases --events events run.jsonl\n"
    "  kvbench names --ops 10000 --rate 1000 --json\n"
    "  kvbench follow --clients 100 --rate 1000\n"
    "  kvbench txn --workload transfer --records 10\n\n"
    "check reads the final value of every key in the history. For each violation it\n"
    "prints the operations that prove it. The violations are:\n"
    "  lost    An acknowledged put is gone: the key is absent, or holds an earlier\n"
    "          value.\n"
    "  own     A strict get returned an older value than its client had already\n"
    "          written or read.\n"
    "  linear  The operations on a key were all strict, but are not linearizable.\n"
    "  absent  A value reappeared after it was deleted, had expired or was seen to\n"
    "          be gone.\n\n"
    "timeline prints CSV. Each line covers the operations that began in one bucket:\n"
    "their number, failures, misses, stale reads, availability and latency, the\n"
    "time until the last failure (empty if failures continued), and the longest\n"
    "time without any reply.\n\n"
    "clock prints the monotonic time that histories use, in nanoseconds.\n\n"
    "names measures propagation delay. It writes --ops keys through random nodes,\n"
    "and reads each key from every node until all return the new value.\n\n"
    "follow measures watch latency, from the acknowledgement of a put to its\n"
    "notification. It puts at --rate while --clients clients hold --pipeline\n"
    "watches each. Each notification counts as one operation.\n\n"
    "txn runs transactions on two uniformly chosen keys, and prints JSON. With\n"
    "--workload put it writes both keys. With --workload transfer it reads both,\n"
    "writes them if neither has changed, and starts again after a conflict.\n\n"
    "range times listings in byte order, checks their keys, and prints JSON. Run\n"
    "--workload fill first. Then choose page (20 keys), reverse, level (20\n"
    "subtrees), all (in pages) or consistent. The first failure ends the run.\n\n"
    "Exit status: 0 success, even if some operations failed; 1 check or range found\n"
    "violations; 2 usage error. If no operation succeeded, the most common failure\n"
    "decides: 3 unavailable; 4 timeout, outcome unknown; 6 refused (too large,\n"
    "invalid, overloaded or not permitted); 7 no node reachable.";

static const char COMMANDS[] = "\ncheck HISTORY...\ntimeline HISTORY...\nnames\nfollow\ntxn\nrange\nclock";
static const struct argp PARSER = {OPTIONS, parse, COMMANDS, DOC, 0, 0, 0};

int bench_usage(const char *text)
{
    fprintf(stderr, "kvbench: %s\nTry 'kvbench --help'.\n", text);
    return 2;
}

static double own_cpu_s(void)
{
    uv_rusage_t u;
    uv_getrusage(&u);
    return (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
           (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
}

static int run_phase(const struct bench_options *o, bool load)
{
    static struct bench_result result; /* large */
    memset(&result, 0, sizeof result);
    double cpu_s = own_cpu_s();
    int rc = o->redis ? bench_redis(o, load, &result) : bench_run(o, load, &result);
    result.cpu_s = own_cpu_s() - cpu_s;
    if (rc != 0)
        return rc;
    bench_report(o, load ? "load" : "run", &result);
    fflush(stdout); /* the run may take long, and a reader of a pipe wants to know that it has begun */
    return bench_verdict(load ? "load" : "run", &result.tally);
}

static bool suits_redis(const char *workload)
{
    return strcmp(workload, "put") == 0 || strcmp(workload, "get") == 0 || strcmp(workload, "a") == 0;
}

static int run(const struct bench_options *o)
{
    struct workload probe;
    if (o->file_count)
        return bench_usage("unknown command or extra argument; the commands are check HISTORY..., timeline "
                           "HISTORY..., names, follow, txn, range and clock");
    if (!o->workload && !o->load)
        return bench_usage("--workload or --load is needed");
    if (o->workload && workload_init(&probe, o->workload, DIST_UNIFORM, 2, false, 1) != KV_OK)
        return bench_usage("--workload must be a, b, c, d, f, put, get, cas, add, renew, causal or counter");
    if (o->history && o->workload && strchr("+=", probe.letter))
        return bench_usage(
            "--history records only puts and gets, and cannot be used with --workload cas, add, "
            "renew, causal or counter");
    if (o->redis && o->workload && !suits_redis(o->workload))
        return bench_usage("--redis supports only the workloads put, get and a");
    if (!o->ops && o->warm_up_s >= o->duration_s)
        return bench_usage("--warm-up must be shorter than --duration");
    stop_hold();
    int rc = o->load ? run_phase(o, true) : 0;
    if (rc == 0 && !stop_signal() && o->workload)
        rc = run_phase(o, false);
    contexts_clear();
    fflush(stdout);
    stop_release();
    return rc;
}

int main(int argc, char **argv)
{
    static struct bench_options o = {
        .key_prefix = "user",
        .records = 10000,
        .seed = 1,
        .value_size = 100,
        .clients = 50,
        .pipeline = 1,
        .skew_ms = 10,
        .duration_s = 10,
        .distribution = DIST_ZIPFIAN,
    };
    output_guard("kvbench", EXIT_REFUSED);
    argp_program_version = GUREUM_VERSION_TEXT("kvbench");
    argp_err_exit_status = 2;
    argp_parse(&PARSER, argc, argv, 0, NULL, &o);
    repeats_check_line(OPTIONS, option_takes_list, argc, argv);
    const char *env = getenv("KV_NODES");
    if (!o.nodes && env && *env)
        o.nodes = env;
    if (o.file_count && strcmp(o.files[0], "check") == 0) {
        if (o.file_count < 2)
            return bench_usage("check needs a history file; record one with --history");
        return bench_check(&o);
    }
    if (o.file_count && strcmp(o.files[0], "timeline") == 0) {
        if (o.file_count < 2)
            return bench_usage("timeline needs a history file; record one with --history");
        if (o.phases && !o.events)
            return bench_usage("--phases needs --events");
        return bench_timeline(&o);
    }
    if (o.file_count == 1 && strcmp(o.files[0], "clock") == 0) {
        printf("%llu\n", (unsigned long long)uv_hrtime());
        return 0;
    }
    if (o.file_count == 1 && strcmp(o.files[0], "names") == 0)
        return bench_names(&o);
    if (o.file_count == 1 && strcmp(o.files[0], "follow") == 0)
        return bench_follow(&o);
    if (o.file_count == 1 && strcmp(o.files[0], "txn") == 0)
        return bench_txn(&o);
    if (o.file_count == 1 && strcmp(o.files[0], "range") == 0)
        return bench_range(&o);
    return run(&o);
}
