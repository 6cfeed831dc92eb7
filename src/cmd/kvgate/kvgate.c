/* kvgate: assembles the gateway, and serves requests until it is told to stop. Only this file knows all of its fronts:
 * the Redis server (gate/redis/), the HTTP API (gate/http/) and the web page (gate/lab/). */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/descriptors.h"
#include "app/events.h"
#include "app/keys.h"
#include "app/output.h"
#include "app/readiness.h"
#include "app/stop.h"
#include "cmd/kvgate/options.h"
#include "gate/http/http.h"
#include "gate/httpd/server.h"
#include "gate/lab/lab.h"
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

struct kvgate {
    struct gate gate;
    struct redis *redis; /* NULL without --redis. */
    struct httpd *httpd; /* NULL without --http. */
    struct http_api api;
    struct lab lab;
    struct stop stop;
    uv_timer_t stop_timer;
    uint64_t stopping_since_ms;
};

/* ---- the hooks ---- */

static void close_invalid_sessions(struct gate *g)
{
    struct kvgate *k = container_of(g, struct kvgate, gate);
    if (k->redis)
        redis_close_invalid_sessions(k->redis);
    if (k->httpd)
        httpd_close_invalid_sessions(k->httpd);
}

static void end_subscriptions(struct gate *g)
{
    struct kvgate *k = container_of(g, struct kvgate, gate);
    if (k->redis)
        redis_end_subscriptions(k->redis);
}

/* The Redis listener uses gate.keys, so only the HTTP listener has a copy of the certificate. */
static const char *reload_certificate(struct gate *g)
{
    bool failed = g->o->http && !httpd_read_certificate(g->o->keys);
    return failed ? "the HTTP listener cannot read the certificate files" : NULL;
}

static int write_metrics(const struct gate *g, struct buf *out)
{
    const struct kvgate *k = container_of(g, struct kvgate, gate);
    return k->redis ? redis_write_metrics(k->redis, out) : KV_OK;
}

static const struct gate_hooks HOOKS = {close_invalid_sessions, end_subscriptions, reload_certificate,
                                        write_metrics};

/* ---- the nodes ---- */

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

/* The loop may poll once more after uv_stop. */
static void end_loop(struct kvgate *k)
{
    if (k->httpd)
        httpd_close(k->httpd);
    uv_stop(k->gate.loop);
}

static void on_tick(uv_timer_t *timer)
{
    struct kvgate *k = timer->data;
    bool over = (!k->httpd || httpd_stopped(k->httpd)) && (!k->redis || redis_stopped(k->redis));
    if (over || uv_now(timer->loop) - k->stopping_since_ms > STOP_MAX_MS)
        end_loop(k);
}

static void on_drained(uv_timer_t *timer)
{
    struct kvgate *k = timer->data;
    k->stopping_since_ms = uv_now(timer->loop);
    if (k->redis)
        redis_stop(k->redis);
    if (k->httpd) {
        followers_stop(k->api.followers);
        httpd_stop(k->httpd);
    }
    uv_timer_start(&k->stop_timer, on_tick, 0, 10);
}

static void on_stop(int times, void *arg)
{
    struct kvgate *k = arg;
    struct gate *g = &k->gate;
    if (times > 1) {
        end_loop(k);
        return;
    }
    log_line(&g->log, LOG_INFO, "event=stopping");
    bool redirects = g->peers && peers_drain(g->peers) && !redis_stopped(k->redis);
    uv_timer_start(&k->stop_timer, on_drained, redirects ? DRAIN_MS : 0, 0);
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
static void close_all(struct kvgate *k)
{
    struct gate *g = &k->gate;
    stop_unwatch(&k->stop);
    if (g->peers)
        peers_close(g->peers);
    if (k->redis)
        scripts_stop(k->redis->scripts);
    kv_close(g->kv, on_kv_closed, g);
    lab_disconnect(&k->lab);
    while (g->kv || g->clients)
        uv_run(g->loop, UV_RUN_ONCE);
    if (k->redis)
        redis_cut(k->redis);
    uv_walk(g->loop, close_handle, NULL);
    uv_run(g->loop, UV_RUN_DEFAULT);
    if (k->httpd)
        httpd_destroy(k->httpd);
    lab_deinit(&k->lab);
    followers_free(k->api.followers);
    if (k->redis)
        redis_destroy(k->redis);
    watch_pool_destroy(g->watches);
    peers_destroy(g->peers);
}

static int start_http(struct kvgate *k, const char **why)
{
    int rc = httpd_start(&k->gate, &k->httpd, why);
    if (rc != 0)
        return rc;
    list_init(&k->api.listings.waiting);
    k->api.followers = followers_make(&k->gate, k->httpd);
    if (!k->api.followers || !lab_init(&k->lab, &k->gate))
        return UV_ENOMEM;
    httpd_mount(k->httpd, HTTP_ROUTES, &k->api);
    httpd_mount(k->httpd, LAB_ROUTES, &k->lab);
    return 0;
}

static int open_doors(struct kvgate *k)
{
    struct gate *g = &k->gate;
    g->watches = watch_pool_create(g);
    if (!g->watches) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"out of memory\"");
        return UV_ENOMEM;
    }
    const char *why = NULL, *door = g->o->redis;
    int rc = g->o->redis ? redis_start(g, &k->redis) : 0;
    if (rc == 0 && g->o->redis_cluster) {
        door = g->o->redis_cluster;
        rc = redis_start_cluster(k->redis);
    }
    if (rc == 0 && g->o->sentinel) {
        door = g->o->sentinel;
        rc = redis_start_sentinel(k->redis);
    }
    if (rc == 0 && g->o->http) {
        door = g->o->http;
        rc = start_http(k, &why);
    }
    if (rc)
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"cannot listen on %s: %s\"", door,
                 why ? why : uv_strerror(rc));
    return rc;
}

static int run(const struct gate_options *o)
{
    static struct kvgate kvgate;
    static struct sentinel sentinel;
    static uv_timer_t standby;
    struct kvgate *k = &kvgate;
    struct gate *g = &k->gate;
    struct kv_options options = {.nodes = o->nodes,
                                 .cluster = o->cluster,
                                 .r = o->r,
                                 .timeout_ms = o->timeout_ms,
                                 .w = o->w,
                                 .log = log_node,
                                 .log_arg = g};
    *g = (struct gate){
        .o = o, .hooks = &HOOKS, .loop = uv_default_loop(), .log = {o->log_level, events_write, NULL}};
    g->begun_us = uv_hrtime() / 1000;
    snprintf(g->own_node, sizeof g->own_node, "%.*s", (int)strcspn(o->nodes, ","), o->nodes);
    if (access_start(g) != KV_OK)
        return 1;
    uv_idle_init(g->loop, &g->awake);
    stall_start(&g->stall, g->loop);
    if (o->redis && !(g->peers = peers_create(g)))
        return 1;
    if (keys_open(g->loop, &options, &g->kv) != KV_OK) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"%s\"", kv_reason());
        return 1;
    }
    kv_limit_lock_wait(g->kv, o->lock_wait_ms);
    list_poll_start(g);
    if (open_doors(k) != 0)
        return 1;
    kv_call_back_first(g->kv);
    if (k->redis && !paging_start(k->redis)) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"out of memory\"");
        return 1;
    }
    if (g->peers) {
        sentinel_start(&sentinel, k->redis);
        peers_start(g->peers);
    } else {
        keep_members_known(g, &standby);
    }
    uv_timer_init(g->loop, &k->stop_timer);
    k->stop_timer.data = k;
    if (stop_watch(&k->stop, g->loop, on_stop, k) != 0)
        return 1;
    log_line(&g->log, LOG_INFO, "event=listening redis=%s http=%s nodes=%s version=%s",
             o->redis ? o->redis : "-", o->http ? o->http : "-", o->nodes, KV_VERSION);
    if (o->trust_network && !gate_asks_who(g))
        log_line(
            &g->log, LOG_WARN,
            "event=open text=\"authentication is off: anyone who can reach the gateway can read and write\"");
    readiness_report();
    uv_run(g->loop, UV_RUN_DEFAULT);
    close_all(k);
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
