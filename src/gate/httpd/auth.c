/* HTTP Basic, what each user may do, and session tokens. Over TLS the browser's user name and password come with every request. */
#include <string.h>

#include "base/base64.h"
#include "gate/httpd/internal.h"
#include "kv_session.h"

static bool may(struct http_request *q, bool has_body)
{
    struct buf prefix = {0};
    if (!http_argument(q, "prefix", &prefix))
        buf_clear(&prefix);
    struct http_target target = {buf_bytes(&q->rest), buf_bytes(&prefix), has_body};
    bool permitted = http_permits(q->route->permission, &q->who, target);
    buf_deinit(&prefix);
    return permitted;
}

static void refuse(struct http_request *q, unsigned status, const char *why)
{
    http_answer_json(q, status, json_pack("{s:s, s:s}", "status", "not_permitted", "message", why));
    if (status == MHD_HTTP_UNAUTHORIZED)
        http_header(q, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Basic realm=\"gureum\", charset=\"UTF-8\"");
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
    if (r->is_unavailable) {
        http_fail(q, KV_E_NO_NODE, r->why, NULL);
        return;
    }
    if (!r->user) {
        http_audit(q, AUDIT_LOGIN_FAILED, r->name,
                   audit_details("request=\"%s\" text=\"%s\"", q->route->name, r->why));
        refuse(q, MHD_HTTP_UNAUTHORIZED, r->why);
        return;
    }
    q->who = r->user->who;
    http_slot_logged_in(http_connection_of(q->connection)->slot);
    if (!authorise(q, true))
        return;
    q->session = (struct http_session){SESSION_ADMITTED, r->user->credential};
    http_continue(q);
}

void http_admit(struct http_request *q)
{
    const char *header = http_request_header(q, MHD_HTTP_HEADER_AUTHORIZATION);
    struct buf text = {0};
    if (!gate_asks_who(q->gate) || q->route->permission == PERMIT_PUBLIC) {
        q->session.state = SESSION_ADMITTED;
        return;
    }
    q->session.state = SESSION_CHECKING;
    const char *digits = header && strncasecmp(header, "Basic ", 6) == 0 ? header + 6 : NULL;
    bool basic = digits && base64_take(&digits, &text) == KV_OK;
    const uint8_t *colon = text.len ? memchr(text.data, ':', text.len) : NULL;
    if (basic && colon && q->gate->users) {
        struct audit_address address = audit_address(http_client_address(q));
        size_t name_len = (size_t)(colon - text.data);
        access_login(q->gate, address.host, bytes_of(text.data, name_len),
                     bytes_of(colon + 1, text.len - name_len - 1), on_checked, q);
    } else {
        http_audit(q, AUDIT_UNAUTHENTICATED, bytes_str(""), audit_details("request=\"%s\"", q->route->name));
        refuse(q, MHD_HTTP_UNAUTHORIZED, "authentication required: send a user name and password");
    }
    password_forget(text.data, text.len);
    buf_deinit(&text);
}

/* ---- the session token (kv_session.h), whose update response.c returns ---- */

/* Answers the request if its token cannot be used. */
static void open_session(struct http_request *q)
{
    struct buf token = {0};
    /* Two headers are joined by a comma, which no token contains. */
    (void)http_field(q, HTTP_HEADER_SESSION, &token);
    int rc = buf_append_byte(&token, '\0');
    rc = rc == KV_OK ? kv_session_open((const char *)token.data, &q->kv_session) : rc;
    buf_deinit(&token);
    if (rc == KV_E_INVALID)
        http_fail(q, rc,
                  HTTP_HEADER_SESSION " must be '" KV_SESSION_NEW
                                      "' or the unchanged token of an earlier response",
                  NULL);
    else if (rc != KV_OK)
        http_fail(q, rc, HTTP_NO_MEMORY, NULL);
    else if (!kv_session_within(q->kv_session, q->who.prefix, strlen(q->who.prefix)))
        http_fail(q, KV_E_NOT_PERMITTED, "the session token names keys outside this user's prefix", NULL);
}

static void run_in_session(struct http_request *q)
{
    enum http_token_use use = http_request_header(q, HTTP_HEADER_SESSION) ? q->route->token : TOKEN_IGNORED;
    if (use == TOKEN_REFUSED)
        http_fail(q, KV_E_INVALID,
                  "a session does not cover this route; omit the header " HTTP_HEADER_SESSION, NULL);
    else if (use == TOKEN_USED)
        open_session(q);
    if (q->response)
        return;
    gate_use_session(q->gate, q->kv_session);
    q->route->run(q);
    gate_use_session(q->gate, NULL);
}

/* ---- admitted requests ---- */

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
    http_audit(q, AUDIT_ADMIN, bytes_str(q->who.name),
               audit_details("request=\"%s\" query=\"%.200s\"", q->route->name,
                             query.len ? (char *)query.data : ""));
    buf_deinit(&query);
}

void http_run(struct http_request *q)
{
    /* The rights for /renew depend on whether a body came, which the headers of a chunked request do not tell. */
    if (q->session.credential && !authorise(q, q->body.len > 0))
        return;
    if (q->route->permission == PERMIT_ADMIN_ACTION)
        audit_action(q);
    run_in_session(q);
}

void httpd_close_invalid_sessions(struct httpd *h)
{
    list_each (it, &h->requests) {
        struct http_request *q = container_of(it, struct http_request, link);
        if (!q->session.credential || users_still_valid(q->gate->users, q->who.name, q->session.credential))
            continue;
        http_audit(q, AUDIT_ACCESS_ENDED, bytes_str(q->who.name),
                   audit_details("request=\"%s\" reason=user_changed", q->route->name));
        q->session = (struct http_session){.state = SESSION_ENDED};
        /* libmicrohttpd cannot close a connection on request, but it cleans up after a socket that has failed. */
        (void)shutdown(MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
                       SHUT_RDWR);
        if (q->queued) /* a stream may be asleep; any other request resumes when the cluster has answered */
            http_resume(h, q->connection);
    }
}
