/* Responses: their common headers, their share of --memory, and the status codes of libkv's errors. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gate/httpd/internal.h"
#include "kv_session.h"
#include "report/json.h"

#define SMALL_RESPONSE_BYTES 65536u      /* A response up to this size is never refused. */
#define STREAM_BLOCK_BYTES   (16u << 10) /* written at once */

static const char *const SAFE_HEADERS[][2] = {
    {"X-Content-Type-Options", "nosniff"},
    {"Cache-Control", "no-store"},
};

/* Values are what users put there: no browser takes one for a page or a script. */
static const char VALUE_POLICY[] = "default-src 'none'; sandbox";

void http_audit(struct http_request *q, enum audit_event event, struct bytes user,
                struct audit_details details)
{
    struct audit_address address = audit_address(http_client_address(q));
    audit_write(&q->gate->access.audit, event, user, address.text, details.text);
}

void http_audit_denial(struct http_request *q)
{
    http_audit(q, AUDIT_DENIED, bytes_str(q->who.name), audit_details("request=\"%s\"", q->route->name));
}

void http_continue(struct http_request *q)
{
    if (q->suspended)
        http_resume(q->server, q->connection);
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
    http_header(q, "Content-Security-Policy", q->route && q->route->policy ? q->route->policy : VALUE_POLICY);
    if (q->kv_session) {
        char token[KV_SESSION_TOKEN_BYTES];
        kv_session_token(q->kv_session, token);
        http_header(q, HTTP_HEADER_SESSION, token);
    }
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
           MHD_create_response_from_buffer(body.len, (void *)body.data, MHD_RESPMEM_MUST_COPY));
}

void http_answer_stream(struct http_request *q, const char *type, MHD_ContentReaderCallback read,
                        MHD_ContentReaderFreeCallback gone, void *arg)
{
    answer(q, MHD_HTTP_OK, type,
           MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_BLOCK_BYTES, read, arg, gone));
}

void http_resume(struct httpd *h, struct MHD_Connection *connection)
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

void http_number_header(struct http_request *q, const char *name, uint64_t value)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    http_header(q, name, text);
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
    json_t *fields = r ? json_pack("{s:i, s:i, s:i, s:i, s:b}", "asked", r->asked, "acked", r->acked,
                                   "needed", r->needed, "reachable", r->reachable, "unknown", r->unknown)
                       : NULL;
    if (r && status == KV_E_NOT_FOUND)
        json_object_set_new(fields, "proven", json_boolean(r->proven));
    http_fail_with(q, status, unproven ? HTTP_UNPROVEN : message, fields);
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
