/* The encoding of wrapped rows, and the validation of a transaction's requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv_error.h"
#include "model/deed.h"
#include "model/lock.h"

static struct row visible_row(void)
{
    return (struct row){.kind = ROW_REGISTER,
                        .raw_size = 3,
                        .stamp = {5, 6},
                        .expires_hlc = 99,
                        .payload = blob_copy(bytes_str("old"))};
}

static struct lock secondary_lock(void)
{
    return (struct lock){.id = {1, 2},
                         .txn = {3, 4},
                         .state = LOCK_HELD,
                         .retries = 2,
                         .acquired_hlc = 7,
                         .primary = bytes_str("primary"),
                         .primary_id = {8, 9},
                         .intent = LOCK_INTENT_PUT,
                         .raw_size = 5,
                         .expires_hlc = 10,
                         .value = bytes_str("newer")};
}

static void a_lock_and_its_visible_row_survive_wrapping(void **state)
{
    struct row visible = visible_row(), row;
    struct lock lock = secondary_lock(), back;
    assert_int_equal(row_wrap(&visible, &lock, &row), KV_OK);
    row.stamp = (struct stamp){20, 1};
    assert_int_equal(row_check(&row, 1000), KV_OK);
    assert_false(row_is_dead(&row, 1000));
    assert_true(row_lock(&row, &back));
    assert_true(stamp_cmp(back.id, lock.id) == 0 && stamp_cmp(back.txn, lock.txn) == 0);
    assert_true(stamp_cmp(back.primary_id, lock.primary_id) == 0 && bytes_eq(back.primary, lock.primary));
    assert_true(back.retries == 2 && back.acquired_hlc == 7 && back.expires_hlc == 10);
    assert_true(bytes_eq(back.value, lock.value));
    assert_int_equal(row_unwrap(&row), KV_OK);
    assert_true(stamp_cmp(row.stamp, visible.stamp) == 0 && row.expires_hlc == 99 && row.flags == 0);
    assert_true(bytes_eq(blob_bytes(row.payload), bytes_str("old")));
    row_release(&row);
    row_release(&visible);
}

static void a_wrapped_absent_row_is_collected_like_a_tombstone(void **state)
{
    struct row absent = row_absent(), row;
    assert_int_equal(row_wrap(&absent, NULL, &row), KV_OK);
    row.stamp = (struct stamp){20, 1};
    assert_int_equal(row_check(&row, 1000), KV_OK);
    assert_true(row_is_dead(&row, 0));
    assert_int_equal(row_unwrap(&row), KV_OK);
    assert_true(row_is_absent(&row));
}

static void damaged_payloads_are_refused_or_stay_within_bounds(void **state)
{
    struct row visible = visible_row(), row;
    struct lock lock = secondary_lock();
    struct wrapped out;
    assert_int_equal(row_wrap(&visible, &lock, &row), KV_OK);
    struct blob *payload = row.payload;
    for (uint32_t i = 0; i < payload->len; i++) {
        assert_int_equal(wrapped_decode(&row, bytes_of(payload->data, i), &out), KV_E_CORRUPT);
        payload->data[i] ^= 0xff;
        if (wrapped_decode(&row, blob_bytes(payload), &out) == KV_OK)
            assert_true(out.visible_payload.len == 3 && out.lock.value.len == 5);
        payload->data[i] ^= 0xff;
    }
    row_release(&row);
    row_release(&visible);
}

static void a_commit_record_is_limited(void **state)
{
    struct buf record = {0};
    static const char name[500];
    for (uint32_t count = 1; record.len <= LOCK_SECONDARIES_MAX_BYTES; count++) {
        struct lock_secondary secondary = {bytes_of(name, sizeof name), {count, 1}};
        assert_int_equal(lock_secondary_append(&record, secondary), KV_OK);
        assert_int_equal(lock_secondaries_valid(buf_bytes(&record)), record.len <= 407484);
        assert_int_equal(lock_secondaries_are_long(buf_bytes(&record)), count >= 100);
        assert_false(lock_secondaries_valid(bytes_of(record.data, record.len - 1)));
    }
    buf_deinit(&record);
}

static bool is_valid(enum update_what verb, struct lock_request request, uint8_t row_flags)
{
    struct row row = {.kind = ROW_REGISTER, .flags = row_flags};
    return lock_request_valid(&request, (uint8_t)verb, bytes_str("key"), &row);
}

static void requests_must_name_what_their_verb_needs(void **state)
{
    struct stamp id = {1, 1};
    assert_true(is_valid(UPDATE_LOCK, (struct lock_request){.txn = id}, 0));
    assert_false(is_valid(UPDATE_LOCK, (struct lock_request){0}, 0));
    assert_false(is_valid(UPDATE_LOCK, (struct lock_request){.txn = id, .id = id}, 0));
    assert_false(is_valid(UPDATE_LOCK, (struct lock_request){.txn = id, .primary = bytes_str("a")}, 0));
    assert_false(
        is_valid(UPDATE_LOCK, (struct lock_request){.txn = id, .id = id, .primary = bytes_str("key")}, 0));
    assert_false(
        is_valid(UPDATE_LOCK, (struct lock_request){.txn = id, .intent = LOCK_INTENT_PUT}, ROW_TOMBSTONE));
    assert_false(is_valid(UPDATE_COMMIT, (struct lock_request){.id = id}, ROW_LZ4));
    assert_false(is_valid(UPDATE_ABORT, (struct lock_request){.txn = id}, 0));
    assert_true(is_valid(UPDATE_RELEASE, (struct lock_request){.txn = id}, 0));
    assert_false(is_valid(UPDATE_RELEASE, (struct lock_request){.txn = id, .applies = true}, 0));
    assert_false(is_valid(UPDATE_SWEEP, (struct lock_request){.txn = id, .id = id}, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lock_and_its_visible_row_survive_wrapping),
        cmocka_unit_test(a_wrapped_absent_row_is_collected_like_a_tombstone),
        cmocka_unit_test(damaged_payloads_are_refused_or_stay_within_bounds),
        cmocka_unit_test(a_commit_record_is_limited),
        cmocka_unit_test(requests_must_name_what_their_verb_needs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
