/* The gateway's credentials while it runs: its certificates, the revocation list and the users. When they change, the
 * connections that depend on a withdrawn credential are closed. */
#ifndef GATE_ACCESS_H
#define GATE_ACCESS_H

#include <uv.h>

#include "gate/audit.h"
#include "gate/list_poll.h"
#include "gate/logins.h"

struct gate;

struct gate_access {
    struct audit audit;
    struct list_poll poll;
    struct logins *logins; /* NULL: there is no users file */
    uv_timer_t timer;      /* looks for changed files once per second */
    uv_signal_t hangup;
    uint64_t expiry_logged_ms;
};

/* Reads the credentials and starts watching them. A failure is logged. */
int access_start(struct gate *g);
void access_destroy(struct gate *g);

/* As logins_check, against the current users file. The gateway must have one. */
void access_login(struct gate *g, const char *host, struct bytes name, struct bytes password, login_fn done,
                  void *arg);

#endif
