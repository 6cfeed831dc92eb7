/* What the record of delivered acknowledgements proves about a put. */
#include "unit/sim/sim_support.h"

#include "model/verdict.h"
#include "sim/check/acks.h"
#include "sim/world/internal.h"

#define CLIENT SIM_PARTY_CLIENT

static const struct stamp PUT = {100, 7};
static struct sim *s;
static uint32_t at[PREFERENCE_MAX];
static uint64_t last_id;

static int set_up(void **state)
{
    s = cluster(1, 5);
    s->acks = acks_create();
    places(s, "k", at);
    return 0;
}

static int tear_down(void **state)
{
    acks_destroy(s->acks);
    s->acks = NULL;
    sim_destroy(s);
    return 0;
}

static void exchange(uint32_t from, uint32_t to, struct message request, struct message reply)
{
    request.id = reply.id = ++last_id;
    acks_delivered(s, from, to, &request);
    acks_delivered(s, to, from, &reply);
}

static void write_row(uint32_t from, uint32_t to, struct row row, struct msg_write_ack ack)
{
    exchange(from, to, (struct message){.type = MSG_WRITE, .write = {.key = bytes_str("k"), .row = row}},
             (struct message){.type = MSG_WRITE_ACK, .write_ack = ack});
}

static void offer(uint32_t to, struct stamp stamp, enum put_verdict verdict)
{
    write_row(CLIENT, to, (struct row){.stamp = stamp}, (struct msg_write_ack){.verdict = (uint8_t)verdict});
}

static void prepare(uint32_t to, struct msg_read_reply reply)
{
    exchange(at[3], to,
             (struct message){.type = MSG_READ, .read = {.key = bytes_str("k"), .promise = {200, 1}}},
             (struct message){.type = MSG_READ_REPLY, .read_reply = reply});
}

static struct acks_evidence evidence(void)
{
    return acks_of_put(s->acks, bytes_str("k"), PUT, 1);
}

static void only_distinct_replicas_that_find_a_put_in_order_choose_it(void **state)
{
    offer(at[0], PUT, PUT_IN_ORDER);
    offer(at[0], PUT, PUT_IN_ORDER);
    offer(at[1], PUT, PUT_REJECTED);
    offer(at[3], PUT, PUT_IN_ORDER);
    assert_int_equal(evidence().nodes, 3);
    assert_int_equal(evidence().agreed, 1);
    assert_int_equal(evidence().chosen_at, 0);
    offer(at[2], PUT, PUT_IN_ORDER);
    assert_int_equal(evidence().agreed, 2);
    assert_int_equal(evidence().chosen_at, CLIENT);
    assert_int_equal(acks_of_put(s->acks, bytes_str("other"), PUT, 1).nodes, 0);
    assert_int_equal(acks_of_put(s->acks, bytes_str("k"), PUT, s->now_us + 1).nodes, 0);
}

static void only_a_later_put_of_the_same_handle_carries_a_put(void **state)
{
    write_row(CLIENT, at[0], (struct row){.stamp = PUT}, (struct msg_write_ack){.status = KV_E_OVERLOADED});
    offer(at[0], (struct stamp){PUT.hlc - 1, PUT.origin}, PUT_IN_ORDER);
    offer(at[0], (struct stamp){PUT.hlc + 1, PUT.origin + 1}, PUT_IN_ORDER);
    assert_int_equal(evidence().nodes, 0);
    for (int i = 0; i < 2; i++)
        offer(at[i], (struct stamp){PUT.hlc + 1, PUT.origin}, PUT_IN_ORDER);
    assert_int_equal(evidence().agreed, 2);
    assert_int_equal(evidence().chosen_at, 0);
}

static void a_round_counts_its_coordinator_but_no_other_round(void **state)
{
    for (uint32_t i = 1; i <= 2; i++)
        write_row(at[0], at[i], (struct row){.flags = ROW_UPDATED, .stamp = {200 + i, 1}},
                  (struct msg_write_ack){0});
    assert_int_equal(evidence().agreed, 2);
    assert_int_equal(evidence().nodes, 0);
}

static void a_promise_counts_if_it_shows_the_put_in_order(void **state)
{
    prepare(at[0], (struct msg_read_reply){.row.stamp = PUT, .promised = true});
    prepare(at[1], (struct msg_read_reply){.row.stamp = PUT, .promised = true, .rejected = true});
    prepare(at[2], (struct msg_read_reply){.row.stamp = PUT});
    assert_int_equal(evidence().agreed, 1);
}

#define ACKS_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACKS_TEST(only_distinct_replicas_that_find_a_put_in_order_choose_it),
        ACKS_TEST(only_a_later_put_of_the_same_handle_carries_a_put),
        ACKS_TEST(a_round_counts_its_coordinator_but_no_other_round),
        ACKS_TEST(a_promise_counts_if_it_shows_the_put_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
