/* Faults and operator actions that concern a whole site or the whole cluster. Each checks here that it stays within the guarantees,
 * so that any part of a plan is a valid plan too. */
#include <stdio.h>

#include "sim/world/fault_state.h"
#include "sim/world/operator.h"
#include "sim/world/rings.h"

/* The data centre of one node, according to the newest ring. */
struct site {
    const char *name;
    uint32_t index;
    uint32_t factor, other_replicas; /* After all queued changes. */
    uint32_t staying, other_voters;  /* Members that were neither evicted nor told to leave. */
};

static bool is_in(const struct faults *f, uint32_t node, const struct site *site)
{
    return strcmp(sim_setup(f->sim, node)->datacenter, site->name) == 0;
}

static bool find_site(const struct faults *f, uint32_t node, struct site *site)
{
    const struct ring_value *v = &sim_ring(f->sim)->value;
    *site = (struct site){.name = sim_setup(f->sim, node)->datacenter};
    site->index = ring_value_find_datacenter(v, site->name);
    if (!site->name[0] || site->index == DATACENTER_NONE || ring_value_retires(v, site->index) ||
        f->cluster.site_is_dead || operator_waiting(f->ring_operator))
        return false;
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++)
        *(i == site->index ? &site->factor : &site->other_replicas) += ring_value_target(v, i);
    for (uint32_t i = 1; i <= f->nodes; i++) {
        if (!faults_is_staying(f, i))
            continue;
        site->staying += is_in(f, i, site);
        site->other_voters +=
            !is_in(f, i, site) && ring_value_votes(v, ring_value_find(v, sim_member(f->sim, i)));
    }
    return true;
}

static uint32_t least_factor(const struct faults *f, const struct site *site)
{
    uint32_t total = f->classes & FAULT_LOSSY ? FAULT_SAFE_FACTOR : 1;
    return site->other_replicas < total ? total - site->other_replicas : 0;
}

static bool change_factor(struct faults *f, const struct site *site, uint32_t factor)
{
    struct ring_change change = {.kind = RING_REPLICATION};
    uint32_t least = least_factor(f, site), room = REPLICAS_MAX - site->other_replicas;
    uint32_t most = site->staying < room ? site->staying : room;
    if (least > most)
        return false;
    factor = factor < least ? least : factor > most ? most : factor;
    (void)replication_set(&change.replication, site->name, factor);
    sim_say(f->sim, 0, "the operator sets %s=%u", site->name, factor);
    f->sim->tally.counts[TALLY_FACTOR]++;
    return operator_ask_for(f->ring_operator, &change);
}

static struct ring_change retirement(const struct site *site, bool dead)
{
    struct ring_change change = {.kind = RING_RETIRE, .dead = dead};
    (void)snprintf(change.datacenter, sizeof change.datacenter, "%s", site->name);
    return change;
}

static bool retire(struct faults *f, const struct site *site)
{
    struct ring_change change =
        retirement(site, f->classes & FAULT_LOSSY); /* Most of the site may never return. */
    if (least_factor(f, site) > 0 || site->factor == 0)
        return false;
    sim_say(f->sim, 0, "the operator retires %s", site->name);
    f->sim->tally.counts[TALLY_RETIRE]++;
    return operator_ask_for(f->ring_operator, &change);
}

static void destroy_machine(struct faults *f, uint32_t node)
{
    f->sim->tally.counts[TALLY_ABANDONED]++;
    sim_kill(f->sim, node);
    sim_wipe(f->sim, node);
    f->born[node] = f->lost[node] = true;
    f->wiped = node;
}

static bool lose_node(struct faults *f, uint32_t node)
{
    uint32_t member = sim_member(f->sim, node);
    if (!member || !faults_can_spare(f, node) || sim_ring(f->sim)->homes < FAULT_SAFE_FACTOR)
        return false;
    operator_postpone(f->ring_operator, &(struct ring_change){.kind = RING_REMOVE, .member = member});
    destroy_machine(f, node);
    return true;
}

/* The other sites must keep a majority of the voters and of each key's replicas, also after the queued changes. */
static bool lose_site(struct faults *f, const struct site *site)
{
    const struct ring_value *v = &sim_ring(f->sim)->value;
    uint32_t machines = 0;
    for (uint32_t i = 1; i <= f->nodes; i++)
        machines += is_in(f, i, site);
    for (uint32_t i = 0; i < v->queue_count; i++)
        if (v->queue[i].kind == RING_REPLICATION || v->queue[i].kind == RING_RETIRE)
            return false;
    if (site->factor >= site->other_replicas || machines >= site->other_voters ||
        (v->hub && is_in(f, SIM_HUB, site)))
        return false;
    struct ring_change change = retirement(site, true);
    operator_postpone(f->ring_operator, &change);
    sim_say(f->sim, 0, "the site %s is lost", site->name);
    f->sim->tally.counts[TALLY_SITE_LOST]++;
    f->cluster.site_is_dead = true;
    for (uint32_t i = 1; i <= f->nodes; i++)
        if (is_in(f, i, site))
            destroy_machine(f, i);
    return true;
}

/* With `amount`, the nodes of the group get their snapshots now, and lose what follows. Otherwise no write may be lost. */
static bool take_snapshots(struct faults *f, const struct fault *one)
{
    bool has_safe_factor =
        f->classes & FAULT_OF_SITES ? f->classes & FAULT_LOSSY : f->sim->config.replicas >= FAULT_SAFE_FACTOR;
    f->wiped = one->a;

    for (uint32_t i = 1; i <= f->nodes && one->amount && has_safe_factor; i++)
        if (one->groups >> i & 1 && sim_member(f->sim, i))
            f->cluster.snapshots[i] = sim_store_copy(sim_store(f->sim, i));
    return true;
}

/* A member that a retirement has given up keeps its replicas until the last pass, so it is one death already. */
static bool retires_without_a_member(const struct ring_value *v)
{
    for (const struct member *m = v->members; m < v->members + v->member_count; m++)
        if (ring_value_retires(v, m->datacenter) && (m->dead || !m->store_id))
            return true;
    return false;
}

bool cluster_fault_begin(struct faults *f, const struct fault *one)
{
    struct site site;
    if (!sim_ring(f->sim))
        return false;
    bool has_site = find_site(f, one->a, &site), is_whole = !f->wiped && !sim_unmended(f->sim);
    switch (one->class) {
    case FAULT_FACTOR: return has_site && change_factor(f, &site, (uint32_t)one->amount);
    case FAULT_RETIRE: return has_site && retire(f, &site);
    case FAULT_DEATH:
        return is_whole && !retires_without_a_member(&sim_ring(f->sim)->value) &&
               ((one->amount && has_site && lose_site(f, &site)) || lose_node(f, one->a));
    default: return is_whole && take_snapshots(f, one);
    }
}

static bool some_snapshot_knows(const struct faults *f, uint32_t node)
{
    bool known = false;
    for (uint32_t i = 1; i <= f->nodes; i++) {
        struct ring_value ring;
        struct sim_store *snapshot = f->cluster.snapshots[i];
        if (!snapshot || ring_value_decode(sim_store_meta(snapshot, META_RING), &ring) != KV_OK)
            continue;
        known |= ring_value_find(&ring, sim_member(f->sim, node)) != NULL;
        ring_value_deinit(&ring);
    }
    return known;
}

/* The record of rings (sim/world/rings.h) cannot go back, so the restored nodes must know a member that keeps the newest ring. */
static bool keeps_newest_ring(const struct faults *f)
{
    uint64_t epoch = sim_ring(f->sim)->value.epoch;
    for (uint32_t i = 1; i <= f->nodes; i++)
        if (!f->cluster.snapshots[i] && faults_is_staying(f, i) && f->sim->processes[i].epoch_most == epoch &&
            some_snapshot_knows(f, i))
            return true;
    return false;
}

void cluster_fault_restart(struct faults *f)
{
    struct sim *s = f->sim;
    bool rolls_back = keeps_newest_ring(f);
    s->tally.counts[TALLY_SNAPSHOTS]++;
    for (uint32_t i = 1; i <= f->nodes; i++) {
        struct sim_store *snapshot = f->cluster.snapshots[i];
        f->cluster.snapshots[i] = NULL;
        sim_kill(s, i);
        if (snapshot && rolls_back && sim_store_id(snapshot) == sim_store_id(sim_store(s, i))) {
            sim_say(s, i, "the disk goes back to its snapshot");
            sim_put_back(s, i, snapshot);
        } else {
            sim_store_destroy(snapshot);
        }
        if (sim_store_meta(sim_store(s, i), META_RING).len)
            sim_from_snapshot(s, i);
    }
    /* Restoring every disk takes no virtual time, but no real datagram would outlive it. */
    net_expire_datagrams(s);
    faults_revive_exited(f);
}
