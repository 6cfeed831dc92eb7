/* Keys for a handle: see kv_keys.h. The only file of libkv that links to TLS. */
#include <time.h>

#include "client/shell/uv_handle.h"
#include "kv_keys.h"
#include "net/tls/expiry.h"
#include "net/tls/tls.h"

static void write_log(enum log_level level, const char *text, void *arg)
{
    (void)level;
    kv_log_line(arg, "%s", text);
}

/* Reading the same directory again keeps the revocations that the handle already knows. */
static int load(struct kv *kv, const char *dir, struct tls_keys **out, char error[TLS_ERROR_MAX])
{
    if (kv->keys && strcmp(tls_keys_dir(kv->keys), dir) == 0) {
        *out = kv->keys;
        return tls_keys_reload(kv->keys, error);
    }
    int rc = tls_keys_load(dir, out, error);
    if (rc != KV_OK)
        return rc;
    tls_revocations_poll_on_use(*out, (struct log){LOG_WARN, write_log, kv});
    tls_keys_free(kv->keys);
    return KV_OK;
}

int kv_use_keys(struct kv *kv, const char *dir)
{
    char error[TLS_ERROR_MAX] = "kv_use_keys needs a handle and a directory";
    struct tls_keys *keys;
    int rc = kv && dir ? load(kv, dir, &keys, error) : KV_E_INVALID;
    if (rc != KV_OK)
        return kv_refuse(rc, error);
    kv->keys = keys;
    kv->identity = *tls_keys_own(keys);
    kv->streams.tls = &tls_calls;
    if (tls_keys_end_soon(keys, time(NULL), error))
        kv_log_line(kv, "event=keys_end %s", error);
    return KV_OK;
}

const char *kv_permitted_prefix(const struct kv *kv)
{
    return kv ? kv->identity.prefix : "";
}

bool kv_certificate_revoked(const struct kv *kv)
{
    return kv && kv->keys && tls_own_is_rejected(kv->keys);
}

bool kv_certificate_rejected(const struct kv *kv)
{
    return kv && kv->keys && (tls_own_is_rejected(kv->keys) || tls_own_has_expired(kv->keys));
}
