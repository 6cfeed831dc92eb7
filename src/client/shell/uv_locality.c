/* The public calls of kv_locality.h. */
#include <stdio.h>

#include "client/shell/uv_handle.h"
#include "kv_locality.h"

int kv_use_datacenter(struct kv *kv, const struct kv_locality *locality)
{
    char why[256];
    if (!kv || !locality)
        return kv_refuse(KV_E_INVALID, "kv_use_datacenter needs a handle and a struct kv_locality");
    int rc = client_use_datacenter(kv->core, locality);
    if (rc == KV_OK)
        return KV_OK;
    if (rc == KV_E_AGAIN)
        return kv_refuse(KV_E_INVALID, "kv_use_datacenter must come before the handle's first request");
    (void)snprintf(why, sizeof why, "datacenter: '%.128s' is not a valid name", locality->datacenter);
    return kv_refuse(rc, why);
}

const char *kv_own_datacenter(const struct kv *kv)
{
    return kv ? client_datacenter(kv->core) : "";
}
