/* Rows that wait in the sorter are rows of the store like any other: for every kind of reader, after a crash, and
 * while they leave it. */
#include "unit/server/storage/engine/store_support.h"

#include "base/prng.h"
#include "server/storage/engine/engine.h"
#include "unit/rounds.h"
#include "unit/seeds.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { KEYS = 400, BATCH_MAX = 40 };

static char names[KEYS][KEY_TEXT_BYTES];

static struct bytes key_of(uint32_t key)
{
    return bytes_str(names[key]);
}

static uint32_t number_of(struct bytes key)
{
    char text[KEY_TEXT_BYTES] = "";
    memcpy(text, key.data, key.len);
    return (uint32_t)strtoul(text + strlen("key-"), NULL, 10);
}

/* Its value follows from its stamp; one in sixteen is too long for the journal. */
static struct row version(uint64_t hlc)
{
    char value[700];
    size_t len = hlc % 16 ? hlc % 100 : sizeof value;
    memset(value, (int)hlc, len);
    return row_of(hlc, value, len);
}

static void is_version(struct row *row, uint64_t hlc)
{
    struct row wanted = hlc ? version(hlc) : row_absent();
    assert_int_equal(row->stamp.hlc, hlc);
    assert_true(bytes_eq(blob_bytes(row->payload), blob_bytes(wanted.payload)));
    row_release(&wanted);
    row_release(row);
}

static void write_versions(struct store *s, const uint32_t *keys, const uint64_t *hlcs, uint32_t count)
{
    struct store_put puts[BATCH_MAX] = {0};
    uint64_t sequence;
    for (uint32_t i = 0; i < count; i++)
        puts[i] = (struct store_put){.key = key_of(keys[i]), .row = version(hlcs[i])};
    assert_int_equal(store_write(s, puts, count, false, &sequence), KV_OK);
    for (uint32_t i = 0; i < count; i++)
        row_release(&puts[i].row);
}

static void take_away(struct store *s, uint32_t key, uint64_t hlc)
{
    uint32_t deleted;
    assert_int_equal(store_delete(s, &(struct row_version){key_of(key), {hlc, 1}}, 1, false, &deleted),
                     KV_OK);
    assert_int_equal(deleted, 1);
}

static void write_all_keys(struct store *s, uint64_t hlc)
{
    for (uint32_t key = 0; key < KEYS; key += 4)
        write_versions(s, (uint32_t[]){key, key + 1, key + 2, key + 3}, (uint64_t[]){hlc, hlc, hlc, hlc}, 4);
}

/* The stamps of all keys, by pages of `limit` rows; 0: it has none. */
static void scan(struct store *s, uint32_t limit, uint64_t found[KEYS])
{
    struct store_run run = {.limit = limit};
    struct arena arena;
    uint8_t last[KEY_TEXT_BYTES];
    uint64_t token = 0;
    memset(found, 0, KEYS * sizeof *found);
    arena_init(&arena, 4 << 20);
    for (bool done = false; !done; arena_reset(&arena)) {
        struct page_entry *entries;
        struct cursor next;
        uint32_t count;
        assert_int_equal(store_rows(s, &run, &arena, &entries, &count, &next, &done), KV_OK);
        for (uint32_t i = 0; i < count; i++) {
            assert_true(key_token(entries[i].key) > token);
            token = key_token(entries[i].key);
            found[number_of(entries[i].key)] = entries[i].row.stamp.hlc;
            is_version(&entries[i].row, entries[i].row.stamp.hlc);
        }
        if (next.key.len)
            memcpy(last, next.key.data, next.key.len);
        run.after = (struct cursor){next.token, bytes_of(last, next.key.len)};
    }
    arena_deinit(&arena);
}

/* ---- against an array of stamps */

struct model {
    struct store *store;
    struct prng prng;
    uint64_t hlcs[KEYS];
};

struct each {
    struct token_run run;
    uint64_t found[KEYS];
};

static int visit(void *arg, uint64_t token, const struct packed_row *row)
{
    struct each *e = arg;
    assert_true(token >= e->run.first && token <= e->run.last);
    e->found[number_of(row->key)] = row->row.stamp.hlc;
    return KV_OK;
}

static void compare(struct model *m)
{
    uint64_t found[KEYS], rows, wanted = 0, first = prng_u64(&m->prng);
    struct each each = {.run = {first, first + prng_below(&m->prng, UINT64_MAX - first)}};
    scan(m->store, 1 + (uint32_t)prng_below(&m->prng, KEYS), found);
    assert_memory_equal(found, m->hlcs, sizeof found);
    assert_int_equal(store_each(m->store, each.run, visit, &each), KV_OK);
    for (uint32_t key = 0; key < KEYS; key++) {
        uint64_t token = key_token(key_of(key));
        struct row row;
        assert_int_equal(store_read(m->store, key_of(key), STORE_ANY, false, &row), KV_OK);
        is_version(&row, m->hlcs[key]);
        assert_int_equal(each.found[key], token >= first && token <= each.run.last ? m->hlcs[key] : 0);
        wanted += m->hlcs[key] != 0;
    }
    assert_int_equal(store_count_rows(m->store, NULL, &rows), KV_OK);
    assert_int_equal(rows, wanted);
    check_trees(m->store);
}

/* Stamps come in any order, and some keys again and again. */
static void write_some(struct model *m, uint64_t step)
{
    uint32_t keys[BATCH_MAX], count = 1 + (uint32_t)prng_below(&m->prng, BATCH_MAX);
    uint64_t hlcs[BATCH_MAX];
    for (uint32_t i = 0; i < count; i++) {
        keys[i] = (uint32_t)prng_below(&m->prng, prng_below(&m->prng, 4) ? KEYS : 3);
        hlcs[i] = 1 + step * 10 + prng_below(&m->prng, 500);
        m->hlcs[keys[i]] = hlcs[i] > m->hlcs[keys[i]] ? hlcs[i] : m->hlcs[keys[i]];
    }
    write_versions(m->store, keys, hlcs, count);
}

static void every_reader_sees_what_was_written(void **state)
{
    uint32_t waited = 0, replayed = 0, gone = 0;
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        char dir[PATH_BYTES];
        snprintf(dir, sizeof dir, "%s/%llu", (char *)*state, (unsigned long long)seed);
        struct model m = {.store = open_ok(dir)};
        prng_init(&m.prng, seed);
        for (uint64_t step = 0; step < 400; step++) {
            uint32_t what = (uint32_t)prng_below(&m.prng, 100), key = (uint32_t)prng_below(&m.prng, KEYS);
            if (what < 80) {
                write_some(&m, step);
            } else if (what < 88 && m.hlcs[key]) {
                uint32_t before = m.store->sorter.rows;
                take_away(m.store, key, m.hlcs[key]);
                m.hlcs[key] = 0;
                gone += m.store->sorter.rows < before;
            } else if (what == 88) {
                flush_rows(m.store);
            } else if (what == 89 || what == 90) { /* as after a crash: the log is replayed */
                uint32_t before = m.store->sorter.rows;
                m.store->refused = true;
                assert_int_equal(engine_reopen(m.store), KV_OK);
                assert_int_equal(m.store->sorter.rows, before);
                replayed += before > 0;
            } else if (what == 91 && step % 2) {
                store_close(m.store);
                m.store = open_ok(dir);
            } else {
                compare(&m);
                waited += m.store->sorter.rows > 0;
            }
        }
        compare(&m);
        store_close(m.store);
    }
    assert_true(waited > 10 * runs && replayed > runs && gone > runs);
}

/* ---- beside the writer */

struct race {
    struct store *store;
    atomic_uint_least64_t written; /* every key has a version as new as this, or none if it is an odd one */
    atomic_bool over;
    atomic_uint rounds, wrong;
};

/* Odd keys lose against a later version that was written first, and are then taken away: ODD_OLD is never their row. */
enum { ODD_OLD = 1, ODD_NEW = 16 };

static bool is_right(uint32_t key, uint64_t hlc, uint64_t least)
{
    return key % 2 ? hlc != ODD_OLD : hlc >= least;
}

static void *read_on(void *arg)
{
    struct race *r = arg;
    for (; !r->over; r->rounds++) {
        uint64_t least = r->written;
        struct each each = {.run = {0, UINT64_MAX}};
        r->wrong += store_each(r->store, each.run, visit, &each) != KV_OK;
        for (uint32_t key = 0; key < KEYS; key++) {
            struct row row;
            r->wrong += store_read(r->store, key_of(key), STORE_ANY, true, &row) != KV_OK;
            r->wrong += !is_right(key, row.stamp.hlc, least);
            r->wrong += key % 2 == 0 && !is_right(key, each.found[key], least);
        }
    }
    return NULL;
}

static void readers_miss_no_row_that_leaves_the_sorter(void **state)
{
    struct race r = {.store = open_ok(*state)};
    pthread_t readers[3];
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, read_on, &r), 0);
    for (uint64_t hlc = 17; hlc < rounds_of(4000) || r.rounds < 100; hlc += 2) {
        for (uint32_t key = 0; key < KEYS; key += 8)
            write_versions(r.store, (uint32_t[]){key, key + 2, key + 4, key + 6},
                           (uint64_t[]){hlc, hlc, hlc, hlc}, 4);
        r.written = hlc;
        uint32_t odd = (uint32_t)(hlc % KEYS);
        write_versions(r.store, &odd, (uint64_t[]){ODD_NEW}, 1);
        write_versions(r.store, (uint32_t[]){odd, 0, 2}, (uint64_t[]){ODD_OLD, hlc, hlc}, 3);
        take_away(r.store, odd, ODD_NEW);
    }
    r.over = true;
    for (size_t i = 0; i < 3; i++)
        pthread_join(readers[i], NULL);
    assert_int_equal(r.wrong, 0);
    store_close(r.store);
}

/* Happens once, between a reader's look at the sorter and that at the engine. */
static struct store *overtaken;

__attribute__((visibility("default"))) rocksdb_pinnableslice_t *
rocksdb_get_pinned_cf(rocksdb_t *db, const rocksdb_readoptions_t *options,
                      rocksdb_column_family_handle_t *family, const char *key, size_t len, char **error)
{
    __typeof__(rocksdb_get_pinned_cf) *get;
    struct store *s = overtaken;
    if (s) {
        overtaken = NULL;
        take_away(s, 1, ODD_NEW);
    }
    *(void **)&get = dlsym(RTLD_NEXT, "rocksdb_get_pinned_cf");
    return get(db, options, family, key, len, error);
}

static void a_loser_in_the_sorter_does_not_outlive_the_row_that_is_taken_away(void **state)
{
    struct store *s = open_ok(*state);
    struct row row;
    write_all_keys(s, 2);
    write_versions(s, (uint32_t[]){1}, (uint64_t[]){ODD_NEW}, 1);
    write_versions(s, (uint32_t[]){1, 0, 2, 4}, (uint64_t[]){3, 3, 3, 3}, 4);
    assert_int_equal(sorter_get(&s->sorter, key_token(key_of(1)), key_of(1), true, &row), KV_OK);
    assert_int_equal(row.stamp.hlc, 3);
    overtaken = s;
    assert_int_equal(store_read(s, key_of(1), STORE_ANY, true, &row), KV_OK);
    assert_true(!overtaken && row_is_absent(&row));
    store_close(s);
}

/* ---- on disk */

static void flush_journal(struct store *s)
{
    char *error = NULL; /* of a compaction that has met damage: the next write is told, too */
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flush_cf(s->db, options, s->families[FAMILY_JOURNAL], &error);
    rocksdb_flushoptions_destroy(options);
    rocksdb_free(error);
}

static int write_and_die(const char *dir)
{
    struct store *s = open_ok(dir);
    write_all_keys(s, 17);
    write_all_keys(s, 18);
    check_trees(s);
    flush_journal(s);
    _exit(s->sorter.rows == 0);
}

static bool has_journal(const char *dir)
{
    size_t count;
    char *error = NULL;
    bool has = false;
    rocksdb_options_t *options = rocksdb_options_create();
    char **families = rocksdb_list_column_families(options, dir, &count, &error);
    assert_null(error);
    for (size_t i = 0; i < count; i++)
        has |= family_named(families[i]) == FAMILY_JOURNAL;
    rocksdb_list_column_families_destroy(families, count);
    rocksdb_options_destroy(options);
    return has;
}

static void a_clean_stop_leaves_a_store_that_earlier_releases_know(void **state)
{
    uint64_t found[KEYS];
    assert_int_equal(run_self("die", *state), 0);
    assert_true(has_journal(*state));
    for (int start = 0; start < 2; start++) {
        struct store *s = open_ok(*state);
        scan(s, KEYS, found);
        for (uint32_t key = 0; key < KEYS; key++)
            assert_int_equal(found[key], 18);
        store_close(s);
        assert_false(has_journal(*state));
    }
}

static void a_damaged_journal_is_a_gap_and_not_an_older_row(void **state)
{
    char table[PATH_BYTES];
    struct gaps gaps;
    struct row row;
    assert_int_equal(run_self("die", *state), 0);
    find_file(*state, ".sst", table); /* the only one */
    flip_bit(table, 100, 0);
    for (int start = 0; start < 2; start++) {
        struct store *s = open_ok(*state);
        for (uint32_t key = 0; key < KEYS; key++) {
            assert_int_equal(store_read(s, key_of(key), STORE_ANY, true, &row), KV_E_CORRUPT);
            row_release(&row);
        }
        if (start == 1) {
            assert_int_equal(store_gap_close(s, store_gaps(s, &gaps), (struct token_run){0, UINT64_MAX}),
                             KV_OK);
            check_trees(s); /* no hash counts a row that is gone */
        }
        store_close(s);
    }
}

static void damage_that_is_met_while_the_store_runs_loses_nothing(void **state)
{
    char table[PATH_BYTES];
    uint64_t found[KEYS], hlc = 17;
    struct store_mended mended;
    struct gaps gaps;
    struct store *s = open_ok(*state);
    write_all_keys(s, hlc);
    flush_journal(s);
    find_file(*state, ".sst", table);
    flip_bit(table, 100, 0);
    for (hlc += 16; !store_damaged(s); hlc += 16) { /* until the engine compacts it */
        flush_journal(s);
        write_all_keys(s, hlc);
        assert_true(hlc < 100000);
    }
    assert_int_equal(store_mend(s, &mended), KV_OK);
    assert_false(store_damaged(s));
    scan(s, KEYS, found);
    for (uint32_t key = 0; key < KEYS; key++)
        assert_int_equal(found[key], hlc - 16);
    write_all_keys(s, hlc);
    assert_true(s->sorter.rows > 0);
    store_close(s);
    s = open_ok(*state);
    scan(s, KEYS, found);
    for (uint32_t key = 0; key < KEYS; key++)
        assert_int_equal(found[key], hlc);
    (void)store_gaps(s, &gaps);
    assert_int_equal(gaps.count, 0);
    store_close(s);
}

int main(int argc, char **argv)
{
    for (uint32_t key = 0; key < KEYS; key++)
        key_number(key, names[key]);
    if (argc == 3 && strcmp(argv[1], "die") == 0)
        return write_and_die(argv[2]);
    take_seeds(argc, argv, rounds_of(12));
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(every_reader_sees_what_was_written),
        CASE(readers_miss_no_row_that_leaves_the_sorter),
        CASE(a_loser_in_the_sorter_does_not_outlive_the_row_that_is_taken_away),
        CASE(a_clean_stop_leaves_a_store_that_earlier_releases_know),
        CASE(a_damaged_journal_is_a_gap_and_not_an_older_row),
        CASE(damage_that_is_met_while_the_store_runs_loses_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, tell_seed);
}
