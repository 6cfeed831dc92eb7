/* Validates and encodes the requests of kv_causal.h, and keeps a write with the process that may have applied it. */
#include <stdlib.h>

#include "client/state.h"
#include "model/causal/causal.h"

/* After this many failed connections in a row, the process is presumed dead and the write is not held any longer. */
#define ORPHAN_FAILURES 4u

enum argument { ARGUMENT_NONE, ARGUMENT_VALUE, ARGUMENT_MEMBERS };

static const struct action {
    bool writes;
    uint8_t kind, verb;
    enum argument argument;
} ACTIONS[] = {
    [KV_CAUSAL_GET] = {false, 0, 0, ARGUMENT_NONE},
    [KV_CAUSAL_PUT] = {true, ROW_CAUSAL, OPERATION_PUT, ARGUMENT_VALUE},
    [KV_CAUSAL_DEL] = {true, ROW_CAUSAL, OPERATION_DELETE, ARGUMENT_NONE},
    [KV_COUNTER_GET] = {false, ROW_COUNTER, 0, ARGUMENT_NONE},
    [KV_COUNTER_ADD] = {true, ROW_COUNTER, OPERATION_ADD, ARGUMENT_NONE},
    [KV_COUNTER_DEL] = {true, ROW_COUNTER, OPERATION_DELETE, ARGUMENT_NONE},
    [KV_SET_MEMBERS] = {false, ROW_SET, 0, ARGUMENT_NONE},
    [KV_SET_ADD] = {true, ROW_SET, OPERATION_ADD, ARGUMENT_MEMBERS},
    [KV_SET_REMOVE] = {true, ROW_SET, OPERATION_REMOVE, ARGUMENT_MEMBERS},
    [KV_SET_DEL] = {true, ROW_SET, OPERATION_DELETE, ARGUMENT_NONE},
    [KV_STATE_MERGE] = {true, 0, OPERATION_MERGE, ARGUMENT_VALUE},
};

static const struct action *action_of(const struct kv_causal_op *op)
{
    return (size_t)op->action < sizeof ACTIONS / sizeof ACTIONS[0] ? &ACTIONS[op->action] : NULL;
}

struct client_order client_causal_order(struct bytes key, const struct kv_causal_op *op,
                                        const struct kv_request *request, kv_causal_fn done, void *arg)
{
    const struct action *action = action_of(op);
    return (struct client_order){.op = action && action->writes ? CLIENT_CAUSAL : CLIENT_GET,
                                 .key = key,
                                 .causal = op,
                                 .request = request,
                                 .callback.causal = done,
                                 .arg = arg};
}

static struct bytes context_text(const struct kv_causal_op *op)
{
    bool takes_context = op->action == KV_CAUSAL_PUT || op->action == KV_CAUSAL_DEL;
    return bytes_str(takes_context && op->context ? op->context : "");
}

static bool is_missing(struct kv_bytes bytes)
{
    return bytes.len > 0 && !bytes.data;
}

const char *client_causal_invalid(const struct client_order *o)
{
    const struct kv_causal_op *op = o->causal;
    const struct action *action = action_of(op);
    if (!action)
        return "the action is not a value of enum kv_causal_action";
    if (action->writes && o->request && o->request->ttl_ms)
        return "causal keys, counters and sets cannot have a TTL";
    if (action->writes && o->request && (o->request->flags & KV_LOCAL))
        return "KV_LOCAL applies only to reads";
    if (action->argument == ARGUMENT_VALUE && is_missing(op->value))
        return "the value is NULL, but its length is not 0";
    if (action->argument != ARGUMENT_MEMBERS)
        return NULL;
    if (op->member_count == 0 || !op->members)
        return "a write to a set needs at least one member";
    for (size_t i = 0; i < op->member_count; i++)
        if (is_missing(op->members[i]))
            return "a member is NULL, but its length is not 0";
    return NULL;
}

/* Each length is capped, so that the sum cannot wrap around. */
static uint64_t argument_bytes(const struct kv_causal_op *op)
{
    enum argument argument = action_of(op)->argument;
    uint64_t sum = argument == ARGUMENT_VALUE ? min_u64(op->value.len, UINT32_MAX) : 0;
    for (size_t i = 0; argument == ARGUMENT_MEMBERS && i < op->member_count; i++)
        sum += OPERATION_LENGTH_BYTES + min_u64(op->members[i].len, UINT32_MAX);
    return sum;
}

uint64_t client_causal_bytes(const struct client_order *o)
{
    return context_text(o->causal).len + argument_bytes(o->causal);
}

static int encode_payload(struct row *row, const struct kv_causal_op *op, struct bytes context)
{
    enum argument argument = action_of(op)->argument;
    row->raw_size = (uint32_t)(context.len + argument_bytes(op));
    if (row->raw_size == 0)
        return KV_OK;
    row->payload = blob_create(row->raw_size);
    if (!row->payload)
        return KV_E_NO_MEMORY;
    uint8_t *at = bytes_put(row->payload->data, context);
    if (argument == ARGUMENT_VALUE)
        bytes_put(at, bytes_of(op->value.data, op->value.len));
    for (size_t i = 0; argument == ARGUMENT_MEMBERS && i < op->member_count; i++) {
        be32_put(at, (uint32_t)op->members[i].len);
        at = bytes_put(at + OPERATION_LENGTH_BYTES, bytes_of(op->members[i].data, op->members[i].len));
    }
    return KV_OK;
}

int client_causal_fill(struct client *c, struct client_request *r, const struct client_order *o)
{
    const struct kv_causal_op *op = o->causal;
    const struct action *action = action_of(op);
    struct bytes text = context_text(op);
    struct buf context = {0};
    int rc = text.len ? causal_context_from_text(text, &context) : KV_OK;
    if (rc == KV_E_INVALID)
        rc = client_refuse(c, rc, "'%.64s' is not a context; pass the context of a read unchanged",
                           op->context);
    r->done.is_causal = true;
    r->done.causal.context = "";
    r->causal.action = op->action;
    r->causal.operation = (struct operation){.kind = action->kind,
                                             .verb = action->verb,
                                             .context_len = (uint32_t)context.len,
                                             .amount = op->action == KV_COUNTER_ADD ? op->amount : 0};
    if (rc == KV_OK && action->writes) {
        r->flags |= KV_THROUGH_NODE;
        r->round = ROUND_FINAL; /* The applying node orders the write, so KV_STRICT needs no first round. */
        rc = encode_payload(&r->row, op, buf_bytes(&context));
    }
    buf_deinit(&context);
    return rc;
}

void client_causal_release(struct causal_request *causal)
{
    row_release(&causal->state);
    blob_unref(causal->encoded);
    blob_unref(causal->inflated);
    free(causal->lists);
    causal->encoded = causal->inflated = NULL;
    causal->lists = NULL;
}

bool client_causal_bound(const struct client_request *r)
{
    MUTANT(resend_elsewhere, return false);
    return client_is_causal_write(r) && r->fate != FATE_UNDONE;
}

bool client_causal_orphaned(const struct client_request *r)
{
    return client_causal_bound(r) && r->causal.actor->failures >= ORPHAN_FAILURES;
}

bool client_causal_must_avoid(const struct client *c, const struct client_request *r,
                              const struct client_node *p)
{
    if (!client_is_causal_write(r) || r->round != ROUND_FINAL || client_causal_bound(r))
        return false;
    const struct member *m = ring_value_find(&c->ring_value, p->member);
    if (!m) /* Ids only grow, so this node has left. It exits as soon as it learns that from the others. */
        return p->member != 0 && p->member < c->ring_value.next_id;
    return c->ring_value.phase == RING_SWITCH && ring_value_leaving(m);
}

bool client_causal_sending(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p)
{
    if (client_causal_bound(r) && p->process != r->causal.process) {
        client_request_fail(c, now_us, r);
        return false;
    }
    if (p->release < RELEASE_0_4) { /* An older node would close the connection. */
        r->refusal = (struct refusal){.status = KV_E_UNSUPPORTED, .node = p};
        client_request_finish(c, now_us, r, KV_E_UNSUPPORTED);
        return false;
    }
    r->causal.actor = p;
    r->causal.process = p->process;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        if (r->tries[i].state == TRY_QUEUED && r->tries[i].node != p)
            client_try_end(&r->tries[i]);
    return true;
}
