/* kvdns: opens its sockets and answers until it is told to stop. */
#include "dns/server/kvdns.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "app/os_clock.h"
#include "dns/server/source.h"
#include "dns/server/update_queue.h"
#include "app/address.h"
#include "app/descriptors.h"
#include "app/events.h"
#include "app/keys.h"
#include "app/output.h"
#include "app/readiness.h"
#include "app/stop.h"
#include "kv_keys.h"
#include "net/tls/tls.h"

/* What libkv says of nodes that fail. */
static void log_node(const char *line, void *arg)
{
    log_line(&((struct server *)arg)->log, LOG_WARN, "event=node text=\"%s\"", line);
}

void server_date(struct server *s)
{
    s->guard.now_us = uv_now(s->loop) * 1000;
    s->guard.date_s = (uint32_t)time(NULL);
}

struct dns_client server_client(const struct sockaddr *from, bool tcp)
{
    struct dns_client client = {.tcp = tcp, .near = address_is_loopback(from)};
    if (from->sa_family == AF_INET6) {
        client.ip_bytes = sizeof(struct in6_addr);
        memcpy(client.ip, &((const struct sockaddr_in6 *)from)->sin6_addr, sizeof(struct in6_addr));
    } else {
        client.ip_bytes = sizeof(struct in_addr);
        memcpy(client.ip, &((const struct sockaddr_in *)from)->sin_addr, sizeof(struct in_addr));
    }
    return client;
}

uint64_t server_now_ms(void)
{
    return os_clock_us(CLOCK_REALTIME) / 1000;
}

struct doors {
    struct udp *udp[DNS_LISTEN_MAX];
    struct tcp *tcp[DNS_LISTEN_MAX];
};

static int open_doors(struct server *s, struct doors *doors)
{
    for (uint32_t i = 0; i < s->o->listen_count; i++) {
        struct sockaddr_storage at;
        (void)address_parse(s->o->listen[i], &at); /* the options were checked */
        int rc = udp_open(s, (struct sockaddr *)&at, &doors->udp[i]);
        if (rc == 0)
            rc = tcp_open(s, (struct sockaddr *)&at, &doors->tcp[i]);
        if (rc) {
            log_line(&s->log, LOG_ERROR, "event=start_failed reason=\"cannot listen on %s: %s\"",
                     s->o->listen[i], uv_strerror(rc));
            return rc;
        }
        log_line(&s->log, LOG_INFO, "event=listening at=%s nodes=%s version=%s", s->o->listen[i], s->o->nodes,
                 KV_VERSION);
    }
    return 0;
}

static void on_stop(int times, void *arg)
{
    (void)times;
    uv_stop(((struct server *)arg)->loop);
}

static void on_hangup(uv_signal_t *signal, int number)
{
    struct server *s = signal->data;
    (void)number;
    access_reload(s);
    if (!s->kv || !keys_dir())
        return;
    if (kv_use_keys(s->kv, keys_dir()) == KV_OK)
        log_line(&s->log, LOG_INFO, "event=keys_read text=\"%s\"", tls_keys_news(keys_dir()));
    else
        log_line(&s->log, LOG_ERROR, "event=keys_kept text=\"the previous certificates stay in use: %s\"",
                 kv_reason());
}

static void on_kv_closed(void *arg)
{
    ((struct server *)arg)->kv = NULL;
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

static void close_all(struct server *s, struct doors *doors, struct source *source, struct lab *lab)
{
    for (uint32_t i = 0; i < s->o->listen_count; i++) {
        udp_close(doors->udp[i]);
        tcp_close(doors->tcp[i]);
    }
    source_stop(source);
    update_queues_stop(s);
    kv_close(s->kv, on_kv_closed, s);
    while (s->kv)
        uv_run(s->loop, UV_RUN_ONCE);
    uv_walk(s->loop, close_handle, NULL);
    uv_run(s->loop, UV_RUN_DEFAULT);
    source_close(source);
    lab_close(lab);
    notify_close(s->notify);
    probes_close(s->probes);
    metrics_close(s->metrics);
    access_deinit(s->access);
    map_deinit(&s->update_queues);
    dns_journal_clear(&s->journal);
    dns_zones_deinit(&s->zones);
}

static int run(const struct dns_options *o, struct dns_access *access)
{
    static struct server server;
    struct server *s = &server;
    struct doors doors = {0};
    struct source *source;
    struct lab *lab;
    struct stop stop;
    uv_signal_t hangup = {.data = s};
    *s = (struct server){
        .o = o, .access = access, .loop = uv_default_loop(), .log = {o->log_level, events_write, NULL}};
    if (getrandom(s->guard.secret, sizeof s->guard.secret, 0) != sizeof s->guard.secret ||
        notify_open(s, &s->notify) != KV_OK || probes_open(s, &s->probes) != KV_OK)
        return 1;
    s->guard.per_second = o->rate;
    dns_journal_init(&s->journal, DNS_JOURNAL_BYTES);
    s->zones.observer = (struct dns_zone_observer){dns_journal_before_change, &s->journal};
    uv_signal_init(s->loop, &hangup);
    uv_signal_start(&hangup, on_hangup, SIGHUP);
    struct kv_options options = {.nodes = o->nodes, .cluster = o->cluster, .log = log_node, .log_arg = s};
    access_warn(s);
    if (metrics_open(s, &s->metrics) != KV_OK || open_doors(s, &doors) != 0)
        return 1;
    if (keys_open(s->loop, &options, &s->kv) != KV_OK) {
        log_line(&s->log, LOG_ERROR, "event=start_failed reason=\"%s\"", kv_reason());
        return 1;
    }
    if (lab_open(s, &lab) != KV_OK || source_open(s, &source) != KV_OK ||
        stop_watch(&stop, s->loop, on_stop, s) != 0)
        return 1;
    readiness_report();
    uv_run(s->loop, UV_RUN_DEFAULT);
    stop_unwatch(&stop);
    close_all(s, &doors, source, lab);
    log_line(&s->log, LOG_INFO, "event=stopped status=0");
    return 0;
}

int main(int argc, char **argv)
{
    static struct dns_options options; /* what it points to lasts as long as the program */
    static struct dns_access access;
    signal(SIGHUP, SIG_IGN); /* A reload may come before the handler is installed. */
    output_guard("kvdns", 1);
    readiness_begin();
    dns_options_parse(argc, argv, &options, &access);
    signal(SIGPIPE, SIG_IGN);
    descriptors_raise_limit();
    stop_hold();
    return run(&options, &access);
}
