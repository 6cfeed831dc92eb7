/* The stored form of hashes whose fields expire. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/collection/expiry.h"

/* The field a expires at 32, b never, and c at 16. A node has appended bytes to the hash. */
static const char STORED[] = "\0gureumH\0\0\0\3\0\0\0\14\1a\1x\1b\1y\1c\1z"
                             "\0\0\0\0\0\0\0\0"
                             "\0\0\0\0\0\0\0\40"
                             "\0\0\0\0\0\0\0\0"
                             "\0\0\0\0\0\0\0\20"
                             "more";
#define HASH_BYTES (sizeof STORED - sizeof "more")

static void expect_fields(uint64_t now_ms, const char *names)
{
    struct collection c;
    struct collection_item item;
    assert_int_equal(collection_open(bytes_of(STORED, sizeof STORED - 1), &c), COLLECTION_HASH);
    expiry_skip_expired(&c, now_ms);
    assert_int_equal(c.left, strlen(names));
    for (; *names; names++) {
        assert_true(collection_next(&c, &item));
        assert_int_equal(item.name.data[0], *names);
        assert_int_equal(item.expires_ms, *names == 'a' ? 32 : *names == 'c' ? 16 : 0);
    }
    assert_false(collection_next(&c, &item));
    assert_false(c.broken);
}

static void expired_fields_are_skipped(void **state)
{
    expect_fields(15, "abc");
    expect_fields(16, "ab");
    expect_fields(32, "b");
}

static void the_table_belongs_to_the_hash(void **state)
{
    assert_int_equal(collection_bytes(bytes_of(STORED, sizeof STORED - 1)), HASH_BYTES);
    for (size_t len = 0; len < HASH_BYTES; len++)
        assert_int_equal(collection_bytes(bytes_of(STORED, len)), 0);
}

static void the_summary_has_the_next_and_the_last_expiry(void **state)
{
    uint8_t hash[HASH_BYTES];
    struct expiry_summary summary;
    memcpy(hash, STORED, sizeof hash);
    assert_true(expiry_summarize(bytes_of(hash, sizeof hash), 16, &summary));
    assert_true(summary.key_ms == EXPIRY_OF_ROW && summary.next_ms == 32 && summary.last_ms == EXPIRY_NEVER);

    hash[HASH_BYTES - EXPIRY_BYTES - 1] = 20; /* the expiry of b */
    expiry_set_key(hash, 99);
    assert_true(expiry_summarize(bytes_of(hash, sizeof hash), 0, &summary));
    assert_true(summary.key_ms == 99 && summary.next_ms == 16 && summary.last_ms == 32);

    hash[7] = COLLECTION_HASH;
    assert_false(expiry_summarize(bytes_of(hash, sizeof hash), 0, &summary));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(expired_fields_are_skipped),
        cmocka_unit_test(the_table_belongs_to_the_hash),
        cmocka_unit_test(the_summary_has_the_next_and_the_last_expiry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
