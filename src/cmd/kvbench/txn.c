/* kvbench txn: transactions on two random keys, with --pipeline of them in flight for each of --clients handles.
 *
 * The workload "put" writes both keys without a condition. The workload "transfer" reads both keys consistently, and then
 * writes them if neither has changed. After a conflict it reads again, and the whole sequence counts as one operation. */
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "cmd/kvbench/kvbench.h"
#include "app/exit.h"
#include "app/keys.h"
#include "app/stop.h"
#include "kv_txn.h"

#define TXN_KEYS 2u

struct bench;

/* One transaction in flight. */
struct slot {
    struct bench *bench;
    struct kv *kv;
    char names[TXN_KEYS][BENCH_KEY_BYTES];
    struct kv_key keys[TXN_KEYS];
    uint64_t begun_ns;
};

struct bench {
    const struct bench_options *options;
    bool transfers;
    uv_loop_t loop;
    struct stop stop;
    struct prng prng;
    struct kv **handles;
    struct slot *slots;
    char *value;
    uint32_t running;
    uint64_t begun, begun_ns, conflicts;
    bool stopped;
    struct bench_tally tally;
    struct histogram latency;
};

static void begin_operation(struct slot *s);
static void read_keys(struct slot *s);

static void close_all(struct bench *b)
{
    stop_unwatch(&b->stop);
    for (uint32_t i = 0; i < b->options->clients; i++)
        kv_close(b->handles[i], NULL, NULL);
}

static void retire(struct slot *s)
{
    if (--s->bench->running == 0)
        close_all(s->bench);
}

/* A handle that refuses a call would refuse the next one too, so the slot ends. */
static void submit(struct slot *s, const struct kv_txn *txn, kv_txn_fn done)
{
    const struct bench_options *o = s->bench->options;
    int status =
        kv_txn(s->kv, txn, &(struct kv_request){.timeout_ms = o->timeout_ms, .via = o->via}, done, s);
    if (status == KV_OK)
        return;
    bench_tally_add(&s->bench->tally, bench_status_of(status), 1, bytes_str(kv_reason()));
    retire(s);
}

static void finish_operation(struct slot *s, const struct kv_txn_result *result)
{
    struct bench *b = s->bench;
    uint64_t now_ns = uv_hrtime();
    bench_tally_add(&b->tally, bench_status_of(result->status), 1, bytes_str(result->message));
    if (result->status == KV_OK && bench_is_timed(b->options, false, now_ns - b->begun_ns))
        histogram_record(&b->latency, (now_ns - s->begun_ns) / 1000);
    begin_operation(s);
}

static void on_written(const struct kv_txn_result *result, void *arg)
{
    struct slot *s = arg;
    if (result->status != KV_E_CONDITION) {
        finish_operation(s, result);
        return;
    }
    s->bench->conflicts++;
    read_keys(s);
}

/* `found` is NULL for an unconditional write. */
static void write_keys(struct slot *s, const struct kv_txn_entry *found)
{
    struct kv_txn_condition conditions[TXN_KEYS];
    struct kv_txn_write writes[TXN_KEYS];
    for (uint32_t i = 0; i < TXN_KEYS; i++) {
        writes[i] = (struct kv_txn_write){
            .key = s->keys[i], .value = s->bench->value, .value_len = s->bench->options->value_size};
        conditions[i] = found ? kv_txn_unchanged(&found[i]) : (struct kv_txn_condition){0};
    }
    struct kv_txn txn = {.conditions = conditions,
                         .condition_count = found ? TXN_KEYS : 0,
                         .writes = writes,
                         .write_count = TXN_KEYS};
    submit(s, &txn, on_written);
}

static void on_read(const struct kv_txn_result *result, void *arg)
{
    if (result->status == KV_OK)
        write_keys(arg, result->reads);
    else
        finish_operation(arg, result);
}

static void read_keys(struct slot *s)
{
    submit(s, &(struct kv_txn){.reads = s->keys, .read_count = TXN_KEYS}, on_read);
}

static void begin_operation(struct slot *s)
{
    struct bench *b = s->bench;
    const struct bench_options *o = b->options;
    s->begun_ns = uv_hrtime();
    if (b->stopped ||
        (o->ops ? b->begun == o->ops : (double)(s->begun_ns - b->begun_ns) >= o->duration_s * 1e9)) {
        retire(s);
        return;
    }
    b->begun++;
    uint64_t record = prng_below(&b->prng, o->records);
    for (uint32_t i = 0; i < TXN_KEYS; i++) {
        (void)snprintf(s->names[i], BENCH_KEY_BYTES, "%s%llu", o->key_prefix, (unsigned long long)record);
        s->keys[i] = (struct kv_key){s->names[i], strlen(s->names[i])};
        record = (record + 1 + prng_below(&b->prng, o->records - 1)) % o->records;
    }
    if (b->transfers)
        read_keys(s);
    else
        write_keys(s, NULL);
}

static void on_stop(int times, void *arg)
{
    (void)times;
    ((struct bench *)arg)->stopped = true;
}

static const char *option_error(const struct bench_options *o)
{
    if (!o->workload || (strcmp(o->workload, "put") != 0 && strcmp(o->workload, "transfer") != 0))
        return "txn needs --workload put or --workload transfer";
    if (o->records < TXN_KEYS)
        return "txn needs --records of at least 2";
    if (o->rate > 0 || o->history || o->redis || o->load)
        return "txn cannot be combined with --rate, --history, --redis or --load";
    return NULL;
}

static int open_all(struct bench *b)
{
    const struct bench_options *o = b->options;
    b->handles = calloc(o->clients, sizeof(struct kv *));
    b->slots = calloc((size_t)o->clients * o->pipeline, sizeof *b->slots);
    b->value = malloc(o->value_size + 1);
    if (!b->handles || !b->slots || !b->value)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < o->value_size; i++)
        b->value[i] = (char)prng_u64(&b->prng);
    int status = KV_OK;
    for (uint32_t i = 0; i < o->clients && status == KV_OK; i++)
        status = keys_open(&b->loop, &(struct kv_options){.nodes = o->nodes}, &b->handles[i]);
    return status == KV_OK && stop_watch(&b->stop, &b->loop, on_stop, b) != 0 ? KV_E_IO : status;
}

static void report(const struct bench *b, double seconds)
{
    uv_rusage_t usage;
    uv_getrusage(&usage);
    double cpu_us = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1e6 +
                    (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
    uint64_t failed = bench_tally_failed(&b->tally), done = b->begun - failed;
    printf(
        "{\"workload\":\"%s\",\"ops\":%llu,\"ops_per_s\":%.0f,\"conflicts\":%llu,\"failures\":{\"txn\":%llu},"
        "\"client_cpu_us_per_op\":%.1f,\"txn\":{\"p50_us\":%llu,\"p99_us\":%llu}}\n",
        b->options->workload, (unsigned long long)done, (double)done / seconds,
        (unsigned long long)b->conflicts, (unsigned long long)failed, done ? cpu_us / (double)done : 0,
        (unsigned long long)histogram_quantile(&b->latency, 0.5),
        (unsigned long long)histogram_quantile(&b->latency, 0.99));
}

static int run(struct bench *b)
{
    const struct bench_options *o = b->options;
    uint32_t count = b->running = o->clients * o->pipeline;
    b->begun_ns = uv_hrtime();
    for (uint32_t i = 0; i < count; i++) {
        b->slots[i] = (struct slot){.bench = b, .kv = b->handles[i % o->clients]};
        begin_operation(&b->slots[i]);
    }
    uv_run(&b->loop, UV_RUN_DEFAULT);
    uv_loop_close(&b->loop);
    report(b, (double)(uv_hrtime() - b->begun_ns) / 1e9);
    return bench_verdict("txn", &b->tally);
}

int bench_txn(const struct bench_options *o)
{
    static struct bench b; /* The histogram is too large for the stack. */
    const char *error = option_error(o);
    if (error)
        return bench_usage(error);
    b.options = o;
    b.transfers = strcmp(o->workload, "transfer") == 0;
    prng_init(&b.prng, o->seed);
    uv_loop_init(&b.loop);
    stop_hold();
    int status = open_all(&b);
    if (status != KV_OK)
        (void)fprintf(stderr, "kvbench: cannot start: %s\n",
                      *kv_reason() ? kv_reason() : kv_error_text(status));
    int exit_status = status == KV_OK ? run(&b) : EXIT_USAGE;
    free(b.handles);
    free(b.slots);
    free(b.value);
    (void)fflush(stdout);
    stop_release();
    return exit_status;
}
