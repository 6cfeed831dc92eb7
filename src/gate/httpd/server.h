/* The HTTP server, on which the API (gate/http/) and the web page (gate/lab/) mount their routes. It knows neither.
 * libmicrohttpd has no thread of its own here: the loop runs it when its sockets are ready.
 *
 *     server.c    the listener, and the life of a request
 *     request.c   reads a request, finds its route, and refuses requests from other sites
 *     auth.c      passwords, the route's permission (permission.h), and session tokens
 *     response.c  responses and errors
 *     drain.c     the connections for which a stop waits
 *     tls.c       the certificate, and clients that do not speak TLS
 */
#ifndef GATE_HTTPD_SERVER_H
#define GATE_HTTPD_SERVER_H

#include "gate/httpd/handler.h"

/* Returns 0 or an error of libuv. If the error's own text is not enough, `why` is set. */
int httpd_start(struct gate *g, struct httpd **out, const char **why);

/* Adds a table of routes, whose last entry has no method. The handlers receive `context` in http_request.context. */
void httpd_mount(struct httpd *h, const struct http_route *routes, void *context);

/* Accepts no further connection. The open connections are still served, and each closes after its next response. */
void httpd_stop(struct httpd *h);

/* To be polled after httpd_stop. Returns whether an exit would cut neither a request nor a busy connection. */
bool httpd_stopped(struct httpd *h);

/* Refuses every request that has not run yet. The loop still runs while libkv closes, and must begin no write then. */
void httpd_close(struct httpd *h);

void httpd_destroy(struct httpd *h); /* The contexts of the routes must outlive this call. */

/* Closes the connections of unfinished requests, such as streams, whose user has changed. */
void httpd_close_invalid_sessions(struct httpd *h);

/* Reads the key and certificate for future connections. On failure, returns false and keeps the previous ones. */
bool httpd_read_certificate(const char *dir);

#endif
