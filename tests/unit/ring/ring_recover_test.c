/* The ways out of a ring that has lost members: advice, forced recovery, removals and cancellations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ring/advice_text.h"
#include "ring/recover.h"
#include "unit/ring/ring_bench.h"

static struct ring_advice advice_of(const struct bench *b)
{
    struct ring_word words[IDS];
    struct ring_advice advice;
    ring_advise(b->ring, words, words_of(b, words), &advice);
    return advice;
}

static void assert_advice_has(const struct bench *b, const char *part)
{
    struct ring_advice advice = advice_of(b);
    struct buf text = {0};
    ring_advice_write(value(b), &advice, NULL, &text);
    assert_non_null(strstr((const char *)text.data, part));
    buf_deinit(&text);
}

static void unknown_advice_codes_advise_nothing(void **state)
{
    (void)state;
    for (enum ring_advice_command c = ADVISE_NOTHING; c <= ADVISE_RECOVER; c++)
        assert_int_equal(ring_advice_decode(ring_advice_encode(c)), c);
    assert_int_equal(ring_advice_encode(ADVISE_RECOVER), 4);
    assert_int_equal(ring_advice_decode(0), ADVISE_NOTHING);
    assert_int_equal(ring_advice_decode(99), ADVISE_NOTHING);
}

static void the_advice_ends_the_wait_of_an_undo(void **state)
{
    (void)state;
    struct bench b = pending_join();
    assert_step(&b, RING_TO_SWITCH);
    b.dead_us[6] = RING_CONFIRM_US;
    b.behind[6] = value(&b)->epoch;
    ask(&b, of_member(RING_CANCEL, 6));
    assert_true(value(&b)->undo);
    assert_step(&b, RING_WAIT);
    assert_advice_has(&b, "run: kvcli node remove n6");
    ask(&b, of_member(RING_REMOVE, 6));
    assert_step(&b, RING_UNDO);
    bench_end(&b);
}

/* No node watches a member that has been given up, so nobody knows for how long it has been dead. */
static void an_undo_does_not_wait_for_removed_members_that_were_given_up(void **state)
{
    (void)state;
    struct bench b = pending_join();
    assert_step(&b, RING_TO_SWITCH);
    for (uint32_t id = 4; id <= 5; id++) {
        b.dead_us[id] = RING_CONFIRM_US;
        b.behind[id] = value(&b)->epoch - 1;
        ask(&b, of_member(RING_REMOVE, id));
    }
    assert_step(&b, RING_GIVE_UP);
    b.unheard[4] = b.unheard[5] = true;
    b.dead_us[6] = RING_CONFIRM_US;
    b.behind[6] = value(&b)->epoch;
    ask(&b, of_member(RING_REMOVE, 6));
    assert_step(&b, RING_UNDO);
    bench_end(&b);
}

static void the_advice_depends_on_the_majority(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    assert_int_equal(advice_of(&b).command, ADVISE_NOTHING);
    b.dead_us[4] = b.dead_us[5] = 1;
    assert_int_equal(advice_of(&b).command, ADVISE_REMOVE);
    assert_int_equal(advice_of(&b).count, 2);
    ask(&b, of_member(RING_REMOVE, 4));
    assert_int_equal(advice_of(&b).count, 1);
    b.dead_us[3] = 1;
    assert_int_equal(advice_of(&b).command, ADVISE_RECOVER);
    assert_int_equal(advice_of(&b).count, 3);
    bench_end(&b);
}

static void a_recovery_keeps_a_joiner_and_needs_every_survivor(void **state)
{
    (void)state;
    struct bench b = pending_join();
    struct ring_value next, rival, plain;
    struct buf encoded = {0};
    assert_int_equal(ring_recover(value(&b), "n3,n4,n5,n10,xn2", member(&b, 1), &next), KV_OK);
    assert_int_equal(ring_recover(value(&b), "n3,n4,n5", member(&b, 2), &rival), KV_OK);
    assert_true(next.epoch > RING_GENERATION_EPOCHS && next.epoch != rival.epoch);
    assert_int_equal(ring_value_encode_plain(&next, &encoded), KV_OK);
    assert_int_equal(ring_value_decode(buf_bytes(&encoded), &plain), KV_OK);
    assert_int_equal(plain.queue[0].kind, RING_REMOVE);
    bench_end(&b);
    b.ring = ring_taking(&next);
    b.partial[6] = true;
    b.dead_us[6] = 2 * RING_UNDO_US;
    assert_step(&b, RING_WAIT);
    assert_int_equal(advice_of(&b).command, ADVISE_RECOVER);
    b.partial[6] = false;
    assert_step(&b, RING_FINISH);
    assert_true(value(&b)->member_count == 3 && value(&b)->queue_count == 0 && member(&b, 6)->weight == 2);
    ring_value_deinit(&rival);
    ring_value_deinit(&plain);
    buf_deinit(&encoded);
    bench_end(&b);
}

static void the_fate_follows_the_surviving_replicas(void **state)
{
    (void)state;
    static const enum ring_fate FATES[] = {RING_FATE_WHOLE, RING_FATE_STALE, RING_FATE_LOST};
    struct bench b = bench_of(3);
    bool lost[MEMBERS_MAX] = {false};
    for (uint32_t i = 0; i < 3; i++) {
        lost[i] = true;
        assert_int_equal(ring_recover_fate(b.ring, lost, 0), FATES[i]);
    }
    bench_end(&b);
}

static void a_joiner_that_is_down_gets_no_vote(void **state)
{
    (void)state;
    struct bench b = pending_join();
    assert_step(&b, RING_TO_SWITCH);
    b.dead_us[6] = RING_CONFIRM_US;
    b.behind[6] = value(&b)->epoch;
    assert_step(&b, RING_WAIT);
    ask(&b, of_member(RING_REMOVE, 6));
    assert_step(&b, RING_BACK);
    assert_step(&b, RING_UNDO);
    assert_true(!member(&b, 6) && value(&b)->queue_count == 0);
    bench_end(&b);
}

static void a_member_that_returns_outlasts_its_dead_replacement(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    b.dead_us[3] = b.dead_us[6] = RING_CONFIRM_US;
    b.behind[3] = value(&b)->epoch;
    ask(&b, join("n3", 60));
    assert_step(&b, RING_BEGIN);
    assert_step(&b, RING_WAIT);
    assert_advice_has(&b, "Start n3, or repair the network. n3 can start with either its original");
    b.dead_us[4] = b.dead_us[5] = 1;
    assert_advice_has(&b, "Start n3, n4, n5, or");
    b.dead_us[4] = b.dead_us[5] = 0;
    b.behind[3] = 0;
    assert_step(&b, RING_UNDO);
    assert_true(member(&b, 3)->store_id && !member(&b, 6));
    bench_end(&b);
}

static void a_member_leaves_only_after_the_dead_are_removed(void **state)
{
    (void)state;
    struct bench b = bench_of(7);
    ask(&b, of_member(RING_LEAVE, 1));
    assert_step(&b, RING_BEGIN);
    for (uint32_t id = 5; id <= 7; id++) {
        b.dead_us[id] = RING_CONFIRM_US;
        ask(&b, of_member(RING_REMOVE, id));
    }
    assert_step(&b, RING_UNDO);
    assert_step(&b, RING_BEGIN);
    assert_true(member(&b, 1)->weight && !member(&b, 7)->weight);
    settle(&b);
    assert_int_equal(value(&b)->member_count, 3);
    bench_end(&b);
}

static void one_of_two_removals_is_cancelled(void **state)
{
    (void)state;
    struct bench b = bench_of(7);
    b.dead_us[6] = b.dead_us[7] = 1;
    ask(&b, of_member(RING_REMOVE, 6));
    ask(&b, of_member(RING_REMOVE, 7));
    assert_step(&b, RING_BEGIN);
    assert_true(member(&b, 6)->weight == 0 && member(&b, 7)->weight == 0);
    ask(&b, of_member(RING_CANCEL, 7));
    assert_step(&b, RING_UNDO);
    b.dead_us[7] = 0;
    assert_step(&b, RING_BEGIN);
    assert_step(&b, RING_TO_SWITCH);
    struct ring_change too_late = of_member(RING_CANCEL, 6);
    char error[128];
    bool known;
    assert_int_equal(ring_change_check(value(&b), &too_late, &known, error), KV_E_INVALID);
    settle(&b);
    assert_true(!member(&b, 6) && member(&b, 7)->store_id);
    bench_end(&b);
}

static void an_excluded_member_that_runs_again_needs_no_operator(void **state)
{
    (void)state;
    struct bench b = join_that_excludes_n1();
    b.behind[1] = value(&b)->epoch - 1;
    assert_advice_has(&b, "node remove n1");
    b.behind[1] = value(&b)->epoch;
    assert_int_equal(advice_of(&b).command, ADVISE_NOTHING);
    bench_end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unknown_advice_codes_advise_nothing),
        cmocka_unit_test(the_advice_ends_the_wait_of_an_undo),
        cmocka_unit_test(an_undo_does_not_wait_for_removed_members_that_were_given_up),
        cmocka_unit_test(the_advice_depends_on_the_majority),
        cmocka_unit_test(a_recovery_keeps_a_joiner_and_needs_every_survivor),
        cmocka_unit_test(the_fate_follows_the_surviving_replicas),
        cmocka_unit_test(a_joiner_that_is_down_gets_no_vote),
        cmocka_unit_test(a_member_that_returns_outlasts_its_dead_replacement),
        cmocka_unit_test(a_member_leaves_only_after_the_dead_are_removed),
        cmocka_unit_test(one_of_two_removals_is_cancelled),
        cmocka_unit_test(an_excluded_member_that_runs_again_needs_no_operator),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
