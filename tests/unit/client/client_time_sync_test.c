/* The client's time follows the cluster's, whichever side stalls while a sample is on its way. */
#include "unit/client/client_support.h"

static struct world w;

static void begin(void)
{
    world_init(&w, 1, 0, NULL);
    w.headers_show_time = true;
}

/* The timestamps that the client has seen are left out, since they would hide a clock that lags. */
static void expect_error_ms(int64_t least, int64_t most)
{
    struct client_clock clock = w.client->clock;
    clock.hlc = 0;
    int64_t true_ms = (int64_t)(FAKE_WALL_MS + w.now_us / MS) + w.nodes[1].skew_ms;
    assert_in_range(hlc_to_ms(client_clock_peek(&clock, w.now_us)), true_ms + least, true_ms + most);
}

static void get_and_run(uint64_t for_us)
{
    assert_int_equal(world_get(&w, "key", NULL, NULL), KV_OK);
    world_run(&w, for_us);
}

static void connect_with_late_welcome(void)
{
    w.nodes[1].delay_us = 300 * MS;
    get_and_run(10 * MS);
    w.nodes[1].delay_us = 0;
    world_run(&w, 300 * MS);
}

static void a_late_welcome_is_replaced_at_once(void **state)
{
    begin();
    connect_with_late_welcome();
    expect_error_ms(-2, 0);
}

static void a_hybrid_clock_that_is_ahead_is_not_taken_for_the_time(void **state)
{
    begin();
    get_and_run(6 * SECOND);
    w.nodes[1].hlc = hlc_from_ms(FAKE_WALL_MS + w.now_us / MS + 500);
    get_and_run(SECOND);
    expect_error_ms(-2, 2);
}

static void a_node_that_stalls_does_not_put_the_client_ahead(void **state)
{
    begin();
    world_mode(&w, 1, NODE_STOPPED);
    get_and_run(300 * MS);
    world_mode(&w, 1, NODE_UP);
    world_run(&w, MS);
    expect_error_ms(-2, 0);
}

static void a_slow_sample_does_not_replace_a_quick_one(void **state)
{
    begin();
    get_and_run(10 * SECOND);
    w.nodes[1].delay_us = 300 * MS;
    get_and_run(3 * SECOND);
    expect_error_ms(-2, 0);
    assert_in_range(w.nodes[1].hellos, 2, 4);
}

static void follows_a_drifting_clock(void **state)
{
    begin();
    for (int i = 0; i < 20; i++) {
        w.nodes[1].skew_ms += i < 10 ? 7 : -7;
        get_and_run(10 * SECOND);
        expect_error_ms(-2, 0);
    }
    assert_int_equal(w.nodes[1].connections, 1);
}

static void adds_the_way_back_from_a_distant_node(void **state)
{
    begin();
    w.distance_us = 40 * MS;
    get_and_run(SECOND);
    expect_error_ms(-2, 0);
}

static int end(void **state)
{
    world_deinit(&w);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_late_welcome_is_replaced_at_once, end),
        cmocka_unit_test_teardown(a_hybrid_clock_that_is_ahead_is_not_taken_for_the_time, end),
        cmocka_unit_test_teardown(a_node_that_stalls_does_not_put_the_client_ahead, end),
        cmocka_unit_test_teardown(a_slow_sample_does_not_replace_a_quick_one, end),
        cmocka_unit_test_teardown(follows_a_drifting_clock, end),
        cmocka_unit_test_teardown(adds_the_way_back_from_a_distant_node, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
