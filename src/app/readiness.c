/* The notification protocol of systemd; see sd_notify(3). */
#include "app/readiness.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define EXTEND_MESSAGE    "EXTEND_TIMEOUT_USEC=90000000"
#define EXTEND_INTERVAL_S 1

static struct {
    int fd;
    struct sockaddr_un address;
    socklen_t address_len; /* 0 if no service manager listens. */
    pthread_t extender;
    bool has_extender;
    sem_t ready;
} manager;

static bool send_message(const char *text, int flags)
{
    ssize_t sent;
    do
        sent = sendto(manager.fd, text, strlen(text), flags | MSG_NOSIGNAL,
                      (const struct sockaddr *)&manager.address, manager.address_len);
    while (sent < 0 && errno == EINTR);
    return sent >= 0;
}

static void *extend_until_ready(void *arg)
{
    struct timespec next;
    do {
        (void)send_message(EXTEND_MESSAGE, MSG_DONTWAIT); /* The next message makes up for a lost one. */
        clock_gettime(CLOCK_MONOTONIC, &next);
        next.tv_sec += EXTEND_INTERVAL_S;
    } while (sem_clockwait(&manager.ready, CLOCK_MONOTONIC, &next) != 0);
    return arg;
}

/* The thread blocks all signals, so that their handlers keep running on the threads that expect them. */
static void start_extender(void)
{
    sigset_t all, before;
    sigfillset(&all);
    (void)sem_init(&manager.ready, 0, 0);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    manager.has_extender = pthread_create(&manager.extender, NULL, extend_until_ready, NULL) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

static void warn(const char *reason)
{
    fprintf(stderr, "%s: warning: cannot report readiness to NOTIFY_SOCKET: %s\n",
            program_invocation_short_name, reason);
}

void readiness_begin(void)
{
    const char *name = getenv("NOTIFY_SOCKET");
    if (!name || !*name)
        return;
    size_t len = strlen(name);
    if ((name[0] != '/' && name[0] != '@') || len > sizeof manager.address.sun_path) {
        warn("the name must begin with / or @, and have at most 108 bytes");
        return;
    }
    manager.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (manager.fd < 0) {
        warn(strerror(errno));
        return;
    }
    manager.address.sun_family = AF_UNIX;
    memcpy(manager.address.sun_path, name, len);
    if (name[0] == '@') /* An abstract name begins with a NUL byte. */
        manager.address.sun_path[0] = '\0';
    manager.address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    start_extender();
}

void readiness_report(void)
{
    if (!manager.address_len)
        return;
    if (manager.has_extender) {
        (void)sem_post(&manager.ready);
        (void)pthread_join(manager.extender, NULL);
    }
    /* This send may block: while a machine boots, systemd's queue can be full. */
    if (!send_message("READY=1", 0))
        warn(strerror(errno));
    close(manager.fd);
    manager.address_len = 0;
}
