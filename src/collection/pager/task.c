#include "collection/pager/task.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/mutant.h"
#include "collection/pager/state.h"
#include "kv_gateway.h"
#include "kv_locality.h"

#define RETRY_FIRST_MS 10U
#define RETRY_MAX_MS   320U

/* The port cannot cancel a request. A request without waiters only awaits its callback, and no longer touches the pager. */
struct request {
    struct pager *pager;
    struct list waiters;
    struct page_record *shared; /* Its entry among the pager's fetches, or NULL. */
    struct pager_order order;
    uint32_t retries, spent_ms;
    uint8_t room[]; /* For the key and the value. */
};

struct waiter {
    struct list in_task, in_request;
    struct task *task;
    struct request *request;
    task_reply_fn handle;
    void *item;
};

/* ---- tasks ---- */

void task_fail(struct task *task, int status, const char *format, ...)
{
    char text[TASK_MESSAGE_BYTES];
    va_list args;
    if (task->status != KV_OK)
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    task->status = status;
    task->message = strdup(text);
}

bool task_check(struct task *task, int status)
{
    if (task->status == KV_OK)
        task->status = status;
    return task->status == KV_OK;
}

static void stop_sharing(struct request *r)
{
    if (r->shared)
        page_set_remove(&r->pager->fetches, r->shared);
    r->shared = NULL;
}

static void remove_waiter(struct waiter *w)
{
    list_remove(&w->in_task);
    list_remove(&w->in_request);
    w->task->pending--;
    if (list_empty(&w->request->waiters))
        stop_sharing(w->request);
    free(w);
}

void task_drop_requests(struct task *task)
{
    list_each_safe (it, &task->waiters)
        remove_waiter(container_of(it, struct waiter, in_task));
}

void task_cancel(struct task *task)
{
    if (!task_is_running(task))
        return;
    list_remove(&task->link);
    task_drop_requests(task);
    KV_ASSERT(task->pending == 0); /* No other thread works for the task. */
    diagnosis_destroy(task->diagnosis);
    free(task->message);
}

void task_end(struct task *task)
{
    char *message = task->message;
    task->message = NULL;
    task_cancel(task);
    task->done(task->status, message ? message : kv_error_text(task->status), task->arg);
    free(message);
}

static void run(struct task *task)
{
    while (task->status == KV_OK && task->step) {
        task->step(task);
        if (task->pending)
            break;
    }
    if (task->status != KV_OK || !task->pending)
        task_end(task);
}

static void on_offloaded(int status, void *arg)
{
    struct task *task = arg;
    task->pending--;
    task_check(task, status);
    run(task);
}

void task_offload(struct task *task, void (*work)(void *task))
{
    const struct pager_config *config = &task->pager->config;
    if (task_check(task, config->offload(config->offload_context, work, on_offloaded, task)))
        task->pending++;
}

/* ---- replies ---- */

static void deliver(struct request *r, struct reply reply, const char *message)
{
    bool is_answer =
        reply.status == KV_OK || reply.status == KV_E_NOT_FOUND || reply.status == KV_E_CONDITION;
    if (r->shared && reply.status == KV_E_UNAVAILABLE && (r->order.request.flags & KV_STRICT))
        message = "a page of this large collection has not arrived here yet, and a majority of its replicas "
                  "cannot be reached";
    stop_sharing(r);
    while (!list_empty(&r->waiters)) { /* A callback may cancel any other waiter. */
        struct waiter *w = container_of(r->waiters.next, struct waiter, in_request);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): remove_waiter unlinks what it frees. */
        struct task *task = w->task;
        task_reply_fn handle = w->handle;
        reply.item = w->item;
        remove_waiter(w);
        if (r->order.op == PAGER_TXN)
            task->unknown = reply.txn && reply.txn->outcome == KV_TXN_UNKNOWN;
        if (!is_answer)
            task_fail(task, reply.status, "%s", message);
        else if (handle)
            handle(task, reply);
        run(task);
    }
    free(r);
}

static void resend(void *arg);

static bool repeats_later(struct request *r, int status)
{
    bool is_transient = status == KV_E_OVERLOADED || status == KV_E_UNAVAILABLE || status == KV_E_TIMEOUT ||
                        status == KV_E_NO_NODE || status == KV_E_BUSY;
    if (!is_transient || list_empty(&r->waiters) || r->spent_ms >= r->pager->config.patience_ms)
        return false;
    uint32_t ms =
        (uint32_t)backoff_jitter(&r->pager->prng, backoff_delay(RETRY_FIRST_MS, r->retries++, RETRY_MAX_MS));
    r->spent_ms += ms;
    return r->pager->port.sleep(r->pager->port.context, ms, resend, r) == KV_OK;
}

static int submit(struct request *r)
{
    int rc = r->pager->port.submit(r->pager->port.context, &r->order);
    return repeats_later(r, rc) ? KV_OK : rc;
}

static void resend(void *arg)
{
    struct request *r = arg;
    int rc = list_empty(&r->waiters) ? KV_E_CLOSED : submit(r);
    if (rc != KV_OK)
        deliver(r, (struct reply){.status = rc}, kv_error_text(rc));
}

static void judge(struct request *r, struct reply reply, const char *message, uint32_t us)
{
    r->spent_ms += us / 1000;
    if (!repeats_later(r, reply.status))
        deliver(r, reply, message);
}

/* A page is first read from any replica, and written in one round. Only a doubtful result costs a strict request. */
static bool needs_strict_request(const struct request *r, const struct kv_result *result)
{
    if (r->order.request.flags & KV_STRICT)
        return false;
    MUTANT(page_majority, if (r->order.op == PAGER_PUT) return false);
    return r->order.op == PAGER_PUT ? result->status == KV_OK && result->unordered
                                    : r->shared && result->status == KV_E_NOT_FOUND;
}

static void on_result(const struct kv_result *result, void *arg)
{
    struct request *r = arg;
    struct reply reply = {.status = result->status, .result = result};
    if (needs_strict_request(r, result)) {
        r->order.request =
            (struct kv_request){.flags = (r->order.request.flags & ~(uint32_t)KV_SLOPPY) | KV_STRICT};
        resend(r);
        return;
    }
    MUTANT(page_unknown, if (result->unknown && r->order.update.what == KV_REMOVE) reply.status = KV_OK);
    if (r->shared && reply.status == KV_OK)
        r->pager->stats.pages_read++;
    judge(r, reply, result->message, result->us);
}

static void on_txn(const struct kv_txn_result *result, void *arg)
{
    struct reply reply = {.status = result->status, .txn = result};
    if (result->outcome == KV_TXN_UNKNOWN)
        deliver(arg, reply, result->message);
    else
        judge(arg, reply, result->message, result->us);
}

static void on_scan(const struct kv_scan_page *page, void *arg)
{
    judge(arg, (struct reply){.status = page->status, .scan = page}, page->message, page->us);
}

static void on_start(void *arg)
{
    deliver(arg, (struct reply){0}, "");
}

/* ---- requests ---- */

static bool add_waiter(struct task *task, struct request *r, task_reply_fn handle, void *item)
{
    struct waiter *w = malloc(sizeof *w);
    if (!w)
        return false;
    *w = (struct waiter){.task = task, .request = r, .handle = handle, .item = item};
    list_push_back(&task->waiters, &w->in_task);
    list_push_back(&r->waiters, &w->in_request);
    task->pending++;
    return true;
}

static struct request *create_request(struct task *task, size_t room, task_reply_fn handle, void *item)
{
    struct request *r = task->status == KV_OK ? malloc(sizeof *r + room) : NULL;
    if (r) {
        *r = (struct request){.pager = task->pager};
        list_init(&r->waiters);
        if (add_waiter(task, r, handle, item))
            return r;
    }
    free(r);
    task_check(task, KV_E_NO_MEMORY);
    return NULL;
}

/* Returns false, and frees the request, if the port has refused it. */
static bool was_accepted(struct task *task, struct request *r, int status)
{
    if (task_check(task, status))
        return true;
    task_drop_requests(task);
    free(r);
    return false;
}

int task_start(struct task *task, task_step_fn first, pager_done_fn done, void *arg)
{
    struct pager *pager = task->pager;
    KV_ASSERT(!task_is_running(task));
    *task = (struct task){.pager = pager,
                          .status = pager->is_closing ? KV_E_CLOSED : KV_OK,
                          .step = first,
                          .done = done,
                          .arg = arg};
    list_init(&task->waiters);
    struct request *r = create_request(task, 0, NULL, NULL);
    if (r && was_accepted(task, r, pager->port.sleep(pager->port.context, 0, on_start, r)))
        list_push_back(&pager->tasks, &task->link);
    return task->status;
}

static struct request *send(struct task *task, struct pager_order order, const struct page_id *id,
                            task_reply_fn handle, void *item)
{
    if (id && order.key.len > PAGER_KEY_MAX_BYTES)
        task_check(task, KV_E_CORRUPT); /* Only a damaged root names such a key. */
    struct request *r =
        create_request(task, order.value.len + order.key.len + PAGE_SUFFIX_BYTES, handle, item);
    if (!r)
        return NULL;
    uint8_t *key_room = bytes_put(r->room, order.value);
    bytes_put(key_room, order.key);
    order.key = id ? page_key_of(order.key, id, key_room) : bytes_of(key_room, order.key.len);
    order.value.data = r->room;
    order.request.flags |= KV_PAGED | KV_MAJORITY | KV_GLOBAL_QUORUM;
    order.on_result = on_result;
    order.on_txn = on_txn;
    order.on_scan = on_scan;
    order.arg = r;
    r->order = order;
    return was_accepted(task, r, submit(r)) ? r : NULL;
}

void task_request(struct task *task, struct pager_order order, const struct page_id *id, task_reply_fn handle,
                  void *item)
{
    if (send(task, order, id, handle, item) && order.op == PAGER_TXN)
        task->unknown = true;
}

struct pager_order order_strict_get(struct bytes key)
{
    return (struct pager_order){
        .op = PAGER_GET, .key = key, .request.flags = KV_STRICT | KV_UNTIL | KV_ABSENT_VERSION};
}

void task_fetch_page(struct task *task, struct bytes key, const struct page_id *id, task_reply_fn handle,
                     void *item)
{
    struct page_record *shared = page_set_note(&task->pager->fetches, key, id);
    if (!shared || shared->request) {
        task_check(task, shared && add_waiter(task, shared->request, handle, item) ? KV_OK : KV_E_NO_MEMORY);
        return;
    }
    struct pager_order get = {.op = PAGER_GET, .key = key, .request = {.r = 1, .flags = KV_SLOPPY}};
    shared->request = send(task, get, id, handle, item);
    if (shared->request)
        shared->request->shared = shared;
    else
        page_set_remove(&task->pager->fetches, shared);
}
