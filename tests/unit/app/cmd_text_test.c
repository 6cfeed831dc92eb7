/* Text files in every form that people save: the lines are the same. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "app/text.h"
#include "app/typed.h"
#include "kv_error.h"

/* The file's lines, each ended by '|'; then what ended it when that is no end. */
static const char *lines_of(struct bytes content, const char *encoding)
{
    static char out[256];
    FILE *f = tmpfile();
    struct text t;
    struct bytes line;
    int rc, n = 0;
    fwrite(content.data, 1, content.len, f);
    rewind(f);
    assert_int_equal(text_init(&t, f, encoding), KV_OK);
    out[0] = 0;
    while ((rc = text_next(&t, &line)) == 1)
        n += snprintf(out + n, sizeof out - (size_t)n, "%.*s|", (int)line.len, (const char *)line.data);
    if (rc)
        snprintf(out + n, sizeof out - (size_t)n, "%s after %d", kv_error_word(rc), (int)t.number);
    text_deinit(&t);
    fclose(f);
    return out;
}

#define LINES(literal, encoding) lines_of(bytes_of(literal, sizeof(literal) - 1), encoding)

static void test_line_ends(void **state)
{
    assert_string_equal(LINES("", NULL), "");
    assert_string_equal(LINES("a\nb\n", NULL), "a|b|");
    assert_string_equal(LINES("a\n\nb", NULL), "a||b|");
    assert_string_equal(LINES("a\r\nb\r\n", NULL), "a|b|");
    assert_string_equal(LINES("a\r\nb\n", NULL), "a|b|");
    assert_string_equal(LINES("a\rb\rc", NULL), "a|b|c|");
    assert_string_equal(LINES("a\r", NULL), "a|");
    assert_string_equal(LINES("a\rb\nc\rd", NULL), "a\rb|c\rd|"); /* there are LFs: a CR is text */
}

static void test_encodings(void **state)
{
    assert_string_equal(LINES("\xef\xbb\xbf"
                              "a\nb\n",
                              NULL),
                        "a|b|");
    assert_string_equal(LINES("\xef\xbb\xbf", NULL), "");
    assert_string_equal(LINES("\xff\xfe"
                              "a\0\t\0\n\0\x6c\xad\r\0\n\0",
                              NULL),
                        "a\t|구|");
    assert_string_equal(LINES("\xfe\xff\0a\0\n\xad\x6c", NULL), "a|구|");
    assert_string_equal(LINES("a\0\t\0\n\0\x6c\xad", "utf-16le"), "a\t|구|");
    assert_string_equal(LINES("\xff\xfe\0\0a\0\0\0\n\0\0\0b\0\0\0", NULL), "a|b|");
    assert_string_equal(LINES("\xff\xfe"
                              "a\0\r\0b\0",
                              NULL),
                        "a|b|");
    assert_string_equal(LINES("\ufeffé", "windows-1252"), "é|"); /* The mark overrides the name. */
    assert_string_equal(LINES("a", "windows-1258"), "a|");       /* This converter waits for an accent. */
    /* Characters with the byte of an LF in them. */
    assert_string_equal(LINES("\xff\xfe\x0a\x4e\x0a\x00\x0a\x4e", NULL), "上|上|");
    assert_string_equal(LINES("caf\xe9\n", "windows-1252"), "café|");
    assert_string_equal(LINES("\xb1\xb8\xb8\xa7", "euc-kr"), "구름|");
    assert_string_equal(LINES("caf\xe9\r\n", TEXT_BYTES), "caf\xe9|");
}

static void test_what_is_wrong(void **state)
{
    struct text t;
    assert_string_equal(LINES("a\n\xb1\n", "euc-kr"), "a|malformed after 1");
    assert_string_equal(LINES("\xff\xfe"
                              "a\0\n\0\x6c",
                              NULL),
                        "a|malformed after 1"); /* half a character */
    assert_string_equal(LINES("\xff\xfe"
                              "a\0\n\0\0\xdc\n\0",
                              NULL),
                        "a|malformed after 1"); /* half a pair */
    assert_int_equal(text_init(&t, stdin, "klingon"), KV_E_INVALID);
    text_deinit(&t);
}

static void test_typed_files(void **state)
{
    char content[] = "# note\r a b\t\r\n \nx’x\ry\\  \nz\0\nunread\n";
    FILE *f = fmemopen(content, sizeof content - 1, "r");
    struct typed t;
    typed_init(&t, f);
    assert_string_equal(typed_entry(&t), "a b");
    assert_string_equal(typed_entry(&t), "x’x");
    assert_int_equal(t.number, 4);
    assert_string_equal(typed_entry(&t), "y\\ ");
    for (int i = 0; i < 2; i++) {
        assert_null(typed_entry(&t));
        assert_non_null(t.problem);
        assert_int_equal(t.number, 6);
    }
    typed_deinit(&t);
    fclose(f);
}

static void refuses(struct bytes content, const char *cause)
{
    FILE *f = fmemopen((void *)(uintptr_t)content.data, content.len, "r");
    struct typed t;
    typed_init(&t, f);
    assert_null(typed_entry(&t));
    assert_non_null(strstr(t.problem, cause));
    assert_int_equal(t.number, 1);
    typed_deinit(&t);
    fclose(f);
}

static void test_typed_files_name_the_cause(void **state)
{
    refuses(bytes_str("caf\xe9\n"), "save the file as UTF-8");
    refuses(bytes_of("\0a\0\n", 4), "save the file as UTF-8");
    refuses(bytes_str("put k v\u00a0 \n"), "no-break space");
    refuses(bytes_str("\u3000put k v\n"), "invisible character");
    refuses(bytes_str("put k “v”\n"), "typographic quote");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_line_ends),
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_what_is_wrong),
        cmocka_unit_test(test_typed_files),
        cmocka_unit_test(test_typed_files_name_the_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
