#include "gate/http/http.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/file.h"
#include "report/json.h"
#include "gate/http/http_access.h"
#include "gate/http/http_slots.h"
#include "gate/http/session_header.h"
#include "gate/lab/http_playground.h"
#include "gate/lab/load.h"

#define HTTP_IDLE_S          120u   /* clients open another connection when they need one */
#define SMALL_RESPONSE_BYTES 65536u /* A response up to this size is never refused. */
#define KEEPALIVE_S          60
#define ACCEPT_RETRY_MS      50u
#define STREAM_BLOCK_BYTES   (16u << 10) /* written at once */

/* TLS 1.2 and newer, as at the other ports. */
static const char TLS_PRIORITIES[] = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";

struct http {
    struct gate *gate;
    struct MHD_Daemon *daemon;
    uv_poll_t poll;
    uv_timer_t timer;
    uv_prepare_t prepare;
    struct list requests;
    struct http_slots slots;
    char token[33];
    struct viewer *viewer;
    struct load *load, *beside[2];
    struct lab *lab, *lab_centre;
    struct followers *followers;
    bool resumed; /* libmicrohttpd has to be run before the loop sleeps */
    bool stopping;
};

/* ---- answering ---- */

static const char *const SAFE_HEADERS[][2] = {
    {"X-Content-Type-Options", "nosniff"},
    {"Cache-Control", "no-store"},
};

/* Values are what users put there: no browser takes one for a page or a script. */
static const char VALUE_POLICY[] = "default-src 'none'; sandbox";
static const char PAGE_POLICY[] = "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; "
                                  "connect-src 'self' http://localhost:* http://127.0.0.1:* "
                                  "https://localhost:* https://127.0.0.1:*; base-uri "
                                  "'none'; form-action 'none'; frame-ancestors 'none'";

static const char *content_policy(const struct http_route *route)
{
    if (route && route->run == http_playground)
        return PLAYGROUND_POLICY;
    return route && route->run == http_page ? PAGE_POLICY : VALUE_POLICY;
}

void http_continue(struct http_request *q)
{
    if (q->suspended)
        http_resume(q->http, q->connection);
    q->suspended = false;
}

static void answer(struct http_request *q, unsigned status, const char *type, struct MHD_Response *response)
{
    q->response = response;
    q->status = status;
    if (status == MHD_HTTP_FORBIDDEN && q->route)
        http_audit_denial(q);
    if (type)
        http_header(q, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    for (size_t i = 0; i < sizeof SAFE_HEADERS / sizeof *SAFE_HEADERS; i++)
        http_header(q, SAFE_HEADERS[i][0], SAFE_HEADERS[i][1]);
    http_header(q, "Content-Security-Policy", content_policy(q->route));
    http_add_session_header(q);
    http_continue(q);
}

/* Responses leave an eighth of --memory free, since a client that does not read keeps its share until it times out. */
bool http_has_room_for_responses(const struct gate *g)
{
    return g->waiting_bytes <= ((size_t)g->o->memory_mib << 20) / 8 * 7;
}

bool http_reserve_response(struct http_request *q, size_t bytes)
{
    if (bytes > SMALL_RESPONSE_BYTES && !http_has_room_for_responses(q->gate)) {
        http_fail(q, KV_E_OVERLOADED, "the gateway has reached its --memory limit; retry later", NULL);
        return false;
    }
    (void)gate_waits(q->gate, q->response_bytes, bytes);
    q->response_bytes = bytes;
    return true;
}

void http_answer(struct http_request *q, unsigned status, const char *type, struct bytes body)
{
    answer(q, status, type,
           MHD_create_response_from_buffer(body.len, (void *)(uintptr_t)body.data, MHD_RESPMEM_MUST_COPY));
}

void http_answer_stream(struct http_request *q, const char *type, MHD_ContentReaderCallback read,
                        MHD_ContentReaderFreeCallback gone, void *arg)
{
    answer(q, MHD_HTTP_OK, type,
           MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_BLOCK_BYTES, read, arg, gone));
}

void http_resume(struct http *h, struct MHD_Connection *connection)
{
    if (MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_SUSPENDED)->suspended != MHD_YES)
        return;
    h->resumed = true;
    MHD_resume_connection(connection);
}

static ssize_t no_body(void *arg, uint64_t at, char *out, size_t most)
{
    (void)arg, (void)at, (void)out, (void)most;
    return MHD_CONTENT_READER_END_WITH_ERROR;
}

void http_answer_unchanged(struct http_request *q, uint64_t len)
{
    answer(q, MHD_HTTP_NOT_MODIFIED, NULL, MHD_create_response_from_callback(len, 1, no_body, NULL, NULL));
}

void http_header(struct http_request *q, const char *name, const char *value)
{
    if (q->response)
        (void)MHD_add_response_header(q->response, name, value);
}

void http_answer_json(struct http_request *q, unsigned status, json_t *body)
{
    static const char NO_MEMORY[] = "{\"status\":\"no_memory\",\"message\":\"" HTTP_NO_MEMORY "\"}\n";
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    json_decref(body);
    if (json_lost_memory() || !text) {
        http_answer(q, MHD_HTTP_SERVICE_UNAVAILABLE, "application/json", bytes_str(NO_MEMORY));
    } else {
        size_t len = strlen(text);
        text[len] = '\n';
        http_answer(q, status, "application/json", bytes_of(text, len + 1));
    }
    free(text);
}

unsigned http_status_code(const struct http_request *q, int status)
{
    bool writes = q->route && q->route->method[0] != 'G';
    switch (status) {
    case KV_E_NOT_FOUND: return MHD_HTTP_NOT_FOUND;
    case KV_E_CONDITION: return MHD_HTTP_PRECONDITION_FAILED;
    case KV_E_WRONG_TYPE:
    case KV_E_SIBLINGS: return MHD_HTTP_CONFLICT;
    case KV_E_TOO_LARGE: return MHD_HTTP_CONTENT_TOO_LARGE;
    case KV_E_INVALID: return MHD_HTTP_BAD_REQUEST;
    case KV_E_NOT_PERMITTED: return MHD_HTTP_FORBIDDEN;
    case KV_E_TIMEOUT: return MHD_HTTP_GATEWAY_TIMEOUT;
    case KV_E_OVERLOADED: return writes ? MHD_HTTP_INSUFFICIENT_STORAGE : MHD_HTTP_SERVICE_UNAVAILABLE;
    default: return MHD_HTTP_SERVICE_UNAVAILABLE;
    }
}

void http_fail_with(struct http_request *q, int status, const char *message, json_t *fields)
{
    json_t *o = json_pack("{s:s, s:s}", "status", kv_error_word(status), "message", message);
    json_object_update_new(o, fields);
    http_answer_json(q, http_status_code(q, status), o);
}

void http_fail(struct http_request *q, int status, const char *message, const struct kv_result *r)
{
    bool unproven = r && status == KV_E_NOT_FOUND && !r->proven;
    json_t *o = json_pack("{s:s, s:s}", "status", kv_error_word(status), "message",
                          unproven ? HTTP_UNPROVEN : message);
    if (r)
        json_object_update_new(o, json_pack("{s:i, s:i, s:i, s:i, s:b}", "asked", r->asked, "acked", r->acked,
                                            "needed", r->needed, "reachable", r->reachable, "unknown",
                                            r->unknown));
    http_answer_json(q, http_status_code(q, status), o);
}

void http_sent(struct http_request *q, int rc)
{
    if (rc != KV_OK)
        http_fail(q, rc, kv_reason(), NULL);
}

void http_refuse(struct http_request *q, unsigned status, const char *message)
{
    http_answer_json(q, status, json_pack("{s:s, s:s}", "status", "refused", "message", message));
}

/* ---- what its files share ---- */

bool http_is_ordered(struct http_request *q)
{
    const char *token = http_request_header(q, "Gureum-Token");
    if (token && strcmp(token, q->http->token) == 0)
        return true;
    http_refuse(
        q, MHD_HTTP_FORBIDDEN,
        "the Gureum-Token header is missing or wrong; only this gateway's web page may send this request");
    return false;
}

const char *http_token(const struct http *h)
{
    return h->token;
}

struct list *http_requests(struct http *h)
{
    return &h->requests;
}

struct viewer *http_viewer(struct http *h)
{
    return h->viewer;
}

struct load *http_loader(struct http *h)
{
    return h->load;
}

struct load **http_besides(struct http *h)
{
    return h->beside;
}

struct lab *http_laboratory(struct http *h, bool centre)
{
    return centre ? h->lab_centre : h->lab;
}

struct followers *http_followers(struct http *h)
{
    return h->followers;
}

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
    return MHD_queue_response(q->connection, q->status, q->response);
}

static struct http_request *begin(struct http *h, struct MHD_Connection *connection)
{
    struct http_request *q = calloc(1, sizeof *q);
    if (!q)
        return NULL;
    *q = (struct http_request){
        .http = h, .gate = h->gate, .connection = connection, .begun_us = uv_hrtime() / 1000};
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
    (void)connection;
    (void)how;
    if (!q)
        return;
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
    kv_session_close(q->kv_session);
    list_remove(&q->link);
    free(q);
    *state = NULL;
}

/* ---- on the loop ---- */

static void on_timer(uv_timer_t *timer);
static void on_news(uv_poll_t *poll, int status, int events);

static void run(struct http *h)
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
    struct http *h = prepare->data;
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

static void on_connection(void *arg, struct MHD_Connection *connection, void **context,
                          enum MHD_ConnectionNotificationCode what)
{
    struct http *h = arg;
    if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
        http_slot_close(&h->slots, context);
        h->resumed = true; /* At its limit, libmicrohttpd polls the listener again only in its next run. */
        return;
    }
    http_slot_open(&h->slots, connection, context);
    if (h->gate->o->keys)
        http_expect_tls(NULL, connection, context, what);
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

int http_start(struct gate *g, struct http **out, const char **why)
{
    struct sockaddr_storage at;
    struct http *h = calloc(1, sizeof *h);
    if (!h)
        return UV_ENOMEM;
    *out = h;
    h->gate = g;
    json_watch_memory(NULL);
    list_init(&h->requests);
    http_slots_init(&h->slots, g);
    uint64_t random[2];
    h->viewer = viewer_make(g);
    h->load = load_make(g, g->o->nodes, g->o->lab_dir);
    h->lab = lab_make(g, g->o->lab_dir);
    if (g->o->lab_centre) {
        h->lab_centre = lab_make(g, g->o->lab_centre_dir);
        h->beside[0] = load_make(g, g->o->lab_centre, g->o->lab_centre_dir);
        h->beside[1] = load_make(g, g->o->nodes, g->o->lab_dir);
    }
    h->followers = followers_make(g, h);
    if (!h->viewer || !h->load || !h->lab || !h->followers ||
        (g->o->lab_centre && (!h->lab_centre || !h->beside[0] || !h->beside[1])) ||
        uv_random(NULL, NULL, random, sizeof random, 0, NULL) != 0)
        return UV_ENOMEM;
    (void)snprintf(h->token, sizeof h->token, "%016llx%016llx", (unsigned long long)random[0],
                   (unsigned long long)random[1]);
    uv_timer_init(g->loop, &h->timer);
    uv_prepare_init(g->loop, &h->prepare);
    h->timer.data = h->prepare.data = h->poll.data = h;
    uv_prepare_start(&h->prepare, on_prepare);
    uv_unref((uv_handle_t *)&h->prepare);
    (void)address_parse(g->o->http, &at);
    if (g->o->keys && !http_keys_read(g->o->keys)) {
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

void http_stop(struct http *h)
{
    if (h->stopping)
        return;
    h->stopping = true;
    followers_stop(h->followers);
    MHD_socket listener = MHD_quiesce_daemon(h->daemon);
    if (listener != MHD_INVALID_SOCKET)
        close(listener);
}

bool http_stopped(const struct http *h)
{
    return list_empty(&h->requests);
}

void http_let_go(struct http *h)
{
    struct load *all[] = {h->load, h->beside[0], h->beside[1]};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i])
            load_close(all[i]);
}

void http_destroy(struct http *h)
{
    if (h->daemon)
        MHD_stop_daemon(h->daemon);
    http_keys_forget();
    free(h->viewer);
    load_free(h->load);
    load_free(h->beside[0]);
    load_free(h->beside[1]);
    free(h->lab);
    free(h->lab_centre);
    followers_free(h->followers);
    free(h);
}
