/* The bounds that a user's range becomes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/prefix/range_pages.h"

#define KEY(text)   ((struct kv_key){text, sizeof(text) - 1})
#define BYTES(text) bytes_of(text, sizeof(text) - 1)

static struct range_pages pages;

static const struct key_range *bounds_of(struct kv_range range)
{
    const char *why;
    range_pages_deinit(&pages);
    assert_int_equal(range_pages_init(&pages, &range, &why), KV_OK);
    assert_true(key_range_is_within(&pages.rest.range, bytes_of(range.prefix.data, range.prefix.len)));
    return &pages.rest.range;
}

static void assert_bounds(struct kv_range range, struct bytes from, struct bytes to)
{
    const struct key_range *bounds = bounds_of(range);
    assert_true(bytes_eq(bounds->from, from));
    assert_true(bytes_eq(bounds->to, to));
}

static void bounds_stay_inside_the_prefix(void **state)
{
    (void)state;
    assert_bounds((struct kv_range){0}, BYTES(""), BYTES(""));
    assert_bounds((struct kv_range){.prefix = KEY("a\xff")}, BYTES("a\xff"), BYTES("b"));
    assert_bounds((struct kv_range){.prefix = KEY("\xff")}, BYTES("\xff"), BYTES(""));
    assert_bounds((struct kv_range){.prefix = KEY("p/"), .first = KEY("a"), .last = KEY("z")}, BYTES("p/"),
                  BYTES("p0"));
    assert_bounds((struct kv_range){.prefix = KEY("p/"), .first = KEY("p/b"), .last = KEY("p/c")},
                  BYTES("p/b"), BYTES("p/c\0"));
    assert_true(key_range_is_empty(bounds_of((struct kv_range){.prefix = KEY("p/"), .after = KEY("q")})));
    assert_true(key_range_is_empty(bounds_of((struct kv_range){.prefix = KEY("p/"), .last = KEY("a")})));
}

static void a_node_accepts_no_range_beyond_the_prefix(void **state)
{
    (void)state;
    assert_false(
        key_range_is_within(&(struct key_range){.from = BYTES("p"), .to = BYTES("p0")}, BYTES("p/")));
    assert_false(
        key_range_is_within(&(struct key_range){.from = BYTES("p/"), .to = BYTES("p0\0")}, BYTES("p/")));
    assert_false(key_range_is_within(&(struct key_range){.from = BYTES("p/")}, BYTES("p/")));
}

static void a_cursor_skips_its_whole_level(void **state)
{
    (void)state;
    struct kv_range range = {.prefix = KEY("p/"), .after = KEY("p/a/x")};
    assert_bounds(range, BYTES("p/a/x\0"), BYTES("p0"));
    range.separator = KEY("/");
    assert_bounds(range, BYTES("p/a0"), BYTES("p0"));
    range.reverse = true;
    assert_bounds(range, BYTES("p/"), BYTES("p/a/"));
    assert_true(kv_range_is_level(&range, "p/a/", 4));
    assert_false(kv_range_is_level(&range, "p/", 2));
}

static void nothing_follows_the_largest_key(void **state)
{
    (void)state;
    static uint8_t largest[KEY_MAX_BYTES + 1];
    const char *why;
    memset(largest, UINT8_MAX, sizeof largest);
    assert_true(key_range_is_empty(bounds_of((struct kv_range){.after = {largest, KEY_MAX_BYTES}})));
    assert_bounds((struct kv_range){.last = {largest, KEY_MAX_BYTES}}, BYTES(""), BYTES(""));
    range_pages_deinit(&pages);
    assert_int_equal(range_pages_init(&pages, &(struct kv_range){.after = {largest, sizeof largest}}, &why),
                     KV_E_TOO_LARGE);
    assert_int_equal(range_pages_init(&pages, &(struct kv_range){.first = KEY("b"), .last = KEY("a")}, &why),
                     KV_E_INVALID);
}

static void an_empty_page_is_skipped_but_its_doubt_stays(void **state)
{
    (void)state;
    struct kv_scan_entry entry = {.key = "p/x", .key_len = 3};
    struct kv_scan_page empty = {.next = {.key = "p/m", .key_len = 3}};
    struct kv_scan_page full = {
        .complete = true, .count = 1, .entries = &entry, .next = {.key = "p/z", .key_len = 3}};
    const struct key_range *bounds = bounds_of((struct kv_range){.prefix = KEY("p/")});
    assert_false(range_pages_take(&pages, &empty));
    assert_true(bytes_eq(bounds->from, BYTES("p/m")));
    assert_true(range_pages_take(&pages, &full));
    assert_false(full.complete);
    assert_ptr_equal(full.next.key, entry.key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bounds_stay_inside_the_prefix),
        cmocka_unit_test(a_node_accepts_no_range_beyond_the_prefix),
        cmocka_unit_test(a_cursor_skips_its_whole_level),
        cmocka_unit_test(nothing_follows_the_largest_key),
        cmocka_unit_test(an_empty_page_is_skipped_but_its_doubt_stays),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    range_pages_deinit(&pages);
    return failed;
}
