/* The lab of anti-entropy while a member joins, and takes over what it gains. */
#ifndef TESTS_UNIT_TAKEOVER_LAB_H
#define TESTS_UNIT_TAKEOVER_LAB_H

#include "unit/server/repair/entropy_lab.h"

enum { JOINER = 5, SECOND = 1000000 };

/* Members 1 to 4 had everything; 5 joins. */
static struct ring *joining_ring(const struct ring *stable, uint64_t epoch)
{
    struct ring_value v = stable->value;
    struct member members[LAB_MEMBERS];
    memcpy(members, v.members, sizeof members);
    for (uint32_t i = 0; i < LAB_MEMBERS; i++)
        members[i].old_weight = members[i].id != JOINER;
    v.epoch = epoch;
    v.phase = RING_PENDING;
    v.since = v.source_epoch = 2;
    v.members = members;
    v.queue_count = 1;
    v.queue[0] = (struct ring_change){.kind = RING_WEIGHT, .member = 1, .weight = 1};
    struct ring *ring;
    assert_int_equal(ring_create(&v, &ring), KV_OK);
    return ring;
}

static void adopt(struct lab *lab, uint64_t epoch)
{
    struct ring *old = lab->ring;
    lab->ring = joining_ring(old, epoch);
    for (uint32_t id = 1; id <= lab->members; id++)
        assert_int_equal(entropy_ring_set(lab->nodes[id], lab->now, lab->ring), KV_OK);
    ring_destroy(old);
}

/* `keys` rows at their homes, the youngest written just now; the joiner has none. */
static struct lab *lab_joining(uint32_t partitions, uint32_t keys, size_t bytes, uint64_t random)
{
    struct lab *lab = lab_create(LAB_MEMBERS, 3, partitions, random);
    lab->round_us = 0;
    adopt(lab, 2);
    for (uint32_t i = 0; i < keys; i++)
        lab_put(lab, i, i % 2 ? i : hlc_from_ms(60000), bytes, 7);
    return lab;
}

static bool filled; /* what want_all says */

static void want(struct lab *lab, uint32_t partition, struct ring_sources from, uint8_t urgency, bool full)
{
    struct takeover t = {.from = from, .urgency = urgency, .filled = full};
    assert_int_equal(takeover_want(lab->nodes[JOINER], lab->now, partition, &t), KV_OK);
}

/* What the joiner gains; returns how many partitions. */
static uint32_t want_all(struct lab *lab)
{
    uint32_t count = 0;
    for (uint32_t p = 0; p < lab->ring->value.partitions; p++) {
        struct ring_sources from;
        if (!ring_takes_over(lab->ring, p, JOINER, &from))
            continue;
        want(lab, p, from, 1, filled);
        count++;
    }
    return count;
}

/* How many partitions are whole since the last call. Each then has all that its source has. */
static uint32_t take_whole(struct lab *lab)
{
    uint32_t count = 0, partition;
    for (; takeover_whole(lab->nodes[JOINER], &partition); count++) {
        struct ring_sources from;
        assert_true(ring_takes_over(lab->ring, partition, JOINER, &from));
        const struct lab_store *st = &lab->stores[from.members[0]];
        for (uint32_t i = 0; i < st->count; i++) {
            if (ring_partition(lab->ring, st->rows[i].token) != partition)
                continue;
            const struct lab_row *mine = lab_find(&lab->stores[JOINER], bytes_str(st->rows[i].key));
            assert_non_null(mine);
            assert_int_equal(stamp_cmp(mine->row.stamp, st->rows[i].row.stamp), 0);
        }
    }
    return count;
}

#endif
