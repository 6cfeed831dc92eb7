/* The checker of mergeable keys on small histories, and plans of the causal workload. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sim/check/mergeable_history.h"
#include "sim/plan.h"
#include "sim/run.h"

#define OPS_MAX 8u

enum { A = 1, B = 2, C = 4 };

struct script {
    struct mergeable_history history;
    struct mergeable_op ops[OPS_MAX];
};

/* Appends a successful operation that begins after the previous one has ended. */
static struct mergeable_op *then(struct script *s, enum mergeable_effect effect, uint64_t items)
{
    uint64_t at_us = UINT64_C(10) * (s->history.op_count + 1);
    struct mergeable_op *op = &s->ops[s->history.op_count++];
    s->history.ops = s->ops;
    *op = (struct mergeable_op){
        .start_us = at_us, .end_us = at_us + 5, .effect = effect, .items = items, .acks = 2, .found = true};
    return op;
}

/* The verdict on the script if one more read returns `view`. */
static enum mergeable_rule reading(struct script *s, enum mergeable_reach reach, uint64_t view)
{
    struct mergeable_op *read = then(s, MERGEABLE_READS, 0);
    read->reach = reach;
    read->has_view = true;
    read->view = view;
    enum mergeable_rule rule = mergeable_check(&s->history).rule;
    s->history.op_count--;
    return rule;
}

static void test_a_put_replaces_exactly_its_context(void **state)
{
    struct script s = {0};
    then(&s, MERGEABLE_ADDS, A);
    then(&s, MERGEABLE_ADDS, B);
    then(&s, MERGEABLE_ADDS, C)->context = A;
    assert_int_equal(reading(&s, REACH_ALL, B | C), RULE_HOLDS);
    assert_int_equal(reading(&s, REACH_ALL, C), RULE_LOST);
    assert_int_equal(reading(&s, REACH_ALL, A | B | C), RULE_RETURNED);
    assert_int_equal(reading(&s, REACH_SLOPPY, A), RULE_HOLDS);
    assert_int_equal(reading(&s, REACH_SLOPPY, A | C), RULE_RETURNED);
}

static void test_replacement_is_transitive(void **state)
{
    struct script s = {0};
    then(&s, MERGEABLE_ADDS, A);
    then(&s, MERGEABLE_ADDS, B)->context = A;
    then(&s, MERGEABLE_ADDS, C)->context = B;
    assert_int_equal(reading(&s, REACH_SLOPPY, A | C), RULE_RETURNED);
}

static void test_unknown_writes_are_optional_and_refused_ones_forbidden(void **state)
{
    struct script s = {.history.type = MERGEABLE_COUNTER};
    then(&s, MERGEABLE_ADDS, A);
    then(&s, MERGEABLE_ADDS, B)->outcome = HISTORY_UNKNOWN;
    then(&s, MERGEABLE_ADDS, C)->outcome = HISTORY_REFUSED;
    assert_int_equal(reading(&s, REACH_ALL, A), RULE_HOLDS);
    assert_int_equal(reading(&s, REACH_ALL, A | B), RULE_HOLDS);
    assert_int_equal(reading(&s, REACH_ALL, B), RULE_LOST);
    assert_int_equal(reading(&s, REACH_ALL, A | C), RULE_PHANTOM);
}

static void test_a_total_shows_each_addition(void **state)
{
    uint64_t items;
    int64_t total = 0;
    for (uint32_t i = 0; i < MERGEABLE_ADDITIONS_MAX; i += 2)
        total += mergeable_amount(i);
    assert_true(mergeable_split_total(total, &items));
    assert_int_equal(items, 0x1555555);
    for (uint32_t i = 0; i < MERGEABLE_ADDITIONS_MAX; i += 2)
        assert_false(mergeable_split_total(total + mergeable_amount(i), &items));
}

static void test_an_addition_wins_unless_a_removal_observed_it(void **state)
{
    struct script s = {.history.type = MERGEABLE_SET};
    then(&s, MERGEABLE_ADDS, A);
    struct mergeable_op *removal = then(&s, MERGEABLE_REMOVES, A);
    assert_int_equal(reading(&s, REACH_ALL, 0), RULE_HOLDS);
    assert_int_equal(reading(&s, REACH_ALL, A), RULE_RETURNED);
    removal->found = false;
    assert_int_equal(reading(&s, REACH_ALL, 0), RULE_LOST);
    removal->found = true;
    then(&s, MERGEABLE_ADDS, A);
    assert_int_equal(reading(&s, REACH_ALL, A), RULE_HOLDS);
    assert_int_equal(reading(&s, REACH_ALL, 0), RULE_LOST);
    removal->outcome = HISTORY_UNKNOWN;
    assert_int_equal(reading(&s, REACH_ALL, 0), RULE_HOLDS);
}

static void test_a_write_must_survive_with_one_of_its_disks(void **state)
{
    uint64_t losses_us[] = {1, 12, 13};
    struct script s = {.history = {.losses_us = losses_us, .loss_count = 2}};
    then(&s, MERGEABLE_ADDS, A);
    assert_int_equal(reading(&s, REACH_ALL, 0), RULE_LOST);
    s.history.loss_count = 3;
    assert_int_equal(reading(&s, REACH_ALL, 0), RULE_HOLDS);
}

static uint64_t trace_of(struct run_config config)
{
    struct run_result result;
    run_seed(&config, &result);
    assert_null(result.invariant);
    assert_true(result.ops_ok > 20);
    run_result_deinit(&result);
    return result.trace;
}

static void test_a_recorded_plan_survives_its_text_form(void **state)
{
    static struct plan_step steps[200];
    struct plan recorded = {.steps = steps, .capacity = 200}, parsed = {0};
    struct run_config config = {
        .seed = 2, .nodes = 5, .classes = FAULT_ALL, .workload = WORKLOAD_CAUSAL, .ops = 80, .seconds = 8};
    struct buf text = {0}, error = {0};
    uint64_t unrecorded = trace_of(config);
    config.record = &recorded;
    assert_int_equal(trace_of(config), unrecorded);
    plan_format(&recorded, &text);
    assert_true(plan_parse((const char *)text.data, &parsed, &error));
    config.record = NULL;
    config.plan = &recorded;
    uint64_t planned = trace_of(config);
    config.plan = &parsed;
    assert_int_equal(trace_of(config), planned);
    free(parsed.steps);
    buf_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_put_replaces_exactly_its_context),
        cmocka_unit_test(test_replacement_is_transitive),
        cmocka_unit_test(test_unknown_writes_are_optional_and_refused_ones_forbidden),
        cmocka_unit_test(test_a_total_shows_each_addition),
        cmocka_unit_test(test_an_addition_wins_unless_a_removal_observed_it),
        cmocka_unit_test(test_a_write_must_survive_with_one_of_its_disks),
        cmocka_unit_test(test_a_recorded_plan_survives_its_text_form),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
