/* Files of TSIG keys, and the requests that the server signs with them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "dns/server/tsig.h"
#include "kv_error.h"

#define KEY(name, secret) "key \"" name "\" { algorithm hmac-sha256; secret \"" secret "\"; };\n"

static void load(struct tsig_keys *keys, const char *text)
{
    struct tsig_keys fresh = {0};
    char why[200];
    assert_int_equal(tsig_keys_parse(bytes_str(text), &fresh, why, sizeof why), KV_OK);
    tsig_keys_replace(keys, &fresh);
}

static const struct tsig_key *find(const struct tsig_keys *keys, const char *wire_name)
{
    return tsig_keys_find(keys, bytes_of(wire_name, strlen(wire_name) + 1));
}

static void comments_and_secrets_are_told_apart(void **state)
{
    struct tsig_keys keys = {0};
    (void)state;
    load(&keys,
         "# x\n/* \" \n */ // y\n" KEY("K.", "//8A\n  //8A") "key m { secret MTIz; algorithm HMAC-MD5; };");
    assert_int_equal(find(&keys, "\1k")->secret_len, 6);
    assert_memory_equal(find(&keys, "\1k")->secret, "\xff\xff\0\xff\xff\0", 6);
    assert_string_equal(find(&keys, "\1m")->algorithm->digest, "md5");
    tsig_keys_deinit(&keys);
}

static void secrets_keep_their_lenient_syntax(void **state)
{
    struct tsig_keys keys = {0};
    (void)state;
    load(&keys, KEY("k", "MQ==Mg==") KEY("m", "MTIz----"));
    assert_int_equal(find(&keys, "\1k")->secret_len, 4);
    assert_memory_equal(find(&keys, "\1k")->secret, "\x31\0\0\x32", 4);
    assert_int_equal(find(&keys, "\1m")->secret_len, 3);
    tsig_keys_deinit(&keys);
}

static void mistakes_name_their_line(void **state)
{
    static const char *const CASES[][2] = {
        {"# none\n", "the file contains no TSIG key"},
        {KEY("k", "MTIz") "/* open\n", "line 2: a comment is not closed"},
        {KEY("k", "MTIz") KEY("m", "MTI"), "line 2: the secret is not valid base64"},
        {"key \"k { };\n", "line 1: a quotation mark is missing"},
        {"key k { algorithm hmac-sha3; };\n", "line 1: unsupported TSIG algorithm"},
        {"key k { algorithm hmac-sha256-64; };\n", "line 1: a truncated MAC"},
        {"key k { algorithm hmac-sha256; };\n", "line 1: a TSIG key must contain"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct tsig_keys keys = {0};
        char why[200];
        assert_int_equal(tsig_keys_parse(bytes_str(CASES[i][0]), &keys, why, sizeof why), KV_E_INVALID);
        why[strlen(CASES[i][1])] = 0;
        assert_string_equal(why, CASES[i][1]);
    }
}

static void a_reload_keeps_keys_that_requests_still_use(void **state)
{
    struct tsig_keys keys = {0};
    (void)state;
    load(&keys, KEY("k", "MTIz") KEY("m", "MTIz"));
    const struct tsig_key *unchanged = find(&keys, "\1k"), *removed = find(&keys, "\1m");
    load(&keys, KEY("k", "MTIz"));
    assert_ptr_equal(find(&keys, "\1k"), unchanged);
    assert_null(find(&keys, "\1m"));
    assert_memory_equal(removed->secret, "123", 3);
    load(&keys, KEY("k", "NDU2"));
    assert_memory_equal(find(&keys, "\1k")->secret, "456", 3);
    tsig_keys_deinit(&keys);
}

static void only_the_signed_answer_acknowledges_a_request(void **state)
{
    enum { NOW_S = 1000000, HEADER = DNS_HEADER_BYTES };
    struct tsig_keys keys = {0};
    struct tsig secondary;
    uint8_t message[HEADER + TSIG_ROOM] = {0}, answer[HEADER + TSIG_ROOM] = {0};
    (void)state;
    load(&keys, KEY("k", "MTIz") KEY("m", "NDU2"));
    struct tsig_request request = {.key = find(&keys, "\1k")};
    struct bytes sent = bytes_of(message, tsig_sign_request(&request, message, HEADER, NOW_S));
    assert_int_equal(tsig_check(&keys, sent, &(struct dns_question){.signature = HEADER}, NOW_S, &secondary),
                     DNS_NOERROR);
    size_t len = tsig_sign(&secondary, answer, HEADER, NOW_S);
    for (size_t part = 0; part <= len; part++)
        assert_int_equal(tsig_answers(&keys, &request, bytes_of(answer, part), HEADER, NOW_S), part == len);
    assert_false(tsig_answers(&keys, &request, sent, HEADER, NOW_S));
    request.key = find(&keys, "\1m");
    assert_false(tsig_answers(&keys, &request, bytes_of(answer, len), HEADER, NOW_S));
    tsig_keys_deinit(&keys);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comments_and_secrets_are_told_apart),
        cmocka_unit_test(secrets_keep_their_lenient_syntax),
        cmocka_unit_test(mistakes_name_their_line),
        cmocka_unit_test(only_the_signed_answer_acknowledges_a_request),
        cmocka_unit_test(a_reload_keeps_keys_that_requests_still_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
