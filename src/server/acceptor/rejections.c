/* For each key, the highest position (row_position) at which this replica has rejected a row. A rejection covers all lower
 * rows of its key too, because the rejected row replaces them.
 *
 * A rejection is open until the store holds a higher row, and then it is settled. Time never settles a rejection. If the
 * table is full, the oldest open rejection moves into the floor of its partition. A settled rejection matters only to the
 * store reads that began before it was settled, which may still return the rejected row. */
#include <stdlib.h>

#include "server/acceptor/internal.h"

static struct rejection_queue *queue_of(struct rejections *all, const struct rejection *r)
{
    KV_ASSERT((r->reasons == 0) == stamp_is_zero(r->open));
    return r->reasons ? &all->open : &all->settled;
}

static struct rejection *find(const struct rejections *all, uint64_t token)
{
    return map_count(&all->by_token) ? map_get(&all->by_token, token) : NULL;
}

static void dequeue(struct rejections *all, struct rejection *r)
{
    list_remove(&r->link);
    queue_of(all, r)->count--;
}

/* Keeps a coarser form of the rejection, for which the table has no room. */
static void summarize(struct acceptor *a, const struct acceptor_step *at, const struct rejection *r)
{
    a->rejections.complete_from_us = max_u64(a->rejections.complete_from_us, r->settled_before_us);
    MUTANT(rejection_evicted, return);
    floor_raise(a, at, r->token, r->open);
}

static void enqueue(struct acceptor *a, const struct acceptor_step *at, struct rejection *r)
{
    struct rejection_queue *queue = queue_of(&a->rejections, r);
    list_push_back(&queue->by_age, &r->link);
    if (++queue->count <= limit_of(a, REJECTIONS_MAX))
        return;
    struct rejection *oldest = container_of(queue->by_age.next, struct rejection, link);
    summarize(a, at, oldest);
    dequeue(&a->rejections, oldest);
    free(map_remove(&a->rejections.by_token, oldest->token));
}

static void merge(struct acceptor *a, const struct acceptor_step *at, const struct rejection *more)
{
    struct rejections *all = &a->rejections;
    struct rejection *r = find(all, more->token);
    if (r) {
        dequeue(all, r);
    } else if (!(r = calloc(1, sizeof *r)) || map_set(&all->by_token, more->token, r) != KV_OK) {
        free(r);
        summarize(a, at, more);
        return;
    }
    r->token = more->token;
    r->open = stamp_max(r->open, more->open);
    r->reasons += more->reasons;
    r->settled = stamp_max(r->settled, more->settled);
    r->settled_before_us = max_u64(r->settled_before_us, more->settled_before_us);
    if (stamp_cmp(r->open, r->settled) <= 0) {
        r->open = (struct stamp){0};
        r->reasons = 0;
    }
    enqueue(a, at, r);
}

static bool is_above_floor(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                           struct stamp position)
{
    return stamp_cmp(position, floor_of(a, at, token)) > 0;
}

void rejection_add(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp position)
{
    if (!is_above_floor(a, at, token, position))
        return;
    floors_open(a, at);
    merge(a, at, &(struct rejection){.token = token, .open = position, .reasons = 1});
}

void rejection_add_settled(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                           struct stamp position)
{
    merge(a, at,
          &(struct rejection){.token = token, .settled = position, .settled_before_us = at->now_us + 1});
}

void rejection_revoke(struct acceptor *a, const struct acceptor_step *at, const struct acceptor_write *write)
{
    struct rejections *all = &a->rejections;
    struct rejection *r = find(all, write->token);
    /* If the rejection has been settled or summarized since, the reasons that remain belong to other rows. */
    if (!r || !r->reasons || stamp_cmp(write->claim.position, r->settled) <= 0 ||
        write->began_us < all->complete_from_us ||
        !is_above_floor(a, at, write->token, write->claim.position))
        return;
    dequeue(all, r);
    if (--r->reasons == 0)
        r->open = (struct stamp){0};
    enqueue(a, at, r);
}

void rejection_settle(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp stored)
{
    const struct rejection *r = a->rejections.open.count ? find(&a->rejections, token) : NULL;
    if (r && r->reasons && stamp_cmp(stored, r->open) > 0)
        rejection_add_settled(a, at, token, r->open);
}

struct stamp rejection_bound(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                             uint64_t began_us)
{
    if (began_us < a->rejections.complete_from_us)
        return (struct stamp){UINT64_MAX, UINT64_MAX};
    const struct rejection *r = find(&a->rejections, token);
    return r ? stamp_max(floor_of(a, at, token), stamp_max(r->open, r->settled)) : floor_of(a, at, token);
}
