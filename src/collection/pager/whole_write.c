#include <stdlib.h>

#include "collection/pager/state.h"
#include "collection/pager/whole.h"
#include "model/collection/expiry.h"

#define TICKETS_MAX 3U /* A collector revokes the ticket of a writer that stalls. */

struct writer {
    struct page_commit commit;
    struct kv_txn txn;
    struct kv_txn_condition condition; /* The caller's. Its test is 0 if there is none. */
    struct kv_txn_condition conditions[2];
    struct kv_txn_write writes[2]; /* The key, and the ticket. */
    uint32_t revoked_tickets;
    struct pager_result result;
    pager_result_fn done;
    void *arg;
};

static struct writer *writer_of(struct task *task)
{
    return container_of(task, struct writer, commit.view.task);
}

static void on_written(struct task *task, struct reply reply)
{
    struct writer *w = writer_of(task);
    if (reply.status == KV_OK)
        w->result.version = reply.txn->versions[0];
    else if (w->condition.test && reply.txn->failed == 0)
        task_check(task, reply.status);
    else if (++w->revoked_tickets < TICKETS_MAX)
        task->step = commit_first_step;
    else
        task_fail(task, KV_E_OVERLOADED,
                  "the write stalled %u times, and its pages were collected; try again", TICKETS_MAX);
}

static void write_root(struct task *task)
{
    struct writer *w = writer_of(task);
    struct page_ticket ticket = page_commit_ticket(&w->commit);
    struct kv_key ticket_key = {ticket.key.data, ticket.key.len};
    w->txn = (struct kv_txn){.conditions = w->conditions, .writes = w->writes, .write_count = 1};
    w->writes[0].value = w->commit.output.data;
    w->writes[0].value_len = w->commit.output.len;
    if (w->condition.test)
        w->conditions[w->txn.condition_count++] = w->condition;
    if (ticket.key.len) {
        w->conditions[w->txn.condition_count++] =
            (struct kv_txn_condition){.key = ticket_key, .test = KV_TXN_VERSION, .stamp = ticket.version};
        w->writes[w->txn.write_count++] = (struct kv_txn_write){.key = ticket_key, .remove = true};
    }
    task_request(task, (struct pager_order){.op = PAGER_TXN, .txn = &w->txn}, NULL, on_written, NULL);
    task->step = NULL;
}

static void on_current(struct task *task, struct reply reply)
{
    const struct kv_txn_condition *c = &writer_of(task)->condition;
    if ((reply.status == KV_OK) == (c->test == KV_TXN_ABSENT) ||
        (c->test == KV_TXN_VERSION && !version_eq(c->stamp, reply.result->stamp)))
        task_check(task, KV_E_CONDITION);
}

/* A write that is bound to fail should not store its pages first. */
static void check_condition(struct task *task)
{
    struct writer *w = writer_of(task);
    if (w->condition.test && page_commit_is_needed(&w->commit.change))
        task_request(task, order_strict_get(w->commit.change.key), NULL, on_current, NULL);
    task->step = commit_first_step;
}

static void destroy(struct writer *w)
{
    if (w)
        commit_deinit(&w->commit);
    free(w);
}

static void finish(int status, const char *message, void *arg)
{
    struct writer *w = arg;
    w->result.status = status;
    w->result.message = message;
    w->result.unknown = w->commit.view.task.unknown;
    w->done(&w->result, w->arg);
    destroy(w);
}

static struct writer *create(struct pager *pager, struct bytes key, struct paging_policy policy,
                             pager_result_fn done, void *arg)
{
    struct writer *w = malloc(sizeof *w);
    if (!w)
        return NULL;
    *w = (struct writer){.done = done, .arg = arg};
    commit_init(&w->commit, pager);
    if (buf_set(&w->commit.key, key) != KV_OK) {
        destroy(w);
        return NULL;
    }
    w->commit.change = (struct page_change){.key = buf_bytes(&w->commit.key), .policy = policy};
    w->commit.then = write_root;
    w->writes[0].key = w->condition.key = (struct kv_key){w->commit.key.data, key.len};
    return w;
}

static int start(struct writer *w, const struct pager_write *write)
{
    static const enum kv_txn_test TESTS[] = {
        [KV_IF_ABSENT] = KV_TXN_ABSENT, [KV_IF_PRESENT] = KV_TXN_PRESENT, [KV_IF_STAMP] = KV_TXN_VERSION};
    w->commit.change.value = write->value;
    w->condition.test = TESTS[write->condition];
    if (write->condition == KV_IF_STAMP)
        w->commit.change.version = w->condition.stamp = write->version;
    w->writes[0].ttl_ms = write->ttl_ms;
    w->writes[0].until = write->until;
    return task_start(&w->commit.view.task, check_condition, finish, w);
}

int pager_write(struct pager *pager, const struct pager_write *write, pager_result_fn done, void *arg)
{
    if (collection_is_root(write->value) || write->key.len == 0 || write->condition > KV_IF_STAMP)
        return KV_E_INVALID;
    struct writer *w = create(pager, write->key, write->policy, done, arg);
    int rc = w ? start(w, write) : KV_E_NO_MEMORY;
    if (rc != KV_OK)
        destroy(w);
    return rc;
}

static void on_salvaged(struct pager_result *rest, void *arg)
{
    struct writer *w = arg;
    w->commit.input = rest->value;
    rest->value = (struct buf){0};
    w->result = *rest;
    if (rest->status != KV_OK || (rest->lost_pages == 0 && rest->lost_items == 0)) {
        finish(rest->status, rest->message, w);
        return;
    }
    w->writes[0].remove = w->commit.input.len == 0;
    struct pager_write write = {.value = buf_bytes(&w->commit.input),
                                .condition = KV_IF_STAMP,
                                .version = rest->version,
                                .ttl_ms = KV_TTL_KEEP};
    /* The hash's last field may be lost. If the row kept that field's expiry, it would count as the key's TTL. */
    struct expiry_summary fields;
    if (rest->row_is_short && expiry_summarize(write.value, 0, &fields)) {
        write.ttl_ms = fields.last_ms;
        write.until = true;
    }
    int rc = start(w, &write);
    if (rc != KV_OK)
        finish(rc, kv_error_text(rc), w);
}

int pager_drop_holes(struct pager *pager, struct bytes key, struct paging_policy policy, pager_result_fn done,
                     void *arg)
{
    struct writer *w = create(pager, key, policy, done, arg);
    int rc =
        w ? pager_read(pager, &(struct pager_read){.key = key, .mode = PAGER_READ_SALVAGE}, on_salvaged, w)
          : KV_E_NO_MEMORY;
    if (rc != KV_OK)
        destroy(w);
    return rc;
}
