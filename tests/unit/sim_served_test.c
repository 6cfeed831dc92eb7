/* Requests with default settings do not fail on a slow network that has no faults. */
#include "txn_user.h"

enum { RIVALS = 8, DELAY_US = 150000 };

static void slow_down(struct sim *s)
{
    for (uint32_t i = 0; i < NODES * NODES; i++) {
        struct sim_link *link = sim_link(s, 1 + i / NODES, 1 + i % NODES);
        link->delay_min_us = link->delay_max_us = DELAY_US;
    }
}

static void begin_single(struct user *u, enum client_op op)
{
    static const struct kv_update ADD = {.what = KV_ADD, .number = 1};
    submit(u, (struct client_order){.op = op,
                                    .key = bytes_str("a"),
                                    .value = bytes_str(op == CLIENT_PUT ? "7" : ""),
                                    .update = &ADD,
                                    .callback.result = on_single});
}

static bool has_joined(struct sim *s, void *arg)
{
    return node_self(sim_node(s, NODES)) != 0;
}

static void a_new_member_serves_from_its_first_moment(void **state)
{
    struct user u = {.sim = world_with((struct sim_config){.seed = 1, .nodes = NODES, .founders = NODES - 1}),
                     .request = {.via = "127.0.0.1:7605"}};
    slow_down(u.sim);
    for (uint32_t i = 1; i < NODES; i++)
        sim_start(u.sim, i);
    sim_run(u.sim, 20 * SECOND_US);
    sim_start(u.sim, NODES);
    expect(u.sim, sim_run_until(u.sim, has_joined, NULL, 60 * SECOND_US));
    connect(&u);
    begin_single(&u, CLIENT_PUT);
    await(&u);
    assert_int_equal(u.failed, 0);
    sim_kv_destroy(u.kv);
    sim_destroy(u.sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_member_serves_from_its_first_moment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
