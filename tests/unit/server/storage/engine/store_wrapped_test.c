/* The store keeps wrapped rows whole, and a scan page has their visible headers. */
#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"
#include "unit/wrapped.h"

static struct row scanned(struct store *s, enum key_class keys)
{
    struct arena arena;
    struct page_entry *entries;
    struct cursor next;
    uint32_t count;
    bool done;
    arena_init(&arena, 1 << 20);
    assert_int_equal(store_range(s, &(struct store_run){.prefix = bytes_str("k"), .keys = keys, .limit = 10},
                                 &arena, &entries, &count, &next, &done),
                     KV_OK);
    assert_int_equal(count, 1);
    struct row header = entries[0].row;
    arena_deinit(&arena);
    return header;
}

static void a_locked_row_fences_the_store_and_scans_as_its_visible_row(void **state)
{
    struct store *s = open_ok(*state);
    assert_int_equal(dir_fence(s->dir), FENCE_NONE);
    assert_int_equal(put(s, bytes_str("k"), locked_row("old", 5, 10), true), KV_OK);
    assert_int_equal(dir_fence(s->dir), FENCE_MERGEABLE);
    assert_int_equal(put(s, bytes_str("k"), row_text(7, "late"), true), KV_OK);
    flush_rows(s);
    struct row header = scanned(s, KEYS_ALL);
    assert_true(header.flags == 0 && header.stamp.hlc == 5 && header.raw_size == 3);
    assert_int_equal(store_read(s, bytes_str("k"), STORE_ANY, true, &header), KV_OK);
    assert_true(row_is_locked(&header) && header.stamp.hlc == 10);
    assert_int_equal(put(s, bytes_str("k"), unlocked_row(NULL, 0, 11), true), KV_OK);
    header = scanned(s, KEYS_ALL);
    assert_true(row_is_absent(&header));
    store_close(s);
}

static void a_page_fences_the_store_and_is_listed_apart(void **state)
{
    static const uint8_t PAGE[1 + PAGE_SUFFIX_BYTES] = "k" PAGE_MARKER;
    struct store *s = open_ok(*state);
    assert_int_equal(put(s, bytes_str("k"), row_text(1, "value"), true), KV_OK);
    assert_int_equal(put(s, bytes_of(PAGE, sizeof PAGE), row_text(2, "page"), true), KV_OK);
    assert_int_equal(dir_fence(s->dir), FENCE_LARGE);
    assert_int_equal(scanned(s, KEYS_OF_USERS).stamp.hlc, 1);
    assert_int_equal(scanned(s, KEYS_OF_PAGES).stamp.hlc, 2);
    store_close(s);
}

/* The lock and the put arrive in one batch or in two, and so often that the key becomes hot. */
static void no_put_replaces_a_guarded_lock(void **state)
{
    struct store *s = open_ok(*state);
    for (uint64_t round = 1; round <= 200; round++) {
        uint64_t ballot = 10 * round, sequence;
        struct store_put puts[] = {{.key = bytes_str("k"), .row = guarded_row(locked_row("old", 5, ballot))},
                                   {.key = bytes_str("k"), .row = row_text(ballot + 2, "put")}};
        size_t batch = 1 + round % 2;
        for (size_t i = 0; i < 2; i += batch)
            assert_int_equal(store_write(s, puts + i, batch, false, &sequence), KV_OK);
        row_release(&puts[0].row);
        row_release(&puts[1].row);
        if (round % 100 == 0)
            flush_rows(s);
        struct row row;
        assert_int_equal(store_read(s, bytes_str("k"), STORE_ANY, true, &row), KV_OK);
        assert_true(row_is_locked(&row));
        assert_int_equal(row_ballot(row_view_of(&row)).hlc, ballot);
        assert_int_equal(scanned(s, KEYS_ALL).stamp.hlc, ballot + 2);
        row_release(&row);
    }
    assert_int_equal(dir_fence(s->dir), FENCE_GUARDED);
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_put_replaces_a_guarded_lock, scratch_setup, scratch_teardown),
        cmocka_unit_test_setup_teardown(a_page_fences_the_store_and_is_listed_apart, scratch_setup,
                                        scratch_teardown),
        cmocka_unit_test_setup_teardown(a_locked_row_fences_the_store_and_scans_as_its_visible_row,
                                        scratch_setup, scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
