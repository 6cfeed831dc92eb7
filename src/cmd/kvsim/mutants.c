/* Planted bugs (base/mutant.h), each woken in turn: how many seeds until an invariant is violated. */
#include "cmd/kvsim/kvsim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mutant_table.h"
#include "sim/run.h"
#include "sim/scenarios/scenario.h"

static const char usage[] = "Usage: kvsim mutants [NAME]\n"
                            "Enables each planted bug in turn, or only NAME, and runs seeds until an\n"
                            "invariant is violated. Needs a build with make MODE=mutants.\n\n"
                            "Exit status: 0 every bug was found, 1 a bug escaped, 2 usage error.\n";

static bool print_help(int argc, char **argv)
{
    bool wanted = argc > 1 && strcmp(argv[argc - 1], "--help") == 0;
    if (wanted)
        fputs(usage, stdout);
    return wanted;
}

#ifdef MUTANTS

#define SEEDS_MAX          500u
#define SCENARIO_SEEDS_MAX 10u

/* The runs in which a bug can show. */
enum habitat {
    PLAIN_RUNS,
    HUB_RUNS,
    CAUSAL_RUNS,
    SESSION_RUNS,
    BANK_RUNS,
    DATACENTER_RUNS,
    COMMIT_RUNS,
    ORDERING_RUNS,
    PAGED_RUNS,
    LEASE_RUNS,
    LOCK_RUNS,
    PREFIX_RUNS
};

#define PLAIN_ROW(name, text)      {#name, text, PLAIN_RUNS},
#define HUB_ROW(name, text)        {#name, text, HUB_RUNS},
#define CAUSAL_ROW(name, text)     {#name, text, CAUSAL_RUNS},
#define SESSION_ROW(name, text)    {#name, text, SESSION_RUNS},
#define COMMIT_ROW(name, text)     {#name, text, COMMIT_RUNS},
#define ORDER_ROW(name, text)      {#name, text, ORDERING_RUNS},
#define PAGE_ROW(name, text)       {#name, text, PAGED_RUNS},
#define LEASE_ROW(name, text)      {#name, text, LEASE_RUNS},
#define LOCK_ROW(name, text)       {#name, text, LOCK_RUNS},
#define PREFIX_ROW(name, text)     {#name, text, PREFIX_RUNS},
#define TXN_ROW(name, text)        {#name, text, BANK_RUNS},
#define DATACENTER_ROW(name, text) {#name, text, DATACENTER_RUNS},

static const struct {
    const char *name, *text;
    enum habitat habitat;
} mutants[] = {{"none", "control without a bug: no invariant may fail", PLAIN_RUNS},
               MUTANT_TABLE(PLAIN_ROW) MUTANT_HUB_TABLE(HUB_ROW) MUTANT_CAUSAL_TABLE(CAUSAL_ROW)
                   MUTANT_SESSION_TABLE(SESSION_ROW) MUTANT_DATACENTER_TABLE(DATACENTER_ROW)
                       MUTANT_TXN_TABLE(TXN_ROW) MUTANT_COMMIT_TABLE(COMMIT_ROW) MUTANT_ORDER_TABLE(ORDER_ROW)
                           MUTANT_PAGE_TABLE(PAGE_ROW) MUTANT_EXPIRY_TABLE(PLAIN_ROW)
                               MUTANT_ROUND_TABLE(PAGE_ROW) MUTANT_LEASE_TABLE(LEASE_ROW)
                                   MUTANT_LOCK_TABLE(LOCK_ROW) MUTANT_SPARE_TABLE(PLAIN_ROW)
                                       MUTANT_PREFIX_TABLE(PREFIX_ROW)};

/* What a child, which may end by an assertion, leaves behind. */
struct finding {
    uint64_t seed;
    char invariant[32];
    char scenario[40]; /* in which; "": a run of random faults */
};

/* Where there is a hub, it coordinates in every other run. */
static enum topology topology_of(uint64_t seed, bool hub)
{
    if (!hub)
        return TOPOLOGY_RING;
    return seed % 2 ? TOPOLOGY_DIRECTORY : TOPOLOGY_CENTRAL;
}

static bool hunt(struct finding *f, uint64_t seeds, enum habitat habitat, const struct scenario *scenario)
{
    enum run_workload workload = habitat == CAUSAL_RUNS     ? WORKLOAD_CAUSAL
                                 : habitat == SESSION_RUNS  ? WORKLOAD_SESSION
                                 : habitat == BANK_RUNS     ? WORKLOAD_BANK
                                 : habitat == COMMIT_RUNS   ? WORKLOAD_COMMIT
                                 : habitat == ORDERING_RUNS ? WORKLOAD_ORDERING
                                 : habitat == PAGED_RUNS    ? WORKLOAD_PAGED
                                 : habitat == LEASE_RUNS    ? WORKLOAD_LEASES
                                 : habitat == LOCK_RUNS     ? WORKLOAD_LOCKS
                                 : habitat == PREFIX_RUNS   ? WORKLOAD_PREFIXES
                                                            : WORKLOAD_PLAIN;
    snprintf(f->scenario, sizeof f->scenario, "%s", scenario ? scenario->name : "");
    for (f->seed = 1; f->seed <= seeds; f->seed++) {
        struct run_config config = {.seed = f->seed,
                                    .nodes = scenario ? 0 : 5,
                                    .topology = topology_of(f->seed, habitat == HUB_RUNS && !scenario),
                                    .classes = FAULT_ALL,
                                    .workload = workload,
                                    .datacenters = habitat == DATACENTER_RUNS && !scenario,
                                    .ops = run_default_size(workload).ops,
                                    .seconds = run_default_size(workload).seconds,
                                    .scenario = scenario};
        config.batching = MUTANT_IS_AWAKE(batch_drops_locked) ? BATCHING_ON : BATCHING_BY_SEED;
        struct run_result r;
        run_seed(&config, &r);
        snprintf(f->invariant, sizeof f->invariant, "%s", r.invariant ? r.invariant : "");
        run_result_deinit(&r);
        if (f->invariant[0])
            return true;
    }
    return false;
}

/* What random faults do not find may be in one of the stories. */
static void hunt_all(struct finding *f, uint64_t seeds, enum habitat habitat)
{
    bool found = hunt(f, seeds, habitat, NULL);
    for (uint32_t i = 0; scenarios[i] && !found; i++)
        found = hunt(f, SCENARIO_SEEDS_MAX, habitat, scenarios[i]);
}

/* A process of its own: a bug may end in an assertion. */
static void try_mutant(uint32_t number, struct finding *f, uint64_t seeds)
{
    memset(f, 0, sizeof *f);
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        mutant_awake = (int)number;
        if (!freopen("/dev/null", "w", stderr))
            _exit(1);
        /* The control covers all workloads. */
        if (number != 0 || !(hunt(f, seeds, CAUSAL_RUNS, NULL) || hunt(f, seeds, SESSION_RUNS, NULL) ||
                             hunt(f, seeds, BANK_RUNS, NULL) || hunt(f, seeds, COMMIT_RUNS, NULL) ||
                             hunt(f, seeds, ORDERING_RUNS, NULL) || hunt(f, seeds, PAGED_RUNS, NULL) ||
                             hunt(f, seeds, LEASE_RUNS, NULL) || hunt(f, seeds, LOCK_RUNS, NULL)))
            hunt_all(f, seeds, mutants[number].habitat);
        _exit(0);
    }
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) < 0)
        abort();
    if (WIFSIGNALED(status))
        snprintf(f->invariant, sizeof f->invariant, "assertion");
}

int kvsim_wake(const char *bug)
{
    for (uint32_t i = 0; i < sizeof mutants / sizeof mutants[0]; i++) {
        if (strcmp(bug, mutants[i].name) == 0) {
            mutant_awake = (int)i;
            return 0;
        }
    }
    fprintf(stderr, "kvsim: unknown planted bug '%s'; the choices are:\n", bug);
    for (uint32_t i = 1; i < sizeof mutants / sizeof mutants[0]; i++)
        fprintf(stderr, "  %-31s %s\n", mutants[i].name, mutants[i].text);
    return 2;
}

int kvsim_mutants(int argc, char **argv)
{
    const char *only = argc > 1 ? argv[1] : NULL;
    if (print_help(argc, argv))
        return 0;
    if (argc > 2) {
        fprintf(stderr, "kvsim: unexpected argument '%s'\n%s", argv[2], usage);
        return 2;
    }
    if (only && kvsim_wake(only) != 0)
        return 2;
    struct finding *f = mmap(NULL, sizeof *f, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    uint32_t escaped = 0;
    if (f == MAP_FAILED)
        return 2;
    printf("%-31s %-10s %5s  %s\n", "bug", "found by", "seeds", "what it does");
    for (uint32_t i = 0; i < sizeof mutants / sizeof mutants[0]; i++) {
        if (only && strcmp(only, mutants[i].name) != 0)
            continue;
        uint64_t seeds = i ? SEEDS_MAX : SEEDS_MAX / 5;
        try_mutant(i, f, seeds);
        bool found = f->invariant[0];
        escaped += found == (i == 0);
        printf("%-31s %-10s %5llu  %s%s%s\n", mutants[i].name,
               found ? f->invariant
               : i   ? "ESCAPED"
                     : "-",
               (unsigned long long)(found ? f->seed : seeds), mutants[i].text,
               f->scenario[0] && found ? "; in " : "", found ? f->scenario : "");
    }
    munmap(f, sizeof *f);
    return escaped ? 1 : 0;
}

#else

int kvsim_wake(const char *bug)
{
    fprintf(stderr,
            "kvsim: --bug %s: this build has no planted bugs; build one with:\n  make MODE=mutants "
            "build/mutants/kvsim\n",
            bug);
    return 2;
}

int kvsim_mutants(int argc, char **argv)
{
    if (print_help(argc, argv))
        return 0;
    fprintf(stderr, "usage: make mutants\nkvsim: this build has no planted bugs\n");
    return 2;
}

#endif
