/* Local quorums at a coordinator in "eu". Each data centre has four members, so each has one fallback. */
#include "unit/server/coord/coord_support.h"
#include "unit/sites.h"

#include "ring/quorum.h"

#define LOCAL REQ_LOCAL_QUORUM

static const struct sites BOTH = {.epoch = 2, .eu = 4, .us = 4, .factors = "eu=3,us=3"};

static struct world *world_on(uint32_t self, struct sites sites)
{
    struct world *w = world_create_on(8, 3, self);
    world_adopt(w, sites_ring(sites));
    return w;
}

/* The n-th member of a data centre on the key's list. The first three are replicas. */
static uint32_t nth(const struct world *w, uint32_t datacenter, uint32_t n)
{
    for (uint32_t p = 0; p < w->width; p++)
        if (ring_datacenter_of(w->ring, AT(w, p)) == datacenter && n-- == 0)
            return AT(w, p);
    fail();
    return 0;
}

static uint32_t contacts(const struct world *w, uint32_t datacenter)
{
    uint32_t count = 0;
    for (uint32_t id = 1; id <= 8; id++)
        if (ring_datacenter_of(w->ring, id) == datacenter)
            count += w->replicas[id].reads + w->replicas[id].writes + world_letters(w, id, MSG_READ) +
                     world_letters(w, id, MSG_WRITE);
    return count;
}

static void a_put_needs_two_local_replicas_and_is_relayed_once(void **state)
{
    struct world *w = world_on(1, BOTH);
    world_put(w, LOCAL, 0, 1, "v");
    assert_int_equal(w->letter_count, 3);
    assert_int_equal(w->relayed, 0);
    world_serve_all(w);
    answer_is(world_answer(w), KV_OK, 3, 2, 2);
    assert_int_equal(w->relayed, 1);
    assert_int_equal(contacts(w, US), 0);
    world_destroy(w);
}

static void a_put_that_all_refuse_is_not_relayed(void **state)
{
    struct world *w = world_on(1, BOTH);
    for (uint32_t id = 1; id <= 4; id++)
        w->replicas[id].refuses = KV_E_FULL;
    world_put(w, LOCAL, 0, 1, "v");
    world_serve_all(w);
    assert_int_equal(world_answer(w)->status, KV_E_OVERLOADED);
    assert_int_equal(w->relayed + contacts(w, US), 0);
    world_destroy(w);
}

static void remote_members_never_replace_local_ones(void **state)
{
    struct world *w = world_on(1, BOTH);
    for (uint32_t id = 2; id <= 4; id++)
        world_peer(w, id, false);
    world_put(w, LOCAL, 0, 1, "v");
    assert_int_equal(world_answer(w)->status, KV_E_UNAVAILABLE);
    world_get(w, LOCAL, 0);
    assert_int_equal(world_answer(w)->status, KV_E_UNAVAILABLE);
    world_put(w, LOCAL, 4, 1, "v");
    assert_int_equal(world_answer(w)->status, KV_E_INVALID);
    assert_int_equal(w->letter_count, 0);
    world_destroy(w);
}

static void hedges_and_read_repair_stay_local(void **state)
{
    struct world *w = world_on(1, BOTH);
    w->replicas[nth(w, EU, 2)].row = world_row(w, 2, "new");
    w->replicas[nth(w, US, 0)].row = world_row(w, 3, "remote");
    world_get(w, LOCAL, 3);
    assert_true(w->letters[0].message.read.local_quorum);
    world_wait(w, 1000 * MS);
    world_serve_all(w);
    answer_holds(world_answer(w), "new");
    assert_int_equal(world_hlc_of(&w->replicas[nth(w, EU, 0)].row), 2);
    assert_int_equal(contacts(w, US), 0);
    world_destroy(w);
}

static void two_local_replicas_prove_absence(void **state)
{
    struct world *w = world_on(1, BOTH);
    world_get(w, LOCAL, 0);
    world_serve_all(w);
    answer_is(world_answer(w), KV_E_NOT_FOUND, 2, 2, 2);
    assert_true(world_answer(w)->proven);
    world_destroy(w);
}

static void a_strict_request_stays_global(void **state)
{
    struct world *w = world_on(1, BOTH);
    world_put(w, LOCAL | REQ_STRICT, 0, 1, "v");
    world_serve_all(w);
    answer_is(world_answer(w), KV_OK, 6, 4, 4);
    assert_int_equal(w->relayed, 0);
    world_destroy(w);
}

static void a_hint_goes_to_the_data_centre_of_its_replica(void **state)
{
    for (uint32_t datacenter = EU; datacenter <= US; datacenter++) {
        struct world *w = world_on(1, BOTH);
        uint32_t down = nth(w, datacenter, nth(w, datacenter, 0) == 1);
        world_peer(w, down, false);
        world_put(w, 0, 0, 1, "v");
        assert_true(letter_hints(world_letter(w, nth(w, datacenter, 3)), down));
        assert_null(world_letter(w, nth(w, 1 - datacenter, 3)));
        world_destroy(w);
    }
}

static void a_data_centre_that_is_being_filled_uses_global_quorums(void **state)
{
    struct sites filling = {2, 4, 4, "eu=3,us=2", RING_PENDING, DATACENTER_FILLING};
    struct world *w = world_on(5, filling);
    world_get(w, LOCAL, 0);
    world_serve_all(w);
    assert_int_equal(world_answer(w)->needed, 3);
    assert_true(contacts(w, EU) >= 2);
    world_destroy(w);
}

static void a_put_in_flight_follows_a_new_ring(void **state)
{
    struct sites two = {2, 4, 4, "eu=3,us=2", RING_STABLE, DATACENTER_NORMAL}, growing = BOTH;
    growing.epoch = 3;
    growing.factors = "us=3,eu=3";
    growing.phase = RING_PENDING;
    struct world *w = world_on(5, two);
    world_put(w, LOCAL, 0, 1, "v");
    assert_int_equal(w->letter_count, 2);
    world_adopt(w, sites_ring(growing));
    assert_int_equal(w->letter_count, 3);
    for (uint32_t i = 0; i < 3; i++)
        assert_true(w->letters[i].member > 4);
    world_serve_all(w);
    assert_int_equal(world_answer(w)->status, KV_OK);
    world_destroy(w);
}

static void half_of_the_replicas_cover_no_scan_during_a_change(void **state)
{
    struct ring *ring = sites_ring(
        (struct sites){.epoch = 2, .eu = 3, .us = 3, .factors = "eu=3,us=2", .phase = RING_PENDING});
    uint32_t replicas[REPLICAS_MAX];
    bool answered[6] = {0};
    struct quorum read = quorum_of_ring(ring, STRICT_READ);
    assert_int_equal(ring_homes(ring, 0, replicas), 4);
    answered[replicas[0] - 1] = answered[replicas[1] - 1] = true;
    assert_false(quorum_proves_absence(&read, quorum_positions(ring, 0, SCOPE_GLOBAL, answered)));
    answered[replicas[2] - 1] = true;
    assert_true(quorum_proves_absence(&read, quorum_positions(ring, 0, SCOPE_GLOBAL, answered)));
    ring_destroy(ring);
}

/* The successor would drop the only copy if the change were undone. */
static void a_put_is_global_if_all_local_replicas_are_given_up(void **state)
{
    struct world *w = world_on(2, (struct sites){.epoch = 2, .eu = 4, .us = 4, .factors = "eu=1,us=3"});
    uint32_t replica = nth(w, EU, 0);
    assert_int_not_equal(replica, 2);
    struct ring_value v;
    struct ring *ring;
    assert_int_equal(ring_value_copy(&w->ring->value, &v), KV_OK);
    v.phase = RING_PENDING;
    v.since = v.source_epoch = ++v.epoch;
    v.queue[v.queue_count++] = (struct ring_change){.kind = RING_REMOVE, .member = replica};
    for (uint32_t i = 0; i < v.member_count; i++)
        v.members[i].old_weight = 1;
    for (uint32_t i = 0; i < v.datacenter_count; i++)
        v.datacenters[i].old_replicas = v.datacenters[i].replicas;
    v.members[replica - 1].weight = 0;
    v.members[replica - 1].dead = true;
    ring_value_normalize(&v);
    assert_int_equal(ring_create(&v, &ring), KV_OK);
    ring_value_deinit(&v);
    world_adopt(w, ring);
    world_put(w, LOCAL, 0, 1, "v");
    world_serve_all(w);
    assert_int_equal(world_answer(w)->status, KV_OK);
    assert_true(contacts(w, US) >= 2);
    world_destroy(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_put_needs_two_local_replicas_and_is_relayed_once),
        cmocka_unit_test(a_put_that_all_refuse_is_not_relayed),
        cmocka_unit_test(remote_members_never_replace_local_ones),
        cmocka_unit_test(hedges_and_read_repair_stay_local),
        cmocka_unit_test(two_local_replicas_prove_absence),
        cmocka_unit_test(a_strict_request_stays_global),
        cmocka_unit_test(a_hint_goes_to_the_data_centre_of_its_replica),
        cmocka_unit_test(a_data_centre_that_is_being_filled_uses_global_quorums),
        cmocka_unit_test(a_put_in_flight_follows_a_new_ring),
        cmocka_unit_test(half_of_the_replicas_cover_no_scan_during_a_change),
        cmocka_unit_test(a_put_is_global_if_all_local_replicas_are_given_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
