/* The lines of scan --sort and --separator: their order, their levels and their limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "cmd/kvcli/data/sorted_keys.h"
#include "model/key.h"

#define MANY_KEYS 100000u

struct named {
    uint64_t token;
    char key[24];
};

static int add(struct sorted_keys *s, const char *key)
{
    return sorted_keys_add(s, &(struct kv_scan_entry){.key = key, .key_len = strlen(key)});
}

static int by_token(const void *a, const void *b)
{
    uint64_t x = ((const struct named *)a)->token, y = ((const struct named *)b)->token;
    return (x > y) - (x < y);
}

/* Adds MANY_KEYS keys in `levels` levels, in the order of a scan. Returns how many were accepted. */
static size_t scan_many(size_t lines_max, const char *separator, unsigned levels)
{
    static struct named keys[MANY_KEYS];
    struct sorted_keys s = {.separator = bytes_str(separator), .lines_max = lines_max, .bytes_max = SIZE_MAX};
    for (unsigned i = 0; i < MANY_KEYS; i++) {
        (void)snprintf(keys[i].key, sizeof keys[i].key, "%u/%u", i % levels, i);
        keys[i].token = key_token(bytes_str(keys[i].key));
    }
    qsort(keys, MANY_KEYS, sizeof *keys, by_token);
    size_t accepted = 0;
    while (accepted < MANY_KEYS && add(&s, keys[accepted].key) == KV_OK)
        accepted++;
    sorted_keys_deinit(&s);
    return accepted;
}

static void test_levels_are_merged_and_sorted(void **state)
{
    static const char *const KEYS[] = {"a::z", "a::b::1", "a::\xff", "a::b", "a::b::2::x", "a::c::", "a::"};
    static const char *const LINES[] = {"a::", "a::b", "a::b::", "a::c::", "a::z", "a::\xff"};
    struct sorted_keys s = {.prefix_len = 3, .separator = bytes_str("::"), .lines_max = 6, .bytes_max = 100};
    for (size_t i = 0; i < sizeof KEYS / sizeof *KEYS; i++)
        assert_int_equal(add(&s, KEYS[i]), KV_OK);
    assert_int_equal(add(&s, "a::b::3"), KV_OK);
    assert_int_equal(add(&s, "a::d"), KV_E_TOO_LARGE);
    sorted_keys_finish(&s);
    assert_int_equal(sorted_keys_count(&s), 6);
    for (size_t i = 0; i < 6; i++) {
        const struct sorted_key *line = sorted_keys_at(&s, i);
        assert_true(bytes_eq(bytes_of(line->entry.key, line->entry.key_len), bytes_str(LINES[i])));
        assert_int_equal(line->is_level, i == 2 || i == 3);
    }
    sorted_keys_deinit(&s);
}

static void test_bytes_are_limited(void **state)
{
    struct sorted_keys s = {.lines_max = 10, .bytes_max = 6};
    assert_int_equal(add(&s, "abc"), KV_OK);
    assert_int_equal(add(&s, "def"), KV_OK);
    assert_int_equal(add(&s, "g"), KV_E_TOO_LARGE);
    sorted_keys_deinit(&s);
}

static void test_only_a_clear_excess_is_refused_early(void **state)
{
    assert_int_equal(scan_many(MANY_KEYS, "", 1), MANY_KEYS);
    assert_int_equal(scan_many(MANY_KEYS - 1, "", 1), MANY_KEYS - 1);
    assert_int_equal(scan_many(MANY_KEYS * 8 / 10, "", 1), 10000);
    assert_int_equal(scan_many(20000, "/", 20000), MANY_KEYS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_levels_are_merged_and_sorted),
        cmocka_unit_test(test_bytes_are_limited),
        cmocka_unit_test(test_only_a_clear_excess_is_refused_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
