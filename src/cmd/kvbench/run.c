/* The run: clients on one loop, each a handle of its own, each with up to `pipeline` operations in flight.
 *
 * With a rate, operation i is due at i / rate; late ones wait in a queue, and latency counts from when an
 * operation was due, so that a store that stalls is charged for all that waited (no coordinated omission).
 * Without one, the next operation starts when the last one ends. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "app/keys.h"
#include "cmd/kvbench/contexts.h"
#include "cmd/kvbench/kvbench.h"
#include "cmd/kvbench/history.h"
#include "cmd/kvbench/pace.h"
#include "app/stop.h"
#include "kv_causal.h"
#include "kv_update.h"
#include "model/key.h"

#define RENEW_TTL_MS 3600000u /* Keys are chosen at random, so none must depend on its next renewal. */

struct run;

struct client {
    struct run *run;
    uint32_t number; /* in the history; the load's clients are not the run's */
    struct kv *kv;
    uint64_t counter; /* of its puts: makes values distinct */
    uint32_t in_flight;
};

struct placed {
    uint64_t token, number;
};

struct run {
    const struct bench_options *o;
    struct bench_result *result;
    uv_loop_t loop;
    uv_timer_t second;
    struct pace pace;
    uv_signal_t cut, heal; /* --side */
    struct stop stop;
    struct workload workload;
    bool load_phase;
    struct placed *order; /* of the load, with --in-order */
    double rate;          /* 0: as fast as it goes */
    struct client *clients;
    uint64_t begun_ns, end_ns;
    uint64_t started, finished, limit; /* operations */
    uint32_t next_client;
    bool over;
    FILE *history;
    uint32_t id; /* of this run, so that its values differ from those of every other */
    char *value;
    /* The line a second. */
    bool lines;
    uint64_t shown_ops, shown_failed;
    struct histogram interval;
};

/* One operation in flight. */
struct task {
    struct client *client;
    enum bench_op op;
    bool second_half; /* of a read-modify-write */
    uint64_t number;  /* of the key */
    uint64_t due_ns, start_ns;
    struct kv_update swap; /* The workload cas derives this condition from its read. */
    char key[BENCH_KEY_BYTES];
    char tag[HISTORY_TAG_MAX];
};

static void client_start(struct client *c, uint64_t due_ns);
static void run_fill(struct run *r);

static void run_close(struct run *r)
{
    if (r->over)
        return;
    r->over = true;
    uv_close((uv_handle_t *)&r->second, NULL);
    pace_close(&r->pace);
    uv_close((uv_handle_t *)&r->cut, NULL);
    uv_close((uv_handle_t *)&r->heal, NULL);
    stop_unwatch(&r->stop);
    for (uint32_t i = 0; i < r->o->clients; i++)
        kv_close(r->clients[i].kv, NULL, NULL);
}

static bool run_may_start(const struct run *r)
{
    return r->started < r->limit && (r->end_ns == 0 || uv_hrtime() < r->end_ns);
}

static void record(struct task *t, const struct kv_result *res)
{
    struct run *r = t->client->run;
    if (!r->history)
        return;
    bool get = !t->second_half && (t->op == BENCH_READ || t->op == BENCH_MODIFY);
    char tag[HISTORY_TAG_MAX];
    struct history_line line = {
        .client = t->client->number,
        .op = get ? HISTORY_GET : HISTORY_PUT,
        .key = t->key,
        .value = get ? (res->status == KV_OK ? history_tag(res->value, res->value_len, tag) : NULL) : t->tag,
        .start_ns = t->start_ns,
        .end_ns = uv_hrtime(),
        .status = res->status,
        /* Whether an explicit R or W is a majority is not known here; then the checker must not count on it.
         */
        .strict = r->o->strict && !r->o->r && !r->o->w,
        .unknown = res->unknown,
    };
    history_write(r->history, &line);
}

static int send_get(struct task *t);
static int send_put(struct task *t);

static void on_done(const struct kv_result *res, void *arg)
{
    struct task *t = arg;
    struct client *c = t->client;
    struct run *r = c->run;
    record(t, res);
    if (t->op == BENCH_MODIFY && !t->second_half && (res->status == KV_OK || res->status == KV_E_NOT_FOUND)) {
        t->second_half = true;
        t->start_ns = uv_hrtime();
        t->swap.condition = res->status == KV_OK ? KV_IF_STAMP : KV_IF_ABSENT;
        t->swap.stamp = res->stamp;
        if (send_put(t) == KV_OK)
            return;
    } else if (r->workload.letter == '=' && res->status == KV_E_CONDITION && !r->over) {
        t->second_half = false;
        if (send_get(t) == KV_OK)
            return;
    }
    c->in_flight--;
    if (r->over) { /* not waited for: it says nothing of the store */
        free(t);
        return;
    }
    uint64_t now_ns = uv_hrtime(), us = (now_ns - t->due_ns) / 1000;
    r->finished++;
    bench_tally_add(&r->result->tally, bench_status_of(res->status), 1, bytes_str(res->message));
    if (bench_is_timed(r->o, r->load_phase, now_ns - r->begun_ns))
        histogram_record(&r->result->latency[t->op], us);
    if (r->lines)
        histogram_record(&r->interval, us);
    free(t);
    if (r->rate == 0 && run_may_start(r))
        client_start(c, uv_hrtime());
    else
        run_fill(r);
    if (r->finished == r->started && !run_may_start(r))
        run_close(r);
}

/* "c3-17-5fa2c1" and padding that does not compress. */
static size_t make_value(struct run *r, struct task *t)
{
    snprintf(t->tag, sizeof t->tag, "c%u-%llu-%x", t->client->number,
             (unsigned long long)++t->client->counter, r->id);
    size_t n = (size_t)snprintf(r->value, r->o->value_size + HISTORY_TAG_MAX, "%s.", t->tag);
    if (n >= r->o->value_size)
        return n;
    workload_text(&r->workload, r->value + n, r->o->value_size - n);
    return r->o->value_size;
}

static struct kv_request request_of(const struct bench_options *o)
{
    return (struct kv_request){.r = o->r,
                               .w = o->w,
                               .flags = (o->strict ? (uint32_t)KV_STRICT : 0) |
                                        (o->through_nodes ? (uint32_t)KV_THROUGH_NODE : 0),
                               .timeout_ms = o->timeout_ms,
                               .via = o->via};
}

static bool adds(const struct run *r)
{
    return r->workload.letter == '+' && !r->workload.mergeable && !r->workload.renews && !r->load_phase;
}

static struct bytes key_of(const struct run *r, uint64_t number, char key[BENCH_KEY_BYTES])
{
    static const char *const PREFIXES[] = {
        [MERGEABLE_NONE] = "", [MERGEABLE_CAUSAL] = "causal-", [MERGEABLE_COUNTER] = "counter-"};
    snprintf(key, BENCH_KEY_BYTES, "%s%s%llu", adds(r) ? "sum-" : PREFIXES[r->workload.mergeable],
             r->o->key_prefix, (unsigned long long)number);
    return bytes_str(key);
}

static int by_token(const void *a, const void *b)
{
    const struct placed *x = a, *y = b;
    return (x->token > y->token) - (x->token < y->token);
}

static int order_load(struct run *r)
{
    char key[BENCH_KEY_BYTES];
    if (!(r->order = calloc(r->o->records, sizeof *r->order)))
        return KV_E_NO_MEMORY;
    for (uint64_t i = 0; i < r->o->records; i++)
        r->order[i] = (struct placed){key_token(key_of(r, i, key)), i};
    qsort(r->order, r->o->records, sizeof *r->order, by_token);
    return KV_OK;
}

static void on_mergeable(const struct kv_causal_result *res, void *arg)
{
    const struct task *t = arg;
    const struct workload *w = &t->client->run->workload;
    if (res->result.status == KV_OK && w->mergeable == MERGEABLE_CAUSAL && !w->unique)
        contexts_set(t->number, res->context);
    on_done(&res->result, arg);
}

static int send_mergeable(struct task *t, const struct kv_request *request)
{
    struct run *r = t->client->run;
    struct kv_causal_op op = {.action = KV_COUNTER_ADD, .amount = 1};
    if (r->workload.mergeable == MERGEABLE_CAUSAL)
        op = (struct kv_causal_op){.action = KV_CAUSAL_PUT,
                                   .value = {r->value, make_value(r, t)},
                                   .context = contexts_get(t->number)};
    return kv_causal(t->client->kv, t->key, strlen(t->key), &op, request, on_mergeable, t);
}

static int send_put(struct task *t)
{
    struct run *r = t->client->run;
    struct kv_request request = request_of(r->o);
    if (r->workload.mergeable)
        return send_mergeable(t, &request);
    if (adds(r))
        return kv_update(t->client->kv, t->key, strlen(t->key),
                         &(struct kv_update){.what = KV_ADD, .number = 1}, &request, on_done, t);
    if (r->workload.renews && !r->load_phase)
        return kv_update(t->client->kv, t->key, strlen(t->key),
                         &(struct kv_update){.what = KV_EXPIRE, .ttl_ms = RENEW_TTL_MS}, &request, on_done,
                         t);
    request.ttl_ms = r->workload.renews ? RENEW_TTL_MS : 0;
    size_t len = make_value(r, t);
    if (r->workload.letter != '=' || r->load_phase)
        return kv_put(t->client->kv, t->key, strlen(t->key), r->value, len, &request, on_done, t);
    t->swap.value = r->value;
    t->swap.value_len = len;
    return kv_update(t->client->kv, t->key, strlen(t->key), &t->swap, &request, on_done, t);
}

static int send_get(struct task *t)
{
    struct kv_request request = request_of(t->client->run->o);
    return kv_get(t->client->kv, t->key, strlen(t->key), &request, on_done, t);
}

static void client_start(struct client *c, uint64_t due_ns)
{
    struct run *r = c->run;
    struct task *t = malloc(sizeof *t);
    if (!t)
        return;
    uint64_t number = r->order ? r->order[r->started].number : r->started;
    *t = (struct task){.client = c, .op = BENCH_INSERT, .due_ns = due_ns, .start_ns = uv_hrtime()};
    if (!r->load_phase)
        t->op = workload_next(&r->workload, &number);
    t->number = number;
    key_of(r, number, t->key);
    r->started++;
    c->in_flight++;
    int rc = t->op == BENCH_READ || t->op == BENCH_MODIFY ? send_get(t) : send_put(t);
    if (rc != KV_OK) {
        struct kv_result failed = {.status = rc};
        bench_tally_add(&r->result->tally, bench_status_of(rc), 1, bytes_str(kv_error_text(rc)));
        r->finished++;
        record(t, &failed);
        c->in_flight--;
        free(t);
    }
}

/* With a rate: starts what is due, on clients that have room, in turn. */
static void run_fill(struct run *r)
{
    if (r->rate == 0 || r->over)
        return;
    uint64_t now = uv_hrtime();
    uint32_t tried = 0;
    while (run_may_start(r) && tried < r->o->clients) {
        uint64_t due = pace_due_ns(&r->pace, r->started);
        if (due > now)
            return;
        struct client *c = &r->clients[r->next_client];
        r->next_client = (r->next_client + 1) % r->o->clients;
        if (c->in_flight < r->o->pipeline) {
            client_start(c, due);
            tried = 0;
        } else {
            tried++;
        }
    }
}

static void on_clock(void *arg)
{
    struct run *r = arg;
    run_fill(r);
    if (r->finished == r->started && !run_may_start(r))
        run_close(r);
}

static void on_second(uv_timer_t *timer)
{
    struct run *r = timer->data;
    uint64_t ops = r->result->tally.ops, failed = bench_tally_failed(&r->result->tally);
    if (r->lines)
        fprintf(stderr, "%5.0f s %7llu ops/s %6llu failed  p50 %6llu  p99 %6llu  max %7llu us\n",
                (double)(uv_hrtime() - r->begun_ns) / 1e9, (unsigned long long)(ops - r->shown_ops),
                (unsigned long long)(failed - r->shown_failed),
                (unsigned long long)histogram_quantile(&r->interval, 0.5),
                (unsigned long long)histogram_quantile(&r->interval, 0.99),
                (unsigned long long)r->interval.max);
    r->shown_ops = ops;
    r->shown_failed = failed;
    histogram_reset(&r->interval);
}

/* SIGUSR1 cuts the network between the nodes of --side, with our clients, and all others; SIGUSR2 heals it.
 */
static void on_side(uv_signal_t *signal, int number)
{
    struct run *r = signal->data;
    for (uint32_t i = 0; i < r->o->clients && !r->over; i++) {
        int rc = kv_reach(r->clients[i].kv, number == SIGUSR1 ? r->o->side : NULL);
        if (rc != KV_OK)
            fprintf(stderr, "kvbench: --side %s: %s\n", r->o->side, kv_error_text(rc));
    }
}

static void on_stop(int times, void *arg)
{
    struct run *r = arg;
    r->limit = r->started;
    if (r->finished == r->started || times > 1)
        run_close(r);
}

static int open_clients(struct run *r)
{
    const struct bench_options *o = r->o;
    r->clients = calloc(o->clients, sizeof *r->clients);
    if (!r->clients)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < o->clients; i++) {
        struct kv_options options = {.nodes = o->nodes, .via = o->via};
        r->clients[i] = (struct client){.run = r, .number = r->load_phase ? o->clients + i : i};
        int rc = keys_open(&r->loop, &options, &r->clients[i].kv);
        if (rc != KV_OK)
            return rc;
    }
    return KV_OK;
}

static void run_begin(struct run *r)
{
    const struct bench_options *o = r->o;
    r->begun_ns = uv_hrtime();
    r->limit = r->load_phase ? o->records : o->ops ? o->ops : UINT64_MAX;
    if (!r->load_phase && !o->ops)
        r->end_ns = r->begun_ns + (uint64_t)(o->duration_s * 1e9);
    uv_timer_init(&r->loop, &r->second);
    uv_signal_init(&r->loop, &r->cut);
    uv_signal_init(&r->loop, &r->heal);
    r->second.data = r->cut.data = r->heal.data = r;
    if (o->side) {
        uv_signal_start(&r->cut, on_side, SIGUSR1);
        uv_signal_start(&r->heal, on_side, SIGUSR2);
    }
    uv_timer_start(&r->second, on_second, 1000, 1000);
    r->pace = (struct pace){.begun_ns = r->begun_ns, .rate = r->rate, .wake = on_clock, .arg = r};
    pace_start(&r->pace, &r->loop);
    if (r->rate == 0)
        for (uint32_t p = 0; p < o->pipeline; p++)
            for (uint32_t i = 0; i < o->clients && run_may_start(r); i++)
                client_start(&r->clients[i], uv_hrtime());
}

int bench_run(const struct bench_options *o, bool load_phase, struct bench_result *out)
{
    static struct run r; /* the histogram is large */
    memset(&r, 0, sizeof r);
    r.o = o;
    r.result = out;
    r.load_phase = load_phase;
    r.rate = load_phase && o->workload ? 0 : o->rate; /* it is for what is measured */
    r.lines = isatty(STDERR_FILENO) && !o->quiet && !o->json;
    r.value = malloc(o->value_size + HISTORY_TAG_MAX);
    r.id = (uint32_t)hash64_mix(uv_hrtime() + (uint64_t)uv_os_getpid()) & 0xffffff;
    workload_init(&r.workload, o->workload ? o->workload : "put", o->distribution, o->records, o->unique,
                  o->seed);
    uv_loop_init(&r.loop);
    if (o->history && !(r.history = fopen(o->history, load_phase || !o->load ? "w" : "a"))) {
        fprintf(stderr, "kvbench: cannot write %s: %m\n", o->history);
        return 2;
    }
    int rc = !r.value ? KV_E_NO_MEMORY : load_phase && o->in_order ? order_load(&r) : KV_OK;
    if (rc == KV_OK)
        rc = open_clients(&r);
    if (rc == KV_OK && stop_watch(&r.stop, &r.loop, on_stop, &r) != 0)
        rc = KV_E_IO;
    if (rc != KV_OK) {
        fprintf(stderr, "kvbench: cannot start: %s\n", *kv_reason() ? kv_reason() : kv_error_text(rc));
        return 2;
    }
    run_begin(&r);
    uv_run(&r.loop, UV_RUN_DEFAULT);
    out->seconds = (double)(uv_hrtime() - r.begun_ns) / 1e9;
    uv_loop_close(&r.loop);
    free(r.order);
    free(r.value);
    free(r.clients);
    if (r.history && fclose(r.history) != 0) {
        fprintf(stderr, "kvbench: cannot write %s: %m\n", o->history);
        return 2;
    }
    return 0;
}
