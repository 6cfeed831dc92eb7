/* Settings files as people type them: what libconfuse gets to read, or why it is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "app/config_text.h"
#include "kv_error.h"

#define BYTES(text) bytes_of(text, sizeof(text) - 1)

static void reads(struct bytes content, const char *expected)
{
    struct buf out = {0};
    char why[200] = "";
    FILE *f = tmpfile();
    fwrite(content.data, 1, content.len, f);
    rewind(f);
    int rc = config_text(f, &out, why, sizeof why);
    assert_int_equal(buf_append_byte(&out, 0), KV_OK);
    assert_string_equal(rc == KV_OK ? (char *)out.data : why, expected);
    buf_deinit(&out);
    fclose(f);
}

static void test_values(void **state)
{
    reads(BYTES("name = n1\r\n\r\n# data = x\r\n"), "name = \"n1\"\n\n\n");
    reads(BYTES("Accept-Open=yes // of them\n"), "accept_open = \"yes\"\n");
    reads(BYTES("initial = n1=[::1]:1, n2=[::1]:2 # two\n"), "initial = \"n1=[::1]:1, n2=[::1]:2\"\n");
    reads(BYTES("data = ${HOME}/my data\n"), "data = \"${HOME}/my data\"\n");
    reads(BYTES("data = C:\\new\n"), "data = \"C:\\\\new\"\n");
    reads(BYTES("name = 'it’s \\' # x' # don't\n"), "name = 'it’s \\' # x' # don't\n");
    reads(BYTES("data = /구름 # “x”\u00a0\n"), "data = \"/구름\"\n");
}

static void test_encodings(void **state)
{
    reads(BYTES("\xef\xbb\xbfname = n1\n"), "name = \"n1\"\n");
    reads(BYTES("\xff\xfen\0a\0m\0e\0=\0\x6c\xad\n\0"), "name = \"구\"\n");
}

static void test_refused(void **state)
{
    const char *not_utf8 = "2: the text is not UTF-8, or has a NUL byte; save the file as UTF-8",
               *invisible = "1: it has a no-break space or another invisible character; retype the line",
               *doubtful =
                   "1: write one setting per line, start a comment with #, and put any other value in quotes";
    reads(BYTES("\nname =\n# none\ndata = x\n"), "2: the setting has no value");
    reads(BYTES("name = # none\n"), "1: the setting has no value");
    reads(BYTES("name = n1\ndata = \"x\n\nname = n2\n"), "2: a quote is not closed in this line");
    reads(BYTES("name = 'n1' data = x\n"), "1: only a comment may follow the closing quote");
    reads(BYTES("/* x\nname = n1 */\n"), "1: expected NAME = VALUE, or a comment that starts with #");
    reads(BYTES("name = n1 /* x\n"), doubtful);
    reads(BYTES("name = n1 data=x\n"), doubtful);
    reads(BYTES("data = d ; the data\n"), doubtful);
    reads(BYTES("name = n1\nd\0\n"), not_utf8);
    reads(BYTES("name = n1\nzone = caf\xe9\n"), not_utf8);
    reads(BYTES("\xff\xfe#\0\n\0\0\xdc\n\0"), not_utf8);
    reads(BYTES("name\u00a0= n1\n"), invisible);
    reads(BYTES("name = n1\u3000\n"), invisible);
    reads(BYTES("name = “n1”\n"), "1: it has a typographic quote; use straight quotes");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
