/* See dial.h. */
#include "net/stream/dial.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"

enum dial_state { DIAL_RESOLVING, DIAL_CONNECTING, DIAL_OVER };

struct attempt {
    uv_tcp_t tcp;
    uv_connect_t connect;
};

struct dial {
    enum dial_state state;
    struct names *names;
    const char *host;
    uint16_t port;
    dial_fn *done;
    void *arg;
    struct names_waiter waiter;
    uv_timer_t timer;
    struct names_answer answer;
    uint32_t begun, failed; /* Of the attempts. */
    uint32_t handles;       /* The timer and the sockets that libuv has not closed yet. */
    struct attempt attempts[NAMES_ADDRS_MAX];
};

static void on_closed(uv_handle_t *handle)
{
    struct dial *d = handle->data;
    if (--d->handles == 0)
        free(d);
}

void dial_cancel(struct dial *d)
{
    KV_ASSERT(d->state != DIAL_OVER);
    d->state = DIAL_OVER;
    list_remove(&d->waiter.link);
    names_rotate(d->names, d->host, d->port, d->begun);
    uv_close((uv_handle_t *)&d->timer, on_closed);
    for (uint32_t i = 0; i < d->begun; i++)
        uv_close((uv_handle_t *)&d->attempts[i].tcp, on_closed);
}

static void finish(struct dial *d, int socket)
{
    dial_cancel(d);
    d->done(socket, d->arg);
}

/* libuv cannot move a socket from one handle to another. */
static int duplicate(const uv_tcp_t *tcp)
{
    uv_os_fd_t fd = -1;
    (void)uv_fileno((const uv_handle_t *)tcp, &fd);
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return copy < 0 ? uv_translate_sys_error(errno) : copy;
}

static void on_timer(uv_timer_t *timer);

static void attempt_failed(struct dial *d, int error)
{
    if (++d->failed == d->answer.count)
        finish(d, error);
    else if (d->begun < d->answer.count)
        (void)uv_timer_start(&d->timer, on_timer, 0, 0);
}

static void on_connect(uv_connect_t *connect, int status)
{
    struct attempt *a = container_of(connect, struct attempt, connect);
    struct dial *d = a->tcp.data;
    if (d->state == DIAL_OVER)
        return;
    if (status < 0)
        attempt_failed(d, status);
    else
        finish(d, duplicate(&a->tcp));
}

static void begin_attempt(struct dial *d)
{
    KV_ASSERT(d->begun < d->answer.count);
    const struct sockaddr *to = (const struct sockaddr *)&d->answer.addrs[d->begun];
    struct attempt *a = &d->attempts[d->begun++];
    (void)uv_tcp_init(d->names->loop, &a->tcp);
    uv_unref((uv_handle_t *)&a->tcp);
    a->tcp.data = d;
    d->handles++;
    (void)uv_timer_stop(&d->timer);
    if (d->begun < d->answer.count)
        (void)uv_timer_start(&d->timer, on_timer, DIAL_STAGGER_MS, 0);
    int rc = uv_tcp_connect(&a->connect, &a->tcp, to, on_connect);
    if (rc < 0)
        attempt_failed(d, rc);
}

static void resolve(struct dial *d)
{
    list_remove(&d->waiter.link);
    int rc = names_resolve(d->names, d->host, d->port, &d->answer);
    if (rc == KV_E_AGAIN) { /* If the lookup hangs, the timer finds the old addresses. */
        list_push_back(&d->names->waiters, &d->waiter.link);
        (void)uv_timer_start(&d->timer, on_timer, NAMES_PATIENCE_US / 2000, 0);
    } else if (rc == KV_OK) {
        d->state = DIAL_CONNECTING;
        begin_attempt(d);
    } else {
        finish(d, d->answer.error);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct dial *d = timer->data;
    if (d->state == DIAL_RESOLVING)
        resolve(d);
    else
        begin_attempt(d);
}

static void on_lookup(struct names_waiter *w)
{
    resolve(container_of(w, struct dial, waiter));
}

struct dial *dial_start(struct names *names, const char *host, uint16_t port, dial_fn *done, void *arg)
{
    struct dial *d = calloc(1, sizeof *d);
    if (!d)
        return NULL;
    d->names = names;
    d->host = host;
    d->port = port;
    d->done = done;
    d->arg = arg;
    d->waiter.wake = on_lookup;
    d->handles = 1;
    names_doubt(names, host, port);
    (void)uv_timer_init(names->loop, &d->timer);
    uv_unref((uv_handle_t *)&d->timer);
    d->timer.data = d;
    (void)uv_timer_start(&d->timer, on_timer, 0, 0);
    return d;
}
