/* A request from submit to done.
 *
 *     submit -> [ring] -> the rounds of its kind -> done          (most requests have one round)
 *
 * In each round it is tried at one node after another, and at several at once when the first is slow, until
 * one gives a good answer. When no node is left to be tried it waits (for an answer still owed, for the end of
 * a pause, or stranded until some node is welcome), or is over.
 *
 * What is known of a write's fate decides what its owner is told: `unavailable` only while no try
 * can have been applied; once one was sent and neither answered nor refused, it is `timeout`, the
 * unknown outcome. */
#include "base/assert.h"
#include "base/backoff.h"
#include "base/mutant.h"
#include "client/state.h"
#include "kv_gateway.h"

#define RETRY_US     UINT64_C(10000)
#define RETRY_MAX_US UINT64_C(200000)
#define SEEK_US      UINT64_C(1000) /* A nearby node reports a new address within this time. */

/* After this many failed connections in a row, the process to which a write is pinned is presumed dead. */
#define PIN_FAILURES_MAX 4u

/* ---- states ---- */

#define BIT(state) (1u << (state))

/* What may come of looking for a node to ask. */
#define SOUGHT (BIT(REQUEST_ASKED) | BIT(REQUEST_PAUSED) | BIT(REQUEST_STRANDED) | BIT(REQUEST_DONE))

static const uint8_t steps[] = {
    [REQUEST_NEW] = BIT(REQUEST_WAITING) | BIT(REQUEST_READY) | BIT(REQUEST_DONE),
    [REQUEST_WAITING] = BIT(REQUEST_READY) | BIT(REQUEST_DONE),
    [REQUEST_READY] = SOUGHT,
    [REQUEST_ASKED] = BIT(REQUEST_READY) | SOUGHT, /* an answer ends the round, and there is another */
    [REQUEST_PAUSED] = SOUGHT,
    [REQUEST_STRANDED] = SOUGHT,
    [REQUEST_DONE] = 0,
};

void client_request_move(struct client_request *r, enum request_state to)
{
    KV_ASSERT(steps[r->state] & BIT(to));
    r->state = to;
}

void client_request_doubt(struct client_request *r, enum write_fate fate)
{
    r->fate = fate > r->fate ? fate : r->fate;
}

/* ---- timers ---- */

/* Room was reserved when the slot was made, so this cannot fail. */
void client_request_set_timer(struct client *c, struct client_request *r)
{
    int rc =
        heap_set(&c->request_timers, &r->timer, min_u64(r->deadline_us, min_u64(r->hedge_us, r->retry_us)));
    KV_ASSERT(rc == KV_OK);
}

void client_request_allow_for(struct client *c, struct client_request *r, const struct client_node *p)
{
    uint64_t farthest_us = client_wants_local_quorum(r) && client_local_replicas(c) ? 0 : p->farthest_us;
    uint64_t round_trip_us = p->round_trip_us > farthest_us ? p->round_trip_us : farthest_us;
    uint64_t distance_us = CLIENT_TIMEOUT_ROUND_TRIPS * round_trip_us;
    if (round_trip_us < CLIENT_HEDGE_MIN_US || distance_us <= r->distance_us)
        return;
    r->timeout_us += distance_us - r->distance_us;
    r->deadline_us += distance_us - r->distance_us;
    r->distance_us = distance_us;
    /* At this distance, a few transactions in a lock's queue take longer than any fixed allowance. */
    r->flags |= r->rules.lane == LANE_WINDOW ? KV_PATIENT : 0u;
    client_request_set_timer(c, r);
}

static uint32_t live_tries(const struct client_request *r)
{
    uint32_t count = r->coordination.asked.waiting != 0;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        count += r->tries[i].state != TRY_NONE;
    return count;
}

bool client_request_tried(const struct client_request *r)
{
    return live_tries(r) > (r->coordination.asked.waiting != 0);
}

void client_request_end_tries(struct client_request *r)
{
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        if (r->tries[i].state != TRY_NONE)
            client_try_end(&r->tries[i]);
}

/* ---- going on ---- */

/* Whether waiting for a node to come back makes sense: not for one that was never there (a wrong address, a
 * cluster that is not up: better said at once). */
static bool hopeful(const struct client *c, const struct client_request *r)
{
    /* The hub is worth another try only if this request left it for a node that connected sooner. */
    bool refused = r->refusal.status != KV_OK && r->refusal.status != KV_E_NOT_COORDINATOR;
    if (client_needs_hub(c, r))
        return c->hub->failures == 0 && !refused && !r->unanswered;
    return r->via_node ? r->via_node->ever_ready
                       : client_route_ever_ready(c, r) || client_route_connecting(c, r);
}

/* For an answer, or the end of a pause. */
static void wait_on(struct client *c, struct client_request *r)
{
    client_request_move(r, live_tries(r) ? REQUEST_ASKED : REQUEST_PAUSED);
    client_request_set_timer(c, r);
}

/* The refusal of a node outside the ring is final only if the request cannot go to a member. */
static bool is_unavailable(const struct client *c, const struct client_request *r)
{
    if (r->unavailable > 0)
        return true;
    if (r->refusal.status != KV_E_UNAVAILABLE || r->doubted)
        return false;
    for (uint32_t i = 0; !r->via_node && i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_READY && c->nodes[i]->member)
            return false;
    return true;
}

/* No node is left to be tried right now. */
static void settle(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (live_tries(r) > 0 || r->retry_us != UINT64_MAX) {
        /* The local nodes that owe an answer may turn out to be down. */
        bool may_leave_later =
            c->locality.allow_remote && client_spans_datacenters(c) && client_request_tried(r);
        r->hedge_us = may_leave_later && !r->via ? now_us + CLIENT_HEDGE_MAX_US : UINT64_MAX;
        wait_on(c, r);
    } else if (r->sends >= CLIENT_SENDS_MAX || is_unavailable(c, r) || r->invalid > 0 ||
               (client_is_pinned(r) && r->pin.node->failures >= PIN_FAILURES_MAX)) {
        client_request_fail(c, now_us, r);
    } else if (!hopeful(c, r)) {
        if (client_address_await(c, now_us, r))
            client_request_retry(c, now_us, r, SEEK_US, r->again++);
        else
            client_request_fail(c, now_us, r);
    } else if (r->via_node ? r->via_node->state == NODE_READY : c->ready_count > 0) {
        client_request_retry(c, now_us, r, RETRY_US, ++r->again);
    } else {
        r->tried_count = 0;
        r->hedge_us = UINT64_MAX;
        client_request_move(r, REQUEST_STRANDED);
        list_push_back(&c->stranded, &r->link);
        client_request_set_timer(c, r);
    }
}

/* Whether one more try may be begun. One that still waits for its connection makes room: nothing was sent. So does a try in
 * a data centre that the request leaves. */
static bool has_room(const struct client *c, uint64_t now_us, struct client_request *r)
{
    if (r->sends >= CLIENT_SENDS_MAX)
        return false;
    if (live_tries(r) < CLIENT_TRIES_MAX)
        return true;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++) {
        struct try *t = &r->tries[i];
        bool left = t->state == TRY_SENT && client_spans_datacenters(c) &&
                    !client_node_is_remote(c, t->node) && client_request_may_leave(c, now_us, r);
        if (left || (t->state == TRY_QUEUED && t->node->state != NODE_READY)) {
            client_try_unanswered(t);
            client_try_end(t);
            return true;
        }
    }
    return false;
}

void client_request_go(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct client_node *p = has_room(c, now_us, r) ? client_route(c, now_us, r) : NULL;
    if (!p) {
        settle(c, now_us, r);
        return;
    }
    client_request_move(r, REQUEST_ASKED);
    client_try_begin(c, now_us, r, p);
    client_request_set_timer(c, r);
    client_node_want(c, now_us, p);
    client_node_flush(c, now_us, p);
}

void client_request_begin(struct client *c, uint64_t now_us, struct client_request *r)
{
    client_request_move(r, REQUEST_READY);
    if (!client_coordinate(c, now_us, r))
        client_request_go(c, now_us, r);
}

/* Tries again after the nth pause, at any node. */
void client_request_retry(struct client *c, uint64_t now_us, struct client_request *r, uint64_t base_us,
                          uint32_t nth)
{
    r->retry_us = now_us + backoff_jitter(&c->prng, backoff_delay(base_us, nth, RETRY_MAX_US));
    r->hedge_us = live_tries(r) ? r->hedge_us : UINT64_MAX;
    wait_on(c, r);
}

void client_request_wait_out(struct client *c, struct client_request *r)
{
    r->hedge_us = UINT64_MAX;
    r->retry_us = r->deadline_us;
    wait_on(c, r);
}

void client_requests_wake(struct client *c, uint64_t now_us)
{
    struct list woken;
    struct list *link;
    list_init(&woken);
    while ((link = list_pop_front(&c->stranded)))
        list_push_back(&woken, link);
    while ((link = list_pop_front(&woken)))
        client_request_go(c, now_us, container_of(link, struct client_request, link));
}

/* The ring has arrived. Returns true if the request can go on. If not, it has ended, or waits for the seed that decides the
 * handle's data centre. */
static bool is_routable(struct client *c, uint64_t now_us, struct client_request *r)
{
    bool located = !client_request_is_confined(c, r) || client_locality_seek(c, now_us);
    if (located && (r->via || !client_quorum_exceeds_factor(c, r)))
        return true;
    if (!located && c->locality.state == LOCALITY_SEARCHING)
        client_request_retry(c, now_us, r, RETRY_US, 0);
    else
        client_request_finish(c, now_us, r, KV_E_INVALID);
    return false;
}

/* The requests have asked a seed that may be far away, and a nearer one has answered first. */
void client_requests_ring_arrived(struct client *c, uint64_t now_us)
{
    for (uint32_t i = 0; i < c->slot_count; i++) {
        struct client_request *r = c->slots[i].request;
        if (r && r->state == REQUEST_ASKED && r->needs_ring && client_request_is_confined(c, r))
            client_request_next_round(c, now_us, r);
    }
}

/* The round is over, and well. */
void client_request_next_round(struct client *c, uint64_t now_us, struct client_request *r)
{
    bool had_ring = r->needs_ring;
    client_request_end_tries(r);
    client_homes_end(r);
    r->coordination = (struct coordination){0};
    r->tried_count = 0;
    r->retry_us = UINT64_MAX;
    r->unavailable = r->overloaded = r->again = r->invalid = r->unanswered = 0;
    if (r->sends >=
        CLIENT_SENDS_MAX) /* The previous round had given up on further nodes when its answer came. */
        r->sends = 0;
    r->refusal = (struct refusal){0};
    if (had_ring &&
        client_request_is_confined(c, r)) /* Finding the data centre is no attempt of the request. */
        r->trace_count = r->sent = 0;
    if (had_ring && !is_routable(c, now_us, r))
        return;
    if (r->kind->question == MSG_RING_GET) {
        client_request_finish(c, now_us, r, KV_OK);
        return;
    }
    if (had_ring && r->via && !(r->via_node = client_node_named(c, r->via_name))) {
        client_request_finish(c, now_us, r, KV_E_INVALID);
        return;
    }
    r->needs_ring = false;
    client_request_begin(c, now_us, r);
}

/* ---- time ---- */

static bool is_silent(const struct try *t)
{
    const struct client_node *p = t->node;
    return p->state != NODE_READY || p->silent || (t->state == TRY_SENT && p->heard_us <= t->sent_us);
}

/* The try is at a late node, and the request can go to a better one. Other messages may keep arriving from a late node, so only
 * a ping shows the delay. */
static bool is_held_up(struct client *c, uint64_t now_us, const struct try *t)
{
    struct client_node *p = t->node;
    if (p->state == NODE_READY && now_us >= max_u64(t->begun_us, p->pinged_us) + CLIENT_PING_US)
        client_node_ping(c, now_us, p, MSG_RING_GET);
    const struct client_node *next =
        client_node_is_late(p, now_us) ? client_route(c, now_us, t->request) : NULL;
    return next && !client_node_is_late(next, now_us);
}

/* A node that has not answered may only be waiting for distant replicas. Its answer to a ping shows that. */
static bool keeps_coordinator(struct client *c, uint64_t now_us, struct client_request *r,
                              const struct try *t)
{
    struct client_node *p = t->node;
    MUTANT(slow_update_resent, return false);
    if (p->state == NODE_READY && now_us >= p->heard_us + client_node_hedge_us(p, 0))
        client_node_silent(c, now_us, p);
    bool doubted = p->silent || p->state != NODE_READY;
    bool down = doubted && now_us >= client_node_down_us(p);
    if ((down && (t->state == TRY_SENT || client_route(c, now_us, r))) || is_held_up(c, now_us, t))
        return false;
    r->hedge_us = now_us + client_try_patience_us(c, r, p);
    if (doubted && !down)
        r->hedge_us = min_u64(r->hedge_us, client_node_down_us(p));
    client_request_set_timer(c, r);
    return true;
}

/* The newest try has waited for the hedge delay. */
static void hedge(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct try *slowest = NULL;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++) {
        struct try *t = &r->tries[i];
        if (t->state != TRY_NONE && (!slowest || t->number > slowest->number))
            slowest = t;
    }
    const struct asked_homes *asked = &r->coordination.asked;
    KV_ASSERT(slowest || asked->waiting);
    if (client_transfer_defers_hedge(c, now_us, r))
        return;
    if (slowest && r->rules.route == ROUTE_PROPOSER && keeps_coordinator(c, now_us, r, slowest))
        return;
    struct client_node *p = slowest ? slowest->node : asked->homes[0];
    bool silent = slowest ? is_silent(slowest) || client_node_is_late(p, now_us)
                          : client_homes_silent(c, now_us, asked, asked->sent_us);
    bool only_there = r->rules.repeat == REPEAT_PINNED ? !r->needs_ring : client_runs_paxos(r) && !silent;
    if (only_there && slowest && slowest->state == TRY_SENT) {
        if (silent)
            client_node_silent(c, now_us, p); /* others need not wait for it */
        r->hedge_us = UINT64_MAX;
        client_request_set_timer(c, r);
        return;
    }
    if (silent && slowest)
        client_node_silent(c, now_us, p);
    bool paid = silent || c->hedge_tokens >= CLIENT_HEDGE_EARN;
    if (!paid) {
        r->hedge_us = now_us + client_try_patience_us(c, r, p);
        client_request_set_timer(c, r);
        return;
    }
    if (!silent)
        c->hedge_tokens -= CLIENT_HEDGE_EARN;
    if (!slowest)
        client_homes_avoid(r);
    if (client_runs_paxos(r) && slowest) {
        client_try_unanswered(slowest); /* what it may yet say of a change that was not made is no answer */
        client_try_end(slowest);
    }
    client_request_go(c, now_us, r);
}

void client_request_tick(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (r->state == REQUEST_WAITING && now_us >= min_u64(r->deadline_us, r->retry_us)) {
        (r->kind->overdue ? r->kind->overdue : client_window_overdue)(c, now_us, r);
    } else if (now_us >= r->deadline_us) {
        client_request_fail(c, now_us, r);
    } else if (now_us >= r->retry_us) {
        r->retry_us = UINT64_MAX;
        if (live_tries(r) == 0 && !client_route(c, now_us, r))
            r->tried_count = 0; /* all nodes have been asked: begin again */
        client_request_go(c, now_us, r);
    } else if (now_us >= r->hedge_us) {
        hedge(c, now_us, r);
    } else {
        client_request_set_timer(c, r);
    }
}

void client_request_stood_still(struct client *c, uint64_t now_us, struct client_request *r, uint64_t for_us)
{
    r->deadline_us = min_u64(r->deadline_us + for_us, now_us + r->timeout_us);
    if (r->hedge_us != UINT64_MAX)
        r->hedge_us = min_u64(r->hedge_us + for_us, now_us + client_transfer_hedge_max_us(r));
    client_request_set_timer(c, r);
}

/* ---- the end ---- */

/* Why no node could be asked: the refusals that came, if any did. */
static int connection_verdict(const struct client *c, const struct client_request *r)
{
    if (client_request_is_confined(c, r) && c->locality.state == LOCALITY_RETIRED &&
        !c->locality.allow_remote)
        return KV_E_INVALID;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        bool concerned = r->via_node ? p == r->via_node : !client_route_excludes(c, r, p);
        if (concerned && p->refusal && p->state != NODE_READY)
            return p->refusal;
    }
    return KV_E_NO_NODE;
}

/* What the last refusal, or the silence, says. */
static int last_word(const struct client *c, const struct client_request *r)
{
    int status = r->refusal.status;
    if (c->closed)
        return KV_E_CLOSED;
    if (status == KV_OK && (r->unanswered || (r->state == REQUEST_WAITING && c->ready_count > 0)))
        status = KV_E_TIMEOUT;
    switch (status) {
    case KV_OK: return client_needs_hub(c, r) ? KV_E_UNAVAILABLE : connection_verdict(c, r);
    case KV_E_NOT_COORDINATOR: return r->via ? status : KV_E_UNAVAILABLE;
    case KV_E_TIMEOUT:
    case KV_E_OVERLOADED:
    case KV_E_TOO_LARGE:
    case KV_E_INVALID:
    case KV_E_UNSUPPORTED:
    case KV_E_WRONG_TYPE:
    case KV_E_DUPLICATE_ID:
    case KV_E_NOT_PERMITTED: return status;
    default: return KV_E_UNAVAILABLE;
    }
}

/* The best that is known of a request that did not succeed. A write that may have been applied, wholly or at
 * some replicas, must not be said to have done nothing; one whose stamp was asked for in vain has done
 * nothing. */
void client_request_give_up(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    if (client_is_write(r))
        status = r->fate != FATE_UNDONE ? KV_E_TIMEOUT : status == KV_E_TIMEOUT ? KV_E_UNAVAILABLE : status;
    client_request_finish(c, now_us, r, status);
}

static void expect_no_answer(struct client_request *r)
{
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        client_try_unanswered(&r->tries[i]);
    client_homes_unanswered(r);
}

void client_request_stop(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    expect_no_answer(r);
    (r->kind->give_up ? r->kind->give_up : client_request_give_up)(c, now_us, r, status);
}

void client_request_fail(struct client *c, uint64_t now_us, struct client_request *r)
{
    expect_no_answer(r);
    if (r->detour)
        detour_give_up(c, now_us, r);
    else
        (r->kind->give_up ? r->kind->give_up : client_request_give_up)(c, now_us, r, last_word(c, r));
}

/* Tries that lost to a hedge took at least this long; without them a slow node would look as fast as its
 * quick answers, and be hedged ever more. */
static void measure_losers(struct client_request *r, uint64_t now_us)
{
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++) {
        const struct try *t = &r->tries[i];
        if (t->state == TRY_SENT && now_us - t->sent_us > CLIENT_HEDGE_MIN_US)
            client_node_measure(t->node, now_us - t->sent_us);
    }
}

void client_request_finish(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    if (!client_request_crosses_link(c, r))
        measure_losers(r, now_us);
    client_request_end_tries(r);
    client_homes_end(r);
    list_remove(&r->link);
    heap_remove(&c->request_timers, &r->timer);
    client_window_over(now_us, r, status);
    client_request_move(r, REQUEST_DONE);
    c->pending--;
    c->pending_bytes -= r->weight_bytes;
    if (c->hedge_tokens < CLIENT_HEDGE_BURST * CLIENT_HEDGE_EARN)
        c->hedge_tokens++;
    if (c->slots[r->slot].request == r)
        client_slot_free(c, r->slot);
    client_result_end(c, now_us, r, status);
    if (r->recipient)
        list_push_back(r->waiter ? &c->sessions.answered : r->recipient, &r->link);
    else
        client_request_recycle(c, r);
    client_window_fill(c, now_us);
}
