/* The routes of the HTTP listener, and which of them a request means. */
#include <stdio.h>
#include <string.h>

#include "gate/http/http_mergeable.h"
#include "gate/lab/http_playground.h"
#include "gate/word.h"

/* What the queries of requests for a key may say. */
#define REQUEST " key r w strict local_quorum via "

static const struct http_route ROUTES[] = {
    {"GET", "/kv/", PERMIT_READ_KEY, http_get, "GET /kv/KEY", REQUEST "explain "},
    {"PUT", "/kv/", PERMIT_WRITE_KEY, http_put, "PUT /kv/KEY", REQUEST "explain ttl causal "},
    {"DELETE", "/kv/", PERMIT_WRITE_KEY, http_delete, "DELETE /kv/KEY", REQUEST "explain causal "},
    {"GET", "/counter/", PERMIT_READ_KEY, http_counter, "GET /counter/KEY", REQUEST},
    {"PATCH", "/counter/", PERMIT_WRITE_KEY, http_counter, "PATCH /counter/KEY", REQUEST},
    {"DELETE", "/counter/", PERMIT_WRITE_KEY, http_counter, "DELETE /counter/KEY", REQUEST},
    {"GET", "/set/", PERMIT_READ_KEY, http_set, "GET /set/KEY", REQUEST},
    {"PATCH", "/set/", PERMIT_WRITE_KEY, http_set, "PATCH /set/KEY", REQUEST},
    {"DELETE", "/set/", PERMIT_WRITE_KEY, http_set, "DELETE /set/KEY", REQUEST},
    {"GET", "/kv", PERMIT_READ_PREFIX, http_list, "GET /kv", " prefix limit cursor values "},
    {"POST", "/kv", PERMIT_BODY_KEYS, http_get_many, "POST /kv", NULL},
    {"PUT", "/renew", PERMIT_WRITE_MANY, http_renew, "PUT /renew", " prefix ttl "},
    {"POST", "/txn", PERMIT_BODY_KEYS, http_txn, "POST /txn", " via "},
    {"GET", "/follow", PERMIT_READ_PREFIX, http_follow, "GET /follow", " prefix "},
    {"GET", "/status", PERMIT_ANY_USER, http_status, "GET /status", NULL},
    {"GET", "/ring", PERMIT_ANY_USER, http_ring, "GET /ring", NULL},
    {"GET", "/where/", PERMIT_ANY_USER, http_where, "GET /where/KEY", " key "},
    {"GET", "/stats/", PERMIT_READ_ALL, http_stats, "GET /stats/NODE", NULL},
    {"GET", "/stats", PERMIT_READ_ALL, http_stats, "GET /stats/NODE", NULL},
    {"GET", "/healthz", PERMIT_PUBLIC, http_health, "GET /healthz", NULL},
    {"GET", "/readyz", PERMIT_PUBLIC, http_ready, "GET /readyz", NULL},
    {"GET", "/metrics", PERMIT_READ_ALL, http_metrics, "GET /metrics", NULL},
    {"GET", "/openapi.json", PERMIT_ANY_USER, http_openapi, "GET /openapi.json", NULL},
    {"GET", "/", PERMIT_ANY_USER, http_page, "GET /", NULL},
    {"GET", "/page/", PERMIT_ANY_USER, http_page, "GET /", NULL},
    {"GET", "/playground/", PERMIT_ANY_USER, http_playground, "GET /playground/FILE", NULL},
    {"GET", "/view", PERMIT_READ_ALL, http_view, "GET /view", NULL},
    {"GET", "/copies/", PERMIT_READ_KEY, http_copies, "GET /copies/KEY", " key "},
    {"GET", "/vnodes", PERMIT_ANY_USER, http_vnodes, "GET /vnodes", NULL},
    {"GET", "/load", PERMIT_READ_ALL, http_load, "GET /load", " after "},
    {"POST", "/load", PERMIT_ADMIN_ACTION, http_set_load, "POST /load", " rate local_quorum "},
    {"GET", "/lab", PERMIT_ADMIN, http_lab, "GET /lab", NULL},
    {"POST", "/beside", PERMIT_ADMIN, http_beside, "POST /beside", " after "},
    {"POST", "/lab", PERMIT_ADMIN_ACTION, http_order, "POST /lab", " order nodes of "},
    {"POST", "/lab/line", PERMIT_ADMIN_ACTION, http_line, "POST /lab/line", " a b delay loss "},
};

#define ROUTE_COUNT (sizeof ROUTES / sizeof *ROUTES)

/* Browsers change a path that ends in `..`, even if it is escaped; so a key may stand in the query instead. */
static bool takes_key(const struct http_route *r)
{
    return r->takes && strstr(r->takes, " key ");
}

static bool fits(const struct http_route *r, const char *path)
{
    size_t len = strlen(r->path);
    return len > 1 && r->path[len - 1] == '/'
               ? strncmp(path, r->path, len) == 0 && (path[len] || takes_key(r))
               : strcmp(path, r->path) == 0;
}

static bool take_rest(struct http_request *q, const char *rest)
{
    struct buf key = {0};
    if (!word_unescape(bytes_str(rest), &q->rest)) {
        http_refuse(q, MHD_HTTP_BAD_REQUEST,
                    "invalid percent-encoding in the path: % must be followed by two hex digits");
    } else if (http_query_ok(q) && takes_key(q->route) && http_argument(q, "key", &key)) {
        if (q->rest.len)
            http_fail(q, KV_E_INVALID, "give the key either in the path or in the query, not in both", NULL);
        else
            (void)buf_set(&q->rest, buf_bytes(&key));
    }
    buf_deinit(&key);
    return !q->response;
}

bool http_find_route(struct http_request *q, const char *method, const char *path)
{
    char allowed[64] = "";
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        const struct http_route *r = &ROUTES[i];
        if (!fits(r, path))
            continue;
        if (strcmp(method, r->method) == 0 ||
            (strcmp(method, "HEAD") == 0 && strcmp(r->method, "GET") == 0)) {
            q->route = r;
            return take_rest(q, path + strlen(r->path));
        }
        size_t len = strlen(allowed);
        (void)snprintf(allowed + len, sizeof allowed - len, "%s%s", len ? ", " : "", r->method);
    }
    if (!allowed[0]) {
        http_refuse(q, MHD_HTTP_NOT_FOUND,
                    "unknown path; try /kv/KEY or /status, or see /openapi.json for all paths");
        return false;
    }
    http_refuse(q, MHD_HTTP_METHOD_NOT_ALLOWED,
                "this method is not allowed for this path; see the Allow header");
    http_header(q, MHD_HTTP_HEADER_ALLOW, allowed);
    return false;
}
