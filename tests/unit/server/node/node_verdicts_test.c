/* How a node obtains and passes on the verdicts of its acceptor. */
#include "server/acceptor/internal.h"
#include "unit/server/node/node_support.h"

#include "unit/mergeable.h"
#include "unit/wrapped.h"

#define SOON_HLC (hlc_from_ms(WALL_MS + HLC_RESERVE_MS) + 10)

static void begin(struct bench *b)
{
    bench_member(b, 3);
}

/* The rejections of the test are durable at once. */
static void begin_open(struct bench *b)
{
    begin(b);
    b->node->acceptor->floors.record = FLOORS_OPEN;
    b->node->acceptor->floors.close_us = UINT64_MAX;
    b->node->acceptor->promises.until = hlc_add_ms(SOON_HLC, 1000);
}

/* Offers a put to a replica whose store holds `stored`. The write completes before the read. */
static enum put_verdict offer(struct bench *b, uint64_t hlc, struct row stored)
{
    struct endpoint from = client(b);
    struct message m = write_of(b, "k", "v");
    m.write.row.stamp = (struct stamp){hlc, 1};
    m.write.offer = true;
    say(b, from, &m);
    uint64_t op = effect(b, EF_STORE_READ)->op;
    assert_true(effect(b, EF_STORE_READ)->read.with_write);
    written(b, op, KV_OK);
    assert_null(sent(b, MSG_WRITE_ACK));
    step(b, &(struct event){.type = EV_STORE_READ, .read = {.op = op, .row = stored}});
    row_release(&stored);
    assert_int_equal(sent(b, MSG_WRITE_ACK)->write_ack.status, KV_OK);
    return sent(b, MSG_WRITE_ACK)->write_ack.verdict;
}

static void a_newer_row_or_a_lock_rejects_a_put(void **state)
{
    struct bench b;
    begin_open(&b);
    assert_int_equal(offer(&b, SOON_HLC, visible_row("old", 5)), PUT_IN_ORDER);
    assert_int_equal(offer(&b, SOON_HLC + 1, visible_row("new", SOON_HLC + 2)), PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC + 3, guarded_row(unlocked_row("old", 5, SOON_HLC + 4))),
                     PUT_REJECTED);
    assert_int_equal(offer(&b, SOON_HLC + 5, guarded_row(locked_row("old", 5, 10))), PUT_REJECTED);
    bench_destroy(&b);
}

/* Returns whether the node advises a strict put with this W to skip its offer. */
static bool advises_round(uint8_t w)
{
    struct bench b;
    bench_member(&b, 3);
    peer_up(&b, 2);
    peer_up(&b, 3);
    b.node->out = &b.out;
    acceptor_ring_set(b.node->acceptor, ACCEPTOR_STEP(b.node), b.node->self);
    struct endpoint from = client(&b);
    struct message m = message_of(&b, MSG_REQUEST);
    m.request = (struct msg_request){.op = OP_STAMP,
                                     .flags = REQ_STRICT | REQ_OFFER,
                                     .r = 1,
                                     .w = w,
                                     .timeout_us = 1000000,
                                     .key = bytes_str("k")};
    say(&b, from, &m);
    struct event read = {.type = EV_STORE_READ,
                         .read = {.op = effect(&b, EF_STORE_READ)->op, .row = row_absent()}};
    step(&b, &read);
    bool advises = sent(&b, MSG_RESPONSE)->response.verdict == PUT_UNKNOWN;
    bench_destroy(&b);
    return advises;
}

static void a_put_that_needs_more_than_a_majority_is_always_offered(void **state)
{
    assert_true(advises_round(2));
    assert_false(advises_round(3));
}

/* Returns whether a counter that arrives during a round makes the node refuse that round's accept. */
static bool state_preempts_round(bool is_locked)
{
    struct bench b;
    struct row locked = guarded_row(locked_row(NULL, 0, 10));
    struct msg_write accept = {.key = bytes_str("k"), .row = guarded_row(visible_row("v", SOON_HLC))};
    begin_open(&b);
    b.node->out = &b.out;
    b.node->lock_sweep.mark = LOCK_MARK_STORED;
    if (is_locked)
        lock_sweep_note(b.node, accept.key, &locked, blob_bytes(locked.payload));
    struct msg_read prepare = {.key = accept.key, .promise = accept.row.stamp};
    assert_int_equal(acceptor_prepare(b.node->acceptor, ACCEPTOR_STEP(b.node), &prepare), KV_OK);
    struct endpoint from = to_conn(++b.next_conn);
    struct message hello = member_hello(&b, 2), m = write_of(&b, "k", "v");
    say(&b, from, &hello);
    row_release(&m.write.row);
    m.write.row = counter_of(2, SOON_HLC + 1, 1);
    say(&b, from, &m);
    assert_non_null(effect(&b, EF_STORE_WRITE));
    b.node->out = &b.out;
    bool preempts = acceptor_admit(b.node->acceptor, ACCEPTOR_STEP(b.node), &accept) == KV_E_AGAIN;
    row_release(&locked);
    row_release(&accept.row);
    bench_destroy(&b);
    return preempts;
}

static void the_acceptor_learns_of_the_locks_in_the_store(void **state)
{
    assert_true(state_preempts_round(false));
    assert_false(state_preempts_round(true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newer_row_or_a_lock_rejects_a_put),
        cmocka_unit_test(a_put_that_needs_more_than_a_majority_is_always_offered),
        cmocka_unit_test(the_acceptor_learns_of_the_locks_in_the_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
