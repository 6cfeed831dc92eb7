/* A Paxos round reserves its key for RESERVATION_US. The replica rejects puts meanwhile, so they cannot
 * preempt the round (docs/internals/requests.md#reservations). The rate of rounds bounds the table.
 *
 * An accept renews the reservation, which covers the proposer's one-round path. A round that only confirms
 * a single put, or rewrites the row, ends its reservation and that path instead, so that the key's puts take
 * one round trip again when contention ends. */
#include <stdlib.h>

#include "server/acceptor/internal.h"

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

void reservations_cover_all(struct reservations *all, uint64_t now_us)
{
    all->all_until_us = now_us + RESERVATION_US;
}

void reservation_begin(struct reservations *all, uint64_t now_us, uint64_t token, struct stamp ballot)
{
    expire(all, now_us);
    struct reservation *r = map_get(&all->by_token, token);
    if (!r) {
        r = calloc(1, sizeof *r);
        if (!r || map_set(&all->by_token, token, r) != KV_OK) {
            free(r);
            reservations_cover_all(all, now_us);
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
    r->began_us = now_us;
    list_remove(&r->link);
    list_push_back(&all->by_age, &r->link);
}

void reservation_end(struct reservations *all, uint64_t now_us, uint64_t token, struct stamp ballot)
{
    struct reservation *r = map_get(&all->by_token, token);
    if (r && stamp_cmp(ballot, r->ballot) >= 0 && same_proposer(ballot, r->ballot) &&
        now_us >= r->rival_until_us)
        drop(all, r);
}

bool reservation_meets_put(struct reservations *all, uint64_t now_us, uint64_t token)
{
    expire(all, now_us);
    struct reservation *r = map_get(&all->by_token, token);
    if (r)
        r->met_put = true;
    return r || now_us < all->all_until_us;
}

bool reservation_allows_streak(const struct reservations *all, uint64_t now_us, uint64_t token)
{
    const struct reservation *r = map_get(&all->by_token, token);
    return r && !r->met_put && now_us < r->began_us + RESERVATION_USABLE_US;
}
