/* sim_config.extra_delay_us drops or delays exactly the chosen message, and keeps the order of a connection. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sim/world/cluster.h"

#define SECOND_US UINT64_C(1000000)

/* The first two messages of one type. */
struct pair {
    enum message_type type;
    uint64_t extra_us; /* for the first message */
    uint32_t count;
    uint64_t id[2], sent_us[2], delivered_us[2];
};

static void on_event(const struct sim_event *e, void *arg)
{
    struct pair *pair = arg;
    if (e->type == SIM_MESSAGE_SENT && e->message->type == pair->type && pair->count < 2) {
        pair->id[pair->count] = e->id;
        pair->sent_us[pair->count++] = e->at_us;
    }
    for (uint32_t i = 0; i < pair->count; i++)
        if (e->type == SIM_MESSAGE_DELIVERED && e->id == pair->id[i])
            pair->delivered_us[i] = e->at_us;
}

static uint64_t extra_delay_us(uint64_t id, void *arg)
{
    const struct pair *pair = arg;
    return id == pair->id[0] ? pair->extra_us : 0;
}

static struct pair run(enum message_type type, uint64_t extra_us)
{
    struct pair pair = {.type = type, .extra_us = extra_us};
    struct sim *s = sim_create(&(struct sim_config){
        .seed = 1, .nodes = 3, .observer = {on_event, &pair}, .extra_delay_us = extra_delay_us});
    for (uint32_t node = 1; node <= 3; node++)
        assert_int_equal(sim_start(s, node), 0);
    sim_run(s, 10 * SECOND_US);
    uint32_t client = sim_client(s);
    (void)sim_get(s, client, 1, "first", NULL);
    (void)sim_get(s, client, 1, "second", NULL);
    sim_run(s, 3 * SECOND_US);
    sim_destroy(s);
    assert_int_equal(pair.count, 2);
    return pair;
}

static void test_drop_loses_one_message(void **state)
{
    static const enum message_type types[] = {MSG_REQUEST, MSG_PING};
    for (size_t i = 0; i < 2; i++) {
        struct pair pair = run(types[i], SIM_DROP);
        assert_int_equal(pair.delivered_us[0], 0);
        assert_in_range(pair.delivered_us[1], pair.sent_us[1], pair.sent_us[1] + 1000);
    }
}

static void test_delay_holds_up_the_connection(void **state)
{
    struct pair pair = run(MSG_REQUEST, SECOND_US);
    assert_true(pair.delivered_us[0] > pair.sent_us[0] + SECOND_US);
    assert_true(pair.delivered_us[1] >= pair.delivered_us[0]);
}

static void test_delayed_datagram_is_overtaken(void **state)
{
    struct pair pair = run(MSG_PING, 5 * SECOND_US);
    assert_true(pair.delivered_us[0] > pair.sent_us[0] + 5 * SECOND_US);
    assert_in_range(pair.delivered_us[1], pair.sent_us[1], pair.delivered_us[0] - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_drop_loses_one_message),
        cmocka_unit_test(test_delay_holds_up_the_connection),
        cmocka_unit_test(test_delayed_datagram_is_overtaken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
