/* The storage's use of the background scheduler: reports, admission, and streaming from the row cache. */
#include "unit/server/shell/uv_support.h"

#include "model/id.h"
#include "model/pack.h"
#include "server/storage/thread/storage_state.h"

#define ROWS 300u

static struct scheduler *scheduler(void)
{
    return &store_pacer(t.store)->scheduler;
}

/* The scheduler's clock never goes back, so this holds it still at a moment with a request in flight. */
static void freeze_under_load(void)
{
    scheduler_report(scheduler(), pacer_now_us() + WAIT_MAX_US, (struct foreground_report){.in_flight = 1});
    scheduler()->reduction = SHARE_FULL - SHARE_MIN;
}

static void write_rows(void)
{
    for (uint64_t op = 1; op <= ROWS; op++)
        write_row(op, 100);
    wait_for(ROWS);
}

static void submit(enum id_owner owner, struct effect effect)
{
    effect.op = id_make(owner, 1);
    assert_int_equal(storage_submit(t.storage, &effect), KV_OK);
}

static void only_replica_requests_are_foreground(void **state)
{
    submit(ID_ENTROPY, (struct effect){.type = EF_STORE_ROWS});
    wait_for(1);
    assert_true(scheduler()->busy_until_us == 0);
    submit(ID_REPLICA, (struct effect){.type = EF_STORE_READ, .read.key = bytes_str("key")});
    storage_flush(t.storage, 0);
    assert_int_equal(scheduler()->in_flight, 1);
    wait_for(2);
    assert_int_equal(scheduler()->in_flight, 0);
}

static void a_background_read_waits_but_not_for_ever(void **state)
{
    write_rows();
    freeze_under_load();
    pacer_charge(store_pacer(t.store), WORK_CLEANUP, SCHEDULER_PAUSE_MAX_US);
    uint64_t began_us = mono_us();
    submit(ID_DROP, (struct effect){.type = EF_STORE_ROWS, .rows = {.limit = STORE_KEYS_MAX}});
    wait_for(ROWS + 1);
    assert_true(mono_us() - began_us >= SCHEDULER_PAUSE_MAX_US);
    assert_in_range(t.page_count, 1, STORE_KEYS_MAX / 4);
    submit(ID_DROP, (struct effect){.type = EF_STORE_ROWS}); /* The teardown must release a waiting job. */
}

static uint32_t pause_us;

static void note_pause(const struct event *answer)
{
    pause_us = answer->written.pause_us;
}

static void merge_one_row(void)
{
    struct row row = {.kind = ROW_REGISTER, .stamp = {1, 1}};
    struct blob *pack = blob_create(pack_row_bytes(bytes_str("key"), &row));
    assert_non_null(pack);
    pack_put(pack->data, bytes_str("key"), &row);
    submit(ID_TAKEOVER, (struct effect){.type = EF_STORE_MERGE, .merge.pack = pack});
}

static void a_background_write_keeps_its_order_and_asks_for_a_pause(void **state)
{
    t.hear = note_pause;
    merge_one_row();
    wait_for(1);
    assert_int_equal(pause_us, 0);
    freeze_under_load();
    pacer_charge(store_pacer(t.store), WORK_STREAMING, 10 * SCHEDULER_PAUSE_MAX_US);
    write_row(1, 100);
    merge_one_row();
    wait_for(3);
    assert_int_equal(pause_us, SCHEDULER_PAUSE_MAX_US);
    merge_one_row();
    write_row(2, 100);
    wait_for(5);
    assert_int_equal(t.ops[4], 2);
    assert_int_equal(pause_us, 0);
}

static struct {
    struct cursor next;
    uint8_t key[32];
    bool done;
    uint64_t digest;
} reading;

static void note_page(const struct event *answer)
{
    for (uint32_t i = 0; i < answer->page.count; i++) {
        const struct page_entry *entry = &answer->page.entries[i];
        reading.digest =
            hash64_mix(reading.digest + key_token(entry->key) + blob_bytes(entry->row.payload).len);
    }
    reading.done = answer->page.done;
    reading.next = (struct cursor){answer->page.next.token, bytes_of(reading.key, answer->page.next.key.len)};
    if (answer->page.next.key.len)
        memcpy(reading.key, answer->page.next.key.data, answer->page.next.key.len);
}

/* Returns a digest of the rows of a range, in the order of their pages. */
static uint64_t read_range(enum id_owner owner, uint64_t first, uint64_t until, bool headers)
{
    memset(&reading, 0, sizeof reading);
    reading.next.token = first;
    while (!reading.done) {
        t.page_bytes = 0;
        submit(owner, (struct effect){.type = EF_STORE_ROWS,
                                      .rows = {.after = reading.next,
                                               .until_token = until,
                                               .limit_bytes = 1000,
                                               .headers = headers}});
        wait_for(t.count + 1);
        assert_in_range(t.page_bytes, 0, 1100);
    }
    return reading.digest;
}

static void streaming_reads_the_same_rows_from_memory(void **state)
{
    char text[32];
    write_rows();
    storage_use_memory(t.storage, 64u << 20);
    while (t.storage->rows.complete < ROWS_SEGMENTS || t.storage->pool_jobs)
        storage_turn();
    t.hear = note_page;
    for (uint64_t i = 1; i <= 20; i++) {
        uint64_t until = i == 1 ? 0 : key_token(key_of(i, text)) + i % 2, first = until / 3;
        assert_int_equal(read_range(ID_TAKEOVER, first, until, i % 4 == 0),
                         read_range(ID_PURGE, first, until, i % 4 == 0));
    }
    submit(ID_TAKEOVER, (struct effect){.type = EF_STORE_ROWS});
    storage_flush(t.storage, 0);
    assert_int_equal(t.storage->pool_jobs, 0);
    wait_for(t.count + 1);
    submit(ID_ENTROPY, (struct effect){.type = EF_STORE_ROWS}); /* Anti-entropy reads the disk. */
    storage_flush(t.storage, 0);
    assert_int_equal(t.storage->pool_jobs, 1);
    wait_for(t.count + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(name) cmocka_unit_test_setup_teardown(name, storage_setup, storage_teardown)
        CASE(only_replica_requests_are_foreground),
        CASE(a_background_read_waits_but_not_for_ever),
        CASE(a_background_write_keeps_its_order_and_asks_for_a_pause),
        CASE(streaming_reads_the_same_rows_from_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
