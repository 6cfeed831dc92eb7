/* The health report of a cluster with several data centres. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "report/health.h"
#include "report/health_datacenters.h"
#include "report/json.h"

enum { EU, US, NODES = 6 };

static struct kv_member members[NODES];
static uint32_t problems[NODES], copies[NODES + 1];
static struct kv_datacenter list[2];
static struct kv_datacenters datacenters;
static struct kv_status status;

static int setup(void **state)
{
    static const char *const NAMES[] = {"n1", "n2", "n3", "n4", "n5", "n6"};
    static const char *const OF_MEMBERS[] = {"eu", "eu", "eu", "us", "us", "us"};
    memset(problems, 0, sizeof problems);
    memset(copies, 0, sizeof copies);
    copies[NODES] = 64;
    for (uint32_t i = 0; i < NODES; i++)
        members[i] = (struct kv_member){.id = i + 1, .name = NAMES[i], .in_ring = true};
    for (uint32_t i = 0; i < 2; i++)
        list[i] = (struct kv_datacenter){.name = OF_MEMBERS[3 * i],
                                         .members = 3,
                                         .replicas = 3,
                                         .target = 3,
                                         .serves_locally = true,
                                         .health = {.complete = 3, .quorum = 2}};
    datacenters = (struct kv_datacenters){.count = 2, .list = list, .of_members = OF_MEMBERS};
    status = (struct kv_status){.seen_by = "n1",
                                .seen_by_id = 1,
                                .count = NODES,
                                .members = members,
                                .problems = problems,
                                .copy_count = NODES + 1,
                                .copies = copies,
                                .datacenters = &datacenters};
    return 0;
}

static void kill_in_us(uint32_t count)
{
    for (uint32_t i = NODES - count; i < NODES; i++)
        members[i].state = KV_DEAD;
    copies[NODES] = 0;
    copies[NODES - count] = 64;
    list[US].health.complete = 3 - count;
}

static void reports(bool whole, const char *part)
{
    struct buf out = {0};
    assert_int_equal(health_text(&status, &out), whole);
    datacenters_put_lines(&status, &out);
    assert_int_equal(buf_append_byte(&out, 0), 0);
    if (!strstr((const char *)out.data, part))
        fail_msg("expected \"%s\" in \"%s\"", part, (const char *)out.data);
    buf_deinit(&out);
}

static void a_healthy_cluster(void **state)
{
    reports(true, "nothing is lost\n"
                  "eu: 3 of 3 nodes up, 3 replicas; local quorums tolerate 1 failure; up to date\n"
                  "us: 3 of 3 nodes up, 3 replicas; local quorums tolerate 1 failure; up to date\n"
                  "global quorums (4 of 6 replicas) do not survive the loss of eu or us");
    list[EU].health.dispensable = list[US].health.dispensable = true;
    reports(true, "survive the loss of any one data centre");
}

static void failures_use_up_the_margin(void **state)
{
    kill_in_us(1);
    reports(false, "us: 2 of 3 nodes up, 3 replicas; local quorums tolerate no failure; up to date\n");
    kill_in_us(2);
    reports(false, "n5, n6 are down");
    reports(false,
            "some keys lack a local quorum of complete replicas; up to date. Its nodes are not evicted");
}

static void a_lost_data_centre_is_one_fact(void **state)
{
    kill_in_us(3);
    members[3].state = KV_SUSPECT;
    problems[3] = KV_PROBLEM_SUSPECTED;
    list[US].health.lag_ms = 12345;
    reports(false, "data centre us is unreachable: 64 of 64 partitions have 3 replicas. The stored data "
                   "survives the loss of 2 more nodes");
    reports(false, "1 failure; lag unknown\nus: 3 nodes, 3 replicas; unreachable from n1; 12 s behind.");
    reports(false, "are unavailable: conditional writes");
    members[3].state = KV_DEAD;
    reports(false, "Requests with global quorums fail: reads need 4 nodes");
}

static void a_long_lag_lowers_the_margin(void **state)
{
    list[US].health.lag_ms = 4999;
    reports(true, "; 4999 ms behind");
    assert_int_equal(health_evaluate(&status).margin, 5);
    list[US].health.lag_ms = 5000;
    reports(false, "data centre us is behind on local-quorum writes. The stored data survives the loss of 2 "
                   "more nodes\n");
    assert_int_equal(health_evaluate(&status).margin, 2);
}

static void an_audit_is_not_blamed_on_a_failure(void **state)
{
    problems[0] = KV_PROBLEM_VERIFYING;
    copies[NODES] = 0;
    copies[NODES - 2] = 64;
    reports(false, "n1 is verifying replicas: every partition has at least 4 replicas. The stored data "
                   "survives the loss of at least 3 more nodes");
    datacenters.count = 1;
    reports(
        false,
        "n1 is verifying replicas: every partition has at least 4 replicas. At least 3 more nodes may die");
}

static void a_change_of_the_factor_is_shown(void **state)
{
    list[US] = (struct kv_datacenter){.name = "us", .replicas = 1, .target = 3};
    reports(true, "1 replica; requests there use global quorums, because it is being filled");
    reports(true, "\nthe replication factor of us is changing from 1 to 3");
    list[US].target = 0;
    list[US].retiring = true;
    reports(true, "because it is being drained");
    reports(true, "\ndata centre us is being retired");
    datacenters.count = 1;
    list[EU].target = 5;
    reports(true, "nothing is lost\nthe replication factor is changing from 3 to 5");
}

static void a_single_data_centre_adds_nothing(void **state)
{
    struct buf out = {0};
    datacenters.count = 1;
    datacenters_put_lines(&status, &out);
    assert_int_equal(out.len, 0);
    json_t *with = json_health(&status);
    status.datacenters = NULL;
    json_t *without = json_health(&status);
    assert_true(json_equal(with, without));
    json_decref(with);
    json_decref(without);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_healthy_cluster, setup),
        cmocka_unit_test_setup(failures_use_up_the_margin, setup),
        cmocka_unit_test_setup(a_lost_data_centre_is_one_fact, setup),
        cmocka_unit_test_setup(a_long_lag_lowers_the_margin, setup),
        cmocka_unit_test_setup(an_audit_is_not_blamed_on_a_failure, setup),
        cmocka_unit_test_setup(a_change_of_the_factor_is_shown, setup),
        cmocka_unit_test_setup(a_single_data_centre_adds_nothing, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
