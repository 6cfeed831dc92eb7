/* What the HTTP door tells Prometheus, and which values a condition is about. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "gate/gate.h"
#include "gate/http/http_tag.h"

static void sums_have_all_their_digits(void **state)
{
    static struct gate gate;
    struct buf text = {0};
    struct metrics_call *call = metrics_call(&gate.metrics, "http", "GET /kv/KEY");
    metrics_add(&gate.metrics, call, 123456789012, false); /* a day and a half of answers */
    metrics_add(&gate.metrics, call, 5, false);
    assert_int_equal(metrics_write(&gate, &text), KV_OK);
    assert_int_equal(buf_append_byte(&text, 0), KV_OK);
    assert_non_null(strstr((char *)text.data, "_sum{door=\"http\",request=\"GET /kv/KEY\"} 123456.789017\n"));
    buf_deinit(&text);
}

static void a_condition_names_values(void **state)
{
    static const struct {
        const char *field;
        bool is_list, match, none_match;
    } CASES[] = {
        {"*", true, true, false},
        {"\"0000000000000001-0000000000000002\"", true, true, false},
        {"W/\"0000000000000001-0000000000000002\"", true, false, false},
        {"\"x\" ,, \"0000000000000001-0000000000000002\"", true, true, false},
        {"\"a, W/\"", true, false, true},
        {"\"0000000000000001-0000000000000003\"", true, false, true},
        {"0000000000000001-0000000000000002", false, false, true},
        {"\"x\" \"y\"", false, false, true},
        {"\"x", false, false, true},
        {"W/", false, false, true},
        {" , ", false, false, true},
    };
    const struct kv_stamp there = {1, 2}, nothing = {0, 0};
    struct kv_stamp first;
    char tag[TAG_MAX_BYTES];
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct bytes field = bytes_str(CASES[i].field);
        assert_int_equal(tag_is_list(field), CASES[i].is_list);
        assert_int_equal(tag_match(field, there), CASES[i].match);
        assert_int_equal(tag_none_match(field, there), CASES[i].none_match);
        assert_false(tag_match(field, nothing));
        assert_true(tag_none_match(field, nothing));
    }
    assert_true(tag_match((struct bytes){0}, nothing) && tag_none_match((struct bytes){0}, there));
    assert_true(tag_first(bytes_str("W/\"0000000000000009-0000000000000002\", \"x\", "
                                    "\"0000000000000001-0000000000000002\""),
                          &first));
    assert_string_equal(tag_write(first, tag), "\"0000000000000001-0000000000000002\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sums_have_all_their_digits),
        cmocka_unit_test(a_condition_names_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
