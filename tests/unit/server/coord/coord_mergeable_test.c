/* Quorum reads and conditional writes of mergeable keys. The replicas are at positions 0 to 2 of five. */
#include "unit/mergeable.h"

#include "server/coord/conditional/modify.h"
#include "unit/server/coord/coord_support.h"

static void get(struct world *w, uint8_t flags, bool wants_state)
{
    world_request(
        w, &(struct msg_request){.op = OP_GET, .flags = flags, .wants_state = wants_state, .key = w->key});
}

static void reply_with(struct world *w, uint32_t position, struct row owned)
{
    world_reply(w, AT(w, position), KV_OK, &owned);
    row_release(&owned);
}

static void a_read_waits_until_a_majority_has_the_merge(void **state)
{
    for (int wants_state = 0; wants_state < 2; wants_state++) {
        struct world *w = world_create(5, 3, 0);
        get(w, REQ_STRICT, wants_state);
        reply_with(w, 0, counter_of(1, 20, 1));
        reply_with(w, 1, counter_of(2, 10, 2));
        for (uint32_t position = 0; position < 2; position++) {
            assert_int_equal(w->answer_count, 0);
            assert_int_equal(total_of(&world_letter(w, AT(w, position))->message.write.row), 3);
            world_ack(w, AT(w, position), KV_OK);
        }
        if (wants_state)
            assert_int_equal(total_of(&world_answer(w)->row), 3);
        else
            assert_flat_counter(&world_answer(w)->row, "3");
        world_destroy(w);
    }
}

static void replicas_that_agree_are_not_repaired(void **state)
{
    struct world *w = world_create(5, 3, 0);
    get(w, 0, false);
    reply_with(w, 0, counter_of(1, 20, 5));
    reply_with(w, 1, counter_of(1, 20, 5));
    assert_flat_counter(&world_answer(w)->row, "5");
    assert_int_equal(w->letter_count, 0);
    world_destroy(w);
}

static void a_later_delete_does_not_hide_a_concurrent_addition(void **state)
{
    struct world *w = world_create(5, 3, 0);
    get(w, 0, false);
    reply_with(w, 0, deleted_counter_of(1, 20));
    reply_with(w, 1, counter_of(2, 10, 2));
    world_ack(w, AT(w, 0), KV_OK);
    world_ack(w, AT(w, 1), KV_OK);
    assert_flat_counter(&world_answer(w)->row, "2");
    world_destroy(w);
}

static void a_merge_with_a_smaller_stamp_is_repaired_too(void **state)
{
    struct world *w = world_create(5, 3, 0);
    struct row both = counter_of(1, 10, 1), later = counter_of(2, 30, 2);
    assert_int_equal(row_merge(&both, &later, NULL), KV_OK);
    row_release(&later);
    get(w, REQ_STRICT, false);
    reply_with(w, 0, both);
    reply_with(w, 1, plain_tombstone(20));
    world_ack(w, AT(w, 0), KV_OK);
    world_ack(w, AT(w, 1), KV_OK);
    assert_flat_counter(&world_answer(w)->row, "2");
    world_destroy(w);
}

static void a_dead_state_is_returned_only_on_request(void **state)
{
    for (int wants_state = 0; wants_state < 2; wants_state++) {
        struct world *w = world_create(5, 3, 0);
        get(w, 0, wants_state);
        reply_with(w, 0, deleted_counter_of(1, 20));
        reply_with(w, 1, deleted_counter_of(1, 20));
        assert_int_equal(world_answer(w)->status, KV_E_NOT_FOUND);
        assert_int_equal(world_answer(w)->row.payload != NULL, wants_state);
        world_destroy(w);
    }
}

static void conditional_writes_do_not_build_on_a_live_state(void **state)
{
    struct row counter = counter_of(1, 20, 5);
    const struct {
        struct update update;
        int status;
        bool changes;
    } cases[] = {
        {{.what = UPDATE_READ}, KV_OK, false},
        {{.what = UPDATE_ADD, .number = 1}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_ADD_WITH_TTL, .number = 1, .ttl_ms = 5}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_APPEND}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_EXPIRE, .ttl_ms = 1}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_SET, .condition = UPDATE_IF_STAMP, .stamp = counter.stamp}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_SET, .condition = UPDATE_IF_ABSENT}, KV_E_CONDITION, false},
        {{.what = UPDATE_SET, .before = true}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_SET, .condition = UPDATE_IF_ABSENT, .before = true}, KV_E_CONDITION, false},
        {{.what = UPDATE_REMOVE, .before = true}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_REMOVE, .checks_type = true}, KV_E_WRONG_TYPE, false},
        {{.what = UPDATE_REMOVE, .condition = UPDATE_IF_STAMP, .stamp = counter.stamp},
         KV_E_WRONG_TYPE,
         false},
        {{.what = UPDATE_REMOVE, .condition = UPDATE_IF_STAMP}, KV_E_CONDITION, false},
        {{.what = UPDATE_SET}, KV_OK, true},
        {{.what = UPDATE_REMOVE}, KV_OK, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct modify change;
        struct modify_base base = modify_begin(&counter, 30, 1000);
        modify_init(&change, &cases[i].update, &(struct row){.kind = ROW_REGISTER, .stamp = {30, 1}});
        modify_apply(&change, &base);
        assert_int_equal(change.status, cases[i].status);
        if (!cases[i].changes)
            assert_flat_counter(&change.answer, "5");
        assert_int_equal(base.version, cases[i].changes);
        struct row result = modify_end(&base);
        assert_int_equal(row_is_mergeable(&result), !cases[i].changes);
        row_release(&result);
        modify_deinit(&change);
    }
    row_release(&counter);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_waits_until_a_majority_has_the_merge),
        cmocka_unit_test(replicas_that_agree_are_not_repaired),
        cmocka_unit_test(a_later_delete_does_not_hide_a_concurrent_addition),
        cmocka_unit_test(a_merge_with_a_smaller_stamp_is_repaired_too),
        cmocka_unit_test(a_dead_state_is_returned_only_on_request),
        cmocka_unit_test(conditional_writes_do_not_build_on_a_live_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
