/* Deleted rows give their disk space back although nothing else is written, and a few deletes rewrite nothing. */
#include "unit/server/storage/engine/store_support.h"

#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/storage/engine/engine.h"

#define MIB (UINT64_C(1) << 20)

static uint64_t table_bytes(const char *dir)
{
    uint64_t bytes = 0;
    DIR *d = opendir(dir);
    assert_non_null(d);
    for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
        struct stat st;
        if (is_table_name(e->d_name) && fstatat(dirfd(d), e->d_name, &st, 0) == 0)
            bytes += (uint64_t)st.st_size;
    }
    closedir(d);
    return bytes;
}

/* The simulated seconds pass only while RocksDB is idle, so the result does not depend on the machine's speed. */
static void collect(struct store *s)
{
    for (uint64_t now_ms = 1000; store_has_garbage(s); now_ms += 1000) {
        assert_in_range(now_ms, 0, 1000000);
        store_collect_garbage(s, now_ms);
        await_idle_engine(s);
    }
}

/* RocksDB deletes the replaced tables shortly after a compaction has ended. */
static void assert_tables_shrink_to(const char *dir, uint64_t bytes)
{
    for (uint32_t i = 0; i < 6000 && table_bytes(dir) > bytes; i++)
        usleep(10000);
    assert_in_range(table_bytes(dir), 0, bytes);
}

static void delete_numbered(struct store *s, uint32_t from, uint32_t to)
{
    char text[KEY_TEXT_BYTES];
    for (uint32_t i = from; i < to; i++)
        assert_int_equal(put(s, key_number(i, text), tombstone(1000000), false), KV_OK);
}

static void deleted_small_rows_are_compacted(void **state)
{
    struct store *s = open_ok(*state);
    put_numbered(s, 12000, 1000, false);
    flush_rows(s);
    delete_numbered(s, 2000, 12000);
    assert_true(table_bytes(*state) > 11 * MIB);
    collect(s);
    assert_tables_shrink_to(*state, 4 * MIB);
    assert_int_equal(count_numbered(s, 2000, 1000), 2000);
    assert_false(s->garbage.eager);
    store_close(s);
}

static void a_few_large_rows_count_by_their_size(void **state)
{
    static uint8_t value[3 * MIB];
    struct store *s = open_ok(*state);
    put_numbered(s, 2000, 100, false);
    assert_int_equal(put(s, bytes_str("deleted"), row_of(1, value, sizeof value), false), KV_OK);
    assert_int_equal(put(s, bytes_str("expired"), row_of(1, value, sizeof value), false), KV_OK);
    flush_rows(s);
    assert_int_equal(put(s, bytes_str("deleted"), tombstone(2), false), KV_OK);
    uint32_t removed = 0;
    struct row_version expired = {bytes_str("expired"), {1, 1}};
    assert_int_equal(store_delete(s, &expired, 1, false, &removed), KV_OK);
    assert_int_equal(removed, 1);
    collect(s);
    assert_tables_shrink_to(*state, MIB);
    assert_int_equal(count_numbered(s, 2000, 100), 2000);
    store_close(s);
}

static void a_small_share_is_left_alone(void **state)
{
    struct store *s = open_ok(*state);
    put_numbered(s, 3000, 10000, false);
    flush_rows(s);
    delete_numbered(s, 0, 500);
    collect(s);
    assert_in_range(s->garbage.bytes, 4 * MIB, 6 * MIB);
    store_close(s);
}

static void the_census_finds_dead_rows(void **state)
{
    struct store *s = open_ok(*state);
    struct row expired = row_text(10, "v"), expiring = row_text(10, "v");
    expired.expires_hlc = 50;
    expiring.expires_hlc = 500;
    assert_int_equal(put(s, bytes_str("live"), row_text(10, "v"), false), KV_OK);
    assert_int_equal(put(s, bytes_str("expired"), expired, false), KV_OK);
    assert_int_equal(put(s, bytes_str("expiring"), expiring, false), KV_OK);
    assert_int_equal(put(s, bytes_str("deleted"), tombstone(70), false), KV_OK);
    struct census census = {.at_hlc = 100};
    assert_int_equal(store_census(s, NULL, &census), KV_OK);
    assert_int_equal(census.rows, 4);
    assert_int_equal(census.dead, 2);
    assert_int_equal(census.oldest_death_hlc, 50);
    assert_int_equal(census.next_expiry_hlc, 500);
    store_close(s);
}

/* On a full disk, compactions can lack room until the engine is opened anew, which is the job of the thread that flushes. */
static void reclaiming_does_not_wait_for_a_compaction(void **state)
{
    struct store *s = open_ok(*state);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, 0);
    alarm(300); /* The defect is a hang. */
    for (uint32_t i = 0; i < 40; i++) {
        delete_numbered(s, i, i + 1);
        assert_int_equal(journal_end(s), KV_OK);
        assert_int_equal(store_recover(s), KV_OK);
    }
    alarm(0);
    rocksdb_env_set_background_threads(env, 1);
    rocksdb_env_destroy(env);
    store_close(s);
}

/* Every reopening adds a table to level 0, also if no compaction has had room since the last one. */
static void a_write_does_not_wait_for_a_compaction(void **state)
{
    struct store *s = open_ok(*state);
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    assert_int_equal(family_set_compacting(s, FAMILY_DATA, false), KV_OK);
    for (uint32_t i = 0; i < 45; i++) {
        char *error = NULL;
        delete_numbered(s, i, i + 1);
        assert_int_equal(journal_end(s), KV_OK);
        rocksdb_flush_cf(s->db, flush, s->families[FAMILY_DATA], &error);
        assert_null(error);
    }
    rocksdb_flushoptions_destroy(flush);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, 0);
    assert_int_equal(family_set_compacting(s, FAMILY_DATA, true), KV_OK);
    alarm(300); /* The defect is a hang. */
    delete_numbered(s, 0, 1);
    assert_int_equal(journal_end(s), KV_OK);
    alarm(0);
    rocksdb_env_set_background_threads(env, 1);
    rocksdb_env_destroy(env);
    store_close(s);
}

/* The caller has stopped some of RocksDB's threads, so a flush that waits for them hangs. */
static void flush_repeatedly(struct store *s, rocksdb_env_t *env)
{
    alarm(300);
    for (uint32_t i = 0; i < 12; i++) {
        delete_numbered(s, i, i + 1);
        assert_int_equal(journal_end(s), KV_OK);
        reclaim_flush(s);
        for (uint64_t buffers = 1; buffers && rocksdb_env_get_high_priority_background_threads(env);
             usleep(1000))
            rocksdb_property_int_cf(s->db, s->families[FAMILY_DATA], "rocksdb.num-immutable-mem-table",
                                    &buffers);
    }
    alarm(0);
    assert_false(compaction_allows_flush(s, FAMILY_DATA));
    rocksdb_env_set_background_threads(env, 1);
    rocksdb_env_set_high_priority_background_threads(env, 1);
    rocksdb_env_destroy(env);
    store_close(s);
}

static void reclaiming_does_not_wait_for_earlier_flushes(void **state)
{
    struct store *s = open_ok(*state);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, 0);
    rocksdb_env_set_high_priority_background_threads(env, 0);
    flush_repeatedly(s, env);
}

static void reclaiming_does_not_wait_for_compaction_debt(void **state)
{
    struct store *s = open_ok(*state);
    rocksdb_options_set_soft_pending_compaction_bytes_limit(s->family_options[FAMILY_DATA], 1000);
    assert_int_equal(engine_reopen(s), KV_OK);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, 0);
    flush_repeatedly(s, env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(deleted_small_rows_are_compacted),
        CASE(a_few_large_rows_count_by_their_size),
        CASE(reclaiming_does_not_wait_for_a_compaction),
        CASE(reclaiming_does_not_wait_for_earlier_flushes),
        CASE(reclaiming_does_not_wait_for_compaction_debt),
        CASE(a_write_does_not_wait_for_a_compaction),
        CASE(a_small_share_is_left_alone),
        CASE(the_census_finds_dead_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
