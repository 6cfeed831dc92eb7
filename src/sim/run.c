#include "sim/run.h"

#include <stdarg.h>
#include <stdio.h>

#include "sim/ordering.h"
#include "sim/run_internal.h"

#define FORM_LIMIT_US UINT64_C(60000000)
#define SPARES        3u /* nodes that may join */
#define CALM_EVERY    8u /* one run in so many has no faults */
#define STORY_SPARES  4u /* … in a scenario */

/* The causal workload has few keys. With few partitions, damage and ring changes still hit them. */
#define CAUSAL_PARTITIONS 16u

#define LOSSY_BANK_EVERY 8u /* One bank run in this many may lose acknowledged commits. */
#define WATCHED_EVERY    5u /* Watchers are costly, so only one ordering run in this many has them. */

const char *const run_invariants[] = {
    "formed",   "alive",   "members", "ring",     "converged", "placed",   "settled",  "crossed",
    "purged",   "risen",   "stamped", "bounded",  "clock",     "durable",  "own",      "linear",
    "absent",   "scanned", "updated", "followed", "served",    "health",   "siblings", "counted",
    "add_wins", "dots",    "pruned",  "session",  "serial",    "isolated", "unlocked", "fresh",
    "marked",   "merged",  "kept",    "local",    "filled",    "scenario", NULL};
const char *const run_invariant_texts[] = {
    "the founders agree on a ring within a minute",
    "no node exits without a reason",
    "after all faults have ended, every node sees the live members as alive and the others as dead",
    "Paxos chooses only one ring per epoch (safety). After all faults have ended, every ring change finishes "
    "on all nodes (liveness)",
    "after all faults have ended, hinted handoff ends, and anti-entropy makes all replicas of every key "
    "equal",
    "after all faults have ended, W replicas hold each acknowledged write even without anti-entropy",
    "when a strict request returns, its value is on a majority of the replicas, and ring changes keep it "
    "there",
    "a replica answers only requests that have its own ring epoch",
    "after all faults have ended, all tombstones are collected, in runs with a short grace period",
    "no node stores a row that is older than a collected tombstone",
    "a put keeps one timestamp through all its retries",
    "every request ends; an idle node holds no resources for requests",
    "a node's clock never goes back, not even across a restart",
    "an acknowledged put is there in the end, or was overwritten by a later one",
    "a client reads its own last strict put or something newer, whatever the clocks",
    "a key whose requests are all strict is a linearizable register",
    "nothing that was deleted or has expired comes back",
    "a complete scan misses no key that was strictly put before it began",
    "conditional writes are linearizable, and none is applied twice",
    "a watcher never gets an older version, and ends with what a scan shows",
    "without faults, no request ends as timeout, unavailable or overloaded, at round trips of up to 400 ms",
    "a health report never claims more replicas of a write than the disks hold five seconds after the write",
    "an acknowledged causal put stays a sibling until a write that saw it replaces it, and then never "
    "returns",
    "a counter is the sum of the acknowledged additions and some of the unknown ones, each counted once",
    "an acknowledged addition to a set stays until a removal observes it, and then never returns",
    "no dot names two operations, and no causal put has two dots",
    "after all faults have ended, long version vectors are pruned, in runs with a short grace period",
    "a session never gets an older version than it has read or written, and can read again after all faults",
    "transactions, conditional writes, ordered puts and strict gets are strictly serializable",
    "a plain get, a scan or a watcher never sees a lock, or a write of a transaction that has not committed",
    "after all faults have ended, the nodes remove all locks, and every client can commit a transaction",
    "a plain read that can reach a majority returns the latest ordered write or a newer one",
    "an ordered put is on a majority of the replicas, and a put is unordered only for a reason",
    "an unordered put never replaces an ordered write or delete that has a later timestamp",
    "only a write with a later timestamp discards a put; a lock or an aborted transaction never does",
    "a local quorum counts only replicas in its own data centre, and never waits for another one",
    "while replicas are added and removed, none is read that lacks a key which all replicas had",
    "the expectations of a scenario hold",
    NULL,
};

void run_violated(struct run *r, const char *invariant, const char *format, ...)
{
    char text[4096];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    sim_say(r->sim, 0, "VIOLATED %s: %s", invariant, text);
    if (r->result->invariant)
        return;
    r->result->invariant = invariant;
    observe_node(r->sim, SIM_VERDICT, 0, invariant);
    KV_ASSERT(buf_printf(&r->result->story, "%s\n", text) == KV_OK);
}

struct run_size run_default_size(enum run_workload workload)
{
    if (workload == WORKLOAD_ORDERING)
        return (struct run_size){400, 16};
    if (workload == WORKLOAD_SESSION || workload == WORKLOAD_BANK)
        return (struct run_size){600, 25};
    return workload == WORKLOAD_CAUSAL ? (struct run_size){300, 25} : (struct run_size){1200, 45};
}

struct mergeable *run_mergeable(struct run *r)
{
    if (!r->mergeable)
        r->mergeable = mergeable_create(r->sim, r->workload, r->calm);
    return r->mergeable;
}

uint32_t run_key_count(const struct run *r)
{
    return workload_keys(r->workload) + (r->mergeable ? mergeable_key_count(r->mergeable) : 0) +
           (r->sites_load ? sites_load_key_count(r->sites_load) : 0) + (r->bank ? bank_key_count() : 0);
}

struct bytes run_key(const struct run *r, uint32_t number)
{
    uint32_t plain = workload_keys(r->workload);
    uint32_t others = plain + (r->mergeable ? mergeable_key_count(r->mergeable) : 0);
    uint32_t first_of_bank = others + (r->sites_load ? sites_load_key_count(r->sites_load) : 0);
    if (number >= first_of_bank)
        return bank_key(number - first_of_bank);
    if (number >= others)
        return sites_load_key(r->sites_load, number - others);
    return number < plain ? workload_key(r->workload, number)
                          : bytes_str(mergeable_key(r->mergeable, number - plain));
}

/* ---- forming ---- */

static bool is_ready(struct sim *s, void *arg)
{
    const struct run *r = arg;
    for (uint32_t i = 1; i <= r->founders; i++)
        if (!sim_node(s, i) || !sim_look_ready(sim_node(s, i), 1000000 + s->now_us))
            return false;
    return run_settled(s, arg);
}

static void begin_faults(struct run *r)
{
    if (r->config->plan)
        r->player = plan_player_create(r);
    else
        faults_on(r->faults);
}

static void form(struct run *r)
{
    if (r->early)
        begin_faults(r);
    for (uint32_t i = 1; i <= r->founders; i++) {
        if (!sim_node(r->sim, i)) /* a fault may have come and gone */
            (void)sim_start(r->sim, i);
        sim_run(r->sim, sim_between(r->sim, 0, 500000));
    }
    if (!r->early && !sim_run_until(r->sim, is_ready, r, FORM_LIMIT_US))
        run_violated(r, "formed", "after %llu ms the nodes have not agreed on a ring",
                     (unsigned long long)(FORM_LIMIT_US / 1000));
}

/* ---- safety ---- */

/* Some classes, not all at once: a cluster in which everything fails shows little. */
static uint32_t choose_classes(struct prng *prng, uint32_t from)
{
    uint32_t chosen = 0;
    while (from && !chosen) {
        chosen = from & (uint32_t)prng_u64(prng);
        if (prng_below(prng, 3))
            chosen &= (uint32_t)prng_u64(prng);
    }
    return chosen;
}

static void suffer(struct run *r)
{
    uint64_t us = (uint64_t)r->config->seconds * 1000000;
    const struct plan *plan = r->config->plan;
    if (plan && plan->heal_us)
        us = plan->heal_us > sim_now_us(r->sim) ? plan->heal_us - sim_now_us(r->sim) : 0;
    if (r->config->record)
        r->config->record->heal_us = sim_now_us(r->sim) + us;
    bool plain = r->config->workload == WORKLOAD_PLAIN;
    if (!plan && r->config->workload == WORKLOAD_SESSION)
        r->sessions = sessions_create(r->sim, r->config->ops, us);
    else if (!plan && r->config->workload == WORKLOAD_BANK)
        r->bank = bank_create(r->sim, r->config->ops, us, r->calm);
    else if (!plan && r->config->workload == WORKLOAD_ORDERING)
        r->bank = ordering_create(r->sim, r->config->ops, us, r->calm);
    else if (!plan && !plain)
        mergeable_begin(run_mergeable(r), r->config->ops, us);
    else if (!plan)
        workload_begin(r->workload);
    if (r->repairs && plain) /* Without anti-entropy, health promises nothing. */
        r->sim->health = health_judge_create(r->sim);
    bool watched =
        r->config->workload == WORKLOAD_ORDERING ? r->config->seed % WATCHED_EVERY == 0 : plain || r->bank;
    if (!plan && watched && r->config->topology != TOPOLOGY_CENTRAL) {
        r->followed = followed_create(r->sim, us);
        plan_append(r->config->record, (struct plan_step){.at_us = sim_now_us(r->sim), .action = PLAN_WATCH});
    }
    if (r->sites) {
        r->sites_load = sites_load_create(r->sim, us, r->result->classes == 0);
        sites_begin(r->sites);
    }
    if (!r->early)
        begin_faults(r);
    r->sim->served.watching = r->calm;
    sim_run(r->sim, us);
    r->sim->served.watching = false;
    if (r->sites)
        sites_end(r->sites);
    if (r->sim->served.failure[0]) {
        ordering_report_violation(r);
        run_violated(r, "served", "%s", r->sim->served.failure);
    }
}

/* ---- one run ---- */

static enum sim_sync choose_sync(struct prng *prng)
{
    uint64_t dice = prng_below(prng, 10);
    return dice < 7 ? SIM_SYNC_ALWAYS : dice < 9 ? SIM_SYNC_INTERVAL : SIM_SYNC_NONE;
}

/* Transactions survive a wiped or damaged disk, but neither a rollback nor the loss of unsynced writes. */
static bool may_lose_commits(const struct sim *s)
{
    return s->tally.counts[TALLY_RESTORED] ||
           (s->tally.counts[TALLY_POWER_CUT] && s->config.sync != SIM_SYNC_ALWAYS);
}

/* The loss of a commit ends the judged history. A few runs keep such faults, because locks must be removed even then. */
static void spare_commits(struct run *r, struct sim_config *world)
{
    if (r->config->classes != FAULT_ALL || r->config->seed % LOSSY_BANK_EVERY == 0)
        return;
    r->result->classes &= ~FAULT_BIT(RESTORE);
    if (r->result->classes & FAULT_BIT(POWER))
        world->sync = SIM_SYNC_ALWAYS;
}

/* Wrong clocks and network partitions are what reorders writes, so the ordering workload gets more of them. */
static void vary_ordering(struct run *r, struct sim_config *world, struct prng *prng)
{
    static const uint32_t FACTORS[] = {3, 3, 3, 3, 4, 5};
    uint32_t factor = FACTORS[prng_below(prng, sizeof FACTORS / sizeof *FACTORS)];
    if (factor <= r->founders && !r->config->datacenters)
        world->replicas = factor;
    if (r->result->classes)
        r->result->classes |=
            r->config->classes & (FAULT_BIT(OFFSET) | FAULT_BIT(PARTITION)) & (uint32_t)prng_u64(prng);
    spare_commits(r, world);
}

static void lost(struct bytes key, bool wiped, void *arg)
{
    const struct run *r = arg;
    if (r->workload)
        workload_lost(r->workload, key, wiped);
    if (r->bank && may_lose_commits(r->sim))
        bank_lost(r->bank, key);
    ordering_lost(r->bank, key);
    if (r->mergeable)
        mergeable_lost(r->mergeable, key);
    if (r->sessions)
        sessions_lost(r->sessions, key);
    if (r->sites_load)
        sites_load_lost(r->sites_load, key);
    if (r->followed)
        followed_lost(r->followed, key);
    if (r->sim)
        health_judge_lost(r->sim->health, key);
}

/* Repair refills a damaged store, so only the checkers of unordered puts, mergeable keys, sessions and sites count damage as a loss. */
static void torn(struct bytes key, void *arg)
{
    const struct run *r = arg;
    ordering_lost(r->bank, key);
    if (r->mergeable)
        mergeable_lost(r->mergeable, key);
    if (r->sessions)
        sessions_lost(r->sessions, key);
    if (r->sites_load)
        sites_load_lost(r->sites_load, key);
}

/* What was told holds until the ring is another, and under that one, too. */
static void ring_changes(void *arg)
{
    const struct run *r = arg;
    if (r->workload)
        workload_look(r->workload);
    if (r->sites_load)
        sites_load_look(r->sites_load);
}

/* How long a message, or a disk, takes: a rack, a busy rack, a house, two towns. */
static const struct {
    uint64_t min_us, max_us;
} paces[] = {{100, 500}, {100, 3000}, {500, 10000}, {10000, 30000}};

static void set_up(struct run *r)
{
    const struct run_config *config = r->config;
    bool causal = config->workload != WORKLOAD_PLAIN && !config->scenario;
    struct prng prng; /* for the choice of a world; the world has its own */
    prng_init(&prng, config->seed ^ UINT64_C(0x9e3779b97f4a7c15));
    uint32_t any_nodes = 3 + (uint32_t)prng_below(&prng, 7);
    r->founders = config->nodes ? config->nodes : config->scenario ? config->scenario->nodes : any_nodes;
    r->nodes = r->founders + (config->scenario ? STORY_SPARES : SPARES);
    if (config->datacenters) {
        r->founders = sites_layout_of(config->seed)->founders;
        r->nodes = (uint32_t)strlen(sites_layout_of(config->seed)->nodes);
    }
    r->result->nodes = r->founders;
    r->result->classes = config->scenario ? 0 : choose_classes(&prng, config->classes);
    /* Some clusters are founded under faults. A founder that loses its disk then is none any more, and the
     * others would wait for it for ever, as they would for one at another address than their list of founders
     * says: these faults are left out. */
    r->early = !config->scenario && prng_below(&prng, 5) == 0;
    /* Calm runs draw from their own generator, so that they change no other run. */
    struct prng calm;
    prng_init(&calm, config->seed ^ UINT64_C(0xca1f));
    r->calm = !config->scenario &&
              (!config->classes || (config->classes == FAULT_ALL && prng_below(&calm, CALM_EVERY) == 0));
    if (r->calm) {
        r->result->classes = 0;
        r->early = false;
    }
    /* Even without other faults the links between sites fail, and global requests with them. */
    r->calm = r->calm && !config->datacenters;
    if (r->early)
        r->result->classes &= ~(FAULT_BIT(WIPE) | FAULT_BIT(REMOVE) | FAULT_BIT(RESTORE) | FAULT_BIT(MOVE));
    uint32_t net = (uint32_t)prng_below(&prng, 4), disk = (uint32_t)prng_below(&prng, 4);
    if (config->scenario)
        net = disk = 0;
    /* What is compared all the time hides what was never written; so half the runs are without. */
    r->repairs = config->scenario || prng_below(&prng, 2);
    /* In real time a row may be a minute old, and a purge waits for longer: no run would see the end of one.
     * Any age does for the proof, so long as it is the same everywhere (repair/purge.h). */
    r->purges = !config->scenario && prng_below(&prng, 2) && !r->calm;
    if (causal && !r->calm) /* Collection and pruning are the riskiest parts, so most runs have them. */
        r->purges = r->purges || prng_below(&prng, 2);
    uint32_t row_age_ms = 2000 + (uint32_t)prng_below(&prng, 3000);
    uint64_t purge_us = 100000 + prng_below(&prng, 1000000);
    /* In half the runs members that are away for long are set aside, for some too long. The others are as they would be
     * without: the dice are their own. */
    struct prng away;
    prng_init(&away, config->seed ^ UINT64_C(0xa51de));
    bool asides = !config->scenario && prng_below(&away, 2);
    struct away_limits limits = scenario_away_limits(config->scenario);
    if (asides) {
        limits.aside_us = 1000000 + prng_below(&away, 6000000);
        limits.return_us = 2000000 + prng_below(&away, 30000000);
    }
    struct sim_config world = {
        .seed = config->seed,
        .nodes = r->nodes,
        .founders = r->founders,
        .partitions = causal || config->datacenters ? CAUSAL_PARTITIONS : 64,
        .delay_min_us = paces[net].min_us,
        .delay_max_us = paces[net].max_us,
        .site_delay_us = config->datacenters ? 20000 + prng_below(&prng, 60000) : 0,
        .disk_min_us = 0,
        .disk_max_us = paces[disk].max_us,
        .sync = config->scenario ? SIM_SYNC_ALWAYS : choose_sync(&prng),
        .topology = scenario_topology(config->scenario, config->topology),
        .purge_us = r->purges ? purge_us : 0,
        .row_age_max_ms = r->purges ? row_age_ms : 0,
        .repair_round_us = r->repairs ? 0 : UINT64_MAX,
        .aside_us = limits.aside_us,
        .return_us = limits.return_us,
        .log = config->log,
        .observer = config->observer,
        .record = config->record,
        .timing = config->plan ? config->plan->timing : 0,
        .lost = lost,
        .torn = torn,
        .lost_arg = r,
        .witness = &r->witness,
        .ring_changes = ring_changes,
        .ring_changes_arg = r,
    };
    if (config->workload == WORKLOAD_BANK && !config->scenario)
        spare_commits(r, &world);
    if (config->workload == WORKLOAD_ORDERING && !config->scenario)
        vary_ordering(r, &world, &prng);
    scenario_set_timers(config->scenario, &world);
    r->witness.unique = !config->scenario;
    r->sim = sim_create(&world);
    if (r->calm)
        served_spread_out(r->sim, config->seed);
    uint32_t clients = 2 + (uint32_t)prng_below(&prng, 4);
    uint64_t gap_us = (500000 + prng_below(&prng, 5000000)) / (causal ? 2 : 1);
    for (uint32_t i = 0; config->plan && i < config->plan->count; i++)
        if (config->plan->steps[i].client > clients)
            clients = config->plan->steps[i].client;
    r->faults = faults_create(r->sim, r->result->classes, gap_us);
    if (config->datacenters)
        r->sites =
            sites_create(r->sim, r->faults, r->result->classes | (config->classes & FAULT_BIT(PARTITION)));
    r->workload = workload_create(r->sim, clients, config->ops, (uint64_t)config->seconds * 1000000);
    if (!config->log)
        return;
    sim_say(r->sim, 0, "seed %llu: %u nodes, %u clients, sync %d", (unsigned long long)config->seed,
            r->founders, clients, world.sync);
    for (uint32_t c = 0; c < FAULT_CLASSES; c++)
        if (r->result->classes >> c & 1u)
            sim_say(r->sim, 0, "enabled: %s", fault_word((enum fault_class)c));
}

static void tear_down(struct run *r)
{
    struct run_result *out = r->result;
    out->trace = sim_trace(r->sim);
    out->virtual_us = sim_now_us(r->sim);
    out->ops = workload_done(r->workload);
    out->ops_ok = workload_ok(r->workload);
    out->ops_judged += workload_judged(r->workload);
    if (r->mergeable) {
        out->ops += mergeable_counts(r->mergeable).done;
        out->ops_ok += mergeable_counts(r->mergeable).ok;
        out->ops_judged += mergeable_counts(r->mergeable).judged;
    }
    out->tally = *sim_tally(r->sim);
    for (uint32_t i = 1; i <= r->nodes; i++)
        if (sim_node(r->sim, i))
            sim_look_counters(sim_node(r->sim, i), &out->tally);
    workload_destroy(r->workload);
    r->workload = NULL;
    if (r->sessions) {
        out->ops += sessions_counts(r->sessions).done;
        out->ops_ok += sessions_counts(r->sessions).ok;
    }
    out->ops += bank_counts(r->bank).done;
    out->ops_ok += bank_counts(r->bank).ok;
    bank_destroy(r->bank);
    r->bank = NULL;
    sessions_destroy(r->sessions);
    r->sessions = NULL;
    mergeable_destroy(r->mergeable);
    r->mergeable = NULL;
    followed_destroy(r->followed);
    r->followed = NULL;
    health_judge_destroy(r->sim->health);
    r->sim->health = NULL;
    sites_load_destroy(r->sites_load);
    r->sites_load = NULL;
    sites_destroy(r->sites);
    faults_destroy(r->faults);
    sim_destroy(r->sim);
    witness_deinit(&r->witness);
    buf_deinit(&r->answer.value);
}

static void judge_sites(struct run *r)
{
    if (!run_failed(r))
        sites_load_finish(r->sites_load);
    const struct sites_verdict *verdict = sites_load_verdict(r->sites_load);
    r->result->judged += verdict->judged;
    if (verdict->invariant)
        run_violated(r, verdict->invariant, "%s", verdict->text);
}

void run_seed(const struct run_config *config, struct run_result *out)
{
    *out = (struct run_result){0};
    struct run r = {.config = config, .result = out};
    set_up(&r);
    form(&r);
    if (!run_failed(&r)) {
        if (config->scenario && config->plan)
            begin_faults(&r);
        if (config->scenario)
            config->scenario->play(&r);
        else
            suffer(&r);
    }
    plan_player_destroy(r.player);
    if (!run_failed(&r))
        run_verify(&r);
    if (r.sites_load)
        judge_sites(&r);
    if (health_judge_verdict(r.sim->health))
        run_violated(&r, "health", "%s", health_judge_verdict(r.sim->health));
    tear_down(&r);
}

void run_result_deinit(struct run_result *r)
{
    buf_deinit(&r->story);
}
