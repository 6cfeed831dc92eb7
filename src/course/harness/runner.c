/* The program that runs one check of an assignment. Only the grader (scripts/lab/grade.py) starts it:
 *
 *     runner RESULT                                   lists the checks
 *     runner RESULT INDEX SEED STUDENT [DIAGRAM]      runs one check
 *
 * Standard output belongs to the student's code, so results go to the file RESULT. Each record there is a keyword, a
 * space, a text and a null byte. A check has passed only if the record "passed" is present: the exit status proves
 * nothing, because the student's code can call exit(). A failure that violates safety also has the record
 * "unsafe", whose text names the property. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "sim/describe.h"
#include "sim/explain/diagram.h"
#include "sim/explain/explain.h"
#include "sim/explain/page.h"
#include "sim/explain/trial.h"
#include "course/harness/check.h"
#include "course/harness/escape.h"
#include "course/harness/safety.h"
#include "course/harness/steps.h"
#include "course/harness/student.h"
#include "model/outbox.h"
#include "sim/scenarios/scenario.h"

#define DEFAULT_OPS     400u
#define DEFAULT_SECONDS 20u
#define SHRINK_SECONDS  5u
#define FAILURE_BYTES   16384u
#define MESSAGE_TYPES   256u

static struct {
    FILE *result;
    uint64_t seed;
    const char *student, *diagram_path;
    const struct check *check;
    const char *hint, *violated; /* of the coming failure; either may be NULL */
    bool crashed;                /* The coming failure is a crash. */
    bool on_trial;               /* inside check_try() */
    struct bytes key;
    const struct bytes *subject; /* for trial_end_by_contract() */
    uint64_t messages[MESSAGE_TYPES];
} runner;

__attribute__((format(printf, 2, 3))) static void record(const char *keyword, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fprintf(runner.result, "%s ", keyword);
    vfprintf(runner.result, format, args);
    fputc('\0', runner.result);
    fflush(runner.result);
    va_end(args);
}

static void write_section(const char *heading, const char *tag, const char *text, struct buf *page)
{
    if (!text || !text[0])
        return;
    text_printf(page, "<h2>%s</h2><%s>", heading, tag);
    html_text(text, page);
    text_printf(page, "</%s>\n", tag);
}

static void draw_sketch(const char *message)
{
    char title[128];
    if (runner.violated)
        snprintf(title, sizeof title, "Safety is violated: %s", runner.violated);
    else
        snprintf(title, sizeof title, "The check %s fails", runner.check->name);
    struct buf page = {0};
    page_write_head(title, "fails", &page);
    write_section("What happened", strchr(message, '\n') ? "pre" : "p", message, &page);
    write_section("Hint", "p", runner.hint ? runner.hint : runner.check->hint, &page);
    sketch_write(title, &page);
    write_section("The steps", "pre", check_steps_text(), &page);
    text_printf(&page, "</html>\n");
    if (!kvsim_write_page(runner.diagram_path, &page))
        fprintf(stderr, "cannot write %s: %m\n", runner.diagram_path);
    buf_deinit(&page);
}

void check_fail(const char *format, ...)
{
    static char message[FAILURE_BYTES];
    if (runner.on_trial)
        escape();
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    if (runner.violated)
        record("unsafe", "%s", runner.violated);
    if (runner.hint)
        record("hint", "%s", runner.hint);
    record("steps", "%s", check_steps_text());
    record(runner.crashed ? "crash" : "failed", "%s", message);
    if (sketch_is_empty())
        sketch_call(message);
    if (!sketch_is_empty()) {
        check_offer_diagram();
        if (runner.diagram_path)
            draw_sketch(message);
    }
    exit(EXIT_FAILURE);
}

void check_hint(const char *hint)
{
    runner.hint = hint;
}

void check_unsafe(const char *property)
{
    runner.violated = property;
}

void check_crashed(void)
{
    runner.crashed = true;
}

static enum check_verdict end_trial(enum check_verdict verdict)
{
    runner.on_trial = false;
    runner.hint = runner.violated = NULL;
    check_steps_mute(false);
    check_steps_clear();
    return verdict;
}

enum check_verdict check_try(void (*part)(void *arg), void *arg)
{
    KV_ASSERT(!runner.on_trial);
    runner.on_trial = true;
    check_steps_mute(true);
    if (escape_catch(part, arg))
        return end_trial(runner.violated ? CHECK_VIOLATES_SAFETY : CHECK_FAILS);
    return end_trial(CHECK_PASSES);
}

void student_works_on_key(struct bytes key)
{
    runner.key = key;
    runner.subject = &runner.key;
}

void student_works_on_ring(void)
{
    student_works_on_key((struct bytes){0});
}

void student_error(const char *rule, const char *format, ...)
{
    char message[256], detail[512];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    /* The page capitalises the first word, and adds the final full stop. */
    snprintf(detail, sizeof detail, "In the last step, %s. %.*s", message, (int)strlen(rule) - 1, rule);
    trial_end_by_contract(detail, runner.subject);
    check_hint(rule);
    if (runner.key.len)
        check_fail("For the key \"%.*s\", %s.", (int)runner.key.len, (const char *)runner.key.data, message);
    check_fail("%s.", message);
}

void student_crash(const char *kind, const char *message)
{
    trial_end_by_contract(message, runner.subject);
    record(kind, "%s", message);
    exit(EXIT_FAILURE);
}

uint64_t check_seed(void)
{
    return runner.seed;
}

const char *check_student(void)
{
    return runner.student;
}

void check_offer_diagram(void)
{
    record("drawable", "yes");
}

void check_withdraw_diagram(const char *reason)
{
    record("drawable", "no");
    record("undrawn", "%s", reason);
}

void check_variant(const char *kind, int number)
{
    record("variant", "%s %d", kind, number);
}

static const char *invariant_text(const char *invariant)
{
    for (uint32_t i = 0; run_invariants[i]; i++)
        if (strcmp(run_invariants[i], invariant) == 0)
            return run_invariant_texts[i];
    return invariant;
}

/* Returns if the run passes, because a later simulation of the same check must then be the one that failed. */
static void draw_if_failing(const struct run_config *config)
{
    struct explain_options options = {.path = runner.diagram_path, .seconds = SHRINK_SECONDS};
    if (kvsim_explain(config, &options) != 0)
        exit(EXIT_FAILURE);
    remove(runner.diagram_path);
}

void check_simulate(struct run_config config)
{
    struct run_result result;
    config.seed = runner.seed;
    config.ops = config.ops ? config.ops : DEFAULT_OPS;
    config.seconds = config.seconds ? config.seconds : DEFAULT_SECONDS;
    if (runner.diagram_path)
        draw_if_failing(&config);
    check_offer_diagram(); /* A crash in the simulation can be drawn too. */
    run_seed(&config, &result);
    if (!result.invariant) {
        check_withdraw_diagram("the simulated cluster violated no guarantee and no expectation");
        run_result_deinit(&result);
        return;
    }
    const char *evidence = (const char *)result.story.data;
    if (strcmp(result.invariant, "scenario") == 0)
        check_fail("In this scenario, %s.\nThe scenario failed because %s", config.scenario->text, evidence);
    check_unsafe(safety_violated_by(&result));
    check_fail("Violated guarantee: %s.\n%s", invariant_text(result.invariant), evidence);
}

/* ---- The message budget. The linker routes every message of a node through these two functions. */

struct message *__real_outbox_send(struct outbox *out, struct endpoint to, enum message_type type,
                                   uint64_t id);
struct message *__real_outbox_datagram(struct outbox *out, uint32_t member, const struct addr *to,
                                       enum message_type type);

struct message *__wrap_outbox_send(struct outbox *out, struct endpoint to, enum message_type type,
                                   uint64_t id)
{
    runner.messages[type]++;
    return __real_outbox_send(out, to, type, id);
}

struct message *__wrap_outbox_datagram(struct outbox *out, uint32_t member, const struct addr *to,
                                       enum message_type type)
{
    runner.messages[type]++;
    return __real_outbox_datagram(out, member, to, type);
}

uint64_t check_messages(enum message_type type)
{
    return runner.messages[type];
}

void check_note(const char *text)
{
    record("note", "%s", text);
}

void check_budget(const char *what, uint64_t used, uint64_t limit)
{
    CHECK(used <= limit, "%" PRIu64 " %s exceed the budget of %" PRIu64 ".", used, what, limit);
    record("note", "%" PRIu64 " %s; the budget is %" PRIu64, used, what, limit);
}

/* ---- main */

static void list_checks(void)
{
    for (const struct check *c = assignment_checks; c->name; c++)
        record("check", "%d\t%" PRIu32 "\t%" PRIu32 "\t%" PRIu32 "\t%s\t%s", (int)c->stage,
               c->seeds ? c->seeds : 1, c->weight ? c->weight : 1, c->milestone, c->name,
               c->hint ? c->hint : "");
}

int main(int argc, char **argv)
{
    if (argc != 2 && argc != 5 && argc != 6) {
        fputs("This program is a part of the grader. Run scripts/lab.sh grade NAME instead.\n", stderr);
        return 2;
    }
    runner.result = fopen(argv[1], "w");
    if (!runner.result) {
        fprintf(stderr, "cannot write %s: %m\n", argv[1]);
        return 2;
    }
    if (argc == 2) {
        list_checks();
        return 0;
    }
    /* The student's last printf() before a crash must not stay in a buffer. */
    setvbuf(stdout, NULL, _IOLBF, 0);
    const struct check *check = &assignment_checks[strtoul(argv[2], NULL, 10)];
    runner.seed = strtoull(argv[3], NULL, 10);
    runner.student = argv[4];
    runner.diagram_path = argv[5];
    runner.check = check;
    if (runner.diagram_path)
        sketch_enable();
    if (check->scenario)
        check_simulate((struct run_config){.scenario = check->scenario});
    else
        check->run();
    record("passed", "yes");
    return 0;
}
