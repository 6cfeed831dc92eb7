/* Plans: their text form, and runs that follow them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sim/plan.h"
#include "sim/run.h"

static uint64_t trace_of(struct run_config config)
{
    struct run_result result;
    run_seed(&config, &result);
    assert_null(result.invariant);
    run_result_deinit(&result);
    return result.trace;
}

static void test_recorded_plan_survives_its_text_form(void **state)
{
    static struct plan_step steps[400];
    struct plan recorded = {.steps = steps, .capacity = 400, .timing = 7}, parsed = {.timing = 7};
    struct run_config config = {.seed = 2, .nodes = 5, .classes = FAULT_ALL, .ops = 100, .seconds = 15};
    uint64_t plain = trace_of(config);
    config.record = &recorded;
    assert_int_equal(trace_of(config), plain);
    uint32_t faults = 0;
    for (uint32_t i = 0; i < recorded.count; i++)
        faults += steps[i].action == PLAN_FAULT;
    assert_true(faults > 0 && recorded.count > 50);

    struct buf text = {0}, error = {0};
    plan_format(&recorded, &text);
    assert_true(plan_parse((const char *)text.data, &parsed, &error));
    config.record = NULL;
    config.plan = &recorded;
    uint64_t planned = trace_of(config);
    config.plan = &parsed;
    assert_int_equal(trace_of(config), planned);
    parsed.timing++;
    assert_int_not_equal(trace_of(config), planned);
    free(parsed.steps);
    buf_deinit(&text);
}

static void test_bad_steps_are_named(void **state)
{
    static const char *const cases[][2] = {
        {"put k client=1", "time in ms"},
        {"5 jump_around", "the action must be"},
        {"5 put k", "needs a key and client"},
        {"5 put k client=9", "out of range"},
        {"5 loss node=1 amount=101 for=5", "out of range"},
        {"5 crash node=1", "needs node=N and for=MS"},
        {"5 update k client=1", "list-0"},
        {"5 scans; 4 watch", "step '4 watch': steps must be in order"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct plan plan = {0};
        struct buf error = {0};
        assert_false(plan_parse(cases[i][0], &plan, &error));
        assert_non_null(strstr((const char *)error.data, cases[i][1]));
        buf_deinit(&error);
    }
}

static void test_values_are_distinct(void **state)
{
    static const struct {
        uint32_t number;
        const char *value;
    } cases[] = {{0, "A"}, {25, "Z"}, {26, "AA"}, {701, "ZZ"}, {702, "AAA"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char value[8];
        plan_value(cases[i].number, value);
        assert_string_equal(value, cases[i].value);
    }
}

static void test_steps_of_the_swarm_survive_their_text_form(void **state)
{
    static const char TEXT[] =
        "1 shared item-2 client=5 variant=4294967295; 2 session * client=3 variant=70000; "
        "3 local near-* client=1 variant=9; 4 snapshots node=1 group=6 amount=1 for=500; "
        "5 death node=2 amount=1 for=1; 6 factor node=3 amount=2 for=1; 7 retire node=4 for=1; 900 heal";
    struct plan plan = {0};
    struct buf text = {0}, error = {0};
    assert_true(plan_parse(TEXT, &plan, &error));
    assert_int_equal(plan.steps[0].action, PLAN_SHARED);
    assert_int_equal(plan.steps[1].action, PLAN_SESSION);
    assert_int_equal(plan.steps[2].action, PLAN_LOCAL);
    plan_format(&plan, &text);
    assert_string_equal((const char *)text.data, TEXT);
    free(plan.steps);
    buf_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_recorded_plan_survives_its_text_form),
        cmocka_unit_test(test_bad_steps_are_named),
        cmocka_unit_test(test_values_are_distinct),
        cmocka_unit_test(test_steps_of_the_swarm_survive_their_text_form),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
