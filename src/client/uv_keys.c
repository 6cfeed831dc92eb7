/* Keys for a handle: see kv_keys.h. The only file of libkv that links to TLS. */
#include <time.h>

#include "client/uv_handle.h"
#include "kv_keys.h"
#include "tls/tls.h"

int kv_use_keys(struct kv *kv, const char *dir)
{
    char error[TLS_ERROR_MAX] = "kv_use_keys needs a handle and a directory";
    struct tls_keys *keys;
    int rc = kv && dir ? tls_keys_load(dir, &keys, error) : KV_E_INVALID;
    if (rc != KV_OK)
        return kv_refuse(rc, error);
    if (kv->keys)
        tls_keys_free(kv->keys);
    kv->keys = keys;
    kv->streams.tls = &tls_calls;
    if (tls_keys_end_soon(keys, time(NULL), error))
        kv_log_line(kv, "event=keys_end %s", error);
    return KV_OK;
}
