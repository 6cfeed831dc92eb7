/* The handle: its options, and where events are handed to. */
#include "client/client.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/prefetch.h"
#include "client/state.h"

/* ---- opening ---- */

static int add_seed(struct client *c, const char *text, size_t len)
{
    char copy[ADDR_TEXT_MAX];
    struct addr addr;
    struct client_node *p;
    while (len && text[0] == ' ')
        text++, len--;
    while (len && text[len - 1] == ' ')
        len--;
    (void)snprintf(copy, sizeof copy, "%.*s", (int)min_u64(len, sizeof copy - 1), text);
    if (len == 0 || len >= sizeof copy || addr_parse(copy, &addr) != KV_OK)
        return client_refuse(c, KV_E_INVALID, "nodes: '%.*s' is not HOST:PORT", (int)min_u64(len, 128), text);
    int rc = client_node_add(c, &addr, &p);
    if (rc == KV_OK)
        p->seed = true;
    return rc;
}

static int add_seeds(struct client *c, const char *list)
{
    int rc = KV_OK;
    for (const char *at = list; rc == KV_OK && at;) {
        const char *comma = strchr(at, ',');
        rc = add_seed(c, at, comma ? (size_t)(comma - at) : strlen(at));
        at = comma ? comma + 1 : NULL;
    }
    return rc;
}

int client_add_nodes(struct client *c, uint64_t now_us, const char *list)
{
    uint32_t known = c->node_count;
    if (c->closed)
        return KV_E_CLOSED;
    int rc = list ? add_seeds(c, list) : KV_E_INVALID;
    for (uint32_t i = known; i < c->node_count && (c->pending || client_follows(c)); i++)
        client_node_want(c, now_us, c->nodes[i]); /* whatever waits goes on when one is welcome */
    return rc;
}

static int set_cluster(struct client *c, const char *name)
{
    if (!name)
        return KV_OK;
    if (!name_ok(name))
        return client_refuse(c, KV_E_INVALID, "cluster: '%.128s' is not a valid name", name);
    (void)snprintf(c->cluster, sizeof c->cluster, "%s", name);
    return KV_OK;
}

/* An address of `via` is a seed too: there may be no other. */
static int set_via(struct client *c, const char *via)
{
    if (!via)
        return KV_OK;
    (void)snprintf(c->via_text, sizeof c->via_text, "%s", via);
    c->via = true;
    int rc = strchr(via, ':') ? add_seed(c, via, strlen(via)) : name_ok(via) ? KV_OK : KV_E_INVALID;
    if (rc == KV_E_INVALID || strlen(via) >= sizeof c->via_text)
        return client_refuse(c, KV_E_INVALID, "via: '%.128s' is neither HOST:PORT nor a node name", via);
    return rc;
}

static int set_options(struct client *c, const struct kv_options *o)
{
    if (o->r > REPLICAS_MAX || o->w > REPLICAS_MAX)
        return client_refuse(c, KV_E_INVALID, "r and w must be at most %u", REPLICAS_MAX);
    c->r = o->r;
    c->w = o->w;
    c->strict = o->strict;
    c->timeout_us = o->timeout_ms * UINT64_C(1000);
    c->connect_us = o->connect_timeout_ms ? o->connect_timeout_ms * UINT64_C(1000) : CLIENT_CONNECT_US;
    int rc = set_cluster(c, o->cluster);
    if (rc == KV_OK)
        rc = set_via(c, o->via);
    if (rc == KV_OK)
        rc = add_seeds(c, o->nodes ? o->nodes : KV_NODES_DEFAULT);
    return rc;
}

int client_create(const struct kv_options *options, uint64_t seed, struct client **out, char *why,
                  size_t why_size)
{
    struct client *c = calloc(1, sizeof *c);
    if (!c)
        return KV_E_NO_MEMORY;
    prng_init(&c->prng, seed);
    c->origin = prng_u64(&c->prng) | 1; /* never 0: that means none */
    c->hedge_tokens = CLIENT_HEDGE_BURST * CLIENT_HEDGE_EARN;
    map_init(&c->members);
    heap_init(&c->node_timers);
    heap_init(&c->request_timers);
    client_window_init(&c->window);
    client_window_init(&c->bulk_window);
    client_window_init(&c->linearizable_window);
    list_init(&c->stranded);
    list_init(&c->done);
    list_init(&c->spare);
    list_init(&c->late);
    list_init(&c->late_spare);
    c->free_slot = SLOT_NONE;
    client_settle_init(&c->settle);
    client_follow_init(c);
    client_sessions_init(&c->sessions);
    client_txns_init(&c->txns);
    int rc = set_options(c, options);
    if (rc) {
        (void)snprintf(why, why_size, "%s", c->refusal);
        client_destroy(c);
        return rc;
    }
    c->rotor = (uint32_t)prng_below(&c->prng, c->node_count);
    *out = c;
    return KV_OK;
}

static void destroy_requests(struct list *head)
{
    struct list *link;
    while ((link = list_pop_front(head)))
        client_request_destroy(container_of(link, struct client_request, link));
}

void client_destroy(struct client *c)
{
    if (!c)
        return;
    for (uint32_t i = 0; i < c->slot_count; i++) /* A put may be on a list of another request. */
        if (c->slots[i].request)
            list_remove(&c->slots[i].request->link);
    for (uint32_t i = 0; i < c->slot_count; i++)
        if (c->slots[i].request)
            client_request_destroy(c->slots[i].request);
    client_sessions_deinit(c);
    client_txns_deinit(c);
    client_late_destroy(&c->late);
    client_late_destroy(&c->late_spare);
    destroy_requests(&c->done);
    destroy_requests(&c->spare);
    client_follow_deinit(c);
    for (uint32_t i = 0; i < c->node_count; i++)
        client_node_destroy(c->nodes[i]);
    ring_destroy(c->ring);
    ring_value_deinit(&c->ring_value);
    map_deinit(&c->members);
    heap_deinit(&c->node_timers);
    heap_deinit(&c->request_timers);
    free(c->nodes);
    free(c->slots);
    free(c->effects);
    free(c);
}

void client_set_waits(struct client *c)
{
    c->waits = true;
}

bool client_shutdown(struct client *c, uint64_t now_us)
{
    c->closed = true;
    for (uint32_t i = 0; i < c->slot_count; i++)
        if (c->slots[i].request && c->slots[i].request->recipient)
            client_request_fail(c, now_us, c->slots[i].request);
    client_sessions_shutdown(c, now_us);
    client_txns_continue(c, now_us);
    private_tick(c, now_us);
    if (client_unsettled(c))
        return false;
    client_settle_now(c, now_us);
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        if (p->state == NODE_DIALLING || p->state == NODE_GREETED || p->state == NODE_READY)
            client_node_drop(c, now_us, p, "closed");
        heap_remove(&c->node_timers, &p->timer);
    }
    return true;
}

/* ---- requests ---- */

/* Requests, sessions and transactions each have a queue, but the user is told about the handle as a whole. */
static int refuse_overload(struct client *c, const struct client_order *o)
{
    if (client_pending(c) >= KV_REQUESTS_MAX)
        return client_refuse(c, KV_E_OVERLOADED,
                             "the handle has %u pending requests, which is its limit; wait for answers",
                             KV_REQUESTS_MAX);
    if (o->op == CLIENT_TXN)
        return client_refuse(
            c, KV_E_OVERLOADED,
            "pending requests would hold more than %u MiB, which is the limit of a handle; wait for answers",
            KV_QUEUE_MAX_BYTES >> 20);
    return client_refuse(c, KV_E_OVERLOADED,
                         "pending requests hold %zu MiB, which is the limit of a handle; wait for answers",
                         (size_t)max_u64(c->pending_bytes, c->sessions.bytes) >> 20);
}

static int submit(struct client *c, uint64_t now_us, const struct client_order *o)
{
    const char *refusal = c->closed ? NULL : client_session_refusal(c, o);
    if (refusal)
        return client_refuse(c, KV_E_INVALID, "%s", refusal);
    if (o->op == CLIENT_TXN)
        return client_txn_submit(c, now_us, o);
    struct client_request *r;
    int rc = client_request_create(c, now_us, request_kind_of(o), o, &r);
    if (rc)
        return rc;
    rc = o->session && client_has_home(r) ? client_session_hold(c, now_us, o->session, r)
                                          : client_request_launch(c, now_us, r);
    if (rc)
        client_request_destroy(r);
    return rc;
}

int client_submit(struct client *c, uint64_t now_us, const struct client_order *o)
{
    c->refusal[0] = '\0';
    int rc = submit(c, now_us, o);
    if (rc == KV_E_OVERLOADED)
        return refuse_overload(c, o);
    return rc && !c->refusal[0] ? client_refuse(c, rc, "%s", kv_error_text(rc)) : rc;
}

/* ---- events ---- */

/* Frames of another cluster: another node has this address now. */
static bool foreign(const struct client *c, const struct message *m)
{
    return c->cluster_known && m->cluster != c->cluster_hash;
}

void client_message(struct client *c, uint64_t now_us, uint32_t node, const struct message *m)
{
    KV_ASSERT(node < c->node_count);
    struct client_node *p = c->nodes[node];
    if (p->state != NODE_GREETED && p->state != NODE_READY)
        return;
    client_node_heard(c, now_us, p);
    if (m->type == MSG_REFUSED && (m->id == 0 || p->state != NODE_READY)) {
        client_node_refused(c, now_us, p, &m->refused);
        return;
    }
    if (m->id == CLIENT_TIME_ID && p->state == NODE_READY && !foreign(c, m)) {
        client_time_answer(c, now_us, p, m);
        return;
    }
    if (m->type == MSG_WELCOME) {
        client_node_welcome(c, now_us, p, m);
        return;
    }
    if (p->state != NODE_READY || foreign(c, m)) {
        client_node_drop(c, now_us, p, "it sent an unexpected message, or belongs to another cluster");
        return;
    }
    client_clock_receive(&c->clock, m->hlc);
    client_transfer_message(c, now_us, p, m);
    switch (m->type) {
    case MSG_REFUSED:
    case MSG_RING:
    case MSG_RESPONSE:
    case MSG_SCAN_PAGE:
    case MSG_STATUS:
    case MSG_STATS:
    case MSG_FAULT_REPLY:
    case MSG_ACCESS_REPLY:
    case MSG_CHANGE_REPLY:
    case MSG_REPAIR_REPLY: client_answer(c, now_us, p, m); break;
    case MSG_WRITE_ACK:
    case MSG_READ_REPLY: client_homes_answer(c, now_us, p, m); break;
    case MSG_FOLLOWED: client_follow_told(c, now_us, p, m); break;
    default: client_node_drop(c, now_us, p, "it sent a message that is meant for nodes"); return;
    }
    client_ring_heard(c, now_us, p, m->ring_epoch);
    client_address_look(c, now_us);
    client_time_refresh(c, now_us);
    client_txns_continue(c, now_us);
}

void client_tick(struct client *c, uint64_t now_us)
{
    client_sessions_tick(c, now_us);
    client_txns_continue(c, now_us);
    private_tick(c, now_us);
    client_late_tick(c, now_us);
    while (heap_deadline(&c->node_timers) <= now_us)
        client_node_tick(c, now_us, container_of(heap_first(&c->node_timers), struct client_node, timer));
    while (heap_deadline(&c->request_timers) <= now_us)
        client_request_tick(c, now_us,
                            container_of(heap_first(&c->request_timers), struct client_request, timer));
    client_follow_tick(c, now_us);
    client_settle_tick(c, now_us);
}

void client_stood_still(struct client *c, uint64_t now_us, uint64_t for_us)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        client_node_stood_still(c, now_us, c->nodes[i]);
        transfer_signs_postpone(&c->nodes[i]->progress, now_us, for_us);
    }
    for (uint32_t i = 0; i < c->slot_count; i++)
        if (c->slots[i].request)
            client_request_stood_still(c, now_us, c->slots[i].request, for_us);
    client_late_stood_still(c, for_us);
    client_txns_stood_still(c, now_us, for_us);
    client_follow_stood_still(c, now_us);
}

uint64_t client_deadline_us(const struct client *c)
{
    if (!list_empty(&c->txns.answered))
        return 0;
    uint64_t nodes = heap_deadline(&c->node_timers), requests = heap_deadline(&c->request_timers);
    uint64_t late = client_late_deadline_us(c), first = nodes < requests ? nodes : requests;
    first = min_u64(first, c->txns.primaries.due_us);
    first = min_u64(min_u64(first, late), client_sessions_deadline_us(&c->sessions));
    return min_u64(first, min_u64(c->follow.due_us, c->settle.look_us));
}

/* ---- what the shell asks ---- */

#define PAGE_MAX_BYTES (2 * ROWS_PAGE_MAX_BYTES) /* rows that nodes exchange come together, and are told so */

/* The request after the next is fetched now, so that the next call can follow its pointers without waiting. */
static void expect_done(const struct client *c)
{
    const struct list *next = c->done.next;
    if (next == &c->done)
        return;
    const struct client_request *r = container_of(next, struct client_request, link);
    prefetch(r->done.arg, 2 * CACHE_LINE_BYTES);
    prefetch(r->value, 2 * CACHE_LINE_BYTES);
    prefetch(r->key, CACHE_LINE_BYTES);
    if (next->next != &c->done)
        prefetch(container_of(next->next, struct client_request, link), REQUEST_HOT_BYTES);
}

struct client_done *client_next_done(struct client *c)
{
    struct list *link;
    while ((link = list_pop_front(&c->done))) {
        struct client_request *r = container_of(link, struct client_request, link);
        struct client_done *done = &r->done;
        c->droppable_bytes -= r->droppable_bytes;
        r->droppable_bytes = 0;
        expect_done(c);
        if (!client_follow_got(c, done) && !client_follow_checked(c, done))
            return done;
        client_done_release(c, done);
    }
    return NULL;
}

uint32_t client_pending(const struct client *c)
{
    return c->pending + c->sessions.count + c->txns.count;
}

uint64_t client_time_ms(const struct client *c, uint64_t now_us)
{
    bool known = client_clock_known(&c->clock) && c->clock.sleep != SLEEP_UNMEASURED;
    return known ? hlc_to_ms(client_clock_peek(&c->clock, now_us)) : 0;
}

uint64_t client_confirmed_time_ms(const struct client *c, uint64_t now_us)
{
    return c->clock.unconfirmed ? 0 : client_time_ms(c, now_us);
}

uint64_t client_origin(const struct client *c)
{
    return c->origin;
}

uint32_t client_frame_max_bytes(const struct client *c, uint32_t node)
{
    KV_ASSERT(node < c->node_count);
    const struct client_node *p = c->nodes[node];
    uint32_t largest = p->value_max_bytes > PAGE_MAX_BYTES ? p->value_max_bytes : PAGE_MAX_BYTES;
    return p->state == NODE_READY ? largest + FRAME_EXTRA_MAX_BYTES : STRANGER_MAX_BYTES;
}

const char *client_node_label(const struct client *c, uint32_t node)
{
    KV_ASSERT(node < c->node_count);
    return client_node_name(c->nodes[node]);
}

/* ---- invariants ---- */

static void check_request(const struct client *c, const struct client_request *r)
{
    uint32_t tries = 0;
    KV_ASSERT(heap_contains(&r->timer) && r->timer.at <= r->deadline_us);
    bool rewrites = r->rules.effect == EFFECT_REWRITES; /* Its version may be the id of a lock. */
    KV_ASSERT(stamp_is_zero(r->row.stamp) || r->row.stamp.origin == c->origin || rewrites);
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++) {
        const struct try *t = &r->tries[i];
        KV_ASSERT((t->state != TRY_NONE) == list_linked(&t->link));
        KV_ASSERT(t->state == TRY_NONE || (t->request == r && t->number >= 1 && t->number <= r->numbered));
        KV_ASSERT(t->state != TRY_SENT || t->node->state == NODE_READY);
        tries += t->state != TRY_NONE;
    }
    bool asked = tries || r->coordination.asked.waiting;
    bool listed = r->state == REQUEST_WAITING || r->state == REQUEST_STRANDED;
    bool paused = r->state == REQUEST_WAITING && r->retry_us != UINT64_MAX;
    KV_ASSERT(asked == (r->state == REQUEST_ASKED) && (listed && !paused) == list_linked(&r->link));
    KV_ASSERT(asked || listed || (r->state == REQUEST_PAUSED && r->retry_us != UINT64_MAX));
}

void client_check(const struct client *c)
{
    uint32_t pending = 0, ready = 0, begun = 0, late = 0, unused = 0;
    size_t bytes = 0;
    for (uint32_t i = 0; i < c->slot_count; i++) {
        const struct client_slot *slot = &c->slots[i];
        const struct client_request *r = slot->request;
        if (!r) {
            KV_ASSERT(!slot->late ||
                      (slot->late->slot == i && (slot->late->asked.waiting || slot->late->missed)));
            late += slot->late != NULL;
            continue;
        }
        KV_ASSERT(r->slot == i && !slot->late);
        check_request(c, r);
        pending++;
        begun += r->state != REQUEST_WAITING && r->rules.lane == LANE_WINDOW;
        bytes += r->weight_bytes;
    }
    for (uint32_t i = c->free_slot; i != SLOT_NONE; i = c->slots[i].next_free)
        unused++;
    KV_ASSERT(pending == c->pending && pending <= KV_REQUESTS_MAX && bytes == c->pending_bytes);
    KV_ASSERT(late == c->late_count && unused + pending + late == c->slot_count);
    KV_ASSERT(begun == c->window.begun + c->bulk_window.begun + c->linearizable_window.begun);
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        ready += p->state == NODE_READY;
        KV_ASSERT(p->slot == i && p->in_flight <= CONN_REQUESTS_MAX);
        KV_ASSERT(p->state == NODE_READY || list_empty(&p->sent));
        KV_ASSERT(heap_contains(&p->timer) || p->state == NODE_IDLE ||
                  (p->state == NODE_READY && !p->silent) || c->closed);
    }
    KV_ASSERT(ready == c->ready_count);
}
