/* Explains why an accepted request has failed. submit.c explains why a call is refused. */
#include "client/state.h"
#include "model/paged.h"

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

/* NULL if the reason lies neither with what was asked, nor with the handle. */
static const char *why(struct client *c, struct client_request *r, int status)
{
    uint32_t replicas = c->ring_value.replicas, members = c->ring_value.member_count;
    const struct client_node *last = r->refusal.node;
    const char *locality = client_locality_why(c, r, status);
    if (locality)
        return locality;
    if (status == KV_E_INVALID && r->needs_ring && client_quorum_exceeds_factor(c, r))
        return arena_printf(&r->arena, "R or W is above the replication factor, %u", replicas);
    if (status == KV_E_AGAIN)
        return arena_printf(&r->arena,
                            "transactions kept the key locked for more than %u ms (kvgate --lock-wait)",
                            c->lock_wait_ms);
    if (c->closed && status == KV_E_TIMEOUT)
        return "the handle was closed before the answer came; the outcome is unknown: the write may still be "
               "applied";
    if (status == KV_E_TIMEOUT && r->rules.effect == EFFECT_NONE && !r->counted)
        return "no answer in time";
    if (status == KV_E_TOO_LARGE && last && r->row.raw_size > last->value_max_bytes)
        return arena_printf(&r->arena, "the value has %u bytes; %s accepts at most %u (kvd --value-max)",
                            r->row.raw_size, client_node_name(last), last->value_max_bytes);
    if (status == KV_E_UNSUPPORTED && (collection_is_page_key(blob_bytes(r->key)) || row_is_root(&r->row)))
        return "large collections need 0.6.0 or later on every member of the cluster; finish the upgrade "
               "first";
    if (status == KV_E_OVERLOADED && last && !r->counted && !r->refusal.asked &&
        blob_bytes(r->row.payload).len >= TRANSFER_LARGE_BYTES)
        return arena_printf(&r->arena,
                            "%s is busy with other large writes; try again later, or with a longer timeout",
                            client_node_name(last));
    if (status == KV_E_NOT_PERMITTED)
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

void client_result_end(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    const char *text = why(c, r, status);
    r->done.outcome.status = status;
    r->done.outcome.message = text ? text : client_sentence(c, r, status);
    r->done.cause.tls = client_tls_failure(c, r, status);
    r->kind->finish(c, now_us, r);
}
