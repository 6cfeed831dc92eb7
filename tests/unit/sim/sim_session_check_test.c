/* The session checker, on a session that finds a key absent while another client's delete is being confirmed. */
#include "unit/sim/sim_support.h"

#include "sim/check/session_check.h"

/* The session reads version 10, then finds no key, and then writes version `written`. */
static bool is_accepted(struct session_act removal, uint64_t written)
{
    removal.session = 1;
    removal.verb = SESSION_DELETE;
    const struct session_act acts[] = {
        {.verb = SESSION_READ, .outcome = SESSION_OK, .stamp.hlc = 10},
        {.verb = SESSION_READ, .outcome = SESSION_NOT_FOUND},
        {.verb = SESSION_PUT, .outcome = SESSION_OK, .stamp.hlc = written},
        removal,
    };
    uint64_t judged = 0;
    return !session_judge(acts, sizeof acts / sizeof *acts, 0, 0, &judged).what;
}

static void a_delete_without_a_confirmation_has_one_version(void **state)
{
    struct session_act removal = {.outcome = SESSION_OK, .stamp.hlc = 40};
    assert_true(is_accepted(removal, 50));
    assert_false(is_accepted(removal, 30));
}

static void a_confirmed_delete_is_visible_from_its_offer_on(void **state)
{
    struct session_act removal = {.outcome = SESSION_OK, .offered.hlc = 20, .stamp.hlc = 40};
    assert_true(is_accepted(removal, 30));
    assert_false(is_accepted(removal, 15));
}

static void only_a_failed_confirmation_may_exceed_the_reported_version(void **state)
{
    struct session_act removal = {.outcome = SESSION_OK, .offered.hlc = 5, .stamp.hlc = 5};
    assert_false(is_accepted(removal, 30));
    removal.unordered = true;
    assert_true(is_accepted(removal, 30));
    assert_false(is_accepted(removal, 8));
    removal.offered.hlc = 0;
    assert_false(is_accepted(removal, 30));
}

/* The session reads the version of a put, and then finds no key. */
static bool may_vanish(enum session_outcome outcome, bool is_strict_read)
{
    const struct session_act acts[] = {
        {.session = 1, .verb = SESSION_PUT, .outcome = outcome, .stamp.hlc = 10},
        {.verb = SESSION_READ, .outcome = SESSION_OK, .stamp.hlc = 10, .strict = is_strict_read},
        {.verb = SESSION_READ, .outcome = SESSION_NOT_FOUND},
    };
    uint64_t judged = 0;
    return !session_judge(acts, sizeof acts / sizeof *acts, 0, 0, &judged).what;
}

static void only_a_failed_put_may_vanish_and_only_after_a_plain_read(void **state)
{
    assert_true(may_vanish(SESSION_UNKNOWN, false));
    assert_false(may_vanish(SESSION_UNKNOWN, true));
    assert_false(may_vanish(SESSION_OK, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_delete_without_a_confirmation_has_one_version),
        cmocka_unit_test(a_confirmed_delete_is_visible_from_its_offer_on),
        cmocka_unit_test(only_a_failed_confirmation_may_exceed_the_reported_version),
        cmocka_unit_test(only_a_failed_put_may_vanish_and_only_after_a_plain_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
