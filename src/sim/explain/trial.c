#include "sim/explain/trial.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "sim/explain/journal.h"
#include "sim/explain/system.h"

/* A run is in an endless loop if virtual time stands still for this much processor time. The checkers also work
 * while virtual time stands still, so the limit grows with the number of operations. */
#define STALL_MS         600u
#define STALL_OPS_PER_MS 10u

struct trial {
    const struct run_config *config;
    struct journal *journal;
    struct child_report *report;
};

struct watchers {
    struct focus_finder *finder;
    struct recorder *recorder;
    uint64_t now_us;
};

/* Set only in the child process. */
static struct {
    struct child_report *report;
    struct focus_finder *finder;
} running;

static void on_event(const struct sim_event *event, void *arg)
{
    struct watchers *watchers = arg;
    if (event->at_us != watchers->now_us)
        system_note_progress();
    watchers->now_us = event->at_us;
    focus_finder_observe(watchers->finder, event);
    if (watchers->recorder)
        recorder_observe(watchers->recorder, event);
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

static void run_child(void *arg)
{
    const struct trial *trial = arg;
    struct run_config config = *trial->config;
    struct child_report *report = trial->report;
    struct outcome *outcome = &report->outcome;
    struct watchers watchers = {.finder = focus_finder_create(&outcome->focus),
                                .recorder = trial->journal ? recorder_create(trial->journal) : NULL};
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

void trial_run(const struct run_config *config, struct journal *journal, uint64_t limit_ms,
               struct outcome *out)
{
    struct child_report *report = trial_share(sizeof *report);
    system_run_child(run_child, &(struct trial){config, journal, report},
                     STALL_MS + config->ops / STALL_OPS_PER_MS, limit_ms, report);
    *out = report->outcome;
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
