/* The breakdown of a slow request, and the accuracy of the sketch of hot keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "kv_error.h"
#include "server/shell/hotkeys.h"
#include "server/shell/slowlog.h"

#define MS     UINT64_C(1000)
#define SECOND (1000 * MS)
#define CLIENT 5u
#define PEER   2u

static struct slowlog slow;
static struct hotkeys hot;
static struct hot_key keys[2 * HOTKEYS_COUNTERS];

static int setup(void **state)
{
    memset(&slow, 0, sizeof slow);
    memset(&hot, 0, sizeof hot);
    slow.threshold_us = 100 * MS;
    hotkeys_init(&hot, 0, 7);
    return 0;
}

static void receive_put(uint64_t id, uint64_t arrived_us, uint64_t now_us)
{
    struct message m = {.type = MSG_REQUEST, .id = id, .request = {.op = OP_PUT, .key = bytes_str("key")}};
    slowlog_received(&slow, CLIENT,
                     &(struct slow_cause){.now_us = now_us, .arrived_us = arrived_us, .message = &m});
}

static const struct slow_entry *respond(uint64_t id, struct slow_cause cause)
{
    struct message m = {.type = MSG_RESPONSE, .id = id};
    return slowlog_sent(&slow, to_conn(CLIENT), &m, &cause);
}

static void assert_parts(const struct slow_entry *e, uint64_t queue, uint64_t network, uint64_t disk,
                         uint64_t other)
{
    assert_non_null(e);
    assert_int_equal(e->request.queue_us, queue * MS);
    assert_int_equal(e->request.network_us, network * MS);
    assert_int_equal(e->request.disk_us, disk * MS);
    assert_int_equal(e->request.other_us, other * MS);
}

static const struct slow_entry *put_through_peer(struct replica_time reported)
{
    struct message write = {.type = MSG_WRITE, .id = 77};
    struct message ack = {.type = MSG_WRITE_ACK, .id = 77, .from = PEER, .write_ack.time = reported};
    receive_put(1, 0, 5 * MS);
    assert_null(slowlog_sent(&slow, to_peer(PEER), &write, &(struct slow_cause){.now_us = 15 * MS}));
    return respond(1, (struct slow_cause){.now_us = 215 * MS, .arrived_us = 214 * MS, .message = &ack});
}

static void test_a_replica_reports_its_share(void **state)
{
    const struct slow_entry *e =
        put_through_peer((struct replica_time){.queue_us = 20 * MS, .disk_us = 120 * MS});
    assert_parts(e, 5 + 20 + 1, 59, 120, 10);
    assert_int_equal(e->peer, PEER);
    assert_true(bytes_eq(slow_key_bytes(&e->key), bytes_str("key")));
}

static void test_the_parts_never_exceed_the_total(void **state)
{
    assert_parts(put_through_peer((struct replica_time){UINT32_MAX, UINT32_MAX}), 5, 0, 200, 10);
}

static void test_a_timeout_is_not_broken_down(void **state)
{
    receive_put(1, 0, 0);
    assert_parts(respond(1, (struct slow_cause){.now_us = 2 * SECOND, .arrived_us = 2 * SECOND}), 0, 0, 0,
                 2000);
}

static void test_a_replica_operation(void **state)
{
    struct message ack = {.type = MSG_WRITE_ACK};
    struct slow_cause job = {.now_us = 150 * MS, .arrived_us = 10 * MS, .is_job = true, .disk_us = 90 * MS};
    assert_parts(slowlog_sent(&slow, to_conn(CLIENT), &ack, &job), 50, 0, 90, 0);
    slow.threshold_us = 0;
    ack.write_ack.time = (struct replica_time){0};
    assert_null(slowlog_sent(&slow, to_conn(CLIENT), &ack, &job));
    assert_int_equal(ack.write_ack.time.disk_us, 90 * MS);
}

static void test_a_slow_request_outlasts_many_fast_ones(void **state)
{
    receive_put(1, 0, 0);
    for (uint64_t id = 2; id < 100000; id++) {
        receive_put(id, id, id);
        assert_null(respond(id, (struct slow_cause){.now_us = id + MS}));
    }
    assert_non_null(respond(1, (struct slow_cause){.now_us = SECOND}));
    assert_int_equal(slow.count, 1);
}

static uint32_t request(uint64_t now_us, const char *key, bool is_write)
{
    if (!hotkeys_sampled(&hot))
        return 0;
    hotkeys_add(&hot, now_us, bytes_str(key), is_write, HOTKEYS_REQUEST);
    return 1;
}

static struct activity_report report_at(uint64_t now_us, const char *prefix)
{
    struct activity_report report = {0};
    hotkeys_report(&hot, now_us, bytes_str(prefix), keys, &report);
    return report;
}

/* 100,000 requests per second: every tenth writes one key, every fiftieth reads another, and the rest are unique. */
static void test_hot_keys_stand_out_from_a_periodic_load(void **state)
{
    uint32_t samples = 0;
    for (uint32_t i = 0; i < 2000000; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%u", i);
        samples += request(i * UINT64_C(10),
                           i % 10 == 0   ? "first"
                           : i % 50 == 1 ? "second"
                                         : key,
                           i % 10 == 0);
    }
    struct activity_report report = report_at(20 * SECOND, "");
    assert_int_equal(report.hot_count, 2);
    assert_true(bytes_eq(report.hot[0].key, bytes_str("first")));
    assert_in_range(report.hot[0].writes / 1000, 9000, 11000);
    assert_in_range(report.hot[1].reads / 1000, 1600, 2400);
    assert_int_equal(report.hot[1].writes, 0);
    assert_in_range(samples / 20, 1000, 5000);
}

static void test_old_traffic_is_forgotten(void **state)
{
    for (uint64_t second = 0; second < 40; second++)
        request(second * SECOND, "key", false);
    assert_in_range(report_at(40 * SECOND, "").hot[0].reads, 999, 1000);
    assert_int_equal(report_at(40 * SECOND, "").hot_count, 1);
    assert_in_range(report_at(70 * SECOND, "").hot[0].reads, 249, 250);
    assert_int_equal(report_at(1000 * SECOND, "").hot_count, 0);
}

static void test_a_prefix_hides_other_keys(void **state)
{
    for (uint32_t i = 0; i < 10; i++)
        request(i, i % 2 ? "app/key" : "secret", true);
    struct activity_report report = report_at(SECOND, "app/");
    assert_int_equal(report.hot_count, 1);
    assert_int_equal(report.hot_hidden, 1);
    assert_true(bytes_eq(report.hot[0].key, bytes_str("app/key")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_replica_reports_its_share, setup),
        cmocka_unit_test_setup(test_the_parts_never_exceed_the_total, setup),
        cmocka_unit_test_setup(test_a_timeout_is_not_broken_down, setup),
        cmocka_unit_test_setup(test_a_replica_operation, setup),
        cmocka_unit_test_setup(test_a_slow_request_outlasts_many_fast_ones, setup),
        cmocka_unit_test_setup(test_hot_keys_stand_out_from_a_periodic_load, setup),
        cmocka_unit_test_setup(test_old_traffic_is_forgotten, setup),
        cmocka_unit_test_setup(test_a_prefix_hides_other_keys, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
