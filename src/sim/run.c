#include "sim/run.h"

#include <stdarg.h>
#include <stdio.h>

#include "sim/workloads/ordering.h"
#include "sim/run_internal.h"

#define FORM_LIMIT_US UINT64_C(60000000)

const char *const run_invariants[] = {
    "formed",    "alive",     "members", "ring",      "converged", "placed",   "settled",   "crossed",
    "purged",    "risen",     "stamped", "bounded",   "clock",     "durable",  "own",       "linear",
    "absent",    "scanned",   "updated", "followed",  "served",    "health",   "siblings",  "counted",
    "add_wins",  "dots",      "pruned",  "session",   "serial",    "isolated", "unlocked",  "fresh",
    "marked",    "merged",    "kept",    "local",     "filled",    "usable",   "recovered", "whole",
    "reclaimed", "versioned", "dropped", "exclusive", "atomic",    "present",  "fair",      "sorted",
    "instant",   "scenario",  NULL};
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
    "a plain get, a scan or a watcher never sees a lock, or an uncommitted write of a transaction on several "
    "keys. A get with a majority never sees a conditional write that is refused",
    "after all faults have ended, the nodes remove all locks, and every client can commit a transaction",
    "a plain read that can reach a majority returns the latest ordered write or a newer one",
    "an ordered put is on a majority of the replicas, and a put is unordered only for a reason",
    "an unordered put never replaces an ordered write or delete that has a later timestamp",
    "only a write with a later timestamp discards a put; a lock or an aborted transaction never does",
    "a local quorum counts only replicas in its own data centre, and never waits for another one",
    "while replicas are added and removed, none is read that lacks a key which all replicas had",
    "after all faults have ended, every key takes conditional writes, also while a minority stays dead, and "
    "health settles",
    "after the loss of any nodes, the advice of health leads to a healthy cluster that has every surviving "
    "committed version",
    "a paged collection holds what was written, and its pages are on a majority and not collected",
    "after all faults have ended, the pages and tickets that no collection uses are deleted",
    "linearizable requests never report one version for two values, or two versions for one write",
    "an expired value becomes a tombstone only long after a majority has seen it expire, and keeps its "
    "version",
    "a lock's tokens only grow, and its leases never overlap. After all faults have ended, every contender "
    "gets the lock",
    "once a get has returned a write of a transaction, no later get with a majority returns the state before "
    "it",
    "a get never reports a key absent that was on all its replicas and has not been deleted",
    "without faults, waiters get a lock in the order of their arrival, and a dead one delays them only "
    "briefly",
    "the pages of a range have no key twice or out of order, and a complete range agrees with the strict "
    "writes before it",
    "a consistent listing shows a state that its prefix had, with no part of a transaction and no key "
    "missing",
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

/* ---- forming ---- */

static bool is_ready(struct sim *s, void *arg)
{
    const struct run *r = arg;
    for (uint32_t i = 1; i <= r->founders; i++)
        if (!sim_node(s, i) || !sim_look_ready(sim_node(s, i), sim_mono_us(s, i)))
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

static void suffer(struct run *r)
{
    uint64_t us = (uint64_t)r->config->seconds * 1000000;
    const struct plan *plan = r->config->plan;
    if (plan && plan->heal_us)
        us = plan->heal_us > sim_now_us(r->sim) ? plan->heal_us - sim_now_us(r->sim) : 0;
    if (r->config->record)
        r->config->record->heal_us = sim_now_us(r->sim) + us;
    loads_begin(r, us);
    if (r->sites && !plan)
        sites_begin(r->sites);
    if (!r->early)
        begin_faults(r);
    r->sim->served.watching = r->calm;
    sim_run(r->sim, r->config->workload == WORKLOAD_RECOVERY ? us * 2 / 3 : us);
    r->sim->served.watching = false;
    if (r->sites)
        sites_end(r->sites);
    if (r->sim->served.failure[0]) {
        ordering_report_violation(r);
        run_violated(r, "served", "%s", r->sim->served.failure);
    }
}

/* ---- one run ---- */

static void tear_down(struct run *r)
{
    struct run_result *out = r->result;
    out->trace = sim_trace(r->sim);
    out->virtual_us = sim_now_us(r->sim);
    out->tally = *sim_tally(r->sim);
    for (uint32_t i = 1; i <= r->nodes; i++)
        if (sim_node(r->sim, i))
            sim_look_counters(sim_node(r->sim, i), &out->tally);
    out->coverage = r->sim->coverage;
    loads_destroy(r);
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
    run_set_up(&r);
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
        (config->workload == WORKLOAD_RECOVERY && !config->scenario ? run_disaster : run_verify)(&r);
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
