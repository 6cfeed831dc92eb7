#include "sim/explain/shrink.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "app/human.h"
#include "sim/describe.h"
#include "sim/explain/system.h"
#include "sim/world/internal.h"

#define AFTERMATH_US      UINT64_C(3000000) /* how long faults may go on after the last step */
#define PROGRESS_EVERY_MS 1000u
#define FOCUSED_TIMINGS \
    4u /* A run of one key is cheap, so it is tried this often for each run of all keys. */
#define RETRY_TIMINGS   6u /* Removing a step can change the delays that a race depends on. */
#define RETRY_STEPS_MAX 16u

struct shrinker {
    struct run_config config;
    struct shrunk *best;
    struct plan candidate;
    uint64_t deadline_ms, progress_ms;
    uint32_t timings; /* how many are tried for each removal */
};

typedef bool step_filter(const struct plan_step *step, const struct focus *focus);

static bool has_time(const struct shrinker *s)
{
    return system_spent_ms() < s->deadline_ms;
}

void shrink_describe_size(const struct plan *plan, struct buf *out)
{
    uint32_t operations = 0, faults = 0;
    for (uint32_t i = 0; i < plan->count; i++) {
        operations += plan_is_operation(&plan->steps[i]);
        faults += plan->steps[i].action == PLAN_FAULT;
    }
    text_printf(out, "%u %s and %u %s", operations, human_word(operations, "operation", "operations"), faults,
                human_word(faults, "fault", "faults"));
}

static void report_progress(struct shrinker *s)
{
    if (system_spent_ms() < s->progress_ms)
        return;
    s->progress_ms = system_spent_ms() + PROGRESS_EVERY_MS;
    struct buf size = {0};
    shrink_describe_size(&s->best->plan, &size);
    (void)fprintf(stderr, "shrinking: %s after %u runs\n", (const char *)size.data, s->best->runs);
    buf_deinit(&size);
}

/* Runs the candidate, and makes it the best plan if it fails in the same way. */
static bool try_candidate(struct shrinker *s, uint64_t timing)
{
    uint64_t began_ms = system_spent_ms();
    if (began_ms >= s->deadline_ms)
        return false;
    struct outcome outcome;
    s->candidate.timing = timing;
    trial_run(&s->config, NULL, s->deadline_ms - began_ms, &outcome);
    s->best->runs++;
    bool fails = trial_same_failure(&s->best->outcome, &outcome);
    if (fails) {
        struct plan previous = s->best->plan;
        s->best->plan = s->candidate;
        s->best->outcome = outcome;
        s->best->end = SHRINK_OUT_OF_TIME;
        s->candidate = previous;
    }
    report_progress(s);
    return fails;
}

static bool try_timings(struct shrinker *s, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (try_candidate(s, s->best->plan.timing + i))
            return true;
    return false;
}

/* Tries timings that no earlier candidate had. */
static bool try_fresh_timings(struct shrinker *s, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (try_candidate(s, FOCUSED_TIMINGS + s->best->runs))
            return true;
    return false;
}

/* The candidate becomes the best plan without the steps from `first` to before `end`, and without those that `keeps`
 * rejects. Returns whether it is smaller. */
static bool make_candidate(struct shrinker *s, uint32_t first, uint32_t end, step_filter *keeps)
{
    const struct plan *best = &s->best->plan;
    s->candidate.count = 0;
    s->candidate.heal_us = best->heal_us;
    for (uint32_t i = 0; i < best->count; i++)
        if ((i < first || i >= end) && (!keeps || keeps(&best->steps[i], &s->best->outcome.focus)))
            plan_append(&s->candidate, best->steps[i]);
    return s->candidate.count < best->count;
}

static bool is_in_time(const struct plan_step *step, const struct focus *focus)
{
    uint64_t last_us = focus->offender_count ? 0 : focus->at_us;
    for (uint32_t i = 0; i < focus->offender_count; i++)
        if (focus->offenders[i].began_us > last_us)
            last_us = focus->offenders[i].began_us;
    return step->at_us <= focus->at_us && step->at_us <= last_us + AFTERMATH_US;
}

static bool is_on_key(const struct plan_step *step, const struct focus *focus)
{
    return is_in_time(step, focus) &&
           (!plan_is_operation(step) || (focus->kind == FOCUS_KEY && fnmatch(step->key, focus->key, 0) == 0));
}

static bool is_on_key_alone(const struct plan_step *step, const struct focus *focus)
{
    return is_on_key(step, focus) && step->action != PLAN_SCANS && step->action != PLAN_WATCH;
}

static bool is_offender_or_fault(const struct plan_step *step, const struct focus *focus)
{
    bool offends = false;
    for (uint32_t i = 0; i < focus->offender_count; i++)
        offends = offends || focus->offenders[i].began_us == step->at_us;
    return is_on_key_alone(step, focus) && (offends || step->action == PLAN_FAULT);
}

static bool is_recent(const struct plan_step *step, const struct focus *focus)
{
    bool is_near = false;
    for (uint32_t i = 0; i < focus->offender_count; i++)
        is_near = is_near || (step->at_us <= focus->offenders[i].began_us &&
                              step->at_us + AFTERMATH_US > focus->offenders[i].began_us);
    return is_on_key(step, focus) || is_near;
}

static bool is_no_fault(const struct plan_step *step, const struct focus *focus)
{
    (void)focus;
    return step->action != PLAN_FAULT;
}

/* A plan has other delays than the run that it was recorded from, so the failure must first be found again. */
static bool reproduce(struct shrinker *s)
{
    for (uint64_t round = 0; has_time(s); round++) {
        for (uint32_t i = 0; i < FOCUSED_TIMINGS; i++) {
            (void)make_candidate(s, 0, 0, i + 1 < FOCUSED_TIMINGS ? is_on_key_alone : is_on_key);
            if (try_candidate(s, round * FOCUSED_TIMINGS + i))
                return true;
        }
        (void)make_candidate(s, 0, 0, NULL);
        if (try_candidate(s, round))
            return true;
    }
    return false;
}

static void heal_early(struct shrinker *s, uint64_t aftermath_us)
{
    const struct plan *best = &s->best->plan;
    uint64_t heal_us = (best->count ? best->steps[best->count - 1].at_us : 0) + aftermath_us;
    if (heal_us >= best->heal_us)
        return;
    (void)make_candidate(s, 0, 0, NULL);
    s->candidate.heal_us = heal_us;
    (void)try_timings(s, 1);
}

static void remove_unrelated(struct shrinker *s)
{
    static step_filter *const filters[] = {is_on_key_alone,      is_on_key,  is_recent, is_in_time,
                                           is_offender_or_fault, is_no_fault};
    if (s->best->plan.count > RETRY_STEPS_MAX && make_candidate(s, 0, 0, is_on_key_alone))
        (void)try_fresh_timings(s, RETRY_TIMINGS);
    for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++)
        if (make_candidate(s, 0, 0, filters[i]))
            (void)try_timings(s, 2);
    heal_early(s, AFTERMATH_US);
}

/* Removes the steps from `first` to before `end` if the failure remains, and returns whether it did. */
typedef bool removal(void *arg, uint32_t first, uint32_t end);

/* Tries to remove each group of `size` consecutive steps, the last group first. */
static bool sweep(uint32_t count, uint32_t size, removal *try_without, void *arg)
{
    bool removed = false;
    for (uint32_t end = count; end > 0; end = end > size ? end - size : 0)
        removed |= try_without(arg, end > size ? end - size : 0, end);
    return removed;
}

static bool try_plan_without(void *arg, uint32_t first, uint32_t end)
{
    struct shrinker *s = arg;
    return has_time(s) && make_candidate(s, first, end, NULL) && try_timings(s, s->timings);
}

static bool remove_groups(struct shrinker *s, uint32_t size, uint32_t timings)
{
    s->timings = timings;
    return sweep(s->best->plan.count, size, try_plan_without, s);
}

static void minimise(struct shrinker *s)
{
    const struct plan *best = &s->best->plan;
    remove_unrelated(s);
    for (uint32_t size = best->count / 2; size > 1; size /= 2)
        if (remove_groups(s, size, 1) && best->count > RETRY_STEPS_MAX)
            remove_unrelated(s);
    while (remove_groups(s, 1, 1) || (best->count <= RETRY_STEPS_MAX && remove_groups(s, 1, RETRY_TIMINGS)))
        heal_early(s, AFTERMATH_US);
    if (has_time(s))
        s->best->end = SHRINK_MINIMAL;
}

static struct plan copy_plan(const struct plan *plan)
{
    struct plan copy = *plan;
    copy.capacity = plan->count;
    copy.steps = sim_must(calloc(plan->count + 1, sizeof *copy.steps));
    memcpy(copy.steps, plan->steps, plan->count * sizeof *copy.steps);
    return copy;
}

void shrink(const struct run_config *config, const struct plan *original, const struct outcome *failure,
            uint32_t seconds, struct shrunk *out)
{
    *out = (struct shrunk){.plan = copy_plan(original), .outcome = *failure};
    if (!seconds || !original->count)
        return;
    struct shrinker s = {.config = *config, .best = out, .candidate = copy_plan(original)};
    s.config.plan = &s.candidate;
    s.deadline_ms = system_spent_ms() + UINT64_C(1000) * seconds;
    s.progress_ms = system_spent_ms() + PROGRESS_EVERY_MS;
    out->end = config->plan ? SHRINK_OUT_OF_TIME : SHRINK_NOT_REPRODUCED;
    if (config->plan || reproduce(&s))
        minimise(&s);
    free(s.candidate.steps);
}

struct step_list {
    char *steps, *candidate;
    uint32_t count;
    size_t step_bytes;
    shrink_test *fails;
    void *arg;
};

static bool try_list_without(void *arg, uint32_t first, uint32_t end)
{
    struct step_list *list = arg;
    size_t head = first * list->step_bytes, tail = (list->count - end) * list->step_bytes;
    memcpy(list->candidate, list->steps, head);
    memcpy(list->candidate + head, list->steps + end * list->step_bytes, tail);
    if (!list->fails(list->candidate, list->count - (end - first), list->arg))
        return false;
    memcpy(list->steps, list->candidate, head + tail);
    list->count -= end - first;
    return true;
}

uint32_t shrink_list(void *steps, uint32_t count, size_t step_bytes, shrink_test *fails, void *arg)
{
    struct step_list list = {steps, sim_must(calloc(count + 1, step_bytes)), count, step_bytes, fails, arg};
    for (uint32_t size = count / 2; size > 1; size /= 2)
        (void)sweep(list.count, size, try_list_without, &list);
    for (bool removed = true; removed && list.count;)
        removed = sweep(list.count, 1, try_list_without, &list) ||
                  sweep(list.count, 2, try_list_without, &list) ||
                  sweep(list.count - 1, 2, try_list_without, &list);
    free(list.candidate);
    return list.count;
}
