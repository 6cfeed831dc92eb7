/* How whole the data is, as a sentence. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "report/health.h"

static const struct kv_member ALL[] = {
    {.name = "n1", .in_ring = true},
    {.name = "n2", .in_ring = true, .state = KV_DEAD},
    {.name = "n3", .in_ring = true, .state = KV_LEFT},
    {.name = "n4", .in_ring = true},
};
static const char *const BEHIND[] = {"n1", "n4"};

/* `copies`: by number of copies, up to that of a whole key. */
static void says(uint32_t most, const uint32_t *copies, uint32_t members, uint32_t behind, bool whole,
                 const char *text)
{
    uint32_t problems[4] = {behind > 0 ? KV_PROBLEM_CATCHING_UP : 0, 0, 0,
                            behind > 1 ? KV_PROBLEM_CATCHING_UP : 0};
    struct kv_status s = {.seen_by = "n1",
                          .problems = problems,
                          .count = members,
                          .members = ALL,
                          .copy_count = most + 1,
                          .copies = copies,
                          .behind_count = behind,
                          .behind = BEHIND};
    struct buf out = {0};
    assert_int_equal(health_text(&s, &out), whole);
    assert_int_equal(buf_append_byte(&out, 0), 0);
    assert_string_equal((const char *)out.data, text);
    buf_deinit(&out);
}

static void whole_data(void **state)
{
    says(3, (uint32_t[]){0, 0, 0, 64}, 1, 0, true,
         "every key has 3 replicas: any 2 nodes may die, and nothing is lost");
    says(2, (uint32_t[]){0, 0, 64}, 1, 0, true,
         "every key has 2 replicas: any 1 node may die, and nothing is lost");
    says(1, (uint32_t[]){0, 64}, 1, 0, true, "every key has 1 replica: if a node dies, its keys are lost");
}

static void says_of_n1(uint32_t problem, uint32_t complete, bool whole, const char *text)
{
    uint32_t copies[4] = {0};
    struct kv_status s = {
        .count = 1, .members = ALL, .problems = &problem, .copy_count = 4, .copies = copies};
    struct buf out = {0};
    copies[complete] = 64;
    assert_int_equal(health_text(&s, &out), whole);
    assert_int_equal(buf_append_byte(&out, 0), 0);
    assert_non_null(strstr((const char *)out.data, text));
    buf_deinit(&out);
}

static void a_repair_that_waits_for_space_is_not_called_running(void **state)
{
    says_of_n1(KV_PROBLEM_DAMAGED, 2, false, "n1 is repairing damaged partitions");
    says_of_n1(KV_PROBLEM_DAMAGED | KV_PROBLEM_DAMAGE_NEEDS_SPACE, 2, false,
               "(free space, or replace the node): ");
    const uint32_t problems = KV_PROBLEM_DAMAGED | KV_PROBLEM_DAMAGE_NEEDS_SPACE;
    const struct kv_status s = {.count = 1, .members = ALL, .problems = &problems};
    assert_int_equal(health_problems_shown(&s, 0), KV_PROBLEM_DAMAGE_NEEDS_SPACE);
}

static void only_an_expired_certificate_fails(void **state)
{
    says_of_n1(KV_PROBLEM_UDP_BLOCKED, 3, true, "nothing is lost. Warning: n1 does not receive UDP");
    says_of_n1(KV_PROBLEM_CERTIFICATE_EXPIRING, 3, true, "Warning: n1 has a TLS certificate that expires");
    says_of_n1(KV_PROBLEM_CERTIFICATE_EXPIRED, 2, false, "n1 has an expired TLS certificate");
    says_of_n1(KV_PROBLEM_CERTIFICATE_EXPIRED, 3, false, "n1 has an expired TLS certificate");
}

static void copies_were_made_for_the_absent(void **state)
{
    says(2, (uint32_t[]){0, 0, 64}, 2, 0, true,
         "n2 is down; re-replication is complete, and every key has 2 replicas: any 1 node may die, and "
         "nothing is lost. Strict and conditional requests may fail, because temporary replicas do not vote");
    says(3, (uint32_t[]){0, 0, 0, 64}, 2, 0, true,
         "n2 is down; re-replication is complete, and every key has 3 replicas: any 2 nodes may die, and "
         "nothing is lost");
}

static void a_quorum_that_is_down_may_hold_writes(void **state)
{
    says(3, (uint32_t[]){0, 0, 0, 64}, 3, 0, true,
         "n2, n3 are down; re-replication is complete, and every key has 3 replicas: any 2 nodes may die, "
         "and the data on the running nodes survives. A write that reached only nodes that are down is "
         "missing until one of them returns. Strict and conditional requests may "
         "fail, because temporary replicas do not vote");
    says(5, (uint32_t[]){0, 0, 0, 0, 0, 64}, 3, 0, true,
         "n2, n3 are down; re-replication is complete, and every key has 5 replicas: any 4 nodes may die, "
         "and nothing is lost");
}

static void a_replacement_is_told_from_its_member(void **state)
{
    const struct kv_member members[] = {
        ALL[1], {.name = "n2", .in_ring = true, .state = KV_SUSPECT, .ring = KV_RING_JOINING}};
    struct kv_status s = {.count = 2, .members = members, .problems = (uint32_t[]){0, KV_PROBLEM_SUSPECTED}};
    struct buf out = {0};
    health_causes(&s, "", &out);
    assert_string_equal((const char *)out.data, "n2 is down; the replacement of n2 is suspected to be down");
    buf_deinit(&out);
}

static void copies_that_are_made_now(void **state)
{
    struct kv_status s = {.count = 2,
                          .members = ALL,
                          .copy_count = 4,
                          .copies = (uint32_t[]){0, 0, 60, 4},
                          .copies_due = 50,
                          .copies_ms = 7500};
    struct buf out = {0};
    assert_false(health_text(&s, &out));
    assert_int_equal(buf_append_byte(&out, 0), 0);
    assert_string_equal((const char *)out.data,
                        "n2 is down: 60 of 64 partitions have at least 2 replicas; re-replication is 0 % "
                        "done. One more node may die without loss of data");
    s.copies_made = 19;
    buf_clear(&out);
    assert_false(health_text(&s, &out));
    assert_int_equal(buf_append_byte(&out, 0), 0);
    assert_string_equal((const char *)out.data,
                        "n2 is down: 60 of 64 partitions have at least 2 replicas; re-replication is 38 % "
                        "done, about 13 s left. One more node may die without loss of data");
    buf_deinit(&out);
}

/* Until the replicas are verified, the node caps the count of every partition, also of those that have lost nothing. */
static void a_lower_bound_is_not_shown_as_a_count(void **state)
{
    uint32_t problems[] = {KV_PROBLEM_VERIFYING, 0};
    struct kv_status s = {.count = 2,
                          .members = ALL,
                          .problems = problems,
                          .copy_count = 4,
                          .copies = (uint32_t[]){0, 64, 0, 0},
                          .copies_due = 50};
    struct buf out = {0};
    assert_false(health_text(&s, &out));
    assert_string_equal((const char *)out.data,
                        "n2 is down; n1 is verifying replicas: every partition has at least 1 replica; "
                        "re-replication is 0 % done. No more nodes may die without risk to the data");
    problems[0] |= KV_PROBLEM_CATCHING_UP;
    s.copies_due = 0;
    buf_clear(&out);
    assert_false(health_text(&s, &out));
    assert_string_equal((const char *)out.data,
                        "n2 is down; n1 is catching up on missed writes: every partition has at least 1 "
                        "replica. No more nodes may die without risk to the data");
    buf_deinit(&out);
}

static void the_partition_with_the_fewest_copies_decides(void **state)
{
    says(3, (uint32_t[]){0, 0, 60, 4}, 2, 0, false,
         "n2 is down: 60 of 64 partitions have 2 replicas. One more node may die without loss of data");
    says(3, (uint32_t[]){0, 1, 59, 4}, 3, 0, false,
         "n2, n3 are down: 59 of 64 partitions have 2 replicas, 1 has 1. No more nodes may die without risk "
         "to the data");
    says(3, (uint32_t[]){2, 0, 0, 62}, 3, 0, false,
         "n2, n3 are down: 2 of 64 partitions have 0 replicas. Some keys cannot be read until more nodes are "
         "back");
    says(5, (uint32_t[]){0, 0, 0, 0, 4, 60}, 2, 0, false,
         "n2 is down: 4 of 64 partitions have 4 replicas. 3 more nodes may die without loss of data");
}

static void who_catches_up_has_no_whole_copies(void **state)
{
    says(3, (uint32_t[]){0, 0, 60, 4}, 1, 1, false,
         "n1 is catching up on missed writes: 60 of 64 partitions have at least 2 replicas. One more node "
         "may die without loss of data");
    says(3, (uint32_t[]){4, 0, 60, 0}, 4, 2, false,
         "n2, n3 are down; n1, n4 are catching up on missed writes. No more nodes may die without risk to "
         "the data");
}

static void expect_text(uint32_t problem, const uint32_t copies[4], bool whole, const char *text)
{
    struct kv_status s = {
        .count = 1, .members = ALL, .problems = &problem, .copy_count = 4, .copies = copies};
    struct buf out = {0};
    assert_int_equal(health_text(&s, &out), whole);
    assert_int_equal(buf_append_byte(&out, 0), 0);
    assert_string_equal((const char *)out.data, text);
    buf_deinit(&out);
}

static void problems_of_members_that_are_up_are_named(void **state)
{
    expect_text(KV_PROBLEM_DISK_FULL | KV_PROBLEM_DAMAGED | KV_PROBLEM_VERIFYING, (uint32_t[]){0, 0, 60, 4},
                false,
                "n1 has a full disk; n1 is repairing damaged partitions: 60 of 64 partitions have at least 2 "
                "replicas. One more node may die without loss of data");
    expect_text(KV_PROBLEM_VERIFYING, (uint32_t[]){0, 0, 64, 0}, false,
                "n1 is verifying replicas: every partition has at least 2 replicas. One more node may die "
                "without loss of data");
    expect_text(KV_PROBLEM_CLOCK_SKEW, (uint32_t[]){0, 0, 0, 64}, true,
                "every key has 3 replicas: any 2 nodes may die, and nothing is lost. Warning: n1 has a clock "
                "that differs from the others");
}

/* The first `count` of n1, n4, n2 and n3, with the given problems, as n1 reports them. */
static void expect_report(uint32_t count, const uint32_t *problems, const uint32_t copies[4], bool whole,
                          uint32_t margin, const char *text)
{
    struct kv_member members[4];
    for (uint32_t i = 0; i < 4; i++) {
        members[i] = ALL[(uint32_t[]){0, 3, 1, 2}[i]]; /* The members that are up come first. */
        members[i].id = i + 1;
    }
    struct kv_status s = {.seen_by = "n1",
                          .seen_by_id = 1,
                          .count = count,
                          .members = members,
                          .problems = problems,
                          .copy_count = 4,
                          .copies = copies};
    struct buf out = {0};
    assert_int_equal(health_text(&s, &out), whole);
    assert_int_equal(buf_append_byte(&out, 0), 0);
    assert_string_equal((const char *)out.data, text);
    assert_int_equal(health_evaluate(&s).margin, margin);
    buf_deinit(&out);
}

static void overdue_garbage_is_only_a_warning(void **state)
{
    const uint32_t problems[4] = {KV_PROBLEM_GARBAGE};
    expect_report(
        2, problems, (uint32_t[]){0, 0, 0, 64}, true, 2,
        "every key has 3 replicas: any 2 nodes may die, and nothing is lost. Warning: old tombstones and "
        "expired keys are still waiting for collection, which takes a few minutes after an outage; "
        "if this lasts longer, look for a member that keeps "
        "restarting or losing its connections");
    expect_report(
        3, problems, (uint32_t[]){0, 0, 0, 64}, true, 2,
        "n2 is down; re-replication is complete, and every key has 3 replicas: any 2 nodes may die, and "
        "nothing is lost. Warning: old tombstones and expired keys cannot be collected while n2 is "
        "missing; start or remove that member");
}

static void a_start_from_snapshots_names_the_missing_member(void **state)
{
    const uint32_t waits = KV_PROBLEM_RESTORING | KV_PROBLEM_UNREACHABLE | KV_PROBLEM_DAMAGED;
    expect_report(3, (uint32_t[]){waits, waits, 0}, (uint32_t[]){64, 0, 0, 0}, false, 0,
                  "the cluster is starting from snapshots, and serves no requests until n2 has started with "
                  "--from-snapshots too, or is removed");
    expect_report(2, (uint32_t[]){waits, waits}, (uint32_t[]){64, 0, 0, 0}, false, 0,
                  "the cluster is starting from snapshots, and serves no requests yet");
}

static void failing_requests_are_reported(void **state)
{
    expect_report(3, (uint32_t[]){0, KV_PROBLEM_SUSPECTED | KV_PROBLEM_UNREACHABLE, 0},
                  (uint32_t[]){0, 64, 0, 0}, false, 0,
                  "n2 is down; n4 is suspected to be down: every partition has at least 1 replica. No more "
                  "nodes may die without risk to the data. Requests with the default quorums fail: reads "
                  "need 2 nodes, and n1 reaches only 1");
}

static void a_capped_count_is_a_bound_even_without_a_reported_problem(void **state)
{
    expect_report(2, NULL, (uint32_t[]){0, 64, 0, 0}, false, 0,
                  "the nodes are checking their replicas: every partition has at least 1 replica. No more "
                  "nodes may die without risk to the data");
    expect_report(
        3, NULL, (uint32_t[]){0, 64, 0, 0}, false, 0,
        "n2 is down: every partition has at least 1 replica. No more nodes may die without risk to the data");
}

static void requests_tolerate_fewer_failures_than_the_data(void **state)
{
    static const char *const ENDS[] = {"survive the loss of 1 more node",
                                       "may fail for some keys if one more node dies",
                                       "may fail for some keys now"};
    for (uint32_t down = 0; down < 3; down++) {
        struct kv_status s = {
            .count = 1 + down, .members = ALL, .copy_count = 4, .copies = (uint32_t[]){0, 0, 0, 64}};
        struct buf out = {0};
        health_requests_line(&s, &out);
        assert_int_equal(health_evaluate(&s).margin, 2);
        assert_non_null(strstr((const char *)out.data, ENDS[down]));
        buf_deinit(&out);
    }
}

static void a_node_that_does_not_know_says_so(void **state)
{
    struct kv_status s = {.seen_by = "n7"};
    struct buf out = {0};
    assert_false(health_text(&s, &out));
    assert_memory_equal(out.data, "n7 does not know", 16);
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole_data),
        cmocka_unit_test(a_repair_that_waits_for_space_is_not_called_running),
        cmocka_unit_test(only_an_expired_certificate_fails),
        cmocka_unit_test(copies_were_made_for_the_absent),
        cmocka_unit_test(a_quorum_that_is_down_may_hold_writes),
        cmocka_unit_test(a_replacement_is_told_from_its_member),
        cmocka_unit_test(copies_that_are_made_now),
        cmocka_unit_test(a_lower_bound_is_not_shown_as_a_count),
        cmocka_unit_test(the_partition_with_the_fewest_copies_decides),
        cmocka_unit_test(who_catches_up_has_no_whole_copies),
        cmocka_unit_test(problems_of_members_that_are_up_are_named),
        cmocka_unit_test(overdue_garbage_is_only_a_warning),
        cmocka_unit_test(a_start_from_snapshots_names_the_missing_member),
        cmocka_unit_test(failing_requests_are_reported),
        cmocka_unit_test(a_capped_count_is_a_bound_even_without_a_reported_problem),
        cmocka_unit_test(requests_tolerate_fewer_failures_than_the_data),
        cmocka_unit_test(a_node_that_does_not_know_says_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
