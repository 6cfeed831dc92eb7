#include "sim/explain/trial.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "sim/explain/journal.h"

/* A run is in an endless loop if virtual time stands still for this much processor time. The checkers also work
 * while virtual time stands still, so the limit grows with the number of operations. */
#define STALL_MS         600u
#define STALL_OPS_PER_MS 10u
#define EXIT_ENDLESS     97

struct report {
    struct outcome outcome;
    bool finished;
};

struct watchers {
    struct focus_finder *finder;
    struct recorder *recorder;
    uint64_t now_us;
};

static atomic_bool time_advanced;

/* Set only in the child process. */
static struct {
    struct report *report;
    struct focus_finder *finder;
} running;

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

static void on_event(const struct sim_event *event, void *arg)
{
    struct watchers *watchers = arg;
    if (event->at_us != watchers->now_us)
        atomic_store_explicit(&time_advanced, true, memory_order_relaxed);
    watchers->now_us = event->at_us;
    focus_finder_observe(watchers->finder, event);
    if (watchers->recorder)
        recorder_observe(watchers->recorder, event);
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

static void prepare_child(const struct run_config *config, uint64_t limit_ms, int output)
{
    static const int defaults[] = {SIGABRT, SIGVTALRM, SIGINT, SIGTERM};
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++)
        (void)signal(defaults[i], SIG_DFL);
    KV_ASSERT(dup2(output, STDOUT_FILENO) >= 0 && dup2(output, STDERR_FILENO) >= 0);
    (void)signal(SIGPROF, on_stall_check);
    set_timer(ITIMER_PROF, STALL_MS + config->ops / STALL_OPS_PER_MS);
    set_timer(ITIMER_VIRTUAL, limit_ms);
}

static void take_evidence(const char *story, struct outcome *out)
{
    static const char MARK[] = "\n  > ";
    for (const char *line = strstr(story, MARK); line; line = strstr(line, MARK)) {
        size_t used = strlen(out->evidence);
        line += strlen(MARK);
        (void)snprintf(out->evidence + used, sizeof out->evidence - used, "%.*s\n", (int)strcspn(line, "\n"),
                       line);
    }
}

static void run_child(struct run_config config, struct journal *journal, struct report *report)
{
    struct outcome *outcome = &report->outcome;
    struct watchers watchers = {.finder = focus_finder_create(&outcome->focus),
                                .recorder = journal ? recorder_create(journal) : NULL};
    running.report = report;
    running.finder = watchers.finder;
    config.log = NULL;
    config.observer = (struct sim_observer){on_event, &watchers};
    struct run_result result;
    run_seed(&config, &result);
    if (result.invariant) {
        const char *story = (const char *)result.story.data;
        (void)snprintf(outcome->invariant, sizeof outcome->invariant, "%s", result.invariant);
        (void)snprintf(outcome->detail, sizeof outcome->detail, "%.*s", (int)strcspn(story, "\n"), story);
        take_evidence(story, outcome);
    }
    report->finished = true;
    run_result_deinit(&result);
    recorder_destroy(watchers.recorder);
    focus_finder_destroy(watchers.finder);
}

void trial_end_by_contract(const char *detail, const struct bytes *subject)
{
    if (!running.report)
        return;
    struct outcome *outcome = &running.report->outcome;
    (void)snprintf(outcome->invariant, sizeof outcome->invariant, "contract");
    (void)snprintf(outcome->detail, sizeof outcome->detail, "%s", detail);
    if (subject)
        focus_finder_blame(running.finder, *subject);
    running.report->finished = true;
    _exit(0);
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

void trial_run(const struct run_config *config, struct journal *journal, uint64_t limit_ms,
               struct outcome *out)
{
    struct report *report = trial_share(sizeof *report);
    int descriptor = memfd_create("kvsim-output", 0);
    FILE *output = descriptor >= 0 ? fdopen(descriptor, "r") : NULL;
    KV_ASSERT(output);
    (void)fflush(NULL);
    pid_t child = fork();
    KV_ASSERT(child >= 0);
    if (child == 0) {
        prepare_child(config, limit_ms, descriptor);
        run_child(*config, journal, report);
        _exit(0);
    }
    int status = 0;
    while (waitpid(child, &status, 0) < 0)
        KV_ASSERT(errno == EINTR);
    *out = report->outcome;
    if (!report->finished)
        judge_death(status, output, out);
    (void)fclose(output);
    trial_unshare(report, sizeof *report);
}

/* The length of the text before the first digit. Times and node numbers differ between runs of the same failure. */
static size_t constant_part(const char *text)
{
    return strcspn(text, "0123456789");
}

bool trial_same_failure(const struct outcome *a, const struct outcome *b)
{
    if (strcmp(a->invariant, b->invariant) != 0)
        return false;
    if (strcmp(a->invariant, "assertion") == 0)
        return strcmp(a->detail, b->detail) == 0;
    if (strcmp(a->invariant, "scenario") == 0 || strcmp(a->invariant, "crash") == 0 ||
        strcmp(a->invariant, "contract") == 0)
        return strncmp(a->detail, b->detail, constant_part(a->detail)) == 0;
    return (a->focus.epoch != 0) == (b->focus.epoch != 0);
}
