/* The rows in memory in front of a store that puts, packs and deletes of the same few keys go through at
 * random, with restarts and less memory in between: whatever is read, also while writes are on their way, is what a store
 * without them could have answered. */
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "unit/rounds.h"
#include "unit/seeds.h"
#include "unit/server/shell/uv_support.h"

#include "base/prng.h"
#include "model/pack.h"
#include "server/storage/engine/engine.h"
#include "server/storage/thread/storage_state.h"

static struct row row_of(uint64_t hlc, size_t bytes)
{
    struct row row = {.kind = ROW_REGISTER, .stamp = {hlc, 1}, .raw_size = (uint32_t)bytes};
    row.payload = bytes ? blob_create(bytes) : NULL;
    if (bytes)
        memset(row.payload->data, (int)(hlc & 0xff), bytes);
    return row;
}

enum { KEYS = 6, STEPS = 4000 };

/* What the test knows of each key. A delete names a version, so it only ever takes that one. */
struct truth {
    uint64_t least;  /* no read may answer less: the largest stamp whose write is complete and stays */
    uint64_t newest; /* asked for */
    uint64_t deleted;
    bool deleting;
};

struct random_run {
    struct prng prng;
    struct truth keys[KEYS];
    uint64_t next_hlc;
    uint64_t next_op;
    uint64_t hits;
};

static void submit_put(struct random_run *r, uint64_t key)
{
    char text[32];
    struct effect e = {.type = EF_STORE_WRITE, .op = r->next_op++};
    e.write.key = key_of(key, text);
    e.write.row = row_of(r->next_hlc, 1 + prng_u64(&r->prng) % 200);
    r->keys[key].newest = r->next_hlc++;
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static void submit_pack(struct random_run *r, uint64_t key)
{
    char text[2][32];
    uint64_t other = (key + 1) % KEYS;
    struct row rows[2] = {row_of(r->next_hlc, 30), row_of(r->next_hlc + 1, 40)};
    struct page_entry entries[2] = {{.key = key_of(key, text[0]), .row = rows[0]},
                                    {.key = key_of(other, text[1]), .row = rows[1]}};
    struct effect e = {.type = EF_STORE_MERGE, .op = r->next_op++};
    e.merge.pack = pack_rows(entries, 2);
    r->keys[key].newest = r->next_hlc++;
    r->keys[other].newest = r->next_hlc++;
    row_release(&rows[0]);
    row_release(&rows[1]);
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static void submit_delete(struct random_run *r, uint64_t key)
{
    char text[32];
    struct truth *k = &r->keys[key];
    struct row_version version = {.key = key_of(key, text), .stamp = {k->newest, 1}};
    struct effect e = {.type = EF_STORE_DELETE, .op = r->next_op++};
    e.remove.count = 1;
    e.remove.entries = &version;
    k->deleted = k->newest;
    k->deleting = true;
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

/* What a home does that hands a row over to a fallback, and what the fallback does with its own then. */
static void submit_handed_over(struct random_run *r, uint64_t key, uint32_t *asked)
{
    enum { AWAY = 7 };
    char text[32];
    struct truth *k = &r->keys[key];
    struct effect put = {.type = EF_STORE_WRITE, .op = r->next_op++}, done = {.type = EF_STORE_HINT_DONE};
    put.write.key = done.hint_done.key = key_of(key, text);
    put.write.row = row_of(r->next_hlc, 50);
    put.write.hint_count = 1;
    put.write.hints[0] = done.hint_done.member = AWAY;
    done.op = r->next_op++;
    done.hint_done.stamp = put.write.row.stamp;
    done.hint_done.drop_row = true;
    k->newest = k->deleted = r->next_hlc++;
    k->deleting = true;
    assert_int_equal(storage_submit(t.storage, &put), KV_OK);
    assert_int_equal(storage_submit(t.storage, &done), KV_OK);
    *asked += 2;
}

/* The only read that is on its way. */
static uint64_t read_now(struct random_run *r, uint64_t key)
{
    char text[32];
    struct effect e = {.type = EF_STORE_READ, .op = r->next_op++};
    e.read.key = key_of(key, text);
    e.read.stamp_only = prng_u64(&r->prng) % 4 == 0;
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    row_release(&t.row);
    for (uint32_t seen = t.count;;) {
        while (seen < t.count && t.ops[seen] != e.op)
            seen++;
        if (seen < t.count) {
            assert_int_equal(t.status[seen], KV_OK);
            if (!e.read.stamp_only)
                assert_int_equal(blob_bytes(t.row.payload).len, t.row.raw_size);
            return t.row.stamp.hlc;
        }
        storage_turn();
    }
}

/* All that was asked for is complete. */
static void settle(struct random_run *r, uint32_t *asked)
{
    wait_for(*asked);
    t.count = *asked = 0;
    for (uint64_t key = 0; key < KEYS; key++) {
        struct truth *k = &r->keys[key];
        k->least = k->newest;
        if (k->deleting && k->deleted == k->newest)
            k->least = k->newest = 0; /* nothing newer came: it is gone */
        k->deleting = false;
    }
}

static void read_all(struct random_run *r, uint32_t *asked)
{
    settle(r, asked);
    for (uint64_t i = 0; i < KEYS; i++, ++*asked)
        assert_int_equal(read_now(r, i), r->keys[i].newest);
}

static void restart(struct random_run *r)
{
    struct storage_counters c = storage_counters(t.storage);
    r->hits += c.row_cache_hits;
    close_storage();
    open_storage(SYNC_ALWAYS);
    storage_use_memory(t.storage, 8 << 20);
}

/* Random steps alone may never meet a cache that has loaded the whole store, since that depends on the machine's speed. */
static void restart_and_load(struct random_run *r, uint32_t *asked)
{
    settle(r, asked);
    restart(r);
    while (storage_counters(t.storage).rows_whole < 100)
        storage_turn();
}

static void random_step(struct random_run *r, uint32_t *asked)
{
    uint64_t key = prng_u64(&r->prng) % KEYS;
    uint64_t what = prng_u64(&r->prng) % 24;
    struct truth *k = &r->keys[key];
    if (what < 6) {
        submit_put(r, key);
    } else if (what < 8) {
        submit_pack(r, key);
    } else if (what == 8 && k->newest && !k->deleting) {
        submit_delete(r, key);
    } else if (what < 11) {
        read_all(r, asked);
        return;
    } else if (what < 13) {
        storage_turn();
        return;
    } else if (what == 13) {
        storage_use_memory(t.storage, 8 << 20);
        if (prng_u64(&r->prng) % 2)
            t.storage->rows.limit_bytes =
                prng_u64(&r->prng) % 2500; /* for the keys alone, or not even those */
        return;
    } else if (what == 14 && !k->deleting) {
        submit_handed_over(r, key, asked);
        return;
    } else if (what == 15 && prng_u64(&r->prng) % 8 == 0) {
        settle(r, asked);
        restart(r);
        return;
    } else {
        uint64_t hlc = read_now(r, key);
        assert_true(hlc <= k->newest);
        assert_true(hlc >= k->least || k->deleting);
    }
    ++*asked;
}

static void test_reads_are_what_the_store_holds(void **state)
{
    uint64_t hits = 0;
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        struct random_run r = {.next_hlc = 1, .next_op = 1};
        prng_init(&r.prng, seed);
        uint32_t asked = 0;
        storage_setup(NULL);
        storage_slow_disk(t.storage, seed % 2);
        for (uint32_t i = 0; i < STEPS / 8; i++) {
            if (i == STEPS / 16)
                restart_and_load(&r, &asked);
            random_step(&r, &asked);
        }
        settle(&r, &asked);
        restart(&r);
        hits += r.hits;
        storage_teardown(NULL);
    }
    assert_true(hits > 20 * runs);
}

/* ---- pages of scans ---- */

enum { MANY = 40000, AT_ONCE = 500 };

static void fill_store(void)
{
    static char names[AT_ONCE][16];
    static struct store_put puts[AT_ONCE];
    uint64_t sequence;
    pause_storage_thread();
    for (uint32_t i = 0; i < MANY; i++) {
        struct store_put *put = &puts[i % AT_ONCE];
        row_release(&put->row);
        snprintf(names[i % AT_ONCE], sizeof names[0], "k%u", i);
        *put = (struct store_put){.key = bytes_str(names[i % AT_ONCE]),
                                  .row = row_of(i + 1, i % 50 ? i % 3 : 5000)};
        if (i % AT_ONCE == AT_ONCE - 1)
            assert_int_equal(store_write(t.store, puts, AT_ONCE, false, &sequence), KV_OK);
    }
    resume_storage_thread();
}

static bool covers(struct cursor next, bool done, struct bytes key)
{
    uint64_t token = key_token(key);
    return done || token < next.token || (token == next.token && bytes_cmp(key, next.key) <= 0);
}

/* They may end at different places, and up to there they are the same. */
static void same_pages(struct prng *prng)
{
    static const char *const prefixes[] = {"", "k1", "k123", "k777", "none"};
    struct arena arena;
    arena_init(&arena, 4u << 20);
    struct rows_page page = {.after.token = prng_u64(prng),
                             .prefix = bytes_str(prefixes[prng_below(prng, 5)]),
                             .limit = 1 + (uint32_t)prng_below(prng, SCAN_PAGE_MAX),
                             .values = prng_below(prng, 2),
                             .arena = &arena};
    struct store_run run = {
        .after = page.after, .prefix = page.prefix, .limit = page.limit, .headers = !page.values};
    struct page_entry *entries;
    struct cursor next;
    uint32_t count;
    bool done;
    assert_int_equal(rows_page(&t.storage->rows, &page), KV_OK);
    assert_int_equal(store_rows(t.store, &run, &arena, &entries, &count, &next, &done), KV_OK);
    assert_true(page.count <= page.limit);
    for (uint32_t i = 0; i < count || i < page.count; i++) {
        if (i >= count) {
            assert_false(covers(next, done, page.entries[i].key));
        } else if (i >= page.count) {
            assert_false(covers(page.next, page.done, entries[i].key));
        } else {
            assert_true(bytes_eq(page.entries[i].key, entries[i].key));
            assert_int_equal(stamp_cmp(page.entries[i].row.stamp, entries[i].row.stamp), 0);
            assert_true(
                bytes_eq(blob_bytes(page.entries[i].row.payload), blob_bytes(entries[i].row.payload)));
        }
    }
    while (count)
        row_release(&entries[--count].row);
    while (page.count)
        row_release(&page.entries[--page.count].row);
    arena_deinit(&arena);
}

static void test_pages_from_memory_are_those_of_the_disk(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 3);
    fill_store();
    struct rows_page page = {.limit = 1};
    assert_int_equal(rows_page(&t.storage->rows, &page), KV_E_AGAIN);
    storage_use_memory(t.storage, 64 << 20);
    while (storage_counters(t.storage).rows_whole < 100)
        storage_turn();
    for (int i = 0; i < 500; i++)
        same_pages(&prng);
}

/* ---- walks ---- */

static void submit_listing(uint64_t token, const char *prefix)
{
    struct effect e = {.type = EF_STORE_ROWS,
                       .rows = {.after.token = token, .prefix = bytes_str(prefix), .listing = true}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static void submit_tree(uint32_t partition, uint32_t partitions)
{
    struct effect e = {.type = EF_STORE_TREE, .tree = {.partition = partition, .partitions = partitions}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
}

static void wait_without_the_pool(void)
{
    for (uint32_t before = t.count; t.count == before; uv_run(&t.loop, UV_RUN_NOWAIT)) {
        storage_flush(t.storage, UINT32_MAX);
        assert_int_equal(t.storage->pool_background, 0);
    }
    assert_int_equal(t.status[t.count - 1], KV_OK);
}

/* As the store has kept them, or reads them; and as they are by the rows on disk. */
static void assert_hashes_are_true(uint32_t partition, uint32_t partitions)
{
    for (int rehash = 0; rehash < 2; rehash++) {
        struct store_tree tree;
        assert_int_equal(store_tree_hash(t.store, partition, partitions, rehash, &tree), KV_OK);
        pause_storage_thread();
        assert_int_equal(store_tree_keep(t.store, &tree), KV_OK);
        resume_storage_thread();
        assert_memory_equal(tree.hashes, t.hashes, sizeof t.hashes);
    }
}

static void test_after_a_start_the_store_is_read_once(void **state)
{
    enum { PARTITIONS = 64 };
    fill_store();
    submit_tree(0, PARTITIONS); /* from now on the store keeps trees */
    wait_for(1);
    storage_use_memory(t.storage, 64 << 20);
    submit_tree(PARTITIONS - 1, PARTITIONS);
    wait_without_the_pool();
    assert_int_equal(storage_counters(t.storage).tree_leaves, TREE_LEAVES);
    assert_hashes_are_true(PARTITIONS - 1, PARTITIONS);
    submit_listing(UINT64_MAX / 2, "k");
    wait_without_the_pool();
    assert_int_equal(t.page_count, SCAN_PAGE_MAX);

    while (storage_counters(t.storage).rows_loading)
        storage_turn();
    assert_int_equal(storage_counters(t.storage).rows_held, MANY);
    t.page_count = 0;
    submit_listing(0, "k3999"); /* segments without such a key are not looked at, so one page has all */
    wait_without_the_pool();
    assert_int_equal(t.page_count, 11);

    write_row(1, 10); /* after a clean stop not even once, for hashes */
    wait_for(t.count + 1);
    assert_false(t.storage->compaction_wanted);
    close_storage();
    open_storage(SYNC_ALWAYS);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(
            store_tree_dirty(t.store, &(struct store_tree){.partition = i, .partitions = PARTITIONS}), 0);
        submit_tree(i, PARTITIONS);
        wait_for(i + 1);
        assert_hashes_are_true(i, PARTITIONS);
    }
}

/* The row is in the store, and not yet in memory, when its partition is hashed. */
static void test_hashes_that_miss_a_write_are_not_kept(void **state)
{
    submit_tree(0, 1);
    wait_for(1);
    storage_use_memory(t.storage, 64 << 20);
    while (storage_counters(t.storage).rows_loading)
        storage_turn();
    storage_slow_disk(t.storage, 1); /* so that the other thread writes */
    write_row(1, 10);
    while (storage_counters(t.storage).rows == 0)
        storage_flush(t.storage, 0);
    submit_tree(0, 1);
    wait_for(3);
    submit_tree(0, 1);
    wait_for(4);
    assert_hashes_are_true(0, 1);
}

/* ---- more rows than fit ---- */

/* Memory has all keys, and few of their values. */
static void test_rows_that_do_not_fit_are_there(void **state)
{
    enum { ROWS = 12000, BYTES = 2000, IN_FLIGHT = 50 };
    for (uint64_t op = 1; op <= ROWS; op++) {
        write_row(op, BYTES);
        if (op % IN_FLIGHT == 0) {
            wait_for(IN_FLIGHT);
            t.count = 0;
        }
    }
    close_storage();
    open_storage(SYNC_ALWAYS);
    storage_use_memory(t.storage, 1);
    t.count = 0;
    for (uint64_t i = 0; i < 4; i++) /* some wait for rows that will have no room */
        submit_listing(i * (UINT64_MAX / 4), "");
    wait_for(4);
    assert_true(t.page_count > 0);
    while (t.storage->loader.running)
        storage_turn();
    assert_int_equal(storage_counters(t.storage).rows_held, ROWS);
    for (uint64_t op = 1; op <= ROWS; op++) {
        t.count = 0;
        read_row(op);
        wait_for(1);
        assert_true(t.row.stamp.hlc == op + 1 && blob_bytes(t.row.payload).len == BYTES);
        row_release(&t.row);
        t.row = row_absent();
    }
    assert_true(storage_counters(t.storage).cold_reads > ROWS / 2);
    storage_use_memory(t.storage, 1);
    assert_true(t.storage->compaction_wanted);
    t.count = 0;
}

/* ---- a full disk ---- */

static uint64_t free_bytes = UINT64_MAX / 2;

/* The store asks it how much room there is; nothing else in this program does. */
__attribute__((visibility("default"))) int statvfs(const char *path, struct statvfs *out)
{
    (void)path;
    *out = (struct statvfs){.f_frsize = 1, .f_blocks = UINT64_C(1) << 40, .f_bavail = free_bytes};
    return 0;
}

static bool was_in_memory(uint64_t op, uint64_t hlc)
{
    uint64_t hits = storage_counters(t.storage).row_cache_hits;
    read_row(op);
    wait_for(t.count + 1);
    assert_int_equal(t.row.stamp.hlc, hlc);
    return storage_counters(t.storage).row_cache_hits > hits;
}

/* What was refused may be in the store all the same once it is opened anew, so the store is asked. */
static void test_a_refused_write_is_not_known(void **state)
{
    enum { REFUSED = 1, OTHER = 2, LATER = 3 };
    char text[32];
    write_row(REFUSED, 100);
    write_row(OTHER, 100);
    wait_for(2);
    for (int turn = 0; turn < 2; turn++) {
        assert_int_equal(was_in_memory(REFUSED, REFUSED + 1), turn);
        assert_int_equal(was_in_memory(OTHER, OTHER + 1), turn);
    }
    free_bytes = 0;
    struct effect e = {.type = EF_STORE_WRITE, .op = LATER, .write.key = key_of(REFUSED, text)};
    e.write.row =
        row_of(LATER, SPACE_LOOK_BYTES); /* as much as makes the store look how much room there is */
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    wait_for(t.count + 1);
    assert_int_equal(t.status[t.count - 1], KV_E_FULL);
    for (int turn = 0; turn < 2; turn++) {
        assert_false(was_in_memory(REFUSED, REFUSED + 1));
        assert_true(was_in_memory(OTHER, OTHER + 1));
    }
    free_bytes = UINT64_MAX / 2;
    write_row(LATER, 100);
    wait_for(t.count + 1);
    assert_int_equal(t.status[t.count - 1], KV_OK);
    assert_false(was_in_memory(REFUSED, REFUSED + 1));
    assert_true(was_in_memory(REFUSED, REFUSED + 1));
}

/* A delete makes room, so it goes on in the reserve, whatever the puts of its batch are told. */
static void test_deletes_are_not_refused_with_puts(void **state)
{
    enum { LARGE = 1, DELETED = 2, SMALL = 3 };
    char text[32];
    free_bytes = 10 << 20;
    write_row(LARGE, SPACE_LOOK_BYTES);
    struct effect e = {.type = EF_STORE_WRITE, .op = DELETED, .write = {.key = key_of(DELETED, text)}};
    e.write.row = (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {DELETED + 1, 1}};
    assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    write_row(SMALL, 100);
    wait_for(3);
    free_bytes = UINT64_MAX / 2;
    assert_true(in_order());
    assert_int_equal(t.status[0], KV_E_FULL);
    assert_int_equal(t.status[1], KV_OK);
    assert_int_equal(t.status[2], KV_E_FULL);
    read_row(DELETED);
    wait_for(4);
    assert_true(t.row.flags & ROW_TOMBSTONE);
    row_release(&t.row);
}

/* Submits a replica's writes of the rows from `first` to `last`. */
static void write_together(uint64_t first, uint64_t last, uint8_t flags)
{
    for (uint64_t i = first; i <= last; i++) {
        char text[32];
        struct effect e = {
            .type = EF_STORE_WRITE, .op = id_make(ID_REPLICA, i), .write.key = key_of(i, text)};
        e.write.row = (struct row){.kind = ROW_REGISTER, .flags = flags, .stamp = {i + 1, 1}};
        assert_int_equal(storage_submit(t.storage, &e), KV_OK);
    }
}

static void test_writes_share_jobs(void **state)
{
    enum { JOBS = 20, LAST = 1 + JOBS * STEP_EVENTS_MAX };
    write_row(1, 100); /* Now the jobs do not add up to exactly STORAGE_BATCH_MAX rows. */
    write_together(2, LAST, 0);
    wait_for(1 + JOBS);
    assert_int_equal(storage_counters(t.storage).rows, LAST);
    for (uint64_t i = 1; i <= LAST; i++) {
        read_row(i);
        wait_for(t.count + 1);
        assert_int_equal(t.row.stamp.hlc, i + 1);
    }
}

static void test_deletes_share_no_job_with_puts(void **state)
{
    free_bytes = 10 << 20;
    write_row(1, SPACE_LOOK_BYTES);
    write_together(2, 3, 0);
    write_together(4, 5, ROW_TOMBSTONE);
    write_together(6, 7, 0);
    wait_for(4);
    free_bytes = UINT64_MAX / 2;
    assert_memory_equal(t.status, ((int[]){KV_E_FULL, KV_E_FULL, KV_OK, KV_E_FULL}), 4 * sizeof(int));
    for (uint64_t i = 2; i <= 7; i++) {
        read_row(i);
        wait_for(t.count + 1);
        assert_int_equal(row_is_absent(&t.row), i != 4 && i != 5);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_reads_are_what_the_store_holds, tell_seed),
        cmocka_unit_test_setup_teardown(test_pages_from_memory_are_those_of_the_disk, storage_setup,
                                        storage_teardown),
        cmocka_unit_test_setup_teardown(test_after_a_start_the_store_is_read_once, storage_setup,
                                        storage_teardown),
        cmocka_unit_test_setup_teardown(test_hashes_that_miss_a_write_are_not_kept, storage_setup,
                                        storage_teardown),
        cmocka_unit_test_setup_teardown(test_rows_that_do_not_fit_are_there, storage_setup, storage_teardown),
        cmocka_unit_test_setup_teardown(test_a_refused_write_is_not_known, storage_setup, storage_teardown),
        cmocka_unit_test_setup_teardown(test_writes_share_jobs, storage_setup, storage_teardown),
        cmocka_unit_test_setup_teardown(test_deletes_share_no_job_with_puts, storage_setup, storage_teardown),
        cmocka_unit_test_setup_teardown(test_deletes_are_not_refused_with_puts, storage_setup,
                                        storage_teardown),
    };
    take_seeds(argc, argv, rounds_of(8));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
