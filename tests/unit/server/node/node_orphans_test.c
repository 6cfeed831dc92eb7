/* Which collections a node reports to the collectors, and for how long. */
#include "unit/server/node/node_support.h"

#include "server/node/orphans/table.h"

#define KEY bytes_str("k")

static struct orphan_table table;
static struct arena arena;
static uint64_t now_ms;

static int set_up(void **state)
{
    arena_init(&arena, SIZE_MAX / 2);
    now_ms = WALL_MS;
    orphan_table_note_row(&table, KEY, 1000, 0);
    return 0;
}

static int tear_down(void **state)
{
    orphan_table_deinit(&table);
    arena_deinit(&arena);
    return 0;
}

static struct msg_range_page reported(void)
{
    return orphan_table_list(&table, &(struct msg_range){0}, now_ms, &arena);
}

static int count_visits(void)
{
    int visits = 0;
    for (; reported().count > 0; visits++) {
        orphan_table_note_visit(&table, KEY, now_ms);
        orphan_table_note_visit(&table, KEY, now_ms); /* A long listing has several requests. */
        assert_int_equal(reported().count, 0);
        now_ms += ORPHANS_LEASE_MS + 1;
    }
    return visits;
}

static void a_root_that_is_gone_gets_two_visits_and_is_forgotten(void **state)
{
    orphan_table_note_row(&table, bytes_str("string"), 0, 0);
    orphan_table_note_visit(&table, KEY, now_ms);
    assert_int_equal(count_visits(), 0);
    orphan_table_note_row(&table, KEY, 0, 0);
    assert_int_equal(reported().entries[0].row.raw_size, 0);
    assert_int_equal(count_visits(), 2);
    assert_int_equal(table.bytes, 0);
}

static void a_new_root_does_not_cancel_a_report(void **state)
{
    orphan_table_note_row(&table, KEY, 0, 0);
    orphan_table_note_row(&table, KEY, 1000, 0);
    assert_int_equal(count_visits(), 2);
    assert_true(orphan_table_has(&table, KEY));
}

static void a_shrunk_or_replaced_root_gets_one_visit(void **state)
{
    orphan_table_note_row(&table, KEY, 2000, 0);
    orphan_table_note_row(&table, KEY, 1600, 0);
    assert_int_equal(count_visits(), 0);
    orphan_table_note_row(&table, KEY, 1400, 0);
    assert_int_equal(count_visits(), 1);
    orphan_table_note_pages(&table, KEY, 1000);
    assert_int_equal(count_visits(), 0);
    orphan_table_note_pages(&table, KEY, 1000);
    assert_int_equal(count_visits(), 1);
}

static void only_the_latest_ttl_counts(void **state)
{
    orphan_table_note_row(&table, KEY, 1000, now_ms + 10);
    orphan_table_note_row(&table, KEY, 1000, now_ms + 100);
    now_ms += 50;
    assert_int_equal(count_visits(), 0);
    now_ms += 51;
    assert_int_equal(reported().entries[0].row.raw_size, 1);
    assert_int_equal(count_visits(), 2);
    assert_int_equal(table.bytes, 0);
}

static void a_listing_is_ordered_bounded_and_confined_to_its_prefix(void **state)
{
    for (uint32_t i = 0; i < 20000; i++) {
        uint8_t key[5] = {i % 2 ? 'a' : 'b'};
        be32_put(key + 1, i);
        orphan_table_note_row(&table, bytes_of(key, sizeof key), 1000, 0);
        orphan_table_note_row(&table, bytes_of(key, sizeof key), i < 2000 ? 0 : 1000, 0);
    }
    struct msg_range_page page = {0};
    uint64_t token = 0, count = 0;
    while (!page.done) {
        page = orphan_table_list(&table, &(struct msg_range){.after = page.next, .prefix = bytes_str("a")},
                                 now_ms, &arena);
        assert_in_range(page.count, 1, ORPHANS_PAGE_KEYS);
        for (const struct scan_entry *e = page.entries; e < page.entries + page.count; e++, count++) {
            assert_true(key_token(e->key) > token && e->key.data[0] == 'a');
            token = key_token(e->key);
        }
    }
    assert_int_equal(count, 1000);
}

static void the_listing_of_orphans_reads_no_range(void **state)
{
    struct bench b;
    bench_member(&b, 1);
    struct endpoint user = client(&b);
    struct message m = message_of(&b, MSG_SCAN);
    m.scan = (struct msg_scan){.pages = true, .orphans = true};
    say(&b, user, &m);
    assert_int_equal(sent(&b, MSG_SCAN_PAGE)->scan_page.status, KV_OK);
    assert_true(sent(&b, MSG_SCAN_PAGE)->scan_page.least_fence);
    assert_null(effect(&b, EF_STORE_RANGE));
    bench_destroy(&b);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_root_that_is_gone_gets_two_visits_and_is_forgotten),
        TEST(a_new_root_does_not_cancel_a_report),
        TEST(a_shrunk_or_replaced_root_gets_one_visit),
        TEST(only_the_latest_ttl_counts),
        TEST(a_listing_is_ordered_bounded_and_confined_to_its_prefix),
        TEST(the_listing_of_orphans_reads_no_range),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
