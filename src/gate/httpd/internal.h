/* What the files of the HTTP server share. */
#ifndef GATE_HTTPD_INTERNAL_H
#define GATE_HTTPD_INTERNAL_H

#include <gnutls/abstract.h>

#include "gate/httpd/drain.h"
#include "gate/httpd/server.h"
#include "gate/httpd/slots.h"

#define HTTPD_MOUNTS_MAX    2u
#define HTTP_HEADER_SESSION "Gureum-Session"

struct httpd {
    struct gate *gate;
    struct MHD_Daemon *daemon;
    uv_poll_t poll;
    uv_timer_t timer;
    uv_prepare_t prepare;
    struct list requests;
    struct http_slots slots;
    struct http_drain drain;
    struct http_mount {
        const struct http_route *routes;
        void *context;
    } mounts[HTTPD_MOUNTS_MAX];
    uint32_t mount_count;
    bool resumed;   /* libmicrohttpd has to be run before the loop sleeps */
    bool is_closed; /* No further request may run. */
};

/* libmicrohttpd's socket context of a connection. */
struct http_connection {
    struct http_slot *slot;
    struct http_drain_socket socket;
};

/* Returns NULL if the connection has been hung up for lack of memory. */
static inline struct http_connection *http_connection_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static inline const struct sockaddr *http_client_address(const struct http_request *q)
{
    return MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
}

/* ---- The steps of a request, in their order. Each may answer it, which skips the others. ---- */

/* Checks that the name that was called, and the page that calls, are ours. Returns the target's path, or NULL. */
const char *http_may_ask(struct http_request *q, const char *method, const char *target);

/* Sets q->route, q->context and q->rest, and checks the query. */
bool http_find_route(struct http_request *q, const char *method, const char *path);

/* Checks the password and the user's rights from the headers alone. Afterwards the request has a response, or its
 * state is SESSION_ADMITTED, or it is SESSION_CHECKING and http_continue will be called. */
void http_admit(struct http_request *q);

/* Runs the route of an admitted request whose body is complete, within the session of its token if it has one. */
void http_run(struct http_request *q);

/* ---- response.c ---- */

void http_continue(struct http_request *q);
void http_audit(struct http_request *q, enum audit_event event, struct bytes user,
                struct audit_details details);

/* ---- tls.c ---- */

gnutls_certificate_retrieve_function3 http_certificate;
void http_forget_certificate(void);
void http_expect_tls(struct MHD_Connection *connection);

#endif
