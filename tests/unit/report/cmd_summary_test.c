/* The short lines of a status promise no more than the full report. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "report/next_step.h"
#include "report/summary.h"
#include "ring/advice_text.h"

static struct kv_member members[5];
static uint32_t problems[5], copies[4];

/* The last `dead` of five members are dead, and every partition has `replicas` of three. */
static struct kv_status cluster(uint32_t dead, uint32_t replicas)
{
    static const char *const NAMES[] = {"n1", "node", "n3", "n4", "n10"};
    for (uint32_t i = 0; i < 5; i++) {
        members[i] = (struct kv_member){
            .id = i + 1, .name = NAMES[i], .in_ring = true, .state = i + dead < 5 ? KV_ALIVE : KV_DEAD};
        problems[i] = 0;
    }
    for (uint32_t i = 0; i < 4; i++)
        copies[i] = i == replicas ? 64 : 0;
    return (struct kv_status){.seen_by = "n1",
                              .seen_by_id = 1,
                              .count = 5,
                              .members = members,
                              .problems = problems,
                              .copy_count = 4,
                              .copies = copies,
                              .advice = ""};
}

static void says(struct kv_status s, enum summary_topic topic, const char *line)
{
    struct summary summary;
    summary_init(&summary, &s);
    assert_string_equal(summary.lines[topic], line);
}

static void the_data_is_safe_only_with_a_spare_replica(void **state)
{
    (void)state;
    says(cluster(1, 2), SUMMARY_DATA,
         "safe on at least 2 replicas; it survives the loss of any 1 running node");
    says(cluster(1, 1), SUMMARY_DATA, "at risk if a node dies; some keys may have only 1 replica");
    says(cluster(2, 1), SUMMARY_DATA,
         "at risk if a node dies; any write that reached only n4, n10 is unavailable");
    says(cluster(3, 0), SUMMARY_DATA, "at risk; some keys may be unreadable until more nodes are ready");
}

static void requests_need_their_quorums(void **state)
{
    (void)state;
    says(cluster(1, 2), SUMMARY_REQUESTS, "all kinds work");
    says(cluster(3, 0), SUMMARY_REQUESTS,
         "put works; get may fail; strict and conditional requests may fail");
    says(cluster(4, 1), SUMMARY_REQUESTS, "put and get fail, because they need 2 nodes");
    struct kv_status s = cluster(3, 1);
    problems[0] = KV_PROBLEM_DISK_FULL;
    says(s, SUMMARY_REQUESTS, "get works; writes fail, because too few nodes have free disk space");
    says(s, SUMMARY_WARNING, "n1 has a full disk");
}

static void a_removal_concerns_only_the_members_that_the_node_names(void **state)
{
    (void)state;
    struct kv_status s = cluster(2, 1);
    s.advice = "'remove n4' is unfinished. If n10 is lost for good, run: kvcli node remove n10";
    s.advice_code = ring_advice_encode(ADVISE_REMOVE);
    assert_int_equal(next_step_of(&s).action, NEXT_REMOVE);
    says(s, SUMMARY_NEXT, "Bring back n10");
    members[2].state = KV_SUSPECT;
    assert_int_equal(next_step_of(&s).action, NEXT_WAIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_data_is_safe_only_with_a_spare_replica),
        cmocka_unit_test(requests_need_their_quorums),
        cmocka_unit_test(a_removal_concerns_only_the_members_that_the_node_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
