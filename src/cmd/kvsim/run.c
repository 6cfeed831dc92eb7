/* Seeds, one after the other, and what became of them. */
#include "app/json_escape.h"
#include "app/os_clock.h"
#include "cmd/kvsim/kvsim.h"
#include "sim/explain/explain.h"
#include "cmd/kvsim/options.h"

#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "app/file.h"
#include "app/human.h"
#include "app/typed.h"
#include "kv_error.h"
#include "sim/describe.h"
#include "sim/plan.h"
#include "sim/run.h"
#include "sim/scenarios/scenario.h"
#include "sim/world/sites.h"

static const char doc[] =
    "Deterministic simulator: runs the real node and client code on a simulated clock, network and disks, "
    "injects faults and checks invariants. The same seed always gives the same run.\v"
    "Workloads:\n"
    "  plain      gets, puts, conditional writes, scans and watches of plain keys\n"
    "  causal     causal keys, counters and sets\n"
    "  session    keys of all kinds in sessions\n"
    "  bank       transactions\n"
    "  ordering   all kinds of write race on the same keys\n"
    "  commit     transactions stall, and rounds reach only a minority\n"
    "  paged      Redis gateways, and garbage collection of large collections\n"
    "  leases     a key is renewed, while its readers and their coordinators pause\n"
    "  locks      contenders for one lock are paused, killed and cut off\n"
    "  prefixes   ranges, levels and consistent listings, while their keys change\n"
    "  swarm      each seed draws a mix of features and settings\n"
    "  recovery   nodes are lost for good during a ring change\n\n"
    "Examples:\n"
    "  kvsim --seeds 100                       100 runs with five nodes each\n"
    "  kvsim --seed 42 --trace -               print the trace of one run\n"
    "  kvsim --seed 42 --explain why.html      shrink a failing run and draw it\n"
    "  kvsim --scenario split_brain_heals      run a named scenario\n"
    "  kvsim --seeds 50 --faults pause,clog    inject only these faults\n"
    "  kvsim --seeds 100 --workload causal     use causal keys, counters and sets\n"
    "  kvsim --seeds 100 --workload swarm      mix features, settings and faults\n"
    "  kvsim --seeds 100 --datacenters         use several data centres\n"
    "  kvsim members --nodes 1000              simulate only failure detection\n"
    "  kvsim growth                            throughput by cluster size\n"
    "  kvsim list                              list scenarios, faults, invariants\n\n"
    "Exit status: 0 all invariants held, 1 one was violated, 2 usage error, 130 or 143 SIGINT or SIGTERM "
    "ended the batch early. An interrupt is the normal end of --forever.";

#define LONG(letter) (0x100 | (letter)) /* no short option */
#define UNSET        UINT32_MAX

static const struct argp_option option_table[] = {
    {"seed", LONG('s'), "S", 0, "First seed (default: 1)", 0},
    {"seeds", LONG('S'), "N", 0, "Number of seeds to run (default: 1)", 0},
    {"forever", LONG('F'), 0, 0, "Run seeds until one fails or the program is interrupted", 0},
    {"nodes", LONG('n'), "N", 0,
     "Number of nodes, 1 to 9; with 0 each seed chooses 3 to 9 (default: 5). Does not apply to "
     "scenarios or to seeds with data centres, which include a third of the seeds of swarm and recovery",
     0},
    {"scenario", LONG('c'), "NAME", 0,
     "Run a named scenario instead of random faults; 'all' runs every scenario", 0},
    {"faults", LONG('f'), "NAME,...", 0,
     "Fault classes that a seed may choose from, or 'none' (default: all)", 0},
    {"workload", LONG('W'), "NAME", 0, "What the clients do; see Workloads below (default: plain)", 0},
    {"ops", LONG('o'), "N", 0,
     "Client requests per run (default: 1200; 300 with --workload causal, leases or swarm, 600 with session, "
     "bank, commit or prefixes, 400 with ordering, 60 with paged, 100 with recovery; 240 with --datacenters)",
     0},
    {"seconds", LONG('v'), "V", 0,
     "Virtual seconds with faults (default: 45; 16 with --workload ordering or swarm; "
     "30 with leases or locks; 80 with commit; 6 with paged; 10 with recovery; 25 with the other workloads "
     "or "
     "--datacenters)",
     0},
    {"topology", LONG('T'), "ring|central|directory", 0,
     "Cluster topology; the hub is n1, and loses its disk only with --workload recovery (default: ring)", 0},
    {"datacenters", LONG('D'), 0, 0,
     "Spread the nodes over up to three data centres, whose links fail and whose replication factors change; "
     "each seed chooses the number of nodes",
     0},
    {"batching", LONG('B'), "on|off", 0,
     "Whether libkv sends batches and nodes take several events in one step (default: on in half of the "
     "seeds of swarm, otherwise off). Does not apply to scenarios",
     0},
    {"bug", LONG('b'), "NAME", 0, "Enable a planted bug; needs a build with make MODE=mutants", 0},
    {"twice", LONG('w'), 0, 0, "Check determinism: run every seed twice and compare the traces", 0},
    {"quiet", LONG('q'), 0, 0, "Print only failures and the summary", 0},
    {"trace", LONG('t'), "FILE", 0, "Write the event trace to FILE; - means standard output", 0},
    {"json", LONG('j'), 0, 0, "Print results and traces as JSON lines", 0},
    {"explain", LONG('x'), "FILE.html", 0,
     "Shrink the first failing run, and write its sequence diagram to FILE.html", 0},
    {"explain-seconds", LONG('X'), "N", 0,
     "CPU seconds for the shrinking of --explain; 0 draws the run as it is (default: 10)", 0},
    {"plan", LONG('p'), "STEPS|@FILE", 0,
     "Run these operations and faults instead of random ones; --explain prints such a plan", 0},
    {"timing", LONG('i'), "N", 0, "Seed of the message and disk delays in a run with --plan (default: 0)", 0},
    {0},
};

struct options {
    uint64_t seed, seeds;
    uint64_t classes;
    uint32_t nodes, ops, seconds;
    const struct scenario *scenario;
    enum topology topology;
    enum run_workload workload;
    enum run_batching batching;
    bool nodes_given, all_scenarios, datacenters, forever, twice, quiet, json;
    const char *trace_path, *faults, *bug;
    struct plan plan; /* without `steps` unless --plan is given */
    struct explain_options explain;
};

/* For lines that come from inside a run; there is one run at a time. */
static FILE *trace_file;
static bool trace_json;
static struct buf replay; /* how the current run is done again */

static volatile sig_atomic_t interrupted; /* The number of the signal, or 0. */

/* ---- the trace ---- */

static void on_line(uint32_t node, uint64_t now_us, const char *text)
{
    if (trace_json) {
        fprintf(trace_file, "{\"at_us\":%llu,\"node\":%u,\"text\":\"", (unsigned long long)now_us, node);
        json_escape_print(JSON_ESCAPES_ASCII, text, trace_file);
        fprintf(trace_file, "\"}\n");
    } else if (node) {
        fprintf(trace_file, "%12.6f  n%-3u %s\n", (double)now_us / 1e6, node, text);
    } else {
        fprintf(trace_file, "%12.6f  -    %s\n", (double)now_us / 1e6, text);
    }
}

/* ---- options ---- */

static bool expect_classes(void)
{
    struct buf words = {0};
    for (uint32_t c = 0; c < FAULT_CLASSES; c++)
        text_printf(&words, " %s", fault_word((enum fault_class)c));
    (void)kvsim_expected("all, none, or some of these, separated by commas:%s", (const char *)words.data);
    buf_deinit(&words);
    return false;
}

static bool parse_classes(const char *list, uint64_t *out)
{
    *out = 0;
    if (strcmp(list, "none") == 0)
        return true;
    while (*list) {
        size_t len = strcspn(list, ",");
        uint64_t bits = len == 3 && memcmp(list, "all", 3) == 0 ? FAULT_ALL : 0;
        for (uint32_t c = 0; c < FAULT_CLASSES; c++) {
            const char *word = fault_word((enum fault_class)c);
            if (strlen(word) == len && memcmp(word, list, len) == 0)
                bits = UINT64_C(1) << c;
        }
        if (!bits)
            return false;
        *out |= bits;
        list += len + (list[len] == ',');
    }
    return *out != 0;
}

/* A line that begins with a time begins a step, and any other line continues one. Returns the problem, or NULL. */
static const char *read_plan(const char *argument, struct buf *steps)
{
    FILE *file = *argument == '@' ? file_open(argument + 1)
                                  : fmemopen((void *)(uintptr_t)argument, strlen(argument), "r");
    if (!file)
        return strerror(errno);
    struct typed text;
    typed_init(&text, file);
    text_printf(steps, "%s", "");
    for (const char *line; (line = typed_entry(&text));)
        text_printf(steps, "%c%s", isdigit((unsigned char)*line) ? ';' : ' ', line);
    const char *problem = text.problem;
    typed_deinit(&text);
    (void)fclose(file);
    return !problem && *argument == '@' && steps->len == 0 ? "the file has no steps" : problem;
}

static void take_plan(const char *argument, struct plan *plan)
{
    struct buf steps = {0}, error = {0};
    free(plan->steps);
    const char *problem = read_plan(argument, &steps);
    bool parsed = !problem && plan_parse((const char *)steps.data, plan, &error);
    buf_deinit(&steps);
    if (parsed)
        return;
    if (problem)
        text_printf(&error, "%s: %s", argument, problem);
    fprintf(stderr, "kvsim: --plan: %s\n", (const char *)error.data);
    buf_deinit(&error);
    exit(2);
}

static bool take_option(int letter, const char *value, void *to)
{
    struct options *o = to;
    switch (letter & 0xff) {
    case 's': return take_u64(value, 0, UINT64_MAX, &o->seed);
    case 'S': return take_u64(value, 0, UINT64_MAX, &o->seeds);
    case 'n': o->nodes_given = true; return take_u32(value, 0, 9, &o->nodes);
    case 'o': return take_u32(value, 0, 1000000, &o->ops);
    case 'v': return take_u32(value, 1, 1000000, &o->seconds);
    case 'f': o->faults = value; return parse_classes(value, &o->classes) || expect_classes();
    case 'c':
        o->all_scenarios = strcmp(value, "all") == 0;
        o->scenario = scenario_find(value);
        return o->scenario || o->all_scenarios ||
               kvsim_expected("all, or a scenario that 'kvsim list' names");
    case 'W': return take_workload(value, &o->workload);
    case 'B':
        o->batching = strcmp(value, "on") == 0 ? BATCHING_ON : BATCHING_OFF;
        return o->batching == BATCHING_ON || strcmp(value, "off") == 0;
    case 'T': return topology_parse(value, &o->topology) == KV_OK;
    case 'b': o->bug = value; return kvsim_wake(value) == 0;
    case 'x': o->explain.path = value; return true;
    case 'X': return take_u32(value, 0, 3600, &o->explain.seconds);
    case 'p': take_plan(value, &o->plan); return true;
    case 'i': return take_u64(value, 0, UINT64_MAX, &o->plan.timing);
    case 't': o->trace_path = value; return true;
    case 'j': o->json = true; return true;
    case 'D': o->datacenters = true; return true;
    case 'w': o->twice = true; return true;
    case 'F': o->forever = true; return true;
    case 'q': o->quiet = true; return true;
    default: return false;
    }
}

/* ---- one seed ---- */

static void print_result(const struct options *o, const struct run_config *c, const struct run_result *r)
{
    const char *name = c->scenario ? c->scenario->name : "";
    if (o->json) {
        printf("{\"seed\":%llu,\"scenario\":\"%s\",\"ok\":%s,\"invariant\":\"%s\",\"nodes\":%u,\"virtual_"
               "us\":%llu,"
               "\"ops\":%llu,\"ops_ok\":%llu,\"judged\":%llu,\"settled_us\":%llu,\"trace\":\"%016llx\","
               "\"story\":",
               (unsigned long long)c->seed, name, r->invariant ? "false" : "true",
               r->invariant ? r->invariant : "", r->nodes, (unsigned long long)r->virtual_us,
               (unsigned long long)r->ops, (unsigned long long)r->ops_ok, (unsigned long long)r->judged,
               (unsigned long long)r->settled_us, (unsigned long long)r->trace);
        putchar('"');
        json_escape_print(JSON_ESCAPES_ASCII, r->story.len ? (const char *)r->story.data : "", stdout);
        putchar('"');
        printf("}\n");
        return;
    }
    char refused[96] = "";
    if (r->ops_refused)
        (void)snprintf(refused, sizeof refused, " and %llu refused as intended (wrong type or retired site)",
                       (unsigned long long)r->ops_refused);
    if (r->invariant || !o->quiet)
        printf(
            "seed %llu%s%s: %s%s, %u nodes, %.1f virtual s, %llu of %llu requests ok%s, settled in %.1f s, "
            "trace %016llx\n",
            (unsigned long long)c->seed, *name ? " " : "", name, r->invariant ? "VIOLATED " : "ok",
            r->invariant ? r->invariant : "", r->nodes, (double)r->virtual_us / 1e6,
            (unsigned long long)r->ops_ok, (unsigned long long)r->ops, refused, (double)r->settled_us / 1e6,
            (unsigned long long)r->trace);
    if (r->invariant)
        printf("%s  replay: %s --trace -\n", (const char *)r->story.data, (const char *)replay.data);
}

static void note_replay(const struct options *o, const struct run_config *c)
{
    const char *topology = topology_name(scenario_topology(c->scenario, c->topology));
    /* The program's own path is used, because only some builds accept --bug. */
    const char *quote = strchr(program_invocation_name, ' ') ? "'" : "";
    buf_clear(&replay);
    text_printf(&replay, "%s%s%s --seed %llu --nodes %u --ops %u --seconds %u --topology %s %s %s%s%s", quote,
                program_invocation_name, quote, (unsigned long long)c->seed, o->nodes, o->ops, o->seconds,
                topology, c->scenario ? "--scenario" : "--faults",
                c->scenario ? c->scenario->name : o->faults, o->bug ? " --bug " : "", o->bug ? o->bug : "");
    if (c->workload != WORKLOAD_PLAIN)
        text_printf(&replay, " --workload %s", run_workload_name(c->workload));
    if (c->datacenters)
        text_printf(&replay, " --datacenters");
    if (c->batching != BATCHING_BY_SEED)
        text_printf(&replay, " --batching %s", c->batching == BATCHING_ON ? "on" : "off");
    if (c->plan && !o->explain.path)
        kvsim_plan_arguments(c->plan, &replay);
}

/* An assertion is an invariant too: it says which run it was. */
static void on_abort(int number)
{
    (void)number;
    fflush(stdout);
    if (replay.len)
        (void)dprintf(STDOUT_FILENO, "  replay: %s --trace -\n", (const char *)replay.data);
}

static void on_interrupt(int number)
{
    interrupted = number;
}

/* ---- all of them ---- */

struct sum {
    uint64_t runs, failed, virtual_us, ops, ops_judged;
    uint64_t classes; /* of faults that were enabled in some run */
    struct tally tally;
    struct coverage coverage;
    int explained; /* the result of kvsim_explain */
    bool warned_of_nodes;
};

static uint64_t runs_wanted(const struct options *o)
{
    uint64_t per_seed = 1;
    while (o->all_scenarios && scenarios[per_seed])
        per_seed++;
    return o->forever || o->seeds > UINT64_MAX / per_seed ? UINT64_MAX : o->seeds * per_seed;
}

static void warn_of_nodes(const struct options *o, const struct run_config *c, struct sum *sum)
{
    uint32_t founders = sites_layout_of(c->seed)->founders;
    if (sum->warned_of_nodes || !o->nodes_given || !o->nodes || o->nodes == founders ||
        !run_has_datacenters(c))
        return;
    sum->warned_of_nodes = true;
    fprintf(stderr, "kvsim: --nodes %u does not apply to seeds with data centres; seed %llu has %u nodes\n",
            o->nodes, (unsigned long long)c->seed, founders);
}

static bool run_one(const struct options *o, uint64_t seed, const struct scenario *scenario, struct sum *sum)
{
    struct run_config config = {
        .seed = seed,
        .nodes = scenario ? 0 : o->nodes,
        .classes = o->classes,
        .ops = o->ops,
        .seconds = o->seconds,
        .topology = o->topology,
        .workload = o->workload,
        .batching = o->batching,
        .datacenters = o->datacenters,
        .scenario = scenario,
        .log = trace_file ? on_line : NULL,
        .plan = o->plan.steps ? &o->plan : NULL,
    };
    struct run_result r, again;
    note_replay(o, &config);
    warn_of_nodes(o, &config, sum);
    sum->runs++;
    if (o->explain.path) {
        struct explain_options explain = o->explain;
        explain.command = (const char *)replay.data;
        explain.quiet = o->quiet;
        explain.more_runs_follow = sum->runs < runs_wanted(o);
        sum->explained = kvsim_explain(&config, &explain);
        return sum->explained == 0;
    }
    run_seed(&config, &r);
    if (o->twice) {
        run_seed(&config, &again);
        if (again.trace != r.trace && !r.invariant) {
            r.invariant = "repeatable";
            KV_ASSERT(buf_printf(&r.story, "the same seed gave two different traces: %016llx and %016llx\n",
                                 (unsigned long long)r.trace, (unsigned long long)again.trace) == KV_OK);
        }
        run_result_deinit(&again);
    }
    print_result(o, &config, &r);
    fflush(stdout);
    sum->failed += r.invariant != NULL;
    sum->virtual_us += r.virtual_us;
    sum->ops += r.ops;
    sum->ops_judged += r.ops_judged;
    sum->classes |= r.classes;
    tally_add(&sum->tally, &r.tally);
    for (uint32_t i = 0; i < FEATURE_COUNT; i++)
        sum->coverage.met[i] |= r.coverage.met[i];
    bool ok = !r.invariant;
    run_result_deinit(&r);
    return ok;
}

static void run_all(const struct options *o, struct sum *sum)
{
    for (uint64_t i = 0; (o->forever || i < o->seeds) && !interrupted && !sum->explained; i++) {
        if (!o->all_scenarios) {
            if (!run_one(o, o->seed + i, o->scenario, sum) && o->forever)
                return;
            continue;
        }
        for (uint32_t k = 0; scenarios[k] && !interrupted && !sum->explained; k++)
            (void)run_one(o, o->seed + i, scenarios[k], sum);
    }
}

static double now_s(void)
{
    return (double)os_clock_us(CLOCK_MONOTONIC) / 1e6;
}

/* Enough runs for every enabled class of faults to have had its chance. */
#define RUNS_FOR_ALL_FAULTS 100u

static void print_ordering_shares(FILE *f, const struct tally *tally)
{
    uint64_t all = tally->counts[TALLY_OP], exempt = all;
    if (!all)
        return;
    fprintf(f, "outcomes of the %llu operations on the ordering workload's keys: ", (unsigned long long)all);
    for (uint32_t i = TALLY_OP_ORDERED; i < TALLY_OP_JUDGED; i++) {
        fprintf(f, "%.1f %% %s, ", 100.0 * (double)tally->counts[i] / (double)all,
                tally_word((enum tally_item)i));
        exempt -= tally->counts[i];
    }
    fprintf(f, "%.1f %% not recorded after a loss of data\n", 100.0 * (double)exempt / (double)all);
}

/* A row whose text begins with "..." is a part of the row above, so it is 0 whenever that row is left out. */
static void print_tally(FILE *f, const struct tally *tally)
{
    static const char *const HEADINGS[TALLY_COUNT] = {
        [TALLY_DELAYED] = "Network faults",
        [TALLY_DISK_SLOW] = "Disk faults",
        [TALLY_CLOCK_OFFSET] = "Clock and process faults",
        [TALLY_HEDGE] = "Requests",
        [TALLY_SUSPICION] = "Failure detection",
        [TALLY_RING] = "Ring changes and recovery",
        [TALLY_PURGED] = "Garbage collection",
        [TALLY_TXN_COMMIT] = "Workloads",
    };
    const char *heading = NULL;
    for (uint32_t i = 0; i < TALLY_COUNT; i++) {
        heading = HEADINGS[i] ? HEADINGS[i] : heading;
        if (!tally->counts[i])
            continue;
        if (heading)
            fprintf(f, "\n%s\n", heading);
        heading = NULL;
        fprintf(f, "%12llu %-17s %s\n", (unsigned long long)tally->counts[i], tally_word((enum tally_item)i),
                tally_text((enum tally_item)i));
    }
    fprintf(f, "\n");
}

static void print_faults(FILE *f, uint64_t classes)
{
    for (uint32_t c = 0; classes >> c; c++)
        if (classes >> c & 1)
            fprintf(f, " %s%s", fault_word((enum fault_class)c), classes >> c == 1 ? "\n" : ",");
}

static void print_unmet_pairs(FILE *f, const struct coverage *coverage, uint64_t classes)
{
    int pairs = FEATURE_COUNT * __builtin_popcountll(classes), met = 0;
    uint64_t absent = classes;
    for (uint32_t i = 0; i < FEATURE_COUNT; i++)
        absent &= ~coverage->met[i];
    if (absent)
        fprintf(f, "faults that did not occur, or met no request:");
    print_faults(f, absent);
    for (uint32_t i = 0; i < FEATURE_COUNT; i++) {
        uint64_t unmet = classes & ~absent & ~coverage->met[i];
        met += __builtin_popcountll(classes & coverage->met[i]);
        if (unmet)
            fprintf(f, "the feature '%s' never met:", feature_word((enum feature)i));
        print_faults(f, unmet);
    }
    fprintf(f, "%d of %d pairs of feature and fault have met\n", met, pairs);
}

static bool print_sum(const struct options *o, const struct sum *sum, double took_s)
{
    bool fired = true;
    if (sum->runs < 2 && !o->forever)
        return true;
    FILE *f = o->json ? stderr : stdout;
    fprintf(f, "%llu %s, %llu failed, %.2f virtual hours, %llu requests, %.0f virtual s per second\n",
            (unsigned long long)sum->runs, human_word(sum->runs, "run", "runs"),
            (unsigned long long)sum->failed, (double)sum->virtual_us / 3.6e9, (unsigned long long)sum->ops,
            (double)sum->virtual_us / 1e6 / took_s);
    if (sum->ops)
        fprintf(f, "the checkers judged the results of %.1f %% of the requests\n",
                100.0 * (double)sum->ops_judged / (double)sum->ops);
    print_ordering_shares(f, &sum->tally);
    print_tally(f, &sum->tally);
    for (uint32_t c = 0; c < FAULT_CLASSES; c++) {
        bool wanted = (c < FAULT_FACTOR ? o->classes : sum->classes) >> c & 1u && !o->scenario &&
                      !o->all_scenarios && sum->runs >= RUNS_FOR_ALL_FAULTS;
        /* A restore ends the judged history of transactions, so few of their runs have one. */
        bool rare = c == FAULT_RESTORE && o->workload >= WORKLOAD_BANK;
        bool excluded = c == FAULT_MOVE && o->workload == WORKLOAD_RECOVERY;
        if (!wanted || rare || excluded || sum->tally.counts[fault_shows((enum fault_class)c)])
            continue;
        fprintf(f, "the fault '%s' never fired\n", fault_word((enum fault_class)c));
        fired = false;
    }
    if (o->workload == WORKLOAD_SWARM && o->classes)
        print_unmet_pairs(f, &sum->coverage, o->classes);
    if (sum->failed)
        fprintf(f, "result: an invariant was violated in %llu of the runs\n",
                (unsigned long long)sum->failed);
    else
        fprintf(f, "result: all invariants held%s\n", fired ? "" : ", but an enabled fault was not tested");
    return fired;
}

static int finish(const struct options *o, const struct sum *sum, double took_s)
{
    if (runs_wanted(o) == 0)
        fprintf(stderr, "kvsim: --seeds 0 runs no simulation\n");
    if (o->explain.path) {
        if (o->quiet && !sum->explained)
            printf("%llu %s, 0 failed, so there is no failure to explain\n", (unsigned long long)sum->runs,
                   human_word(sum->runs, "run", "runs"));
        return sum->explained;
    }
    int status = !print_sum(o, sum, took_s) || sum->failed ? 1 : 0;
    if (o->forever || sum->runs == runs_wanted(o))
        return status;
    fflush(stdout);
    fprintf(stderr, "kvsim: interrupted after %llu of %llu runs\n", (unsigned long long)sum->runs,
            (unsigned long long)runs_wanted(o));
    return status ? status : 128 + interrupted;
}

int kvsim_run(int argc, char **argv)
{
    struct options o = {.seed = 1,
                        .seeds = 1,
                        .nodes = 5,
                        .ops = UNSET,
                        .seconds = UNSET,
                        .classes = FAULT_ALL,
                        .faults = "all",
                        .explain.seconds = 10};
    struct sum sum = {0};
    kvsim_options("kvsim", option_table, doc, take_option, argc, argv, &o);
    if (o.ops == UNSET)
        o.ops = o.datacenters ? SITES_OPS : run_default_size(o.workload).ops;
    if (o.seconds == UNSET)
        o.seconds = o.datacenters ? SITES_SECONDS : run_default_size(o.workload).seconds;
    if (o.explain.path && (o.json || o.twice || o.trace_path)) {
        fprintf(stderr, "kvsim: --explain cannot be combined with --json, --trace or --twice\n");
        free(o.plan.steps);
        return 2;
    }
    if (o.datacenters && (o.scenario || o.all_scenarios)) {
        fprintf(stderr, "kvsim: --datacenters cannot be combined with --scenario\n");
        free(o.plan.steps);
        return 2;
    }
    trace_json = o.json;
    if (o.trace_path) {
        trace_file = strcmp(o.trace_path, "-") == 0 ? stdout : fopen(o.trace_path, "w");
        if (!trace_file) {
            fprintf(stderr, "kvsim: cannot write %s: %m\n", o.trace_path);
            return 2;
        }
    }
    signal(SIGABRT, on_abort);
    signal(SIGINT, o.explain.path ? SIG_DFL : on_interrupt);
    signal(SIGTERM, o.explain.path ? SIG_DFL : on_interrupt);
    double began_s = now_s();
    run_all(&o, &sum);
    free(o.plan.steps);
    int status = finish(&o, &sum, now_s() - began_s);
    if (trace_file && trace_file != stdout)
        fclose(trace_file);
    return status;
}
