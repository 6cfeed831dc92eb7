/* A watcher ends up with the row that the replicas keep, also when a plain put loses to a transaction's lock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "client/known.h"
#include "kv_error.h"

#define NO_EVENT 0

/* Returns the key if an event is due. */
static struct known_key *take(struct known *k, uint64_t version, uint64_t ballot)
{
    struct known_row row = {.key = bytes_str("k"),
                            .row = {.kind = ROW_REGISTER, .stamp = {version, 0}},
                            .news = true,
                            .ballot = {ballot, 0}};
    assert_int_equal(known_take(k, &row, 100), KV_OK);
    return known_next(k);
}

/* Returns the version of the event that the row causes. */
static uint64_t receive(struct known *k, uint64_t version, uint64_t ballot)
{
    struct known_key *e = take(k, version, ballot);
    if (!e)
        return NO_EVENT;
    known_told(k, e);
    return e->stamp.hlc;
}

static void only_a_commit_is_an_event(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 5, 0), 5);
    assert_int_equal(receive(&k, 5, 10), NO_EVENT);
    assert_int_equal(receive(&k, 5, 11), NO_EVENT);
    assert_int_equal(receive(&k, 12, 0), 12);
    assert_int_equal(receive(&k, 5, 11), NO_EVENT);
    assert_int_equal(receive(&k, 14, 15), 14);
    assert_int_equal(receive(&k, 14, 0), NO_EVENT);
    known_deinit(&k);
}

static void a_put_that_arrives_after_a_later_lock_is_ignored(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 5, 10), 5);
    assert_int_equal(receive(&k, 7, 0), NO_EVENT);
    assert_int_equal(receive(&k, 7, 8), NO_EVENT);
    assert_int_equal(receive(&k, 7, 12), 7);
    known_deinit(&k);
}

static void a_put_that_a_lock_replaces_is_taken_back(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 7, 0), 7);
    assert_int_equal(receive(&k, 5, 6), NO_EVENT);
    assert_int_equal(receive(&k, 5, 10), 5);
    assert_int_equal(receive(&k, 7, 0), NO_EVENT);
    known_deinit(&k);
}

static void only_a_return_to_an_older_version_calls_for_a_reset(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 7, 0), 7);
    assert_false(take(&k, 9, 10)->rewound);
    assert_int_equal(receive(&k, 9, 10), 9);
    assert_true(take(&k, 7, 11)->rewound);
    assert_int_equal(receive(&k, 7, 11), 7);
    assert_false(take(&k, 12, 0)->rewound);
    known_deinit(&k);
}

static void a_return_to_an_older_tombstone_is_no_event(void **state)
{
    struct known k;
    known_init(&k);
    k.since_hlc = 1;
    struct known_row row = {.key = bytes_str("k"),
                            .row = {.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {8, 0}},
                            .news = true,
                            .relisted = true};
    assert_int_equal(known_take(&k, &row, 100), KV_OK);
    known_told(&k, known_next(&k));
    row.row.stamp.hlc = 7;
    row.ballot.hlc = 10;
    assert_int_equal(known_take(&k, &row, 100), KV_OK);
    assert_null(known_next(&k));
    assert_int_equal(receive(&k, 9, 0), NO_EVENT);
    assert_int_equal(receive(&k, 11, 0), 11);
    known_deinit(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_commit_is_an_event),
        cmocka_unit_test(a_put_that_arrives_after_a_later_lock_is_ignored),
        cmocka_unit_test(a_put_that_a_lock_replaces_is_taken_back),
        cmocka_unit_test(only_a_return_to_an_older_version_calls_for_a_reset),
        cmocka_unit_test(a_return_to_an_older_tombstone_is_no_event),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
