/* Redis's protocol, as it is read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "gate/redis/conn/reply.h"
#include "gate/redis/conn/resp.h"
#include "kv_error.h"

#define LIMIT 1000u

/* The first command of a text, its words in <>, and then what is left of the text. */
static const char *read_one(const char *text, char out[256])
{
    struct resp r = {0};
    struct bytes in = bytes_str(text);
    size_t used, at = 0;
    enum resp_result result = resp_next(&r, in, LIMIT, &used);
    out[0] = 0;
    if (result == RESP_BROKEN)
        (void)snprintf(out, 256, "broken: %s", r.why);
    else if (result != RESP_COMMAND)
        (void)snprintf(out, 256, "%s",
                       result == RESP_MORE   ? "more"
                       : result == RESP_SKIP ? "skip"
                                             : "refused");
    for (uint32_t i = 0; result == RESP_COMMAND && i < r.count; i++) {
        struct bytes word = resp_word(&r, in, i);
        at += (size_t)snprintf(out + at, 256 - at, "<%.*s>", (int)word.len, (const char *)word.data);
    }
    if (result == RESP_COMMAND)
        (void)snprintf(out + at, 256 - at, "%s", text + used);
    resp_deinit(&r);
    return out;
}

static void commands_are_arrays_or_typed(void **state)
{
    static const char *const CASES[][2] = {
        {"*2\r\n$3\r\nGET\r\n$8\r\ngreeting\r\n", "<GET><greeting>"},
        {"*1\r\n$4\r\nPING\r\n*1\r\n", "<PING>*1\r\n"},
        {"*2\r\n$3\r\nGET\r\n$0\r\n\r\n", "<GET><>"},
        {"*2\r\n$3\r\nGET\r\n$8\r\ngree", "more"},
        {"*2\r\n$3\r\nGET\r\n$8", "more"},
        {"*", "more"},
        {"*0\r\n", ""},
        {"*-1\r\n", ""},
        {"\r\n*1\r\n", "*1\r\n"}, /* redis-cli --pipe sends an empty line */
        {"ping\r\n", "<ping>"},
        {"  set  a\t b \n", "<set><a><b>"},
        {"set 'a b' \"c\\x41\\n\\q\"\r\n", "<set><a b><cA\nq>"},
        {"\"\"\r\n", "<>"},
        {"set 'it\\'s' x\r\n", "<set><it's><x>"},
        {"set a\"b\" c\r\n", "<set><ab><c>"},
        {"set \"a\r\n", "broken: unbalanced quotes in request"},
        {"set \"a\"b\r\n", "broken: unbalanced quotes in request"},
        {"*x\r\n", "broken: invalid multibulk length"},
        {"*9999999999\r\n", "broken: invalid multibulk length"},
        {"*1\r\n+PING\r\n", "broken: expected '$', got '+'"},
        {"*1\r\n$-1\r\n", "broken: invalid bulk length"},
        {"*1\r\n$536870913\r\n", "broken: invalid bulk length"},
        {"*1\r\n$512000000\r\n", "skip"}, /* nothing of it is kept */
    };
    char text[256];
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++)
        assert_string_equal(read_one(CASES[i][0], text), CASES[i][1]);
}

/* What is too large is read to its end, so that the client hears why and can go on. */
static void a_large_command_is_dropped_and_the_next_is_read(void **state)
{
    struct resp r = {0};
    char text[4000];
    int head = snprintf(text, sizeof text, "*3\r\n$3\r\nSET\r\n$3000\r\n"), end;
    memset(text + head, 'x', 3000);
    end = head + 3000 + snprintf(text + head + 3000, 100, "\r\n$1\r\ny\r\n");
    int next = end + snprintf(text + end, 100, "PING\r\n");
    size_t from = 0, used;
    for (size_t to = 100; to < (size_t)end; to += 100) {
        enum resp_result result = resp_next(&r, bytes_of(text + from, to - from), LIMIT, &used);
        assert_int_equal(result, RESP_SKIP);
        from += used;
    }
    assert_true((size_t)end - from < 120);
    assert_int_equal(resp_next(&r, bytes_of(text + from, (size_t)next - from), LIMIT, &used), RESP_REFUSED);
    assert_int_equal(from + used, end);
    resp_reset(&r);
    assert_int_equal(resp_next(&r, bytes_of(text + end, (size_t)(next - end)), LIMIT, &used), RESP_COMMAND);
    assert_int_equal(r.count, 1);
    resp_deinit(&r);
}

static void answers_have_the_types_of_their_protocol(void **state)
{
    for (int resp3 = 0; resp3 < 2; resp3++) {
        struct buf out = {0};
        struct reply r = {.to = &out, .resp3 = resp3};
        reply_map(&r, 1);
        reply_text(&r, "k");
        reply_null(&r);
        reply_integer(&r, INT64_MIN);
        reply_error(&r, "ERR a line\r\nand another");
        reply_verbatim(&r, bytes_str("text"));
        assert_int_equal(buf_append_byte(&out, 0), KV_OK);
        assert_string_equal(
            (const char *)out.data,
            resp3 ? "%1\r\n$1\r\nk\r\n_\r\n:-9223372036854775808\r\n-ERR a line  and another\r\n"
                    "=8\r\ntxt:text\r\n"
                  : "*2\r\n$1\r\nk\r\n$-1\r\n:-9223372036854775808\r\n-ERR a line  and another\r\n"
                    "$4\r\ntext\r\n");
        assert_false(r.failed);
        buf_deinit(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_are_arrays_or_typed),
        cmocka_unit_test(a_large_command_is_dropped_and_the_next_is_read),
        cmocka_unit_test(answers_have_the_types_of_their_protocol),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
