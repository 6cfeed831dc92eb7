/* The audit log of a gateway: failed logins, denied and refused requests, flushes and administrative actions. Every line names the
 * user and the client's address. Each kind of event has its own rate limit, so that a flood of one kind hides no other. */
#ifndef GATE_AUDIT_H
#define GATE_AUDIT_H

#include <sys/socket.h>

#include "base/bytes.h"
#include "base/log.h"

#define AUDIT_ADDRESS_BYTES 64u
#define AUDIT_DISPLACED "closed, because the connection limit is reached and this client has not logged in"

enum audit_event {
    AUDIT_HANDSHAKE_FAILED,
    AUDIT_LOGIN_FAILED,
    AUDIT_UNAUTHENTICATED, /* a request without credentials */
    AUDIT_DENIED,
    AUDIT_ACCESS_ENDED, /* a connection was closed because its credentials are no longer valid */
    AUDIT_FLUSHED,
    AUDIT_ADMIN,
    AUDIT_OVERLOADED,
    AUDIT_UNSUPPORTED,
    AUDIT_UNKNOWN,
    AUDIT_EVENTS,
};

struct audit {
    const struct log *log;
    struct log_rate rates[AUDIT_EVENTS];
};

struct audit_address {
    char host[AUDIT_ADDRESS_BYTES];
    char text[AUDIT_ADDRESS_BYTES + 8]; /* HOST:PORT, with an IPv6 host in brackets */
};

/* NULL gives "?:0". */
struct audit_address audit_address(const struct sockaddr *address);

/* `user` may be any bytes that a client sent. `details` holds further fields, formatted with audit_details. */
void audit_write(struct audit *audit, enum audit_event event, struct bytes user, const char *address,
                 const char *details);

struct audit_details {
    char text[512];
};

/* Formats fields as log_line does: text between the format's own quotes is escaped. */
struct audit_details audit_details(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Call this once per second. It reports suppressed lines when no later line of their kind has done so. */
void audit_flush(struct audit *audit);

#endif
