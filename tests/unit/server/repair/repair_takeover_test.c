/* Partitions that are taken over: a new home gets all that the former ones have, once, and knows when it has. */
#include "base/rate.h"
#include "unit/seeds.h"
#include "unit/server/repair/takeover_lab.h"

static struct takeover_counters taken(const struct lab *lab)
{
    return takeover_counters(lab->nodes[JOINER]);
}

static void what_is_gained_is_streamed(void **state)
{
    struct lab *lab = lab_joining(256, 6000, 100, 1);
    lab_connect(lab);
    uint32_t total = want_all(lab);
    assert_int_equal(total, ring_owned(lab->ring, JOINER));
    lab_run(lab, 2 * SECOND);
    assert_int_equal(take_whole(lab), total);
    assert_int_equal(take_whole(lab), 0); /* each is told once */
    struct takeover_counters c = taken(lab);
    assert_int_equal(c.rows, lab->stores[JOINER].count); /* none twice */
    assert_true(c.pages <= total / TAKEOVER_BATCH + 12); /* some partitions go together */
    assert_int_equal(c.refused + c.timeouts + c.damaged, 0);
    assert_int_equal(lab->stores[JOINER].hashed + lab->stores[1].hashed,
                     0); /* for nothing is there to compare */
    lab_destroy(lab);
}

static void check_leaves(struct lab *lab, uint32_t from, uint32_t to, struct message *m)
{
    (void)lab;
    (void)from;
    (void)to;
    for (uint32_t i = 0; m->type == MSG_LEAVES && i < m->leaves.count; i++)
        assert_int_equal(m->leaves.partitions[i].hashes.len,
                         8 * __builtin_popcountll(m->leaves.partitions[i].filled));
}

/* After a restart, whether it was expected or not: by hashes, which travel whole. */
static void here_already(bool expected)
{
    struct lab *lab = lab_joining(4, 8000, 20, 2);
    lab_connect(lab);
    uint32_t total = want_all(lab);
    lab_run(lab, 3 * SECOND);
    assert_int_equal(take_whole(lab), total);
    uint32_t rows = lab->stores[JOINER].count;
    assert_true(rows > 4000);

    entropy_destroy(lab->nodes[JOINER]);
    lab_start(lab, JOINER);
    lab->meddle = check_leaves;
    for (uint32_t i = 0; i < 30; i++)
        lab_put(lab, i * 100, hlc_from_ms(60001), 20, 7); /* newer ones of the same keys, */
    for (uint32_t i = 8000; i < 8010; i++)
        lab_put(lab, i, i, 20, 7); /* and new keys */
    lab_reach(lab, JOINER, true);
    filled = expected;
    assert_int_equal(want_all(lab), total);
    filled = false;
    lab_run(lab, 3 * SECOND);
    assert_int_equal(take_whole(lab), total);
    assert_true(lab->stores[JOINER].count > rows);
    assert_in_range(taken(lab).rows, 10, 40);
    assert_true(lab->stores[JOINER].hashed > 0);
    lab_destroy(lab);
}

/* Member 1 stands for the only source in the joiner's data centre. Returns the number of partitions. */
static uint32_t want_across_sites(struct lab *lab)
{
    uint32_t count = 0;
    for (uint32_t p = 0; p < lab->ring->value.partitions; p++) {
        struct takeover t = {
            .from = {.members = {1}, .count = 1, .needed = 2, .local_count = 1, .local_needed = 1},
            .urgency = 1,
            .frugal = true};
        uint32_t homes[REPLICAS_MAX];
        for (uint32_t i = ring_homes(lab->ring, p, homes); i-- > 0;)
            if (homes[i] != 1)
                t.from.members[t.from.count++] = homes[i];
        if (t.from.count != 3)
            continue;
        assert_int_equal(takeover_want(lab->nodes[JOINER], lab->now, p, &t), KV_OK);
        count++;
    }
    return count;
}

static uint32_t count_whole(struct lab *lab)
{
    uint32_t count = 0, partition;
    while (takeover_whole(lab->nodes[JOINER], &partition))
        count++;
    return count;
}

static void the_own_datacenter_is_read_first(void **state)
{
    struct lab *lab = lab_joining(64, 8000, 100, 3);
    lab_connect(lab);
    uint32_t total = want_across_sites(lab);
    lab_run(lab, 5 * SECOND);
    assert_int_equal(count_whole(lab), total);
    uint64_t local = takeover_counters(lab->nodes[1]).bytes_given;
    assert_true(local > 100 * (uint64_t)lab->stores[JOINER].count);
    assert_true(taken(lab).bytes - local < local / 100);
    assert_true(lab->stores[JOINER].hashed > 0); /* The remote sources were not sent a digest of every row. */
    lab_destroy(lab);
}

static void remote_sources_cannot_replace_a_local_one(void **state)
{
    struct lab *lab = lab_joining(64, 1000, 100, 4);
    lab_connect(lab);
    lab_reach(lab, 1, false);
    uint32_t total = want_across_sites(lab);
    lab_run(lab, 5 * SECOND);
    assert_int_equal(count_whole(lab), 0);
    lab_reach(lab, 1, true);
    lab_run(lab, 5 * SECOND);
    assert_int_equal(count_whole(lab), total);
    lab_destroy(lab);
}

static void what_is_here_is_not_sent_again(void **state)
{
    here_already(true);
    here_already(false);
}

/* Its hashes are those of what is left. */
static void a_damaged_source_does_not_count(void **state)
{
    struct lab *lab = lab_joining(4, 400, 20, 10);
    lab_connect(lab);
    for (uint32_t id = 1; id < JOINER; id++)
        lab->stores[id].gaps = true;
    filled = true;
    uint32_t total = want_all(lab);
    filled = false;
    lab_run(lab, 3 * SECOND);
    assert_int_equal(take_whole(lab), 0);
    for (uint32_t id = 1; id < JOINER; id++)
        lab->stores[id].gaps = false;
    lab_run(lab, 3 * SECOND);
    assert_int_equal(take_whole(lab), total);
    lab_destroy(lab);
}

static uint32_t asked[4], asked_count;

static void hint_asked(struct lab *lab, uint32_t from, uint32_t to, struct message *m)
{
    (void)lab;
    (void)from;
    (void)to;
    if (m->type == MSG_COMPARE && asked_count < 4)
        asked[asked_count++] = m->compare.sets[0].partition;
}

static void the_most_urgent_come_first(void **state)
{
    struct lab *lab = lab_joining(256, 1000, 50, 3);
    uint32_t urgent = 0, lowest = 256;
    uint32_t total = want_all(lab);
    while (urgent < 10) {
        struct ring_sources from;
        if (!ring_takes_over(lab->ring, --lowest, JOINER, &from))
            continue;
        want(lab, lowest, from, 2, false);
        urgent++;
    }
    lab->meddle = hint_asked;
    for (uint32_t id = 1; id < JOINER; id++)
        lab_reach(lab, id, true);
    lab_run(lab, SECOND);
    assert_int_equal(take_whole(lab), total);
    assert_true(asked_count > 0 && asked[0] >= lowest);
    lab_destroy(lab);
}

/* Two of three have to be read, and one of them cannot give what it should. */
static void as_many_sources_are_read_as_are_needed(void **state)
{
    struct lab *lab = lab_joining(4, 200, 50, 4);
    uint32_t homes[PREFERENCE_MAX], partition, p = 0;
    struct ring_sources own;
    while (!ring_takes_over(lab->ring, p, JOINER, &own))
        p++;
    ring_preference(lab->ring, p, homes);
    struct ring_sources from = {.members = {homes[0], homes[1], homes[2]}, .count = 3, .needed = 2};
    lab_connect(lab);
    lab->stores[homes[0]].fail = KV_E_CORRUPT;
    lab_reach(lab, homes[1], false);
    want(lab, p, from, 1, false);
    lab_run(lab, 5 * SECOND);
    assert_false(takeover_whole(lab->nodes[JOINER], &partition)); /* only one could be */
    assert_true(taken(lab).refused > 0);
    assert_true(lab->stores[JOINER].count > 0);
    lab_reach(lab, homes[1], true);
    lab_run(lab, SECOND);
    assert_true(takeover_whole(lab->nodes[JOINER], &partition));
    assert_int_equal(partition, p);
    lab_destroy(lab);
}

/* All partitions that n1 is a home of, of which it has lost what its store had. Returns how many. */
static uint32_t mend_all(struct lab *lab)
{
    uint32_t count = 0, homes[PREFERENCE_MAX];
    for (uint32_t p = 0; p < lab->ring->value.partitions; p++) {
        struct takeover t = {.urgency = 1, .filled = true, .mends = true};
        ring_preference(lab->ring, p, homes);
        for (uint32_t i = 0; i < lab->ring->homes; i++)
            if (homes[i] != 1)
                t.from.members[t.from.count++] = homes[i];
        t.from.needed = t.from.count;
        if (t.from.count == lab->ring->homes)
            continue;
        assert_int_equal(takeover_want(lab->nodes[1], lab->now, p, &t), KV_OK);
        count++;
    }
    return count;
}

/* Another home is damaged too, and a third away: what they still have comes back, and nobody is asked twice. */
static void a_damaged_home_waits_for_those_that_are_away(void **state)
{
    struct lab *lab = lab_create(LAB_MEMBERS, 3, 64, 11);
    uint32_t mended = 0, partition;
    for (uint32_t i = 0; i < 2000; i++)
        lab_put(lab, i, i, 50, i % 2 ? 6 : 7);
    for (uint32_t i = 0; i < 2000; i += 10)
        lab_put(lab, i, i + 1, 50, 4);
    for (uint32_t id = 1; id <= LAB_MEMBERS; id++)
        entropy_destroy(lab->nodes[id]);
    lab->round_us = 0;
    for (uint32_t id = 1; id <= LAB_MEMBERS; id++)
        lab_start(lab, id);
    lab_connect(lab);
    lab_reach(lab, 3, false);
    lab->stores[1].gaps = lab->stores[2].gaps = true;
    uint32_t total = mend_all(lab);
    lab_run(lab, 60 * SECOND);
    for (; takeover_mended(lab->nodes[1], &partition); mended++)
        assert_false(takeover_whole(lab->nodes[1], &partition));
    assert_in_range(mended, 1, total - 1);
    uint64_t before = lab->mail.messages;
    lab_run(lab, 600 * SECOND);
    assert_int_equal(lab->mail.messages, before);
    lab_reach(lab, 3, true);
    lab_run(lab, 60 * SECOND);
    for (; takeover_mended(lab->nodes[1], &partition); mended++)
        ;
    assert_int_equal(mended, total);
    for (uint32_t i = 0; i < 2000; i++) {
        char text[LAB_KEY_MAX];
        struct bytes key = lab_key(i, text);
        uint32_t homes[PREFERENCE_MAX], count = lab_homes(lab, key, homes);
        for (uint32_t h = 0; h < count; h++)
            if (homes[h] == 1)
                assert_int_equal(stamp_cmp(lab_find(&lab->stores[1], key)->row.stamp,
                                           lab_find(&lab->stores[homes[2]], key)->row.stamp),
                                 0);
    }
    lab_destroy(lab);
}

static bool n3_lacks;

static void say_what_lacks(struct lab *lab, uint32_t from, uint32_t to, struct message *m)
{
    (void)lab;
    (void)to;
    if (m->type == MSG_LEAVES)
        m->leaves.lacks = from == 3 && n3_lacks;
}

static void a_home_that_lacks_rows_itself_is_asked_again(void **state)
{
    struct lab *lab = lab_create(3, 3, 64, 12);
    uint32_t partition, mended = 0;
    for (uint32_t i = 0; i < 500; i++)
        lab_put(lab, i, i, 50, 7);
    lab->meddle = say_what_lacks;
    n3_lacks = true;
    lab_connect(lab);
    uint32_t total = mend_all(lab);
    lab_run(lab, 20 * SECOND);
    assert_false(takeover_mended(lab->nodes[1], &partition));
    n3_lacks = false;
    lab_run(lab, 20 * SECOND);
    for (; takeover_mended(lab->nodes[1], &partition); mended++)
        ;
    assert_int_equal(mended, total);
    lab_destroy(lab);
}

static void what_is_cancelled_is_not_taken(void **state)
{
    struct lab *lab = lab_joining(64, 500, 50, 6);
    uint32_t total = want_all(lab), partition;
    for (uint32_t p = 0; p < 64; p += 2)
        takeover_cancel(lab->nodes[JOINER], p);
    lab_connect(lab);
    lab_run(lab, SECOND);
    for (; takeover_whole(lab->nodes[JOINER], &partition); total--)
        assert_int_equal(partition % 2, 1);
    assert_true(total > 0);
    for (uint32_t i = 0; i < lab->stores[JOINER].count; i++)
        assert_int_equal(ring_partition(lab->ring, lab->stores[JOINER].rows[i].token) % 2, 1);
    lab_destroy(lab);
}

/* A source that has gone to the next ring answers nothing that was asked before; all is asked again, and what
 * has come is not sent twice. */
static void a_new_ring_begins_anew(void **state)
{
    struct lab *lab = lab_joining(64, 3000, 1000, 7);
    lab_connect(lab);
    want_all(lab);
    for (uint32_t epoch = 3; epoch < 8; epoch++) {
        lab_run(lab, 20000);
        adopt(lab, epoch);
        assert_int_equal(take_whole(lab), 0);
        want_all(lab);
    }
    lab_run(lab, 5 * SECOND);
    assert_int_equal(take_whole(lab), ring_owned(lab->ring, JOINER));
    lab_destroy(lab);
}

static void foreground_comes_first(void **state)
{
    struct lab *lab = lab_joining(64, 4000, 1000, 8);
    lab_connect(lab);
    for (uint32_t id = 1; id <= JOINER; id++)
        entropy_yield_set(lab->nodes[id], true);
    uint32_t total = want_all(lab);
    lab_run(lab, 10 * SECOND);
    assert_int_equal(take_whole(lab), total);
    struct takeover_counters c = taken(lab);
    assert_true(c.bytes / c.pages <= TAKEOVER_BUSY_PAGE_BYTES);
    lab_destroy(lab);
}

static void a_receiver_pauses_after_each_page(void **state)
{
    struct lab *lab = lab_joining(4, 8000, 1000, 8);
    lab_connect(lab);
    lab->pause_us = SECOND;
    uint32_t total = want_all(lab);
    lab_run(lab, SECOND / 2);
    uint64_t pages = taken(lab).pages;
    assert_in_range(pages, 1, total);
    lab_run(lab, SECOND);
    assert_in_range(taken(lab).pages, pages + 1, 2 * pages);
    lab_run(lab, 60 * SECOND);
    assert_int_equal(take_whole(lab), total);
    lab_destroy(lab);
}

static void take_slowly(struct lab *lab)
{
    entropy_destroy(lab->nodes[JOINER]);
    struct entropy_config config = {.self = JOINER,
                                    .row_age_max_ms = ROW_AGE_MAX_MS,
                                    .take_rate_bytes = 500000,
                                    .write = lab_write,
                                    .write_arg = lab};
    assert_int_equal(entropy_create(&config, &lab->nodes[JOINER]), KV_OK);
    assert_int_equal(entropy_ring_set(lab->nodes[JOINER], lab->now, lab->ring), KV_OK);
    lab_connect(lab);
}

/* As a stand-in does, which reads two homes: the percentage in `kvcli health` is of partitions that are whole. */
static void partitions_become_whole_as_their_rows_come(void **state)
{
    enum { PARTITIONS = 2048, KEYS = 8000, BYTES = 1000 };
    struct lab *lab = lab_joining(PARTITIONS, KEYS, BYTES, 9);
    uint32_t whole = 0, partition, homes[PREFERENCE_MAX];
    take_slowly(lab);
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        ring_preference(lab->ring, p, homes);
        want(lab, p, (struct ring_sources){.members = {homes[0], homes[1]}, .count = 2, .needed = 2}, 1,
             true);
    }
    while (taken(lab).bytes < KEYS * BYTES / 2)
        lab_run(lab, SECOND);
    while (takeover_whole(lab->nodes[JOINER], &partition))
        whole++;
    assert_in_range(whole, PARTITIONS / 3, PARTITIONS);
    lab_destroy(lab);
}

static void the_rate_is_kept(void **state)
{
    struct lab *lab = lab_joining(64, 4000, 1000, 9);
    take_slowly(lab);
    want_all(lab);
    lab_run(lab, 2 * SECOND);
    /* What is on its way when the rate is used up still comes. */
    assert_in_range(taken(lab).bytes, 900000, 1100000 + TAKEOVER_SESSIONS * ENTROPY_PAGE_BYTES);
    lab_destroy(lab);
}

/* Members come and go, messages are lost, rows are written meanwhile: to the new home too, as coordinators do. */
static void one_run(uint64_t number)
{
    struct lab *lab = lab_joining(UINT32_C(4) << number % 5, 1500, number % 3 ? 60 : 600, number);
    uint32_t total = want_all(lab), whole = 0, keys = 1500;
    uint64_t epoch = 2;
    lab_connect(lab);
    for (uint32_t i = 0; i < 40; i++) {
        uint32_t id = 1 + (uint32_t)prng_below(&lab->prng, LAB_MEMBERS);
        lab_reach(lab, id, prng_below(&lab->prng, 3) > 0);
        lab->lose_percent = prng_below(&lab->prng, 4) ? 0 : 20;
        char text[LAB_KEY_MAX];
        struct bytes key = lab_key(keys, text);
        struct ring_slot slots[REPLICAS_MAX];
        uint32_t count = ring_slots(lab->ring, ring_partition(lab->ring, key_token(key)), slots);
        lab_put(lab, keys++, hlc_from_ms(60000), 60, 7);
        struct row row = lab_row(lab, hlc_from_ms(60000), 60);
        for (uint32_t k = 0; k < count; k++)
            if (slots[k].to == JOINER)
                lab_merge_row(lab, &lab->stores[JOINER], key, &row);
        row_release(&row);
        lab_run(lab, prng_below(&lab->prng, 300000));
        whole += take_whole(lab);
        if (prng_below(&lab->prng, 15) == 0) {
            adopt(lab, ++epoch);
            filled = prng_below(&lab->prng, 2);
            want_all(lab);
            whole = 0;
        }
    }
    filled = false;
    lab->lose_percent = 0;
    for (uint32_t id = 1; id <= LAB_MEMBERS; id++)
        lab_reach(lab, id, true);
    lab_run(lab, 60 * SECOND);
    assert_int_equal(whole + take_whole(lab), total);
    lab_destroy(lab);
}

static void whatever_happens_it_ends_whole(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++)
        one_run(seed);
}

/* Each replica learns the differences while the replica before it in the cycle is comparing with it. */
static void replicas_that_repair_in_a_cycle_do_not_yield(void **state)
{
    struct lab *lab = lab_create(3, 3, 4, 11);
    uint32_t partition;
    for (uint32_t i = 0; i < 300; i++)
        lab_put(lab, i, i, 50, 1u << i % 3);
    lab_connect(lab);
    for (uint32_t id = 1; id <= 3; id++) {
        struct takeover t = {.urgency = 1, .filled = true, .mends = true};
        t.from.members[0] = id % 3 + 1;
        t.from.count = t.from.needed = 1;
        lab->stores[id].gaps = true;
        assert_int_equal(takeover_want(lab->nodes[id], lab->now, 0, &t), KV_OK);
    }
    lab_tick(lab);
    while (lab->job_count || lab->mail.count) { /* Equal delays keep the replicas in step. */
        if (lab->job_count)
            lab_do_job(lab, 0);
        else
            lab_deliver(lab, 0);
    }
    lab_run(lab, SECOND / 20);
    for (uint32_t id = 1; id <= 3; id++)
        assert_true(takeover_mended(lab->nodes[id], &partition));
    lab_destroy(lab);
}

int main(int argc, char **argv)
{
    take_seeds(argc, argv, 40);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_gained_is_streamed),
        cmocka_unit_test(what_is_here_is_not_sent_again),
        cmocka_unit_test(the_own_datacenter_is_read_first),
        cmocka_unit_test(remote_sources_cannot_replace_a_local_one),
        cmocka_unit_test(a_damaged_source_does_not_count),
        cmocka_unit_test(the_most_urgent_come_first),
        cmocka_unit_test(as_many_sources_are_read_as_are_needed),
        cmocka_unit_test(a_damaged_home_waits_for_those_that_are_away),
        cmocka_unit_test(a_home_that_lacks_rows_itself_is_asked_again),
        cmocka_unit_test(what_is_cancelled_is_not_taken),
        cmocka_unit_test(a_new_ring_begins_anew),
        cmocka_unit_test(foreground_comes_first),
        cmocka_unit_test(a_receiver_pauses_after_each_page),
        cmocka_unit_test(the_rate_is_kept),
        cmocka_unit_test(partitions_become_whole_as_their_rows_come),
        cmocka_unit_test_teardown(whatever_happens_it_ends_whole, tell_seed),
        cmocka_unit_test(replicas_that_repair_in_a_cycle_do_not_yield),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
