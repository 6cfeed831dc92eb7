/* The pager's costs, limits and errors. The simulator's workload `paged` tests its safety under faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "collection/items.h"
#include "collection/pager/collector.h"
#include "collection/pager/commit.h"
#include "collection/pager/state.h"
#include "collection/pager/whole.h"
#include "fake_store.h"
#include "model/collection/expiry.h"

#define KEY     bytes_str("queue")
#define RUNNING 1

static struct pager *pager;
static struct paging_policy policy;
static struct buf list;
static struct pager_result result;
static char last_message[TASK_MESSAGE_BYTES];
static bool ticks;

static void restart(size_t cache_bytes)
{
    struct pager_config config = pager_defaults();
    config.cache_bytes = cache_bytes;
    config.partitions = 4;
    pager_destroy(pager);
    pager = pager_create(&FAKE_PORT, &config, store.now_ms++);
}

static int set_up(void **state)
{
    store_open();
    restart(0);
    policy = (struct paging_policy){512, 512};
    ticks = false;
    return 0;
}

static int tear_down(void **state)
{
    pager_destroy(pager);
    pager = NULL;
    store_close();
    buf_deinit(&list);
    buf_deinit(&result.value);
    return 0;
}

static void pass_ms(uint32_t ms)
{
    while (ms-- > 0) {
        store_advance();
        if (ticks && store.now_ms % PAGER_TICK_MS == 0)
            pager_tick(pager, store.now_ms);
    }
}

static void on_done(int status, const char *message, void *arg)
{
    *(int *)arg = status;
    strncpy(last_message, message, sizeof last_message - 1);
}

static void on_result(struct pager_result *r, void *arg)
{
    buf_deinit(&result.value);
    result = *r;
    r->value = (struct buf){0};
    on_done(r->status, r->message, arg);
}

static int await(int started, int *status)
{
    assert_int_equal(started, KV_OK);
    for (*status = RUNNING; *status == RUNNING;)
        pass_ms(1);
    return *status;
}

static int awaited;
#define AWAIT(function, ...) await(function(__VA_ARGS__, &awaited), &awaited)

static struct bytes stored(struct bytes key)
{
    return buf_bytes(&row_of(key)->value);
}

/* Returns a list of consecutive numbers. */
static struct bytes numbers(uint32_t first, uint32_t count)
{
    uint8_t header[COLLECTION_HEADER_BYTES], name[8];
    collection_put_header(header, COLLECTION_LIST, count, count * (1 + sizeof name));
    must(buf_set(&list, bytes_of(header, sizeof header)));
    for (uint32_t i = 0; i < count; i++) {
        be64_put(name, first + i);
        must(collection_append_string(&list, bytes_of(name, sizeof name)));
    }
    return buf_bytes(&list);
}

static int write_list(struct bytes key, uint32_t count)
{
    struct pager_write write = {.key = key, .value = numbers(0, count), .policy = policy, .ttl_ms = 77};
    return AWAIT(pager_write, pager, &write, on_result);
}

static int read_list(struct bytes key, enum pager_read_mode mode)
{
    return AWAIT(pager_read, pager, &(struct pager_read){.key = key, .mode = mode}, on_result);
}

static void expect_list(struct bytes key, uint32_t first, uint32_t count)
{
    assert_int_equal(read_list(key, PAGER_READ_LATEST), KV_OK);
    assert_true(bytes_eq(buf_bytes(&result.value), numbers(first, count)));
}

static int compute_shift(struct page_view *view, uint32_t count, struct buf *to)
{
    struct arena arena;
    uint8_t name[8];
    arena_init(&arena, SIZE_MAX / 2);
    struct items items = {.arena = &arena, .kind = COLLECTION_LIST, .pages = page_view_source(view)};
    must(items_read(&items, stored(KEY)));
    uint64_t last = be64_get(items_at(&items, items.count - 1)->name.data);
    items_delete(&items, 0, count);
    for (uint32_t i = 1; i <= count; i++) {
        be64_put(name, last + i);
        items_insert(&items, items.count, (struct collection_item){.name = bytes_of(name, sizeof name)});
    }
    buf_clear(to);
    int rc = items_write(&items, to);
    arena_deinit(&arena);
    return rc;
}

/* Pops and pushes `count` numbers, and stores the pages for that under `version`. */
static struct page_commit *prepare_shift(uint32_t count, struct kv_stamp version)
{
    struct page_view *view = page_view_create(pager, SIZE_MAX);
    struct page_commit *commit = page_commit_create(pager);
    struct buf draft = {0};
    while (compute_shift(view, count, &draft) == KV_E_AGAIN)
        must(AWAIT(page_view_fetch, view, on_done));
    must(AWAIT(page_commit_run, commit, &(struct page_change){KEY, buf_bytes(&draft), version, policy},
               on_done));
    assert_int_equal(page_commit_ticket(commit).key.len, 0);
    buf_deinit(&draft);
    page_view_destroy(view);
    return commit;
}

static void apply(struct page_commit *commit, struct bytes key)
{
    row_set(row_of(key), true, page_commit_value(commit));
    pager_note_write(pager, key, stored(key));
    page_commit_destroy(commit);
}

static void shift(uint32_t count)
{
    apply(prepare_shift(count, row_of(KEY)->stamp), KEY);
}

static void collect(struct bytes key)
{
    assert_int_equal(AWAIT(pager_collect, pager, key, on_done), KV_OK);
}

static int try_view(struct page_view *view, struct bytes root)
{
    buf_clear(&result.value);
    return root_assemble(root, page_view_source(view), &result.value);
}

static int read_through_view(struct bytes root, size_t limit_bytes)
{
    struct page_view *view = page_view_create(pager, limit_bytes);
    int rc = KV_OK;
    while (rc == KV_OK && (rc = try_view(view, root)) == KV_E_AGAIN)
        rc = AWAIT(page_view_fetch, view, on_done);
    page_view_destroy(view);
    return rc;
}

/* ---- writing ---- */

static void a_write_has_a_window_and_outlasts_overload(void **state)
{
    store.refusals = 10;
    store.refusal = KV_E_OVERLOADED;
    assert_int_equal(write_list(KEY, 10000), KV_OK);
    assert_int_equal(result.version.hlc, row_of(KEY)->stamp.hlc);
    assert_int_equal(store.most_in_flight, TASK_WINDOW);
    assert_int_equal(store.strict_puts, 0);
    assert_int_equal(count_pages(), pager_stats(pager).pages_written);
    store.refusals = UINT32_MAX;
    assert_int_equal(write_list(KEY, 500), KV_E_OVERLOADED);
    assert_false(result.unknown);
    store.refusals = 0;
    expect_list(KEY, 0, 10000);
    assert_int_equal(result.expires_ms, 77);
}

static void an_unordered_page_is_written_again_strictly(void **state)
{
    store.is_sloppy = true;
    must(write_list(KEY, 500));
    assert_int_equal(store.strict_puts, count_pages());
}

static void a_failed_condition_leaves_no_page(void **state)
{
    struct pager_write write = {
        .key = KEY, .value = numbers(0, 500), .policy = policy, .condition = KV_IF_PRESENT};
    assert_int_equal(AWAIT(pager_write, pager, &write, on_result), KV_E_CONDITION);
    assert_int_equal(count_pages(), 0);
}

static void a_long_key_stays_inline_or_is_refused(void **state)
{
    static const uint8_t LONG[PAGER_KEY_MAX_BYTES + 1];
    must(write_list(bytes_of(LONG, sizeof LONG), 100000));
    assert_int_equal(write_list(bytes_of(LONG, sizeof LONG), 120000), KV_E_TOO_LARGE);
    assert_string_equal(last_message,
                        "the key has 4060 bytes; for a collection above 1 MiB the limit is 4059");
    assert_int_equal(count_pages(), 0);
    must(write_list(bytes_of(LONG, sizeof LONG - 1), 500));
    assert_true(count_pages() > 0);
    expect_list(bytes_of(LONG, sizeof LONG - 1), 0, 500);
}

static uint32_t puts_of_copy(struct page_commit *commit, struct bytes key)
{
    uint32_t before = store.requests[PAGER_PUT];
    must(AWAIT(page_commit_run, commit,
               &(struct page_change){.key = key, .value = stored(KEY), .policy = policy}, on_done));
    return store.requests[PAGER_PUT] - before;
}

static void a_repeated_copy_stores_only_the_difference_while_its_ticket_holds(void **state)
{
    struct bytes target = bytes_str("target");
    struct page_commit *commit = page_commit_create(pager);
    must(write_list(KEY, 10000));
    uint32_t pages = count_pages();
    assert_int_equal(puts_of_copy(commit, target), pages);
    pass_ms(pager_defaults().abandon_ms);
    collect(target);
    assert_int_equal(count_pages(), pages);
    assert_int_equal(puts_of_copy(commit, target), pages);
    collect(target);
    shift(100);
    assert_in_range(puts_of_copy(commit, target), 1, pages / 10);
    apply(commit, target);
    row_set(row_of(KEY), false, (struct bytes){0});
    collect(KEY);
    expect_list(target, 100, 10000);
}

/* Cutting a huge collection into pages can take so long that a collector would revoke an older ticket. */
static void a_ticket_is_created_when_its_pages_are_ready(void **state)
{
    struct page_commit *commit = page_commit_create(pager);
    struct page_change change = {.key = KEY, .value = numbers(0, 1000), .policy = policy};
    must(page_commit_run(commit, &change, on_done, &awaited));
    while (store.requests[PAGER_UPDATE] == 0)
        pass_ms(1);
    assert_true(collection_is_root(page_commit_value(commit)));
    assert_int_equal(store.requests[PAGER_PUT], 0);
    must(await(KV_OK, &awaited));
    apply(commit, KEY);
    expect_list(KEY, 0, 1000);
}

/* ---- reading ---- */

static void a_view_needs_no_cache_and_both_are_bounded(void **state)
{
    restart(4096);
    must(write_list(KEY, 10000));
    assert_int_equal(read_through_view(stored(KEY), SIZE_MAX), KV_OK);
    assert_true(bytes_eq(buf_bytes(&result.value), buf_bytes(&list)));
    assert_in_range(pager_stats(pager).cache_bytes, 1, 4096);
    assert_int_equal(read_through_view(stored(KEY), 10000), KV_E_TOO_LARGE);
    must(read_through_view(stored(KEY), list.len * 3 / 2)); /* A rerun counts no page again. */
    restart(1 << 20);
    must(write_list(KEY, 10000));
    must(read_through_view(stored(KEY), SIZE_MAX));
    assert_int_equal(read_through_view(stored(KEY), 10000), KV_E_TOO_LARGE);
    assert_int_equal(pager_stats(pager).pages_read, 0);
}

static void views_share_requests_and_can_be_cancelled(void **state)
{
    struct page_view *views[3];
    int status[3] = {RUNNING, RUNNING, RUNNING};
    must(write_list(KEY, 100));
    for (int i = 0; i < 3; i++) {
        views[i] = page_view_create(pager, SIZE_MAX);
        assert_int_equal(try_view(views[i], stored(KEY)), KV_E_AGAIN);
        must(page_view_fetch(views[i], on_done, &status[i]));
    }
    pass_ms(1);
    page_view_destroy(views[0]);
    pass_ms(1);
    assert_int_equal(status[0], RUNNING);
    assert_int_equal(store.requests[PAGER_GET], count_pages());
    for (int i = 1; i < 3; i++) {
        assert_int_equal(status[i], KV_OK);
        assert_int_equal(try_view(views[i], stored(KEY)), KV_OK);
        page_view_destroy(views[i]);
    }
}

static void a_collected_page_is_not_lost(void **state)
{
    struct buf old = {0};
    must(write_list(KEY, 10000));
    must(buf_set(&old, stored(KEY)));
    struct pager_read read = {.key = KEY, .root = buf_bytes(&old), .mode = PAGER_READ_EXACT};
    shift(100);
    collect(KEY);
    assert_int_equal(read_through_view(read.root, SIZE_MAX), KV_E_STALE);
    assert_int_equal(AWAIT(pager_read, pager, &read, on_result), KV_E_STALE);
    read.mode = PAGER_READ_LATEST;
    assert_int_equal(AWAIT(pager_read, pager, &read, on_result), KV_OK);
    assert_true(result.is_newer && bytes_eq(buf_bytes(&result.value), numbers(100, 10000)));
    buf_deinit(&old);
}

static void lose_pages(uint32_t count)
{
    for (struct list *it = store.rows.next; count > 0; it = it->next) {
        struct fake_row *row = container_of(it, struct fake_row, link);
        if (row_is_page(row)) {
            row_set(row, false, (struct bytes){0});
            count--;
        }
    }
}

static void holes_are_reported_and_dropped(void **state)
{
    must(write_list(KEY, 10000));
    store.refusals = UINT32_MAX;
    store.refusal = KV_E_UNAVAILABLE;
    assert_int_equal(AWAIT(pager_drop_holes, pager, KEY, policy, on_result), KV_E_UNAVAILABLE);
    store.refusals = 0;
    lose_pages(2);
    assert_int_equal(read_through_view(stored(KEY), SIZE_MAX), KV_E_CORRUPT);
    assert_int_equal(read_list(KEY, PAGER_READ_LATEST), KV_E_CORRUPT);
    assert_int_equal(read_list(KEY, PAGER_READ_EXACT), KV_E_CORRUPT);
    must(read_list(KEY, PAGER_READ_SALVAGE));
    uint32_t lost = result.lost_items;
    assert_int_equal(result.lost_pages, 2);
    assert_in_range(lost, 2, 120);
    must(AWAIT(pager_drop_holes, pager, KEY, policy, on_result));
    assert_int_equal(result.lost_items, lost);
    expect_list(KEY, lost, 10000 - lost);
    assert_int_equal(result.expires_ms, 77);
    lose_pages(count_pages());
    must(AWAIT(pager_drop_holes, pager, KEY, policy, on_result));
    assert_false(row_of(KEY)->live);
}

/* Returns a hash of `count` fields that expire one after the other, from `first_ms` on. Its key has no TTL. */
static struct bytes expiring_fields(uint32_t count, uint64_t first_ms, uint64_t apart_ms)
{
    uint8_t header[COLLECTION_HEADER_BYTES], name[8];
    collection_put_header(header, COLLECTION_HASH, count, count * 2 * (1 + sizeof name));
    must(buf_set(&list, bytes_of(header, sizeof header)));
    for (uint32_t i = 0; i < 2 * count; i++) {
        be64_put(name, i / 2);
        must(collection_append_string(&list, bytes_of(name, sizeof name)));
    }
    must(expiry_begin_table(&list, 0));
    for (uint32_t i = 0; i < count; i++)
        must(buf_append_be64(&list, first_ms + i * apart_ms));
    expiry_set_key(list.data, EXPIRY_NEVER);
    return buf_bytes(&list);
}

static void a_hash_that_loses_its_last_field_gets_no_ttl(void **state)
{
    const uint64_t first_ms = UINT64_C(1) << 42, apart_ms = 10000, last_ms = first_ms + 999 * apart_ms;
    struct pager_write write = {.key = KEY,
                                .value = expiring_fields(1000, first_ms, apart_ms),
                                .policy = policy,
                                .ttl_ms = last_ms,
                                .until = true};
    struct expiry_summary fields = {.last_ms = last_ms};
    must(AWAIT(pager_write, pager, &write, on_result));
    while (fields.last_ms == last_ms) {
        assert_int_not_equal(count_pages(), 0);
        lose_pages(1);
        must(AWAIT(pager_drop_holes, pager, KEY, policy, on_result));
        assert_true(expiry_summarize(stored(KEY), 0, &fields));
    }
    assert_true(fields.key_ms == EXPIRY_NEVER);
    assert_true(expiry_row_is_short(&fields, row_of(KEY)->ttl_ms));
}

static void a_million_items_are_read_under_writes_without_a_grace_period(void **state)
{
    int status = RUNNING;
    policy.page_bytes = 1024;
    restart(16 << 20);
    must(write_list(KEY, 1000000));
    must(pager_read(pager, &(struct pager_read){.key = KEY}, on_result, &status));
    while (status == RUNNING) {
        shift(500);
        collect(KEY);
    }
    assert_int_equal(status, KV_OK);
    uint32_t first = (uint32_t)be64_get(result.value.data + COLLECTION_HEADER_BYTES + 1);
    assert_true(first > 0 && bytes_eq(buf_bytes(&result.value), numbers(first, 1000000)));
    assert_in_range(pager_stats(pager).pages_read, 1, count_pages() * 11 / 10);
}

/* ---- collecting ---- */

static void a_version_that_is_decided_later_still_guards_its_pages(void **state)
{
    must(write_list(KEY, 500));
    struct page_commit *commit = prepare_shift(100, next_stamp());
    collect(KEY);
    apply(commit, KEY);
    expect_list(KEY, 100, 500);
}

static void a_queue_of_constant_length_takes_constant_space_and_few_listings(void **state)
{
    ticks = true;
    must(write_list(KEY, 2000));
    uint32_t pages = count_pages();
    for (int second = 0; second < 300; second++) {
        shift(100);
        pass_ms(1000);
        assert_in_range(count_pages(), 1, 6 * pages);
    }
    assert_true(pager_stats(pager).pages_deleted >
                UINT64_C(14) * pages); /* The queue has turned over 15 times. */
    assert_in_range(store.listings, 1, 12);
    expect_list(KEY, 30000, 2000);
}

static void the_pages_of_dead_writers_and_deleted_keys_go(void **state)
{
    must(write_list(KEY, 2000));
    uint32_t pages = count_pages();
    struct page_commit *copy = page_commit_create(pager);
    puts_of_copy(copy, bytes_str("target"));
    page_commit_destroy(copy);
    page_commit_destroy(prepare_shift(100, row_of(KEY)->stamp));
    restart(0);
    ticks = true;
    pass_ms(120000);
    assert_int_equal(count_pages(), pages);
    expect_list(KEY, 0, 2000);

    row_set(row_of(KEY), false, (struct bytes){0});
    pass_ms(pager_defaults().grace_ms);
    assert_int_equal(count_pages(), pages);
    pass_ms(11000);
    assert_int_equal(count_pages(), 0);

    pass_ms(2 * pager_defaults().scan_ms); /* A scan notices that no page is left. */
    memset(store.requests, 0, sizeof store.requests);
    pass_ms(300000);
    assert_in_range(store.requests[PAGER_SCAN], 1, 10);
    assert_int_equal(store.requests[PAGER_GET] + store.requests[PAGER_UPDATE], 0);
}

/* A new version would beat an unordered put that has not reached the replicas. */
static void a_deleted_key_keeps_its_version(void **state)
{
    must(write_list(KEY, 500));
    shift(100);
    row_set(row_of(KEY), false, (struct bytes){0});
    uint64_t version = row_of(KEY)->stamp.hlc;
    collect(KEY);
    assert_int_equal(count_pages(), 0);
    assert_int_equal(row_of(KEY)->stamp.hlc, version);
}

static void a_fence_passes_the_highest_abandoned_guard_even_during_an_outage(void **state)
{
    must(write_list(KEY, 500));
    uint32_t pages = count_pages();
    page_commit_destroy(prepare_shift(100, row_of(KEY)->stamp));
    struct kv_stamp undecided = next_stamp();
    page_commit_destroy(prepare_shift(100, undecided));
    pass_ms(pager_defaults().abandon_ms);
    store.has_silent_member = true;
    collect(KEY);
    assert_int_equal(row_of(KEY)->stamp.hlc, undecided.hlc + 1);
    assert_int_equal(count_pages(), pages);
    row_of(KEY)->live = false; /* The root expires. */
    collect(KEY);
    assert_int_equal(row_of(KEY)->stamp.hlc, undecided.hlc + 2);
    assert_int_equal(count_pages(), 0);
}

static void a_ticket_that_only_a_minority_has_accepted_is_revoked(void **state)
{
    uint8_t room[KV_KEY_MAX_BYTES];
    struct page_id id = guard_new_ticket(KEY, pager->config.partitions, &pager->prng);
    struct fake_row *ticket = row_of(page_key_of(KEY, &id, room));
    row_set(ticket, true, (struct bytes){0});
    ticket->is_undecided = true;
    pass_ms(pager_defaults().abandon_ms);
    collect(KEY);
    assert_int_equal(count_pages(), 0);
}

static void a_guard_from_the_future_causes_no_fence(void **state)
{
    must(write_list(KEY, 500));
    uint64_t version = row_of(KEY)->stamp.hlc;
    page_commit_destroy(prepare_shift(100, (struct kv_stamp){UINT64_MAX, 1}));
    pass_ms(pager_defaults().abandon_ms);
    uint32_t pages = count_pages();
    collect(KEY);
    assert_int_equal(row_of(KEY)->stamp.hlc, version);
    assert_int_equal(count_pages(), pages);
}

static struct offloaded {
    void (*work)(void *arg), (*done)(int status, void *arg);
    void *arg;
} offloaded;

static int offload(void *context, void (*work)(void *arg), void (*done)(int status, void *arg), void *arg)
{
    offloaded = (struct offloaded){work, done, arg};
    return KV_OK;
}

static void a_large_value_is_cut_aside_while_small_ones_are_written(void **state)
{
    static const int ENDINGS[] = {KV_E_CLOSED, KV_OK};
    struct buf large = {0};
    must(buf_set(&large, numbers(0, 60000)));
    pager->config.offload = offload;
    for (size_t i = 0; i < sizeof ENDINGS / sizeof *ENDINGS; i++) {
        struct pager_write write = {
            .key = KEY, .value = buf_bytes(&large), .policy = {512, PAGE_DEFAULT_BYTES}};
        int status = RUNNING;
        offloaded = (struct offloaded){0};
        must(pager_write(pager, &write, on_result, &status));
        must(write_list(bytes_str("small"), 100));
        assert_non_null(offloaded.work);
        assert_int_equal(status, RUNNING);
        offloaded.work(offloaded.arg);
        offloaded.done(ENDINGS[i], offloaded.arg);
        while (status == RUNNING)
            pass_ms(1);
        assert_int_equal(status, ENDINGS[i]);
    }
    expect_list(KEY, 0, 60000);
    buf_deinit(&large);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_write_has_a_window_and_outlasts_overload),
        TEST(an_unordered_page_is_written_again_strictly),
        TEST(a_failed_condition_leaves_no_page),
        TEST(a_long_key_stays_inline_or_is_refused),
        TEST(a_ticket_is_created_when_its_pages_are_ready),
        TEST(a_repeated_copy_stores_only_the_difference_while_its_ticket_holds),
        TEST(a_large_value_is_cut_aside_while_small_ones_are_written),
        TEST(a_view_needs_no_cache_and_both_are_bounded),
        TEST(views_share_requests_and_can_be_cancelled),
        TEST(a_collected_page_is_not_lost),
        TEST(holes_are_reported_and_dropped),
        TEST(a_hash_that_loses_its_last_field_gets_no_ttl),
        TEST(a_million_items_are_read_under_writes_without_a_grace_period),
        TEST(a_version_that_is_decided_later_still_guards_its_pages),
        TEST(a_queue_of_constant_length_takes_constant_space_and_few_listings),
        TEST(the_pages_of_dead_writers_and_deleted_keys_go),
        TEST(a_deleted_key_keeps_its_version),
        TEST(a_fence_passes_the_highest_abandoned_guard_even_during_an_outage),
        TEST(a_ticket_that_only_a_minority_has_accepted_is_revoked),
        TEST(a_guard_from_the_future_causes_no_fence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
