/* The public calls of kv_txn.h, and the limit on waits for locks. The blocking call is in blocking.c. */
#include "client/patience.h"
#include "client/shell/uv_handle.h"
#include "kv_gateway.h"

int kv_txn(struct kv *kv, const struct kv_txn *txn, const struct kv_request *request, kv_txn_fn done,
           void *arg)
{
    return kv_submit(kv,
                     &(struct client_order){
                         .op = CLIENT_TXN, .txn = txn, .request = request, .callback.txn = done, .arg = arg});
}

void kv_limit_lock_wait(struct kv *kv, uint32_t limit_ms)
{
    if (kv)
        client_limit_lock_wait(kv->core, limit_ms);
}

void kv_txn_stop_after(struct kv *kv, enum kv_txn_step step)
{
    if (kv)
        client_txn_stop_after(kv->core, step);
}
