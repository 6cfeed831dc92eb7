/* kvbench follow: how soon after its acknowledgement a put is told to those who follow. One handle puts at a fixed rate,
 * --clients others follow all keys of the run, each --pipeline times. A change that is told before its acknowledgement
 * counts as 0. */
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "cmd/kvbench/kvbench.h"
#include "app/keys.h"
#include "app/stop.h"
#include "kv_follow.h"

#define FOLLOW_RATE    1000.0
#define FOLLOW_WAIT_NS UINT64_C(5000000000) /* for the last changes, and for followers to be ready */

struct follow;

struct follower {
    struct follow *all;
    struct kv *kv;
};

struct follow {
    const struct bench_options *o;
    uv_loop_t loop;
    uv_timer_t clock;
    struct stop stop;
    struct kv *kv;
    struct follower *followers;
    uint32_t count, ready;
    char why[200];      /* followers are not ready */
    uint64_t *acked_ns; /* by number of the put */
    uint64_t begun_ns, told_ns, started, answered, limit, events;
    double rate;
    struct bench_tally puts;
    struct histogram *put, *told;
    bool over;
};

struct put {
    struct follow *all;
    uint64_t number, begun_ns;
};

static void end(struct follow *f)
{
    if (f->over)
        return;
    f->over = true;
    uv_close((uv_handle_t *)&f->clock, NULL);
    stop_unwatch(&f->stop);
    kv_close(f->kv, NULL, NULL);
    for (uint32_t i = 0; i < f->o->clients; i++)
        kv_close(f->followers[i].kv, NULL, NULL);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct follower *one = arg;
    struct follow *f = one->all;
    uint64_t now_ns = uv_hrtime(), number;
    if (e->kind == KV_EVENT_READY)
        f->ready++;
    if (e->kind == KV_EVENT_CUT_OFF)
        (void)snprintf(f->why, sizeof f->why, "%s", e->message);
    if (e->kind != KV_EVENT_PUT || e->value_len != sizeof number)
        return;
    memcpy(&number, e->value, sizeof number);
    if (number >= f->limit)
        return; /* of another run */
    uint64_t acked_ns = f->acked_ns[number];
    histogram_record(f->told, acked_ns && acked_ns < now_ns ? (now_ns - acked_ns) / 1000 : 0);
    f->events++;
    f->told_ns = now_ns;
}

static void on_put(const struct kv_result *r, void *arg)
{
    struct put *put = arg;
    struct follow *f = put->all;
    uint64_t now_ns = uv_hrtime();
    f->answered++;
    bench_tally_add(&f->puts, bench_status_of(r->status), 1, bytes_str(r->message));
    if (r->status == KV_OK) {
        f->acked_ns[put->number] = now_ns;
        histogram_record(f->put, (now_ns - put->begun_ns) / 1000);
    }
    free(put);
}

static void put_one(struct follow *f)
{
    char key[BENCH_KEY_BYTES];
    struct put *put = malloc(sizeof *put);
    if (!put)
        abort(); /* a bench has no use for half a figure */
    *put = (struct put){f, f->started++, uv_hrtime()};
    int len = snprintf(key, sizeof key, "%s%llu", f->o->key_prefix,
                       (unsigned long long)(put->number % f->o->records));
    int rc = kv_put(f->kv, key, (size_t)len, &put->number, sizeof put->number, NULL, on_put, put);
    if (rc != KV_OK)
        on_put(&(struct kv_result){.status = rc, .message = kv_error_text(rc)}, put);
}

/* Followers are ready first, and the last changes are waited for. */
static void on_clock(uv_timer_t *timer)
{
    struct follow *f = timer->data;
    uint64_t now_ns = uv_hrtime();
    if (f->ready < f->count && f->started == 0) {
        if (now_ns >= f->begun_ns + 4 * FOLLOW_WAIT_NS)
            end(f);
        return;
    }
    if (f->started == 0)
        f->begun_ns = now_ns;
    while (f->started < f->limit && f->begun_ns + (uint64_t)((double)f->started / f->rate * 1e9) <= now_ns)
        put_one(f);
    bool all = f->answered == f->limit && f->events >= f->limit * f->count;
    if (all || now_ns > f->begun_ns + (uint64_t)((double)f->limit / f->rate * 1e9) + FOLLOW_WAIT_NS)
        end(f);
}

static void on_stop(int times, void *arg)
{
    (void)times;
    end(arg);
}

/* Each client has a connection to each node. */
static bool has_files(const struct bench_options *o)
{
    struct rlimit limit;
    uint64_t nodes = 1;
    for (const char *at = o->nodes ? o->nodes : KV_NODES_DEFAULT; at && (at = strchr(at, ',')); at++)
        nodes++;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return true;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    if (o->clients * nodes < limit.rlim_cur)
        return true;
    fprintf(stderr,
            "kvbench: %u clients need %llu connections, but the limit on open files is %llu; use fewer "
            "clients with several watches each (--pipeline)\n",
            o->clients, (unsigned long long)(o->clients * nodes), (unsigned long long)limit.rlim_cur);
    return false;
}

static int open_all(struct follow *f)
{
    struct kv_options options = {.nodes = f->o->nodes};
    struct kv_follower *follower;
    int rc = keys_open(&f->loop, &options, &f->kv);
    for (uint32_t i = 0; i < f->o->clients && rc == KV_OK; i++) {
        struct follower *one = &f->followers[i];
        one->all = f;
        rc = keys_open(&f->loop, &options, &one->kv);
        for (uint32_t k = 0; k < f->o->pipeline && rc == KV_OK; k++)
            rc = kv_follow(one->kv, f->o->key_prefix, strlen(f->o->key_prefix), KV_FROM_NOW, on_event, one,
                           &follower);
    }
    return rc;
}

static void report(const struct follow *f)
{
    double took_s = f->told_ns > f->begun_ns ? (double)(f->told_ns - f->begun_ns) / 1e9 : 1;
    printf("{\"followers\":%u,\"rate\":%.0f,\"puts\":%llu,\"failures\":{\"put\":%llu},\"ops\":%llu,"
           "\"ops_per_s\":%.0f,"
           "\"told\":{\"p50_us\":%llu,\"p99_us\":%llu,\"max_us\":%llu},"
           "\"put\":{\"p50_us\":%llu,\"p99_us\":%llu}}\n",
           f->count, f->rate, (unsigned long long)f->answered,
           (unsigned long long)bench_tally_failed(&f->puts), (unsigned long long)f->events,
           (double)f->events / took_s, (unsigned long long)histogram_quantile(f->told, 0.5),
           (unsigned long long)histogram_quantile(f->told, 0.99), (unsigned long long)f->told->max,
           (unsigned long long)histogram_quantile(f->put, 0.5),
           (unsigned long long)histogram_quantile(f->put, 0.99));
}

int bench_follow(const struct bench_options *o)
{
    static struct histogram put, told; /* large */
    static struct follow f;
    double rate = o->rate > 0 ? o->rate : FOLLOW_RATE;
    if (!has_files(o))
        return 2;
    f = (struct follow){.o = o, .rate = rate, .put = &put, .told = &told, .count = o->clients * o->pipeline};
    f.limit = o->ops ? o->ops : (uint64_t)(rate * o->duration_s);
    f.acked_ns = calloc(f.limit + 1, sizeof *f.acked_ns);
    f.followers = calloc(o->clients, sizeof *f.followers);
    uv_loop_init(&f.loop);
    stop_hold();
    int rc = f.acked_ns && f.followers ? open_all(&f) : KV_E_NO_MEMORY;
    if (rc == KV_OK && stop_watch(&f.stop, &f.loop, on_stop, &f) != 0)
        rc = KV_E_IO;
    if (rc != KV_OK) {
        fprintf(stderr, "kvbench: cannot start: %s\n", *kv_reason() ? kv_reason() : kv_error_text(rc));
        return 2;
    }
    uv_timer_init(&f.loop, &f.clock);
    f.clock.data = &f;
    f.begun_ns = uv_hrtime();
    uv_timer_start(&f.clock, on_clock, 0, 1);
    uv_run(&f.loop, UV_RUN_DEFAULT);
    uv_loop_close(&f.loop);
    report(&f);
    rc = bench_verdict("follow", &f.puts);
    if (f.started == 0 && f.ready < f.count) {
        fprintf(stderr, "kvbench: only %u of %u watchers became ready: %s\n", f.ready, f.count, f.why);
        rc = 2;
    }
    free(f.acked_ns);
    free(f.followers);
    fflush(stdout);
    stop_release();
    return rc;
}
