/* A load with a fixed rate is woken when each operation is due, and not at the next millisecond. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/kvbench/pace.h"

#define BEGUN_NS UINT64_C(7000000123)

static void each_operation_has_its_own_wake_up(void **state)
{
    (void)state;
    const struct pace p = {.begun_ns = BEGUN_NS, .rate = 6175};
    for (uint64_t i = 0; i < 100000; i++)
        assert_int_equal(pace_next_wake_ns(&p, pace_due_ns(&p, i) + 20000), pace_due_ns(&p, i + 1));
}

static void the_gap_between_wake_ups_is_bounded(void **state)
{
    (void)state;
    const struct pace fast = {.begun_ns = BEGUN_NS, .rate = 1e9},
                      slow = {.begun_ns = BEGUN_NS, .rate = 0.001}, unlimited = {.begun_ns = BEGUN_NS};
    assert_int_equal(pace_next_wake_ns(&fast, BEGUN_NS), BEGUN_NS + PACE_GAP_MIN_NS);
    assert_int_equal(pace_next_wake_ns(&slow, BEGUN_NS), BEGUN_NS + PACE_GAP_MAX_NS);
    assert_int_equal(pace_next_wake_ns(&unlimited, BEGUN_NS), BEGUN_NS + PACE_GAP_MAX_NS);
}

static void close_at_third(void *pace)
{
    static int wake_ups;
    if (++wake_ups == 3)
        pace_close(pace);
}

static void the_timer_repeats_until_it_is_closed(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct pace p = {.begun_ns = uv_hrtime(), .rate = 5000, .wake = close_at_third, .arg = &p};
    assert_int_equal(uv_loop_init(&loop), 0);
    pace_start(&p, &loop);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_true(uv_hrtime() >= pace_due_ns(&p, 2));
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_operation_has_its_own_wake_up),
        cmocka_unit_test(the_gap_between_wake_ups_is_bounded),
        cmocka_unit_test(the_timer_repeats_until_it_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
