/* The routes of the HTTP API, and the document that describes them. */
#include "gate/http/http.h"

/* The document is built into the program, so that it always describes the running release. */
__asm__(".pushsection .rodata\n"
        ".globl openapi_json\n" /* With -flto, the code that uses the label may be in another object. */
        "openapi_json:\n"
        ".incbin \"src/gate/http/openapi.json\"\n"
        ".byte 0\n"
        ".popsection\n");
extern const char openapi_json[];

static void http_openapi(struct http_request *q)
{
    http_answer(q, MHD_HTTP_OK, "application/json", bytes_str(openapi_json));
}

/* What the queries of requests for a key may say. */
#define REQUEST " key r w strict local_quorum via "

/* A session token cannot cover a listing, and the response for many keys may begin before all of them have been read. */
const struct http_route HTTP_ROUTES[] = {
    {"GET", "/kv/", PERMIT_READ_KEY, http_get, "GET /kv/KEY", .takes = REQUEST "explain ",
     .token = TOKEN_USED},
    {"PUT", "/kv/", PERMIT_WRITE_KEY, http_put, "PUT /kv/KEY", .takes = REQUEST "explain ttl causal ",
     .token = TOKEN_USED},
    {"DELETE", "/kv/", PERMIT_WRITE_KEY, http_delete, "DELETE /kv/KEY", .takes = REQUEST "explain causal ",
     .token = TOKEN_USED},
    {"PATCH", "/kv/", PERMIT_WRITE_KEY, http_increment, "PATCH /kv/KEY", .takes = " key ttl via ",
     .token = TOKEN_USED},
    {"GET", "/counter/", PERMIT_READ_KEY, http_counter, "GET /counter/KEY", .takes = REQUEST,
     .token = TOKEN_USED},
    {"PATCH", "/counter/", PERMIT_WRITE_KEY, http_counter, "PATCH /counter/KEY", .takes = REQUEST,
     .token = TOKEN_USED},
    {"DELETE", "/counter/", PERMIT_WRITE_KEY, http_counter, "DELETE /counter/KEY", .takes = REQUEST,
     .token = TOKEN_USED},
    {"GET", "/set/", PERMIT_READ_KEY, http_set, "GET /set/KEY", .takes = REQUEST, .token = TOKEN_USED},
    {"PATCH", "/set/", PERMIT_WRITE_KEY, http_set, "PATCH /set/KEY", .takes = REQUEST, .token = TOKEN_USED},
    {"DELETE", "/set/", PERMIT_WRITE_KEY, http_set, "DELETE /set/KEY", .takes = REQUEST, .token = TOKEN_USED},
    {"GET", "/kv", PERMIT_READ_PREFIX, http_list, "GET /kv",
     .takes = " prefix limit cursor values sort after first last reverse separator consistent watcher ",
     .token = TOKEN_REFUSED},
    {"POST", "/kv", PERMIT_BODY_KEYS, http_get_many, "POST /kv", .token = TOKEN_REFUSED},
    {"PUT", "/renew", PERMIT_WRITE_MANY, http_renew, "PUT /renew", .takes = " prefix ttl ",
     .token = TOKEN_REFUSED},
    {"POST", "/txn", PERMIT_BODY_KEYS, http_txn, "POST /txn", .takes = " via ", .token = TOKEN_REFUSED},
    {"GET", "/follow", PERMIT_READ_PREFIX, http_follow, "GET /follow", .takes = " prefix ",
     .token = TOKEN_REFUSED},
    {"GET", "/status", PERMIT_ANY_USER, http_status, "GET /status", .takes = NULL},
    {"GET", "/ring", PERMIT_ANY_USER, http_ring, "GET /ring", .takes = NULL},
    {"GET", "/where/", PERMIT_ANY_USER, http_where, "GET /where/KEY", .takes = " key "},
    {"GET", "/stats/", PERMIT_READ_ALL, http_stats, "GET /stats/NODE", .takes = NULL},
    {"GET", "/stats", PERMIT_READ_ALL, http_stats, "GET /stats/NODE", .takes = NULL},
    {"GET", "/healthz", PERMIT_PUBLIC, http_health, "GET /healthz", .takes = NULL},
    {"GET", "/readyz", PERMIT_PUBLIC, http_ready, "GET /readyz", .takes = NULL},
    {"GET", "/metrics", PERMIT_READ_ALL, http_metrics, "GET /metrics", .takes = NULL},
    {"GET", "/openapi.json", PERMIT_ANY_USER, http_openapi, "GET /openapi.json", .takes = NULL},
    {"GET", "/copies/", PERMIT_READ_KEY, http_copies, "GET /copies/KEY", .takes = " key "},
    {0},
};
