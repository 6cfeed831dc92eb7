/* The reader of RESP replies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "app/resp_reply.h"
#include "kv_error.h"

static void expect(const char *input, enum resp_type type, int64_t number, const char *text)
{
    struct resp_reply reply;
    for (size_t len = 0; len < strlen(input); len++) {
        struct bytes part = bytes_of(input, len);
        assert_int_equal(resp_reply_take(&part, &reply), KV_E_AGAIN);
        assert_int_equal(part.len, len);
    }
    struct bytes in = bytes_str(input);
    assert_int_equal(resp_reply_take(&in, &reply), KV_OK);
    assert_true(in.len == 0 && reply.type == type && reply.number == number);
    assert_true(bytes_eq(reply.text, bytes_str(text)));
}

static void a_reply_is_taken_only_when_it_is_whole(void **state)
{
    expect("+\r\n", RESP_STATUS, 0, "");
    expect("-ERR x\r\n", RESP_ERROR, 0, "ERR x");
    expect(":-7\r\n", RESP_INTEGER, -7, "-7");
    expect("$3\r\na\r\n\r\n", RESP_STRING, 3, "a\r\n");
    expect("$0\r\n\r\n", RESP_STRING, 0, "");
    expect("*-1\r\n", RESP_NULL, 0, "");
    expect("_\r\n", RESP3_NULL, 0, "");
    expect("%2\r\n", RESP3_MAP, 2, "2");
}

static void malformed_input_is_refused(void **state)
{
    static const char *const INPUTS[] = {"H", "\n", ":\r\n1", ":-\n", "$1x\r\n", "*4294967296\r\n"};
    for (size_t i = 0; i < sizeof INPUTS / sizeof *INPUTS; i++) {
        struct bytes in = bytes_str(INPUTS[i]);
        assert_int_equal(resp_reply_take(&in, &(struct resp_reply){0}), KV_E_INVALID);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reply_is_taken_only_when_it_is_whole),
        cmocka_unit_test(malformed_input_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
