/* See host_process.h. */
#include "client/shell/host_process.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

static pthread_once_t once = PTHREAD_ONCE_INIT;

/* open returns the lowest free number, so this cannot replace a descriptor that another thread has just opened. The root
 * directory exists in every chroot, unlike /dev/null. */
void host_process_reserve_stdio(void)
{
    int error = errno;
    int fd = open("/", O_PATH | O_CLOEXEC);
    while (fd >= 0 && fd <= STDERR_FILENO)
        fd = open("/", O_PATH | O_CLOEXEC);
    if (fd >= 0)
        (void)close(fd);
    errno = error;
}

/* exec resets a handler to the default action, whereas SIG_IGN would pass to every program that this one starts. */
static void on_sigpipe(int number)
{
    (void)number;
}

static bool sigpipe_is(void (*handler)(int))
{
    struct sigaction now;
    return sigaction(SIGPIPE, NULL, &now) == 0 && !(now.sa_flags & SA_SIGINFO) && now.sa_handler == handler;
}

/* A child cannot use its parent's handles. If it opens its own, it gets the handler again. */
static void restore_sigpipe(void)
{
    if (sigpipe_is(on_sigpipe))
        (void)signal(SIGPIPE, SIG_DFL);
}

/* In the child of a fork, libuv opens a pipe, which must not get the number of a standard descriptor either. */
static void watch_forks(void)
{
    (void)pthread_atfork(host_process_reserve_stdio, NULL, restore_sigpipe);
}

void host_process_survive_sigpipe(void)
{
    (void)pthread_once(&once, watch_forks);
    if (sigpipe_is(SIG_DFL))
        (void)sigaction(SIGPIPE, &(struct sigaction){.sa_handler = on_sigpipe, .sa_flags = SA_RESTART}, NULL);
}
