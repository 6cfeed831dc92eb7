/* See reservations.h. */
#include "base/mutant.h"
#include "server/node/internal.h"

#include <stdlib.h>

struct reservation {
    struct list link;
    uint64_t token, began_us;
    uint64_t rival_until_us; /* An earlier proposer may rely on the reservation until then. */
    struct stamp ballot;
    bool met_put; /* A put has arrived since the latest prepare. */
};

static void drop(struct reservations *all, struct reservation *r)
{
    map_remove(&all->by_token, r->token);
    list_remove(&r->link);
    free(r);
}

static void expire(struct reservations *all, uint64_t now_us)
{
    if (!all->by_age.next)
        list_init(&all->by_age);
    list_each_safe (it, &all->by_age) {
        struct reservation *oldest = container_of(it, struct reservation, link);
        if (now_us < oldest->began_us + RESERVATION_US)
            return;
        drop(all, oldest);
    }
}

/* The origins of one proposer differ only in their low bits (server/coord/conditional/streak.h). */
static bool same_proposer(struct stamp a, struct stamp b)
{
    return a.origin >> 32 == b.origin >> 32;
}

/* Stands for the reservations that a restart or a lack of memory has lost. */
static void cover_all(struct node *n)
{
    n->reservations.all_until_us = n->now.mono_us + RESERVATION_US;
}

void reservations_start(struct node *n)
{
    MUTANT(restart_unreserved, return);
    if (!stamp_is_zero(n->promises.before))
        cover_all(n);
}

void reservation_begin(struct node *n, uint64_t token, struct stamp ballot)
{
    struct reservations *all = &n->reservations;
    expire(all, n->now.mono_us);
    struct reservation *r = map_get(&all->by_token, token);
    if (!r) {
        r = calloc(1, sizeof *r);
        if (!r || map_set(&all->by_token, token, r) != KV_OK) {
            free(r);
            cover_all(n);
            return;
        }
    }
    if (stamp_cmp(ballot, r->ballot) < 0)
        return;
    if (!stamp_is_zero(r->ballot) && !same_proposer(ballot, r->ballot))
        r->rival_until_us = r->began_us + RESERVATION_US;
    if (ballot.hlc > r->ballot.hlc) /* The ballots that follow one prepare share their time. */
        r->met_put = false;
    r->ballot = ballot;
    r->token = token;
    r->began_us = n->now.mono_us;
    list_remove(&r->link);
    list_push_back(&all->by_age, &r->link);
}

void reservation_end(struct node *n, uint64_t token, struct stamp ballot)
{
    struct reservation *r = map_get(&n->reservations.by_token, token);
    if (r && stamp_cmp(ballot, r->ballot) >= 0 && same_proposer(ballot, r->ballot) &&
        n->now.mono_us >= r->rival_until_us)
        drop(&n->reservations, r);
}

bool reservation_meets_put(struct node *n, uint64_t token)
{
    expire(&n->reservations, n->now.mono_us);
    struct reservation *r = map_get(&n->reservations.by_token, token);
    if (r)
        r->met_put = true;
    return r || n->now.mono_us < n->reservations.all_until_us;
}

bool reservation_allows_streak(const struct node *n, uint64_t token)
{
    const struct reservation *r = map_get(&n->reservations.by_token, token);
    return r && !r->met_put && n->now.mono_us < r->began_us + RESERVATION_USABLE_US;
}

void reservations_deinit(struct node *n)
{
    expire(&n->reservations, UINT64_MAX);
    map_deinit(&n->reservations.by_token);
}
