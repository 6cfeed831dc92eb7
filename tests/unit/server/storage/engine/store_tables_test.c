/* What a store of many tables reads, and how much memory their indexes take. */
#include "unit/server/storage/engine/store_support.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/storage/engine/engine.h"

static uint64_t bytes_read(void)
{
    char line[64] = "";
    FILE *f = fopen("/proc/self/io", "re");
    assert_non_null(f);
    assert_non_null(fgets(line, sizeof line, f));
    fclose(f);
    return strtoull(line + strlen("rchar:"), NULL, 10);
}

static uint64_t property(struct store *s, const char *name)
{
    uint64_t value = 0;
    assert_int_equal(rocksdb_property_int_cf(s->db, s->families[FAMILY_DATA], name, &value), 0);
    return value;
}

static struct store *open_with_tables(const char *dir, size_t table_bytes)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    assert_int_equal(
        store_open(dir, &(struct store_options){.table_bytes = table_bytes, .create = true}, &s, error),
        KV_OK);
    return s;
}

static struct store *compacted_store(const char *dir, uint32_t rows, size_t value_bytes, size_t table_bytes)
{
    struct store *s = open_with_tables(dir, table_bytes);
    put_numbered(s, rows, value_bytes, false);
    assert_int_equal(journal_end(s), KV_OK);
    flush_rows(s);
    rocksdb_compact_range_cf(s->db, s->families[FAMILY_DATA], NULL, 0, NULL, 0);
    store_close(s);
    return open_with_tables(dir, table_bytes);
}

static void hundreds_of_tables_stay_open(void **state)
{
    enum { ROWS = 3000, VALUE_BYTES = 4000, TABLE_BYTES = 16 << 10 };
    struct store *s = compacted_store(*state, ROWS, VALUE_BYTES, TABLE_BYTES);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    assert_true(rocksdb_livefiles_count(files) > 400);
    rocksdb_livefiles_destroy(files);
    assert_int_equal(count_numbered(s, ROWS, VALUE_BYTES), ROWS);
    glob_t open_files;
    assert_int_equal(glob("/proc/self/fd/*", GLOB_NOSORT, NULL, &open_files), 0);
    assert_true(open_files.gl_pathc > 400);
    globfree(&open_files);
    store_close(s);
}

static void indexes_and_filters_live_in_the_block_cache(void **state)
{
    enum { ROWS = 50000, VALUE_BYTES = 100, SMALL_CACHE_BYTES = 32 << 10 };
    struct store *s = compacted_store(*state, ROWS, VALUE_BYTES, 0);
    assert_in_range(rocksdb_cache_get_capacity(s->cache), STORE_BLOCKS_MIN_BYTES + ROWS,
                    STORE_BLOCKS_MAX_BYTES);
    rocksdb_cache_set_capacity(s->cache, SMALL_CACHE_BYTES);
    uint64_t before = bytes_read();
    assert_int_equal(count_numbered(s, 1000, VALUE_BYTES), 1000);
    assert_true(bytes_read() - before < UINT64_C(1000) * 4 * 4096); /* The whole filter alone has 60 KB. */
    assert_true(rocksdb_cache_get_usage(s->cache) <= SMALL_CACHE_BYTES);
    assert_true(property(s, "rocksdb.estimate-table-readers-mem") < 16 << 10);
    store_close(s);
}

static void a_scrub_reads_the_tables_about_once(void **state)
{
    enum { ROWS = 40000, VALUE_BYTES = 100, PARTITIONS = 256 };
    struct store *s = compacted_store(*state, ROWS, VALUE_BYTES, 0);
    uint64_t before = bytes_read();
    for (uint32_t i = 0; i <= PARTITIONS; i++) { /* The first call only makes the store keep trees. */
        struct store_tree tree;
        assert_int_equal(store_tree_hash(s, i % PARTITIONS, PARTITIONS, true, &tree), KV_OK);
        assert_int_equal(store_tree_keep(s, &tree), KV_OK);
    }
    assert_in_range(bytes_read() - before, s->data_bytes / 2, s->data_bytes * 2);
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(hundreds_of_tables_stay_open, scratch_setup, scratch_teardown),
        cmocka_unit_test_setup_teardown(indexes_and_filters_live_in_the_block_cache, scratch_setup,
                                        scratch_teardown),
        cmocka_unit_test_setup_teardown(a_scrub_reads_the_tables_about_once, scratch_setup, scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
