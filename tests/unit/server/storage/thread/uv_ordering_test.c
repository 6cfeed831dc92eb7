/* Pages in byte order. Each of the four sources must give the rows that a sorted scan of the store gives. */
#include <stdlib.h>

#include "unit/mergeable.h"
#include "unit/rounds.h"
#include "unit/seeds.h"
#include "unit/server/shell/uv_support.h"
#include "unit/wrapped.h"

#include "base/prng.h"
#include "server/storage/thread/storage_state.h"

enum { BRANCHES = 6, LEAVES = 40, NAME_BYTES = 24, EXPIRED_HLC = 5, LIVE_HLC = 7 };

static struct prng prng;
static uint64_t next_hlc;

static uint32_t below(uint32_t count)
{
    return (uint32_t)prng_below(&prng, count);
}

static void run_job(struct effect *e)
{
    t.count = 0;
    assert_int_equal(storage_submit(t.storage, e), KV_OK);
    wait_for(1);
    assert_int_equal(t.status[0], KV_OK);
}

static struct bytes random_key(char name[NAME_BYTES])
{
    static const char *const PREFIXES[] = {"p/", "p/", "p/", "p", "q/"};
    const char *prefix = PREFIXES[below(5)];
    uint32_t branch = below(BRANCHES), leaf = below(LEAVES);
    if (leaf < 2)
        (void)snprintf(name, NAME_BYTES, "%s%u%s", prefix, branch, leaf ? "/" : "");
    else
        (void)snprintf(name, NAME_BYTES, "%s%u/%u", prefix, branch, leaf);
    return bytes_str(name);
}

static struct row random_row(void)
{
    uint64_t hlc = next_hlc += 10;
    struct row row;
    switch (below(8)) {
    case 0: return guarded_row(unlocked_row("value", hlc, hlc + 1));
    case 1: return guarded_row(locked_row("value", hlc, hlc + 1));
    case 2: return counter_of(1 + below(3), hlc, 1);
    case 3: return visible_row("value", hlc);
    case 4:
        row = visible_row("value", hlc);
        row.expires_hlc = EXPIRED_HLC;
        return row;
    default: return plain_tombstone(hlc);
    }
}

static void remove_key(struct bytes key)
{
    struct row row;
    assert_int_equal(store_read(t.store, key, STORE_ANY, false, &row), KV_OK);
    struct row_version version = {key, row.stamp};
    if (!row_is_absent(&row))
        run_job(&(struct effect){.type = EF_STORE_DELETE, .remove = {.count = 1, .entries = &version}});
    row_release(&row);
}

static void change_keys(uint32_t count)
{
    char name[NAME_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        struct bytes key = random_key(name);
        if (below(5) == 0)
            remove_key(key);
        else
            run_job(&(struct effect){.type = EF_STORE_WRITE, .write = {.key = key, .row = random_row()}});
    }
}

/* ---- Listings, as bytes that can be compared ---- */

static struct {
    struct buf rows, end;
    uint32_t live;
} heard;

static void append_entry(struct buf *out, const struct page_entry *e)
{
    uint8_t header[ROW_HEADER_BYTES + 1] = {[ROW_HEADER_BYTES] = e->row.under_lock};
    row_encode_header(&e->row, header);
    assert_int_equal(buf_append(out, e->key), KV_OK);
    assert_int_equal(buf_append(out, bytes_of(header, sizeof header)), KV_OK);
}

static void hear_page(const struct event *e)
{
    heard.live = 0;
    for (uint32_t i = 0; i < e->page.count; i++) {
        append_entry(&heard.rows, &e->page.entries[i]);
        heard.live += !row_is_dead(&e->page.entries[i].row, LIVE_HLC);
    }
    assert_int_equal(e->page.done, e->page.next.key.len == 0);
    assert_int_equal(buf_set(&heard.end, e->page.next.key), KV_OK);
}

static void list_in_pages(struct key_range range, uint32_t limit)
{
    struct key_range rest = range;
    buf_clear(&heard.rows);
    t.hear = hear_page;
    do {
        run_job(&(struct effect){.type = EF_STORE_ORDERED, .ordered = {rest, limit, LIVE_HLC}});
        assert_in_range(heard.live, heard.end.len ? limit : 0, limit);
        rest = key_range_behind(&range, buf_bytes(&heard.end));
    } while (heard.end.len);
    t.hear = NULL;
}

static int compare_entries(const void *a, const void *b, void *range)
{
    return key_range_cmp(range, ((const struct page_entry *)a)->key, ((const struct page_entry *)b)->key);
}

static void assert_equals_sorted_scan(struct key_range range)
{
    struct arena arena;
    struct page_entry *entries;
    struct cursor next;
    struct buf expected = {0};
    struct bytes witnessed = {0};
    uint32_t count;
    bool done;
    arena_init(&arena, 1U << 20);
    assert_int_equal(store_range(t.store, &(struct store_run){0}, &arena, &entries, &count, &next, &done),
                     KV_OK);
    assert_true(done);
    qsort_r(entries, count, sizeof *entries, compare_entries, &range);
    for (const struct page_entry *e = entries; e < entries + count; e++) {
        if (!key_range_has(&range, e->key) || (witnessed.len && bytes_starts_with(e->key, witnessed)))
            continue;
        append_entry(&expected, e);
        witnessed = row_is_dead(&e->row, LIVE_HLC) ? (struct bytes){0} : key_range_level(&range, e->key);
    }
    assert_true(bytes_eq(buf_bytes(&expected), buf_bytes(&heard.rows)));
    buf_deinit(&expected);
    arena_deinit(&arena);
}

static void check_ranges(void)
{
    char from[NAME_BYTES], to[NAME_BYTES];
    for (uint32_t i = 0; i < 16; i++) {
        struct key_range range = {.from = below(2) ? random_key(from) : (struct bytes){0},
                                  .to = below(2) ? random_key(to) : (struct bytes){0},
                                  .separator = bytes_str(i % 2 ? "/" : ""),
                                  .prefix_len = below(4) ? 2 : 0,
                                  .reverse = i % 4 >= 2};
        list_in_pages(range, below(2) ? 3 + below(8) : SCAN_PAGE_MAX);
        assert_equals_sorted_scan(range);
    }
}

static void build_index(void)
{
    pause_storage_thread();
    while (store_index_status(t.store).state != INDEX_READY)
        (void)store_index_step(t.store, INDEX_BUILD, 1);
    resume_storage_thread();
}

static void all_sources_agree_with_a_scan(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        prng_init(&prng, seed);
        next_hlc = 100;
        assert_int_equal(storage_setup(state), 0);
        storage_use_memory(t.storage, 64U << 20);
        while (storage_counters(t.storage).rows_loading)
            storage_turn();
        change_keys(200);
        assert_int_equal(storage_counters(t.storage).key_order_state, ORDERING_NONE);

        check_ranges(); /* The first page waits for the build. */
        assert_int_equal(storage_counters(t.storage).key_order_state, ORDERING_READY);
        change_keys(200);
        check_ranges();

        rows_forget(&t.storage->rows,
                    (struct token_run){0, UINT64_MAX}); /* The store has to give the headers. */
        change_keys(50);
        check_ranges();

        ordering_limit(&t.storage->ordering, 0);
        check_ranges();
        build_index();
        change_keys(100);
        check_ranges();
        assert_int_equal(storage_counters(t.storage).key_order_state, ORDERING_OUTGROWN);

        ordering_limit(&t.storage->ordering, 64U << 20); /* Writes race with this build. */
        list_in_pages((struct key_range){0}, SCAN_PAGE_MAX);
        do
            change_keys(5);
        while (storage_counters(t.storage).key_order_state != ORDERING_READY);
        check_ranges();
        assert_int_equal(storage_teardown(state), 0);
    }
}

static void collected_keys_free_their_memory(void **state)
{
    (void)state;
    list_in_pages((struct key_range){0}, 1);
    run_job(&(struct effect){.type = EF_STORE_WRITE,
                             .write = {.key = bytes_str("k"), .row = plain_tombstone(1)}});
    assert_true(storage_counters(t.storage).key_order_bytes > 0);
    remove_key(bytes_str("k"));
    assert_int_equal(storage_counters(t.storage).key_order_bytes, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(all_sources_agree_with_a_scan, tell_seed),
        cmocka_unit_test_setup_teardown(collected_keys_free_their_memory, storage_setup, storage_teardown),
    };
    take_seeds(argc, argv, rounds_of(3));
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    buf_deinit(&heard.rows);
    buf_deinit(&heard.end);
    return failed;
}
