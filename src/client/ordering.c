/* See ordering.h. */
#include "base/mutant.h"
#include "client/state.h"

bool client_offers(const struct client_request *r)
{
    return client_is_put(r) && !r->step && r->w != 1 && !client_wants_local_quorum(r);
}

static void succeed(struct client *c, uint64_t now_us, struct client_request *r, bool ordered)
{
    r->put_stage = PUT_STORED;
    r->done.result.unordered = !ordered;
    client_request_finish(c, now_us, r, KV_OK);
}

void client_put_judged(struct client *c, uint64_t now_us, struct client_request *r, enum put_verdict verdict)
{
    MUTANT(no_stamp_round, if (r->flags & KV_STRICT) verdict = PUT_IN_ORDER);
    if (verdict == PUT_IN_ORDER || verdict == PUT_UNJUDGED) {
        succeed(c, now_us, r, verdict == PUT_IN_ORDER);
        return;
    }
    MUTANT(order_unknown_applied, verdict = PUT_REJECTED);
    detour_end(r); /* An answer that was held back belongs to the offer, and confirms nothing. */
    r->put_stage = PUT_CONFIRMING;
    r->flags |= KV_THROUGH_NODE;
    r->update = (struct update){.what = UPDATE_PUT,
                                .condition = verdict == PUT_REJECTED ? UPDATE_ALWAYS : UPDATE_IF_PRESENT};
    r->fate = FATE_UNDONE; /* From here on, the fate is that of the confirmation. */
    if (r->distance_us != UINT64_MAX ||
        client_is_patient(r)) /* The default timeout allows for one request. */
        r->deadline_us = now_us + r->timeout_us;
    client_request_next_round(c, now_us, r);
}

void client_put_propose(struct client_request *r)
{
    r->put_stage = PUT_PROPOSING;
    r->flags |= KV_THROUGH_NODE;
    r->update = (struct update){.what = UPDATE_PUT, .condition = UPDATE_ALWAYS};
}

void client_put_confirmed(struct client *c, uint64_t now_us, struct client_request *r,
                          const struct msg_response *m)
{
    if (m->status != KV_OK) {
        client_request_fail(c, now_us, r);
        return;
    }
    if (stamp_cmp(m->row.stamp, r->row.stamp) > 0)
        r->row.stamp = m->row.stamp;
    r->done.result.stamp = (struct kv_stamp){r->row.stamp.hlc, r->row.stamp.origin};
    succeed(c, now_us, r, true);
}

void client_put_give_up(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (put_stage_is_round(r->put_stage) && r->fate == FATE_UNKNOWN && now_us < r->deadline_us &&
        !c->closed) {
        /* The application's next write must not begin before the lost confirmation has expired. */
        r->hedge_us = UINT64_MAX;
        r->retry_us = r->deadline_us;
        client_request_move(r, REQUEST_PAUSED);
        client_request_set_timer(c, r);
    } else if (r->flags & KV_STRICT) {
        r->put_stage = PUT_STORED;
        r->fate = FATE_UNKNOWN;
        client_request_finish(c, now_us, r, KV_E_TIMEOUT);
    } else {
        if (r->home_unheard) /* The node that was to bring the put to that replica has failed. */
            client_settle_fail(c, now_us);
        succeed(c, now_us, r, false);
    }
}
