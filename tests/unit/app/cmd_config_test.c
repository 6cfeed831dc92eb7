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

static const char *const NAMES[] = {"name", "data", "initial", "accept_open", NULL};

static void reads(struct bytes content, const char *expected)
{
    struct buf out = {0};
    char why[200] = "";
    FILE *f = tmpfile();
    fwrite(content.data, 1, content.len, f);
    rewind(f);
    int rc = config_text(f, NAMES, &out, why, sizeof why);
    assert_int_equal(buf_append_byte(&out, 0), KV_OK);
    assert_string_equal(rc == KV_OK ? (char *)out.data : why, expected);
    buf_deinit(&out);
    fclose(f);
}

static void test_values(void **state)
{
    reads(BYTES("name = n1\r\n\r\n# data = x\r\n"), "name = \"n1\"\n\n# data = x\n");
    reads(BYTES("Accept-Open=yes // of them\n"), "accept_open = \"yes\"\n");
    reads(BYTES("initial = n1=[::1]:1, n2=[::1]:2 # two\n"), "initial = \"n1=[::1]:1, n2=[::1]:2\"\n");
    reads(BYTES("data = ${HOME}/my data\n"), "data = \"${HOME}/my data\"\n");
    reads(BYTES("data = C:\\new\n"), "data = \"C:\\\\new\"\n");
    reads(BYTES("name\u00a0=\u3000“n1”\u00a0\n"), "name = \"n1\"\n");
}

/* What libconfuse reads by itself means what it always did. */
static void test_left_alone(void **state)
{
    reads(BYTES("other = 1\n/* name = 2 */\n"), "other = 1\n/* name = 2 */\n");
    reads(BYTES("/* don't\nname = 2 */ data = 'x'\nname=n1\n"),
          "/* don't\nname = 2 */ data = 'x'\nname = \"n1\"\n");
    reads(BYTES("name = n1 data = \"x\"\n"), "name = n1 data = \"x\"\n");
    reads(BYTES("name = n1 data = x\n"), "name = n1 data = x\n");
    reads(BYTES("name = 'it is' # don't\ndata = x\n"), "name = 'it is' # don't\ndata = \"x\"\n");
    reads(BYTES("initial = \"n1=a:1,\\\ndata=b:2,\\\nname=c:3\"\ndata=x\n"),
          "initial = \"n1=a:1,\\\ndata=b:2,\\\nname=c:3\"\ndata = \"x\"\n");
    reads(BYTES("name =\n\n n1\ndata = x\n"), "name =\n\n n1\ndata = \"x\"\n");
}

static void test_encodings(void **state)
{
    reads(BYTES("\xef\xbb\xbfname = n1\n"), "name = \"n1\"\n");
    reads(BYTES("\xff\xfen\0a\0m\0e\0=\0\x6c\xad\n\0"), "name = \"구\"\n");
    reads(BYTES("#\0\n\0n\0a\0m\0e\0=\0x\0\n\0"), "#\nname = \"x\"\n");
}

static void test_refused(void **state)
{
    reads(BYTES("\nname =\n# none\ndata = x\n"), "2: 'name' has no value");
    reads(BYTES("name = # none\n"), "1: 'name' has no value");
    reads(BYTES("name = n1\ndata = \"x\n\nname = n2\n"), "2: a quote is never closed");
    reads(BYTES("name = n1 /* x\n"), "1: a comment is never closed");
    reads(BYTES("name = n1\nd\0\n"), "2: the file is not text; save it as UTF-8");
    reads(BYTES("\xff\xfen\0\n\0\0\xdc\n\0"), "2: the line is not valid UTF-16LE");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_left_alone),
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
