/* Which clients make a node ask for an audit when they vanish. */
#include "unit/server/node/node_support.h"

static struct bench b;

static struct endpoint begin(bool settles)
{
    bench_member(&b, 3);
    struct endpoint at = to_conn(++b.next_conn);
    struct message m = message_of(&b, MSG_HELLO);
    m.hello = (struct msg_hello){.cluster = "", .name = "", .settles = settles};
    say(&b, at, &m);
    assert_true(sent_to(&b, MSG_WELCOME, at)->welcome.takes_settled);
    return at;
}

static int end(void **state)
{
    bench_destroy(&b);
    return 0;
}

static void write_directly(struct endpoint from)
{
    struct message m = write_of(&b, "k", "v");
    say(&b, from, &m);
    written(&b, effect(&b, EF_STORE_WRITE)->op, KV_OK);
}

static void settle(struct endpoint from, bool failed)
{
    struct message m = message_of(&b, MSG_SETTLED);
    m.settled.failed = failed;
    say(&b, from, &m);
    assert_null(effect(&b, EF_SEND));
}

static void close_connection(struct endpoint at)
{
    step(&b, &(struct event){.type = EV_CONN_CLOSED, .conn = at.conn});
}

/* Lets the time pass, and returns how often the node has asked all members for an audit. */
static uint32_t audits_after(uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += 100)
        tick_at(&b, b.now.mono_us + 100000);
    return health_condition(b.node).missed_writes;
}

static void a_close_without_the_message_starts_an_audit(void **state)
{
    struct endpoint at = begin(true);
    write_directly(at);
    settle(at, false);
    write_directly(at);
    close_connection(at);
    assert_int_equal(audits_after(300), 1);
}

static void silence_starts_one_audit(void **state)
{
    struct endpoint at = begin(true);
    for (uint32_t i = 0; i < 3; i++) {
        write_directly(at);
        assert_int_equal(audits_after(2000), 0);
    }
    assert_int_equal(audits_after(800), 1);
    close_connection(at);
    assert_int_equal(audits_after(5000), 1);
}

static void a_settled_client_may_fall_silent_and_close(void **state)
{
    struct endpoint at = begin(true);
    write_directly(at);
    settle(at, false);
    assert_int_equal(audits_after(5000), 0);
    close_connection(at);
    assert_int_equal(audits_after(300), 0);
}

static void a_client_that_does_not_settle_starts_no_audit(void **state)
{
    struct endpoint at = begin(false);
    write_directly(at);
    assert_int_equal(audits_after(5000), 0);
    write_directly(at);
    close_connection(at);
    assert_int_equal(audits_after(300), 0);
}

static void only_a_writer_may_ask_for_an_audit(void **state)
{
    struct endpoint at = begin(true);
    settle(at, true);
    assert_int_equal(audits_after(300), 0);
    write_directly(at);
    settle(at, false);
    settle(at, true);
    assert_int_equal(audits_after(300), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_close_without_the_message_starts_an_audit, end),
        cmocka_unit_test_teardown(silence_starts_one_audit, end),
        cmocka_unit_test_teardown(a_settled_client_may_fall_silent_and_close, end),
        cmocka_unit_test_teardown(a_client_that_does_not_settle_starts_no_audit, end),
        cmocka_unit_test_teardown(only_a_writer_may_ask_for_an_audit, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
