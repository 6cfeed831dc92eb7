/* Requests that libkv coordinates itself, and when it has a node do it. */
#include "unit/client/client_support.h"

#include <stdio.h>

static const struct kv_request strict = {.flags = KV_STRICT};

/* Five nodes that take rows, all connected; `homes` are those of "key". */
static void begin(struct world *w, uint32_t homes[PREFERENCE_MAX])
{
    world_init(w, 5, 0, NULL);
    w->takes_rows = true;
    world_warm_all(w);
    world_run(w, SECOND);
    w->seen_count = 0;
    world_homes(w, "key", homes);
}

static void end(struct world *w)
{
    world_run(w, 3 * SECOND);
    assert_int_equal(client_unsettled(w->client), 0);
    assert_int_equal(client_pending(w->client), 0);
    client_check(w->client);
    world_deinit(w);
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

static void all_homes_are_sent_a_put(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[0]].delay_us = 50 * MS; /* two are enough */
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(o.acked, 2);
    assert_int_equal(o.needed, 2);
    assert_int_equal(o.asked, 3);
    assert_true(o.us < 50 * MS);
    assert_int_equal(client_unsettled(w.client), 1);
    world_run(&w, 100 * MS);
    assert_int_equal(client_unsettled(w.client), 0);
    assert_int_equal(world_seen(&w, MSG_WRITE), 3);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    end(&w);
}

static void on_story(const struct kv_result *r, void *arg)
{
    uint32_t *answers = arg;
    for (uint32_t i = 0; i < r->trace_count; i++) {
        if (r->trace[i].kind != KV_TRACE_ANSWER)
            continue;
        assert_int_equal(r->trace[i].stamp.hlc, r->stamp.hlc);
        ++*answers;
    }
}

static void its_story_has_the_rows(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX], answers = 0;
    const struct kv_request q = {.flags = KV_EXPLAIN};
    begin(&w, homes);
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str("key"),
                                 .value = bytes_str("v"),
                                 .request = &q,
                                 .callback.result = on_story,
                                 .arg = &answers};
    world_order(&w, &order);
    world_run(&w, SECOND);
    order.op = CLIENT_GET;
    world_order(&w, &order);
    world_run(&w, SECOND);
    assert_int_equal(answers, 4);
    end(&w);
}

static void a_get_is_the_value_of_one_and_the_stamp_of_another(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    put(&w, NULL);
    w.seen_count = 0;
    struct outcome o = get(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_string_equal(o.value, "v");
    assert_int_equal(o.acked, 2);
    assert_int_equal(world_seen(&w, MSG_READ), 2);
    o = get(&w, &(struct kv_request){.r = 1});
    assert_string_equal(o.value, "v");
    assert_int_equal(world_seen(&w, MSG_READ), 3);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    end(&w);
}

/* Far ones are asked at once: the way through a node would be longer. */
static void crowded_nodes_are_asked_through_one(void **state)
{
    (void)state;
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    put(&w, NULL);
    for (uint32_t i = 0; i < 50; i++)
        get(&w, NULL);
    w.seen_count = 0;
    get(&w, NULL);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    for (uint32_t i = 1; i <= 5; i++)
        w.nodes[i].delay_us = 10 * MS;
    for (uint32_t i = 0; i < 50; i++)
        get(&w, NULL);
    w.seen_count = 0;
    get(&w, NULL);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 1);
    assert_int_equal(world_seen(&w, MSG_READ), 0);
    get(&w, &(struct kv_request){.r = 1});
    assert_int_equal(world_seen(&w, MSG_READ), 1);
    end(&w);
}

/* A node writes back what one of them has missed. */
static void answers_that_differ_are_for_a_node(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    put(&w, NULL);
    w.nodes[homes[0]].forgetful = w.nodes[homes[1]].forgetful = true;
    for (uint32_t i = 0; i < 20; i++) {
        w.seen_count = 0;
        struct outcome o = get(&w, NULL);
        bool both_forgot = o.status == KV_E_NOT_FOUND;
        assert_int_equal(world_seen(&w, MSG_REQUEST), both_forgot ? 0 : 1);
    }
    end(&w);
}

static void absence_takes_a_majority(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    struct outcome o = get(&w, NULL);
    assert_int_equal(o.status, KV_E_NOT_FOUND);
    assert_true(o.proven);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    o = get(&w, &(struct kv_request){.r = 1});
    assert_int_equal(o.status, KV_E_NOT_FOUND);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 1);
    end(&w);
}

static void a_strict_put_asks_for_the_newest_stamp_first(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    struct outcome o = put(&w, &strict);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(w.seen[0].type, MSG_READ);
    assert_int_equal(world_seen(&w, MSG_READ), 2);
    assert_int_equal(world_seen(&w, MSG_WRITE), 3);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 0);
    end(&w);
}

/* The request for a node that brings the row to the home that has missed it: the same write. */
static void assert_cared_for(const struct world *w, const struct outcome *o, uint32_t times)
{
    assert_int_equal(world_seen(w, MSG_REQUEST), times);
    for (uint32_t i = 0; i < w->seen_count; i++)
        assert_true(w->seen[i].stamp.hlc == o->stamp.hlc && w->seen[i].stamp.origin == o->stamp.origin);
}

static void a_late_home_is_cared_for(void **state)
{
    const int says[] = {KV_E_OVERLOADED, KV_E_WRONG_RING, ANSWER_NOTHING};
    for (uint32_t i = 0; i < 3; i++) {
        struct world w;
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes);
        w.nodes[homes[2]].say_row = says[i];
        w.nodes[homes[2]].delay_us = 5 * MS;
        struct outcome o = put(&w, NULL);
        assert_int_equal(o.status, KV_OK);
        assert_true(o.us < 5 * MS);
        world_run(&w, SECOND);
        assert_cared_for(&w, &o, 1);
        end(&w);
    }
}

static void a_home_that_is_lost_is_cared_for(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[1]].say_row = ANSWER_NOTHING;
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    world_mode(&w, homes[1], NODE_AWAY);
    world_run(&w, 50 * MS);
    assert_cared_for(&w, &o, 1);
    o = put(&w, NULL); /* not all homes can be asked */
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(world_seen(&w, MSG_WRITE), 3);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 2);
    end(&w);
}

/* One that is only slow answers in the end: no node is asked to do it again. */
static void a_slow_home_is_waited_for(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[0]].delay_us = 900 * MS;
    put(&w, NULL);
    for (uint32_t i = 0; i < 10; i++) {
        w.nodes[homes[0]].delay_us = 0;
        world_run(&w, 80 * MS);
        (void)world_get(&w, "key", &(struct kv_request){.via = "n1"}, NULL);
        (void)world_get(&w, "key", &(struct kv_request){.via = "n2"}, NULL);
        (void)world_get(&w, "key", &(struct kv_request){.via = "n3"}, NULL);
        (void)world_get(&w, "key", &(struct kv_request){.via = "n4"}, NULL);
        (void)world_get(&w, "key", &(struct kv_request){.via = "n5"}, NULL);
    }
    world_run(&w, SECOND);
    for (uint32_t i = 0; i < w.seen_count; i++)
        assert_true(w.seen[i].type != MSG_REQUEST || w.seen[i].op == OP_GET);
    end(&w);
}

static void a_put_that_fails_here_is_made_through_a_node(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[0]].say_row = w.nodes[homes[1]].say_row = KV_E_OVERLOADED;
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_cared_for(&w, &o, 1);
    end(&w);
}

/* One home has it: that no node can be reached now does not mean that nothing was done. */
static void what_may_be_applied_is_said_to_be(void **state)
{
    for (uint32_t refusing = 2; refusing <= 3; refusing++) {
        struct world w;
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes);
        for (uint32_t i = 0; i < refusing; i++)
            w.nodes[homes[i]].say_row = KV_E_OVERLOADED;
        for (uint32_t i = 1; i <= 5; i++)
            w.nodes[i].say = KV_E_UNAVAILABLE;
        struct outcome o = put(&w, NULL);
        assert_int_equal(o.status, refusing == 3 ? KV_E_UNAVAILABLE : KV_E_TIMEOUT);
        assert_int_equal(o.unknown, refusing == 2);
        end(&w);
    }
}

static void a_silent_home_costs_a_hedge(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    put(&w, NULL);
    world_mode(&w, homes[0], NODE_HOLE);
    world_mode(&w, homes[1], NODE_STOPPED);
    w.nodes[homes[0]].say_row = ANSWER_NOTHING;
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_true(o.us < 100 * MS);
    o = get(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_true(o.us < 100 * MS);
    end(&w);
}

static void under_a_newer_ring_nodes_do_it(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    world_ring(&w);
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 1);
    world_run(&w, SECOND);
    get(&w, NULL); /* by now it is time to ask for it */
    world_run(&w, SECOND);
    w.seen_count = 0;
    o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(world_seen(&w, MSG_WRITE), 3);
    end(&w);
}

/* A request that was begun anew under the next ring still gets answers to its first questions. */
static void an_answer_under_another_ring_does_not_count(void **state)
{
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    for (uint32_t i = 0; i < 3; i++)
        w.nodes[homes[i]].overtaken = true;
    struct outcome o = put(&w, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 1); /* a node has made it */
    end(&w);
}

static void what_is_no_plain_case_goes_through_a_node(void **state)
{
    const struct kv_request others[] = {{.via = "n2"}, {.flags = KV_LOCAL}, {.flags = KV_THROUGH_NODE}};
    struct world w;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    for (uint32_t i = 0; i < 3; i++) {
        get(&w, &others[i]);
        assert_int_equal(world_seen(&w, MSG_REQUEST), i + 1);
    }
    client_set_waits(w.client); /* a program that waits for its only put does nothing afterwards */
    put(&w, NULL);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 4);
    assert_int_equal(w.seen_count, 4);
    end(&w);
}

static void nodes_of_the_first_release_coordinate(void **state)
{
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    put(&w, NULL);
    get(&w, NULL);
    assert_int_equal(w.seen_count, 2);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 2);
    end(&w);
}

/* The last home may not have read it yet, and closing could take it away. */
static void closing_waits_for_late_homes(void **state)
{
    struct world w;
    struct outcome pending;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[2]].say_row = ANSWER_NOTHING;
    struct outcome o = put(&w, NULL);
    world_get(&w, "other", NULL, &pending);
    assert_false(client_shutdown(w.client, w.now_us));
    world_run(&w, 5 * SECOND);
    assert_int_equal(pending.status, KV_E_CLOSED);
    assert_int_equal(world_put(&w, "key", "new", NULL, &pending), KV_E_CLOSED);
    assert_int_equal(w.seen[w.seen_count - 1].type, MSG_REQUEST);
    assert_true(w.seen[w.seen_count - 1].stamp.hlc == o.stamp.hlc);
    assert_true(client_shutdown(w.client, w.now_us));
    world_deinit(&w);
}

/* Each hedge notes the late replicas. With enough nodes to ask, repeated entries would overflow the list. */
static void late_replicas_are_noted_only_once(void **state)
{
    struct world w;
    struct outcome o;
    world_init(&w, NODES_MAX, 0, NULL);
    w.takes_rows = true;
    world_warm_all(&w);
    world_run(&w, SECOND);
    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].say_row = ANSWER_NOTHING;
    world_say(&w, KV_E_AGAIN, 0);
    assert_int_equal(world_put(&w, "key", "v", NULL, &o), KV_OK);
    while (!o.over) {
        for (uint32_t i = 0; i < w.client->slot_count; i++)
            if (w.client->slots[i].request)
                assert_in_range(w.client->slots[i].request->tried_count, 0, w.count);
        world_run(&w, MS);
    }
    end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_homes_are_sent_a_put),
        cmocka_unit_test(its_story_has_the_rows),
        cmocka_unit_test(a_get_is_the_value_of_one_and_the_stamp_of_another),
        cmocka_unit_test(crowded_nodes_are_asked_through_one),
        cmocka_unit_test(answers_that_differ_are_for_a_node),
        cmocka_unit_test(absence_takes_a_majority),
        cmocka_unit_test(a_strict_put_asks_for_the_newest_stamp_first),
        cmocka_unit_test(a_late_home_is_cared_for),
        cmocka_unit_test(a_home_that_is_lost_is_cared_for),
        cmocka_unit_test(a_slow_home_is_waited_for),
        cmocka_unit_test(a_put_that_fails_here_is_made_through_a_node),
        cmocka_unit_test(what_may_be_applied_is_said_to_be),
        cmocka_unit_test(a_silent_home_costs_a_hedge),
        cmocka_unit_test(under_a_newer_ring_nodes_do_it),
        cmocka_unit_test(an_answer_under_another_ring_does_not_count),
        cmocka_unit_test(what_is_no_plain_case_goes_through_a_node),
        cmocka_unit_test(nodes_of_the_first_release_coordinate),
        cmocka_unit_test(closing_waits_for_late_homes),
        cmocka_unit_test(late_replicas_are_noted_only_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
