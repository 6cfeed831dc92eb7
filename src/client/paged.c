#include "client/paged.h"

#include "client/state.h"
#include "model/paged.h"

#define RESTARTS_MAX 16U

static struct txn_step *step_of(const struct client_request *r)
{
    return r->done.op == CLIENT_UPDATE ? r->update.step : NULL;
}

static bool has_written(const struct client_request *r)
{
    return r->done.op == CLIENT_UPDATE && r->update.change.what != UPDATE_READ &&
           r->done.result.status == KV_OK;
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
    int rc = client_session_refusal(c, &order) ? KV_E_INVALID
                                               : client_request_create(c, now_us, r->kind, &order, &again);
    if (rc != KV_OK)
        return rc;
    if (r->done.op == CLIENT_UPDATE)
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
    if (step_of(r) && result->status == KV_OK && !client_step_needs_value(step_of(r)))
        return;
    set_value(r, NULL);
    if (written && r->update.change.what == UPDATE_EXPIRE && !r->update.change.before)
        return;
    result->unknown = written;
    if (written && !step_of(r)) {
        result->status = status == KV_E_CORRUPT ? status : KV_E_TIMEOUT;
        result->message =
            arena_printf(&r->arena, "the write was applied, but the old value is not available: %s", why);
        return;
    }
    int if_stale =
        step_of(r) ? KV_E_TIMEOUT : KV_E_UNAVAILABLE; /* A transaction starts again after a timeout. */
    result->status = status == KV_E_STALE ? if_stale : status;
    result->message = arena_printf(&r->arena, "%s", why);
}

void client_done_resume(struct client *c, uint64_t now_us, struct client_done *d, struct assembled whole)
{
    struct client_request *r = container_of(d, struct client_request, done);
    bool repeatable = !step_of(r) && !has_written(r) && r->paged.restarts < RESTARTS_MAX;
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
    list_push_front(r->recipient, &r->link);
    client_txns_continue(c, now_us);
}
