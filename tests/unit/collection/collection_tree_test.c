/* Paged collections against a flat array. Pages are often not at hand, so most operations miss and run again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "base/prng.h"
#include "collection/items.h"
#include "collection/root.h"
#include "kv_error.h"
#include "model/collection/expiry.h"

#define NAMES     400U
#define PAGES_MAX 60000U
#define STEPS     1500U
#define KEY       bytes_str("key")

/* ---- a store of pages ---- */

enum presence { PAGE_AT_HAND, PAGE_REMOTE, PAGE_WANTED, PAGE_LOST };

static struct {
    struct page_source source;
    struct arena arena;
    struct bytes pages[PAGES_MAX];
    uint8_t presence[PAGES_MAX];
    uint32_t count, fetched, round_trips;
} store;

static struct bytes find_page(struct page_source *source, struct bytes key, const struct page_id *id,
                              enum page_need need, struct arena *arena)
{
    uint32_t i = be32_get(id->bytes);
    if (i >= store.count)
        return (struct bytes){0};
    if (store.presence[i] == PAGE_REMOTE && need != PAGE_OPTIONAL)
        store.presence[i] = PAGE_WANTED;
    if (store.presence[i] != PAGE_AT_HAND)
        return (struct bytes){0};
    if (need == PAGE_ONCE && source->status == KV_OK)
        store.presence[i] = PAGE_REMOTE;
    return store.pages[i];
}

static int put_page(struct page_sink *sink, struct bytes page, struct page_id *id)
{
    assert_true(store.count < PAGES_MAX);
    *id = (struct page_id){0};
    be32_put(id->bytes, store.count);
    store.presence[store.count] = PAGE_AT_HAND;
    store.pages[store.count++] = arena_copy(&store.arena, page);
    return KV_OK;
}

/* Returns whether the last computation has to run again. */
static bool fetch(void)
{
    if (store.source.status == KV_OK)
        return false;
    assert_int_equal(store.source.status, KV_E_AGAIN);
    uint32_t before = store.fetched;
    for (uint8_t *at; (at = memchr(store.presence, PAGE_WANTED, store.count)); store.fetched++)
        *at = PAGE_AT_HAND;
    assert_true(store.fetched > before);
    store.round_trips++;
    store.source.status = KV_OK;
    return true;
}

static void evict_all(void)
{
    memset(store.presence, PAGE_REMOTE, store.count);
    store.fetched = store.round_trips = 0;
}

/* ---- a collection and its stored value ---- */

static struct {
    struct paging_policy policy;
    struct arena arena;
    struct buf value;
    struct items items;
} subject;

static int read_value(struct bytes value, uint64_t now_ms)
{
    arena_reset(&subject.arena);
    subject.items = (struct items){.arena = &subject.arena,
                                   .pages = &store.source,
                                   .kind = subject.items.kind,
                                   .limit_bytes = 1U << 30,
                                   .now_ms = now_ms};
    return value.len ? items_read(&subject.items, value) : KV_OK;
}

static int tear_down(void **state)
{
    arena_deinit(&store.arena);
    arena_deinit(&subject.arena);
    buf_deinit(&subject.value);
    return 0;
}

static void begin(enum collection_kind kind, uint32_t page_bytes)
{
    tear_down(NULL);
    arena_init(&store.arena, SIZE_MAX / 2);
    arena_init(&subject.arena, SIZE_MAX / 2);
    store.source = (struct page_source){.find = find_page};
    store.count = 0;
    subject.policy = (struct paging_policy){page_bytes, page_bytes};
    subject.items.kind = kind;
    read_value((struct bytes){0}, 1);
}

static void reopen(bool flushes, uint64_t now_ms)
{
    struct buf draft = {0};
    if (subject.items.count)
        assert_int_equal(items_write(&subject.items, &draft), KV_OK);
    buf_clear(&subject.value);
    if (flushes && root_needs_flush(buf_bytes(&draft), KEY, subject.policy)) {
        uint32_t before = store.count;
        while (root_flush(buf_bytes(&draft), KEY, subject.policy, &store.source,
                          &(struct page_sink){put_page}, &subject.value) != KV_OK)
            assert_true(fetch() && store.count == before);
        assert_false(root_needs_flush(buf_bytes(&subject.value), KEY, subject.policy));
    } else {
        assert_int_equal(buf_set(&subject.value, buf_bytes(&draft)), KV_OK);
    }
    buf_deinit(&draft);
    assert_int_equal(read_value(buf_bytes(&subject.value), now_ms), KV_OK);
}

/* Runs the statement until it misses no page. */
#define UNTIL_WHOLE(statement)                                     \
    for (struct items before = items_snapshot(&subject.items);;) { \
        statement;                                                 \
        if (!fetch())                                              \
            break;                                                 \
        items_carry_over(&before, &subject.items);                 \
        subject.items = before;                                    \
    }

static int count_pages(const struct page_id *id, bool is_leaf, void *count)
{
    ++*(uint32_t *)count;
    return is_leaf ? KV_OK : page_each_child(store.pages[be32_get(id->bytes)], count_pages, count);
}

static uint32_t reachable_pages(void)
{
    uint32_t count = 0;
    assert_int_equal(root_each_child(buf_bytes(&subject.value), count_pages, &count), KV_OK);
    return count;
}

/* ---- the reference ---- */

static struct reference {
    uint32_t count;
    struct collection_item at[STEPS];
} model;

static struct prng prng;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)prng_below(&prng, limit);
}

/* Some names are longer than a page, and share a long prefix. */
static struct bytes any_name(void)
{
    static char names[NAMES][304];
    uint32_t i = below(NAMES);
    int width = i % 23 ? 1 : 300;
    if (i && !names[i][0])
        (void)snprintf(names[i], sizeof names[i], "%*u", width, i);
    return bytes_str(names[i]);
}

static void model_delete(uint32_t place, uint32_t count)
{
    model.count -= count;
    memmove(model.at + place, model.at + place + count, (model.count - place) * sizeof *model.at);
}

static void model_insert(uint32_t place, struct collection_item item)
{
    memmove(model.at + place + 1, model.at + place, (model.count++ - place) * sizeof item);
    model.at[place] = item;
}

static bool model_remove(struct bytes name)
{
    for (uint32_t i = 0; i < model.count; i++)
        if (bytes_eq(model.at[i].name, name)) {
            model_delete(i, 1);
            return true;
        }
    return false;
}

static void add_item(bool all_expire)
{
    struct items *items = &subject.items;
    struct collection_item item = {.name = any_name()};
    if (items->kind == COLLECTION_LIST) {
        uint32_t place = below(2) ? below(model.count + 1) : below(2) * model.count;
        UNTIL_WHOLE(items_insert(items, place, item));
        model_insert(place, item);
        return;
    }
    if (items->kind == COLLECTION_SORTED)
        item.score = (double)below(9) - 4;
    if (items->kind == COLLECTION_HASH) {
        item.value = any_name();
        item.expires_ms = all_expire || below(2) ? items->now_ms + 1 + below(60) : 0;
    }
    bool added;
    UNTIL_WHOLE(added = items_put(items, item));
    assert_int_equal(added, !model_remove(item.name));
    uint32_t place = 0, found;
    while (place < model.count && collection_compare(items->kind, &model.at[place], &item) < 0)
        place++;
    model_insert(place, item);
    UNTIL_WHOLE(found = items_place(items, &item));
    assert_true(found == place || items->kind != COLLECTION_SORTED);
}

static void remove_items(void)
{
    struct items *items = &subject.items;
    if (model.count && (items->kind == COLLECTION_LIST || (items->kind == COLLECTION_SORTED && below(2)))) {
        uint32_t place = below(4) ? below(model.count) : 0,
                 count = below(40) ? 1 : 1 + below(model.count - place);
        UNTIL_WHOLE(items_delete(items, place, count));
        model_delete(place, count);
    } else if (items->kind != COLLECTION_LIST) {
        struct bytes name = model.count && below(8) ? model.at[below(model.count)].name : any_name();
        bool removed;
        UNTIL_WHOLE(items_expire(items, 1); removed = items_remove(items, name));
        assert_int_equal(removed, model_remove(name));
    }
}

static void check_value(void)
{
    struct buf whole = {0};
    struct collection c;
    struct collection_item item;
    uint64_t last_ms = 0;
    while (root_assemble(buf_bytes(&subject.value), &store.source, &whole) != KV_OK)
        assert_true(fetch());
    assert_int_equal(collection_open(buf_bytes(&whole), &c), subject.items.kind);
    expiry_skip_expired(&c, subject.items.now_ms);
    for (uint32_t i = 0; i < model.count; i++) {
        assert_true(collection_next(&c, &item) && bytes_eq(item.name, model.at[i].name));
        assert_true(c.kind == COLLECTION_SORTED ? item.score == model.at[i].score
                                                : bytes_eq(item.value, model.at[i].value));
        assert_int_equal(item.expires_ms, model.at[i].expires_ms);
        last_ms = max_u64(last_ms, item.expires_ms ? item.expires_ms : EXPIRY_NEVER);
    }
    assert_false(collection_next(&c, &item) || c.broken);
    struct expiry_summary summary = {.last_ms = EXPIRY_NEVER};
    (void)expiry_summarize(buf_bytes(&subject.value), subject.items.now_ms, &summary);
    assert_int_equal(summary.last_ms, last_ms);
    buf_deinit(&whole);
}

static void store_and_check(void)
{
    reopen(below(4) != 0, subject.items.now_ms + 1);
    for (uint32_t i = model.count; i-- > 0;)
        if (expiry_has_passed(model.at[i].expires_ms, subject.items.now_ms))
            model_delete(i, 1);
    if (model.count && below(8) == 0)
        check_value();
    if (below(2))
        evict_all();
}

static void change_and_roll_back(void)
{
    static struct reference saved_model;
    saved_model = model;
    struct items saved = items_snapshot(&subject.items);
    for (int i = 0; i < 5; i++) {
        add_item(false);
        remove_items();
    }
    subject.items = saved;
    model = saved_model;
}

static void random_changes_match_the_reference(void **state)
{
    for (uint32_t seed = 0; seed < (getenv("KV_LONG") ? 1200U : 24U); seed++) {
        prng_init(&prng, seed);
        begin((enum collection_kind) "hlsz"[seed % 4], PAGE_MIN_BYTES << 2 * (seed % 3));
        model.count = 0;
        for (uint32_t step = 0; step < STEPS; step++) {
            if (below(5) < (step < STEPS * 2 / 3 ? 4U : 1U))
                add_item(seed % 8 == 0);
            else
                remove_items();
            if (below(50) == 0)
                change_and_roll_back();
            if (below(4) == 0)
                store_and_check();
            uint32_t expired;
            UNTIL_WHOLE(expired = items_count_expired(&subject.items));
            assert_int_equal(subject.items.count - expired, model.count);
            assert_int_equal(subject.items.count == 0, model.count == 0);
        }
        assert_true(store.count > 0);
    }
}

/* ---- costs, cursors and damage ---- */

static struct collection_item numbered(uint32_t number)
{
    static uint8_t name[16];
    be32_put(name, number);
    struct collection_item item = {.name = bytes_of(name, sizeof name), .value = bytes_of(name, sizeof name)};
    if (subject.items.kind == COLLECTION_SORTED)
        item.score = number;
    return item;
}

static void fill(enum collection_kind kind, uint32_t page_bytes, uint32_t count)
{
    prng_init(&prng, 1);
    begin(kind, page_bytes);
    for (uint32_t i = 0; i < count; i++)
        items_insert(&subject.items, i, numbered(i));
    reopen(true, 1);
}

static void random_changes_share_their_pages(void **state)
{
    enum { FIELDS = 100000, CHANGES = 10000 };
    fill(COLLECTION_HASH, PAGE_DEFAULT_BYTES, FIELDS);
    uint32_t before = store.count;
    for (uint32_t i = 0; i < CHANGES; i++) {
        assert_false(items_put(&subject.items, numbered(below(FIELDS))));
        reopen(true, 1);
        assert_in_range(subject.value.len, 1, PAGE_DEFAULT_BYTES / 2);
    }
    assert_in_range(store.count - before, 1, CHANGES / 5);
}

static void many_names_take_one_round_trip_for_each_level(void **state)
{
    fill(COLLECTION_SET, PAGE_DEFAULT_BYTES, 20000);
    evict_all();
    UNTIL_WHOLE(for (uint32_t i = 0; i < 19000; i++) items_remove(&subject.items, numbered(i).name));
    assert_int_equal(store.round_trips, 2);
    reopen(true, 1);
    assert_in_range(reachable_pages(), 8, 1000 / 24); /* The sparse leaves were merged. */
}

static void trimming_a_list_loads_only_its_new_ends(void **state)
{
    fill(COLLECTION_LIST, PAGE_DEFAULT_BYTES, 50000);
    evict_all();
    UNTIL_WHOLE(items_delete(&subject.items, 1000, 48000));
    assert_int_equal(store.fetched, 4);
    assert_int_equal(be32_get(items_at(&subject.items, 1000)->name.data), 49000);
}

static uint32_t pages_at_hand(void)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < store.count; i++)
        count += store.presence[i] == PAGE_AT_HAND;
    return count;
}

static void trimming_a_sorted_set_keeps_few_pages(void **state)
{
    fill(COLLECTION_SORTED, 1024, 100000);
    evict_all();
    UNTIL_WHOLE(items_delete(&subject.items, 0, 1100));
    assert_in_range(store.fetched, 1, 1400); /* The index has over 4,000 leaves. */
    UNTIL_WHOLE(items_delete(&subject.items, 0, 40000));
    assert_in_range(pages_at_hand(), 1, store.count / 20);
    assert_in_range(store.round_trips, 1, 100);
    for (int i = 0; i < 20; i++)
        UNTIL_WHOLE(items_delete(&subject.items, 0, 2000));
    evict_all();
    reopen(true, 1);
    assert_in_range(store.fetched, 1, 1100); /* The flush leaves most of the long patches where they are. */
    UNTIL_WHOLE(items_delete(&subject.items, 0, subject.items.count - 100));
    reopen(true, 1);
    assert_in_range(reachable_pages(), 2, 20);
}

static void expect_numbers(const uint32_t *numbers, uint32_t count)
{
    memset(store.presence, PAGE_AT_HAND, store.count);
    assert_int_equal(subject.items.count, count);
    for (uint32_t i = 0; i < count; i++) {
        struct bytes name = numbered(numbers[i]).name;
        assert_true(bytes_eq(items_at(&subject.items, i)->name, name));
        assert_true(subject.items.kind == COLLECTION_LIST || items_find(&subject.items, name));
    }
}

/* The removals meet patches, drafts and loaded leaves. A list repeats its numbers, both in long runs and singly. */
static void large_removals_match_the_reference(void **state)
{
    enum { ITEMS = 8000, VALUES = 5 };
    static uint32_t numbers[ITEMS];
    struct items *items = &subject.items;
    for (uint32_t seed = 0; seed < (getenv("KV_LONG") ? 600U : 12U); seed++) {
        bool is_list = seed % 2;
        prng_init(&prng, seed);
        begin(is_list ? COLLECTION_LIST : COLLECTION_SORTED, 128U << seed % 3);
        for (uint32_t i = 0; i < ITEMS; i++) {
            numbers[i] = !is_list ? i : i && below(4) ? numbers[i - 1] : below(VALUES);
            struct collection_item item = numbered(numbers[i]);
            item.score = i - i % 7;
            items_insert(items, i, item);
        }
        reopen(true, 1);
        for (uint32_t all = ITEMS, kept; all > 100; all = kept) {
            uint32_t count = 1 + below(below(4) ? all / 3 : all - 1), place = below(all - count + 1);
            uint32_t value = below(VALUES), backward = below(2);
            if (below(2))
                evict_all();
            UNTIL_WHOLE(is_list ? (void)items_remove_equal(items, numbered(value).name, count, backward)
                                : items_delete(items, place, count));
            for (uint32_t step = 0; step < all && count; step++) {
                uint32_t i = !is_list ? place + step : backward ? all - 1 - step : step;
                if (!is_list || numbers[i] == value) {
                    numbers[i] = ITEMS;
                    count--;
                }
            }
            for (uint32_t i = kept = 0; i < all; i++)
                if (numbers[i] != ITEMS)
                    numbers[kept++] = numbers[i];
            reopen(below(2), 1);
            expect_numbers(numbers, kept);
            if (below(4))
                reopen(false, 1);
        }
    }
}

static void a_large_last_member_stays_out_of_the_root(void **state)
{
    static const uint8_t LARGE[4 * PAGE_DEFAULT_BYTES];
    fill(COLLECTION_SORTED, PAGE_DEFAULT_BYTES, 1);
    (void)items_put(&subject.items, (struct collection_item){.name = bytes_of(LARGE, sizeof LARGE)});
    reopen(true, 1);
    assert_true(items_remove(&subject.items, numbered(0).name));
    reopen(true, 1);
    assert_in_range(subject.value.len, 1, PAGE_DEFAULT_BYTES);
    assert_non_null(items_find(&subject.items, bytes_of(LARGE, sizeof LARGE)));
}

static void a_scan_finds_each_lasting_member_once(void **state)
{
    enum { MEMBERS = 2000 };
    uint8_t seen[MEMBERS] = {0};
    fill(COLLECTION_SORTED, 256, MEMBERS);
    uint64_t cursor = 0, next;
    do {
        struct items found;
        evict_all();
        UNTIL_WHOLE(found = items_view(&subject.items); found.kind = COLLECTION_LIST;
                    next = items_scan(&subject.items, cursor, 10, &found));
        assert_in_range(found.count, 0, 10);
        for (uint32_t i = 0; i < found.count; i++)
            seen[be32_get(items_at(&found, i)->name.data)]++;
        uint32_t odd = below(MEMBERS) | 1;
        UNTIL_WHOLE(items_remove(&subject.items, numbered(odd).name));
        reopen(true, 1);
    } while ((cursor = next));
    for (uint32_t i = 0; i < MEMBERS; i += 2)
        assert_int_equal(seen[i], 1);
}

static void a_lost_page_is_a_hole_only_for_the_salvage(void **state)
{
    for (const char *kind = "hlsz"; *kind; kind++) {
        struct buf out = {0};
        fill((enum collection_kind) * kind, PAGE_DEFAULT_BYTES, 3000);
        store.presence[0] = PAGE_LOST;
        assert_int_equal(root_assemble(buf_bytes(&subject.value), &store.source, &out), KV_E_AGAIN);
        assert_int_equal(root_salvage(buf_bytes(&subject.value), &store.source, &out), KV_OK);
        assert_int_equal(read_value(buf_bytes(&out), 1), KV_OK);
        assert_int_equal(subject.items.count, *kind == COLLECTION_SORTED ? 3000 : 3000 - 96);
        buf_deinit(&out);
    }
}

/* A command on several collections asks only their common page source whether its result is void. */
static void a_load_without_memory_voids_the_page_source(void **state)
{
    fill(COLLECTION_SET, PAGE_DEFAULT_BYTES, 3000);
    subject.arena.limit_bytes = subject.arena.used_bytes;
    (void)items_at(&subject.items, 0);
    assert_int_equal(store.source.status, KV_E_NO_MEMORY);
}

/* Returns the status of reading, changing and flushing the whole collection. */
static int use_value(void)
{
    struct buf draft = {0}, out = {0};
    struct items *items = &subject.items;
    store.source.status = KV_OK;
    int rc = read_value(buf_bytes(&subject.value), 1);
    for (uint32_t i = 0; rc == KV_OK && i < items->count; i += 3)
        items_delete(items, i, 1);
    if (rc == KV_OK) {
        (void)items_put(items, numbered(7));
        rc = items_write(items, &draft);
    }
    if (rc == KV_OK)
        rc = root_flush(buf_bytes(&draft), KEY, subject.policy, &store.source, &(struct page_sink){put_page},
                        &out);
    buf_deinit(&draft);
    buf_deinit(&out);
    return rc;
}

/* Any client with the right to write can store a page or a root, so no content may crash the reader. */
static void damaged_bytes_are_refused_or_harmless(void **state)
{
    uint32_t refused = 0;
    fill(COLLECTION_SORTED, 256, 80);
    for (uint32_t i = 0; i < 20; i++) {
        (void)items_put(&subject.items, numbered(below(100)));
        reopen(true, 1);
    }
    uint32_t pages = store.count;
    for (uint32_t i = 0; i < 3000; i++, store.count = pages) {
        struct bytes victim = i % 2 ? store.pages[below(pages)] : buf_bytes(&subject.value);
        uint8_t *byte = (uint8_t *)victim.data, bit = (uint8_t)(1U << below(8));
        byte += below((uint32_t)victim.len);
        *byte ^= bit;
        refused += use_value() == KV_E_CORRUPT;
        *byte ^= bit;
    }
    assert_true(refused > 100);
    assert_int_equal(use_value(), KV_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_changes_match_the_reference),
        cmocka_unit_test(random_changes_share_their_pages),
        cmocka_unit_test(many_names_take_one_round_trip_for_each_level),
        cmocka_unit_test(trimming_a_list_loads_only_its_new_ends),
        cmocka_unit_test(trimming_a_sorted_set_keeps_few_pages),
        cmocka_unit_test(large_removals_match_the_reference),
        cmocka_unit_test(a_large_last_member_stays_out_of_the_root),
        cmocka_unit_test(a_scan_finds_each_lasting_member_once),
        cmocka_unit_test(a_lost_page_is_a_hole_only_for_the_salvage),
        cmocka_unit_test(a_load_without_memory_voids_the_page_source),
        cmocka_unit_test(damaged_bytes_are_refused_or_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
