#include "report/evaluate.h"

#include <string.h>

#include "app/human.h"
#include "base/assert.h"
#include "base/number.h"
#include "model/condition.h"
#include "report/datacenters.h"
#include "report/health_datacenters.h"
#include "ring/quorum.h"

/* ---- Members ---- */

const struct kv_member *member_find(const struct kv_status *s, uint32_t id, const char *name)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->members[i].in_ring && (id ? s->members[i].id == id : strcmp(s->members[i].name, name) == 0))
            return &s->members[i];
    return NULL;
}

uint32_t health_problems_of(const struct kv_status *s, uint32_t index)
{
    return s->problems ? s->problems[index] : 0;
}

/* The index of the node that answered; s->count if that node is not a member. */
static uint32_t own_index(const struct kv_status *s)
{
    uint32_t i = 0;
    while (i < s->count && (!s->seen_by_id || s->members[i].id != s->seen_by_id))
        i++;
    return i;
}

uint32_t health_own_problems(const struct kv_status *s)
{
    uint32_t own = own_index(s);
    return own < s->count ? health_problems_of(s, own) : 0;
}

bool health_is_serving(const struct kv_status *s)
{
    uint32_t own = own_index(s);
    return own < s->count && !health_is_absent(&s->members[own]) &&
           !(health_problems_of(s, own) & KV_PROBLEM_RESTORING);
}

bool health_is_absent(const struct kv_member *m)
{
    return m->state == KV_DEAD || m->state == KV_LEFT;
}

bool health_is_down(const struct kv_member *m)
{
    return m->in_ring && m->ring != KV_RING_ASIDE && health_is_absent(m);
}

/* A joining member acknowledges a write only together with an older replica, and an eviction has read a quorum. */
bool health_is_silent_replica(const struct kv_member *m)
{
    return m->in_ring && m->state != KV_ALIVE && m->ring != KV_RING_JOINING && m->ring != KV_RING_ASIDE;
}

bool quorums_usable(const struct kv_status *s, uint32_t index, uint32_t problems)
{
    KV_ASSERT(index < s->count);
    const struct kv_member *m = &s->members[index];
    bool up = m->state == KV_ALIVE || (m->state == KV_SUSPECT && !(problems & KV_PROBLEM_SUSPECTED));
    return m->in_ring && up && m->ring != KV_RING_ASIDE && m->ring != KV_RING_REMOVED &&
           !(health_problems_of(s, index) & problems);
}

/* ---- The stored data ---- */

/* `datacenter` is NULL for a global quorum. Placement does not matter, because any members can form a sloppy quorum. */
static bool quorum_is_silent(const struct kv_status *s, const char *datacenter, uint32_t replicas)
{
    uint32_t silent = 0;
    for (uint32_t i = 0; i < s->count; i++)
        silent += health_is_silent_replica(&s->members[i]) &&
                  (!datacenter || strcmp(datacenter_of_member(s->datacenters, i), datacenter) == 0);
    return replicas && quorum_is_majority(silent, replicas);
}

static bool may_strand_writes(const struct kv_status *s)
{
    for (uint32_t i = 0; i < datacenters_count(s); i++) {
        const struct kv_datacenter *d = &s->datacenters->list[i];
        if (quorum_is_silent(s, d->name, d->members && d->members < d->replicas ? d->members : d->replicas))
            return true;
    }
    return s->copy_count && quorum_is_silent(s, NULL, s->copy_count - 1);
}

/* The most replicas that the running members of a data centre, or of the cluster, can hold of a partition. */
static uint32_t room_in(const struct kv_status *s, const char *datacenter, uint32_t replicas)
{
    uint32_t up = 0;
    for (uint32_t i = 0; i < s->count; i++)
        up += quorums_usable(s, i, PROBLEMS_INCOMPLETE) &&
              (!datacenter || strcmp(datacenter_of_member(s->datacenters, i), datacenter) == 0);
    return min_u32(up, replicas);
}

/* A node counts only what it can vouch for. After a failure it also caps all counts, which shows when no partition has
 * as many replicas as there is room for. */
static bool counts_are_bounds(const struct kv_status *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if ((health_problems_of(s, i) & (PROBLEMS_INCOMPLETE | KV_PROBLEM_VERIFYING)) &&
            !datacenters_lost_with(s, i))
            return true;
    uint32_t most = s->copy_count - 1, room = datacenters_count(s) ? 0 : room_in(s, NULL, most);
    for (uint32_t i = 0; i < datacenters_count(s); i++)
        room += room_in(s, s->datacenters->list[i].name, s->datacenters->list[i].replicas);
    while (most > 0 && s->copies[most] == 0)
        most--;
    return most < room || s->copies_made < s->copies_due;
}

struct data_health health_evaluate(const struct kv_status *s)
{
    struct data_health h = {.state = DATA_UNKNOWN, .strands_writes = may_strand_writes(s)};
    if (s->copy_count < 2)
        return h;
    h.replicas = s->copy_count - 1;
    h.majority = majority_of(h.replicas);
    uint32_t down = 0;
    for (uint32_t i = 0; i < s->count && !datacenters_count(s); i++)
        down += health_is_down(&s->members[i]) && health_is_silent_replica(&s->members[i]);
    h.blocks_majority = down + h.majority > h.replicas;
    while (h.fewest < h.replicas && s->copies[h.fewest] == 0)
        h.fewest++;
    h.is_lower_bound = counts_are_bounds(s);
    uint32_t overdue = datacenters_overdue_replicas(s), held = overdue < h.fewest ? overdue : h.fewest;
    h.margin = held ? held - 1 : 0;
    if (health_own_problems(s) & KV_PROBLEM_RESTORING)
        h.state = DATA_RESTORING;
    else if (h.fewest < h.replicas)
        h.state = DATA_DEGRADED;
    else
        h.state = overdue == UINT32_MAX ? DATA_WHOLE : DATA_OVERDUE;
    KV_ASSERT(h.margin < h.replicas && (h.state != DATA_WHOLE || h.margin == h.replicas - 1));
    return h;
}

/* ---- Requests ---- */

int quorums_strict_margin(const struct kv_status *s)
{
    KV_ASSERT(s->copy_count >= 2);
    uint32_t replicas = s->copy_count - 1;
    int margin = (int)(replicas - majority_of(replicas));
    for (uint32_t i = 0; i < s->count; i++)
        margin -= s->members[i].in_ring && s->members[i].ring != KV_RING_ASIDE &&
                  !quorums_usable(s, i,
                                  KV_PROBLEM_SUSPECTED | KV_PROBLEM_UNREACHABLE | KV_PROBLEM_DISK_FULL |
                                      KV_PROBLEM_CERTIFICATE_EXPIRED);
    return margin;
}

uint32_t quorums_missing(const struct kv_ring *ring, const uint32_t *usable, uint32_t count, uint32_t needed)
{
    const struct kv_replica *replica = ring->placement.replicas;
    uint32_t width = ring->placement.width;
    struct quorum quorum = quorum_among(width, needed);
    uint32_t missing = 0;
    for (uint32_t p = 0; p < ring->partitions; p++) {
        position_set whole = 0;
        for (uint32_t i = 0; i < width; i++, replica++)
            if (u32_listed(usable, count, replica->member) && u32_listed(usable, count, replica->twin))
                whole |= position_bit(i);
        missing += !quorum_is_won_by(&quorum, whole);
    }
    return missing;
}

/* A strict write needs a majority even if W is smaller. */
bool quorums_serve_strict(const struct kv_ring *ring, const uint32_t *usable, uint32_t count,
                          struct demand demand)
{
    uint32_t needed = demand.r > demand.w ? demand.r : demand.w;
    return !quorums_missing(ring, usable, count,
                            quorum_is_majority(needed, ring->placement.width) ? needed : 0);
}

struct sloppy_counts {
    uint32_t replicas, r, w, readable, writable;
};

static struct sloppy_counts count_sloppy(const struct kv_status *s, const struct kv_datacenter *local,
                                         uint32_t r, uint32_t w)
{
    uint32_t replicas = s->copy_count ? s->copy_count - 1 : 0;
    if (local)
        replicas = local->replicas < local->members ? local->replicas : local->members;
    uint32_t majority = majority_of(replicas);
    struct sloppy_counts n = {.replicas = replicas, .r = r ? r : majority, .w = w ? w : majority};
    for (uint32_t i = 0; i < s->count; i++) {
        if (local && strcmp(s->datacenters->of_members[i], local->name) != 0)
            continue;
        n.readable += quorums_usable(s, i, KV_PROBLEM_UNREACHABLE);
        n.writable += quorums_usable(s, i, KV_PROBLEM_UNREACHABLE | KV_PROBLEM_DISK_FULL);
    }
    return n;
}

/* A data centre that does not serve local quorums uses global ones. */
static enum readiness readiness_in(const struct kv_status *s, const struct kv_datacenter *local,
                                   struct demand demand, struct buf *why)
{
    if (local && (!local->serves_locally || s->datacenters->count == 1))
        local = NULL;
    if (!s->seen_by_id) {
        if (why)
            buf_printf(why, "%s is not a member of a cluster yet", s->seen_by);
        return READY_FOR_NEITHER;
    }
    struct sloppy_counts n = count_sloppy(s, local, demand.r, demand.w);
    bool reads = min_u32(n.readable, n.replicas) >= n.r, writes = min_u32(n.writable, n.replicas) >= n.w;
    if (reads && writes)
        return READY_FOR_BOTH;
    if (why && local)
        buf_printf(why, "in the data centre %s, ", local->name);
    if (why && (demand.r > n.replicas || demand.w > n.replicas))
        buf_printf(why, "R or W is above the number of replicas, %u", n.replicas);
    else if (why && !reads)
        buf_printf(why, "reads need %u nodes, and %s reaches only %u", n.r, s->seen_by, n.readable);
    else if (why)
        buf_printf(why, "writes need %u %s with free disk space, and %s reaches only %u", n.w,
                   human_word(n.w, "node", "nodes"), s->seen_by, n.writable);
    return reads || writes ? READY_FOR_ONE : READY_FOR_NEITHER;
}

enum readiness quorums_readiness(const struct kv_status *s, struct demand demand, struct buf *why)
{
    const struct kv_datacenter *own = NULL;
    for (uint32_t i = 0; demand.datacenter && i < s->datacenters->count; i++) {
        const struct kv_datacenter *datacenter = &s->datacenters->list[i];
        if (strcmp(datacenter->name, demand.datacenter) == 0)
            own = datacenter;
        else if (demand.allow_remote && readiness_in(s, datacenter, demand, NULL) == READY_FOR_BOTH)
            return READY_FOR_BOTH;
    }
    return readiness_in(s, own, demand, why);
}
