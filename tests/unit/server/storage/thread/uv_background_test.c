/* The storage's background work: pages of whole rows, deletes, queries and trees; and what it says is
 * durable. */
#include <string.h>
#include <unistd.h>

#include "unit/server/shell/uv_support.h"
#include "server/storage/engine/engine.h"
#include "server/storage/thread/rowcount.h"
#include "server/storage/thread/storage_state.h"

static void test_pages_of_whole_rows_count_in_memory(void **state)
{
    for (uint64_t op = 1; op <= 100; op++)
        write_row(op, 1000);
    wait_for(100);
    struct effect e = {.type = EF_STORE_ROWS, .op = 500, .rows = {.limit_bytes = 10000}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    uint64_t most_bytes = 0;
    while (t.count < 101) {
        uv_run(&t.loop, UV_RUN_NOWAIT);
        most_bytes = t.storage->read_bytes > most_bytes ? t.storage->read_bytes : most_bytes;
        storage_flush(t.storage, UINT32_MAX);
    }
    assert_int_equal(t.page_count, 10);
    assert_int_equal(t.page_bytes, 10000);
    assert_int_equal(most_bytes, 10000);
    assert_int_equal(t.storage->read_bytes, 0);
}

/* However much background work there is, a read finds a thread. */
static void test_background_work_leaves_threads(void **state)
{
    enum { PAGES = 300 };
    write_row(1, 100);
    wait_for(1);
    for (uint64_t op = 2; op < 2 + PAGES; op++) {
        struct effect e = {.type = EF_STORE_ROWS, .op = op};
        assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    }
    storage_flush(t.storage, 0);
    assert_int_equal(t.storage->pool_background, STORAGE_BACKGROUND_MAX);
    struct effect range = {.type = EF_STORE_RANGE, .op = 1000, .range = {.limit = 1}};
    assert_int_equal(storage_submit(t.storage, &range), KV_OK);
    storage_flush(t.storage, 0);
    assert_int_equal(t.storage->pool_jobs, STORAGE_BACKGROUND_MAX + 1);
    wait_for(1 + PAGES + 1);
    assert_int_equal(t.page_count, PAGES + 1);
    assert_int_equal(t.storage->pool_jobs, 0);
}

static void submit_delete(uint64_t op, uint64_t of, uint64_t hlc)
{
    char text[32];
    struct row_version v = {key_of(of, text), {hlc, 1}};
    struct effect e = {.type = EF_STORE_DELETE, .op = op};
    e.remove.count = 1;
    e.remove.entries = &v;
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    memset(text, 'x', sizeof text); /* it has copies of its own */
    v = (struct row_version){0};
}

static void submit_has(uint64_t op, uint64_t of)
{
    char text[32];
    struct bytes keys[2] = {bytes_str("none"), key_of(of, text)};
    struct effect e = {.type = EF_STORE_HAS, .op = op};
    e.has.count = 2;
    e.has.keys = keys;
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    memset(text, 'x', sizeof text);
}

static void test_deletes_and_queries_see_what_was_asked_before(void **state)
{
    storage_slow_disk(t.storage, 5);
    t.most = 2;
    write_row(1, 10);
    submit_has(2, 1);
    submit_delete(3, 1, 2);
    submit_has(4, 1);
    wait_for(2);
    assert_int_equal(t.has.row.hlc, 2);
    assert_false(t.has.hinted);
    wait_for(4);
    assert_true(in_order());
    assert_int_equal(t.deleted, 1);
    assert_true(stamp_is_zero(t.has.row));
    submit_delete(5, 1, 2);
    wait_for(5);
    assert_int_equal(t.deleted, 0);
    assert_int_equal(storage_counters(t.storage).rows_deleted, 1);
    assert_int_equal(storage_counters(t.storage).inline_writes, 0);
}

static void submit_tree(uint64_t op, bool rehash)
{
    struct effect e = {.type = EF_STORE_TREE, .op = op};
    e.tree.partition = 0;
    e.tree.partitions = 1;
    e.tree.rehash = rehash;
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static void test_trees_are_read_in_the_pool_and_kept_by_the_thread(void **state)
{
    char text[32];
    uint64_t sum = 0, expected = 0;
    for (uint64_t op = 1; op <= 100; op++) {
        write_row(op, 10);
        expected += row_digest(key_of(op, text), (struct stamp){op + 1, 1});
    }
    wait_for(100);
    submit_tree(101, false);
    wait_for(101);
    assert_int_equal(t.status[100], KV_E_AGAIN); /* now it knows Q */
    submit_tree(102, false);
    wait_for(102);
    assert_int_equal(t.status[101], KV_OK);
    for (uint32_t i = 0; i < TREE_LEAVES; i++)
        sum += t.hashes[i];
    assert_true(sum == expected);
    assert_int_equal(storage_counters(t.storage).tree_leaves, TREE_LEAVES);

    write_row(103, 10);
    wait_for(103);
    submit_tree(104, false);
    wait_for(104);
    assert_int_equal(storage_counters(t.storage).tree_leaves, TREE_LEAVES + 1);
    submit_tree(105, true);
    wait_for(105);
    assert_int_equal(storage_counters(t.storage).tree_leaves, 2 * TREE_LEAVES + 1);
    assert_int_equal(t.status[104], KV_OK);
    submit_tree(106, false);
    storage_flush(t.storage, 0);
    assert_int_equal(t.storage->pool_jobs, 0); /* nothing was written since, and the hashes are in memory */
    wait_for(106);
    assert_int_equal(t.status[105], KV_OK);

    /* What is still on its way at the end is forgotten, and nothing with it. */
    for (uint64_t op = 107; op < 200; op++)
        submit_tree(op, true);
    close_storage();
    open_storage(SYNC_ALWAYS);
}

/* Peers hold a store to what it says it has: so it says only what a power cut leaves. */
static void test_the_sequence_told_is_durable(void **state)
{
    write_row(1, 10);
    wait_for(1);
    uint64_t synced = t.sequence;
    assert_int_equal(synced, store_sequence(t.store));
    submit_delete(2, 1, 2);
    wait_for(2);
    assert_int_equal(t.deleted, 1);
    assert_int_equal(t.sequence, synced);
    close_storage();
    open_storage(SYNC_NONE);
    uint64_t opened = store_sequence(t.store);
    write_row(3, 10);
    wait_for(1);
    assert_int_equal(t.sequence, opened);
    struct effect meta = {.type = EF_STORE_META, .op = 4, .meta = {.name = "test", .value = bytes_str("v")}};
    assert_int_equal(storage_submit(t.storage, &meta), KV_OK);
    wait_for(2);
    assert_int_equal(t.sequence, store_sequence(t.store));
}

/* ---- counting rows ---- */

enum { POOL_THREADS = 4, HELD_MS = 20 }; /* as many as libuv has */

static uv_sem_t held;
static int still_held;

static void hold(uv_work_t *work)
{
    (void)work;
    uv_sem_wait(&held);
}

static void let_go(uv_work_t *work, int status)
{
    (void)work;
    assert_int_equal(status, 0);
    still_held--;
}

/* A count that had to wait for a thread was not dear: the next may follow soon. While partitions move the
 * pool has much to do, and just then there is something to count. */
static void test_waiting_for_the_pool_makes_no_count_dear(void **state)
{
    struct rowcount r;
    uv_work_t busy[POOL_THREADS];
    write_row(1, 10);
    wait_for(1);
    assert_int_equal(uv_sem_init(&held, 0), 0);
    still_held = POOL_THREADS;
    for (int i = 0; i < POOL_THREADS; i++)
        assert_int_equal(uv_queue_work(&t.loop, &busy[i], hold, let_go), 0);
    rowcount_init(&r, t.storage);
    rowcount_poll(&r, &t.loop, &(struct storage_counters){.rows = 1});
    usleep(HELD_MS * 1000);
    assert_true(r.running);
    uint64_t free_us = shell_now_us();
    for (int i = 0; i < POOL_THREADS; i++)
        uv_sem_post(&held);
    while (r.running || still_held)
        uv_run(&t.loop, UV_RUN_ONCE);
    assert_int_equal(r.rows, 1);
    assert_true(r.cost_us[COUNT_ALL] <= shell_now_us() - free_us);
    uv_sem_destroy(&held);
}

static void test_deleted_rows_leave_the_count_at_once(void **state)
{
    struct rowcount r;
    for (uint32_t i = 1; i <= 3; i++)
        write_row(i, 10);
    wait_for(3);
    rowcount_init(&r, t.storage);
    rowcount_poll(&r, &t.loop, &(struct storage_counters){.rows = 8, .rows_deleted = 5});
    while (r.running)
        uv_run(&t.loop, UV_RUN_ONCE);
    assert_int_equal(rowcount_rows(&r, &(struct storage_counters){.rows = 8, .rows_deleted = 7}), 1);
    assert_int_equal(rowcount_rows(&r, &(struct storage_counters){.rows = 99, .rows_deleted = 90}), 3);
    assert_int_equal(rowcount_rows(&r, &(struct storage_counters){.rows = 8, .rows_deleted = 90}), 0);
}

/* Counts the rows for a cache that has given up its keys. Returns whether the cache then knows that a new key has no row. */
static bool count_fills_filter(uint32_t stored)
{
    char text[32];
    struct rowcount r;
    struct row row;
    struct rows *cache = &t.storage->rows;
    cache->keys_need_bytes = SIZE_MAX;
    rows_forget(cache, (struct token_run){0, UINT64_MAX});
    rowcount_init(&r, t.storage);
    rowcount_poll(&r, &t.loop, &(struct storage_counters){.rows = stored});
    while (r.running)
        uv_run(&t.loop, UV_RUN_ONCE);
    assert_int_equal(r.rows, stored);
    for (uint32_t i = 1; i <= stored; i++)
        assert_false(rows_get(cache, key_of(i, text), true, &row));
    return rows_get(cache, key_of(stored + 1, text), true, &row);
}

static void test_a_count_fills_the_filter_of_keys(void **state)
{
    enum { ROWS = 100 };
    for (uint32_t i = 1; i <= ROWS; i++)
        write_row(i, 10);
    wait_for(ROWS);
    close_storage(); /* The new cache has seen none of the keys. */
    open_storage(SYNC_ALWAYS);
    assert_true(count_fills_filter(ROWS));

    pause_storage_thread();
    while (store_index_step(t.store, INDEX_BUILD, 1) == KV_E_AGAIN)
        ;
    resume_storage_thread();
    close_storage();
    open_storage(SYNC_ALWAYS);
    assert_int_equal(store_index_status(t.store).state, INDEX_READY);
    assert_true(count_fills_filter(ROWS));

    pause_storage_thread();
    t.storage->full = true;
    assert_false(count_fills_filter(ROWS));
    t.storage->full = false;
    assert_int_equal(gaps_open(t.store, (struct token_run){0, UINT64_MAX}), KV_OK);
    assert_false(count_fills_filter(ROWS));
    resume_storage_thread();
}

static void load_within(size_t limit_bytes)
{
    t.storage->rows.limit_bytes = limit_bytes;
    load_next(t.storage);
    while (t.storage->loader.running)
        storage_turn();
}

static void test_a_start_loads_no_keys_that_cannot_fit(void **state)
{
    enum { ROWS = 400 };
    for (uint32_t i = 1; i <= ROWS; i++)
        write_row(i, 200);
    wait_for(ROWS);
    pause_storage_thread();
    while (store_index_step(t.store, INDEX_BUILD, 1) == KV_E_AGAIN)
        ;
    resume_storage_thread();
    close_storage();
    open_storage(SYNC_ALWAYS);
    struct rows *cache = &t.storage->rows;
    size_t index_bytes = store_index_status(t.store).bytes;
    load_within(index_bytes);
    assert_in_range(cache->count, 1, ROWS / 2);
    assert_int_equal(cache->stripped, 0);

    load_within(1000 * index_bytes);
    load_within(1000 * index_bytes); /* The segment that had no room waits for the next round. */
    assert_int_equal(cache->count, ROWS);
    assert_int_equal(cache->keys_need_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define test(name) cmocka_unit_test_setup_teardown(name, storage_setup, storage_teardown)
        test(test_pages_of_whole_rows_count_in_memory),
        test(test_background_work_leaves_threads),
        test(test_deletes_and_queries_see_what_was_asked_before),
        test(test_trees_are_read_in_the_pool_and_kept_by_the_thread),
        test(test_the_sequence_told_is_durable),
        test(test_deleted_rows_leave_the_count_at_once),
        test(test_a_count_fills_the_filter_of_keys),
        test(test_a_start_loads_no_keys_that_cannot_fit),
        test(test_waiting_for_the_pool_makes_no_count_dear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
