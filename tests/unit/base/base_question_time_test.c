/* The mark of a question's time, across the overflow of its 32 bits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/question_time.h"

#define OVERFLOW_MS (UINT64_C(420) << 32)
#define DAY_MS      UINT64_C(86400000)

static void a_mark_survives_the_overflow(void **state)
{
    uint64_t asked_ms = OVERFLOW_MS - 5;
    assert_int_equal(question_time_ms(question_mark(asked_ms), asked_ms), asked_ms);
    assert_int_equal(question_time_ms(question_mark(asked_ms), asked_ms + 10), asked_ms);
    assert_int_equal(question_time_ms(question_mark(asked_ms), asked_ms + 49 * DAY_MS), asked_ms);
}

static void a_question_at_the_overflow_is_never_later(void **state)
{
    assert_int_equal(question_time_ms(question_mark(OVERFLOW_MS), OVERFLOW_MS + 10), OVERFLOW_MS - 1);
}

static void an_unknown_or_future_question_is_now(void **state)
{
    assert_int_equal(question_time_ms(question_mark(0), OVERFLOW_MS + 10), OVERFLOW_MS + 10);
    assert_int_equal(question_time_ms(question_mark(OVERFLOW_MS + 500), OVERFLOW_MS + 10), OVERFLOW_MS + 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mark_survives_the_overflow),
        cmocka_unit_test(a_question_at_the_overflow_is_never_later),
        cmocka_unit_test(an_unknown_or_future_question_is_now),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
