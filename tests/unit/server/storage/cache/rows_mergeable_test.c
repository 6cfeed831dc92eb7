/* The row cache answers with the merge of a mergeable key's writes, or not at all. */
#include "unit/mergeable.h"

#include "server/storage/cache/rows.h"

#define KEY bytes_str("k")

static struct rows rows;
static struct rows_load load;

static int begin(void **state)
{
    int status = rows_init(&rows);
    rows.limit_bytes = 1 << 20;
    return status;
}

static int end(void **state)
{
    rows_deinit(&rows);
    return 0;
}

static void begin_load(void)
{
    assert_true(rows_load_begin(&rows, &load, rows_segment(key_token(KEY))));
}

static void end_load(struct row owned)
{
    if (!row_is_absent(&owned))
        assert_int_equal(rows_load_add(&load, key_token(KEY), keyed_row_of(KEY, &owned)), KV_OK);
    rows_load_end(&rows, &load, KV_OK, 0);
    row_release(&owned);
}

static void write_row(struct row owned)
{
    rows_written(&rows, keyed_row_of(KEY, &owned));
    row_release(&owned);
}

static struct row header_of(struct row owned)
{
    blob_unref(owned.payload);
    owned.payload = NULL;
    return owned;
}

static void assert_cached(int64_t total)
{
    struct row row;
    assert_true(rows_get(&rows, KEY, false, &row));
    assert_int_equal(total_of(&row), total);
    row_release(&row);
}

static void assert_unknown(void)
{
    struct row row;
    assert_false(rows_get(&rows, KEY, true, &row));
}

static void writes_merge_whatever_their_stamps(void **state)
{
    begin_load();
    end_load(row_absent());
    write_row(counter_of(1, 30, 1));
    write_row(counter_of(2, 10, 2));
    write_row(counter_of(3, 40, 4));
    write_row(counter_of(2, 10, 2));
    assert_cached(7);
    write_row(plain_tombstone(20));
    assert_cached(5);
}

static void a_write_during_a_load_merges_with_the_loaded_row(void **state)
{
    begin_load();
    write_row(counter_of(1, 30, 1));
    assert_unknown();
    end_load(counter_of(2, 10, 2));
    assert_cached(3);
}

static void a_load_without_the_payload_leaves_the_row_unsure(void **state)
{
    begin_load();
    write_row(counter_of(1, 30, 1));
    end_load(header_of(counter_of(2, 10, 2)));
    assert_unknown();
    assert_true(rows.segments[rows_segment(key_token(KEY))].complete);
}

static void a_cached_version_is_forgotten_by_a_write(void **state)
{
    struct row header = header_of(counter_of(2, 30, 2));
    rows_fill(&rows, KEY, &header, rows_changes(&rows, KEY));
    assert_true(rows_has(&rows, KEY));
    write_row(counter_of(1, 10, 1));
    assert_unknown();
}

static void a_complete_segment_does_not_report_a_forgotten_key_as_absent(void **state)
{
    begin_load();
    end_load((struct row){.kind = ROW_REGISTER, .raw_size = 500, .stamp = {10, 1}});
    write_row(counter_of(1, 30, 1));
    assert_unknown();
}

static void a_stripped_state_is_unsure_until_it_is_read(void **state)
{
    struct row stored = row_absent(), late = counter_of(21, 10, 1);
    begin_load();
    end_load(row_absent());
    for (uint32_t member = 1; member <= 20; member++) {
        struct row one = counter_of(member, 10, 1);
        assert_int_equal(row_merge(&stored, &one, NULL), KV_OK);
        write_row(one);
    }
    assert_cached(20);
    rows.limit_bytes = rows.bytes - 1;
    while (rows_sweep(&rows))
        ;
    assert_int_equal(rows.value_bytes, 0);
    rows.limit_bytes = 1 << 20;

    uint32_t before = rows_changes(&rows, KEY);
    write_row(row_ref(&late));
    rows_fill(&rows, KEY, &stored, before); /* This read has missed the write. */
    assert_unknown();
    assert_true(rows.segments[rows_segment(key_token(KEY))].complete);
    assert_int_equal(row_merge(&stored, &late, NULL), KV_OK);
    rows_fill(&rows, KEY, &stored, rows_changes(&rows, KEY));
    assert_cached(21);
    row_release(&stored);
    row_release(&late);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(writes_merge_whatever_their_stamps, begin, end),
        cmocka_unit_test_setup_teardown(a_write_during_a_load_merges_with_the_loaded_row, begin, end),
        cmocka_unit_test_setup_teardown(a_load_without_the_payload_leaves_the_row_unsure, begin, end),
        cmocka_unit_test_setup_teardown(a_cached_version_is_forgotten_by_a_write, begin, end),
        cmocka_unit_test_setup_teardown(a_complete_segment_does_not_report_a_forgotten_key_as_absent, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_stripped_state_is_unsure_until_it_is_read, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
