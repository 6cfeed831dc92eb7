/* Chooses the cluster, the network and the faults of a run from its seed.
 *
 *   - One run in eight has no faults. A run has at most one fault that loses whole disks, and none if the replication factor is below three.
 *   - A third of the seeds may draw the faults of sleep and clock rates, except in the workload `plain`, where --faults must name them.
 *     Half of the sleeps show only on the wall clock. The fault `rate` also changes a client's clock by up to 200 ppm, and what a node's clock
 *     gains or loses counts towards the clocks' error.
 *   - The waits before eviction and before tombstone collection are each shortened to seconds in about half of the seeds. Most seeds with
 *     mergeable keys shorten the wait before collection. Half of the swarm seeds drop expired values after seconds. */
#include "sim/run_internal.h"

#define SPARES       3u /* nodes that may join */
#define CALM_EVERY   8u /* one run in so many has no faults */
#define STORY_SPARES 4u /* … in a scenario */

/* The causal workload has few keys. With few partitions, damage and ring changes still hit them. */
#define CAUSAL_PARTITIONS 16u

#define LOSSY_BANK_EVERY 8u /* One bank run in this many may lose acknowledged commits. */
#define SITES_EVERY      3u /* One swarm run in this many has data centres. */
#define SLEEPS_EVERY 3u /* One run in this many may have machines that sleep, or clocks with a wrong rate. */
#define TINY_TABLES_EVERY 3u /* One swarm run in this many has tables of 2 to 16 entries. */

/* Some classes, not all at once: a cluster in which everything fails shows little. */
static uint64_t choose_classes(struct prng *prng, uint64_t from)
{
    uint64_t chosen = 0;
    while (from && !chosen) {
        chosen = from & prng_u64(prng);
        if (prng_below(prng, 3))
            chosen &= prng_u64(prng);
    }
    return chosen;
}

static enum sim_sync choose_sync(struct prng *prng)
{
    uint64_t dice = prng_below(prng, 10);
    return dice < 7 ? SIM_SYNC_ALWAYS : dice < 9 ? SIM_SYNC_INTERVAL : SIM_SYNC_NONE;
}

/* The loss of a commit ends the judged history. A few runs keep such faults, because locks must be removed even then. */
static void spare_commits(struct run *r, struct sim_config *world)
{
    if (r->config->workload != WORKLOAD_PAGED &&
        (r->config->classes != FAULT_ALL || r->config->seed % LOSSY_BANK_EVERY == 0))
        return;
    r->result->classes &= ~FAULT_BIT(RESTORE);
    if (r->result->classes & FAULT_BIT(POWER))
        world->sync = SIM_SYNC_ALWAYS;
}

static void choose_factor(struct run *r, struct sim_config *world, struct prng *prng)
{
    static const uint32_t FACTORS[] = {3, 3, 3, 3, 4, 5, 1, 2, 3, 6, 7};
    uint32_t count = r->config->workload >= WORKLOAD_SWARM ? sizeof FACTORS / sizeof *FACTORS : 6;
    uint32_t factor = FACTORS[prng_below(prng, count)];
    if (factor > r->founders)
        return;
    world->replicas = factor;
    if (factor < FAULT_SAFE_FACTOR)
        r->result->classes &= ~FAULT_LOSSY;
}

bool run_has_datacenters(const struct run_config *config)
{
    struct prng prng;
    prng_init(&prng, config->seed ^ UINT64_C(0xdc));
    bool named = config->classes != FAULT_ALL && config->classes & FAULT_OF_SITES;
    bool drawn = config->workload >= WORKLOAD_SWARM && prng_below(&prng, SITES_EVERY) == 0;
    return !config->scenario && (config->datacenters || named || drawn);
}

/* The course and the manual quote seeds of the plain workload, which therefore has these faults only if they are named. */
static bool has_machine_faults(const struct run_config *config)
{
    struct prng prng;
    prng_init(&prng, config->seed ^ UINT64_C(0x51ee9));
    return config->classes != FAULT_ALL ||
           (config->workload != WORKLOAD_PLAIN && prng_below(&prng, SLEEPS_EVERY) == 0);
}

/* Unless the user names them, only swarm runs have the faults that strike a whole cluster. Paged runs also have lone accepts. */
static uint64_t allowed_classes(const struct run_config *config)
{
    bool is_preset = config->classes == FAULT_ALL && config->workload != WORKLOAD_SWARM;
    uint64_t rare = FAULT_BIT(DEATH) | FAULT_BIT(SNAPSHOTS) |
                    (config->workload == WORKLOAD_PAGED ? 0 : FAULT_BIT(LONE_ACCEPT));
    return config->classes & ~FAULT_OF_SITES & ~(has_machine_faults(config) ? 0 : FAULT_OF_MACHINES) &
           ~(is_preset ? rare : 0);
}

static void choose_faults(struct run *r, struct prng *prng, bool datacenters)
{
    const struct run_config *config = r->config;
    r->result->classes = config->scenario ? 0 : choose_classes(prng, allowed_classes(config));
    /* Some clusters are founded under faults. A founder that loses its disk then is none any more, and the
     * others would wait for it for ever, as they would for one at another address than their list of founders
     * says: these faults are left out. */
    r->early = !config->scenario && prng_below(prng, 5) == 0;
    /* Calm runs draw from their own generator, so that they change no other run. */
    struct prng calm;
    prng_init(&calm, config->seed ^ UINT64_C(0xca1f));
    r->calm = !config->scenario &&
              (!config->classes || (config->classes == FAULT_ALL && prng_below(&calm, CALM_EVERY) == 0));
    if (r->calm) {
        r->result->classes = 0;
        r->early = false;
    }
    /* In half of such runs with data centres the links between sites fail, which no local request may notice. */
    if (datacenters && config->classes && prng_below(&calm, 2))
        r->calm = false;
    if (config->workload == WORKLOAD_RECOVERY) {
        r->early = r->calm = false;
        r->result->classes = (r->result->classes | FAULT_BIT(JOIN) | FAULT_BIT(LEAVE) | FAULT_BIT(WEIGHT)) &
                             ~(FAULT_BIT(MOVE) | FAULT_BIT(RESTORE));
    }
    if (r->early)
        r->result->classes &= ~(FAULT_BIT(WIPE) | FAULT_BIT(REMOVE) | FAULT_BIT(RESTORE) | FAULT_BIT(MOVE) |
                                FAULT_BIT(DEATH) | FAULT_BIT(SNAPSHOTS));
    if (datacenters)
        r->result->classes |= FAULT_OF_SITES;
}

/* Wrong clocks and network partitions are what reorders writes, so the shared keys get more of them. */
static void add_reordering_faults(struct run *r, struct prng *prng)
{
    if (r->result->classes & ~FAULT_OF_SITES)
        r->result->classes |=
            r->config->classes & (FAULT_BIT(OFFSET) | FAULT_BIT(PARTITION)) & prng_u64(prng);
}

/* A full table may refuse requests, so runs without faults keep the usual sizes. */
static void choose_tables(const struct run *r, struct sim_config *world)
{
    struct prng prng;
    prng_init(&prng, r->config->seed ^ UINT64_C(0x7ab1e));
    if ((r->result->classes & ~FAULT_OF_SITES) && prng_below(&prng, TINY_TABLES_EVERY) == 0)
        world->table_max = 2u << prng_below(&prng, 4);
}

/* Half of the swarm runs drop expired payloads, after seconds instead of ten minutes. */
static void choose_keep_expired(const struct run *r, struct sim_config *world)
{
    struct prng prng;
    prng_init(&prng, r->config->seed ^ UINT64_C(0xe8917e));
    if (prng_below(&prng, 2))
        world->keep_expired_ms = 2000 + (uint32_t)prng_below(&prng, 3000);
}

/* Only swarm seeds draw batching, because the manual and the planted bugs quote seeds of the other workloads. */
static bool has_batching(const struct run_config *config)
{
    struct prng prng;
    prng_init(&prng, config->seed ^ UINT64_C(0xba7c4));
    bool drawn = config->workload == WORKLOAD_SWARM && prng_below(&prng, 2);
    return !config->scenario &&
           (config->batching == BATCHING_BY_SEED ? drawn : config->batching == BATCHING_ON);
}

static void describe_run(const struct run *r, uint32_t clients)
{
    sim_say(r->sim, 0, "seed %llu: %u nodes, %u clients, sync %d", (unsigned long long)r->config->seed,
            r->founders, clients, r->sim->config.sync);
    if (r->sim->config.batching)
        sim_say(r->sim, 0, "batching is on");
    if (r->sim->config.table_max)
        sim_say(r->sim, 0, "the tables of consensus have %u entries", r->sim->config.table_max);
    for (uint32_t c = 0; c < FAULT_CLASSES; c++)
        if (r->result->classes >> c & 1u)
            sim_say(r->sim, 0, "enabled: %s", fault_word((enum fault_class)c));
    for (uint32_t i = 0; i < FEATURE_COUNT; i++)
        if (r->features >> i & 1u)
            sim_say(r->sim, 0, "feature: %s", feature_word((enum feature)i));
}

/* How long a message, or a disk, takes: a rack, a busy rack, a house, two towns. */
static const struct {
    uint64_t min_us, max_us;
} paces[] = {{100, 500}, {100, 3000}, {500, 10000}, {10000, 30000}};

void run_set_up(struct run *r)
{
    const struct run_config *config = r->config;
    bool datacenters = run_has_datacenters(config);
    bool causal = config->workload != WORKLOAD_PLAIN && !config->scenario;
    struct prng prng; /* for the choice of a world; the world has its own */
    prng_init(&prng, config->seed ^ UINT64_C(0x9e3779b97f4a7c15));
    uint32_t any_nodes = 3 + (uint32_t)prng_below(&prng, 7);
    r->founders = config->nodes ? config->nodes : config->scenario ? config->scenario->nodes : any_nodes;
    r->nodes = r->founders + (config->scenario ? STORY_SPARES : SPARES);
    if (datacenters) {
        r->founders = sites_layout_of(config->seed)->founders;
        r->nodes = (uint32_t)strlen(sites_layout_of(config->seed)->nodes);
    }
    r->result->nodes = r->founders;
    choose_faults(r, &prng, datacenters);
    loads_choose(r, datacenters);
    uint32_t net = (uint32_t)prng_below(&prng, 4), disk = (uint32_t)prng_below(&prng, 4);
    if (config->scenario)
        net = disk = 0;
    /* What is compared all the time hides what was never written; so half the runs are without. */
    r->repairs = config->scenario || config->workload == WORKLOAD_RECOVERY || prng_below(&prng, 2);
    /* In real time a row may be a minute old, and a purge waits for longer: no run would see the end of one.
     * Any age does for the proof, so long as it is the same everywhere (server/repair/purge.h). */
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
        .partitions = causal || datacenters ? CAUSAL_PARTITIONS : 64,
        .delay_min_us = paces[net].min_us,
        .delay_max_us = paces[net].max_us,
        .site_delay_us = datacenters ? 20000 + prng_below(&prng, 60000) : 0,
        .disk_min_us = 0,
        .disk_max_us = paces[disk].max_us,
        .sync = config->scenario ? SIM_SYNC_ALWAYS : choose_sync(&prng),
        .batching = has_batching(config),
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
        .lost = loads_lost,
        .rolled_back = loads_rolled_back,
        .torn = loads_torn,
        .lost_arg = r,
        .witness = &r->witness,
        .ring_changes = loads_ring_changes,
        .ring_changes_arg = r,
    };
    if (config->workload >= WORKLOAD_ORDERING && !config->scenario) {
        add_reordering_faults(r, &prng);
        if (!datacenters)
            choose_factor(r, &world, &prng);
    }
    if ((r->loads & (LOAD_BIT(BANK) | LOAD_BIT(ORDERING) | LOAD_BIT(LEASES) | LOAD_BIT(LOCKS) |
                     LOAD_BIT(PREFIXES)) ||
         config->workload == WORKLOAD_PAGED) &&
        !config->scenario)
        spare_commits(r, &world);
    if (config->workload == WORKLOAD_SWARM) {
        /* The paged load cannot tell a page that these faults have lost from one that was wrongly collected. */
        if (r->result->classes & (FAULT_BIT(RESTORE) | FAULT_BIT(SNAPSHOTS) |
                                  (world.sync == SIM_SYNC_ALWAYS ? 0 : FAULT_BIT(POWER))))
            r->loads &= ~LOAD_BIT(PAGED);
        choose_tables(r, &world);
        choose_keep_expired(r, &world);
    }
    scenario_set_timers(config->scenario, &world);
    r->witness.unique = !config->scenario;
    r->sim = sim_create(&world);
    if (r->calm && !datacenters)
        served_spread_out(r->sim, config->seed);
    uint32_t clients = 2 + (uint32_t)prng_below(&prng, 4);
    uint64_t gap_us = (500000 + prng_below(&prng, 5000000)) / (causal ? 2 : 1);
    if (config->workload == WORKLOAD_COMMIT) /* That workload has faults of its own, which need quiet keys. */
        gap_us *= 8;
    for (uint32_t i = 0; config->plan && i < config->plan->count; i++)
        if (config->plan->steps[i].client > clients)
            clients = config->plan->steps[i].client;
    r->faults = faults_create(r->sim, r->result->classes, gap_us);
    if (datacenters)
        r->sites = sites_create(r->sim, r->faults,
                                r->result->classes | (r->calm ? 0 : config->classes & FAULT_BIT(PARTITION)));
    r->workload = workload_create(r->sim, clients, loads_side_ops(r), (uint64_t)config->seconds * 1000000);
    for (uint32_t i = 2; i <= clients && config->workload == WORKLOAD_SWARM; i++)
        sim_kv_place(workload_client(r->workload, i), 1 + (uint32_t)prng_below(&prng, r->founders));
    describe_run(r, clients);
}
