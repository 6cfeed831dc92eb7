#include "sim/check/health.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/world/internal.h"
#include "sim/world/rings.h"

#define LOOK_US   UINT64_C(500000)
#define NOTICE_US UINT64_C(2000000) /* Damage is found, and the members are told, within this time. */
#define ASK_US    UINT64_C(1000000) /* A node asks one peer for its condition in this time. */
#define GRACE_US  UINT64_C(5000000)

struct young_write {
    struct list link;
    uint64_t acknowledged_us;
    struct stamp stamp;
    struct buf key;
};

struct health_judge {
    struct sim *sim;
    struct sim_timer timer;
    struct list young;                      /* Writes that are not yet five seconds old, oldest first. */
    struct table vouched;                   /* By key: the newest timestamp among the older writes. */
    struct table lost;                      /* By key: when a disk last lost the row, in `bytes`. */
    uint64_t stopped_us[SIM_NODES_MAX + 1]; /* When a process was last seen not to run. */
    uint64_t torn_us;                       /* When blocks of a disk last became unreadable. */
    uint64_t
        informed_us[SIM_NODES_MAX + 1]; /* When a node last reached all the members that it takes to be up. */
    char verdict[400];
};

/* What one node reports, and which processes it takes to be down. */
struct report {
    uint32_t node, least;
    bool down[SIM_NODES_MAX + 1];
    uint32_t wiped; /* Members that it takes to be up, though their disks are gone. */
};

static void forget(struct young_write *w)
{
    list_remove(&w->link);
    buf_deinit(&w->key);
    free(w);
}

static void let_writes_age(struct health_judge *j)
{
    list_each_safe (it, &j->young) {
        struct young_write *w = container_of(it, struct young_write, link);
        if (j->sim->now_us <= w->acknowledged_us + GRACE_US)
            return;
        struct record *r = table_find_or_add(&j->vouched, 0, buf_bytes(&w->key));
        if (stamp_cmp(w->stamp, r->stamp) > 0)
            r->stamp = w->stamp;
        forget(w);
    }
}

static bool take_report(struct sim *s, uint32_t node, struct report *out)
{
    const struct node *n = sim_node(s, node);
    if (!n || sim_paused(s, node) || !node_serving(n))
        return false;
    /* Where there is a hub, only the hub detects failures, and clients ask it for the report. */
    if (s->config.topology != TOPOLOGY_RING && node != SIM_HUB)
        return false;
    const struct ring *ring = node_ring(n);
    if (ring->homes != sim_ring(s)->homes && s->config.site_delay_us)
        return false; /* The node has not heard of the new replication factor yet. */
    *out = (struct report){.node = node, .least = sim_look_least_copies(n)};
    for (uint32_t i = 0; i < ring->value.member_count; i++) {
        uint32_t member = ring->value.members[i].id, process = sim_ring_process(s, ring, member);
        bool down = sim_look_sees(n, member) >= MEMBER_DEAD;
        out->down[process] = down;
        out->wiped += !process && !down;
    }
    return true;
}

/* A node needs a moment to notice that its disk has lost a row, and purged tombstones are meant to be gone. */
static bool is_exempt(const struct health_judge *j, const struct record *write)
{
    const struct record *loss = table_find(&j->lost, 0, write->at.key);
    const struct witness *witness = j->sim->config.witness;
    return (loss && j->sim->now_us < loss->bytes + GRACE_US) ||
           (witness && witness_may_be_purged(witness, write->at.key, write->stamp));
}

static bool is_on_a_living_home(struct sim *s, const struct report *r, struct bytes key, const bool *holds)
{
    const struct ring *ring = node_ring(sim_node(s, r->node));
    uint32_t homes[REPLICAS_MAX], count = ring_homes(ring, ring_partition(ring, key_token(key)), homes);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t process = sim_ring_process(s, ring, homes[i]);
        if (process && holds[process] && !r->down[process])
            return true;
    }
    return false;
}

/* A temporary replica hands its rows back to a node that has returned before a distant member hears of the return. */
static bool has_just_returned(const struct health_judge *j, uint32_t node)
{
    struct sim *s = j->sim;
    return s->config.site_delay_us && sim_node(s, node) && s->now_us <= j->stopped_us[node] + 2 * LOOK_US;
}

static void judge_write(struct health_judge *j, const struct record *write, const struct report *reports,
                        uint32_t count)
{
    struct sim *s = j->sim;
    bool holds[SIM_NODES_MAX + 1];
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *row = sim_store_row(sim_store(s, i), write->at.key);
        holds[i] = row && stamp_cmp(row_visible_stamp(row), write->stamp) >= 0;
        holds[i] |= s->now_us < j->torn_us + NOTICE_US && sim_torn(s, i, write->at.key);
    }
    for (const struct report *r = reports; r < reports + count; r++) {
        uint32_t disks = 0;
        for (uint32_t i = 1; i <= s->config.nodes; i++)
            disks += holds[i] && (!r->down[i] || has_just_returned(j, i));
        /* Temporary replicas are filled from the living homes, so health covers only what one of those holds. The five
         * seconds of any other write begin when a home receives it. */
        bool covered = is_on_a_living_home(s, r, write->at.key, holds);
        if (!covered)
            health_judge_lost(j, write->at.key);
        if (!covered || disks + r->wiped >= r->least || is_exempt(j, write))
            continue;
        (void)snprintf(
            j->verdict, sizeof j->verdict,
            "at %.3f ms n%u reports %u replicas of every key, but an acknowledged write of %.*s is on %u "
            "disks",
            (double)s->now_us / 1e3, r->node, r->least, (int)write->at.key.len,
            (const char *)write->at.key.data, disks);
        sim_say(s, 0, "%s", j->verdict);
        observe_violation(s, "health", write->at.key, r->node, 0);
        return;
    }
}

/* A report is the node's own view. To notice that a single link has failed, the node must ask each peer in turn. */
static bool is_outdated(struct health_judge *j, const struct report *r)
{
    struct sim *s = j->sim;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        if (!r->down[i] && sim_member(s, i) && (net_stalls(s, r->node, i) || net_stalls(s, i, r->node)))
            return s->now_us < j->informed_us[r->node] + GRACE_US + s->config.nodes * ASK_US;
    j->informed_us[r->node] = s->now_us;
    return false;
}

static void look(struct sim *s, struct sim_timer *t)
{
    struct health_judge *j = container_of(t, struct health_judge, timer);
    struct report *reports = sim_must(calloc(s->config.nodes, sizeof *reports));
    uint32_t count = 0;
    let_writes_age(j);
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        j->stopped_us[i] = sim_node(s, i) ? j->stopped_us[i] : s->now_us;
    for (uint32_t i = 1; i <= s->config.nodes; i++) /* A node asks nobody while it is paused. */
        j->informed_us[i] += sim_node(s, i) && sim_paused(s, i) ? LOOK_US : 0;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        count += take_report(s, i, &reports[count]) && !is_outdated(j, &reports[count]);
    for (size_t i = 0; i < j->vouched.count && !j->verdict[0]; i++)
        judge_write(j, &j->vouched.records[i], reports, count);
    free(reports);
    sim_schedule(s, t, s->now_us + LOOK_US);
}

struct health_judge *health_judge_create(struct sim *s)
{
    struct health_judge *j = sim_must(calloc(1, sizeof *j));
    j->sim = s;
    j->timer = (struct sim_timer){.fire = look, .embedded = true};
    list_init(&j->young);
    sim_schedule(s, &j->timer, s->now_us + LOOK_US);
    return j;
}

void health_judge_destroy(struct health_judge *j)
{
    if (!j)
        return;
    sim_cancel(j->sim, &j->timer);
    list_each_safe (it, &j->young)
        forget(container_of(it, struct young_write, link));
    table_deinit(&j->vouched);
    table_deinit(&j->lost);
    free(j);
}

static bool is_on_a_disk(struct sim *s, struct bytes key, struct stamp stamp)
{
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *row = sim_store_row(sim_store(s, i), key);
        if (row && stamp_cmp(row_visible_stamp(row), stamp) == 0)
            return true;
    }
    return false;
}

/* A conditional write that a later one of the same batch has replaced is given a version that no row has. The later
 * write is judged in its place. */
void health_judge_acknowledged(struct health_judge *j, struct bytes key, struct stamp stamp)
{
    if (!j || !is_on_a_disk(j->sim, key, stamp))
        return;
    struct young_write *w = sim_must(calloc(1, sizeof *w));
    w->acknowledged_us = j->sim->now_us;
    w->stamp = stamp;
    KV_ASSERT(buf_set(&w->key, key) == KV_OK);
    list_push_back(&j->young, &w->link);
}

void health_judge_lost(struct health_judge *j, struct bytes key)
{
    if (j)
        table_find_or_add(&j->lost, 0, key)->bytes = j->sim->now_us;
}

void health_judge_torn(struct health_judge *j)
{
    if (j)
        j->torn_us = j->sim->now_us;
}

const char *health_judge_verdict(const struct health_judge *j)
{
    return j && j->verdict[0] ? j->verdict : NULL;
}
