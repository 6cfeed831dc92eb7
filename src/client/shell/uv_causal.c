/* The asynchronous call of kv_causal.h. blocking.c has the one that waits. */
#include "client/shell/uv_handle.h"

int kv_causal(struct kv *kv, const void *key, size_t key_len, const struct kv_causal_op *op,
              const struct kv_request *request, kv_causal_fn done, void *arg)
{
    if (!op)
        return kv_refuse(KV_E_INVALID, "the operation is NULL");
    struct client_order order = client_causal_order(bytes_of(key, key_len), op, request, done, arg);
    return kv_submit(kv, &order);
}
