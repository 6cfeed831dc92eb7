/* When libkv tells the nodes that its direct puts are settled. */
#include "unit/client/client_support.h"

static struct world w;
static uint32_t homes[PREFERENCE_MAX]; /* Those of "key". */

static void begin(void)
{
    world_init(&w, 5, 0, NULL);
    w.takes_rows = true;
    world_warm_all(&w);
    world_run(&w, 3 * SECOND);
    w.settled = w.settle_failures = 0;
    world_homes(&w, "key", homes);
}

static int end(void **state)
{
    world_deinit(&w);
    return 0;
}

static void put(void)
{
    struct outcome o;
    assert_int_equal(world_put(&w, "key", "v", NULL, &o), KV_OK);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
}

static void only_the_end_of_the_writes_costs_a_message(void **state)
{
    begin();
    for (uint32_t i = 0; i < 20; i++) {
        put();
        world_run(&w, SECOND);
    }
    assert_int_equal(w.settled, 0);
    world_run(&w, SECOND);
    assert_int_equal(w.settled, 3);
    world_run(&w, 10 * SECOND);
    assert_int_equal(w.settled, 3);
    assert_int_equal(w.settle_failures, 0);
    assert_true(client_deadline_us(w.client) == UINT64_MAX);
}

static void gets_cost_no_message(void **state)
{
    struct outcome o;
    begin();
    assert_int_equal(world_get(&w, "key", NULL, &o), KV_OK);
    world_run(&w, 5 * SECOND);
    assert_true(o.over);
    assert_int_equal(w.settled, 0);
}

static void a_loop_that_stops_settles_only_what_is_complete(void **state)
{
    begin();
    w.nodes[homes[2]].delay_us = 100 * MS;
    put();
    world_stop_loop(&w);
    world_run(&w, 200 * MS);
    assert_int_equal(w.settled, 0);
    world_stop_loop(&w);
    world_run(&w, 200 * MS);
    assert_int_equal(w.settled, 3);
}

static void a_put_that_a_node_has_taken_over_is_settled(void **state)
{
    begin();
    w.nodes[homes[2]].say_row = KV_E_OVERLOADED;
    put();
    world_run(&w, 3 * SECOND);
    assert_int_equal(w.settled, 3);
    assert_int_equal(w.settle_failures, 0);
}

static void make_all_nodes_answer(int status)
{
    for (uint32_t node = 1; node <= w.count; node++) {
        w.nodes[node].say = status;
        w.nodes[node].say_times = UINT32_MAX;
    }
}

static void a_put_that_no_node_takes_over_is_reported(void **state)
{
    begin();
    w.nodes[homes[2]].say_row = KV_E_OVERLOADED;
    make_all_nodes_answer(KV_E_UNAVAILABLE);
    put();
    world_run(&w, SECOND);
    assert_int_equal(client_unsettled(w.client), 0);
    assert_int_not_equal(w.settle_failures, 0);
}

static void an_overdue_put_is_reported_and_not_settled(void **state)
{
    begin();
    w.nodes[homes[2]].say_row = KV_E_OVERLOADED;
    make_all_nodes_answer(ANSWER_NOTHING);
    put();
    world_run(&w, 1400 * MS);
    assert_int_equal(w.settle_failures, 0);
    world_run(&w, 400 * MS);
    assert_int_equal(client_unsettled(w.client), 1);
    assert_int_not_equal(w.settle_failures, 0);
    assert_int_equal(w.settled, 0);
}

static void an_unordered_put_whose_round_has_failed_is_reported(void **state)
{
    begin();
    w.nodes[homes[0]].verdict = w.nodes[homes[1]].verdict = PUT_REJECTED;
    w.nodes[homes[2]].say_row = ANSWER_NOTHING;
    make_all_nodes_answer(KV_E_UNAVAILABLE);
    put();
    world_run(&w, 100 * MS);
    assert_int_not_equal(w.settle_failures, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(only_the_end_of_the_writes_costs_a_message, end),
        cmocka_unit_test_teardown(gets_cost_no_message, end),
        cmocka_unit_test_teardown(a_loop_that_stops_settles_only_what_is_complete, end),
        cmocka_unit_test_teardown(a_put_that_a_node_has_taken_over_is_settled, end),
        cmocka_unit_test_teardown(a_put_that_no_node_takes_over_is_reported, end),
        cmocka_unit_test_teardown(an_overdue_put_is_reported_and_not_settled, end),
        cmocka_unit_test_teardown(an_unordered_put_whose_round_has_failed_is_reported, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
