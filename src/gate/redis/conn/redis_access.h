/* Access control for Redis connections: who is logged in, which clients a user may see, and the audit log. */
#ifndef GATE_REDIS_ACCESS_H
#define GATE_REDIS_ACCESS_H

#include "base/list.h"
#include "gate/audit.h"

/* All connections that have not authenticated share this memory, which is not part of --memory. */
#define ANONYMOUS_POOL_BYTES (8u << 20)
/* Buffers up to this size belong to the fixed cost of a connection, and are enough for a login. */
#define ANONYMOUS_FREE_BYTES 4096u

struct command;
struct redis;
struct redis_conn;

struct redis_session {
    uint64_t credential; /* of the user whose password the client gave; 0: none */
    struct audit_address address;
    struct list pool_link;
    size_t pool_bytes;
    struct list anonymous_link;
};

struct anonymous_pool {
    struct list conns; /* the oldest first */
    size_t bytes;
    struct list all; /* Every connection without a login, even if it holds no bytes; the oldest first. */
};

/* ---- redis_who.c ---- */

/* Call this when the socket has been accepted. */
void session_accepted(struct redis_conn *conn);

/* Returns to the identity of the connection's certificate, if it has one. */
void session_reset(struct redis_conn *conn);

/* A connection holds `bytes` now. Returns how many of them count against --memory: none before it has authenticated.
 * If the pool of those connections overflows, the oldest are closed. A closed connection must report 0. */
size_t session_charge(struct redis_conn *conn, size_t bytes);

/* Chooses the oldest connection without a login to make room for a new one, and logs that. The caller closes it. Returns
 * NULL if there is none. */
struct redis_conn *session_displace(struct redis *redis);

/* Closes the connections whose user has changed, or whose certificate is revoked. */
void redis_close_invalid_sessions(struct redis *redis);

/* Closes a connection without further replies. Safe while any command runs. */
void session_kill(struct redis_conn *conn);

void session_audit(const struct redis_conn *conn, enum audit_event event, struct audit_details details);

bool session_is_admin(const struct redis_conn *conn);
bool session_same_user(const struct redis_conn *a, const struct redis_conn *b);

/* Answers NOAUTH and returns false if the command needs a login. This comes before any check of its arguments. */
bool command_authenticated(struct command *c);

/* Logs an administrative command such as "script|flush". For other roles, answers NOPERM and returns false. */
bool command_require_admin(struct command *c, const char *name);

/* An operator is an admin without a key prefix, and so may see the commands of all users. */
bool session_is_operator(const struct redis_conn *conn);
bool command_require_operator(struct command *c, const char *name);

/* ---- redis_notify.c ---- */

/* For a gateway whose certificate is revoked: closes the subscribers, and fails the subscriptions that are still starting. */
void redis_end_subscriptions(struct redis *redis);

/* ---- redis_clients.c ---- */

/* Whether `conn` may know that `other` exists. */
bool client_is_visible(const struct redis_conn *conn, const struct redis_conn *other);

/* Whether `conn` may have its invalidation messages sent to `target`. */
bool client_may_redirect(const struct redis_conn *conn, const struct redis_conn *target);

void run_client_kill(struct command *c);

#endif
