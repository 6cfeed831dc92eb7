/* The spellings of JSON strings that released programs print. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "app/json_escape.h"

static void expect(enum json_escapes style, const char *expected)
{
    char out[64];
    out[json_escape(style, bytes_str("a\"\\\n\x1f\x7f\xc3\xa9"), out)] = '\0';
    assert_string_equal(out, expected);
}

static void each_style(void **state)
{
    expect(JSON_ESCAPES_BASIC, "a\\\"\\\\\\u000a\\u001f\x7f\xc3\xa9");
    expect(JSON_ESCAPES_SHORT, "a\\\"\\\\\\n\\u001F\x7f\xc3\xa9");
    expect(JSON_ESCAPES_ASCII, "a\\\"\\\\\\u000a\\u001f\\u007f\\u00c3\\u00a9");
    expect(JSON_ESCAPES_NUMERIC, "a\\u0022\\u005c\\u000a\\u001f\x7f\xc3\xa9");
}

static void a_long_text_is_printed_whole(void **state)
{
    static char text[1001], printed[7000];
    memset(text, 1, 1000);
    FILE *out = fmemopen(printed, sizeof printed, "w");
    json_escape_print(JSON_ESCAPES_BASIC, text, out);
    assert_int_equal(fclose(out), 0);
    assert_int_equal(strlen(printed), 6000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_style),
        cmocka_unit_test(a_long_text_is_printed_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
