/* The bridge's transport to a child process: the program student/run beside this executable. The child starts at the first
 * call, and must exit when its requests end. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "course/bridge/bridge.h"
#include "course/harness/student.h"
#include "kv_error.h"

#define PROGRAM     "/student/run"
#define REQUESTS_FD 3
#define REPLIES_FD  4
#define READ_BYTES  65536

static struct {
    pthread_mutex_t lock; /* A real node calls the solution from several threads. */
    pid_t pid;            /* 0 if no child is running */
    int requests;         /* a socket, to which a write can fail without SIGPIPE */
    int replies;          /* a pipe, because one socket for both directions causes needless wake-ups */
} child = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Each simulation for a diagram runs in a fork, which needs a solution of its own. */
static void disconnect(void)
{
    if (child.pid) {
        close(child.requests);
        close(child.replies);
    }
    child.pid = 0;
}

/* Waiting adds the child's CPU time to that of this process, where the grader reads it. Returns the wait status. */
static int stop_child(void)
{
    pid_t pid = child.pid;
    int status = 0;
    disconnect();
    while (pid && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return status;
}

static void stop_at_exit(void)
{
    pthread_mutex_lock(&child.lock);
    stop_child();
    pthread_mutex_unlock(&child.lock);
}

[[noreturn]] void __real__exit(int status);

/* A simulation's fork ends with _exit(), perhaps in a signal handler, and its CPU time counts towards the budget for shrinking. */
[[noreturn]] void __wrap__exit(int status)
{
    if (child.pid)
        kill(child.pid, SIGKILL);
    stop_child();
    __real__exit(status);
}

__attribute__((constructor)) static void register_handlers(void)
{
    KV_ASSERT(atexit(stop_at_exit) == 0 && pthread_atfork(NULL, NULL, disconnect) == 0);
}

static bool start_child(void)
{
    char path[PATH_MAX + sizeof PROGRAM] = "";
    int requests[2], replies[2];
    if (readlink("/proc/self/exe", path, PATH_MAX) <= 0 ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, requests) != 0 || pipe2(replies, O_CLOEXEC) != 0)
        return false;
    memcpy(strrchr(path, '/'), PROGRAM, sizeof PROGRAM);
    posix_spawn_file_actions_t actions;
    KV_ASSERT(posix_spawn_file_actions_init(&actions) == 0 &&
              posix_spawn_file_actions_adddup2(&actions, requests[0], REQUESTS_FD) == 0 &&
              posix_spawn_file_actions_adddup2(&actions, replies[1], REPLIES_FD) == 0);
    int error = posix_spawn(&child.pid, path, &actions, NULL, (char *[]){path, NULL}, (char *[]){NULL});
    posix_spawn_file_actions_destroy(&actions);
    close(requests[0]);
    close(replies[1]);
    child.requests = requests[1];
    child.replies = replies[0];
    return !error;
}

static bool send_line(struct bytes line)
{
    for (size_t sent = 0; sent < line.len;) {
        ssize_t count = send(child.requests, line.data + sent, line.len - sent, MSG_NOSIGNAL);
        if (count > 0)
            sent += (size_t)count;
        else if (errno != EINTR)
            return false;
    }
    return true;
}

static bool receive_line(struct buf *line)
{
    while (!line->len || line->data[line->len - 1] != '\n') {
        KV_ASSERT(buf_reserve(line, READ_BYTES) == KV_OK);
        /* NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): the lock pairs a request with its reply. */
        ssize_t count = read(child.replies, line->data + line->len, READ_BYTES);
        if (count > 0)
            line->len += (size_t)count;
        else if (count == 0 || errno != EINTR)
            return false;
    }
    return true;
}

void bridge_exchange(struct bytes request, struct buf *reply)
{
    pthread_mutex_lock(&child.lock);
    bool started = child.pid || start_child();
    bool answered = started && send_line(request) && receive_line(reply);
    int status = answered ? 0 : stop_child();
    pthread_mutex_unlock(&child.lock);
    if (WIFSIGNALED(status) && (WTERMSIG(status) == SIGXCPU || WTERMSIG(status) == SIGXFSZ))
        (void)raise(WTERMSIG(status)); /* The grader recognises a limit by its signal. */
    if (!answered)
        student_crash("crash", started ? "The solution's process ended before its function had returned."
                                       : "The solution's process cannot be started.");
}
