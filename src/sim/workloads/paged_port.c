/* The requests of a simulated pager or gateway. Faults of the nodes rarely hit the gap between two of its steps, so the port adds
 * what the guarantees allow at any time: delays, timeouts, abandoned transactions, and an expiry that comes early. */
#include <stdlib.h>

#include "base/number.h"
#include "client/pager_order.h"
#include "sim/workloads/paged_state.h"

#define STALL_MAX_US      UINT64_C(1000000)
#define PAGE_FAULTS_FEWER 7U /* An operation has many requests for its pages. */
#define TXN_KEYS_MAX      (2 * PAGED_KEYS)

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
    struct kv_key reads[TXN_KEYS_MAX];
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
    bool unknown = status != KV_E_OVERLOADED;
    if (call->is_answered)
        return;
    call->is_answered = true;
    if (call->wake)
        call->wake(o->arg);
    else if (o->op == PAGER_TXN)
        o->on_txn(&(struct kv_txn_result){.status = status,
                                          .message = "",
                                          .outcome = unknown ? KV_TXN_UNKNOWN : KV_TXN_NOT_APPLIED},
                  o->arg);
    else if (o->op == PAGER_SCAN)
        o->on_scan(&(struct kv_scan_page){.status = status, .message = ""}, o->arg);
    else
        o->on_result(
            &(struct kv_result){.status = status, .message = "", .unknown = unknown && o->op != PAGER_GET},
            o->arg);
}

static void on_result(const struct kv_result *result, void *arg)
{
    struct call *call = arg;
    struct paged *p = call->client->paged;
    struct kv_result expired = {.status = KV_E_NOT_FOUND, .message = "", .stamp = result->stamp};
    bool writes = call->order.op == PAGER_UPDATE && call->order.update.what != KV_READ;
    if (writes && result->status == KV_OK)
        paged_check_written(p, &call->order, call->began_us);
    if (writes && p->faulty && paged_one_in(p, UINT64_C(4) * p->fault_every))
        fail(call, KV_E_TIMEOUT);
    if (call->order.op == PAGER_GET ? call->order.request.flags & KV_STRICT
                                    : call->order.update.what == KV_READ)
        paged_check_decided(p, bytes_of(result->value, result->value_len), call->began_us);
    bool may_expire = !writes && (call->order.request.flags & KV_UNTIL) && result->ttl_ms &&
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
        paged_check_written(call->client->paged, &call->order, call->began_us);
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
    if (!is_page && (o->op == PAGER_PUT || o->op == PAGER_DEL) &&
        !p->unordered) /* A failure would exempt the key. */
        return false;
    /* A collector's walk is rarely overtaken by another collector, and its revocation rarely meets a live writer. */
    if ((is_page && o->op == PAGER_GET && call->client->verb == PAGED_COLLECT) ||
        (o->update.what == KV_REMOVE && collection_is_page_key(o->key)))
        return p->faulty && paged_one_in(p, 2);
    return p->faulty && paged_one_in(p, (uint64_t)p->fault_every * (is_page ? PAGE_FAULTS_FEWER : 1));
}

static bool waits_for_resume(struct sim *s, struct call *call)
{
    uint64_t until_us = max_u64(call->client->stalled_until_us, call->client->machine->wakes_us);
    if (s->now_us < until_us)
        sim_schedule(s, &call->timer, until_us);
    return s->now_us < until_us;
}

static void fire_request(struct sim *s, struct sim_timer *t)
{
    struct call *call = container_of(t, struct call, timer);
    struct paged_client *c = call->client;
    if (waits_for_resume(s, call))
        return;
    if (meets_fault(call)) {
        bool is_lost = paged_one_in(c->paged, 2);
        sim_schedule(s, t, s->now_us + sim_between(s, 1, STALL_MAX_US));
        if (paged_one_in(c->paged, 3))
            fail(call, is_lost && paged_one_in(c->paged, 2) ? KV_E_OVERLOADED : KV_E_TIMEOUT);
        if (call->is_answered && is_lost)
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
    if (own.op == PAGER_UPDATE)
        paged_quiet_note_fence(c, own.key);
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
    for (uint32_t i = 0; i < txn->read_count; i++)
        call->reads[i] =
            (struct kv_key){keep(call, txn->reads[i].data, txn->reads[i].len), txn->reads[i].len};
    call->txn = *txn;
    call->txn.conditions = call->conditions;
    call->txn.writes = call->writes;
    call->txn.reads = call->reads;
    call->order.txn = &call->txn;
}

int paged_submit(void *client, const struct pager_order *order)
{
    struct paged_client *c = client;
    bool is_slow = order->request.flags & KV_PATIENT && paged_one_in(c->paged, c->slow_every);
    struct call *call = create_call(c, fire_request, is_slow ? 4 * paged_while_us(c->paged->sim) : 0);
    paged_check_order(c->paged, order);
    call->order = *order;
    call->order.key = arena_copy(&call->arena, order->key);
    call->order.value = arena_copy(&call->arena, order->value);
    call->order.update.value = call->order.value.data;
    call->order.after.key = keep(call, order->after.key, order->after.key_len);
    if (order->txn)
        keep_txn(call, order->txn);
    return KV_OK;
}

static void fire_sleep(struct sim *s, struct sim_timer *t)
{
    struct call *call = container_of(t, struct call, timer);
    if (waits_for_resume(s, call))
        return;
    call->wake(call->order.arg);
    free_call(call);
}

void paged_sleep(struct paged_client *c, uint64_t us, void (*wake)(void *arg), void *arg)
{
    struct call *call = create_call(c, fire_sleep, us);
    call->wake = wake;
    call->order.arg = arg;
}

static int sleep_for(void *client, uint32_t ms, void (*wake)(void *arg), void *arg)
{
    paged_sleep(client, ms * UINT64_C(1000), wake, arg);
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
    list_each (it, &c->calls) /* The callbacks append further calls. */
        fail(container_of(it, struct call, link), KV_E_CLOSED);
    list_each_safe (it, &c->calls)
        free_call(container_of(it, struct call, link));
}
