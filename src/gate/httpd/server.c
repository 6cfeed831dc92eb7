/* The listener on the event loop, and the life of a request from its headers to its end. */
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "gate/httpd/internal.h"
#include "kv_session.h"
#include "report/json.h"

#define HTTP_IDLE_S     120u /* clients open another connection when they need one */
#define KEEPALIVE_S     60
#define ACCEPT_RETRY_MS 50u

/* TLS 1.2 and newer, as at the other ports. */
static const char TLS_PRIORITIES[] = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";

/* ---- libmicrohttpd calls ---- */

/* Escapes are left to http_argument and http_find_route: a key may have any bytes, also NUL. */
static size_t keep_escapes(void *arg, struct MHD_Connection *connection, char *text)
{
    (void)arg;
    (void)connection;
    return strlen(text);
}

/* Without this a body that is too large would be sent in full before it is refused. */
static bool announces_too_much(const struct http_request *q)
{
    const char *length = http_request_header(q, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return length && strtoull(length, NULL, 10) > (uint64_t)q->gate->o->request_max_mib << 20;
}

static void refuse_large(struct http_request *q)
{
    char text[96];
    (void)snprintf(text, sizeof text, "the body exceeds the limit of %u MiB (kvgate --request-max)",
                   q->gate->o->request_max_mib);
    http_fail(q, KV_E_TOO_LARGE, text, NULL);
}

static enum MHD_Result take_body(struct http_request *q, const char *data, size_t *size)
{
    size_t before = q->body.cap;
    if (q->response || q->route->permission == PERMIT_PUBLIC) { /* the body is dropped */
    } else if (q->body.len + *size > (size_t)q->gate->o->request_max_mib << 20) {
        refuse_large(q);
    } else if (buf_append(&q->body, bytes_of(data, *size)) != KV_OK ||
               !gate_waits(q->gate, before, q->body.cap)) {
        http_fail(q, KV_E_OVERLOADED, "this gateway has too many unfinished requests; retry later", NULL);
    }
    *size = 0;
    return MHD_YES;
}

static enum MHD_Result queue(struct http_request *q)
{
    q->queued = true;
    if (q->server->drain.has_begun)
        http_header(q, MHD_HTTP_HEADER_CONNECTION, "close");
    return MHD_queue_response(q->connection, q->status, q->response);
}

static struct http_request *begin(struct httpd *h, struct MHD_Connection *connection)
{
    struct http_request *q = http_connection_of(connection) ? calloc(1, sizeof *q) : NULL;
    if (!q)
        return NULL;
    *q = (struct http_request){
        .server = h, .gate = h->gate, .connection = connection, .begun_us = uv_hrtime() / 1000};
    list_push_back(&h->requests, &q->link);
    return q;
}

static enum MHD_Result suspend(struct http_request *q)
{
    q->suspended = true;
    MHD_suspend_connection(q->connection);
    return MHD_YES;
}

static bool announces_body(const struct http_request *q)
{
    const char *length = http_request_header(q, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return (length && strtoull(length, NULL, 10) > 0) ||
           http_request_header(q, MHD_HTTP_HEADER_TRANSFER_ENCODING);
}

/* The password is checked before any of the body is read. A request without a body is checked later, because
 * libmicrohttpd closes the connection after an early response. If this function suspends the connection,
 * libmicrohttpd presents the headers again when it is resumed. */
static enum MHD_Result on_headers(struct http_request *q)
{
    if (!q->response && q->session.state == SESSION_NEW && announces_body(q))
        http_admit(q);
    if (q->response)
        return queue(q);
    q->reading_body = q->session.state != SESSION_CHECKING;
    return q->reading_body ? MHD_YES : suspend(q);
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *data, size_t *size,
                                  void **state)
{
    struct http_request *q = *state;
    (void)version;
    if (!q) {
        q = *state = begin(arg, connection);
        if (!q)
            return MHD_NO;
        path = http_may_ask(q, method, path);
        if (path && http_find_route(q, method, path) && announces_too_much(q))
            refuse_large(q);
    }
    if (q->session.state == SESSION_ENDED)
        return MHD_NO;
    if (q->server->is_closed && !q->asked && !q->response)
        http_fail(q, KV_E_UNAVAILABLE, "the gateway is stopping; nothing was done", NULL);
    if (!q->reading_body)
        return on_headers(q);
    if (*size)
        return take_body(q, data, size);
    if (!q->response && q->session.state == SESSION_NEW)
        http_admit(q);
    if (!q->response && !q->asked && q->session.state == SESSION_ADMITTED) {
        q->asked = true;
        http_run(q);
    }
    return q->response ? queue(q) : suspend(q);
}

static void on_over(void *arg, struct MHD_Connection *connection, void **state,
                    enum MHD_RequestTerminationCode how)
{
    struct http_request *q = *state;
    (void)arg;
    (void)how;
    if (!q)
        return;
    http_connection_of(connection)->socket.used_ms = uv_now(q->gate->loop);
    metrics_add(&q->gate->metrics,
                metrics_call(&q->gate->metrics, "http", q->route ? q->route->name : "other"),
                uv_hrtime() / 1000 - q->begun_us, q->status >= 500 || !q->queued);
    if (q->response)
        MHD_destroy_response(q->response);
    (void)gate_waits(q->gate, q->body.cap + q->response_bytes, 0);
    buf_deinit(&q->rest);
    buf_deinit(&q->body);
    buf_deinit(&q->match);
    buf_deinit(&q->none_match);
    free(q->state);
    kv_session_close(q->kv_session);
    list_remove(&q->link);
    free(q);
    *state = NULL;
}

/* ---- on the loop ---- */

static void on_timer(uv_timer_t *timer);
static void on_news(uv_poll_t *poll, int status, int events);

static void run(struct httpd *h)
{
    MHD_UNSIGNED_LONG_LONG ms;
    h->resumed = false;
    errno = 0;
    MHD_run(h->daemon);
    /* After a failed accept, libmicrohttpd may keep its listener readable, and polling it would spin. */
    if (errno == EMFILE || errno == ENFILE) {
        uv_poll_stop(&h->poll);
        uv_timer_start(&h->timer, on_timer, ACCEPT_RETRY_MS, 0);
        return;
    }
    if (!uv_is_active((uv_handle_t *)&h->poll))
        uv_poll_start(&h->poll, UV_READABLE, on_news);
    uv_timer_stop(&h->timer);
    if (MHD_get_timeout(h->daemon, &ms) != MHD_YES)
        return;
    /* libuv repeats a timer of 0 without polling, so one fast download would keep all other clients waiting. */
    if (ms)
        uv_timer_start(&h->timer, on_timer, ms, 0);
    else
        h->resumed = true;
}

static void on_timer(uv_timer_t *timer)
{
    run(timer->data);
}

static void on_news(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    run(poll->data);
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct httpd *h = prepare->data;
    if (!h->resumed)
        return;
    gate_stay_awake(h->gate);
    run(h);
}

static enum MHD_Result may_connect(void *arg, const struct sockaddr *from, socklen_t len)
{
    (void)from, (void)len;
    return http_slots_make_room(arg) ? MHD_YES : MHD_NO;
}

static struct http_connection *open_connection(struct httpd *h, struct MHD_Connection *connection)
{
    struct http_connection *c = calloc(1, sizeof *c);
    if (!c || !http_slot_open(&h->slots, connection, &c->slot)) {
        free(c);
        http_hang_up(connection);
        return NULL;
    }
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    http_drain_opened(&h->drain, &c->socket, fd, uv_now(h->gate->loop));
    if (h->gate->o->keys)
        http_expect_tls(connection);
    return c;
}

static void on_connection(void *arg, struct MHD_Connection *connection, void **context,
                          enum MHD_ConnectionNotificationCode what)
{
    struct httpd *h = arg;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *context = open_connection(h, connection);
        return;
    }
    struct http_connection *c = *context;
    if (c) {
        http_slot_close(&h->slots, c->slot);
        http_drain_closing(&h->drain, &c->socket);
    }
    free(c);
    *context = NULL;
    h->resumed = true; /* At its limit, libmicrohttpd polls the listener again only in its next run. */
}

/* Connections have what their listener has. */
static void notice_vanished(int listener)
{
    static const int on = 1, silent_s = KEEPALIVE_S, every_s = KEEPALIVE_S / 3, times = 3;
    (void)setsockopt(listener, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(listener, IPPROTO_TCP, TCP_KEEPIDLE, &silent_s, sizeof silent_s);
    (void)setsockopt(listener, IPPROTO_TCP, TCP_KEEPINTVL, &every_s, sizeof every_s);
    (void)setsockopt(listener, IPPROTO_TCP, TCP_KEEPCNT, &times, sizeof times);
}

int httpd_start(struct gate *g, struct httpd **out, const char **why)
{
    struct sockaddr_storage at;
    struct httpd *h = calloc(1, sizeof *h);
    if (!h)
        return UV_ENOMEM;
    *out = h;
    h->gate = g;
    json_watch_memory(NULL);
    list_init(&h->requests);
    http_slots_init(&h->slots, g);
    http_drain_init(&h->drain);
    uv_timer_init(g->loop, &h->timer);
    uv_prepare_init(g->loop, &h->prepare);
    h->timer.data = h->prepare.data = h->poll.data = h;
    uv_prepare_start(&h->prepare, on_prepare);
    uv_unref((uv_handle_t *)&h->prepare);
    (void)address_parse(g->o->http, &at);
    if (g->o->keys && !httpd_read_certificate(g->o->keys)) {
        *why = "the TLS certificate or private key cannot be read";
        return UV_EACCES;
    }
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | (g->o->keys ? MHD_USE_TLS : 0u);
    struct MHD_OptionItem tls[] = {{MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, (void *)http_certificate},
                                   {MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)(uintptr_t)TLS_PRIORITIES},
                                   {MHD_OPTION_END, 0, NULL}};
    int listener = address_listen(&at);
    if (listener < 0) {
        *why = strerror(-listener);
        return UV_EADDRINUSE;
    }
    notice_vanished(listener);
    h->daemon =
        MHD_start_daemon(flags, 0, may_connect, &h->slots, on_request, h, MHD_OPTION_LISTEN_SOCKET, listener,
                         MHD_OPTION_NOTIFY_COMPLETED, on_over, h, MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes,
                         NULL, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h, MHD_OPTION_CONNECTION_LIMIT,
                         http_slots_daemon_limit(&h->slots), MHD_OPTION_CONNECTION_TIMEOUT,
                         (unsigned)(g->o->idle_said ? g->o->idle_s : HTTP_IDLE_S), MHD_OPTION_ARRAY,
                         g->o->keys ? tls : &tls[2], MHD_OPTION_END);
    if (!h->daemon) {
        *why = "libmicrohttpd could not start the HTTP server";
        return UV_EIO;
    }
    int rc =
        uv_poll_init(g->loop, &h->poll, MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd);
    h->poll.data = h;
    return rc ? rc : uv_poll_start(&h->poll, UV_READABLE, on_news);
}

void httpd_mount(struct httpd *h, const struct http_route *routes, void *context)
{
    KV_ASSERT(h->mount_count < HTTPD_MOUNTS_MAX);
    h->mounts[h->mount_count++] = (struct http_mount){routes, context};
}

/* Closing the listener resets the connections in its backlog, whose clients may have sent a request already. */
static void accept_backlog(struct httpd *h, int listener)
{
    for (int i = 0; i < SOMAXCONN; i++) {
        struct sockaddr_storage from;
        socklen_t len = sizeof from;
        int fd = accept4(listener, (struct sockaddr *)&from, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) /* libmicrohttpd closes `fd` if it fails. */
            (void)MHD_add_connection(h->daemon, fd, (struct sockaddr *)&from, len);
        else if (errno != ECONNABORTED)
            return;
    }
}

void httpd_stop(struct httpd *h)
{
    h->drain.has_begun = true;
    MHD_socket listener = MHD_quiesce_daemon(h->daemon);
    if (listener == MHD_INVALID_SOCKET)
        return;
    accept_backlog(h, listener);
    close(listener);
    run(h);
}

bool http_is_stopping(const struct http_request *q)
{
    return q->server->drain.has_begun;
}

bool httpd_stopped(struct httpd *h)
{
    return http_drain_poll(&h->drain, uv_now(h->gate->loop)) && list_empty(&h->requests);
}

void httpd_close(struct httpd *h)
{
    h->is_closed = true;
}

void httpd_destroy(struct httpd *h)
{
    if (h->daemon)
        MHD_stop_daemon(h->daemon);
    http_drain_deinit(&h->drain);
    http_forget_certificate();
    free(h);
}
