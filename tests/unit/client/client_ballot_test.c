/* How a watcher treats rows whose versions and ballots disagree about their order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "client/watch/known.h"
#include "kv_error.h"

#define NO_EVENT 0
#define DOUBT    UINT64_MAX

/* Returns the version of the event that the row causes, or DOUBT if the watcher has to read the key. */
static uint64_t take(struct known *k, uint64_t version, struct known_row row)
{
    row.key = bytes_str("k");
    row.row = (struct row){.kind = ROW_REGISTER, .stamp = {version, 0}};
    if (known_take(k, &row, 100) == 1)
        return DOUBT;
    struct known_key *e = known_next(k);
    if (!e)
        return NO_EVENT;
    known_told(k, e);
    return e->stamp.hlc;
}

static uint64_t receive(struct known *k, uint64_t version, uint64_t ballot)
{
    return take(k, version, (struct known_row){.news = true, .ballot = {ballot, 0}});
}

static bool is_outbid(const struct known *k)
{
    return known_find(k, bytes_str("k"))->outbid;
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
    assert_int_equal(receive(&k, 9, 0), DOUBT);
    assert_int_equal(receive(&k, 11, 0), 11);
    known_deinit(&k);
}

static void a_put_below_a_known_ballot_needs_a_read(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 5, 10), 5);
    assert_int_equal(receive(&k, 7, 0), DOUBT);
    assert_int_equal(receive(&k, 7, 8), DOUBT);
    assert_int_equal(take(&k, 7, (struct known_row){.got = true}), 7);
    assert_true(is_outbid(&k));
    assert_int_equal(receive(&k, 8, 10), 8);
    assert_false(is_outbid(&k));
    known_deinit(&k);
}

static void a_mergeable_state_below_a_ballot_is_reported(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 5, 10), 5);
    assert_int_equal(take(&k, 7, (struct known_row){.merged = true}), 7);
    known_deinit(&k);
}

static void an_outbid_version_stays_in_doubt_until_the_watched_replica_has_it(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 7, 0), 7);
    assert_int_equal(receive(&k, 5, 6), NO_EVENT);
    assert_int_equal(receive(&k, 5, 10), DOUBT);
    assert_int_equal(take(&k, 7, (struct known_row){.got = true}), NO_EVENT);
    assert_true(is_outbid(&k));
    assert_int_equal(receive(&k, 7, 10), NO_EVENT);
    assert_false(is_outbid(&k));
    known_deinit(&k);
}

static void a_superseded_version_does_not_return_without_a_read(void **state)
{
    struct known k;
    known_init(&k);
    assert_int_equal(receive(&k, 7, 0), 7);
    assert_int_equal(receive(&k, 5, 10), DOUBT);
    assert_int_equal(take(&k, 5, (struct known_row){.got = true, .rewinds = true}), 5);
    assert_false(is_outbid(&k));
    assert_int_equal(receive(&k, 7, 0), DOUBT);
    known_deinit(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_commit_is_an_event),
        cmocka_unit_test(a_return_to_an_older_tombstone_is_no_event),
        cmocka_unit_test(a_put_below_a_known_ballot_needs_a_read),
        cmocka_unit_test(a_mergeable_state_below_a_ballot_is_reported),
        cmocka_unit_test(an_outbid_version_stays_in_doubt_until_the_watched_replica_has_it),
        cmocka_unit_test(a_superseded_version_does_not_return_without_a_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
