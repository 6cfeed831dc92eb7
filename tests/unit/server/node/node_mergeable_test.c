/* What a node tells clients, members and watchers about its mergeable rows. */
#include "unit/server/node/node_support.h"

#include "model/pack.h"
#include "unit/mergeable.h"
#include "unit/server/node/node_reads.h"

static uint64_t now_hlc(const struct bench *b)
{
    return hlc_from_ms(b->now.wall_ms);
}

static void reads_are_flattened_for_clients_that_do_not_ask_for_the_state(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2), user = client(&b);
    const struct msg_read whole = {0}, version = {.stamp_only = true};
    assert_int_equal(total_of(&read_as(&b, peer, whole, counter_of(1, 10, 5))->row), 5);
    assert_int_equal(
        total_of(&read_as(&b, user, (struct msg_read){.wants_state = true}, counter_of(1, 10, 5))->row), 5);
    assert_flat_counter(&read_as(&b, user, whole, counter_of(1, 10, 5))->row, "5");
    struct row prunable = counter_of(1, 10, 5);
    prunable.flags |= ROW_PRUNABLE;
    const struct row *header = &read_as(&b, user, version, prunable)->row;
    assert_int_equal(header->kind, ROW_REGISTER);
    assert_int_equal(header->flags, 0);
    for (int i = 0; i < 2; i++) {
        const struct row *dead = &read_as(&b, user, i ? version : whole, deleted_counter_of(1, 10))->row;
        assert_flat_counter(dead, "");
        assert_int_equal(dead->flags, ROW_TOMBSTONE);
    }
    bench_destroy(&b);
}

static const struct msg_response *local_get(struct bench *b, struct endpoint from, bool wants_state,
                                            struct row owned)
{
    struct message m = message_of(b, MSG_REQUEST);
    m.request = (struct msg_request){
        .op = OP_GET, .flags = REQ_LOCAL, .wants_state = wants_state, .key = bytes_str("k")};
    say(b, from, &m);
    read_done(b, effect(b, EF_STORE_READ)->op, owned);
    return &sent(b, MSG_RESPONSE)->response;
}

static void a_local_get_returns_even_a_dead_state_on_request(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint user = client(&b);
    assert_flat_counter(&local_get(&b, user, false, counter_of(1, 10, 5))->row, "5");
    assert_flat_counter(&local_get(&b, user, false, deleted_counter_of(1, 10))->row, "");
    const struct msg_response *dead = local_get(&b, user, true, deleted_counter_of(1, 10));
    assert_int_equal(dead->status, KV_E_NOT_FOUND);
    assert_int_equal(total_of(&dead->row), 0);
    bench_destroy(&b);
}

static struct endpoint watch_all(struct bench *b)
{
    static uint8_t all[RING_PARTITIONS_MAX / 8];
    struct endpoint user = client(b);
    struct message m = message_of(b, MSG_FOLLOW);
    memset(all, 0xff, sizeof all);
    m.follow.step = FOLLOW_BEGIN;
    m.follow.partitions = m.follow.lists = bytes_of(all, b->node->ring->value.partitions / 8);
    say(b, user, &m);
    step(b, &(struct event){.type = EV_STORE_HAS, .has = {.op = effect(b, EF_STORE_HAS)->op}});
    assert_int_equal(sent(b, MSG_FOLLOWED)->followed.status, KV_OK);
    return user;
}

/* Returns the id of the read that follows the write, or 0 if there is none. */
static uint64_t write_row(struct bench *b, struct endpoint from, struct row owned)
{
    struct message m = write_of(b, "k", "v");
    row_release(&m.write.row);
    m.write.row = owned;
    say(b, from, &m);
    written(b, effect(b, EF_STORE_WRITE)->op, KV_OK);
    assert_true((effect(b, EF_STORE_READ) == NULL) != (sent(b, MSG_FOLLOWED) == NULL));
    return effect(b, EF_STORE_READ) ? effect(b, EF_STORE_READ)->op : 0;
}

static void assert_notified(struct bench *b, const char *value)
{
    const struct msg_followed *m = &sent(b, MSG_FOLLOWED)->followed;
    struct bytes rest = blob_bytes(m->pack);
    struct packed_row p;
    assert_int_equal(pack_take(&rest, &p), KV_OK);
    assert_int_equal(p.row.kind, ROW_REGISTER);
    assert_true(bytes_eq(p.payload, bytes_str(value)));
    assert_int_equal(m->merged, m->step == FOLLOW_CHANGES);
}

static void watchers_get_the_stored_row_and_not_the_operand(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2);
    watch_all(&b);
    assert_int_equal(write_row(&b, peer, plain_tombstone(now_hlc(&b))), 0);
    read_done(&b, write_row(&b, peer, counter_of(1, now_hlc(&b), 1)), counter_of(1, now_hlc(&b), 7));
    assert_notified(&b, "7");
    read_done(&b, write_row(&b, peer, plain_tombstone(now_hlc(&b))), counter_of(1, now_hlc(&b), 6));
    assert_notified(&b, "6");
    bench_destroy(&b);
}

static void an_overtaken_read_is_not_notified(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2);
    watch_all(&b);
    uint64_t first = write_row(&b, peer, counter_of(1, now_hlc(&b), 1));
    read_done(&b, write_row(&b, peer, counter_of(2, now_hlc(&b), 1)), counter_of(1, now_hlc(&b), 2));
    assert_notified(&b, "2");
    read_done(&b, first, counter_of(1, now_hlc(&b), 1));
    assert_null(sent(&b, MSG_FOLLOWED));
    bench_destroy(&b);
}

static void a_failed_read_makes_watchers_list_again(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2);
    watch_all(&b);
    uint64_t op = write_row(&b, peer, counter_of(1, now_hlc(&b), 1));
    step(&b, &(struct event){.type = EV_STORE_READ, .read = {.op = op, .status = KV_E_IO}});
    assert_int_equal(sent(&b, MSG_FOLLOWED)->followed.status, KV_E_AGAIN);
    bench_destroy(&b);
}

static void a_key_that_changed_during_its_first_listing_is_read_again(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2), user = watch_all(&b);
    struct message m = message_of(&b, MSG_FOLLOW);
    m.follow.step = FOLLOW_LIST;
    say(&b, user, &m);
    uint64_t listing = effect(&b, EF_STORE_ROWS)->op;
    assert_int_equal(write_row(&b, peer, plain_tombstone(now_hlc(&b))), 0);
    struct page_entry entry = {.key = bytes_str("k"), .row = counter_of(1, now_hlc(&b), 5)};
    step(&b, &(struct event){.type = EV_STORE_PAGE,
                             .page = {.op = listing, .done = true, .count = 1, .entries = &entry}});
    row_release(&entry.row);
    assert_notified(&b, "5");
    read_done(&b, effect(&b, EF_STORE_READ)->op, counter_of(1, now_hlc(&b), 4));
    assert_notified(&b, "4");
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_are_flattened_for_clients_that_do_not_ask_for_the_state),
        cmocka_unit_test(a_local_get_returns_even_a_dead_state_on_request),
        cmocka_unit_test(watchers_get_the_stored_row_and_not_the_operand),
        cmocka_unit_test(an_overtaken_read_is_not_notified),
        cmocka_unit_test(a_failed_read_makes_watchers_list_again),
        cmocka_unit_test(a_key_that_changed_during_its_first_listing_is_read_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
