#include "gate/peers/lab_cuts.h"

#include "base/hash.h"
#include "gate/gate.h"

#define POLL_MS 500u

static void on_rules(const struct kv_faults *faults, void *arg)
{
    struct lab_cuts *cuts = arg;
    /* A node without --lab has no rules, and an unprivileged certificate cannot read them. */
    bool pointless = faults->status == KV_E_NOT_PERMITTED;
    cuts->due_ms = pointless ? UINT64_MAX : uv_now(cuts->gate->loop) + POLL_MS;
    if (faults->status != KV_OK)
        return;
    buf_clear(&cuts->dropped);
    for (uint32_t i = 0; i < faults->count; i++)
        if (faults->rules[i].kind == KV_FAULT_DROP && faults->rules[i].percent == 100)
            (void)buf_append_be32(&cuts->dropped, faults->rules[i].from);
}

void lab_cuts_tick(struct lab_cuts *cuts, struct gate *g)
{
    struct kv_fault list = {.kind = KV_FAULT_LIST};
    struct kv_request request = {.via = g->own_node};
    if (!g->o->lab || cuts->nodes.len == 0 || uv_now(g->loop) < cuts->due_ms)
        return;
    cuts->gate = g;
    if (kv_fault(g->kv, &list, &request, on_rules, cuts) == KV_OK)
        cuts->due_ms = UINT64_MAX;
}

void lab_cuts_learn_nodes(struct lab_cuts *cuts, const struct kv_status *status)
{
    buf_clear(&cuts->nodes);
    if (buf_reserve(&cuts->nodes, status->count * (sizeof(uint32_t) + sizeof(uint64_t))) != KV_OK)
        return;
    for (uint32_t i = 0; i < status->count; i++) {
        (void)buf_append_be32(&cuts->nodes, status->members[i].id);
        (void)buf_append_be64(&cuts->nodes, hash64(bytes_str(status->members[i].address)));
    }
}

static bool drops_from(const struct lab_cuts *cuts, uint32_t node)
{
    struct bytes rest = buf_bytes(&cuts->dropped);
    for (uint32_t from; bytes_take_be32(&rest, &from) == KV_OK;)
        if (from == 0 || from == node)
            return true;
    return false;
}

bool lab_cuts_block(const struct lab_cuts *cuts, uint64_t node_hash)
{
    if (cuts->dropped.len == 0 || node_hash == hash64(bytes_str(cuts->gate->own_node)))
        return false;
    struct bytes rest = buf_bytes(&cuts->nodes);
    uint32_t id;
    uint64_t hash;
    while (bytes_take_be32(&rest, &id) == KV_OK && bytes_take_be64(&rest, &hash) == KV_OK)
        if (hash == node_hash)
            return drops_from(cuts, id);
    return false;
}

void lab_cuts_deinit(struct lab_cuts *cuts)
{
    buf_deinit(&cuts->nodes);
    buf_deinit(&cuts->dropped);
}
