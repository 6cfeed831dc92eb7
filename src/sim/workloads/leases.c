/* See leases.h. */
#include "sim/workloads/leases.h"

#include <stdlib.h>

#include "client/session/session.h"
#include "sim/check/serial_check.h"
#include "sim/run_internal.h"

#define MS UINT64_C(1000)

#define KEY        "lease"
#define TTL_MS     2000U /* The checker allows the clocks an error of a second. */
#define READERS    3U
#define TIMEOUT_MS 15000U /* A request outlasts the pause of its coordinator. */

/* The longest pause exceeds the TTL by more than the margin within which libkv leaves a transaction's read to a node. */
#define PAUSE_MIN_US (TTL_MS * MS)
#define PAUSE_MAX_US (TTL_MS * MS + 3500 * MS)

#define QUIET_US      (5000 * MS)  /* By then the nodes have noticed that a fault has ended. */
#define IDLE_LIMIT_US (90000 * MS) /* For the last requests, after all faults have ended. */

#define VERB_TABLE(X)                                                          \
    X(GET, "plain get")                                                        \
    X(STRICT_GET, "strict get")                                                \
    X(SESSION_GET, "get in a session")                                         \
    X(SCAN, "scan")                                                            \
    X(READ, "linearizable read")                                               \
    X(SWAP, "compare-and-set with an old version")                             \
    X(TXN_READ, "transaction that reads")                                      \
    X(TAKE_OVER, "transaction that writes another key if the lease is absent") \
    X(ACQUIRE, "create-if-absent of the holder")                               \
    X(RENEW, "renewal")                                                        \
    X(WATCH, "watcher")

#define VERB_ENUM(name, text) LEASE_##name,
enum lease_verb { VERB_TABLE(VERB_ENUM) };
#define READER_VERBS LEASE_ACQUIRE

#define VERB_TEXT(name, text) text,
static const char *const VERB_TEXTS[] = {VERB_TABLE(VERB_TEXT)};

struct lease_client {
    struct leases *all;
    struct sim_kv *kv;
    struct kv_session *session;
    struct sim_timer timer;
    uint32_t op; /* The request in flight, or 0. */
    enum lease_verb verb;
};

struct leases {
    struct run *run;
    struct sim *sim;
    uint64_t until_us, gap_us;
    struct lease_client holder, readers[READERS];
    bool is_held; /* As far as the holder knows. */
    bool is_lost;
    struct buf ops, verbs; /* A struct serial_op and a byte for each operation. */
    uint32_t watch_op;     /* It began with the watcher's latest put. */
    uint64_t fault_us;     /* When a fault that can hide a replica was last seen to be active. */
    struct sim_timer pause;
    uint32_t coordinator; /* The node that `pause` stops. */
    uint64_t done, ok;
};

static bool one_in(struct sim *s, uint32_t count)
{
    return prng_below(&s->prng, count) == 0;
}

/* ---- the history ---- */

static uint32_t op_count(const struct leases *l)
{
    return (uint32_t)l->verbs.len;
}

static struct serial_op *op_of(const struct leases *l, uint32_t number)
{
    return (struct serial_op *)(void *)l->ops.data + number - 1;
}

/* Until it has a result, the operation says nothing. */
static uint32_t begin_op(struct leases *l, enum lease_verb verb)
{
    struct serial_op op = {.outcome = SERIAL_NOT_APPLIED, .start_us = l->sim->now_us};
    KV_ASSERT(buf_append(&l->ops, bytes_of(&op, sizeof op)) == KV_OK &&
              buf_append_byte(&l->verbs, (uint8_t)verb) == KV_OK);
    return op_count(l);
}

static void note_read(struct leases *l, uint32_t number, uint32_t seen)
{
    struct serial_op *op = op_of(l, number);
    op->outcome = SERIAL_DONE;
    op->end_us = l->sim->now_us;
    op->reads[0] = seen;
}

static uint32_t writer_of(const void *value, size_t len)
{
    return len == sizeof(uint32_t) ? be32_get(value) : SERIAL_ABSENT;
}

/* ---- results ---- */

static void end_op(struct lease_client *c, int status)
{
    struct leases *l = c->all;
    l->done++;
    l->ok += status == KV_OK || status == KV_E_NOT_FOUND || status == KV_E_CONDITION;
    sim_note(l->sim, c->op, (uint64_t)(int64_t)status);
    sim_say(l->sim, 0, "lease #%u, %s: %s", c->op, VERB_TEXTS[c->verb], kv_error_word(status));
    c->op = 0;
    uint64_t gap_us = c == &l->holder ? TTL_MS * MS / 8 : l->gap_us;
    sim_schedule(l->sim, &c->timer, l->sim->now_us + sim_between(l->sim, gap_us / 2, gap_us * 3 / 2));
}

static void on_written(const struct kv_result *r, void *arg)
{
    struct lease_client *c = arg;
    struct leases *l = c->all;
    struct serial_op *op = op_of(l, c->op);
    if (r->status == KV_OK) {
        note_read(l, c->op, op->reads[0]);
        l->is_held = true;
    } else if (r->status == KV_E_CONDITION) {
        op->writes[0] = SERIAL_NO_WRITE;
        note_read(l, c->op, writer_of(r->value, r->value_len));
        l->is_held = op->reads[0] != SERIAL_ABSENT;
    } else if (r->unknown) {
        op->outcome = SERIAL_UNKNOWN;
    }
    end_op(c, r->status);
}

static void on_read(const struct kv_result *r, void *arg)
{
    struct lease_client *c = arg;
    bool is_linearizable = c->verb != LEASE_GET && c->verb != LEASE_SESSION_GET;
    if (r->status == KV_E_NOT_FOUND && r->proven)
        note_read(c->all, c->op, SERIAL_ABSENT);
    else if (is_linearizable && (r->status == KV_OK || r->status == KV_E_CONDITION))
        note_read(c->all, c->op, writer_of(r->value, r->value_len));
    end_op(c, r->status);
}

static void on_txn(const struct kv_txn_result *r, void *arg)
{
    struct lease_client *c = arg;
    if (r->outcome == KV_TXN_ABORTED)
        note_read(c->all, c->op, writer_of(r->actual.value, r->actual.value_len));
    else if (r->outcome == KV_TXN_COMMITTED)
        note_read(c->all, c->op,
                  r->read_count ? writer_of(r->reads->value, r->reads->value_len) : SERIAL_ABSENT);
    end_op(c, r->status);
}

static void on_scan(const struct kv_scan_page *page, void *arg)
{
    struct lease_client *c = arg;
    if (page->status == KV_OK && page->complete && page->done && page->count == 0)
        note_read(c->all, c->op, SERIAL_ABSENT);
    end_op(c, page->status);
}

/* Without a reachable majority, a watcher accepts an absence that is not proven. */
static void note_faults(struct leases *l)
{
    uint64_t harmless = FAULT_BIT(LOSS) | FAULT_BIT(DUPLICATE) | FAULT_BIT(REORDER) | FAULT_BIT(SLOW_DISK) |
                        FAULT_BIT(PAUSE) | FAULT_BIT(OFFSET) | FAULT_BIT(DRIFT) | FAULT_BIT(JUMP) |
                        FAULT_BIT(RATE);
    if (l->sim->active_faults & ~harmless)
        l->fault_us = l->sim->now_us;
}

/* An expiry claims that the key was absent at some moment since the watcher's last put. */
static void on_event(const struct kv_event *e, void *arg)
{
    struct leases *l = arg;
    note_faults(l);
    if (e->kind == KV_EVENT_PUT)
        l->watch_op = begin_op(l, LEASE_WATCH);
    else if (e->kind == KV_EVENT_EXPIRED &&
             (!l->fault_us || l->fault_us + QUIET_US < op_of(l, l->watch_op)->start_us))
        note_read(l, l->watch_op, SERIAL_ABSENT);
}

/* ---- requests ---- */

static void submit(struct lease_client *c, struct client_order order, struct kv_request request)
{
    request.timeout_ms = TIMEOUT_MS;
    order.key = order.op == CLIENT_TXN ? order.key : bytes_str(KEY);
    order.request = &request;
    order.arg = c;
    KV_ASSERT(sim_kv_submit(c->kv, &order) == KV_OK);
}

static void write_lease(struct lease_client *c, struct kv_request request)
{
    struct serial_op *op = op_of(c->all, c->op);
    uint8_t value[sizeof c->op];
    be32_put(value, c->op);
    op->reads[0] = c->verb == LEASE_RENEW ? SERIAL_PRESENT : SERIAL_ABSENT;
    op->writes[0] = SERIAL_PUT_TTL;
    op->ttl_us = TTL_MS * MS;
    struct kv_update update = {.condition = c->verb == LEASE_RENEW ? KV_IF_PRESENT : KV_IF_ABSENT,
                               .value = value,
                               .value_len = sizeof value,
                               .ttl_ms = TTL_MS};
    submit(c,
           (struct client_order){.op = CLIENT_UPDATE,
                                 .value = bytes_of(value, sizeof value),
                                 .update = &update,
                                 .callback.result = on_written},
           request);
}

static void read_lease(struct lease_client *c, struct kv_request request)
{
    static const struct kv_update READ = {.what = KV_READ};
    static const struct kv_update SWAP = {.condition = KV_IF_STAMP, .what = KV_REMOVE, .stamp = {1, 1}};
    static const struct kv_key LEASE = {KEY, sizeof KEY - 1};
    static const struct kv_txn_condition ABSENT = {.key = {KEY, sizeof KEY - 1}, .test = KV_TXN_ABSENT};
    static const struct kv_txn_write RECEIPT = {.key = {"taken", 5}, .remove = true};
    static const struct kv_txn TXN_READS = {.reads = &LEASE, .read_count = 1};
    static const struct kv_txn TAKES_OVER = {
        .conditions = &ABSENT, .condition_count = 1, .writes = &RECEIPT, .write_count = 1};
    struct client_order order = {.op = CLIENT_GET, .callback.result = on_read};
    switch (c->verb) {
    case LEASE_STRICT_GET: request.flags = KV_STRICT; break;
    case LEASE_SESSION_GET: order.session = c->session; break;
    case LEASE_SCAN: order = (struct client_order){.op = CLIENT_SCAN, .callback.scan = on_scan}; break;
    case LEASE_READ:
    case LEASE_SWAP:
        order.op = CLIENT_UPDATE;
        order.update = c->verb == LEASE_READ ? &READ : &SWAP;
        break;
    case LEASE_TXN_READ:
    case LEASE_TAKE_OVER:
        order = (struct client_order){.op = CLIENT_TXN,
                                      .txn = c->verb == LEASE_TXN_READ ? &TXN_READS : &TAKES_OVER,
                                      .callback.txn = on_txn};
        break;
    default: break;
    }
    submit(c, order, request);
}

/* ---- pauses ---- */

static void fire_pause(struct sim *s, struct sim_timer *t)
{
    struct leases *l = container_of(t, struct leases, pause);
    struct plan_step step = {.fault = FAULT_PAUSE,
                             .node = l->coordinator,
                             .duration_us = sim_between(s, PAUSE_MIN_US, PAUSE_MAX_US)};
    faults_perform(l->run->faults, &step);
}

/* Other loads judge their requests by the faults that the seed has enabled, so nodes pause only if that is one of them. */
static bool may_pause_node(const struct leases *l)
{
    const struct run *r = l->run;
    bool enabled = r->config->workload == WORKLOAD_LEASES ? !r->sites : r->result->classes & FAULT_BIT(PAUSE);
    return enabled && !r->calm && !l->sim->active_faults && l->sim->config.topology != TOPOLOGY_CENTRAL;
}

/* Returns the name of a coordinator that will pause about when it waits for the replicas, or NULL. */
static const char *draw_slow_coordinator(struct leases *l)
{
    struct sim *s = l->sim;
    uint32_t node = (uint32_t)sim_between(s, 1, s->config.founders);
    if (!may_pause_node(l) || !sim_member(s, node) || !one_in(s, 16))
        return NULL;
    l->coordinator = node;
    sim_schedule(s, &l->pause,
                 s->now_us + sim_between(s, s->config.delay_max_us, 2 * s->config.delay_max_us));
    return sim_setup(s, node)->name;
}

static void fire_client(struct sim *s, struct sim_timer *t)
{
    struct lease_client *c = container_of(t, struct lease_client, timer);
    struct leases *l = c->all;
    bool holds = c == &l->holder;
    if (s->now_us >= l->until_us)
        return;
    note_faults(l);
    c->verb = !holds       ? (enum lease_verb)prng_below(&s->prng, READER_VERBS)
              : l->is_held ? LEASE_RENEW
                           : LEASE_ACQUIRE;
    c->op = begin_op(l, c->verb);
    struct kv_request request = {.via = holds && !one_in(s, 8) ? NULL : draw_slow_coordinator(l)};
    (holds ? write_lease : read_lease)(c, request);
    if (!l->run->calm && !request.via && one_in(s, holds ? 100 : 8))
        sim_kv_pause(c->kv, sim_between(s, PAUSE_MIN_US, PAUSE_MAX_US));
}

/* ---- the load ---- */

static void create_client(struct leases *l, struct lease_client *c)
{
    *c = (struct lease_client){
        .all = l, .kv = sim_kv_create(l->sim), .timer = {.fire = fire_client, .embedded = true}};
    KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &c->session) == KV_OK);
    sim_schedule(l->sim, &c->timer, l->sim->now_us + sim_between(l->sim, 1, l->gap_us));
}

struct leases *leases_create(struct run *r, uint64_t us)
{
    struct leases *l = sim_must(calloc(1, sizeof *l));
    l->run = r;
    l->sim = r->sim;
    l->until_us = r->sim->now_us + us;
    l->gap_us = us * READERS / max_u64(loads_side_ops(r), 1) + 2;
    l->pause = (struct sim_timer){.fire = fire_pause, .embedded = true};
    create_client(l, &l->holder);
    for (uint32_t i = 0; i < READERS; i++)
        create_client(l, &l->readers[i]);
    if (r->sim->config.topology != TOPOLOGY_CENTRAL)
        sim_kv_follow(l->readers[0].kv,
                      &(struct client_following){
                          .prefix = bytes_str(KEY), .flags = KV_ONE_KEY, .told = on_event, .arg = l});
    return l;
}

void leases_end(struct leases *l)
{
    if (!l)
        return;
    note_faults(l);
    l->until_us = 0;
    sim_cancel(l->sim, &l->pause);
}

static void destroy_client(struct lease_client *c)
{
    sim_cancel(c->all->sim, &c->timer);
    sim_kv_destroy(c->kv);
    session_unref(c->session);
}

void leases_destroy(struct leases *l)
{
    if (!l)
        return;
    leases_end(l);
    l->run->result->ops += l->done;
    l->run->result->ops_ok += l->ok;
    destroy_client(&l->holder);
    for (uint32_t i = 0; i < READERS; i++)
        destroy_client(&l->readers[i]);
    buf_deinit(&l->ops);
    buf_deinit(&l->verbs);
    free(l);
}

void leases_lost(struct leases *l, struct bytes key)
{
    l->is_lost |= bytes_eq(key, bytes_str(KEY));
}

/* ---- the verdict ---- */

static bool is_idle(struct sim *s, void *leases)
{
    const struct leases *l = leases;
    (void)s;
    for (uint32_t i = 0; i < READERS; i++)
        if (l->readers[i].op)
            return false;
    return !l->holder.op;
}

static void describe(const struct leases *l, uint32_t number, struct buf *out)
{
    const struct serial_op *op = op_of(l, number);
    KV_ASSERT(buf_printf(out, "\n  #%u from %.3f to %.3f ms: %s%s", number, (double)op->start_us / 1e3,
                         (double)op->end_us / 1e3, VERB_TEXTS[l->verbs.data[number - 1]],
                         op->reads[0] == SERIAL_ABSENT ? ", which found no lease" : "") == KV_OK);
}

/* Lists the operation at fault, and the acknowledged writes from one TTL before its start until its end. */
static void report(struct run *r, const struct serial_verdict *v)
{
    const struct leases *l = r->leases;
    const struct serial_op *culprit = op_of(l, v->op);
    struct buf text = {0};
    describe(l, v->op, &text);
    for (uint32_t n = 1; n <= op_count(l) && op_of(l, n)->start_us <= culprit->end_us; n++) {
        const struct serial_op *op = op_of(l, n);
        if (op->writes[0] && op->outcome == SERIAL_DONE && op->start_us + TTL_MS * MS >= culprit->start_us)
            describe(l, n, &text);
    }
    observe_violation(r->sim, "serial", bytes_str(KEY), 0, 0);
    run_violated(r, "serial", "operation #%u on a lease with a TTL of %u ms %s:%.*s", v->op, TTL_MS, v->what,
                 (int)text.len, (const char *)text.data);
    buf_deinit(&text);
}

void run_verify_leases(struct run *r)
{
    struct leases *l = r->leases;
    if (l && !sim_run_until(r->sim, is_idle, l, IDLE_LIMIT_US))
        run_violated(r, "bounded", "a request on the lease has not ended");
    if (!l || l->is_lost || run_failed(r) || op_count(l) == 0)
        return;
    struct serial_verdict v = serial_check(
        &(struct serial_history){op_of(l, 1), op_count(l), workload_clock_error_ns(r->workload) / 1000});
    r->result->judged += v.judged;
    for (uint32_t n = 1; n <= op_count(l); n++)
        r->result->ops_judged += op_of(l, n)->outcome == SERIAL_DONE && l->verbs.data[n - 1] != LEASE_WATCH;
    if (v.what)
        report(r, &v);
}
