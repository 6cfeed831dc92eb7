/* The pure parts behind subscriptions and /follow: compiled patterns, the prefix index, the choice of wider prefixes, and
 * event ids. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/prng.h"
#include "gate/http/event_id.h"
#include "gate/watch/prefix_index.h"
#include "gate/redis/tracking/broadcast.h"
#include "gate/redis/glob.h"
#include "gate/redis/tracking/deadlines.h"
#include "gate/watch/watch_budget.h"

#include <fnmatch.h>

/* The patterns are long enough to need every word of the automaton, and are derived from the text so that many match. */
static void patterns_agree_with_fnmatch(void **state)
{
    static const char *const WILDCARDS[] = {"?", "[ab]", "[^a]", "\\b", "a"};
    struct prng random;
    uint32_t matched = 0;
    prng_init(&random, 1);
    for (uint32_t round = 0; round < 5000; round++) {
        char text[256] = "", pattern[256] = "";
        size_t len = prng_below(&random, sizeof text), at = 0;
        for (size_t i = 0; i < len; i++) {
            text[i] = (char)('a' + prng_below(&random, 2));
            uint64_t choice = prng_below(&random, 150);
            const char *piece = choice < 5 ? WILDCARDS[choice] : choice < 7 ? "*" : &text[i];
            if (at + 4 < sizeof pattern)
                at += (size_t)snprintf(pattern + at, sizeof pattern - at, "%s", piece);
        }
        bool expected = fnmatch(pattern, text, 0) == 0;
        assert_int_equal(glob_matches(bytes_str(pattern), bytes_str(text)), expected);
        matched += expected;
    }
    assert_in_range(matched, 500, 4500);
}

static void only_the_part_from_the_first_wildcard_is_limited(void **state)
{
    char pattern[1000 + GLOB_TAIL_MAX_BYTES + 1], text[sizeof pattern];
    memset(text, 'a', sizeof text);
    memset(pattern, 'a', 1000);
    memset(pattern + 1000, '?', GLOB_TAIL_MAX_BYTES + 1);
    assert_true(glob_matches(bytes_of(pattern, sizeof pattern - 1), bytes_of(text, sizeof text - 1)));
    assert_true(glob_is_too_long(bytes_of(pattern, sizeof pattern)));
    assert_null(glob_compile(bytes_of(pattern, sizeof pattern)));
}

static void the_index_finds_every_prefix_of_a_key(void **state)
{
    static struct prefix_index index;
    struct prefix_entry entries[] = {{.prefix = bytes_str("")},   {.prefix = bytes_str("ab")},
                                     {.prefix = bytes_str("ab")}, {.prefix = bytes_str("abc")},
                                     {.prefix = bytes_str("ax")}, {.prefix = bytes_str("abcd")}};
    unsigned found = 0;
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(prefix_index_add(&index, &entries[i]), KV_OK);
    for (struct prefix_entry *it = NULL; (it = prefix_index_match(&index, bytes_str("abc"), it));)
        found += 1u << (it - entries);
    assert_int_equal(found, 0xf);
    for (size_t i = 0; i < 6; i++)
        prefix_index_remove(&index, &entries[i]);
    assert_null(prefix_index_match(&index, bytes_str("abc"), NULL));
}

static void count_visit(void *owner, void *arg)
{
    ++*(int *)owner;
}

static void overlapping_broadcast_prefixes_notify_once(void **state)
{
    static struct broadcasts all;
    int visits = 0;
    struct broadcast *b = broadcast_create(&all, &visits);
    assert_int_equal(broadcast_add(b, bytes_str("a")), KV_OK);
    assert_int_equal(broadcast_add(b, bytes_str("ab")), KV_OK);
    assert_int_equal(broadcast_add(b, bytes_str("a")), KV_OK);
    assert_int_equal(broadcast_add(b, bytes_str("x")), KV_OK);
    assert_int_equal(b->count, 3);
    broadcasts_visit(&all, bytes_str("abc"), count_visit, NULL);
    assert_int_equal(visits, 1);
    broadcast_truncate(b, 2);
    assert_false(broadcast_matches(b, bytes_str("x1")));
    broadcast_destroy(b);
}

static void chooses(const char *expected, const char *wanted, uint32_t count, const char *permitted)
{
    struct bytes watched[WATCH_PREFIXES_MAX];
    for (uint32_t i = 0; i < count; i++)
        watched[i] = bytes_str("app/user/17/");
    assert_true(bytes_eq(watch_choose_prefix(bytes_str(wanted), watched, count, bytes_str(permitted)),
                         bytes_str(expected)));
}

static void prefixes_widen_as_slots_run_out(void **state)
{
    chooses("app/user/18/", "app/user/18/", WATCH_EXACT_MAX - 1, "");
    chooses("app/user/", "app/user/18/", WATCH_EXACT_MAX, "");
    chooses("", "other/", WATCH_EXACT_MAX, "");
    chooses("", "app/user/18/", WATCH_PREFIXES_MAX - 1, "");
    chooses("app", "app/user/18/", WATCH_PREFIXES_MAX - 1, "app");
}

static void an_event_id_is_opaque_and_valid_at_one_gateway(void **state)
{
    struct event_ids own, other;
    struct event_position at;
    char first[EVENT_ID_CHARS + 1], second[EVENT_ID_CHARS + 1];
    assert_true(event_ids_init(&own));
    assert_true(event_ids_init(&other));
    event_id_write(&own, (struct event_position){3, 7}, first);
    event_id_write(&own, (struct event_position){3, 7}, second);
    assert_string_not_equal(first, second);
    assert_true(event_id_read(&own, first, &at) && at.feed == 3 && at.serial == 7);
    assert_true(event_id_read(&other, first, &at) && at.serial != 7);
    assert_false(event_id_read(&own, "0123456789abcdef-7", &at));
    event_ids_deinit(&own);
    event_ids_deinit(&other);
}

static void a_key_keeps_its_earliest_deadline(void **state)
{
    struct deadlines all = {0};
    struct bytes a = bytes_str("a"), b = bytes_str("b"), due;
    assert_int_equal(deadlines_add(&all, a, 30, false), KV_OK);
    size_t bytes_of_one = all.bytes;
    assert_int_equal(deadlines_add(&all, b, 20, false), KV_OK);
    assert_int_equal(deadlines_add(&all, a, 10, true), KV_OK);
    assert_int_equal(deadlines_add(&all, a, 40, false), KV_OK);
    assert_true(deadlines_recur(&all, a) && !deadlines_recur(&all, b));
    assert_false(deadlines_due(&all, 9, &due));
    assert_true(deadlines_due(&all, 10, &due) && bytes_eq(due, a));
    deadlines_remove(&all, due);
    assert_true(deadlines_due(&all, 20, &due) && bytes_eq(due, b));
    assert_int_equal(all.bytes, bytes_of_one);
    deadlines_clear(&all);
    assert_false(deadlines_due(&all, UINT64_MAX, &due));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_keeps_its_earliest_deadline),
        cmocka_unit_test(patterns_agree_with_fnmatch),
        cmocka_unit_test(only_the_part_from_the_first_wildcard_is_limited),
        cmocka_unit_test(the_index_finds_every_prefix_of_a_key),
        cmocka_unit_test(overlapping_broadcast_prefixes_notify_once),
        cmocka_unit_test(prefixes_widen_as_slots_run_out),
        cmocka_unit_test(an_event_id_is_opaque_and_valid_at_one_gateway),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
