/* A read in a session. */
#include "base/failure.h"
#include "client/session/session_op.h"
#include "client/session/session_result.h"
#include "client/state.h"

static void fail_read(struct client *c, uint64_t now_us, struct session_op *op,
                      const struct lookup_result *found)
{
    struct client_request *r = op->request;
    const struct kv_result *last = found->source ? &found->source->done.result : NULL;
    bool refused = last && last->status != KV_OK && last->status != KV_E_NOT_FOUND;
    bool unreachable = refused && (last->status == KV_E_UNAVAILABLE || last->status == KV_E_TIMEOUT);
    if (found->refusal == KV_E_INVALID) { /* The call could not check R before the handle had the ring. */
        session_op_fail(
            c, now_us, op, KV_E_INVALID,
            arena_printf(&r->arena, "R or W is above the replication factor, %u", c->ring_value.replicas));
    } else if (found->refusal != KV_OK) {
        session_op_fail(c, now_us, op, found->refusal, NULL);
    } else if (found->verdict == LOOKUP_TOO_OLD) {
        session_op_fail(c, now_us, op, KV_E_UNAVAILABLE,
                        r->flags & KV_LOCAL
                            ? "this node does not have the version of the key that the session has seen"
                            : "no reachable node has the version of the key that the session has seen; retry "
                              "when more nodes are reachable");
    } else if (found->verdict == LOOKUP_NO_MAJORITY && (unreachable || !last)) {
        session_op_fail(c, now_us, op, KV_E_UNAVAILABLE,
                        arena_printf(&r->arena, "the session needs a majority of this key's replicas%s%.*s",
                                     last ? ": " : "", last ? failure_cause_len(last->message) : 0,
                                     last ? last->message : ""));
    } else if (refused) {
        session_result_copy(r, found->source);
        session_op_deliver(c, now_us, op);
    } else {
        session_op_fail(c, now_us, op, KV_E_NO_MEMORY, NULL);
    }
}

static void on_read(struct client *c, uint64_t now_us, struct lookup_result *found, void *arg)
{
    struct session_op *op = arg;
    struct session_token *token = &op->session->token;
    struct bytes key = blob_bytes(op->request->key);
    if (found->verdict != LOOKUP_MET && found->verdict != LOOKUP_BOTH_DEAD) {
        fail_read(c, now_us, op, found);
        return;
    }
    int rc = session_result_read(c, op->request, found, now_us);
    if (rc != KV_OK) {
        session_op_fail(c, now_us, op, rc, NULL);
        return;
    }
    if (row_is_dead(&found->row, found->hlc)) /* A slower clock must not revive what has expired. */
        session_token_saw_time(token, found->hlc);
    MUTANT(session_forgets_reads, session_op_deliver(c, now_us, op); return);
    MUTANT(session_forgets_deletes, if (found->row.flags & ROW_TOMBSTONE) found->verdict = LOOKUP_BOTH_DEAD);
    if (found->verdict == LOOKUP_MET && !row_is_absent(&found->row)) {
        session_op_record(c, now_us, op, &found->row, found->by_majority);
        return;
    }
    /* A majority read that had to finish a conditional delete reports no tombstone. */
    if (found->verdict == LOOKUP_MET && found->by_majority)
        session_token_summarize(token, key);
    if (found->verdict == LOOKUP_MET)
        session_token_forget(token, key);
    session_op_tidy(c, now_us, op);
}

void session_read_begin(struct client *c, uint64_t now_us, struct session_op *op)
{
    const struct session_token *token = &op->session->token;
    struct client_request *r = op->request;
    bool majority = session_token_needs_majority(token, blob_bytes(r->key)) || !session_op_has_room(op);
    struct lookup_order order = {.goal = majority ? LOOKUP_READ_MAJORITY : LOOKUP_READ,
                                 .like = r,
                                 .key = r->key,
                                 .token = token,
                                 .deadline_us = op->deadline_us,
                                 .done = on_read,
                                 .arg = op};
    if (session_lookup(c, now_us, &order) != KV_OK)
        session_op_fail(c, now_us, op, KV_E_NO_MEMORY, NULL);
}
