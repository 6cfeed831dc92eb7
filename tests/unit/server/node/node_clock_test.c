/* A node's wall clock against its peers': one that is off follows them. */
#include "unit/server/node/node_support.h"

static void member_of_five(struct bench *b)
{
    bench_member(b, 5);
    for (uint32_t i = 2; i <= 4; i++)
        peer_up(b, i);
}

/* The wall clock jumps by so much, and a step is made. Returns the node's clock, less what it should show. */
static int64_t shown_after_jump(struct bench *b, int64_t jump_ms)
{
    uint64_t true_ms = b->now.wall_ms + 1;
    b->now.wall_ms = (uint64_t)((int64_t)b->now.wall_ms + jump_ms);
    tick_at(b, b->now.mono_us + 1000);
    return (int64_t)hlc_to_ms(hlc_now(b->node)) - (int64_t)true_ms;
}

static void a_small_lead_is_ones_own(void **state)
{
    struct bench b;
    member_of_five(&b);
    assert_int_equal(shown_after_jump(&b, CLOCK_WARN_MS), CLOCK_WARN_MS);
    bench_destroy(&b);
}

/* The peer answers a question that was asked just now. It has slept too, so only its wall clock counts. */
static void report_wall(struct bench *b, uint32_t peer, uint64_t wall_ms)
{
    struct message m = message_of(b, MSG_WELCOME);
    m.id = id_make(ID_PEERS, b->now.mono_us);
    m.hlc = 0;
    m.welcome =
        (struct msg_welcome){.cluster = "test",
                             .name = "peer",
                             .release = RELEASE_OWN,
                             .member_id = peer,
                             .store_id = SELF_STORE(peer),
                             .generation = 1,
                             .clock = {.system_ms = wall_ms, .cluster_ms = WALL_MS, .unconfirmed = true}};
    say(b, to_peer(peer), &m);
}

static void most_clocks_must_confirm_a_sleep(void **state)
{
    struct bench b;
    member_of_five(&b);
    shown_after_jump(&b, 600000);
    report_wall(&b, 2, b.now.wall_ms);
    assert_true(wake_lacks_time(b.node) && b.node->now.wall_ms < WALL_MS + 60000);
    report_wall(&b, 3, b.now.wall_ms);
    assert_false(wake_lacks_time(b.node));
    assert_int_equal(b.node->now.wall_ms, b.now.wall_ms);
    bench_destroy(&b);
}

static void a_node_that_wakes_alone_asks_again_and_then_goes_on(void **state)
{
    struct bench b;
    member_of_five(&b);
    b.now.boot_ms += 600000;
    tick_at(&b, b.now.mono_us + 1000);
    tick_at(&b, wake_deadline_us(b.node));
    assert_true(wake_lacks_time(b.node));
    assert_non_null(sent_to(&b, MSG_HELLO, to_peer(2)));
    tick_at(&b, b.now.mono_us + 5000000);
    assert_false(wake_lacks_time(b.node));
    assert_true(hlc_report(b.node).unconfirmed);
    bench_destroy(&b);
}

/* Whoever learned the time here would mint stamps that all others refuse. */
static void a_clock_far_ahead_is_held_back(void **state)
{
    struct bench b;
    member_of_five(&b);
    assert_int_equal(shown_after_jump(&b, 600000), CLOCK_WARN_MS);
    assert_int_equal(b.node->hlc.ahead_ms, 600000);
    report_wall(&b, 2, b.now.wall_ms - 600000);
    tick_at(&b, wake_deadline_us(b.node));
    assert_non_null(strstr(effect(&b, EF_LOG)->log.text, "event=clock_ahead"));
    assert_int_equal(effect(&b, EF_LOG)->log.level, LOG_WARN);
    uint64_t before = hlc_now(b.node);
    shown_after_jump(&b, -600000);
    assert_true(hlc_now(b.node) >= before);
    bench_destroy(&b);
}

static void a_clock_behind_is_pulled_along(void **state)
{
    struct bench b;
    member_of_five(&b);
    assert_in_range(shown_after_jump(&b, -3600000), 0, CLOCK_WARN_MS);
    assert_int_equal(b.node->hlc.ahead_ms, -3600000);
    bench_destroy(&b);
}

/* Of two clocks, the lower one counts. */
static void one_peer_holds_a_clock_back(void **state)
{
    struct bench b;
    bench_member(&b, 5);
    peer_up(&b, 2);
    assert_int_equal(shown_after_jump(&b, 600000), CLOCK_WARN_MS);
    bench_destroy(&b);
}

static void a_lone_node_ignores_its_wall_clock(void **state)
{
    struct bench b;
    bench_member(&b, 5);
    assert_true(shown_after_jump(&b, 600000) <= 0);
    assert_true(hlc_report(b.node).unconfirmed);
    bench_destroy(&b);
}

/* It is not even computed with: the difference to it is no number of milliseconds. */
static void what_no_clock_can_show_is_not_believed(void **state)
{
    struct bench b;
    member_of_five(&b);
    int64_t before = peers_find(b.node, 2)->wall_offset_ms;
    struct message m = message_of(&b, MSG_WELCOME);
    m.welcome = member_welcome(&b, 2).welcome;
    m.welcome.clock.system_ms = UINT64_C(1) << 63;
    say(&b, to_peer(2), &m);
    assert_int_equal(peers_find(b.node, 2)->wall_offset_ms, before);
    m = member_welcome(&b, 2);
    m.welcome.clock.system_ms += 7;
    say(&b, to_peer(2), &m);
    assert_int_equal(peers_find(b.node, 2)->wall_offset_ms, before + 7);
    bench_destroy(&b);
}

/* It has stood still, asks again, and finds the answer to the question before. */
static void an_old_answer_is_not_taken_for_that_to_a_new_question(void **state)
{
    struct bench b;
    member_of_five(&b);
    struct peer *p = peers_find(b.node, 2);
    int64_t before = p->wall_offset_ms;
    struct message m = message_of(&b, MSG_WELCOME);
    m.welcome = member_welcome(&b, 2).welcome;
    say(&b, to_peer(2), &m);
    b.now.mono_us += 9000000;
    b.now.wall_ms += 9000;
    step(&b, &(struct event){.type = EV_TICK});
    assert_non_null(sent_to(&b, MSG_HELLO, to_peer(2)));
    say(&b, to_peer(2), &m);
    assert_int_equal(p->wall_offset_ms, before);
    assert_true(p->owes);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_lead_is_ones_own),
        cmocka_unit_test(most_clocks_must_confirm_a_sleep),
        cmocka_unit_test(a_node_that_wakes_alone_asks_again_and_then_goes_on),
        cmocka_unit_test(a_clock_far_ahead_is_held_back),
        cmocka_unit_test(a_clock_behind_is_pulled_along),
        cmocka_unit_test(one_peer_holds_a_clock_back),
        cmocka_unit_test(a_lone_node_ignores_its_wall_clock),
        cmocka_unit_test(what_no_clock_can_show_is_not_believed),
        cmocka_unit_test(an_old_answer_is_not_taken_for_that_to_a_new_question),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
