/* The requests of kv_causal.h. A read is a get that asks for the key's state. A write goes to one node, which applies it as the
 * key's actor. After an unknown outcome it goes only to the same process, which remembers whether it has applied the write. */
#include "client/kinds/keyed.h"
#include "model/causal/causal.h"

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

static const char *why_invalid(const struct client_order *o)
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

static int check(struct client *c, const struct client_order *o)
{
    const char *why = why_invalid(o);
    if (why)
        return client_refuse(c, KV_E_INVALID, "%s", why);
    unsigned long long bytes = context_text(o->causal).len + argument_bytes(o->causal);
    if (bytes > VALUE_MAX_CEILING_BYTES)
        return client_refuse(c, KV_E_TOO_LARGE, "the operation has %llu bytes; the limit is %u", bytes,
                             VALUE_MAX_CEILING_BYTES);
    return (int)bytes;
}

static int encode_payload(struct row *row, const struct kv_causal_op *op, struct bytes context)
{
    enum argument argument = action_of(op)->argument;
    row->kind = ROW_REGISTER;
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

static int init(struct client *c, struct client_request *r, const struct client_order *o)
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
    struct bytes value = bytes_of(op->value.data, op->action == KV_CAUSAL_PUT ? op->value.len : 0);
    if (rc == KV_OK)
        rc = action->writes ? keyed_check_write(c, o, o->key, value) : get_init(c, r, o);
    if (rc == KV_OK && action->writes)
        rc = encode_payload(&r->row, op, buf_bytes(&context));
    buf_deinit(&context);
    return rc;
}

static void release(struct client_request *r)
{
    client_causal_release(&r->causal);
}

/* ---- Writes ---- */

/* A node that is about to leave the ring would refuse the write, or exit first and leave the outcome unknown. */
static bool is_leaving(const struct client *c, const struct client_node *p)
{
    const struct member *m = ring_value_find(&c->ring_value, p->member);
    if (!m) /* Ids only grow, so this node has left. It exits as soon as it learns that from the others. */
        return p->member != 0 && p->member < c->ring_value.next_id;
    return c->ring_value.phase == RING_SWITCH && ring_value_leaving(m);
}

static int objection(const struct client *c, struct client_request *r, const struct client_node *p)
{
    int status = keyed_objection(c, r, p);
    if (status != KV_OK || r->needs_ring || client_is_pinned(r))
        return status;
    return is_leaving(c, p) ? KV_E_WRONG_RING : KV_OK;
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c;
    keyed_fill(now_us, r, OP_CAUSAL, &m->request);
    m->request.flags |= client_is_pinned(r) ? REQ_AGAIN : 0;
    m->request.operation = r->causal.operation;
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *answer)
{
    struct client_request *r = t->request;
    const struct msg_response *m = &answer->response;
    if (!keyed_is_answer(c, now_us, t, m, m->refusal != 0))
        return;
    r->causal.number = m->number;
    r->causal.refusal = m->refusal;
    r->causal.ballot = m->ballot;
    r->causal.guarded = m->guarded;
    /* The node remembers a refusal, so no other attempt of this write is applied either. */
    r->fate = m->refusal ? FATE_UNDONE : FATE_UNKNOWN;
    int status = m->status;
    int rc = client_causal_result(c, r, &m->row, &status);
    if (rc != KV_OK) {
        keyed_undecoded(c, now_us, t, rc, KV_E_CORRUPT, 0);
        return;
    }
    keyed_result_response(c, now_us, t, m, m->row.stamp);
    client_request_finish(c, now_us, r, status);
}

static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    (client_is_write(r) ? keyed_finish : get_finish)(c, now_us, r);
    const char *why = client_causal_why(r, r->done.result.status);
    r->done.result.message = why ? why : r->done.result.message;
}

/* The actor orders the write, so even a strict one has a single round. */
const struct request_kind CAUSAL_REQUEST = {
    .question = MSG_REQUEST,
    .answer = MSG_RESPONSE,
    .rules = {.route = ROUTE_FIRST_REPLICA, .repeat = REPEAT_PINNED, .effect = EFFECT_WRITES},
    .check = check,
    .init = init,
    .release = release,
    .objection = objection,
    .fill = fill,
    .judge = judge,
    .finish = finish,
};

/* ---- Reads ---- */

static void judge_read(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    t->request->causal.ballot = m->response.ballot;
    t->request->causal.guarded = m->response.guarded;
    get_judge_with(c, now_us, t, &m->response, client_causal_result);
}

static void judge_read_quorum(struct client *c, uint64_t now_us, struct client_request *r,
                              const struct client_node *p)
{
    (void)p;
    r->causal.ballot = r->coordination.ballot;
    r->causal.guarded = r->coordination.guarded;
    get_judge_quorum_with(c, now_us, r, client_causal_result);
}

const struct request_kind CAUSAL_GET_REQUEST = {
    .question = MSG_REQUEST,
    .answer = MSG_RESPONSE,
    .rules = {.route = ROUTE_NEAR_REPLICA, .repeat = REPEAT_FREELY, .direct = DIRECT_READ_STATE},
    .check = check,
    .init = init,
    .release = release,
    .fill = get_fill,
    .judge = judge_read,
    .judge_quorum = judge_read_quorum,
    .finish = finish,
};
