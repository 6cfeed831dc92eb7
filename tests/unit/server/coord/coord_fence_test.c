/* The version that a proposer gives to the fence of the page collector, and the puts that survive that fence. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/absence.h"
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/guarded.h"
#include "server/coord/conditional/modify.h"

enum { STORED_HLC = 100, GUARD_HLC = 200, EXPIRED_HLC = 300, BALLOT_HLC = 1000, LATER_HLC = 5000 };

static const struct stamp STORED = {STORED_HLC, 7};

static struct row put_at(struct stamp stamp, const char *value, uint64_t expires_hlc)
{
    return (struct row){.kind = ROW_REGISTER,
                        .raw_size = (uint32_t)strlen(value),
                        .stamp = stamp,
                        .expires_hlc = expires_hlc,
                        .payload = blob_copy(bytes_str(value))};
}

static struct update rewrite_of(struct stamp version, uint64_t fence_hlc)
{
    return (struct update){.condition = UPDATE_IF_STAMP,
                           .what = UPDATE_EXPIRE,
                           .stamp = version,
                           .ttl_ms = UPDATE_TTL_KEEP,
                           .fence_hlc = fence_hlc};
}

static struct update burial(uint64_t fence_hlc)
{
    return (struct update){
        .condition = UPDATE_IF_ABSENT, .what = UPDATE_REMOVE, .before = true, .fence_hlc = fence_hlc};
}

/* Decides one round with these updates, and returns the status of the last update. */
static int decide(struct row *row, struct stamp ballot, const struct update *updates, size_t count)
{
    int status = KV_OK;
    struct modify_base base = modify_begin(row, ballot.hlc, VALUE_MAX_CEILING_BYTES);
    base.ballot = ballot;
    for (size_t i = 0; i < count; i++) {
        struct modify change;
        modify_init(&change, &updates[i], &(struct row){.kind = ROW_REGISTER});
        modify_apply(&change, &base);
        status = change.status;
        modify_deinit(&change);
    }
    row_release(row);
    *row = modify_end(&base);
    if (base.version || base.rewrites) {
        row->stamp = ballot;
        row->flags |= ROW_ROUND_FLAGS;
    }
    return status;
}

static int fence(struct row *row, struct update update)
{
    return decide(row, (struct stamp){BALLOT_HLC, 1}, &update, 1);
}

static struct row visible(const struct row *row)
{
    return row_visible_header(row, blob_bytes(row->payload));
}

static bool put_survives(const struct row *fenced, uint64_t hlc)
{
    struct row merged = row_ref(fenced), put = put_at((struct stamp){hlc, 1}, "new", 0);
    assert_int_equal(row_merge(&merged, &put, NULL), KV_OK);
    bool survives = stamp_cmp(visible(&merged).stamp, put.stamp) == 0;
    row_release(&merged);
    row_release(&put);
    return survives;
}

/* The fence has ended the version or guard `passed_hlc`, and spares the puts after it. */
static void expect_just_above(struct row *row, uint64_t passed_hlc)
{
    assert_int_equal(visible(row).stamp.hlc, passed_hlc + 1);
    assert_false(passed_hlc && put_survives(row, passed_hlc));
    assert_true(put_survives(row, passed_hlc + 2));
    row_release(row);
}

static void a_rewrite_keeps_the_value_and_the_ttl_under_the_least_version(void **state)
{
    struct row row = put_at(STORED, "root", LATER_HLC);
    assert_int_equal(fence(&row, rewrite_of(STORED, 1)), KV_OK);
    struct row value = row_ref(&row);
    assert_int_equal(row_unwrap(&value), KV_OK);
    assert_true(bytes_eq(blob_bytes(value.payload), bytes_str("root")));
    assert_int_equal(value.expires_hlc, LATER_HLC);
    assert_false(row_is_put(&value));
    row_release(&value);
    expect_just_above(&row, STORED_HLC);

    row = put_at(STORED, "root", 0);
    assert_int_equal(fence(&row, rewrite_of(STORED, GUARD_HLC + 1)), KV_OK);
    expect_just_above(&row, GUARD_HLC);
}

static void an_expired_or_absent_root_gets_the_least_tombstone(void **state)
{
    struct row row = put_at(STORED, "root", EXPIRED_HLC);
    assert_int_equal(fence(&row, burial(1)), KV_E_NOT_FOUND);
    struct row tombstone = visible(&row);
    assert_true(tombstone.flags & ROW_TOMBSTONE);
    assert_int_equal(absence_id(tombstone.stamp.hlc, tombstone.stamp.origin),
                     absence_id(STORED.hlc, STORED.origin));
    expect_just_above(&row, STORED_HLC);

    row = put_at(STORED, "root", EXPIRED_HLC);
    assert_int_equal(fence(&row, burial(GUARD_HLC + 1)), KV_E_NOT_FOUND);
    expect_just_above(&row, GUARD_HLC);

    row = row_absent();
    assert_int_equal(fence(&row, burial(1)), KV_E_NOT_FOUND);
    expect_just_above(&row, 0);
}

static void a_tombstone_is_renewed_only_for_a_guard_that_it_has_not_passed(void **state)
{
    struct row row = {.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = STORED};
    assert_int_equal(fence(&row, burial(STORED_HLC)), KV_E_NOT_FOUND);
    assert_int_equal(stamp_cmp(row.stamp, STORED), 0);
    assert_int_equal(fence(&row, burial(STORED_HLC + 1)), KV_E_NOT_FOUND);
    expect_just_above(&row, STORED_HLC);
}

static void a_writer_in_the_same_round_is_fenced(void **state)
{
    struct row row = put_at(STORED, "root", 0);
    struct update updates[] = {rewrite_of(STORED, 1),
                               {.condition = UPDATE_IF_STAMP, .what = UPDATE_SET, .stamp = STORED}};
    assert_int_equal(decide(&row, (struct stamp){BALLOT_HLC, 1}, updates, 2), KV_E_CONDITION);
    expect_just_above(&row, STORED_HLC);
}

static void no_fence_passes_its_ballot(void **state)
{
    static const uint64_t BOUNDS[] = {BALLOT_HLC, LATER_HLC, UINT64_MAX};
    for (size_t i = 0; i < sizeof BOUNDS / sizeof *BOUNDS; i++) {
        struct row live = put_at(STORED, "root", 0), dead = put_at(STORED, "root", EXPIRED_HLC);
        assert_int_equal(fence(&live, rewrite_of(STORED, BOUNDS[i])), KV_OK);
        assert_int_equal(fence(&dead, burial(BOUNDS[i])), KV_E_NOT_FOUND);
        assert_int_equal(stamp_cmp(visible(&live).stamp, live.stamp), 0);
        assert_int_equal(visible(&dead).stamp.hlc, BALLOT_HLC - 1);
        row_release(&live);
        row_release(&dead);
    }
}

static void two_rounds_of_one_proposer_choose_different_versions(void **state)
{
    struct row first = put_at(STORED, "root", 0), second = row_ref(&first);
    struct update update = rewrite_of(STORED, GUARD_HLC + 1);
    assert_int_equal(decide(&first, (struct stamp){BALLOT_HLC, 1}, &update, 1), KV_OK);
    assert_int_equal(decide(&second, (struct stamp){LATER_HLC, 1}, &update, 1), KV_OK);
    assert_int_not_equal(stamp_cmp(visible(&first).stamp, visible(&second).stamp), 0);
    row_release(&first);
    row_release(&second);
}

/* The first two requests are the fences of an older collector. */
static void other_writes_still_beat_earlier_puts(void **state)
{
    const struct update updates[] = {
        burial(0),
        rewrite_of(STORED, 0),
        {.condition = UPDATE_IF_STAMP, .what = UPDATE_EXPIRE, .stamp = STORED, .ttl_ms = 1, .fence_hlc = 1},
        {.condition = UPDATE_IF_STAMP,
         .what = UPDATE_SET,
         .stamp = STORED,
         .ttl_ms = UPDATE_TTL_KEEP,
         .fence_hlc = 1},
    };
    for (size_t i = 0; i < sizeof updates / sizeof *updates; i++) {
        struct row row = put_at(STORED, "root", i == 0 ? EXPIRED_HLC : 0);
        (void)fence(&row, updates[i]);
        assert_false(put_survives(&row, BALLOT_HLC - 2));
        row_release(&row);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rewrite_keeps_the_value_and_the_ttl_under_the_least_version),
        cmocka_unit_test(an_expired_or_absent_root_gets_the_least_tombstone),
        cmocka_unit_test(a_tombstone_is_renewed_only_for_a_guard_that_it_has_not_passed),
        cmocka_unit_test(a_writer_in_the_same_round_is_fenced),
        cmocka_unit_test(no_fence_passes_its_ballot),
        cmocka_unit_test(two_rounds_of_one_proposer_choose_different_versions),
        cmocka_unit_test(other_writes_still_beat_earlier_puts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
