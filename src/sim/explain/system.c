#include "sim/explain/system.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "sim/explain/explain.h"

#define EXIT_ENDLESS 97

static atomic_bool time_advanced;

void *trial_share(size_t size)
{
    void *memory =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    KV_ASSERT(memory != MAP_FAILED);
    return memory;
}

void trial_unshare(void *memory, size_t size)
{
    KV_ASSERT(munmap(memory, size) == 0);
}

void system_note_progress(void)
{
    atomic_store_explicit(&time_advanced, true, memory_order_relaxed);
}

static void on_stall_check(int number)
{
    (void)number;
    if (!atomic_exchange(&time_advanced, false))
        _exit(EXIT_ENDLESS);
}

static void set_timer(unsigned which, uint64_t ms)
{
    struct timeval period = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};
    KV_ASSERT(setitimer(which, &(struct itimerval){period, period}, NULL) == 0);
}

static void prepare_child(uint64_t stall_ms, uint64_t limit_ms, int output)
{
    static const int defaults[] = {SIGABRT, SIGVTALRM, SIGINT, SIGTERM};
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++)
        (void)signal(defaults[i], SIG_DFL);
    KV_ASSERT(dup2(output, STDOUT_FILENO) >= 0 && dup2(output, STDERR_FILENO) >= 0);
    (void)signal(SIGPROF, on_stall_check);
    set_timer(ITIMER_PROF, stall_ms);
    set_timer(ITIMER_VIRTUAL, limit_ms);
}

/* Takes the line of an assertion or a sanitizer from the child's output, and returns whether there is one. Otherwise
 * the last line is taken. */
static bool read_last_words(FILE *output, struct outcome *out)
{
    char line[sizeof out->detail];
    bool diagnosed = false;
    (void)fseek(output, 0, SEEK_SET);
    while (fgets(line, sizeof line, output)) {
        line[strcspn(line, "\n")] = '\0';
        const char *assertion = strstr(line, "event=assertion_failed at=");
        if (assertion) {
            (void)snprintf(out->invariant, sizeof out->invariant, "assertion");
            (void)snprintf(out->detail, sizeof out->detail, "an assertion failed at %s",
                           strstr(assertion, "at=") + 3);
            return true;
        }
        bool is_diagnosis = strstr(line, "Sanitizer: ") || strstr(line, "runtime error: ");
        if (line[0] && (is_diagnosis || !diagnosed))
            memcpy(out->detail, line, sizeof line);
        diagnosed = diagnosed || is_diagnosis;
    }
    return diagnosed;
}

static void judge_death(int status, FILE *output, struct outcome *out)
{
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGVTALRM)
        return;
    (void)snprintf(out->invariant, sizeof out->invariant, "crash");
    (void)snprintf(out->detail, sizeof out->detail, "the program ended: %s",
                   WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it called exit");
    /* A sanitizer can take so long over its report that the run seems to stall. */
    if (read_last_words(output, out) || !WIFEXITED(status) || WEXITSTATUS(status) != EXIT_ENDLESS)
        return;
    (void)snprintf(out->invariant, sizeof out->invariant, "endless");
    (void)snprintf(out->detail, sizeof out->detail, "at %.3f ms a function did not return",
                   (double)out->focus.at_us / 1e3);
}

void system_run_child(void (*work)(void *arg), void *arg, uint64_t stall_ms, uint64_t limit_ms,
                      struct child_report *report)
{
    int descriptor = memfd_create("kvsim-output", 0);
    FILE *output = descriptor >= 0 ? fdopen(descriptor, "r") : NULL;
    KV_ASSERT(output);
    (void)fflush(NULL);
    pid_t child = fork();
    KV_ASSERT(child >= 0);
    if (child == 0) {
        prepare_child(stall_ms, limit_ms, descriptor);
        work(arg);
        _exit(0);
    }
    int status = 0;
    while (waitpid(child, &status, 0) < 0)
        KV_ASSERT(errno == EINTR);
    if (!report->finished)
        judge_death(status, output, &report->outcome);
    (void)fclose(output);
}

/* The effort is measured in CPU time, so that a busy machine gets the same result as an idle one. */
uint64_t system_spent_ms(void)
{
    struct tms spent;
    (void)times(&spent);
    clock_t ticks = spent.tms_utime + spent.tms_stime + spent.tms_cutime + spent.tms_cstime;
    return (uint64_t)ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
}

/* The path may name a device or a link, so the page is written in place while interrupts wait. */
bool kvsim_write_page(const char *path, const struct buf *page)
{
    sigset_t interrupts, before;
    sigemptyset(&interrupts);
    sigaddset(&interrupts, SIGINT);
    sigaddset(&interrupts, SIGTERM);
    sigprocmask(SIG_BLOCK, &interrupts, &before);
    FILE *file = fopen(path, "w");
    bool written = file && fwrite(page->data, 1, page->len, file) == page->len;
    written = file && fclose(file) == 0 && written;
    sigprocmask(SIG_SETMASK, &before, NULL);
    return written;
}
