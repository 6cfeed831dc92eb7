/* A write in a session. */
#include "client/session/session_op.h"
#include "client/state.h"

#define CLOCK_POLL_US UINT64_C(50000)

/* In a stable ring, a sloppy write that went to N nodes and left no hint went to the replicas only. */
static bool is_on_majority(const struct client *c, const struct client_request *r)
{
    const struct kv_result *result = &r->done.result;
    bool stable = c->ring_value.phase == RING_STABLE && !c->ring_stale;
    bool replicas_only = stable && result->asked == c->ring_value.replicas && result->hinted == 0;
    MUTANT(session_counts_fallbacks, replicas_only = true);
    if (r->flags & KV_STRICT)
        return r->w == 0 || session_is_majority(c, result->acked);
    bool local = client_wants_local_quorum(r) && ring_value_datacenters(&c->ring_value) > 1;
    return !local && replicas_only && result->acked >= quorum_lasting_majority(&c->ring_value);
}

void session_write_ended(struct client *c, uint64_t now_us, struct session_op *op)
{
    struct client_request *r = op->request;
    const struct kv_result *result = &r->done.result;
    const struct row *row = r->done.op == CLIENT_CAUSAL ? &r->causal.state : &r->row;
    bool answered =
        result->status == KV_OK || result->status == KV_E_NOT_FOUND || result->status == KV_E_CONDITION;
    if (answered && r->done.op == CLIENT_UPDATE) {
        /* A majority has decided, but the result does not always name the version that it left. */
        session_token_summarize(&op->session->token, blob_bytes(r->key));
        session_token_saw_time(&op->session->token, client_clock_peek(&c->clock, now_us));
        session_op_deliver(c, now_us, op);
    } else if (answered && !row_is_absent(row)) {
        session_op_record(c, now_us, op, row, is_on_majority(c, r));
    } else {
        if (result->status == KV_E_UNAVAILABLE && op->why_majority)
            r->done.result.message =
                arena_printf(&r->arena, "%s, so it needs a majority of the key's replicas: %s",
                             op->why_majority, result->message);
        session_op_deliver(c, now_us, op);
    }
}

/* Whether the outcome of the write depends on what the applying node reads. */
static bool reads_first(const struct client_request *r)
{
    const struct operation *operation = &r->causal.operation;
    if (r->done.op != CLIENT_CAUSAL)
        return r->done.op == CLIENT_UPDATE;
    return operation->verb == OPERATION_REMOVE ||
           (operation->verb == OPERATION_DELETE && !operation->context_len);
}

static void use_majority(const struct client *c, struct client_request *r)
{
    r->flags = (r->flags & ~(uint32_t)KV_SLOPPY) | KV_STRICT;
    r->r = r->r > quorum_lasting_majority(&c->ring_value) ? r->r : 0;
    r->w = r->w > quorum_lasting_majority(&c->ring_value) ? r->w : 0;
}

static const char *why_majority(struct session_op *op)
{
    const struct client_request *r = op->request;
    if (r->done.op == CLIENT_UPDATE)
        return NULL;
    if (reads_first(r) && session_token_knows(&op->session->token, blob_bytes(r->key)))
        return "this removal must observe what the session has seen";
    return session_op_reserve(op) ? NULL : "the session token has no room for this write";
}

static void launch(struct client *c, uint64_t now_us, struct session_op *op)
{
    struct client_request *r = op->request;
    op->why_majority = why_majority(op);
    if (op->why_majority)
        use_majority(c, r);
    if (r->distance_us == UINT64_MAX)
        r->timeout_us = session_timeout_ms(now_us, op->deadline_us) * UINT64_C(1000);
    r->waiter = &op->waiter;
    op->stage = STAGE_WORKING;
    int rc = c->closed ? KV_E_CLOSED : client_request_launch(c, now_us, r);
    if (rc == KV_OK)
        op->request = NULL;
    else
        session_op_fail(c, now_us, op, rc, NULL);
}

static void on_settled_for_write(struct client *c, uint64_t now_us, struct lookup_result *result, void *arg)
{
    struct session_op *op = arg;
    if (result->verdict != LOOKUP_MET) {
        session_op_fail(
            c, now_us, op, KV_E_UNAVAILABLE,
            "this write depends on a version that the session has seen, and a majority of the key's "
            "replicas has not "
            "confirmed that version; nothing was written");
        return;
    }
    session_token_settle(&op->session->token, &op->entry);
    session_write_begin(c, now_us, op);
}

/* The handle may have met only a joining node, which supplies the ring but does not know the cluster time. */
static void seek_cluster_time(struct client *c, uint64_t now_us)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        if (p->state == NODE_IDLE && p->in_ring && !client_node_is_excluded(c, p)) {
            client_node_want(c, now_us, p);
            return;
        }
    }
}

/* A write must be stamped after all that the session has seen. The handle waits for that time instead of adopting it,
 * because a forged token would otherwise move the clock that all users of a gateway share. */
void session_write_begin(struct client *c, uint64_t now_us, struct session_op *op)
{
    const struct session_token *token = &op->session->token;
    const struct session_entry *unsettled = session_token_unsettled(token, blob_bytes(op->request->key));
    uint64_t hlc = client_clock_peek(&c->clock, now_us);
    uint64_t wait_us = (client_clock_lead_ms(&c->clock, token->hlc, now_us) + 1) * 1000;
    MUTANT(session_ignores_clock, launch(c, now_us, op); return);
    if (unsettled && reads_first(op->request)) {
        session_op_take_entry(op, unsettled);
        session_op_settle(c, now_us, op, on_settled_for_write);
    } else if (hlc >= token->hlc) {
        client_clock_receive(&c->clock, token->hlc);
        launch(c, now_us, op);
    } else if (c->clock.unconfirmed && wait_us > CLOCK_POLL_US && now_us + CLOCK_POLL_US < op->deadline_us &&
               !c->closed) {
        op->stage = STAGE_CLOCK;
        session_op_wake_at(c, op, now_us + CLOCK_POLL_US);
        seek_cluster_time(c, now_us);
    } else if (now_us + wait_us < op->deadline_us && !c->closed) {
        op->stage = STAGE_CLOCK;
        session_op_wake_at(c, op, now_us + wait_us);
    } else {
        session_op_fail(
            c, now_us, op, KV_E_UNAVAILABLE,
            arena_printf(&op->request->arena,
                         "the session has seen a version that is %llu ms ahead of the nodes' clocks; "
                         "nothing was written",
                         (unsigned long long)(wait_us / 1000)));
    }
}
