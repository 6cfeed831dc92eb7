/* Explains why an accepted request has failed. submit.c explains why a call is refused. */
#include "base/failure.h"
#include "client/state.h"
#include "model/paged.h"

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
    if (status == KV_E_AGAIN)
        return arena_printf(&r->arena,
                            "transactions kept the key locked for more than %u ms (kvgate --lock-wait)",
                            c->lock_wait_ms);
    if (c->closed && status == KV_E_TIMEOUT)
        return "the handle was closed before the answer came; the outcome is unknown: the write may still be "
               "applied";
    if (status == KV_E_TIMEOUT && is_question(r) && !r->counted)
        return "no answer in time";
    if (status == KV_E_TOO_LARGE && last && r->row.raw_size > last->value_max_bytes)
        return arena_printf(&r->arena, "the value has %u bytes; %s accepts at most %u (kvd --value-max)",
                            r->row.raw_size, client_node_name(last), last->value_max_bytes);
    if (status == KV_E_UNSUPPORTED && (collection_is_page_key(blob_bytes(r->key)) || row_is_root(&r->row)))
        return "large collections need 0.6.0 or later on every member of the cluster; finish the upgrade "
               "first";
    if (status == KV_E_INVALID && client_is_update(r) && r->refusal.status == KV_OK)
        return r->update.what == UPDATE_ADD
                   ? "the value is not an integer, or the result overflows 64 bits; nothing was changed"
                   : "the value is stored compressed, and appending to it needs nodes of 0.3.0 or later";
    if (status == KV_E_OVERLOADED && last && !r->counted && !r->refusal.asked &&
        blob_bytes(r->row.payload).len >= TRANSFER_LARGE_BYTES)
        return arena_printf(&r->arena,
                            "%s is busy with other large writes; try again later, or with a longer timeout",
                            client_node_name(last));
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
    if (members && members < replicas && (r->r > members || r->w > members))
        return arena_printf(&r->arena, "R or W is above the number of members, %u", members);
    if (replicas && (r->r > replicas || r->w > replicas))
        return arena_printf(&r->arena, "R or W is above the replication factor, %u", replicas);
    if (client_is_write(r))
        return arena_printf(&r->arena,
                            "%s refused the write, whose timestamp is too far ahead of the nodes' clocks",
                            client_node_name(last));
    return NULL;
}
