/* The sweep: which locks a node knows of, and when it passes them to the resolver. */
#include "unit/server/node/node_support.h"

#include "model/pack.h"
#include "unit/wrapped.h"

#define NOW_HLC hlc_from_ms(WALL_MS)

static struct effect *sweep_effect(struct bench *b, enum effect_type type)
{
    for (uint32_t i = 0; i < b->out.count; i++)
        if (b->out.effects[i].type == type && id_owner(b->out.effects[i].op) == ID_LOCK_SWEEP)
            return &b->out.effects[i];
    return NULL;
}

static void write_row(struct bench *b, struct endpoint from, struct row owned, int status)
{
    struct message m = write_of(b, "k", "v");
    row_release(&m.write.row);
    m.write.row = owned;
    say(b, from, &m);
    bool marks = meta_write(b, META_LOCKS) != NULL;
    written(b, effect(b, EF_STORE_WRITE)->op, status);
    if (marks)
        written(b, id_make(ID_LOCK_SWEEP, 0), status);
}

/* Advances the time to the sweep's next lookup, and answers that the store has a locked row, or another one. */
static void look_up(struct bench *b, bool locked)
{
    tick_at(b, lock_sweep_deadline_us(b->node));
    const struct effect *e = sweep_effect(b, EF_STORE_HAS);
    assert_int_equal(e->has.count, 1);
    const struct store_has has = {.row = {NOW_HLC, 1}, .locked = locked};
    step(b, &(struct event){.type = EV_STORE_HAS, .has = {.op = e->op, .count = 1, .keys = &has}});
}

static void a_released_lock_is_forgotten(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2);
    write_row(&b, peer, visible_row("old", NOW_HLC - 9), KV_OK);
    assert_int_equal(b.node->lock_sweep.mark, LOCK_MARK_NONE);
    write_row(&b, peer, locked_row("old", NOW_HLC - 9, NOW_HLC), KV_OK);
    assert_int_equal(b.node->lock_sweep.mark, LOCK_MARK_STORED);
    write_row(&b, peer, visible_row("late", NOW_HLC - 1), KV_OK);
    assert_int_equal(lock_sweep_census(b.node).count, 1);
    write_row(&b, peer, visible_row("new", NOW_HLC + 1), KV_OK);
    assert_int_equal(lock_sweep_census(b.node).count, 0);
    assert_int_equal(lock_sweep_deadline_us(b.node), UINT64_MAX);
    bench_destroy(&b);
}

static void an_old_lock_is_swept_in_the_order_of_the_replicas(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    write_row(&b, member(&b, 2), locked_row(NULL, 0, NOW_HLC), KV_OK);
    uint32_t homes[REPLICAS_MAX], rank = 0;
    ring_homes(b.node->ring, ring_partition(b.node->ring, key_token(bytes_str("k"))), homes);
    while (homes[rank] != b.node->self)
        rank++;
    assert_int_equal(lock_sweep_deadline_us(b.node) - b.now.mono_us,
                     LOCK_SWEEP_AFTER_US + rank * LOCK_SWEEP_STAGGER_US);
    for (uint64_t attempt = 1; attempt <= 2; attempt++) {
        look_up(&b, true);
        assert_int_equal(b.node->lock_sweep.swept, attempt);
        assert_true(lock_sweep_census(b.node).oldest_age_ms >= attempt * LOCK_SWEEP_AFTER_US / 1000);
    }
    bench_destroy(&b);
}

static void a_node_that_stays_busy_still_sweeps(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    write_row(&b, member(&b, 2), locked_row(NULL, 0, NOW_HLC), KV_OK);
    updates_limit(b.node->updates, 1);
    assert_false(updates_have_spare_room(b.node->updates));
    uint64_t limit_us = lock_sweep_deadline_us(b.node) + LOCK_SWEEP_YIELD_US;
    do {
        assert_true(lock_sweep_deadline_us(b.node) <= limit_us);
        tick_at(&b, lock_sweep_deadline_us(b.node));
    } while (!sweep_effect(&b, EF_STORE_HAS));
    bench_destroy(&b);
}

static void a_streamed_lock_counts_only_if_the_store_keeps_it(void **state)
{
    const uint64_t old_hlc = NOW_HLC - hlc_from_ms(60000);
    for (uint64_t superseded = 0; superseded < 2; superseded++) {
        struct bench b;
        bench_member(&b, 3);
        struct page_entry entry = {.key = bytes_str("k"), .row = locked_row(NULL, 0, old_hlc)};
        struct blob *pack = pack_rows(&entry, 1);
        b.node->out = &b.out;
        write_pack(b.node, id_make(ID_TAKEOVER, 1), pack);
        blob_unref(pack);
        row_release(&entry.row);
        assert_int_equal(lock_sweep_census(b.node).oldest_age_ms, 0);
        look_up(&b, !superseded);
        assert_int_equal(lock_sweep_census(b.node).count, !superseded);
        assert_int_equal(b.node->lock_sweep.swept, !superseded);
        bench_destroy(&b);
    }
}

static void answer_search(struct bench *b)
{
    struct page_entry entries[] = {
        {.key = bytes_str("k"),
         .row = {.kind = ROW_REGISTER, .flags = ROW_WRAPPED | ROW_LOCKED, .stamp = {NOW_HLC, 1}}},
        {.key = bytes_str("l"), .row = {.kind = ROW_REGISTER, .flags = ROW_WRAPPED, .stamp = {NOW_HLC, 1}}}};
    uint64_t op = sweep_effect(b, EF_STORE_ROWS)->op;
    step(b, &(struct event){.type = EV_STORE_PAGE,
                            .page = {.op = op, .done = true, .count = 2, .entries = entries}});
    assert_int_equal(lock_sweep_census(b->node).count, 1);
    assert_int_equal(b->node->lock_sweep.search.state, LOCK_SEARCH_IDLE);
}

static void only_a_store_with_the_mark_is_searched(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    assert_int_equal(lock_sweep_deadline_us(b.node), UINT64_MAX);
    lock_sweep_init(&b.node->lock_sweep, bytes_str("1"));
    tick_at(&b, b.now.mono_us + 1);
    answer_search(&b);
    bench_destroy(&b);
}

static void a_release_that_fails_causes_a_search(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2);
    write_row(&b, peer, locked_row(NULL, 0, NOW_HLC), KV_OK);
    write_row(&b, peer, visible_row("new", NOW_HLC + 1), KV_E_FULL);
    tick_at(&b, lock_sweep_deadline_us(b.node));
    assert_null(sweep_effect(&b, EF_STORE_ROWS));
    b.node->replica.full = false;
    tick_at(&b, lock_sweep_deadline_us(b.node));
    answer_search(&b);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_released_lock_is_forgotten),
        cmocka_unit_test(an_old_lock_is_swept_in_the_order_of_the_replicas),
        cmocka_unit_test(a_node_that_stays_busy_still_sweeps),
        cmocka_unit_test(a_streamed_lock_counts_only_if_the_store_keeps_it),
        cmocka_unit_test(only_a_store_with_the_mark_is_searched),
        cmocka_unit_test(a_release_that_fails_causes_a_search),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
