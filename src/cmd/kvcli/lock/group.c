/* See group.h. */
#include "cmd/kvcli/lock/group.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "app/os_clock.h"
#include "cmd/kvcli/lock/ending.h"
#include "cmd/kvcli/lock/program.h"

struct group_times {
    _Atomic uint64_t deadline_ms, terminated_ms;
};

uint64_t group_now_ms(void)
{
    return os_clock_us(CLOCK_BOOTTIME) / 1000;
}

[[noreturn]] static void lead(int token_fd, char **argv, const struct inherited_signals *signals)
{
    uint64_t token;
    char text[24];
    (void)prctl(PR_SET_NAME, "kv-lock-command");
    if (recv(token_fd, &token, sizeof token, MSG_WAITALL) != sizeof token)
        _exit(EXIT_FAILURE);
    (void)snprintf(text, sizeof text, "%" PRIu64, token);
    (void)sigaction(SIGCHLD, &signals->child, NULL);
    (void)sigprocmask(SIG_SETMASK, &signals->mask, NULL);
    if (setenv(GROUP_TOKEN_VARIABLE, text, 1) == 0)
        execvp(argv[0], argv);
    _exit(program_refuse(argv[0], errno));
}

bool group_init(struct group *g, char **argv, uint64_t ttl_ms, const struct inherited_signals *signals)
{
    int ends[2];
    *g = (struct group){.token_fd = -1, .ttl_ms = ttl_ms};
    void *shared = mmap(NULL, sizeof *g->times, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        return false;
    g->times = shared;
    g->times->terminated_ms = ENDING_NEVER;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    g->token_fd = ends[0];
    g->id = fork();
    if (g->id == 0) {
        close(ends[0]);
        lead(ends[1], argv, signals);
    }
    close(ends[1]);
    return g->id > 0 && setpgid(g->id, g->id) == 0;
}

void group_deinit(struct group *g)
{
    if (g->token_fd >= 0)
        close(g->token_fd);
    if (g->times)
        (void)munmap(g->times, sizeof *g->times);
}

static struct ending ending_of(const struct group *g, uint64_t wanted_ms)
{
    return (struct ending){.ttl_ms = g->ttl_ms,
                           .deadline_ms = g->times->deadline_ms,
                           .wanted_ms = wanted_ms,
                           .terminated_ms = g->times->terminated_ms};
}

bool group_set_deadline(struct group *g, uint64_t deadline_ms)
{
    g->times->deadline_ms = deadline_ms;
    struct ending e = ending_of(g, ENDING_NEVER);
    return ending_signal(&e, group_now_ms()) == 0;
}

void group_start(struct group *g, uint64_t token)
{
    /* The send fails only if the leader is dead, which SIGCHLD reports. */
    (void)send(g->token_fd, &token, sizeof token, MSG_NOSIGNAL);
}

void group_signal(const struct group *g, int number)
{
    (void)kill(-g->id, number);
}

uint64_t group_enforce(struct group *g, uint64_t wanted_ms)
{
    struct ending e = ending_of(g, wanted_ms);
    uint64_t now_ms = group_now_ms(), never = ENDING_NEVER;
    int number = ending_signal(&e, now_ms);
    /* Many programs skip their cleanup at a second SIGTERM, so only one of kvcli and the guard sends it. */
    bool first = number && atomic_compare_exchange_strong(&g->times->terminated_ms, &never, now_ms);
    if (number == SIGKILL) {
        group_signal(g, SIGKILL);
        return ENDING_NEVER;
    }
    if (first) {
        group_signal(g, SIGTERM);
        group_signal(g, SIGCONT);
    }
    e = ending_of(g, wanted_ms);
    return ending_next_ms(&e);
}

bool group_was_ended(const struct group *g)
{
    return g->times->terminated_ms != ENDING_NEVER;
}

/* A process whose first thread has exited is shown as a zombie, although its other threads run. */
static bool is_zombie(int proc_fd, const char *pid)
{
    char path[NAME_MAX + sizeof "/status"], text[4096];
    (void)snprintf(path, sizeof path, "%s/status", pid);
    int fd = openat(proc_fd, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t len = read(fd, text, sizeof text - 1);
    close(fd);
    text[len > 0 ? len : 0] = 0;
    return strstr(text, "\nState:\tZ") && strstr(text, "\nThreads:\t1\n");
}

/* A zombie stays in the group for as long as a parent outside the group neglects it. */
static bool has_only_zombies(const struct group *g)
{
    DIR *proc = opendir("/proc");
    if (!proc)
        return false;
    bool zombies = false, others = false;
    for (const struct dirent *entry; !others && (entry = readdir(proc)) != NULL;) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && getpgid(pid) == g->id)
            *(is_zombie(dirfd(proc), entry->d_name) ? &zombies : &others) = true;
    }
    closedir(proc);
    return zombies && !others;
}

bool group_is_alive(const struct group *g)
{
    if (kill(-g->id, 0) != 0 && errno == ESRCH)
        return false;
    if (!group_was_ended(g) || !has_only_zombies(g))
        return true;
    group_signal(g, SIGKILL); /* The listing of /proc may have missed a process that was forked meanwhile. */
    return false;
}
