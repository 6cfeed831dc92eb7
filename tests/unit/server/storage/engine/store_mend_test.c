/* Tables that cannot be read: told by every kind of read, mended while the store is in use, and what is lost
 * stays a gap until it is closed. Small tables stand for those of a large store. */
#include "unit/server/storage/engine/store_support.h"

#include "base/prng.h"
#include "model/key.h"
#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { ROWS = 20000, VALUE_BYTES = 100, TABLE_BYTES = 16 << 10, TABLES_MIN = 100 };

static struct store *open_small(const char *dir)
{
    struct store *s = NULL;
    char error[STORE_ERROR_MAX];
    int status =
        store_open(dir, &(struct store_options){.create = true, .table_bytes = TABLE_BYTES}, &s, error);
    if (status != KV_OK)
        fail_msg("%s (%s)", error, kv_error_word(status));
    return s;
}

/* Reads and writes every table anew. */
static void compact_all(struct store *s)
{
    rocksdb_compactoptions_t *all = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(all, 2);
    rocksdb_compact_range_cf_opt(s->db, s->families[FAMILY_DATA], all, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(all);
}

/* All rows in tables of the lowest level. Returns how many tables. */
static int compact(struct store *s)
{
    flush_rows(s);
    compact_all(s);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    int count = 0;
    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        count += strcmp(rocksdb_livefiles_column_family_name(files, i), family_name(s, FAMILY_DATA)) == 0;
    rocksdb_livefiles_destroy(files);
    return count;
}

static void fill(const char *dir)
{
    struct store *s = open_small(dir);
    put_numbered(s, ROWS, VALUE_BYTES, false);
    assert_in_range(compact(s), TABLES_MIN, 1000);
    store_close(s);
}

/* The table in which a key lies. */
static void table_of(struct store *s, struct bytes key, char path[PATH_BYTES])
{
    struct engine_key k;
    data_key(&k, key_token(key), key);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    path[0] = '\0';
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        size_t low_len, high_len;
        const char *low = rocksdb_livefiles_smallestkey(files, i, &low_len);
        const char *high = rocksdb_livefiles_largestkey(files, i, &high_len);
        if (strcmp(rocksdb_livefiles_column_family_name(files, i), family_name(s, FAMILY_DATA)) == 0 &&
            bytes_cmp(bytes_of(low, low_len), engine_key_bytes(&k)) <= 0 &&
            bytes_cmp(bytes_of(high, high_len), engine_key_bytes(&k)) >= 0)
            assert_true(snprintf(path, PATH_BYTES, "%s%s", s->dir, rocksdb_livefiles_name(files, i)) <
                        PATH_BYTES);
    }
    rocksdb_livefiles_destroy(files);
    assert_true(path[0]);
}

/* The only table of a family. */
static void table_in(struct store *s, enum family family, char path[PATH_BYTES])
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    path[0] = '\0';
    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        if (strcmp(rocksdb_livefiles_column_family_name(files, i), family_name(s, family)) == 0)
            assert_true(snprintf(path, PATH_BYTES, "%s%s", s->dir, rocksdb_livefiles_name(files, i)) <
                        PATH_BYTES);
    rocksdb_livefiles_destroy(files);
    assert_true(path[0]);
}

/* Flips a bit of the first block of the table that holds key 7. The engine is closed meanwhile. */
static struct store *damaged_store(const char *dir)
{
    char table[PATH_BYTES], text[KEY_TEXT_BYTES];
    fill(dir);
    struct store *s = open_small(dir);
    table_of(s, key_number(7, text), table);
    check_trees(s);
    store_close(s);
    flip_bit(table, 50, 0);
    return open_small(dir);
}

struct tally {
    uint32_t right, absent, damaged;
};

/* Each key as it was written, absent, or told to be damaged; nothing else. */
static struct tally read_all(struct store *s, enum store_tier tier)
{
    struct tally t = {0};
    for (uint32_t i = 0; i < ROWS; i++) {
        char text[KEY_TEXT_BYTES];
        struct row row;
        int status = store_read(s, key_number(i, text), tier, false, &row);
        if (status == KV_E_AGAIN && tier == STORE_CACHED)
            continue;
        assert_true(status == KV_OK || status == KV_E_CORRUPT);
        t.damaged += status == KV_E_CORRUPT;
        t.absent += status == KV_OK && row_is_absent(&row);
        if (status == KV_OK && !row_is_absent(&row)) {
            assert_true(row.stamp.hlc == i + 1 && blob_bytes(row.payload).len == VALUE_BYTES);
            t.right++;
        }
        row_release(&row);
    }
    return t;
}

/* All pages of the store, as a new home reads them. */
static int read_pages(struct store *s, bool gaps, uint32_t *rows)
{
    struct arena arena;
    struct buf at = {0};
    struct store_run run = {.limit = 1000, .headers = true, .gaps = gaps};
    int status = KV_OK;
    *rows = 0;
    arena_init(&arena, 8 << 20);
    for (bool done = false; !done && status == KV_OK; arena_reset(&arena)) {
        struct page_entry *entries;
        struct cursor next;
        uint32_t count;
        status = store_rows(s, &run, &arena, &entries, &count, &next, &done);
        *rows += count;
        assert_int_equal(buf_set(&at, next.key), KV_OK);
        run.after = (struct cursor){next.token, buf_bytes(&at)};
    }
    arena_deinit(&arena);
    buf_deinit(&at);
    return status;
}

/* Mends to the end; `between` is called after each step. */
static struct store_mended mend(struct store *s, void (*between)(struct store *s, uint32_t step))
{
    struct store_mended sum = {0}, one;
    int status = KV_E_AGAIN;
    for (uint32_t step = 0; status == KV_E_AGAIN; step++) {
        status = store_mend(s, &one);
        sum.rows += one.rows;
        sum.gaps += one.gaps;
        if (between && status == KV_E_AGAIN)
            between(s, step);
    }
    assert_int_equal(status, KV_OK);
    assert_false(store_damaged(s));
    return sum;
}

static void no_walk_ends_early_in_silence(void **state)
{
    struct store *s = damaged_store(*state);
    uint64_t count;
    uint32_t rows;
    assert_false(store_damaged(s));
    assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    assert_int_equal(read_pages(s, false, &rows), KV_E_CORRUPT);
    struct store_tree tree;
    int status = KV_OK;
    for (uint32_t p = 0; p < Q && status == KV_OK; p++)
        for (bool more = true, all = true; more && status == KV_OK; all = false, more = tree.more) {
            status = store_tree_hash(s, p, Q, all, &tree);
            assert_int_equal(status ? KV_OK : store_tree_keep(s, &tree), KV_OK);
        }
    assert_int_equal(status, KV_E_CORRUPT);
    assert_true(store_damaged(s));
    store_close(s);
}

/* A few dozen rows are lost, none is forgotten, and the gap is there after a restart too. */
static void what_can_be_read_is_kept(void **state)
{
    struct store *s = damaged_store(*state);
    uint64_t count;
    uint32_t rows;
    assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    struct store_mended mended = mend(s, NULL);
    assert_in_range(mended.rows, ROWS - 100, ROWS - 1);
    assert_int_equal(mended.gaps, 1);
    assert_int_equal(store_count_rows(s, NULL, &count), KV_OK);
    assert_int_equal(count, mended.rows);
    for (int life = 0; life < 2; life++) {
        struct tally t = read_all(s, STORE_ANY);
        assert_int_equal(t.absent, 0);
        assert_in_range(t.damaged, ROWS - mended.rows, 2 * (ROWS - mended.rows) + 2);
        assert_int_equal(t.right + t.damaged, ROWS);
        assert_int_equal(read_pages(s, false, &rows), KV_E_CORRUPT);
        assert_int_equal(read_pages(s, true, &rows), KV_OK);
        assert_int_equal(rows, mended.rows);
        store_close(s);
        s = open_small(*state);
    }

    struct gaps gaps;
    uint32_t mending = store_gaps(s, &gaps);
    assert_int_equal(gaps.count, 1);
    assert_int_equal(store_gap_close(s, mending + 1, gaps.runs[0]), KV_E_AGAIN);
    assert_int_equal(store_gap_close(s, mending, gaps.runs[0]), KV_OK);
    store_close(s);
    s = open_small(*state);
    struct tally t = read_all(s, STORE_ANY);
    assert_int_equal(t.damaged, 0);
    assert_int_equal(t.right, mended.rows);
    assert_int_equal(read_pages(s, false, &rows), KV_OK);
    check_trees(s);
    store_close(s);
}

/* Puts, deletes and hash trees go on; key i is written again or deleted in the midst of it. */
static void change(struct store *s, uint32_t step)
{
    char text[KEY_TEXT_BYTES];
    uint32_t deleted, at = step * 2;
    assert_int_equal(put(s, key_number(ROWS + at, text), row_text(1, "new"), false), KV_OK);
    struct row_version v = {key_number(at, text), {.hlc = at + 1, .origin = 1}};
    assert_int_equal(store_delete(s, &v, 1, false, &deleted), KV_OK);
    assert_int_equal(put(s, key_number(at + 1, text), row_text(ROWS, "newer"), false), KV_OK);
}

static void writes_go_on_meanwhile(void **state)
{
    struct store *s = damaged_store(*state);
    uint64_t count;
    assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    (void)mend(s, change);
    struct gaps gaps;
    uint32_t mending = store_gaps(s, &gaps);
    assert_int_equal(store_gap_close(s, mending, gaps.runs[0]), KV_OK);
    for (uint32_t at = 0; at < 10; at += 2) {
        char text[KEY_TEXT_BYTES];
        struct row row;
        assert_int_equal(store_read(s, key_number(ROWS + at, text), STORE_ANY, false, &row), KV_OK);
        assert_true(row.stamp.hlc == 1);
        row_release(&row);
        assert_int_equal(store_read(s, key_number(at, text), STORE_ANY, false, &row), KV_OK);
        assert_true(row_is_absent(&row));
        assert_int_equal(store_read(s, key_number(at + 1, text), STORE_ANY, false, &row), KV_OK);
        assert_true(row.stamp.hlc == ROWS);
        row_release(&row);
    }
    check_trees(s);
    store_close(s);
}

/* Killed in the midst of it: begun anew, and nothing is left of the first copy. */
static void an_interrupted_mending_begins_anew(void **state)
{
    struct store *s = damaged_store(*state);
    struct store_mended mended;
    uint64_t count;
    for (int life = 0; life < 3; life++) {
        assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
        assert_int_equal(store_mend(s, &mended), KV_E_AGAIN);
        assert_int_equal(store_mend(s, &mended), KV_E_AGAIN);
        store_close(s);
        s = open_small(*state);
    }
    assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    mended = mend(s, NULL);
    assert_int_equal(store_count_rows(s, NULL, &count), KV_OK);
    assert_int_equal(count, mended.rows);
    store_close(s);
}

/* The engine opens none of the store with it, though all others are well. */
static void mend_lost_table(void **state, bool truncated)
{
    char table[PATH_BYTES], text[KEY_TEXT_BYTES];
    fill(*state);
    struct store *s = open_small(*state);
    table_of(s, key_number(7, text), table);
    store_close(s);
    assert_int_equal(truncated ? truncate(table, 100) : unlink(table), 0);
    s = open_small(*state);
    assert_true(store_damaged(s));
    struct store_mended mended = mend(s, NULL);
    assert_in_range(mended.rows, ROWS - 1000, ROWS - 50);
    struct tally t = read_all(s, STORE_ANY);
    assert_int_equal(t.absent, 0);
    assert_int_equal(t.right + t.damaged, ROWS);
    store_close(s);
    s = open_small(*state);
    assert_false(store_damaged(s));
    store_close(s);
}

static void a_missing_table_is_mended(void **state)
{
    mend_lost_table(state, false);
}

static void a_truncated_table_is_mended(void **state)
{
    mend_lost_table(state, true);
}

/* After that the engine refuses every write, for good. `known`: a read had met the damage before. */
static void compact_damaged(const char *dir, bool known)
{
    struct store *s = damaged_store(dir);
    char text[KEY_TEXT_BYTES], *error = NULL;
    uint64_t count;
    if (known)
        assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    compact_all(s);
    rocksdb_put_cf(s->db, s->write_unsynced, s->families[FAMILY_META], "probe", 5, "", 0, &error);
    assert_non_null(error); /* it does */
    rocksdb_free(error);
    assert_int_equal(put(s, key_number(ROWS, text), row_text(1, "new"), true), KV_OK);
    assert_true(store_damaged(s));
    struct store_mended mended = mend(s, NULL);
    assert_in_range(mended.rows, ROWS - 100, ROWS);
    struct row row;
    assert_int_equal(store_read(s, key_number(ROWS, text), STORE_ANY, false, &row), KV_OK);
    assert_true(row.stamp.hlc == 1);
    row_release(&row);
    store_close(s);
}

/* More tables than the engine keeps open: what is not open is not in memory, and no damage. */
static void a_table_that_is_not_open_is_left_to_a_reader_who_may_wait(void **state)
{
    struct store *s = NULL;
    char error[STORE_ERROR_MAX];
    const struct store_options tiny = {.create = true, .table_bytes = 2 << 10};
    for (int life = 0; life < 2; life++) {
        assert_int_equal(store_open(*state, &tiny, &s, error), KV_OK);
        if (life == 0) {
            put_numbered(s, ROWS, VALUE_BYTES, false);
            assert_in_range(compact(s), 500, 2000);
        }
        struct tally cached = read_all(s, STORE_CACHED);
        assert_true(cached.damaged == 0 && cached.absent == 0);
        struct tally any = read_all(s, STORE_ANY);
        assert_int_equal(any.right, ROWS);
        cached = read_all(s, STORE_CACHED);
        assert_true(cached.damaged == 0 && cached.absent == 0);
        store_close(s);
    }
}

static void a_compaction_that_meets_damage_stops_no_writes(void **state)
{
    compact_damaged(*state, false);
}

static void nor_one_that_was_under_way_when_it_was_found(void **state)
{
    compact_damaged(*state, true);
}

/* Compactions begin as soon as the engine is open, so one may fail before a start has recorded its gap. */
static void open_gap_after_failed_compaction(const char *dir, int (*open_gap)(struct store *))
{
    struct store *s = damaged_store(dir);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_int_equal(doubt_begin(fd), 0);
    close(fd);
    compact_all(s);
    assert_int_equal(open_gap(s), KV_OK);
    assert_true(store_damaged(s) && store_has_gap(s, (struct token_run){0, 0}));
    store_close(s);
}

static void a_failed_compaction_stops_no_start_with_a_torn_log(void **state)
{
    open_gap_after_failed_compaction(*state, doubt_settle);
}

static void a_failed_compaction_stops_no_start_from_a_snapshot(void **state)
{
    open_gap_after_failed_compaction(*state, store_doubt_all);
}

/* A thousand rows that are kept for member 2, and a damaged block of what says so. */
static struct store *with_damaged_hints(const char *dir, bool first_block)
{
    char table[PATH_BYTES], text[KEY_TEXT_BYTES];
    struct store *s = open_small(dir);
    for (uint32_t i = 0; i < 1000; i++)
        assert_int_equal(put_hinted(s, key_number(i, text), row_text(i + 1, "v"), 2, 0), KV_OK);
    flush_rows(s);
    table_in(s, FAMILY_HINTS, table);
    store_close(s);
    flip_bit(table, first_block ? 50 : file_size(table) / 2, 0);
    return open_small(dir);
}

/* Who has hints is asked when the store is opened, from the first block. */
static void damaged_hints_keep_no_store_from_opening(void **state)
{
    struct store *s = with_damaged_hints(*state, true);
    char text[KEY_TEXT_BYTES];
    assert_false(store_damaged(s));
    for (uint32_t i = 0; i < 1000; i++)
        assert_int_equal(
            store_hint_done(s, 2, key_number(i, text), (struct stamp){i + 1, 1}, HANDOFF_REPLICA), KV_OK);
    store_close(s);
}

/* Forgetting one hint must not end the process for another's block. */
static void a_damaged_hint_waits(void **state)
{
    struct store *s = with_damaged_hints(*state, false);
    char text[KEY_TEXT_BYTES];
    uint32_t waiting = 0, deleted;
    for (uint32_t i = 0; i < 1000; i++) {
        struct stamp stamp = {.hlc = i + 1, .origin = 1};
        struct row_version v = {key_number(i, text), stamp};
        assert_int_equal(store_delete(s, &v, 1, true, &deleted), KV_OK);
        assert_int_equal(deleted, 0); /* it is hinted, or that is not known */
        int status = store_hint_done(s, 2, v.key, stamp, HANDOFF_REPLICA);
        assert_true(status == KV_OK || status == KV_E_AGAIN);
        waiting += status == KV_E_AGAIN;
    }
    assert_in_range(waiting, 1, 500);
    (void)mend(s, NULL);
    for (uint32_t i = 0; i < 1000; i++)
        assert_int_equal(
            store_hint_done(s, 2, key_number(i, text), (struct stamp){i + 1, 1}, HANDOFF_REPLICA), KV_OK);
    store_close(s);
}

/* On a full disk, a compaction may never come. The copy has more tables in level 0 than a flush would tolerate. */
static void mending_does_not_wait_for_a_compaction(void **state)
{
    struct store *s = damaged_store(*state);
    uint64_t count;
    assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    rocksdb_options_set_level0_slowdown_writes_trigger(s->family_options[FAMILY_DATA], 4);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, 0);
    alarm(300);
    struct store_mended mended = mend(s, NULL);
    alarm(0);
    rocksdb_env_set_background_threads(env, 1);
    rocksdb_env_destroy(env);
    store_close(s);
    s = open_small(*state);
    assert_int_equal(store_count_rows(s, NULL, &count), KV_OK);
    assert_int_equal(count, mended.rows);
    assert_in_range(count, ROWS - 100, ROWS - 1);
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(no_walk_ends_early_in_silence),
        CASE(what_can_be_read_is_kept),
        CASE(writes_go_on_meanwhile),
        CASE(mending_does_not_wait_for_a_compaction),
        CASE(an_interrupted_mending_begins_anew),
        CASE(a_missing_table_is_mended),
        CASE(a_truncated_table_is_mended),
        CASE(a_compaction_that_meets_damage_stops_no_writes),
        CASE(nor_one_that_was_under_way_when_it_was_found),
        CASE(a_failed_compaction_stops_no_start_with_a_torn_log),
        CASE(a_failed_compaction_stops_no_start_from_a_snapshot),
        CASE(damaged_hints_keep_no_store_from_opening),
        CASE(a_damaged_hint_waits),
        CASE(a_table_that_is_not_open_is_left_to_a_reader_who_may_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
