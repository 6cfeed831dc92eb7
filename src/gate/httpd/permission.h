/* Who may use an HTTP route. Each route declares one of these permissions. */
#ifndef GATE_HTTPD_PERMISSION_H
#define GATE_HTTPD_PERMISSION_H

#include "net/tls/identity.h"

enum http_permission {
    PERMIT_NOBODY,   /* The default, so that a route without a declaration is refused. */
    PERMIT_PUBLIC,   /* The route needs no password. */
    PERMIT_ANY_USER, /* The route reveals nothing about stored keys. */
    PERMIT_READ_KEY, /* The request's key must be inside the user's prefix. */
    PERMIT_WRITE_KEY,
    PERMIT_READ_PREFIX, /* The query's prefix must be inside the user's prefix. */
    PERMIT_BODY_KEYS,   /* The handler checks each key of the body. */
    PERMIT_WRITE_MANY, /* The handler checks each key of the body. Without a body, the query's prefix counts. */
    PERMIT_READ_ALL,   /* The route reports on the keys and requests of all users. */
    PERMIT_ADMIN,      /* The user must be an administrator without a prefix. */
    PERMIT_ADMIN_ACTION, /* Like PERMIT_ADMIN, and the request goes into the audit log. */
};

/* The keys that a request names. */
struct http_target {
    struct bytes key, prefix;
    bool has_body;
};

bool http_permits(enum http_permission permission, const struct identity *who, struct http_target target);

#endif
