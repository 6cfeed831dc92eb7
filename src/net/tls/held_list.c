#include "net/tls/held_list.h"

#include <openssl/x509v3.h>
#include <stdlib.h>

#include "kv_error.h"
#include "net/tls/internal.h"
#include "net/tls/signature.h"

void held_list_deinit(struct held_list *h)
{
    blob_unref(h->text);
    access_list_deinit(&h->list);
    *h = (struct held_list){0};
}

/* Only a CA may sign. A client file puts the client's own certificate among the trusted ones. */
static X509 *signer_of(const struct tls_keys *keys, struct bytes text)
{
    STACK_OF(X509_OBJECT) *trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(keys->context));
    for (int i = 0; i < sk_X509_OBJECT_num(trusted); i++) {
        X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
        if (authority && X509_check_ca(authority) && signature_is_by(X509_get0_pubkey(authority), text))
            return authority;
    }
    return NULL;
}

struct revoking {
    struct tls_keys *keys;
    const X509 *issuer;
};

static bool revoke_serial(const char *serial, const char *data, void *arg)
{
    const struct revoking *r = arg;
    (void)data;
    return tls_revoke_serial(r->keys, r->issuer, serial);
}

static bool apply_rebuild(const struct access_list *list, const struct revoking *r)
{
    const struct access_entry *rebuilt = access_list_find(list, ACCESS_REBUILT, ACCESS_REBUILT_NAME);
    if (!rebuilt)
        return true;
    for (const struct access_entry *e = NULL; (e = access_list_next(list, ACCESS_ISSUED, e));)
        if (!tls_record_serial(r->keys, r->issuer, e->name))
            return false;
    r->keys->revocations.rebuild.begin_s = strtoll(rebuilt->data, NULL, 10);
    return tls_authority_id(r->issuer, &r->keys->revocations.rebuild.authority);
}

bool held_list_apply(const struct held_list *h, struct tls_keys *keys)
{
    struct revoking r = {keys, signer_of(keys, blob_bytes(h->text))};
    return !r.issuer ||
           (access_list_each_revoked(&h->list, revoke_serial, &r) && apply_rebuild(&h->list, &r));
}

static enum list_verdict judge(const struct held_list *h, const struct tls_keys *keys, const char *cluster,
                               struct held_list *offer)
{
    struct bytes text = blob_bytes(offer->text);
    if (text.len > ACCESS_LIST_MAX_BYTES)
        return LIST_MALFORMED;
    const X509 *signer = signer_of(keys, text);
    if (!signer)
        return LIST_UNSIGNED;
    int rc = access_list_parse(signature_body(text), &offer->list);
    if (rc == KV_E_NO_MEMORY || !tls_authority_id(signer, &offer->signer))
        return LIST_NO_MEMORY;
    if (rc != KV_OK)
        return LIST_MALFORMED;
    if (cluster && strcmp(cluster, offer->list.cluster) != 0)
        return LIST_FOREIGN;
    if (offer->list.number <= h->list.number)
        return LIST_NOT_NEWER;
    /* A CA that replaces another begins a list of its own. */
    return offer->signer != h->signer || access_list_covers(&offer->list, &h->list) ? LIST_TAKEN
                                                                                    : LIST_FORKED;
}

enum list_verdict held_list_offer(struct held_list *h, struct tls_keys *keys, const char *cluster,
                                  struct blob *text)
{
    struct held_list offer = {.text = blob_ref(text)};
    enum list_verdict verdict = judge(h, keys, cluster, &offer);
    if (verdict == LIST_TAKEN && !held_list_apply(&offer, keys))
        verdict = LIST_NO_MEMORY;
    held_list_deinit(verdict == LIST_TAKEN ? h : &offer);
    if (verdict == LIST_TAKEN)
        *h = offer;
    return verdict;
}

bool held_list_forget_untrusted(struct held_list *h, const struct tls_keys *keys)
{
    bool is_untrusted = h->text && !map_get(&keys->authorities, h->signer);
    if (is_untrusted)
        held_list_deinit(h);
    return is_untrusted;
}

const char *list_verdict_text(enum list_verdict verdict)
{
    static const char *const TEXTS[] = {
        [LIST_TAKEN] = "is in force",
        [LIST_NOT_NEWER] = "is not newer than the list in force",
        [LIST_UNSIGNED] = "is damaged, or no CA in authority.pem has signed it",
        [LIST_MALFORMED] = "is malformed or too large",
        [LIST_FOREIGN] = "belongs to another cluster",
        [LIST_FORKED] = "lacks a change that the list in force has; 'gureum certs sync' merges the two",
        [LIST_NO_MEMORY] = "does not fit into memory",
    };
    return TEXTS[verdict];
}
