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

bool detour_begin(struct client *c, uint64_t now_us, struct client_request *r, const struct try *t,
                  const struct msg_response *m)
{
    if (!is_worthwhile(c, now_us, r, m))
        return false;
    if (!r->detour) {
        r->detour = arena_alloc(&r->arena, sizeof *r->detour);
        if (!r->detour)
            return false;
        *r->detour = (struct detour){*t, *m, r->deadline_us};
        r->detour->response.row = row_ref(&m->row);
        r->detour->response.trace_count = 0;
        r->detour->response.verdict = PUT_UNJUDGED;
        uint64_t distance_us = (uint64_t)t->node->round_trip_us + t->node->farthest_us;
        r->deadline_us = min_u64(r->deadline_us, now_us + DETOUR_US + 2 * distance_us);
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
