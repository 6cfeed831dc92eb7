/* A group commit waits for more writes only while that is cheap, and never for long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/storage/thread/linger.h"

static void an_idle_machine_does_not_delay_the_batch(void **state)
{
    (void)state;
    struct lingering l = {0};
    assert_true(linger_should_yield(&l, 1000));
    assert_false(linger_yielded(&l, 1000, 1000 + LINGER_SWITCH_US - 1));
}

static void each_batch_has_a_limited_number_of_yields(void **state)
{
    (void)state;
    struct lingering l = {0};
    uint64_t now_us = 1000;
    for (int batch = 0; batch < 2; batch++) {
        for (uint32_t i = 0; i < LINGER_YIELDS_MAX; i++, now_us += LINGER_SWITCH_US) {
            assert_true(linger_should_yield(&l, now_us));
            assert_true(linger_yielded(&l, now_us, now_us + LINGER_SWITCH_US));
        }
        assert_false(linger_should_yield(&l, now_us));
        linger_batch_written(&l);
    }
}

static void a_processor_hog_suspends_lingering(void **state)
{
    (void)state;
    struct lingering l = {0};
    assert_true(linger_yielded(&l, 0, LINGER_HOG_US));
    assert_false(linger_should_yield(&l, LINGER_HOG_US));
    linger_batch_written(&l);
    assert_false(linger_should_yield(&l, LINGER_HOG_US + LINGER_SUSPEND_US - 1));
    assert_true(linger_should_yield(&l, LINGER_HOG_US + LINGER_SUSPEND_US));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_machine_does_not_delay_the_batch),
        cmocka_unit_test(each_batch_has_a_limited_number_of_yields),
        cmocka_unit_test(a_processor_hog_suspends_lingering),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
