/* Sessions, the turns of their requests, and the recording of versions. */
#include "client/session/session.h"

#include <stdlib.h>

#include "client/session/session_op.h"
#include "client/session/session_result.h"
#include "client/state.h"

#define TIDY_ABOVE_BYTES (SESSION_ENTRIES_BYTES / 2) /* The other half is a reserve for network partitions. */
#define TIDY_MAX         3u                          /* entries per request */
#define TIDY_US          UINT64_C(100000)            /* per entry, on a fast network */
#define SETTLE_US        UINT64_C(500000)            /* for a write to reach a majority, on a fast network */
#define SETTLE_PAUSE_US  UINT64_C(20000)
#define NEW_ENTRY_BYTES  160u /* besides the key; enough for a version vector of a few actors */

const char *client_session_refusal(const struct client *c, const struct client_order *o)
{
    const struct kv_session *session = o->session;
    if (session && o->op == CLIENT_SCAN)
        return "a session does not cover scans; scan outside the session";
    if (session && session->pending && session->client != c)
        return "the session has pending requests on another handle";
    return NULL;
}

/* The end. */

static void release_room(struct session_op *op)
{
    op->session->reserved_bytes -= op->reserved_bytes;
    op->reserved_bytes = 0;
}

static void destroy(struct client *c, struct session_op *op)
{
    heap_remove(&c->sessions.timers, &op->timer);
    list_remove(&op->link);
    session_entry_release(&op->entry);
    release_room(op);
    op->session->pending--;
    session_unref(op->session);
    free(op);
}

/* client_session_hold has reserved room in the heap. */
void session_op_wake_at(struct client *c, struct session_op *op, uint64_t at_us)
{
    (void)heap_set(&c->sessions.timers, &op->timer, at_us);
}

void session_op_deliver(struct client *c, uint64_t now_us, struct session_op *op)
{
    struct client_request *r = op->request;
    r->done.result.us = (uint32_t)(now_us - r->began_us);
    list_push_back(r->recipient, &r->link);
    c->sessions.count--;
    c->sessions.bytes -= r->weight_bytes;
    if (op->successor)
        session_op_wake_at(c, op->successor, now_us);
    else
        map_remove(&c->sessions.last_of_key, op->turn_key);
    destroy(c, op);
}

void session_op_fail(struct client *c, uint64_t now_us, struct session_op *op, int status, const char *why)
{
    if (c->closed)
        session_result_failure(op->request, KV_E_CLOSED, kv_error_text(KV_E_CLOSED));
    else
        session_result_failure(op->request, status, why ? why : kv_error_text(status));
    session_op_deliver(c, now_us, op);
}

/* Recording what was seen. */

static lookup_fn on_tidied;

static void look_for_majority(struct client *c, uint64_t now_us, struct session_op *op, uint64_t deadline_us,
                              lookup_fn *done)
{
    struct lookup_order order = {.goal = LOOKUP_SETTLE,
                                 .like = op->request,
                                 .key = op->entry.key,
                                 .token = &op->session->token,
                                 .only = &op->entry,
                                 .deadline_us = deadline_us,
                                 .optional = done == on_tidied,
                                 .done = done,
                                 .arg = op};
    MUTANT(session_settles_blindly, done(c, now_us, &(struct lookup_result){.verdict = LOOKUP_MET}, op); return);
    if (session_lookup(c, now_us, &order) != KV_OK)
        done(c, now_us, &(struct lookup_result){.verdict = LOOKUP_FAILED}, op);
}

static void on_settle_attempt(struct client *c, uint64_t now_us, struct lookup_result *result, void *arg)
{
    struct session_op *op = arg;
    if (result->deadline_us > op->deadline_us)
        op->deadline_us = result->deadline_us;
    if (result->verdict == LOOKUP_TOO_OLD && now_us + SETTLE_PAUSE_US < op->settle_until_us) {
        op->stage = STAGE_SETTLE_AGAIN;
        session_op_wake_at(c, op, now_us + SETTLE_PAUSE_US);
    } else {
        op->settled(c, now_us, result, op);
    }
}

void session_op_settle(struct client *c, uint64_t now_us, struct session_op *op, lookup_fn *done)
{
    op->settled = done;
    op->settle_until_us = min_u64(op->deadline_us, now_us + SETTLE_US + op->distance_us);
    look_for_majority(c, now_us, op, op->deadline_us, on_settle_attempt);
}

void session_op_take_entry(struct session_op *op, const struct session_entry *e)
{
    session_entry_release(&op->entry);
    op->entry = session_entry_ref(e);
}

static void on_tidied(struct client *c, uint64_t now_us, struct lookup_result *result, void *arg)
{
    struct session_op *op = arg;
    op->session->tidying--;
    if (result->verdict != LOOKUP_MET) {
        session_op_deliver(c, now_us, op);
        return;
    }
    session_token_settle(&op->session->token, &op->entry);
    session_op_tidy(c, now_us, op);
}

/* Settles old entries before the request ends, since the token may then leave this process. A failure costs only time. */
void session_op_tidy(struct client *c, uint64_t now_us, struct session_op *op)
{
    struct session_token *token = &op->session->token;
    if (op->tidied == TIDY_MAX || op->session->tidying || now_us >= op->deadline_us ||
        session_token_unsettled_bytes(token) <= TIDY_ABOVE_BYTES) {
        session_op_deliver(c, now_us, op);
        return;
    }
    op->tidied++;
    op->session->tidying++;
    session_op_take_entry(op, session_token_next_unsettled(token));
    look_for_majority(c, now_us, op, min_u64(op->deadline_us, now_us + TIDY_US + op->distance_us), on_tidied);
}

/* Whether an unsettled entry of this size fits beside those of the other writes in flight. A mergeable write need not
 * replace the key's entry. */
static bool fits(const struct session_op *op, size_t bytes)
{
    const struct kv_session *s = op->session;
    const struct session_entry *old = session_token_unsettled(&s->token, blob_bytes(op->request->key));
    size_t freed =
        op->reserved_bytes + (old && op->request->done.op != CLIENT_CAUSAL ? session_entry_bytes(old) : 0);
    return session_token_unsettled_bytes(&s->token) + s->reserved_bytes + bytes <=
           SESSION_ENTRIES_BYTES + freed;
}

static int add_entry(struct session_op *op)
{
    const struct client_request *r = op->request;
    size_t bytes = session_entry_bytes(&op->entry);
    bool competes = op->session->reserved_bytes > op->reserved_bytes && bytes > op->reserved_bytes;
    if (!op->entry.settled && competes && !fits(op, bytes))
        return KV_E_OVERLOADED;
    int rc = session_token_add(&op->session->token, &op->entry,
                               r->done.op == CLIENT_CAUSAL ? &r->causal.state : NULL);
    if (rc == KV_OK)
        release_room(op);
    return rc;
}

static void fail_to_record(struct client *c, uint64_t now_us, struct session_op *op, int status)
{
    static const char FULL[] =
        "the session token has no room for this version, and a majority of the key's replicas "
        "has not confirmed it; retry when they are reachable";
    session_op_fail(c, now_us, op, status == KV_E_OVERLOADED ? KV_E_UNAVAILABLE : status,
                    status == KV_E_OVERLOADED ? FULL : NULL);
}

static void on_own_settled(struct client *c, uint64_t now_us, struct lookup_result *result, void *arg)
{
    struct session_op *op = arg;
    op->entry.settled = result->verdict == LOOKUP_MET;
    int rc = add_entry(op);
    if (rc == KV_E_OVERLOADED && op->entry.context) {
        /* Without its version vector, the entry is met by this very state, or by the merge of all members' states. */
        blob_unref(op->entry.context);
        op->entry.context = NULL;
        rc = add_entry(op);
    }
    if (rc == KV_OK)
        session_op_tidy(c, now_us, op);
    else
        fail_to_record(c, now_us, op, rc);
}

void session_op_record(struct client *c, uint64_t now_us, struct session_op *op, const struct row *row,
                       bool settled)
{
    session_entry_release(&op->entry);
    int rc = session_entry_of(op->request->key, row, &op->entry);
    op->entry.settled = settled;
    rc = rc == KV_OK ? add_entry(op) : rc;
    if (rc == KV_OK)
        session_op_tidy(c, now_us, op);
    else if (rc == KV_E_OVERLOADED)
        session_op_settle(c, now_us, op, on_own_settled);
    else
        fail_to_record(c, now_us, op, rc);
}

bool session_op_has_room(const struct session_op *op)
{
    const struct session_token *token = &op->session->token;
    struct bytes key = blob_bytes(op->request->key);
    return session_token_unsettled(token, key) || fits(op, key.len + NEW_ENTRY_BYTES);
}

bool session_op_reserve(struct session_op *op)
{
    size_t bytes =
        session_entry_bytes(&(struct session_entry){.key = op->request->key, .expires_hlc = SESSION_DEAD});
    if (!session_op_has_room(op) || !fits(op, bytes))
        return false;
    op->reserved_bytes = bytes;
    op->session->reserved_bytes += bytes;
    return true;
}

/* The beginning. */

static void ask_cluster(struct client *c, uint64_t now_us, struct session_op *op, enum op_stage stage)
{
    const struct client_request *r = op->request;
    struct kv_request request = {
        .timeout_ms = r->distance_us == UINT64_MAX ? session_timeout_ms(now_us, op->deadline_us) : 0};
    struct client_order order = {.op = stage == STAGE_CONTACT ? CLIENT_STATUS : CLIENT_RING,
                                 .request = &request};
    op->stage = stage;
    int rc = session_ask(c, now_us, &order, (struct session_route){.via = c->hub ? NULL : r->via_node},
                         &op->waiter);
    if (rc != KV_OK)
        session_op_fail(c, now_us, op, rc, NULL);
}

uint64_t client_distance_us(const struct client *c)
{
    uint64_t us = 0;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        uint64_t own_us = p->round_trip_us > p->farthest_us ? p->round_trip_us : p->farthest_us;
        us = p->state == NODE_READY && own_us > us ? own_us : us;
    }
    return CLIENT_TIMEOUT_ROUND_TRIPS * us;
}

static bool is_from_the_future(const struct client *c, uint64_t now_us, const struct session_token *token)
{
    return !c->clock.unconfirmed && token->hlc > c->clock.hlc &&
           client_clock_lead_ms(&c->clock, token->hlc, now_us) > ROW_AGE_MAX_MS;
}

static void begin_with_ring(struct client *c, uint64_t now_us, struct session_op *op)
{
    struct session_token *token = &op->session->token;
    const struct client_request *r = op->request;
    bool belongs = session_token_bind(token, c->cluster_hash, &c->ring_value);
    op->distance_us = client_distance_us(c);
    if (r->distance_us != UINT64_MAX)
        op->deadline_us = now_us + r->timeout_us + op->distance_us;
    if (!belongs && op->stage != STAGE_RING_AGAIN)
        ask_cluster(c, now_us, op, STAGE_CONTACT);
    else if (!belongs)
        session_op_fail(c, now_us, op, KV_E_INVALID,
                        "the session token belongs to another cluster; begin a new session");
    else if (is_from_the_future(c, now_us, token))
        session_op_fail(
            c, now_us, op, KV_E_INVALID,
            "the session token is more than a minute ahead of the cluster's clock; begin a new session");
    else if (client_is_write(r))
        session_write_begin(c, now_us, op);
    else
        session_read_begin(c, now_us, op);
}

static void begin(struct client *c, uint64_t now_us, struct session_op *op)
{
    op->deadline_us = now_us + op->request->timeout_us;
    if (c->ring_value.epoch == 0 || c->lineage.orphaned)
        ask_cluster(c, now_us, op, STAGE_RING);
    else
        begin_with_ring(c, now_us, op);
}

static void answered(struct client *c, uint64_t now_us, struct session_waiter *waiter,
                     struct client_request *r)
{
    struct session_op *op = container_of(waiter, struct session_op, waiter);
    if (op->stage == STAGE_WORKING) {
        op->request = r;
        session_write_ended(c, now_us, op);
        return;
    }
    bool contact = op->stage == STAGE_CONTACT;
    int status = contact ? r->done.status.status : r->done.ring.status;
    if (status == KV_E_NOT_COORDINATOR && r->via && c->hub)
        ask_cluster(c, now_us, op, op->stage);
    else if (status != KV_OK)
        session_op_fail(c, now_us, op,
                        status == KV_E_TIMEOUT && client_is_write(op->request) ? KV_E_UNAVAILABLE : status,
                        contact ? r->done.status.message : r->done.ring.message);
    else if (contact)
        ask_cluster(c, now_us, op, STAGE_RING_AGAIN);
    else
        begin_with_ring(c, now_us, op);
    client_request_recycle(c, r);
}

int client_session_hold(struct client *c, uint64_t now_us, struct kv_session *session,
                        struct client_request *r)
{
    struct client_sessions *s = &c->sessions;
    if (s->count == KV_REQUESTS_MAX || (s->count && s->bytes + r->weight_bytes > KV_QUEUE_MAX_BYTES))
        return KV_E_OVERLOADED;
    uint64_t turn_key = hash64_seeded(blob_bytes(r->key), (uintptr_t)session);
    struct session_op *before = map_get(&s->last_of_key, turn_key), *op = calloc(1, sizeof *op);
    if (!op || heap_reserve(&s->timers, (s->count | 63u) + 1) != KV_OK ||
        map_set(&s->last_of_key, turn_key, op) != KV_OK) {
        free(op);
        return KV_E_NO_MEMORY;
    }
    session->pending++;
    session->client = c;
    *op = (struct session_op){
        .waiter = {answered}, .session = session_ref(session), .request = r, .turn_key = turn_key};
    list_push_back(&s->ops, &op->link);
    s->count++;
    s->bytes += r->weight_bytes;
    if (before)
        before->successor = op;
    else
        begin(c, now_us, op);
    return KV_OK;
}

/* The handle's part. */

void client_sessions_init(struct client_sessions *s)
{
    list_init(&s->ops);
    list_init(&s->lookups);
    list_init(&s->answered);
    heap_init(&s->timers);
    map_init(&s->last_of_key);
}

void client_sessions_deinit(struct client *c)
{
    struct client_sessions *s = &c->sessions;
    struct list *link;
    while ((link = list_pop_front(&s->answered)))
        client_request_destroy(container_of(link, struct client_request, link));
    session_lookups_destroy(&s->lookups);
    while ((link = list_pop_front(&s->ops))) {
        struct session_op *op = container_of(link, struct session_op, link);
        if (op->request)
            client_request_destroy(op->request);
        destroy(c, op);
    }
    heap_deinit(&s->timers);
    map_deinit(&s->last_of_key);
}

uint64_t client_sessions_deadline_us(const struct client_sessions *s)
{
    return list_empty(&s->answered) ? heap_deadline(&s->timers) : 0;
}

static void run_due(struct client *c, uint64_t now_us, uint64_t until_us)
{
    struct client_sessions *s = &c->sessions;
    struct list *link;
    while ((link = list_pop_front(&s->answered))) {
        struct client_request *r = container_of(link, struct client_request, link);
        r->waiter->answered(c, now_us, r->waiter, r);
    }
    while (heap_first(&s->timers) && heap_deadline(&s->timers) <= until_us) {
        struct session_op *op = container_of(heap_first(&s->timers), struct session_op, timer);
        heap_remove(&s->timers, &op->timer);
        if (op->stage == STAGE_QUEUED)
            begin(c, now_us, op);
        else if (op->stage == STAGE_SETTLE_AGAIN)
            look_for_majority(c, now_us, op, op->deadline_us, on_settle_attempt);
        else
            session_write_begin(c, now_us, op);
    }
}

void client_sessions_tick(struct client *c, uint64_t now_us)
{
    run_due(c, now_us, now_us);
}

void client_sessions_shutdown(struct client *c, uint64_t now_us)
{
    run_due(c, now_us, UINT64_MAX);
}
