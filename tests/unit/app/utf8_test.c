/* utf8_ok skips blocks of ASCII, which must hide no invalid byte and split no character. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "app/utf8.h"

#define TEXT_MAX_BYTES 100U

static void expect_everywhere(const char *character, bool is_valid)
{
    struct bytes inserted = bytes_str(character);
    uint8_t text[TEXT_MAX_BYTES];
    for (size_t len = inserted.len; len <= sizeof text; len++) {
        for (size_t at = 0; at + inserted.len <= len; at++) {
            memset(text, 'a', sizeof text);
            (void)bytes_put(text + at, inserted);
            assert_int_equal(utf8_ok(bytes_of(text, len)), is_valid);
        }
    }
}

static void test_characters(void **state)
{
    (void)state;
    expect_everywhere("é", true);
    expect_everywhere("구", true);
    expect_everywhere("😀", true);
}

static void test_invalid_bytes(void **state)
{
    (void)state;
    expect_everywhere("\x80", false);
    expect_everywhere("\xea\xb5", false);
    expect_everywhere("\xed\xa0\x80", false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_characters),
        cmocka_unit_test(test_invalid_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
