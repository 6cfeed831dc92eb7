/* A long-lived client replaces its ring when the cluster is rebuilt or restored, and only then. */
#include "unit/client/client_support.h"

#define NODES 3u

static void begin(struct world *w)
{
    world_init(w, NODES, 0, NULL);
    for (uint32_t i = 1; i <= NODES; i++)
        w->nodes[i].store_id = w->ring.members[i - 1].store_id;
    world_warm_all(w);
    assert_int_equal(w->client->ring_value.epoch, FAKE_EPOCH);
}

/* Gives the nodes a ring of this epoch with another placement; with `rebuilt`, also new stores. */
static void replace_ring(struct world *w, uint64_t epoch, bool rebuilt)
{
    for (uint32_t i = 1; rebuilt && i <= NODES; i++)
        w->nodes[i].store_id = w->ring.members[i - 1].store_id += 100;
    w->ring.members[0].weight = 3;
    w->ring.epoch = epoch - 1;
    world_ring(w);
}

static void reconnect(struct world *w, uint32_t last)
{
    for (uint32_t i = 1; i <= last; i++)
        world_break(w, i);
    world_run(w, 3 * SECOND);
    world_warm_all(w);
}

static void expect_new_ring(struct world *w)
{
    assert_int_equal(client_ring(w->client)->hash, ring_value_hash(&w->ring));
    assert_false(w->client->ring_stale);
    for (uint32_t i = 1; i <= NODES; i++) {
        const struct client_node *p = map_get(&w->client->members, i);
        assert_true(p && p->member == i && p->in_ring);
    }
}

static void a_rebuilt_cluster_is_adopted_at_any_epoch(void **state)
{
    for (uint64_t epoch = FAKE_EPOCH - 1; epoch <= FAKE_EPOCH + 1; epoch++) {
        struct world w;
        begin(&w);
        replace_ring(&w, epoch, true);
        reconnect(&w, NODES);
        expect_new_ring(&w);
        world_deinit(&w);
    }
}

static void a_restored_cluster_is_adopted(void **state)
{
    struct world w;
    begin(&w);
    replace_ring(&w, FAKE_EPOCH - 2, false);
    reconnect(&w, NODES);
    expect_new_ring(&w);
    world_deinit(&w);
}

/* The ring still lists the lost member, without a store, when its replacement first answers under the same name. */
static void a_replacement_gets_its_new_member_id(void **state)
{
    struct world w;
    begin(&w);
    struct client_node *p = map_get(&w.client->members, NODES);
    w.ring.members[NODES - 1].id = NODES + 1;
    world_ring(&w);
    ring_value_deinit(&w.client->ring_value);
    assert_int_equal(ring_value_copy(&w.ring, &w.client->ring_value), KV_OK);
    client_ring_map(w.client, &w.ring.members[NODES - 1]);
    assert_ptr_equal(map_get(&w.client->members, NODES + 1), p);
    world_deinit(&w);
}

static void a_lagging_node_does_not_replace_the_ring(void **state)
{
    struct world w;
    begin(&w);
    replace_ring(&w, FAKE_EPOCH - 2, false);
    reconnect(&w, 1);
    assert_int_equal(w.client->ring_value.epoch, FAKE_EPOCH);
    assert_false(w.client->ring_stale);
    world_deinit(&w);
}

/* The third machine was switched off, so its connection was never closed. */
static void a_dead_connection_does_not_keep_the_old_ring(void **state)
{
    struct world w;
    begin(&w);
    world_mode(&w, NODES, NODE_STOPPED);
    replace_ring(&w, FAKE_EPOCH, true);
    world_break(&w, 1);
    world_break(&w, 2);
    world_run(&w, 3 * SECOND);
    assert_int_not_equal(w.client->nodes[w.nodes[1].slot]->member, 1);
    world_run(&w, CLIENT_SILENT_MAX_US);
    expect_new_ring(&w);
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rebuilt_cluster_is_adopted_at_any_epoch),
        cmocka_unit_test(a_restored_cluster_is_adopted),
        cmocka_unit_test(a_replacement_gets_its_new_member_id),
        cmocka_unit_test(a_lagging_node_does_not_replace_the_ring),
        cmocka_unit_test(a_dead_connection_does_not_keep_the_old_ring),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
