/* An update goes to one node at a time, and to another if the first has surely done nothing, or if that one recalls what
 * was made. */
#include "unit/client/client_support.h"

static void add(struct world *w, struct outcome *o)
{
    static const struct kv_update one = {.what = KV_ADD, .number = 1};
    *o = (struct outcome){0};
    assert_int_equal(world_order(w, &(struct client_order){.op = CLIENT_UPDATE,
                                                           .key = bytes_str("key"),
                                                           .update = &one,
                                                           .callback.result = on_outcome,
                                                           .arg = o}),
                     KV_OK);
}

/* The homes of "key", and a client that is connected to all nodes. */
static void begin(struct world *w, uint32_t homes[PREFERENCE_MAX])
{
    world_init(w, 5, 0, NULL);
    world_warm_all(w);
    world_homes(w, "key", homes);
}

/* With its stamp, by which it is known, and saying that it may have been made. */
static void one_that_was_sent_comes_again(void **state)
{
    for (enum node_mode mode = NODE_AWAY; mode <= NODE_STOPPED; mode++) {
        struct world w;
        struct outcome o;
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes);
        w.nodes[homes[0]].say = ANSWER_NOTHING;
        w.nodes[homes[1]].say = KV_E_CONDITION;
        w.nodes[homes[1]].say_asked = 3;
        add(&w, &o);
        world_run(&w, MS);
        world_mode(&w, homes[0], mode);
        world_finish(&w, &o);
        assert_int_equal(o.status, KV_E_CONDITION);
        assert_int_equal(w.seen_count, 2);
        assert_int_equal(w.seen[1].node, homes[1]);
        assert_int_equal(w.seen[0].flags & REQ_AGAIN, 0);
        assert_int_equal(w.seen[1].flags & REQ_AGAIN, REQ_AGAIN);
        assert_int_equal(stamp_cmp(w.seen[0].stamp, w.seen[1].stamp), 0);
        world_deinit(&w);
    }
}

/* The outcome is unknown to a node that says how many it asked; one that says none has lost track of it. */
static void it_ends_where_nothing_is_recalled(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[0]].say = w.nodes[homes[1]].say = KV_E_TIMEOUT;
    w.nodes[homes[0]].say_asked = 3;
    add(&w, &o);
    world_finish(&w, &o);
    assert_int_equal(w.seen_count, 2);
    assert_int_equal(o.status, KV_E_TIMEOUT);
    assert_true(o.unknown);
    world_deinit(&w);
}

static void one_that_was_refused_is_sent_again(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    w.nodes[homes[0]].say = KV_E_UNAVAILABLE;
    w.nodes[homes[1]].say = KV_E_CONDITION;
    w.nodes[homes[1]].say_asked = 3;
    add(&w, &o);
    world_finish(&w, &o);
    assert_int_equal(w.seen_count, 2);
    assert_int_equal(o.status, KV_E_CONDITION);
    assert_false(o.unknown);
    world_deinit(&w);
}

static void one_that_still_waits_for_a_connection_goes_elsewhere(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_init(&w, 5, 0, NULL);
    world_warm(&w);
    world_homes(&w, "key", homes);
    world_mode(&w, homes[0], NODE_HOLE);
    w.nodes[homes[1]].say = KV_E_NOT_FOUND;
    uint32_t before = w.seen_count;
    add(&w, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_NOT_FOUND);
    assert_int_equal(w.seen_count, before + 1);
    world_deinit(&w);
}

/* The node has applied the update, so a repetition without REQ_AGAIN would apply it twice. */
static void an_unreadable_response_leaves_the_outcome_unknown(void **state)
{
    static const uint8_t zeros[4096];
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes);
    assert_int_equal(world_order(&w, &(struct client_order){.op = CLIENT_PUT,
                                                            .key = bytes_str("key"),
                                                            .value = bytes_of(zeros, sizeof zeros)}),
                     KV_OK);
    world_run(&w, 10 * MS);
    ((struct row *)world_row(&w, "key"))->raw_size++;
    uint32_t first = w.seen_count;
    add(&w, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_TIMEOUT);
    assert_true(o.unknown);
    assert_true(w.seen_count > first + 1);
    for (uint32_t i = first + 1; i < w.seen_count; i++)
        assert_true(w.seen[i].flags & REQ_AGAIN);
    world_deinit(&w);
}

static void a_read_has_no_unknown_outcome(void **state)
{
    static const struct kv_update read = {.what = KV_READ};
    for (int answers = 0; answers <= 1; answers++) {
        struct world w;
        struct outcome o = {0};
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes);
        world_say(&w, answers ? KV_E_TIMEOUT : ANSWER_NOTHING, 3);
        assert_int_equal(world_order(&w, &(struct client_order){.op = CLIENT_UPDATE,
                                                                .key = bytes_str("key"),
                                                                .update = &read,
                                                                .callback.result = on_outcome,
                                                                .arg = &o}),
                         KV_OK);
        world_finish(&w, &o);
        assert_int_equal(o.status, KV_E_TIMEOUT);
        assert_false(o.unknown);
        assert_string_equal(o.message, "no answer in time");
        world_deinit(&w);
    }
}

/* The replicas remember only what a round has decided. After any other refusal, the lost attempt may still be applied. */
static void only_a_decided_refusal_settles_a_lost_attempt(void **state)
{
    static const struct {
        int status;
        uint8_t asked;
        bool unknown;
    } REFUSALS[] = {{KV_E_CONDITION, 3, false},  {KV_E_NOT_FOUND, 3, false}, {KV_E_INVALID, 3, false},
                    {KV_E_WRONG_TYPE, 3, false}, {KV_E_TOO_LARGE, 3, false}, {KV_E_TOO_LARGE, 0, true},
                    {KV_E_CORRUPT, 3, true},     {KV_E_UNAVAILABLE, 3, true}};
    for (size_t i = 0; i < sizeof REFUSALS / sizeof *REFUSALS; i++) {
        struct world w;
        struct outcome o;
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes);
        world_say(&w, REFUSALS[i].status, REFUSALS[i].asked);
        w.nodes[homes[0]].say = ANSWER_NOTHING;
        add(&w, &o);
        world_run(&w, MS);
        world_mode(&w, homes[0], NODE_AWAY);
        world_finish(&w, &o);
        assert_int_equal(o.unknown, REFUSALS[i].unknown);
        world_deinit(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_that_was_sent_comes_again),
        cmocka_unit_test(it_ends_where_nothing_is_recalled),
        cmocka_unit_test(one_that_was_refused_is_sent_again),
        cmocka_unit_test(an_unreadable_response_leaves_the_outcome_unknown),
        cmocka_unit_test(one_that_still_waits_for_a_connection_goes_elsewhere),
        cmocka_unit_test(a_read_has_no_unknown_outcome),
        cmocka_unit_test(only_a_decided_refusal_settles_a_lost_attempt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
