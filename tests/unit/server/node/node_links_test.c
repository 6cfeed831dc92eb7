/* Member 1 of three in "eu", with three more members in "us". Every member is a replica of every key. */
#include "unit/server/node/node_support.h"
#include "unit/sites.h"

#include "model/pack.h"

static struct bench b;

static void start_in(struct sites sites, uint32_t peers)
{
    struct ring *ring = sites_ring(sites);
    struct buf encoded = {0};
    assert_int_equal(ring_value_encode(&ring->value, &encoded), KV_OK);
    struct node_config *c = bench_config(sites.eu + sites.us);
    c->ring = buf_bytes(&encoded);
    c->hlc_floor = hlc_from_ms(WALL_MS + HLC_RESERVE_MS);
    c->hints_max_bytes = 1000;
    bench_start(&b, c);
    while (!meta_write(&b, META_FLOOR))
        tick_at(&b, b.now.mono_us + 100000);
    written(&b, meta_write(&b, META_FLOOR)->op, KV_OK);
    for (uint32_t id = 2; id <= peers; id++)
        peer_up(&b, id);
    buf_deinit(&encoded);
    ring_destroy(ring);
}

static void start_with(const char *factors, uint32_t eu, uint32_t peers)
{
    start_in((struct sites){.epoch = 1, .eu = eu, .us = 3, .factors = factors}, peers);
}

static void start(uint32_t eu, uint32_t peers)
{
    start_with("eu=3,us=3", eu, peers);
}

static int stop(void **state)
{
    bench_destroy(&b);
    return 0;
}

static void lose(uint32_t member)
{
    step(&b, &(struct event){.type = EV_PEER_LOST, .peer = member});
}

static void write_directly(int stored)
{
    struct endpoint from = client(&b);
    struct message m = write_of(&b, "k", "v");
    m.write.flags = WRITE_RELAY;
    say(&b, from, &m);
    written(&b, effect(&b, EF_STORE_WRITE)->op, stored);
    assert_int_equal(sent_to(&b, MSG_WRITE_ACK, from)->write_ack.status, stored);
}

static void a_direct_write_is_relayed_only_if_it_is_stored(void **state)
{
    start(3, 6);
    write_directly(KV_E_FULL);
    assert_int_equal(relay_link(b.node->links.relay, US).queued, 0);
    write_directly(KV_OK);
    tick_at(&b, b.now.mono_us + RELAY_LINGER_US);
    assert_int_equal(links_lag_ms(b.node, US), RELAY_LINGER_US / 1000);
    struct message ack = message_of(&b, MSG_RELAYED);
    ack.id = sent(&b, MSG_RELAY)->id;
    say(&b, to_peer(5), &ack);
    assert_int_equal(links_lag_ms(b.node, US), 0);
}

static struct message batch_of(uint32_t rows, uint64_t age_ms)
{
    static struct page_entry entries[2 * RELAY_PUTS_MAX];
    struct message m = message_of(&b, MSG_RELAY);
    for (uint32_t i = 0; i < rows; i++)
        entries[i] = (struct page_entry){.key = bytes_str("k"),
                                         .row = {.kind = ROW_REGISTER, .stamp = {m.hlc, i + 1}}};
    m.merge = (struct msg_merge){m.hlc - hlc_from_ms(age_ms), pack_rows(entries, rows)};
    return m;
}

static void a_batch_is_acknowledged_by_a_local_quorum_and_keeps_its_age(void **state)
{
    start(3, 6);
    struct endpoint from = member(&b, 4);
    struct message m = batch_of(1, 5000), ack = message_of(&b, MSG_WRITE_ACK);
    uint64_t began_hlc = m.merge.began_hlc;
    say(&b, from, &m);
    assert_int_equal(count_of(&b, EF_SEND), 2);
    assert_int_equal(sent_to(&b, MSG_WRITE, to_peer(3))->write.began_hlc, began_hlc);
    ack.id = sent_to(&b, MSG_WRITE, to_peer(2))->id;
    written(&b, effect(&b, EF_STORE_WRITE)->op, KV_OK);
    assert_null(sent(&b, MSG_RELAYED));
    say(&b, to_peer(2), &ack);
    assert_int_equal(sent_to(&b, MSG_RELAYED, from)->merged.status, KV_OK);
    assert_int_equal(relay_link(b.node->links.relay, US).queued, 0);
    assert_int_equal(coord_counters(b.node->coord).puts[OUTCOME_OK], 0);
}

static void bad_batches_are_refused(void **state)
{
    start(3, 6);
    struct endpoint from = member(&b, 4);
    struct message m = batch_of(1, ROW_AGE_MAX_MS + 1000);
    say(&b, from, &m);
    assert_int_equal(sent(&b, MSG_RELAYED)->merged.status, KV_E_STALE);
    m = batch_of(0, 0);
    m.merge.pack = blob_copy(bytes_str("no rows"));
    say(&b, from, &m);
    assert_int_equal(sent(&b, MSG_RELAYED)->merged.status, KV_E_MALFORMED);
    lose(2);
    lose(3);
    m = batch_of(2 * RELAY_PUTS_MAX, 0);
    say(&b, from, &m);
    assert_int_equal(sent(&b, MSG_RELAYED)->merged.status, KV_E_UNAVAILABLE);
}

static void a_backlog_takes_few_slots_of_the_coordinator(void **state)
{
    start(3, 6);
    struct endpoint from = member(&b, 4);
    struct message m = batch_of(2 * RELAY_PUTS_MAX, 0);
    say(&b, from, &m);
    assert_int_equal(coord_in_flight(b.node->coord), RELAY_PUTS_MAX);
}

static void a_dead_link_puts_a_node_behind_only_for_global_reads(void **state)
{
    start(3, 6);
    b.node->catchup.stage = CATCHUP_DONE;
    peers_find(b.node, 2)->owes = peers_find(b.node, 3)->owes = false;
    for (uint32_t id = 4; id <= 6; id++)
        lose(id);
    assert_true(catchup_behind_for(b.node, false));
    assert_false(catchup_behind_for(b.node, true));
    peer_up_keeping(&b, 4, 10);
    for (uint32_t id = 2; id <= 3; id++)
        catchup_told(b.node, peers_find(b.node, id), 1, false);
    assert_true(catchup_behind_for(b.node, false));
    assert_false(catchup_behind_for(b.node, true));
    lose(2);
    lose(3);
    peer_up(&b, 2);
    assert_true(catchup_behind_for(b.node, true));
}

static void finish_catching_up(void)
{
    b.node->catchup.stage = CATCHUP_DONE;
    for (uint32_t i = 0; i < b.node->peers.count; i++)
        catchup_told(b.node, &b.node->peers.items[i], 1, true);
}

static uint32_t complete_in_eu(void)
{
    return health_of_datacenter(b.node, EU).complete;
}

static void health_counts_the_replicas_that_local_reads_trust(void **state)
{
    start(3, 6);
    finish_catching_up();
    struct peer *local = peers_find(b.node, 2), *remote = peers_find(b.node, 4);
    assert_int_equal(complete_in_eu(), 3);

    catchup_told(b.node, remote, 10, true);
    local->behind = true;
    remote->health.said.owed[remote->health.said.owed_count++] = 3;
    assert_int_equal(health_problems(b.node, 1) & PROBLEMS_INCOMPLETE, PROBLEM_CATCHING_UP);
    assert_int_equal(health_problems(b.node, 3) & PROBLEMS_INCOMPLETE, PROBLEM_HINTS_PENDING);
    assert_int_equal(complete_in_eu(), 3);
    assert_false(health_condition(b.node).behind_locally);

    local->health.said.owed[local->health.said.owed_count++] = 3;
    assert_int_equal(complete_in_eu(), 2);
    local->health.said.behind_locally = 1;
    assert_int_equal(complete_in_eu(), 1);
    catchup_told(b.node, local, 10, true);
    assert_int_equal(complete_in_eu(), 0);
    assert_true(health_condition(b.node).behind_locally);
}

static void adopt(struct sites sites)
{
    struct ring *next = sites_ring(sites);
    struct buf encoded = {0};
    assert_int_equal(ring_value_encode(&next->value, &encoded), KV_OK);
    struct message m = message_of(&b, MSG_RING);
    m.ring_epoch = sites.epoch;
    m.ring.value = blob_copy(buf_bytes(&encoded));
    say(&b, to_peer(2), &m);
    written(&b, meta_write(&b, META_RING)->op, KV_OK);
    buf_deinit(&encoded);
    ring_destroy(next);
}

static void members_that_leave_put_nobody_behind(void **state)
{
    start_with("eu=3,us=0", 3, 6);
    finish_catching_up();
    adopt((struct sites){.epoch = 2, .eu = 3, .us = 1, .factors = "eu=3,us=0"});
    assert_int_equal(b.node->peers.count, 3);
    assert_false(catchup_behind_for(b.node, false));
    assert_false(catchup_behind_for(b.node, true));
}

static void nor_do_they_within_one_data_centre(void **state)
{
    struct sites sites = {.epoch = 1, .eu = 5, .factors = "eu=3"};
    start_in(sites, 5);
    finish_catching_up();
    sites.epoch++;
    sites.eu--;
    adopt(sites);
    assert_int_equal(b.node->peers.count, 3);
    assert_false(catchup_behind(b.node));
}

static bool verifies_after_a_missed_write(void)
{
    health_heard(b.node, peers_find(b.node, 4), &(struct msg_welcome){.condition.missed_writes = 1});
    return health_problems(b.node, 1) & PROBLEM_VERIFYING;
}

static void only_a_node_with_replicas_verifies_them(void **state)
{
    start(3, 6);
    assert_true(verifies_after_a_missed_write());
    bench_destroy(&b);
    start_with("eu=0,us=3", 3, 6);
    assert_false(verifies_after_a_missed_write());
}

static void the_loss_of_a_local_member_puts_its_queue_in_doubt(void **state)
{
    start(3, 6);
    lose(5);
    assert_int_equal(links_lag_ms(b.node, US), 0);
    peers_find(b.node, 2)->health.said.behind_since_s[US] = (uint32_t)(b.now.wall_ms / 1000 - 20);
    assert_in_range(links_lag_ms(b.node, US), 19000, 22000);
    lose(2);
    assert_in_range(links_lag_ms(b.node, US), 19000, 22000);
    tick_at(&b, b.now.mono_us + RELAY_CALM_US);
    assert_int_equal(b.node->health.audit.state, AUDIT_WAITING);
    assert_int_not_equal(health_condition(b.node).missed_writes, 0);
}

static void another_data_centre_cannot_declare_a_local_member_dead(void **state)
{
    start(3, 6);
    const struct gossip deaths[] = {{.member = 2, .generation = 1, .state = MEMBER_DEAD, .from = 4},
                                    {.member = 5, .generation = 1, .state = MEMBER_DEAD, .from = 4}};
    struct message m = message_of(&b, MSG_PING);
    m.probe = (struct msg_probe){.from = 4, .from_generation = 1, .target = 1, .count = 2, .gossip = deaths};
    step(&b, &(struct event){.type = EV_DATAGRAM, .datagram = {.from = addr_of(4), .message = &m}});
    assert_true(peers_find(b.node, 2)->reachable);
    assert_false(peers_find(b.node, 5)->reachable);
}

static bool takes_hint_for(uint32_t absent)
{
    char value[600] = {0};
    memset(value, 'v', sizeof value - 1);
    struct endpoint from = member(&b, absent == 2 ? 3 : 2);
    struct message m = write_of(&b, "k", value);
    m.write.hints[m.write.hint_count++] = absent;
    say(&b, from, &m);
    return effect(&b, EF_STORE_WRITE) != NULL;
}

static void hints_for_other_data_centres_get_half_of_the_room(void **state)
{
    start(3, 3);
    assert_false(takes_hint_for(4));
    assert_true(takes_hint_for(2));
}

/* Returns the status of the reply, or KV_E_AGAIN while the scan waits for other members. */
static int scan(struct endpoint from, bool local_quorum)
{
    struct message m = message_of(&b, MSG_SCAN);
    m.scan.local_quorum = local_quorum;
    say(&b, from, &m);
    return sent(&b, MSG_SCAN_PAGE) ? sent(&b, MSG_SCAN_PAGE)->scan_page.status : KV_E_AGAIN;
}

static void global_scans_leave_room_for_local_ones(void **state)
{
    start(3, 6);
    struct endpoint from = client(&b);
    while (scan(from, false) == KV_E_AGAIN)
        assert_int_equal(count_of(&b, EF_SEND), 5);
    assert_int_equal(scan(from, true), KV_E_AGAIN);
    assert_int_equal(count_of(&b, EF_SEND), 2);
    assert_true(sent_to(&b, MSG_RANGE, to_peer(3))->range.local_quorum);
}

static int put(struct endpoint from, struct blob *value, uint8_t flags)
{
    struct message m = put_of(&b, "k", "v");
    blob_unref(m.request.row.payload);
    m.request.row.payload = blob_ref(value);
    m.request.row.raw_size = (uint32_t)value->len;
    m.request.flags = flags;
    say(&b, from, &m);
    return sent(&b, MSG_RESPONSE) ? sent(&b, MSG_RESPONSE)->response.status : KV_E_AGAIN;
}

static void global_puts_leave_room_for_local_ones(void **state)
{
    start(3, 6);
    struct endpoint from = client(&b);
    struct blob *value = blob_create(VALUE_MAX_BYTES);
    int status;
    while ((status = put(from, value, 0)) == KV_E_AGAIN)
        assert_non_null(sent_to(&b, MSG_WRITE, to_peer(4)));
    assert_int_equal(status, KV_E_OVERLOADED);
    assert_int_equal(put(from, value, REQ_LOCAL_QUORUM), KV_E_AGAIN);
    blob_unref(value);
}

static uint32_t temporary_replicas(void)
{
    for (uint32_t i = 0; i < b.node->peers.count; i++)
        if (!b.node->peers.items[i].reachable)
            b.node->peers.items[i].dead_since_us = 1;
    b.node->standin.after_us = 1;
    b.node->standin.look_us = 0;
    tick_at(&b, b.now.mono_us + 1);
    return b.node->standin.count;
}

static void a_dead_site_causes_no_temporary_replicas(void **state)
{
    start(5, 5);
    assert_int_equal(temporary_replicas(), 0);
}

static void a_dead_local_member_causes_temporary_replicas(void **state)
{
    start(5, 4);
    assert_in_range(temporary_replicas(), 1, ring_owned(b.node->ring, 5));
}

static void the_last_member_stops_catching_up(void **state)
{
    start_with("eu=1,us=0", 1, 4);
    catchup_begin(b.node, true);
    assert_true(catchup_behind(b.node));
    adopt((struct sites){.epoch = 2, .eu = 1, .factors = "eu=1,us=0"});
    assert_int_equal(b.node->peers.count, 0);
    assert_false(catchup_behind(b.node));
    /* The bench delivers rings only from a connected peer, so the cut-off node sees its new ring a second time. */
    b.node->catchup.cut_off = true;
    assert_int_equal(catchup_ring_set(b.node), KV_OK);
    assert_false(catchup_behind(b.node));
}

static void a_write_that_a_second_replica_missed_is_audited(void **state)
{
    start_with("eu=1,us=0", 1, 4);
    adopt((struct sites){.epoch = 2, .eu = 1, .us = 3, .factors = "eu=1,us=1", .phase = RING_PENDING});
    assert_false(verifies_after_a_missed_write());
    adopt((struct sites){.epoch = 4, .eu = 1, .us = 3, .factors = "eu=1,us=1"});
    assert_true(health_problems(b.node, 1) & PROBLEM_VERIFYING);
}

static void health_counts_a_write_quorum_during_an_audit(void **state)
{
    uint32_t copies[REPLICAS_MAX + 1];
    start(3, 6);
    finish_catching_up();
    assert_true(verifies_after_a_missed_write());
    health_count_copies(b.node, copies);
    assert_int_equal(copies[2], b.node->partitions);
    health_note_write(b.node, &(struct message){.type = MSG_REQUEST, .request.w = 1});
    health_count_copies(b.node, copies);
    assert_int_equal(copies[1], b.node->partitions);
    assert_true(health_condition(b.node).lone_writes);
}

static void health_allows_for_a_site_before_it_is_declared_dead(void **state)
{
    uint32_t copies[REPLICAS_MAX + 1];
    start(3, 6);
    finish_catching_up();
    for (uint32_t id = 4; id <= 6; id++)
        peers_find(b.node, id)->reachable = false;
    assert_int_equal(audit_unaudited_losses(b.node), 0);
    health_count_copies(b.node, copies);
    assert_int_equal(copies[1], b.node->partitions);
}

static void health_counts_one_replica_until_a_returning_member_reports(void **state)
{
    uint32_t copies[REPLICAS_MAX + 1];
    start(3, 5);
    tick_at(&b, b.now.mono_us + 1);
    (void)member(&b, 6); /* The member is alive again, but this node has no connection to it yet. */
    assert_true(membership_alive(b.node, 6));
    finish_catching_up();
    health_count_copies(b.node, copies);
    assert_int_equal(copies[1], b.node->partitions);
    peer_up(&b, 6);
    health_count_copies(b.node, copies);
    assert_int_equal(copies[0] + copies[1], 0);
}

static void lone_writes_survive_a_restart(void **state)
{
    uint8_t record[8];
    start(3, 6);
    health_note_write(b.node, &(struct message){.type = MSG_REQUEST, .request.w = 1});
    tick_at(&b, b.now.mono_us + 1);
    memcpy(record, meta_write(&b, META_DOUBTS)->meta.value.data, sizeof record);
    bench_destroy(&b);
    start(3, 6);
    doubts_restore(b.node, bytes_of(record, sizeof record));
    tick_at(&b, b.now.mono_us + 1);
    assert_true(health_condition(b.node).lone_writes);
}

static bool vetoes_collection(uint64_t round_hlc)
{
    struct endpoint from = member(&b, 2);
    struct message m = message_of(&b, MSG_PURGE);
    m.purge = (struct msg_purge){.step = PURGE_STILL,
                                 .after_hlc = hlc_add_ms(round_hlc, ROW_AGE_MAX_MS + PURGE_MARGIN_MS)};
    say(&b, from, &m);
    return sent(&b, MSG_PURGE_REPLY)->purge_reply.status == KV_E_BUSY;
}

static void a_renewed_batch_vetoes_earlier_rounds_of_garbage_collection(void **state)
{
    start(3, 3);
    write_directly(KV_OK);
    uint64_t written_hlc = hlc_now(b.node);
    assert_false(vetoes_collection(written_hlc));
    clock_floor_written(&b.node->clock, hlc_add_ms(written_hlc, ROW_AGE_MAX_MS));
    tick_at(&b, b.now.mono_us + UINT64_C(500) * ROW_AGE_MAX_MS);
    assert_true(vetoes_collection(written_hlc));
    assert_false(vetoes_collection(hlc_now(b.node)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_direct_write_is_relayed_only_if_it_is_stored, stop),
        cmocka_unit_test_teardown(a_batch_is_acknowledged_by_a_local_quorum_and_keeps_its_age, stop),
        cmocka_unit_test_teardown(bad_batches_are_refused, stop),
        cmocka_unit_test_teardown(a_backlog_takes_few_slots_of_the_coordinator, stop),
        cmocka_unit_test_teardown(a_dead_link_puts_a_node_behind_only_for_global_reads, stop),
        cmocka_unit_test_teardown(health_counts_the_replicas_that_local_reads_trust, stop),
        cmocka_unit_test_teardown(members_that_leave_put_nobody_behind, stop),
        cmocka_unit_test_teardown(nor_do_they_within_one_data_centre, stop),
        cmocka_unit_test_teardown(only_a_node_with_replicas_verifies_them, stop),
        cmocka_unit_test_teardown(the_loss_of_a_local_member_puts_its_queue_in_doubt, stop),
        cmocka_unit_test_teardown(another_data_centre_cannot_declare_a_local_member_dead, stop),
        cmocka_unit_test_teardown(hints_for_other_data_centres_get_half_of_the_room, stop),
        cmocka_unit_test_teardown(global_scans_leave_room_for_local_ones, stop),
        cmocka_unit_test_teardown(global_puts_leave_room_for_local_ones, stop),
        cmocka_unit_test_teardown(a_dead_site_causes_no_temporary_replicas, stop),
        cmocka_unit_test_teardown(a_dead_local_member_causes_temporary_replicas, stop),
        cmocka_unit_test_teardown(the_last_member_stops_catching_up, stop),
        cmocka_unit_test_teardown(a_write_that_a_second_replica_missed_is_audited, stop),
        cmocka_unit_test_teardown(health_counts_a_write_quorum_during_an_audit, stop),
        cmocka_unit_test_teardown(health_allows_for_a_site_before_it_is_declared_dead, stop),
        cmocka_unit_test_teardown(health_counts_one_replica_until_a_returning_member_reports, stop),
        cmocka_unit_test_teardown(lone_writes_survive_a_restart, stop),
        cmocka_unit_test_teardown(a_renewed_batch_vetoes_earlier_rounds_of_garbage_collection, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
