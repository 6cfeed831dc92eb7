/* See keyed.h. */
#include "client/kinds/keyed.h"

#include "model/paged.h"
#include "model/value.h"

int keyed_check_write(struct client *c, const struct client_order *o, struct bytes key, struct bytes value)
{
    if (o->request && (o->request->flags & KV_PAGED))
        return KV_OK;
    if (collection_is_page_key(key))
        return client_refuse(c, KV_E_INVALID, "the key is reserved for a page of a large collection");
    if (collection_is_root(value))
        return client_refuse(c, KV_E_INVALID,
                             "the value is the root of a large collection, without its elements; copy the "
                             "collection with the Redis command COPY");
    return KV_OK;
}

int keyed_objection(const struct client *c, struct client_request *r, const struct client_node *p)
{
    (void)c;
    return r->row.raw_size > p->value_max_bytes ? KV_E_TOO_LARGE : KV_OK;
}

void keyed_fill(uint64_t now_us, const struct client_request *r, enum op op, struct msg_request *m)
{
    m->op = (uint8_t)op;
    m->flags = (uint8_t)((r->flags & KV_STRICT ? REQ_STRICT : 0) | (r->flags & KV_EXPLAIN ? REQ_EXPLAIN : 0) |
                         (r->flags & KV_LOCAL ? REQ_LOCAL : 0) | (client_is_patient(r) ? REQ_PATIENT : 0) |
                         (client_wants_local_quorum(r) ? REQ_LOCAL_QUORUM : 0));
    m->r = r->r;
    m->w = r->w;
    m->timeout_us = client_time_left_us(r, now_us);
    m->key = blob_bytes(r->key);
    if (client_round_writes(r))
        m->row = r->row;
}

bool keyed_is_answer(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m,
                     bool decided)
{
    struct client_request *r = t->request;
    client_trace(r, now_us, KV_TRACE_REPLY, t->node, m->status);
    if (client_waits_longer(c, now_us, r, m))
        return false;
    if (m->status != KV_OK && m->status != KV_E_NOT_FOUND && !decided) {
        client_answer_failed(c, now_us, t, m);
        return false;
    }
    r->counted = client_full_disks(c, r, m);
    client_clock_receive(&c->clock, stamp_max(m->row.stamp, r->row.stamp).hlc);
    return true;
}

void keyed_undecoded(struct client *c, uint64_t now_us, const struct try *t, int why, int status,
                     uint8_t asked)
{
    if (why == KV_E_NO_MEMORY && status != KV_E_TIMEOUT && t->request->fate == FATE_UNDONE) {
        client_answer_taken(c, now_us, t, why);
        return;
    }
    if (why != KV_E_NO_MEMORY)
        client_log(c, "node=%s event=damaged_value", client_node_name(t->node));
    client_answer_refused(c, now_us, t->request,
                          (struct refusal){.status = status, .node = t->node, .asked = asked});
}

/* ---- The result ---- */

int keyed_result_value(struct client_request *r, const struct row *row)
{
    if (row_check(row, VALUE_MAX_CEILING_BYTES) != KV_OK || (row->flags & ROW_TOMBSTONE))
        return KV_E_CORRUPT;
    r->done.result.kind = (uint8_t)client_kind_of(row);
    return value_unpack(row, VALUE_MAX_CEILING_BYTES, &r->value);
}

uint64_t keyed_ttl_ms(const struct client *c, uint64_t now_us, const struct client_request *r,
                      uint64_t expires_hlc)
{
    bool until = r->flags & ((uint32_t)KV_UNTIL | KV_RESULT_UNTIL);
    return until ? hlc_to_ms(expires_hlc) : client_ttl_left_ms(c, expires_hlc, now_us);
}

void keyed_result_response(struct client *c, uint64_t now_us, const struct try *t,
                           const struct msg_response *m, struct stamp version)
{
    struct client_request *r = t->request;
    struct kv_result *out = &r->done.result;
    out->value = blob_bytes(r->value).data;
    out->value_len = blob_bytes(r->value).len;
    out->stamp = client_public_stamp(
        m->status == KV_E_NOT_FOUND && (r->flags & KV_ABSENT_VERSION) ? m->dead_stamp : version);
    if ((r->flags & KV_TOMBSTONE_VERSION) && !(m->row.flags & ROW_TOMBSTONE))
        out->stamp = (struct kv_stamp){0};
    out->ttl_ms = keyed_ttl_ms(c, now_us, r, m->row.expires_hlc);
    out->asked = m->asked;
    out->acked = m->acked;
    out->needed = m->needed;
    out->hinted = m->hinted;
    out->reachable = m->reachable;
    out->proven = m->proven;
    out->coordinator = m->coordinator && m->coordinator != t->node->member
                           ? client_member_name(c, m->coordinator, &r->arena)
                           : client_node_name(t->node);
    out->coordinator_us = m->us;
    client_trace_coordinator(c, t, m);
}

void keyed_result_quorum(uint64_t now_us, struct client_request *r, const struct client_node *p, int status)
{
    struct kv_result *out = &r->done.result;
    const struct coordination *d = &r->coordination;
    client_trace(r, now_us, KV_TRACE_DECIDE, p, status);
    out->value = blob_bytes(r->value).data;
    out->value_len = blob_bytes(r->value).len;
    out->asked = out->reachable = d->asked.count;
    out->acked = (uint8_t)position_count(d->acked);
    out->needed = d->quorum.needed;
    out->coordinator = client_node_name(p);
}

void keyed_finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c;
    struct kv_result *out = &r->done.result;
    const struct refusal *last = &r->refusal;
    out->us = client_elapsed_us(r, now_us);
    out->unknown = client_is_write(r) && out->status != KV_OK && r->fate != FATE_UNDONE;
    out->value = out->value ? out->value : "";
    out->attempts = r->sent;
    if (!out->coordinator) {
        out->coordinator = last->node ? client_node_name(last->node) : "";
        out->asked = last->asked;
        out->acked = last->acked;
        out->needed = last->needed;
        out->hinted = last->hinted;
        out->reachable = last->reachable;
        out->coordinator_us = last->us;
    }
    client_trace_sort(r);
    out->trace_count = r->trace_count;
    out->trace = r->trace;
}
