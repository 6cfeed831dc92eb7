#include "client/paged.h"

#include "client/state.h"
#include "model/paged.h"

#define RESTARTS_MAX 16U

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
    if (o->op == CLIENT_CAUSAL && o->causal->action == KV_CAUSAL_PUT)
        return check_write(c, o->key, bytes_of(o->causal->value.data, o->causal->value.len));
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
    if (r->done.op == CLIENT_SCAN && (r->flags & KV_SCAN_ORPHANS))
        return release_known_before(p->release, RELEASE_0_7);
    return release_known_before(p->release, RELEASE_0_6) && client_is_write(r) &&
           (collection_is_page_key(blob_bytes(r->key)) || row_is_root(&r->row));
}

struct bytes client_done_key(const struct client_done *d)
{
    return blob_bytes(container_of(d, struct client_request, done)->key);
}

uint32_t client_done_timeout_ms(const struct client_done *d)
{
    return (uint32_t)(container_of(d, struct client_request, done)->timeout_us / 1000);
}

static bool has_written(const struct client_request *r)
{
    return r->done.op == CLIENT_UPDATE && r->update.what != UPDATE_READ && r->done.result.status == KV_OK;
}

/* The repetition is strict, because a replica that is behind would return the same root again. */
static int restart(struct client *c, uint64_t now_us, const struct client_request *r)
{
    static const struct kv_update READ = {.what = KV_READ};
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    struct kv_request options = {.flags = (r->flags & ~(uint32_t)KV_SLOPPY) | KV_STRICT | KV_MAJORITY,
                                 .timeout_ms = client_done_timeout_ms(&r->done),
                                 .via = r->via_node ? r->via_node->addr_text : NULL};
    struct client_order order = {.op = r->done.op,
                                 .key = blob_bytes(r->key),
                                 .update = &READ,
                                 .causal = r->done.is_causal ? &GET : NULL,
                                 .request = &options,
                                 .session = r->paged.session,
                                 .callback = r->done.callback,
                                 .arg = r->done.arg,
                                 .assembles = true};
    struct client_request *again;
    int rc = client_request_create(c, now_us, &order, &again);
    if (rc != KV_OK)
        return rc;
    again->update = r->update;
    again->row = row_ref(&r->row);
    again->row.stamp = (struct stamp){0};
    again->paged.restarts = r->paged.restarts + 1;
    rc = order.session ? client_session_hold(c, now_us, order.session, again)
                       : client_request_launch(c, now_us, again);
    if (rc != KV_OK)
        client_request_destroy(again);
    return rc;
}

static void set_value(struct client_request *r, struct blob *owned)
{
    struct kv_result *result = &r->done.result;
    blob_unref(r->value);
    r->value = owned;
    result->value = owned ? (const void *)owned->data : "";
    result->value_len = blob_bytes(owned).len;
    if (r->done.is_causal && owned) {
        struct kv_causal_value *only = r->causal.lists;
        only->data = result->value;
        only->len = result->value_len;
    } else if (r->done.is_causal) {
        r->done.causal = (struct kv_causal_result){.result = *result, .kind = KV_KIND_PLAIN, .context = ""};
    }
}

static void fail(struct client_request *r, int status, const char *why)
{
    struct kv_result *result = &r->done.result;
    bool written = has_written(r);
    if (r->step && result->status == KV_OK && !client_step_needs_value(r->step))
        return;
    set_value(r, NULL);
    if (written && r->update.what == UPDATE_EXPIRE && !r->update.before)
        return;
    result->unknown = written;
    if (written && !r->step) {
        result->status = status == KV_E_CORRUPT ? status : KV_E_TIMEOUT;
        result->message =
            arena_printf(&r->arena, "the write was applied, but the old value is not available: %s", why);
        return;
    }
    int if_stale =
        r->step ? KV_E_TIMEOUT : KV_E_UNAVAILABLE; /* A transaction starts again after a timeout. */
    result->status = status == KV_E_STALE ? if_stale : status;
    result->message = arena_printf(&r->arena, "%s", why);
}

void client_done_resume(struct client *c, uint64_t now_us, struct client_done *d, struct assembled whole)
{
    struct client_request *r = container_of(d, struct client_request, done);
    bool repeatable = !r->step && !has_written(r) && r->paged.restarts < RESTARTS_MAX;
    if (whole.status == KV_E_STALE && repeatable && restart(c, now_us, r) == KV_OK) {
        client_done_release(c, d);
        return;
    }
    struct blob *value = whole.status == KV_OK ? blob_copy(whole.value) : NULL;
    if (value)
        set_value(r, value);
    else if (whole.status == KV_OK)
        fail(r, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    else
        fail(r, whole.status, whole.message);
    d->assembles = false;
    list_push_front(r->step ? &c->txns.answered : &c->done, &r->link);
    client_txns_continue(c, now_us);
}
