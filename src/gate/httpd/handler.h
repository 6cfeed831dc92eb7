/* What the handler of an HTTP route needs: the request, and the functions that answer it. A handler answers once, immediately
 * or later. The connection is suspended until then. */
#ifndef GATE_HTTPD_HANDLER_H
#define GATE_HTTPD_HANDLER_H

#include <jansson.h>
#include <microhttpd.h>

#include "base/list.h"
#include "gate/gate.h"
#include "gate/httpd/permission.h"

/* The message of a get that found nothing, while too few homes have said so. */
#define HTTP_UNPROVEN "not found on the replicas that answered; a replica that is down may have the key"

#define HTTP_NO_MEMORY "the gateway has run out of memory (kvgate --memory); retry later"

struct httpd;
struct http_request;

/* What a route does with the header Gureum-Session (kv_session.h). */
enum http_token_use { TOKEN_IGNORED, TOKEN_USED, TOKEN_REFUSED };

struct http_route {
    const char *method; /* GET serves HEAD too. */
    const char *path; /* If it ends with a slash, the remainder of the request's path is http_request.rest. */
    enum http_permission permission;
    void (*run)(struct http_request *q);
    const char *name;  /* The label in metrics and in the audit log. */
    const char *takes; /* The query's parameters, each between spaces. NULL leaves the query unchecked. */
    enum http_token_use token;
    const char *policy; /* The Content-Security-Policy. With NULL, a browser runs and loads nothing. */
};

/* Every request carries its own password, so a session lasts for one request. */
struct http_session {
    enum { SESSION_NEW, SESSION_CHECKING, SESSION_ADMITTED, SESSION_ENDED } state;
    uint64_t credential; /* of the user; 0: none */
};

struct http_request {
    struct gate *gate;
    struct httpd *server;
    struct MHD_Connection *connection;
    const struct http_route *route;
    void *context;   /* See httpd_mount. */
    struct buf rest; /* The path after the route's part, without escapes. */
    struct buf body;
    struct identity who;           /* Only if gate_asks_who. */
    struct kv_session *kv_session; /* NULL without a session token. */

    /* For the handler's use. */
    struct buf match, none_match; /* If-Match and If-None-Match. */
    void *state;                  /* From malloc. The server frees it, and the two buffers. */
    struct list waits;            /* A link for a queue, which the request must leave before its answer. */

    /* The server's state. */
    struct list link;
    struct http_session session;
    struct MHD_Response *response;
    size_t response_bytes; /* Counted against --memory until the request is over. */
    unsigned status;
    bool reading_body, asked, suspended, queued;
    uint64_t begun_us;
};

/* ---- reading: request.c ---- */

/* A value of the query, without its escapes, in `out`; false: it is not there. */
bool http_argument(struct http_request *q, const char *name, struct buf *out);

/* The same as a number; `otherwise` if it is not there. False after an answer. */
bool http_number(struct http_request *q, const char *name, uint64_t most, uint64_t otherwise, uint64_t *out);

const char *http_request_header(const struct http_request *q, const char *name); /* NULL: none */

/* The same of one that may come in several lines, which then are one list. False: there is none. */
bool http_field(struct http_request *q, const char *name, struct buf *out);

bool http_is_from_here(const struct http_request *q); /* from this machine */

bool http_is_stopping(const struct http_request *q); /* Whether httpd_stop has been called. */

/* ---- answering: response.c ---- */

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
void http_fail(struct http_request *q, int status, const char *message, const struct kv_result *r);
void http_header(struct http_request *q, const char *name, const char *value); /* after an answer */
void http_number_header(struct http_request *q, const char *name, uint64_t value);

/* An answer without an end, which `read` gives piece by piece (libmicrohttpd's MHD_ContentReaderCallback). With nothing to
 * say it suspends the connection, until http_resume. */
void http_answer_stream(struct http_request *q, const char *type, MHD_ContentReaderCallback read,
                        MHD_ContentReaderFreeCallback gone, void *arg);
void http_resume(struct httpd *h, struct MHD_Connection *connection);

/* Logs that the request was refused for lack of rights. An answer with the status 403 does so by itself. */
void http_audit_denial(struct http_request *q);

#endif
