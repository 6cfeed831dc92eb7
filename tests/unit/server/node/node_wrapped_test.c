/* A node stores wrapped rows like any other, and shows clients only the visible row. */
#include "unit/server/node/node_support.h"

#include "model/pack.h"
#include "unit/mergeable.h"
#include "unit/server/node/node_reads.h"
#include "unit/wrapped.h"

#define NOW_HLC hlc_from_ms(WALL_MS)
#define VERSION (NOW_HLC - 10)

static void assert_old_value(const struct row *row)
{
    assert_int_equal(row->flags, 0);
    assert_int_equal(row->stamp.hlc, VERSION);
    assert_true(bytes_eq(blob_bytes(row->payload), bytes_str("old")));
}

static void a_direct_read_returns_the_visible_row(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2), user = client(&b);
    const struct msg_read whole = {0};
    assert_true(row_is_locked(&read_as(&b, peer, whole, locked_row("old", VERSION, NOW_HLC))->row));
    for (int wants_state = 0; wants_state < 2; wants_state++) {
        const struct msg_read_reply *reply = read_as(&b, user, (struct msg_read){.wants_state = wants_state},
                                                     locked_row("old", VERSION, NOW_HLC));
        assert_old_value(&reply->row);
        assert_true(reply->locked && reply->behind && reply->ballot.hlc == NOW_HLC);
    }
    const struct msg_read_reply *reply = read_as(&b, user, whole, unlocked_row("old", VERSION, NOW_HLC));
    assert_old_value(&reply->row);
    assert_false(reply->locked);
    assert_true(row_is_absent(&read_as(&b, user, whole, locked_row(NULL, 0, NOW_HLC))->row));
    bench_destroy(&b);
}

static void a_strict_put_learns_the_outer_stamp(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    const struct row *row =
        &read_as(&b, client(&b), (struct msg_read){.stamp_only = true}, locked_row("old", VERSION, NOW_HLC))
             ->row;
    assert_int_equal(row->stamp.hlc, NOW_HLC);
    assert_int_equal(row->flags, 0);
    assert_int_equal(row_check(row, VALUE_MAX_BYTES), KV_OK);
    bench_destroy(&b);
}

static const struct msg_response *get(struct bench *b, struct msg_request request, struct row owned)
{
    struct endpoint user = client(b);
    struct message m = message_of(b, MSG_REQUEST);
    m.request = request;
    m.request.op = OP_GET;
    m.request.key = bytes_str("k");
    say(b, user, &m);
    read_done(b, effect(b, EF_STORE_READ)->op, owned);
    return &sent(b, MSG_RESPONSE)->response;
}

static void plain_and_local_gets_return_the_visible_row(void **state)
{
    struct bench b;
    bench_member(&b, 1);
    for (int i = 0; i < 4; i++) {
        struct msg_request request = {.flags = i & 1 ? REQ_LOCAL : REQ_EXPLAIN, .wants_state = i & 2};
        const struct msg_response *response = get(&b, request, locked_row("old", VERSION, NOW_HLC));
        assert_old_value(&response->row);
        for (uint8_t k = 0; k < response->trace_count; k++)
            assert_int_not_equal(response->trace[k].stamp.hlc, NOW_HLC);
        response = get(&b, request, locked_row(NULL, 0, NOW_HLC));
        assert_int_equal(response->status, KV_E_NOT_FOUND);
        assert_true(row_is_absent(&response->row));
        struct row expired = {.kind = ROW_REGISTER, .stamp = {VERSION, 1}, .expires_hlc = VERSION + 1};
        response = get(&b, request, wrap_row(expired, &SOME_LOCK, NOW_HLC));
        assert_int_equal(response->status, KV_E_NOT_FOUND);
        assert_false(row_is_wrapped(&response->row));
    }
    bench_destroy(&b);
}

static void clients_cannot_write_wrapped_rows(void **state)
{
    struct bench b;
    bench_member(&b, 1);
    struct endpoint user = client(&b);
    struct message m = put_of(&b, "k", "v");
    row_release(&m.request.row);
    m.request.row = unlocked_row("old", VERSION, NOW_HLC);
    m.request.row.flags = ROW_WRAPPED;
    say(&b, user, &m);
    assert_int_equal(sent(&b, MSG_RESPONSE)->response.status, KV_E_INVALID);
    m = write_of(&b, "k", "v");
    row_release(&m.write.row);
    m.write.row = unlocked_row("old", VERSION, NOW_HLC);
    m.write.row.flags = ROW_WRAPPED;
    say(&b, user, &m);
    assert_int_equal(sent(&b, MSG_WRITE_ACK)->write_ack.status, KV_E_INVALID);
    bench_destroy(&b);
}

static struct packed_row notification_of(struct bench *b, struct endpoint from, struct row owned)
{
    struct message m = write_of(b, "k", "v");
    row_release(&m.write.row);
    m.write.row = row_ref(&owned);
    say(b, from, &m);
    written(b, effect(b, EF_STORE_WRITE)->op, KV_OK);
    if (row_is_guarded(&owned))
        read_done(b, effect(b, EF_STORE_READ)->op, row_ref(&owned));
    row_release(&owned);
    const struct msg_followed *change = &sent(b, MSG_FOLLOWED)->followed;
    assert_int_equal(change->ballots.len, FOLLOW_BALLOT_BYTES);
    assert_int_equal(be64_get(change->ballots.data), NOW_HLC);
    struct bytes rest = blob_bytes(change->pack);
    struct packed_row p;
    assert_int_equal(pack_take(&rest, &p), KV_OK);
    return p;
}

static void watchers_receive_the_visible_row_and_the_ballot(void **state)
{
    static uint8_t all[RING_PARTITIONS_MAX / 8];
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2), user = client(&b);
    struct message m = message_of(&b, MSG_FOLLOW);
    memset(all, 0xff, sizeof all);
    m.follow.step = FOLLOW_BEGIN;
    m.follow.partitions = bytes_of(all, b.node->ring->value.partitions / 8);
    say(&b, user, &m);
    step(&b, &(struct event){.type = EV_STORE_HAS, .has = {.op = effect(&b, EF_STORE_HAS)->op}});
    struct packed_row p = notification_of(&b, peer, locked_row("old", VERSION, NOW_HLC));
    assert_true(p.row.flags == 0 && p.row.stamp.hlc == VERSION && bytes_eq(p.payload, bytes_str("old")));
    p = notification_of(&b, peer, locked_row(NULL, 0, NOW_HLC));
    assert_true(p.row.flags == ROW_TOMBSTONE && p.row.stamp.hlc < VERSION);

    /* Without the ballot, a watcher would take a mergeable state for a write that has lost to the lock. */
    const struct causal_author author = {1, 1, VERSION, CAUSAL_STATE_MAX_BYTES, 0};
    const struct causal_op add = {.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .amount = 2};
    struct row none = row_absent(), stored = guarded_row(locked_row(NULL, 0, NOW_HLC));
    struct causal_outcome out;
    assert_int_equal(causal_apply(&none, NULL, &add, &author, &out), KV_OK);
    assert_int_equal(row_merge(&stored, &out.row, NULL), KV_OK);
    row_release(&out.row);
    assert_true(bytes_eq(notification_of(&b, peer, stored).payload, bytes_str("2")));
    bench_destroy(&b);
}

static void a_wrapped_row_may_hold_two_values(void **state)
{
    struct row row = {.kind = ROW_REGISTER, .flags = ROW_WRAPPED | ROW_LOCKED, .stamp = {1, 1}};
    row.raw_size = wrapped_max_bytes(100);
    row.payload = blob_create(row.raw_size);
    assert_int_equal(row_check(&row, 100), KV_OK);
    assert_int_equal(row_check(&row, 99), KV_E_TOO_LARGE);
    row_release(&row);
}

static void a_causal_write_sees_only_the_visible_row(void **state)
{
    struct bytes value = bytes_str("new");
    const struct causal_author author = {1, 1, NOW_HLC + 1, CAUSAL_STATE_MAX_BYTES, 0};
    const struct causal_op put = {.kind = ROW_CAUSAL, .verb = CAUSAL_PUT, .values = &value, .value_count = 1},
                           add = {.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .amount = 2};
    struct row present = unlocked_row("old", VERSION, NOW_HLC), absent = locked_row(NULL, 0, NOW_HLC);
    struct causal_outcome out;
    assert_int_equal(causal_apply(&present, NULL, &put, &author, &out), KV_OK);
    struct causal_state s;
    assert_int_equal(causal_decode(row_view_of(&out.row), &s), KV_OK);
    assert_true(s.reset.is_sibling && bytes_eq(s.reset.value, bytes_str("old")));
    causal_state_deinit(&s);
    row_release(&out.row);
    assert_int_equal(causal_apply(&present, NULL, &add, &author, &out), KV_E_WRONG_TYPE);
    assert_int_equal(causal_apply(&absent, NULL, &add, &author, &out), KV_OK);
    assert_int_equal(total_of(&out.row), 2);
    row_release(&out.row);
    row_release(&present);
    row_release(&absent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_direct_read_returns_the_visible_row),
        cmocka_unit_test(a_strict_put_learns_the_outer_stamp),
        cmocka_unit_test(plain_and_local_gets_return_the_visible_row),
        cmocka_unit_test(clients_cannot_write_wrapped_rows),
        cmocka_unit_test(watchers_receive_the_visible_row_and_the_ballot),
        cmocka_unit_test(a_wrapped_row_may_hold_two_values),
        cmocka_unit_test(a_causal_write_sees_only_the_visible_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
