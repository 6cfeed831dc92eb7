#include "app/output.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char buffer[16 << 10]; /* glibc takes no size without one */
static const char *name;
static int lost_status;
static int lost_errno; /* of the first write that failed, where it was seen */

/* libuv's sockets need SIGPIPE ignored, so a closed pipe shows by the error alone. */
static bool reader_left(void)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    return lost_errno == EPIPE || (poll(&out, 1, 0) == 1 && (out.revents & POLLERR));
}

bool output_flush(void)
{
    bool before = ferror(stdout), now = fflush(stdout) != 0;
    if (now && !lost_errno)
        lost_errno = errno;
    return !before && !now;
}

static void last_look(void)
{
    bool lost = !output_flush(), quiet = lost && reader_left();
    if (close(STDOUT_FILENO) != 0 && !lost) { /* some file systems tell only now */
        lost = true;
        lost_errno = errno;
    }
    if (!lost)
        return;
    if (quiet) {
        signal(SIGPIPE, SIG_DFL);
        raise(SIGPIPE);
    }
    fprintf(stderr, "%s: standard output: %s\n", name,
            lost_errno ? strerror(lost_errno) : "not all of it could be written");
    _exit(lost_status);
}

void output_set_failure_status(int status)
{
    lost_status = status;
}

int output_failure_status(void)
{
    return lost_status;
}

void output_guard(const char *program, int status)
{
    name = program;
    lost_status = status;
    /* The first file or socket opened would take the place of a descriptor that is closed, and get our text.
     */
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
    /* What fits is written by output_flush, which sees why that fails: --help, which argp prints, too. */
    if (!isatty(STDOUT_FILENO))
        (void)setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
    atexit(last_look);
}
