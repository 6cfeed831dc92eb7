/* See supervisor.h. */
#include "cmd/kvcli/lock/supervisor.h"

#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/kvcli/lock/ending.h"

#define IMPATIENCE_MAX 3u /* Some programs that run others pass one signal on twice. */

static const int PASSED_ON[] = {SIGHUP,  SIGINT,  SIGQUIT,  SIGTERM, SIGUSR1,
                                SIGUSR2, SIGALRM, SIGWINCH, SIGTSTP};
static const int OWN[] = {SIGCHLD, SIGCONT, SIGTTIN, SIGTTOU};

/* Lets a blocked signal have its default effect. `target` is kvcli's pid, or 0 for its whole job. */
static void suffer(pid_t target, int number)
{
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    (void)kill(target, number);
    (void)pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    (void)pthread_sigmask(SIG_BLOCK, &one, NULL);
}

/* Returns false at once if the kernel refuses the stop, as it does in an orphaned process group. */
static bool stop_until_continued(pid_t target, int number)
{
    sigset_t pending;
    suffer(target, number);
    return sigpending(&pending) == 0 && sigismember(&pending, SIGCONT);
}

static bool is_active(const struct supervisor *s)
{
    return s->state == SUPERVISOR_RUNNING || s->state == SUPERVISOR_DRAINING;
}

static void note_cause(struct supervisor *s, enum supervisor_cause cause)
{
    if (s->cause == CAUSE_NONE)
        s->cause = group_was_ended(&s->group) ? CAUSE_DEADLINE : cause;
}

static void finish(struct supervisor *s)
{
    s->state = SUPERVISOR_FINISHED;
    uv_timer_stop(&s->timer);
    (void)terminal_take(&s->terminal, s->group.id);
    if (s->guard.pid > 0) /* The group's number is free now, and the guard must not signal its next owner. */
        (void)kill(s->guard.pid, SIGKILL);
    s->on_finished(s->arg);
}

static void on_timer(uv_timer_t *timer);

static void advance(struct supervisor *s)
{
    if (!is_active(s))
        return;
    if (s->state == SUPERVISOR_DRAINING && !group_is_alive(&s->group)) {
        finish(s);
        return;
    }
    uint64_t next_ms = group_enforce(&s->group, s->wanted_ms), now_ms = group_now_ms();
    uint64_t pause_ms = next_ms > now_ms ? next_ms - now_ms : 0;
    if (pause_ms > GROUP_POLL_MS && (s->state == SUPERVISOR_DRAINING || next_ms == ENDING_NEVER))
        pause_ms = GROUP_POLL_MS;
    uv_timer_start(&s->timer, on_timer, pause_ms, 0);
}

static void on_timer(uv_timer_t *timer)
{
    advance(timer->data);
}

static void end_because(struct supervisor *s, enum supervisor_cause cause)
{
    if (s->state == SUPERVISOR_FINISHED)
        return;
    note_cause(s, cause);
    s->wanted_ms = 0;
    if (s->state == SUPERVISOR_WAITING)
        finish(s);
    advance(s);
}

void supervisor_end(struct supervisor *s)
{
    end_because(s, CAUSE_ORDERED);
}

void supervisor_allow(struct supervisor *s, uint64_t deadline_ms, uint64_t token)
{
    if (group_set_deadline(&s->group, deadline_ms) && s->state == SUPERVISOR_WAITING) {
        s->state = SUPERVISOR_RUNNING;
        s->started = true;
        guard_arm(&s->guard);
        if (!s->terminal.shared)
            (void)terminal_give(&s->terminal, s->group.id);
        group_start(&s->group, token);
    }
    advance(s);
}

static void continue_command(struct supervisor *s)
{
    s->stop_passed_on = false;
    /* A command whose lease has run out during the stop must not run again. */
    (void)group_enforce(&s->group, s->wanted_ms);
    if (!s->terminal.shared)
        (void)terminal_give(&s->terminal, s->group.id);
    group_signal(&s->group, SIGCONT);
}

static void on_command_stopped(struct supervisor *s, int number)
{
    bool needs_terminal = number == SIGTTIN || number == SIGTTOU;
    switch (
        terminal_stop_reaction(number, terminal_foreground(&s->terminal, s->group.id), s->stop_passed_on)) {
    case STOP_IGNORE: return;
    case STOP_GIVE_TERMINAL: (void)terminal_give(&s->terminal, s->group.id); break;
    case STOP_KVCLI:
        (void)terminal_take(&s->terminal, s->group.id);
        if (stop_until_continued(getpid(), SIGTSTP))
            return;
        break;
    case STOP_JOB:
        (void)terminal_take(&s->terminal, s->group.id);
        if (stop_until_continued(0, needs_terminal ? number : SIGTSTP))
            return;
        if (needs_terminal)
            end_because(s, CAUSE_NO_TERMINAL);
        break;
    }
    continue_command(s);
}

static void on_leader(struct supervisor *s, int status)
{
    if (WIFSTOPPED(status)) {
        if (s->state == SUPERVISOR_RUNNING)
            on_command_stopped(s, WSTOPSIG(status));
    } else if (s->state == SUPERVISOR_RUNNING) {
        uint64_t linger_ms = group_now_ms() + SUPERVISOR_LINGER_MS;
        /* The guard's death kills the command, which may be reaped first. */
        bool killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
        note_cause(s, killed && !guard_answers(&s->guard) ? CAUSE_HELPER_DIED : CAUSE_EXITED);
        s->state = SUPERVISOR_DRAINING;
        s->wait_status = status;
        s->had_terminal = terminal_foreground(&s->terminal, s->group.id) == FOREGROUND_COMMAND;
        s->wanted_ms = s->wanted_ms < linger_ms ? s->wanted_ms : linger_ms;
    } else {
        end_because(s, CAUSE_HELPER_DIED);
    }
}

static void on_guard(struct supervisor *s, int status)
{
    if (WIFSTOPPED(status)) {
        (void)kill(s->guard.pid, SIGCONT);
        return;
    }
    s->guard.pid = 0;
    end_because(s, CAUSE_HELPER_DIED);
}

/* As a subreaper, kvcli also reaps the command's orphans. */
static void reap(struct supervisor *s)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;)
        if (pid == s->group.id)
            on_leader(s, status);
        else if (pid == s->guard.pid)
            on_guard(s, status);
}

/* Another process of the job has tried to use the terminal, and the kernel has stopped the job for that. */
static void on_job_needs_terminal(struct supervisor *s, int number)
{
    (void)terminal_take(&s->terminal, s->group.id);
    if (terminal_foreground(&s->terminal, s->group.id) == FOREGROUND_JOB) {
        s->terminal.shared = true;
        (void)kill(0, SIGCONT);
    } else if (s->state == SUPERVISOR_RUNNING) {
        s->stop_passed_on = true;
        group_signal(&s->group, SIGTSTP);
    } else {
        (void)stop_until_continued(getpid(), number);
    }
}

static void on_request_to_end(struct supervisor *s, int number)
{
    s->received = number;
    if (is_active(s))
        group_signal(&s->group, number);
    else if (++s->impatience == IMPATIENCE_MAX)
        suffer(getpid(), number);
    else
        end_because(s, CAUSE_INTERRUPTED);
    /* A stopped command would keep the signal pending, and the lock with it. */
    if (is_active(s) && (number == SIGTERM || number == SIGINT || number == SIGHUP))
        continue_command(s);
}

static void on_signal(struct supervisor *s, int number)
{
    switch (number) {
    case SIGCHLD: reap(s); break;
    case SIGTTIN:
    case SIGTTOU: on_job_needs_terminal(s, number); break;
    case SIGCONT:
        if (is_active(s))
            continue_command(s);
        break;
    case SIGWINCH:
        if (is_active(s))
            group_signal(&s->group, number);
        break;
    case SIGTSTP:
        s->stop_passed_on = s->state == SUPERVISOR_RUNNING;
        if (s->stop_passed_on)
            group_signal(&s->group, number);
        else
            (void)stop_until_continued(getpid(), number);
        break;
    default: on_request_to_end(s, number);
    }
}

static void on_signals(uv_poll_t *poll, int status, int events)
{
    struct supervisor *s = poll->data;
    struct signalfd_siginfo info;
    (void)status;
    (void)events;
    while (read(s->signal_fd, &info, sizeof info) == sizeof info)
        on_signal(s, (int)info.ssi_signo);
    advance(s);
}

/* A signal that kvcli was told to ignore, as by nohup, stays ignored. */
static int take_signals(struct inherited_signals *inherited)
{
    sigset_t taken;
    sigemptyset(&taken);
    for (size_t i = 0; i < sizeof OWN / sizeof *OWN; i++)
        sigaddset(&taken, OWN[i]);
    for (size_t i = 0; i < sizeof PASSED_ON / sizeof *PASSED_ON; i++) {
        struct sigaction now;
        if (sigaction(PASSED_ON[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            sigaddset(&taken, PASSED_ON[i]);
    }
    (void)sigaction(SIGCHLD, &(struct sigaction){.sa_handler = SIG_DFL}, &inherited->child);
    (void)sigprocmask(SIG_BLOCK, &taken, &inherited->mask);
    return signalfd(-1, &taken, SFD_NONBLOCK | SFD_CLOEXEC);
}

bool supervisor_init(struct supervisor *s, char **argv, uint64_t ttl_ms)
{
    struct inherited_signals inherited;
    *s = (struct supervisor){.wanted_ms = ENDING_NEVER, .group.token_fd = -1, .guard.fd = -1};
    terminal_init(&s->terminal);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    s->signal_fd = take_signals(&inherited);
    return s->signal_fd >= 0 && group_init(&s->group, argv, ttl_ms, &inherited) &&
           guard_init(&s->guard, &s->group, &s->terminal);
}

void supervisor_deinit(struct supervisor *s)
{
    guard_deinit(&s->guard);
    group_deinit(&s->group);
    if (!s->started && s->group.id > 0)
        (void)waitpid(s->group.id, NULL, 0);
    terminal_deinit(&s->terminal);
    if (s->signal_fd >= 0)
        close(s->signal_fd);
}

int supervisor_open(struct supervisor *s, uv_loop_t *loop, void (*on_finished)(void *arg), void *arg)
{
    int rc = uv_poll_init(loop, &s->signals, s->signal_fd);
    if (rc != 0)
        return rc;
    s->on_finished = on_finished;
    s->arg = arg;
    uv_timer_init(loop, &s->timer);
    s->signals.data = s->timer.data = s;
    (void)uv_poll_start(&s->signals, UV_READABLE, on_signals);
    return 0;
}

void supervisor_close(struct supervisor *s)
{
    uv_close((uv_handle_t *)&s->signals, NULL);
    uv_close((uv_handle_t *)&s->timer, NULL);
}

int supervisor_exit_status(const struct supervisor *s)
{
    if (s->started && WIFEXITED(s->wait_status))
        return WEXITSTATUS(s->wait_status);
    int number = s->started ? WTERMSIG(s->wait_status) : s->received;
    if (number == s->received && (number == SIGINT || number == SIGTERM || number == SIGHUP))
        suffer(getpid(), number);
    else if (number == SIGINT && s->had_terminal) /* Ctrl-C has missed the script that runs kvcli. */
        suffer(0, number);
    return 128 + number;
}
