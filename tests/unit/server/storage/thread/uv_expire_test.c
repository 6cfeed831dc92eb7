/* An expired payload leaves the engine, its sorter and the row cache, and nothing else changes. */
#include "unit/mergeable.h"
#include "unit/server/shell/uv_support.h"
#include "unit/wrapped.h"

#include "server/storage/engine/engine.h"
#include "server/storage/thread/storage_state.h"

enum { EXPIRY = 1000, MANY = 200 };

static struct row expiring(const char *value, uint64_t hlc, uint64_t expires_hlc)
{
    struct row row = visible_row(value, hlc);
    row.expires_hlc = expires_hlc;
    return row;
}

static void submit_write(struct bytes key, struct row owned)
{
    struct effect e = {.type = EF_STORE_WRITE, .write = {.key = key, .row = owned}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static uint32_t expire(struct bytes key, uint64_t by_hlc)
{
    struct effect e = {.type = EF_STORE_EXPIRE, .expire = {.count = 1, .keys = &key, .by_hlc = by_hlc}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    wait_for(t.count + 1);
    assert_int_equal(t.status[t.count - 1], KV_OK);
    return t.deleted;
}

static void load_cache(void)
{
    storage_use_memory(t.storage, 8 << 20);
    while (storage_counters(t.storage).rows_whole < 100)
        storage_turn();
}

static void assert_stored(struct bytes key, const struct row *expected)
{
    struct row cached, stored;
    assert_true(rows_get(&t.storage->rows, key, false, &cached));
    assert_int_equal(store_read(t.store, key, STORE_ANY, false, &stored), KV_OK);
    assert_same_row(&cached, expected);
    assert_same_row(&stored, expected);
    row_release(&cached);
    row_release(&stored);
}

static void only_expired_unwrapped_values_go(void **state)
{
    static const char ROOT[] = COLLECTION_MAGIC "\x81 and the rest of a root";
    struct row root = {
        .kind = ROW_REGISTER, .raw_size = sizeof ROOT, .stamp = {10, 1}, .expires_hlc = EXPIRY};
    root.payload = blob_copy(bytes_of(ROOT, sizeof ROOT));
    struct row kept[] = {root,
                         visible_row("no TTL", 10),
                         expiring("later", 10, EXPIRY + 1),
                         expiring("written after its expiry", EXPIRY + 1, 10),
                         wrap_row(expiring("wrapped", 10, EXPIRY), NULL, 20),
                         wrap_row(expiring("locked", 10, EXPIRY), &SOME_LOCK, 20),
                         counter_of(1, 10, 1)};
    load_cache();
    for (uint32_t i = 0; i < sizeof kept / sizeof *kept; i++) {
        char text[32];
        submit_write(key_of(i, text), row_ref(&kept[i]));
        wait_for(t.count + 1);
        assert_int_equal(expire(key_of(i, text), EXPIRY), 0);
        assert_stored(key_of(i, text), &kept[i]);
        row_release(&kept[i]);
    }
    assert_int_equal(expire(bytes_str("absent"), EXPIRY), 0);
}

static void the_payload_stays_away(void **state)
{
    char text[32];
    struct row tombstone = guarded_row(plain_tombstone(10)),
               value = guarded_row(expiring("value", 10, EXPIRY));
    tombstone.stamp = value.stamp;
    load_cache();
    for (uint32_t i = 0; i < MANY; i++)
        submit_write(key_of(i, text), row_ref(&value));
    wait_for(MANY);
    assert_false(list_empty(&t.store->sorter.entries));
    for (uint32_t i = 0; i < MANY; i++)
        assert_int_equal(expire(key_of(i, text), EXPIRY), 1);
    assert_true(list_empty(&t.store->sorter.entries));
    assert_true(t.store->garbage.bytes > 0);
    submit_write(key_of(0, text), value); /* Another replica sends the same version. */
    wait_for(t.count + 1);
    for (int restarted = 0; restarted < 2; restarted++) {
        for (uint32_t i = 0; i < MANY; i++)
            assert_stored(key_of(i, text), &tombstone);
        close_storage();
        open_storage(SYNC_ALWAYS);
        load_cache();
    }
}

/* Replicas drop a payload at different times, so both forms must merge alike with whatever else the key has. */
static void the_tombstone_merges_like_the_value(void **state)
{
    for (uint32_t variant = 0; variant < 4; variant++) {
        uint64_t hlc = variant % 2 ? 50 : 500;
        struct row value = expiring("value", 100, EXPIRY);
        value = variant / 2 ? guarded_row(value) : value;
        struct row tombstone = row_without_expired_payload(&value, EXPIRY);
        struct row others[] = {visible_row("put", hlc),
                               guarded_row(visible_row("round", hlc)),
                               guarded_row(locked_row("locked", 10, hlc)),
                               guarded_row(unlocked_row("unlocked", 10, hlc)),
                               locked_row("of an older release", 10, hlc),
                               counter_of(1, hlc, 1)};
        for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
            struct row a = row_ref(&others[i]), b = others[i];
            assert_int_equal(row_merge(&a, &value, NULL), KV_OK);
            assert_int_equal(row_merge(&b, &tombstone, NULL), KV_OK);
            assert_int_equal(stamp_cmp(a.stamp, b.stamp), 0);
            assert_int_equal(row_is_locked(&a), row_is_locked(&b));
            assert_int_equal(row_unwrap(&a), KV_OK);
            assert_int_equal(row_unwrap(&b), KV_OK);
            assert_int_equal(stamp_cmp(a.stamp, b.stamp), 0);
            assert_int_equal(row_is_dead(&a, EXPIRY), row_is_dead(&b, EXPIRY));
            row_release(&a);
            row_release(&b);
        }
        row_release(&value);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_expired_unwrapped_values_go, storage_setup, storage_teardown),
        cmocka_unit_test_setup_teardown(the_payload_stays_away, storage_setup, storage_teardown),
        cmocka_unit_test(the_tombstone_merges_like_the_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
