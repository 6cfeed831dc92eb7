/* kvgate: opens its doors and lets requests through until it is told to stop. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "app/descriptors.h"
#include "app/events.h"
#include "app/keys.h"
#include "app/output.h"
#include "app/readiness.h"
#include "app/stop.h"
#include "gate/http/http.h"
#include "cmd/kvgate/options.h"
#include "gate/peers/peers.h"
#include "gate/redis/lua/eval.h"
#include "gate/redis/lua/worker.h"
#include "gate/redis/redis.h"
#include "gate/watch/watch_pool.h"
#include "gate/redis/cluster/sentinel.h"

/* jemalloc's settings, which it looks for under this name. Values come and go in large buffers, whose pages cost more
 * than their bytes: in pages of 2 MiB many large answers took a third of the time. */
extern const char *malloc_conf;
__attribute__((visibility("default"))) const char *malloc_conf = "narenas:1,thp:always";

#define DRAIN_MS    500u   /* Redis clients get this long to follow a redirection to another gateway. */
#define STOP_MAX_MS 10000u /* then clients that still wait are cut off */
#define STANDBY_MS  5000u

/* What libkv says of nodes that fail. */
static void log_node(const char *line, void *arg)
{
    log_line(&((struct gate *)arg)->log, LOG_WARN, "event=node text=\"%s\"", line);
}

static void ignore_status(const struct kv_status *status, void *arg)
{
    (void)status;
    (void)arg;
}

static void on_standby(uv_timer_t *timer)
{
    struct gate *g = timer->data;
    if (g->kv)
        (void)kv_status(g->kv, NULL, ignore_status, NULL);
}

/* libkv connects to a node only for a request. Without these requests, a gateway that has no clients would know only its
 * seeds, and could not outlive them. A gateway with peers asks the nodes regularly in any case. */
static void keep_members_known(struct gate *g, uv_timer_t *timer)
{
    uv_timer_init(g->loop, timer);
    timer->data = g;
    uv_timer_start(timer, on_standby, 0, STANDBY_MS);
}

/* ---- stopping: new clients are refused, what is in flight is answered ---- */

struct closing {
    struct gate *gate;
    struct stop stop;
    uv_timer_t timer;
    uint64_t since_ms; /* 0: it goes on */
};

static void on_tick(uv_timer_t *timer)
{
    struct closing *c = timer->data;
    struct gate *g = c->gate;
    bool over = (!g->redis || redis_stopped(g->redis)) && (!g->http || http_stopped(g->http));
    if (over || uv_now(g->loop) - c->since_ms > STOP_MAX_MS)
        uv_stop(g->loop);
}

static void on_drained(uv_timer_t *timer)
{
    struct closing *c = timer->data;
    struct gate *g = c->gate;
    c->since_ms = uv_now(g->loop);
    if (g->redis)
        redis_stop(g->redis);
    if (g->http)
        http_stop(g->http);
    uv_timer_start(&c->timer, on_tick, 0, 10);
}

static void on_stop(int times, void *arg)
{
    struct closing *c = arg;
    struct gate *g = c->gate;
    if (times > 1) {
        uv_stop(g->loop);
        return;
    }
    log_line(&g->log, LOG_INFO, "event=stopping");
    bool redirects = g->peers && peers_drain(g->peers) && !redis_stopped(g->redis);
    uv_timer_start(&c->timer, on_drained, redirects ? DRAIN_MS : 0, 0);
}

/* ---- the run ---- */

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

static void on_kv_closed(void *arg)
{
    ((struct gate *)arg)->kv = NULL;
}

/* What the cluster was still asked for ends first: only then can libmicrohttpd let its requests go. */
static void close_all(struct gate *g, struct closing *closing)
{
    stop_unwatch(&closing->stop);
    if (g->peers)
        peers_close(g->peers);
    if (g->redis)
        scripts_stop(g->redis->scripts);
    kv_close(g->kv, on_kv_closed, g);
    if (g->http)
        http_let_go(g->http);
    while (g->kv || g->clients)
        uv_run(g->loop, UV_RUN_ONCE);
    if (g->redis)
        redis_cut(g->redis);
    uv_walk(g->loop, close_handle, NULL);
    uv_run(g->loop, UV_RUN_DEFAULT);
    if (g->http)
        http_destroy(g->http);
    if (g->redis)
        redis_destroy(g->redis);
    watch_pool_destroy(g->watches);
    peers_destroy(g->peers);
}

static int open_doors(struct gate *g)
{
    g->watches = watch_pool_create(g);
    if (!g->watches) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"out of memory\"");
        return UV_ENOMEM;
    }
    const char *why = NULL, *door = g->o->redis;
    int rc = g->o->redis ? redis_start(g, &g->redis) : 0;
    if (rc == 0 && g->o->redis_cluster) {
        door = g->o->redis_cluster;
        rc = redis_start_cluster(g->redis);
    }
    if (rc == 0 && g->o->sentinel) {
        door = g->o->sentinel;
        rc = redis_start_sentinel(g->redis);
    }
    if (rc == 0 && g->o->http) {
        door = g->o->http;
        rc = http_start(g, &g->http, &why);
    }
    if (rc)
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"cannot listen on %s: %s\"", door,
                 why ? why : uv_strerror(rc));
    return rc;
}

static int run(const struct gate_options *o)
{
    static struct gate gate;
    static struct sentinel sentinel;
    static uv_timer_t standby;
    struct gate *g = &gate;
    struct closing closing = {.gate = g};
    struct kv_options options = {.nodes = o->nodes,
                                 .cluster = o->cluster,
                                 .r = o->r,
                                 .timeout_ms = o->timeout_ms,
                                 .w = o->w,
                                 .log = log_node,
                                 .log_arg = g};
    *g = (struct gate){.o = o, .loop = uv_default_loop(), .log = {o->log_level, events_write, NULL}};
    g->begun_us = uv_hrtime() / 1000;
    snprintf(g->own_node, sizeof g->own_node, "%.*s", (int)strcspn(o->nodes, ","), o->nodes);
    if (access_start(g) != KV_OK)
        return 1;
    uv_idle_init(g->loop, &g->awake);
    stall_start(&g->stall, g->loop);
    if (o->redis && !(g->peers = peers_create(g)))
        return 1;
    if (open_doors(g) != 0)
        return 1;
    if (keys_open(g->loop, &options, &g->kv) != KV_OK) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"%s\"", kv_reason());
        return 1;
    }
    kv_limit_lock_wait(g->kv, o->lock_wait_ms);
    if (g->redis && !paging_start(g->redis)) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"out of memory\"");
        return 1;
    }
    if (g->peers) {
        sentinel_start(&sentinel, g->redis);
        peers_start(g->peers);
    } else {
        keep_members_known(g, &standby);
    }
    uv_timer_init(g->loop, &closing.timer);
    closing.timer.data = &closing;
    if (stop_watch(&closing.stop, g->loop, on_stop, &closing) != 0)
        return 1;
    log_line(&g->log, LOG_INFO, "event=listening redis=%s http=%s nodes=%s version=%s",
             o->redis ? o->redis : "-", o->http ? o->http : "-", o->nodes, KV_VERSION);
    if (o->trust_network && !gate_asks_who(g))
        log_line(
            &g->log, LOG_WARN,
            "event=open text=\"authentication is off: anyone who can reach the gateway can read and write\"");
    readiness_report();
    uv_run(g->loop, UV_RUN_DEFAULT);
    close_all(g, &closing);
    access_destroy(g);
    log_line(&g->log, LOG_INFO, "event=stopped status=0");
    return 0;
}

int main(int argc, char **argv)
{
    static struct gate_options options; /* what it points to lasts as long as the program */
    if (script_worker_requested(argc, argv))
        script_worker_main(argv);
    signal(SIGHUP, SIG_IGN); /* A reload may come before the handler is installed. */
    output_guard("kvgate", 1);
    readiness_begin();
    (void)unsetenv("NOTIFY_SOCKET"); /* Child processes must not report for the gateway. */
    gate_options_parse(argc, argv, &options);
    signal(SIGPIPE, SIG_IGN);
    descriptors_raise_limit();
    stop_hold();
    return run(&options);
}
