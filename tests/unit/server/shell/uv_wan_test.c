/* Emulated links between data centres, as a client meets them. */
#include <stdio.h>
#include <unistd.h>

#include "unit/server/shell/uv_support.h"

static struct world world;
static char path[128];

static void set_links(const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    wan_tick(&world.shell);
}

static int setup(void **state)
{
    world_start(&world, &(struct world_options){.sync = SYNC_NONE});
    (void)snprintf(path, sizeof path, "%s.links", world.dir);
    world.shell.options.lab_links = path;
    return 0;
}

static int teardown(void **state)
{
    world_stop(&world);
    return unlink(path);
}

static void send_hello(struct raw *r, const char *datacenter)
{
    struct buf b = {0};
    struct message m = {
        .type = MSG_HELLO,
        .cluster = node_cluster_hash(world.node),
        .hello = {.role = ROLE_CLIENT, .cluster = "test", .name = "", .datacenter = datacenter}};
    raw_open(&world, r);
    frame_append(&b, &m);
    assert_true(raw_send(&world, r, buf_bytes(&b)));
    buf_deinit(&b);
}

static void connect_from(struct raw *r, const char *datacenter)
{
    struct message m;
    send_hello(r, datacenter);
    assert_true(raw_next(&world, r, &m));
    assert_int_equal(m.type, MSG_WELCOME);
}

static void send_get(struct raw *r, uint64_t id)
{
    struct buf b = {0};
    uint64_t frames = world.shell.counters.frames_in;
    get_append(&world, &b, id, "absent");
    assert_true(raw_send(&world, r, buf_bytes(&b)));
    pump_until(&world, world.shell.counters.frames_in > frames);
    buf_deinit(&b);
}

static void test_a_remote_client_is_delayed_in_both_directions(void **state)
{
    static const uint8_t value[100000] = {1, 2, 3};
    struct raw r;
    set_links("ap 0\n* 30\n");
    connect_from(&r, "us");
    uint64_t begin_us = shell_now_us();
    raw_put(&world, &r, "key", bytes_of(value, sizeof value));
    raw_get(&world, &r, "key", bytes_of(value, sizeof value));
    assert_true(shell_now_us() - begin_us >= 4 * 28000);
    raw_close(&r);
}

static void test_local_and_unnamed_clients_are_not_affected(void **state)
{
    static const char *const NAMES[] = {DATACENTER_DEFAULT, "", "near"};
    set_links("* cut\nnear 0\n");
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++) {
        struct raw r;
        connect_from(&r, NAMES[i]);
        raw_put(&world, &r, "key", bytes_str("value"));
        raw_close(&r);
    }
}

static void test_frames_keep_their_order_when_the_delay_shrinks(void **state)
{
    struct raw r;
    struct message m;
    set_links("");
    connect_from(&r, "us");
    set_links("us 100\n");
    send_get(&r, 1);
    set_links("us 0\n");
    send_get(&r, 2);
    for (uint64_t id = 1; id <= 2; id++) {
        assert_true(raw_next(&world, &r, &m));
        assert_int_equal(m.id, id);
    }
    raw_close(&r);
}

static void test_a_connection_that_lost_a_frame_is_closed_when_the_link_is_back(void **state)
{
    struct raw lossy, idle, late;
    struct message m;
    set_links("");
    connect_from(&lossy, "us");
    connect_from(&idle, "us");
    set_links("us cut\n");
    send_get(&lossy, 1);
    uint64_t frames = world.shell.counters.frames_in;
    send_hello(&late, "us");
    pump_until(&world, world.shell.counters.frames_in > frames);
    set_links("us 0\n");
    assert_false(raw_next(&world, &lossy, &m));
    assert_false(raw_next(&world, &late, &m));
    raw_put(&world, &idle, "key", bytes_str("value"));
    raw_close(&lossy);
    raw_close(&idle);
    raw_close(&late);
}

static void test_malformed_lines_are_reported_and_ignored(void **state)
{
    set_links("us\nus fast\nus -1\nus 60001\nus 1 2\n\nap 5\n");
    assert_true(world_logged(&world, "event=lab_link_ignored"));
    assert_int_equal(world.shell.wan.count, 1);
    assert_int_equal(world.shell.wan.links[0].delay_ms, 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_remote_client_is_delayed_in_both_directions, setup, teardown),
        cmocka_unit_test_setup_teardown(test_local_and_unnamed_clients_are_not_affected, setup, teardown),
        cmocka_unit_test_setup_teardown(test_frames_keep_their_order_when_the_delay_shrinks, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_connection_that_lost_a_frame_is_closed_when_the_link_is_back,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_malformed_lines_are_reported_and_ignored, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
