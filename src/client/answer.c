/* What an answer does to the request that it belongs to. A good one ends it, or its round. A refusal leads to
 * another try:
 *
 *     unavailable   at once, elsewhere: another coordinator may reach more of the cluster. The answer once
 *                   CLIENT_UNAVAILABLE_MAX of them say so
 *     overloaded    after a pause; the answer after CLIENT_OVERLOADED_MAX times: more would add load
 *     timeout       at once, elsewhere; the write may have been applied
 *     invalid       elsewhere once more, for a put: its stamp may be too far ahead for one node's clock and
 *                   fine for another's. The clock of the refusing node is learned anew. One that is ahead of all
 *                   waits, for it was minted by the clock of a node after a quick restart: the others take it
 *                   when they have met that node, or time has caught up
 *     wrong_ring    after a pause, at any node, until the time is over; so is all else that is temporary */
#include "base/mutant.h"
#include "base/assert.h"
#include "client/state.h"

#define AGAIN_US      UINT64_C(5000)
#define OVERLOADED_US UINT64_C(10000)
#define INVALID_MAX   2u
#define RECALLS_MAX   4u /* Another majority may remember what became of a put. */
#define DOUBTS_MAX    2u /* of five nodes, two may have been cut off */

struct numbers {
    uint8_t asked, acked, needed, hinted, reachable;
    uint32_t us;
};

/* A coordinator passes on the replicas' refusal only if all of them have refused. The actor of a mergeable key may keep such a
 * write in memory, however, and a full disk of an old node may have taken the write that it refused. */
static bool has_no_effect(const struct client_request *r, const struct refusal *refusal)
{
    if (refusal->status == KV_E_UNAVAILABLE || refusal->asked == 0)
        return true;
    if (client_is_causal_write(r))
        return false;
    return refusal->status == KV_E_INVALID ||
           (refusal->status == KV_E_OVERLOADED && refusal->node->release >= RELEASE_0_3);
}

static void note_refusal(struct client_request *r, struct client_node *p, int status, struct numbers n)
{
    r->refusal = (struct refusal){status, p, n.asked, n.acked, n.needed, n.hinted, n.reachable, n.us};
    if (!client_is_write(r) || r->round != ROUND_FINAL)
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
    if (r->put_stage == PUT_CONFIRMING && r->again >= RECALLS_MAX) {
        client_request_fail(c, now_us, r);
        return;
    }
    if (r->put_stage == PUT_CONFIRMING)
        r->tried_count = 0; /* Another proposer would compete with this one. */
    bool stored = r->put_stage == PUT_STORED || r->put_stage == PUT_CONFIRMING;
    bool out = stored || r->fate != FATE_UNDONE || r->coordination.asked.waiting;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        out = out || r->tries[i].state == TRY_SENT;
    if (!out)
        r->row.stamp = (struct stamp){0};
    client_request_retry(c, now_us, r, AGAIN_US, ++r->again);
}

/* So far ahead of the nodes that none may take it yet, and no further than a restart brings a clock. */
static bool is_early(const struct client *c, uint64_t now_us, const struct client_request *r)
{
    uint64_t lead_ms = client_clock_lead_ms(&c->clock, r->row.stamp.hlc, now_us);
    return lead_ms > CLOCK_WARN_MS && lead_ms <= HLC_RESERVE_MS + CLOCK_DRIFT_MAX_MS;
}

static void refused(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p,
                    int status, struct numbers n)
{
    bool last;
    note_refusal(r, p, status, n);
    switch (status) {
    case KV_E_UNAVAILABLE:
        /* A second opinion on an unproven absence must not turn the answer into a failure, so the nodes are asked again.
 * A node that is still joining says nothing about the cluster. */
        r->unavailable += !r->doubted && p->member;
        elsewhere(c, now_us, r, r->unavailable >= CLIENT_UNAVAILABLE_MAX);
        break;
    case KV_E_TIMEOUT:
        last = client_is_causal_write(r) ? !n.asked
                                         : client_is_update(r) && (p->release < RELEASE_0_3 || !n.asked);
        elsewhere(c, now_us, r, last);
        break;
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
    case KV_E_INVALID:
        if (client_is_write(r) && r->round == ROUND_FINAL && is_early(c, now_us, r)) {
            client_request_retry(c, now_us, r, AGAIN_US, ++r->again);
            break;
        }
        if (client_is_write(r) && client_clock_retract(&c->clock, r->row.stamp.hlc, now_us) &&
            r->fate == FATE_UNDONE) {
            stale(c, now_us, r);
            break;
        }
        last = !client_is_write(r) || r->round != ROUND_FINAL || ++r->invalid >= INVALID_MAX;
        elsewhere(c, now_us, r, last);
        if (!last)
            client_node_renew(c, now_us, p);
        break;
    case KV_E_TOO_LARGE:
    case KV_E_WRONG_TYPE:
    case KV_E_DUPLICATE_ID:
    case KV_E_NOT_PERMITTED: elsewhere(c, now_us, r, true); break;
    case KV_E_STALE: stale(c, now_us, r); break;
    case KV_E_WRONG_RING: client_ring_want(c, now_us, p); /* fall through */
    default: client_request_retry(c, now_us, r, AGAIN_US, ++r->again); break;
    }
}

/* What an update says of the key, too, is an answer: it was looked at, in its turn. */
static bool is_answer(const struct client_request *r, const struct msg_response *m)
{
    if (m->status == KV_OK || m->status == KV_E_NOT_FOUND || (client_is_causal_write(r) && m->refusal))
        return true;
    /* A proposed put has no condition, and fails with the statuses of any other put. */
    if (r->put_stage == PUT_PROPOSING)
        return false;
    return client_is_update(r) && m->asked && m->status != KV_E_TIMEOUT && m->status != KV_E_UNAVAILABLE;
}

/* A node that was cut off, or asked those that were, finds no row where others have one: another is asked, too. */
static bool may_lack(const struct client_request *r, const struct msg_response *m)
{
    return r->done.op == CLIENT_GET && m->status == KV_E_NOT_FOUND && !m->proven && !r->via_node &&
           r->doubted < DOUBTS_MAX;
}

static int take_row(struct client *c, struct client_request *r, const struct msg_response *m, int *status)
{
    if (client_is_causal_write(r)) {
        r->causal.number = m->number;
        r->causal.refusal = m->refusal;
        /* The node remembers a refusal, so no other attempt of this write is applied either. */
        r->fate = m->refusal ? FATE_UNDONE : FATE_UNKNOWN;
    }
    r->causal.ballot = m->ballot;
    r->causal.guarded = m->guarded;
    if (r->done.is_causal)
        return client_causal_result(c, r, &m->row, status);
    bool has_value =
        client_is_update(r) ? m->row.payload != NULL : r->done.op == CLIENT_GET && m->status == KV_OK;
    return has_value ? client_result_value(r, &m->row) : KV_OK;
}

static void on_response(struct client *c, uint64_t now_us, struct client_request *r, const struct try *t,
                        struct client_node *p, const struct msg_response *m)
{
    if (client_waits_longer(c, now_us, r, m))
        return;
    if (!is_answer(r, m)) {
        struct numbers n = {m->asked, m->acked, m->needed, m->hinted, m->reachable, m->us};
        r->counted = m->status == KV_E_OVERLOADED
                         ? client_full_disks(c, r, m)
                         : client_locality_counted(c, r, p, m, client_counted(c, r, m));
        bool is_slow = m->status == KV_E_OVERLOADED || m->status == KV_E_TIMEOUT;
        if (is_slow && client_transfer_lacks_time(r, t, now_us)) {
            note_refusal(r, p, m->status, n);
            elsewhere(c, now_us, r, true);
        } else {
            refused(c, now_us, r, p, m->status, n);
        }
        return;
    }
    r->counted = client_full_disks(c, r, m);
    client_clock_receive(&c->clock, stamp_max(m->row.stamp, r->row.stamp).hlc);
    if (detour_overrules(c, now_us, r, m))
        return;
    if (may_lack(r, m)) {
        r->doubted++;
        if (stamp_cmp(m->dead_stamp, r->deleted) > 0)
            r->deleted = m->dead_stamp;
        client_request_go(c, now_us, r);
        return;
    }
    if (!client_transfer_drops(c, now_us, r, &m->row) && !detour_begin(c, now_us, r, t, m))
        client_answer_take(c, now_us, r, t, m);
}

void client_answer_take(struct client *c, uint64_t now_us, struct client_request *r, const struct try *t,
                        const struct msg_response *m)
{
    struct client_node *p = t->node;
    detour_end(r);
    struct msg_response absence;
    bool plain = !row_is_mergeable(&m->row) && !m->row.flattened_from;
    if (m->status == KV_OK && plain &&
        stamp_cmp(m->row.stamp, r->deleted) < 0) { /* This node has missed the delete. */
        absence = *m;
        absence.status = KV_E_NOT_FOUND;
        absence.row = (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = r->deleted};
        m = &absence;
    }
    if (r->put_stage == PUT_CONFIRMING) {
        client_put_confirmed(c, now_us, r, m);
        return;
    }
    if (r->round == ROUND_STAMP) {
        client_trace_coordinator(c, r, t, m);
        if (m->verdict == PUT_UNKNOWN)
            client_put_propose(r);
        client_request_next_round(c, now_us, r);
        return;
    }
    int status = m->status;
    if (take_row(c, r, m, &status) != KV_OK) {
        client_log(c, "node=%s event=damaged_value", client_node_name(p));
        if (client_is_update(r) && r->update.what != UPDATE_READ) /* The node may have applied the write. */
            refused(c, now_us, r, p, KV_E_TIMEOUT, (struct numbers){.asked = m->asked});
        else
            refused(c, now_us, r, p, KV_E_CORRUPT, (struct numbers){0});
        return;
    }
    if (r->step)
        client_step_answered(r->step, m);
    client_result_response(c, r, t, p, m, now_us);
    if (r->put_stage == PUT_PROPOSING && status == KV_OK)
        client_put_confirmed(c, now_us, r, m);
    else if (client_is_put(r) && status == KV_OK)
        client_put_judged(c, now_us, r, client_offers(r) ? m->verdict : PUT_UNJUDGED);
    else
        client_request_finish(c, now_us, r, status);
}

static void on_ring(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p,
                    const struct msg_ring *m)
{
    int rc = client_ring_adopt(c, m->value);
    if (rc == KV_OK)
        client_request_next_round(c, now_us, r);
    else
        refused(c, now_us, r, p, rc, (struct numbers){0});
}

static int fill_list(struct client *c, uint64_t now_us, struct client_request *r, const struct client_node *p,
                     const struct message *m)
{
    switch (m->type) {
    case MSG_SCAN_PAGE:
        return m->scan_page.status ? m->scan_page.status : client_result_scan(c, r, p, &m->scan_page, now_us);
    case MSG_STATUS: return client_result_status(r, p, &m->status);
    case MSG_STATS: return client_result_stats(r, p, &m->stats);
    case MSG_FAULT_REPLY:
        return m->fault_reply.status ? m->fault_reply.status : client_result_faults(r, p, &m->fault_reply);
    case MSG_CHANGE_REPLY: return client_result_change(r, p, &m->change_reply);
    case MSG_REPAIR_REPLY: return client_result_repair(r, p, &m->repair_reply);
    default: return KV_E_MALFORMED;
    }
}

/* The answer is a list of something. */
static void on_list(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p,
                    const struct message *m)
{
    int rc = fill_list(c, now_us, r, p, m);
    if (rc == KV_OK)
        client_request_finish(c, now_us, r, KV_OK);
    else
        refused(c, now_us, r, p, rc, (struct numbers){0});
}

/* The answer that a request in this round waits for. */
static enum message_type expected(const struct client_request *r)
{
    if (r->round == ROUND_RING)
        return MSG_RING;
    switch (r->done.op) {
    case CLIENT_SCAN: return MSG_SCAN_PAGE;
    case CLIENT_STATUS: return MSG_STATUS;
    case CLIENT_ACTIVITY:
    case CLIENT_STATS: return MSG_STATS;
    case CLIENT_FAULT: return MSG_FAULT_REPLY;
    case CLIENT_CHANGE: return MSG_CHANGE_REPLY;
    case CLIENT_REPAIR: return MSG_REPAIR_REPLY;
    case CLIENT_RING:
    case CLIENT_WHERE: return MSG_RING;
    case CLIENT_GET:
    case CLIENT_PUT:
    case CLIENT_DEL:
    case CLIENT_CAUSAL:
    case CLIENT_TXN:
    case CLIENT_UPDATE: break;
    }
    return MSG_RESPONSE;
}

static void deliver(struct client *c, uint64_t now_us, struct try *t, struct client_node *p,
                    const struct message *m)
{
    struct client_request *r = t->request;
    struct try ended = *t;
    if (!client_request_crosses_link(c, r)) /* The link's latency would delay the hedges of local requests. */
        client_node_answered(p, now_us - t->sent_us);
    client_try_end(t);
    switch (m->type) {
    case MSG_RESPONSE:
        client_trace(r, now_us, KV_TRACE_REPLY, p, m->response.status);
        on_response(c, now_us, r, &ended, p, &m->response);
        break;
    case MSG_REFUSED:
        client_trace(r, now_us, KV_TRACE_REPLY, p, m->refused.status);
        refused(c, now_us, r, p, m->refused.status < 0 ? m->refused.status : KV_E_UNAVAILABLE,
                (struct numbers){0});
        break;
    case MSG_RING: on_ring(c, now_us, r, p, &m->ring); break;
    default: on_list(c, now_us, r, p, m); break;
    }
}

void client_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    if (m->type == MSG_RING && m->id == 0 && !m->ring.value) /* Its header announces a new ring. */
        return;
    if (m->id == CLIENT_PING_ID || (m->type == MSG_RING && m->id == 0)) {
        p->ping_out = p->ping_out && m->id != CLIENT_PING_ID;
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
    if (t && m->type != MSG_REFUSED && m->type != expected(t->request)) {
        client_node_drop(c, now_us, p, "its reply does not match the request");
        return;
    }
    if (t)
        deliver(c, now_us, t, p, m);
    client_node_flush(c, now_us, p);
}
