/* libkv in a program that has closed its standard descriptors, and what the program's children inherit. Each case is a new
 * process of this program, because libuv and libkv prepare a process only once. The parent runs the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "unit/client/client_shell.h"

/* A case exits with the low bits of the line that failed. */
#define REQUIRE(condition) ((condition) ? (void)0 : _exit(1 + __LINE__ % 250))
#define DESCRIPTORS_MAX    256

static const char *nodes;

static struct kv *connect_lazily(void)
{
    struct kv *kv = NULL;
    REQUIRE(kv_connect(&(struct kv_options){.nodes = nodes, .timeout_ms = PATIENT_MS}, &kv) == KV_OK);
    return kv;
}

static struct kv *put(struct kv *kv)
{
    REQUIRE(kv_put_wait(kv, "k", 1, "v", 1, NULL, NULL) == KV_OK);
    return kv;
}

static void close_stdio(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        (void)close(fd);
}

static void require_stdio_unusable(void)
{
    char byte = 0;
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        REQUIRE(write(fd, &byte, 1) < 0 && errno == EBADF);
        REQUIRE(read(fd, &byte, 1) < 0 && errno == EBADF);
    }
}

static int status_of(pid_t child)
{
    int status = -1;
    REQUIRE(waitpid(child, &status, 0) == child);
    return status;
}

static bool write_to_broken_pipe_fails(void)
{
    int ends[2];
    REQUIRE(pipe2(ends, O_CLOEXEC) == 0 && close(ends[0]) == 0);
    return write(ends[1], "x", 1) < 0 && errno == EPIPE;
}

static void closed_from_the_start(void)
{
    close_stdio();
    struct kv *kv = put(connect_lazily());
    require_stdio_unusable();
    kv_disconnect(kv);
}

static void closed_before_the_first_request(void)
{
    struct kv *kv = connect_lazily();
    close_stdio();
    put(kv);
    require_stdio_unusable();
    kv_disconnect(kv);
}

static void closed_around_a_fork(void)
{
    struct kv *kv = put(connect_lazily());
    close_stdio();
    pid_t child = fork();
    if (child == 0) {
        require_stdio_unusable();
        close_stdio();
        kv_disconnect(kv);
        kv_disconnect(put(connect_lazily()));
        REQUIRE(write_to_broken_pipe_fails());
        exit(0);
    }
    REQUIRE(status_of(child) == 0);
    kv_disconnect(kv);
}

/* Describes the signal state and the descriptors that a program gets if this process starts it. system() does not run the
 * handlers of pthread_atfork. */
static void describe_child(char *out, size_t size)
{
    char command[300];
    int ends[2];
    REQUIRE(pipe(ends) == 0 && dup2(ends[0], 8) == 8 && dup2(ends[1], 9) == 9);
    REQUIRE(close(ends[0]) == 0 && close(ends[1]) == 0);
    (void)snprintf(
        command, sizeof command,
        "i=0; while [ $i -lt %d ]; do [ -e /proc/$$/fd/$i ] && open=\"$open $i\"; i=$((i+1)); done; "
        "echo $open >&9; exec grep -E '^Sig(Ign|Blk)' /proc/self/status >&9",
        DESCRIPTORS_MAX);
    REQUIRE(system(command) == 0); /* NOLINT(bugprone-command-processor): the command is a constant. */
    memset(out, 0, size);
    REQUIRE(read(8, out, size - 1) > 0 && strstr(out, "SigIgn") && close(8) == 0 && close(9) == 0);
}

static void children_inherit_nothing(void)
{
    char before[1024];
    char after[1024];
    (void)close(STDIN_FILENO);
    describe_child(before, sizeof before);
    for (int i = 0; i < 7; i++) /* This keeps libkv from the descriptors 8 and 9. */
        REQUIRE(fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3) >= 0);
    struct kv *kv = put(connect_lazily());
    describe_child(after, sizeof after);
    REQUIRE(strcmp(before, after) == 0);
    kv_disconnect(kv);
}

static void sigpipe_ends_only_children(void)
{
    struct kv *kv = put(connect_lazily());
    REQUIRE(write_to_broken_pipe_fails() && write_to_broken_pipe_fails());
    pid_t child = fork();
    if (child == 0)
        _exit(write_to_broken_pipe_fails());
    int status = status_of(child);
    REQUIRE(WIFSIGNALED(status) && WTERMSIG(status) == SIGPIPE);
    kv_disconnect(kv);
    REQUIRE(write_to_broken_pipe_fails());
}

static void an_ignored_sigpipe_stays_ignored(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
    kv_disconnect(put(connect_lazily()));
    pid_t child = fork();
    if (child == 0)
        _exit(signal(SIGPIPE, SIG_IGN) != SIG_IGN);
    REQUIRE(status_of(child) == 0 && signal(SIGPIPE, SIG_IGN) == SIG_IGN);
}

static struct process_case {
    const char *name;
    void (*run)(void);
} CASES[] = {
    {"closed_from_the_start", closed_from_the_start},
    {"closed_before_the_first_request", closed_before_the_first_request},
    {"closed_around_a_fork", closed_around_a_fork},
    {"children_inherit_nothing", children_inherit_nothing},
    {"sigpipe_ends_only_children", sigpipe_ends_only_children},
    {"an_ignored_sigpipe_stays_ignored", an_ignored_sigpipe_stays_ignored},
};
#define CASE_COUNT (sizeof CASES / sizeof *CASES)

static void run_in_new_process(void **state)
{
    const struct process_case *c = *state;
    const char *address = options_for(WELL, "localhost").nodes;
    pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGPIPE, SIG_DFL);
        (void)execl("/proc/self/exe", "client_host_process_test", c->name, address, NULL);
        _exit(255);
    }
    assert_int_equal(status_of(child), 0);
}

int main(int argc, char **argv)
{
    struct CMUnitTest tests[CASE_COUNT];
    for (size_t i = 0; i < CASE_COUNT; i++) {
        if (argc == 3 && strcmp(argv[1], CASES[i].name) == 0) {
            nodes = argv[2];
            CASES[i].run();
            return 0;
        }
        tests[i] = (struct CMUnitTest){
            .name = CASES[i].name, .test_func = run_in_new_process, .initial_state = &CASES[i]};
    }
    (void)signal(SIGPIPE, SIG_IGN); /* The node may write to a case that has ended. */
    return cmocka_run_group_tests(tests, start_node, stop_node);
}
