/* Members that are away for long: when they are set aside, what others are told of it, and how they come back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "unit/ring/ring_bench.h"

static void away(struct bench *b, uint32_t id, uint64_t ms)
{
    b->dead_us[id] = b->overdue_ms[id] = ms;
}

static void back(struct bench *b, uint32_t id)
{
    b->dead_us[id] = b->overdue_ms[id] = 0;
}

/* What clients decode, and place every key by as the members do. */
static void assert_plain(const struct bench *b)
{
    struct buf whole = {0}, plain = {0};
    struct ring_value v;
    assert_int_equal(ring_value_encode(value(b), &whole), KV_OK);
    assert_int_equal(ring_value_decode(buf_bytes(&whole), &v), KV_OK);
    struct ring *same = ring_taking(&v);
    assert_int_equal(table_hash(same), table_hash(b->ring));
    ring_destroy(same);
    assert_int_equal(ring_value_encode_plain(value(b), &plain), KV_OK);
    assert_int_equal(ring_value_decode(buf_bytes(&plain), &v), KV_OK);
    for (uint32_t i = 0; i < v.member_count; i++)
        assert_true(!ring_value_aside(&v.members[i]) && !v.members[i].aside_ms);
    assert_true(v.queue_count == 0 || v.queue[0].kind != RING_ASIDE);
    struct ring *seen = ring_taking(&v);
    assert_true(seen->hash == b->ring->hash);
    for (uint32_t p = 0; p < 256; p++) {
        uint32_t one[PREFERENCE_MAX], other[PREFERENCE_MAX];
        assert_int_equal(ring_preference(seen, p, one), ring_preference(b->ring, p, other));
        assert_memory_equal(one, other, seen->homes * sizeof *one);
    }
    ring_destroy(seen);
    buf_deinit(&whole);
    buf_deinit(&plain);
}

static struct bench without_two(void)
{
    struct bench b = bench_of(5);
    b.dead_us[2] = 1;
    assert_step(&b, RING_WAIT);
    away(&b, 2, 700);
    assert_step(&b, RING_SET_ASIDE);
    assert_true(member(&b, 2)->dead && !ring_value_expelled(member(&b, 2)) &&
                !ring_value_aside(member(&b, 2)));
    settle(&b);
    return b;
}

static void it_is_set_aside_and_taken_back(void **state)
{
    (void)state;
    struct bench b = without_two();
    const struct member *m = member(&b, 2);
    assert_true(ring_value_aside(m) && !m->dead && m->aside_ms == 700 && m->aside_weight == 1);
    assert_false(ring_value_votes(value(&b), m));
    assert_int_equal(ring_owned(b.ring, 2), 0);

    b.overdue_ms[2] = 0;
    assert_step(&b, RING_WAIT);
    back(&b, 2);
    b.partial[2] = true; /* it has something that the others lack */
    assert_step(&b, RING_WAIT);
    b.partial[2] = false;
    assert_step(&b, RING_TAKE_BACK);
    settle(&b);
    m = member(&b, 2);
    assert_true(m->weight == 1 && !m->aside_ms && !m->aside_weight && m->store_id);
    assert_true(ring_owned(b.ring, 2) > 0);
    bench_end(&b);
}

static void it_is_back_before_the_others_have_its_share(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    away(&b, 2, 700);
    assert_step(&b, RING_SET_ASIDE);
    back(&b, 2);
    assert_step(&b, RING_UNDO);
    assert_true(member(&b, 2)->weight == 1 && !member(&b, 2)->aside_ms && member(&b, 2)->store_id);
    bench_end(&b);
}

static void no_majority_is_lost(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    away(&b, 2, 700);
    b.dead_us[4] = 1; /* some partitions have both for homes */
    assert_step(&b, RING_WAIT);
    b.dead_us[4] = 0;
    assert_step(&b, RING_SET_ASIDE);
    settle(&b);
    b.overdue_ms[2] = 0;
    away(&b, 4, 800);
    assert_step(&b, RING_SET_ASIDE);
    settle(&b);
    away(&b, 1, 900);
    b.overdue_ms[2] = b.overdue_ms[4] = 0;
    assert_step(&b, RING_WAIT); /* three stay */
    bench_end(&b);
}

/* Members 4 and 5 share a zone, so no partition has both, and each would receive partitions of the other. */
static struct bench with_a_shared_zone(void)
{
    struct bench b = bench_of(5);
    struct ring_value v;
    assert_int_equal(ring_value_copy(value(&b), &v), KV_OK);
    strcpy(v.members[3].zone, "box");
    strcpy(v.members[4].zone, "box");
    v.epoch++;
    become(&b, &v);
    return b;
}

static void assert_obstacle(const struct bench *b, uint32_t id, enum ring_obstacle_kind kind, uint32_t other)
{
    struct ring_word words[IDS];
    struct ring_obstacle found;
    uint32_t count = words_of(b, words);
    assert_int_equal(ring_change_obstacle(b->ring, words, count, id, &found), KV_OK);
    assert_int_equal(found.kind, kind);
    assert_int_equal(found.member, other);
}

static void no_eviction_begins_that_cannot_finish(void **state)
{
    (void)state;
    struct bench b = with_a_shared_zone();
    away(&b, 4, 700);
    away(&b, 5, 700);
    b.overdue_ms[5] = 0;
    assert_step(&b, RING_WAIT);
    assert_obstacle(&b, 4, RING_NEW_HOME_DOWN, 5);
    away(&b, 5, 700);
    assert_obstacle(&b, 4, RING_NO_OBSTACLE, 0);
    back(&b, 5);
    away(&b, 1, 700);
    assert_obstacle(&b, 4, RING_NO_QUORUM, 1);
    back(&b, 1);
    assert_obstacle(&b, 4, RING_NO_OBSTACLE, 0);
    assert_step(&b, RING_SET_ASIDE);
    bench_end(&b);

    b = bench_of(3);
    away(&b, 1, 700);
    assert_obstacle(&b, 1, RING_TOO_FEW, 0);
    bench_end(&b);
}

/* Members that die in the meantime are all handled alike: whatever the nodes begin, they do not undo. */
static void no_return_begins_that_cannot_finish(void **state)
{
    (void)state;
    for (uint32_t down = 2; down <= 9; down++) {
        struct bench b = bench_of(9);
        struct ring_word words[IDS];
        struct ring_obstacle found;
        away(&b, 1, 700);
        assert_step(&b, RING_SET_ASIDE);
        settle(&b);
        back(&b, 1);
        b.dead_us[down] = RING_UNDO_US;
        uint32_t count = words_of(&b, words);
        assert_int_equal(ring_change_obstacle(b.ring, words, count, 1, &found), KV_OK);
        assert_step(&b, found.kind == RING_NO_OBSTACLE ? RING_TAKE_BACK : RING_WAIT);
        if (found.kind == RING_NO_OBSTACLE) {
            settle(&b);
            assert_int_equal(member(&b, 1)->weight, 1);
        }
        bench_end(&b);
    }
}

/* An eviction of member 3 that has reached SWITCH. `moving` hands over a partition that `staying` keeps. */
struct late_eviction {
    struct bench b;
    uint32_t moving, staying;
};

static struct late_eviction late_eviction(uint32_t replicas)
{
    struct ring_value v = numbered_value(8, 0);
    v.epoch = 10;
    v.partitions = 256;
    v.replicas = replicas;
    struct late_eviction e = {.b.ring = ring_taking(&v)};
    away(&e.b, 3, 700);
    assert_step(&e.b, RING_SET_ASIDE);
    assert_step(&e.b, RING_TO_SWITCH);
    for (uint32_t p = 0; p < value(&e.b)->partitions && !(e.moving && e.staying); p++) {
        struct ring_slot slots[REPLICAS_MAX];
        e.moving = e.staying = 0;
        for (uint32_t i = ring_slots(e.b.ring, p, slots); i-- > 0;)
            if (slots[i].from != 3)
                *(slots[i].from == slots[i].to ? &e.staying : &e.moving) = slots[i].from;
    }
    assert_true(e.moving && e.staying);
    return e;
}

static void miss_the_switch(struct bench *b, uint32_t id, uint64_t dead_us)
{
    b->behind[id] = value(b)->since;
    b->dead_us[id] = dead_us;
}

static void an_eviction_ends_without_a_dead_old_replica(void **state)
{
    (void)state;
    struct late_eviction e = late_eviction(3);
    miss_the_switch(&e.b, e.moving, RING_GIVE_UP_US - 1);
    assert_step(&e.b, RING_WAIT);
    e.b.dead_us[e.moving] = RING_GIVE_UP_US;
    assert_step(&e.b, RING_FINISH);
    assert_true(ring_value_aside(member(&e.b, 3)));
    assert_true(member(&e.b, e.moving)->store_id && ring_owned(e.b.ring, e.moving) > 0);
    bench_end(&e.b);
}

/* The two may be cut off together, and still answer reads as two of three old replicas, or prove an absence as two of four. */
static void an_eviction_waits_while_a_majority_may_be_behind(void **state)
{
    (void)state;
    for (uint32_t round = 0; round < 4; round++) {
        bool is_removed = round % 2;
        struct late_eviction e = late_eviction(3 + round / 2);
        miss_the_switch(&e.b, e.moving, 10 * RING_UNDO_US);
        miss_the_switch(&e.b, e.staying, 10 * RING_UNDO_US);
        assert_step(&e.b, RING_WAIT);
        if (is_removed)
            ask(&e.b, of_member(RING_REMOVE, e.staying));
        else
            e.b.behind[e.staying] = e.b.dead_us[e.staying] = 0;
        assert_step(&e.b, RING_FINISH);
        bench_end(&e.b);
    }
}

static void an_eviction_does_not_return_to_pending(void **state)
{
    (void)state;
    struct late_eviction e = late_eviction(3);
    for (uint32_t id = 1; id <= 8; id++)
        miss_the_switch(&e.b, id, id == e.moving || id == 3 ? RING_UNDO_US : 0);
    ask(&e.b, of_member(RING_REMOVE, e.moving));
    assert_step(&e.b, RING_WAIT);
    bench_end(&e.b);
}

static void a_hub_does_it_alike(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    struct ring_value v;
    assert_int_equal(ring_value_copy(value(&b), &v), KV_OK);
    v.epoch++;
    v.topology = TOPOLOGY_DIRECTORY;
    v.hub = 1;
    become(&b, &v);
    away(&b, 2, 700);
    assert_step(&b, RING_SET_ASIDE);
    assert_plain(&b);
    settle(&b);
    back(&b, 2);
    assert_step(&b, RING_TAKE_BACK);
    settle(&b);
    assert_true(ring_owned(b.ring, 2) > 0);
    bench_end(&b);
}

static void it_comes_too_late(void **state)
{
    (void)state;
    struct bench b = without_two();
    assert_step(&b, RING_TOO_LATE);
    const struct member *m = member(&b, 2);
    assert_true(ring_value_aside(m) && m->dead && ring_value_expelled(m));
    back(&b, 2);
    assert_step(&b, RING_WAIT);
    away(&b, 2, 700);        /* it is told, and ends */
    ask(&b, join("n2", 22)); /* with an empty store */
    settle(&b);
    assert_null(member(&b, 2));
    assert_int_equal(value(&b)->member_count, 5);
    bench_end(&b);
}

static void an_operator_removes_it(void **state)
{
    (void)state;
    struct bench b = without_two();
    b.overdue_ms[2] = 0;
    ask(&b, of_member(RING_REMOVE, 2));
    assert_step(&b, RING_BEGIN);
    assert_int_equal(value(&b)->phase, RING_STABLE);
    assert_null(member(&b, 2));
    bool known;
    char error[128];
    struct ring_change c = of_member(RING_ASIDE, 3);
    assert_int_equal(ring_change_check(value(&b), &c, &known, error), KV_E_INVALID);
    bench_end(&b);
}

static void clients_do_not_see_it(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    away(&b, 2, 700);
    assert_step(&b, RING_SET_ASIDE);
    assert_plain(&b);
    settle(&b);
    assert_plain(&b);
    back(&b, 2);
    assert_step(&b, RING_TAKE_BACK);
    assert_plain(&b);
    settle(&b);
    assert_plain(&b);
    bench_end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_set_aside_and_taken_back),
        cmocka_unit_test(it_is_back_before_the_others_have_its_share),
        cmocka_unit_test(no_majority_is_lost),
        cmocka_unit_test(no_eviction_begins_that_cannot_finish),
        cmocka_unit_test(no_return_begins_that_cannot_finish),
        cmocka_unit_test(an_eviction_ends_without_a_dead_old_replica),
        cmocka_unit_test(an_eviction_waits_while_a_majority_may_be_behind),
        cmocka_unit_test(an_eviction_does_not_return_to_pending),
        cmocka_unit_test(a_hub_does_it_alike),
        cmocka_unit_test(it_comes_too_late),
        cmocka_unit_test(an_operator_removes_it),
        cmocka_unit_test(clients_do_not_see_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
