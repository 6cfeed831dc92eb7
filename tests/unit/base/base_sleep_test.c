/* Which changes of a clock count as a sleep. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/sleep.h"

static void a_sleep_is_reported_once_and_a_pause_never(void **state)
{
    struct sleep_watch w = {0};
    assert_int_equal(sleep_watch_read(&w, 0, 900000), 0);
    assert_int_equal(sleep_watch_read(&w, 60000000, 960000), 0);
    assert_int_equal(sleep_watch_read(&w, 60000000, 965000), 5000);
    assert_int_equal(sleep_watch_read(&w, 60000000, 965000), 0);
}

static void short_sleeps_add_up(void **state)
{
    struct sleep_watch w = {0};
    for (uint64_t ms = 0; ms <= 200; ms += 100)
        assert_int_equal(sleep_watch_read(&w, 0, ms), 0);
    assert_int_equal(sleep_watch_read(&w, 0, 300), 300);
}

static void a_clock_that_was_set_back_shows_the_next_sleep(void **state)
{
    struct sleep_watch w = {0};
    assert_int_equal(sleep_watch_read(&w, 9000000, 900000), 0);
    assert_int_equal(sleep_watch_read(&w, 9000000, 1000), 0);
    assert_int_equal(sleep_watch_read(&w, 9000000, 6000), 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sleep_is_reported_once_and_a_pause_never),
        cmocka_unit_test(short_sleeps_add_up),
        cmocka_unit_test(a_clock_that_was_set_back_shows_the_next_sleep),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
