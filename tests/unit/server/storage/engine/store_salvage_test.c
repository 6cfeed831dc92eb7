/* A flipped bit in a journal table costs only the live entries that it makes unreadable, and every loss is reported. */
#include "unit/server/storage/engine/store_support.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "server/storage/engine/engine.h"

enum { KEYS = 2000, BATCH = 8, OLD = 1, NEW = 2, LAST_KEYS = 40, PURGED = KEYS - 1 };
enum { DEAD_TABLE, LIVE_TABLE, TABLES };

/* A store that was killed, and whether its last act was to purge a row, which empties the journal. */
struct crash {
    const char *dir;
    bool purged;
};

struct outcome {
    bool noticed, gap;
    uint32_t wrong_keys;
};

static void write_keys(struct store *s, uint32_t first, uint32_t end, uint64_t hlc)
{
    for (uint32_t key = first; key < end; key += BATCH) {
        char names[BATCH][KEY_TEXT_BYTES];
        struct store_put puts[BATCH];
        uint64_t sequence;
        for (uint32_t i = 0; i < BATCH; i++)
            puts[i] = (struct store_put){.key = key_number(key + i, names[i]),
                                         .row = row_text(hlc, "a small value")};
        assert_int_equal(store_write(s, puts, BATCH, false, &sequence), KV_OK);
        for (uint32_t i = 0; i < BATCH; i++)
            row_release(&puts[i].row);
    }
}

static void flush_journal(struct store *s)
{
    char *error = NULL;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flush_cf(s->db, options, s->families[FAMILY_JOURNAL], &error);
    rocksdb_flushoptions_destroy(options);
    assert_null(error);
}

/* Leaves two tables, both of the journal. Every entry of the first table is deleted in the second. */
[[noreturn]] static void write_and_die(const char *dir, bool purge)
{
    char name[KEY_TEXT_BYTES];
    struct store *s = open_ok(dir);
    write_keys(s, 0, KEYS, OLD);
    flush_journal(s);
    write_keys(s, 0, KEYS - LAST_KEYS, NEW);
    flush_journal(s);
    write_keys(s, KEYS - LAST_KEYS, KEYS, NEW);
    struct row_version purged = {key_number(PURGED, name), {NEW, 1}};
    uint32_t deleted;
    if (purge)
        assert_int_equal(store_delete(s, &purged, 1, false, &deleted), KV_OK);
    _exit((s->sorter.rows == 0) != purge);
}

static void table_path(const char *dir, int table, char path[PATH_BYTES])
{
    glob_t found;
    assert_true(snprintf(path, PATH_BYTES, "%s/*.sst", dir) < PATH_BYTES);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, TABLES);
    snprintf(path, PATH_BYTES, "%s", found.gl_pathv[table]);
    globfree(&found);
}

static uint32_t count_wrong_keys(struct store *s, const struct crash *crash)
{
    uint32_t wrong = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        char name[KEY_TEXT_BYTES];
        struct row row;
        assert_int_equal(store_read(s, key_number(key, name), STORE_ANY, true, &row), KV_OK);
        if (crash->purged && key == PURGED)
            assert_true(row_is_absent(&row));
        else
            wrong += row.stamp.hlc != NEW;
        row_release(&row);
    }
    return wrong;
}

/* Opens a copy of the crashed store, with a bit flipped at that offset of the table. */
static struct outcome open_damaged(const struct crash *crash, int table, off_t at)
{
    char dir[PATH_BYTES], path[PATH_BYTES];
    struct store_mended mended;
    struct gaps gaps;
    assert_true(snprintf(dir, sizeof dir, "%s-%d-%lld", crash->dir, table, (long long)at) < PATH_BYTES);
    copy_dir(crash->dir, dir);
    table_path(dir, table, path);
    flip_bit(path, at, 0);
    struct store *s = open_ok(dir);
    while (store_damaged(s)) {
        int status = store_mend(s, &mended);
        assert_true(status == KV_OK || status == KV_E_AGAIN);
    }
    uint32_t mending = store_gaps(s, &gaps);
    struct outcome out = {.noticed = store_journal_was_damaged(s), .gap = gaps.count > 0};
    assert_int_equal(store_gap_close(s, mending, (struct token_run){0, UINT64_MAX}), KV_OK);
    out.wrong_keys = count_wrong_keys(s, crash);
    check_trees(s);
    store_close(s);
    s = open_ok(dir);
    assert_false(store_journal_was_damaged(s));
    assert_int_equal(count_wrong_keys(s, crash), out.wrong_keys);
    store_close(s);
    return out;
}

/* Returns the size of the table. */
static off_t crash_in(const char *scratch, char dir[PATH_BYTES], struct crash *crash, int table)
{
    char path[PATH_BYTES];
    assert_true(snprintf(dir, PATH_BYTES, "%s/store", scratch) < PATH_BYTES);
    crash->dir = dir;
    assert_int_equal(run_self(crash->purged ? "purge" : "die", dir), 0);
    table_path(dir, table, path);
    return file_size(path);
}

/* Data blocks, then the filter, the index, the properties and the footer, without which the table cannot be opened. */
static void assert_no_loss_anywhere(const char *scratch, bool purged, int table)
{
    char dir[PATH_BYTES];
    struct crash crash = {.purged = purged};
    off_t size = crash_in(scratch, dir, &crash, table);
    const off_t offsets[] = {100, size / 2, size - 1500, size - 1100, size - 500, size - 1};
    unsigned noticed = 0;
    for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
        struct outcome out = open_damaged(&crash, table, offsets[i]);
        assert_false(out.gap);
        assert_int_equal(out.wrong_keys, 0);
        noticed += out.noticed;
    }
    assert_true(noticed >= 3);
}

static void damage_among_deleted_entries_loses_nothing(void **state)
{
    assert_no_loss_anywhere(*state, false, DEAD_TABLE);
}

static void damage_in_an_emptied_journal_loses_nothing_and_revives_no_purged_row(void **state)
{
    assert_no_loss_anywhere(*state, true, LIVE_TABLE);
}

static void damage_among_live_entries_loses_one_block_and_is_a_gap(void **state)
{
    enum { BLOCK_ROWS = 4096 / 50 + BATCH };
    char dir[PATH_BYTES];
    struct crash crash = {.purged = false};
    off_t size = crash_in(*state, dir, &crash, LIVE_TABLE);
    unsigned losses = 0;
    for (off_t at = 100; at < size - 3000; at += 3000) {
        struct outcome out = open_damaged(&crash, LIVE_TABLE, at);
        assert_true(out.noticed);
        assert_true(out.gap || out.wrong_keys == 0);
        assert_in_range(out.wrong_keys, 0, BLOCK_ROWS);
        losses += out.wrong_keys > 0;
    }
    assert_true(losses > 0);
    struct outcome unopenable = open_damaged(&crash, LIVE_TABLE, size - 1);
    assert_true(unopenable.gap && unopenable.wrong_keys > 0);
}

/* Entry numbers restart when the store is opened. Larger numbers of deleted entries would hide the live ones. */
static void an_empty_journal_is_dropped_when_the_store_opens(void **state)
{
    assert_int_equal(run_self("purge", *state), 0);
    struct store *s = open_ok(*state);
    assert_null(s->families[FAMILY_JOURNAL]);
    store_close(s);
}

int main(int argc, char **argv)
{
    if (argc == 3)
        write_and_die(argv[2], strcmp(argv[1], "purge") == 0);
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(damage_among_deleted_entries_loses_nothing),
        CASE(damage_in_an_emptied_journal_loses_nothing_and_revives_no_purged_row),
        CASE(damage_among_live_entries_loses_one_block_and_is_a_gap),
        CASE(an_empty_journal_is_dropped_when_the_store_opens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
