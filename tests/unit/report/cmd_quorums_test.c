/* Whether the usable members form quorums. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "report/evaluate.h"

/* The second replica of the last partition moves from member 4 to member 5. */
static const struct kv_replica REPLICAS[] = {{1, 1}, {2, 2}, {3, 3}, {2, 2}, {3, 3},
                                             {4, 4}, {1, 1}, {4, 5}, {3, 3}};
static const struct kv_ring RING = {.partitions = 3, .placement = {3, REPLICAS}};

static void a_partition_needs_a_majority(void **state)
{
    assert_int_equal(quorums_missing(&RING, (uint32_t[]){2, 3, 4, 5}, 4, 0), 0);
    assert_int_equal(quorums_missing(&RING, (uint32_t[]){3, 4, 5}, 3, 0), 1);
    assert_int_equal(quorums_missing(&RING, (uint32_t[]){3, 4, 5}, 3, 1), 0);
    assert_false(quorums_serve_strict(&RING, (uint32_t[]){3, 4, 5}, 3, (struct demand){.r = 1, .w = 1}));
    assert_true(quorums_serve_strict(&RING, (uint32_t[]){2, 3, 4, 5}, 4, (struct demand){.r = 1, .w = 1}));
    assert_int_equal(quorums_missing(&RING, NULL, 0, 0), 3);
    assert_int_equal(quorums_missing(&RING, (uint32_t[]){2, 3, 4, 5}, 4, 3), 2);
}

static void a_moving_replica_needs_both_ends(void **state)
{
    assert_int_equal(quorums_missing(&RING, (uint32_t[]){2, 3, 4}, 3, 0), 1);
}

static void expect_sloppy(const struct kv_status *s, uint32_t r, uint32_t w, const char *reason)
{
    struct buf why = {0};
    assert_int_equal(quorums_readiness(s, (struct demand){.r = r, .w = w}, &why) == READY_FOR_BOTH,
                     *reason == 0);
    assert_int_equal(buf_append_byte(&why, 0), 0);
    assert_string_equal((const char *)why.data, reason);
    buf_deinit(&why);
}

static void sloppy_requests_need_any_members(void **state)
{
    const struct kv_member members[] = {
        {.in_ring = true}, {.in_ring = true}, {.in_ring = true, .state = KV_DEAD}, {.in_ring = false}};
    uint32_t problems[4] = {KV_PROBLEM_CATCHING_UP};
    struct kv_status s = {.seen_by = "n1",
                          .seen_by_id = 1,
                          .count = 4,
                          .members = members,
                          .problems = problems,
                          .copy_count = 4};
    expect_sloppy(&s, 0, 0, "");
    s.copy_count = 2;
    expect_sloppy(&s, 0, 2, "R or W is above the number of replicas, 1");
    s.copy_count = 4;
    expect_sloppy(&s, 3, 0, "reads need 3 nodes, and n1 reaches only 2");
    problems[1] = KV_PROBLEM_DISK_FULL;
    expect_sloppy(&s, 0, 0, "writes need 2 nodes with free disk space, and n1 reaches only 1");
    problems[1] = KV_PROBLEM_UNREACHABLE;
    expect_sloppy(&s, 0, 0, "reads need 2 nodes, and n1 reaches only 1");
    expect_sloppy(&s, 1, 1, "");
    s.seen_by_id = 0;
    expect_sloppy(&s, 1, 1, "n1 is not a member of a cluster yet");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_needs_a_majority),
        cmocka_unit_test(a_moving_replica_needs_both_ends),
        cmocka_unit_test(sloppy_requests_need_any_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
