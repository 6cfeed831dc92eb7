/* Redis's numbered databases: whose a key is, and who may use all of one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/collection/database.h"

static void a_key_belongs_to_one(void **state)
{
    static const struct {
        const char *key;
        uint32_t number;
    } CASES[] = {{"", 0},       {"a", 0},       {"@", 0},       {"@db", 0},
                 {"@db1", 0},   {"@db1/", 1},   {"@db1/a", 1},  {"@db12/a", 12},
                 {"@db0/a", 0}, {"@db16/a", 0}, {"@db01/a", 0}, {"x@db1/a", 0}};
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++)
        assert_int_equal(database_of(bytes_str(CASES[i].key)), CASES[i].number);
}

static void a_prefix_reaches_as_far_as_it_is_stored(void **state)
{
    static const struct {
        uint32_t number;
        const char *start, *prefix;
        bool inside;
    } CASES[] = {
        {0, "", "", true},
        {0, "", "app/", false},
        {0, "app/x", "app/", true},
        {3, "", "", true},
        {3, "", "@db3/", true},
        {3, "", "@db", true},
        {3, "app/", "app/", false},
        {3, "", "@db3/app/", false},
        {3, "x", "@db4/", false},
        {3, "app/x", "@db3/app/", true},
        {DATABASE_EVERY, "", "", true},
        {DATABASE_EVERY, "", "a", false},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++)
        assert_int_equal(
            database_is_inside(CASES[i].number, bytes_str(CASES[i].start), bytes_str(CASES[i].prefix)),
            CASES[i].inside);
}

static void zone_keys_are_told_by_their_form(void **state)
{
    assert_true(database_is_zone_key(bytes_str("dns/example.test/0123456789abcdef0123456789abc")));
    assert_true(database_is_zone_key(bytes_str("dns//example.test")));
    assert_false(database_is_zone_key(bytes_str("dns/example.test/0123456789abcdef0123456789abcd")));
    assert_false(database_is_zone_key(bytes_str("dns/example.test/0123456789abcdef0123456789abg")));
    assert_false(database_is_zone_key(bytes_str("dns/example.test")));
    assert_false(database_is_zone_key(bytes_str("@db1/dns//example.test")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_belongs_to_one),
        cmocka_unit_test(zone_keys_are_told_by_their_form),
        cmocka_unit_test(a_prefix_reaches_as_far_as_it_is_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
