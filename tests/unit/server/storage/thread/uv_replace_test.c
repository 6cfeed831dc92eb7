/* A large row that the row cache knows to win replaces the older versions of its key. The result must equal the merge of all
 * writes, also of those that the cache has not heard of yet. */
#include <stdlib.h>

#include "unit/mergeable.h"
#include "unit/rounds.h"
#include "unit/seeds.h"
#include "unit/server/shell/uv_support.h"
#include "unit/wrapped.h"

#include "base/prng.h"
#include "server/storage/engine/engine.h"
#include "server/storage/thread/memory.h"
#include "server/storage/thread/storage_state.h"

enum { KEYS = 3, LARGE_BYTES = 20000 };

static struct row large_row(uint64_t hlc)
{
    struct bytes value = noise(LARGE_BYTES, hlc);
    struct row row = {
        .kind = ROW_REGISTER, .raw_size = LARGE_BYTES, .stamp = {hlc, 1}, .payload = blob_copy(value)};
    free((void *)value.data);
    return row;
}

static void submit_write(uint64_t key, struct row owned)
{
    char text[32];
    struct effect e = {.type = EF_STORE_WRITE, .write = {.key = key_of(key, text), .row = owned}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static void load_cache(void)
{
    storage_use_memory(t.storage, 8 << 20);
    while (storage_counters(t.storage).rows_whole < 100)
        storage_turn();
}

static void assert_stored(uint64_t key, const struct row *expected)
{
    char text[32];
    struct row row;
    assert_int_equal(store_read(t.store, key_of(key, text), STORE_ANY, false, &row), KV_OK);
    assert_same_row(&row, expected);
    row_release(&row);
}

static struct row random_row(struct prng *prng, uint64_t hlc)
{
    switch (prng_below(prng, 8)) {
    case 0: return visible_row("small", hlc);
    case 1: return guarded_row(locked_row("locked", hlc - 1, hlc));
    case 2: return guarded_row(large_row(hlc));
    default: return large_row(hlc);
    }
}

/* Each round's writes are in flight together, in one batch or in several, and their stamps are out of order. */
static void the_store_holds_the_merge_of_all_writes(void **state)
{
    enum { WRITES = 7 };
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        struct prng prng;
        struct row merged[KEYS] = {{0}};
        prng_init(&prng, seed);
        storage_setup(NULL);
        close_storage();
        open_storage(SYNC_NONE);
        load_cache();
        storage_slow_disk(t.storage, 1); /* The other thread writes. */
        for (uint64_t round = 1; round <= 40; round++) {
            uint64_t stride = 1 + prng_below(&prng, WRITES - 1);
            for (uint64_t i = 1; i <= WRITES; i++) {
                uint64_t key = prng_below(&prng, KEYS);
                struct row row = random_row(&prng, 100 * round + 10 * (i * stride % WRITES));
                assert_int_equal(row_merge(&merged[key], &row, NULL), KV_OK);
                submit_write(key, row);
                if (prng_below(&prng, 2))
                    storage_turn();
            }
            wait_for(WRITES);
            t.count = 0;
            for (uint64_t key = 0; key < KEYS; key++)
                assert_stored(key, &merged[key]);
        }
        for (uint64_t key = 0; key < KEYS; key++)
            row_release(&merged[key]);
        storage_teardown(NULL);
    }
}

static void a_cold_get_reads_one_version(void **state)
{
    enum { VERSIONS = 5 };
    const char *const rchar[] = {"rchar", NULL};
    for (uint64_t hlc = 1; hlc <= VERSIONS; hlc++) { /* Each start puts the log into a table of its own. */
        load_cache();
        submit_write(0, large_row(hlc));
        wait_for(1);
        close_storage();
        open_storage(SYNC_ALWAYS);
    }
    struct row newest = large_row(VERSIONS);
    uint64_t before = memory_sum("/proc/self/io", rchar);
    assert_stored(0, &newest);
    assert_in_range(memory_sum("/proc/self/io", rchar) - before, LARGE_BYTES, 2 * LARGE_BYTES);
    row_release(&newest);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_store_holds_the_merge_of_all_writes, tell_seed),
        cmocka_unit_test_setup_teardown(a_cold_get_reads_one_version, storage_setup, storage_teardown),
    };
    take_seeds(argc, argv, rounds_of(4));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
