/* The relay of member 1 in "eu", whose writes go to the members 4 to 6 in "us". */
#include "unit/sites.h"

#include "server/coord/relay/relay.h"
#include "model/pack.h"

#define SECOND_US UINT64_C(1000000)
#define START_MS  UINT64_C(1700000000000)

struct batch {
    uint64_t id, began_hlc;
    uint32_t receiver, rows;
    size_t bytes;
};

static struct fixture {
    struct relay *relay;
    struct ring *ring;
    struct outbox out;
    struct step at;
    struct batch sent[2048];
    uint32_t sent_count, answered;
} f;

static void collect(void)
{
    for (uint32_t i = 0; i < f.out.count; i++) {
        const struct message *m = &f.out.effects[i].send.message;
        struct bytes rest = blob_bytes(m->merge.pack);
        struct batch b = {m->id, m->merge.began_hlc, f.out.effects[i].send.to.peer, 0, rest.len};
        for (struct packed_row row; rest.len; b.rows++)
            assert_int_equal(pack_take(&rest, &row), KV_OK);
        assert_true(m->type == MSG_RELAY && b.receiver > 3 && f.sent_count < 2048);
        f.sent[f.sent_count++] = b;
    }
    outbox_reset(&f.out);
    relay_check(f.relay);
}

static void set_time(uint64_t mono_us)
{
    f.at.now.mono_us = mono_us;
    f.at.said = f.at.hlc = hlc_from_ms(START_MS + mono_us / 1000);
}

static void wait_us(uint64_t us)
{
    uint64_t end_us = f.at.now.mono_us + us;
    for (uint64_t due_us; (due_us = relay_deadline_us(f.relay)) <= end_us;) {
        set_time(due_us > f.at.now.mono_us ? due_us : f.at.now.mono_us);
        relay_tick(f.relay, &f.at);
        collect();
    }
    set_time(end_us);
}

static void set_link(bool up)
{
    for (uint32_t id = 4; id <= 6; id++)
        relay_peer_set(f.relay, f.at.now, id, up);
}

static void adopt(const char *factors)
{
    struct ring *old = f.ring;
    f.ring = sites_ring((struct sites){.epoch = 1, .eu = 3, .us = 3, .factors = factors});
    relay_ring_set(f.relay, f.ring);
    if (old)
        ring_destroy(old);
}

static void add_aged(uint32_t count, uint32_t bytes, uint64_t age_ms)
{
    struct row row = {
        .kind = ROW_REGISTER, .raw_size = bytes, .stamp = {f.at.hlc, 1}, .payload = blob_create(bytes)};
    memset(row.payload->data, 'v', bytes);
    for (uint32_t i = 0; i < count; i++) {
        relay_add(f.relay, &f.at, bytes_str("a-key-of-16-byte"), &row, f.at.hlc - hlc_from_ms(age_ms));
        if (f.out.count)
            collect();
    }
    row_release(&row);
}

static void add(uint32_t count, uint32_t bytes)
{
    add_aged(count, bytes, 0);
}

static void answer_next(int status)
{
    const struct batch *b = &f.sent[f.answered++];
    relay_answer(
        f.relay, &f.at,
        &(struct message){.type = MSG_RELAYED, .id = b->id, .from = b->receiver, .merged = {status}});
    collect();
}

static struct relay_link us(void)
{
    return relay_link(f.relay, ring_datacenter_of(f.ring, 4));
}

static void deliver_all(void)
{
    for (wait_us(RELAY_LINGER_US); f.answered < f.sent_count;)
        answer_next(KV_OK);
    assert_int_equal(us().queued + us().queued_bytes + us().queued_since_ms, 0);
}

static int set_up(void **state)
{
    f = (struct fixture){.at.out = &f.out};
    set_time(SECOND_US);
    assert_int_equal(outbox_init(&f.out), KV_OK);
    assert_int_equal(relay_create(1, ROW_AGE_MAX_MS, &f.relay), KV_OK);
    adopt("eu=3,us=3");
    set_link(true);
    return 0;
}

static int tear_down(void **state)
{
    relay_destroy(f.relay);
    ring_destroy(f.ring);
    outbox_deinit(&f.out);
    return 0;
}

static void rows_share_a_batch_that_is_as_old_as_the_oldest(void **state)
{
    uint64_t began_hlc = f.at.hlc - hlc_from_ms(500);
    add(2, 1000);
    add_aged(1, 1000, 500);
    assert_int_equal(f.sent_count, 0);
    deliver_all();
    assert_true(f.sent_count == 1 && f.sent[0].rows == 3 && f.sent[0].began_hlc == began_hlc);
    assert_true(f.sent[0].bytes < 3 * 1060 && us().delivered == 3);
    assert_int_equal(relay_deadline_us(f.relay), UINT64_MAX);
}

static void a_lost_receiver_is_replaced_at_once(void **state)
{
    add(1, 10);
    wait_us(RELAY_LINGER_US);
    relay_peer_set(f.relay, f.at.now, f.sent[0].receiver, false);
    wait_us(0);
    assert_true(f.sent_count == 2 && f.sent[1].receiver != f.sent[0].receiver);
    deliver_all();
    assert_int_equal(us().delivered, 1);
}

static void a_silent_receiver_is_replaced_after_a_while(void **state)
{
    add(1, 10);
    wait_us(RELAY_ANSWER_US);
    assert_int_equal(f.sent_count, 1);
    wait_us(2 * SECOND_US);
    assert_true(f.sent_count == 2 && f.sent[1].receiver != f.sent[0].receiver);
}

static void after_a_refusal_one_batch_probes_the_link(void **state)
{
    add(1, 10);
    wait_us(RELAY_LINGER_US);
    answer_next(KV_E_UNAVAILABLE);
    add(200, 1000);
    wait_us(SECOND_US);
    assert_int_equal(f.sent_count, 2);
    assert_false(relay_delivering(f.relay));
    deliver_all();
    assert_true(us().delivered == 201 && us().missing_since_ms == 0);
}

static void a_slow_link_fills_only_the_window(void **state)
{
    size_t bytes = 0;
    add(10000, 1000);
    assert_int_equal(f.sent_count, 1);
    answer_next(KV_OK);
    for (uint32_t i = 1; i < f.sent_count; i++)
        bytes += f.sent[i].bytes;
    assert_in_range(bytes, RELAY_WINDOW_BYTES, RELAY_WINDOW_BYTES + RELAY_BATCH_BYTES);
    deliver_all();
    assert_int_equal(us().delivered, 10000);
}

static void after_an_outage_one_batch_probes_the_connection(void **state)
{
    add(1, 10);
    deliver_all();
    set_link(false);
    add(1000, 1000);
    set_link(true);
    wait_us(SECOND_US);
    assert_int_equal(f.sent_count, 2);
    deliver_all();
}

static void a_full_queue_drops_the_oldest_rows_and_remembers_it(void **state)
{
    uint64_t first_ms = hlc_to_ms(f.at.hlc);
    set_link(false);
    add(10, 1u << 20);
    wait_us(SECOND_US);
    add(31, 1u << 20);
    assert_true(us().queued_bytes <= RELAY_QUEUE_MAX_BYTES && us().dropped == 10);
    assert_true(us().missing_since_ms == first_ms && us().queued_since_ms == first_ms + 1000);
    add(1, RELAY_QUEUE_MAX_BYTES + 1);
    assert_true(us().queued == 1 && us().dropped == 41);
}

static void old_rows_are_never_sent(void **state)
{
    add_aged(1, 10, ROW_AGE_MAX_MS - 1000);
    assert_true(us().dropped == 1 && us().queued == 0);
    set_link(false);
    add(100, 1000);
    set_time(f.at.now.mono_us + ROW_AGE_MAX_MS * UINT64_C(1000)); /* The process was paused. */
    wait_us(SECOND_US);
    set_link(true);
    wait_us(SECOND_US);
    assert_true(f.sent_count == 0 && us().dropped == 101 && us().queued == 0);
}

static void rows_do_not_age_while_the_link_is_down(void **state)
{
    set_link(false);
    add(100, 1000);
    wait_us(600 * SECOND_US);
    set_link(true);
    deliver_all();
    assert_int_equal(us().delivered, 100);
    assert_in_range(f.sent[0].began_hlc, f.at.hlc - hlc_from_ms(ROW_AGE_MAX_MS / 2),
                    relay_renewed_hlc(f.relay));
}

static void rows_expire_if_a_reachable_site_never_takes_them(void **state)
{
    add(100, 1000);
    wait_us(ROW_AGE_MAX_MS * UINT64_C(1000));
    assert_true(us().dropped == 100 && relay_renewed_hlc(f.relay) == 0);
}

static void a_loss_counts_until_an_undisturbed_repair(void **state)
{
    set_link(false);
    relay_doubt(f.relay, f.at.now, START_MS);
    wait_us(10 * SECOND_US);
    assert_false(relay_take_repair(f.relay, f.at.now));
    set_link(true);
    assert_true(relay_take_repair(f.relay, f.at.now));
    assert_false(relay_take_repair(f.relay, f.at.now));
    relay_peer_set(f.relay, f.at.now, 4, false);
    relay_repaired(f.relay, f.at.now.mono_us);
    assert_int_equal(us().missing_since_ms, START_MS);
    wait_us(RELAY_CALM_US);
    assert_true(relay_take_repair(f.relay, f.at.now));
    relay_repaired(f.relay, f.at.now.mono_us - 1);
    assert_int_equal(us().missing_since_ms, START_MS);
    relay_repaired(f.relay, f.at.now.mono_us);
    assert_int_equal(us().missing_since_ms, 0);
}

static void the_queue_follows_its_data_centre_through_rings(void **state)
{
    add(3, 10);
    adopt("us=3,eu=3");
    deliver_all();
    assert_int_equal(us().delivered, 3);
    add(1, 10);
    adopt("eu=3,us=0");
    add(1, 10);
    assert_true(us().queued == 0 && us().missing_since_ms == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rows_share_a_batch_that_is_as_old_as_the_oldest, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lost_receiver_is_replaced_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_silent_receiver_is_replaced_after_a_while, set_up, tear_down),
        cmocka_unit_test_setup_teardown(after_a_refusal_one_batch_probes_the_link, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_slow_link_fills_only_the_window, set_up, tear_down),
        cmocka_unit_test_setup_teardown(after_an_outage_one_batch_probes_the_connection, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_queue_drops_the_oldest_rows_and_remembers_it, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(old_rows_are_never_sent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rows_do_not_age_while_the_link_is_down, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rows_expire_if_a_reachable_site_never_takes_them, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_loss_counts_until_an_undisturbed_repair, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_queue_follows_its_data_centre_through_rings, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
