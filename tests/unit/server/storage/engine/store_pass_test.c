/* Passes over everything, on a disk that takes its time: no other thread waits for them. */
#undef _FORTIFY_SOURCE /* it has a pread of its own that cannot be replaced */
#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { ROWS = 3000, VALUE_BYTES = 4000 /* a block each */, READ_US = 1000 };

/* ---- the disk: each read of the thread that counts takes a millisecond */

/* A client, too, waits for the disk whenever the count does. */
static struct store *busy;
static _Thread_local bool slow;
static _Atomic uint32_t slow_reads;

static ssize_t read_at(int fd, void *to, size_t len, off_t at)
{
    if (slow) {
        slow_reads++;
        usleep(READ_US);
        if (busy)
            pacer_report(store_pacer(busy), (struct foreground_report){.completed = 1});
    }
    return syscall(SYS_pread64, fd, to, len, at);
}

#define INTERPOSE __attribute__((visibility("default")))

INTERPOSE ssize_t pread(int fd, void *to, size_t len, off_t at)
{
    return read_at(fd, to, len, at);
}

INTERPOSE ssize_t pread64(int fd, void *to, size_t len, off_t at)
{
    return read_at(fd, to, len, at);
}

static _Atomic uint64_t rested_us;

INTERPOSE int nanosleep(const struct timespec *t, struct timespec *left)
{
    (void)left;
    rested_us += (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_nsec / 1000;
    return 0;
}

/* ---- the count */

struct counting {
    struct store *store;
    atomic_bool stop;
    atomic_bool done;
    int status;
    uint64_t rows;
};

static void *count_slowly(void *arg)
{
    struct counting *c = arg;
    slow = true;
    c->status = store_count_rows(c->store, &c->stop, &c->rows);
    c->done = true;
    return NULL;
}

/* Opens a store whose rows all lie on the disk, and counts them there until it is well under way. */
static pthread_t begin(struct counting *c, const char *dir)
{
    pthread_t thread;
    struct store *s = open_ok(dir);
    put_numbered(s, ROWS, VALUE_BYTES, false);
    flush_rows(s);
    store_close(s);
    *c = (struct counting){.store = open_ok(dir)};
    slow_reads = 0;
    assert_int_equal(pthread_create(&thread, NULL, count_slowly, c), 0);
    while (slow_reads < 10 && !c->done)
        usleep(100);
    assert_false(c->done);
    return thread;
}

/* The engine is opened anew in the midst of it, as after a full disk; and the count goes on. */
static void a_count_holds_up_nobody(void **state)
{
    struct counting c;
    pthread_t thread = begin(&c, *state);
    assert_int_equal(engine_reopen(c.store), KV_OK);
    assert_int_equal(count_numbered(c.store, 10, VALUE_BYTES), 10);
    assert_false(c.done);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(c.status, KV_OK);
    assert_int_equal(c.rows, ROWS);
    store_close(c.store);
}

static void a_count_ends_when_it_is_told(void **state)
{
    struct counting c;
    pthread_t thread = begin(&c, *state);
    uint32_t before = slow_reads;
    c.stop = true;
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(c.status, KV_E_AGAIN);
    assert_true(c.rows == 0);
    assert_in_range(slow_reads - before, 0, 100);
    store_close(c.store);
}

static void a_count_leaves_the_disk_to_clients(void **state)
{
    uint64_t rows;
    struct store *s = open_ok(*state);
    put_numbered(s, ROWS, VALUE_BYTES, false);
    flush_rows(s);
    store_close(s);
    s = open_ok(*state);
    slow_reads = 0;
    rested_us = 0;
    slow = true;
    assert_int_equal(store_count_rows(s, NULL, &rows), KV_OK);
    assert_true(slow_reads > 0 && rested_us == 0); /* no client waits */
    slow_reads = 0;
    busy = s;
    assert_int_equal(store_count_rows(s, NULL, &rows), KV_OK);
    busy = NULL;
    slow = false;
    assert_int_equal(rows, ROWS);
    assert_true(rested_us > UINT64_C(4) * slow_reads * READ_US);
    store_close(s);
}

/* The checkpoint depends on RocksDB's thread names, and on its use of the prefix extractor. */
static void flushes_and_compactions_are_paced(void **state)
{
    struct store *s = open_ok(*state);
    for (int tables = 0; tables < 2; tables++) {
        put_numbered(s, ROWS, VALUE_BYTES, false);
        flush_rows(s);
    }
    rocksdb_compact_range_cf(s->db, s->families[FAMILY_DATA], NULL, 0, NULL, 0);
    struct scheduler scheduler = pacer_snapshot(store_pacer(s));
    assert_true(scheduler.accounts[WORK_FLUSH].busy_us > 0);
    assert_true(scheduler.accounts[WORK_COMPACTION].busy_us > 0);
    assert_int_equal(count_numbered(s, ROWS, VALUE_BYTES), ROWS);
    store_close(s);
}

static void new_tables_are_reported_as_backlog(void **state)
{
    struct store *s = open_ok(*state);
    assert_int_equal(family_set_compacting(s, FAMILY_DATA, false), KV_OK);
    for (int tables = 0; tables <= 11; tables++) {
        pacer_release(store_pacer(s));
        store_pacer(s)->backlog_due_us = 0;
        put_numbered(s, 1, VALUE_BYTES, false);
        assert_int_equal(pacer_snapshot(store_pacer(s)).backlog, tables <= 8 ? 0 : 10 * (tables - 8));
        flush_rows(s);
    }
    store_close(s);
}

/* ---- compaction after a start */

static unsigned long new_tables(struct store *s)
{
    char *text = rocksdb_property_value_cf(s->db, s->families[FAMILY_DATA], "rocksdb.num-files-at-level0");
    unsigned long count = strtoul(text, NULL, 10);
    rocksdb_free(text);
    return count;
}

/* With more new tables than the engine would leave alone. */
static struct store *open_uncompacted(const char *dir, unsigned long tables)
{
    struct store *s;
    char error[STORE_ERROR_MAX];
    assert_int_equal(
        store_open(dir, &(struct store_options){.create = true, .compacts_later = true}, &s, error), KV_OK);
    while (new_tables(s) < tables) {
        unsigned long before = new_tables(s);
        put_numbered(s, 10, 10, false);
        flush_rows(s);
        assert_int_equal(new_tables(s), before + 1);
    }
    return s;
}

static void close_when_compacted(struct store *s)
{
    for (time_t until = time(NULL) + 120; new_tables(s) >= 4; usleep(1000))
        assert_true(time(NULL) < until);
    store_close(s);
}

static void compaction_waits_until_it_is_of_use(void **state)
{
    if (space_is_small(*state))
        skip();
    struct store *s = open_uncompacted(*state, 8);
    store_begin_compacting(s);
    close_when_compacted(s);

    s = open_uncompacted(*state, 8);
    put_numbered(s, 2 * DATA_BUFFER_BYTES >> 20, 1 << 20, false);
    close_when_compacted(s);

    s = open_uncompacted(*state, 8);
    char text[KEY_TEXT_BYTES];
    uint32_t deleted;
    assert_int_equal(store_delete(s, &(struct row_version){key_number(0, text), {1, 1}}, 1, false, &deleted),
                     KV_OK);
    assert_int_equal(deleted, 1);
    close_when_compacted(s);

    store_close(open_uncompacted(*state, 12));
    close_when_compacted(open_uncompacted(*state, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(a_count_holds_up_nobody),
        CASE(a_count_ends_when_it_is_told),
        CASE(a_count_leaves_the_disk_to_clients),
        CASE(flushes_and_compactions_are_paced),
        CASE(new_tables_are_reported_as_backlog),
        CASE(compaction_waits_until_it_is_of_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
