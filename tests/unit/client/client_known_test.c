/* What a follower knows of the keys: the newest stamp counts, whatever comes in whatever order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/watch/known.h"
#include "kv_error.h"

#define NOW (UINT64_C(1700000000000) << 16)

static struct stamp at(uint64_t ms)
{
    return (struct stamp){NOW + (ms << 16), 1};
}

static struct known_row row_of(const char *key, uint64_t ms, uint8_t flags)
{
    return (struct known_row){
        .key = bytes_str(key), .row = {.kind = ROW_REGISTER, .flags = flags, .stamp = at(ms)}, .news = true};
}

static void take(struct known *k, const struct known_row *r)
{
    assert_int_equal(known_take(k, r, NOW), KV_OK);
}

/* The next event is of this key, and so; then it is told. */
static void tells(struct known *k, const char *key, uint64_t ms, bool live)
{
    struct known_key *e = known_next(k);
    assert_non_null(e);
    assert_true(bytes_eq(known_bytes(e), bytes_str(key)));
    assert_int_equal(e->live, live);
    assert_int_equal(stamp_cmp(e->stamp, at(ms)), 0);
    known_told(k, e);
}

static void the_last_change_counts(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row rows[] = {row_of("a", 1, 0), row_of("a", 3, 0), row_of("a", 2, ROW_TOMBSTONE)};
    for (size_t i = 0; i < 3; i++)
        take(&k, &rows[i]);
    tells(&k, "a", 3, true);
    take(&k, &rows[0]);
    take(&k, &rows[1]);
    assert_null(known_next(&k));
    struct known_row gone = row_of("a", 4, ROW_TOMBSTONE);
    take(&k, &gone);
    tells(&k, "a", 4, false);
    take(&k, &rows[1]);
    assert_null(known_next(&k));
    known_deinit(&k);
}

static void expect_put_then_end(struct known *k, uint64_t put_ms, uint64_t end_ms)
{
    struct known_key *e = known_next(k);
    assert_non_null(e);
    assert_true(known_is_put(e));
    assert_int_equal(stamp_cmp(e->row.stamp, at(put_ms)), 0);
    known_told(k, e);
    assert_false(known_is_put(e));
    tells(k, "a", end_ms, false);
    assert_null(known_next(k));
}

static void a_put_that_arrives_after_its_delete_is_reported(void **state)
{
    struct known k;
    known_init(&k);
    k.since_hlc = NOW;
    struct known_row put = row_of("a", 1, 0), gone = row_of("a", 2, ROW_TOMBSTONE);
    take(&k, &gone);
    assert_null(known_next(&k));
    take(&k, &put);
    expect_put_then_end(&k, 1, 2);
    take(&k, &put);
    assert_null(known_next(&k));
    known_deinit(&k);
}

static void a_key_that_arrives_expired_is_reported_once(void **state)
{
    struct known k;
    known_init(&k);
    k.since_hlc = NOW;
    struct known_row put = row_of("a", 1, 0);
    put.row.expires_hlc = at(500).hlc;
    assert_int_equal(known_take(&k, &put, at(3000).hlc), KV_OK);
    known_expire(&k, known_take_due(&k, at(3000).hlc), at(3000).hlc);
    expect_put_then_end(&k, 1, 1);
    assert_int_equal(known_take(&k, &put, at(4000).hlc), KV_OK);
    assert_null(known_next(&k));
    uint64_t forgotten = at(KNOWN_DEAD_MS + 5000).hlc;
    known_tick(&k, forgotten);
    assert_int_equal(known_take(&k, &put, forgotten), KV_OK);
    assert_null(known_next(&k));
    known_deinit(&k);
}

static void a_delete_found_by_a_failover_is_reported_if_it_followed_the_start(void **state)
{
    struct known k;
    known_init(&k);
    k.since_hlc = at(10).hlc;
    struct known_row before = row_of("b", 5, ROW_TOMBSTONE), after = row_of("a", 20, ROW_TOMBSTONE);
    before.relisted = after.relisted = true;
    take(&k, &before);
    take(&k, &after);
    tells(&k, "a", 20, false);
    take(&k, &after);
    assert_null(known_next(&k));
    known_deinit(&k);
}

static void a_merge_of_empty_states_is_no_second_delete(void **state)
{
    struct known k;
    known_init(&k);
    k.since_hlc = NOW;
    struct known_row put = row_of("a", 1, 0), gone = row_of("a", 2, ROW_TOMBSTONE);
    take(&k, &put);
    tells(&k, "a", 1, true);
    take(&k, &gone);
    tells(&k, "a", 2, false);
    gone.relisted = true;
    gone.row.stamp.origin++;
    take(&k, &gone);
    assert_null(known_next(&k));
    known_deinit(&k);
}

static void what_came_and_went_is_told(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row put = row_of("a", 1, 0), gone = row_of("a", 2, ROW_TOMBSTONE);
    take(&k, &put);
    take(&k, &gone);
    expect_put_then_end(&k, 1, 2);
    known_deinit(&k);
}

static void a_time_to_live_ends_once(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row put = row_of("a", 1, 0);
    put.row.expires_hlc = at(1000).hlc;
    take(&k, &put);
    tells(&k, "a", 1, true);
    assert_null(known_take_due(&k, at(999).hlc));
    struct known_row renewed = row_of("a", 2, 0);
    renewed.row.expires_hlc = at(2000).hlc;
    take(&k, &renewed);
    tells(&k, "a", 2, true);
    assert_null(known_take_due(&k, at(1500).hlc));
    struct known_key *due = known_take_due(&k, at(2000).hlc);
    assert_null(known_next(&k));
    assert_false(known_had_expired(due, hlc_to_ms(at(1999).hlc)));
    assert_true(known_had_expired(due, hlc_to_ms(at(2000).hlc)));
    known_expire(&k, due, at(2000).hlc);
    assert_true(known_next(&k)->expired);
    tells(&k, "a", 2, false);
    assert_null(known_take_due(&k, at(3000).hlc));
    known_deinit(&k);
}

static void a_version_that_has_expired_on_its_way_waits_for_a_read(void **state)
{
    struct known k;
    known_init(&k);
    k.since_hlc = at(10).hlc;
    struct known_row late = row_of("a", 20, 0), old = row_of("b", 1, 0), renewed = row_of("a", 900, 0);
    late.row.expires_hlc = at(1000).hlc;
    old.row.expires_hlc = at(5).hlc;
    renewed.row.expires_hlc = at(9000).hlc;
    assert_int_equal(known_take(&k, &late, at(3000).hlc), KV_OK);
    assert_int_equal(known_take(&k, &old, at(3000).hlc), KV_OK);
    tells(&k, "a", 20, true);
    assert_null(known_next(&k));

    struct known_key *due = known_take_due(&k, at(3000).hlc);
    assert_null(known_take_due(&k, at(3000).hlc));
    known_postpone(&k, due, at(4000).hlc);
    assert_ptr_equal(known_take_due(&k, at(4000).hlc), due);
    assert_int_equal(known_take(&k, &renewed, at(4000).hlc), KV_OK);
    known_postpone(&k, due, at(5000).hlc); /* The answer to the read comes after the renewal. */
    assert_null(known_take_due(&k, at(8999).hlc));
    tells(&k, "a", 900, true);
    known_deinit(&k);
}

/* It may have been deleted, and the delete forgotten on both sides. */
static void an_old_row_of_an_unknown_key_is_asked_for(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row old = row_of("a", 0, 0);
    uint64_t later = at(KNOWN_OLD_MS + 1000).hlc;
    assert_int_equal(known_take(&k, &old, later), 1);
    assert_null(known_next(&k));
    old.news = false;
    assert_int_equal(known_take(&k, &old, later), KV_OK);
    tells(&k, "a", 0, true);
    known_deinit(&k);
}

static void what_was_denied_may_turn_up_again(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row put = row_of("a", 1, 0);
    take(&k, &put);
    tells(&k, "a", 1, true);
    known_gone(&k, known_find(&k, bytes_str("a")), NOW);
    tells(&k, "a", 1, false);
    take(&k, &put);
    tells(&k, "a", 1, true);
    known_deinit(&k);
}

/* The node that is followed from now on lists this row. */
static int list_anew(struct known *k, struct known_row r)
{
    r.listed = ++k->round;
    return known_take(k, &r, NOW);
}

static void get(struct known *k, struct known_row r)
{
    r.got = true;
    take(k, &r);
}

static void a_delete_that_no_home_has_is_taken_back_unless_told(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row put = row_of("a", 1, 0), gone = row_of("a", 2, ROW_TOMBSTONE);
    take(&k, &gone);
    assert_int_equal(list_anew(&k, put), 1);
    assert_null(known_next(&k));
    get(&k, put);
    tells(&k, "a", 1, true);

    take(&k, &gone);
    tells(&k, "a", 2, false);
    assert_int_equal(list_anew(&k, put), 1);
    get(&k, put);
    assert_null(known_next(&k));
    put.rewinds = true;
    get(&k, put);
    tells(&k, "a", 1, true);
    known_deinit(&k);
}

/* That node would not tell of it a second time, and a get may ask those to which it is still on its way. */
static void a_delete_that_the_followed_node_has_stays(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row put = row_of("a", 1, 0), gone = row_of("a", 2, ROW_TOMBSTONE), listed = put;
    listed.listed = ++k.round;
    take(&k, &gone);
    take(&k, &listed); /* read before the delete came */
    take(&k, &put);    /* late, by a hint */
    get(&k, put);
    assert_null(known_next(&k));

    assert_int_equal(list_anew(&k, put), 1);
    take(&k, &gone); /* while the get is under way */
    get(&k, put);
    assert_null(known_next(&k));
    known_deinit(&k);
}

static void deletes_are_forgotten_in_time(void **state)
{
    struct known k;
    known_init(&k);
    char key[16];
    for (uint32_t i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "%u", i);
        struct known_row gone = row_of(key, 1, ROW_TOMBSTONE);
        take(&k, &gone);
    }
    assert_null(known_next(&k));
    assert_int_equal(k.count, 100);
    known_tick(&k, at(KNOWN_DEAD_MS + 1000).hlc);
    assert_int_equal(k.count, 0);
    known_deinit(&k);
}

static void a_merged_row_replaces_one_with_the_same_clock_value(void **state)
{
    struct known k;
    known_init(&k);
    struct known_row first = row_of("a", 3, 0), merged = row_of("a", 3, 0), older = row_of("a", 2, 0);
    first.row.stamp.origin = 9;
    take(&k, &first);
    known_told(&k, known_next(&k));
    take(&k, &merged);
    assert_null(known_next(&k));
    merged.merged = older.merged = true;
    take(&k, &merged);
    tells(&k, "a", 3, true);
    take(&k, &older);
    assert_null(known_next(&k));
    known_deinit(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_merged_row_replaces_one_with_the_same_clock_value),
        cmocka_unit_test(the_last_change_counts),
        cmocka_unit_test(a_merge_of_empty_states_is_no_second_delete),
        cmocka_unit_test(what_came_and_went_is_told),
        cmocka_unit_test(a_put_that_arrives_after_its_delete_is_reported),
        cmocka_unit_test(a_key_that_arrives_expired_is_reported_once),
        cmocka_unit_test(a_delete_found_by_a_failover_is_reported_if_it_followed_the_start),
        cmocka_unit_test(a_time_to_live_ends_once),
        cmocka_unit_test(a_version_that_has_expired_on_its_way_waits_for_a_read),
        cmocka_unit_test(an_old_row_of_an_unknown_key_is_asked_for),
        cmocka_unit_test(what_was_denied_may_turn_up_again),
        cmocka_unit_test(a_delete_that_no_home_has_is_taken_back_unless_told),
        cmocka_unit_test(a_delete_that_the_followed_node_has_stays),
        cmocka_unit_test(deletes_are_forgotten_in_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
