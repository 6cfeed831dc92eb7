/* The public calls of kv_prefix.h. The blocking call is in blocking.c, and the call with values in uv_many.c. */
#include <stdlib.h>

#include "client/prefix/lister.h"
#include "client/shell/uv_handle.h"

/* ---- Ranges ---- */

struct range_call {
    struct kv *kv;
    struct range_pages pages;
    struct kv_request request;
    char *via;
    kv_scan_fn done;
    void *arg;
};

static void range_call_free(struct range_call *call)
{
    range_pages_deinit(&call->pages);
    free(call->via);
    free(call);
}

static void on_page(const struct kv_scan_page *page, void *arg);

static int ask(struct range_call *call)
{
    struct client_order order = range_pages_order(&call->pages);
    order.request = &call->request;
    order.callback.scan = on_page;
    order.arg = call;
    return kv_submit(call->kv, &order);
}

/* The page is changed in place, so that the callback may keep it like any other result. */
static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct range_call *call = arg;
    struct kv_scan_page *own = &container_of(page, struct client_done, scan)->scan;
    if (!range_pages_take(&call->pages, own)) {
        int status = ask(call);
        if (status == KV_OK)
            return;
        *own = (struct kv_scan_page){.status = status, .message = kv_error_text(status), .coordinator = ""};
    }
    if (call->done)
        call->done(own, call->arg);
    range_call_free(call);
}

int kv_scan_range(struct kv *kv, const struct kv_range *range, const struct kv_request *request,
                  kv_scan_fn done, void *arg)
{
    if (!range)
        return kv_refuse(KV_E_INVALID, "the range is NULL");
    struct range_call *call = calloc(1, sizeof *call);
    const char *why = kv_error_text(KV_E_NO_MEMORY);
    if (!call)
        return kv_refuse(KV_E_NO_MEMORY, why);
    *call = (struct range_call){
        .kv = kv, .request = request ? *request : call->request, .done = done, .arg = arg};
    bool has_via = !call->request.via || (call->request.via = call->via = strdup(call->request.via));
    int status = has_via ? range_pages_init(&call->pages, range, &why) : KV_E_NO_MEMORY;
    if (status == KV_OK)
        status = ask(call);
    else
        (void)kv_refuse(status, why);
    if (status != KV_OK)
        range_call_free(call);
    return status;
}

/* ---- Consistent listings ---- */

struct listing_call {
    struct kv *kv;
    struct lister *lister;
    kv_listing_fn done;
    void *arg;
};

static int submit(void *arg, const struct client_order *order, const char **why)
{
    const struct listing_call *call = arg;
    int status = kv_submit(call->kv, order);
    *why = kv_reason();
    return status;
}

static void listing_call_free(struct listing_call *call)
{
    lister_destroy(call->lister);
    free(call);
}

static void wake(void *arg)
{
    struct listing_call *call = arg;
    const struct kv_listing *listing = lister_step(call->lister, kv_awake_us(call->kv));
    if (!listing)
        return;
    lister_set_time(call->lister, kv_time_ms(call->kv));
    if (call->done)
        call->done(listing, call->arg);
    listing_call_free(call);
}

int kv_list_consistent(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags,
                       const struct kv_request *request, kv_listing_fn done, void *arg)
{
    if (!kv || (flags & ~(uint32_t)KV_LISTING_WATCHER))
        return kv_refuse(KV_E_INVALID, "the call needs a handle, and its only flag is KV_LISTING_WATCHER");
    struct listing_call *call = malloc(sizeof *call);
    const char *why = kv_error_text(KV_E_NO_MEMORY);
    if (!call)
        return kv_refuse(KV_E_NO_MEMORY, why);
    *call = (struct listing_call){.kv = kv, .done = done, .arg = arg};
    struct lister_port port = {submit, wake, call, ROW_AGE_MAX_MS};
    int status = lister_create(bytes_of(prefix, prefix_len), flags, request, port, &call->lister, &why);
    if (status != KV_OK) {
        free(call);
        return kv_refuse(status, why);
    }
    const struct kv_listing *refusal = lister_step(call->lister, kv_now_us());
    if (refusal) { /* The first order was refused. */
        status = kv_refuse(refusal->status, refusal->message);
        listing_call_free(call);
    }
    return status;
}
