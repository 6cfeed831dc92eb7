#include "client/paged.h"

#include "client/state.h"
#include "model/paged.h"

static int check_write(struct client *c, struct bytes key, struct bytes value)
{
    if (collection_is_page_key(key))
        return client_refuse(c, KV_E_INVALID, "the key is reserved for a page of a large collection");
    if (collection_is_root(value))
        return client_refuse(c, KV_E_INVALID,
                             "the value is the root of a large collection, without its elements; copy the "
                             "collection with the Redis command COPY");
    return KV_OK;
}

int client_paged_check(struct client *c, const struct client_order *o)
{
    if (o->request && (o->request->flags & KV_PAGED))
        return KV_OK;
    if (o->op == CLIENT_PUT || o->op == CLIENT_DEL || o->op == CLIENT_CAUSAL ||
        (o->op == CLIENT_UPDATE && o->update->what != KV_READ))
        return check_write(c, o->key, o->value);
    int rc = KV_OK;
    for (uint32_t i = 0; o->op == CLIENT_TXN && rc == KV_OK && i < o->txn->write_count; i++) {
        const struct kv_txn_write *w = &o->txn->writes[i];
        rc = check_write(c, bytes_of(w->key.data, w->key.len),
                         bytes_of(w->value, w->remove ? 0 : w->value_len));
    }
    return rc;
}

bool client_paged_must_avoid(const struct client_request *r, const struct client_node *p)
{
    return release_known_before(p->release, RELEASE_0_6) && client_is_write(r) &&
           (collection_is_page_key(blob_bytes(r->key)) || row_is_root(&r->row));
}
