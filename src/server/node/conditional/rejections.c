/* See rejections.h. */
#include <stdlib.h>

#include "base/mutant.h"
#include "base/number.h"
#include "server/node/internal.h"

struct rejection {
    struct list link;
    uint64_t token;
    struct stamp open, settled;
    uint32_t reasons;           /* The calls of rejection_add that `open` stands for. */
    uint64_t settled_before_us; /* It is 0 unless `settled` is set. */
};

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
static void summarize(struct node *n, const struct rejection *r)
{
    n->rejections.complete_from_us = max_u64(n->rejections.complete_from_us, r->settled_before_us);
    MUTANT(rejection_evicted, return);
    floor_raise(n, r->token, r->open);
}

static void enqueue(struct node *n, struct rejection *r)
{
    struct rejection_queue *queue = queue_of(&n->rejections, r);
    if (queue->count++ == 0)
        list_init(&queue->by_age);
    list_push_back(&queue->by_age, &r->link);
    if (queue->count <= table_limit(n, REJECTIONS_MAX))
        return;
    struct rejection *oldest = container_of(queue->by_age.next, struct rejection, link);
    summarize(n, oldest);
    dequeue(&n->rejections, oldest);
    free(map_remove(&n->rejections.by_token, oldest->token));
}

static void merge(struct node *n, const struct rejection *more)
{
    struct rejections *all = &n->rejections;
    struct rejection *r = find(all, more->token);
    if (r) {
        dequeue(all, r);
    } else if (!(r = calloc(1, sizeof *r)) || map_set(&all->by_token, more->token, r) != KV_OK) {
        free(r);
        summarize(n, more);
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
    enqueue(n, r);
}

static bool is_above_floor(const struct node *n, uint64_t token, struct stamp position)
{
    return stamp_cmp(position, floor_of(n, token)) > 0;
}

void rejection_add(struct node *n, uint64_t token, struct stamp position)
{
    if (!is_above_floor(n, token, position))
        return;
    floors_open(n);
    merge(n, &(struct rejection){.token = token, .open = position, .reasons = 1});
}

void rejection_add_settled(struct node *n, uint64_t token, struct stamp position)
{
    merge(n,
          &(struct rejection){.token = token, .settled = position, .settled_before_us = n->now.mono_us + 1});
}

void rejection_revoke(struct node *n, uint64_t token, struct stamp position, uint64_t added_us)
{
    struct rejections *all = &n->rejections;
    struct rejection *r = find(all, token);
    /* If the rejection has been settled or summarized since, the reasons that remain belong to other rows. */
    if (!r || !r->reasons || stamp_cmp(position, r->settled) <= 0 || added_us < all->complete_from_us ||
        !is_above_floor(n, token, position))
        return;
    dequeue(all, r);
    if (--r->reasons == 0)
        r->open = (struct stamp){0};
    enqueue(n, r);
}

void rejection_settle(struct node *n, uint64_t token, struct stamp stored)
{
    const struct rejection *r = n->rejections.open.count ? find(&n->rejections, token) : NULL;
    if (r && r->reasons && stamp_cmp(stored, r->open) > 0)
        rejection_add_settled(n, token, r->open);
}

struct stamp rejection_bound(const struct node *n, uint64_t token, uint64_t began_us)
{
    if (began_us < n->rejections.complete_from_us)
        return (struct stamp){UINT64_MAX, UINT64_MAX};
    const struct rejection *r = find(&n->rejections, token);
    return r ? stamp_max(floor_of(n, token), stamp_max(r->open, r->settled)) : floor_of(n, token);
}

void rejections_each_open(const struct node *n, rejection_fn *visit, void *arg)
{
    if (!n->rejections.open.count)
        return;
    list_each (it, &n->rejections.open.by_age) {
        const struct rejection *r = container_of(it, struct rejection, link);
        visit(n, r->token, r->open, arg);
    }
}

void rejections_check(const struct node *n)
{
    const struct rejections *all = &n->rejections;
    KV_ASSERT(all->open.count + all->settled.count == map_count(&all->by_token));
    KV_ASSERT(all->open.count <= REJECTIONS_MAX && all->settled.count <= REJECTIONS_MAX);
}

void rejections_deinit(struct node *n)
{
    map_deinit_freeing(&n->rejections.by_token);
}
