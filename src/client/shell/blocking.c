/* Blocking calls: a handle on a loop of its own, run until the answer is there.
 *
 * libuv's loops are not run from inside themselves, so a callback cannot wait: kv_wait returns at once there,
 * kv_disconnect only begins to close, and the others say what to call instead. */
#include <stdio.h>
#include <stdlib.h>

#include "client/shell/host_process.h"
#include "client/shell/uv_handle.h"
#include "kv_prefix.h"

struct kv_blocking {
    uv_loop_t loop;
    struct client_done *result, *page, *txn; /* what the last ones point to */
    char message[400];                       /* of the last call that did not come so far */
};

int kv_connect(const struct kv_options *options, struct kv **out)
{
    struct kv_blocking *b = calloc(1, sizeof *b);
    if (!b)
        return kv_refuse(KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    host_process_reserve_stdio();
    if (uv_loop_init(&b->loop) != 0) {
        free(b);
        return kv_refuse(KV_E_NO_MEMORY, "cannot create an event loop: out of memory or file descriptors");
    }
    int rc = kv_open(&b->loop, options, out);
    if (rc) {
        (void)uv_loop_close(&b->loop);
        free(b);
        return rc;
    }
    (*out)->blocking = b;
    client_set_waits((*out)->core);
    return KV_OK;
}

static bool inside_callback(const struct kv *kv)
{
    return kv->telling || kv->running;
}

static bool idle(const struct kv *kv)
{
    return kv->outstanding == 0 && !client_unsettled(kv->core) && !client_follows(kv->core) && !kv->closing;
}

/* Until `over`; NULL: until nothing is outstanding, nor on its way to a home, there is no follower, and a handle
 * that is being closed is closed. A handle of kv_open is no more when it is closed. */
static void run(struct kv *kv, const bool *over)
{
    kv->running = true;
    while (!kv->closed && !(over ? *over : idle(kv)))
        uv_run(kv->loop, UV_RUN_ONCE);
    kv_before_loop_stops(kv);
    kv->running = false;
    if (kv->closed && !kv->blocking)
        kv_free(kv);
}

void kv_wait(struct kv *kv)
{
    if (kv && !inside_callback(kv) && (!kv_inherited(kv) || kv->closing))
        run(kv, NULL);
}

static void release(struct kv *kv, struct client_done **kept)
{
    if (*kept)
        client_done_release(kv->core, *kept);
    *kept = NULL;
}

void kv_disconnect(struct kv *kv)
{
    if (!kv || !kv->blocking || inside_callback(kv)) {
        kv_close(kv, NULL, NULL);
        return;
    }
    struct kv_blocking *b = kv->blocking;
    kv_close(kv, NULL, NULL);
    run(kv, NULL);
    release(kv, &b->result);
    release(kv, &b->page);
    release(kv, &b->txn);
    kv_free(kv);
    (void)uv_loop_close(&b->loop);
    free(b);
}

/* ---- ask and wait ---- */

/* What the core hands out is kept until the next call of the kind has ended, not copied: that one may be
 * given a key in it. */
struct call {
    struct kv *kv;
    struct client_done *done;
    bool over;
};

static void keep(struct call *call, const struct client_done *done)
{
    call->kv->keep = call->done = (struct client_done *)done;
    call->over = true;
}

static void on_result(const struct kv_result *result, void *arg)
{
    keep(arg, container_of(result, struct client_done, result));
}

static void on_causal(const struct kv_causal_result *result, void *arg)
{
    keep(arg, container_of(result, struct client_done, causal));
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    keep(arg, container_of(page, struct client_done, scan));
}

/* Whether this call can wait; else kv_reason says why not. */
static int may_wait(const struct kv *kv)
{
    if (!kv)
        return kv_refuse(KV_E_INVALID, "the handle is NULL");
    if (!kv->blocking)
        return kv_refuse(
            KV_E_INVALID,
            "a handle from kv_open cannot wait: call the function without _wait, or use kv_connect");
    if (inside_callback(kv))
        return kv_refuse(KV_E_INVALID, "a callback cannot wait: call the function without _wait");
    return KV_OK;
}

/* A sentence that outlives what it came with. */
static const char *own_message(struct kv *kv, const char *message)
{
    if (!kv || !kv->blocking)
        return message;
    (void)snprintf(kv->blocking->message, sizeof kv->blocking->message, "%s", message);
    return kv->blocking->message;
}

/* The end of a call that `rc` is the beginning of. */
static int result_of(struct call *call, int rc, struct kv_result *out)
{
    struct kv_result none;
    out = out ? out : &none;
    if (rc) {
        *out = (struct kv_result){
            .status = rc, .message = own_message(call->kv, kv_reason()), .value = "", .coordinator = ""};
        return rc;
    }
    run(call->kv, &call->over);
    *out = call->done->result;
    release(call->kv, &call->kv->blocking->result);
    call->kv->blocking->result = call->done;
    return out->status;
}

int kv_get_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
                struct kv_result *result)
{
    struct call call = {.kv = kv};
    int rc = may_wait(kv);
    return result_of(&call, rc ? rc : kv_get(kv, key, key_len, request, on_result, &call), result);
}

int kv_put_wait(struct kv *kv, const void *key, size_t key_len, const void *value, size_t value_len,
                const struct kv_request *request, struct kv_result *result)
{
    struct call call = {.kv = kv};
    int rc = may_wait(kv);
    return result_of(&call, rc ? rc : kv_put(kv, key, key_len, value, value_len, request, on_result, &call),
                     result);
}

int kv_del_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
                struct kv_result *result)
{
    struct call call = {.kv = kv};
    int rc = may_wait(kv);
    return result_of(&call, rc ? rc : kv_del(kv, key, key_len, request, on_result, &call), result);
}

int kv_update_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_update *update,
                   const struct kv_request *request, struct kv_result *result)
{
    struct call call = {.kv = kv};
    int rc = may_wait(kv);
    return result_of(&call, rc ? rc : kv_update(kv, key, key_len, update, request, on_result, &call), result);
}

int kv_causal_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_causal_op *op,
                   const struct kv_request *request, struct kv_causal_result *result)
{
    struct call call = {.kv = kv};
    struct kv_result common;
    int rc = may_wait(kv);
    rc = result_of(&call, rc ? rc : kv_causal(kv, key, key_len, op, request, on_causal, &call), &common);
    if (result)
        *result = call.done ? call.done->causal : (struct kv_causal_result){.result = common, .context = ""};
    return rc;
}

static void on_txn(const struct kv_txn_result *result, void *arg)
{
    keep(arg, container_of(result, struct client_done, txn));
}

int kv_txn_wait(struct kv *kv, const struct kv_txn *txn, const struct kv_request *request,
                struct kv_txn_result *result)
{
    struct call call = {.kv = kv};
    struct kv_txn_result none;
    result = result ? result : &none;
    int rc = may_wait(kv);
    rc = rc ? rc : kv_txn(kv, txn, request, on_txn, &call);
    if (rc) {
        *result = (struct kv_txn_result){.status = rc,
                                         .message = own_message(kv, kv_reason()),
                                         .outcome = KV_TXN_NOT_APPLIED,
                                         .actual.value = ""};
        return rc;
    }
    run(kv, &call.over);
    *result = call.done->txn;
    release(kv, &kv->blocking->txn);
    kv->blocking->txn = call.done;
    return result->status;
}

/* A page that did not come leaves the last one where it is: `after` is a cursor in it, and the way to go on.
 */
static int await_page(struct call *call, int rc, struct kv_cursor after, struct kv_scan_page *page)
{
    struct kv *kv = call->kv;
    if (rc == KV_OK) {
        run(kv, &call->over);
        rc = call->done->scan.status;
        if (rc != KV_OK)
            (void)kv_refuse(rc, call->done->scan.message);
        release(kv, rc ? &call->done : &kv->blocking->page);
    }
    if (rc == KV_OK) {
        kv->blocking->page = call->done;
        *page = call->done->scan;
    } else {
        *page = (struct kv_scan_page){
            .status = rc, .message = own_message(kv, kv_reason()), .next = after, .coordinator = ""};
    }
    return rc;
}

int kv_scan_wait(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after, uint32_t limit,
                 const struct kv_request *request, struct kv_scan_page *page)
{
    struct call call = {.kv = kv};
    int rc = may_wait(kv);
    rc = rc ? rc : kv_scan(kv, prefix, prefix_len, after, limit, request, on_page, &call);
    return await_page(&call, rc, after, page);
}

int kv_scan_range_wait(struct kv *kv, const struct kv_range *range, const struct kv_request *request,
                       struct kv_scan_page *page)
{
    struct call call = {.kv = kv};
    struct kv_key after = range ? range->after : (struct kv_key){0};
    int rc = may_wait(kv);
    rc = rc ? rc : kv_scan_range(kv, range, request, on_page, &call);
    return await_page(&call, rc, (struct kv_cursor){.key = after.data, .key_len = after.len}, page);
}
