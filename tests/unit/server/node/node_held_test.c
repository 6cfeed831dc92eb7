/* Prepares and accepts that wait for the disk, on a node that receives large values. */
#include "server/acceptor/internal.h"
#include "unit/server/node/node_support.h"

static const char *large_text(void)
{
    static char text[TRANSFER_LARGE_BYTES + 1];
    return memset(text, 'x', TRANSFER_LARGE_BYTES);
}

/* A put of a reserved key would delay no prepare, so this writes the row of a round. */
static uint64_t begin_write(struct bench *b, struct endpoint from, const char *key, const char *value)
{
    struct message m = write_of(b, key, value);
    m.write.flags = WRITE_HANDOFF;
    m.write.row.flags = ROW_ROUND_FLAGS;
    say(b, from, &m);
    return effect(b, EF_STORE_WRITE)->op;
}

static void prepare(struct bench *b, struct endpoint from, const char *key)
{
    struct message m = message_of(b, MSG_READ);
    m.read = (struct msg_read){.key = bytes_str(key), .promise = {hlc_add_ms(hlc_now(b->node), 20000), 1}};
    say(b, from, &m);
}

/* Returns the proposer's connection. Its prepare of "k" waits for `*op`, which writes the value to that key. */
static struct endpoint hold_prepare(struct bench *b, const char *value, uint64_t *op)
{
    bench_member(b, 3);
    b->node->acceptor->promises.until = hlc_add_ms(hlc_now(b->node), 60000);
    struct endpoint from = member(b, 2);
    prepare(b, from, "first"); /* A node tracks its writes from its first prepare on. */
    step(b, &(struct event){.type = EV_RECEIVING, .receiving = {from, RECEIVING_BYTES}});
    *op = begin_write(b, from, "k", value);
    prepare(b, from, "k");
    assert_int_equal(b->node->acceptor->held.count, 1);
    return from;
}

static void receive_for(struct bench *b, struct endpoint from, uint64_t us)
{
    for (uint64_t end_us = b->now.mono_us + us; b->now.mono_us < end_us;) {
        tick_at(b, b->now.mono_us + TRANSFER_REPORT_US);
        step(b, &(struct event){.type = EV_RECEIVING, .receiving = {from, RECEIVING_BYTES}});
    }
    assert_true(transfers_active(b->node));
}

/* The proposer gets progress reports, so only a refusal makes it begin anew. */
static void later_transfers_do_not_keep_an_overdue_prepare(void **state)
{
    struct bench b;
    uint64_t op;
    struct endpoint from = hold_prepare(&b, "small", &op);
    begin_write(&b, from, "other", large_text());
    begin_write(&b, from, "k", "next");
    receive_for(&b, from, HELD_MAX_US + 1);
    written(&b, op, KV_OK);
    assert_int_equal(b.node->acceptor->held.count, 0);
    assert_non_null(sent_to(&b, MSG_READ_REPLY, from));
    assert_int_equal(sent(&b, MSG_READ_REPLY)->read_reply.status, KV_E_AGAIN);
    bench_destroy(&b);
}

static void a_prepare_outlasts_the_large_row_before_it(void **state)
{
    struct bench b;
    uint64_t op;
    struct endpoint from = hold_prepare(&b, large_text(), &op);
    receive_for(&b, from, 2 * HELD_MAX_US);
    written(&b, op, KV_OK);
    assert_int_equal(b.node->acceptor->held.count, 0);
    assert_null(sent(&b, MSG_READ_REPLY));
    assert_non_null(effect(&b, EF_STORE_READ));
    bench_destroy(&b);
}

static void the_age_counts_from_the_end_of_that_row(void **state)
{
    struct bench b;
    uint64_t op;
    struct endpoint from = hold_prepare(&b, large_text(), &op);
    for (uint32_t held = 2; held-- > 0;) {
        uint64_t next = begin_write(&b, from, "k", large_text());
        receive_for(&b, from, HELD_MAX_US + 1);
        written(&b, op, KV_OK);
        assert_int_equal(b.node->acceptor->held.count, held);
        op = next;
    }
    bench_destroy(&b);
}

/* The accept waits until the bound on the promised ballots is on disk. */
static void hold_accept(struct bench *b, struct endpoint from, uint32_t bytes)
{
    step(b, &(struct event){.type = EV_RECEIVING, .receiving = {from, RECEIVING_BYTES}});
    struct message m = write_of(b, "k", "v");
    struct row *row = &m.write.row;
    blob_unref(row->payload);
    row->payload = blob_create(bytes);
    memset(row->payload->data, 'x', bytes);
    row->raw_size = bytes;
    row->flags |= ROW_UPDATED;
    row->stamp.hlc = hlc_add_ms(hlc_now(b->node), 100);
    uint32_t held = b->node->acceptor->held.count;
    say(b, from, &m);
    assert_int_equal(b->node->acceptor->held.count, held + 1);
}

static void a_node_refuses_no_accept_for_which_it_had_room(void **state)
{
    struct bench b;
    const uint32_t bytes = 8u << 20;
    bench_member(&b, 3);
    struct endpoint from = member(&b, 2);
    while (node_has_room(b.node, true, 0, bytes))
        hold_accept(&b, from, bytes);
    assert_int_equal(b.node->acceptor->held.bytes, 2 * TRANSFERS_DISK_BYTES);
    bench_destroy(&b);
}

static void a_held_accept_is_reported_until_the_disk_has_stalled(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint from = member(&b, 2);
    hold_accept(&b, from, TRANSFER_LARGE_BYTES);
    uint64_t reported_us = 0;
    for (uint64_t us = 0; us < 4000000; us += TRANSFER_REPORT_US) {
        tick_at(&b, b.now.mono_us + TRANSFER_REPORT_US);
        reported_us = sent_to(&b, MSG_RING, from) ? us : reported_us;
    }
    assert_in_range(reported_us, 1500000, 2500000);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(later_transfers_do_not_keep_an_overdue_prepare),
        cmocka_unit_test(a_prepare_outlasts_the_large_row_before_it),
        cmocka_unit_test(the_age_counts_from_the_end_of_that_row),
        cmocka_unit_test(a_node_refuses_no_accept_for_which_it_had_room),
        cmocka_unit_test(a_held_accept_is_reported_until_the_disk_has_stalled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
