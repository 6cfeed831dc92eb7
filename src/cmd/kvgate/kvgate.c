/* kvgate: opens its doors and lets requests through until it is told to stop. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cmd/shared/descriptors.h"
#include "cmd/shared/events.h"
#include "cmd/shared/keys.h"
#include "cmd/shared/output.h"
#include "cmd/shared/stop.h"
#include "gate/http/http.h"
#include "cmd/kvgate/options.h"
#include "gate/redis/redis.h"

/* jemalloc's settings, which it looks for under this name. Values come and go in large buffers, whose pages cost more
 * than their bytes: in pages of 2 MiB many large answers took a third of the time. */
extern const char *malloc_conf;
__attribute__((visibility("default"))) const char *malloc_conf = "narenas:1,thp:always";

#define DAY_MS      86400000u
#define STOP_MAX_MS 10000u /* then clients that still wait are cut off */

/* What libkv says of nodes that fail. */
static void log_node(const char *line, void *arg)
{
    log_line(&((struct gate *)arg)->log, LOG_WARN, "event=node text=\"%s\"", line);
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

static void on_stop(int times, void *arg)
{
    struct closing *c = arg;
    struct gate *g = c->gate;
    if (times > 1) {
        uv_stop(g->loop);
        return;
    }
    log_line(&g->log, LOG_INFO, "event=stopping");
    c->since_ms = uv_now(g->loop);
    if (g->redis)
        redis_stop(g->redis);
    if (g->http)
        http_stop(g->http);
    uv_timer_start(&c->timer, on_tick, 0, 10);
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
}

static int open_doors(struct gate *g)
{
    const char *why = NULL, *door = g->o->redis;
    int rc = g->o->redis ? redis_start(g, &g->redis) : 0;
    if (rc == 0 && g->o->http) {
        door = g->o->http;
        rc = http_start(g, &g->http, &why);
    }
    if (rc)
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"cannot listen on %s: %s\"", door,
                 why ? why : uv_strerror(rc));
    return rc;
}

static int load_secrets(struct gate *g)
{
    char error[TLS_ERROR_MAX];
    int rc = g->o->keys ? tls_keys_load(g->o->keys, &g->keys, error) : KV_OK;
    if (rc == KV_OK && g->o->users)
        rc = users_load(g->o->users, &g->users, error);
    if (rc != KV_OK)
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"%s\"", error);
    else if (g->o->keys)
        keys_set(g->o->keys);
    return rc;
}

static void say_end_of_keys(struct gate *g)
{
    char text[TLS_ERROR_MAX];
    if (g->keys && tls_keys_end_soon(g->keys, (int64_t)(gate_now_ms() / 1000), text))
        log_line(&g->log, LOG_WARN, "event=keys_end text=\"%s\"", text);
}

/* From the second day on: when the gate starts, libkv says it. */
static void on_day(uv_timer_t *timer)
{
    say_end_of_keys(timer->data);
}

static void on_new_secrets(uv_signal_t *signal, int number)
{
    struct gate *g = signal->data;
    char error[TLS_ERROR_MAX];
    (void)number;
    if (!gate_asks_who(g)) {
        log_line(&g->log, LOG_INFO, "event=sighup text=\"there are no certificates or users to reload\"");
        return;
    }
    int rc = g->keys ? tls_keys_reload(g->keys, error) : KV_OK;
    if (rc == KV_OK && g->users)
        rc = users_reload(g->users, error);
    if (rc == KV_OK && g->keys && g->http && !http_keys_read(g->o->keys)) {
        rc = KV_E_IO;
        (void)snprintf(error, sizeof error, "cannot read the certificate files in %.200s", g->o->keys);
    }
    if (rc == KV_OK)
        log_line(&g->log, LOG_INFO, "event=keys_read text=\"%s\"",
                 tls_keys_news(g->keys ? g->o->keys : g->o->users));
    else
        log_line(&g->log, LOG_ERROR,
                 "event=keys_kept text=\"reload failed, so the previous credentials stay in use: %s\"",
                 error);
    say_end_of_keys(g);
}

static int run(const struct gate_options *o)
{
    static struct gate gate;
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
    uv_signal_t hangup;
    uv_timer_t day;
    if (load_secrets(g) != KV_OK)
        return 1;
    uv_signal_init(g->loop, &hangup);
    hangup.data = g;
    uv_signal_start(&hangup, on_new_secrets, SIGHUP);
    uv_unref((uv_handle_t *)&hangup);
    uv_timer_init(g->loop, &day);
    day.data = g;
    uv_timer_start(&day, on_day, DAY_MS, DAY_MS);
    uv_unref((uv_handle_t *)&day);
    uv_idle_init(g->loop, &g->awake);
    if (open_doors(g) != 0)
        return 1;
    if (keys_open(g->loop, &options, &g->kv) != KV_OK) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"%s\"", kv_reason());
        return 1;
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
    uv_run(g->loop, UV_RUN_DEFAULT);
    close_all(g, &closing);
    users_free(g->users);
    tls_keys_free(g->keys);
    log_line(&g->log, LOG_INFO, "event=stopped status=0");
    return 0;
}

int main(int argc, char **argv)
{
    static struct gate_options options; /* what it points to lasts as long as the program */
    output_guard("kvgate", 1);
    gate_options_parse(argc, argv, &options);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGHUP, SIG_IGN); /* until its handler is installed */
    descriptors_raise_limit();
    stop_hold();
    return run(&options);
}
