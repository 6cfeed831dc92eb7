/* See detour.h. */
#include "client/state.h"

#define DETOUR_US UINT64_C(1200000) /* A node needs about a second to find that a replica is down. */

struct detour {
    struct try attempt;
    struct message kept;
    uint64_t deadline_us;
};

static bool is_worthwhile(struct client *c, uint64_t now_us, const struct client_request *r,
                          const struct msg_response *m)
{
    return m->minority && !r->via && !(r->flags & KV_EXPLAIN) && !client_needs_hub(c, r) &&
           client_route_reaches_majority(c, now_us, r);
}

/* The kept answer is judged again if no better one comes, and must not begin another detour then. */
static void keep(struct detour *d, const struct try *t, const struct msg_response *m)
{
    d->attempt = *t;
    d->kept.response = *m;
    d->kept.response.row = row_ref(&m->row);
    d->kept.response.trace_count = 0;
    d->kept.response.verdict = PUT_UNJUDGED;
    d->kept.response.minority = false;
}

const struct msg_response *detour_kept(const struct client_request *r)
{
    return &r->detour->kept.response;
}

void detour_dismiss(struct client *c, uint64_t now_us, struct client_request *r, const struct msg_response *m)
{
    if (is_worthwhile(c, now_us, r, m)) {
        client_request_go(c, now_us, r);
    } else {
        r->deadline_us = r->detour->deadline_us;
        detour_give_up(c, now_us, r);
    }
}

bool detour_begin(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m)
{
    struct client_request *r = t->request;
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
    } else if (!client_is_write(r)) {
        row_release(&r->detour->kept.response.row);
        keep(r->detour, t, m);
    }
    if (client_is_write(r))
        client_request_doubt(r, FATE_UNKNOWN);
    client_request_go(c, now_us, r);
    return true;
}

void detour_give_up(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct detour *d = r->detour;
    r->detour = NULL;
    r->kind->judge(c, now_us, &d->attempt, &d->kept);
    row_release(&d->kept.response.row);
}

void detour_end(struct client_request *r)
{
    if (!r->detour)
        return;
    r->deadline_us = r->detour->deadline_us;
    row_release(&r->detour->kept.response.row);
    r->detour = NULL;
}
