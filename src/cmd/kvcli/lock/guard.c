/* See guard.h. */
#include "cmd/kvcli/lock/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/kvcli/lock/ending.h"

#define ANSWER_MS 1000

/* Makes a pipe whose closing kills the group. When one end of a pipe is closed, the kernel signals the owner of the other end.
 * Both ends are set up, because a dying process closes them in an unspecified order. */
static bool open_kill_switch(int ends[2], pid_t group)
{
    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    for (int i = 0; i < 2; i++)
        if (fcntl(ends[i], F_SETOWN, -group) != 0 || fcntl(ends[i], F_SETSIG, SIGKILL) != 0 ||
            fcntl(ends[i], F_SETFL, O_ASYNC) != 0)
            return false;
    return true;
}

/* Sleeps until `until_ms`, or until kvcli asks for an answer or dies. Returns whether kvcli is dead. The timeout of poll would
 * not count the time for which the machine sleeps. */
static bool sleep_until(int timer_fd, uint64_t until_ms, int kvcli_fd)
{
    struct itimerspec at = {.it_value = {(time_t)(until_ms / 1000), (long)(until_ms % 1000) * 1000000 + 1}};
    struct pollfd fds[] = {{.fd = timer_fd, .events = POLLIN}, {.fd = kvcli_fd, .events = POLLIN}};
    if (timerfd_settime(timer_fd, TFD_TIMER_ABSTIME, &at, NULL) != 0)
        _exit(EXIT_FAILURE);
    char byte;
    if (poll(fds, 2, -1) <= 0 || !fds[1].revents)
        return false;
    return read(kvcli_fd, &byte, 1) != 1 || send(kvcli_fd, &byte, 1, MSG_NOSIGNAL) != 1;
}

[[noreturn]] static void watch(struct group *group, const struct terminal *terminal, int kvcli_fd,
                               int timer_fd)
{
    sigset_t all;
    char armed;
    sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)prctl(PR_SET_NAME, "kv-lock-guard"); /* `killall kvcli` then leaves the command its grace. */
    if (read(kvcli_fd, &armed, 1) != 1)
        _exit(EXIT_SUCCESS);
    uint64_t next_ms;
    do
        next_ms = group_enforce(group, ENDING_NEVER);
    while (next_ms != ENDING_NEVER && !sleep_until(timer_fd, next_ms, kvcli_fd));
    while (next_ms != ENDING_NEVER && group_is_alive(group)) { /* kvcli is dead. */
        uint64_t poll_ms = group_now_ms() + GROUP_POLL_MS;
        next_ms = group_enforce(group, 0);
        (void)sleep_until(timer_fd, next_ms < poll_ms ? next_ms : poll_ms, -1);
    }
    terminal_take(terminal, group->id);
    _exit(EXIT_SUCCESS);
}

bool guard_init(struct guard *guard, struct group *group, const struct terminal *terminal)
{
    int ends[2] = {-1, -1}, kill_switch[2] = {-1, -1};
    int timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    bool ready = timer_fd >= 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0 &&
                 open_kill_switch(kill_switch, group->id);
    pid_t pid = ready ? fork() : -1;
    if (pid == 0) {
        close(ends[0]);
        close(group->token_fd);
        watch(group, terminal, ends[1], timer_fd);
    }
    *guard = (struct guard){.pid = pid > 0 ? pid : 0, .fd = ends[0]};
    const int of_guard[] = {timer_fd, ends[1], kill_switch[0], kill_switch[1]};
    for (size_t i = 0; i < sizeof of_guard / sizeof *of_guard; i++)
        if (of_guard[i] >= 0)
            close(of_guard[i]);
    return pid > 0 && setpgid(pid, pid) == 0;
}

void guard_arm(const struct guard *guard)
{
    /* The send fails only if the guard is dead, and then the group is dead too. */
    (void)send(guard->fd, "", 1, MSG_NOSIGNAL);
}

bool guard_answers(const struct guard *guard)
{
    struct pollfd answer = {.fd = guard->fd, .events = POLLIN};
    char byte;
    if (send(guard->fd, "", 1, MSG_NOSIGNAL) != 1)
        return false;
    /* A guard that is too slow to answer still has its socket open. */
    return poll(&answer, 1, ANSWER_MS) != 1 || read(guard->fd, &byte, 1) == 1;
}

void guard_deinit(struct guard *guard)
{
    if (guard->pid > 0) {
        (void)kill(guard->pid, SIGKILL);
        (void)waitpid(guard->pid, NULL, 0);
    }
    if (guard->fd >= 0)
        close(guard->fd);
}
