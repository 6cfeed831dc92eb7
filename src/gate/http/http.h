/* The HTTP API for programs, curl and Prometheus: a table of routes for the server (gate/httpd/).
 *
 *     http_route.c     the table, and /openapi.json
 *     http_kv.c        /kv: values by their keys
 *     http_increment.c PATCH /kv/KEY: atomic increments
 *     http_tag.c       for which of them a request is meant: If-Match, If-None-Match
 *     http_body.c      JSON bodies: their encodings, and the body of a PATCH
 *     http_mergeable.c /counter and /set
 *     http_list.c      GET /kv: listings
 *     list_query.c     their parameters
 *     http_consistent.c  a prefix at one instant
 *     http_values.c    many values in one response: POST /kv, GET /kv?values=1
 *     http_many.c      /renew
 *     http_txn.c       /txn: transactions
 *     txn_stream.c     responses with the values of a transaction or a consistent listing
 *     http_follow.c    /follow: changes, as they happen
 *     http_cluster.c   /status, /ring, /where, /stats, /healthz, /metrics
 *     http_ready.c     /readyz
 *     http_copies.c    /copies: what each home has of a key
 */
#ifndef GATE_HTTP_H
#define GATE_HTTP_H

#include "gate/http/list_query.h"
#include "gate/httpd/handler.h"

/* The consistent listings that run, and those that wait for their turn. */
struct listing_queue {
    uint32_t running;
    struct list waiting;
};

#define HTTP_HEADER_CONTEXT "Gureum-Context"

/* What the routes keep between requests. */
struct http_api {
    struct followers *followers;
    struct listing_queue listings;
};

/* The context of these routes is a struct http_api. */
extern const struct http_route HTTP_ROUTES[];

struct followers *followers_make(struct gate *g, struct httpd *server);
void followers_stop(struct followers *all); /* streams end */
void followers_free(struct followers *all);

/* Reads the quorum parameters of the query. Returns false after an answer. */
bool http_take_request(struct http_request *q, struct kv_request *out);

/* Reads ?ttl=, without which `out_ms` is 0. Returns false after an answer. */
bool http_take_ttl(struct http_request *q, uint64_t *out_ms);

/* Returns true after an answer if the client has hung up during a pause of the gateway. Its write must then not begin. */
bool http_refuse_abandoned(struct http_request *q);

/* Turns a JSON body into UTF-8 without a byte-order mark. Returns false after an answer. */
bool http_decode_body(struct http_request *q);

/* Returns the body as an object with one field, or NULL after an answer. With `as_text`, numbers and booleans become strings. */
json_t *http_parse_change(struct http_request *q, const char *usage, bool as_text);

/* Reads the body {"add": N}. Returns false after an answer. */
bool http_take_amount(struct http_request *q, int64_t *out);

/* A write tests one version at a time. Each further attempt means that another write came between. */
#define HTTP_CONDITION_TRIES_MAX 20u
/* No value has this version, so a write on this condition only reports the current one. */
#define HTTP_NO_VERSION ((struct kv_stamp){.hlc = 1})

/* Reads If-Match and If-None-Match into the request. Returns false after an answer. */
bool http_take_condition(struct http_request *q);

/* Whether those headers allow the version `there`, which is zero for an absent key. */
bool http_condition_holds(const struct http_request *q, struct kv_stamp there);

/* Adds the ETag header to the answer, unless `stamp` is zero. */
void http_add_etag(struct http_request *q, struct kv_stamp stamp);

/* The forms of http_list that return values. They take ownership of `query`. */
void http_list_values(struct http_request *q, struct list_query query);
void http_list_consistent(struct http_request *q, struct list_query query);

/* The handlers of the routes. */
void http_get(struct http_request *q);
void http_put(struct http_request *q);
void http_delete(struct http_request *q);
void http_increment(struct http_request *q);
void http_counter(struct http_request *q);
void http_set(struct http_request *q);
void http_list(struct http_request *q);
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
void http_copies(struct http_request *q);

#endif
