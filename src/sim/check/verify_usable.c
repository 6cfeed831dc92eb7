/* The invariant `usable`: once the faults have ended, the cluster works again without an operator's help.
 *
 * Exemption: a key that has no majority, because a node is dead and the operator has left machines of a retiring site stopped. */
#include "sim/run_internal.h"
#include "model/majority.h"

#define HEALTHY_LIMIT_US MENDED_LIMIT_US
#define QUIET_US         UINT64_C(3000000)

struct probe {
    bool done;
    int status;
};

static void on_probed(const struct kv_result *result, void *probe)
{
    *(struct probe *)probe = (struct probe){true, result->status};
}

/* A read in a Paxos round needs all that a conditional write needs, but leaves the key's history alone. */
static int probe_key(struct run *r, struct sim_kv *kv, struct bytes key)
{
    struct probe probe = {0};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = key,
                                 .update = &(struct kv_update){.what = KV_READ},
                                 .callback.result = on_probed,
                                 .arg = &probe};
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK &&
              sim_run_until(r->sim, sim_is_true, &probe.done, RING_LIMIT_US));
    return probe.status;
}

/* A node whose join was undone needs an operator to empty its disk, so it stays down until the dead machines are removed. */
static void wait_a_moment(struct run *r)
{
    for (uint32_t i = 1; i <= r->nodes; i++)
        if (!sim_store_refused(r->sim, i))
            faults_revive(r->faults, i);
    sim_run(r->sim, REVIVE_US);
}

/* All keys together get SETTLE_LIMIT_US for the resolution of locks and for reconnecting. */
/* The operator does not restart the machines of a site that retires, which can leave a key without a majority. */
static bool is_retired_below_majority(struct sim *s, struct bytes key)
{
    const struct ring *ring = sim_ring(s);
    uint32_t homes[REPLICAS_MAX], count = ring_homes(ring, ring_partition(ring, key_token(key)), homes);
    uint32_t running = 0, retired = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t node = sim_ring_process(s, ring, homes[i]);
        if (node && sim_node(s, node))
            running++;
        else
            retired += ring_value_retires(&ring->value, ring_datacenter_of(ring, homes[i]));
    }
    return running < majority_of(count) && running + retired >= majority_of(count);
}

static void verify_keys(struct run *r, const char *when)
{
    struct sim_kv *kv = sim_kv_create(r->sim);
    uint64_t lost_us = 0;
    for (uint32_t k = 0; k < run_key_count(r) && !run_failed(r);) {
        struct bytes key = run_key(r, k);
        uint64_t began_us = r->sim->now_us;
        int status = probe_key(r, kv, key);
        if (status == KV_OK || status == KV_E_NOT_FOUND || status == KV_E_WRONG_TYPE ||
            is_retired_below_majority(r->sim, key)) {
            k++;
        } else if (lost_us < SETTLE_LIMIT_US) {
            wait_a_moment(r);
            lost_us += r->sim->now_us - began_us;
        } else {
            observe_violation(r->sim, "usable", key, 0, 0);
            run_violated(r, "usable", "%s, conditional writes of %.*s end as %s for %llu ms", when,
                         (int)key.len, (const char *)key.data, kv_error_word(status),
                         (unsigned long long)(lost_us / 1000));
        }
    }
    sim_kv_destroy(kv);
}

void run_verify_usable(struct run *r)
{
    if (r->config->workload >= WORKLOAD_SWARM && !r->config->scenario)
        verify_keys(r, "after all faults have ended");
}

static bool is_quiet(const struct sim *s)
{
    return sim_ring(s)->value.phase == RING_STABLE && s->now_us >= s->rings.changed_us + QUIET_US;
}

/* A change that needs a dead member may wait in the queue, but none may stay half done. */
void run_verify_survivors(struct run *r)
{
    struct ring_operator *ring_operator = faults_operator(r->faults);
    if (!operator_has_postponed(ring_operator))
        return;
    for (uint64_t us = 0; us < RING_LIMIT_US && !is_quiet(r->sim); us += REVIVE_US) {
        wait_a_moment(r);
    }
    if (!is_quiet(r->sim))
        run_violated(r, "ring",
                     "while a minority stays dead, the change of epoch %llu is neither finished nor undone "
                     "after %llu ms",
                     (unsigned long long)sim_ring(r->sim)->value.epoch,
                     (unsigned long long)(RING_LIMIT_US / 1000));
    verify_keys(r, "while a minority stays dead");
    operator_resume(ring_operator);
}

/* Where there is a hub, clients ask only the hub for a report. */
static uint32_t unhealthy_node(const struct run *r)
{
    struct sim *s = r->sim;
    for (uint32_t i = 1; i <= (s->config.topology == TOPOLOGY_RING ? r->nodes : SIM_HUB); i++)
        if (sim_node(s, i) && sim_member(s, i) && node_serving(sim_node(s, i)) &&
            sim_look_least_copies(sim_node(s, i)) < sim_ring(s)->homes)
            return i;
    return 0;
}

void run_verify_healthy(struct run *r)
{
    if (r->config->scenario || !r->repairs)
        return;
    for (uint64_t us = 0; us < HEALTHY_LIMIT_US && unhealthy_node(r); us += EQUAL_LOOK_US)
        sim_run(r->sim, EQUAL_LOOK_US);
    if (unhealthy_node(r))
        run_violated(r, "usable",
                     "%llu ms after the replicas became equal, n%u still reports missing replicas",
                     (unsigned long long)(HEALTHY_LIMIT_US / 1000), unhealthy_node(r));
}
