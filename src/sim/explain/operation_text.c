#include "sim/explain/operation_text.h"

#include "sim/explain/journal.h"
#include "sim/describe.h"

static bool is_key(struct kv_key named, struct bytes key)
{
    return bytes_eq(bytes_of(named.data, named.len), key);
}

static const struct kv_txn_write *write_of(const struct kv_txn *txn, struct bytes key)
{
    for (uint32_t i = txn->write_count; i-- > 0;)
        if (is_key(txn->writes[i].key, key))
            return &txn->writes[i];
    return NULL;
}

bool txn_names_key(const struct kv_txn *txn, struct bytes key)
{
    for (uint32_t i = 0; i < txn->condition_count; i++)
        if (is_key(txn->conditions[i].key, key))
            return true;
    for (uint32_t i = 0; i < txn->read_count; i++)
        if (is_key(txn->reads[i], key))
            return true;
    return write_of(txn, key) != NULL;
}

static void describe_txn(const struct kv_txn *txn, struct bytes key, struct buf *text)
{
    const struct kv_txn_write *write = write_of(txn, key);
    text_printf(text, "transaction (%s", !write ? "read" : write->remove ? "delete" : "put ");
    if (write && !write->remove)
        describe_value(bytes_of(write->value, write->value_len), text);
    uint32_t others = txn->write_count - (write != NULL);
    if (others)
        text_printf(text, ", %u other write%s", others, others == 1 ? "" : "s");
    text_printf(text, ")");
}

static void describe_txn_result(const struct kv_txn_result *result, struct bytes key, struct buf *text)
{
    if (result->outcome != KV_TXN_COMMITTED) {
        text_printf(text, "%s: %s%s", result->outcome == KV_TXN_ABORTED ? "aborts" : "fails",
                    describe_status(result->status),
                    result->outcome == KV_TXN_UNKNOWN ? ", outcome unknown" : "");
        return;
    }
    text_printf(text, "commits%s", result->unordered ? ", unordered" : "");
    for (uint32_t i = 0; i < result->read_count; i++) {
        const struct kv_txn_entry *read = &result->reads[i];
        if (!is_key(read->key, key))
            continue;
        text_printf(text, " and returns%s", read->found ? " " : ": not found");
        if (read->found)
            describe_value(bytes_of(read->value, read->value_len), text);
        return;
    }
}

static void describe_update(const struct kv_update *update, struct bytes value, struct buf *text)
{
    static const char *const actions[] = {"set", "delete", "add", "append", "set TTL", "linearizable read"};
    static const char *const conditions[] = {"", " if absent", " if present", " if version is "};
    text_printf(text, "%s%s", actions[update->what], value.len ? " " : "");
    if (value.len)
        describe_value(value, text);
    text_printf(text, "%s", conditions[update->condition]);
    if (update->condition == KV_IF_STAMP)
        describe_timestamp((struct stamp){update->stamp.hlc, update->stamp.origin}, text);
}

void describe_order(const struct client_order *order, struct bytes key, struct buf *text)
{
    if (order->txn) {
        describe_txn(order->txn, key, text);
        return;
    }
    if (order->request->flags & KV_LOCAL_QUORUM && !order->update)
        text_printf(text, "local ");
    if (order->causal) {
        text_printf(text, "%s", order->request->flags & KV_STRICT ? "strict " : "");
        describe_causal_op(order->causal, text);
        return;
    }
    if (order->update) {
        describe_update(order->update, order->value, text);
        return;
    }
    text_printf(text, "%s%s", order->request->flags & KV_STRICT ? "strict " : "",
                order->op == CLIENT_GET   ? "get"
                : order->op == CLIENT_PUT ? "put "
                : order->op == CLIENT_DEL ? "delete"
                                          : "conditional write");
    if (order->op == CLIENT_PUT)
        describe_value(order->value, text);
    if (order->request->ttl_ms)
        text_printf(text, ", TTL %llu ms", (unsigned long long)order->request->ttl_ms);
    bool reads = order->op == CLIENT_GET;
    uint32_t quorum = reads ? order->request->r : order->request->w;
    if (quorum)
        text_printf(text, ", %c=%u", reads ? 'R' : 'W', quorum);
}

static void describe_result(uint32_t flags, const struct kv_result *result,
                            const struct kv_causal_result *causal, struct buf *text)
{
    if (result->status == KV_OK && flags & ENTRY_WRITES) {
        text_printf(text, "succeeds%s", result->unordered ? ", unordered" : "");
    } else if (result->status == KV_OK && causal && causal->value_count) {
        text_printf(text, "returns");
        for (size_t i = 0; i < causal->value_count; i++) {
            text_printf(text, " ");
            describe_value(bytes_of(causal->values[i].data, causal->values[i].len), text);
        }
    } else if (result->status == KV_OK) {
        text_printf(text, "returns ");
        describe_value(bytes_of(result->value, result->value_len), text);
    } else if (result->status == KV_E_NOT_FOUND || result->status == KV_E_CONDITION) {
        text_printf(text, "returns: %s", describe_status(result->status));
    } else {
        text_printf(text, "fails: %s%s", describe_outcome(result->status),
                    flags & ENTRY_READS ? ""
                    : result->unknown   ? ", outcome unknown"
                                        : ", \"nothing was written\"");
    }
}

void describe_done(const struct client_done *done, uint32_t flags, struct bytes key, struct buf *text)
{
    if (done->op == CLIENT_TXN)
        describe_txn_result(&done->txn, key, text);
    else
        describe_result(flags, &done->result, done->is_causal ? &done->causal : NULL, text);
}
