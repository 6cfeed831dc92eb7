/* What the random histories of store_index_test.c do not judge: the index stays small, saves reads, is checked by the scrub, and
 * can be dropped under its readers. */
#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"
#include "unit/wrapped.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { ROWS = 1500, LARGE_BYTES = 20000, HOUR_MS = 3600000 };

static void step_at(struct store *s, uint64_t now_ms)
{
    int status;
    while ((status = store_index_step(s, INDEX_BUILD, hlc_from_ms(now_ms))) == KV_E_AGAIN)
        continue;
    assert_int_equal(status, KV_OK);
    assert_int_equal(store_index_status(s).state, INDEX_READY);
}

static uint64_t bytes_read(void)
{
    char text[256] = "";
    int fd = open("/proc/thread-self/io", O_RDONLY | O_CLOEXEC);
    assert_true(read(fd, text, sizeof text - 1) > 0);
    close(fd);
    return strtoull(text + strlen("rchar:"), NULL, 10);
}

static bool count_key(const struct walk *w, void *count)
{
    *(uint32_t *)count += walk_key(w).data[0] != DUE_BUILT;
    return true;
}

static uint32_t due_entries(struct store *s)
{
    uint32_t count = 0;
    assert_int_equal(family_pass(s, FAMILY_DUE, NULL, count_key, &count), KV_OK);
    return count;
}

static uint32_t listed(struct store *s, struct store_run run)
{
    struct arena arena;
    uint64_t omitted_hlc;
    uint32_t total = 0, count = 0;
    run.omitted_hlc = &omitted_hlc;
    arena_init(&arena, 64 << 20);
    run.headers = true;
    for (bool done = false; !done; total += count) {
        struct page_entry *entries;
        struct cursor next;
        if (store_rows(s, &run, &arena, &entries, &count, &next, &done) != KV_OK)
            break;
        run.after = next;
    }
    arena_deinit(&arena);
    return total;
}

static void hash_partition(struct store *s, uint32_t partition, bool scrubs)
{
    for (struct store_tree tree = {.more = true}; tree.more;) {
        assert_int_equal(store_tree_hash(s, partition, RING_PARTITIONS, scrubs, &tree), KV_OK);
        assert_int_equal(store_tree_keep(s, &tree), KV_OK);
    }
}

static int count_row(void *count, uint64_t token, const struct packed_row *row)
{
    ++*(uint32_t *)count;
    return KV_OK;
}

static void jobs_that_need_only_keys_read_no_values(void **state)
{
    struct store *s = open_ok(*state);
    struct census census = {0};
    uint32_t loaded = 0;
    put_numbered(s, ROWS, LARGE_BYTES, false);
    step_at(s, 1);
    store_close(s);
    s = open_ok(*state);
    uint64_t before = bytes_read();
    assert_int_equal(listed(s, (struct store_run){.prefix = bytes_str("key-0000001")}), 10);
    assert_int_equal(listed(s, (struct store_run){.keys = KEYS_OF_PAGES}), 0);
    assert_int_equal(listed(s, (struct store_run){.filter.kind = FILTER_LOCKED}), 0);
    assert_int_equal(listed(s, (struct store_run){.filter.kind = FILTER_COLLECTABLE}), 0);
    assert_int_equal(store_census(s, NULL, &census), KV_OK);
    assert_int_equal(store_each_key(s, (struct token_run){0, UINT64_MAX}, 0, count_row, &loaded), KV_OK);
    for (uint32_t partition = 0; partition < RING_PARTITIONS; partition++)
        hash_partition(s, partition, false);
    assert_true(census.rows == ROWS && loaded == ROWS);
    assert_in_range(bytes_read() - before, 1, ROWS * LARGE_BYTES / 10);
    store_close(s);
}

static void a_large_row_that_wins_by_the_index_hides_its_old_versions(void **state)
{
    static const uint8_t VALUE[10 * LARGE_BYTES];
    struct store *s = open_ok(*state);
    struct row row;
    step_at(s, 1);
    for (uint64_t hlc = 1; hlc <= 3; hlc++) {
        assert_int_equal(put(s, bytes_str("k"), row_of(hlc, VALUE, sizeof VALUE), false), KV_OK);
        flush_rows(s);
    }
    assert_int_equal(put(s, bytes_str("k"), row_of(2, VALUE, sizeof VALUE), false), KV_OK);
    uint64_t before = bytes_read();
    assert_int_equal(store_read(s, bytes_str("k"), STORE_ANY, false, &row), KV_OK);
    assert_in_range(bytes_read() - before, 0, sizeof VALUE * 3 / 2);
    assert_int_equal(row.stamp.hlc, 3);
    row_release(&row);
    store_close(s);
}

static struct row session_at(uint64_t now_ms)
{
    struct row row = row_text(hlc_from_ms(now_ms), "session");
    row.expires_hlc = hlc_from_ms(now_ms + HOUR_MS);
    return row;
}

static void renewals_and_finished_locks_leave_no_entries(void **state)
{
    struct store *s = open_ok(*state);
    struct row head;
    uint64_t now_ms = 1000;
    for (; now_ms < 3 * (uint64_t)HOUR_MS; now_ms += 10000) {
        step_at(s, now_ms);
        assert_int_equal(put(s, bytes_str("session"), session_at(now_ms), false), KV_OK);
    }
    assert_in_range(due_entries(s), 1, 17);
    assert_int_equal(put(s, bytes_str("session"), row_text(hlc_from_ms(now_ms), "for ever"), false), KV_OK);
    assert_int_equal(put(s, bytes_str("k"), guarded_row(locked_row("old", 5, 10)), false), KV_OK);
    assert_int_equal(put(s, bytes_str("k"), guarded_row(unlocked_row("old", 5, 11)), false), KV_OK);
    struct cursor at = {key_token(bytes_str("k")), bytes_str("k")};
    assert_int_equal(index_header(s, at, s->read_any, &head), KV_E_NOT_FOUND);
    step_at(s, now_ms + HOUR_MS);
    assert_int_equal(due_entries(s), 0);
    assert_int_equal(index_header(s, at, s->read_any, &head), KV_OK);
    store_close(s);
}

enum fate { DELETED, MADE_PERMANENT, SHORTENED, FATES };

static void change_session(struct store *s, struct bytes key, enum fate fate, uint64_t now_ms)
{
    uint32_t deleted;
    struct row row = fate == DELETED ? tombstone(hlc_from_ms(now_ms)) : row_text(hlc_from_ms(now_ms), "v");
    row.expires_hlc = fate == SHORTENED ? hlc_from_ms(now_ms + 1000) : 0;
    struct row_version version = {key, row.stamp};
    assert_int_equal(put(s, key, row, false), KV_OK);
    if (fate != MADE_PERMANENT)
        assert_int_equal(store_delete(s, &version, 1, false, &deleted), KV_OK);
}

static uint64_t sweep_for_a_while(struct store *s, uint64_t now_ms)
{
    for (int i = 0; i < 10; i++)
        step_at(s, now_ms += 1000);
    return now_ms;
}

/* Keys that keep their TTL lie before, among and behind the others. */
static void keys_that_lose_a_long_ttl_leave_the_index(void **state)
{
    enum { KEPT_EVERY = 5 };
    struct store *s = open_ok(*state);
    char text[KEY_TEXT_BYTES];
    uint64_t now_ms = sweep_for_a_while(s, 0);
    for (enum fate fate = 0; fate < FATES; fate++) {
        for (uint32_t i = 0; i < ROWS; i++)
            assert_int_equal(put(s, key_number(fate * ROWS + i, text), session_at(now_ms), false), KV_OK);
        now_ms = sweep_for_a_while(s, now_ms);
        assert_in_range(due_entries(s), ROWS + fate * ROWS / KEPT_EVERY,
                        ROWS + fate * ROWS / KEPT_EVERY + ROWS / 20);
        for (uint32_t i = 0; i < ROWS; i++)
            if (i % KEPT_EVERY != 0)
                change_session(s, key_number(fate * ROWS + i, text), fate, now_ms);
        now_ms = sweep_for_a_while(s, now_ms);
    }
    assert_in_range(due_entries(s), FATES * ROWS / KEPT_EVERY, FATES * ROWS / KEPT_EVERY + ROWS / 20);
    assert_int_equal(s->index.sweep.pruning.credit, 0);
    step_at(s, now_ms + HOUR_MS);
    assert_int_equal(listed(s, (struct store_run){.filter.kind = FILTER_COLLECTABLE}),
                     FATES * ROWS / KEPT_EVERY);
    store_close(s);
}

static void expired_rows_are_found_while_a_full_disk_stops_the_sweep(void **state)
{
    struct store *s = open_ok(*state);
    struct store_run dead = {.filter.kind = FILTER_COLLECTABLE};
    step_at(s, 1000);
    assert_int_equal(put(s, bytes_str("session"), session_at(1000), false), KV_OK);
    assert_int_equal(listed(s, dead), 0);
    s->scarce = true;
    step_at(s, 2 * (uint64_t)HOUR_MS);
    assert_true(store_index_status(s).lacks_space);
    assert_int_equal(listed(s, dead), 1);
    store_close(s);
}

static void the_scrub_discards_an_index_that_differs_from_the_tables(void **state)
{
    struct store *s = open_ok(*state);
    struct store_mended mended;
    char text[KEY_TEXT_BYTES];
    put_numbered(s, 10, 10, false);
    step_at(s, 1);
    purge_row(s, key_number(3, text));
    for (uint32_t partition = 0; partition < RING_PARTITIONS; partition++)
        hash_partition(s, partition, true);
    assert_int_equal(store_mend(s, &mended), KV_OK);
    assert_true(store_index_status(s).discarded == 1 && store_index_status(s).state == INDEX_NONE);
    step_at(s, 1);
    assert_int_equal(listed(s, (struct store_run){0}), 9);
    store_close(s);
}

struct reader {
    struct store *store;
    atomic_bool stop;
    atomic_uint rounds, wrong;
};

static void *read_all(void *arg)
{
    struct reader *r = arg;
    for (; !r->stop; r->rounds++) {
        uint64_t rows;
        r->wrong += listed(r->store, (struct store_run){.limit = 100}) != ROWS;
        r->wrong += store_count_rows(r->store, NULL, &rows) != KV_OK || rows != ROWS;
    }
    return NULL;
}

static void readers_miss_no_row_while_the_index_comes_and_goes(void **state)
{
    struct reader reader = {.store = open_ok(*state)};
    pthread_t thread;
    put_numbered(reader.store, ROWS, 10, false);
    assert_int_equal(pthread_create(&thread, NULL, read_all, &reader), 0);
    for (uint32_t i = 0; i < 10; i++) {
        step_at(reader.store, 1);
        for (unsigned rounds = reader.rounds; reader.rounds == rounds;)
            put_numbered(reader.store, 50 * (i + 1), 10, false);
        assert_int_equal(store_index_step(reader.store, INDEX_DROP, 1), KV_OK);
    }
    reader.stop = true;
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(reader.wrong, 0);
    store_close(reader.store);
}

#define SCRATCH_TEST(name) cmocka_unit_test_setup_teardown(name, scratch_setup, scratch_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCRATCH_TEST(jobs_that_need_only_keys_read_no_values),
        SCRATCH_TEST(a_large_row_that_wins_by_the_index_hides_its_old_versions),
        SCRATCH_TEST(renewals_and_finished_locks_leave_no_entries),
        SCRATCH_TEST(keys_that_lose_a_long_ttl_leave_the_index),
        SCRATCH_TEST(expired_rows_are_found_while_a_full_disk_stops_the_sweep),
        SCRATCH_TEST(the_scrub_discards_an_index_that_differs_from_the_tables),
        SCRATCH_TEST(readers_miss_no_row_while_the_index_comes_and_goes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
