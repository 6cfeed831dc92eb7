/* A row cache that has room for the keys, but not for the values of any kind of row. Its listings and hashes must equal those of
 * the store, and must read only the rows that they return. */
#include <stdlib.h>

#include "unit/mergeable.h"
#include "unit/rounds.h"
#include "unit/seeds.h"
#include "unit/server/shell/uv_support.h"
#include "unit/wrapped.h"

#include "base/prng.h"
#include "server/storage/thread/memory.h"
#include "server/storage/thread/storage_state.h"

enum { KINDS = 7, VALUE_BYTES = 5000 };

static struct prng prng;
static uint64_t next_hlc;

static struct row row_of_kind(uint32_t kind)
{
    char value[VALUE_BYTES + 1] = "";
    uint64_t hlc = next_hlc += 10;
    memset(value, 'a' + (int)(hlc / 10 % 26), VALUE_BYTES);
    struct row row = row_absent();
    switch (kind) {
    case 0: return visible_row(value, hlc);
    case 1: return guarded_row(unlocked_row(value, hlc, hlc + 1));
    case 2: return guarded_row(locked_row(value, hlc, hlc + 1));
    case 3:
        change_set(&row, CAUSAL_ADD, value + VALUE_BYTES - 1000, 1 + (uint32_t)(hlc / 10 % 5), hlc);
        break;
    case 4: return counter_of(1 + (uint32_t)(hlc / 10 % 5), hlc, 1);
    case 5: return plain_tombstone(hlc);
    default: row = visible_row(value, hlc); row.expires_hlc = hlc + 1000;
    }
    return row;
}

static void run_job(struct effect *e)
{
    t.count = 0;
    assert_int_equal(storage_submit(t.storage, e), KV_OK);
    wait_for(1);
}

static void write_kind(const char *prefix, uint32_t number, uint32_t kind)
{
    char key[32];
    snprintf(key, sizeof key, "%s%u", prefix, number);
    run_job(
        &(struct effect){.type = EF_STORE_WRITE, .write = {.key = bytes_str(key), .row = row_of_kind(kind)}});
    assert_int_equal(t.status[0], KV_OK);
}

static void load_keys(void)
{
    storage_use_memory(t.storage, 64 << 20);
    while (storage_counters(t.storage).rows_loading)
        storage_turn();
}

static void strip_values(void)
{
    struct rows *rows = &t.storage->rows;
    size_t limit_bytes = rows->limit_bytes;
    rows->limit_bytes = (rows->bytes - rows->value_bytes) * 3 / 2;
    while (rows_sweep(rows))
        ;
    rows->limit_bytes = limit_bytes;
    assert_int_equal(rows->complete, ROWS_SEGMENTS);
}

/* ---- Listings, as bytes that can be compared ---- */

static struct listing {
    struct buf rows, key;
    uint64_t token;
    bool done;
} listing;

static void append_entries(struct buf *out, const struct page_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint8_t header[ROW_HEADER_BYTES + 1] = {[ROW_HEADER_BYTES] = entries[i].row.under_lock};
        row_encode_header(&entries[i].row, header);
        assert_int_equal(buf_append(out, entries[i].key), KV_OK);
        assert_int_equal(buf_append(out, bytes_of(header, sizeof header)), KV_OK);
        assert_int_equal(buf_append(out, blob_bytes(entries[i].row.payload)), KV_OK);
    }
}

static void hear_page(const struct event *e)
{
    assert_int_equal(e->page.status, KV_OK);
    append_entries(&listing.rows, e->page.entries, e->page.count);
    assert_int_equal(buf_set(&listing.key, e->page.next.key), KV_OK);
    listing.token = e->page.next.token;
    listing.done = e->page.done;
}

enum question { SCAN, WATCH, DEAD_ROWS, LOCKS, QUESTIONS };

static struct store_run run_of(enum question question, const char *prefix, uint32_t limit)
{
    enum row_filter_kind filter = question == DEAD_ROWS ? FILTER_COLLECTABLE : FILTER_LOCKED;
    return (struct store_run){.prefix = bytes_str(prefix),
                              .filter.kind = question >= DEAD_ROWS ? filter : FILTER_NONE,
                              .limit = limit,
                              .headers = question != WATCH};
}

static void list_through_cache(enum question question, struct store_run run)
{
    buf_clear(&listing.rows);
    t.hear = hear_page;
    do {
        struct effect e = {.type = EF_STORE_RANGE,
                           .range = {.after = run.after, .prefix = run.prefix, .limit = run.limit}};
        if (question != SCAN)
            e = (struct effect){.type = EF_STORE_ROWS,
                                .rows = {.after = run.after,
                                         .prefix = run.prefix,
                                         .filter = run.filter,
                                         .limit = run.limit,
                                         .headers = run.headers,
                                         .listing = true}};
        run_job(&e);
        run.after = (struct cursor){listing.token, buf_bytes(&listing.key)};
    } while (!listing.done);
    t.hear = NULL;
}

static void assert_store_lists_the_same(enum question question, struct store_run run)
{
    struct buf rows = {0};
    struct arena arena = {.limit_bytes = 64u << 20};
    for (bool done = false; !done;) {
        struct page_entry *entries;
        uint32_t count;
        struct cursor next;
        assert_int_equal((question == SCAN ? store_range : store_rows)(t.store, &run, &arena, &entries,
                                                                       &count, &next, &done),
                         KV_OK);
        append_entries(&rows, entries, count);
        while (count)
            row_release(&entries[--count].row);
        run.after = next;
    }
    assert_true(bytes_eq(buf_bytes(&rows), buf_bytes(&listing.rows)));
    buf_deinit(&rows);
    arena_deinit(&arena);
}

static void hash_through_cache(void)
{
    do
        run_job(&(struct effect){.type = EF_STORE_TREE, .tree.partitions = 1});
    while (t.status[0] == KV_E_AGAIN);
}

static void assert_store_hashes_the_same(void)
{
    struct store_tree tree;
    assert_int_equal(store_tree_hash(t.store, 0, 1, true, &tree), KV_OK);
    pause_storage_thread();
    assert_int_equal(store_tree_keep(t.store, &tree), KV_OK);
    resume_storage_thread();
    assert_memory_equal(tree.hashes, t.hashes, sizeof t.hashes);
}

static void remove_key(uint32_t number)
{
    char key[32];
    struct row row;
    snprintf(key, sizeof key, "k%u", number);
    assert_int_equal(store_read(t.store, bytes_str(key), STORE_ANY, true, &row), KV_OK);
    struct row_version version = {bytes_str(key), row.stamp};
    if (!row_is_absent(&row))
        run_job(&(struct effect){.type = EF_STORE_DELETE, .remove = {.count = 1, .entries = &version}});
    row_release(&row);
}

static void random_step(void)
{
    uint32_t number = (uint32_t)prng_below(&prng, 30), dice = (uint32_t)prng_below(&prng, 20);
    if (dice < 11) {
        write_kind("k", number, (uint32_t)prng_below(&prng, KINDS));
    } else if (dice < 12) {
        remove_key(number);
    } else if (dice < 15) {
        strip_values();
    } else if (dice < 16) {
        hash_through_cache();
        assert_store_hashes_the_same();
    } else if (dice < 17 && number < 5) {
        storage_use_memory(t.storage, 64 << 20); /* The values come back while the next steps run. */
    } else {
        enum question question = (enum question)prng_below(&prng, QUESTIONS);
        struct store_run run = run_of(question, number % 2 ? "k1" : "", 1 + number);
        list_through_cache(question, run);
        assert_store_lists_the_same(question, run);
    }
    assert_int_equal(storage_counters(t.storage).rows_whole, 100);
}

static void answers_equal_those_of_the_store(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        prng_init(&prng, seed);
        storage_setup(NULL);
        close_storage();
        open_storage(SYNC_NONE);
        load_keys();
        for (int i = 0; i < 400; i++)
            random_step();
        storage_teardown(NULL);
    }
}

/* ---- Bytes read ---- */

static uint64_t bytes_read(void)
{
    return memory_sum("/proc/self/io", (const char *const[]){"rchar", NULL});
}

static void small_jobs_read_little(void **state)
{
    enum { OTHERS = 1400, LITTLE_BYTES = 40 * VALUE_BYTES };
    close_storage();
    open_storage(SYNC_NONE);
    for (uint32_t i = 0; i < OTHERS; i++)
        write_kind("other/", i, i % KINDS);
    for (uint32_t i = 0; i < KINDS; i++)
        write_kind("few/", i, i);
    hash_through_cache();
    close_storage();
    open_storage(SYNC_NONE);
    uint64_t before = bytes_read();
    load_keys();
    assert_true(bytes_read() - before > 20 * LITTLE_BYTES);
    for (enum question question = SCAN; question < QUESTIONS; question++) {
        strip_values();
        struct store_run run = run_of(question, question == WATCH ? "few/" : "", 0);
        before = bytes_read();
        list_through_cache(question, run);
        assert_true(bytes_read() - before < LITTLE_BYTES);
        assert_true(listing.rows.len > 0);
        assert_store_lists_the_same(question, run);
    }
    strip_values();
    before = bytes_read();
    for (uint32_t i = 0; i < OTHERS / 4; i++) {
        char text[32];
        struct bytes key = bytes_of(text, (size_t)snprintf(text, sizeof text, "other/%u", i));
        run_job(&(struct effect){.type = EF_STORE_HAS, .has = {1, &key}});
        assert_true(t.status[0] == KV_OK && t.has.row.hlc && t.has.locked == (i % KINDS == 2));
    }
    assert_true(bytes_read() - before < LITTLE_BYTES);
    for (uint32_t i = 0; i < KINDS; i++) /* Most of these merges lack a payload. */
        write_kind("few/", i, 4);
    before = bytes_read();
    hash_through_cache();
    assert_true(bytes_read() - before < LITTLE_BYTES);
    assert_store_hashes_the_same();
}

static void eviction_waits_for_a_query_that_relies_on_the_cache(void **state)
{
    struct bytes key = bytes_str("k0");
    load_keys();
    write_kind("k", 0, 0);
    storage_slow_disk(t.storage, 600000);
    t.count = 0;
    assert_int_equal(storage_submit(t.storage, &(struct effect){.type = EF_STORE_HAS, .has = {1, &key}}),
                     KV_OK);
    t.storage->rows.limit_bytes = 0;
    for (uint32_t i = 0; i < ROWS_SEGMENTS; i++)
        storage_turn();
    storage_slow_disk(t.storage, 0);
    wait_for(1);
    assert_true(t.status[0] == KV_OK && t.has.row.hlc);
    for (uint32_t i = 0; i < ROWS_SEGMENTS; i++)
        storage_turn();
    assert_int_equal(t.storage->rows.count, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(answers_equal_those_of_the_store, tell_seed),
        cmocka_unit_test_setup_teardown(small_jobs_read_little, storage_setup, storage_teardown),
        cmocka_unit_test_setup_teardown(eviction_waits_for_a_query_that_relies_on_the_cache, storage_setup,
                                        storage_teardown),
    };
    take_seeds(argc, argv, rounds_of(4));
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    buf_deinit(&listing.rows);
    buf_deinit(&listing.key);
    return failed;
}
