/* Prepares, accepts and repair, and what of them outlasts a crash. The cases use only the acceptor's interface. */
#include "model/pack.h"
#include "unit/server/acceptor/acceptor_support.h"

#define OTHER     bytes_str("other") /* It lies in another partition than KEY. */
#define SECOND_US UINT64_C(1000000)

static void a_promise_refuses_the_lower_ballots_of_its_key(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_OK);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_E_AGAIN);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC - 1), KV_E_AGAIN);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC - 1), KV_E_AGAIN);
    assert_int_equal(rig_accept(&r, OTHER, SOON_HLC - 1), KV_OK);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC), KV_OK);
    assert_true(rig_vouches(&r, KEY, round_row(SOON_HLC)));
    assert_int_equal(acceptor_status(r.a).highest_hlc, SOON_HLC);
    rig_destroy(&r);
}

static void an_accept_without_a_prepare_is_a_promise_too(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC), KV_OK);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC - 1), KV_E_AGAIN);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_E_AGAIN);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 1), KV_OK);
    rig_destroy(&r);
}

static void a_proposer_skips_its_prepare_only_while_nothing_intervenes(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC), KV_OK);
    assert_true(acceptor_is_last(r.a, &r.at, TOKEN, BALLOT(SOON_HLC)));
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 1), KV_OK);
    assert_false(acceptor_is_last(r.a, &r.at, TOKEN, BALLOT(SOON_HLC)));
    assert_true(acceptor_is_last(r.a, &r.at, TOKEN, BALLOT(SOON_HLC + 1)));
    assert_int_equal(rig_offer(&r, SOON_HLC + 2, row_absent()), PUT_REJECTED);
    assert_false(acceptor_is_last(r.a, &r.at, TOKEN, BALLOT(SOON_HLC + 1)));
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC + 3), KV_OK);
    rig_pass(&r, RESERVATION_USABLE_US);
    assert_false(acceptor_is_last(r.a, &r.at, TOKEN, BALLOT(SOON_HLC + 3)));
    rig_destroy(&r);
}

static void a_promise_waits_for_its_bound_and_the_next_ones_do_not(void **state)
{
    struct rig r;
    struct msg_read prepare = {.key = KEY, .promise = BALLOT(SOON_HLC)};
    rig_start(&r, 0);
    assert_int_equal(acceptor_prepare(r.a, &r.at, &prepare), ACCEPTOR_WAITS);
    assert_int_equal(acceptor_prepare(r.a, &r.at, &prepare), ACCEPTOR_WAITS);
    assert_int_equal(rig_sync(&r, KV_E_FULL), 1);
    assert_int_equal(acceptor_prepare(r.a, &r.at, &prepare), KV_E_AGAIN);
    assert_int_equal(rig_sync(&r, KV_OK), 1);
    for (int i = 0; i < 100; i++, prepare.promise.hlc++)
        assert_int_equal(acceptor_prepare(r.a, &r.at, &prepare), KV_OK);
    assert_int_equal(rig_sync(&r, KV_OK), 0);
    rig_destroy(&r);
}

static void a_prepare_waits_for_the_rows_of_its_key(void **state)
{
    struct rig r;
    struct msg_write accept = {.key = KEY, .row = round_row(SOON_HLC)};
    rig_start(&r, 0);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_OK);
    struct acceptor_write write = acceptor_write_begins(r.a, &r.at, TOKEN, &accept, false);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 1), ACCEPTOR_WAITS);
    assert_int_equal(rig_prepare(&r, OTHER, SOON_HLC + 1), KV_OK);
    acceptor_write_ended(r.a, &r.at, &write, KV_OK, false);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 1), KV_OK);

    struct blob *pack = pack_rows(&(struct page_entry){.key = KEY, .row = accept.row}, 1);
    assert_true(acceptor_pack_begins(r.a, 7, pack));
    acceptor_pack_ended(r.a, 8);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 2), ACCEPTOR_WAITS);
    acceptor_pack_ended(r.a, 7);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 2), KV_OK);
    blob_unref(pack);
    row_release(&accept.row);
    rig_destroy(&r);
}

struct resumed {
    uint64_t ids[2];
    uint32_t count, expired;
};

static void note_resumed(void *arg, struct held_message *held, bool has_expired)
{
    struct resumed *resumed = arg;
    const struct message *m = &held->message;
    assert_memory_equal(m->type == MSG_READ ? m->read.key.data : m->write.key.data, "k", 1);
    assert_true(resumed->count < 2);
    resumed->ids[resumed->count++] = m->id;
    resumed->expired += has_expired;
}

/* Holds a prepare and an accept, whose key and row the caller then gives up. */
static void hold_two(struct rig *r)
{
    char key[] = "k";
    struct held_message prepare = {.message = {.type = MSG_READ, .id = 1}, .since_us = r->at.now_us};
    struct held_message accept = {.message = {.type = MSG_WRITE, .id = 2}, .since_us = r->at.now_us};
    prepare.message.read = (struct msg_read){.key = bytes_str(key), .promise = BALLOT(SOON_HLC)};
    accept.message.write = (struct msg_write){.key = bytes_str(key), .row = round_row(SOON_HLC)};
    assert_int_equal(acceptor_prepare(r->a, &r->at, &prepare.message.read), ACCEPTOR_WAITS);
    assert_int_equal(acceptor_admit(r->a, &r->at, &accept.message.write), ACCEPTOR_WAITS);
    assert_int_equal(acceptor_hold(r->a, &prepare), KV_OK);
    assert_int_equal(acceptor_hold(r->a, &accept), KV_OK);
    assert_int_equal(acceptor_hold(r->a, &prepare), KV_E_AGAIN);
    assert_int_equal(acceptor_status(r->a).held_bytes, 1);
    row_release(&accept.message.write.row);
    key[0] = 'x';
}

static void held_messages_resume_in_their_order(void **state)
{
    struct rig r;
    struct resumed resumed = {0};
    rig_start(&r, 2);
    hold_two(&r);
    acceptor_resume(r.a, &r.at, note_resumed, &resumed);
    assert_int_equal(resumed.count, 0);
    rig_sync(&r, KV_OK);
    acceptor_resume(r.a, &r.at, note_resumed, &resumed);
    assert_true(resumed.ids[0] == 1 && resumed.ids[1] == 2 && resumed.expired == 0);
    assert_null(acceptor_next_held(r.a, NULL));
    assert_int_equal(acceptor_status(r.a).held_bytes, 0);
    rig_destroy(&r);
}

static void a_held_prepare_expires_and_an_accept_does_not(void **state)
{
    struct rig r;
    struct resumed resumed = {0};
    rig_start(&r, 2);
    hold_two(&r);
    rig_pass(&r, 2 * SECOND_US);
    acceptor_resume(r.a, &r.at, note_resumed, &resumed);
    assert_true(resumed.count == 1 && resumed.expired == 1);
    assert_int_equal(acceptor_next_held(r.a, NULL)->message.id, 2);
    rig_destroy(&r);
}

static void a_lost_key_gets_no_promise(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    gaps_add(&r.lost, (struct token_run){TOKEN, TOKEN});
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_E_CORRUPT);
    assert_int_equal(rig_prepare(&r, OTHER, SOON_HLC), KV_OK);
    rig_destroy(&r);
}

static void promises_and_reservations_outlast_a_crash(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC), KV_OK);
    rig_crash(&r);
    uint64_t above = acceptor_status(r.a).highest_hlc + 1;
    assert_true(above > SOON_HLC);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC - 1), KV_E_AGAIN);
    assert_int_equal(rig_prepare(&r, OTHER, above - 1), KV_E_AGAIN);
    assert_int_equal(rig_prepare(&r, OTHER, above), KV_OK);
    assert_int_equal(rig_offer(&r, above, row_absent()), PUT_REJECTED);
    rig_pass(&r, RESERVATION_US);
    assert_int_equal(rig_offer(&r, above + 1, row_absent()), PUT_IN_ORDER);
    rig_destroy(&r);
}

/* Leaves a row at SOON_HLC that has arrived below a promise. */
static void store_late_row(struct rig *r, struct bytes key)
{
    assert_int_equal(rig_prepare(r, key, SOON_HLC + 10), KV_OK);
    assert_int_equal(rig_write(r, key, round_row(SOON_HLC), WRITE_BACK), KV_E_AGAIN);
    assert_int_equal(rig_write(r, key, round_row(SOON_HLC), WRITE_HANDOFF), KV_OK);
}

static void only_a_higher_row_ends_the_doubt_about_a_late_row(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    store_late_row(&r, KEY);
    rig_pass(&r, UINT64_C(10000) * RIG_AGE_MS);
    assert_false(rig_vouches(&r, KEY, round_row(SOON_HLC)));
    assert_true(rig_vouches(&r, OTHER, round_row(SOON_HLC)));
    assert_true(rig_vouches(&r, KEY, round_row(SOON_HLC + 10)));
    rig_destroy(&r);
}

static void a_late_row_is_rejected_after_a_crash_and_any_time(void **state)
{
    struct rig r;
    struct row late = round_row(SOON_HLC);
    rig_start(&r, 0);
    assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 10), KV_OK);
    rig_crash(&r);
    rig_pass(&r, UINT64_C(2000) * RIG_AGE_MS);
    acceptor_pack_row(r.a, &r.at, TOKEN, row_view_of(&late), true);
    assert_false(rig_vouches(&r, KEY, late));
    rig_destroy(&r);
}

static void a_rejection_ends_only_if_the_store_has_surely_refused_the_row(void **state)
{
    for (int is_unsure = 0; is_unsure < 2; is_unsure++) {
        struct rig r;
        struct msg_write late = {.key = KEY, .row = round_row(SOON_HLC), .flags = WRITE_HANDOFF};
        rig_start(&r, 0);
        assert_int_equal(rig_prepare(&r, KEY, SOON_HLC + 10), KV_OK);
        struct acceptor_write write = acceptor_write_begins(r.a, &r.at, TOKEN, &late, false);
        acceptor_write_ended(r.a, &r.at, &write, KV_E_FULL, is_unsure);
        assert_int_equal(rig_vouches(&r, KEY, late.row), !is_unsure);
        rig_destroy(&r);
    }
}

static void a_crash_soon_after_a_rejection_raises_all_floors(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    store_late_row(&r, KEY);
    rig_crash(&r);
    assert_false(rig_vouches(&r, KEY, round_row(SOON_HLC)));
    assert_false(rig_vouches(&r, OTHER, round_row(SOON_HLC)));
    rig_destroy(&r);
}

static void a_stop_or_a_quiet_time_leaves_only_the_floors_of_rejected_rows(void **state)
{
    for (int stops = 0; stops < 2; stops++) {
        struct rig r;
        rig_start(&r, 0);
        store_late_row(&r, KEY);
        if (stops)
            acceptor_stop(r.a, &r.at);
        else
            rig_pass(&r, 10 * SECOND_US);
        assert_int_equal(rig_sync(&r, KV_OK), 1);
        for (int crashes = 0; crashes < 2; crashes++) {
            rig_crash(&r);
            assert_false(rig_vouches(&r, KEY, round_row(SOON_HLC)));
            assert_true(rig_vouches(&r, KEY, round_row(SOON_HLC + 1)));
            assert_true(rig_vouches(&r, OTHER, round_row(SOON_HLC)));
        }
        rig_destroy(&r);
    }
}

/* Restarts an acceptor that has given a promise, with its record of the floors changed, and returns whether it still vouches. */
static bool vouches_after(void (*change)(struct rig *r))
{
    struct rig r;
    rig_start(&r, 0);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC), KV_OK);
    if (change)
        change(&r);
    rig_crash(&r);
    bool vouches = rig_vouches(&r, KEY, round_row(SOON_HLC));
    rig_destroy(&r);
    return vouches;
}

static void lose_record(struct rig *r)
{
    buf_clear(&r->disk[RECORD_FLOORS]);
}

static void run_older_release(struct rig *r)
{
    r->config.generation++;
}

static void store_next_ring(struct rig *r)
{
    r->ring->value.epoch++;
}

static void a_record_that_is_not_up_to_date_raises_all_floors(void **state)
{
    assert_true(vouches_after(NULL));
    assert_false(vouches_after(lose_record));
    assert_false(vouches_after(run_older_release));
    assert_false(vouches_after(store_next_ring));
}

static void a_malformed_record_is_refused(void **state)
{
    struct acceptor *a;
    struct acceptor_config config = {.partitions = RINGS_PARTITIONS};
    struct acceptor_disk promises = {.promises = bytes_str("short")};
    struct acceptor_disk floors = {.floors = bytes_str("short"), .epoch = 1};
    assert_int_equal(acceptor_create(&config, &promises, &a), KV_E_CORRUPT);
    assert_int_equal(acceptor_create(&config, &floors, &a), KV_E_CORRUPT);
}

static void a_refused_record_of_the_floors_is_written_again(void **state)
{
    struct rig r;
    rig_start(&r, 0);
    acceptor_inherit(r.a, &r.at, SOON_HLC);
    assert_true(r.out.effects[0].meta.guards_rows);
    rig_sync(&r, KV_E_FULL);
    assert_true(acceptor_status(r.a).floors_refused);
    rig_pass(&r, SECOND_US);
    assert_int_equal(rig_sync(&r, KV_OK), 1);
    assert_false(acceptor_status(r.a).floors_refused);
    rig_destroy(&r);
}

static void a_full_table_moves_a_rejection_into_its_floor(void **state)
{
    struct rig r;
    rig_start(&r, 1);
    store_late_row(&r, KEY);
    store_late_row(&r, OTHER);
    assert_false(rig_vouches(&r, KEY, round_row(SOON_HLC)));
    assert_false(rig_vouches(&r, OTHER, round_row(SOON_HLC)));
    assert_true(rig_vouches(&r, KEY, round_row(SOON_HLC + 1)));
    rig_destroy(&r);
}

static void a_slow_read_still_meets_a_settled_rejection(void **state)
{
    struct rig r;
    struct row late = round_row(SOON_HLC);
    rig_start(&r, 1);
    uint64_t began_us = r.at.now_us;
    store_late_row(&r, KEY);
    assert_int_equal(rig_accept(&r, KEY, SOON_HLC + 10), KV_OK);
    assert_false(acceptor_vouch(r.a, &r.at, TOKEN, &late, began_us));
    store_late_row(&r, OTHER);
    assert_int_equal(rig_accept(&r, OTHER, SOON_HLC + 10), KV_OK); /* This evicts the first rejection. */
    assert_false(acceptor_vouch(r.a, &r.at, TOKEN, &late, began_us));
    rig_pass(&r, 1);
    assert_true(rig_vouches(&r, KEY, late)); /* No floor has risen. */
    rig_destroy(&r);
}

static void an_inherited_promise_binds_after_the_switch_and_a_crash(void **state)
{
    struct rig r;
    uint64_t promised = hlc_add_ms(START_HLC, 5000);
    struct ring_spec ring = {.epoch = 3,
                             .replicas = 3,
                             .phase = RING_PENDING,
                             .before = ids_to(4) & ~id_bit(1),
                             .after = ids_to(3),
                             .since = 3};
    rig_start_outside(&r);
    rig_adopt(&r, &ring);
    acceptor_inherit(r.a, &r.at, promised);
    rig_sync(&r, KV_OK);
    rig_crash(&r);
    ring.epoch++;
    ring.phase = RING_SWITCH;
    rig_adopt(&r, &ring);
    assert_int_equal(rig_prepare(&r, KEY, promised), KV_E_AGAIN);
    assert_int_equal(rig_accept(&r, KEY, promised), KV_E_AGAIN);
    assert_int_equal(rig_prepare(&r, KEY, promised + 1), KV_OK);
    rig_destroy(&r);
}

static void rewrites_are_paced_and_spare_recent_and_locked_rows(void **state)
{
    struct rig r;
    struct row row = round_row(SOON_HLC), locked = guarded_row(locked_row("v", 5, SOON_HLC));
    rig_start(&r, 0);
    assert_false(acceptor_asks_rewrite(r.a, &r.at, TOKEN, &row));
    rig_pass(&r, 2 * RESERVATION_US);
    assert_false(acceptor_asks_rewrite(r.a, &r.at, TOKEN, &locked));
    assert_true(acceptor_asks_rewrite(r.a, &r.at, TOKEN, &row));
    assert_false(acceptor_asks_rewrite(r.a, &r.at, TOKEN, &row));
    row.raw_size = 1u << 20;
    assert_true(acceptor_asks_rewrite(r.a, &r.at, TOKEN + 1, &row));
    assert_false(acceptor_asks_rewrite(r.a, &r.at, TOKEN + 2, &row));
    rig_pass(&r, SECOND_US);
    assert_true(acceptor_asks_rewrite(r.a, &r.at, TOKEN, &row));
    assert_int_equal(acceptor_status(r.a).rewrites, 3);
    row_release(&row);
    row_release(&locked);
    rig_destroy(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_promise_refuses_the_lower_ballots_of_its_key),
        cmocka_unit_test(an_accept_without_a_prepare_is_a_promise_too),
        cmocka_unit_test(a_proposer_skips_its_prepare_only_while_nothing_intervenes),
        cmocka_unit_test(a_promise_waits_for_its_bound_and_the_next_ones_do_not),
        cmocka_unit_test(a_prepare_waits_for_the_rows_of_its_key),
        cmocka_unit_test(held_messages_resume_in_their_order),
        cmocka_unit_test(a_held_prepare_expires_and_an_accept_does_not),
        cmocka_unit_test(a_lost_key_gets_no_promise),
        cmocka_unit_test(promises_and_reservations_outlast_a_crash),
        cmocka_unit_test(only_a_higher_row_ends_the_doubt_about_a_late_row),
        cmocka_unit_test(a_late_row_is_rejected_after_a_crash_and_any_time),
        cmocka_unit_test(a_rejection_ends_only_if_the_store_has_surely_refused_the_row),
        cmocka_unit_test(a_crash_soon_after_a_rejection_raises_all_floors),
        cmocka_unit_test(a_stop_or_a_quiet_time_leaves_only_the_floors_of_rejected_rows),
        cmocka_unit_test(a_record_that_is_not_up_to_date_raises_all_floors),
        cmocka_unit_test(a_malformed_record_is_refused),
        cmocka_unit_test(a_refused_record_of_the_floors_is_written_again),
        cmocka_unit_test(a_full_table_moves_a_rejection_into_its_floor),
        cmocka_unit_test(a_slow_read_still_meets_a_settled_rejection),
        cmocka_unit_test(an_inherited_promise_binds_after_the_switch_and_a_crash),
        cmocka_unit_test(rewrites_are_paced_and_spare_recent_and_locked_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
