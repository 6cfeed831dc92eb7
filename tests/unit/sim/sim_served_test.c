/* Requests with default settings do not fail on a slow network that has no faults. */
#include "unit/sim/txn_user.h"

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

static struct sim *slow_cluster_with_a_spare_node(void)
{
    struct sim *s = world_with((struct sim_config){.seed = 1, .nodes = NODES, .founders = NODES - 1});
    slow_down(s);
    for (uint32_t i = 1; i < NODES; i++)
        sim_start(s, i);
    sim_run(s, 20 * SECOND_US);
    return s;
}

static void a_session_writes_through_a_node_without_the_cluster_time(void **state)
{
    struct user u = {.sim = slow_cluster_with_a_spare_node()};
    assert_int_equal(session_open(bytes_str(KV_SESSION_NEW), &u.session), KV_OK);
    connect(&u);
    begin_single(&u, CLIENT_PUT);
    await(&u);
    sim_kv_destroy(u.kv);

    sim_start(u.sim, NODES);
    expect(u.sim, sim_run_until(u.sim, has_joined, NULL, 60 * SECOND_US));
    u.request.via = "127.0.0.1:7605";
    connect(&u);
    begin_single(&u, CLIENT_PUT);
    await(&u);
    assert_int_equal(u.failed, 0);
    tear_down(&(void *){&u});
}

static void a_new_member_serves_from_its_first_moment(void **state)
{
    struct user u = {.sim = slow_cluster_with_a_spare_node(), .request = {.via = "127.0.0.1:7605"}};
    sim_start(u.sim, NODES);
    expect(u.sim, sim_run_until(u.sim, has_joined, NULL, 60 * SECOND_US));
    connect(&u);
    begin_single(&u, CLIENT_PUT);
    await(&u);
    assert_int_equal(u.failed, 0);
    sim_kv_destroy(u.kv);
    sim_destroy(u.sim);
}

static void default_timeouts_outlast_a_queue_of_transactions(void **state)
{
    struct user *u = *state, rivals[RIVALS];
    slow_down(u->sim);
    sim_run(u->sim, 30 * SECOND_US);
    sim_kv_destroy(u->kv);
    connect(u);
    for (struct user *rival = rivals; rival < rivals + RIVALS; rival++) {
        *rival = (struct user){.sim = u->sim};
        connect(rival);
        begin(rival, TXN(WRITES(PUT("a", "3"), PUT("b", "3"), PUT("c", "3"))));
    }
    sim_run(u->sim, SECOND_US);
    begin_single(u, CLIENT_UPDATE);
    u->request.flags = KV_STRICT;
    begin_single(u, CLIENT_GET);
    await(u);
    for (struct user *rival = rivals; rival < rivals + RIVALS; rival++) {
        u->failed += await(rival) != KV_OK;
        sim_kv_destroy(rival->kv);
    }
    assert_int_equal(u->failed, 0);
}

/* A write that names the leaving node may be refused, but its outcome must be known. */
static void on_counted(const struct kv_causal_result *r, void *user)
{
    struct user *u = user;
    u->pending--;
    u->failed += r->result.unknown;
}

static void add_to_counter(struct user *u, const char *via)
{
    static const struct kv_causal_op COUNT = {.action = KV_COUNTER_ADD, .amount = 1};
    u->request.via = via;
    submit(u, client_causal_order(bytes_str("counter"), &COUNT, NULL, on_counted, NULL));
}

static void a_leaving_node_answers_its_mergeable_writes(void **state)
{
    struct user *u = *state;
    slow_down(u->sim);
    sim_run(u->sim, 30 * SECOND_US);
    sim_change(u->sim, sim_client(u->sim), 1, &(struct ring_change){.kind = RING_LEAVE, .name = "n5"}, NULL);
    for (uint32_t n = 0; n < 300 && sim_node(u->sim, NODES); n++) {
        add_to_counter(u, "n5");
        sim_run(u->sim, 200000);
    }
    await(u);
    assert_null(sim_node(u->sim, NODES));
    assert_int_equal(u->failed, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_member_serves_from_its_first_moment),
        cmocka_unit_test(a_session_writes_through_a_node_without_the_cluster_time),
        TXN_TEST(a_leaving_node_answers_its_mergeable_writes),
        TXN_TEST(default_timeouts_outlast_a_queue_of_transactions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
