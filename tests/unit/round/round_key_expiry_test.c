/* The TTL of a key and the TTL of its row, for hashes whose fields expire. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/collection/expiry.h"
#include "round/key_expiry.h"

#define NOW_MS 1000u

/* Makes a hash whose only field expires at `expires_ms`, or has no TTL if that is 0. */
static struct buf make_hash(uint64_t expires_ms)
{
    struct buf hash = {0};
    assert_int_equal(buf_set(&hash, bytes_of("\0gureumh\0\0\0\1\0\0\0\4\1a\1x", 20)), KV_OK);
    if (expires_ms) {
        assert_int_equal(expiry_begin_table(&hash, 0), KV_OK);
        assert_int_equal(buf_append_be64(&hash, expires_ms), KV_OK);
    }
    return hash;
}

struct row {
    struct buf value;
    uint64_t ttl_ms;
};

/* Applies a KV_SET as a node would, and returns the TTL that clients then see. All TTLs are durations. */
static uint64_t apply(struct row *row, struct kv_update update)
{
    struct buf storage = {0};
    struct key_expiry expiry = key_expiry_read(buf_bytes(&row->value), row->ttl_ms, false, NOW_MS);
    bool until = false;
    assert_int_equal(key_expiry_write(&update, &until, expiry, NOW_MS, &storage), KV_OK);
    if (until)
        update.ttl_ms = key_expiry_left_ms(update.ttl_ms, NOW_MS);
    assert_int_equal(buf_set(&row->value, bytes_of(update.value, update.value_len)), KV_OK);
    if (update.ttl_ms != KV_TTL_KEEP)
        row->ttl_ms = update.ttl_ms;
    buf_deinit(&storage);
    return key_expiry_read(buf_bytes(&row->value), row->ttl_ms, false, NOW_MS).ttl_ms;
}

static uint64_t set_field_ttl(struct row *row, uint64_t ttl_ms)
{
    struct buf hash = make_hash(ttl_ms ? NOW_MS + ttl_ms : 0);
    uint64_t key_ttl_ms =
        apply(row, (struct kv_update){.value = hash.data, .value_len = hash.len, .ttl_ms = KV_TTL_KEEP});
    buf_deinit(&hash);
    return key_ttl_ms;
}

static uint64_t set_key_ttl(struct row *row, uint64_t ttl_ms)
{
    struct buf same = {0};
    assert_int_equal(buf_set(&same, buf_bytes(&row->value)), KV_OK);
    uint64_t key_ttl_ms =
        apply(row, (struct kv_update){.value = same.data, .value_len = same.len, .ttl_ms = ttl_ms});
    buf_deinit(&same);
    return key_ttl_ms;
}

/* Tries every sequence of four changes, where each sets the key's or the field's TTL to none, 10, 20 or 30 ms. */
static void the_row_ends_with_the_key_or_its_last_field(void **state)
{
    for (uint32_t sequence = 0; sequence < 8 * 8 * 8 * 8; sequence++) {
        struct row row = {.value = make_hash(0)};
        uint64_t key_ms = 0, field_ms = 0;
        for (uint32_t step = 0; step < 4; step++) {
            uint32_t change = sequence >> (3 * step);
            uint64_t ttl_ms = UINT64_C(10) * (change & 3), seen_ms;
            if (change & 4) {
                key_ms = ttl_ms;
                seen_ms = set_key_ttl(&row, ttl_ms);
            } else {
                field_ms = ttl_ms;
                seen_ms = set_field_ttl(&row, ttl_ms);
            }
            assert_int_equal(seen_ms, key_ms);
            assert_int_equal(row.ttl_ms, key_ms == 0 || (field_ms && field_ms < key_ms) ? field_ms : key_ms);
        }
        buf_deinit(&row.value);
    }
}

#define FIELD_MS 100000U

/* Makes a row whose field expires first, so that the value has saved the key's TTL. */
static struct row make_short_row(uint64_t key_ttl_ms)
{
    struct row row = {.value = make_hash(0), .ttl_ms = key_ttl_ms};
    assert_int_equal(set_field_ttl(&row, FIELD_MS), key_ttl_ms);
    assert_int_equal(row.ttl_ms, FIELD_MS);
    return row;
}

static void a_ttl_that_another_client_gave_the_row_is_that_of_the_key(void **state)
{
    static const uint64_t SAVED_MS[] = {0, 500000};
    static const uint64_t GIVEN_MS[] = {0, 1, FIELD_MS - 501, FIELD_MS + 3001, 900000};
    for (size_t i = 0; i < sizeof SAVED_MS / sizeof *SAVED_MS; i++) {
        for (size_t k = 0; k < sizeof GIVEN_MS / sizeof *GIVEN_MS; k++) {
            struct row row = make_short_row(SAVED_MS[i]);
            uint64_t given_ms = row.ttl_ms = GIVEN_MS[k];
            uint64_t until_ms = given_ms ? NOW_MS + given_ms : 0;
            assert_int_equal(key_expiry_read(buf_bytes(&row.value), given_ms, false, NOW_MS).ttl_ms,
                             given_ms);
            assert_int_equal(key_expiry_read(buf_bytes(&row.value), until_ms, true, NOW_MS).ttl_ms, until_ms);
            assert_int_equal(set_field_ttl(&row, FIELD_MS), given_ms);
            assert_int_equal(set_field_ttl(&row, 0), given_ms);
            assert_int_equal(row.ttl_ms, given_ms);
            buf_deinit(&row.value);
        }
    }
}

/* The row's TTL began at a node, some time after the gateway had computed it. */
static void a_row_of_an_earlier_release_keeps_its_saved_ttl(void **state)
{
    static const uint64_t STORED_MS[] = {FIELD_MS - 500, FIELD_MS + 1, FIELD_MS + 3000};
    for (size_t i = 0; i < sizeof STORED_MS / sizeof *STORED_MS; i++) {
        struct row row = make_short_row(0);
        row.ttl_ms = STORED_MS[i];
        assert_int_equal(set_field_ttl(&row, 0), 0);
        assert_int_equal(row.ttl_ms, 0);
        buf_deinit(&row.value);
    }
}

static void a_shortened_row_is_written_with_a_time(void **state)
{
    struct buf hash = make_hash(NOW_MS + FIELD_MS);
    struct buf storage = {0};
    struct kv_update update = {.value = hash.data, .value_len = hash.len, .ttl_ms = 500000};
    struct bytes none = {NULL, 0};
    bool until = false;
    struct key_expiry old = key_expiry_read(none, 0, false, NOW_MS);
    assert_int_equal(key_expiry_write(&update, &until, old, NOW_MS, &storage), KV_OK);
    assert_true(until);
    assert_int_equal(update.ttl_ms, NOW_MS + FIELD_MS);
    buf_deinit(&storage);
    buf_deinit(&hash);
}

static void a_field_that_expires_during_the_read_still_counts(void **state)
{
    struct buf hash = make_hash(2000);
    struct kv_result r = {.value = hash.data, .value_len = hash.len, .asked_mark = 1500};
    assert_int_equal(key_expiry_reading_time(&r, 1800), 1800);
    assert_int_equal(key_expiry_reading_time(&r, 5000), 1999);
    assert_false(key_expiry_is_empty(&r, 5000));
    r.asked_mark = 2000;
    assert_int_equal(key_expiry_reading_time(&r, 5000), 5000);
    assert_true(key_expiry_is_empty(&r, 5000));
    r.asked_mark = 0; /* A remembered value is judged at the present time, and validated later. */
    assert_true(key_expiry_is_empty(&r, 5000));
    buf_deinit(&hash);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_field_that_expires_during_the_read_still_counts),
        cmocka_unit_test(the_row_ends_with_the_key_or_its_last_field),
        cmocka_unit_test(a_ttl_that_another_client_gave_the_row_is_that_of_the_key),
        cmocka_unit_test(a_row_of_an_earlier_release_keeps_its_saved_ttl),
        cmocka_unit_test(a_shortened_row_is_written_with_a_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
