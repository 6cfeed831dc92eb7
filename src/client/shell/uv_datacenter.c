/* The public API of kv_datacenter.h. */
#include "client/shell/uv_handle.h"
#include "kv_datacenter.h"

int kv_datacenter_change(struct kv *kv, const struct kv_datacenter_change *change,
                         const struct kv_request *request, kv_change_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){
                             .op = CLIENT_CHANGE,
                             .change = change && change->kind == KV_PLAN_JOIN ? change->join : NULL,
                             .datacenter_change = change,
                             .request = request,
                             .callback.change = done,
                             .arg = arg,
                         });
}
