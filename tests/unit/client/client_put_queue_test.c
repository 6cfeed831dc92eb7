/* The callers of a hot key stay in one group after a confirmation. */
#include "unit/client/client_support.h"

#define CALLERS 4u

static struct world w;
static struct outcome outcomes[CALLERS];

static void put(uint32_t caller)
{
    assert_int_equal(world_put(&w, "key", "v", NULL, &outcomes[caller]), KV_OK);
}

static uint32_t offers(void)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w.seen_count; i++)
        count += w.seen[i].op == OP_PUT;
    return count;
}

/* All callers put, and the put of the first caller ends while the others wait. */
static void begin(enum put_verdict verdict)
{
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].verdict = (uint8_t)verdict;
    for (uint32_t i = 0; i < CALLERS; i++)
        put(i);
    world_finish(&w, &outcomes[0]);
    assert_int_equal(offers(), 1);
}

static void end(void)
{
    world_drain(&w);
    for (uint32_t i = 0; i < CALLERS; i++)
        assert_true(outcomes[i].over && outcomes[i].status == KV_OK);
    world_deinit(&w);
}

static void callers_share_one_put_after_a_confirmation(void **state)
{
    begin(PUT_REJECTED);
    put(0);
    world_finish(&w, &outcomes[0]);
    assert_int_equal(offers(), 2);
    for (uint32_t i = 0; i < CALLERS; i++)
        put(i);
    world_drain(&w);
    assert_int_equal(offers(), 3);
    end();
}

static void the_wait_for_a_missing_caller_is_short(void **state)
{
    begin(PUT_REJECTED);
    world_run(&w, 2 * MS);
    assert_int_equal(offers(), 2);
    end();
}

static void no_put_waits_without_a_confirmation(void **state)
{
    begin(PUT_IN_ORDER);
    world_run(&w, MS / 2);
    assert_int_equal(offers(), 2);
    end();
}

static void a_put_is_confirmed_although_other_nodes_have_refused_it(void **state)
{
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    for (uint32_t i = 1; i <= w.count; i++) {
        w.nodes[i].say = i == homes[0] ? 0 : KV_E_UNAVAILABLE;
        w.nodes[i].say_times = 1;
    }
    w.nodes[homes[0]].verdict = PUT_REJECTED;
    w.nodes[homes[0]].delay_us = 100 * MS;
    put(0);
    world_finish(&w, &outcomes[0]);
    assert_int_equal(outcomes[0].status, KV_OK);
    assert_int_equal(w.seen[w.seen_count - 1].op, OP_UPDATE);
    /* With a repeated id, a late answer to one round would pass for the answer to the next. */
    for (uint32_t i = 0; i + 1 < w.seen_count; i++)
        assert_int_not_equal(w.seen[i].id, w.seen[w.seen_count - 1].id);
    world_deinit(&w);
}

static void put_with_a_late_verdict(uint64_t late_us)
{
    uint32_t homes[PREFERENCE_MAX];
    world_init(&w, 5, 0, NULL);
    w.takes_rows = true;
    world_warm_all(&w);
    world_homes(&w, "key", homes);
    for (uint32_t i = 1; i <= w.count; i++) {
        w.nodes[i].in_minority = true;
        w.nodes[i].verdict = PUT_UNKNOWN;
        w.nodes[i].delay_us = 2 * MS;
    }
    w.nodes[homes[0]].verdict = PUT_IN_ORDER;
    w.nodes[homes[2]].delay_us = late_us;
    put(1);
    world_finish(&w, &outcomes[1]);
    assert_int_equal(outcomes[1].status, KV_OK);
    assert_true(outcomes[1].unordered);
    world_deinit(&w);
}

/* The last verdict arrives while the client holds back the answer of a node in a minority. */
static void an_answer_to_the_offer_is_no_confirmation(void **state)
{
    for (uint64_t ms = 1; ms < 300; ms++)
        put_with_a_late_verdict(ms * MS);
}

/* The proposers answer with `status` after the first step, or not at all. */
static const struct outcome *strict_put_in_a_ring_change(int status, uint8_t asked)
{
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    for (uint32_t i = 1; i <= w.count; i++) {
        w.nodes[i].ring_changes = true;
        w.nodes[i].delay_us = 2 * MS;
    }
    assert_int_equal(world_put(&w, "key", "v", &(struct kv_request){.flags = KV_STRICT}, &outcomes[0]),
                     KV_OK);
    world_run(&w, MS);
    for (uint32_t i = 1; i <= w.count; i++) {
        w.nodes[i].say = status;
        w.nodes[i].say_asked = asked;
    }
    world_finish(&w, &outcomes[0]);
    assert_int_equal(offers(), 0);
    assert_int_equal(w.seen[w.seen_count - 1].op, OP_UPDATE);
    world_deinit(&w);
    return &outcomes[0];
}

static void a_strict_put_skips_the_offer_while_the_ring_changes(void **state)
{
    const struct outcome *done = strict_put_in_a_ring_change(KV_OK, 3);
    assert_true(done->status == KV_OK && !done->unordered && done->acked == 2 && done->stamp.hlc);
    done = strict_put_in_a_ring_change(KV_E_UNAVAILABLE, 3);
    assert_true(done->status == KV_E_UNAVAILABLE && !done->unknown);
    assert_int_equal(strict_put_in_a_ring_change(KV_E_OVERLOADED, 3)->status, KV_E_OVERLOADED);
    assert_int_equal(strict_put_in_a_ring_change(KV_E_BUSY, 3)->status, KV_E_TIMEOUT);
    done = strict_put_in_a_ring_change(ANSWER_NOTHING, 0);
    assert_true(done->status == KV_E_TIMEOUT && done->unknown);
}

static void a_put_does_not_overtake_one_that_reads_the_version_first(void **state)
{
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    world_put(&w, "key", "first", &(struct kv_request){.flags = KV_STRICT, .w = 1}, &outcomes[0]);
    world_put(&w, "key", "second", NULL, &outcomes[1]);
    world_drain(&w);
    assert_true(outcomes[0].status == KV_OK && outcomes[1].status == KV_OK);
    assert_true(outcomes[0].stamp.hlc < outcomes[1].stamp.hlc);
    world_deinit(&w);
}

static void a_value_that_is_too_large_does_not_share_a_success(void **state)
{
    static const char *const VALUES[] = {"v", "much too large", "v"};
    world_init(&w, 3, 0, NULL);
    world_warm_all(&w);
    for (uint32_t i = 0; i < w.count; i++)
        w.client->nodes[i]->value_max_bytes = 4;
    for (uint32_t i = 0; i < 3; i++)
        world_put(&w, "key", VALUES[i], &(struct kv_request){.timeout_ms = 1000}, &outcomes[i]);
    world_drain(&w);
    assert_int_equal(outcomes[1].status, KV_E_TOO_LARGE);
    assert_int_equal(outcomes[2].status, KV_OK);
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(callers_share_one_put_after_a_confirmation),
        cmocka_unit_test(the_wait_for_a_missing_caller_is_short),
        cmocka_unit_test(no_put_waits_without_a_confirmation),
        cmocka_unit_test(a_strict_put_skips_the_offer_while_the_ring_changes),
        cmocka_unit_test(an_answer_to_the_offer_is_no_confirmation),
        cmocka_unit_test(a_put_is_confirmed_although_other_nodes_have_refused_it),
        cmocka_unit_test(a_put_does_not_overtake_one_that_reads_the_version_first),
        cmocka_unit_test(a_value_that_is_too_large_does_not_share_a_success),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
