/* What a request says besides its body, which route it means, and which pages may make a browser ask. */
#include <stdio.h>
#include <string.h>

#include "gate/httpd/internal.h"
#include "gate/word.h"

#define HEADER_METHOD "X-HTTP-Method-Override"

const char *http_request_header(const struct http_request *q, const char *name)
{
    return MHD_lookup_connection_value(q->connection, MHD_HEADER_KIND, name);
}

/* ---- a header that may come in several lines ---- */

struct field {
    const char *name;
    struct buf *out;
};

static enum MHD_Result join(void *arg, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct field *f = arg;
    (void)kind;
    if (strcasecmp(name, f->name) != 0)
        return MHD_YES;
    bool ok = (!f->out->len || buf_append(f->out, bytes_str(", ")) == KV_OK) &&
              buf_append(f->out, bytes_str(value ? value : "")) == KV_OK;
    return ok ? MHD_YES : MHD_NO;
}

bool http_field(struct http_request *q, const char *name, struct buf *out)
{
    struct field f = {name, out};
    buf_clear(out);
    (void)MHD_get_connection_values(q->connection, MHD_HEADER_KIND, join, &f);
    return http_request_header(q, name) != NULL;
}

/* ---- the query ---- */

bool http_argument(struct http_request *q, const char *name, struct buf *out)
{
    const char *value = MHD_lookup_connection_value(q->connection, MHD_GET_ARGUMENT_KIND, name);
    buf_clear(out);
    return value && word_unescape(bytes_str(value), out);
}

bool http_number(struct http_request *q, const char *name, uint64_t most, uint64_t otherwise, uint64_t *out)
{
    const char *value = MHD_lookup_connection_value(q->connection, MHD_GET_ARGUMENT_KIND, name);
    int64_t number;
    *out = otherwise;
    if (!value)
        return true;
    if (word_integer(bytes_str(value), &number) && number >= 0 && (uint64_t)number <= most) {
        *out = (uint64_t)number;
        return true;
    }
    char text[192];
    (void)snprintf(text, sizeof text, "%s must be an integer from 0 to %llu", name, (unsigned long long)most);
    http_fail(q, KV_E_INVALID, text, NULL);
    return false;
}

struct query {
    struct http_request *q;
    char seen[128]; /* names, each between spaces */
    char wrong[256];
};

static enum MHD_Result check(void *arg, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct query *c = arg;
    struct buf text = {0};
    char word[40];
    size_t len = strlen(c->seen);
    (void)kind;
    (void)snprintf(word, sizeof word, " %.36s ", name);
    if (!strstr(c->q->route->takes, word))
        (void)snprintf(c->wrong, sizeof c->wrong, "unknown parameter '%.60s'; this path accepts:%s", name,
                       c->q->route->takes);
    else if (!value)
        (void)snprintf(c->wrong, sizeof c->wrong, "%s needs a value: %s=...", name, name);
    else if (strstr(c->seen, word))
        (void)snprintf(c->wrong, sizeof c->wrong, "%s is given twice", name);
    else if (!word_unescape(bytes_str(value), &text))
        (void)snprintf(c->wrong, sizeof c->wrong,
                       "invalid percent-encoding in %s: %% must be followed by two hex digits", name);
    (void)snprintf(c->seen + len, sizeof c->seen - len, "%s", word);
    buf_deinit(&text);
    return c->wrong[0] ? MHD_NO : MHD_YES;
}

/* Whether the parameters are those that the route takes, each once and with a value. False after an answer. */
static bool query_ok(struct http_request *q)
{
    struct query c = {.q = q};
    if (!q->route->takes)
        return true;
    (void)MHD_get_connection_values(q->connection, MHD_GET_ARGUMENT_KIND, check, &c);
    if (c.wrong[0])
        http_fail(q, KV_E_INVALID, c.wrong, NULL);
    return !c.wrong[0];
}

/* ---- the route ---- */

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
    } else if (query_ok(q) && takes_key(q->route) && http_argument(q, "key", &key)) {
        if (q->rest.len)
            http_fail(q, KV_E_INVALID, "give the key either in the path or in the query, not in both", NULL);
        else
            (void)buf_set(&q->rest, buf_bytes(&key));
    }
    buf_deinit(&key);
    return !q->response;
}

/* A proxy may repeat a PUT or DELETE whose answer was lost, and the client then sees only the outcome of the repetition. No
 * proxy repeats a POST, so a client may send those requests as a POST that names the method. Returns NULL after an answer. */
static const char *intended_method(struct http_request *q, const char *method)
{
    const char *named = http_request_header(q, HEADER_METHOD);
    if (!named || strcmp(named, method) == 0)
        return strcmp(method, "HEAD") == 0 ? "GET" : method;
    if (strcmp(method, "POST") == 0 && (strcmp(named, "PUT") == 0 || strcmp(named, "DELETE") == 0))
        return named;
    http_fail(q, KV_E_INVALID, HEADER_METHOD " must be PUT or DELETE, and the request must be a POST", NULL);
    return NULL;
}

bool http_find_route(struct http_request *q, const char *method, const char *path)
{
    method = intended_method(q, method);
    if (!method)
        return false;
    char allowed[64] = "";
    const struct httpd *h = q->server;
    for (const struct http_mount *m = h->mounts; m < h->mounts + h->mount_count; m++) {
        for (const struct http_route *r = m->routes; r->method; r++) {
            if (!fits(r, path))
                continue;
            if (strcmp(method, r->method) == 0) {
                q->route = r;
                q->context = m->context;
                return take_rest(q, path + strlen(r->path));
            }
            size_t len = strlen(allowed);
            (void)snprintf(allowed + len, sizeof allowed - len, "%s%s", len ? ", " : "", r->method);
        }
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

/* ---- who may ask ----
 * A page of another site can make a browser send requests here, and can give its own name this machine's address. So
 * the name that was called must be one of ours, and what a browser writes for a page must be for one of ours: PUT and
 * DELETE have an Origin then, and cannot come from a form. */

static bool is_own_host(const struct gate_options *o, const char *host)
{
    char name[256], *port;
    struct sockaddr_storage at;
    snprintf(name, sizeof name, "%s", host);
    port = strrchr(name, ':');
    if (port && !strchr(port, ']'))
        *port = 0;
    if (strcasecmp(name, "localhost") == 0 || (o->http_name && strcasecmp(name, o->http_name) == 0) ||
        name[0] == '[' || uv_ip4_addr(name, 1, (struct sockaddr_in *)&at) == 0)
        return true;
    for (uint32_t i = 0; i < o->host_count; i++)
        if (strcasecmp(name, o->hosts[i]) == 0)
            return true;
    return false;
}

/* Proxies are asked by the whole address, which then counts and not the header (RFC 9112, 3.2.2). Returns the path. */
static const char *take_target(const char *target, char host[256], const char *header)
{
    size_t scheme = strncasecmp(target, "http://", 7) == 0    ? 7
                    : strncasecmp(target, "https://", 8) == 0 ? 8
                                                              : 0;
    size_t len = scheme ? strcspn(target + scheme, "/") : 0;
    if (scheme)
        (void)snprintf(host, 256, "%.*s", (int)(len < 256 ? len : 0), target + scheme);
    else
        (void)snprintf(host, 256, "%s", header ? header : "");
    return !scheme ? target : target[scheme + len] ? target + scheme + len : "/";
}

const char *http_may_ask(struct http_request *q, const char *method, const char *target)
{
    char host[256];
    const char *origin = http_request_header(q, "Origin"),
               *header = http_request_header(q, MHD_HTTP_HEADER_HOST),
               *path = take_target(target, host, header);
    bool writes = strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0;
    if ((header || path != target) && !is_own_host(q->gate->o, host)) {
        http_refuse(q, MHD_HTTP_MISDIRECTED_REQUEST,
                    "the Host header is not a name of this gateway; allow it with kvgate --host NAME");
        return NULL;
    }
    if (writes && origin &&
        (!host[0] || strncmp(origin, "http", 4) != 0 || !strstr(origin, "://") ||
         strcasecmp(strstr(origin, "://") + 3, host) != 0)) {
        http_refuse(q, MHD_HTTP_FORBIDDEN,
                    "cross-origin writes are refused; a reverse proxy must forward the Host header");
        return NULL;
    }
    return path;
}

bool http_is_from_here(const struct http_request *q)
{
    return address_is_loopback(http_client_address(q));
}
