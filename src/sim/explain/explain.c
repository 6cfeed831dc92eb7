#include "sim/explain/explain.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sim/explain/guarantee.h"
#include "sim/explain/page.h"
#include "app/human.h"
#include "sim/describe.h"
#include "sim/scenarios/scenario.h"

#define FAULTS_PER_SECOND_MAX 20u /* bounds the size of a recorded plan, with a wide margin */

static size_t plan_size(uint32_t capacity)
{
    return sizeof(struct plan) + capacity * sizeof(struct plan_step);
}

static struct plan *share_plan(const struct run_config *config)
{
    uint32_t capacity = 3 * config->ops + FAULTS_PER_SECOND_MAX * config->seconds + 1000;
    struct plan *plan = trial_share(plan_size(capacity));
    *plan = (struct plan){.steps = (struct plan_step *)(plan + 1), .capacity = capacity};
    return plan;
}

void kvsim_plan_arguments(const struct plan *plan, struct buf *out)
{
    text_printf(out, " --timing %llu --plan '", (unsigned long long)plan->timing);
    struct buf text = {0};
    plan_format(plan, &text);
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\'')
            text_printf(out, "'\\''");
        else
            text_printf(out, "%c", text.data[i]);
    }
    buf_deinit(&text);
    text_printf(out, "'");
}

static void print_run_name(const struct run_config *config)
{
    printf("seed %llu%s%s: ", (unsigned long long)config->seed, config->scenario ? " " : "",
           config->scenario ? config->scenario->name : "");
}

static void print_explanation(const struct explanation *x)
{
    const struct outcome *outcome = &x->shrunk->outcome;
    print_run_name(x->config);
    printf("%s (%s)\n  %s\n", guarantee_of(outcome->invariant)->title, outcome->invariant, outcome->detail);
    for (uint32_t i = 0; i < x->remarks.count; i++)
        printf("  at %.3f ms: %s\n", (double)x->remarks.items[i].entry->at_us / 1e3,
               (const char *)x->remarks.items[i].text.data);
    struct buf text = {0};
    if (shrunk_has_plan(x->shrunk)) {
        shrink_describe_size(x->original, &text);
        text_printf(&text, " to ");
        shrink_describe_size(&x->shrunk->plan, &text);
        printf("  shrunk from %s in %u %s%s\n", (const char *)text.data, x->shrunk->runs,
               human_word(x->shrunk->runs, "run", "runs"),
               x->shrunk->end == SHRINK_MINIMAL ? "" : "; the time ran out");
    } else if (x->shrunk->end == SHRINK_NOT_REPRODUCED) {
        printf("  not shrunk: none of %u smaller runs failed in the same way\n", x->shrunk->runs);
    }
    buf_deinit(&text);
    if (x->replay)
        printf("  replay: %s\n", x->replay);
}

static void explain_failure(const struct run_config *config, const struct plan *original,
                            const struct outcome *failure, const struct explain_options *options,
                            struct buf *page)
{
    struct shrunk shrunk;
    shrink(config, original, failure, options->seconds, &shrunk);
    struct run_config drawn = *config;
    if (shrunk_has_plan(&shrunk))
        drawn.plan = &shrunk.plan;

    struct journal *journal = trial_share(sizeof *journal);
    journal->focus = shrunk.outcome.focus;
    journal->invariant = failure->invariant;
    struct outcome again;
    trial_run(&drawn, journal, 0, &again);

    struct buf replay = {0};
    if (options->command)
        text_printf(&replay, "%s", options->command);
    if (options->command && drawn.plan)
        kvsim_plan_arguments(drawn.plan, &replay);
    struct explanation x = {.config = config,
                            .original = original,
                            .shrunk = &shrunk,
                            .journal = journal,
                            .replay = (const char *)replay.data};
    x.selection = select_entries(journal, config->scenario != NULL);
    remarks_find(journal, &x.remarks);
    remarks_mark_offenders(&x.remarks, journal);
    page_write_failure(&x, page);
    print_explanation(&x);

    remarks_deinit(&x.remarks);
    buf_deinit(&replay);
    trial_unshare(journal, sizeof *journal);
    free(shrunk.plan.steps);
}

static int cannot_write(const char *path)
{
    (void)fprintf(stderr, "kvsim: cannot write %s: %s\n", path, strerror(errno));
    return 2;
}

/* Leaves an existing page as it is, because the user may interrupt the search. */
static bool can_write(const char *path)
{
    FILE *file = fopen(path, "wx");
    if (file)
        return fclose(file) == 0 && unlink(path) == 0;
    return errno == EEXIST && (access(path, W_OK) == 0 || errno == ENOENT);
}

int kvsim_explain(const struct run_config *config, const struct explain_options *options)
{
    if (!can_write(options->path))
        return cannot_write(options->path);
    struct run_config plain = *config, recorded = *config;
    plain.record = NULL;
    recorded.record = share_plan(config);
    struct outcome outcome;
    trial_run(&recorded, NULL, 0, &outcome);

    struct buf page = {0};
    if (outcome.invariant[0]) {
        explain_failure(&plain, config->plan ? config->plan : recorded.record, &outcome, options, &page);
    } else if (!options->more_runs_follow) {
        page_write_success(config, &page);
    }
    if (!outcome.invariant[0] && !options->quiet) {
        print_run_name(config);
        printf("the run passes, so there is no failure to explain\n");
    }
    trial_unshare(recorded.record, plan_size(recorded.record->capacity));
    bool written = !page.len || kvsim_write_page(options->path, &page);
    buf_deinit(&page);
    if (!written)
        return cannot_write(options->path);
    if (!outcome.invariant[0])
        return 0;
    printf("  diagram: %s\n", options->path);
    return 1;
}
