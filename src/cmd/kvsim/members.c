/* `kvsim members`: the membership of a cluster alone, on a virtual clock. How soon is a crash known, to the
 * first and to the last; what does it cost when nothing happens; is a living member called dead? */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "app/os_clock.h"
#include "cmd/kvsim/kvsim.h"
#include "cmd/kvsim/options.h"
#include "kv_error.h"
#include "sim/members.h"

#define SECOND_US       UINT64_C(1000000)
#define RUNS_MAX        1000u
#define STEADY_US       (60 * SECOND_US)
#define SETTLE_LIMIT_US (7200 * SECOND_US)
#define CRASH_LIMIT_US  (300 * SECOND_US)
#define AFTER_CRASH_US  (20 * SECOND_US)

static const char doc[] =
    "Simulates only membership and failure detection, with the real protocol code on a virtual clock. "
    "Starting from a converged cluster, it measures traffic for one idle minute, false positives under the "
    "faults that you request, and the detection time of R successive crashes.\v"
    "A false death is one member declaring another dead although that member is running and was never "
    "paused. If the whole cluster believes it, that counts as N - 1 false deaths in one incident.\n\n"
    "Examples:\n"
    "  kvsim members --nodes 1000 --runs 20            detection time and traffic\n"
    "  kvsim members --nodes 1000 --topology central   the same with a hub\n"
    "  kvsim members --nodes 128 --pause 16,16,120     false positives under pauses\n"
    "  kvsim members --nodes 100 --loss 25             25 % packet loss";

struct options {
    struct members_config world;
    const char *preset;
    uint32_t runs;
    bool runs_given;
    uint64_t fault_us;
    uint32_t pausing;
    uint64_t pause_us;
    uint32_t loss_percent;
    bool json;
};

struct figures {
    double busiest_bytes_per_s;                                     /* of the member that sends most */
    double datagrams_per_s, datagram_bytes_per_s, sync_bytes_per_s; /* per member, in quiet */
    uint64_t false_deaths, false_burials, false_suspicions, paused_deaths;
    uint32_t crashes, missed;
    uint64_t first_us[RUNS_MAX], all_us[RUNS_MAX], spread_us[RUNS_MAX];
    double virtual_s, real_s, cpu_s;
    uint64_t trace;
};

/* ---- options --------------------------------------------------------------------------------- */

static bool take_ms(const char *text, uint64_t *out_us)
{
    if (!take_u64(text, 1, 3600000, out_us))
        return false;
    *out_us *= 1000;
    return true;
}

static bool take_pause(const char *text, struct options *o)
{
    uint64_t count, pause_s, duration_s;
    if (!take_part(&text, ',', 1, MEMBERS_SIM_MAX, &count) || !take_part(&text, ',', 1, 3600, &pause_s) ||
        !take_u64(text, 1, 86400, &duration_s))
        return kvsim_expected("C,S,D with C from 1 to %u, S from 1 to 3600 and D from 1 to 86400",
                              MEMBERS_SIM_MAX);
    o->pausing = (uint32_t)count;
    o->pause_us = pause_s * SECOND_US;
    o->fault_us = duration_s * SECOND_US;
    return true;
}

static bool take_preset(const char *name, struct options *o)
{
    o->preset = name;
    if (strcmp(name, "default") == 0)
        o->world.swim = swim_config_default();
    else if (strcmp(name, "memberlist") == 0)
        o->world.swim = members_memberlist_config();
    else
        return kvsim_expected("default or memberlist");
    return true;
}

static bool take_duration(const char *text, struct options *o)
{
    uint64_t s;
    if (!take_u64(text, 1, 86400, &s))
        return false;
    o->fault_us = s * SECOND_US;
    return true;
}

enum {
    OPT_NODES = 256,
    OPT_TOPOLOGY,
    OPT_RUNS,
    OPT_SEED,
    OPT_LOSS,
    OPT_PAUSE,
    OPT_DURATION,
    OPT_PRESET,
    OPT_JSON,
    OPT_INTERVAL,
    OPT_TIMEOUT,
    OPT_MULT,
    OPT_MAX_MULT,
    OPT_INDIRECT,
    OPT_RETRANSMIT,
    OPT_SYNC,
    OPT_CONFIRMATIONS,
    OPT_DEADLINE,
    OPT_GOSSIP
};

static const struct argp_option option_table[] = {
    {"nodes", OPT_NODES, "N", 0, "Number of members, 2 to 2000; at most 1024 with a hub (default: 100)", 0},
    {"topology", OPT_TOPOLOGY, "ring|central|directory", 0,
     "ring (default) uses SWIM gossip; in the others, a hub receives heartbeats and distributes the member "
     "list",
     0},
    {"runs", OPT_RUNS, "R", 0, "Number of crashes (default: 10, or 0 with --loss or --pause)", 0},
    {"seed", OPT_SEED, "S", 0, "Random seed (default: 1)", 0},
    {"loss", OPT_LOSS, "P", 0, "Drop P percent of all datagrams, for --duration and during the crashes", 0},
    {"pause", OPT_PAUSE, "C,S,D", 0,
     "For D seconds, pause C members repeatedly for S seconds, with 0.1 to 2 s between pauses", 0},
    {"duration", OPT_DURATION, "S", 0, "Seconds of packet loss with --loss (default: 120)", 0},
    {"preset", OPT_PRESET, "default|memberlist", 0,
     "Protocol settings: default, as in kvd; or memberlist, with a 1 s interval, a 0.5 s timeout and a "
     "suspicion multiplier of 4",
     0},
    {"json", OPT_JSON, 0, 0, "Print one JSON object", 0},
    {0, 0, 0, 0, "Protocol settings that override the preset:", 1},
    {"interval", OPT_INTERVAL, "MS", 0, "Time between the probes that a member sends", 0},
    {"timeout", OPT_TIMEOUT, "MS", 0, "Time to wait for a direct probe before probing indirectly", 0},
    {"deadline", OPT_DEADLINE, "MS", 0, "Time after which an unanswered probe raises a suspicion", 0},
    {"gossip", OPT_GOSSIP, "MS", 0, "Time between gossip rounds", 0},
    {"mult", OPT_MULT, "M", 0, "Minimum suspicion timeout: M x log10 N x deadline", 0},
    {"max-mult", OPT_MAX_MULT, "M", 0, "Maximum suspicion timeout, as a multiple of the minimum", 0},
    {"indirect", OPT_INDIRECT, "K", 0, "Number of indirect probes, and gossip fan-out", 0},
    {"retransmit", OPT_RETRANSMIT, "M", 0, "Gossip each update M x log10 N times", 0},
    {"sync", OPT_SYNC, "MS", 0, "Time between full state exchanges (push-pull)", 0},
    {"confirmations", OPT_CONFIRMATIONS, "C", 0,
     "Confirmations that reduce the suspicion timeout to its minimum", 0},
    {0},
};

static bool take_option(int opt, const char *arg, void *to)
{
    struct options *o = to;
    struct swim_config *c = &o->world.swim;
    switch (opt) {
    case OPT_NODES: return take_u32(arg, 2, MEMBERS_SIM_MAX, &o->world.nodes);
    case OPT_TOPOLOGY: return topology_parse(arg, &o->world.topology) == KV_OK;
    case OPT_RUNS: o->runs_given = true; return take_u32(arg, 0, RUNS_MAX, &o->runs);
    case OPT_SEED: return take_u64(arg, 0, UINT64_MAX, &o->world.seed);
    case OPT_LOSS: return take_u32(arg, 0, 99, &o->loss_percent);
    case OPT_PAUSE: return take_pause(arg, o);
    case OPT_DURATION: return take_duration(arg, o);
    case OPT_PRESET: return true; /* was taken first */
    case OPT_JSON: o->json = true; return true;
    case OPT_INTERVAL: return take_ms(arg, &c->probe_interval_us);
    case OPT_TIMEOUT: return take_ms(arg, &c->probe_timeout_us);
    case OPT_MULT: return take_u32(arg, 1, 100, &c->suspicion_mult);
    case OPT_MAX_MULT: return take_u32(arg, 1, 100, &c->suspicion_max_mult);
    case OPT_INDIRECT: return take_u32(arg, 0, 8, &c->indirect_probes);
    case OPT_RETRANSMIT: return take_u32(arg, 1, 16, &c->retransmit_mult);
    case OPT_SYNC: return take_ms(arg, &c->sync_interval_us);
    case OPT_CONFIRMATIONS: return take_u32(arg, 0, 8, &c->suspicion_confirmations);
    case OPT_DEADLINE: return take_ms(arg, &c->probe_deadline_us);
    case OPT_GOSSIP: return take_ms(arg, &c->gossip_interval_us);
    default: return false;
    }
}

/* Before all others, wherever it stands. */
static bool take_preset_only(int opt, const char *arg, void *to)
{
    return opt != OPT_PRESET || take_preset(arg, to);
}

/* NULL, or what does not fit together. */
static const char *contradiction(const struct options *o)
{
    const struct swim_config *c = &o->world.swim;
    if (o->world.topology != TOPOLOGY_RING && o->world.nodes > MEMBERS_MAX)
        return "--nodes must be at most 1024 with a hub";
    if (o->pausing > o->world.nodes)
        return "--pause names more members than --nodes allows";
    if (c->probe_timeout_us >= c->probe_deadline_us || c->probe_deadline_us > c->probe_interval_us)
        return "--timeout < --deadline <= --interval must hold";
    return NULL;
}

/* ---- the run --------------------------------------------------------------------------------- */

static void quiet(struct members *w, const struct options *o, struct figures *f)
{
    struct members_traffic a = members_traffic(w);
    uint64_t sent[MEMBERS_SIM_MAX + 1];
    for (uint32_t i = 1; i <= o->world.nodes; i++)
        sent[i] = members_sent_bytes(w, i);
    members_run(w, STEADY_US);
    for (uint32_t i = 1; i <= o->world.nodes; i++) {
        double per_s = (double)(members_sent_bytes(w, i) - sent[i]) * 1e6 / (double)STEADY_US;
        f->busiest_bytes_per_s = per_s > f->busiest_bytes_per_s ? per_s : f->busiest_bytes_per_s;
    }
    struct members_traffic b = members_traffic(w);
    double member_s = (double)STEADY_US / 1e6 * o->world.nodes;
    f->datagrams_per_s = (double)(b.datagrams - a.datagrams) / member_s;
    f->datagram_bytes_per_s = (double)(b.datagram_bytes - a.datagram_bytes) / member_s;
    f->sync_bytes_per_s = (double)(b.sync_bytes - a.sync_bytes) / member_s;
}

static void faults(struct members *w, const struct options *o)
{
    members_loss(w, o->loss_percent);
    if (o->pausing)
        members_run_pausing(w, o->pausing, o->pause_us, o->fault_us);
    else if (o->loss_percent)
        members_run(w, o->fault_us);
}

static void crashes(struct members *w, const struct options *o, struct figures *f)
{
    uint32_t n = o->world.nodes;
    for (uint32_t run = 0; run < o->runs; run++) {
        uint32_t victim = 1 + (uint32_t)((o->world.seed * 7919 + run * 104729) % n);
        struct members_detection d;
        if (o->world.topology != TOPOLOGY_RING && victim == MEMBERS_SIM_HUB)
            victim = n; /* it would not be noticed */
        if (members_crash(w, victim, CRASH_LIMIT_US, &d)) {
            f->first_us[f->crashes] = d.first_us;
            f->all_us[f->crashes] = d.all_us;
            f->spread_us[f->crashes++] = d.all_us - d.first_us;
        } else {
            f->missed++;
        }
        members_restart(w, victim);
        members_run(w, AFTER_CRASH_US + run * 137777); /* not in step with the periods */
    }
}

static double clock_s(clockid_t clock)
{
    return (double)os_clock_us(clock) / 1e6;
}

static void run(const struct options *o, struct figures *f)
{
    double began_s = clock_s(CLOCK_MONOTONIC), began_cpu_s = clock_s(CLOCK_PROCESS_CPUTIME_ID);
    struct members *w = members_create(&o->world);
    uint64_t began_us = members_now_us(w);
    members_settle(w, SETTLE_LIMIT_US);
    quiet(w, o, f);
    faults(w, o);
    crashes(w, o, f);
    f->false_deaths = members_false_deaths(w);
    f->false_burials = members_false_burials(w);
    f->false_suspicions = members_false_suspicions(w);
    f->paused_deaths = members_paused_deaths(w);
    f->virtual_s = (double)(members_now_us(w) - began_us) / 1e6;
    f->real_s = clock_s(CLOCK_MONOTONIC) - began_s;
    f->cpu_s = clock_s(CLOCK_PROCESS_CPUTIME_ID) - began_cpu_s;
    f->trace = members_trace(w);
    members_destroy(w);
}

/* ---- the report ------------------------------------------------------------------------------ */

struct spread {
    double median_s, p90_s, max_s;
};

static struct spread spread_of(uint64_t *us, uint32_t count)
{
    qsort(us, count, sizeof us[0], u64_order);
    if (count == 0)
        return (struct spread){0};
    double middle = ((double)us[(count - 1) / 2] + (double)us[count / 2]) / 2;
    return (struct spread){middle / 1e6, (double)us[(count * 9 + 9) / 10 - 1] / 1e6,
                           (double)us[count - 1] / 1e6};
}

static void say_spread(const char *what, struct spread s)
{
    printf("%-22s %6.2f s median %6.2f s p90 %6.2f s max\n", what, s.median_s, s.p90_s, s.max_s);
}

static void print_text(const struct options *o, struct figures *f)
{
    const struct swim_config *c = &o->world.swim;
    printf("%u members, %s, seed %" PRIu64 ", %s: interval %.3g s, timeout %.3g s, suspicion mult %u\n",
           o->world.nodes, topology_name(o->world.topology), o->world.seed, o->preset,
           (double)c->probe_interval_us / 1e6, (double)c->probe_timeout_us / 1e6, c->suspicion_mult);
    printf("%-22s %6.0f B/s per member (%.0f in %.2f datagrams, %.0f on streams), busiest %.0f B/s\n",
           "quiet", f->datagram_bytes_per_s + f->sync_bytes_per_s, f->datagram_bytes_per_s,
           f->datagrams_per_s, f->sync_bytes_per_s, f->busiest_bytes_per_s);
    if (f->crashes) {
        say_spread("crash, first to know", spread_of(f->first_us, f->crashes));
        say_spread("crash, known to all", spread_of(f->all_us, f->crashes));
        say_spread("from first to all", spread_of(f->spread_us, f->crashes));
    }
    if (f->missed)
        printf("%-22s %u of %u crashes in %.0f s\n", "not known to all", f->missed, o->runs,
               (double)CRASH_LIMIT_US / 1e6);
    printf("%-22s %" PRIu64 " deaths in %" PRIu64 " incidents, %" PRIu64 " suspicions\n", "false",
           f->false_deaths, f->false_burials, f->false_suspicions);
    if (o->pausing)
        printf("%-22s %" PRIu64 " times declared dead\n", "paused members", f->paused_deaths);
    printf("%-22s %.0f virtual s in %.1f s, %.1f s of CPU time: %.1f times real time; trace %016" PRIx64 "\n",
           "speed", f->virtual_s, f->real_s, f->cpu_s, f->virtual_s / f->cpu_s, f->trace);
}

static void json_spread(const char *what, struct spread s)
{
    printf("\"%s\":{\"median_s\":%.3f,\"p90_s\":%.3f,\"max_s\":%.3f},", what, s.median_s, s.p90_s, s.max_s);
}

static void print_json(const struct options *o, struct figures *f)
{
    printf("{\"topology\":\"%s\",\"nodes\":%u,\"seed\":%" PRIu64
           ",\"preset\":\"%s\",\"crashes\":%u,\"missed\":%u,",
           topology_name(o->world.topology), o->world.nodes, o->world.seed, o->preset, f->crashes, f->missed);
    json_spread("first", spread_of(f->first_us, f->crashes));
    json_spread("all", spread_of(f->all_us, f->crashes));
    json_spread("first_to_all", spread_of(f->spread_us, f->crashes));
    printf("\"bytes_max_per_s\":%.1f,", f->busiest_bytes_per_s);
    printf("\"bytes_per_s\":%.1f,\"datagram_bytes_per_s\":%.1f,\"sync_bytes_per_s\":%.1f,\"datagrams_per_s\":"
           "%.3f,",
           f->datagram_bytes_per_s + f->sync_bytes_per_s, f->datagram_bytes_per_s, f->sync_bytes_per_s,
           f->datagrams_per_s);
    printf("\"false_deaths\":%" PRIu64 ",\"false_burials\":%" PRIu64 ",\"false_suspicions\":%" PRIu64
           ",\"paused_deaths\":%" PRIu64 ",",
           f->false_deaths, f->false_burials, f->false_suspicions, f->paused_deaths);
    printf("\"virtual_s\":%.1f,\"real_s\":%.2f,\"cpu_s\":%.2f,\"trace\":\"%016" PRIx64 "\"}\n", f->virtual_s,
           f->real_s, f->cpu_s, f->trace);
}

int kvsim_members(int argc, char **argv)
{
    struct options o = {.world = {.nodes = 100,
                                  .seed = 1,
                                  .swim = swim_config_default(),
                                  .delay_min_us = 100,
                                  .delay_max_us = 2000},
                        .preset = "default",
                        .runs = 10,
                        .fault_us = 120 * SECOND_US};
    kvsim_options("kvsim members", option_table, doc, take_preset_only, argc, argv, &o);
    kvsim_options("kvsim members", option_table, doc, take_option, argc, argv, &o);
    const char *wrong = contradiction(&o);
    if (wrong) {
        fprintf(stderr, "kvsim members: %s\n", wrong);
        return 2;
    }
    if (!o.runs_given && (o.pausing || o.loss_percent))
        o.runs = 0;
    struct figures *f = calloc(1, sizeof *f);
    if (!f) {
        fprintf(stderr, "kvsim members: out of memory\n");
        return 1;
    }
    run(&o, f);
    if (o.json)
        print_json(&o, f);
    else
        print_text(&o, f);
    int status = f->missed ? 1 : 0;
    free(f);
    return status;
}
