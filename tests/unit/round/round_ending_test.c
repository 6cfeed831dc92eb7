/* The choice of a round's last request. Seeds show that the choice is safe; these cases also show that it is cheap. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "round/ending.h"

#define ENDS(ending, ...) assert_int_equal(round_choose_ending((struct attempt_facts){__VA_ARGS__}), ending)

static void one_used_key_needs_no_transaction(void **state)
{
    ENDS(ENDING_REPLY, ROUND_READ, .keys = 3, .added_keys = 1, .used = 1);
    ENDS(ENDING_COMPARE_AND_SET, ROUND_CACHED, .keys = 3, .used = 1, .changed = 1);
}

static void a_compare_and_set_has_only_one_condition(void **state)
{
    ENDS(ENDING_TRANSACTION, ROUND_READ, .keys = 2, .used = 2, .changed = 1);
    ENDS(ENDING_TRANSACTION, ROUND_READ, .keys = 1, .used = 1, .changed = 1, .tickets = 1);
    ENDS(ENDING_TRANSACTION, ROUND_READ, .keys = 1, .used = 1, .changed = 1, .guards_absence = true);
}

static void remembered_values_are_confirmed_if_they_were_used(void **state)
{
    ENDS(ENDING_READ, ROUND_CACHED, .keys = 1, .used = 1);
    ENDS(ENDING_TRANSACTION, ROUND_CACHED, .keys = 2, .used = 1);
    ENDS(ENDING_REPLY, ROUND_CACHED, .keys = 2);
}

static void several_reads_need_a_snapshot_or_conditions(void **state)
{
    ENDS(ENDING_SNAPSHOT, ROUND_READ, .keys = 2, .used = 2);
    ENDS(ENDING_REPLY, ROUND_SNAPSHOT, .keys = 2, .used = 2);
    ENDS(ENDING_TRANSACTION, ROUND_SNAPSHOT, .keys = 3, .added_keys = 1, .used = 2);
}

static void a_prelock_is_always_claimed(void **state)
{
    ENDS(ENDING_TRANSACTION, ROUND_PRELOCKED, .keys = 1);
    ENDS(ENDING_TRANSACTION, ROUND_PRELOCKED, .keys = 1, .used = 1, .changed = 1);
}

static void only_fresh_values_justify_a_type_error(void **state)
{
    ENDS(ENDING_READ, ROUND_CACHED, .keys = 2, .used = 2, .changed = 1, .uses_mergeable = true,
         .builds_on_mergeable = true);
    ENDS(ENDING_WRONG_TYPE, ROUND_READ, .keys = 2, .used = 2, .changed = 1, .uses_mergeable = true,
         .builds_on_mergeable = true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_used_key_needs_no_transaction),
        cmocka_unit_test(a_compare_and_set_has_only_one_condition),
        cmocka_unit_test(remembered_values_are_confirmed_if_they_were_used),
        cmocka_unit_test(several_reads_need_a_snapshot_or_conditions),
        cmocka_unit_test(a_prelock_is_always_claimed),
        cmocka_unit_test(only_fresh_values_justify_a_type_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
