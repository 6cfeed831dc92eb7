/* Base64, with the test vectors of RFC 4648. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/base64.h"
#include "kv_error.h"

static void standard_vectors(void **state)
{
    static const char *const TEXTS[] = {"", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
    for (size_t len = 0; len <= 6; len++) {
        struct buf out = {0};
        const char *text = TEXTS[len];
        assert_int_equal(base64_append(BASE64_STANDARD, bytes_of("foobar", len), &out), KV_OK);
        assert_string_equal((char *)out.data, text);
        assert_int_equal(out.len, strlen(text));
        buf_clear(&out);
        assert_int_equal(base64_take(&text, &out), KV_OK);
        assert_true(bytes_eq(buf_bytes(&out), bytes_of("foobar", len)));
        assert_ptr_equal(text, TEXTS[len] + strcspn(TEXTS[len], "="));
        buf_deinit(&out);
    }
}

static void variants_differ_in_digits_and_padding(void **state)
{
    char text[5];
    base64_encode(BASE64_STANDARD, bytes_str("\xfb\xff"), text);
    assert_string_equal(text, "+/8=");
    base64_encode(BASE64_URL, bytes_str("\xfb\xff"), text);
    assert_string_equal(text, "-_8");
}

/* Of all texts of one or two characters, exactly one stands for each byte. */
static void url_text_is_canonical(void **state)
{
    unsigned accepted = 0;
    for (unsigned i = 0; i <= UINT16_MAX; i++) {
        uint8_t text[2], byte;
        char again[3];
        size_t len = 0;
        be16_put(text, i);
        assert_false(base64_decode_url(bytes_of(text, 1), &byte, &len));
        if (!base64_decode_url(bytes_of(text, 2), &byte, &len))
            continue;
        accepted++;
        assert_int_equal(base64_encode(BASE64_URL, bytes_of(&byte, len), again), 2);
        assert_memory_equal(again, text, 2);
    }
    assert_int_equal(accepted, 256);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(standard_vectors),
        cmocka_unit_test(variants_differ_in_digits_and_padding),
        cmocka_unit_test(url_text_is_canonical),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
