/* Which clients work in a run. A workload of `kvsim --workload` is a preset of loads, except that `swarm` draws them. */
#include "sim/workloads/commit.h"
#include "sim/workloads/ordering.h"
#include "sim/run_internal.h"

#define WATCHED_EVERY 5u /* Watchers are costly, so only one ordering run in this many has them. */

#define RACING_FEATURES                                                                       \
    (FEATURE_BIT(PLAIN) | FEATURE_BIT(STRICT) | FEATURE_BIT(CONDITIONAL) | FEATURE_BIT(TTL) | \
     FEATURE_BIT(TRANSACTION))

static const struct {
    const char *name;
    uint32_t loads;
    struct run_size size;
} PRESETS[WORKLOAD_COUNT] = {
    [WORKLOAD_PLAIN] = {"plain", LOAD_BIT(REGISTERS) | LOAD_BIT(WATCHERS), {1200, 45}},
    [WORKLOAD_CAUSAL] = {"causal", LOAD_BIT(MERGEABLE), {300, 25}},
    [WORKLOAD_SESSION] = {"session", LOAD_BIT(SESSIONS), {600, 25}},
    [WORKLOAD_BANK] = {"bank", LOAD_BIT(BANK) | LOAD_BIT(WATCHERS), {600, 25}},
    [WORKLOAD_ORDERING] = {"ordering", LOAD_BIT(ORDERING), {400, 16}},
    [WORKLOAD_COMMIT] = {"commit", LOAD_BIT(ORDERING), {600, 80}},
    [WORKLOAD_PAGED] = {"paged", LOAD_BIT(PAGED), {60, 6}},
    [WORKLOAD_LEASES] = {"leases", LOAD_BIT(LEASES), {300, 30}},
    [WORKLOAD_SWARM] = {"swarm", LOAD_BIT(ORDERING), {300, 16}},
    [WORKLOAD_RECOVERY] = {"recovery", LOAD_BIT(REGISTERS) | LOAD_BIT(MERGEABLE) | LOAD_BIT(BANK), {100, 10}},
    [WORKLOAD_LOCKS] = {"locks", LOAD_BIT(LOCKS), {300, 30}},
    [WORKLOAD_PREFIXES] = {"prefixes", LOAD_BIT(PREFIXES), {600, 25}},
};

/* A swarm run that has the features of a load adds that load in one of `every` cases. */
static const struct {
    uint32_t needs, every;
} LOADS[LOAD_COUNT] = {
    [LOAD_REGISTERS] = {FEATURE_BIT(STRICT) | FEATURE_BIT(SCAN), 2},
    [LOAD_MERGEABLE] = {FEATURE_BIT(MERGEABLE), 1},
    [LOAD_SESSIONS] = {FEATURE_BIT(SESSION) | FEATURE_BIT(ONE), 2},
    [LOAD_BANK] = {FEATURE_BIT(TRANSACTION) | FEATURE_BIT(CONDITIONAL), 4},
    [LOAD_ORDERING] = {0, 1},
    [LOAD_WATCHERS] = {FEATURE_BIT(WATCH), 1},
    [LOAD_LOCAL] = {FEATURE_BIT(LOCAL), 2},
    [LOAD_PAGED] = {FEATURE_BIT(GATEWAY) | FEATURE_BIT(TRANSACTION), 4},
    [LOAD_LEASES] = {FEATURE_BIT(TTL) | FEATURE_BIT(CONDITIONAL), 3},
    [LOAD_OLD_KEYS] = {FEATURE_BIT(PLAIN), 2},
};

const char *run_workload_name(enum run_workload workload)
{
    return PRESETS[workload].name;
}

struct run_size run_default_size(enum run_workload workload)
{
    return PRESETS[workload].size;
}

static void draw_swarm(struct run *r, struct prng *prng, bool datacenters)
{
    r->features = (uint32_t)prng_u64(prng) & FEATURE_ALL;
    r->features |= (uint32_t)prng_u64(prng) & (RACING_FEATURES | FEATURE_BIT(LOCAL));
    r->features &= datacenters ? FEATURE_ALL : ~FEATURE_BIT(LOCAL);
    for (uint32_t i = 0; i < LOAD_LOCKS; i++)
        if (prng_below(prng, LOADS[i].every) == 0 && !(LOADS[i].needs & ~r->features))
            r->loads |= UINT32_C(1) << i;
    if (r->loads & LOAD_BIT(BANK)) /* The two loads use the same keys, with other values. */
        r->loads &= ~LOAD_BIT(ORDERING);
}

void loads_choose(struct run *r, bool datacenters)
{
    const struct run_config *config = r->config;
    struct prng prng;
    prng_init(&prng, config->seed ^ UINT64_C(0x10ad5));
    r->loads = PRESETS[config->workload].loads;
    if (config->workload == WORKLOAD_SWARM)
        draw_swarm(r, &prng, datacenters);
    else if (datacenters && config->workload != WORKLOAD_RECOVERY)
        r->loads |= LOAD_BIT(LOCAL);
    if (config->workload == WORKLOAD_ORDERING) {
        r->features =
            RACING_FEATURES | ((uint32_t)prng_u64(&prng) & (FEATURE_BIT(ONE) | FEATURE_BIT(GATEWAY)));
        r->loads |= config->seed % WATCHED_EVERY == 0 ? LOAD_BIT(WATCHERS) : 0;
    }
    if (config->workload == WORKLOAD_COMMIT)
        r->features = RACING_FEATURES;
    if (config->topology == TOPOLOGY_CENTRAL)
        r->loads &= ~LOAD_BIT(WATCHERS);
}

uint32_t loads_side_ops(const struct run *r)
{
    return r->config->ops / (r->config->workload == WORKLOAD_SWARM ? 2 : 1);
}

/* These loads have drawn operations (sim/plan.h), so a run that follows a plan must create them in the same way. */
static void begin_drawn(struct run *r)
{
    uint64_t us = (uint64_t)r->config->seconds * 1000000;
    if (r->loads & LOAD_BIT(ORDERING)) {
        plan_seed(r->sim, &(struct plan_step){0});
        r->bank = ordering_create(r->sim, r->config->ops, us, r->calm, r->features);
    }
    if (r->config->workload == WORKLOAD_COMMIT)
        r->commit = commit_load_create(r->bank, r->faults);
    if (r->loads & LOAD_BIT(BANK))
        r->bank = bank_create(r->sim, r->config->ops, us, r->calm);
    if (r->loads & LOAD_BIT(SESSIONS))
        r->sessions = sessions_create(r->sim, loads_side_ops(r), us, r->features);
    if (r->loads & LOAD_BIT(LOCAL))
        r->sites_load = sites_load_create(r->sim, us, !(r->result->classes & ~FAULT_OF_SITES));
}

void loads_begin(struct run *r, uint64_t us)
{
    if (r->loads & LOAD_BIT(OLD_KEYS) && !r->early)
        r->old_keys = old_keys_create(r, us);
    begin_drawn(r);
    if (r->loads & LOAD_BIT(PAGED))
        r->paged = paged_create(r, us);
    if (r->loads & LOAD_BIT(LEASES))
        r->leases = leases_create(r, us);
    if (r->loads & LOAD_BIT(LOCKS))
        r->locks = locks_create(r, us);
    if (r->loads & LOAD_BIT(PREFIXES))
        r->prefixes = prefixes_create(r, us);
    uint32_t random = r->config->plan ? 0 : r->loads;
    if (random & LOAD_BIT(MERGEABLE))
        mergeable_begin(run_mergeable(r), loads_side_ops(r), us);
    if (random & LOAD_BIT(REGISTERS))
        workload_begin(r->workload);
    /* Without anti-entropy, health promises nothing. Nor does it cover the writes that a disaster destroys. */
    if (r->repairs && r->config->workload != WORKLOAD_RECOVERY &&
        r->loads & (LOAD_BIT(REGISTERS) | LOAD_BIT(ORDERING)))
        r->sim->health = health_judge_create(r->sim);
    if (random & LOAD_BIT(WATCHERS)) {
        r->followed = followed_create(r->sim, us);
        plan_append(r->config->record, (struct plan_step){.at_us = sim_now_us(r->sim), .action = PLAN_WATCH});
    }
}

void loads_end(struct run *r)
{
    workload_look(r->workload);
    workload_end(r->workload);
    paged_end(r->paged);
    leases_end(r->leases);
    prefixes_end(r->prefixes);
    if (r->mergeable)
        mergeable_end(r->mergeable);
    if (r->sessions)
        sessions_end(r->sessions);
    if (r->bank)
        bank_end(r->bank);
}

uint32_t loads_pending(const struct run *r)
{
    return workload_pending(r->workload) + (r->mergeable ? mergeable_counts(r->mergeable).pending : 0) +
           (r->sessions ? sessions_counts(r->sessions).pending : 0) +
           (r->sites_load ? sites_load_pending(r->sites_load) : 0);
}

void loads_destroy(struct run *r)
{
    struct run_result *out = r->result;
    paged_destroy(r->paged);
    r->paged = NULL;
    leases_destroy(r->leases);
    r->leases = NULL;
    locks_destroy(r->locks);
    r->locks = NULL;
    prefixes_destroy(r->prefixes);
    r->prefixes = NULL;
    old_keys_destroy(r->old_keys);
    r->old_keys = NULL;
    out->ops += workload_done(r->workload);
    out->ops_ok += workload_ok(r->workload);
    out->ops_judged += workload_judged(r->workload);
    if (r->mergeable) {
        out->ops += mergeable_counts(r->mergeable).done;
        out->ops_ok += mergeable_counts(r->mergeable).ok;
        out->ops_refused += mergeable_counts(r->mergeable).wrong_type;
        out->ops_judged += mergeable_counts(r->mergeable).judged;
    }
    workload_destroy(r->workload);
    r->workload = NULL;
    if (r->sessions) {
        out->ops += sessions_counts(r->sessions).done;
        out->ops_ok += sessions_counts(r->sessions).ok;
        out->ops_refused += sessions_counts(r->sessions).retired;
    }
    out->ops += bank_counts(r->bank).done;
    out->ops_ok += bank_counts(r->bank).ok;
    commit_load_destroy(r->commit);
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

/* Transactions survive a wiped or damaged disk, but neither a rollback nor the loss of unsynced writes. */
static bool may_lose_commits(const struct sim *s)
{
    return s->tally.counts[TALLY_RESTORE_HEARD] ||
           (s->tally.counts[TALLY_POWER_CUT] && s->config.sync != SIM_SYNC_ALWAYS);
}

static bool rolls_many_disks_back(const struct sim *s)
{
    return s->tally.counts[TALLY_SNAPSHOTS] && s->tally.counts[TALLY_RESTORED];
}

void loads_rolled_back(struct bytes key, void *arg)
{
    const struct run *r = arg;
    if (r->workload)
        workload_rolled_back(r->workload, key);
    if (r->bank)
        bank_lost(r->bank, key);
    if (r->prefixes)
        prefixes_lost(r->prefixes);
    old_keys_lost(r->old_keys, key);
}

void loads_lost(struct bytes key, bool wiped, void *arg)
{
    const struct run *r = arg;
    if (r->workload)
        workload_lost(r->workload, key, wiped && !rolls_many_disks_back(r->sim));
    if (r->bank && may_lose_commits(r->sim))
        bank_lost(r->bank, key);
    if (r->leases && may_lose_commits(r->sim))
        leases_lost(r->leases, key);
    if (r->locks && may_lose_commits(r->sim))
        locks_lost(r->locks, key);
    if (r->prefixes && may_lose_commits(r->sim))
        prefixes_lost(r->prefixes);
    ordering_lost(r->bank, key);
    paged_lost(r->paged, key);
    old_keys_lost(r->old_keys, key);
    /* A tombstone that was collected between two snapshots is missing from all of them. */
    bool is_total = r->mergeable && rolls_many_disks_back(r->sim) &&
                    witness_may_be_purged(&r->witness, key, (struct stamp){0});
    for (uint32_t i = 0; r->mergeable && i < (is_total ? REPLICAS_MAX : 1); i++)
        mergeable_lost(r->mergeable, key, wiped || is_total);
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
void loads_torn(struct bytes key, void *arg)
{
    const struct run *r = arg;
    ordering_lost(r->bank, key);
    paged_lost(r->paged, key);
    if (r->mergeable)
        mergeable_lost(r->mergeable, key, true);
    if (r->sessions)
        sessions_lost(r->sessions, key);
    if (r->sites_load)
        sites_load_lost(r->sites_load, key);
}

/* What was told holds until the ring is another, and under that one, too. */
void loads_ring_changes(void *arg)
{
    const struct run *r = arg;
    if (r->workload)
        workload_look(r->workload);
    if (r->sites_load)
        sites_load_look(r->sites_load);
}
