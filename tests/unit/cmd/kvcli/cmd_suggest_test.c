/* The commands that kvcli suggests can be pasted into a shell. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/kvcli/suggest.h"
#include "app/keys.h"
#include "kv_datacenter.h"

static void expect_and_free(struct buf *text, const char *expected)
{
    assert_string_equal(text->len ? (const char *)text->data : "", expected);
    buf_deinit(text);
}

static void suggests(const struct cli *cli, const char *text, const char *expected)
{
    struct buf out = {0};
    suggest_text(cli, text, &out);
    expect_and_free(&out, expected);
}

static void commands_get_the_connection_options(void **state)
{
    (void)state;
    const struct cli cli = {.nodes = "[::1]:1", .via = "n1", .tls_dir = "Jo's $certs", .datacenter = "eu"};
    suggests(&(struct cli){0}, "Then run: kvcli health", "Then run: kvcli health");
    suggests(&cli, "Then run: kvcli health",
             "Then run: kvcli --nodes '[::1]:1' --via n1 --datacenter eu --tls-dir 'Jo'\\''s $certs' health");
    suggests(&cli, "run: kvcli --nodes a:1 health",
             "run: kvcli --tls-dir 'Jo'\\''s $certs' --nodes a:1 health");
}

static void advice_is(const struct kv_status *s, const char *expected)
{
    struct buf out = {0};
    suggest_next(s, &out);
    expect_and_free(&out, expected);
}

static void evicted_and_missing_members_are_named(void **state)
{
    (void)state;
    const struct kv_member members[] = {
        {.id = 1, .name = "n1", .address = "192.0.2.1:7600", .in_ring = true},
        {.id = 2, .name = "n2", .in_ring = true, .ring = KV_RING_ASIDE, .state = KV_DEAD},
    };
    struct kv_datacenter eu = {.name = "eu", .members = 1, .replicas = 3};
    const struct kv_datacenters all = {.count = 1, .list = &eu};
    struct kv_status s = {.seen_by_id = 1,
                          .count = 2,
                          .members = members,
                          .datacenters = &all,
                          .advice = "",
                          .cluster = "shop",
                          .topology = "central",
                          .hub = "n1"};
    keys_set("");
    advice_is(&s,
              "n2 is evicted and still down. Start it. If it is lost for good, run: kvcli node remove n2");
    s.count = 1;
    advice_is(&s, "Data centre eu has only 1 member for a replication factor of 3. To add a node, run: "
                  "kvd --name NAME --data DIR --listen HOST:PORT --trust-network --cluster shop "
                  "--topology central --hub n1 --datacenter eu --join 192.0.2.1:7600");
    eu.replicas = 1;
    advice_is(&s, "");
}

static void a_member_that_runs_without_its_data_is_not_to_be_started(void **state)
{
    (void)state;
    const struct kv_member members[] = {{.id = 2, .name = "n2", .in_ring = true, .state = KV_DEAD},
                                        {.name = "n2"},
                                        {.id = 3, .name = "n3", .in_ring = true, .state = KV_DEAD}};
    struct kv_status s = {.seen_by_id = 1, .count = 2, .members = members};
    s.advice = "Start n2, or repair the network. If n2 is lost for good, run: kvcli node remove n2";
    s.advice_code = ring_advice_encode(ADVISE_REMOVE);
    advice_is(&s, "n2 has asked to rejoin without its data. If it keeps exiting, mount its volume or give up "
                  "its old member. Otherwise wait for the cluster to admit it, or see its log for the "
                  "obstacle. To give up the members that count as down, run: kvcli node remove n2");
    s.count = 3;
    s.advice =
        "Start n2, n3, or repair the network. If these members are lost for good, run: kvcli recover --plan";
    s.advice_code = ring_advice_encode(ADVISE_RECOVER);
    advice_is(&s, "n2 has asked to rejoin without its data. Start n3, or repair the network. To give up the "
                  "members that count as down, run: kvcli recover --plan");
}

static void a_suspicion_defers_the_advice(void **state)
{
    (void)state;
    struct kv_member members[] = {
        {.name = "n3", .in_ring = true, .state = KV_DEAD},
        {.name = "n4", .in_ring = true, .state = KV_DEAD},
        {.name = "n5", .in_ring = true, .state = KV_SUSPECT},
    };
    struct kv_status s = {.count = 3, .members = members, .advice = "run: kvcli node remove n3 n4"};
    advice_is(&s, "A member is suspected to be down. To check again in a few seconds, run: kvcli health");
    members[2].state = KV_ALIVE;
    advice_is(&s, s.advice);
    s.problems = (uint32_t[]){0, 0, KV_PROBLEM_UNREACHABLE};
    advice_is(&s, "A member is not responding, so check again in a few seconds before you act. run: kvcli "
                  "node remove n3 n4");
}

static void a_local_quorum_that_is_down_may_hold_writes(void **state)
{
    (void)state;
    const struct kv_member members[] = {{.name = "n1", .in_ring = true, .state = KV_DEAD},
                                        {.name = "n2", .in_ring = true, .state = KV_DEAD}};
    const struct kv_datacenter list[] = {{.name = "eu", .members = 3, .replicas = 3},
                                         {.name = "us", .members = 3, .replicas = 3}};
    const char *sites[] = {"eu", "us"};
    const struct kv_datacenters all = {.count = 2, .list = list, .of_members = sites};
    const struct kv_status s = {.count = 2,
                                .members = members,
                                .datacenters = &all,
                                .copy_count = 7,
                                .copies = (uint32_t[7]){[4] = 64},
                                .advice = "Start them"};
    advice_is(&s, "Start them");
    sites[0] = "us";
    advice_is(&s, "Writes that only n1, n2 acknowledged exist only on their disks. Start them");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_get_the_connection_options),
        cmocka_unit_test(evicted_and_missing_members_are_named),
        cmocka_unit_test(a_member_that_runs_without_its_data_is_not_to_be_started),
        cmocka_unit_test(a_suspicion_defers_the_advice),
        cmocka_unit_test(a_local_quorum_that_is_down_may_hold_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
