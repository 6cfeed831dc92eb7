/* HTTP Basic, and what each user may do. Over TLS the browser's user name and password come with every request. */
#include <string.h>

#include "base/base64.h"
#include "gate/http/http_access.h"
#include "gate/http/http_mergeable.h"
#include "gate/http/http_slots.h"
#include "gate/http/session_header.h"
#include "gate/word.h"

bool http_is_public(const struct http_route *route)
{
    return route->run == http_health || route->run == http_ready;
}

static bool is_administrative(const struct http_route *r)
{
    return strcmp(r->method, "POST") == 0 && r->run != http_get_many && r->run != http_txn;
}

/* These routes count the keys and requests of all users. */
static bool reports_on_others(const struct http_route *r)
{
    return r->run == http_metrics || r->run == http_stats || r->run == http_view || r->run == http_load;
}

/* The page's orders, and its load, are for those who may change the cluster. */
static bool may(struct http_request *q, bool has_body)
{
    const struct http_route *r = q->route;
    const struct identity *who = &q->who;
    bool writes = strcmp(r->method, "GET") != 0;
    struct buf prefix = {0};
    if (r->run == http_get_many || r->run == http_txn)
        return who->role >= IDENTITY_READER; /* each key is looked at there, */
    if (r->run == http_renew && has_body)
        return who->role >= IDENTITY_WRITER; /* and there */
    if (is_administrative(r) || r->run == http_lab)
        return who->role >= IDENTITY_ADMIN && !*who->prefix;
    if (reports_on_others(r))
        return who->role >= IDENTITY_READER && !*who->prefix;
    if (r->run == http_list || r->run == http_follow || r->run == http_renew) {
        bool inside = http_argument(q, "prefix", &prefix) || !*who->prefix;
        inside &= bytes_starts_with(buf_bytes(&prefix), bytes_str(who->prefix));
        buf_deinit(&prefix);
        return inside && who->role >= (writes ? IDENTITY_WRITER : IDENTITY_READER);
    }
    if (r->run == http_get || r->run == http_put || r->run == http_delete || r->run == http_copies ||
        r->run == http_counter || r->run == http_set)
        return identity_may(who, writes, buf_bytes(&q->rest));
    return who->role >= IDENTITY_READER;
}

static void refuse(struct http_request *q, unsigned status, const char *why)
{
    http_answer_json(q, status, json_pack("{s:s, s:s}", "status", "not_permitted", "message", why));
    if (status == MHD_HTTP_UNAUTHORIZED)
        http_header(q, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Basic realm=\"gureum\", charset=\"UTF-8\"");
}

static struct audit_address address_of(const struct http_request *q)
{
    return audit_address(
        MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
}

static void audit(struct http_request *q, enum audit_event event, struct bytes user,
                  struct audit_details details)
{
    struct audit_address address = address_of(q);
    audit_write(&q->gate->access.audit, event, user, address.text, details.text);
}

void http_audit_denial(struct http_request *q)
{
    audit(q, AUDIT_DENIED, bytes_str(q->who.name), audit_details("request=\"%s\"", q->route->name));
}

/* False after an answer. */
static bool authorise(struct http_request *q, bool has_body)
{
    if (may(q, has_body))
        return true;
    refuse(q, MHD_HTTP_FORBIDDEN, "this user lacks permission for this request");
    return false;
}

static void on_checked(const struct login_result *r, void *arg)
{
    struct http_request *q = arg;
    if (!r->user) {
        audit(q, AUDIT_LOGIN_FAILED, r->name,
              audit_details("request=\"%s\" text=\"%s\"", q->route->name, r->why));
        refuse(q, MHD_HTTP_UNAUTHORIZED, r->why);
        return;
    }
    q->who = r->user->who;
    http_slot_logged_in(q->connection);
    if (!authorise(q, true))
        return;
    q->session = (struct http_session){SESSION_ADMITTED, r->user->credential};
    http_continue(q);
}

void http_admit(struct http_request *q)
{
    const char *header = http_request_header(q, MHD_HTTP_HEADER_AUTHORIZATION);
    struct buf text = {0};
    if (!gate_asks_who(q->gate) || http_is_public(q->route)) {
        q->session.state = SESSION_ADMITTED;
        return;
    }
    q->session.state = SESSION_CHECKING;
    const char *digits = header && strncasecmp(header, "Basic ", 6) == 0 ? header + 6 : NULL;
    bool basic = digits && base64_take(&digits, &text) == KV_OK;
    const uint8_t *colon = text.len ? memchr(text.data, ':', text.len) : NULL;
    if (basic && colon && q->gate->users) {
        struct audit_address address = address_of(q);
        size_t name_len = (size_t)(colon - text.data);
        access_login(q->gate, address.host, bytes_of(text.data, name_len),
                     bytes_of(colon + 1, text.len - name_len - 1), on_checked, q);
    } else {
        audit(q, AUDIT_UNAUTHENTICATED, bytes_str(""), audit_details("request=\"%s\"", q->route->name));
        refuse(q, MHD_HTTP_UNAUTHORIZED, "authentication required: send a user name and password");
    }
    password_forget(text.data, text.len);
    buf_deinit(&text);
}

static enum MHD_Result append_argument(void *arg, enum MHD_ValueKind kind, const char *name,
                                       const char *value)
{
    struct buf *query = arg;
    (void)kind;
    (void)buf_printf(query, "%s%s=%s", query->len ? "&" : "", name, value ? value : "");
    return MHD_YES;
}

static void audit_action(struct http_request *q)
{
    struct buf query = {0};
    (void)MHD_get_connection_values(q->connection, MHD_GET_ARGUMENT_KIND, append_argument, &query);
    audit(q, AUDIT_ADMIN, bytes_str(q->who.name),
          audit_details("request=\"%s\" query=\"%.200s\"", q->route->name,
                        query.len ? (char *)query.data : ""));
    buf_deinit(&query);
}

void http_run(struct http_request *q)
{
    /* The rights for /renew depend on whether a body came, which the headers of a chunked request do not tell. */
    if (q->session.credential && !authorise(q, q->body.len > 0))
        return;
    /* The web page polls /beside while it is open. */
    if (is_administrative(q->route) && q->route->run != http_beside)
        audit_action(q);
    http_run_in_session(q);
}

void http_close_invalid_sessions(struct http *h)
{
    list_each (it, http_requests(h)) {
        struct http_request *q = container_of(it, struct http_request, link);
        if (!q->session.credential || users_still_valid(q->gate->users, q->who.name, q->session.credential))
            continue;
        audit(q, AUDIT_ACCESS_ENDED, bytes_str(q->who.name),
              audit_details("request=\"%s\" reason=user_changed", q->route->name));
        q->session = (struct http_session){.state = SESSION_ENDED};
        /* libmicrohttpd cannot close a connection on request, but it cleans up after a socket that has failed. */
        (void)shutdown(MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
                       SHUT_RDWR);
        if (q->queued) /* a stream may be asleep; any other request resumes when the cluster has answered */
            http_resume(h, q->connection);
    }
}
