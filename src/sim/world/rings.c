#include "sim/world/rings.h"

#include "model/guarded.h"
#include "ring/recover.h"
#include "sim/world/internal.h"

#define ALARM_MAX_US UINT64_C(200000)

#define UNDONE_MAX 3u

void sim_rings_deinit(struct sim *s)
{
    ring_destroy(s->rings.newest);
}

/* Hashes are never 0 in practice; a slot that is 0 has not been seen. */
static void compare(struct sim *s, const struct ring *r)
{
    uint64_t slot = r->value.epoch % SIM_EPOCHS_MAX;
    while (s->rings.epochs[slot] && s->rings.epochs[slot] != r->value.epoch) {
        slot = (slot + 1) % SIM_EPOCHS_MAX;
        KV_ASSERT(slot != r->value.epoch % SIM_EPOCHS_MAX);
    }
    s->rings.epochs[slot] = r->value.epoch;
    uint64_t *seen = &s->rings.hashes[slot];
    if (*seen && *seen != r->hash && !s->rings.twice) {
        s->rings.twice = r->value.epoch;
        observe(s,
                (struct sim_event){.type = SIM_VIOLATION, .text = "ring", .amount = (int64_t)r->value.epoch});
    }
    *seen = r->hash;
}

/* What has become of members that were away for long. */
static void count_aside(struct sim *s, const struct ring_value *before, const struct ring_value *now)
{
    for (uint32_t i = 0; i < now->member_count; i++) {
        const struct member *m = &now->members[i], *was = ring_value_find(before, m->id);
        if (!was)
            continue;
        s->tally.counts[TALLY_ASIDE] += ring_value_aside(m) && !ring_value_aside(was);
        s->tally.counts[TALLY_TAKEN_BACK] += was->aside_ms && !m->aside_ms && m->weight && !was->old_weight;
        s->tally.counts[TALLY_TOO_LATE] += ring_value_aside(m) && m->dead && !was->dead;
    }
}

/* An eviction of a member that does not run can only be undone because another member is down. When that happens again
 * and again although no process starts, the nodes begin a change that they know they cannot finish. */
static void count_undone(struct sim *s, const struct ring_value *before, const struct ring_value *now)
{
    if (before->phase == RING_STABLE || before->queue[0].kind != RING_ASIDE || now->phase != RING_STABLE)
        return;
    const struct member *m = ring_value_find(now, before->queue[0].member);
    uint32_t node = m && m->weight ? sim_ring_process(s, s->rings.newest, m->id) : 0;
    if (!node || sim_node(s, node) || s->rings.undone_serial != s->next_serial)
        s->rings.undone = 0;
    s->rings.undone_serial = s->next_serial;
    if (node && !sim_node(s, node) && ++s->rings.undone == UNDONE_MAX)
        s->rings.looping = node;
}

uint32_t sim_eviction_loop(const struct sim *s)
{
    return s->rings.looping;
}

bool sim_rings_complete(const struct ring_value *v)
{
    for (uint32_t i = 0; i < v->member_count; i++)
        if (ring_value_aside(&v->members[i]) && !v->members[i].dead)
            return false;
    return true;
}

/* The machines of a retired data centre are not started again, whatever store they have. */
static void note_retired(struct sim *s, const struct ring_value *v)
{
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        uint32_t datacenter = ring_value_find_datacenter(v, s->processes[i].setup.datacenter);
        s->processes[i].retired |= datacenter != DATACENTER_NONE && ring_value_retires(v, datacenter);
    }
}

struct abandonment {
    const struct sim *sim;
    const struct ring_value *remaining;
};

static bool survives(const struct abandonment *a, struct bytes key, struct stamp put)
{
    for (uint32_t i = 1; i <= a->sim->config.nodes; i++) {
        const struct process *p = &a->sim->processes[i];
        const struct row *copy =
            ring_value_find_name(a->remaining, p->setup.name) ? sim_store_row(p->store, key) : NULL;
        if (copy && stamp_cmp(row_visible_stamp(copy), put) >= 0)
            return true;
    }
    return false;
}

/* A site that is cut off accepts sloppy writes by itself, so all disks of such a write may be given up. */
static void report_abandoned_row(struct bytes key, const struct row *row, void *abandonment)
{
    const struct abandonment *a = abandonment;
    const struct sim_config *config = &a->sim->config;
    struct stamp put = row_unabsorbed_put(row_view_of(row));
    config->torn(key, config->lost_arg);
    if (config->lost && !stamp_is_zero(put) && !survives(a, key, put))
        config->lost(key, false, config->lost_arg);
}

/* With `datacenter retire --dead`, the operator gives up the disks of the members that could not hand over their rows. */
static void note_abandoned(struct sim *s, const struct ring_value *last, const struct ring_value *v)
{
    for (uint32_t i = 1; i <= s->config.nodes && s->config.torn; i++) {
        /* An earlier pass may have erased the member's store id. */
        const struct member *m = ring_value_find_name(last, s->processes[i].setup.name);
        const struct ring_change *retirement = m ? ring_value_retirement(last, m->datacenter) : NULL;
        if (retirement && retirement->dead && m->dead && !ring_value_find(v, m->id))
            sim_store_each(s->processes[i].store, report_abandoned_row, &(struct abandonment){s, v});
    }
}

/* A recovery is no consensus. If its ring is lost with the only disk that had it, the next one may have a lower epoch. */
static bool replaces_lost_recovery(const struct sim *s, const struct ring_value *v)
{
    const struct ring_value *newest = &s->rings.newest->value;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        if (s->processes[i].node && s->processes[i].epoch_seen == newest->epoch)
            return false;
    return ring_value_recovers(newest) && ring_value_recovers(v) &&
           v->epoch / RING_GENERATION_EPOCHS == newest->epoch / RING_GENERATION_EPOCHS;
}

static bool is_waiting_joiner(const struct process *p, const struct ring_value *v)
{
    return !ring_value_find_name(v, p->setup.name) && !sim_store_meta(p->store, META_MEMBER).len;
}

void sim_rings_watch(struct sim *s, uint32_t node)
{
    struct process *p = &s->processes[node];
    const struct ring *r = p->node ? node_ring(p->node) : NULL;
    if (!r || r->value.epoch == p->epoch_seen)
        return;
    p->epoch_seen = r->value.epoch;
    s->rings.changed_us = s->now_us;
    p->epoch_most = p->epoch_seen > p->epoch_most ? p->epoch_seen : p->epoch_most;
    compare(s, r);
    KV_ASSERT(!ring_value_recovers(&r->value) || !is_waiting_joiner(p, &r->value));
    if (s->rings.newest && s->rings.newest->value.epoch >= r->value.epoch &&
        !replaces_lost_recovery(s, &r->value))
        return;
    s->tally.counts[TALLY_RING]++;
    if (s->config.ring_changes)
        s->config.ring_changes(s->config.ring_changes_arg);
    note_retired(s, &r->value);
    struct ring *last = s->rings.newest;
    if (last) {
        note_abandoned(s, &last->value, &r->value);
        count_aside(s, &last->value, &r->value);
        count_undone(s, &last->value, &r->value);
    }
    KV_ASSERT(ring_create_after(&r->value, last, &s->rings.newest) == KV_OK);
    ring_destroy(last);
    if (s->config.ring_changes)
        s->config.ring_changes(s->config.ring_changes_arg);
    if (s->rings.alarm)
        sim_schedule(s, s->rings.alarm, s->now_us + sim_between(s, 1, ALARM_MAX_US));
}

const struct ring *sim_ring(const struct sim *s)
{
    return s->rings.newest;
}

uint32_t sim_spare_disks(const struct sim *s)
{
    return sim_ring(s) ? sim_ring(s)->homes / 2 : 0;
}

uint32_t sim_member(const struct sim *s, uint32_t node)
{
    const struct process *p = &s->processes[node];
    const struct ring_value *v = s->rings.newest ? &s->rings.newest->value : NULL;
    for (uint32_t i = 0; v && i < v->member_count; i++)
        if (v->members[i].store_id == sim_store_id(p->store) && !v->members[i].dead)
            return v->members[i].id;
    return 0;
}

uint32_t sim_process_of(const struct sim *s, uint32_t member)
{
    for (uint32_t i = 1; member && i <= s->config.nodes; i++)
        if (sim_member(s, i) == member)
            return i;
    return 0;
}

uint32_t sim_ring_process(const struct sim *s, const struct ring *ring, uint32_t member)
{
    const struct member *m = ring_value_find(&ring->value, member);
    for (uint32_t i = 1; m && i <= s->config.nodes; i++)
        if (sim_store_id(s->processes[i].store) == m->store_id)
            return i;
    return 0;
}

bool sim_ring_gives_up(const struct ring_value *v)
{
    for (uint32_t i = 0; i < v->member_count; i++)
        if (v->members[i].dead && !ring_value_aside(&v->members[i]))
            return true;
    return false;
}

uint32_t sim_least_homes(const struct sim *s)
{
    uint32_t least = sim_ring(s) ? sim_ring(s)->homes : REPLICAS_MAX;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct ring *ring = s->processes[i].node ? node_ring(s->processes[i].node) : NULL;
        least = ring && ring->homes < least ? ring->homes : least;
    }
    return least;
}

uint64_t sim_two_rings(const struct sim *s)
{
    return s->rings.twice;
}
