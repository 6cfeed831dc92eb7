/* See acks.h. */
#include "sim/check/acks.h"

#include <stdlib.h>

#include "base/hash.h"
#include "model/majority.h"
#include "model/verdict.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"

/* One row that one coordinator has sent to the holders of a key, or that its prepare has found there. The sets have a bit for each node. */
struct fanout {
    struct fanout *older;
    uint64_t token, acked_us;
    struct stamp stamp;
    uint32_t coordinator, majority;
    bool is_round, ring_changes;
    uint64_t replicas, acked, in_order;
};

struct acks {
    struct fanout *newest;
    struct map by_row;     /* By coordinator, key and version. */
    struct map by_message; /* By coordinator, message id and receiver. */
};

struct acks *acks_create(void)
{
    return sim_must(calloc(1, sizeof(struct acks)));
}

void acks_destroy(struct acks *acks)
{
    while (acks->newest) {
        struct fanout *f = acks->newest;
        acks->newest = f->older;
        free(f);
    }
    map_deinit(&acks->by_row);
    map_deinit(&acks->by_message);
    free(acks);
}

static uint64_t bit_of(uint32_t party)
{
    return party < 64 ? UINT64_C(1) << party : 0;
}

static uint32_t size_of(uint64_t set)
{
    return (uint32_t)__builtin_popcountll(set);
}

static uint64_t name_of(uint32_t coordinator, uint64_t id, uint64_t detail)
{
    return hash64_mix(hash64_mix(hash64_mix(coordinator) + id) + detail);
}

static struct fanout *find_or_add(struct acks *acks, uint32_t coordinator, uint64_t token, struct stamp stamp,
                                  bool is_round)
{
    uint64_t name = name_of(coordinator, token ^ stamp.origin, 2 * stamp.hlc + is_round);
    struct fanout *f = map_get(&acks->by_row, name);
    if (f)
        return f;
    f = sim_must(calloc(1, sizeof *f));
    *f = (struct fanout){.older = acks->newest,
                         .token = token,
                         .stamp = stamp,
                         .coordinator = coordinator,
                         .majority = UINT32_MAX,
                         .is_round = is_round};
    acks->newest = f;
    KV_ASSERT(map_set(&acks->by_row, name, f) == KV_OK);
    return f;
}

/* The receiver's ring says who the replicas are, because a node acknowledges only requests of its own epoch. */
static void note_ring(struct sim *s, struct fanout *f, const struct ring *ring)
{
    uint32_t holders[2 * REPLICAS_MAX], count = ring_holders(ring, ring_partition(ring, f->token), holders);
    for (uint32_t i = 0; i < count; i++)
        f->replicas |= bit_of(sim_ring_process(s, ring, holders[i]));
    f->majority = majority_of(ring->homes) < f->majority ? majority_of(ring->homes) : f->majority;
    f->ring_changes |= ring->value.phase != RING_STABLE;
}

static void note_ack(struct sim *s, uint32_t from, struct fanout *f, const struct msg_write_ack *ack)
{
    if (!f || ack->status != KV_OK)
        return;
    if (sim_node(s, from) && node_ring(sim_node(s, from)))
        note_ring(s, f, node_ring(sim_node(s, from))); /* The write may have waited for a newer ring. */
    f->acked_us = s->now_us;
    f->acked |= bit_of(from);
    f->in_order |= ack->verdict == PUT_IN_ORDER ? bit_of(from) : 0;
}

static void note_question(struct sim *s, uint32_t to, uint64_t id, struct fanout *f)
{
    KV_ASSERT(map_set(&s->acks->by_message, name_of(f->coordinator, id, to), f) == KV_OK);
    if (node_ring(sim_node(s, to)))
        note_ring(s, f, node_ring(sim_node(s, to)));
}

/* A round needs no accept if a majority already holds the same row in order. */
static void note_promise(struct sim *s, uint32_t from, const struct fanout *prepare,
                         const struct msg_read_reply *reply)
{
    if (!prepare || !reply->promised || reply->rejected)
        return;
    struct fanout *f = find_or_add(s->acks, prepare->coordinator, prepare->token, reply->row.stamp, true);
    f->replicas |= prepare->replicas;
    note_ack(s, from, f, &(struct msg_write_ack){.status = reply->status});
}

void acks_delivered(struct sim *s, uint32_t from, uint32_t to, const struct message *m)
{
    struct acks *acks = s->acks;
    if (!acks)
        return;
    if (m->type == MSG_WRITE)
        note_question(s, to, m->id,
                      find_or_add(acks, from, key_token(m->write.key), m->write.row.stamp,
                                  m->write.row.flags & ROW_UPDATED));
    else if (m->type == MSG_READ && !stamp_is_zero(m->read.promise))
        note_question(s, to, ~m->id, find_or_add(acks, from, key_token(m->read.key), m->read.promise, true));
    else if (m->type == MSG_WRITE_ACK)
        note_ack(s, from, map_get(&acks->by_message, name_of(to, m->id, from)), &m->write_ack);
    else if (m->type == MSG_READ_REPLY)
        note_promise(s, from, map_get(&acks->by_message, name_of(to, ~m->id, from)), &m->read_reply);
}

struct acks_evidence acks_of_put(const struct acks *acks, struct bytes key, struct stamp stamp,
                                 uint64_t since_us)
{
    struct acks_evidence evidence = {0};
    uint64_t token = key_token(key), nodes = 0;
    for (const struct fanout *f = acks->newest; f; f = f->older) {
        if (f->token != token || f->acked_us < since_us || f->stamp.hlc < stamp.hlc ||
            (!f->is_round && f->stamp.origin != stamp.origin))
            continue;
        uint64_t agreed = (f->is_round ? f->acked : f->in_order) | bit_of(f->coordinator);
        nodes |= f->is_round ? 0 : f->acked | bit_of(f->coordinator);
        if (size_of(agreed & f->replicas) > evidence.agreed)
            evidence.agreed = size_of(agreed & f->replicas);
        if (f->stamp.hlc == stamp.hlc && !f->ring_changes &&
            size_of(f->in_order & f->replicas) >= f->majority)
            evidence.chosen_at = f->coordinator;
    }
    evidence.nodes = size_of(nodes);
    return evidence;
}
