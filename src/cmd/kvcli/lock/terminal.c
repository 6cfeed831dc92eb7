/* See terminal.h. */
#include "cmd/kvcli/lock/terminal.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

enum stop_reaction terminal_stop_reaction(int number, enum foreground foreground, bool passed_on)
{
    if (passed_on)
        return STOP_KVCLI;
    if (foreground == FOREGROUND_NO_TERMINAL)
        return STOP_IGNORE;
    if (number == SIGTTIN || number == SIGTTOU)
        return foreground == FOREGROUND_OTHER ? STOP_JOB : STOP_GIVE_TERMINAL;
    /* Some editors answer Ctrl-Z with SIGSTOP. */
    return foreground == FOREGROUND_COMMAND ? STOP_JOB : STOP_IGNORE;
}

static bool is_pipe(int fd)
{
    struct stat info;
    return fstat(fd, &info) == 0 && (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode));
}

void terminal_init(struct terminal *t)
{
    *t = (struct terminal){.fd = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NONBLOCK), .job = getpgrp()};
    t->shared = t->job != getpid() || is_pipe(STDOUT_FILENO) || is_pipe(STDERR_FILENO);
}

void terminal_deinit(struct terminal *t)
{
    if (t->fd >= 0)
        close(t->fd);
}

enum foreground terminal_foreground(const struct terminal *t, pid_t command)
{
    pid_t owner = t->fd >= 0 ? tcgetpgrp(t->fd) : -1;
    if (owner < 0)
        return FOREGROUND_NO_TERMINAL;
    return owner == command ? FOREGROUND_COMMAND : owner == t->job ? FOREGROUND_JOB : FOREGROUND_OTHER;
}

bool terminal_give(const struct terminal *t, pid_t command)
{
    return terminal_foreground(t, command) == FOREGROUND_JOB && tcsetpgrp(t->fd, command) == 0;
}

bool terminal_take(const struct terminal *t, pid_t command)
{
    return terminal_foreground(t, command) == FOREGROUND_COMMAND && tcsetpgrp(t->fd, t->job) == 0;
}
