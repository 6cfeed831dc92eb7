/* What a seal does to a lock, and when the check of a lock's age stands in its place. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv_error.h"
#include "model/guarded.h"
#include "server/coord/conditional/modify.h"

static const struct stamp TXN = {1, 7};

/* One key, whose rounds all succeed. */
struct key {
    struct row row;
    uint64_t now_ms;
    struct stamp lock_id;
};

static struct lock_reply apply(struct key *k, enum update_what verb, struct lock_request request)
{
    struct modify change;
    struct modify_base base = modify_begin(&k->row, hlc_from_ms(++k->now_ms), VALUE_MAX_CEILING_BYTES);
    base.ballot = (struct stamp){base.hlc, 1};
    modify_init(&change, &(struct update){.what = (uint8_t)verb}, &(struct row){.kind = ROW_REGISTER});
    assert_int_equal(modify_set_lock(&change, &request), KV_OK);
    modify_apply(&change, &base);
    row_release(&k->row);
    k->row = modify_end(&base);
    k->row.stamp = base.ballot;
    k->row.flags |= ROW_ROUND_FLAGS;
    struct lock_reply reply = change.reply;
    modify_deinit(&change);
    return reply;
}

static struct key locked_key(struct lock_request request)
{
    struct key k = {0};
    k.lock_id = apply(&k, UPDATE_LOCK, request).id;
    return k;
}

static uint8_t seal(struct key *k)
{
    return apply(k, UPDATE_ABORT, (struct lock_request){.id = k->lock_id, .applies = true}).state;
}

static uint8_t finish(struct key *k, enum update_what verb)
{
    return apply(k, verb, (struct lock_request){.id = k->lock_id}).state;
}

static void a_seal_keeps_the_lock_and_dooms_its_transaction(void **state)
{
    for (enum update_what verb = UPDATE_COMMIT; verb <= UPDATE_RELEASE; verb++) {
        struct key k = locked_key((struct lock_request){.txn = TXN});
        assert_int_equal(seal(&k), LOCK_HELD);
        assert_int_equal(seal(&k), LOCK_HELD);
        assert_true(row_is_locked(&k.row));
        assert_int_equal(finish(&k, verb), LOCK_ABORTED);
        assert_false(row_is_locked(&k.row));
        assert_int_equal(seal(&k), LOCK_NONE);
        row_release(&k.row);
    }
}

static void a_seal_cannot_undo_a_commit(void **state)
{
    struct key k = locked_key((struct lock_request){.txn = TXN});
    assert_int_equal(finish(&k, UPDATE_COMMIT), LOCK_COMMITTED);
    assert_int_equal(seal(&k), LOCK_COMMITTED);
    assert_int_equal(finish(&k, UPDATE_COMMIT), LOCK_COMMITTED);
    row_release(&k.row);
}

/* Releases before 0.7.0 stored their locks without `trusts_seal`. */
static void drop_trust(struct key *k)
{
    struct lock lock;
    struct row visible = row_ref(&k->row), wrapped;
    assert_true(row_lock(&k->row, &lock));
    assert_int_equal(row_unwrap(&visible), KV_OK);
    lock.trusts_seal = false;
    assert_int_equal(row_wrap(&visible, &lock, &wrapped), KV_OK);
    wrapped.stamp = k->row.stamp;
    wrapped.flags = k->row.flags;
    row_release(&visible);
    row_release(&k->row);
    k->row = wrapped;
}

static void the_age_of_a_displaced_lock_counts_only_if_it_does_not_trust_seals(void **state)
{
    static const struct {
        uint32_t age_ms;
        bool stored_long_ago, prelock, watched, has_put, is_lost;
    } CASES[] = {
        {9000, .has_put = true},
        {9000, .prelock = true, .watched = true, .has_put = true},
        {2100, .prelock = true, .has_put = true, .is_lost = true},
        {2100, .stored_long_ago = true, .has_put = true, .is_lost = true},
        {1900, .stored_long_ago = true, .has_put = true},
        {9000, .stored_long_ago = true},
    };
    for (size_t i = 0; i < 2 * (sizeof CASES / sizeof *CASES); i++) {
        struct lock_request request = {.txn = TXN, .watches_prelock = CASES[i / 2].watched};
        request.txn.hlc |= CASES[i / 2].prelock ? LOCK_TXN_PRELOCKS : 0;
        struct key k = locked_key(request);
        if (CASES[i / 2].stored_long_ago)
            drop_trust(&k);
        /* The put is hardly newer than the lock, however late it may have arrived. */
        struct row put = {.kind = ROW_REGISTER, .stamp = {hlc_from_ms(k.now_ms + 1), 9}};
        if (CASES[i / 2].has_put)
            assert_int_equal(row_merge(&k.row, &put, NULL), KV_OK);
        k.now_ms += CASES[i / 2].age_ms;
        assert_int_equal(finish(&k, i % 2 ? UPDATE_COMMIT : UPDATE_RELEASE) == LOCK_ABORTED,
                         CASES[i / 2].is_lost);
        row_release(&k.row);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_seal_keeps_the_lock_and_dooms_its_transaction),
        cmocka_unit_test(a_seal_cannot_undo_a_commit),
        cmocka_unit_test(the_age_of_a_displaced_lock_counts_only_if_it_does_not_trust_seals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
