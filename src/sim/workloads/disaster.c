/* The end of a run of the workload `recovery`. Any proper subset of the nodes is lost for good, at any step of a ring change. An
 * operator then does what the nodes advise, and the invariant `recovered` judges the result.
 *
 * A version is owed if a survivor has it and a majority of the replicas had it. A forced recovery owes every version that its
 * members hold, committed or not.
 *
 * The survivor must still have the version DETECTION_US after the loss. This workload judges no client histories. */
#include <stdio.h>
#include <stdlib.h>

#include "model/causal/causal.h"
#include "model/majority.h"
#include "server/node/ring_change/advice.h"
#include "ring/recover.h"
#include "sim/world/fault_state.h"
#include "sim/world/look.h"
#include "sim/run_internal.h"

#define PATIENCE_US  UINT64_C(8000000) /* The operator looks this often. */
#define DETECTION_US UINT64_C(4000000)
#define CHANGES                                                                                     \
    (FAULT_BIT(JOIN) | FAULT_BIT(LEAVE) | FAULT_BIT(WEIGHT) | FAULT_BIT(REMOVE) | FAULT_BIT(WIPE) | \
     FAULT_OF_SITES)

struct disaster {
    struct run *run;
    struct sim *sim;
    uint32_t client;
    uint32_t keys;
    struct row *owed; /* By key and node. */
};

static bool includes(const struct row *row, const struct row *part)
{
    struct row merged = row_absent();
    enum merge_result result;
    KV_ASSERT((!row || row_merge(&merged, row, NULL) == KV_OK) && row_merge(&merged, part, &result) == KV_OK);
    row_release(&merged);
    return result == MERGE_FIRST;
}

static uint32_t replicas_with(struct sim *s, struct bytes key, const struct row *row)
{
    const struct ring *ring = sim_ring(s);
    uint32_t homes[REPLICAS_MAX], count = 0;
    for (uint32_t i = ring_homes(ring, ring_partition(ring, key_token(key)), homes); i-- > 0;) {
        uint32_t node = sim_ring_process(s, ring, homes[i]);
        count += node && includes(sim_store_row(sim_store(s, node), key), row);
    }
    return count;
}

static struct row *owed_by(const struct disaster *d, uint32_t key, uint32_t node)
{
    return &d->owed[(size_t)key * d->run->nodes + node - 1];
}

static void forgive(struct disaster *d, uint32_t key, uint32_t node)
{
    row_release(owed_by(d, key, node));
    *owed_by(d, key, node) = row_absent();
}

static void note_owed(struct disaster *d, uint32_t node, uint32_t least_replicas)
{
    for (uint32_t k = 0; k < d->keys; k++) {
        struct bytes key = run_key(d->run, k);
        const struct row *row = sim_store_row(sim_store(d->sim, node), key);
        if (row && replicas_with(d->sim, key, row) >= least_replicas)
            KV_ASSERT(row_merge(owed_by(d, k, node), row, NULL) == KV_OK);
    }
}

/* ---- The loss ---- */

static bool has_epoch(struct sim *s, void *epoch)
{
    return sim_ring(s)->value.epoch >= *(const uint64_t *)epoch;
}

static void run_into_a_change(struct disaster *d)
{
    uint64_t epoch = sim_ring(d->sim)->value.epoch + sim_between(d->sim, 1, 4);
    for (uint32_t tries = 0; tries < 4 && !has_epoch(d->sim, &epoch); tries++) {
        faults_draw(d->run->faults, CHANGES);
        (void)sim_run_until(d->sim, has_epoch, &epoch, REVIVE_US);
    }
    sim_run(d->sim, sim_between(d->sim, 0, UINT64_C(1) << sim_between(d->sim, 0, 17)));
}

/* Whether the node runs, and its own ring counts its store as a survivor's. */
static bool holds_data(struct sim *s, uint32_t node)
{
    const struct ring_value *v = sim_node(s, node) ? node_ring_value(sim_node(s, node)) : NULL;
    const struct member *m = v ? ring_value_find_name(v, sim_setup(s, node)->name) : NULL;
    return m && m->store_id == sim_store_id(sim_store(s, node)) && !ring_recover_loses(v, m, "");
}

static bool is_on_living_replica(struct sim *s, struct bytes key, const struct row *row)
{
    const struct ring *ring = sim_ring(s);
    uint32_t homes[REPLICAS_MAX];
    for (uint32_t i = ring_homes(ring, ring_partition(ring, key_token(key)), homes); i-- > 0;) {
        uint32_t node = sim_ring_process(s, ring, homes[i]);
        if (node && holds_data(s, node) && includes(sim_store_row(sim_store(s, node), key), row))
            return true;
    }
    return false;
}

/* A copy that was handed over and dropped does not survive a later loss. The living replica owes that version instead. */
static void forgive_handed_over(struct disaster *d, uint32_t node)
{
    for (uint32_t k = 0; k < d->keys; k++) {
        struct bytes key = run_key(d->run, k);
        const struct row *row = owed_by(d, k, node);
        if (!row_is_absent(row) && !sim_store_row(sim_store(d->sim, node), key) &&
            is_on_living_replica(d->sim, key, row))
            forgive(d, k, node);
    }
}

/* One member that is not leaving is spared, so that the subset is a proper one. */
static void lose_some(struct disaster *d, uint64_t percent)
{
    struct sim *s = d->sim;
    uint32_t spared = 0, first = (uint32_t)sim_between(s, 1, d->run->nodes);
    for (uint32_t i = 0; i < d->run->nodes && !spared; i++) {
        uint32_t node = 1 + (first + i) % d->run->nodes;
        spared = holds_data(s, node) && faults_is_staying(d->run->faults, node) ? node : 0;
    }
    for (uint32_t node = 1; spared && node <= d->run->nodes; node++) {
        if (node == spared || !d->run->faults->born[node] || sim_between(s, 1, 100) > percent)
            continue;
        sim_say(s, node, "the machine is lost for good");
        s->tally.counts[TALLY_ABANDONED]++;
        d->run->faults->lost[node] = true;
        sim_kill(s, node);
        for (uint32_t k = 0; k < d->keys; k++)
            forgive(d, k, node);
    }
}

/* Until it notices the deaths, a node acts on what the lost nodes have acknowledged: it deletes a delivered hint, or completes its
 * departure. Those copies have not survived. */
static void await_detection(struct disaster *d)
{
    sim_run(d->sim, DETECTION_US);
    for (uint32_t node = 1; node <= d->run->nodes; node++) {
        int status;
        bool has_left = sim_exited(d->sim, node, &status) && status == KV_OK;
        for (uint32_t k = 0; k < d->keys; k++) {
            const struct row *row = sim_store_row(sim_store(d->sim, node), run_key(d->run, k));
            if (has_left || !row || !includes(row, owed_by(d, k, node)))
                forgive(d, k, node);
        }
    }
}

static bool is_on_lost_machine(const struct disaster *d, struct bytes key, const struct row *row)
{
    for (uint32_t node = 1; node <= d->run->nodes; node++)
        if (d->run->faults->lost[node] && includes(sim_store_row(sim_store(d->sim, node), key), row))
            return true;
    return false;
}

/* The same holds for a loss during a recovery. The survivors are busy handing rows over, so only the copies that they have
 * entrusted to a lost machine are forgiven. */
static void await_second_detection(struct disaster *d)
{
    sim_run(d->sim, DETECTION_US);
    for (uint32_t node = 1; node <= d->run->nodes; node++) {
        for (uint32_t k = 0; k < d->keys; k++) {
            struct bytes key = run_key(d->run, k);
            const struct row *row = owed_by(d, k, node);
            if (!row_is_absent(row) && !sim_store_row(sim_store(d->sim, node), key) &&
                is_on_lost_machine(d, key, row))
                forgive(d, k, node);
        }
    }
}

/* ---- The operator ---- */

static uint64_t own_epoch(struct sim *s, uint32_t node)
{
    return node && sim_node(s, node) && node_ring(sim_node(s, node))
               ? node_ring(sim_node(s, node))->value.epoch
               : 0;
}

static uint32_t node_to_ask(const struct disaster *d)
{
    uint32_t best = 0;
    if (d->sim->config.topology != TOPOLOGY_RING)
        return own_epoch(d->sim, SIM_HUB) ? SIM_HUB : 0;
    for (uint32_t node = 1; node <= d->run->nodes; node++)
        if (holds_data(d->sim, node) && own_epoch(d->sim, node) > own_epoch(d->sim, best))
            best = node;
    return best;
}

static void replace_hub(struct disaster *d)
{
    sim_wipe(d->sim, SIM_HUB);
    d->run->faults->lost[SIM_HUB] = false;
    for (uint32_t node = 1; node <= d->run->nodes; node++)
        if (holds_data(d->sim, node))
            sim_setup(d->sim, SIM_HUB)->told = sim_setup(d->sim, node)->addr;
    d->sim->processes[SIM_HUB].others[0] = sim_setup(d->sim, SIM_HUB)->told;
    d->sim->processes[SIM_HUB].others_count = 1;
}

static void force_recovery(struct disaster *d, uint32_t asked)
{
    struct sim *s = d->sim;
    const struct ring *ring = node_ring(sim_node(s, asked));
    struct buf lost = {0};
    uint32_t survivors[SIM_NODES_MAX], count = 0;
    KV_ASSERT(buf_printf(&lost, ",") == KV_OK);
    for (uint32_t i = 0; i < ring->value.member_count; i++) {
        const struct member *m = &ring->value.members[i];
        uint32_t node = sim_ring_process(s, ring, m->id);
        if (ring_recover_loses(&ring->value, m, ""))
            continue;
        if (node && holds_data(s, node))
            survivors[count++] = node;
        else
            KV_ASSERT(buf_printf(&lost, "%s,", m->name) == KV_OK);
    }
    sim_say(s, asked, "the operator recovers without %s", (const char *)lost.data);
    int status = sim_wait(s, sim_recover(s, d->client, asked, (const char *)lost.data))->status;
    buf_deinit(&lost);
    for (uint32_t i = 0; status == KV_OK && i < count; i++) {
        forgive_handed_over(d, survivors[i]);
        note_owed(d, survivors[i], 0);
    }
    s->tally.counts[TALLY_RECOVERY] += status == KV_OK;

    /* A second failure strikes some recoveries. */
    sim_run(s, sim_between(s, 0, 300000));
    if (sim_between(s, 1, 4) == 1) {
        sim_kill(s, (uint32_t)sim_between(s, 1, d->run->nodes));
    } else if (sim_between(s, 1, 4) == 1 && sim_ring(s)->value.epoch < 3 * RING_GENERATION_EPOCHS) {
        lose_some(d, 40);
        await_second_detection(d);
    }
}

static void ask_voters(struct disaster *d, const struct ring_change *change)
{
    sim_say(d->sim, 0, "the operator asks for %s of member %u %s", ring_change_kind_name(change->kind),
            change->member, change->datacenter);
    for (uint32_t node = 1; node <= d->run->nodes; node++)
        if (holds_data(d->sim, node) &&
            sim_wait(d->sim, sim_change(d->sim, d->client, node, change, NULL))->status == KV_OK)
            return;
}

static bool all_are_gone(const struct disaster *d, const struct ring *ring, const struct ring_advice *advice)
{
    for (uint32_t i = 0; i < advice->count; i++) {
        uint32_t node = sim_ring_process(d->sim, ring, ring->value.members[advice->members[i]].id);
        if (node && sim_node(d->sim, node) && sim_member(d->sim, node))
            return false;
    }
    return true;
}

/* Returns whether there is nothing left to do. */
static bool follow_advice(struct disaster *d, uint32_t asked)
{
    const struct ring *ring = node_ring(sim_node(d->sim, asked));
    const struct ring_value *v = &ring->value;
    struct ring_advice advice;
    struct ring_change changes[RING_QUEUE_MAX];
    uint32_t count = 0;
    advice_find(sim_node(d->sim, asked), &advice);
    if (advice.command == ADVISE_RECOVER) {
        force_recovery(d, asked);
        return false;
    }
    if (!all_are_gone(d, ring, &advice))
        return false;
    if (advice.command == ADVISE_RETIRE) {
        changes[count++] = (struct ring_change){.kind = RING_RETIRE, .dead = true};
        (void)snprintf(changes[0].datacenter, sizeof changes[0].datacenter, "%s",
                       ring_value_datacenter_name(v, advice.datacenter));
    }
    for (; advice.command == ADVISE_REMOVE && count < advice.count; count++)
        changes[count] =
            (struct ring_change){.kind = RING_REMOVE, .member = v->members[advice.members[count]].id};
    bool is_done = !count && sim_look_least_copies(sim_node(d->sim, asked)) == ring->homes &&
                   v->phase == RING_STABLE && !v->queue_count &&
                   d->sim->now_us > d->sim->rings.changed_us + PATIENCE_US / 2;
    for (uint32_t i = 0; i < count; i++)
        ask_voters(d, &changes[i]);
    return is_done;
}

static void operate(struct disaster *d)
{
    for (uint64_t end_us = d->sim->now_us + RING_LIMIT_US; d->sim->now_us < end_us;) {
        if (d->sim->config.topology != TOPOLOGY_RING && d->run->faults->lost[SIM_HUB])
            replace_hub(d);
        for (uint32_t node = 1; node <= d->run->nodes; node++)
            if (!sim_store_refused(d->sim, node))
                faults_revive(d->run->faults, node);
        sim_run(d->sim, PATIENCE_US);
        uint32_t asked = node_to_ask(d);
        if (asked && follow_advice(d, asked))
            return;
    }
    const struct ring_value *v = &sim_ring(d->sim)->value;
    run_violated(d->run, "recovered",
                 "the advice of the nodes leads nowhere: epoch %llu, phase %u, %u changes queued",
                 (unsigned long long)v->epoch, v->phase, v->queue_count);
}

/* ---- The verdict ---- */

/* The origin of a merged row is a hash, so only the clock value shows whether a collected tombstone covered a row. */
static const struct row *find_missing(const struct disaster *d, struct bytes *key, uint32_t *node)
{
    for (uint32_t k = 0; k < d->keys; k++) {
        *key = run_key(d->run, k);
        for (*node = 1; *node <= d->run->nodes; ++*node) {
            const struct row *row = owed_by(d, k, *node);
            if (!row_is_absent(row) && replicas_with(d->sim, *key, row) < sim_ring(d->sim)->homes &&
                !witness_may_be_purged(&d->run->witness, *key, (struct stamp){.hlc = row->stamp.hlc}))
                return row;
        }
    }
    return NULL;
}

static void verify_owed(struct disaster *d)
{
    struct bytes key;
    uint32_t node;
    for (uint64_t us = 0; us < EQUAL_LIMIT_US && find_missing(d, &key, &node); us += EQUAL_LOOK_US)
        sim_run(d->sim, EQUAL_LOOK_US);
    d->run->result->judged += d->keys;
    const struct row *row = find_missing(d, &key, &node);
    if (!row)
        return;
    observe_violation(d->sim, "recovered", key, node, 0);
    run_violated(d->run, "recovered",
                 "version %llx of %.*s, with the flags %#x, survived on n%u, but only %u replicas have it",
                 (unsigned long long)row->stamp.hlc, (int)key.len, (const char *)key.data, row->flags, node,
                 replicas_with(d->sim, key, row));
}

void run_disaster(struct run *r)
{
    struct disaster d = {.run = r, .sim = r->sim, .client = sim_client(r->sim)};
    run_into_a_change(&d);
    d.keys = run_key_count(r);
    size_t rows = (size_t)d.keys * r->nodes;
    d.owed = sim_must(calloc(rows + 1, sizeof *d.owed));
    for (uint32_t node = 1; node <= r->nodes; node++)
        if (holds_data(r->sim, node) && sim_member(r->sim, node))
            note_owed(&d, node, majority_of(sim_ring(r->sim)->homes));
    lose_some(&d, sim_between(r->sim, 20, 90));
    operator_forget(faults_operator(r->faults));
    loads_end(r);
    faults_heal(r->faults);
    await_detection(&d);
    operate(&d);
    if (!run_failed(r))
        verify_owed(&d);
    if (!run_failed(r))
        run_verify_usable(r);
    if (!run_failed(r))
        run_verify_healthy(r);
    run_verify_nodes(r);
    for (size_t i = 0; i < rows; i++)
        row_release(&d.owed[i]);
    free(d.owed);
}
