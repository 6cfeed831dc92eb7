/* HTTP Basic, and what each user may do. Over TLS the browser's user name and password come with every request. */
#include <string.h>

#include "base/base64.h"
#include "gate/http/http_access.h"
#include "gate/http/http_slots.h"
#include "gate/http/session_header.h"
#include "gate/word.h"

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
    if (!gate_asks_who(q->gate) || q->route->permission == PERMIT_PUBLIC) {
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
    if (q->route->permission == PERMIT_ADMIN_ACTION)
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
