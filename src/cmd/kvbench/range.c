/* kvbench range: the latency of listings in byte order, one at a time. Every listing is checked key by key.
 *
 * The keys form 20 subtrees of equal size, and their byte order is the order of their numbers. etcd-ranges.go in
 * scripts/bench/driver/ does the same on etcd. */
#include <stdlib.h>
#include <string.h>

#include "app/keys.h"
#include "cmd/kvbench/kvbench.h"
#include "kv_prefix.h"

#define RANGE_PAGE_ENTRIES 20u /* Also the number of subtrees. */
#define RANGE_LEVEL_BYTES  (sizeof "00/" - 1)
#define RANGE_FILL_WINDOW  800u

struct ranges {
    const struct bench_options *options;
    struct kv *kv;
    struct kv_request request;
    struct kv_key prefix;
    struct workload random;
    char *value;
    uint64_t written;
    struct bench_tally tally; /* It counts only failures, and the first one ends the run. */
    bool wrong;
    struct histogram latency;
};

static struct kv_key key_of(const struct ranges *r, uint64_t number, char key[BENCH_KEY_BYTES])
{
    int len =
        snprintf(key, BENCH_KEY_BYTES, "%s%02u/%012llu", r->options->key_prefix,
                 (unsigned)(number * RANGE_PAGE_ENTRIES / r->options->records), (unsigned long long)number);
    return (struct kv_key){key, (size_t)len};
}

static bool has_failed(const struct ranges *r)
{
    return r->wrong || r->tally.ops > 0;
}

static bool succeeds(struct ranges *r, int status, const char *message)
{
    if (status != KV_OK)
        bench_tally_add(&r->tally, bench_status_of(status), 1, bytes_str(message));
    return status == KV_OK;
}

static bool is_accepted(struct ranges *r, int status)
{
    return succeeds(r, status, kv_reason());
}

static void expect_key(struct ranges *r, struct kv_key got, struct kv_key expected)
{
    if (r->wrong || (got.len == expected.len && memcmp(got.data, expected.data, got.len) == 0))
        return;
    r->wrong = true;
    (void)fprintf(stderr, "kvbench: range: the listing has the key '%.*s' instead of '%.*s'\n", (int)got.len,
                  (const char *)got.data, (int)expected.len, (const char *)expected.data);
}

static void expect_count(struct ranges *r, uint64_t got, uint64_t expected)
{
    if (has_failed(r) || got == expected)
        return;
    r->wrong = true;
    (void)fprintf(stderr, "kvbench: range: the listing has %llu entries instead of %llu\n",
                  (unsigned long long)got, (unsigned long long)expected);
}

static void write_next(const struct kv_result *previous, void *arg)
{
    struct ranges *r = arg;
    char name[BENCH_KEY_BYTES];
    if (previous)
        succeeds(r, previous->status, previous->message);
    if (has_failed(r) || r->written == r->options->records)
        return;
    struct kv_key key = key_of(r, r->written++, name);
    workload_text(&r->random, r->value, r->options->value_size);
    is_accepted(
        r, kv_put(r->kv, key.data, key.len, r->value, r->options->value_size, &r->request, write_next, r));
}

static void fill(struct ranges *r)
{
    for (uint32_t i = 0; i < RANGE_FILL_WINDOW; i++)
        write_next(NULL, r);
    kv_wait(r->kv);
}

/* Returns the entry at `position` of a listing that begins with the key of the number `first`. */
static struct kv_key entry_at(const struct ranges *r, const struct kv_range *range, uint64_t first,
                              uint64_t position, char key[BENCH_KEY_BYTES])
{
    if (range->separator.len == 0)
        return key_of(r, range->reverse ? first - position : first + position, key);
    key_of(r, (position * r->options->records + RANGE_PAGE_ENTRIES - 1) / RANGE_PAGE_ENTRIES, key);
    return (struct kv_key){key, r->prefix.len + RANGE_LEVEL_BYTES};
}

/* A page may be short, so this continues until it has the entries of range.limit, or without a limit all entries. */
static void list_range(struct ranges *r, struct kv_range range, uint64_t first)
{
    uint64_t count = 0, expected = range.limit ? range.limit : r->options->records;
    struct kv_scan_page page;
    char key[BENCH_KEY_BYTES];
    range.prefix = r->prefix;
    do {
        int status = kv_scan_range_wait(r->kv, &range, &r->request, &page);
        if (!succeeds(r, status, page.message))
            return;
        for (uint32_t i = 0; i < page.count; i++)
            expect_key(r, (struct kv_key){page.entries[i].key, page.entries[i].key_len},
                       entry_at(r, &range, first, count++, key));
        if (range.limit && page.count >= range.limit)
            break;
        range.limit -= range.limit ? page.count : 0;
        range.after = (struct kv_key){page.next.key, page.next.key_len};
    } while (!page.done && !r->wrong);
    expect_count(r, count, expected);
}

static void list_random_page(struct ranges *r, bool reverse)
{
    char key[BENCH_KEY_BYTES];
    uint64_t after = prng_below(&r->random.prng, r->options->records - RANGE_PAGE_ENTRIES) +
                     (reverse ? RANGE_PAGE_ENTRIES : 0);
    list_range(
        r, (struct kv_range){.after = key_of(r, after, key), .reverse = reverse, .limit = RANGE_PAGE_ENTRIES},
        reverse ? after - 1 : after + 1);
}

static void list_page(struct ranges *r)
{
    list_random_page(r, false);
}

static void list_reversed(struct ranges *r)
{
    list_random_page(r, true);
}

static void list_level(struct ranges *r)
{
    list_range(r, (struct kv_range){.separator = {"/", 1}, .limit = RANGE_PAGE_ENTRIES}, 0);
}

static void list_all(struct ranges *r)
{
    list_range(r, (struct kv_range){0}, 0);
}

static void on_listing(const struct kv_listing *listing, void *arg)
{
    struct ranges *r = arg;
    char key[BENCH_KEY_BYTES];
    if (!succeeds(r, listing->status, listing->message))
        return;
    for (uint32_t i = 0; i < listing->count; i++)
        expect_key(r, listing->entries[i].key, key_of(r, i, key));
    expect_count(r, listing->count, r->options->records);
}

static void list_consistent(struct ranges *r)
{
    if (is_accepted(r,
                    kv_list_consistent(r->kv, r->prefix.data, r->prefix.len, 0, &r->request, on_listing, r)))
        kv_wait(r->kv);
}

static const struct range_workload {
    const char *name;
    void (*operate)(struct ranges *r);
} WORKLOADS[] = {
    {"fill", fill},        {"page", list_page}, {"reverse", list_reversed},
    {"level", list_level}, {"all", list_all},   {"consistent", list_consistent},
};

static const struct range_workload *find_workload(const char *name)
{
    for (size_t i = 0; name && i < sizeof WORKLOADS / sizeof *WORKLOADS; i++)
        if (strcmp(name, WORKLOADS[i].name) == 0)
            return &WORKLOADS[i];
    return NULL;
}

/* Gets open the connections to the nodes, and leave it to the first measured request to make the nodes sort their keys. */
static void warm_up(struct ranges *r)
{
    char name[BENCH_KEY_BYTES];
    struct kv_result result;
    for (uint32_t i = 0; i < RANGE_PAGE_ENTRIES && !has_failed(r); i++) {
        struct kv_key key = key_of(r, i, name);
        if (kv_get_wait(r->kv, key.data, key.len, &r->request, &result) != KV_E_NOT_FOUND)
            succeeds(r, result.status, result.message);
    }
}

static int run(struct ranges *r, const struct range_workload *workload)
{
    const struct bench_options *o = r->options;
    uint64_t limit = workload->operate == fill ? 1 : o->ops;
    double seconds = 0;
    warm_up(r);
    while (!has_failed(r) && (limit ? r->latency.count < limit : seconds < o->duration_s)) {
        uint64_t begun_ns = uv_hrtime();
        workload->operate(r);
        uint64_t took_ns = uv_hrtime() - begun_ns;
        histogram_record(&r->latency, took_ns / 1000);
        seconds += (double)took_ns / 1e9;
    }
    if (has_failed(r))
        return r->wrong ? EXIT_FAILURE : bench_verdict("range", &r->tally);
    printf("{\"workload\":\"%s\",\"ops\":%llu,\"ops_per_s\":%.3f,\"failures\":{},"
           "\"range\":{\"p50_us\":%llu,\"p99_us\":%llu}}\n",
           workload->name, (unsigned long long)r->latency.count, (double)r->latency.count / seconds,
           (unsigned long long)histogram_quantile(&r->latency, 0.5),
           (unsigned long long)histogram_quantile(&r->latency, 0.99));
    return EXIT_OK;
}

static const char *option_error(const struct bench_options *o)
{
    if (!find_workload(o->workload))
        return "range needs --workload fill, page, reverse, level, all or consistent";
    if (o->records <= RANGE_PAGE_ENTRIES)
        return "range needs --records of more than 20";
    if (o->rate > 0 || o->history || o->redis || o->load)
        return "range cannot be combined with --rate, --history, --redis or --load";
    return NULL;
}

int bench_range(const struct bench_options *o)
{
    static struct ranges r; /* The histogram is too large for the stack. */
    const char *error = option_error(o);
    if (error)
        return bench_usage(error);
    r.options = o;
    r.request = (struct kv_request){.timeout_ms = o->timeout_ms, .via = o->via};
    r.prefix = (struct kv_key){o->key_prefix, strlen(o->key_prefix)};
    workload_init(&r.random, "put", DIST_UNIFORM, o->records, false, o->seed);
    r.value = malloc(o->value_size + 1);
    int status = r.value ? keys_connect(&(struct kv_options){.nodes = o->nodes}, &r.kv) : KV_E_NO_MEMORY;
    int exit_status = status == KV_OK ? run(&r, find_workload(o->workload)) : EXIT_USAGE;
    if (status == KV_OK)
        kv_disconnect(r.kv);
    else
        (void)fprintf(stderr, "kvbench: cannot start: %s\n",
                      *kv_reason() ? kv_reason() : kv_error_text(status));
    free(r.value);
    return exit_status;
}
