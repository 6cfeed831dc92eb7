/* The pager's port on a simulated client. Faults of the nodes rarely hit the gap between two steps of the pager, so the port adds
 * what the guarantees allow at any time: delays, timeouts, abandoned transactions, and an expiry that comes early. */
#include <stdlib.h>

#include "client/pager_order.h"
#include "sim/workloads/paged_state.h"

#define STALL_MAX_US     UINT64_C(1000000)
#define FAULT_EVERY      6U /* requests; an operation has many for its pages, so those get fewer faults */
#define PAGE_FAULT_EVERY 40U
#define TXN_KEYS_MAX     3U

/* A request or a sleep. It begins on a timer, because a callback of sim/world/kv.h must not submit. */
struct call {
    struct sim_timer timer;
    struct list link;
    struct paged_client *client;
    void (*wake)(void *arg);
    struct pager_order order;
    bool is_answered;
    uint64_t began_us;
    struct arena arena;
    struct kv_txn txn;
    struct kv_txn_condition conditions[TXN_KEYS_MAX];
    struct kv_txn_write writes[TXN_KEYS_MAX];
};

static void free_call(struct call *call)
{
    sim_cancel(call->client->paged->sim, &call->timer);
    list_remove(&call->link);
    arena_deinit(&call->arena);
    free(call);
}

static void fail(struct call *call, int status)
{
    const struct pager_order *o = &call->order;
    if (call->is_answered)
        return;
    call->is_answered = true;
    if (call->wake)
        call->wake(o->arg);
    else if (o->op == PAGER_TXN)
        o->on_txn(&(struct kv_txn_result){.status = status, .message = "", .outcome = KV_TXN_UNKNOWN},
                  o->arg);
    else if (o->op == PAGER_SCAN)
        o->on_scan(&(struct kv_scan_page){.status = status, .message = ""}, o->arg);
    else
        o->on_result(&(struct kv_result){.status = status, .message = "", .unknown = o->op != PAGER_GET},
                     o->arg);
}

static void on_result(const struct kv_result *result, void *arg)
{
    struct call *call = arg;
    struct paged *p = call->client->paged;
    struct kv_result expired = {.status = KV_E_NOT_FOUND, .message = "", .stamp = result->stamp};
    if (call->order.op == PAGER_GET && (call->order.request.flags & KV_STRICT))
        paged_check_decided(p, bytes_of(result->value, result->value_len), call->began_us);
    bool may_expire = (call->order.request.flags & KV_UNTIL) && result->ttl_ms &&
                      result->ttl_ms <= sim_kv_time_ms(call->client->kv) + CLOCK_DRIFT_MAX_MS;
    if (!call->is_answered)
        call->order.on_result(may_expire && p->faulty && paged_one_in(p, 2) ? &expired : result,
                              call->order.arg);
    free_call(call);
}

static void on_txn(const struct kv_txn_result *result, void *arg)
{
    struct call *call = arg;
    if (result->status == KV_OK)
        paged_check_decided(call->client->paged, bytes_of(call->writes[0].value, call->writes[0].value_len),
                            call->began_us);
    if (!call->is_answered)
        call->order.on_txn(result, call->order.arg);
    free_call(call);
}

static void on_scan(const struct kv_scan_page *page, void *arg)
{
    struct call *call = arg;
    if (!call->is_answered)
        call->order.on_scan(page, call->order.arg);
    free_call(call);
}

static bool meets_fault(const struct call *call)
{
    const struct paged *p = call->client->paged;
    const struct pager_order *o = &call->order;
    bool is_page = collection_is_page_key(o->key) && (o->request.flags & KV_SLOPPY);
    /* A collector's walk is rarely overtaken by another collector, and its revocation rarely meets a live writer. */
    if ((is_page && o->op == PAGER_GET && call->client->verb == PAGED_COLLECT) ||
        (o->update.what == KV_REMOVE && !o->update.before))
        return p->faulty && paged_one_in(p, 2);
    return p->faulty && paged_one_in(p, is_page ? PAGE_FAULT_EVERY : FAULT_EVERY);
}

static void fire_request(struct sim *s, struct sim_timer *t)
{
    struct call *call = container_of(t, struct call, timer);
    struct paged_client *c = call->client;
    if (meets_fault(call)) {
        sim_schedule(s, t, s->now_us + sim_between(s, 1, STALL_MAX_US));
        if (paged_one_in(c->paged, 3))
            fail(call, KV_E_TIMEOUT);
        if (call->is_answered && paged_one_in(c->paged, 2))
            free_call(call);
        return;
    }
    struct pager_order own = call->order;
    own.on_result = on_result;
    own.on_txn = on_txn;
    own.on_scan = on_scan;
    own.arg = call;
    if (own.op == PAGER_TXN)
        sim_kv_stop_after(c->kv, meets_fault(call) ? (enum kv_txn_step)sim_between(s, KV_TXN_STEP_LOCKED,
                                                                                   KV_TXN_STEP_APPLIED)
                                                   : KV_TXN_STEP_NONE);
    call->began_us = s->now_us;
    struct client_order order = client_pager_order(&own);
    int rc = sim_kv_submit(c->kv, &order);
    KV_ASSERT(rc == KV_OK);
}

static struct call *create_call(struct paged_client *c, void (*fire)(struct sim *, struct sim_timer *),
                                uint64_t us)
{
    struct call *call = sim_must(malloc(sizeof *call));
    *call = (struct call){.timer = {.fire = fire, .embedded = true}, .client = c};
    arena_init(&call->arena, SIZE_MAX / 2);
    list_push_back(&c->calls, &call->link);
    sim_schedule(c->paged->sim, &call->timer, c->paged->sim->now_us + us + 1);
    return call;
}

static const void *keep(struct call *call, const void *data, size_t len)
{
    return arena_copy(&call->arena, bytes_of(data, len)).data;
}

/* The keys of reads are constants. */
static void keep_txn(struct call *call, const struct kv_txn *txn)
{
    KV_ASSERT(txn->condition_count <= TXN_KEYS_MAX && txn->write_count <= TXN_KEYS_MAX);
    for (uint32_t i = 0; i < txn->condition_count; i++) {
        struct kv_txn_condition *condition = &call->conditions[i];
        *condition = txn->conditions[i];
        condition->key.data = keep(call, condition->key.data, condition->key.len);
    }
    for (uint32_t i = 0; i < txn->write_count; i++) {
        struct kv_txn_write *write = &call->writes[i];
        *write = txn->writes[i];
        write->key.data = keep(call, write->key.data, write->key.len);
        write->value = keep(call, write->value, write->value_len);
    }
    call->txn = *txn;
    call->txn.conditions = call->conditions;
    call->txn.writes = call->writes;
    call->txn.reads = keep(call, txn->reads, txn->read_count * sizeof *txn->reads);
    call->order.txn = &call->txn;
}

int paged_submit(void *client, const struct pager_order *order)
{
    struct call *call = create_call(client, fire_request, 0);
    paged_check_order(client, order);
    call->order = *order;
    call->order.key = arena_copy(&call->arena, order->key);
    call->order.value = arena_copy(&call->arena, order->value);
    call->order.after.key = keep(call, order->after.key, order->after.key_len);
    if (order->txn)
        keep_txn(call, order->txn);
    return KV_OK;
}

static void fire_sleep(struct sim *s, struct sim_timer *t)
{
    (void)s;
    struct call *call = container_of(t, struct call, timer);
    call->wake(call->order.arg);
    free_call(call);
}

static int sleep_for(void *client, uint32_t ms, void (*wake)(void *arg), void *arg)
{
    struct call *call = create_call(client, fire_sleep, ms * UINT64_C(1000));
    call->wake = wake;
    call->order.arg = arg;
    return KV_OK;
}

static uint64_t time_ms(void *client)
{
    return sim_kv_time_ms(((struct paged_client *)client)->kv);
}

struct pager_port paged_port(struct paged_client *c)
{
    return (struct pager_port){paged_submit, sleep_for, time_ms, c};
}

void paged_close_calls(struct paged_client *c)
{
    list_each_safe (it, &c->calls) {
        struct call *call = container_of(it, struct call, link);
        fail(call, KV_E_CLOSED);
        free_call(call);
    }
}
