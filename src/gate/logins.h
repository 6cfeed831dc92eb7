/* Password checks. scrypt takes about 50 ms and 16 MiB on purpose, so it runs in the thread pool, and this module decides
 * whose turn it is. These rules keep one client from using up the threads:
 *
 *     - A host occupies at most one thread.
 *     - A password that has been verified is recognised by its HMAC, without scrypt.
 *     - After a wrong password, further guesses for that user from that host are refused for 250 ms, doubling
 *       up to 32 s. The HMAC shortcut is closed during that time, except for a host from which the user has
 *       already logged in.
 *     - Repeating the same wrong password does not extend the wait, so an outdated client does not lock out
 *       its neighbours.
 *     - All unknown names that are waiting share one hash. They take about as long as a wrong password, but
 *       delay no real user.
 *
 * A session ends when its user's line in the users file changes (users.h). Closing the connection is simpler
 * and safer than adjusting each subscription, blocked command and transaction to new rights. */
#ifndef GATE_LOGINS_H
#define GATE_LOGINS_H

#include <uv.h>

#include "gate/users.h"

#define LOGINS_WORKERS 2u /* half of libuv's pool; name lookups need it too */

struct logins;

/* NULL: out of memory. */
struct logins *logins_create(uv_loop_t *loop, struct users *users);
/* Call this only after the loop has finished all work requests. */
void logins_destroy(struct logins *l);

/* Forgets all failed logins, which may have been judged by entries that have changed since. */
void logins_forget_failures(struct logins *l);

struct login_result {
    const struct user *user; /* NULL: the login failed */
    struct bytes name;       /* as the client gave it, cut off after the longest valid name */
    const char *why;         /* of a failure */
    bool is_unavailable;     /* The gateway cannot know yet, so the client should try another one. */
};

/* Calls `done` once, either immediately or later. The arguments need not outlive the call. */
typedef void (*login_fn)(const struct login_result *result, void *arg);
void logins_check(struct logins *l, const char *host, struct bytes name, struct bytes password, login_fn done,
                  void *arg);

#endif
