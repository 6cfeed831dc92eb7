/* See drain.h. */
#include "gate/httpd/drain.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define DISCARD_BYTES 16384u /* For each socket and poll. */

void http_drain_init(struct http_drain *d)
{
    d->has_begun = false;
    list_init(&d->open);
    list_init(&d->lingering);
}

static void release(struct http_drain_socket *s)
{
    list_remove(&s->link);
    (void)close(s->fd);
    free(s);
}

void http_drain_deinit(struct http_drain *d)
{
    list_each_safe (it, &d->lingering)
        release(container_of(it, struct http_drain_socket, link));
}

void http_drain_opened(struct http_drain *d, struct http_drain_socket *s, int fd, uint64_t now_ms)
{
    *s = (struct http_drain_socket){.fd = fd, .used_ms = now_ms};
    list_push_back(&d->open, &s->link);
}

static bool has_output(int fd)
{
    int bytes = 0;
    return ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

/* Without memory or a descriptor, the socket closes at once, as it does while the server runs. */
void http_drain_closing(struct http_drain *d, struct http_drain_socket *s)
{
    list_remove(&s->link);
    struct http_drain_socket *copy = d->has_begun && has_output(s->fd) ? calloc(1, sizeof *copy) : nullptr;
    if (!copy)
        return;
    copy->fd = fcntl(s->fd, F_DUPFD_CLOEXEC, 0);
    if (copy->fd >= 0)
        list_push_back(&d->lingering, &copy->link);
    else
        free(copy);
}

/* Unread input would turn the close into a reset. Returns false if no further input can come. */
static bool discard_input(int fd)
{
    char input[DISCARD_BYTES];
    ssize_t count = recv(fd, input, sizeof input, MSG_DONTWAIT);
    return count > 0 || (count < 0 && errno == EAGAIN);
}

bool http_drain_poll(struct http_drain *d, uint64_t now_ms)
{
    bool is_done = true;
    list_each_safe (it, &d->lingering) {
        struct http_drain_socket *s = container_of(it, struct http_drain_socket, link);
        if (discard_input(s->fd) && has_output(s->fd))
            is_done = false;
        else
            release(s);
    }
    list_each (it, &d->open) {
        const struct http_drain_socket *s = container_of(it, struct http_drain_socket, link);
        is_done = is_done && now_ms >= s->used_ms + HTTP_DRAIN_QUIET_MS && !has_output(s->fd);
    }
    return is_done;
}
