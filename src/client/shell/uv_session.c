/* The calls of kv_session.h. */
#include "client/session/session.h"
#include "client/shell/uv_handle.h"

int kv_session_open(const char *token, struct kv_session **out)
{
    if (!out)
        return kv_refuse(KV_E_INVALID, "kv_session_open needs an output pointer");
    int rc = session_open(bytes_str(token ? token : KV_SESSION_NEW), out);
    if (rc == KV_OK)
        return rc;
    return kv_refuse(rc, rc == KV_E_INVALID ? "the session token is damaged" : kv_error_text(rc));
}

void kv_session_close(struct kv_session *session)
{
    session_unref(session);
}

void kv_use_session(struct kv *kv, struct kv_session *session)
{
    if (!kv)
        return;
    struct kv_session *before = kv->session;
    kv->session = session_ref(session);
    session_unref(before);
}

void kv_session_token(const struct kv_session *session, char out[KV_SESSION_TOKEN_BYTES])
{
    session_token_encode(&session->token, out);
}

bool kv_session_within(const struct kv_session *session, const void *prefix, size_t prefix_len)
{
    for (size_t i = 0; i < session->token.count; i++)
        if (!bytes_starts_with(blob_bytes(session->token.entries[i].key), bytes_of(prefix, prefix_len)))
            return false;
    return true;
}
