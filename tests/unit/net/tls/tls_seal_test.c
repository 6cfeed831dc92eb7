/* Whose certificate it is, and datagrams that count once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "kv_error.h"
#include "net/tls/seal.h"

static void a_uri_says_who_it_is(void **state)
{
    static const struct {
        const char *uri;
        enum identity_role role;
        const char *prefix;
    } CASES[] = {
        {"gureum:member", IDENTITY_MEMBER, ""},
        {"gureum:client:read:", IDENTITY_READER, ""},
        {"gureum:client:write:app/", IDENTITY_WRITER, "app/"},
        {"gureum:client:admin:", IDENTITY_ADMIN, ""},
        {"gureum:client:admin", IDENTITY_NONE, ""},
        {"gureum:client:root:", IDENTITY_NONE, ""},
        {"gureum:members", IDENTITY_NONE, ""},
        {"https://example.org", IDENTITY_NONE, ""},
        {"", IDENTITY_NONE, ""},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct identity who;
        int rc = identity_parse(bytes_str("me"), bytes_str(CASES[i].uri), &who);
        assert_int_equal(rc, CASES[i].role ? KV_OK : KV_E_INVALID);
        assert_int_equal(who.role, CASES[i].role);
        assert_string_equal(who.prefix, CASES[i].prefix);
    }
    struct identity who;
    assert_int_equal(identity_parse(bytes_of("m\0e", 3), bytes_str("gureum:member"), &who), KV_E_INVALID);
    assert_int_equal(identity_parse(bytes_str(""), bytes_str("gureum:member"), &who), KV_E_INVALID);
}

static void a_role_and_a_prefix_are_limits(void **state)
{
    struct identity who;
    assert_int_equal(identity_parse(bytes_str("me"), bytes_str("gureum:client:write:app/"), &who), KV_OK);
    assert_true(identity_may(&who, true, bytes_str("app/1")));
    assert_false(identity_may(&who, true, bytes_str("app")));
    assert_false(identity_may(&who, false, bytes_str("other")));
    assert_int_equal(identity_parse(bytes_str("me"), bytes_str("gureum:client:read:"), &who), KV_OK);
    assert_true(identity_may(&who, false, bytes_str("any")));
    assert_false(identity_may(&who, true, bytes_str("any")));
}

static void a_datagram_counts_once_and_unchanged(void **state)
{
    uint8_t secret[TLS_SECRET_BYTES] = "a secret that both ends of a line know";
    struct seal from, to;
    struct buf sealed[100] = {{0}}, out = {0};
    seal_init(&from, secret);
    seal_init(&to, secret);
    for (int i = 0; i < 100; i++)
        assert_int_equal(seal_close(&from, bytes_str("hello, n2"), &sealed[i]), KV_OK);
    for (int i = 0; i < 100; i += 2) { /* every other one overtakes */
        buf_clear(&out);
        assert_int_equal(seal_open(&to, buf_bytes(&sealed[i ^ 2]), &out), KV_OK);
        assert_true(bytes_eq(buf_bytes(&out), bytes_str("hello, n2")));
        assert_int_equal(seal_open(&to, buf_bytes(&sealed[i ^ 2]), &out), KV_E_STALE);
    }
    assert_int_equal(seal_open(&to, buf_bytes(&sealed[99]), &out), KV_OK);
    assert_int_equal(seal_open(&to, buf_bytes(&sealed[1]), &out), KV_E_STALE); /* too old to be told apart */

    assert_int_equal(seal_close(&from, bytes_str("hello, n2"), &sealed[0]), KV_OK);
    struct bytes last = bytes_of(sealed[0].data + sealed[0].len / 2, sealed[0].len / 2);
    assert_null(memmem(last.data, last.len, "hello", 5));
    for (size_t i = 0; i < last.len; i++) {
        ((uint8_t *)(uintptr_t)last.data)[i] ^= 1;
        assert_true(seal_open(&to, last, &out) != KV_OK);
        ((uint8_t *)(uintptr_t)last.data)[i] ^= 1;
    }
    assert_int_equal(seal_open(&to, last, &out), KV_OK); /* what was forged has not moved the window */
    for (size_t len = 0; len < last.len; len++)
        assert_true(seal_open(&to, bytes_of(last.data, len), &out) != KV_OK);
    for (int i = 0; i < 100; i++)
        buf_deinit(&sealed[i]);
    buf_deinit(&out);
}

/* Both ends change to the next key at the same datagram, and what was sealed with the one before is lost. */
static void a_key_is_worn_after_so_many(void **state)
{
    uint8_t secret[TLS_SECRET_BYTES] = "a secret that both ends of a line know";
    struct seal from, to;
    struct buf late = {0}, sealed = {0}, out = {0};
    seal_init(&from, secret);
    seal_init(&to, secret);
    for (uint64_t turn = 1; turn <= 3; turn++) {
        uint8_t key[32];
        from.counter = to.counter = (turn << SEAL_KEY_BITS) - 3;
        memcpy(key, from.key, sizeof key);
        buf_clear(&late);
        assert_int_equal(seal_close(&from, bytes_str("late"), &late), KV_OK);
        for (int i = 0; i < 4; i++) {
            buf_clear(&sealed);
            buf_clear(&out);
            assert_int_equal(seal_close(&from, bytes_str("hello, n2"), &sealed), KV_OK);
            sealed.data[sealed.len - 1] ^= 1;
            assert_int_equal(seal_open(&to, buf_bytes(&sealed), &out), KV_E_CORRUPT);
            sealed.data[sealed.len - 1] ^= 1;
            assert_int_equal(seal_open(&to, buf_bytes(&sealed), &out), KV_OK);
            assert_true(bytes_eq(buf_bytes(&out), bytes_str("hello, n2")));
            assert_int_equal(memcmp(from.key, key, sizeof key) != 0, i > 0);
        }
        assert_int_equal(seal_open(&to, buf_bytes(&late), &out), KV_E_STALE);
    }
    buf_deinit(&late);
    buf_deinit(&sealed);
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_uri_says_who_it_is),
        cmocka_unit_test(a_role_and_a_prefix_are_limits),
        cmocka_unit_test(a_datagram_counts_once_and_unchanged),
        cmocka_unit_test(a_key_is_worn_after_so_many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
