/* Power cuts: of what had not been synced any page may be there, torn, or zero, in any log. Every row that
 * was synced is there afterwards; and damage to what was synced is never taken for the end of the log.
 *
 * A child writes, notes in a ledger what it had synced and how long the logs were then, and ends without
 * closing the store. This process plays the disk that loses its power. */
#include "unit/server/storage/engine/store_support.h"

#include "base/prng.h"
#include "model/key.h"
#include "server/storage/engine/crc32c.h"
#include "server/storage/engine/engine.h"
#include "unit/rounds.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, SECTOR_BYTES = 512, LOGS_MAX = 8 };

/* ---- the rows: number i has a value that only it has */

static struct row row_number(uint32_t number, size_t len)
{
    uint8_t *value = malloc(len + 1);
    struct prng prng;
    assert_non_null(value);
    prng_init(&prng, number);
    for (size_t i = 0; i < len; i++)
        value[i] = (uint8_t)prng_u64(&prng);
    struct row row = row_of(number + 1, value, len);
    free(value);
    return row;
}

static bool is_there(struct store *s, uint32_t number)
{
    char text[KEY_TEXT_BYTES];
    struct row row;
    assert_int_equal(store_read(s, key_number(number, text), STORE_ANY, false, &row), KV_OK);
    if (row_is_absent(&row))
        return false;
    struct row wanted = row_number(number, blob_bytes(row.payload).len);
    assert_true(stamp_cmp(row.stamp, wanted.stamp) == 0);
    assert_true(bytes_eq(blob_bytes(row.payload), blob_bytes(wanted.payload)));
    row_release(&wanted);
    row_release(&row);
    return true;
}

/* ---- the ledger */

struct ledger {
    uint32_t synced; /* rows 0 to here */
    uint32_t written;
    struct extent {
        uint64_t log;
        off_t bytes; /* were on the disk for certain */
    } logs[LOGS_MAX];
};

static void log_path(const char *dir, uint64_t log, char path[PATH_BYTES])
{
    assert_true(snprintf(path, PATH_BYTES, "%s/store/%06llu.log", dir, (unsigned long long)log) < PATH_BYTES);
}

/* Without the zeros ahead of the log. */
static off_t log_bytes(const char *path)
{
    static uint8_t bytes[4u << 20];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? 0 : read(fd, bytes, sizeof bytes);
    assert_in_range(len, 0, sizeof bytes - 1);
    while (len > 0 && bytes[len - 1] == 0)
        len--;
    if (fd >= 0)
        close(fd);
    return len;
}

/* All logs there are, and how much is in them. */
static void list_extents(const char *dir, struct extent logs[LOGS_MAX])
{
    char path[PATH_BYTES];
    size_t count = 0;
    memset(logs, 0, LOGS_MAX * sizeof *logs);
    for (uint64_t log = 1; log < 100; log++) {
        log_path(dir, log, path);
        if (access(path, F_OK) == 0 && count < LOGS_MAX)
            logs[count++] = (struct extent){log, log_bytes(path)};
    }
}

static void ledger_path(const char *dir, char path[PATH_BYTES])
{
    assert_true(snprintf(path, PATH_BYTES, "%s/ledger", dir) < PATH_BYTES);
}

static void ledger_write(const char *dir, const struct ledger *j)
{
    char path[PATH_BYTES];
    ledger_path(dir, path);
    int fd = open(path, O_CREAT | O_WRONLY | O_TRUNC | O_CLOEXEC, 0644);
    assert_int_equal(write(fd, j, sizeof *j), sizeof *j);
    close(fd);
}

static void ledger_read(const char *dir, struct ledger *j)
{
    char path[PATH_BYTES];
    ledger_path(dir, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(read(fd, j, sizeof *j), sizeof *j);
    close(fd);
}

static off_t synced_bytes(const struct ledger *j, uint64_t log)
{
    for (size_t i = 0; i < LOGS_MAX; i++)
        if (j->logs[i].log == log)
            return j->logs[i].bytes;
    return 0;
}

/* ---- the writer */

/* While it holds, background threads of the engine never come to sync the log that was closed last. */
static _Atomic bool hold_background;
static pthread_t writer;

/* Syncs take no time here: what is on the disk says the ledger. */
#define INTERPOSE __attribute__((visibility("default")))

INTERPOSE int fdatasync(int fd)
{
    (void)fd;
    while (hold_background && !pthread_equal(pthread_self(), writer))
        pause();
    return 0;
}

INTERPOSE int fsync(int fd)
{
    return fdatasync(fd);
}

struct writer {
    struct store *store;
    const char *dir;
    bool unmarked; /* as 0.1.0 wrote */
    struct ledger ledger;
};

static void write_row(struct writer *w, size_t len, bool sync)
{
    char text[KEY_TEXT_BYTES];
    uint32_t number = w->ledger.written++;
    if (w->unmarked)
        rocksdb_writebatch_clear(w->store->batch);
    assert_int_equal(put(w->store, key_number(number, text), row_number(number, len), sync), KV_OK);
}

/* So that they go through the sorter. */
static void write_together(struct writer *w, size_t len, bool sync)
{
    enum { COUNT = 12 };
    char texts[COUNT][KEY_TEXT_BYTES];
    struct store_put puts[COUNT];
    uint64_t sequence;
    for (uint32_t i = 0; i < COUNT; i++, w->ledger.written++)
        puts[i] = (struct store_put){.key = key_number(w->ledger.written, texts[i]),
                                     .row = row_number(w->ledger.written, len)};
    assert_int_equal(store_write(w->store, puts, COUNT, sync, &sequence), KV_OK);
    for (uint32_t i = 0; i < COUNT; i++)
        row_release(&puts[i].row);
}

static void note_synced(struct writer *w)
{
    w->ledger.synced = w->ledger.written;
    list_extents(w->dir, w->ledger.logs);
}

/* A new log, while the one before is not synced yet, and will not be: from now on a sync would wait for ever.
 */
static void next_log(struct writer *w)
{
    char *error = NULL;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, 0);
    hold_background = true;
    rocksdb_flush_cf(w->store->db, options, w->store->families[FAMILY_DATA], &error);
    assert_null(error);
    rocksdb_flushoptions_destroy(options);
}

/* Ten rows that are synced one by one, and a last one whose sync never ended. */
static void write_one_more(struct writer *w, size_t bytes)
{
    for (int i = 0; i < 10; i++)
        write_row(w, w->unmarked ? 9000 : 100, true);
    note_synced(w);
    write_row(w, bytes, false);
}

/* Many rows between two syncs, in two logs. */
static void write_two_logs(struct writer *w)
{
    for (int i = 0; i < 10; i++)
        write_row(w, 3000, false);
    assert_int_equal(store_sync(w->store), KV_OK);
    note_synced(w);
    for (int i = 0; i < 10; i++)
        write_row(w, 3000, false);
    next_log(w);
    for (int i = 0; i < 10; i++)
        write_row(w, 3000, false);
}

/* A row whose value is made of records of the log, as far as they can be made without the store's secret. */
static void write_forged(struct writer *w)
{
    enum { COUNT = 500, RECORD_BYTES = LOG_HEADER_BYTES + LOG_HEAD_BYTES };
    static uint8_t value[COUNT][RECORD_BYTES];
    struct crc32c crc;
    crc32c_init(&crc);
    write_one_more(w, 1);
    assert_int_equal(store_sync(w->store), KV_OK);
    note_synced(w);
    for (int i = 0; i < COUNT; i++) {
        uint8_t *header = value[i], *payload = header + LOG_HEADER_BYTES;
        struct log_mark mark = {.key = 0, .first_log = w->ledger.logs[0].log, .synced = UINT32_MAX};
        header[LOG_LENGTH_AT] = LOG_HEAD_BYTES;
        header[LOG_TYPE_AT] = LOG_FULL;
        payload[1] = 1; /* the sequence: 256 */
        payload[LOG_SEQUENCE_BYTES] = 3;
        payload[LOG_SEQUENCE_BYTES + 1] = LOG_MARK_BYTES;
        log_mark_encode(&mark, payload + LOG_SEQUENCE_BYTES + LOG_TAG_BYTES);
        uint32_t sum = crc32c(&crc, bytes_of(header + LOG_TYPE_AT, 1 + LOG_HEAD_BYTES));
        sum = (sum >> 15 | sum << 17) + LOG_CRC_MASK;
        for (int byte = 0; byte < 4; byte++)
            header[byte] = (uint8_t)(sum >> 8 * byte);
    }
    assert_int_equal(put(w->store, bytes_str("forged"), row_of(1, value, sizeof value), false), KV_OK);
}

static void write_anything(struct writer *w, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    uint64_t kind = prng_below(&prng, 3); /* of every so many writes one is synced */
    uint64_t steps = 1 + prng_below(&prng, 60), largest = prng_below(&prng, 2) ? 200 : 40000;
    for (uint64_t i = 0; i < steps; i++) {
        bool sync = !hold_background && (kind == 0 || (kind == 1 && prng_below(&prng, 8) == 0));
        (largest == 200 && !hold_background ? write_together : write_row)(w, prng_below(&prng, largest),
                                                                          sync);
        if (sync)
            note_synced(w);
        else if (kind == 1 && !hold_background && prng_below(&prng, 8) == 0 && store_sync(w->store) == KV_OK)
            note_synced(w);
        if (!hold_background && prng_below(&prng, 40) == 0)
            next_log(w);
    }
    write_row(w, prng_below(&prng, largest), false);
}

static int write_and_die(const char *what, const char *dir)
{
    char path[PATH_BYTES];
    struct writer w = {.dir = dir};
    uint64_t number = strtoull(what + 1, NULL, 10);
    writer = pthread_self();
    assert_true(snprintf(path, sizeof path, "%s/store", dir) < PATH_BYTES);
    w.store = open_ok(path);
    w.unmarked = *what == 'u';
    if (*what == 'o' || *what == 'u')
        write_one_more(&w, number);
    else if (*what == 't')
        write_two_logs(&w);
    else if (*what == 'f')
        write_forged(&w);
    else
        write_anything(&w, number);
    ledger_write(dir, &w.ledger);
    _exit(0);
}

/* ---- the disk */

enum loss { LOSS_ZERO, LOSS_TORN, LOSS_GARBAGE, LOSSES };

/* What becomes of a page, behind `from`. */
static void lose(const char *path, off_t page, off_t from, enum loss loss)
{
    uint8_t bytes[PAGE_BYTES] = {0};
    off_t size = file_size(path), begin = page > from ? page : from, end = page + PAGE_BYTES;
    if (loss == LOSS_TORN && begin < page + SECTOR_BYTES)
        begin = page + SECTOR_BYTES; /* one sector got there */
    end = end < size ? end : size;
    if (begin >= end)
        return;
    if (loss == LOSS_GARBAGE)
        memset(bytes, 0xa5, sizeof bytes);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, bytes, (size_t)(end - begin), begin), end - begin);
    close(fd);
}

struct scene {
    char dir[PATH_BYTES]; /* of the child: its ledger, and store/ */
    char copy[PATH_BYTES];
    char store[PATH_BYTES];
    struct ledger ledger;
    struct extent logs[LOGS_MAX]; /* as the child left them */
};

static void scene_begin(struct scene *sc, const char *dir, const char *what)
{
    memset(sc, 0, sizeof *sc);
    assert_true(snprintf(sc->dir, sizeof sc->dir, "%s/%s", dir, what) < PATH_BYTES);
    assert_true(snprintf(sc->copy, sizeof sc->copy, "%s/%s/copy", dir, what) < PATH_BYTES);
    assert_true(snprintf(sc->store, sizeof sc->store, "%s/%s/store", dir, what) < PATH_BYTES);
    assert_int_equal(mkdir(sc->dir, 0755), 0);
    assert_int_equal(run_self(what, sc->dir), 0);
    ledger_read(sc->dir, &sc->ledger);
    list_extents(sc->dir, sc->logs);
    copy_dir(sc->store, sc->copy);
}

/* As the child left it, once more. */
static void scene_again(const struct scene *sc)
{
    copy_dir(sc->copy, sc->store);
}

/* Whether the store may lack rows, by its own account; then it answers for none, and is believed from now on. */
static bool was_in_doubt(struct store *s)
{
    struct gaps gaps;
    struct row row;
    uint32_t mending = store_gaps(s, &gaps);
    if (gaps.count == 0)
        return false;
    assert_int_equal(store_read(s, bytes_str("any key"), STORE_ANY, true, &row), KV_E_CORRUPT);
    assert_int_equal(store_gap_close(s, mending, (struct token_run){0, UINT64_MAX}), KV_OK);
    return true;
}

/* Returns whether it was in doubt. */
static bool all_synced_is_there(const struct scene *sc, const char *what, off_t at)
{
    struct store *s;
    char error[STORE_ERROR_MAX];
    if (store_open(sc->store, &(struct store_options){0}, &s, error) != KV_OK)
        fail_msg("%s at %ld: %s", what, (long)at, error);
    bool doubt = was_in_doubt(s);
    for (uint32_t n = 0; n < sc->ledger.written; n++)
        if (!is_there(s, n) && n < sc->ledger.synced)
            fail_msg("%s at %ld: row %u of %u synced ones is lost", what, (long)at, n, sc->ledger.synced);
    store_close(s);
    return doubt;
}

static const char *const loss_names[LOSSES] = {"a lost page", "a torn page", "a page of garbage"};

/* Each page of the unsynced end in turn, in each way; and an end that stops at each of them. */
static void each_page_is_lost(const struct scene *sc)
{
    char path[PATH_BYTES];
    for (const struct extent *log = sc->logs; log < sc->logs + LOGS_MAX && log->log; log++) {
        off_t synced = synced_bytes(&sc->ledger, log->log);
        log_path(sc->dir, log->log, path);
        for (off_t page = synced / PAGE_BYTES * PAGE_BYTES; page < log->bytes; page += PAGE_BYTES) {
            for (enum loss loss = 0; loss < LOSSES; loss++) {
                scene_again(sc);
                lose(path, page, synced, loss);
                bool doubt = all_synced_is_there(sc, loss_names[loss], page);
                assert_true(!doubt || loss == LOSS_GARBAGE);
            }
            scene_again(sc);
            assert_int_equal(truncate(path, page > synced ? page : synced), 0);
            assert_false(all_synced_is_there(sc, "an end", page));
        }
    }
}

static void a_write_that_was_never_acknowledged_may_be_lost_in_part(void **state)
{
    static const char *const sizes[] = {"o1", "o40000", "u10000"};
    struct scene sc;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        scene_begin(&sc, *state, sizes[i]);
        assert_int_equal(sc.ledger.synced, 10);
        each_page_is_lost(&sc);
    }
}

static void an_unsynced_end_may_begin_in_an_older_log(void **state)
{
    struct scene sc;
    scene_begin(&sc, *state, "t0");
    assert_true(sc.logs[1].log != 0);
    assert_int_equal(sc.ledger.synced, 10);
    each_page_is_lost(&sc);
}

/* Any writes and syncs, any fate of each page. */
static void any_power_cut_keeps_what_was_synced(void **state)
{
    struct prng prng;
    char what[32], path[PATH_BYTES];
    prng_init(&prng, 11);
    for (uint32_t round = rounds_of(30); round > 0; round--) {
        struct scene sc;
        snprintf(what, sizeof what, "a%u", round);
        scene_begin(&sc, *state, what);
        uint64_t odds = 1 + prng_below(&prng, 8);
        for (const struct extent *log = sc.logs; log < sc.logs + LOGS_MAX && log->log; log++) {
            off_t synced = synced_bytes(&sc.ledger, log->log);
            log_path(sc.dir, log->log, path);
            for (off_t page = synced / PAGE_BYTES * PAGE_BYTES; page < log->bytes; page += PAGE_BYTES)
                if (prng_below(&prng, odds) == 0)
                    lose(path, page, synced, (enum loss)prng_below(&prng, LOSSES));
            off_t unsynced = log->bytes - synced;
            if (unsynced && prng_below(&prng, 4) == 0)
                assert_int_equal(truncate(path, synced + (off_t)prng_below(&prng, (uint64_t)unsynced)), 0);
        }
        all_synced_is_there(&sc, what, 0);
        all_synced_is_there(&sc, what, 1); /* what the first opening has made of it is whole */
    }
}

/* The engine died while it cut the zeros ahead off the older log. */
static void a_few_zeros_may_be_left_in_an_older_log(void **state)
{
    struct scene sc;
    char path[PATH_BYTES];
    scene_begin(&sc, *state, "t0");
    log_path(sc.dir, sc.logs[0].log, path);
    for (off_t zeros = 0; zeros < 20; zeros++) {
        scene_again(&sc);
        assert_int_equal(truncate(path, sc.logs[0].bytes), 0);
        assert_int_equal(truncate(path, sc.logs[0].bytes + zeros), 0);
        sc.ledger.synced = sc.ledger.written;
        all_synced_is_there(&sc, "zeros", zeros);
    }
}

/* The engine began a new log just after the old one was extended, so the zeros were never synced. */
static void garbage_may_replace_the_zeros_of_an_older_log(void **state)
{
    struct scene sc;
    char path[PATH_BYTES];
    scene_begin(&sc, *state, "t0");
    log_path(sc.dir, sc.logs[0].log, path);
    off_t end = sc.logs[0].bytes, size = end + (off_t)10 * PAGE_BYTES;
    sc.ledger.synced = sc.ledger.written;
    for (off_t page = end - end % PAGE_BYTES; page < size; page += PAGE_BYTES) {
        scene_again(&sc);
        assert_int_equal(truncate(path, size), 0);
        lose(path, page, end, LOSS_GARBAGE);
        assert_false(all_synced_is_there(&sc, "garbage", page));
    }
}

/* ---- damage is something else */

/* Each page that was synced, but for the last `rest` bytes: there are writes behind it that say so. */
static void lost_pages_are_refused(const char *dir, const char *what, off_t rest)
{
    struct scene sc;
    char path[PATH_BYTES];
    scene_begin(&sc, dir, what);
    log_path(sc.dir, sc.logs[0].log, path);
    off_t synced = synced_bytes(&sc.ledger, sc.logs[0].log);
    for (off_t page = 0; page + rest < synced; page += PAGE_BYTES)
        for (enum loss loss = 0; loss < LOSSES; loss++) {
            scene_again(&sc);
            lose(path, page, 0, loss);
            open_refused(sc.store, KV_E_CORRUPT, "lacks synced writes");
        }
}

static void a_lost_page_of_what_was_synced_is_refused(void **state)
{
    lost_pages_are_refused(*state, "t0", PAGE_BYTES);
    lost_pages_are_refused(*state, "u10000", LOG_BLOCK_BYTES + PAGE_BYTES); /* found from the next block on */
}

/* Of what was synced last the page is garbage: no write behind it could tell. The store does. */
static void a_garbled_end_leaves_the_store_in_doubt(void **state)
{
    struct scene sc;
    char path[PATH_BYTES];
    scene_begin(&sc, *state, "o1");
    log_path(sc.dir, sc.logs[0].log, path);
    off_t synced = synced_bytes(&sc.ledger, sc.logs[0].log), page = (synced - 1) / PAGE_BYTES * PAGE_BYTES;
    struct store *s = open_ok(sc.store);
    uint64_t sequence = store_sequence(s);
    store_close(s);
    scene_again(&sc);
    lose(path, page, 0, LOSS_GARBAGE);
    store_close(open_ok(sc.store));
    s = open_ok(sc.store); /* it is remembered */
    assert_true(store_sequence(s) > sequence);
    assert_true(was_in_doubt(s));
    assert_false(is_there(s, sc.ledger.synced - 1));
    store_close(s);
    s = open_ok(sc.store);
    assert_false(was_in_doubt(s));
    store_close(s);
}

/* A file system may bring back a log that the engine had removed when power fails just then. What is in it is
 * in tables, so it may end as it likes. */
static void a_log_that_was_left_over_does_no_harm(void **state)
{
    struct scene sc;
    char path[PATH_BYTES], torn[PATH_BYTES];
    scene_begin(&sc, *state, "o40000");
    log_path(sc.dir, sc.logs[0].log, path);
    assert_true(snprintf(torn, sizeof torn, "%s/torn", sc.dir) < PATH_BYTES);
    assert_int_equal(link(path, torn), 0);
    struct store *s = open_ok(sc.store);
    assert_int_equal(put(s, bytes_str("later"), row_text(1, "v"), true), KV_OK);
    assert_int_equal(put(s, bytes_str("last"), row_text(1, "v"), true), KV_OK);
    store_close(s);
    assert_int_equal(access(path, F_OK), -1);
    assert_int_equal(link(torn, path), 0);
    assert_int_equal(truncate(path, sc.logs[0].bytes - 1), 0);
    all_synced_is_there(&sc, "a log left over", 0);
    s = open_ok(sc.store);
    struct row row;
    assert_int_equal(store_read(s, bytes_str("last"), STORE_ANY, true, &row), KV_OK);
    assert_false(row_is_absent(&row));
    store_close(s);
}

/* A few bytes short, or a whole record: the younger log says that there was more. */
static void an_older_log_that_is_short_is_refused(void **state)
{
    struct scene sc;
    char path[PATH_BYTES];
    scene_begin(&sc, *state, "t0");
    log_path(sc.dir, sc.logs[0].log, path);
    for (off_t cut = 1; cut < 10000; cut = cut * 3 + 1) {
        scene_again(&sc);
        assert_int_equal(truncate(path, synced_bytes(&sc.ledger, sc.logs[0].log) - cut), 0);
        open_refused(sc.store, KV_E_CORRUPT, "lacks synced writes");
    }
}

/* The last value is full of records of the log which say that all before them was synced. Of the log's own
 * record around them the beginning is lost: the search for the next one must not find those. */
static void no_value_passes_for_a_record(void **state)
{
    struct scene sc;
    char path[PATH_BYTES];
    scene_begin(&sc, *state, "f0");
    log_path(sc.dir, sc.logs[0].log, path);
    off_t synced = synced_bytes(&sc.ledger, sc.logs[0].log);
    for (off_t lost = 1; lost < 200; lost += 20) {
        uint8_t zeros[200] = {0};
        scene_again(&sc);
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        assert_int_equal(pwrite(fd, zeros, (size_t)lost, synced), lost);
        close(fd);
        all_synced_is_there(&sc, "a forged record", lost);
    }
}

int main(int argc, char **argv)
{
    if (argc == 3)
        return write_and_die(argv[1], argv[2]);
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(a_write_that_was_never_acknowledged_may_be_lost_in_part),
        CASE(an_unsynced_end_may_begin_in_an_older_log),
        CASE(a_few_zeros_may_be_left_in_an_older_log),
        CASE(garbage_may_replace_the_zeros_of_an_older_log),
        CASE(any_power_cut_keeps_what_was_synced),
        CASE(a_lost_page_of_what_was_synced_is_refused),
        CASE(a_garbled_end_leaves_the_store_in_doubt),
        CASE(a_log_that_was_left_over_does_no_harm),
        CASE(an_older_log_that_is_short_is_refused),
        CASE(no_value_passes_for_a_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
