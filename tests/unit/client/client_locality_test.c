/* A handle in a cluster with two data centres: n1 to n3 are in "eu", and n4 to n6 in "us". */
#include "unit/client/client_support.h"

#include <stdio.h>

#include "kv_update.h"

#define EU_FIRST "127.0.0.1:7601,127.0.0.1:7604"
#define US_FIRST "127.0.0.1:7604,127.0.0.1:7601"

static const struct kv_locality EU = {.datacenter = "eu", .local_quorum = true};
static const struct kv_request GLOBAL = {.flags = KV_GLOBAL_QUORUM}, LOCAL = {.flags = KV_LOCAL_QUORUM};

static void begin(struct world *w, const char *seeds, const struct kv_locality *locality)
{
    world_init(w, 6, 0, &(struct kv_options){.nodes = seeds});
    w->takes_rows = true;
    w->ring.datacenter_count = 2;
    w->ring.datacenters[0] = (struct datacenter){.name = "eu", .replicas = 3};
    w->ring.datacenters[1] = (struct datacenter){.name = "us", .replicas = 3};
    for (uint32_t i = 3; i < 6; i++)
        w->ring.members[i].datacenter = 1;
    ring_value_normalize(&w->ring);
    world_ring(w);
    if (locality)
        assert_int_equal(client_use_datacenter(w->client, locality), KV_OK);
}

static struct outcome put(struct world *w, const struct kv_request *q)
{
    struct outcome o;
    assert_int_equal(world_put(w, "key", "v", q, &o), KV_OK);
    world_finish(w, &o);
    return o;
}

static struct outcome get(struct world *w, const struct kv_request *q)
{
    struct outcome o;
    assert_int_equal(world_get(w, "key", q, &o), KV_OK);
    world_finish(w, &o);
    return o;
}

static void submit_increment(struct world *w, struct outcome *o)
{
    static const struct kv_update ADD = {.what = KV_ADD, .number = 1};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str("key"),
                                 .update = &ADD,
                                 .callback.result = o ? on_outcome : NULL,
                                 .arg = o};
    assert_int_equal(world_order(w, &order), KV_OK);
}

/* Connects to the local replicas, so that the handle coordinates by itself. */
static void begin_warm(struct world *w, const struct kv_locality *locality)
{
    begin(w, "127.0.0.1:7601", locality);
    for (uint32_t i = 0; i < 20; i++)
        assert_int_equal(put(w, NULL).status, KV_OK);
    world_run(w, SECOND);
    w->seen_count = 0;
}

static uint32_t seen_in_us(const struct world *w)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->seen_count; i++)
        count += w->seen[i].node > 3;
    return count;
}

static uint32_t seen_with(const struct world *w, enum message_type type, uint8_t flag)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->seen_count; i++)
        count += w->seen[i].type == type && (w->seen[i].flags & flag);
    return count;
}

static uint32_t connections_to_us(const struct world *w)
{
    return w->nodes[4].connections + w->nodes[5].connections + w->nodes[6].connections;
}

static void set_eu(struct world *w, enum node_mode mode)
{
    for (uint32_t i = 1; i <= 3; i++)
        world_mode(w, i, mode);
}

static uint32_t first_local_replica(struct world *w)
{
    uint32_t list[PREFERENCE_MAX], i = 0;
    world_homes(w, "key", list);
    while (list[i] > 3)
        i++;
    return list[i];
}

static void assert_mentions(const char *message, const char *part)
{
    if (!strstr(message, part))
        fail_msg("'%s' lacks '%s'", message, part);
}

static void end(struct world *w)
{
    world_drain(w);
    world_run(w, 3 * SECOND);
    assert_int_equal(client_unsettled(w->client), 0);
    world_deinit(w);
}

static void the_first_address_decides_even_if_it_is_slow_or_down(void **state)
{
    static const enum node_mode MODES[] = {NODE_UP, NODE_AWAY, NODE_STOPPED, NODE_HOLE};
    for (size_t i = 0; i < sizeof MODES / sizeof *MODES; i++) {
        struct world w;
        begin(&w, US_FIRST, &(struct kv_locality){.local_quorum = true});
        w.nodes[4].delay_us = 100 * MS;
        world_mode(&w, 4, MODES[i]);
        assert_int_equal(put(&w, NULL).status, KV_OK);
        assert_string_equal(client_datacenter(w.client), "us");
        assert_int_equal(seen_in_us(&w), w.seen_count);
        end(&w);
    }
}

static void a_dead_address_outside_the_ring_is_skipped(void **state)
{
    struct world w;
    begin(&w, "localhost:7601,127.0.0.1:7604", &(struct kv_locality){.local_quorum = true});
    world_mode(&w, 1, NODE_HOLE);
    assert_int_equal(put(&w, NULL).status, KV_OK);
    assert_string_equal(client_datacenter(w.client), "us");
    end(&w);
}

static void a_remote_seed_delays_no_request(void **state)
{
    struct world w;
    begin(&w, US_FIRST, &EU);
    w.nodes[4].delay_us = 120 * MS;
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_true(o.us < 5 * MS);
    assert_int_equal(o.attempts, 1);
    assert_int_equal(seen_in_us(&w), 0);
    assert_int_equal(seen_with(&w, MSG_REQUEST, REQ_LOCAL_QUORUM), 1);
    end(&w);
}

static void a_remote_clock_is_not_used(void **state)
{
    struct world w;
    begin(&w, US_FIRST, &EU);
    w.nodes[4].skew_ms = -60;
    w.nodes[1].delay_us = 5 * MS;
    assert_int_equal(put(&w, NULL).status, KV_OK);
    world_run(&w, SECOND);
    assert_true(client_time_ms(w.client, w.now_us) + 10 > FAKE_WALL_MS + w.now_us / 1000);
    end(&w);
}

static void the_handle_coordinates_among_local_replicas(void **state)
{
    struct world w;
    begin_warm(&w, &EU);
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.asked, 3);
    assert_int_equal(o.needed, 2);
    world_run(&w, SECOND);
    assert_int_equal(w.seen_count, 3);
    assert_int_equal(seen_with(&w, MSG_WRITE, WRITE_RELAY), 1);
    for (uint32_t i = 0; i < w.seen_count; i++)
        assert_int_equal(w.seen[i].flags == WRITE_RELAY, w.seen[i].node == first_local_replica(&w));
    assert_string_equal(get(&w, NULL).value, "v");
    assert_int_equal(seen_with(&w, MSG_READ, REQ_LOCAL_QUORUM), 2);
    assert_int_equal(connections_to_us(&w), 0);
    end(&w);
}

static void a_node_takes_over_from_a_failed_relay(void **state)
{
    static const int ANSWERS[] = {KV_E_OVERLOADED, ANSWER_NOTHING};
    for (size_t i = 0; i < sizeof ANSWERS / sizeof *ANSWERS; i++) {
        struct world w;
        begin_warm(&w, &EU);
        w.nodes[first_local_replica(&w)].say_row = ANSWERS[i];
        assert_int_equal(put(&w, NULL).status, KV_OK);
        world_run(&w, SECOND);
        assert_int_equal(seen_with(&w, MSG_REQUEST, REQ_LOCAL_QUORUM), 1);
        assert_int_equal(seen_in_us(&w), 0);
        world_one_stamp(&w);
        end(&w);
    }
}

static void global_requests_go_through_a_local_node(void **state)
{
    struct world w;
    struct outcome o = {0};
    begin_warm(&w, &EU);
    submit_increment(&w, &o);
    world_finish(&w, &o);
    assert_int_equal(w.seen[0].node, first_local_replica(&w));
    assert_int_equal(put(&w, &GLOBAL).status, KV_OK);
    assert_int_equal(put(&w, &(struct kv_request){.flags = KV_STRICT | KV_LOCAL_QUORUM}).status, KV_OK);
    assert_int_equal(world_seen(&w, MSG_REQUEST), w.seen_count);
    assert_int_equal(seen_with(&w, MSG_REQUEST, REQ_LOCAL_QUORUM), 0);
    assert_int_equal(connections_to_us(&w), 0);
    end(&w);
}

static void only_flagged_requests_of_a_plain_handle_stay(void **state)
{
    struct world w;
    begin(&w, EU_FIRST, NULL);
    world_warm_all(&w);
    assert_int_equal(put(&w, NULL).needed, 4);
    world_run(&w, SECOND);
    assert_int_equal(world_seen(&w, MSG_WRITE), 6);
    assert_int_equal(seen_with(&w, MSG_WRITE, WRITE_RELAY), 0);
    w.seen_count = 0;
    assert_int_equal(put(&w, &LOCAL).needed, 2);
    world_run(&w, SECOND);
    assert_int_equal(seen_in_us(&w), 0);
    assert_int_equal(seen_with(&w, MSG_WRITE, WRITE_RELAY), 1);
    end(&w);
}

static void one_datacenter_needs_no_relay(void **state)
{
    struct world w;
    world_init(&w, 3, 0, NULL);
    w.takes_rows = true;
    assert_int_equal(client_use_datacenter(w.client, &(struct kv_locality){.local_quorum = true}), KV_OK);
    world_warm_all(&w);
    assert_int_equal(put(&w, NULL).status, KV_OK);
    assert_string_equal(client_datacenter(w.client), DATACENTER_DEFAULT);
    assert_int_equal(client_local_replicas(w.client), 0);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    assert_int_equal(seen_with(&w, MSG_WRITE, WRITE_RELAY), 0);
    end(&w);
}

static void an_empty_datacenter_lets_its_nodes_coordinate(void **state)
{
    struct world w;
    begin(&w, "127.0.0.1:7601", &EU);
    w.ring.datacenters[0].replicas = 0;
    ring_value_normalize(&w.ring);
    world_ring(&w);
    for (uint32_t i = 0; i < 20; i++)
        assert_int_equal(put(&w, NULL).status, KV_OK);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 20);
    assert_int_equal(client_local_replicas(w.client), 0);
    assert_int_equal(connections_to_us(&w), 0);
    end(&w);
}

static void a_request_does_not_leave_without_permission(void **state)
{
    static const enum node_mode MODES[] = {NODE_AWAY, NODE_STOPPED};
    for (size_t i = 0; i < sizeof MODES / sizeof *MODES; i++) {
        struct world w;
        begin_warm(&w, &EU);
        set_eu(&w, MODES[i]);
        world_run(&w, MS);
        struct outcome o = get(&w, NULL);
        assert_int_equal(o.status, MODES[i] == NODE_AWAY ? KV_E_NO_NODE : KV_E_TIMEOUT);
        if (MODES[i] == NODE_AWAY)
            assert_mentions(o.message, "no node of the data centre eu can be reached (connection refused)");
        assert_int_equal(seen_in_us(&w), 0);
        set_eu(&w, NODE_UP);
        assert_int_equal(get(&w, NULL).status, KV_OK);
        end(&w);
    }
}

static void a_datacenter_that_never_answered_fails_at_once(void **state)
{
    struct world w;
    begin(&w, US_FIRST, &EU);
    set_eu(&w, NODE_AWAY);
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_E_NO_NODE);
    assert_true(o.us < 10 * MS);
    assert_mentions(o.message, "--allow-remote");
    end(&w);
}

static void a_permitted_request_leaves_only_when_it_must(void **state)
{
    struct world w;
    begin_warm(&w, &(struct kv_locality){"eu", true, true});
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].say_row = KV_E_OVERLOADED;
    world_say(&w, KV_E_OVERLOADED, 0);
    assert_int_equal(get(&w, NULL).status, KV_E_OVERLOADED);
    assert_int_equal(seen_in_us(&w), 0);

    world_say(&w, KV_OK, 0);
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].say = KV_E_UNAVAILABLE;
    assert_int_equal(get(&w, NULL).status, KV_OK);
    assert_int_equal(seen_in_us(&w), 1);

    world_say(&w, KV_OK, 0);
    set_eu(&w, NODE_STOPPED);
    assert_int_equal(get(&w, NULL).status, KV_OK);
    set_eu(&w, NODE_UP);
    world_run(&w, 3 * SECOND);
    w.seen_count = 0;
    assert_int_equal(get(&w, NULL).status, KV_OK);
    assert_int_equal(seen_in_us(&w), 0);
    end(&w);
}

static void rename_eu(struct world *w, const char *name)
{
    snprintf(w->ring.datacenters[0].name, sizeof w->ring.datacenters[0].name, "%s", name);
    world_ring(w);
}

static void an_unknown_name_lists_the_known_ones_until_it_appears(void **state)
{
    struct world w;
    begin(&w, EU_FIRST, &(struct kv_locality){"ap", true, true});
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_E_INVALID);
    assert_string_equal(o.message, "no data centre is named ap; the cluster has eu and us");
    assert_int_equal(w.seen_count, 0);
    rename_eu(&w, "ap");
    assert_int_equal(put(&w, NULL).status, KV_OK);
    end(&w);
}

static void the_handle_follows_a_rename(void **state)
{
    struct world w;
    begin_warm(&w, &EU);
    rename_eu(&w, "paris");
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(put(&w, NULL).status, KV_OK);
        world_run(&w, SECOND);
    }
    assert_string_equal(client_datacenter(w.client), "paris");
    assert_int_equal(connections_to_us(&w), 0);
    end(&w);
}

static void a_new_handle_accepts_the_previous_name(void **state)
{
    struct world w;
    begin(&w, US_FIRST, &EU);
    strcpy(w.ring.datacenters[0].former_name, "eu");
    rename_eu(&w, "paris");
    assert_int_equal(put(&w, NULL).status, KV_OK);
    assert_string_equal(client_datacenter(w.client), "paris");
    end(&w);
}

static void a_retired_datacenter_is_reported_or_left(void **state)
{
    for (uint32_t allow_remote = 0; allow_remote < 2; allow_remote++) {
        struct world w;
        begin_warm(&w, &(struct kv_locality){"eu", true, allow_remote});
        w.ring.member_count = 3;
        memmove(w.ring.members, w.ring.members + 3, 3 * sizeof *w.ring.members);
        for (uint32_t i = 0; i < 3; i++)
            w.ring.members[i].datacenter = 0;
        w.ring.datacenters[0] = w.ring.datacenters[--w.ring.datacenter_count];
        ring_value_normalize(&w.ring);
        world_ring(&w);
        set_eu(&w, NODE_AWAY);
        world_run(&w, MS);
        for (uint32_t i = 0; i < 2; i++) {
            struct outcome o = put(&w, NULL);
            assert_int_equal(o.status, allow_remote ? KV_OK : KV_E_INVALID);
            if (!allow_remote)
                assert_string_equal(o.message, "the data centre eu has been retired; the cluster now has us");
        }
        end(&w);
    }
}

static void quorums_are_checked_against_the_factor_that_they_count(void **state)
{
    struct world w;
    begin_warm(&w, &EU);
    struct outcome o = put(&w, &(struct kv_request){.w = 4});
    assert_int_equal(o.status, KV_E_INVALID);
    assert_false(o.unknown);
    assert_mentions(o.message, "replication factor of the data centre eu, 3");
    assert_int_equal(w.seen_count, 0);
    assert_int_equal(put(&w, &(struct kv_request){.w = 4, .flags = KV_GLOBAL_QUORUM}).status, KV_OK);
    assert_int_equal(world_put(&w, "key", "v", &(struct kv_request){.w = 7}, NULL), KV_E_INVALID);
    end(&w);
}

static void an_idle_handle_notices_a_larger_factor(void **state)
{
    static const struct kv_request FOUR = {.w = 4};
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm(&w);
    world_run(&w, SECOND);
    assert_string_equal(put(&w, &FOUR).message, "R or W is above the replication factor, 3");
    w.ring.replicas = 5;
    world_ring(&w);
    world_run(&w, SECOND);
    assert_int_equal(put(&w, &FOUR).status, KV_OK);
    end(&w);
}

static void failures_name_the_datacenters(void **state)
{
    struct world w;
    begin_warm(&w, &EU);
    world_say(&w, KV_E_UNAVAILABLE, 0);
    struct outcome o = {0};
    submit_increment(&w, &o);
    world_finish(&w, &o);
    assert_mentions(o.message, "even with local quorums; nothing was tried");
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].say_nodes = "...---";
    assert_mentions(put(&w, &GLOBAL).message,
                    ", because data centre 'eu' cannot reach 'us'. A local quorum (--local-quorum) does not");
    assert_mentions(get(&w, &(struct kv_request){.flags = KV_STRICT}).message, "even with local quorums");
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].say_nodes = ".--";
    assert_mentions(put(&w, &(struct kv_request){.flags = KV_THROUGH_NODE}).message,
                    "in the data centre eu, ");
    end(&w);
}

static void waiting_conditional_writes_do_not_hold_up_local_requests(void **state)
{
    struct world w;
    begin_warm(&w, &EU);
    world_say(&w, ANSWER_NOTHING, 0);
    for (uint32_t i = 0; i < CLIENT_WINDOW_FIRST + 100; i++)
        submit_increment(&w, NULL);
    struct outcome o = get(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_true(o.us < MS);
    end(&w);
}

static void run_in_session(struct world *w, struct kv_session *session, enum client_op op)
{
    struct outcome o = {0};
    struct client_order order = {
        .op = op, .key = bytes_str("key"), .session = session, .callback.result = on_outcome, .arg = &o};
    assert_int_equal(world_order(w, &order), KV_OK);
    world_finish(w, &o);
    assert_int_equal(o.status, KV_OK);
}

static void a_session_is_local_but_its_majorities_are_global(void **state)
{
    struct world w;
    struct kv_session *session;
    begin_warm(&w, &EU);
    assert_int_equal(session_open(bytes_str(KV_SESSION_NEW), &session), KV_OK);
    run_in_session(&w, session, CLIENT_PUT);
    run_in_session(&w, session, CLIENT_GET);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    assert_non_null(session_token_unsettled(&session->token, bytes_str("key")));

    session_token_summarize(&session->token, bytes_str("key"));
    w.seen_count = 0;
    run_in_session(&w, session, CLIENT_GET);
    assert_int_equal(w.seen[0].flags, REQ_STRICT);
    assert_int_equal(w.seen[0].r, 0); /* The coordinator may know of a larger factor. */
    assert_int_equal(connections_to_us(&w), 0);
    session_unref(session);
    end(&w);
}

static void bad_settings_are_refused(void **state)
{
    struct world w;
    begin(&w, EU_FIRST, NULL);
    assert_int_equal(client_use_datacenter(w.client, &(struct kv_locality){.datacenter = ""}), KV_E_INVALID);
    assert_int_equal(world_get(&w, "key", &(struct kv_request){.flags = LOCAL.flags | GLOBAL.flags}, NULL),
                     KV_E_INVALID);
    world_warm(&w);
    assert_int_equal(client_use_datacenter(w.client, &EU), KV_E_AGAIN);
    end(&w);
}

static void a_remote_node_at_a_local_address_gets_no_request(void **state)
{
    struct world w;
    begin_warm(&w, &EU);
    world_run(&w, CLIENT_IDLE_US); /* An idle handle dials again only for a request. */
    for (uint32_t node = 1; node <= 3; node++) {
        w.nodes[node].answers_as = node + 3;
        world_break(&w, node);
    }
    world_run(&w, 10 * SECOND);
    assert_int_not_equal(put(&w, NULL).status, KV_OK);
    assert_int_equal(w.seen_count, 0);
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_address_decides_even_if_it_is_slow_or_down),
        cmocka_unit_test(a_dead_address_outside_the_ring_is_skipped),
        cmocka_unit_test(a_remote_seed_delays_no_request),
        cmocka_unit_test(a_remote_clock_is_not_used),
        cmocka_unit_test(the_handle_coordinates_among_local_replicas),
        cmocka_unit_test(a_node_takes_over_from_a_failed_relay),
        cmocka_unit_test(global_requests_go_through_a_local_node),
        cmocka_unit_test(only_flagged_requests_of_a_plain_handle_stay),
        cmocka_unit_test(one_datacenter_needs_no_relay),
        cmocka_unit_test(an_empty_datacenter_lets_its_nodes_coordinate),
        cmocka_unit_test(a_request_does_not_leave_without_permission),
        cmocka_unit_test(a_datacenter_that_never_answered_fails_at_once),
        cmocka_unit_test(a_permitted_request_leaves_only_when_it_must),
        cmocka_unit_test(an_unknown_name_lists_the_known_ones_until_it_appears),
        cmocka_unit_test(the_handle_follows_a_rename),
        cmocka_unit_test(a_new_handle_accepts_the_previous_name),
        cmocka_unit_test(a_retired_datacenter_is_reported_or_left),
        cmocka_unit_test(quorums_are_checked_against_the_factor_that_they_count),
        cmocka_unit_test(an_idle_handle_notices_a_larger_factor),
        cmocka_unit_test(failures_name_the_datacenters),
        cmocka_unit_test(waiting_conditional_writes_do_not_hold_up_local_requests),
        cmocka_unit_test(a_session_is_local_but_its_majorities_are_global),
        cmocka_unit_test(bad_settings_are_refused),
        cmocka_unit_test(a_remote_node_at_a_local_address_gets_no_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
