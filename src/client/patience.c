/* See patience.h. */
#include "client/state.h"
#include "kv_gateway.h"

void client_limit_lock_wait(struct client *c, uint32_t limit_ms)
{
    c->lock_wait_ms = limit_ms;
}

/* The waits of a transaction add up, but nothing cuts its commit short. A session's lookup and a detour decide by themselves what
 * follows a failure. */
static bool has_waited_enough(const struct client *c, uint64_t now_us, const struct client_request *r)
{
    if (!c->lock_wait_ms || r->rules.lane == LANE_URGENT || r->waiter || r->detour)
        return false;
    return now_us >= r->lock_wait_began_us + c->lock_wait_ms * UINT64_C(1000);
}

bool client_is_patient(const struct client_request *r)
{
    return (r->flags & KV_PATIENT) && r->deadline_us < r->admitted_us + CLIENT_PATIENCE_US;
}

bool client_waits_longer(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct msg_response *m)
{
    bool gave_up = m->status == KV_E_BUSY || m->status == KV_E_TIMEOUT;
    if (!(r->flags & KV_PATIENT) || !gave_up || m->lock.state != LOCK_HELD)
        return false;
    if (m->status == KV_E_TIMEOUT)
        client_request_doubt(r, FATE_UNKNOWN);
    if (has_waited_enough(c, now_us, r)) {
        client_request_stop(c, now_us, r, KV_E_AGAIN);
        return true;
    }
    if (client_is_patient(r))
        r->deadline_us = min_u64(now_us + r->timeout_us, r->admitted_us + CLIENT_PATIENCE_US);
    r->window->progress_us = now_us;
    if (!client_request_tried(r))
        r->tried_count = 0; /* The queue is at the same coordinator. */
    client_request_go(c, now_us, r);
    return true;
}
