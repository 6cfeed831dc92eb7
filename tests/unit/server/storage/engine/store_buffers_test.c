/* The write buffers, the log's limit and the ballast grow with the node's memory, while the store is large and its disk has room. */
#include "unit/server/storage/engine/store_support.h"

#include <glob.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "server/storage/engine/engine.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

static uint64_t disk_bytes, free_bytes;

__attribute__((visibility("default"))) int statvfs(const char *file, struct statvfs *buf)
{
    *buf = (struct statvfs){.f_frsize = 1, .f_blocks = disk_bytes, .f_bavail = free_bytes};
    return 0;
}

static struct store *open_with(const char *dir, size_t memory_bytes, uint64_t disk)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    disk_bytes = disk;
    free_bytes = disk / 4; /* That is little enough for a ballast. */
    assert_int_equal(
        store_open(dir, &(struct store_options){.memory_bytes = memory_bytes, .create = true}, &s, error),
        KV_OK);
    return s;
}

static uint64_t size_of_files(const char *dir, const char *pattern)
{
    char path[PATH_BYTES];
    glob_t files = {0};
    uint64_t bytes = 0;
    (void)snprintf(path, sizeof path, "%s/%s", dir, pattern);
    assert_int_equal(glob(path, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++)
        bytes += (uint64_t)file_size(files.gl_pathv[i]);
    globfree(&files);
    return bytes;
}

static uint64_t property(struct store *s, enum family family, const char *name)
{
    uint64_t value = 0;
    assert_int_equal(rocksdb_property_int_cf(s->db, s->families[family], name, &value), 0);
    return value;
}

/* Returns the most that the data family's write buffer has held. */
static uint64_t write_mib(struct store *s, uint32_t count)
{
    static const char value[MIB];
    static uint32_t number;
    char text[KEY_TEXT_BYTES];
    uint64_t most_bytes = 0;
    while (count--) {
        await_idle_engine(s); /* A job that overlaps a resize would delay it; see buffers.c. */
        assert_int_equal(put(s, key_number(number++, text), row_of(1, value, sizeof value), false), KV_OK);
        uint64_t bytes = property(s, FAMILY_DATA, "rocksdb.cur-size-active-mem-table");
        most_bytes = bytes > most_bytes ? bytes : most_bytes;
    }
    return most_bytes;
}

static void memory_and_disk_bound_the_growth(void **state)
{
    static const struct {
        uint64_t memory_mib, disk_gib, log_mib;
    } cases[] = {{0, 100, 32}, {31, 100, 32}, {32, 100, 96}, {64, 100, 160}, {4096, 100, 160}, {4096, 1, 8}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store *s = open_with(*state, cases[i].memory_mib * MIB, cases[i].disk_gib * GIB);
        assert_int_equal(rocksdb_options_get_max_total_wal_size(s->options), cases[i].log_mib * MIB);
        store_close(s);
    }
}

static void only_a_large_store_on_an_ample_disk_grows(void **state)
{
    struct store *s = open_with(*state, 64 * MIB, 16 * GIB);
    assert_int_equal(store_meta_put(s, "name", bytes_str("keeps the first log until it is flushed")), KV_OK);
    assert_in_range(write_mib(s, 38), MIB, 20 * MIB);
    /* The data family has flushed itself twice, and was spared when the log was shortened. */
    assert_in_range(property(s, FAMILY_DATA, "rocksdb.num-entries-active-mem-table"), 6, 8);
    assert_int_equal(property(s, FAMILY_META, "rocksdb.num-entries-active-mem-table"), 0);
    assert_int_equal(size_of_files(*state, "BALLAST"), 36 * MIB);

    (void)write_mib(s, 32);
    flush_rows(s);
    engine_fit_cache(s);
    free_bytes = 2 * GIB;
    assert_in_range(write_mib(s, 50), MIB, 20 * MIB);

    free_bytes = 4 * GIB;
    assert_in_range(write_mib(s, 80), 40 * MIB, 70 * MIB);
    assert_int_equal(size_of_files(*state, "BALLAST"), 164 * MIB);
    assert_int_equal(engine_reopen(s), KV_OK);
    assert_in_range(write_mib(s, 30), 30 * MIB, 70 * MIB);

    free_bytes = GIB;
    (void)write_mib(s, 34);
    assert_in_range(write_mib(s, 20), MIB, 20 * MIB);
    assert_int_equal(s->log_max_bytes, LOG_MAX_BYTES);
    store_close(s);

    s = open_with(*state, 64 * MIB, 16 * GIB);
    assert_in_range(write_mib(s, 24), 24 * MIB, 70 * MIB);
    store_close(s);
}

static void a_clean_stop_leaves_no_long_log(void **state)
{
    struct store *s = open_with(*state, 64 * MIB, 16 * GIB);
    (void)write_mib(s, 70);
    flush_rows(s);
    store_close(s);

    s = open_with(*state, 64 * MIB, 16 * GIB);
    assert_in_range(write_mib(s, 24), 24 * MIB, 70 * MIB);
    assert_int_equal(store_meta_put(s, "name", bytes_str("is in another family")), KV_OK);
    store_close(s);
    assert_in_range(size_of_files(*state, "*.log"), 0, MIB);

    uint64_t rows;
    s = open_with(*state, 64 * MIB, 16 * GIB);
    assert_int_equal(store_count_rows(s, NULL, &rows), KV_OK);
    assert_int_equal(rows, 70 + 24);
    store_close(s);
}

static void rows_and_entries_are_inserted_near_their_predecessors(void **state)
{
    char path[PATH_BYTES], line[4096];
    unsigned families = 0;
    struct store *s = open_with(*state, 0, 16 * GIB);
    assert_int_equal(store_index_step(s, INDEX_BUILD, 1), KV_E_AGAIN);
    store_close(s);
    glob_t files = {0};
    (void)snprintf(path, sizeof path, "%s/OPTIONS-*", (const char *)*state);
    assert_int_equal(glob(path, 0, NULL, &files), 0);
    FILE *f = fopen(files.gl_pathv[files.gl_pathc - 1], "re");
    assert_non_null(f);
    while (fgets(line, sizeof line, f))
        families += strstr(line, "insert_with_hint") && strstr(line, "CappedPrefix");
    assert_int_equal(fclose(f), 0);
    globfree(&files);
    assert_int_equal(families, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(memory_and_disk_bound_the_growth),
        CASE(only_a_large_store_on_an_ample_disk_grows),
        CASE(a_clean_stop_leaves_no_long_log),
        CASE(rows_and_entries_are_inserted_near_their_predecessors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
