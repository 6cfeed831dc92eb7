/* Data centres in the ring, and replication factors that change one replica at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "ring/quorum.h"
#include "ring/step.h"
#include "server/repair/heirs.h"
#include "unit/ring/ring_bench.h"

#define LONG_AGO_US (2 * RING_UNDO_US)

static struct ring_change factors(const char *text)
{
    struct ring_change c = {.kind = RING_REPLICATION};
    char error[REPLICATION_ERROR_BYTES];
    assert_int_equal(replication_parse(text, &c.replication, error), KV_OK);
    return c;
}

static struct ring_change of_datacenter(uint8_t kind, const char *datacenter, const char *name)
{
    struct ring_change c = {.kind = kind};
    (void)snprintf(c.datacenter, sizeof c.datacenter, "%s", datacenter);
    (void)snprintf(c.name, sizeof c.name, "%s", name);
    return c;
}

static struct ring_change join_in(const struct bench *b, const char *datacenter)
{
    struct ring_change c = of_datacenter(RING_JOIN, datacenter, "");
    (void)snprintf(c.name, sizeof c.name, "n%u", value(b)->next_id);
    c.store_id = 1000 + value(b)->next_id;
    c.weight = 1;
    return c;
}

static void assert_refused(const struct bench *b, struct ring_change c, const char *words)
{
    bool known;
    char error[128];
    assert_int_equal(ring_change_check(value(b), &c, &known, error), KV_E_INVALID);
    if (!strstr(error, words))
        fail_msg("'%s' lacks '%s'", error, words);
}

static void assert_encodes(const struct bench *b)
{
    struct buf one = {0}, other = {0};
    struct ring_value v;
    assert_int_equal(ring_value_encode(value(b), &one), KV_OK);
    for (size_t len = 0; len < one.len; len++)
        assert_int_equal(ring_value_decode(bytes_of(one.data, len), &v), KV_E_MALFORMED);
    assert_int_equal(ring_value_decode(buf_bytes(&one), &v), KV_OK);
    assert_int_equal(ring_value_encode(&v, &other), KV_OK);
    assert_true(bytes_eq(buf_bytes(&one), buf_bytes(&other)));
    struct ring *same = ring_taking(&v);
    assert_int_equal(table_hash(same), table_hash(b->ring));
    ring_destroy(same);
    buf_deinit(&one);
    buf_deinit(&other);
}

/* An added replica reads a majority of all replicas and of those near it. All others read one that is removed. */
static void assert_sources(const struct ring *r, uint32_t partition)
{
    struct ring_slot slots[REPLICAS_MAX];
    struct ring_sources from;
    uint32_t count = ring_slots(r, partition, slots), unpaired = 0;
    const struct ring_slot *last = &slots[count - 1];
    for (uint32_t i = 0; i < count; i++) {
        unpaired += !slots[i].from || !slots[i].to;
        if (slots[i].from && slots[i].to)
            assert_int_equal(ring_datacenter_of(r, slots[i].from), ring_datacenter_of(r, slots[i].to));
        if (!last->to && slots[i].to) {
            assert_true(ring_takes_over(r, partition, slots[i].to, &from));
            assert_int_equal(from.members[from.count - 1], last->from);
        }
    }
    assert_in_range(unpaired, 0, 1);
    if (last->from)
        return;
    uint32_t datacenter = ring_datacenter_of(r, last->to), local = r->local_homes[datacenter];
    assert_true(ring_takes_over(r, partition, last->to, &from));
    assert_int_equal(from.needed, majority_of(count - 1));
    if (ring_value_datacenters(&r->value) > 1)
        assert_int_equal(from.local_needed, local ? majority_of(local) : 0);
    for (uint32_t i = 0; i < from.local_count; i++)
        assert_int_equal(ring_datacenter_of(r, from.members[i]), datacenter);
}

/* Works off the queue while all members are up, and returns the number of passes. */
static uint32_t run(struct bench *b)
{
    uint32_t passes = 0;
    while (value(b)->phase != RING_STABLE || value(b)->queue_count > 0) {
        assert_int_not_equal(go(b), RING_WAIT);
        assert_encodes(b);
        passes += value(b)->phase == RING_PENDING;
        for (uint32_t p = 0; value(b)->phase == RING_PENDING && p < value(b)->partitions; p++)
            assert_sources(b->ring, p);
    }
    return passes;
}

static void start_nodes(struct bench *b, const char *datacenter, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        ask(b, join_in(b, datacenter));
        run(b);
    }
}

/* Members 1 to 4 are in eu, and 5 to 8 in us. */
static struct bench two_sites(void)
{
    struct bench b = bench_of(4);
    ask(&b, of_datacenter(RING_RENAME, DATACENTER_DEFAULT, "eu"));
    assert_int_equal(run(&b), 0);
    start_nodes(&b, "us", 4);
    ask(&b, factors("us=3"));
    assert_int_equal(run(&b), 3);
    return b;
}

static void factors_are_parsed_and_printed(void **state)
{
    (void)state;
    static const char *const wrong[] = {"",      "0",      "8",         "33",        "eu=",   "=3",
                                        "eu=3,", "eu=3,5", "eu=3,eu=1", "eu=4,us=4", "e u=1", "eu=-1"};
    struct replication r;
    char error[REPLICATION_ERROR_BYTES], text[REPLICATION_TEXT_BYTES];
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(replication_parse(wrong[i], &r, error), KV_E_INVALID);
    r = factors("eu=3,us=0").replication;
    assert_string_equal(replication_format(&r, text), "eu=3,us=0");
    r = factors("5").replication;
    assert_string_equal(replication_format(&r, text), "5");
}

static void the_factor_returns_to_the_released_format_and_placement(void **state)
{
    (void)state;
    struct bench b = bench_of(6);
    uint64_t placement = table_hash(b.ring);
    ask(&b, factors("5"));
    assert_int_equal(run(&b), 2);
    assert_int_equal(b.ring->homes, 5);
    assert_false(ring_value_has_datacenters(value(&b)));
    ask(&b, factors("3"));
    assert_int_equal(run(&b), 2);
    assert_int_equal(table_hash(b.ring), placement);
    bench_end(&b);
}

static void half_of_a_changed_factor_proves_nothing(void **state)
{
    (void)state;
    struct bench b = bench_of(6);
    struct ring_value unlevelled;
    ask(&b, factors("4"));
    assert_step(&b, RING_BEGIN);
    assert_step(&b, RING_TO_SWITCH);
    assert_step(&b, RING_FINISH);
    assert_int_equal(ring_step_drop(value(&b), &unlevelled), KV_OK); /* No levelling pass follows. */
    become(&b, &unlevelled);
    assert_int_equal(quorum_of_ring(b.ring, STRICT_READ).cover, 3);
    ask(&b, join_in(&b, ""));
    run(&b);
    assert_encodes(&b);
    assert_int_equal(quorum_of_ring(b.ring, STRICT_READ).cover, 3);
    bench_end(&b);
}

static void half_is_enough_once_each_replica_has_read_a_majority(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    struct ring_sources from;
    uint32_t homes[REPLICAS_MAX];
    ask(&b, factors("4"));
    assert_step(&b, RING_BEGIN);
    assert_step(&b, RING_TO_SWITCH);
    assert_step(&b, RING_FINISH);
    assert_step(&b, RING_BEGIN);
    assert_int_equal(ring_homes(b.ring, 0, homes), 4);
    for (uint32_t i = 0; i < 4; i++)
        assert_true(ring_takes_over(b.ring, 0, homes[i], &from) && from.needed == 2);
    b.partial[2] = true;
    assert_step(&b, RING_WAIT);
    assert_int_equal(quorum_of_ring(b.ring, STRICT_READ).cover, 3);
    b.partial[2] = false;
    settle(&b);
    assert_int_equal(quorum_of_ring(b.ring, STRICT_READ).cover, 2);
    bench_end(&b);
}

static void a_plan_adds_up_the_passes(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    struct ring_change c = factors("5");
    struct ring_plan plan;
    char error[128];
    assert_int_equal(ring_change_plan(value(&b), &c, &plan, error), KV_OK);
    assert_int_equal(plan.total, 5 * 256);
    assert_int_equal(plan.least, 2 * 256);
    assert_in_range(plan.moved, plan.least, plan.least * 5 / 4);
    bench_end(&b);
}

static void a_later_command_replaces_the_target(void **state)
{
    (void)state;
    struct bench b = bench_of(6);
    ask(&b, factors("6"));
    assert_step(&b, RING_BEGIN);
    ask(&b, factors("3"));
    assert_int_equal(value(&b)->queue_count, 1);
    run(&b);
    assert_int_equal(value(&b)->replicas, 3);
    bench_end(&b);
}

static void a_new_site_holds_nothing_and_serves_only_when_full(void **state)
{
    (void)state;
    struct bench b = bench_of(4), alone = bench_of(4);
    start_nodes(&b, "us", 3);
    assert_int_equal(ring_owned(b.ring, 5), 0);
    assert_false(ring_value_votes(value(&b), member(&b, 5)));
    ask(&b, factors("us=3"));
    while (value(&b)->queue_count) {
        assert_false(ring_serves_locally(b.ring, 1));
        assert_true(ring_serves_locally(b.ring, 0));
        assert_int_not_equal(go(&b), RING_WAIT);
    }
    assert_true(ring_serves_locally(b.ring, 1));
    for (uint32_t p = 0; p < 256; p++) {
        uint32_t homes[REPLICAS_MAX];
        for (uint32_t i = ring_homes(alone.ring, p, homes); i-- > 0;)
            assert_true(ring_is_home(b.ring, p, homes[i]));
    }
    bench_end(&b);
    bench_end(&alone);
}

static void a_retired_site_drains_and_leaves(void **state)
{
    (void)state;
    struct bench b = two_sites();
    ask(&b, of_datacenter(RING_RETIRE, "eu", ""));
    assert_refused(&b, of_datacenter(RING_RETIRE, "us", ""), "only data centre");

    assert_step(&b, RING_BEGIN);
    assert_false(ring_serves_locally(b.ring, 0));
    assert_int_equal(run(&b), 3);
    assert_int_equal(value(&b)->member_count, 4);
    assert_string_equal(ring_value_datacenter_name(value(&b), member(&b, 5)->datacenter), "us");
    assert_int_equal(b.ring->homes, 3);
    bench_end(&b);
}

static void set_dead(struct bench *b, uint32_t first, uint32_t last, uint64_t us)
{
    for (uint32_t id = first; id <= last; id++)
        b->dead_us[id] = us;
}

static struct ring_change retire_dead(const char *datacenter)
{
    struct ring_change c = of_datacenter(RING_RETIRE, datacenter, "");
    c.dead = true;
    return c;
}

/* Two old replicas in one data centre are a local quorum, although the other four are a majority. */
static void an_eviction_waits_while_a_local_quorum_may_be_behind(void **state)
{
    (void)state;
    struct bench b = two_sites();
    start_nodes(&b, "us", 4);
    b.dead_us[5] = b.overdue_ms[5] = LONG_AGO_US;
    assert_step(&b, RING_SET_ASIDE);
    assert_step(&b, RING_TO_SWITCH);
    uint32_t moving = 0, staying = 0;
    for (uint32_t p = 0; p < value(&b)->partitions && !(moving && staying); p++) {
        struct ring_slot slots[REPLICAS_MAX];
        moving = staying = 0;
        for (uint32_t i = ring_slots(b.ring, p, slots); i-- > 0;)
            if (slots[i].from > 5)
                *(slots[i].from == slots[i].to ? &staying : &moving) = slots[i].from;
    }
    assert_true(moving && staying);
    b.behind[moving] = b.behind[staying] = value(&b)->since;
    b.dead_us[moving] = b.dead_us[staying] = LONG_AGO_US;
    assert_step(&b, RING_WAIT);
    b.behind[staying] = b.dead_us[staying] = 0;
    assert_step(&b, RING_FINISH);
    bench_end(&b);
}

static void a_dead_site_is_not_evicted_but_can_be_retired(void **state)
{
    (void)state;
    struct bench b = two_sites();
    start_nodes(&b, "ap", 1);
    ask(&b, factors("ap=1"));
    run(&b);
    for (uint32_t id = 5; id <= 8; id++)
        b.dead_us[id] = b.overdue_ms[id] = LONG_AGO_US;
    assert_step(&b, RING_WAIT);
    struct ring_word words[IDS];
    struct ring_obstacle obstacle;
    assert_int_equal(ring_change_obstacle(b.ring, words, words_of(&b, words), 5, &obstacle), KV_OK);
    assert_int_equal(obstacle.kind, RING_DATACENTER_DOWN);
    ask(&b, retire_dead("us"));
    assert_encodes(&b);
    settle(&b);
    assert_int_equal(value(&b)->member_count, 5);
    assert_int_equal(b.ring->homes, 4);
    bench_end(&b);
}

/* The site may only be cut off, and may hold writes that its local quorums have acknowledged. */
static void a_retirement_waits_for_a_site_that_goes_down(void **state)
{
    (void)state;
    struct bench b = two_sites();
    ask(&b, factors("eu=4"));
    run(&b);
    ask(&b, of_datacenter(RING_RETIRE, "us", ""));
    assert_step(&b, RING_BEGIN);
    set_dead(&b, 5, 8, LONG_AGO_US);
    assert_step(&b, RING_UNDO);
    assert_step(&b, RING_WAIT);
    ask(&b, retire_dead("us"));
    assert_int_equal(value(&b)->queue_count, 1);
    settle(&b);
    assert_int_equal(value(&b)->member_count, 4);
    bench_end(&b);
}

static void a_retirement_does_not_wait_for_single_members(void **state)
{
    (void)state;
    struct bench b = two_sites();
    ask(&b, of_datacenter(RING_RETIRE, "us", ""));
    set_dead(&b, 5, 5, LONG_AGO_US);
    settle(&b);
    assert_int_equal(value(&b)->member_count, 4);
    bench_end(&b);
}

static void a_site_is_not_emptied_while_a_local_quorum_is_down(void **state)
{
    (void)state;
    const struct ring_change changes[] = {of_datacenter(RING_RETIRE, "us", ""), factors("us=0")};
    for (size_t i = 0; i < 2; i++) {
        struct bench b = two_sites();
        ask(&b, changes[i]);
        set_dead(&b, 5, 6, LONG_AGO_US);
        assert_step(&b, RING_WAIT);
        ask(&b, retire_dead("us"));
        settle(&b);
        assert_int_equal(value(&b)->member_count, 4);
        bench_end(&b);
    }
}

static void one_member_is_a_local_quorum_of_a_site_with_factor_one(void **state)
{
    (void)state;
    enum { RETURNS, IS_REMOVED, IS_DECLARED_DEAD, ENDINGS };
    for (int i = 0; i < 2 * ENDINGS; i++) {
        struct bench b = bench_of(4);
        start_nodes(&b, "ap", 3);
        ask(&b, factors("ap=1"));
        run(&b);
        ask(&b, i < ENDINGS ? of_datacenter(RING_RETIRE, "ap", "") : factors("ap=0"));
        assert_step(&b, RING_BEGIN);
        set_dead(&b, 5, 5, RING_UNDO_US - 1);
        assert_step(&b, RING_WAIT);
        if (i % ENDINGS == RETURNS)
            set_dead(&b, 5, 5, 0);
        else
            ask(&b, i % ENDINGS == IS_REMOVED ? of_member(RING_REMOVE, 5) : retire_dead("ap"));
        settle(&b);
        assert_int_equal(b.ring->homes, 3);
        bench_end(&b);
    }
}

static void the_last_replica_of_a_site_that_is_down_is_not_dropped(void **state)
{
    (void)state;
    struct bench b = bench_of(4);
    start_nodes(&b, "ap", 1);
    ask(&b, factors("ap=1"));
    run(&b);
    ask(&b, factors("ap=0"));
    set_dead(&b, 5, 5, LONG_AGO_US);
    assert_step(&b, RING_WAIT);
    set_dead(&b, 5, 5, 0);
    assert_step(&b, RING_BEGIN);
    set_dead(&b, 5, 5, RING_UNDO_US - 1);
    assert_step(&b, RING_WAIT);
    ask(&b, retire_dead("ap"));
    settle(&b);
    assert_int_equal(value(&b)->member_count, 4);
    bench_end(&b);
}

/* The member may hold the only copy of a local write, so it cannot be given up. It dies in PENDING, or before it adopts SWITCH. */
static void a_pass_that_waits_for_a_departing_replica_lets_other_changes_go_first(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct bench b = bench_of(4);
        start_nodes(&b, "ap", 3);
        ask(&b, factors("ap=1"));
        run(&b);
        ask(&b, i & 1 ? of_datacenter(RING_RETIRE, "ap", "") : factors("ap=0"));
        assert_step(&b, RING_BEGIN);
        b.behind[5] = value(&b)->epoch;
        if (i & 2)
            assert_step(&b, RING_TO_SWITCH);
        set_dead(&b, 5, 5, RING_UNDO_US);
        if (i & 2)
            assert_step(&b, RING_BACK);
        assert_step(&b, RING_UNDO);
        assert_step(&b, RING_WAIT);
        assert_true(b.ring->homes == 4 && member(&b, 5)->store_id);
        ask(&b, (struct ring_change){.kind = RING_WEIGHT, .member = 1, .weight = 2});
        assert_step(&b, RING_BEGIN);
        set_dead(&b, 5, 5, b.behind[5] = 0);
        settle(&b);
        assert_int_equal(b.ring->homes, 3);
        bench_end(&b);
    }
}

/* The member holds every partition of its site, so it gains none, but each new replica must read it. */
static void a_factor_is_not_raised_while_a_needed_source_is_down(void **state)
{
    (void)state;
    struct bench b = bench_of(4);
    start_nodes(&b, "ap", 2);
    ask(&b, (struct ring_change){.kind = RING_ZONE, .member = 5, .zone = "a"});
    ask(&b, (struct ring_change){.kind = RING_ZONE, .member = 6, .zone = "b"});
    struct ring_change third = join_in(&b, "ap");
    third.zone[0] = 'b';
    ask(&b, third);
    run(&b);
    ask(&b, factors("ap=2"));
    run(&b);
    assert_int_equal(ring_owned(b.ring, 5), value(&b)->partitions);
    ask(&b, factors("ap=3"));
    set_dead(&b, 5, 5, LONG_AGO_US);
    assert_step(&b, RING_WAIT);
    set_dead(&b, 5, 5, 0);
    assert_step(&b, RING_BEGIN);
    set_dead(&b, 5, 5, LONG_AGO_US);
    b.partial[6] = true;
    assert_step(&b, RING_UNDO);
    bench_end(&b);
}

/* Without us, no partition has a majority. Member 9 is no replica, but the salvage reads it. */
static void a_retirement_waits_in_the_queue_for_a_source_of_its_salvage(void **state)
{
    (void)state;
    struct bench b = two_sites();
    start_nodes(&b, "ap", 1);
    set_dead(&b, 5, 8, LONG_AGO_US);
    ask(&b, retire_dead("us"));
    assert_step(&b, RING_BEGIN);
    assert_step(&b, RING_GIVE_UP);
    b.partial[1] = true;
    b.dead_us[9] = RING_BLOCKING_US - 1;
    assert_step(&b, RING_WAIT);
    b.dead_us[9] = RING_UNDO_US;
    assert_step(&b, RING_UNDO);
    assert_step(&b, RING_WAIT);
    b.partial[1] = false;
    ask(&b, of_member(RING_REMOVE, 9));
    settle(&b);
    assert_int_equal(value(&b)->member_count, 4);
    bench_end(&b);
}

static void a_site_keeps_its_last_member_when_the_successor_fails_to_join(void **state)
{
    (void)state;
    struct bench b = bench_of(4);
    start_nodes(&b, "ap", 1);
    ask(&b, factors("ap=1"));
    run(&b);
    ask(&b, join_in(&b, "ap"));
    assert_step(&b, RING_BEGIN);
    ask(&b, of_member(RING_LEAVE, 5));
    b.dead_us[6] = LONG_AGO_US;
    assert_step(&b, RING_UNDO);
    assert_step(&b, RING_DROP);
    assert_int_equal(b.ring->homes, 4);
    bench_end(&b);
}

/* The dead member may have the only copy of a local write, so it cannot be excluded once its site is to be emptied. */
static void a_join_that_waits_makes_way_for_a_change_of_factor(void **state)
{
    (void)state;
    struct bench b = bench_of(4);
    start_nodes(&b, "ap", 2);
    ask(&b, factors("ap=1"));
    run(&b);
    ask(&b, join_in(&b, "ap"));
    assert_step(&b, RING_BEGIN);
    ask(&b, factors("ap=0"));
    b.dead_us[5] = RING_GIVE_UP_US;
    assert_step(&b, RING_WAIT);
    b.dead_us[5] = LONG_AGO_US;
    assert_step(&b, RING_UNDO);
    assert_step(&b, RING_WAIT);
    assert_int_equal(value(&b)->phase, RING_STABLE);
    assert_int_equal(ring_value_target(value(&b), 1), 0);
    bench_end(&b);
}

static void a_pass_waits_for_a_dead_member_and_resumes(void **state)
{
    (void)state;
    struct bench b = bench_of(6);
    ask(&b, factors("5"));
    assert_step(&b, RING_BEGIN);
    b.dead_us[2] = LONG_AGO_US;
    assert_step(&b, RING_UNDO);
    assert_step(&b, RING_WAIT);
    assert_int_equal(ring_value_target(value(&b), 0), 5);
    b.overdue_ms[2] = 1;
    assert_step(&b, RING_SET_ASIDE);
    assert_step(&b, RING_TO_SWITCH);
    assert_step(&b, RING_FINISH);
    assert_step(&b, RING_BEGIN);
    b.dead_us[3] = LONG_AGO_US;
    assert_step(&b, RING_UNDO);
    ask(&b, of_member(RING_REMOVE, 3));
    settle(&b);
    assert_null(member(&b, 3));
    assert_int_equal(value(&b)->replicas, 5);
    bench_end(&b);
}

static void replicas_move_between_sites_within_the_limit(void **state)
{
    (void)state;
    struct bench b = two_sites();
    ask(&b, factors("eu=4"));
    run(&b);
    ask(&b, factors("eu=3,us=4"));
    assert_int_equal(run(&b), 2);
    assert_int_equal(b.ring->local_homes[1], 4);
    bench_end(&b);
}

static void what_cannot_work_is_refused(void **state)
{
    (void)state;
    struct bench b = two_sites();
    assert_refused(&b, factors("5"), "several data centres");
    assert_refused(&b, factors("ap=1"), "no member is in data centre ap");
    assert_refused(&b, factors("eu=5,us=1"), "eu has 4");
    assert_refused(&b, factors("eu=0,us=0"), "no replica");
    assert_refused(&b, of_datacenter(RING_RENAME, "eu", "us"), "exists already");
    assert_refused(&b, of_datacenter(RING_RENAME, "us", DATACENTER_DEFAULT), "previous name of 'eu'");
    start_nodes(&b, "ap", 1);
    ask(&b, factors("ap=1"));
    assert_refused(&b, factors("eu=4"), "limit is 7");
    assert_refused(&b, of_member(RING_LEAVE, 9), "datacenter retire ap");
    run(&b);
    start_nodes(&b, DATACENTER_DEFAULT, 1);
    assert_int_equal(member(&b, 10)->datacenter, member(&b, 1)->datacenter);
    ask(&b, of_datacenter(RING_RENAME, "eu", "europe"));
    assert_refused(&b, factors("eu=2"), "being renamed");
    assert_refused(&b, of_datacenter(RING_RETIRE, "eu", ""), "being renamed");
    run(&b);
    assert_refused(&b, join_in(&b, ""), "--datacenter");
    ask(&b, of_datacenter(RING_RENAME, "europe", "eu"));
    run(&b);
    assert_int_equal(ring_value_find_datacenter(value(&b), "eu"), member(&b, 1)->datacenter);
    bench_end(&b);
}

/* The other replicas may have streamed from the departing one before the hint arrives. */
static void a_hint_for_a_departing_replica_goes_to_all(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t heirs[HOLDERS_MAX];
    ask(&b, factors("2"));
    if (value(&b)->phase == RING_STABLE)
        go(&b);
    assert_int_equal(ring_slots(b.ring, 0, slots), 3);
    assert_int_equal(slots[2].to, 0);
    assert_int_equal(heirs_of(b.ring, 0, slots[2].from, heirs),
                     ring_holders(b.ring, 0, (uint32_t[HOLDERS_MAX]){0}));
    bench_end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(factors_are_parsed_and_printed),
        cmocka_unit_test(the_factor_returns_to_the_released_format_and_placement),
        cmocka_unit_test(half_of_a_changed_factor_proves_nothing),
        cmocka_unit_test(half_is_enough_once_each_replica_has_read_a_majority),
        cmocka_unit_test(a_plan_adds_up_the_passes),
        cmocka_unit_test(a_later_command_replaces_the_target),
        cmocka_unit_test(a_new_site_holds_nothing_and_serves_only_when_full),
        cmocka_unit_test(a_retired_site_drains_and_leaves),
        cmocka_unit_test(a_factor_is_not_raised_while_a_needed_source_is_down),
        cmocka_unit_test(an_eviction_waits_while_a_local_quorum_may_be_behind),
        cmocka_unit_test(a_dead_site_is_not_evicted_but_can_be_retired),
        cmocka_unit_test(a_retirement_waits_for_a_site_that_goes_down),
        cmocka_unit_test(a_retirement_does_not_wait_for_single_members),
        cmocka_unit_test(a_site_is_not_emptied_while_a_local_quorum_is_down),
        cmocka_unit_test(one_member_is_a_local_quorum_of_a_site_with_factor_one),
        cmocka_unit_test(the_last_replica_of_a_site_that_is_down_is_not_dropped),
        cmocka_unit_test(a_pass_that_waits_for_a_departing_replica_lets_other_changes_go_first),
        cmocka_unit_test(a_retirement_waits_in_the_queue_for_a_source_of_its_salvage),
        cmocka_unit_test(a_site_keeps_its_last_member_when_the_successor_fails_to_join),
        cmocka_unit_test(a_join_that_waits_makes_way_for_a_change_of_factor),
        cmocka_unit_test(a_pass_waits_for_a_dead_member_and_resumes),
        cmocka_unit_test(replicas_move_between_sites_within_the_limit),
        cmocka_unit_test(what_cannot_work_is_refused),
        cmocka_unit_test(a_hint_for_a_departing_replica_goes_to_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
