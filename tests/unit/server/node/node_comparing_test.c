/* Anti-entropy inside a node: which members may ask, what reaches the store, what an operator is told. */
#include "server/acceptor/internal.h"
#include "unit/server/node/node_support.h"

#include "model/key.h"
#include "model/pack.h"
#include "server/repair/digest.h"
#include "server/repair/entropy_internal.h"

static uint32_t shared_with(struct bench *b, uint32_t i)
{
    const struct ring *r = node_ring(b->node);
    for (uint32_t p = 0;; p++)
        if (ring_is_home(r, p, 1) && ring_is_home(r, p, i))
            return p;
}

static void tree(struct bench *b, uint64_t op, uint32_t partition, const uint64_t *leaves)
{
    struct event e = {.type = EV_STORE_TREE, .tree = {op, KV_OK, partition, false, leaves}};
    step(b, &e);
}

static void a_member_is_told_where_we_differ(void **state)
{
    struct bench b;
    uint64_t leaves[TREE_LEAVES] = {[3] = 77};
    bench_member(&b, 3);
    struct endpoint at = member(&b, 2);
    struct partition_root root = {shared_with(&b, 2), 1};
    struct message m = message_of(&b, MSG_ROOTS);
    m.roots = (struct msg_roots){.count = 1, .roots = &root};
    say(&b, at, &m);
    const struct effect *f = effect(&b, EF_STORE_TREE);
    assert_non_null(f);
    assert_int_equal(f->tree.partition, root.partition);
    assert_int_equal(f->tree.partitions, 64);
    assert_false(f->tree.rehash);
    tree(&b, f->op, root.partition, leaves);
    const struct message *answer = sent_to(&b, MSG_LEAVES, at);
    assert_non_null(answer);
    assert_int_equal(answer->leaves.status, KV_OK);
    assert_int_equal(answer->leaves.count, 1);
    assert_int_equal(answer->leaves.partitions[0].filled, 1 << 3);
    bench_destroy(&b);
}

/* Whether the answer to a member's ROOTS says that this node lacks rows. */
static bool lacks(struct bench *b, uint32_t i)
{
    static const uint64_t leaves[TREE_LEAVES];
    struct endpoint at = member(b, i);
    struct partition_root root = {shared_with(b, i), 1};
    struct message m = message_of(b, MSG_ROOTS);
    m.roots = (struct msg_roots){.count = 1, .roots = &root};
    say(b, at, &m);
    tree(b, effect(b, EF_STORE_TREE)->op, root.partition, leaves);
    return sent_to(b, MSG_LEAVES, at)->leaves.lacks;
}

/* What the asker keeps for this node may be what the asker has lost: then both would wait for ever. */
static void a_member_hears_that_rows_are_on_their_way_from_others(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    peer_up(&b, 2);
    peer_up_keeping(&b, 3, 7);
    assert_true(lacks(&b, 2));
    assert_false(lacks(&b, 3));
    struct message m = member_welcome(&b, 3);
    say(&b, to_peer(3), &m);
    assert_false(lacks(&b, 2));
    bench_destroy(&b);
}

static void a_repaired_row_below_a_promise_is_stored_but_not_vouched_for(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint at = member(&b, 2);
    struct bytes key = bytes_str("key");
    uint64_t hlc = hlc_from_ms(b.now.wall_ms);
    b.node->acceptor->promises.before =
        (struct stamp){hlc, UINT64_MAX}; /* after a restart it does not know which it gave */
    assert_false(
        promise_waits(b.node->acceptor, ACCEPTOR_STEP(b.node), key_token(key), (struct stamp){hlc, 1}));
    struct page_entry row = {
        .key = key,
        .row = {.kind = ROW_REGISTER, .flags = ROW_UPDATED, .raw_size = 1, .stamp = {hlc - 1, 9}}};
    row.row.payload = blob_copy(bytes_str("1"));
    struct message m = message_of(&b, MSG_MERGE);
    m.merge = (struct msg_merge){.began_hlc = hlc, .pack = pack_rows(&row, 1)};
    say(&b, at, &m);
    assert_non_null(effect(&b, EF_STORE_MERGE));
    assert_false(
        acceptor_vouch(b.node->acceptor, ACCEPTOR_STEP(b.node), key_token(key), &row.row, b.now.mono_us));
    row_release(&row.row);
    bench_destroy(&b);
}

static void under_another_ring_nothing_is_compared(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint at = member(&b, 2);
    struct message m = message_of(&b, MSG_ROOTS);
    m.ring_epoch = 0;
    say(&b, at, &m);
    assert_int_equal(sent_to(&b, MSG_LEAVES, at)->leaves.status, KV_E_WRONG_RING);
    bench_destroy(&b);
}

static void a_client_has_no_business_with_it(void **state)
{
    static const enum message_type types[] = {MSG_ROOTS, MSG_COMPARE, MSG_MERGE, MSG_LEAVES};
    struct bench b;
    bench_member(&b, 3);
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        struct endpoint at = client(&b);
        struct message m = message_of(&b, types[i]);
        say(&b, at, &m);
        assert_int_equal(sent_to(&b, MSG_REFUSED, at)->refused.status, KV_E_NOT_PERMITTED);
    }
    bench_destroy(&b);
}

static void an_operator_orders_a_repair(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint at = client(&b);
    struct message m = message_of(&b, MSG_REPAIR);
    say(&b, at, &m);
    assert_int_equal(sent_to(&b, MSG_REPAIR_REPLY, at)->repair_reply.status, KV_E_UNAVAILABLE); /* alone */
    peer_up(&b, 2);
    peer_up(&b, 3);
    m = message_of(&b, MSG_REPAIR);
    say(&b, at, &m);
    const struct message *reply = sent_to(&b, MSG_REPAIR_REPLY, at);
    assert_int_equal(reply->repair_reply.status, KV_OK);
    assert_int_equal(reply->repair_reply.partitions, 64);
    assert_int_equal(reply->repair_reply.peers, 2);
    tick_at(&b, b.now.mono_us);
    const struct effect *f = effect(&b, EF_STORE_TREE);
    assert_non_null(f);
    assert_true(f->tree.rehash);
    assert_int_equal(id_owner(f->op), ID_ENTROPY);
    bench_destroy(&b);
}

/* How much is taken over at a time, so long after the last request. */
static uint32_t page_bytes_after(uint64_t us)
{
    struct bench b;
    bench_member(&b, 3);
    peer_up(&b, 2);
    peer_up(&b, 3);
    struct endpoint at = member(&b, 2);
    struct message write = write_of(&b, "k", "v");
    say(&b, at, &write);
    written(&b, effect(&b, EF_STORE_WRITE)->op, KV_OK);
    tick_at(&b, b.now.mono_us + us);
    struct message repair = message_of(&b, MSG_REPAIR); /* something is due */
    say(&b, client(&b), &repair);
    tick_at(&b, b.now.mono_us);
    uint32_t bytes = takeover_page_bytes(b.node->entropy);
    bench_destroy(&b);
    return bytes;
}

static void between_two_requests_it_yields_as_well(void **state)
{
    assert_int_equal(page_bytes_after(100000), TAKEOVER_BUSY_PAGE_BYTES);
    assert_int_equal(page_bytes_after(600000), ENTROPY_PAGE_BYTES);
}

static void before_there_is_a_ring_there_is_nothing_to_repair(void **state)
{
    struct bench b;
    bench_founder(&b, 3);
    struct endpoint at = client(&b);
    struct message m = message_of(&b, MSG_REPAIR);
    say(&b, at, &m);
    assert_int_equal(sent_to(&b, MSG_REPAIR_REPLY, at)->repair_reply.status, KV_E_UNAVAILABLE);
    bench_destroy(&b);
}

static uint64_t first_us(uint64_t round_us)
{
    struct bench b;
    struct node_config *c = bench_config(2);
    c->ring = bench_ring(2);
    c->repair_round_us = round_us;
    bench_start(&b, c);
    peer_up(&b, 2);
    uint64_t at = comparing_deadline_us(b.node);
    bench_destroy(&b);
    return at;
}

static void rounds_can_be_switched_off(void **state)
{
    assert_true(first_us(UINT64_MAX) == UINT64_MAX);
    assert_in_range(first_us(0), ENTROPY_RETURN_US, 2 * ENTROPY_RETURN_US);
    assert_in_range(first_us(1000000), ENTROPY_RETURN_US, 2 * ENTROPY_RETURN_US);
}

static void who_stops_begins_nothing(void **state)
{
    struct bench b;
    bench_member(&b, 2);
    peer_up(&b, 2);
    assert_true(comparing_deadline_us(b.node) != UINT64_MAX);
    struct event stop = {.type = EV_STOP};
    step(&b, &stop);
    assert_true(comparing_deadline_us(b.node) == UINT64_MAX);
    bench_destroy(&b);
}

static void a_hinted_row_below_a_promise_is_stored_but_not_vouched_for(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    uint64_t hlc = hlc_from_ms(b.now.wall_ms);
    b.node->acceptor->promises.before = (struct stamp){hlc, UINT64_MAX};
    assert_false(promise_waits(b.node->acceptor, ACCEPTOR_STEP(b.node), key_token(bytes_str("k")),
                               (struct stamp){hlc, 1}));
    struct message m = write_of(&b, "k", "v");
    m.write.flags = WRITE_HANDOFF;
    m.write.row.flags = ROW_ROUND_FLAGS;
    m.write.row.stamp.hlc = hlc - 1;
    struct row row = m.write.row;
    row.payload = NULL;
    say(&b, member(&b, 3), &m);
    assert_non_null(effect(&b, EF_STORE_WRITE));
    assert_false(acceptor_vouch(b.node->acceptor, ACCEPTOR_STEP(b.node), key_token(bytes_str("k")), &row,
                                b.now.mono_us));
    bench_destroy(&b);
}

static void a_prepare_does_not_hold_back_the_repair_of_a_lost_key(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint at = member(&b, 2);
    uint64_t hlc = hlc_from_ms(b.now.wall_ms);
    b.node->acceptor->promises.before = (struct stamp){0};
    gaps_add(&b.node->damaged.gaps, (struct token_run){0, UINT64_MAX});
    struct message m = message_of(&b, MSG_READ);
    m.read = (struct msg_read){.key = bytes_str("k"), .promise = {hlc, 1}};
    say(&b, at, &m);
    assert_non_null(sent(&b, MSG_READ_REPLY));
    assert_int_equal(sent(&b, MSG_READ_REPLY)->read_reply.status, KV_E_CORRUPT);
    struct page_entry row = {.key = bytes_str("k"),
                             .row = {.kind = ROW_REGISTER, .flags = ROW_ROUND_FLAGS, .stamp = {hlc - 1, 9}}};
    m = message_of(&b, MSG_MERGE);
    m.merge = (struct msg_merge){.began_hlc = hlc, .pack = pack_rows(&row, 1)};
    say(&b, at, &m);
    assert_non_null(effect(&b, EF_STORE_MERGE));
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_is_told_where_we_differ),
        cmocka_unit_test(a_member_hears_that_rows_are_on_their_way_from_others),
        cmocka_unit_test(a_repaired_row_below_a_promise_is_stored_but_not_vouched_for),
        cmocka_unit_test(under_another_ring_nothing_is_compared),
        cmocka_unit_test(a_client_has_no_business_with_it),
        cmocka_unit_test(an_operator_orders_a_repair),
        cmocka_unit_test(between_two_requests_it_yields_as_well),
        cmocka_unit_test(before_there_is_a_ring_there_is_nothing_to_repair),
        cmocka_unit_test(rounds_can_be_switched_off),
        cmocka_unit_test(who_stops_begins_nothing),
        cmocka_unit_test(a_hinted_row_below_a_promise_is_stored_but_not_vouched_for),
        cmocka_unit_test(a_prepare_does_not_hold_back_the_repair_of_a_lost_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
