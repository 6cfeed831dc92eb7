/* A stored row changes only by a write. The Merkle trees and the index rely on that, although the engine may merge a key's
 * operands in groups. */
#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"
#include "unit/mergeable.h"
#include "unit/wrapped.h"

enum { SHAPES = 9, ORDERS = 6, WRITES = 3, KEYS = SHAPES * SHAPES * SHAPES * ORDERS };

static struct row shaped_row(uint32_t shape, uint64_t hlc)
{
    struct row unguarded_round = tombstone(hlc);
    unguarded_round.flags |= ROW_UPDATED;
    switch (shape) {
    case 0: return row_text(hlc, "put");
    case 1: return counter_of(1, hlc, 1);
    case 2: return deleted_counter_of(2, hlc);
    case 3: return guarded_row(row_text(hlc, "round"));
    case 4: return guarded_row(unlocked_row(NULL, 0, hlc));
    case 5: return guarded_row(locked_row("old put", 1, hlc));
    case 6: return guarded_row(unlocked_row("new put", hlc - 1, hlc));
    case 7: return unlocked_row(NULL, 0, hlc);
    default: return unguarded_round;
    }
}

/* The keys cover every sequence of three shapes, with their stamps in every order. */
static void write_to_each_key(struct store *s, uint32_t write)
{
    static const uint64_t HLCS[ORDERS][WRITES] = {{10, 20, 30}, {10, 30, 20}, {20, 10, 30},
                                                  {20, 30, 10}, {30, 10, 20}, {30, 20, 10}};
    static const uint32_t PERIODS[WRITES] = {ORDERS, ORDERS * SHAPES, ORDERS * SHAPES * SHAPES};
    char text[KEY_TEXT_BYTES];
    for (uint32_t i = 0; i < KEYS; i++) {
        struct row row = shaped_row(i / PERIODS[write] % SHAPES, HLCS[i % ORDERS][write]);
        assert_int_equal(put(s, key_number(i, text), row, false), KV_OK);
    }
}

static struct stamp stamp_of(struct store *s, uint32_t key)
{
    char text[KEY_TEXT_BYTES];
    struct row row;
    assert_int_equal(store_read(s, key_number(key, text), STORE_ANY, false, &row), KV_OK);
    struct stamp stamp = row.stamp;
    row_release(&row);
    return stamp;
}

static uint32_t count_changed(struct store *s, const struct stamp before[KEYS])
{
    uint32_t changed = 0;
    for (uint32_t i = 0; i < KEYS; i++)
        changed += stamp_cmp(stamp_of(s, i), before[i]) != 0;
    return changed;
}

static void no_flush_or_compaction_changes_a_row(void **state)
{
    static struct stamp before[KEYS];
    struct store *s = open_ok(*state);
    write_to_each_key(s, 0);
    flush_rows(s);
    write_to_each_key(s, 1);
    write_to_each_key(s, 2);
    for (uint32_t i = 0; i < KEYS; i++)
        before[i] = stamp_of(s, i);
    flush_rows(s);
    assert_int_equal(count_changed(s, before), 0);
    rocksdb_compact_range_cf(s->db, s->families[FAMILY_DATA], NULL, 0, NULL, 0);
    assert_int_equal(count_changed(s, before), 0);
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_flush_or_compaction_changes_a_row, scratch_setup,
                                        scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
