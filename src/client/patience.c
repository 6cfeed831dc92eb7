/* See patience.h. */
#include "client/state.h"
#include "kv_gateway.h"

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
    if (client_is_patient(r))
        r->deadline_us = min_u64(now_us + r->timeout_us, r->admitted_us + CLIENT_PATIENCE_US);
    r->window->progress_us = now_us;
    if (!client_request_tried(r))
        r->tried_count = 0; /* The queue is at the same coordinator. */
    client_request_go(c, now_us, r);
    return true;
}
