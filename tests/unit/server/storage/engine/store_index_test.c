/* Random histories on RocksDB, after whose steps the index must answer as the tables do (index_oracle.h). They have every kind of
 * row, and restarts, kills, power cuts, damage, full disks and ring changes, at any stage of the build.
 *
 * In the planted-bug build, $KV_BUG names the bug of MUTANT_INDEX_TABLE that is awake. */
#include "unit/server/storage/engine/index_oracle.h"

#include "base/mutant_table.h"
#include "unit/mergeable.h"
#include "unit/rounds.h"
#include "unit/seeds.h"
#include "unit/wrapped.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    KEYS = 2400,
    HOT_KEYS = 6,
    KEY_BYTES = 80,
    BATCH_MAX = 60,
    STEPS = 120,
    SEEDS = 8,
    LARGE_BYTES = 5000
};

static const char *const PREFIXES[] = {"a/", "a/b", "\xff\xff", "crowd/", "", "a", "a/1", "\xff", "none"};

static struct bytes keys[KEYS];

struct history {
    struct prng prng;
    struct store *store;
    const char *top;
    char dir[PATH_BYTES];
    uint32_t copies;
    uint64_t now_hlc, origin;
    bool locks;        /* Without locks, a listing announces the exact time of the next expiry. */
    uint32_t compared; /* How often a complete index was compared. */
};

static uint32_t below(struct history *h, uint64_t bound)
{
    return (uint32_t)prng_below(&h->prng, bound);
}

/* ---- The disk. It is full after `writes_left` more writes, and a sync takes no time. */

static atomic_long writes_left = LONG_MAX;

#define INTERPOSE __attribute__((visibility("default")))

INTERPOSE ssize_t write(int fd, const void *buf, size_t n)
{
    if (fd <= STDERR_FILENO || writes_left-- > 0)
        return syscall(SYS_write, fd, buf, n);
    errno = ENOSPC;
    return -1;
}

INTERPOSE int fdatasync(int fildes)
{
    return 0;
}

INTERPOSE int fsync(int fd)
{
    return 0;
}

static void expect_written(int status)
{
    if (status != KV_OK && status != KV_E_AGAIN && (status != KV_E_FULL || writes_left >= 0))
        fail_msg("a write has failed with %s: %s", kv_error_word(status), store_last_error());
}

/* ---- Keys and rows */

/* A quarter of the keys crowd into the first and the last bucket, and some keys are pages. */
static void make_keys(void)
{
    static char texts[KEYS][KEY_BYTES];
    for (uint32_t i = 0, number = 0; i < KEYS; number++) {
        memset(texts[i], 0, KEY_BYTES);
        size_t len = (size_t)snprintf(texts[i], KEY_BYTES, "%s%u", PREFIXES[i % 4], number);
        if (i % 7 == 0)
            memcpy(texts[i] + len, PAGE_MARKER, sizeof PAGE_MARKER);
        keys[i] = bytes_of(texts[i], len + (i % 7 == 0 ? PAGE_SUFFIX_BYTES : 0));
        i += i % 4 != 3 || (token_partition(key_token(keys[i]), INDEX_BUCKETS) + 1) % INDEX_BUCKETS < 2;
    }
}

/* Rows arrive out of order, and no two have the same time. */
static uint64_t next_hlc(struct history *h)
{
    return h->now_hlc - hlc_from_ms(below(h, 2) ? below(h, 200000) : 0) + 4 * ++h->origin;
}

static struct row plain_row(struct history *h, uint64_t hlc)
{
    static const uint8_t VALUE[LARGE_BYTES];
    if (below(h, 6) == 0)
        return tombstone(hlc);
    struct row row = row_of(hlc, VALUE, below(h, 30) ? below(h, 90) : LARGE_BYTES);
    if (below(h, 2) == 0)
        row.expires_hlc = hlc_add_ms(hlc, below(h, below(h, 2) ? 100000 : 2000000));
    return row;
}

/* A third of the keys stay plain, a third also take rounds, and the rest also take mergeable rows. */
static struct row random_row(struct history *h, uint32_t key)
{
    uint64_t hlc = next_hlc(h);
    struct row set = row_absent();
    switch (below(h, 2 + key % 3 * 3)) {
    case 2: return guarded_row(plain_row(h, hlc));
    case 3: return guarded_row(wrap_row(plain_row(h, hlc - 1), NULL, hlc));
    case 4:
        return guarded_row(
            wrap_row(below(h, 2) ? plain_row(h, hlc - 1) : set, h->locks ? &SOME_LOCK : NULL, hlc));
    case 5: return counter_of(1 + below(h, 3), hlc, 1);
    case 6: return deleted_counter_of(1 + below(h, 3), hlc);
    case 7: change_set(&set, CAUSAL_ADD, "member", 1 + below(h, 3), hlc); return set;
    default: return plain_row(h, hlc);
    }
}

static struct row stored(struct history *h, struct bytes key)
{
    struct row row;
    (void)store_read(h->store, key, STORE_ANY, false, &row);
    return row;
}

/* ---- Changes */

/* Some rows come from a replica that has dropped the payload of the stored row. */
static void write_rows(struct history *h)
{
    struct store_put puts[BATCH_MAX] = {0};
    uint32_t count = 1 + below(h, BATCH_MAX);
    uint64_t sequence;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t key = below(h, below(h, 4) ? KEYS : HOT_KEYS);
        struct row old = below(h, 10) == 0 && key % 3 == 0 ? stored(h, keys[key]) : row_absent();
        puts[i] = (struct store_put){.key = keys[key],
                                     .row = row_without_expired_payload(&old, UINT64_MAX),
                                     .hint_count = below(h, 8) == 0,
                                     .hints = {7}};
        if (row_is_absent(&puts[i].row))
            puts[i].row = random_row(h, key);
        row_release(&old);
    }
    expect_written(store_write(h->store, puts, count, false, &sequence));
    for (uint32_t i = 0; i < count; i++)
        row_release(&puts[i].row);
}

static void remove_row(struct history *h, struct bytes key, bool hands_off)
{
    struct row row = stored(h, key);
    uint32_t deleted;
    if (hands_off)
        expect_written(store_hint_done(h->store, 7, key, row.stamp, HANDOFF_FALLBACK));
    else
        expect_written(store_delete(h->store, &(struct row_version){key, row.stamp}, 1, false, &deleted));
    row_release(&row);
}

static void collect(struct history *h)
{
    struct row tombstones[BATCH_MAX];
    expect_written(
        store_expire(h->store, keys + below(h, KEYS - BATCH_MAX), BATCH_MAX, h->now_hlc, tombstones));
    for (uint32_t i = 0; i < 20; i++)
        remove_row(h, keys[below(h, KEYS)], i % 4);
}

/* To a store, a ring change is a range whose rows are all deleted, or arrive together. */
static void change_ring(struct history *h)
{
    static struct store_put puts[KEYS];
    uint32_t range = below(h, 4), count = 0;
    bool gains = below(h, 3);
    uint64_t sequence;
    for (uint32_t i = 0; i < KEYS; i++) {
        if (token_partition(key_token(keys[i]), 4) != range)
            continue;
        if (gains)
            puts[count++] = (struct store_put){.key = keys[i], .row = random_row(h, i)};
        else
            remove_row(h, keys[i], false);
    }
    if (count)
        expect_written(store_write(h->store, puts, count, false, &sequence));
    while (count > 0)
        row_release(&puts[--count].row);
}

static void change(struct history *h)
{
    uint32_t choice = below(h, 60);
    if (choice < 36)
        write_rows(h);
    else if (choice < 42)
        collect(h);
    else if (choice < 43)
        change_ring(h);
    else
        expect_written(store_index_step(h->store, choice < 44 ? INDEX_DROP : INDEX_BUILD, h->now_hlc));
    h->now_hlc = hlc_add_ms(h->now_hlc, below(h, 8000));
}

/* ---- Faults */

/* A flush would fail with a compaction's error, which the write clears. */
static void write_and_flush(struct history *h)
{
    struct store *s = h->store;
    write_rows(h);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    for (enum family f = FAMILY_DATA; f < FAMILY_COUNT; f++) {
        char *error = NULL;
        if (s->families[f])
            rocksdb_flush_cf(s->db, options, s->families[f], &error);
        assert_null(error);
    }
    rocksdb_flushoptions_destroy(options);
}

static void open_store(struct history *h)
{
    char error[STORE_ERROR_MAX];
    struct store_options options = {.create = true, .journal_bytes = 16384, .prefers_index = true};
    if (store_open(h->dir, &options, &h->store, error) != KV_OK)
        fail_msg("%s", error);
}

static void next_dir(struct history *h)
{
    assert_true(snprintf(h->dir, sizeof h->dir, "%s/%llu.%u", h->top, (unsigned long long)seed,
                         h->copies++ % 2) < PATH_BYTES);
}

/* Leaves in `dir` the files as a killed process would. */
static void kill_store(struct history *h)
{
    rocksdb_cancel_all_background_work(h->store->db, 1);
    next_dir(h);
    copy_dir(h->store->dir, h->dir);
    h->store->refused = true;
    store_close(h->store);
}

static off_t newest_log(const struct history *h, char path[PATH_BYTES])
{
    int dir = open(h->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_true(snprintf(path, PATH_BYTES, "%s/%06llu.log", h->dir, (unsigned long long)log_newest(dir)) <
                PATH_BYTES);
    close(dir);
    return file_size(path);
}

/* The flush begins a new log, of which nothing is synced. */
static void cut_power(struct history *h)
{
    char path[PATH_BYTES];
    write_and_flush(h);
    for (uint32_t i = 0; i < 6; i++)
        change(h);
    kill_store(h);
    off_t size = newest_log(h, path);
    assert_int_equal(truncate(path, below(h, (uint64_t)size + 1)), 0);
    open_store(h);
}

static void fill_disk(struct history *h)
{
    writes_left = below(h, 12);
    if (below(h, 3) == 0)
        expect_written(store_index_step(h->store, INDEX_DROP, h->now_hlc));
    while (!h->store->refused)
        change(h);
    rocksdb_cancel_all_background_work(h->store->db, 1);
    writes_left = LONG_MAX;
    assert_int_equal(store_recover(h->store), KV_OK);
}

static bool count_nothing(const struct walk *w, void *arg)
{
    return true;
}

static void mend(struct store *s)
{
    struct store_mended mended;
    while (store_damaged(s))
        expect_written(store_mend(s, &mended));
}

static void damage_table(struct history *h)
{
    static const enum family FAMILIES[] = {FAMILY_DATA, FAMILY_INDEX, FAMILY_DUE, FAMILY_JOURNAL};
    enum family family = FAMILIES[below(h, 4)];
    char name[KEY_BYTES] = "", path[PATH_BYTES];
    write_and_flush(h);
    rocksdb_cancel_all_background_work(h->store->db, 1);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(h->store->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        if (family_named(rocksdb_livefiles_column_family_name(files, i)) == family)
            (void)snprintf(name, sizeof name, "%s", rocksdb_livefiles_name(files, i));
    rocksdb_livefiles_destroy(files);
    kill_store(h);
    assert_true(snprintf(path, sizeof path, "%s%s", h->dir, name) < PATH_BYTES);
    if (name[0])
        flip_bit(path, file_size(path) > 8192 ? below(h, (uint64_t)file_size(path) / 2) : 0, 3);
    open_store(h);
    if (family == FAMILY_INDEX) /* The tables answer when the listing meets the damage. */
        compare_listing(h->store, "a scan of a damaged index", (struct listing){.scans = true});
    if (below(h, 2) && h->store->families[family]) /* The error of a compaction outlasts the damaged table. */
        rocksdb_compact_range_cf(h->store->db, h->store->families[family], NULL, 0, NULL, 0);
    (void)family_pass(h->store, family, NULL, count_nothing, NULL);
    mend(h->store);
}

static void close_gaps(struct history *h)
{
    struct gaps gaps;
    write_rows(h); /* This write clears a compaction's error. */
    assert_int_equal(
        store_gap_close(h->store, store_gaps(h->store, &gaps), (struct token_run){0, UINT64_MAX}), KV_OK);
}

static void fault(struct history *h)
{
    switch (below(h, 7)) {
    case 0:
        store_close(h->store);
        open_store(h);
        break;
    case 1:
        kill_store(h);
        open_store(h);
        break;
    case 2: cut_power(h); break;
    case 3: fill_disk(h); break;
    case 4: damage_table(h); break;
    default: close_gaps(h);
    }
}

/* ---- Comparing */

static struct store_run random_run(struct history *h)
{
    struct store_run run = {.limit = below(h, 2) ? 5 + below(h, 30) : 0, .gaps = below(h, 2)};
    struct bytes key = keys[below(h, KEYS)];
    if (below(h, 3) == 0)
        run.after = (struct cursor){key_token(key), key};
    if (below(h, 3) == 0)
        run.until_token = run.after.token + 1 + prng_below(&h->prng, UINT64_MAX - run.after.token);
    return run;
}

static void step_until_done(struct store *s, enum index_goal goal, uint64_t now_hlc)
{
    int status;
    while ((status = store_index_step(s, goal, now_hlc)) == KV_E_AGAIN)
        continue;
    assert_int_equal(status, KV_OK);
}

static void compare(struct history *h)
{
    static struct totals totals;
    struct store *s = h->store;
    struct store_run run = random_run(h);
    compare_load(s, (struct token_run){run.after.token, run.until_token - 1}, (size_t)below(h, 3) * 50);
    run.filter.kind = FILTER_LOCKED;
    run.headers = true;
    compare_listing(s, "the locks", (struct listing){.run = run});
    for (uint32_t i = 0; i < 3; i++) {
        run = random_run(h);
        run.prefix = bytes_str(PREFIXES[below(h, sizeof PREFIXES / sizeof *PREFIXES)]);
        run.keys = (enum key_class)below(h, 3);
        run.headers = i == 1;
        compare_listing(s, "a prefix", (struct listing){.run = run, .scans = i == 0});
    }
    total_tables(s, h->now_hlc, &totals);
    for (uint32_t i = 0; i < 40; i++) {
        struct bytes key = keys[i < HOT_KEYS ? i : below(h, KEYS)];
        compare_header(s, key);
        compare_tree(s, &totals, token_partition(key_token(key), ORACLE_PARTITIONS), below(h, 8) == 0);
    }
    compare_census(s, &totals);
    for (uint32_t pass = 0; pass < 2; pass++) { /* The first pass may have begun before the last writes. */
        h->now_hlc = hlc_add_ms(h->now_hlc, 5000);
        step_until_done(s, INDEX_KEEP, h->now_hlc);
    }
    compare_garbage(s, random_run(h), h->now_hlc);
    compare_dead_census(s, &totals);
    assert_false(store_damaged(s));
    h->compared += store_index_status(s).state == INDEX_READY;
}

static void run_history(struct history *h)
{
    next_dir(h);
    open_store(h);
    for (uint32_t i = 0; i < 100; i++)
        write_rows(h);
    for (uint32_t step = 0; step < STEPS; step++) {
        change(h);
        if (below(h, 10) == 0)
            fault(h);
        if (below(h, 10) == 0)
            compare(h);
    }
    step_until_done(h->store, INDEX_BUILD, h->now_hlc);
    compare(h);
    assert_true(h->compared > 0);
    store_close(h->store);
}

static void the_index_answers_as_the_tables_do(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        struct history h = {.top = *state, .now_hlc = hlc_from_ms(UINT64_C(1000000000)), .locks = seed % 3};
        prng_init(&h.prng, seed);
        run_history(&h);
        assert_int_equal(scratch_teardown(state) || scratch_setup(state), 0);
    }
}

static int end_histories(void **state)
{
    writes_left = LONG_MAX;
    return tell_seed(state) || scratch_teardown(state);
}

static void wake_bug(const char *name)
{
#ifdef MUTANTS
#define WAKE(bug, text) mutant_awake = name && strcmp(name, #bug) == 0 ? MUTANT_##bug : mutant_awake;
    MUTANT_INDEX_TABLE(WAKE)
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_index_answers_as_the_tables_do, scratch_setup, end_histories),
    };
    take_seeds(argc, argv, rounds_of(SEEDS));
    wake_bug(getenv("KV_BUG"));
    make_keys();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
