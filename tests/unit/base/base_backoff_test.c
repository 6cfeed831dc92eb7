/* Exponential backoff. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/backoff.h"

static void delays_double_up_to_the_limit(void **state)
{
    uint32_t previous = 0;
    for (uint32_t retries = 0; retries < 200; retries++) {
        previous = backoff_next(50, previous, 1000);
        assert_int_equal(previous, retries < 5 ? 50u << retries : 1000);
        assert_int_equal(backoff_delay(50, retries, 1000), previous);
    }
    assert_int_equal(backoff_delay(3, 63, UINT64_MAX), UINT64_MAX);
    assert_int_equal(backoff_next(1, UINT32_MAX - 1, UINT32_MAX), UINT32_MAX);
}

static void jitter_covers_the_upper_half(void **state)
{
    struct prng prng;
    unsigned seen = 0;
    prng_init(&prng, 1);
    for (int i = 0; i < 200; i++)
        seen |= 1u << backoff_jitter(&prng, 8);
    assert_int_equal(seen, 0x1f0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delays_double_up_to_the_limit),
        cmocka_unit_test(jitter_covers_the_upper_half),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
