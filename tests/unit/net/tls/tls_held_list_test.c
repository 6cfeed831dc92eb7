/* Which access lists a node or a gateway takes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "kv_error.h"
#include "net/ca/ca.h"
#include "net/tls/held_list.h"
#include "net/tls/internal.h"
#include "net/tls/whole_file.h"

#define LIST(number, entries) "gureum access list 1\nshop\t" #number "\n" entries
#define REVOKES_OWN           "revoked\t0A\t5\t\n"
#define REBUILT_LATER         "rebuilt\tcluster\t5\t99999999999\n"

struct authority {
    struct buf key, certificate;
    struct ca *ca;
};

static struct authority first, second, stranger;
static struct buf node_key, node_certificate;
static char path[] = "/tmp/gureum-held.XXXXXX";
static struct tls_keys *keys;
static struct held_list held;

static void make_authority(struct authority *a)
{
    struct buf public_key = {0};
    assert_true(ca_make_key(&a->key, &public_key));
    assert_true(ca_create(buf_bytes(&a->key), time(NULL) + DAY_S, &a->certificate));
    assert_non_null(a->ca = ca_open(buf_bytes(&a->certificate), buf_bytes(&a->key)));
    buf_deinit(&public_key);
}

static void write_credentials(bool trusts_second)
{
    struct buf file = {0};
    assert_int_equal(buf_printf(&file, "%s%s%s%s", node_certificate.data, node_key.data,
                                first.certificate.data,
                                trusts_second ? (const char *)second.certificate.data : ""),
                     KV_OK);
    assert_true(ca_write_crl(first.ca, &(struct access_list){0}, &file));
    assert_int_equal(whole_file_replace(path, buf_bytes(&file), 0600), 0);
    buf_deinit(&file);
}

static int set_up_group(void **state)
{
    struct buf public_key = {0};
    make_authority(&first);
    make_authority(&second);
    make_authority(&stranger);
    assert_true(ca_make_key(&node_key, &public_key));
    struct ca_order order = {"n1", "gureum:member", "", "0A", time(NULL) + DAY_S, buf_bytes(&public_key)};
    assert_true(ca_issue(first.ca, &order, &node_certificate));
    buf_deinit(&public_key);
    return close(mkstemp(path));
}

static int tear_down_group(void **state)
{
    return unlink(path);
}

static int set_up(void **state)
{
    char error[TLS_ERROR_MAX];
    write_credentials(true);
    return tls_keys_load(path, &keys, error);
}

static int tear_down(void **state)
{
    held_list_deinit(&held);
    tls_keys_free(keys);
    return 0;
}

static enum list_verdict offer_bytes(struct bytes text)
{
    struct blob *blob = blob_copy(text);
    enum list_verdict verdict = held_list_offer(&held, keys, "shop", blob);
    blob_unref(blob);
    return verdict;
}

static struct buf signed_with(const struct buf *key, const char *body)
{
    struct buf text = {0};
    assert_int_equal(buf_printf(&text, "%s", body), KV_OK);
    assert_true(key_sign(buf_bytes(key), &text));
    return text;
}

static enum list_verdict offer(const struct buf *key, const char *body)
{
    struct buf text = signed_with(key, body);
    enum list_verdict verdict = offer_bytes(buf_bytes(&text));
    buf_deinit(&text);
    return verdict;
}

static void a_list_revokes_and_a_replay_changes_nothing(void **state)
{
    assert_int_equal(offer(&first.key, LIST(4, "")), LIST_TAKEN);
    assert_int_equal(map_count(&keys->revocations.spread), 0);
    assert_int_equal(offer(&first.key, LIST(5, REVOKES_OWN)), LIST_TAKEN);
    assert_int_equal(map_count(&keys->revocations.spread), 1);
    assert_int_equal(offer(&first.key, LIST(4, "")), LIST_NOT_NEWER);
    assert_int_equal(offer(&first.key, LIST(5, "")), LIST_NOT_NEWER);
    assert_int_equal(offer(&first.key, LIST(6, "")), LIST_FORKED);
    assert_true(access_list_revokes(&held.list, "0A"));
    assert_int_equal(offer(&first.key, LIST(6, REVOKES_OWN)), LIST_TAKEN);
}

static void only_a_trusted_authority_signs(void **state)
{
    assert_int_equal(offer(&stranger.key, LIST(5, REVOKES_OWN)), LIST_UNSIGNED);
    assert_int_equal(offer(&node_key, LIST(5, REVOKES_OWN)), LIST_UNSIGNED);
    assert_int_equal(offer_bytes(bytes_str(LIST(5, REVOKES_OWN))), LIST_UNSIGNED);
    assert_int_equal(offer(&first.key, "gureum access list 1\nother\t5\n" REVOKES_OWN), LIST_FOREIGN);
    assert_int_equal(offer(&first.key, "gureum enrolment request 1\n"), LIST_MALFORMED);
    assert_null(held.text);
    assert_int_equal(map_count(&keys->revocations.spread), 0);
}

static void no_damaged_or_cut_list_is_taken(void **state)
{
    struct buf text = signed_with(&first.key, LIST(5, REVOKES_OWN));
    for (size_t i = 0; i < text.len; i++) {
        assert_int_equal(offer_bytes(bytes_of(text.data, i)), LIST_UNSIGNED);
        text.data[i] ^= 0x80;
        assert_int_equal(offer_bytes(buf_bytes(&text)), LIST_UNSIGNED);
        text.data[i] ^= 0x80;
    }
    assert_int_equal(offer_bytes(buf_bytes(&text)), LIST_TAKEN);
    buf_deinit(&text);
}

static void an_oversized_list_is_refused(void **state)
{
    struct buf body = {0};
    assert_int_equal(buf_printf(&body, LIST(5, "user\tanna\t5\t%*s\n"), (int)ACCESS_LIST_MAX_BYTES - 100, ""),
                     KV_OK);
    assert_int_equal(offer(&first.key, (const char *)body.data), LIST_MALFORMED);
    buf_deinit(&body);
}

static void a_removed_authority_loses_its_list(void **state)
{
    char error[TLS_ERROR_MAX];
    assert_int_equal(offer(&first.key, LIST(5, REVOKES_OWN)), LIST_TAKEN);
    assert_int_equal(offer(&second.key, LIST(1000, "")), LIST_TAKEN);
    assert_false(held_list_forget_untrusted(&held, keys));
    write_credentials(false);
    assert_int_equal(tls_keys_reload(keys, error), KV_OK);
    assert_true(held_list_forget_untrusted(&held, keys));
    assert_int_equal(offer(&first.key, LIST(6, REVOKES_OWN)), LIST_TAKEN);
}

static void a_rebuild_revokes_the_earlier_certificates_that_it_does_not_record(void **state)
{
    assert_int_equal(offer(&first.key, LIST(4, "issued\t0B\t4\tn2\nrebuilt\tcluster\t4\t1000\n")),
                     LIST_TAKEN);
    assert_false(tls_own_is_revoked(keys));
    assert_int_equal(offer(&second.key, LIST(5, REBUILT_LATER)), LIST_TAKEN);
    assert_false(tls_own_is_revoked(keys));
    assert_int_equal(offer(&first.key, LIST(6, "issued\t0B\t4\tn2\n" REBUILT_LATER)), LIST_TAKEN);
    assert_true(tls_own_is_revoked(keys));
    assert_int_equal(offer(&first.key, LIST(7, "issued\t0A\t7\tn1\nissued\t0B\t4\tn2\n" REBUILT_LATER)),
                     LIST_TAKEN);
    assert_false(tls_own_is_revoked(keys));
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_list_revokes_and_a_replay_changes_nothing),
        CASE(only_a_trusted_authority_signs),
        CASE(no_damaged_or_cut_list_is_taken),
        CASE(an_oversized_list_is_refused),
        CASE(a_removed_authority_loses_its_list),
        CASE(a_rebuild_revokes_the_earlier_certificates_that_it_does_not_record),
    };
    return cmocka_run_group_tests(tests, set_up_group, tear_down_group);
}
