/* Why a call was refused, as a sentence. It is looked for only once the call has been, so that those that are
 * in order pay nothing for it. */
#include <stdio.h>

#include "base/failure.h"
#include "client/state.h"

#define SAY(...) (void)snprintf(out, size, __VA_ARGS__)

/* ---- options ---- */

static bool address_ok(const char *text, size_t len)
{
    char copy[ADDR_TEXT_MAX];
    struct addr addr;
    if (len == 0 || len >= sizeof copy)
        return false;
    memcpy(copy, text, len);
    copy[len] = '\0';
    return addr_parse(copy, &addr) == KV_OK;
}

/* The first of the list that is none. */
static bool bad_node(const char *list, char *out, size_t size)
{
    for (const char *at = list; at;) {
        const char *comma = strchr(at, ',');
        size_t len = comma ? (size_t)(comma - at) : strlen(at);
        while (len && *at == ' ')
            at++, len--;
        while (len && at[len - 1] == ' ')
            len--;
        if (!address_ok(at, len)) {
            SAY("nodes: '%.*s' is not HOST:PORT", (int)(len < 128 ? len : 128), at);
            return true;
        }
        at = comma ? comma + 1 : NULL;
    }
    return false;
}

static bool via_ok(const char *via)
{
    return strchr(via, ':') ? address_ok(via, strlen(via)) : name_ok(via);
}

void client_options_why(const struct kv_options *o, int status, char *out, size_t size)
{
    SAY("%s", kv_error_text(status));
    if (status != KV_E_INVALID)
        return;
    if (o->r > REPLICAS_MAX || o->w > REPLICAS_MAX)
        SAY("r and w must be at most %u", REPLICAS_MAX);
    else if (o->cluster && !name_ok(o->cluster))
        SAY("cluster: '%.128s' is not a valid name", o->cluster);
    else if (o->via && !via_ok(o->via))
        SAY("via: '%.128s' is neither HOST:PORT nor a node name", o->via);
    else if (o->nodes)
        (void)bad_node(o->nodes, out, size);
}

/* ---- requests ---- */

static void too_large(const struct client_order *o, char *out, size_t size)
{
    size_t key = o->key.len > KEY_MAX_BYTES ? o->key.len : o->after.key_len;
    if (key > KEY_MAX_BYTES)
        SAY("the key has %zu bytes; the limit is %u", key, KEY_MAX_BYTES);
    else if (o->causal)
        SAY("the operation has %llu bytes; the limit is %u", (unsigned long long)client_causal_bytes(o),
            VALUE_MAX_CEILING_BYTES);
    else
        SAY("the value has %zu bytes; the limit is %u", o->value.len, VALUE_MAX_CEILING_BYTES);
}

static void invalid(const struct client *c, const struct client_order *o, char *out, size_t size)
{
    const struct kv_request none = {0}, *q = o->request ? o->request : &none;
    uint64_t most = q->flags & KV_UNTIL ? CLIENT_UNTIL_MAX_MS : CLIENT_TTL_MAX_MS;
    uint32_t replicas = c->ring_value.epoch ? c->ring_value.replicas : REPLICAS_MAX;
    bool needs_key = o->op == CLIENT_GET || o->op == CLIENT_PUT || o->op == CLIENT_DEL ||
                     o->op == CLIENT_UPDATE || o->op == CLIENT_CAUSAL || o->op == CLIENT_WHERE;
    if (client_session_refusal(c, o))
        SAY("%s", client_session_refusal(c, o));
    else if (needs_key && o->key.len == 0)
        SAY("the key is empty; a key needs at least one byte");
    else if ((o->key.len && !o->key.data) || (o->value.len && !o->value.data) ||
             (o->after.key_len && !o->after.key))
        SAY("a key or value is NULL, but its length is not 0");
    else if (o->causal && client_causal_invalid(o))
        SAY("%s", client_causal_invalid(o));
    else if (o->datacenter_change)
        SAY("the change has an invalid kind or name, or factors that are not like \"5\" or \"eu=3,us=3\" "
            "with at most 7 in all");
    else if (o->op == CLIENT_CHANGE)
        SAY("the ring change has an invalid name, kind, weight or zone");
    else if (o->op == CLIENT_UPDATE && !o->update)
        SAY("the update is NULL");
    else if (o->op == CLIENT_UPDATE && (o->update->ttl_ms <= most || o->update->ttl_ms == KV_TTL_KEEP))
        SAY("the update has an invalid condition or operation");
    else if (q->ttl_ms > most || o->op == CLIENT_UPDATE)
        SAY("ttl_ms must be at most %llu", (unsigned long long)most);
    else if ((q->flags & KV_STRICT) && (q->flags & KV_SLOPPY))
        SAY("KV_STRICT and KV_SLOPPY cannot be combined");
    else if ((q->flags & KV_LOCAL_QUORUM) && (q->flags & KV_GLOBAL_QUORUM))
        SAY("KV_LOCAL_QUORUM and KV_GLOBAL_QUORUM cannot be combined");
    else if (q->via && !via_ok(q->via))
        SAY("the node '%.128s' is neither HOST:PORT nor a node name", q->via);
    else if (q->r > replicas || q->w > replicas)
        SAY("R or W is above the replication factor, %u", replicas);
    else if (o->causal && o->causal->context)
        SAY("'%.64s' is not a context; pass the context of a read unchanged", o->causal->context);
}

void client_order_why(const struct client *c, const struct client_order *o, int status, char *out,
                      size_t size)
{
    SAY("%s", kv_error_text(status));
    if (status != KV_E_CLOSED && client_txn_check(o, out, size) != KV_OK)
        return;
    if (status == KV_E_OVERLOADED && o->op == CLIENT_TXN && client_pending(c) < KV_REQUESTS_MAX)
        SAY("pending requests would hold more than %u MiB, which is the limit of a handle; wait for answers",
            KV_QUEUE_MAX_BYTES >> 20);
    else if (status == KV_E_TOO_LARGE)
        too_large(o, out, size);
    else if (status == KV_E_INVALID)
        invalid(c, o, out, size);
    else if (status == KV_E_CLOSED)
        SAY("the handle is closed");
    else if (status == KV_E_OVERLOADED && client_pending(c) >= KV_REQUESTS_MAX)
        SAY("the handle has %u pending requests, which is its limit; wait for answers", KV_REQUESTS_MAX);
    else if (status == KV_E_OVERLOADED)
        SAY("pending requests hold %zu MiB, which is the limit of a handle; wait for answers",
            (c->pending_bytes > c->sessions.bytes ? c->pending_bytes : c->sessions.bytes) >> 20);
}

/* ---- how a request ended ---- */

/* Whatever becomes of it, nothing has changed. */
static bool is_question(const struct client_request *r)
{
    enum client_op op = r->done.op;
    return !client_is_write(r) && op != CLIENT_CHANGE && op != CLIENT_FAULT && op != CLIENT_REPAIR;
}

/* What a node said that let this program in no further. */
static const char *not_let_in(struct client *c, struct client_request *r)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        const char *text = p && p->refusal == KV_E_NOT_PERMITTED ? strchr(p->reason, ':') : NULL;
        if (text)
            return arena_printf(&r->arena, "%s", text + 2);
    }
    return "the role or key prefix in the TLS certificate does not permit this request";
}

const char *client_end_why(struct client *c, struct client_request *r, int status)
{
    uint32_t replicas = c->ring_value.replicas, members = c->ring_value.member_count;
    const struct client_node *last = r->refusal.node;
    const char *causal = r->done.is_causal ? client_causal_why(r, status) : NULL;
    if (causal)
        return causal;
    const char *locality = client_locality_why(c, r, status);
    if (locality)
        return locality;
    if (status == KV_E_INVALID && r->round == ROUND_RING && client_quorum_exceeds_factor(c, r))
        return arena_printf(&r->arena, "R or W is above the replication factor, %u", replicas);
    if (c->closed && status == KV_E_TIMEOUT)
        return "the handle was closed before the answer came; the outcome is unknown: the write may still be "
               "applied";
    if (status == KV_E_TIMEOUT && is_question(r) && !r->counted)
        return "no answer in time";
    if (status == KV_E_TOO_LARGE && last && r->row.raw_size > last->value_max_bytes)
        return arena_printf(&r->arena, "the value has %u bytes; %s accepts at most %u (kvd --value-max)",
                            r->row.raw_size, client_node_name(last), last->value_max_bytes);
    if (status == KV_E_INVALID && client_is_update(r) && r->refusal.status == KV_OK)
        return r->update.what == UPDATE_ADD
                   ? "the value is not an integer, or the result overflows 64 bits; nothing was changed"
                   : "the value is stored compressed, and appending to it needs nodes of 0.3.0 or later";
    if (status == KV_E_WRONG_TYPE && client_is_update(r))
        return FAILURE_MERGEABLE;
    if (status == KV_E_BUSY && client_is_update(r))
        return "transactions kept the key locked until the timeout; nothing was changed";
    if (status == KV_E_UNAVAILABLE && r->done.op == CLIENT_GET && r->refusal.status == KV_E_BUSY)
        return "a transaction kept the key locked until the timeout. The nodes resolve an abandoned lock "
               "once the "
               "transaction's first key has a majority of its replicas; a plain read does not wait for locks";
    if (status == KV_E_NOT_PERMITTED && r->done.op != CLIENT_FAULT)
        return not_let_in(c, r);
    if (status != KV_E_INVALID || r->refusal.status != KV_E_INVALID)
        return NULL;
    replicas = replicas < members ? replicas : members;
    if (replicas && (r->r > replicas || r->w > replicas))
        return arena_printf(&r->arena, "R or W is above the replication factor, %u", replicas);
    if (client_is_write(r))
        return arena_printf(&r->arena,
                            "%s refused the write, whose timestamp is too far ahead of the nodes' clocks",
                            client_node_name(last));
    return NULL;
}
