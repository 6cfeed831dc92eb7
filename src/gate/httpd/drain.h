/* Decides when a stopping HTTP server may exit. A server that closes a kept connection races with the client's next request, so
 * it is better to answer that request with "Connection: close". The server therefore waits for connections
 *
 *   - that were in use within the last HTTP_DRAIN_QUIET_MS, since their next request is likely to be on its way, or
 *   - whose client has not acknowledged all output. If input reaches a closed socket, the kernel discards that output.
 *
 * The server itself waits for the requests that have begun, and its caller limits the time of the stop. */
#ifndef GATE_HTTPD_DRAIN_H
#define GATE_HTTPD_DRAIN_H

#include <stdint.h>

#include "base/list.h"

#define HTTP_DRAIN_QUIET_MS 500u

struct http_drain_socket {
    struct list link;
    int fd;
    uint64_t used_ms; /* When the connection was opened, or its last request ended. */
};

struct http_drain {
    bool has_begun;
    struct list open;      /* The server owns these sockets. */
    struct list lingering; /* Duplicates of sockets that the server has closed during the stop. */
};

void http_drain_init(struct http_drain *d);
void http_drain_deinit(struct http_drain *d);

void http_drain_opened(struct http_drain *d, struct http_drain_socket *s, int fd, uint64_t now_ms);

/* To be called before the server closes the descriptor. */
void http_drain_closing(struct http_drain *d, struct http_drain_socket *s);

/* Closes the lingering sockets that are done, and returns whether no connection needs the server any more. */
bool http_drain_poll(struct http_drain *d, uint64_t now_ms);

#endif
