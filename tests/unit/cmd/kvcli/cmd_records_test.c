/* Files that people load: read as they are seen, or refused with the cause and the line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/kvcli/data/records.h"
#include "kv_error.h"

static struct buf out;

/* Returns "key=value|" for each record, and then "!LINE cause" if the reading has stopped. */
static const char *read_all(FILE *f, const char *name, enum record_format format, const char *encoding)
{
    struct records r;
    buf_clear(&out);
    int rc = records_init(&r, f, name, format, encoding);
    while (rc >= 0 && (rc = records_next(&r)) == 1) {
        buf_append(&out, buf_bytes(&r.lines.key));
        buf_append_byte(&out, '=');
        buf_append(&out, buf_bytes(&r.lines.value));
        buf_append_byte(&out, '|');
    }
    if (rc < 0)
        buf_printf(&out, "!%d %s", (int)r.number, r.problem);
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

struct example {
    struct bytes content;
    const char *expected; /* What a pipe gives. A refusal is "!LINE" and a part of its cause. */
    const char *name;
    enum record_format format;
    const char *encoding;
};

static void is(const char *text, const char *expected)
{
    const char *refusal = strchr(expected, '!'), *cause = refusal ? strchr(refusal, ' ') + 1 : NULL;
    if (cause ? strncmp(text, expected, (size_t)(cause - expected)) != 0 || !strstr(text, cause)
              : strcmp(text, expected) != 0)
        fail_msg("found '%s', expected '%s'", text, expected);
}

/* A pipe and a file are read alike, except that a refused file gives no record. */
static void read_examples(const struct example *examples, size_t count)
{
    for (const struct example *e = examples; e < examples + count; e++) {
        const char *name = e->name ? e->name : "f", *refusal = strchr(e->expected, '!');
        is(read_all(pipe_of(e->content), name, e->format, e->encoding), e->expected);
        is(read_all(file_of(e->content), name, e->format, e->encoding), refusal ? refusal : e->expected);
    }
}

#define READ(...)                                    \
    const struct example examples[] = {__VA_ARGS__}; \
    read_examples(examples, sizeof examples / sizeof *examples)
#define CASE(text, ...) {.content = BYTES(text), .expected = __VA_ARGS__}

static void test_literal_lines(void **state)
{
    READ(CASE("port\t5432\r\nhost\tx y\r\n", "port=5432|host=x y|"),
         CASE("\xef\xbb\xbfport\t1\n\xef\xbb\xbfhost\t2\n", "port=1|host=2|"),
         CASE("a\t1\rb\t2\r", "a=1|b=2|"), CASE("a\t1\t\n \n\t\t\nb\t\n", "a=1|b=|"),
         CASE("a\t1\nno tab\n", "a=1|!2 --format csv"), CASE("a\t1\n\tno key\n", "a=1|!2 key is empty"),
         CASE("a\tC:\\new\\table\nD\\tom\t{\"t\":\"x\\ny\"}\n", "a=C:\\new\\table|D\\tom={\"t\":\"x\\ny\"}|"),
         CASE("{a\tb\n", "{a=b|"), CASE("{\"a\":1}\tb\n", "{\"a\":1}=b|"), CASE("[a]\tb\n", "[a]=b|"),
         CASE("cn=ann\t1\nYQ==\t\n#a\t#fff\n", "cn=ann=1|YQ===|#a=#fff|"),
         CASE("a\t\"hello, cloud\"\nb\t\"x\\\"y\"\nc\t5\" pipe\n",
              "a=\"hello, cloud\"|b=\"x\\\"y\"|c=5\" pipe|"),
         CASE("key\tvalue\na\t\"x\"\"\"\ty\nb=1\t#$''\n", "key=value|a=\"x\"\"\"\ty|b=1=#$''|",
              .format = FORMAT_TSV));
}

static void test_second_readings(void **state)
{
    READ(CASE("a\t1\nb\tx\ty\n", "a=1|!2 third column"), CASE("flag\tstate\towner\r\n", "!1 third column"),
         CASE("a\t1\t1766034000123\n", "!1 --format dump"),
         CASE("a\t1\nPORT=5432\t\t# database\n", "a=1|!2 --format env"),
         CASE("PORT\t= 5432\n", "!1 --format env"), CASE("export\tPORT=5432\n", "!1 --format env"),
         CASE("A=1\nB=2\n", "!1 --format env"), CASE("a\t\"hello, cloud\"\r\n", "!1 --format csv"),
         CASE("a\t\"say \"\"hi\"\"\"\n", "!1 --format csv"),
         CASE("a\t1\nb\t\"two\nlines\"\n", "a=1|!2 --format csv"), CASE("\"a\"\t1\n", "!1 --format csv"),
         CASE("a\t\"x\ty\"\n", "!1 --format csv"));
}

static void test_listings(void **state)
{
    READ(CASE("c\tC:\\new\na\t$'-Xmx1g'\n$'-b\\t'\t$''\ne\t$'$\\'x\\''\nf\t-1\n",
              "c=C:\\new|a=-Xmx1g|-b\t=|e=$'x'|f=-1|"),
         CASE("$'plain'\t$'plain'\n$'a\t$'b'c\n", "plain=plain|$'a=$'b'c|"),
         CASE("$'name'\tvalue\n$'A=1'\t#fff\n$'a'\t\"x\"\"\"\n", "name=value|A=1=#fff|a=\"x\"\"\"|"),
         CASE("key\tvalue\na\t$'-x'\n", "a=-x|"),
         CASE("key\tvalue\na\t-x\nb\t$'y'\n$''\t1\n", "key=value|a=-x|b=y|!4 key is empty",
              .format = FORMAT_SCAN),
         CASE("a\t$''\n", "a=$''|", .format = FORMAT_TSV));
}

#define BEGIN LINES_BEGIN "\n"
#define END   LINES_END "\n"

static void test_dumps(void **state)
{
    READ(CASE(BEGIN "key\tvalue\nb\\t\t\xff\\n\t99\n" END, "key=value|b\t=\xff\n|"),
         CASE(BEGIN "a\t1\n" END BEGIN "b\t2\n" LINES_END, "a=1|b=2|", "f.json"),
         CASE(BEGIN "a\t1\n" LINES_END_INCOMPLETE "\n", "a=1|"), CASE(BEGIN "a\t1\n", "a=1|!2 cut short"),
         CASE(BEGIN "a\t1\n", "a=1|!2 cut short", .format = FORMAT_DUMP),
         CASE("a\tx\\ny\n", "a=x\ny|", "f.dump"), CASE("{\"key\":\"a\",\"value\":\"1\"}\n", "a=1|", "f.dump"),
         CASE(BEGIN "a\t1\n" BEGIN "b\t2\n" END, "a=1|!3 cut short"),
         CASE(BEGIN "a\t1\nb\t2", "a=1|!3 cut short"),
         CASE(BEGIN "a\t1\n" LINES_MARK ": en", "a=1|!3 cut short"),
         /* Up to 0.8.0, the only mark came late or never. 0.1.0 had escapes without it. */
         CASE("a\tx\n" LINES_MARK "\nb\\t\t$''\t99\nc\t\\q\n", "a=x|b\t=$''|!4 escape"),
         CASE("a\t1,2\n" LINES_MARK "\nb\t\\t\n", "a=1,2|b=\t|", "f.csv"),
         CASE("a\tC:\\\\new\nb\tx\\ty\t99\nc\t1\tz\n", "a=C:\\new|b=x\ty|!3 third column",
              .format = FORMAT_DUMP));
}

#define FIRST_PIECE LINES_MARK "\nk\tab\t99\tpiece 0/5\n"

static void test_pieces(void **state)
{
    READ(CASE(FIRST_PIECE "k\tcde\t99\tpiece 2/5\nl\tpiece 0/5\n", "k=ab|k=cde|l=piece 0/5|"),
         CASE("{\"key\":\"k\",\"piece\":\"ab\",\"offset\":0,\"total\":5}\n"
              "{\"key\":\"k\",\"piece\":\"cde\",\"offset\":2,\"total\":5}\n",
              "k=ab|k=cde|"),
         CASE(FIRST_PIECE, "k=ab|!2 pieces"), CASE(FIRST_PIECE "l\t1\n", "k=ab|!3 pieces"),
         CASE(FIRST_PIECE "other\tcde\tpiece 2/5\n", "k=ab|!3 pieces"),
         CASE(FIRST_PIECE "k\tcde\tpiece 2/6\n", "k=ab|!3 pieces"),
         CASE(FIRST_PIECE "k\tcdef\tpiece 2/5\n", "k=ab|!3 pieces"),
         CASE(FIRST_PIECE "k\tde\tpiece 3/5\n", "k=ab|!3 pieces"),
         CASE(LINES_MARK "\nk\tcde\tpiece 2/5\n", "!2 pieces"),
         CASE(LINES_MARK "\nk\ta\tpiece 0/0\n", "!2 third column"),
         CASE(LINES_MARK "\nk\ta\tpiece 0/\n", "!2 third column"));
}

static void test_headers(void **state)
{
    READ(CASE("name,value\r\na,1\r\n", "a=1|", "f.csv"), CASE("Setting;VALUE\na;1,5\n", "a=1,5|"),
         CASE("key|value\na|1\n", "a=1|"), CASE("\"value\"\t\"key\"\n\"1\"\t\"a\"\n", "a=1|"),
         CASE("id,name,value,key\n7,n,v,k\n8,n,,l\n3\n", "k=v|l=|!4 key is empty"),
         CASE("id,name,value\n7,n,v\n", "!1 header row", "f.csv"),
         CASE("Value \tKEY\t\r\n1\ta\t\r\n\tb\r\n2\tc\td\r\n", "a=1|b=|!4 more columns"),
         CASE("key,value\na,1,5\n", "!2 more columns"),
         CASE("key\tvalue\na\t\"x\ty\"\nb\t\"1\n\"\"2\"\"\"\nc\tC:\\new\n", "a=x\ty|b=1\n\"2\"|c=C:\\new|"),
         CASE("key\tvalue\nb\t\"5\" pipe\n", "!2 --format tsv"),
         CASE("key, value\na, 1\nb,  2 \nc, \"3\" \n", "a=1|b= 2 |c=3|"),
         CASE("key,value\nname,value\nkey,value\n", "name=value|!3 repeated header"),
         CASE("key,value\nkey,value\n", "key=value|", .format = FORMAT_CSV),
         /* Titles. */
         CASE("[Ports]\nkey\tvalue\na\t1\n", "a=1|"), CASE("Ports, all\t\nkey\tvalue\na\t1\n", "a=1|"),
         CASE("By\tKim\n\nvalue\tkey\n1\ta\n", "a=1|"), CASE("Ports; all\n\nkey,value\na,1;2\n", "a=1;2|"),
         CASE("# of x, by y\nname,value\na,1\n", "a=1|"),
         CASE("\"a, b\",\nBy,Kim\n,\nkey,value\na,1\n", "a=1|"),
         CASE("By,Kim\nkey,value\n", "By=Kim|!2 empty line after a title", "f.csv"),
         CASE("a\t1\nkey,value\n", "a=1|!2 no tab"),
         CASE("a\t1\nkey\tvalue\n", "a=1|!2 empty line after a title"),
         CASE("a,\"1\n\nkey,value\n\"\n", "a=1\n\nkey,value\n|", "f.csv"));
}

static void test_csv(void **state)
{
    READ(CASE("a,1\n\n\"b, c\",\"say \"\"hi\"\"\"\n,\nd,\n", "a=1|b, c=say \"hi\"|d=|", "f.CSV"),
         CASE("a;\"1\n2\";;\n b ; c d \n", "a=1\n2| b = c d |", "f.csv"),
         CASE("a;1,5\nb;2\n", "a=1,5|b=2|", "f.csv"), CASE("a,x|y\n", "a=x|y|", "f.csv"),
         CASE("a\t\"x\ty\"\n", "a=x\ty|", .format = FORMAT_CSV), CASE("sep=\t\na\t\"x\ty\"\n", "a=x\ty|"),
         CASE("sep=;\na;1,5\n", "a=1,5|"), CASE("a;1,5\n", "!1 sep=", "f.csv"),
         CASE("a,x\ty\n", "!1 sep=", "f.csv"), CASE("a, 1\n\nb,  2\n", "a=1|b= 2|", "f.csv"),
         CASE("a, 1\nb,2\n", "a= 1|b=2|", "f.csv"), CASE("Report,\n,\na,1\n", "!1 may be a title", "f.csv"),
         CASE("Report\t\n\t\na\t1\n", "!1 may be a title"),
         CASE("Report,\n,\na,1\n", "Report=|a=1|", .format = FORMAT_CSV),
         CASE("Region,Value\na,1\n", "!1 may be a header row", "f.csv"),
         CASE("Config Key,Config Value\na,1\n", "!1 may be a header row", "f.csv"),
         CASE("id,name\n1,Kim\n", "!1 may be a header row", "f.csv"), CASE("키,값\na,1\n", "a=1|", "f.csv"),
         CASE("id,city\n1,Seoul\n", "!1 may be a header row", "f.csv"),
         CASE("Parameter,Default\na,1\n", "!1 may be a header row", "f.csv"),
         CASE("user_id,email\n1,a@example.org\n", "!1 may be a header row", "f.csv"),
         CASE("name,Kim\na,1\n", "name=Kim|a=1|", "f.csv", .format = FORMAT_CSV),
         CASE("a,1\nname,Kim\n", "a=1|name=Kim|", "f.csv"),
         CASE("a,1\nb,2\n\nkey,value\nc,3\n", "a=1|b=2|!4 follows other rows", "f.csv"),
         CASE("a,b,c\n", "!1 more than two columns", "f.csv"),
         CASE("a,1\nb\n", "a=1|!2 no value column", "f.csv"), CASE(" , d\n", "!1 key is empty", "f.csv"),
         CASE("a,1\n\"f\"g,h\n", "a=1|!2 closing quote", "f.csv"),
         CASE("a,1\nj,\"k\nl,m\n", "a=1|!2 never closed", "f.csv"));
}

static void test_json(void **state)
{
    READ(CASE("{\"key\":\"a\",\t\"value\":\"x\\ny\"}\n\n{\"key\":{\"base64\":\"Yg==\"},\"value\":\"\"}\n{}\n",
              "a=x\ny|b=|!4 expected an object"),
         CASE("{\"key\":7,\"value\":1.10,\"ttl_ms\":5}\n{\"value\" : true,\"key\":\"b\"}\n"
              "{\"key\":\"c\",\"value\":123456789012345678901}\n{\"key\":\"d\",\"value\":null}\n",
              "7=1.10|b=true|c=123456789012345678901|!4 must be a string"),
         CASE("[{\"Key\":\"a\",\"VALUE\":\"]}\"}, {\"name\":\"b\",\"value\":\"\\\"\"}]", "a=]}|b=\"|"),
         CASE("[\n{\n\"key\": \"a\",\n\n\"value\":\n{\"base64\": \"Yg==\"}\n},\nx\n]\n",
              "a=b|!8 expected a JSON object"),
         CASE("[\n{\"key\":\"a\",\"value\":\"1\"},\n", "a=1|!2 cut short"),
         CASE("{\"key\":\"a\",\n\n\"value\":07}\n", "!3 invalid JSON"),
         CASE("{\"key\":\"a\",\n{\"key\":\"b\",\"value\":\"1\"}\n", "!2 invalid JSON"),
         CASE("{\"key\":\"c\n{", "!1 invalid JSON"),
         CASE("// exported\n{\"key\":\"a\",\"value\":\"1\"}\n", "!1 no comments", "f.jsonl"),
         CASE("{\"key\":\"a\",\"value\":\"1\"}\n{\"status\":\"unavailable\",\"complete\":false}\n", "a=1|"),
         /* A flat object, and records with other names, which must not be taken for one. */
         CASE("{\"a\":-1.50e+3,\"b\":false,\"c\":\"x\\\" 1\",\"d\":{\"base64\":\"Yg==\"}}\n\n",
              "a=-1.50e+3|b=false|c=x\" 1|d=b|"),
         CASE("\n  {\n\t\"a\": 1,\n\t\"b\": [1]\n}\n", "a=1|!2 \"b\" is nested"),
         CASE("{\"name\":\"a\",\"value\":1,\"port\":2}", "!1 --format object"),
         CASE("{\"c\":null}", "!1 \"c\" is null"), CASE("{\"\":1}", "!1 empty name"),
         CASE("{\"k\":\"a\",\"v\":1}\n{\"key\":\"b\",\"value\":\"2\"}\n", "!1 --format object"),
         CASE("[{\"k\":\"a\",\"v\":1}\n]\n", "!1 --format object"),
         CASE("{\"status\":\"unavailable\",\"message\":\"no node\"}\n", "!1 --format object"),
         CASE("{\"key\":\"a\",\"value\":1}\n{\"b\":2}\n", "key=a|value=1|b=2|", .format = FORMAT_OBJECT));
}

static void test_exports(void **state)
{
    READ(CASE("[\n\t{\n\t\t\"key\": \"a\",\n\t\t\"flags\": 18446744073709551615,\n\t\t\"value\": "
              "\"aGVsbG8=\"\n\t},\n"
              "{\"key\":\"dir/"
              "\",\"flags\":\"0\",\"value\":\"\"},{\"Key\":\"b\",\"Flags\":0,\"Value\":\"MQ==\"}]\n",
              "a=hello|dir/=|b=1|"),
         CASE("[{\"key\":\"a\",\"flags\":0,\"value\":\"hello\"}]", "!1 --format json"),
         CASE("[{\"key\":\"b\",\"flags\":0,\"value\":\"a=b=\"}]", "!1 --format json"),
         CASE("[{\"key\":\"a\",\"flags\":0,\"value\":\"MQ==\",\"namespace\":\"x\"},\n"
              " {\"key\":\"a\",\"flags\":0,\"value\":\"Mg==\",\"namespace\":\"y\"}]",
              "a=1|!2 namespace"),
         CASE("{\"header\":{\"cluster_id\":14096901853929329314,\"revision\":6},\"kvs\":[{\"key\":\"YQ==\","
              "\"version\":1,\"value\":\"aGk=\"},{\"key\":\"Yg==\"}],\"count\":3}\n"
              "{\"header\":{\"revision\":6}}\n{\"kvs\":[{\"key\":\"?\"}]}\n",
              "a=hi|b=|!3 base64"),
         CASE("{\"kvs\":[{\"key\":\"YQ==\"}]}\n", "!1 --keys-only"),
         /* What jq has selected. */
         CASE("{\"key\":\"YQ==\",\"mod_revision\":2,\"value\":\"aGk=\"}\n{\"key\":\"Yg==\",\"mod_revision\":"
              "3}\n",
              "a=hi|b=|"),
         CASE("[\n {\n \"key\": \"YQ==\",\n \"create_revision\": \"2\",\n \"value\": \"aGk=\"\n }\n]\n",
              "a=hi|"),
         CASE("{\"key\":\"YQ==\",\"value\":\"aGk=\"}\n", "!1 --format etcd"),
         CASE("{\"key\":\"YQ==\",\"value\":\"aGk=\"}\n", "a=hi|", .format = FORMAT_ETCD),
         CASE("[{\"key\":\"a\",\"value\":\"aGk=\"}]\n", "!1 --format consul"),
         CASE("{\"key\":\"b\",\"flags\":\"rw\",\"value\":\"MQ==\"}\n", "!1 --format consul"),
         CASE("[{\"key\":\"a\",\"value\":\"aGk=\"},{\"value\":\"\"}]", "a=hi|!1 \"key\"",
              .format = FORMAT_CONSUL),
         /* Base64 as data. */
         CASE("{\"key\":\"a\",\"value\":\"aGk=\"}\n", "a=aGk=|"),
         CASE("[{\"key\":\"a\",\"value\":\"5432\"},{\"key\":\"b\",\"value\":\"aGk=\"}]\n", "a=5432|b=aGk=|"),
         CASE("{\"key\":\"a\",\"flags\":0,\"value\":\"aGk=\"}", "a=aGk=|", .format = FORMAT_JSON),
         CASE("{\"kvs\":[{\"key\":\"YQ==\"}]}\n{\"b\":1}\n", "a=|!2 etcdctl", .format = FORMAT_ETCD));
}

static void test_env(void **state)
{
    READ(CASE("# c\r\nexport A=1\r\n B = x y \t# c\r\nC=#fff\r\nD= # c\r\nE=\r\nexport=a=b\r\n[s]\r\n",
              "A=1|B=x y|C=#fff|D=|E=|export=a=b|!8 NAME=VALUE", "dir/.env"),
         CASE("A='$x \\n # \"' # c\nB=\"1\\n\\\"\\\\d\"\nC=\"1\n\n#2\"\nE=${A}\nF='open\n",
              "A=$x \\n # \"|B=1\n\"\\d|C=1\n\n#2|E=${A}|!7 never closed", ".env.local"),
         CASE("D=\"x\"y\n", "!1 closing quote", "prod.env"), CASE("a\t1\n", "!1 NAME=VALUE", "prod.env"),
         CASE("A=C:\\new\nB=\"C:\\\\new\"\nC=\"C:\\Users\"\nD=\"C:\\new\"\n",
              "A=C:\\new|B=C:\\new|C=C:\\Users|!4 single quotes", .format = FORMAT_ENV),
         CASE("A=\"\\\\srv\\share\"\n", "!1 single quotes", ".env"),
         CASE("A=\"\\\\srv\\team\"\n", "!1 single quotes", ".env"),
         CASE("A=\".\\temp\\run\"\n", "!1 single quotes", ".env"),
         CASE("A=\"..\\new\"\n", "!1 single quotes", ".env"),
         CASE("A=\"%APPDATA%\\node\"\n", "!1 single quotes", ".env"),
         CASE("A=\"logs\\app\\today\"\n", "!1 single quotes", ".env"),
         CASE("A=\"Hello.\\nBye\"\nB=\"\\d+\"\n", "A=Hello.\nBye|B=\\d+|", ".env"),
         CASE("A='it'\\''s'\n", "!1 double quotes", ".env"), CASE("A=`a # b`\n", "!1 backticks", ".env"),
         CASE("# .env\nA=1\n", "A=1|"));
}

static void test_bytes(void **state)
{
    READ(CASE("\xff\xfep\0\t\0\x6c\xad\n\0", "p=구|"), CASE("a\t1\nb\tcaf\xe9\n", "a=1|!2 --encoding"),
         CASE("a\0\t\0b\0\n\0", "!1 --encoding"), CASE("A='1\n\xe9'\n", "!2 --encoding", ".env"),
         CASE("\xff\xfe"
              "a\0\t\0\n\0\0\xdc",
              "a=|!2 not UTF-16LE"),
         CASE("a\tcaf\xe9\n", "a=café|", .encoding = "windows-1252"),
         CASE("a\t\x95\x5c\n", "a=表|", .encoding = "shift_jis"), /* a backslash in it */
         CASE("a\tcaf\xe9\n", "a=caf\xe9|", .encoding = "none"),
         CASE("a\t1\n", "!0 unknown encoding 'klingon'", .encoding = "klingon"),
         /* A snapshot of Redis, and a key that begins like one. */
         CASE("REDIS0011\xfa\tredis-ver\x05"
              "7.2.4\n",
              "!0 Redis snapshot"),
         CASE("VALKEY080\xfa\nvalkey-ver", "!0 Redis snapshot"), CASE("REDIS0011\t1\n", "REDIS0011=1|"));
}

static int teardown(void **state)
{
    buf_deinit(&out);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_literal_lines), cmocka_unit_test(test_second_readings),
        cmocka_unit_test(test_listings),      cmocka_unit_test(test_dumps),
        cmocka_unit_test(test_pieces),        cmocka_unit_test(test_headers),
        cmocka_unit_test(test_csv),           cmocka_unit_test(test_json),
        cmocka_unit_test(test_exports),       cmocka_unit_test(test_env),
        cmocka_unit_test(test_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, teardown);
}
