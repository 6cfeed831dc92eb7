/* Keys as words: whatever the bytes, what is printed means the same key when it is read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/prng.h"
#include "cmd/kvcli/key.h"
#include "kv_error.h"

static struct buf text, back;

static const char *printed(struct bytes key, bool whole)
{
    buf_clear(&text);
    assert_int_equal(key_print(key, whole, &text), KV_OK);
    assert_int_equal(buf_append_byte(&text, 0), KV_OK);
    assert_int_equal(strlen((char *)text.data), text.len - 1);
    return (char *)text.data;
}

static struct bytes parsed(const char *word)
{
    buf_clear(&back);
    assert_int_equal(key_parse(word, &back), KV_OK);
    return buf_bytes(&back);
}

#define BYTES(literal) bytes_of(literal, sizeof(literal) - 1)

static void test_forms(void **state)
{
    const struct {
        struct bytes key;
        const char *line, *whole;
    } CASES[] = {
        {BYTES("plain key/1"), "plain key/1", "plain key/1"},
        {BYTES("C:\\new\\table 'x' \"y\" $z"), "C:\\new\\table 'x' \"y\" $z", "C:\\new\\table 'x' \"y\" $z"},
        {BYTES("구름"), "구름", "구름"},
        {BYTES("a\tb\nc\rd\\'"), "$'a\\tb\\nc\\rd\\\\\\''", "a\tb\nc\rd\\'"},
        {BYTES("a\0b"), "$'a\\x00b'", "$'a\\x00b'"},
        {BYTES("\xff구"), "$'\\xff구'", "\xff구"},
        {BYTES("\x1b[31m"), "$'\\x1b[31m'", "\x1b[31m"},
        {BYTES("\xc2\x9b"), "$'\\xc2\\x9b'", "\xc2\x9b"},
        {BYTES("-V"), "$'-V'", "$'-V'"},
        {BYTES("$'x'"), "$'$\\'x\\''", "$'$\\'x\\''"},
        {BYTES("$'x"), "$'x", "$'x"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        assert_string_equal(printed(CASES[i].key, false), CASES[i].line);
        assert_string_equal(printed(CASES[i].key, true), CASES[i].whole);
    }
}

static void test_what_a_shell_reads(void **state)
{
    assert_true(bytes_eq(parsed("$'\\a\\b\\e\\E\\f\\n\\r\\t\\v\\\\\\'\\\"\\?'"),
                         BYTES("\a\b\033\033\f\n\r\t\v\\'\"?")));
    assert_true(bytes_eq(parsed("$'\\0\\101\\x41z\\x4g\\q'"), BYTES("\0AAz\x04g\\q")));
    assert_true(bytes_eq(parsed("a\\tb"), BYTES("a\\tb"))); /* no $'': itself */
    assert_true(bytes_eq(parsed("$'a'b"), BYTES("$'a'b")));
    assert_int_equal(parsed("$''").len, 0);
}

static void test_random_keys(void **state)
{
    static const char OFTEN[] = "$''\\\\-nx0\n\t\0";
    struct prng p;
    uint8_t key[24];
    prng_init(&p, 5);
    for (int i = 0; i < 50000; i++) {
        size_t n = 1 + prng_below(&p, sizeof key);
        for (size_t k = 0; k < n; k++)
            key[k] = prng_below(&p, 2) ? (uint8_t)OFTEN[prng_below(&p, sizeof OFTEN)] : (uint8_t)prng_u64(&p);
        bool whole = prng_below(&p, 2);
        const char *word = printed(bytes_of(key, n), whole);
        assert_true(whole || !strpbrk(word, "\n\r\t\033"));
        assert_true(*word != '-');
        assert_true(bytes_eq(parsed(word), bytes_of(key, n)));
    }
}

static int teardown(void **state)
{
    buf_deinit(&text);
    buf_deinit(&back);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_what_a_shell_reads),
        cmocka_unit_test(test_random_keys),
    };
    return cmocka_run_group_tests(tests, NULL, teardown);
}
