/* Files that people load: read as they are seen, or refused with the cause and the line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/hash.h"
#include "cmd/kvcli/data/records.h"
#include "kv_error.h"

static struct buf out;

/* "key=value|", "!LINE|" for a record that is none, "refused: ..." at the end. */
static const char *read_all(FILE *f, const char *name, enum record_format format, const char *encoding)
{
    struct records r;
    buf_clear(&out);
    int rc = records_init(&r, f, name, format, encoding);
    while (rc == KV_OK && ((rc = records_next(&r)) == 1 || rc == KV_E_MALFORMED)) {
        if (rc == KV_E_MALFORMED) {
            buf_printf(&out, "!%d|", (int)r.number);
        } else {
            buf_append(&out, buf_bytes(&r.lines.key));
            buf_append_byte(&out, '=');
            buf_append(&out, buf_bytes(&r.lines.value));
            buf_append_byte(&out, '|');
        }
        rc = KV_OK;
    }
    if (rc == KV_E_INVALID)
        buf_printf(&out, "refused: %s", r.problem);
    buf_append_byte(&out, 0);
    records_deinit(&r);
    fclose(f);
    return (char *)out.data;
}

static FILE *file_of(struct bytes content)
{
    FILE *f = tmpfile();
    fwrite(content.data, 1, content.len, f);
    rewind(f);
    return f;
}

static FILE *pipe_of(struct bytes content)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], content.data, content.len), (ssize_t)content.len);
    close(ends[1]);
    return fdopen(ends[0], "r");
}

#define BYTES(text) bytes_of(text, sizeof(text) - 1)

/* Records are compared whole; of a refusal only how it begins. */
static void is(const char *text, const char *expected)
{
    size_t n = strlen(expected);
    if (strncmp(text, expected, n) != 0 || (text[n] && strstr(expected, "refused") == NULL))
        fail_msg("found '%s', expected '%s'", text, expected);
}

static void test_found_out(void **state)
{
    const struct {
        struct bytes content;
        const char *file, *pipe; /* from a pipe, if not the same */
    } CASES[] = {
        {BYTES("port\t5432\r\nhost\tx y\r\n"), "port=5432|host=x y|", NULL},
        {BYTES("\xef\xbb\xbfport\t1\n\xef\xbb\xbfhost\t2\n"), "port=1|host=2|", NULL},
        {BYTES("\xff\xfep\0\t\0\x6c\xad\n\0"), "p=구|", NULL},
        {BYTES("a\t1\rb\t2\r"), "a=1|b=2|", NULL},
        {BYTES("a\t1\t\n \n\t\t\nb\tx\ty\n"), "a=1|b=x\ty|", NULL},
        {BYTES("a\t1\nno tab\n\tno key\nb\t\n"), "a=1|!2|!3|b=|", NULL},
        /* Backslashes: what no dump has written, and what may be one. */
        {BYTES("a\t{\"t\":\"x\\ny\"}\n"), "a={\"t\":\"x\\ny\"}|", NULL},
        {BYTES("a\tC:\\program\n"), "a=C:\\program|", NULL},
        {BYTES("a\t1\nb\tC:\\new\\table\n"), "refused: line 2 has a backslash", "a=1|refused: line 2"},
        {BYTES("a\tC:\\new\nb\tC:\\old\n"), "a=C:\\new|b=C:\\old|", "refused: line 1"},
        {BYTES("a\tx\ty\nb\tC:\\new\n"), "refused: line 2 has a backslash",
         "a=x\ty|refused: line 2"}, /* 0.1 read both */
        {BYTES("DOMAIN\\tom\tx\n"), "refused: line 1 has a backslash", NULL},
        {BYTES("a\t1\n" LINES_MARK "\nb\\t\tx\\ny\t99999999999999\nc\t\\q\n"), "a=1|b\t=x\ny|!4|", NULL},
        /* Quotes. */
        {BYTES("a\t\"hello, cloud\"\n"), "a=\"hello, cloud\"|", NULL},
        {BYTES("a\t\"hello, cloud\"\r\n"), "refused: line 1 has quotes", NULL},
        {BYTES("a\t\"say \"\"hi\"\"\"\n"), "refused: line 1 has quotes", NULL},
        {BYTES("a\t1\nb\t\"two\nlines\"\n"), "refused: line 2 has quotes", "a=1|refused: line 2"},
        {BYTES("\"a\"\t1\n"), "refused: line 1 has quotes", NULL},
        {BYTES("a\t\"x\\\"y\"\n"), "a=\"x\\\"y\"|", NULL},
        {BYTES("a\t5\" pipe\n"), "a=5\" pipe|", NULL},
        {BYTES("a\t\"x\ty\"\n"), "refused: line 1 has quotes", NULL},
        {BYTES("key\tvalue\na\t\"x\ty\"\nb\t\"1\n\"\"2\"\"\"\nc\tC:\\new\n"), "a=x\ty|b=1\n\"2\"|c=C:\\new|",
         "refused: line 2 has quotes"},
        {BYTES("note\tkey\tvalue\n\"x\ty\"\ta\t1\n"), "a=1|", "refused: line 2 has quotes"},
        {BYTES("key\tvalue\na\t\"x\ty\"\nb\t\"5\" pipe\n"), "refused: line 2 has quotes", NULL},
        {BYTES("key\tvalue\tnote\na\t1\t\"open\nb\t2\t\n"), "a=1|b=2|", NULL},
        /* The output of scan --values, and lines that it would not print. */
        {BYTES("a\t$'-Xmx1g'\n$'-b\\t'\t$''\nc\tC:\\new\nd\t\"x\"\"\"\ne\t$'$\\'x\\''\nf\t-1\n"),
         "a=-Xmx1g|-b\t=|c=C:\\new|d=\"x\"\"\"|e=$'x'|f=-1|", NULL},
        {BYTES("a\tC:\\new\nb\t$'x\\ny'\n"), "a=C:\\new|b=x\ny|", "refused: line 1 has a backslash"},
        {BYTES("a\t$'plain'\n"), "a=$'plain'|", NULL},
        {BYTES("a\t-x\nb\t$''\n"), "a=-x|b=$''|", NULL},
        {BYTES("a\t$''\n" LINES_MARK "\nb\t$''\n"), "a=$''|b=$''|", "a=|b=$''|"},
        /* Numbers and booleans keep their text. */
        {BYTES("{\"key\":7,\"value\":1.10,\"ttl_ms\":5}\n{\"value\" : true,\"key\":\"b\"}\n"
               "{\"key\":\"c\",\"value\":123456789012345678901}\n{\"key\":\"d\",\"value\":null}\n{\"key\":"
               "\"e\",\"value\":07}\n"),
         "7=1.10|b=true|c=123456789012345678901|!4|!5|", NULL},
        /* A flat object, and records with other names, which must not be taken for one. */
        {BYTES("{\"a\":-1.50e+3,\"b\":false,\"c\":\"x\\\" 1\",\"d\":{\"base64\":\"Yg==\"}}\n\n"),
         "a=-1.50e+3|b=false|c=x\" 1|d=b|", NULL},
        {BYTES("\n  {\n\t\"a\": 1,\n\t\"b\": [1],\n\t\"c\": null,\n\t\"\": 1,\n\t\"d\": \"\"\n}\n"),
         "a=1|!2|!2|!2|d=|", NULL},
        {BYTES("{\"k\":\"a\",\"v\":1}\n{\"key\":\"b\",\"value\":\"2\"}\n{\"k\":\"c\"}\n"), "!1|b=2|!3|",
         NULL},
        {BYTES("{\n\"k\":1}\n{\"key\":\"b\",\n\"value\":\"2\"}\n"), "!1|b=2|", NULL},
        {BYTES("{\"k\":1} {\"k\":2}\n"), "!1|!1|", NULL},
        {BYTES("[{\"k\":\"a\",\"v\":1}\n]\n"), "!1|", NULL},
        {BYTES("{\"Key\":\"a\",\"Value\":1}\n"), "!1|", NULL},
        {BYTES("{\"status\":\"unavailable\",\"message\":\"no node\"}\n"), "!1|", NULL},
        /* .env without its name. */
        {BYTES("A=1\nB=2\n"), "A=1|B=2|", NULL},
        {BYTES("# ports\nA=1\n"), "A=1|", "!1|!2|"},
        {BYTES("rows=1\nkey\tvalue\na\t1\n"), "a=1|", "rows=1|!2|!3|"},
        /* A snapshot of Redis, and a key that begins like one. */
        {BYTES("REDIS0011\xfa\tredis-ver\x05"
               "7.2.4\n"),
         "refused: this is a Redis snapshot", NULL},
        {BYTES("VALKEY080\xfa\nvalkey-ver"), "refused: this is a Redis snapshot", NULL},
        {BYTES("REDIS0011\t1\n"), "REDIS0011=1|", NULL},
        /* Other formats. */
        {BYTES("sep=\t\na\t\"x\ty\"\n"), "a=x\ty|", NULL},
        {BYTES("sep=;\na;1,5\n"), "a=1,5|", NULL},
        {BYTES("{\"key\":\"a\",\"value\":\"x\\ny\"}\n\n{\"key\":{\"base64\":\"Yg==\"},\"value\":\"\"}\n{}\n"),
         "a=x\ny|b=|!4|", NULL},
        /* Header rows. */
        {BYTES("key\tvalue\na\t1\t2\nkey\tvalue\n"), "a=1\t2|key=value|", NULL},
        {BYTES("Value \tKEY\t\r\n1\ta\t\r\n\tb\r\n2\tc\td\r\n3\t\r\n"), "a=1|b=|!4|!5|", NULL},
        {BYTES("id\tkey\tvalue\tnote\n7\ta\t1\tx\n8\tb\t2\n9\tc\n"), "a=1|b=2|!4|", NULL},
        {BYTES("Ports\nkey\tvalue\na\t1\n"), "a=1|", "!1|a=1|"},
        {BYTES("By\tKim\n\nvalue\tkey\n1\ta\n"), "a=1|", "By=Kim|value=key|1=a|"},
        {BYTES("a\t1\nkey\tvalue\n"), "a=1|key=value|", NULL},
        {BYTES(LINES_MARK "\nkey\tvalue\n"), "key=value|", NULL},
        {BYTES("\"value\"\t\"key\"\n\"1\"\t\"a\"\n"), "a=1|", NULL},
        /* Consul. */
        {BYTES("{\"key\":\"a\",\"flags\":\"0\",\"value\":\"MQ==\"}\n{\"key\":\"b\",\"flags\":\"rw\","
               "\"value\":\"MQ==\"}\n"),
         "a=1|b=MQ==|", NULL},
        {BYTES("[\n\t{\n\t\t\"key\": \"a\",\n\t\t\"flags\": 18446744073709551615,\n\t\t\"value\": "
               "\"aGVsbG8=\"\n\t},\n"
               "\t{\n\t\t\"key\": \"dir/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t}\n]\n"),
         "a=hello|dir/=|", NULL},
        {BYTES("[{\"key\":\"a\",\"flags\":0,\"value\":\"hello\"},{\"key\":\"b\",\"flags\":0,\"value\":\"a=b="
               "\"}]"),
         "!1|!1|", NULL},
        {BYTES("[{\"key\":\"a\",\"flags\":0,\"value\":\"MQ==\",\"namespace\":\"x\"},\n"
               " {\"key\":\"a\",\"flags\":0,\"value\":\"Mg==\",\"namespace\":\"y\"}]"),
         "a=1|!2|", NULL},
        /* etcd. */
        {BYTES("{\"header\":{\"cluster_id\":14096901853929329314,\"revision\":6},\"kvs\":[{\"key\":\"YQ==\","
               "\"version\":1,\"value\":\"aGk=\"},{\"key\":\"Yg==\"},{\"key\":\"?\"}],\"count\":3}\n"
               "{\"header\":{\"revision\":6}}\n{\"kvs\":[{\"key\":\"Yw==\",\"value\":\"MQ==\"}]}\n"),
         "a=hi|b=|!1|c=1|", NULL},
        {BYTES("{\n  \"kvs\": [\n    {\"key\": \"YQ==\", \"value\": \"MQ==\"},\n    {\"key\": \"Yg==\"}\n  "
               "]\n}\n"),
         "a=1|b=|", NULL},
        {BYTES("{\"kvs\":[{\"key\":\"YQ==\"}]}\n"), "refused: no key of this etcd export has a value", NULL},
        {BYTES("{\"key\":\"a\",\"value\":\"1\"}\n{\"status\":\"unavailable\",\"complete\":false}\n"), "a=1|",
         NULL},
        /* Encodings. */
        {BYTES("a\tcaf\xe9\n"), "refused: line 1 is not UTF-8", NULL},
        {BYTES("\xff\xfe"
               "a\0\t\0\n\0\0\xdc"),
         "refused: line 2 is not UTF-16LE", "a=|refused: line 2"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        is(read_all(file_of(CASES[i].content), "f", FORMAT_TEXT, NULL), CASES[i].file);
        const char *expected = CASES[i].pipe ? CASES[i].pipe : CASES[i].file;
        is(read_all(pipe_of(CASES[i].content), "-", FORMAT_TEXT, NULL), expected);
    }
    read_all(file_of(BYTES("bin\t\\x00\xff\\n\n")), "f", FORMAT_TEXT, NULL);
    assert_true(bytes_eq(buf_bytes(&out), BYTES("bin=\0\xff\n|\0")));
}

static void test_named(void **state)
{
    const struct {
        enum record_format format;
        const char *name, *encoding;
        struct bytes content;
        const char *expected;
    } CASES[] = {
        {FORMAT_TSV, "f", NULL, BYTES("a\tC:\\new\\table\nb\t\"x\"\n"), "a=C:\\new\\table|b=\"x\"|"},
        {FORMAT_DUMP, "f", NULL, BYTES("a\tC:\\\\new\nb\tx\\ty\tz\n"), "a=C:\\new|b=x\ty\tz|"},
        {FORMAT_TSV, "f", NULL, BYTES("a\tcaf\xe9\nb\t1\n"), "!1|b=1|"},
        {FORMAT_TEXT, "f", "windows-1252", BYTES("a\tcaf\xe9\n"), "a=café|"},
        {FORMAT_TEXT, "f", "shift_jis", BYTES("a\t\x95\x5c\n"), "a=表|"}, /* a backslash in it */
        {FORMAT_TEXT, "f", "none", BYTES("a\tcaf\xe9\n"), "a=caf\xe9|"},
        {FORMAT_TEXT, "f", "klingon", BYTES("a\t1\n"), "refused: unknown encoding 'klingon'"},
        {FORMAT_TEXT, "f.CSV", NULL, BYTES("a,1\n"), "a=1|"},
        {FORMAT_TEXT, "f.csv", NULL, BYTES("a\t1,2\n"), "a=1,2|"}, /* has tabs, whatever it is called */
        {FORMAT_CSV, "f", NULL, BYTES("Key,Value\r\nport,5432\r\n\"a, b\",\"say \"\"hi\"\"\"\r\n,\r\n"),
         "port=5432|a, b=say \"hi\"|"},
        {FORMAT_CSV, "f", NULL, BYTES("a;\"1\n2\";;\n b ; c d \n"), "a=1\n2| b = c d |"},
        {FORMAT_CSV, "f", NULL, BYTES("a\t\"x\ty\"\n"), "a=x\ty|"},
        {FORMAT_CSV, "f", NULL, BYTES("id,value,key\n7,v,k\n8,,l\n9,\"\",m\n3\n"), "k=v|l=|m=|!5|"},
        {FORMAT_CSV, "f", NULL, BYTES("a,b,c\nd,e\n\"f\"g,h\n,i\n\"j,k\n"), "!1|d=e|!3|!4|!5|"},
        {FORMAT_CSV, "f", NULL, BYTES("a,b;c\na\n"), "!1|!2|"},
        {FORMAT_CSV, "f", NULL, BYTES("a,\nb,,x\n , \nc,  \n , d\n"), "a=|!2|c=  |!5|"},
        /* In the heading a space comes behind every separator. */
        {FORMAT_CSV, "f", NULL, BYTES("key, value\na, 1\nb,  2 \nc, \"3\" \n"), "a=1|b= 2 |c=3|"},
        /* Titles above it, whatever they are separated by. */
        {FORMAT_CSV, "f", NULL, BYTES("Ports; all\n\nkey,value\na,1;2\n"), "a=1;2|"},
        {FORMAT_CSV, "f", NULL, BYTES("# of: x\n\"a, b\",\n,\nkey,value\na,1\n"), "a=1|"},
        {FORMAT_CSV, "f", NULL, BYTES("set,\nonly,\n"), "set=|only=|"},
        {FORMAT_CSV, "f", NULL, BYTES("title\na,1\nkey,value\n"), "!1|a=1|key=value|"},
        /* Programs and people write more than JSON lines. */
        {FORMAT_JSON, "f", NULL,
         BYTES("{\"key\":\"a\",\"value\":5}\n[]\n{\"key\":\"\\u0000\",\"value\":\"x\"}\n"), "a=5|!2|"},
        {FORMAT_TEXT, "f", NULL,
         BYTES("[{\"key\":\"a\",\"value\":\"]}\"}, {\"key\":\"b\",\"value\":\"\\\"\"}]"), "a=]}|b=\"|"},
        {FORMAT_TEXT, "f", NULL,
         BYTES("[\n  {\n    \"key\": \"a\",\n\n    \"value\": {\"base64\": \"Yg==\"}\n  },\n  {\n    "
               "\"key\": 1\n"
               "  },\n  x\n  {\"key\": \"c\", \"value\": \"d\"}\n]\n"),
         "a=b|!7|!10|c=d|"},
        {FORMAT_TEXT, "f", NULL, BYTES("{\"key\":\"a\",\n{\"key\":\"b\",\"value\":\"1\"}\n{\"key\":\"c\n{"),
         "!1|b=1|!3|!4|"},
        {FORMAT_TEXT, "f.jsonl", NULL, BYTES("// exported\n{\"key\":\"a\",\t\"value\":\"1\"}\n"), "!1|a=1|"},
        {FORMAT_TEXT, "f", NULL, BYTES("{\"key\":\"a\",\t\"value\":\"1\"}\n"), "a=1|"},
        {FORMAT_TEXT, "f", NULL, BYTES("{a\tb\n"), "{a=b|"},
        {FORMAT_OBJECT, "f", NULL, BYTES("{\"key\":\"a\",\"value\":1}\n{\"b\":2}\n"), "key=a|value=1|b=2|"},
        {FORMAT_SCAN, "f", NULL, BYTES("key\tvalue\na\t-x\nb\t$'y'\n$''\t1\n"), "key=value|a=-x|b=y|!4|"},
        {FORMAT_TSV, "f", NULL, BYTES("a\t$''\n"), "a=$''|"},
        {FORMAT_TEXT, "dir/.env", NULL,
         BYTES("# c\r\nexport A=1\r\n B = x y \t# c\r\nC=#fff\r\nD= # c\r\nE=\r\nexport=a=b\r\nF\r\n[s]\r\n"),
         "A=1|B=x y|C=#fff|D=|E=|export=a=b|!8|!9|"},
        {FORMAT_TEXT, ".env.local", NULL,
         BYTES("A='$x \\n # \"' # c\nB=\"1\\n\\\"\\\\\\d\"\nC=\"1\n\n#2\"\nD=\"x\"y\nE=${A}\nF='open\n"),
         "A=$x \\n # \"|B=1\n\"\\\\d|C=1\n\n#2|!6|E=${A}|!8|"},
        {FORMAT_TEXT, "prod.env", NULL, BYTES("a\t1\n"), "a=1|"},
        {FORMAT_TEXT, "prod.env", NULL, BYTES(LINES_MARK "\na\t\\t\n"), "a=\t|"},
        /* Saved with tabs under the old name. */
        {FORMAT_TEXT, "f.csv", NULL, BYTES("key\tvalue\na\t\"1,2\"\n"), "a=1,2|"},
        {FORMAT_TSV, "f", NULL, BYTES("key\tvalue\na\t1\n"), "key=value|a=1|"},
        /* A named format turns the detection of exports off, or on. */
        {FORMAT_JSON, "f", NULL, BYTES("{\"key\":\"a\",\"flags\":0,\"value\":\"aGk=\"}"), "a=aGk=|"},
        {FORMAT_CONSUL, "f", NULL, BYTES("[{\"key\":\"a\",\"value\":\"aGk=\"},{\"value\":\"\"}]"),
         "a=hi|!1|"},
        {FORMAT_ETCD, "f", NULL, BYTES("{\"kvs\":[{\"key\":\"YQ==\"}]}\n{\"key\":\"b\"}\n"), "a=|!2|"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++)
        is(read_all(file_of(CASES[i].content), CASES[i].name, CASES[i].format, CASES[i].encoding),
           CASES[i].expected);
}

/* A pipe may wait for its next line, so only rows of one cell are held back for a heading. */
static void test_titles(void **state)
{
    const struct {
        struct bytes content;
        const char *file, *pipe;
    } CASES[] = {
        {BYTES("Ports,\n,\nkey,value\na,1\n"), "a=1|", "a=1|"},
        {BYTES("By,Kim\nOn,2026-12-01\n\nKEY,Value\na,1\n"), "a=1|", "By=Kim|On=2026-12-01|KEY=Value|a=1|"},
        {BYTES("a,1\n\nb,2\nc,\n"), "a=1|b=2|c=|", "a=1|b=2|c=|"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        is(read_all(file_of(CASES[i].content), "f", FORMAT_CSV, NULL), CASES[i].file);
        is(read_all(pipe_of(CASES[i].content), "-", FORMAT_CSV, NULL), CASES[i].pipe);
    }
    struct buf late = {0};
    for (int i = 0; i < 20; i++)
        buf_printf(&late, "k%d,\n", i);
    buf_printf(&late, "key,value\n");
    assert_non_null(strstr(read_all(file_of(buf_bytes(&late)), "f", FORMAT_CSV, NULL), "k0=|k1=|"));
    assert_non_null(strstr((char *)out.data, "|k19=|key=value|"));
    buf_deinit(&late);
}

/* Dumps of version 0.1 have escapes and no mark. The order of their keys gives them away, also where it is
 * not perfect; the same lines in another order are not taken for one. */
static void test_old_dump(void **state)
{
    struct buf sorted = {0}, mixed = {0};
    const char *keys[64];
    char names[64][8];
    size_t count = 64;
    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "d/%zu", i);
        size_t at = i;
        for (; at > 0 && hash64(bytes_str(keys[at - 1])) > hash64(bytes_str(names[i])); at--)
            keys[at] = keys[at - 1];
        keys[at] = names[i];
    }
    for (size_t i = 0; i < count; i++) {
        size_t at = i % 8 == 0 && i + 1 < count ? i + 1 : i % 8 == 1 ? i - 1 : i; /* some overtook others */
        buf_printf(&sorted, "%s\tx\\ny\n", keys[at]);
        buf_printf(&mixed, "%s\tx\\ny\n", names[i]);
    }
    const char *found = read_all(file_of(buf_bytes(&sorted)), "f", FORMAT_TEXT, NULL);
    assert_non_null(strstr(found, "|d/7=x\ny|"));
    assert_null(strstr(found, "refused"));
    is(read_all(file_of(buf_bytes(&mixed)), "f", FORMAT_TEXT, NULL), "refused: line 1 has a backslash");
    buf_deinit(&sorted);
    buf_deinit(&mixed);
}

static int by_token(const void *a, const void *b)
{
    uint64_t first = hash64(bytes_str(a)), second = hash64(bytes_str(b));
    return (first > second) - (first < second);
}

/* A long listing is in token order, as a dump of version 0.1 is. Only its last two values tell them apart. */
static void test_long_listing(void **state)
{
    static const struct {
        const char *printed[2], *file, *pipe;
    } CASES[] = {
        {{"$'x\\ny'", "C:\\new"}, "=x\ny|", "=C:\\new|"},
        {{"1", "{\"t\":\"x\\ny\"}"}, "={\"t\":\"x\\ny\"}|", "={\"t\":\"x\\ny\"}|"},
        {{"C:\\program", "$''"}, "=C:\\program|", "=|"},
        {{"C:\\new", "$''"}, "=C:\\new|", "refused: line 200 looks like the output of scan"},
        {{"1", "x\\ny"}, "=x\ny|", "=x\ny|"},
    };
    char names[200][16];
    struct buf text = {0};
    for (int i = 0; i < 200; i++)
        snprintf(names[i], sizeof *names, "d/%d", i);
    qsort(names, 200, sizeof *names, by_token);
    for (size_t c = 0; c < sizeof CASES / sizeof *CASES; c++) {
        buf_clear(&text);
        for (int i = 0; i < 200; i++)
            buf_printf(&text, "%s\t%s\n", names[i], i < 198 ? "1" : CASES[c].printed[i - 198]);
        assert_non_null(strstr(read_all(file_of(buf_bytes(&text)), "f", FORMAT_TEXT, NULL), CASES[c].file));
        assert_non_null(strstr(read_all(pipe_of(buf_bytes(&text)), "-", FORMAT_TEXT, NULL), CASES[c].pipe));
    }
    buf_deinit(&text);
}

/* Returns the state after all lines, which are pieces of the value "abcde". */
static enum pieces_state join(const char *text)
{
    FILE *f = file_of(bytes_str(text));
    struct records r;
    struct pieces p = {0};
    assert_int_equal(records_init(&r, f, "f", FORMAT_TEXT, NULL), KV_OK);
    while (records_next(&r) == 1 && r.piece.total && (p.state == PIECES_NONE || pieces_continue_with(&p, &r)))
        assert_int_equal(pieces_add(&p, &r, true), KV_OK);
    enum pieces_state result = p.state;
    assert_true(result != PIECES_WHOLE || bytes_eq(buf_bytes(&p.value), bytes_str("abcde")));
    pieces_deinit(&p);
    records_deinit(&r);
    fclose(f);
    return result;
}

#define FIRST_PIECE LINES_MARK "\nk\tab\t99\tpiece 0/5\n"

static void test_pieces(void **state)
{
    assert_int_equal(join(FIRST_PIECE "k\tcde\t99\tpiece 2/5\n"), PIECES_WHOLE);
    assert_int_equal(join("{\"key\":\"k\",\"piece\":\"ab\",\"offset\":0,\"total\":5}\n"
                          "{\"key\":\"k\",\"piece\":\"cde\",\"offset\":2,\"total\":5}\n"),
                     PIECES_WHOLE);
    assert_int_equal(join(FIRST_PIECE "other\tcde\tpiece 2/5\n"), PIECES_PARTIAL);
    assert_int_equal(join(FIRST_PIECE "k\tcde\tpiece 2/6\n"), PIECES_PARTIAL);
    assert_int_equal(join(FIRST_PIECE "k\tcdef\tpiece 2/5\n"), PIECES_BROKEN);
    assert_int_equal(join(FIRST_PIECE "k\tde\tpiece 3/5\nk\tcde\tpiece 2/5\n"), PIECES_BROKEN);
    is(read_all(file_of(BYTES(LINES_MARK "\nk\tpiece 0/5\nk\ta\tpiece 0/0\nk\ta\tpiece 0/\n")), "f",
                FORMAT_TEXT, NULL),
       "k=piece 0/5|!3|!4|");
}

static int teardown(void **state)
{
    buf_deinit(&out);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_found_out), cmocka_unit_test(test_named),  cmocka_unit_test(test_titles),
        cmocka_unit_test(test_old_dump),  cmocka_unit_test(test_pieces), cmocka_unit_test(test_long_listing),
    };
    return cmocka_run_group_tests(tests, NULL, teardown);
}
