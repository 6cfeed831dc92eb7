/* Every operation of the pager is a task: a chain of steps that make requests. The current step runs after each reply, and again
 * at once if no request is pending. A step therefore either names its successor, or keeps a window of requests full.
 *
 * Requests are repeated after transient failures. A handler sees only KV_OK, KV_E_NOT_FOUND and KV_E_CONDITION. Any other result
 * fails the task, and a task that has failed makes no more requests. */
#ifndef COLLECTION_PAGER_TASK_H
#define COLLECTION_PAGER_TASK_H

#include "base/list.h"
#include "collection/pager/pager.h"
#include "collection/pager/port.h"

#define TASK_WINDOW        32U
#define TASK_MESSAGE_BYTES 320U

struct task;

struct reply {
    int status;
    union {
        const struct kv_result *result;
        const struct kv_txn_result *txn;
        const struct kv_scan_page *scan;
    };
    void *item; /* As given with the request. */
};

typedef void (*task_step_fn)(struct task *task);
typedef void (*task_reply_fn)(struct task *task, struct reply reply);

/* An idle task needs only `pager`. */
struct task {
    struct pager *pager;
    struct list link, waiters;
    uint32_t pending;
    int status;
    bool unknown;      /* The outcome of its transaction is not known. */
    task_step_fn step; /* NULL: the task succeeds when nothing is pending. */
    struct walk *walk; /* This and `diagnosis` belong to walk.h. */
    struct diagnosis *diagnosis;
    char *message;
    pager_done_fn done;
    void *arg;
};

int task_start(struct task *task, task_step_fn first, pager_done_fn done, void *arg);
void task_cancel(struct task *task); /* Makes any task idle, without its callback. */
void task_end(struct task *task);    /* The same with the callback. */
void task_drop_requests(struct task *task);

/* The first failure counts. task_check fails the task unless `status` is KV_OK, and returns whether the task goes on. */
void task_fail(struct task *task, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
bool task_check(struct task *task, int status);

static inline bool task_is_running(const struct task *task)
{
    return list_linked(&task->link);
}

static inline bool task_has_room(const struct task *task)
{
    return task->status == KV_OK && task->pending < TASK_WINDOW;
}

/* Copies the order's key and value, and borrows the rest until the reply. With `id`, the request is for that page or ticket of the
 * key. Quorums are global majorities by default. `handle` may be NULL. */
void task_request(struct task *task, struct pager_order order, const struct page_id *id, task_reply_fn handle,
                  void *item);

/* Runs `work(task)` through pager_config.offload. Until it has ended, the task must have no request, and cannot be cancelled. */
void task_offload(struct task *task, void (*work)(void *task));

/* A linearizable read, which also reports the version of an absence, and the expiry as a time. */
struct pager_order order_strict_get(struct bytes key);

/* KV_E_NOT_FOUND is the answer of a majority. Tasks that want the same page share a request. */
void task_fetch_page(struct task *task, struct bytes key, const struct page_id *id, task_reply_fn handle,
                     void *item);

static inline struct bytes reply_value(struct reply reply)
{
    return bytes_of(reply.result->value, reply.result->value_len);
}

#endif
