/* See detour.h. */
#include "client/state.h"
#include "base/assert.h"

#define DETOUR_US UINT64_C(1200000) /* A node needs about a second to find that a replica is down. */

struct detour {
    struct try attempt;
    struct msg_response response;
    uint64_t deadline_us;
};

static bool is_worthwhile(struct client *c, uint64_t now_us, const struct client_request *r,
                          const struct msg_response *m)
{
    return m->minority && !put_stage_is_round(r->put_stage) &&
           (r->done.op == CLIENT_GET || client_offers(r)) && !r->via && !(r->flags & KV_EXPLAIN) &&
           !client_needs_hub(c, r) && client_route_reaches_majority(c, now_us, r);
}

static struct stamp version_of(const struct msg_response *m)
{
    return m->status == KV_OK ? m->row.stamp : m->dead_stamp;
}

static bool shows_state(const struct msg_response *m)
{
    return row_is_mergeable(&m->row) || m->row.flattened_from;
}

/* Versions do not order mergeable states. The row of a round may have lost, which only a majority can tell. */
static bool is_newer(const struct msg_response *kept, const struct msg_response *m)
{
    if (shows_state(kept) || shows_state(m))
        return stamp_is_zero(version_of(m));
    return (kept->plain_version || m->minority) && stamp_cmp(version_of(kept), version_of(m)) > 0;
}

static void keep(struct detour *d, const struct try *t, const struct msg_response *m)
{
    d->attempt = *t;
    d->response = *m;
    d->response.row = row_ref(&m->row);
    d->response.trace_count = 0;
    d->response.verdict = PUT_UNJUDGED;
}

bool detour_overrules(struct client *c, uint64_t now_us, struct client_request *r,
                      const struct msg_response *m)
{
    if (!r->detour || r->done.op != CLIENT_GET || !is_newer(&r->detour->response, m))
        return false;
    if (is_worthwhile(c, now_us, r, m)) {
        client_request_go(c, now_us, r);
    } else {
        r->deadline_us = r->detour->deadline_us;
        detour_give_up(c, now_us, r);
    }
    return true;
}

bool detour_begin(struct client *c, uint64_t now_us, struct client_request *r, const struct try *t,
                  const struct msg_response *m)
{
    if (!is_worthwhile(c, now_us, r, m))
        return false;
    if (!r->detour) {
        r->detour = arena_alloc(&r->arena, sizeof *r->detour);
        if (!r->detour)
            return false;
        r->detour->deadline_us = r->deadline_us;
        keep(r->detour, t, m);
        uint64_t distance_us = (uint64_t)t->node->round_trip_us + t->node->farthest_us;
        r->deadline_us = min_u64(r->deadline_us, now_us + DETOUR_US + 2 * distance_us);
    } else if (r->done.op == CLIENT_GET) {
        row_release(&r->detour->response.row);
        keep(r->detour, t, m);
    }
    if (client_is_put(r))
        client_request_doubt(r, FATE_UNKNOWN);
    client_request_go(c, now_us, r);
    return true;
}

void detour_give_up(struct client *c, uint64_t now_us, struct client_request *r)
{
    KV_ASSERT(!put_stage_is_round(r->put_stage));
    struct detour kept = *r->detour;
    r->detour = NULL;
    client_answer_take(c, now_us, r, &kept.attempt, &kept.response);
    row_release(&kept.response.row);
}

void detour_end(struct client_request *r)
{
    if (!r->detour)
        return;
    r->deadline_us = r->detour->deadline_us;
    row_release(&r->detour->response.row);
    r->detour = NULL;
}
