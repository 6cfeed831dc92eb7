/* What an answer does to the request that it belongs to. The kind judges a good one. A refusal leads to
 * another try:
 *
 *     unavailable   at once, elsewhere: another coordinator may reach more of the cluster. The answer once
 *                   CLIENT_UNAVAILABLE_MAX of them say so
 *     overloaded    after a pause; the answer after CLIENT_OVERLOADED_MAX times: more would add load
 *     timeout       at once, elsewhere; the write may have been applied
 *     invalid       A write goes to one more node, whose clock may allow its version, and the refusing node's clock is measured
 *                   again. A version that is ahead of all nodes has come from a node that restarted quickly, so the write waits
 *                   until the others have caught up.
 *     wrong_ring    after a pause, at any node, until the time is over; so is all else that is temporary */
#include "base/mutant.h"
#include "base/assert.h"
#include "client/state.h"

#define AGAIN_US      UINT64_C(5000)
#define OVERLOADED_US UINT64_C(10000)
#define INVALID_MAX   2u
#define RECALLS_MAX   4u /* Another majority may remember what became of a stored row. */

/* A coordinator passes on the replicas' refusal only if all of them have refused. The actor of a mergeable key may keep such a
 * write in memory, however. */
static bool has_no_effect(const struct client_request *r, const struct refusal *refusal)
{
    if (refusal->status == KV_E_UNAVAILABLE || refusal->asked == 0)
        return true;
    if (r->rules.repeat == REPEAT_PINNED)
        return false;
    return refusal->status == KV_E_INVALID || refusal->status == KV_E_OVERLOADED;
}

static void note_refusal(struct client_request *r, struct refusal refusal)
{
    int status = refusal.status;
    /* A node gives up its wait for a lock just before the deadline. The timeout of a later attempt therefore says nothing about
     * the replicas, and a read still fails because of the lock. */
    if (status == KV_E_TIMEOUT && r->refusal.status == KV_E_BUSY && !client_is_write(r))
        return;
    r->refusal = refusal;
    if (!client_round_writes(r))
        return;
    MUTANT(timeout_is_failure, if (status == KV_E_TIMEOUT) return);
    if (status == KV_E_TIMEOUT)
        client_request_doubt(r, FATE_UNKNOWN);
    else if (!has_no_effect(r, &r->refusal))
        client_request_doubt(r, FATE_PARTLY);
}

/* Goes on elsewhere unless `enough` have said so; then the answers still owed are waited for. */
static void elsewhere(struct client *c, uint64_t now_us, struct client_request *r, bool enough)
{
    if (enough) {
        bool waiting = r->coordination.asked.waiting != 0;
        for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
            waiting = waiting || r->tries[i].state == TRY_SENT;
        if (!waiting) {
            client_request_fail(c, now_us, r);
            return;
        }
        r->sends = CLIENT_SENDS_MAX; /* begins no more */
    }
    client_request_go(c, now_us, r);
}

/* The stamp is too old: at once, if the node whose clock it was minted by is far behind the others. The
 * answer brought their clock. As long as nothing can have been applied, there may be another stamp. */
static void stale(struct client *c, uint64_t now_us, struct client_request *r)
{
    bool recalls = r->rules.effect == EFFECT_REWRITES && client_runs_paxos(r);
    if (recalls && r->again >= RECALLS_MAX) {
        client_request_fail(c, now_us, r);
        return;
    }
    if (recalls)
        r->tried_count = 0; /* Another proposer would compete with this one. */
    client_try_drop_version(r);
    client_request_retry(c, now_us, r, AGAIN_US, ++r->again);
}

/* So far ahead of the nodes that none may take it yet, and no further than a restart brings a clock. */
static bool is_early(const struct client *c, uint64_t now_us, const struct client_request *r)
{
    uint64_t lead_ms = client_clock_lead_ms(&c->clock, r->row.stamp.hlc, now_us);
    return lead_ms > CLOCK_WARN_MS && lead_ms <= HLC_RESERVE_MS + CLOCK_DRIFT_MAX_MS;
}

static void invalid(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p)
{
    bool writes = client_round_writes(r);
    if (writes && is_early(c, now_us, r)) {
        client_request_retry(c, now_us, r, AGAIN_US, ++r->again);
        return;
    }
    if (client_is_write(r) && client_clock_retract(&c->clock, r->row.stamp.hlc, now_us) &&
        r->fate == FATE_UNDONE) {
        stale(c, now_us, r);
        return;
    }
    bool last = !writes || ++r->invalid >= INVALID_MAX;
    /* Before the write fails, the other nodes may yet show that the cluster time has stood still, so that it can be retracted. */
    bool would_fail = last || r->via_node || client_needs_hub(c, r);
    if (writes && would_fail && r->fate == FATE_UNDONE && client_time_recheck(c, now_us, r->began_us)) {
        client_request_retry(c, now_us, r, AGAIN_US, ++r->again);
        return;
    }
    elsewhere(c, now_us, r, last);
    if (!last)
        client_node_renew(c, now_us, p);
}

void client_answer_refused(struct client *c, uint64_t now_us, struct client_request *r,
                           struct refusal refusal)
{
    struct client_node *p = refusal.node;
    note_refusal(r, refusal);
    switch (refusal.status) {
    case KV_E_UNAVAILABLE:
        /* A second opinion on an unproven absence must not turn the answer into a failure, so the nodes are asked again.
         * A node that is still joining says nothing about the cluster. */
        r->unavailable += !r->doubted && p->member;
        elsewhere(c, now_us, r, r->unavailable >= CLIENT_UNAVAILABLE_MAX);
        break;
    case KV_E_TIMEOUT: elsewhere(c, now_us, r, r->rules.repeat != REPEAT_FREELY && !refusal.asked); break;
    case KV_E_UNSUPPORTED: elsewhere(c, now_us, r, ++r->unavailable >= CLIENT_UNAVAILABLE_MAX); break;
    case KV_E_NOT_COORDINATOR:
        elsewhere(c, now_us, r, r->via_node != NULL);
        break; /* the hub is known by now */
    case KV_E_OVERLOADED:
        if (++r->overloaded >= CLIENT_OVERLOADED_MAX)
            elsewhere(c, now_us, r, true);
        else
            client_request_retry(c, now_us, r, OVERLOADED_US, 2 * r->overloaded);
        break;
    case KV_E_INVALID: invalid(c, now_us, r, p); break;
    case KV_E_TOO_LARGE:
    case KV_E_WRONG_TYPE:
    case KV_E_DUPLICATE_ID:
    case KV_E_NOT_PERMITTED: elsewhere(c, now_us, r, true); break;
    case KV_E_STALE: stale(c, now_us, r); break;
    case KV_E_WRONG_RING: client_ring_want(c, now_us, p); /* fall through */
    default: client_request_retry(c, now_us, r, AGAIN_US, ++r->again); break;
    }
}

void client_answer_failed(struct client *c, uint64_t now_us, const struct try *t,
                          const struct msg_response *m)
{
    struct client_request *r = t->request;
    struct refusal refusal = {m->status, t->node,   m->asked,     m->acked,
                              m->needed, m->hinted, m->reachable, m->us};
    r->counted = m->status == KV_E_OVERLOADED
                     ? client_full_disks(c, r, m)
                     : client_locality_counted(c, r, t->node, m, client_counted(c, r, m));
    bool is_slow = m->status == KV_E_OVERLOADED || m->status == KV_E_TIMEOUT;
    if (is_slow && client_transfer_lacks_time(r, t, now_us)) {
        note_refusal(r, refusal);
        elsewhere(c, now_us, r, true);
    } else {
        client_answer_refused(c, now_us, r, refusal);
    }
}

void client_answer_conclude(struct client *c, uint64_t now_us, const struct try *t, int status)
{
    if (status != KV_OK)
        client_answer_refused(c, now_us, t->request, (struct refusal){.status = status, .node = t->node});
    else if (t->request->needs_ring)
        client_request_next_round(c, now_us, t->request);
    else
        client_request_finish(c, now_us, t->request, KV_OK);
}

void client_answer_taken(struct client *c, uint64_t now_us, const struct try *t, int rc)
{
    if (rc == KV_E_NO_MEMORY)
        client_request_stop(c, now_us, t->request, rc);
    else
        client_answer_conclude(c, now_us, t, rc);
}

static void deliver(struct client *c, uint64_t now_us, struct try *t, struct client_node *p,
                    const struct message *m)
{
    struct client_request *r = t->request;
    struct try ended = *t;
    if (!client_request_crosses_link(c, r)) /* The link's latency would delay the hedges of local requests. */
        client_node_answered(p, now_us - t->sent_us);
    client_try_end(t);
    if (m->type == MSG_REFUSED) {
        client_trace(r, now_us, KV_TRACE_REPLY, p, m->refused.status);
        if (m->refused.status == KV_E_UNSUPPORTED && m->refused.text)
            r->unsupported = client_keep(r, m->refused.text);
        if (m->refused.status == KV_E_UNAVAILABLE && m->refused.text)
            r->unavailable_why = client_keep(r, m->refused.text);
        client_answer_conclude(c, now_us, &ended,
                               m->refused.status < 0 ? m->refused.status : KV_E_UNAVAILABLE);
    } else if (r->needs_ring) {
        client_answer_taken(c, now_us, &ended, client_ring_adopt(c, m->ring.value));
    } else {
        r->kind->judge(c, now_us, &ended, m);
    }
}

void client_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    if (m->type == MSG_RING && m->id == 0 && !m->ring.value) /* Its header announces a new ring. */
        return;
    if (m->id == CLIENT_PING_ID || (m->type == MSG_RING && m->id == 0)) {
        if (m->id == CLIENT_PING_ID)
            client_node_ping_answered(c, now_us, p);
        bool searching = c->locality.state == LOCALITY_SEARCHING;
        if (m->type == MSG_RING && client_ring_adopt(c, m->ring.value) != KV_OK)
            c->ring_stale = true;
        if (searching && c->locality.state != LOCALITY_SEARCHING)
            client_requests_ring_arrived(c, now_us);
        if (m->type == MSG_STATUS)
            client_address_take(c, now_us, &m->status);
        return;
    }
    if (p->in_flight > 0)
        p->in_flight--;
    struct try *t = client_try_find(c, p, m->id);
    if (t && m->type != MSG_REFUSED &&
        m->type != (t->request->needs_ring ? MSG_RING : t->request->kind->answer)) {
        client_node_drop(c, now_us, p, "its reply does not match the request");
        return;
    }
    if (t)
        deliver(c, now_us, t, p, m);
    client_node_flush(c, now_us, p);
}
