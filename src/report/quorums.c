#include "report/quorums.h"

#include <string.h>

#include "report/health.h"
#include "app/human.h"
#include "model/limits.h"
#include "ring/quorum.h"

bool quorums_usable(const struct kv_status *s, uint32_t index, uint32_t problems)
{
    const struct kv_member *m = &s->members[index];
    bool up = m->state == KV_ALIVE || (m->state == KV_SUSPECT && !(problems & KV_PROBLEM_SUSPECTED));
    return m->in_ring && up && m->ring != KV_RING_ASIDE && m->ring != KV_RING_REMOVED &&
           !(health_problems_of(s, index) & problems);
}

static bool contains(const uint32_t *ids, uint32_t count, uint32_t id)
{
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

uint32_t quorums_missing(const struct kv_ring *ring, const uint32_t *usable, uint32_t count, uint32_t needed)
{
    const struct kv_replica *replica = ring->placement.replicas;
    uint32_t missing = 0;
    for (uint32_t p = 0; p < ring->partitions; p++) {
        uint32_t left = 0;
        for (uint32_t i = 0; i < ring->placement.width; i++, replica++)
            left += contains(usable, count, replica->member) && contains(usable, count, replica->twin);
        missing += left < (needed ? needed : majority_of(ring->placement.width));
    }
    return missing;
}

struct sloppy_counts {
    uint32_t r, w, readable, writable;
};

static struct sloppy_counts count_sloppy(const struct kv_status *s, const struct kv_datacenter *local,
                                         uint32_t r, uint32_t w)
{
    /* A node older than 0.3.0 does not report the replication factor. */
    uint32_t assumed = s->count < REPLICAS_DEFAULT ? s->count : REPLICAS_DEFAULT;
    uint32_t replicas = s->copy_count ? s->copy_count - 1 : assumed;
    if (local)
        replicas = local->replicas < local->members ? local->replicas : local->members;
    uint32_t majority = majority_of(replicas);
    struct sloppy_counts n = {.r = r ? r : majority, .w = w ? w : majority};
    for (uint32_t i = 0; i < s->count; i++) {
        if (local && strcmp(s->datacenters->of_members[i], local->name) != 0)
            continue;
        n.readable += quorums_usable(s, i, KV_PROBLEM_UNREACHABLE);
        n.writable += quorums_usable(s, i, KV_PROBLEM_UNREACHABLE | KV_PROBLEM_DISK_FULL);
    }
    return n;
}

enum readiness quorums_readiness(const struct kv_status *s, const struct kv_datacenter *local, uint32_t r,
                                 uint32_t w, struct buf *why)
{
    if (!s->seen_by_id) {
        if (why)
            buf_printf(why, "%s is not a member of a cluster yet", s->seen_by);
        return READY_FOR_NEITHER;
    }
    struct sloppy_counts n = count_sloppy(s, local, r, w);
    bool reads = n.readable >= n.r, writes = n.writable >= n.w;
    if (reads && writes)
        return READY_FOR_BOTH;
    if (why && local)
        buf_printf(why, "in the data centre %s, ", local->name);
    if (why && !reads)
        buf_printf(why, "reads need %u nodes, and %s reaches only %u", n.r, s->seen_by, n.readable);
    else if (why)
        buf_printf(why, "writes need %u %s with free disk space, and %s reaches only %u", n.w,
                   human_word(n.w, "node", "nodes"), s->seen_by, n.writable);
    return reads || writes ? READY_FOR_ONE : READY_FOR_NEITHER;
}

bool quorums_sloppy(const struct kv_status *s, uint32_t r, uint32_t w, struct buf *why)
{
    return quorums_readiness(s, NULL, r, w, why) == READY_FOR_BOTH;
}
