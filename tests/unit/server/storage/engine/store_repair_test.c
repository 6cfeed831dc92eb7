/* Single accidents that store_files_test meets only by chance, and repairs on a disk that is short of space.
 *
 * In the planted-bug build, $KV_BUG names the bug of MUTANT_FILES_TABLE that is awake. */
#include "unit/server/storage/engine/store_support.h"

#include "base/mutant_table.h"
#include "server/storage/engine/engine.h"
#include "unit/mergeable.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { ROWS = 100, VALUE_BYTES = 100, LARGE_BYTES = 40000, MIB = 1 << 20, RESERVE_BYTES = 40 * MIB };

static _Atomic uint64_t free_bytes;

__attribute__((visibility("default"))) int statvfs(const char *restrict file, struct statvfs *restrict buf)
{
    *buf = (struct statvfs){.f_frsize = 1, .f_blocks = 1U << 30, .f_bavail = free_bytes};
    return 0;
}

static bool lacks_links; /* As exFAT does. */

__attribute__((visibility("default"))) int link(const char *from, const char *to)
{
    errno = EPERM;
    return lacks_links ? -1 : linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

__attribute__((visibility("default"))) int symlinkat(const char *from, int tofd, const char *to)
{
    errno = EPERM;
    return -1;
}

static int setup(void **state)
{
    lacks_links = false;
    free_bytes = UINT64_C(1) << 30;
    return scratch_setup(state);
}

static const char *join(char path[PATH_BYTES], const char *dir, const char *name)
{
    assert_true(snprintf(path, PATH_BYTES, "%s/%s", dir, name) < PATH_BYTES);
    return path;
}

/* Returns how many files match. `first` may be NULL. */
static size_t find_files(const char *dir, const char *pattern, char first[PATH_BYTES])
{
    char path[PATH_BYTES];
    glob_t found;
    size_t count = glob(join(path, dir, pattern), 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    if (count && first)
        (void)snprintf(first, PATH_BYTES, "%s", found.gl_pathv[0]);
    globfree(&found);
    return count;
}

/* RocksDB 11.1 deletes the tables that a read-only engine does not list when that engine closes. This goes further, and deletes
 * all tables of the view. */
static char tidied_dir[PATH_BYTES];

__attribute__((visibility("default"))) void rocksdb_close(rocksdb_t *db)
{
    void (*close_engine)(rocksdb_t *);
    *(void **)&close_engine = dlsym(RTLD_NEXT, "rocksdb_close");
    close_engine(db);
    char table[PATH_BYTES];
    while (tidied_dir[0] && find_files(tidied_dir, "*.sst", table))
        assert_int_equal(unlink(table), 0);
}

static void build_index(struct store *s)
{
    while (store_index_step(s, INDEX_BUILD, 1) == KV_E_AGAIN)
        continue;
    assert_int_equal(store_index_status(s).state, INDEX_READY);
}

/* ---- Logs. The rows are in a table, but their index entries are only in the older of two logs. */

static struct store *with_two_logs(const char *dir, bool sync, char oldest[PATH_BYTES])
{
    struct store *s = open_ok(dir);
    build_index(s);
    put_numbered(s, ROWS, VALUE_BYTES, sync);
    flush_rows(s);
    assert_int_equal(put(s, bytes_str("later"), row_text(1, "v"), sync), KV_OK);
    assert_int_equal(find_files(dir, "*.log", oldest), 2);
    return s;
}

static void expect_all_headers(struct store *s)
{
    for (uint32_t i = 0; i < ROWS; i++) {
        char text[KEY_TEXT_BYTES];
        struct row head;
        assert_int_equal(store_read(s, key_number(i, text), STORE_ANY, true, &head), KV_OK);
        assert_int_equal(head.stamp.hlc, i + 1);
    }
}

static void a_missing_oldest_log_is_refused_until_it_is_put_back(void **state)
{
    char log[PATH_BYTES], aside[PATH_BYTES];
    store_close(with_two_logs(*state, true, log));
    assert_int_equal(rename(log, join(aside, *state, "aside")), 0);
    open_refused(*state, KV_E_CORRUPT, ".log is missing");
    open_refused(*state, KV_E_CORRUPT, strrchr(log, '/') + 1);
    assert_int_equal(rename(aside, log), 0);
    struct store *s = open_ok(*state);
    expect_all_headers(s);
    store_close(s);
}

static void an_emptied_oldest_log_is_refused(void **state)
{
    char log[PATH_BYTES];
    store_close(with_two_logs(*state, true, log));
    assert_int_equal(truncate(log, 0), 0);
    open_refused(*state, KV_E_CORRUPT, strrchr(log, '/') + 1);
}

/* No write says that the log was synced, but its cut part is in the table of rows. */
static void a_log_that_only_a_flush_has_synced_must_be_whole(void **state)
{
    char log[PATH_BYTES];
    store_close(with_two_logs(*state, false, log));
    assert_int_equal(truncate(log, file_size(log) / 2), 0);
    open_refused(*state, KV_E_CORRUPT, "lacks synced writes");
}

static void delete_logs_of_running_store(const char *top, bool all)
{
    char dir[PATH_BYTES], killed[PATH_BYTES], log[PATH_BYTES], error[STORE_ERROR_MAX];
    struct store *s = with_two_logs(join(dir, top, "store"), true, log);
    assert_int_equal(unlink(log), 0);
    if (all)
        assert_true(find_files(dir, "*.log", log) == 1 && unlink(log) == 0);
    assert_int_equal(store_check_presence(s, error), KV_OK);
    store_write_back(s, 1);
    for (enum family family = 0; family < FAMILY_COUNT; family++)
        for (uint64_t flushing = 1; flushing && s->families[family]; usleep(1000))
            (void)rocksdb_property_int_cf(s->db, s->families[family], "rocksdb.num-immutable-mem-table",
                                          &flushing);
    rocksdb_cancel_all_background_work(s->db, 1);
    copy_dir(dir, join(killed, top, "killed"));
    store_close(s);
    s = open_ok(killed);
    expect_all_headers(s);
    store_close(s);
}

static void a_store_that_is_closed_saves_the_content_of_a_deleted_log(void **state)
{
    char log[PATH_BYTES];
    struct store *s = with_two_logs(*state, true, log);
    while (find_files(*state, "*.log", log))
        assert_int_equal(unlink(log), 0);
    store_close(s);
    s = open_ok(*state);
    expect_all_headers(s);
    store_close(s);
}

static void a_running_store_saves_the_content_of_a_deleted_log(void **state)
{
    delete_logs_of_running_store(*state, false);
}

static void a_running_store_survives_the_deletion_of_all_logs(void **state)
{
    delete_logs_of_running_store(*state, true);
}

/* ---- Two states in one directory */

/* With `flushes`, the run ends with an empty log, so that only its MANIFEST reveals it. */
static void run_and_write(const char *dir, const char *value, bool flushes)
{
    char *error = NULL;
    struct store *s = open_ok(dir);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    assert_int_equal(store_meta_put(s, "run", bytes_str(value)), KV_OK);
    for (enum family family = 0; family < FAMILY_COUNT && flushes; family++)
        if (s->families[family])
            rocksdb_flush_cf(s->db, options, s->families[family], &error);
    assert_null(error);
    rocksdb_flushoptions_destroy(options);
    s->refused = flushes; /* This keeps store_close from writing a last mark. */
    store_close(s);
}

static void unpack_old_copy(const char *top, bool flushes)
{
    char dir[PATH_BYTES], old[PATH_BYTES], error[STORE_ERROR_MAX];
    struct store *s;
    struct buf value = {0};
    run_and_write(join(dir, top, "store"), "old", false);
    copy_dir(dir, join(old, top, "old"));
    run_and_write(dir, "new", flushes);
    overlay_dir(old, dir);
    open_refused(dir, KV_E_CORRUPT, "mixes two states");
    assert_int_equal(store_open(dir, &(struct store_options){0}, &s, error), KV_E_CORRUPT);
    undo_overlay(dir, error);
    s = open_ok(dir);
    assert_int_equal(store_meta_get(s, "run", &value), KV_OK);
    assert_true(bytes_eq(buf_bytes(&value), bytes_str("new")));
    buf_deinit(&value);
    store_close(s);
}

static void an_old_copy_over_a_newer_log_is_refused_until_it_is_undone(void **state)
{
    unpack_old_copy(*state, false);
}

static void an_old_copy_over_newer_tables_is_refused_until_it_is_undone(void **state)
{
    unpack_old_copy(*state, true);
}

/* The start has written its tables, its log and its MANIFEST, but not yet the file CURRENT. */
static void an_interrupted_start_is_no_mixture(void **state)
{
    char dir[PATH_BYTES], before[PATH_BYTES], log[PATH_BYTES];
    store_close(with_two_logs(join(dir, *state, "store"), false, log));
    copy_dir(dir, join(before, *state, "before"));
    struct store *s = open_ok(dir);
    engine_stop(s);
    overlay_dir(before, dir);
    store_close(s);
    assert_int_equal(find_files(dir, "MANIFEST-*", NULL), 2);
    s = open_ok(dir);
    expect_all_headers(s);
    store_close(s);
}

/* A log that outgrows its limit makes RocksDB flush even the empty default family, with an edit like that of a start. */
static void a_log_that_outgrows_its_limit_is_no_mixture(void **state)
{
    static const char PADDING[MIB];
    for (int run = 0; run < 2; run++) {
        struct store *s = open_ok(*state);
        while (manifest_follow(s) && s->manifest.oldest_log <= s->mark.first_log) {
            if (find_files(*state, "*.log", NULL) == 1)
                rocksdb_writebatch_put_log_data(s->batch, PADDING, sizeof PADDING);
            assert_int_equal(put(s, bytes_str("key"), row_text(1, "v"), false), KV_OK);
        }
        assert_int_equal(store_meta_put(s, "last", bytes_str("v")), KV_OK);
        store_close(s);
    }
    store_close(open_ok(*state));
}

/* ---- Other files */

static void write_together(struct store *s, struct store_put first)
{
    char texts[ROWS][KEY_TEXT_BYTES];
    struct store_put puts[ROWS] = {first};
    uint64_t sequence;
    for (uint32_t i = 1; i < ROWS; i++)
        puts[i] = (struct store_put){.key = key_number(i, texts[i]), .row = row_text(i + 1, "small")};
    assert_int_equal(store_write(s, puts, ROWS, true, &sequence), KV_OK);
    for (uint32_t i = 0; i < ROWS; i++)
        row_release(&puts[i].row);
}

static void open_journal(struct store *s)
{
    while (!s->families[FAMILY_JOURNAL])
        write_together(s, (struct store_put){.key = bytes_str("first"), .row = row_text(1, "v")});
}

/* The lost edit has created the journal, so a replay of the log would skip the journal's rows. */
static void a_manifest_that_has_lost_a_whole_edit_is_refused(void **state)
{
    char dir[PATH_BYTES], killed[PATH_BYTES], manifest[PATH_BYTES];
    struct store *s = open_ok(join(dir, *state, "store"));
    assert_int_equal(find_files(dir, "MANIFEST-*", manifest), 1);
    off_t before = file_size(manifest);
    open_journal(s);
    copy_dir(dir, join(killed, *state, "killed"));
    store_close(s);
    assert_int_equal(find_files(killed, "MANIFEST-*", manifest), 1);
    assert_int_equal(truncate(manifest, before), 0);
    open_refused(killed, KV_E_CORRUPT, strrchr(manifest, '/') + 1);
}

/* The first edit ends so close to the end of a block that no header fits there. The second spans several blocks. */
static void edits_are_appended_across_the_blocks_of_a_manifest(void **state)
{
    enum { EDIT_BYTES = 3, TABLE_BYTES = 3, MANY = 30000 };
    static const struct manifest_table TABLES[MANY];
    char dir[PATH_BYTES], copy[PATH_BYTES], manifest[PATH_BYTES], error[STORE_ERROR_MAX];
    struct manifest_end end;
    struct store *s = open_ok(join(dir, *state, "store"));
    assert_int_equal(mkdir(join(copy, *state, "copy"), 0700), 0);
    assert_int_equal(manifest_copy(s, copy, &end), 0);
    assert_int_equal(find_files(copy, "MANIFEST-*", manifest), 1);
    size_t counts[] = {(LOG_BLOCK_BYTES - 1 - end.bytes - LOG_HEADER_BYTES - EDIT_BYTES) / TABLE_BYTES, MANY};
    char *own_dir = s->dir;
    s->dir = copy;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(manifest_omit(copy, end, 1, TABLES, counts[i]), 0);
        assert_int_equal(manifest_check(s, error), KV_OK);
        end = s->manifest.end;
        assert_int_equal(end.bytes, file_size(manifest));
        assert_true(i == 1 || LOG_BLOCK_BYTES - end.bytes < LOG_HEADER_BYTES);
    }
    s->dir = own_dir;
    assert_int_equal(manifest_check(s, error), KV_OK);
    store_close(s);
}

static void a_store_without_its_options_still_merges_the_rows_of_its_journal(void **state)
{
    char dir[PATH_BYTES], killed[PATH_BYTES], options[PATH_BYTES];
    struct store *s = open_ok(join(dir, *state, "store"));
    open_journal(s);
    write_together(s, (struct store_put){.key = bytes_str("counter"), .row = counter_of(1, 5, 1)});
    copy_dir(dir, join(killed, *state, "killed"));
    store_close(s);
    while (find_files(killed, "OPTIONS-*", options))
        assert_int_equal(unlink(options), 0);
    s = open_ok(killed);
    assert_int_not_equal(s->fence, FENCE_NONE);
    store_close(s);
}

/* ---- Tables */

/* The newest one. */
static void find_table(struct store *s, enum family family, char path[PATH_BYTES])
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    path[0] = '\0';
    for (int i = 0; i < rocksdb_livefiles_count(files) && !path[0]; i++)
        if (family_named(rocksdb_livefiles_column_family_name(files, i)) == family)
            (void)join(path, s->dir, rocksdb_livefiles_name(files, i) + 1);
    rocksdb_livefiles_destroy(files);
    assert_true(path[0]);
}

/* The store has 4 MB of rows, and an index. */
static void make_tables(const char *dir, enum family family, char table[PATH_BYTES])
{
    struct store *s = open_ok(dir);
    build_index(s);
    put_numbered(s, ROWS, LARGE_BYTES, false);
    store_close(s);
    s = open_ok(dir);
    find_table(s, family, table);
    store_close(s);
}

static int mend(struct store *s)
{
    struct store_mended mended;
    int status;
    while ((status = store_mend(s, &mended)) == KV_E_AGAIN)
        continue;
    return status;
}

static void a_lost_table_of_the_index_costs_only_the_index(void **state)
{
    char table[PATH_BYTES];
    make_tables(*state, FAMILY_INDEX, table);
    assert_int_equal(unlink(table), 0);
    free_bytes = RESERVE_BYTES / 2;
    struct store *s = open_ok(*state);
    assert_int_equal(store_table_repair(s).state, TABLES_SOUND);
    assert_int_equal(mend(s), KV_OK);
    assert_true(!store_damaged(s) && store_index_status(s).discarded == 1);
    assert_int_equal(count_numbered(s, ROWS, LARGE_BYTES), ROWS);
    store_close(s);
}

static bool always(struct store *s)
{
    return true;
}

enum age { OLDER, DAMAGED, NEWER, UNFLUSHED, AGES };

static struct bytes key_of_age(enum age age, uint32_t i, char text[KEY_TEXT_BYTES])
{
    return key_number(age * ROWS + i, text);
}

static void write_age(struct store *s, enum age age)
{
    char text[KEY_TEXT_BYTES];
    for (uint32_t i = 0; i < ROWS; i++)
        assert_int_equal(put(s, key_of_age(age, i, text), row_text(1, "v"), false), KV_OK);
}

static uint32_t count_age(struct store *s, enum age age)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < ROWS; i++) {
        char text[KEY_TEXT_BYTES];
        struct row head;
        int status = store_read(s, key_of_age(age, i, text), STORE_ANY, true, &head);
        assert_true(status == KV_E_CORRUPT || !row_is_absent(&head));
        count += !row_is_absent(&head);
    }
    return count;
}

/* Three tables of level 0 cover the same tokens. The middle one is lost, and with it the removal of a row of the oldest. */
static struct store *mend_without_middle_table(const char *dir, const struct store_options *options)
{
    char table[PATH_BYTES], error[STORE_ERROR_MAX];
    struct store *s = open_ok(dir);
    assert_int_equal(put(s, bytes_str("purged"), row_text(1, "v"), false), KV_OK);
    for (enum age age = OLDER; age <= NEWER; age++) {
        write_age(s, age);
        if (age == DAMAGED)
            purge_row(s, bytes_str("purged"));
        flush_rows(s);
        if (age == DAMAGED)
            find_table(s, FAMILY_DATA, table);
    }
    store_close(s);
    assert_int_equal(unlink(table), 0);
    assert_int_equal(store_open(dir, options, &s, error), KV_OK);
    write_age(s, UNFLUSHED);
    assert_int_equal(mend(s), KV_OK);
    assert_true(count_age(s, NEWER) == ROWS && count_age(s, UNFLUSHED) == ROWS && count_age(s, DAMAGED) == 0);
    assert_int_equal(find_files(dir, "VIEW", NULL), 0);
    return s;
}

static void the_only_replica_keeps_the_rows_of_all_intact_tables(void **state)
{
    struct store *s = mend_without_middle_table(*state, &(struct store_options){.is_only_replica = always});
    assert_int_equal(count_age(s, OLDER), ROWS);
    store_close(s);
}

static void a_repair_needs_no_links(void **state)
{
    lacks_links = true;
    the_only_replica_keeps_the_rows_of_all_intact_tables(state);
}

static void a_repair_survives_an_engine_that_deletes_tables_when_it_closes(void **state)
{
    (void)join(tidied_dir, *state, "VIEW");
    the_only_replica_keeps_the_rows_of_all_intact_tables(state);
    tidied_dir[0] = '\0';
}

static void a_start_removes_the_view_that_a_crash_has_left(void **state)
{
    char table[PATH_BYTES], view[PATH_BYTES], staged[PATH_BYTES];
    make_tables(*state, FAMILY_DATA, table);
    assert_int_equal(mkdir(join(view, *state, "VIEW"), 0700), 0);
    assert_int_equal(link(table, join(staged, view, strrchr(table, '/') + 1)), 0);
    struct store *s = open_ok(*state);
    assert_int_equal(find_files(*state, "VIEW", NULL), 0);
    store_close(s);
}

static void one_of_several_replicas_keeps_the_newer_rows_and_revives_none(void **state)
{
    struct store *s = mend_without_middle_table(*state, &(struct store_options){0});
    struct row head;
    assert_int_equal(store_read(s, bytes_str("purged"), STORE_ANY, true, &head), KV_E_CORRUPT);
    assert_true(row_is_absent(&head));
    store_close(s);
}

static int skip_row(void *arg, uint64_t token, const struct packed_row *row)
{
    return KV_OK;
}

static struct store *with_damaged_rows(const char *dir)
{
    char table[PATH_BYTES];
    make_tables(dir, FAMILY_DATA, table);
    flip_bit(table, file_size(table) / 2, 0);
    struct store *s = open_ok(dir);
    assert_int_equal(store_each(s, (struct token_run){0, UINT64_MAX}, skip_row, NULL), KV_E_CORRUPT);
    return s;
}

static bool has_copy(const struct store *s)
{
    size_t count = 0;
    char *error = NULL;
    bool found = false;
    char **names = rocksdb_list_column_families(s->options, s->dir, &count, &error);
    assert_null(error);
    for (size_t i = 0; i < count; i++)
        found |= strcmp(names[i], family_next_name(s, FAMILY_DATA)) == 0;
    rocksdb_list_column_families_destroy(names, count);
    return found;
}

/* The store must name an amount, wait for all of it, and need no more. */
static uint64_t free_what_is_lacking(struct store *s)
{
    struct store_mended mended;
    assert_int_equal(store_mend(s, &mended), KV_E_FULL);
    struct table_repair repair = store_table_repair(s);
    assert_true(repair.state == TABLES_NEED_SPACE && !has_copy(s));
    free_bytes += repair.lacking_bytes - 1;
    assert_int_equal(store_mend(s, &mended), KV_E_FULL);
    free_bytes++;
    assert_int_equal(store_mend(s, &mended), KV_E_AGAIN);
    assert_true(store_table_repair(s).state == TABLES_BEING_COPIED && has_copy(s));
    return free_bytes;
}

static void a_repair_waits_for_room_while_writes_go_on(void **state)
{
    struct store *s = with_damaged_rows(*state);
    free_bytes = RESERVE_BYTES + 3 * MIB;
    assert_int_equal(mend(s), KV_E_FULL);
    assert_int_equal(put(s, bytes_str("meanwhile"), row_text(1, "v"), true), KV_OK);
    assert_in_range(free_what_is_lacking(s), RESERVE_BYTES + 4 * MIB, RESERVE_BYTES + 10 * MIB);
    assert_int_equal(mend(s), KV_OK);
    assert_int_equal(store_table_repair(s).state, TABLES_SOUND);
    store_close(s);
}

/* The second attempt needs more, or a wrong estimate would fill the disk again and again. */
static void a_repair_that_runs_out_of_room_gives_its_space_back(void **state)
{
    struct store *s = with_damaged_rows(*state);
    free_bytes = RESERVE_BYTES;
    uint64_t first_bytes = free_what_is_lacking(s);
    free_bytes = RESERVE_BYTES;
    assert_int_equal(mend(s), KV_E_FULL);
    assert_false(has_copy(s));
    assert_true(free_what_is_lacking(s) > first_bytes);
    assert_int_equal(mend(s), KV_OK);
    store_close(s);
}

static void a_repair_without_links_waits_for_room_for_its_copies_of_tables(void **state)
{
    struct store *s = with_damaged_rows(*state);
    struct store_mended mended;
    lacks_links = true;
    while (s->mend.view.state != VIEW_TRYING_TABLES)
        assert_int_equal(store_mend(s, &mended), KV_E_AGAIN);
    free_bytes = RESERVE_BYTES + MIB;
    assert_int_equal(mend(s), KV_E_FULL);
    assert_int_equal(find_files(*state, "VIEW", NULL), 0);
    /* The next attempt needs twice the rows, their log, and the view's copy of their table. */
    assert_true(free_what_is_lacking(s) >= RESERVE_BYTES + 4 * (uint64_t)ROWS * LARGE_BYTES);
    assert_int_equal(mend(s), KV_OK);
    store_close(s);
}

static void wake_bug(const char *name)
{
#ifdef MUTANTS
#define WAKE(bug, text) mutant_awake = name && strcmp(name, #bug) == 0 ? MUTANT_##bug : mutant_awake;
    MUTANT_FILES_TABLE(WAKE)
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, scratch_teardown)
        CASE(a_missing_oldest_log_is_refused_until_it_is_put_back),
        CASE(an_emptied_oldest_log_is_refused),
        CASE(a_log_that_only_a_flush_has_synced_must_be_whole),
        CASE(a_running_store_saves_the_content_of_a_deleted_log),
        CASE(a_running_store_survives_the_deletion_of_all_logs),
        CASE(a_store_that_is_closed_saves_the_content_of_a_deleted_log),
        CASE(an_old_copy_over_a_newer_log_is_refused_until_it_is_undone),
        CASE(an_old_copy_over_newer_tables_is_refused_until_it_is_undone),
        CASE(an_interrupted_start_is_no_mixture),
        CASE(a_log_that_outgrows_its_limit_is_no_mixture),
        CASE(a_manifest_that_has_lost_a_whole_edit_is_refused),
        CASE(edits_are_appended_across_the_blocks_of_a_manifest),
        CASE(a_store_without_its_options_still_merges_the_rows_of_its_journal),
        CASE(a_lost_table_of_the_index_costs_only_the_index),
        CASE(the_only_replica_keeps_the_rows_of_all_intact_tables),
        CASE(a_repair_needs_no_links),
        CASE(a_repair_survives_an_engine_that_deletes_tables_when_it_closes),
        CASE(a_start_removes_the_view_that_a_crash_has_left),
        CASE(one_of_several_replicas_keeps_the_newer_rows_and_revives_none),
        CASE(a_repair_waits_for_room_while_writes_go_on),
        CASE(a_repair_that_runs_out_of_room_gives_its_space_back),
        CASE(a_repair_without_links_waits_for_room_for_its_copies_of_tables),
    };
    wake_bug(getenv("KV_BUG"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
