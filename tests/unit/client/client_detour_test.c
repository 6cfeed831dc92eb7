/* A get that asks several coordinators returns what one coordinator would return if it reached all their nodes. */
#include "unit/client/client_support.h"

enum source { MAJORITY, MINORITY_PUT, MINORITY_OTHER };

static struct stamp version(uint64_t number)
{
    return number ? (struct stamp){hlc_from_ms(FAKE_WALL_MS), number} : (struct stamp){0};
}

static struct msg_response value(uint64_t number, enum source source)
{
    return (struct msg_response){.row.stamp = version(number),
                                 .minority = source != MAJORITY,
                                 .plain_version = source == MINORITY_PUT};
}

static struct msg_response absence(uint64_t number, enum source source, bool proven)
{
    struct msg_response m = value(0, source);
    m.status = KV_E_NOT_FOUND;
    m.dead_stamp = version(number);
    m.proven = proven;
    return m;
}

/* Returns the number of the version that the get finds, or 0. */
static uint64_t get_after(const struct msg_response *answers, uint32_t count)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    w.script = answers;
    w.script_count = count;
    world_get(&w, "key", NULL, &o);
    world_finish(&w, &o);
    assert_true(o.status == KV_OK || o.status == KV_E_NOT_FOUND);
    assert_true(o.us < 100 * MS);
    world_deinit(&w);
    return o.status == KV_OK ? o.stamp.origin : 0;
}

#define GET_AFTER(...)                              \
    get_after((struct msg_response[]){__VA_ARGS__}, \
              sizeof((struct msg_response[]){__VA_ARGS__}) / sizeof(struct msg_response))

static void a_put_beats_an_older_answer(void **state)
{
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), absence(0, MAJORITY, false)), 2);
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), absence(1, MAJORITY, true)), 2);
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), value(1, MAJORITY)), 2);
}

static void a_delete_beats_an_older_value(void **state)
{
    assert_int_equal(GET_AFTER(absence(2, MINORITY_PUT, true), value(1, MAJORITY)), 0);
}

static void a_newer_answer_or_an_expiry_wins(void **state)
{
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), value(3, MAJORITY)), 3);
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), absence(3, MAJORITY, false)), 0);
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), absence(2, MAJORITY, true)), 0);
}

static void the_newest_of_several_minorities_is_kept(void **state)
{
    assert_int_equal(GET_AFTER(value(1, MINORITY_PUT), value(3, MINORITY_PUT), value(2, MAJORITY)), 3);
    assert_int_equal(GET_AFTER(value(2, MINORITY_PUT), value(1, MINORITY_PUT), value(3, MAJORITY)), 3);
    assert_int_equal(GET_AFTER(value(2, MINORITY_OTHER), value(1, MINORITY_OTHER)), 2);
}

static void a_majority_overrules_a_round_that_may_have_lost(void **state)
{
    assert_int_equal(GET_AFTER(value(2, MINORITY_OTHER), value(1, MAJORITY)), 1);
    assert_int_equal(GET_AFTER(value(2, MINORITY_OTHER), absence(0, MAJORITY, false)), 0);
}

static void a_mergeable_state_beats_only_a_missing_row(void **state)
{
    struct msg_response counter = value(2, MINORITY_OTHER);
    counter.row.flattened_from = ROW_COUNTER;
    assert_int_equal(GET_AFTER(counter, absence(0, MAJORITY, false)), 2);
    assert_int_equal(GET_AFTER(counter, value(1, MAJORITY)), 1);
}

static void a_delete_that_a_later_node_has_missed_keeps_its_version(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    w.script = (struct msg_response[]){absence(2, MAJORITY, false), value(1, MAJORITY)};
    w.script_count = 2;
    world_get(&w, "key", &(struct kv_request){.flags = KV_ABSENT_VERSION}, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_NOT_FOUND);
    assert_int_equal(o.stamp.origin, 2);
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_put_beats_an_older_answer),
        cmocka_unit_test(a_delete_beats_an_older_value),
        cmocka_unit_test(a_newer_answer_or_an_expiry_wins),
        cmocka_unit_test(the_newest_of_several_minorities_is_kept),
        cmocka_unit_test(a_majority_overrules_a_round_that_may_have_lost),
        cmocka_unit_test(a_mergeable_state_beats_only_a_missing_row),
        cmocka_unit_test(a_delete_that_a_later_node_has_missed_keeps_its_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
