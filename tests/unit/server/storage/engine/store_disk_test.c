/* A store notices that its log has lost its synced end, or that its directory has gone. It never refuses a sound disk.
 *
 * In the planted-bug build, $KV_BUG names the bug of MUTANT_DISK_TABLE that is awake. */
#include "unit/server/storage/engine/store_support.h"

#include "base/mutant.h"
#include "base/mutant_table.h"
#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RECORD_BYTES = 32, VALUE_BYTES = 100 };

enum last_write { LAST_SYNCED, LAST_SYNCED_LATER, LAST_UNSYNCED, LAST_METADATA };

struct scene {
    char crashed[PATH_BYTES]; /* A copy that was taken while the store was open. */
    char dir[PATH_BYTES];     /* Each case damages a fresh copy here. */
    char log[PATH_BYTES];
    char record[PATH_BYTES];
    off_t last_at, end; /* Of the last write in the log. */
};

static const char *join(char out[PATH_BYTES], const char *dir, const char *name)
{
    assert_true(snprintf(out, PATH_BYTES, "%s/%s", dir, name) < PATH_BYTES);
    return out;
}

/* Without the zeros ahead of the log. */
static off_t end_of(const char *log)
{
    static uint8_t bytes[1U << 20];
    int fd = open(log, O_RDONLY | O_CLOEXEC);
    ssize_t len = read(fd, bytes, sizeof bytes);
    assert_in_range(len, 1, sizeof bytes - 1);
    while (len > 0 && bytes[len - 1] == 0)
        len--;
    close(fd);
    return len;
}

static void crash(struct scene *sc, const char *top, enum last_write last)
{
    join(sc->crashed, top, "crashed");
    join(sc->record, join(sc->dir, top, "store"), "SYNCED");
    struct store *s = open_ok(sc->dir);
    assert_int_equal(put(s, bytes_str("first"), row_text(1, "value"), true), KV_OK);
    find_file(sc->dir, ".log", sc->log);
    sc->last_at = end_of(sc->log);
    assert_int_equal(put(s, bytes_str("last"), row_text(2, "value"), last == LAST_SYNCED), KV_OK);
    if (last == LAST_SYNCED_LATER)
        assert_int_equal(store_sync(s), KV_OK);
    if (last == LAST_METADATA)
        assert_int_equal(store_meta_put(s, "promise", bytes_str("kept")), KV_OK);
    sc->end = end_of(sc->log);
    copy_dir(sc->dir, sc->crashed);
    store_close(s);
    copy_dir(sc->crashed, sc->dir);
}

static void cut_log(const struct scene *sc, off_t at, bool zeros)
{
    copy_dir(sc->crashed, sc->dir);
    off_t size = file_size(sc->log);
    assert_int_equal(truncate(sc->log, at), 0);
    assert_int_equal(truncate(sc->log, zeros ? size : at), 0);
}

/* Opens the store. Returns KV_OK if it has the key, KV_E_NOT_FOUND if it does not, or KV_E_CORRUPT if it is in doubt. */
static int look_up(const char *dir, const char *key)
{
    struct row row;
    struct store *s = open_ok(dir);
    int status = store_read(s, bytes_str(key), STORE_ANY, true, &row);
    if (status == KV_OK && row_is_absent(&row))
        status = KV_E_NOT_FOUND;
    row_release(&row);
    store_close(s);
    return status;
}

static void write_and_close(const char *dir, uint32_t rows)
{
    struct store *s = open_ok(dir);
    put_numbered(s, rows, VALUE_BYTES, false);
    assert_int_equal(store_sync(s), KV_OK);
    store_close(s);
}

/* ---- the end of the log */

static void a_cut_or_zeroed_end_is_refused(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_SYNCED);
    assert_int_equal(look_up(sc.dir, "last"), KV_OK);
    const off_t places[] = {0, sc.last_at, sc.last_at + LOG_HEADER_BYTES, sc.end - 20};
    for (size_t i = 0; i < 2 * sizeof places / sizeof *places; i++) {
        cut_log(&sc, places[i / 2], i % 2);
        open_refused(sc.dir, KV_E_CORRUPT, "lost synced writes");
    }
    open_refused(sc.dir, KV_E_CORRUPT, "--join"); /* Further attempts change nothing. */
    open_refused(sc.dir, KV_E_CORRUPT, "--from-snapshots");
}

/* As with --sync interval. */
static void a_later_sync_is_recorded(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_SYNCED_LATER);
    cut_log(&sc, sc.last_at, false);
    open_refused(sc.dir, KV_E_CORRUPT, "lost synced writes");
}

static void an_unsynced_end_may_be_lost(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_UNSYNCED);
    for (int zeros = 0; zeros < 2; zeros++) {
        cut_log(&sc, sc.last_at, zeros);
        assert_int_equal(look_up(sc.dir, "last"), KV_E_NOT_FOUND);
        assert_int_equal(look_up(sc.dir, "first"), KV_OK);
    }
}

static void a_garbled_end_is_still_repaired(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_SYNCED);
    flip_bit(sc.log, sc.end - 10, 2);
    assert_int_equal(look_up(sc.dir, "last"), KV_E_CORRUPT);
    assert_int_equal(look_up(sc.dir, "last"), KV_E_CORRUPT);
}

/* Zeros that begin inside a record's header look like a garbled page, however much they have replaced. */
static void only_rows_are_repaired(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_METADATA);
    flip_bit(sc.log, sc.end - 10, 2);
    assert_int_equal(look_up(sc.dir, "last"), KV_E_CORRUPT);
    cut_log(&sc, sc.last_at + 3, true);
    open_refused(sc.dir, KV_E_CORRUPT, "lost synced writes");
    open_refused(sc.dir, KV_E_CORRUPT, "lost synced writes");
}

static bool answer(struct store *s, const void *verdict)
{
    return *(const bool *)verdict;
}

static bool always(struct store *s)
{
    return true;
}

static void a_garbled_end_of_the_only_replica_is_refused(void **state)
{
    struct scene sc;
    struct store *s;
    char error[STORE_ERROR_MAX];
    const struct store_options options = {.is_only_replica = always};
    crash(&sc, *state, LAST_SYNCED);
    flip_bit(sc.log, sc.end - 10, 2);
    for (int start = 0; start < 2; start++) {
        assert_int_equal(store_open(sc.dir, &options, &s, error), KV_E_CORRUPT);
        assert_non_null(strstr(error, "lost synced writes"));
    }
}

static void an_accepted_loss_is_not_reported_again(void **state)
{
    struct scene sc;
    struct store *s;
    char error[STORE_ERROR_MAX];
    bool accepts = false;
    const struct store_options options = {.accepts_rollback = answer, .rollback_arg = &accepts};
    crash(&sc, *state, LAST_SYNCED);
    cut_log(&sc, 0, false);
    assert_int_equal(store_open(sc.dir, &options, &s, error), KV_E_CORRUPT);
    accepts = true;
    assert_int_equal(store_open(sc.dir, &options, &s, error), KV_OK);
    assert_int_equal(store_meta_put(s, "label", bytes_str("monday")), KV_OK);
    store_close(s);
    assert_int_equal(look_up(sc.dir, "last"), KV_E_NOT_FOUND);
}

/* ---- the record */

static void a_foreign_record_is_ignored(void **state)
{
    struct scene sc;
    char other[PATH_BYTES], record[PATH_BYTES];
    crash(&sc, *state, LAST_SYNCED);
    write_and_close(join(other, *state, "other"), 50);
    assert_int_equal(rename(join(record, other, "SYNCED"), sc.record), 0);
    assert_int_equal(look_up(sc.dir, "last"), KV_OK);
}

static void a_damaged_record_is_ignored(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_SYNCED);
    for (off_t at = 2; at < RECORD_BYTES; at += 8) { /* Once in each field. */
        copy_dir(sc.crashed, sc.dir);
        flip_bit(sc.record, at, 6);
        assert_int_equal(look_up(sc.dir, "last"), KV_OK);
    }
    assert_int_equal(truncate(sc.record, RECORD_BYTES - 1), 0);
    assert_int_equal(look_up(sc.dir, "last"), KV_OK);
    assert_int_equal(unlink(sc.record), 0);
    assert_int_equal(symlink(".", sc.record), 0); /* It cannot be opened at all. */
    write_and_close(sc.dir, 1);
}

static void a_missing_record_is_written_again(void **state)
{
    struct scene sc;
    crash(&sc, *state, LAST_SYNCED);
    assert_int_equal(unlink(sc.record), 0);
    write_and_close(sc.dir, 1);
    find_file(sc.dir, ".log", sc.log);
    assert_int_equal(truncate(sc.log, 0), 0);
    open_refused(sc.dir, KV_E_CORRUPT, "lost synced writes");
}

/* A power cut or an older release leaves the record behind the log. */
static void an_outdated_record_is_harmless(void **state)
{
    struct scene sc;
    char record[PATH_BYTES];
    crash(&sc, *state, LAST_SYNCED);
    write_and_close(sc.dir, 50);
    assert_int_equal(rename(join(record, sc.crashed, "SYNCED"), sc.record), 0);
    assert_int_equal(look_up(sc.dir, "last"), KV_OK);
}

/* RocksDB forgets the sequence numbers of such writes when it deletes their log, which the first reopening does. */
static void writes_to_a_dropped_family_are_not_missed(void **state)
{
    for (int syncs_first = 0; syncs_first < 2; syncs_first++) {
        struct store *s = open_ok(*state);
        assert_int_equal(put(s, bytes_str("key"), row_text(1, "value"), true), KV_OK);
        rocksdb_writebatch_delete_cf(s->batch, s->families[FAMILY_TREE], "any", 3);
        assert_int_equal(engine_commit(s, syncs_first), KV_OK);
        assert_int_equal(tree_forget(s), KV_OK);
        assert_int_equal(store_sync(s), KV_OK);
        store_close(s);
        assert_int_equal(look_up(*state, "key"), KV_OK);
        assert_int_equal(look_up(*state, "key"), KV_OK);
    }
}

/* A busy store drops its journal at every stop. */
static void the_end_of_the_journal_keeps_the_sequence(void **state)
{
    enum { COUNT = 64 };
    char dir[PATH_BYTES], cut[PATH_BYTES], log[PATH_BYTES], keys[COUNT][KEY_TEXT_BYTES];
    struct store_put puts[COUNT];
    uint64_t sequence;
    struct store *s = open_ok(join(dir, *state, "store"));
    for (uint32_t first = 0; first < 100 * COUNT && !s->families[FAMILY_JOURNAL]; first += COUNT) {
        for (uint32_t i = 0; i < COUNT; i++)
            puts[i] = (struct store_put){.key = key_number(first + i, keys[i]), .row = row_text(1, "value")};
        assert_int_equal(store_write(s, puts, COUNT, true, &sequence), KV_OK);
        for (uint32_t i = 0; i < COUNT; i++)
            row_release(&puts[i].row);
    }
    assert_non_null(s->families[FAMILY_JOURNAL]);
    assert_int_equal(journal_end(s), KV_OK);
    sequence = store_sequence(s);
    store_close(s);
    copy_dir(dir, join(cut, *state, "cut"));
    for (int starts = 0; starts < 2; starts++) {
        s = open_ok(dir);
        assert_int_equal(store_sequence(s), sequence);
        store_close(s);
    }
    find_file(cut, ".log", log);
    assert_int_equal(truncate(log, 0), 0);
    open_refused(cut, KV_E_CORRUPT, "lost synced writes");
}

/* ---- the directory of an open store */

static void assert_presence(struct store *s, int status)
{
    char error[STORE_ERROR_MAX] = "";
    assert_int_equal(store_check_presence(s, error), status);
    assert_true(status == KV_OK || strstr(error, s->dir));
}

static void remove_files(const char *dir, const char *pattern)
{
    char path[PATH_BYTES];
    glob_t files;
    assert_int_equal(glob(join(path, dir, pattern), 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++)
        assert_int_equal(unlink(files.gl_pathv[i]), 0);
    globfree(&files);
}

static void a_moved_or_replaced_directory_is_noticed(void **state)
{
    char dir[PATH_BYTES], moved[PATH_BYTES];
    struct store *s = open_ok(join(dir, *state, "store"));
    assert_presence(s, KV_OK);
    assert_int_equal(rename(dir, join(moved, *state, "moved")), 0);
    assert_presence(s, KV_E_IO);
    assert_int_equal(symlink(moved, dir), 0); /* The path leads to the same files again. */
    assert_presence(s, KV_OK);
    assert_int_equal(unlink(dir), 0);
    copy_dir(moved, dir);
    assert_presence(s, KV_E_IO);
    store_close(s);
}

static void deleted_files_are_noticed(void **state)
{
    static const char *const patterns[] = {"*", "OWNER", "CURRENT"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        char dir[PATH_BYTES];
        struct store *s = open_ok(join(dir, *state, (const char[]){(char)('a' + i), '\0'}));
        assert_presence(s, KV_OK);
        remove_files(dir, patterns[i]);
        assert_presence(s, KV_E_IO);
        store_close(s);
    }
}

static void ordinary_work_is_no_loss(void **state)
{
    struct store *s = open_ok(*state);
    for (int i = 0; i < 3; i++) {
        put_numbered(s, 10, VALUE_BYTES, true);
        assert_int_equal(engine_reopen(s), KV_OK); /* This replaces the log and CURRENT. */
        assert_presence(s, KV_OK);
    }
    remove_files(*state, "SYNCED");
    assert_presence(s, KV_OK);
    store_close(s);
}

static void wake_bug(const char *name)
{
#ifdef MUTANTS
#define WAKE(bug, text) mutant_awake = name && strcmp(name, #bug) == 0 ? MUTANT_##bug : mutant_awake;
    MUTANT_DISK_TABLE(WAKE)
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(a_cut_or_zeroed_end_is_refused),
        CASE(a_later_sync_is_recorded),
        CASE(an_unsynced_end_may_be_lost),
        CASE(a_garbled_end_is_still_repaired),
        CASE(a_garbled_end_of_the_only_replica_is_refused),
        CASE(only_rows_are_repaired),
        CASE(an_accepted_loss_is_not_reported_again),
        CASE(a_foreign_record_is_ignored),
        CASE(a_damaged_record_is_ignored),
        CASE(a_missing_record_is_written_again),
        CASE(an_outdated_record_is_harmless),
        CASE(writes_to_a_dropped_family_are_not_missed),
        CASE(the_end_of_the_journal_keeps_the_sequence),
        CASE(a_moved_or_replaced_directory_is_noticed),
        CASE(deleted_files_are_noticed),
        CASE(ordinary_work_is_no_loss),
    };
    wake_bug(getenv("KV_BUG"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
