/* The pruning protocol against members that are one row each. The simulator checks it under faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/causal/causal.h"
#include "model/key.h"
#include "server/repair/prune.h"
#include "unit/server/repair/repair_support.h"

#define KEY     bytes_str("visits")
#define WAIT_US ((ROW_AGE_MAX_MS + 4 * CLOCK_DRIFT_MAX_MS) * UINT64_C(1000))

struct fake_member {
    struct row row;
    uint64_t nonce;
    uint64_t lag_ms;
    bool is_silent;
};

static struct {
    struct ring *ring;
    struct prune *prune;
    struct outbox out;
    uint64_t now_us;
    uint32_t order[PREFERENCE_MAX]; /* the key's preference list: three replicas, then fallbacks */
    struct fake_member members[MEMBERS + 1];
} w;

static struct fake_member *nth_member(uint32_t position)
{
    return &w.members[w.order[position]];
}

static uint64_t clock_hlc(void)
{
    return hlc_from_ms(UINT64_C(1800000000000) + w.now_us / 1000);
}

static struct step step_now(void)
{
    return (struct step){.now.mono_us = w.now_us, .hlc = clock_hlc(), .said = clock_hlc(), .out = &w.out};
}

static void add(uint32_t position, int64_t amount)
{
    struct fake_member *m = nth_member(position);
    struct causal_op op = {.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .key = KEY, .amount = amount};
    struct causal_author author = {w.order[position], m->nonce, clock_hlc(), CAUSAL_STATE_MAX_BYTES, 0};
    struct causal_outcome out;
    assert_int_equal(causal_apply(&m->row, NULL, &op, &author, &out), KV_OK);
    row_release(&m->row);
    m->row = out.row;
}

static void answer(uint32_t id, const struct message *question)
{
    struct fake_member *m = &w.members[id];
    struct step t = step_now();
    struct message reply = {.type = question->type == MSG_WRITE ? MSG_WRITE_ACK : MSG_READ_REPLY,
                            .id = question->id,
                            .ring_epoch = w.ring->value.epoch,
                            .hlc = clock_hlc() - hlc_from_ms(m->lag_ms)};
    if (m->is_silent)
        return;
    if (question->type == MSG_WRITE)
        assert_int_equal(row_merge(&m->row, &question->write.row, NULL), KV_OK);
    else
        reply.read_reply.row = m->row;
    prune_answer(w.prune, &t, id, &reply);
    prune_answer(w.prune, &t, id, &reply);
}

static void run_for(uint64_t us)
{
    uint64_t end_us = w.now_us + us;
    for (uint64_t at_us; (at_us = prune_deadline_us(w.prune)) <= end_us;) {
        w.now_us = at_us > w.now_us ? at_us : w.now_us;
        struct step t = step_now();
        prune_tick(w.prune, &t);
        for (uint32_t i = 0; i < w.out.count; i++)
            answer(w.out.effects[i].send.to.peer, &w.out.effects[i].send.message);
        outbox_reset(&w.out);
        prune_check(w.prune);
    }
    w.now_us = end_us;
}

static void offer_and_seal(void)
{
    struct step t = step_now();
    prune_offer(w.prune, &t, KEY);
    prune_offer(w.prune, &t, KEY);
    run_for(PRUNE_PACE_US);
}

static void expect_replica(uint32_t position, int64_t value, size_t entries)
{
    struct causal_state s;
    assert_int_equal(causal_decode(row_view_of(&nth_member(position)->row), &s), KV_OK);
    assert_int_equal(causal_counter_value(&s), value);
    assert_int_equal(s.seen.len, entries);
    causal_state_deinit(&s);
}

static void expect_abandoned(void)
{
    run_for(2 * WAIT_US);
    struct prune_counters c = prune_counters(w.prune);
    assert_true(c.pruned == 0 && c.abandoned == 1 && c.in_progress == 0);
}

/* The second replica has one actor that only it knows. The first has ten later ones. */
static int set_up(void **state)
{
    memset(&w, 0, sizeof w);
    w.ring = world_ring(1, 0);
    assert_true(ring_preference(w.ring, token_partition(key_token(KEY), w.ring->value.partitions), w.order) >
                3);
    assert_int_equal(outbox_init(&w.out), KV_OK);
    assert_int_equal(prune_create(w.order[0], ROW_AGE_MAX_MS, &w.prune), KV_OK);
    prune_ring_set(w.prune, w.ring);
    add(1, 100);
    for (; nth_member(0)->nonce < 10; nth_member(0)->nonce++) {
        run_for(1000);
        add(0, 1);
    }
    run_for(2 * WAIT_US);
    return 0;
}

static int tear_down(void **state)
{
    prune_destroy(w.prune);
    outbox_deinit(&w.out);
    ring_destroy(w.ring);
    for (uint32_t id = 1; id <= MEMBERS; id++)
        row_release(&w.members[id].row);
    return 0;
}

static void a_key_that_is_written_throughout_is_pruned_exactly(void **state)
{
    add(1, 100);
    offer_and_seal();
    add(1, 1000);
    run_for(WAIT_US - PRUNE_ANSWER_US);
    assert_int_equal(prune_counters(w.prune).pruned, 0);
    run_for(PRUNE_ANSWER_US);
    assert_int_equal(prune_counters(w.prune).pruned, 1);
    for (uint32_t position = 0; position < 3; position++)
        expect_replica(position, 1210, 1);
    add(1, 1000);
    expect_replica(1, 2210, 1);
    assert_true(prune_deadline_us(w.prune) == UINT64_MAX);
}

static void a_row_on_a_fallback_prevents_the_seal(void **state)
{
    add(3, 5);
    offer_and_seal();
    row_release(&nth_member(3)->row);
    expect_abandoned();
}

static void a_row_that_reaches_a_fallback_during_the_wait_prevents_pruning(void **state)
{
    offer_and_seal();
    add(3, 5);
    expect_abandoned();
}

static void a_replica_that_has_lost_the_seal_prevents_pruning(void **state)
{
    offer_and_seal();
    row_release(&nth_member(2)->row);
    expect_abandoned();
}

static void a_silent_member_prevents_pruning(void **state)
{
    nth_member(3)->is_silent = true;
    offer_and_seal();
    expect_abandoned();
}

static void a_clock_that_has_not_passed_the_wait_prevents_pruning(void **state)
{
    offer_and_seal();
    nth_member(3)->lag_ms = 5000;
    expect_abandoned();
}

static void a_new_ring_prevents_pruning(void **state)
{
    offer_and_seal();
    prune_ring_set(w.prune, w.ring);
    expect_abandoned();
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_key_that_is_written_throughout_is_pruned_exactly),
        CASE(a_row_on_a_fallback_prevents_the_seal),
        CASE(a_row_that_reaches_a_fallback_during_the_wait_prevents_pruning),
        CASE(a_replica_that_has_lost_the_seal_prevents_pruning),
        CASE(a_silent_member_prevents_pruning),
        CASE(a_clock_that_has_not_passed_the_wait_prevents_pruning),
        CASE(a_new_ring_prevents_pruning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
