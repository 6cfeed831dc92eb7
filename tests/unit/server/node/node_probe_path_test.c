/* Probes over TCP, and the warnings of health about the network. */
#include "unit/server/node/node_support.h"

static struct bench b;

static int set_up(void **state)
{
    bench_member(&b, 3);
    for (uint32_t i = 2; i <= 3; i++)
        peer_up(&b, i);
    return 0;
}

static int tear_down(void **state)
{
    bench_destroy(&b);
    return 0;
}

static struct message probe_of(enum message_type type, uint32_t from, uint32_t target, uint32_t sequence)
{
    struct message m = message_of(&b, type);
    m.probe = (struct msg_probe){.from = from, .from_generation = 1, .target = target, .sequence = sequence};
    return m;
}

static void datagram(struct message m, struct addr from, bool verified)
{
    step(&b, &(struct event){.type = EV_DATAGRAM,
                             .datagram = {.from = from, .message = &m, .verified = verified}});
}

static void copy(struct endpoint on, struct message m)
{
    say(&b, on, &m);
}

static struct msg_probe next_ping(void)
{
    for (;;) {
        tick_at(&b, node_deadline_us(b.node));
        for (uint32_t i = 0; i < b.out.count; i++)
            if (b.out.effects[i].type == EF_DATAGRAM && b.out.effects[i].datagram.message.type == MSG_PING)
                return b.out.effects[i].datagram.message.probe;
    }
}

static enum member_state state_of(uint32_t id)
{
    struct member_view view;
    assert_int_equal(roster_lookup(&b.node->members, id, &view), KV_OK);
    return view.state;
}

static void pass_deadline(void)
{
    for (uint64_t end_us = b.now.mono_us + b.node->swim_config.probe_deadline_us; b.now.mono_us < end_us;)
        tick_at(&b, b.now.mono_us + 10000);
}

static void only_an_unanswered_ping_is_copied(void **state)
{
    struct msg_probe first = next_ping();
    assert_null(sent(&b, MSG_PING));
    assert_int_equal(next_ping().sequence, first.sequence);
    assert_non_null(sent_to(&b, MSG_PING, to_peer(first.target)));
    copy(to_peer(first.target), probe_of(MSG_ACK, first.target, first.target, first.sequence));
    pass_deadline();
    assert_int_equal(state_of(first.target), MEMBER_ALIVE);
    assert_int_equal(peers_find(b.node, first.target)->path.state, PATH_TCP);
    datagram(probe_of(MSG_ACK, first.target, first.target, first.sequence), addr_of(first.target), false);
    assert_int_equal(peers_find(b.node, first.target)->path.state, PATH_UDP);
}

static void an_old_answer_proves_nothing(void **state)
{
    struct msg_probe p = next_ping();
    (void)next_ping();
    copy(to_peer(p.target), probe_of(MSG_ACK, p.target, p.target, p.sequence - 1));
    pass_deadline();
    assert_int_equal(state_of(p.target), MEMBER_SUSPECT);
}

static void a_copy_is_answered_on_both_paths(void **state)
{
    struct endpoint on = member(&b, 2);
    copy(on, probe_of(MSG_PING, 2, 1, 7));
    assert_int_equal(sent_to(&b, MSG_ACK, on)->probe.sequence, 7);
    assert_int_equal(effect(&b, EF_DATAGRAM)->datagram.message.probe.sequence, 7);
    copy(on, probe_of(MSG_PING, 3, 1, 8));
    assert_null(sent(&b, MSG_ACK));
    assert_int_equal(b.node->misplaced, 1);
}

static void a_death_that_tcp_reports_is_only_a_suspicion(void **state)
{
    struct gossip dead = {.member = 3, .generation = 1, .state = MEMBER_DEAD, .from = 2, .addr = addr_of(3)};
    struct message m = probe_of(MSG_ACK, 2, 2, 0);
    m.probe.count = 1;
    m.probe.gossip = &dead;
    copy(to_peer(2), m);
    assert_int_equal(state_of(3), MEMBER_SUSPECT);
    datagram(m, addr_of(2), false);
    assert_int_equal(state_of(3), MEMBER_DEAD);
}

static void a_burst_of_copies_is_no_blocked_port(void **state)
{
    for (uint32_t i = 1; i < 20; i++)
        copy(to_peer(2), probe_of(MSG_PING, 2, 1, i));
    tick_at(&b, b.now.mono_us);
    assert_false(health_problems(b.node, 1) & PROBLEM_UDP_BLOCKED);
    for (uint32_t i = 1; i <= 5; i++) {
        b.now.mono_us += b.node->swim_config.probe_interval_us;
        copy(to_peer(2), probe_of(MSG_PING, 2, 1, i));
    }
    tick_at(&b, b.now.mono_us);
    assert_true(health_problems(b.node, 1) & PROBLEM_UDP_BLOCKED);
    datagram(probe_of(MSG_PING, 2, 1, 6), addr_of(2), false);
    tick_at(&b, b.now.mono_us);
    assert_false(health_problems(b.node, 1) & PROBLEM_UDP_BLOCKED);
}

static void answers_of_a_member_that_cannot_dial_are_no_blocked_port(void **state)
{
    struct endpoint on = member(&b, 2);
    step(&b, &(struct event){.type = EV_PEER_LOST, .peer = 2});
    copy(on, probe_of(MSG_PING, 2, 1, 7));
    uint64_t id = sent_to(&b, MSG_ACK, on)->id;
    for (uint32_t i = 1; i <= 10; i++) {
        struct message answer = probe_of(MSG_ACK, 3, 3, i);
        answer.id = id;
        b.now.mono_us += b.node->swim_config.probe_interval_us;
        copy(to_peer(3), answer);
    }
    tick_at(&b, b.now.mono_us);
    assert_false(health_problems(b.node, 1) & PROBLEM_UDP_BLOCKED);
}

static void a_verified_ping_is_answered_at_the_members_address(void **state)
{
    const struct addr source = {"192.0.2.1", 40000};
    struct addr own = addr_of(2);
    datagram(probe_of(MSG_PING, 2, 1, 7), source, true);
    assert_true(addr_eq(&effect(&b, EF_DATAGRAM)->datagram.to, &own));
    datagram(probe_of(MSG_PING, 2, 1, 8), source, false);
    assert_true(addr_eq(&effect(&b, EF_DATAGRAM)->datagram.to, &source));
    assert_int_equal(effect(&b, EF_DATAGRAM)->datagram.member, 2);
}

static void the_certificate_is_a_problem_until_it_is_renewed(void **state)
{
    step(&b, &(struct event){.type = EV_CERTIFICATE, .certificate = PROBLEM_CERTIFICATE_EXPIRED});
    assert_true(health_condition(b.node).problems & PROBLEM_CERTIFICATE_EXPIRED);
    step(&b, &(struct event){.type = EV_CERTIFICATE});
    assert_false(health_condition(b.node).problems & PROBLEM_CERTIFICATE_EXPIRED);
}

int main(void)
{
#define test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        test(only_an_unanswered_ping_is_copied),
        test(an_old_answer_proves_nothing),
        test(a_copy_is_answered_on_both_paths),
        test(a_death_that_tcp_reports_is_only_a_suspicion),
        test(a_burst_of_copies_is_no_blocked_port),
        test(answers_of_a_member_that_cannot_dial_are_no_blocked_port),
        test(a_verified_ping_is_answered_at_the_members_address),
        test(the_certificate_is_a_problem_until_it_is_renewed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
