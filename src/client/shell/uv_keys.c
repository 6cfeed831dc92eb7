/* Keys for a handle: see kv_keys.h. The only file of libkv that links to TLS. */
#include <stdio.h>

#include "client/shell/uv_access.h"
#include "client/shell/uv_client_file.h"
#include "client/shell/uv_handle.h"
#include "kv_keys.h"
#include "net/tls/settings.h"
#include "net/tls/tls.h"
#include "net/tls/whole_file.h"

static void write_log(enum log_level level, const char *text, void *arg)
{
    (void)level;
    kv_log_line(arg, "%s", text);
}

static void use(struct kv *kv, struct tls_keys *keys)
{
    if (keys != kv->keys)
        tls_keys_free(kv->keys);
    kv->keys = keys;
    kv->identity = *tls_keys_own(keys);
    kv->streams.tls = &tls_calls;
    tls_revocations_poll_on_use(keys, (struct log){LOG_WARN, write_log, kv});
}

/* Reading the same directory again keeps the revocations that the handle already knows. */
int kv_use_keys(struct kv *kv, const char *dir)
{
    char error[TLS_ERROR_MAX];
    if (!kv || !dir)
        return kv_refuse(KV_E_INVALID, "kv_use_keys needs a handle and a directory");
    struct tls_keys *keys = kv->keys;
    bool is_same = keys && strcmp(tls_keys_dir(keys), dir) == 0;
    int rc = is_same ? tls_keys_reload(keys, error) : tls_keys_load(dir, &keys, error);
    if (rc != KV_OK)
        return kv_refuse(rc, error);
    use(kv, keys);
    return KV_OK;
}

static int open_with_settings(struct uv_loop_s *loop, struct kv_options options, const char *text,
                              struct kv **out)
{
    struct bytes nodes = settings_find(text, "nodes"), cluster = settings_find(text, "cluster");
    struct buf both = {0};
    if (buf_printf(&both, "%.*s%c%.*s", (int)nodes.len, (const char *)nodes.data, 0, (int)cluster.len,
                   (const char *)cluster.data) != KV_OK)
        return kv_refuse(KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    options.nodes = (const char *)both.data;
    if (!options.cluster && cluster.len)
        options.cluster = options.nodes + nodes.len + 1;
    int rc = kv_open(loop, &options, out);
    buf_deinit(&both);
    return rc;
}

int kv_open_client_file(struct uv_loop_s *loop, const struct kv_options *options, const char *path,
                        struct kv **out)
{
    char error[TLS_ERROR_MAX];
    struct buf text = {0};
    struct tls_keys *keys = NULL;
    int rc = KV_E_INVALID, failure = whole_file_read(path, CLIENT_FILE_MAX_BYTES, &text);
    if (failure)
        (void)snprintf(error, sizeof error, "cannot read the client file %.200s: %s", path,
                       strerror(failure));
    else if (!settings_find((const char *)text.data, "nodes").len)
        (void)snprintf(error, sizeof error,
                       "%.200s is not a client file: it has no line 'nodes = ...' in UTF-8", path);
    else
        rc = tls_keys_load(path, &keys, error);
    rc =
        rc == KV_OK ? open_with_settings(loop, *options, (const char *)text.data, out) : kv_refuse(rc, error);
    if (rc == KV_OK)
        use(*out, keys);
    else
        tls_keys_free(keys);
    buf_deinit(&text);
    return rc;
}

struct tls_keys *kv_credentials(const struct kv *kv)
{
    return kv->keys;
}

int kv_access(struct kv *kv, const struct msg_access *step, const struct kv_request *request,
              access_answer_fn done, void *arg)
{
    return kv_submit(
        kv,
        &(struct client_order){
            .op = CLIENT_ACCESS, .access = step, .request = request, .callback.access = done, .arg = arg});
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
    return kv && kv->keys && tls_calls.keys_rejected(kv->keys);
}
