/* HTTP Basic, and what each user may do. Over TLS the browser's user name and password come with every request. */
#include <string.h>

#include "gate/http/http.h"
#include "gate/word.h"

static int digit_of(uint8_t c)
{
    static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const char *at = c ? strchr(DIGITS, c) : NULL;
    return at ? (int)(at - DIGITS) : -1;
}

/* Base64, as far as it is that. */
static int decode(const char *text, struct buf *out)
{
    uint32_t bits = 0;
    int rc = KV_OK;
    for (uint32_t count = 1; digit_of((uint8_t)*text) >= 0 && rc == KV_OK; text++, count++) {
        bits = bits << 6 | (uint32_t)digit_of((uint8_t)*text);
        if (count % 4 != 1)
            rc = buf_append_byte(out, (uint8_t)(bits >> (2 * (3 - (count + 3) % 4))));
    }
    return rc;
}

/* The page's orders, and its load, are for those who may change the cluster. */
static bool may(const struct http_request *q)
{
    const struct http_route *r = q->route;
    const struct identity *who = &q->who;
    bool writes = strcmp(r->method, "GET") != 0;
    struct buf prefix = {0};
    if (r->run == http_get_many)
        return who->role >= IDENTITY_READER; /* each key is looked at there, */
    if (r->run == http_renew && q->body.len)
        return who->role >= IDENTITY_WRITER; /* and there */
    if (strcmp(r->method, "POST") == 0 || r->run == http_lab)
        return who->role >= IDENTITY_ADMIN;
    if (r->run == http_list || r->run == http_follow || r->run == http_renew) {
        bool inside = http_argument((struct http_request *)(uintptr_t)q, "prefix", &prefix) || !*who->prefix;
        inside &= bytes_starts_with(buf_bytes(&prefix), bytes_str(who->prefix));
        buf_deinit(&prefix);
        return inside && who->role >= (writes ? IDENTITY_WRITER : IDENTITY_READER);
    }
    if (r->run == http_get || r->run == http_put || r->run == http_delete || r->run == http_copies)
        return identity_may(who, writes, buf_bytes(&q->rest));
    return who->role >= IDENTITY_READER;
}

static void refuse(struct http_request *q, unsigned status, const char *why)
{
    http_answer_json(q, status, json_pack("{s:s, s:s}", "status", "not_permitted", "message", why));
    if (status == MHD_HTTP_UNAUTHORIZED)
        http_header(q, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Basic realm=\"gureum\", charset=\"UTF-8\"");
}

static void on_checked(const struct identity *who, const char *why, void *arg)
{
    struct http_request *q = arg;
    if (!who) {
        refuse(q, MHD_HTTP_UNAUTHORIZED, why);
        return;
    }
    q->who = *who;
    if (may(q))
        q->route->run(q);
    else
        refuse(q, MHD_HTTP_FORBIDDEN, "this user lacks permission for this request");
}

void http_let_in(struct http_request *q)
{
    const char *said = http_request_header(q, MHD_HTTP_HEADER_AUTHORIZATION);
    char address[64] = "?";
    struct buf text = {0};
    if (!gate_asks_who(q->gate) || q->route->run == http_health || q->route->run == http_ready) {
        q->route->run(q);
        return;
    }
    (void)uv_ip_name(MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr,
                     address, sizeof address);
    bool basic = said && strncasecmp(said, "Basic ", 6) == 0 && decode(said + 6, &text) == KV_OK;
    const uint8_t *colon = text.len ? memchr(text.data, ':', text.len) : NULL;
    if (!basic || !colon || !q->gate->users)
        refuse(q, MHD_HTTP_UNAUTHORIZED, "authentication required: send a user name and password");
    else
        users_check(q->gate->users, q->gate->loop, address, bytes_of(text.data, (size_t)(colon - text.data)),
                    bytes_of(colon + 1, text.len - (size_t)(colon - text.data) - 1), on_checked, q);
    buf_deinit(&text);
}
