/* A client's get or put and its answer: REQUEST, RESPONSE. */
#include "wire/codec.h"

#include "kv_error.h"
#include "model/causal/causal.h"

/* A node refuses an unknown flag but ignores an unknown field, so further flags travel as fields. */
#define WIRE_FLAGS (REQ_FLAGS & ~(REQ_PATIENT | REQ_OFFER | REQ_LOCAL_QUORUM))

static Gureum__Update update_encode(const struct update *u)
{
    Gureum__Update body = GUREUM__UPDATE__INIT;
    body.condition = u->condition;
    body.what = u->what;
    body.before = u->before;
    body.checks_type = u->checks_type;
    body.collection_max_bytes = u->collection_max_bytes;
    body.hlc = u->stamp.hlc;
    body.origin = u->stamp.origin;
    body.number = u->number;
    body.ttl_ms = u->ttl_ms;
    body.fence_hlc = u->fence_hlc;
    return body;
}

static struct update update_decode(struct decoder *d, const Gureum__Update *b)
{
    if (!b) {
        wire_fail(d, KV_E_MALFORMED);
        return (struct update){0};
    }
    return (struct update){
        .condition = wire_take_u8(d, b->condition, UPDATE_IF_STAMP),
        .what = wire_take_u8(d, b->what, UPDATE_ADD_WITH_TTL),
        .before = b->before != 0,
        .checks_type = b->checks_type != 0,
        .collection_max_bytes = b->collection_max_bytes,
        .stamp = {b->hlc, b->origin},
        .number = b->number,
        .ttl_ms = b->ttl_ms,
        .fence_hlc = b->fence_hlc,
    };
}

static Gureum__LockRequest lock_request_encode(struct encoder *e, const struct lock_request *lock)
{
    Gureum__LockRequest body = GUREUM__LOCK_REQUEST__INIT;
    body.txn_hlc = lock->txn.hlc;
    body.txn_origin = lock->txn.origin;
    body.id_hlc = lock->id.hlc;
    body.id_origin = lock->id.origin;
    body.primary = wire_key(e, lock->primary);
    body.intent = lock->intent;
    body.age_us = lock->age_us;
    body.retries = lock->retries;
    body.waits = lock->waits;
    body.applies = lock->applies;
    body.watches_prelock = lock->watches_prelock;
    return body;
}

static struct lock_request lock_request_decode(struct decoder *d, const Gureum__LockRequest *b)
{
    if (!b) {
        wire_fail(d, KV_E_MALFORMED);
        return (struct lock_request){0};
    }
    return (struct lock_request){
        .txn = {b->txn_hlc, b->txn_origin},
        .id = {b->id_hlc, b->id_origin},
        .primary = wire_take_prefix(d, b->primary),
        .intent = wire_take_u8(d, b->intent, LOCK_INTENT_DELETE),
        .age_us = b->age_us,
        .retries = wire_take_u8(d, b->retries, UINT8_MAX),
        .waits = b->waits != 0,
        .applies = b->applies != 0,
        .watches_prelock = b->watches_prelock != 0,
    };
}

static Gureum__Operation operation_encode(const struct operation *o)
{
    Gureum__Operation body = GUREUM__OPERATION__INIT;
    body.kind = o->kind;
    body.verb = o->verb;
    body.context_len = o->context_len;
    body.amount = o->amount;
    return body;
}

static struct operation operation_decode(struct decoder *d, const Gureum__Operation *b, const struct row *row)
{
    if (!b) {
        wire_fail(d, KV_E_MALFORMED);
        return (struct operation){0};
    }
    return (struct operation){
        .kind = wire_take_u8(d, b->kind, ROW_SET),
        .verb = wire_take_u8(d, b->verb, OPERATION_MERGE),
        .context_len = wire_take_u32(d, b->context_len, (uint32_t)blob_bytes(row->payload).len),
        .amount = b->amount,
    };
}

static void request_encode(struct encoder *e, const struct message *m)
{
    const struct msg_request *request = &m->request;
    Gureum__Row row;
    Gureum__Request body = GUREUM__REQUEST__INIT;
    Gureum__Update update = update_encode(&request->update);
    Gureum__Operation operation = operation_encode(&request->operation);
    body.op = request->op;
    body.flags = request->flags & WIRE_FLAGS;
    body.local_quorum = (request->flags & REQ_LOCAL_QUORUM) != 0;
    body.patient = (request->flags & REQ_PATIENT) != 0;
    body.offer = (request->flags & REQ_OFFER) != 0;
    body.r = request->r;
    body.w = request->w;
    body.wants_state = request->wants_state;
    body.timeout_us = request->timeout_us;
    body.key = wire_key(e, request->key);
    body.row = wire_row(&request->row, &row);
    body.update = request->op == OP_UPDATE ? &update : NULL;
    body.operation = request->op == OP_CAUSAL ? &operation : NULL;
    body.omits_value = request->omits_value;
    Gureum__LockRequest lock;
    if (request->op == OP_UPDATE &&
        (update_is_lock_verb(request->update.what) || !stamp_is_zero(request->lock.txn))) {
        lock = lock_request_encode(e, &request->lock);
        body.lock = &lock;
    }
    wire_put_body(e, &body);
    wire_put_payload(e, request->row.payload);
}

static void request_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Request *b = body;
    uint8_t op = wire_take_u8(d, b->op, OP_CAUSAL);
    bool writes = op == OP_PUT || op == OP_UPDATE || op == OP_CAUSAL;
    /* A write brings its row; nothing else may. */
    if (op < OP_GET || (!writes && b->row) || (op != OP_UPDATE && b->update) ||
        (op != OP_CAUSAL && b->operation)) {
        wire_fail(d, KV_E_MALFORMED);
        return;
    }
    m->request = (struct msg_request){
        .op = op,
        .flags = (uint8_t)(wire_take_u8(d, b->flags, WIRE_FLAGS) | (b->local_quorum ? REQ_LOCAL_QUORUM : 0) |
                           (b->offer ? REQ_OFFER : 0) | (b->patient ? REQ_PATIENT : 0)),
        .r = wire_take_u8(d, b->r, UINT8_MAX),
        .w = wire_take_u8(d, b->w, UINT8_MAX),
        .wants_state = b->wants_state != 0,
        .omits_value = b->omits_value != 0,
        .timeout_us = b->timeout_us,
        .key = wire_take_key(d, b->key),
        .row = wire_take_row(d, b->row, writes ? WIRE_ROW_WHOLE : WIRE_ROW_ANY),
    };
    if (op == OP_UPDATE)
        m->request.update = update_decode(d, b->update);
    if (op == OP_UPDATE && (b->lock || update_is_lock_verb(m->request.update.what)))
        m->request.lock = lock_request_decode(d, b->lock);
    if (op == OP_CAUSAL)
        m->request.operation = operation_decode(d, b->operation, &m->request.row);
}

static void trace_encode(struct encoder *e, const struct trace_line *line)
{
    Gureum__TraceLine item = GUREUM__TRACE_LINE__INIT;
    item.at_us = line->at_us;
    item.kind = line->kind;
    item.member = line->member;
    item.other = line->other;
    item.status = line->status;
    item.hlc = line->stamp.hlc;
    item.origin = line->stamp.origin;
    wire_put_item(e, &item);
}

static struct trace_line trace_decode(struct decoder *d, const Gureum__TraceLine *item)
{
    uint8_t kind = wire_take_u8(d, item->kind, TRACE_APPLY);
    if (kind < TRACE_ASK)
        wire_fail(d, KV_E_MALFORMED);
    return (struct trace_line){
        .at_us = item->at_us,
        .kind = kind,
        .member = item->member,
        .other = item->other,
        .status = wire_take_status(d, item->status),
        .stamp = {.hlc = item->hlc, .origin = item->origin},
    };
}

static void response_encode(struct encoder *e, const struct message *m)
{
    const struct msg_response *response = &m->response;
    Gureum__Row row;
    Gureum__Response body = GUREUM__RESPONSE__INIT;
    body.wrong_type = response->status == KV_E_WRONG_TYPE && !response->refusal;
    body.status = body.wrong_type ? KV_E_INVALID : response->status;
    body.asked = response->asked;
    body.acked = response->acked;
    body.needed = response->needed;
    body.hinted = response->hinted;
    body.reachable = response->reachable;
    body.read_home = response->read_home;
    body.proven = response->proven;
    body.coordinator = response->coordinator;
    body.us = response->us;
    body.number = response->number;
    body.refusal = response->refusal;
    body.ballot_hlc = response->ballot.hlc;
    body.ballot_origin = response->ballot.origin;
    body.lock_state = response->lock.state;
    body.lock_hlc = response->lock.id.hlc;
    body.lock_origin = response->lock.id.origin;
    body.lock_expires_hlc = response->lock.expires_hlc;
    body.dead_hlc = response->dead_stamp.hlc;
    body.dead_origin = response->dead_stamp.origin;
    body.plain_version = response->plain_version;
    body.verdict = response->verdict;
    body.minority = response->minority;
    body.no_holder = response->no_holder;
    body.guarded = response->guarded;
    body.row = wire_row(&response->row, &row);
    wire_put_body(e, &body);
    if (wire_put_list(e, response->trace_count, TRACE_MAX))
        for (uint32_t i = 0; i < response->trace_count; i++)
            trace_encode(e, &response->trace[i]);
    wire_put_payload(e, response->row.payload);
}

static void response_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Response *b = body;
    struct trace_line *trace = wire_take_list(d, b->n_trace, TRACE_MAX, sizeof *trace);
    uint8_t count = trace ? (uint8_t)b->n_trace : 0;
    for (uint32_t i = 0; i < count; i++)
        trace[i] = trace_decode(d, b->trace[i]);
    m->response = (struct msg_response){
        .status =
            b->wrong_type && b->status == KV_E_INVALID ? KV_E_WRONG_TYPE : wire_take_status(d, b->status),
        .asked = wire_take_u8(d, b->asked, UINT8_MAX),
        .acked = wire_take_u8(d, b->acked, UINT8_MAX),
        .needed = wire_take_u8(d, b->needed, UINT8_MAX),
        .hinted = wire_take_u8(d, b->hinted, UINT8_MAX),
        .reachable = wire_take_u8(d, b->reachable, UINT8_MAX),
        .read_home = b->read_home,
        .proven = b->proven != 0,
        .coordinator = b->coordinator,
        .us = b->us,
        .number = b->number,
        .refusal = wire_take_u8(d, b->refusal, CAUSAL_OUT_OF_RANGE),
        .row = wire_take_row(d, b->row, WIRE_ROW_ANY),
        .ballot = {b->ballot_hlc, b->ballot_origin},
        .trace_count = count,
        .trace = trace,
        .lock = {wire_take_u8(d, b->lock_state, LOCK_ABORTED),
                 {b->lock_hlc, b->lock_origin},
                 b->lock_expires_hlc},
        .dead_stamp = {b->dead_hlc, b->dead_origin},
        .plain_version = b->plain_version != 0,
        .verdict = wire_take_u8(d, b->verdict, PUT_UNKNOWN),
        .minority = b->minority != 0,
        .no_holder = b->no_holder != 0,
        .guarded = b->guarded != 0,
    };
}

const struct codec codec_request = {&gureum__request__descriptor, request_encode, request_decode};
const struct codec codec_response = {&gureum__response__descriptor, response_encode, response_decode};
