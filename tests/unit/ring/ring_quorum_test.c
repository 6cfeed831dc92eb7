/* Quorums that must intersect do, for every set of nodes, up to seven replicas and through every step of a ring change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "ring/quorum.h"
#include "unit/ring/ring_bench.h"

#define STEPS_MAX  32u
#define PARTITIONS 16u

typedef uint32_t id_set;

/* One partition under one ring. */
struct placed {
    const struct ring *ring;
    struct quorum read, write;
    uint32_t ids[POSITIONS_MAX];
};

struct story {
    struct ring *rings[STEPS_MAX];
    struct placed at[STEPS_MAX];
    uint32_t count, partition;
    id_set dead;
};

static uint32_t steps_seen;

static struct placed place(const struct ring *ring, uint32_t partition)
{
    uint16_t members[POSITIONS_MAX];
    struct placed p = {.ring = ring, .read = quorum_place(ring, partition, STRICT_READ, members)};
    p.write = quorum_place(ring, partition,
                           (struct quorum_level){.access = QUORUM_WRITE, .scope = SCOPE_GLOBAL}, members);
    for (uint32_t i = 0; i < p.read.width; i++)
        p.ids[i] = ring->value.members[members[i]].id;
    return p;
}

static id_set ids_of(const struct placed *p, position_set positions)
{
    id_set ids = 0;
    for (uint32_t i = 0; i < p->read.width; i++)
        ids |= (positions >> i & 1) << p->ids[i];
    return ids;
}

static position_set all_but(const uint32_t *ids, uint32_t count, id_set excluded)
{
    position_set set = 0;
    for (uint32_t i = 0; i < count; i++)
        set |= (~excluded >> ids[i] & 1) << i;
    return set;
}

/* Adds the members that cannot finish streaming without reading one of the holders. */
static id_set after_streaming(const struct story *s, const struct ring *ring, id_set holders)
{
    id_set after = holders;
    for (uint32_t i = 0; i < ring->value.member_count; i++) {
        struct ring_sources from;
        uint32_t id = ring->value.members[i].id;
        if (!ring_takes_over(ring, s->partition, id, &from))
            continue;
        if (from.lossy) /* No majority is left, so nothing is guaranteed. */
            return UINT32_MAX;
        if (!quorum_has_streamed(&from, all_but(from.members, from.count, holders)))
            after |= 1u << id;
    }
    return after;
}

/* More votes never lose a quorum, so it is enough to try the set of all nodes that lack the row. */
static void assert_found(const struct story *s, uint32_t written, uint32_t step, id_set holders)
{
    const struct placed *p = &s->at[step];
    position_set others = all_but(p->ids, p->read.width, holders | s->dead);
    bool is_neighbour = step <= written + 1;
    if (quorum_is_won_by(&p->read, others) || quorum_is_won_by(&p->write, others) ||
        quorum_proves_absence(&p->read, others) || (is_neighbour && quorum_is_vetoed_by(&p->read, others)))
        fail_msg("%u replicas at step %u of %u miss the write of step %u on the members %#x", p->read.homes,
                 step, s->count, written, holders);
}

static void follow_write(const struct story *s, uint32_t written, id_set holders)
{
    /* A coordinator may lag by one ring. */
    assert_found(s, written, written ? written - 1 : 0, holders);
    assert_found(s, written, written, holders);
    for (uint32_t step = written + 1; step < s->count; step++) {
        const struct ring *last = s->rings[step - 1], *ring = s->rings[step];
        /* A write during the streaming may arrive after its partition was read. */
        if (last->value.phase == RING_PENDING && ring->value.phase == RING_SWITCH &&
            s->rings[written]->value.epoch < last->value.source_epoch)
            holders = after_streaming(s, last, holders);
        if (ring->value.phase == RING_STABLE)
            holders &= ids_of(&s->at[step], quorum_holders(&s->at[step].read));
        assert_found(s, written, step, holders);
    }
}

static void check_partition(struct story *s)
{
    for (uint32_t step = 0; step < s->count; step++)
        s->at[step] = place(s->rings[step], s->partition);
    for (uint32_t step = 0; step < s->count; step++) {
        const struct quorum *write = &s->at[step].write;
        position_set holders = quorum_holders(write);
        for (position_set set = holders; set; set = (set - 1) & holders) {
            bool won = quorum_is_won_by(write, set | quorum_fallbacks(write));
            assert_int_equal(won, quorum_settles(&s->at[step].read, set));
            if (won)
                follow_write(s, step, ids_of(&s->at[step], set));
        }
    }
}

/* The `victim`, unless it is 0, dies before the given step, without having adopted that step's ring. */
static void check_changes(uint32_t members, uint32_t replicas, const struct ring_change *changes,
                          uint32_t count, uint32_t victim, uint32_t dies_at)
{
    struct ring_value v = numbered_value(members, 0);
    v.epoch = 10;
    v.partitions = PARTITIONS;
    v.replicas = replicas;
    struct bench b = {.ring = ring_taking(&v)};
    struct story s = {.dead = 1u << victim};
    for (uint32_t i = 0; i < count; i++)
        ask(&b, changes[i]);
    enum ring_step step;
    do {
        assert_true(s.count < STEPS_MAX);
        if (s.count == dies_at) {
            b.dead_us[victim] = 2 * RING_UNDO_US;
            b.behind[victim] = value(&b)->epoch - 1;
        }
        assert_int_equal(ring_create(value(&b), &s.rings[s.count++]), KV_OK);
        step = go(&b);
        steps_seen |= 1u << step;
    } while (step != RING_WAIT);
    assert_true(victim || (s.count >= 4 && value(&b)->phase == RING_STABLE && !value(&b)->queue_count));
    for (; s.partition < PARTITIONS; s.partition++)
        check_partition(&s);
    while (s.count)
        ring_destroy(s.rings[--s.count]);
    bench_end(&b);
}

static void check_change(uint32_t members, uint32_t replicas, struct ring_change change, uint32_t victim,
                         uint32_t dies_at)
{
    check_changes(members, replicas, &change, 1, victim, dies_at);
}

static void check_with_each_death(uint32_t members, uint32_t replicas, struct ring_change change)
{
    check_change(members, replicas, change, 0, 0);
    for (uint32_t victim = 1; victim <= members + 1; victim++)
        for (uint32_t dies_at = 1; dies_at <= 2; dies_at++)
            check_change(members, replicas, change, victim, dies_at);
}

static void quorums_intersect_while_members_come_and_go(void **state)
{
    for (uint32_t replicas = 1; replicas <= REPLICAS_MAX; replicas++) {
        for (uint32_t members = 1; members <= replicas + 1; members++) {
            check_with_each_death(members, replicas, join("new", 99));
            check_with_each_death(members + 1, replicas, of_member(RING_LEAVE, 1));
            check_change(members + 2, replicas, of_member(RING_REMOVE, 1), 1, 0);
        }
    }
    assert_true((steps_seen & 1u << RING_UNDO) && (steps_seen & 1u << RING_GIVE_UP));
}

static void quorums_intersect_while_a_cluster_outgrows_its_factor(void **state)
{
    const struct ring_change joins[] = {join("a", 97), join("b", 98), join("c", 99)};
    for (uint32_t replicas = 2; replicas <= REPLICAS_MAX; replicas++)
        check_changes(replicas - 1, replicas, joins, 3, 0, 0);
}

static void quorums_intersect_while_the_factor_changes(void **state)
{
    for (uint32_t from = 1; from <= REPLICAS_MAX; from++) {
        for (uint32_t to = 1; to <= REPLICAS_MAX; to++) {
            struct ring_change change = {.kind = RING_REPLICATION};
            (void)replication_set(&change.replication, "", to);
            if (to == from + 1 || from == to + 1)
                check_with_each_death(REPLICAS_MAX + 1, from, change);
            else if (to != from)
                check_change(REPLICAS_MAX + 1, from, change, 0, 0);
        }
    }
}

static void every_tally_is_won_pending_or_lost(void **state)
{
    for (uint32_t replicas = 1; replicas <= REPLICAS_MAX; replicas++) {
        for (uint32_t size = 1; size <= replicas; size++) {
            struct quorum q = quorum_among(replicas, size);
            for (uint32_t both = 0; both < 1u << 2 * replicas; both++) {
                struct votes v = {.yes = both & positions_below(replicas)};
                v.pending = both >> replicas & ~v.yes;
                enum quorum_result result = quorum_judge(&q, &v);
                assert_int_equal(result == QUORUM_WON, position_count(v.yes) >= size);
                assert_int_equal(result == QUORUM_LOST, position_count(v.yes | v.pending) < size);
            }
        }
    }
}

enum { A = 1, B = 2, C = 4, D = 8 };

static void a_fallback_counts_once_for_a_replica_that_is_down(void **state)
{
    struct quorum q = quorum_among(3, 0);
    q.listed = q.width = 4;
    struct votes v = {.yes = A | D, .pending = B | C, .hints[3] = B};
    q.sloppy = true;
    assert_int_equal(quorum_judge(&q, &v), QUORUM_PENDING);
    v.silent = B;
    assert_int_equal(quorum_judge(&q, &v), QUORUM_WON);
    assert_int_equal(quorum_judge_majority(&q, &v), QUORUM_PENDING);
    v.hints[3] = A;
    assert_int_equal(quorum_acks(&q, &v), 1);
    q.sloppy = false;
    assert_int_equal(quorum_judge(&q, &(struct votes){.yes = A | D, .hints[3] = B}), QUORUM_LOST);
}

static void half_a_slot_counts_only_with_its_own_hint(void **state)
{
    struct quorum q = quorum_among(3, 0);
    q.sloppy = true;
    q.twin[1] = q.width++;
    assert_int_equal(quorum_acks(&q, &(struct votes){.yes = A | B, .unreachable = C | D, .hints = {C, D}}),
                     2);
    assert_int_equal(quorum_acks(&q, &(struct votes){.yes = A | B, .unreachable = C | D, .hints = {C | D}}),
                     1);
}

static void a_missing_verdict_can_leave_the_outcome_open(void **state)
{
    struct quorum three = quorum_among(3, 0), four = quorum_among(4, 0);
    struct verdict_votes split = {.judged = A | B, .in_order = A, .rejected = B};
    assert_true(quorum_verdict_is_open(&three, split, &(struct votes){.yes = A | B, .pending = C}));
    assert_false(quorum_verdict_is_open(&three, split, &(struct votes){.yes = A | B}));
    assert_int_equal(quorum_verdict(&three, split), PUT_UNKNOWN);
    assert_int_equal(quorum_verdict(&four, split), PUT_UNJUDGED);
    verdict_votes_add(&split, C, PUT_IN_ORDER);
    assert_int_equal(quorum_verdict(&three, split), PUT_IN_ORDER);
    verdict_votes_add(&split, D, PUT_REJECTED);
    assert_int_equal(quorum_verdict(&four, split), PUT_REJECTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quorums_intersect_while_members_come_and_go),
        cmocka_unit_test(quorums_intersect_while_a_cluster_outgrows_its_factor),
        cmocka_unit_test(quorums_intersect_while_the_factor_changes),
        cmocka_unit_test(every_tally_is_won_pending_or_lost),
        cmocka_unit_test(half_a_slot_counts_only_with_its_own_hint),
        cmocka_unit_test(a_fallback_counts_once_for_a_replica_that_is_down),
        cmocka_unit_test(a_missing_verdict_can_leave_the_outcome_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
