/* A client whose machine has slept takes the time from its nodes before it writes. */
#include "unit/client/client_support.h"

#define HOUR_MS UINT64_C(3600000)

static struct world w;

static bool shift_clocks(uint64_t wall_ms, uint64_t boot_ms)
{
    return client_notice_sleep(w.client,
                               (struct now){w.now_us, w.now_us / MS + wall_ms, w.now_us / MS + boot_ms});
}

static void begin(uint64_t slept_ms)
{
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    assert_false(shift_clocks(0, 0));
    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].skew_ms = (int64_t)slept_ms;
}

static void expect_cluster_time(uint64_t ms)
{
    uint64_t true_ms = FAKE_WALL_MS + w.now_us / MS + (uint64_t)w.nodes[1].skew_ms;
    assert_in_range(ms, true_ms - 100, true_ms);
}

static void expect_timely_put(void)
{
    struct outcome o = {0};
    assert_int_equal(world_put(&w, "key", "value", NULL, &o), KV_OK);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    expect_cluster_time(hlc_to_ms(o.stamp.hlc));
    expect_cluster_time(client_time_ms(w.client, w.now_us));
}

static void the_boot_clock_carries_the_time_across_a_suspend(void **state)
{
    begin(HOUR_MS);
    assert_true(shift_clocks(HOUR_MS, HOUR_MS));
    expect_cluster_time(client_time_ms(w.client, w.now_us));
    expect_timely_put();
}

static void the_time_is_unknown_after_a_jump_of_the_wall_clock(void **state)
{
    begin(HOUR_MS);
    assert_true(shift_clocks(HOUR_MS, 0));
    assert_int_equal(client_time_ms(w.client, w.now_us), 0);
    expect_timely_put();
}

/* Nodes that have slept too, and have not met each other since, go on from the time before the sleep. */
static void a_time_that_may_be_late_is_not_confirmed(void **state)
{
    begin(0);
    expect_cluster_time(client_confirmed_time_ms(w.client, w.now_us));
    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].unconfirmed = true;
    assert_true(shift_clocks(HOUR_MS, 0));
    expect_timely_put();
    assert_int_equal(client_confirmed_time_ms(w.client, w.now_us), 0);

    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].unconfirmed = false;
    assert_true(shift_clocks(2 * HOUR_MS, 0));
    expect_timely_put();
    expect_cluster_time(client_confirmed_time_ms(w.client, w.now_us));
}

static void wrong_clocks_do_not_reach_a_version(void **state)
{
    begin(0);
    assert_true(shift_clocks(HOUR_MS, HOUR_MS));
    expect_timely_put();
}

static void a_put_in_flight_keeps_its_version(void **state)
{
    struct outcome o = {0};
    begin(0);
    w.seen_count = 0;
    assert_int_equal(world_put(&w, "key", "value", NULL, &o), KV_OK);
    assert_true(shift_clocks(HOUR_MS, 0));
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    world_one_stamp(&w);
}

static int end(void **state)
{
    world_deinit(&w);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_boot_clock_carries_the_time_across_a_suspend, end),
        cmocka_unit_test_teardown(the_time_is_unknown_after_a_jump_of_the_wall_clock, end),
        cmocka_unit_test_teardown(a_time_that_may_be_late_is_not_confirmed, end),
        cmocka_unit_test_teardown(wrong_clocks_do_not_reach_a_version, end),
        cmocka_unit_test_teardown(a_put_in_flight_keeps_its_version, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
