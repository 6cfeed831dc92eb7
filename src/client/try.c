/* One sending of a request to a node that coordinates it: queued at a node, sent, and then answered, lost or
 * not waited for any more. */
#include "base/mutant.h"
#include "base/assert.h"
#include "base/prefetch.h"
#include "base/question_time.h"
#include "client/state.h"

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
    if (r->kind->patience_us)
        return r->kind->patience_us;
    /* A second local coordinator would only send the same messages across the link again. */
    bool waits_for_link = r->rules.route != ROUTE_PROPOSER && client_request_crosses_link(c, r);
    /* A large value takes no time before it is sent, and must not keep the request at a node that does not connect. */
    bool is_idle =
        r->weight_bytes >= TRANSFER_MIN_BYTES && (p->state != NODE_READY || !client_round_writes(r));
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
    client_route_note_tried(r, p);
    if (r->rules.lane == LANE_URGENT)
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
    if (client_round_writes(r) || (r->rules.repeat == REPEAT_PINNED && !r->needs_ring))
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

void client_tries_take_back(struct client_node *p, uint64_t unread_hlc)
{
    list_each_safe (it, &p->sent) {
        struct try *t = container_of(it, struct try, link);
        const struct client_request *r = t->request;
        if (r->rules.repeat != REPEAT_PINNED || r->needs_ring || r->pin.hlc < unread_hlc)
            continue;
        t->state = TRY_QUEUED;
        list_remove(it);
        list_push_back(&p->queued, it);
    }
}

/* ---- messages ---- */

uint32_t client_time_left_us(const struct client_request *r, uint64_t now_us)
{
    uint64_t left = r->deadline_us > now_us ? r->deadline_us - now_us : 1;
    left -= min_u64(left / 8, ANSWER_TRAVEL_MAX_US);
    return (uint32_t)min_u64(left, TIMEOUT_MAX_US);
}

void client_try_drop_version(struct client_request *r)
{
    bool out = r->rules.effect == EFFECT_REWRITES || r->fate != FATE_UNDONE || r->coordination.asked.waiting;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        out = out || r->tries[i].state == TRY_SENT;
    if (!out)
        r->row.stamp = (struct stamp){0};
}

/* A write's stamp: minted when it is first sent, for the clock is known then, and kept for its retries. The write is
 * as old as its stamp, and when it is too old every node refuses it: then its time is up. */
void client_try_mint(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (!client_round_writes(r))
        return;
    MUTANT(retry_new_stamp, r->row.stamp = (struct stamp){0});
    if (r->ttl_ms && r->minted_late) /* The TTL would be short by the step that the time may have made. */
        client_try_drop_version(r);
    if (!stamp_is_zero(r->row.stamp))
        return;
    r->minted_late = c->clock.unconfirmed;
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

/* Whether the node would recognise a write that may have been applied. */
static bool would_recall(const struct client_request *r, const struct client_node *p)
{
    return !client_is_pinned(r) || p->process == r->pin.process;
}

/* Returns true if the try cannot be sent. The request has then ended, or goes on without it. */
static bool is_withheld(struct client *c, uint64_t now_us, struct try *t)
{
    struct client_request *r = t->request;
    struct client_node *p = t->node;
    if (r->sent && client_transfer_withdraws(c, now_us, t))
        return true;
    if (client_route_excludes(c, r, p) && !client_needs_hub(c, r)) {
        /* While the try waited, a member of another data centre answered at this address. */
        client_try_end(t);
        client_request_retry(c, now_us, r, REROUTE_US, 0);
        return true;
    }
    int objection = r->kind->objection ? r->kind->objection(c, r, p) : KV_OK;
    if (objection == KV_OK && would_recall(r, p))
        return false;
    if (objection != KV_OK)
        r->refusal = (struct refusal){.status = objection, .node = p};
    if (objection == KV_E_WRONG_RING) {
        client_try_end(t);
        client_ring_want(c, now_us, p);
        client_request_retry(c, now_us, r, REROUTE_US, ++r->again);
    } else {
        client_request_fail(c, now_us, r);
    }
    return true;
}

/* An exiting node names the writes that it has not read by the clock value in their headers, so each needs a new value. */
static void pin(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p)
{
    if (r->sent)
        (void)client_clock_mint(&c->clock, now_us);
    r->pin.hlc = c->clock.hlc;
    r->pin.node = p;
    r->pin.process = p->process;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        if (r->tries[i].state == TRY_QUEUED && r->tries[i].node != p)
            client_try_end(&r->tries[i]);
}

void client_try_send(struct client *c, uint64_t now_us, struct try *t)
{
    struct client_request *r = t->request;
    struct client_node *p = t->node;
    KV_ASSERT(t->state == TRY_QUEUED && p->state == NODE_READY);
    if (is_withheld(c, now_us, t))
        return;
    client_request_allow_for(c, r, p);
    client_try_mint(c, now_us, r);
    if (r->rules.repeat == REPEAT_PINNED && !r->needs_ring)
        pin(c, now_us, r, p);
    if (client_has_home(r) &&
        (!client_is_write(r) || client_runs_paxos(r))) /* The answer may report an expiry. */
        (void)client_try_note_question(c, now_us, r);
    struct message *m =
        client_send(c, p, r->needs_ring ? MSG_RING_GET : r->kind->question, client_id(c, r, t->number));
    if (!r->needs_ring && r->kind->fill)
        r->kind->fill(c, now_us, r, m);
    list_remove(&t->link);
    list_push_back(&p->sent, &t->link);
    t->state = TRY_SENT;
    t->sent_us = now_us;
    client_transfer_sent(c, now_us, t);
    client_node_asked(p, now_us);
    r->sent++;
    client_trace(r, now_us, KV_TRACE_SEND, p, KV_OK);
}
