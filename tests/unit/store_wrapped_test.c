/* The store keeps wrapped rows whole, and a scan page has their visible headers. */
#include "unit/store_support.h"

#include "store/engine.h"
#include "unit/wrapped.h"

static struct row scanned(struct store *s)
{
    struct arena arena;
    struct page_entry *entries;
    struct cursor next;
    uint32_t count;
    bool done;
    arena_init(&arena, 1 << 20);
    assert_int_equal(
        store_range(s, (struct cursor){0}, bytes_str("k"), 10, &arena, &entries, &count, &next, &done),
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
    struct row header = scanned(s);
    assert_true(header.flags == 0 && header.stamp.hlc == 5 && header.raw_size == 3);
    assert_int_equal(store_read(s, bytes_str("k"), STORE_ANY, true, &header), KV_OK);
    assert_true(row_is_locked(&header) && header.stamp.hlc == 10);
    assert_int_equal(put(s, bytes_str("k"), unlocked_row(NULL, 0, 11), true), KV_OK);
    header = scanned(s);
    assert_true(row_is_absent(&header));
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_locked_row_fences_the_store_and_scans_as_its_visible_row,
                                        scratch_setup, scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
