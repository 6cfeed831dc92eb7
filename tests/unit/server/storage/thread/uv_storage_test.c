/* The storage around a real store: what is one batch, what is written on which thread, in which order it
 * comes back, and what is on disk after it. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "unit/server/shell/uv_support.h"
#include "model/pack.h"
#include "server/storage/thread/storage_state.h"

/* ---- writing ---- */

static void test_a_lone_write_is_synced_at_once(void **state)
{
    write_row(1, 100);
    assert_int_equal(t.count, 0); /* never from within submit */
    assert_true(storage_pending(t.storage));
    assert_int_equal(storage_flush(t.storage, UINT32_MAX), 1);
    assert_false(storage_pending(t.storage));
    assert_int_equal(t.status[0], KV_OK);
    struct storage_counters c = storage_counters(t.storage);
    assert_int_equal(c.inline_writes, 1);
    assert_int_equal(c.syncs, 1);
}

static void test_many_writes_of_a_turn_are_one_batch(void **state)
{
    for (uint64_t op = 1; op <= 300; op++)
        write_row(op, 100);
    wait_for(300);
    assert_true(in_order());
    struct storage_counters c = storage_counters(t.storage);
    assert_int_equal(c.inline_writes, 0);
    assert_int_equal(c.batches, 1);
    assert_int_equal(c.syncs, 1);
    assert_int_equal(c.rows, 300);
}

/* Whether `count` writes of one turn are done on the loop's thread, however slow this disk is. */
static bool written_inline(uint32_t count)
{
    uint64_t before = storage_counters(t.storage).inline_writes;
    pthread_mutex_lock(&t.storage->lock);
    t.storage->published.mean_sync_us = 0;
    pthread_mutex_unlock(&t.storage->lock);
    for (uint32_t i = 1; i <= count; i++)
        write_row(t.count + i, 10);
    wait_for(t.count + count);
    return storage_counters(t.storage).inline_writes > before;
}

static void test_no_sync_holds_up_the_requests_of_many_clients(void **state)
{
    for (uint32_t i = 1; i < STORAGE_INLINE_QUIET; i++)
        (void)written_inline(2);
    assert_true(written_inline(2));
    storage_loop_wanted(t.storage);
    assert_false(written_inline(2));
    for (uint32_t i = 1; i <= STORAGE_INLINE_LONE; i++) {
        storage_loop_wanted(t.storage);
        assert_int_equal(written_inline(1), i == STORAGE_INLINE_LONE);
    }
}

static void test_the_read_of_an_offer_leaves_writes_on_the_loop(void **state)
{
    for (int with_write = 0; with_write <= 1; with_write++) {
        for (uint32_t i = 0; i < STORAGE_INLINE_QUIET; i++)
            (void)written_inline(2);
        struct effect read = {.type = EF_STORE_READ,
                              .op = t.count + 1,
                              .read = {.key = bytes_str("k"), .with_write = with_write}};
        assert_int_equal(storage_submit(t.storage, &read), KV_OK);
        wait_for(t.count + 1);
        assert_int_equal(written_inline(2), with_write);
    }
}

/* Calls storage_linger as the shell does, and returns the number of yields. */
static uint32_t yields_before_writing(uint32_t count)
{
    pthread_mutex_lock(&t.storage->lock);
    t.storage->published.mean_sync_us = 0;
    pthread_mutex_unlock(&t.storage->lock);
    t.storage->linger.suspended_until_us = 0;
    for (uint32_t i = 1; i <= count; i++)
        write_row(t.count + i, 10);
    while (storage_linger(t.storage))
        ;
    uint32_t yields = t.storage->linger.yields;
    wait_for(t.count + count);
    return yields;
}

static void test_only_concurrent_writes_without_reads_linger(void **state)
{
    for (uint32_t i = 0; i <= STORAGE_INLINE_QUIET; i++)
        assert_int_equal(yields_before_writing(1), 0);
    assert_in_range(yields_before_writing(2), 1, LINGER_YIELDS_MAX);
    assert_int_equal(t.storage->linger.yields, 0);
    storage_loop_wanted(t.storage);
    assert_int_equal(yields_before_writing(2), 0);
}

static void test_a_batch_has_its_bounds(void **state)
{
    for (uint64_t op = 1; op <= 2 * STORAGE_BATCH_MAX + 1; op++)
        write_row(op, 10);
    wait_for(2 * STORAGE_BATCH_MAX + 1);
    assert_int_equal(storage_counters(t.storage).batches, 3);
    for (uint64_t op = 2000; op < 2006; op++)
        write_row(op, STORAGE_BATCH_MAX_BYTES / 2);
    wait_for(2 * STORAGE_BATCH_MAX + 1 + 6);
    assert_int_equal(storage_counters(t.storage).batches, 6);
    assert_true(in_order());
}

/* Until the storage's thread has taken what it was handed. */
static void wait_until_busy(void)
{
    for (bool busy = false; !busy; usleep(100)) {
        pthread_mutex_lock(&t.storage->lock);
        busy = t.storage->busy && list_empty(&t.storage->queue);
        pthread_mutex_unlock(&t.storage->lock);
    }
}

static void test_while_one_batch_syncs_the_next_gathers(void **state)
{
    storage_slow_disk(t.storage, 3600000);
    write_row(1, 10);
    storage_turn(); /* handed over: a slow disk is never waited for on the loop's thread */
    wait_until_busy();
    for (uint64_t op = 2; op <= 50; op++) {
        write_row(op, 10);
        storage_turn();
    }
    assert_int_equal(t.count, 0);
    storage_slow_disk(t.storage, 0);
    wait_for(50);
    assert_true(in_order());
    assert_int_equal(storage_counters(t.storage).inline_writes, 0);
    assert_int_equal(storage_counters(t.storage).batches, 2);
}

static void test_a_batch_that_takes_a_second_is_counted(void **state)
{
    uint64_t begin_us = shell_now_us();
    write_row(1, 10);
    wait_for(1);
    uint64_t slow = storage_counters(t.storage).slow_writes;
    assert_true(slow == 0 || shell_now_us() - begin_us >= STORAGE_SLOW_US);
    storage_slow_disk(t.storage, STORAGE_SLOW_US / 1000);
    write_row(2, 10);
    wait_for(2);
    assert_int_equal(storage_counters(t.storage).slow_writes, slow + 1);
    assert_true(storage_counters(t.storage).last_slow_us >= STORAGE_SLOW_US);
}

static void test_a_large_row_is_not_written_on_the_loop(void **state)
{
    write_row(1, STORAGE_INLINE_MAX_BYTES + 1);
    wait_for(1);
    assert_int_equal(storage_counters(t.storage).inline_writes, 0);
}

static void test_meta_and_hints_keep_their_place_among_puts(void **state)
{
    char text[32];
    struct buf value = {0};
    write_row(1, 10);
    struct effect meta = {.type = EF_STORE_META, .op = 2, .meta = {.name = "test", .value = bytes_str("v")}};
    assert_int_equal(storage_submit(t.storage, &meta), KV_OK);
    write_row(3, 10);
    struct effect done = {.type = EF_STORE_HINT_DONE, .op = 4};
    done.hint_done.member = 9;
    done.hint_done.key = key_of(3, text);
    assert_int_equal(storage_submit(t.storage, &done), KV_OK);
    wait_for(4);
    assert_true(in_order());
    assert_int_equal(storage_counters(t.storage).hints_done, 1);
    assert_int_equal(store_meta_get(t.store, "test", &value), KV_OK);
    assert_true(bytes_eq(buf_bytes(&value), bytes_str("v")));
    buf_deinit(&value);
}

static void test_hints_are_counted(void **state)
{
    char text[32];
    struct effect write = {.type = EF_STORE_WRITE, .op = 1};
    write.write.key = key_of(1, text);
    write.write.row = (struct row){.kind = ROW_REGISTER, .stamp = {2, 1}};
    write.write.hint_count = 2;
    write.write.hints[0] = 7;
    write.write.hints[1] = 9;
    assert_int_equal(storage_submit(t.storage, &write), KV_OK);
    wait_for(1);
    struct effect count = {.type = EF_STORE_TOTALS, .op = 2};
    assert_int_equal(storage_submit(t.storage, &count), KV_OK);
    wait_for(2);
    assert_int_equal(t.status[1], KV_OK);
    assert_int_equal(t.hints, 2);
}

/* A page of a transfer: one effect, one batch, however many rows. */
static void test_a_pack_is_one_batch(void **state)
{
    enum { ROWS = STORAGE_BATCH_MAX + 100 };
    static char texts[ROWS][32];
    static struct page_entry entries[ROWS];
    struct blob *value = blob_copy(bytes_str("packed"));
    for (uint32_t i = 0; i < ROWS; i++)
        entries[i] = (struct page_entry){
            .key = key_of(i, texts[i]),
            .row = {.kind = ROW_REGISTER, .stamp = {7, i}, .raw_size = value->len, .payload = value}};
    write_row(1, 10); /* older */
    wait_for(1);
    uint64_t batches = storage_counters(t.storage).batches;
    struct effect e = {.type = EF_STORE_MERGE, .op = 2, .merge.pack = pack_rows(entries, ROWS)};
    struct blob *pack = blob_ref(e.merge.pack);
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    wait_for(2);
    assert_true(in_order());
    assert_int_equal(storage_counters(t.storage).batches, batches + 1);
    assert_int_equal(storage_counters(t.storage).rows, ROWS + 1);
    assert_int_equal(pack->refs, 1);
    blob_unref(pack);
    for (uint32_t i = 0; i < ROWS; i++) {
        struct row row;
        assert_int_equal(store_read(t.store, entries[i].key, STORE_ANY, false, &row), KV_OK);
        assert_int_equal(row.stamp.origin, i);
        assert_true(bytes_eq(blob_bytes(row.payload), bytes_str("packed")));
        row_release(&row);
    }
    blob_unref(value);
}

static void test_interval_syncs_in_time_and_none_never(void **state)
{
    close_storage();
    open_storage(SYNC_INTERVAL);
    uint64_t begin_us = shell_now_us();
    write_row(1, 10);
    wait_for(1);
    while (storage_counters(t.storage).syncs == 0)
        usleep(1000);
    assert_true(shell_now_us() - begin_us >= STORAGE_INTERVAL_US);
    usleep(3 * STORAGE_INTERVAL_US);
    assert_int_equal(storage_counters(t.storage).syncs, 1); /* nothing is left to sync */
    close_storage();
    open_storage(SYNC_NONE);
    write_row(2, 10);
    wait_for(1);
    usleep(3 * STORAGE_INTERVAL_US);
    assert_int_equal(storage_counters(t.storage).syncs, 0);
}

/* What was submitted is written, though its completion is never stepped. */
static void test_stop_writes_what_was_submitted(void **state)
{
    storage_slow_disk(t.storage, 20);
    for (uint64_t op = 1; op <= 20; op++) {
        write_row(op, 1000);
        if (op % 5 == 0)
            storage_turn();
    }
    close_storage();
    open_storage(SYNC_ALWAYS);
    for (uint64_t op = 1; op <= 20; op++)
        read_row(op);
    wait_for(20);
    for (int i = 0; i < 20; i++)
        assert_int_equal(t.status[i], KV_OK);
    assert_int_equal(t.row.raw_size, 1000);
}

/* ---- reading ---- */

static void test_a_cached_read_takes_no_thread(void **state)
{
    write_row(1, 100);
    wait_for(1);
    read_row(1);
    assert_int_equal(t.count, 1);
    assert_int_equal(storage_flush(t.storage, UINT32_MAX), 1);
    assert_int_equal(t.row.stamp.hlc, 2);
    assert_int_equal(storage_counters(t.storage).cached_reads, 1);
    read_row(77);
    wait_for(3);
    assert_int_equal(t.status[2], KV_OK);
    assert_true(row_is_absent(&t.row));
}

static void test_cold_reads_come_from_the_pool(void **state)
{
    for (uint64_t op = 1; op <= 3000; op++)
        write_row(op, 4000);
    wait_for(3000);
    close_storage(); /* the next one finds them in files, and nothing of those in its cache */
    open_storage(SYNC_ALWAYS);
    for (uint64_t op = 1; op <= 3000; op += 7)
        read_row(op);
    wait_for(429);
    for (uint32_t i = 0; i < t.count; i++)
        assert_int_equal(t.status[i], KV_OK);
    assert_int_equal(t.row.raw_size, 4000);
    assert_true(storage_counters(t.storage).cold_reads > 0);
}

static void test_pages_come_from_the_pool(void **state)
{
    for (uint64_t op = 1; op <= 100; op++)
        write_row(op, 10);
    wait_for(100);
    struct effect e = {
        .type = EF_STORE_RANGE, .op = 500, .range = {.prefix = bytes_str("key-"), .limit = 1000}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    wait_for(101);
    assert_int_equal(t.page_count, 100);
    assert_int_equal(storage_counters(t.storage).pages, 1);
}

/* Values that were read and not yet stepped never fill the memory. */
static void test_reads_wait_for_memory(void **state)
{
    enum { VALUE = 1u << 20, READS = 200 };
    write_row(1, VALUE);
    wait_for(1);
    for (uint32_t i = 0; i < READS; i++)
        read_row(1);
    storage_flush(t.storage, 0);
    assert_in_range(t.storage->read_bytes, STORAGE_READ_MAX_BYTES, STORAGE_READ_MAX_BYTES + VALUE);
    t.most = 10;
    assert_int_equal(storage_flush(t.storage, UINT32_MAX), 9); /* the tenth said that it is enough */
    assert_in_range(t.storage->read_bytes, 1, STORAGE_READ_MAX_BYTES + VALUE);
    assert_int_equal(storage_flush(t.storage, 4), 4);
    wait_for(1 + READS);
    assert_int_equal(t.storage->read_bytes, 0);
    assert_int_equal(t.row.raw_size, VALUE);
}

static void test_stop_forgets_reads_that_wait(void **state)
{
    write_row(1, 1u << 20);
    wait_for(1);
    for (int i = 0; i < 100; i++)
        read_row(1);
    close_storage();
    assert_int_equal(t.count, 1);
    open_storage(SYNC_ALWAYS);
}

/* ---- ownership ---- */

static void test_one_reference_goes_in_and_is_dropped(void **state)
{
    char text[32];
    struct blob *mine = blob_copy(bytes_str("shared"));
    struct effect e = {.type = EF_STORE_WRITE, .op = 1};
    e.write.key = key_of(1, text);
    e.write.row =
        (struct row){.kind = ROW_REGISTER, .stamp = {5, 1}, .raw_size = 6, .payload = blob_ref(mine)};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    assert_int_equal(mine->refs, 2);
    wait_for(1);
    assert_int_equal(mine->refs, 1);
    blob_unref(mine);
}

static void test_long_keys_are_copied(void **state)
{
    char key[KEY_MAX_BYTES];
    memset(key, 'k', sizeof key);
    struct effect e = {.type = EF_STORE_WRITE, .op = 1};
    e.write.key = bytes_of(key, sizeof key);
    e.write.row = (struct row){.kind = ROW_REGISTER, .stamp = {5, 1}, .flags = ROW_TOMBSTONE};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    memset(key, 'x', sizeof key);
    wait_for(1);
    memset(key, 'k', sizeof key);
    struct effect read = {.type = EF_STORE_READ, .op = 2};
    read.read.key = bytes_of(key, sizeof key);
    assert_int_equal(storage_submit(t.storage, &read), KV_OK);
    memset(key, 'x', sizeof key);
    wait_for(2);
    assert_int_equal(t.row.stamp.hlc, 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define test(name) cmocka_unit_test_setup_teardown(name, storage_setup, storage_teardown)
        test(test_a_lone_write_is_synced_at_once),
        test(test_many_writes_of_a_turn_are_one_batch),
        test(test_no_sync_holds_up_the_requests_of_many_clients),
        test(test_the_read_of_an_offer_leaves_writes_on_the_loop),
        test(test_only_concurrent_writes_without_reads_linger),
        test(test_a_batch_has_its_bounds),
        test(test_while_one_batch_syncs_the_next_gathers),
        test(test_a_batch_that_takes_a_second_is_counted),
        test(test_a_large_row_is_not_written_on_the_loop),
        test(test_meta_and_hints_keep_their_place_among_puts),
        test(test_hints_are_counted),
        test(test_a_pack_is_one_batch),
        test(test_interval_syncs_in_time_and_none_never),
        test(test_stop_writes_what_was_submitted),
        test(test_a_cached_read_takes_no_thread),
        test(test_cold_reads_come_from_the_pool),
        test(test_pages_come_from_the_pool),
        test(test_reads_wait_for_memory),
        test(test_stop_forgets_reads_that_wait),
        test(test_one_reference_goes_in_and_is_dropped),
        test(test_long_keys_are_copied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
