/* The door for browsers, curl and Prometheus: what its files share.
 *
 * A request is read by libmicrohttpd, which has no thread of its own here: the loop runs it when its sockets have news.
 * While the cluster is asked, the request is suspended.
 *
 *     http.c           the server on the loop
 *     http_route.c     the table of routes
 *     http_ask.c       what a request says, and which pages may make a browser ask
 *     http_kv.c        /kv: values by their keys
 *     http_mergeable.c /counter and /set
 *     http_tag.c       for which of them a request is meant: If-Match, If-None-Match
 *     http_values.c    many values in one response: POST /kv, GET /kv?values=1
 *     http_many.c      /renew
 *     http_txn.c       /txn: transactions
 *     http_follow.c    /follow: changes, as they happen
 *     http_cluster.c   /status, /ring, /where, /stats, /healthz, /metrics
 *     http_ready.c     /readyz
 *
 *     http_who.c       passwords, and what each may do
 *     http_keys.c      its certificate
 *     http_plain.c     clients that speak no TLS where they should
 *
 * and for the page that it serves at /, whose files are in page/:
 *
 *     http_page.c      the files
 *     http_view.c      /view: the cluster as kvcli watch sees it
 *     http_openapi.c   /openapi.json: the description of all routes
 *     http_copies.c    /copies: what each home has of a key
 *     http_vnodes.c    /vnodes: the virtual nodes of the ring
 *     http_load.c      /load, /beside: requests of the gate's own, to have something to watch (load.h)
 *     http_lab.c       /lab: orders to the cluster
 */
#ifndef GATE_HTTP_H
#define GATE_HTTP_H

#include <gnutls/abstract.h>
#include <jansson.h>
#include <microhttpd.h>

#include "base/list.h"
#include "gate/gate.h"
#include "gate/http/permission.h"
#include "kv_update.h"

/* The message of a get that found nothing, while too few homes have said so. */
#define HTTP_UNPROVEN "not found on the replicas that answered; a replica that is down may have the key"

#define HTTP_NO_MEMORY "the gateway has run out of memory (kvgate --memory); retry later"

struct http_request;

struct http_route {
    const char *method; /* GET serves HEAD too */
    const char *path;   /* with a slash at its end something follows: http_request.rest */
    enum http_permission permission;
    void (*run)(struct http_request *q);
    const char *name; /* in metrics */
    const char
        *takes; /* names in its query, each between spaces; NULL: none, and what is there means nothing */
};

/* See http_access.h. */
struct http_session {
    enum { SESSION_NEW, SESSION_CHECKING, SESSION_ADMITTED, SESSION_ENDED } state;
    uint64_t credential; /* of the user; 0: none */
};

struct http_request {
    struct list link; /* in http_requests */
    struct http_session session;
    struct http *http;
    struct gate *gate;
    struct MHD_Connection *connection;
    const struct http_route *route;
    struct buf rest; /* of the path, behind the route's, without its escapes */
    struct buf body;
    struct MHD_Response *response;
    size_t response_bytes; /* Counted against --memory until the request is over. */
    unsigned status;
    struct list waits; /* in http_view.c */
    bool explain;      /* answer with the request's story */
    bool reading_body, asked, suspended, queued;
    uint64_t begun_us;
    struct identity who;          /* where that matters */
    struct buf match, none_match; /* If-Match and If-None-Match, in http_kv.c */
    struct kv_update update;      /* on that condition */
    struct kv_request request;
    struct kv_session *kv_session; /* See session_header.h. */
    uint32_t tries;
};

int http_start(struct gate *g, struct http **out, const char **why);
void http_stop(struct http *h);   /* no new connections */
void http_let_go(struct http *h); /* closes its own clients of the cluster, which gate.clients counts */
bool http_stopped(const struct http *h);
void http_destroy(struct http *h);

/* The folder's key and certificate, for connections from now on. False: they cannot be read, and those before stay. */
bool http_keys_read(const char *dir);
void http_keys_forget(void);
gnutls_certificate_retrieve_function3 http_certificate; /* what libmicrohttpd calls */
void http_expect_tls(void *arg, struct MHD_Connection *connection, void **own,
                     enum MHD_ConnectionNotificationCode what); /* so it does this */

/* ---- for what `run` does: it answers once, now or later ---- */

/* After a call of libkv: a refusal is answered there and then. */
void http_sent(struct http_request *q, int rc);

/* Counts a response of about this size against --memory. If there is no room, it answers 503 and returns false. */
bool http_reserve_response(struct http_request *q, size_t bytes);
bool http_has_room_for_responses(const struct gate *g);

void http_answer(struct http_request *q, unsigned status, const char *type, struct bytes body);
void http_answer_unchanged(struct http_request *q, uint64_t len); /* 304, of a value that has so many bytes */
void http_answer_json(struct http_request *q, unsigned status, json_t *body); /* takes the reference */
void http_refuse(struct http_request *q, unsigned status, const char *message);
unsigned http_status_code(const struct http_request *q, int status); /* The code for a failure of libkv. */
/* As http_fail, with further members in the body. Takes the reference to `fields`. */
void http_fail_with(struct http_request *q, int status, const char *message, json_t *fields);
void http_fail(struct http_request *q, int status, const char *message, const struct kv_result *numbers);
void http_header(struct http_request *q, const char *name, const char *value); /* after an answer */

/* A value of the query, without its escapes, in `out`; false: it is not there. */
bool http_argument(struct http_request *q, const char *name, struct buf *out);

/* The same as a number; `otherwise` if it is not there. False after an answer. */
bool http_number(struct http_request *q, const char *name, uint64_t most, uint64_t otherwise, uint64_t *out);

/* Whether its names are those that the route takes, each once and with a value. False after an answer. */
bool http_query_ok(struct http_request *q);

const char *http_request_header(const struct http_request *q, const char *name); /* NULL: none */

/* The same of one that may come in several lines, which then are one list. False: there is none. */
bool http_field(struct http_request *q, const char *name, struct buf *out);

/* Sets q->route and q->rest. False after an answer. */
bool http_find_route(struct http_request *q, const char *method, const char *path);

/* Whether the name that was called, and the page that calls, are ours. Returns the target's path; NULL after an answer. */
const char *http_may_ask(struct http_request *q, const char *method, const char *target);

/* Whether an order comes from a page of this gate: it has the token. False after an answer. */
bool http_is_ordered(struct http_request *q);
bool http_is_from_here(const struct http_request *q); /* from this machine */
const char *http_token(const struct http *h);

/* An answer without an end, which `read` gives piece by piece (libmicrohttpd's MHD_ContentReaderCallback). With nothing to
 * say it suspends the connection, until http_resume. */
void http_answer_stream(struct http_request *q, const char *type, MHD_ContentReaderCallback read,
                        MHD_ContentReaderFreeCallback gone, void *arg);
void http_resume(struct http *h, struct MHD_Connection *connection);

struct followers *http_followers(struct http *h);
struct followers *followers_make(struct gate *g, struct http *h);
void followers_stop(struct followers *all); /* streams end */
void followers_free(struct followers *all);

struct viewer *http_viewer(struct http *h);
struct load *http_loader(struct http *h);
struct load **http_besides(
    struct http *h); /* of the cluster with a hub, and of our own; NULL: the page shows just this one */
struct lab *http_laboratory(struct http *h,
                            bool centre); /* of our cluster, or of the one beside it; NULL: none */
struct viewer *viewer_make(struct gate *g);
struct lab *lab_make(struct gate *g, const char *dir);           /* where cluster.sh has its cluster */
uint32_t viewer_member(const struct viewer *v, uint32_t number); /* the id of node nI; 0: not known */

/* The handlers of the routes. */
void http_get(struct http_request *q);
void http_put(struct http_request *q);
void http_delete(struct http_request *q);
void http_list(struct http_request *q);
void http_list_values(struct http_request *q, struct kv_cursor after,
                      uint64_t limit); /* http_list?values=1 */
void http_get_many(struct http_request *q);
void http_renew(struct http_request *q);
void http_txn(struct http_request *q);
void http_follow(struct http_request *q);
void http_status(struct http_request *q);
void http_ring(struct http_request *q);
void http_where(struct http_request *q);
void http_stats(struct http_request *q);
void http_health(struct http_request *q);
void http_ready(struct http_request *q);
void http_metrics(struct http_request *q);
void http_page(struct http_request *q);
void http_view(struct http_request *q);
void http_copies(struct http_request *q);
void http_openapi(struct http_request *q);
void http_vnodes(struct http_request *q);
void http_load(struct http_request *q);
void http_set_load(struct http_request *q);
void http_beside(struct http_request *q);
void http_lab(struct http_request *q);
void http_order(struct http_request *q);
void http_line(struct http_request *q);

#endif
