/* One sending of a request to a node that coordinates it: queued at a node, sent, and then answered, lost or
 * not waited for any more. */
#include "base/mutant.h"
#include "base/assert.h"
#include "base/prefetch.h"
#include "base/question_time.h"
#include "client/paged.h"
#include "client/state.h"
#include "client/value_limit.h"

#define REROUTE_US UINT64_C(1000)

#define ID_SLOT_SHIFT       8
#define ID_GENERATION_SHIFT 24

/* The coordinator is given a little less time than there is, so that its answer on a time-out, with numbers,
 * arrives before the client gives up. */
#define ANSWER_TRAVEL_MAX_US UINT64_C(50000)

/* ---- ids ---- */

uint64_t client_id(const struct client *c, const struct client_request *r, uint8_t number)
{
    return c->slots[r->slot].generation << ID_GENERATION_SHIFT | (uint64_t)r->slot << ID_SLOT_SHIFT | number;
}

struct client_slot *client_id_slot(const struct client *c, uint64_t id)
{
    uint32_t slot = (uint32_t)(id >> ID_SLOT_SHIFT) & 0xffff;
    return slot < c->slot_count && c->slots[slot].generation == id >> ID_GENERATION_SHIFT ? &c->slots[slot]
                                                                                          : NULL;
}

void client_expect(const struct client *c, uint64_t id)
{
    const struct client_slot *slot = client_id_slot(c, id);
    if (slot) {
        prefetch(slot->request, REQUEST_HOT_BYTES);
        prefetch(slot->late, sizeof *slot->late);
    }
}

uint8_t client_id_number(uint64_t id)
{
    return (uint8_t)id;
}

struct try *client_try_find(struct client *c, const struct client_node *p, uint64_t id)
{
    const struct client_slot *slot = client_id_slot(c, id);
    struct client_request *r = slot ? slot->request : NULL;
    for (uint32_t i = 0; r && i < CLIENT_TRIES_MAX; i++) {
        struct try *t = &r->tries[i];
        if (t->state == TRY_SENT && t->number == client_id_number(id) && t->node == p)
            return t;
    }
    return NULL;
}

/* ---- from its beginning to its end ---- */

uint64_t client_try_patience_us(struct client *c, const struct client_request *r, const struct client_node *p)
{
    bool order = r->done.op == CLIENT_CHANGE || r->done.op == CLIENT_REPAIR;
    if (r->done.op == CLIENT_SCAN)
        return CLIENT_HEDGE_SCAN_US;
    if (order)
        return CLIENT_HEDGE_CHANGE_US;
    /* A second local coordinator would only send the same messages across the link again. */
    bool waits_for_link = !client_may_contend(r) && client_request_crosses_link(c, r);
    /* A large value takes no time before it is sent, and must not keep the request at a node that does not connect. */
    bool is_idle =
        r->weight_bytes >= TRANSFER_MIN_BYTES && (p->state != NODE_READY || r->round != ROUND_FINAL);
    return client_node_hedge_us(p, is_idle ? 0 : r->weight_bytes) +
           (waits_for_link ? p->farthest_us + p->farthest_us / 2 : 0);
}

void client_try_begin(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p)
{
    struct try *t = r->tries;
    while (t->state != TRY_NONE)
        t++;
    KV_ASSERT(t < r->tries + CLIENT_TRIES_MAX);
    *t = (struct try){.request = r, .node = p, .state = TRY_QUEUED, .begun_us = now_us};
    r->sends++;
    t->number = (uint8_t)(r->numbered++ % UINT8_MAX + 1);
    r->tried[r->tried_count++] = p->slot;
    if (client_step_is_urgent(r->step))
        list_push_front(&p->queued, &t->link);
    else
        list_push_back(&p->queued, &t->link);
    r->hedge_us = now_us + client_try_patience_us(c, r, p);
}

void client_try_end(struct try *t)
{
    list_remove(&t->link);
    t->state = TRY_NONE;
}

void client_try_unanswered(struct try *t)
{
    struct client_request *r = t->request;
    if (t->state != TRY_SENT)
        return;
    r->unanswered++;
    if (client_is_write(r) && r->round == ROUND_FINAL)
        client_request_doubt(r, FATE_UNKNOWN);
}

void client_try_lost(struct client *c, uint64_t now_us, struct try *t)
{
    struct client_request *r = t->request;
    client_try_unanswered(t);
    client_trace(r, now_us, KV_TRACE_LOST, t->node, KV_OK);
    client_try_end(t);
    client_request_go(c, now_us, r);
}

/* ---- messages ---- */

static uint32_t time_left_us(const struct client_request *r, uint64_t now_us)
{
    uint64_t left = r->deadline_us > now_us ? r->deadline_us - now_us : 1;
    left -= min_u64(left / 8, ANSWER_TRAVEL_MAX_US);
    return (uint32_t)min_u64(left, TIMEOUT_MAX_US);
}

static enum op request_op(const struct client_request *r)
{
    if (r->round == ROUND_STAMP)
        return OP_STAMP;
    if (client_is_causal_write(r))
        return OP_CAUSAL;
    return client_is_update(r) ? OP_UPDATE : client_is_write(r) ? OP_PUT : OP_GET;
}

static void fill_request(const struct client *c, const struct client_request *r, uint64_t now_us,
                         struct msg_request *m)
{
    bool stamp = r->round == ROUND_STAMP;
    bool again = client_causal_bound(r) || (r->done.op == CLIENT_UPDATE && r->fate == FATE_UNKNOWN);
    m->op = (uint8_t)request_op(r);
    bool offers = client_offers(r) && (m->op == OP_PUT || stamp);
    m->wants_state = (r->done.is_causal || (r->flags & KV_TOMBSTONE_VERSION)) && m->op == OP_GET;
    m->flags = (uint8_t)((r->flags & KV_STRICT ? REQ_STRICT : 0) | (r->flags & KV_EXPLAIN ? REQ_EXPLAIN : 0) |
                         (r->flags & KV_LOCAL ? REQ_LOCAL : 0) | (again ? REQ_AGAIN : 0) |
                         (client_is_patient(r) ? REQ_PATIENT : 0) |
                         (client_wants_local_quorum(r) ? REQ_LOCAL_QUORUM : 0) | (offers ? REQ_OFFER : 0));
    m->r = stamp ? 0 : r->r; /* the first round of a strict put is always a majority */
    m->w = r->w;
    m->timeout_us = time_left_us(r, now_us);
    m->key = blob_bytes(r->key);
    if (client_is_write(r) && !stamp)
        m->row = r->row;
    m->update = r->update;
    if (r->done.assembles && !r->step && r->update.before)
        m->update.collection_max_bytes = client_value_limit(c);
    if (put_stage_is_round(r->put_stage))
        m->update.number = (int64_t)hlc_add_ms(client_clock_peek(&c->clock, now_us), m->timeout_us / 1000);
    m->operation = r->causal.operation;
    if (r->step)
        client_step_fill(r->step, now_us, m);
    if (client_is_update(r) && r->row.expires_hlc) /* older nodes know only spans */
        m->update.ttl_ms = client_ttl_left_ms(c, r->row.expires_hlc, now_us);
}

static void fill_fault(const struct kv_fault *f, struct msg_fault *m)
{
    m->kind = f->kind;
    m->from = f->from;
    m->to = f->to;
    m->percent = f->percent;
    m->amount = f->kind == KV_FAULT_SKEW ? (uint32_t)f->amount + CLIENT_SKEW_ZERO : (uint32_t)f->amount;
}

static void fill_change(const struct client_request *r, uint64_t now_us, struct msg_change *m)
{
    *m = *r->change;
    m->timeout_us = time_left_us(r, now_us);
}

static enum message_type message_type(const struct client_request *r)
{
    if (r->round == ROUND_RING)
        return MSG_RING_GET;
    switch (r->done.op) {
    case CLIENT_GET:
    case CLIENT_PUT:
    case CLIENT_DEL:
    case CLIENT_CAUSAL:
    case CLIENT_UPDATE: return MSG_REQUEST;
    case CLIENT_SCAN: return MSG_SCAN;
    case CLIENT_STATUS: return MSG_STATUS_GET;
    case CLIENT_ACTIVITY:
    case CLIENT_STATS: return MSG_STATS_GET;
    case CLIENT_FAULT: return MSG_FAULT;
    case CLIENT_CHANGE: return MSG_CHANGE;
    case CLIENT_REPAIR: return MSG_REPAIR;
    case CLIENT_TXN:
    case CLIENT_RING:
    case CLIENT_WHERE: break;
    }
    return MSG_RING_GET;
}

/* A write's stamp: minted when it is first sent, for the clock is known then, and kept for ever. The write is
 * as old as its stamp, and when it is too old every node refuses it: then its time is up. */
void client_try_mint(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (!client_is_write(r) || r->round != ROUND_FINAL)
        return;
    MUTANT(retry_new_stamp, r->row.stamp = (struct stamp){0});
    if (!stamp_is_zero(r->row.stamp))
        return;
    r->row.stamp = (struct stamp){client_clock_mint(&c->clock, now_us), c->origin};
    if (r->ttl_ms)
        r->row.expires_hlc = hlc_from_ms(r->ttl_ms) + (r->flags & KV_UNTIL ? 0 : r->row.stamp.hlc);
    r->deadline_us = min_u64(r->deadline_us, now_us + TIMEOUT_PUT_MAX_US);
    client_request_set_timer(c, r);
}

uint64_t client_try_note_question(const struct client *c, uint64_t now_us, struct client_request *r)
{
    uint64_t hlc = client_clock_peek(&c->clock, now_us);
    if (!r->asked_ms)
        r->asked_ms = hlc_to_ms(hlc);
    r->done.result.asked_mark = question_mark(r->asked_ms);
    return hlc;
}

void client_try_send(struct client *c, uint64_t now_us, struct try *t)
{
    struct client_request *r = t->request;
    struct client_node *p = t->node;
    KV_ASSERT(t->state == TRY_QUEUED && p->state == NODE_READY);
    if (r->sent && client_transfer_withdraws(c, now_us, t))
        return;
    if (client_route_excludes(c, r, p) && !client_needs_hub(c, r)) {
        /* While the try waited, a member of another data centre answered at this address. */
        client_try_end(t);
        client_request_retry(c, now_us, r, REROUTE_US, 0);
        return;
    }
    if (r->step && release_known_before(p->release, client_step_release(r->step)) &&
        r->round == ROUND_FINAL) { /* That node would close the connection, or reject the commit record. */
        r->refusal = (struct refusal){.status = KV_E_UNSUPPORTED, .node = p};
        client_request_fail(c, now_us, r);
        return;
    }
    if (client_paged_must_avoid(r, p)) {
        r->refusal = (struct refusal){.status = KV_E_UNSUPPORTED, .node = p};
        client_request_fail(c, now_us, r);
        return;
    }
    if (r->row.raw_size > p->value_max_bytes && r->update.what != UPDATE_COMMIT) {
        r->refusal = (struct refusal){.status = KV_E_TOO_LARGE, .node = p};
        client_request_fail(c, now_us, r);
        return;
    }
    if (client_is_update(r) && r->fate == FATE_UNKNOWN && p->release < RELEASE_0_3 && !r->step) {
        client_request_fail(c, now_us, r);
        return;
    }
    if (client_causal_must_avoid(c, r, p)) {
        r->refusal = (struct refusal){.status = KV_E_WRONG_RING, .node = p};
        client_try_end(t);
        client_ring_want(c, now_us, p);
        client_request_retry(c, now_us, r, REROUTE_US, ++r->again);
        return;
    }
    if (client_is_causal_write(r) && r->round == ROUND_FINAL && !client_causal_sending(c, now_us, r, p))
        return;
    if (r->done.op == CLIENT_CHANGE && release_known_before(p->release, RELEASE_0_4) &&
        ring_change_uses_datacenters(&r->change->change)) {
        r->refusal = (struct refusal){.status = KV_E_UNSUPPORTED, .node = p};
        r->word = DATACENTERS_UNSUPPORTED_TEXT; /* An older node would close the connection. */
        client_request_finish(c, now_us, r, KV_E_UNSUPPORTED);
        return;
    }
    client_request_allow_for(c, r, p);
    client_try_mint(c, now_us, r);
    if (r->done.op == CLIENT_GET || client_is_update(r))
        (void)client_try_note_question(c, now_us, r);
    struct message *m = client_send(c, p, message_type(r), client_id(c, r, t->number));
    if (m->type == MSG_REQUEST)
        fill_request(c, r, now_us, &m->request);
    else if (m->type == MSG_SCAN)
        m->scan = (struct msg_scan){
            .after = {r->scan.after_token, blob_bytes(r->after_key)},
            .prefix = blob_bytes(r->key),
            .limit = r->scan.limit,
            .strict_complete = (r->flags & KV_STRICT) != 0,
            .timeout_us = time_left_us(r, now_us),
            .local_quorum = client_wants_local_quorum(r),
            .locked_keys = r->flags & CLIENT_SCAN_LOCKED_KEYS,
            .lock_log = r->flags & CLIENT_SCAN_LOCK_LOG,
            .lock_images = r->flags & CLIENT_SCAN_LOCK_IMAGES,
            .pages = r->flags & (KV_SCAN_PAGES | KV_SCAN_PAGES_OF_KEY | KV_SCAN_ORPHANS),
            .orphans = r->flags & KV_SCAN_ORPHANS,
            .one_partition = r->flags & KV_SCAN_PAGES_OF_KEY,
        };
    else if (m->type == MSG_STATUS_GET)
        m->status_get.gateway = blob_bytes(r->key);
    else if (m->type == MSG_STATS_GET)
        m->stats_get.activity = r->done.op == CLIENT_ACTIVITY;
    else if (m->type == MSG_FAULT)
        fill_fault(&r->fault, &m->fault);
    else if (m->type == MSG_CHANGE)
        fill_change(r, now_us, &m->change);
    list_remove(&t->link);
    list_push_back(&p->sent, &t->link);
    t->state = TRY_SENT;
    t->sent_us = now_us;
    client_transfer_sent(c, now_us, t);
    client_node_asked(p, now_us);
    r->sent++;
    client_trace(r, now_us, KV_TRACE_SEND, p, KV_OK);
}
