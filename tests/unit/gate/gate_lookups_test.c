/* The requests of the first web page. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gate/lab/lookups.h"

static void names_are_distinct_and_stay_below_load(void **state)
{
    char key[LOOKUP_TEXT_BYTES], other[LOOKUP_TEXT_BYTES];
    for (uint32_t name = 0; name < LOOKUP_NAMES; name++) {
        assert_true(bytes_starts_with(bytes_str(lookup_key(name, key)), bytes_str("load/")));
        for (uint32_t before = 0; before < name; before++)
            assert_string_not_equal(key, lookup_key(before, other));
    }
}

static void the_largest_record_is_read_back(void **state)
{
    char value[LOOKUP_TEXT_BYTES];
    struct lookup_record record = lookup_parse(bytes_str(lookup_value(LOOKUP_OCTET_MAX, UINT64_MAX, value)));
    assert_int_equal(record.octet, LOOKUP_OCTET_MAX);
    assert_int_equal(record.serial, UINT64_MAX);
}

static void other_values_are_no_records(void **state)
{
    const char *values[] = {"",
                            "17",
                            "192.0.2.",
                            "192.0.2.7",
                            "192.0.2.255 serial 1",
                            "10.0.0.7 serial 1",
                            "192.0.2.7 serial 1234567890123456789012345678901234567890"};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        assert_int_equal(lookup_parse(bytes_str(values[i])).octet, 0);
}

static void most_requests_are_lookups_and_the_watched_name_keeps_its_address(void **state)
{
    uint64_t serials[LOOKUP_NAMES] = {0};
    uint32_t changes = 0, watched = 0;
    for (uint32_t number = 0; number < 60 * LOOKUP_RATE; number++) {
        struct lookup_request request = lookup_choose(number, number * 2654435761u, serials);
        assert_in_range(request.octet, serials[request.name] || request.name == LOOKUP_WATCHED ? 0 : 1,
                        LOOKUP_OCTET_MAX);
        serials[request.name] += request.octet != 0;
        changes += request.octet != 0;
        watched += request.name == LOOKUP_WATCHED && request.traced;
    }
    assert_int_equal(serials[LOOKUP_WATCHED], 0);
    assert_in_range(changes, LOOKUP_NAMES + 60, 6 * LOOKUP_RATE);
    assert_true(watched >= 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_distinct_and_stay_below_load),
        cmocka_unit_test(the_largest_record_is_read_back),
        cmocka_unit_test(other_values_are_no_records),
        cmocka_unit_test(most_requests_are_lookups_and_the_watched_name_keeps_its_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
