/* The fields of local quorums on the wire. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv_error.h"
#include "unit/wire/wire_support.h"

static struct arena arena;
static struct buf frame;

static struct message transmitted(struct message m)
{
    frame_build(&m, &frame);
    assert_int_equal(frame_parse(buf_bytes(&frame), &arena, &m), KV_OK);
    return m;
}

static void the_handshake_names_data_centres(void **state)
{
    struct message m = {.type = MSG_HELLO, .hello = {.datacenter = "eu", .reads_datacenters = true}};
    m = transmitted(m);
    assert_string_equal(m.hello.datacenter, "eu");
    assert_true(m.hello.reads_datacenters);
    m = (struct message){.type = MSG_WELCOME, .welcome = {.cluster = "c", .name = "n", .datacenter = "us"}};
    assert_string_equal(transmitted(m).welcome.datacenter, "us");
    m.welcome.condition.behind_locally = 1;
    assert_int_equal(transmitted(m).welcome.condition.behind_locally, 1);
    m.welcome.condition.lone_writes = 1;
    assert_int_equal(transmitted(m).welcome.condition.lone_writes, 1);
    m.welcome.datacenter = NULL;
    assert_string_equal(transmitted(m).welcome.datacenter, "");
}

static void reads_and_scans_carry_the_option(void **state)
{
    struct message m = {.type = MSG_READ, .read = {.key = bytes_str("k"), .local_quorum = true}};
    assert_true(transmitted(m).read.local_quorum);
    m = (struct message){.type = MSG_SCAN, .scan.local_quorum = true};
    assert_true(transmitted(m).scan.local_quorum);
    m = (struct message){.type = MSG_RANGE, .range.local_quorum = true};
    assert_true(transmitted(m).range.local_quorum);
}

/* The body of the local request is that of the global one, followed by field 11. */
static void a_request_has_no_flag_that_a_node_refuses(void **state)
{
    struct message m = {.type = MSG_REQUEST,
                        .request = {.op = OP_GET, .flags = REQ_EXPLAIN, .key = bytes_str("k")}};
    struct buf global = {0};
    frame_build(&m, &global);
    m.request.flags |= REQ_LOCAL_QUORUM;
    assert_int_equal(transmitted(m).request.flags, REQ_EXPLAIN | REQ_LOCAL_QUORUM);
    assert_int_equal(frame.len, global.len + 2);
    assert_memory_equal(frame.data + WIRE_HEADER_BYTES, global.data + WIRE_HEADER_BYTES,
                        global.len - WIRE_HEADER_BYTES);
    buf_deinit(&global);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_handshake_names_data_centres),
        cmocka_unit_test(reads_and_scans_carry_the_option),
        cmocka_unit_test(a_request_has_no_flag_that_a_node_refuses),
    };
    arena_init(&arena, WIRE_ARENA_MAX_BYTES);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    buf_deinit(&frame);
    return failed;
}
