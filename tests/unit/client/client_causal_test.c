/* The calls of kv_causal.h in the core: where a write may be sent again, and what a result holds. */
#include "unit/client/client_support.h"

#include <stdio.h>

#include "model/causal/causal.h"

struct causal_call {
    struct outcome outcome;
    enum kv_kind kind;
    size_t actors, state_len;
    int64_t total;
    char values[64];
    char context[128];
};

static const struct kv_causal_op ADD_ONE = {.action = KV_COUNTER_ADD, .amount = 1};

static void on_causal(const struct kv_causal_result *r, void *arg)
{
    struct causal_call *call = arg;
    on_outcome(&r->result, &call->outcome);
    call->kind = r->kind;
    call->actors = r->vector.len;
    call->state_len = r->state.len;
    call->total = r->total;
    snprintf(call->context, sizeof call->context, "%s", r->context);
    for (size_t i = 0, at = 0; i < r->value_count; i++)
        at += (size_t)snprintf(call->values + at, sizeof call->values - at, "%.*s@%s ", (int)r->values[i].len,
                               (const char *)r->values[i].data, r->values[i].dot.actor.node);
}

static int start(struct world *w, const struct kv_causal_op *op, const struct kv_request *q,
                 struct causal_call *call)
{
    *call = (struct causal_call){0};
    struct client_order order = client_causal_order(bytes_str("key"), op, q, on_causal, call);
    return world_order(w, &order);
}

static int finish(struct world *w, struct causal_call *call)
{
    world_finish(w, &call->outcome);
    return call->outcome.status;
}

static void begin(struct world *w, uint32_t homes[PREFERENCE_MAX], uint64_t process)
{
    world_init(w, 5, 0, NULL);
    w->takes_rows = true;
    for (uint32_t i = 1; i <= 5; i++)
        w->nodes[i].process = process;
    world_warm_all(w);
    world_homes(w, "key", homes);
}

/* Starts an addition that the first replica receives and does not answer. */
static void start_unanswered(struct world *w, uint32_t homes[PREFERENCE_MAX], struct causal_call *call)
{
    begin(w, homes, 1);
    w->nodes[homes[0]].say = ANSWER_NOTHING;
    w->nodes[homes[0]].say_times = 1;
    assert_int_equal(start(w, &ADD_ONE, NULL, call), KV_OK);
    world_run(w, MS);
    assert_int_equal(w->seen_count, 1);
    assert_int_equal(w->seen[0].node, homes[0]);
    assert_int_equal(w->seen[0].op, OP_CAUSAL);
    assert_int_equal(w->seen[0].flags & REQ_AGAIN, 0);
}

/* The actor keeps a write that all replicas have refused, and stores it together with the next write. */
static void only_a_refusal_by_the_actor_is_certain(void **state)
{
    for (uint8_t asked = 0; asked <= 3; asked += 3) {
        struct world w;
        struct causal_call call;
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes, 1);
        world_say(&w, KV_E_OVERLOADED, asked);
        assert_int_equal(start(&w, &ADD_ONE, NULL, &call), KV_OK);
        assert_int_equal(finish(&w, &call), asked ? KV_E_TIMEOUT : KV_E_OVERLOADED);
        assert_int_equal(call.outcome.unknown, asked > 0);
        world_deinit(&w);
    }
}

static void a_write_is_resent_to_the_same_process(void **state)
{
    struct world w;
    struct causal_call call;
    uint32_t homes[PREFERENCE_MAX];
    start_unanswered(&w, homes, &call);
    world_break(&w, homes[0]);
    assert_int_equal(finish(&w, &call), KV_OK);
    assert_int_equal(w.seen_count, 2);
    assert_int_equal(w.seen[1].node, homes[0]);
    assert_int_equal(w.seen[1].flags & REQ_AGAIN, REQ_AGAIN);
    world_one_stamp(&w);
    world_deinit(&w);
}

static void a_write_that_may_be_applied_goes_to_no_other_process(void **state)
{
    enum { RESTARTED, DOWN, PAUSED, CAUSES };
    for (int cause = 0; cause < CAUSES; cause++) {
        struct world w;
        struct causal_call call;
        uint32_t homes[PREFERENCE_MAX];
        start_unanswered(&w, homes, &call);
        w.nodes[homes[0]].process += cause == RESTARTED;
        if (cause == RESTARTED)
            world_break(&w, homes[0]);
        else
            world_mode(&w, homes[0], cause == DOWN ? NODE_AWAY : NODE_STOPPED);
        assert_int_equal(finish(&w, &call), KV_E_TIMEOUT);
        assert_true(call.outcome.unknown);
        assert_int_equal(w.seen_count, 1);
        world_deinit(&w);
    }
}

static void announce_exit(struct world *w, uint32_t node, uint64_t unread_hlc)
{
    struct message m = {.type = MSG_REFUSED,
                        .refused = {.status = KV_E_UNAVAILABLE, .unread_hlc = unread_hlc}};
    client_message(w->client, w->now_us, w->nodes[node].slot, &m);
    world_mode(w, node, NODE_AWAY);
}

static void only_a_write_that_an_exiting_node_has_never_read_goes_elsewhere(void **state)
{
    enum { UNREAD, READ, ONLY_REPETITION_UNREAD, CASES };
    for (int what = 0; what < CASES; what++) {
        struct world w;
        struct causal_call call;
        uint32_t homes[PREFERENCE_MAX];
        start_unanswered(&w, homes, &call);
        uint64_t sent_hlc = w.client->clock.hlc;
        if (what == ONLY_REPETITION_UNREAD) {
            w.nodes[homes[0]].say = ANSWER_NOTHING;
            w.nodes[homes[0]].say_times = 1;
            world_break(&w, homes[0]);
            while (w.seen_count < 2 && !call.outcome.over)
                world_run(&w, MS);
            assert_int_equal(w.seen_count, 2);
        }
        announce_exit(&w, homes[0], sent_hlc + (what != UNREAD));
        assert_int_equal(finish(&w, &call), what == UNREAD ? KV_OK : KV_E_TIMEOUT);
        assert_int_equal(w.seen[w.seen_count - 1].node == homes[0], what != UNREAD);
        world_one_stamp(&w);
        world_deinit(&w);
    }
}

static void a_later_refusal_does_not_make_an_unknown_outcome_known(void **state)
{
    struct world w;
    struct causal_call call;
    uint32_t homes[PREFERENCE_MAX];
    start_unanswered(&w, homes, &call);
    w.nodes[homes[0]].say = KV_E_UNAVAILABLE;
    world_break(&w, homes[0]);
    assert_int_equal(finish(&w, &call), KV_E_TIMEOUT);
    assert_true(call.outcome.unknown);
    for (uint32_t i = 0; i < w.seen_count; i++)
        assert_int_equal(w.seen[i].node, homes[0]);
    world_deinit(&w);
}

static void a_write_that_was_not_applied_goes_to_the_next_node(void **state)
{
    struct world w;
    struct causal_call call;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes, 1);
    w.nodes[homes[0]].say = KV_E_UNAVAILABLE;
    world_mode(&w, homes[1], NODE_AWAY);
    world_mode(&w, homes[2], NODE_AWAY);
    world_run(&w, 10 * MS);
    start(&w, &ADD_ONE, &(struct kv_request){.flags = KV_STRICT}, &call);
    assert_int_equal(finish(&w, &call), KV_OK);
    assert_int_equal(w.seen_count, 2);
    assert_int_equal(w.seen[1].node, homes[3]);
    assert_int_equal(w.seen[1].flags, REQ_STRICT);
    world_deinit(&w);
}

static void a_plain_value_is_read_as_one(void **state)
{
    struct world w;
    struct causal_call call;
    struct outcome put;
    uint32_t homes[PREFERENCE_MAX];
    begin(&w, homes, 1);
    world_put(&w, "key", "plain", NULL, &put);
    world_finish(&w, &put);
    start(&w, &(struct kv_causal_op){.action = KV_CAUSAL_GET}, NULL, &call);
    assert_int_equal(finish(&w, &call), KV_OK);
    assert_int_equal(call.kind, KV_KIND_PLAIN);
    assert_string_equal(call.values, "plain@ ");
    assert_true(call.context[0] != '\0' && call.state_len == 0);
    start(&w, &(struct kv_causal_op){.action = KV_COUNTER_GET}, NULL, &call);
    assert_int_equal(finish(&w, &call), KV_E_WRONG_TYPE);
    assert_string_equal(call.outcome.message, "the key holds a plain value, not a counter");
    world_deinit(&w);
}

/* Merges an operation of a new actor into the row that all fake nodes share. */
static void write_concurrently(struct world *w, uint32_t member, uint8_t kind, const char *value)
{
    struct row none = row_absent(), *row = (struct row *)world_row(w, "key");
    struct bytes bytes = bytes_str(value);
    struct causal_op op = {
        kind, kind == ROW_CAUSAL ? CAUSAL_PUT : CAUSAL_ADD, bytes_str("key"), {0}, &bytes, 1, 21};
    struct causal_author author = {member, member, hlc_from_ms(FAKE_WALL_MS + member), CAUSAL_STATE_MAX_BYTES,
                                   0};
    struct causal_outcome out;
    assert_int_equal(causal_apply(&none, NULL, &op, &author, &out), KV_OK);
    if (!row_is_mergeable(row))
        row_release(row);
    assert_int_equal(row_merge(row, &out.row, NULL), KV_OK);
    row_release(&out.row);
}

static void a_read_decodes_each_kind_on_both_paths(void **state)
{
    static const struct {
        uint8_t kind;
        const char *second, *values, *flattened;
    } CASES[] = {{ROW_CAUSAL, "eggs", "milk@n1 eggs@n2 ", "eggs"},
                 {ROW_SET, "milk", "milk@n2 ", "milk"},
                 {ROW_COUNTER, "", "", "42"}};
    for (size_t i = 0; i < 2 * sizeof CASES / sizeof CASES[0]; i++) {
        struct world w;
        struct causal_call call;
        struct outcome put;
        uint32_t homes[PREFERENCE_MAX];
        begin(&w, homes, 1);
        world_put(&w, "key", "", NULL, &put);
        world_finish(&w, &put);
        world_run(&w, 10 * MS);
        write_concurrently(&w, 1, CASES[i / 2].kind, "milk");
        write_concurrently(&w, 2, CASES[i / 2].kind, CASES[i / 2].second);
        struct kv_request request = {.flags = i % 2 ? KV_THROUGH_NODE : 0};
        start(&w, &(struct kv_causal_op){.action = KV_CAUSAL_GET}, &request, &call);
        assert_int_equal(finish(&w, &call), KV_OK);
        assert_int_equal(world_seen(&w, MSG_REQUEST), i % 2);
        assert_string_equal(call.values, CASES[i / 2].values);
        assert_string_equal(call.outcome.value, CASES[i / 2].flattened);
        assert_int_equal(call.total, CASES[i / 2].kind == ROW_COUNTER ? 42 : 0);
        assert_int_equal(call.actors, 2);
        assert_true(call.state_len > ROW_HEADER_BYTES);
        world_deinit(&w);
    }
}

static void bad_arguments_are_refused_at_once(void **state)
{
    static const struct kv_bytes missing = {NULL, 1};
    static const struct {
        struct kv_causal_op op;
        struct kv_request request;
        const char *why;
    } CASES[] = {
        {{.action = (enum kv_causal_action)15}, {0}, "action"},
        {{.action = KV_COUNTER_ADD}, {.ttl_ms = 1}, "TTL"},
        {{.action = KV_COUNTER_ADD}, {.flags = KV_LOCAL}, "KV_LOCAL"},
        {{.action = KV_CAUSAL_PUT, .context = "not a context"}, {0}, "'not a context' is not a context"},
        {{.action = KV_CAUSAL_PUT, .value = {NULL, 1}}, {0}, "NULL"},
        {{.action = KV_SET_ADD}, {0}, "at least one member"},
        {{.action = KV_SET_REMOVE, .members = &missing, .member_count = 1}, {0}, "NULL"},
    };
    struct world w;
    world_init(&w, 3, 0, NULL);
    for (size_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        struct client_order order =
            client_causal_order(bytes_str("key"), &CASES[i].op, &CASES[i].request, NULL, NULL);
        assert_int_equal(client_submit(w.client, w.now_us, &order), KV_E_INVALID);
        const char *why = client_refusal(w.client);
        assert_non_null(strstr(why, CASES[i].why));
    }
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_refusal_by_the_actor_is_certain),
        cmocka_unit_test(a_write_is_resent_to_the_same_process),
        cmocka_unit_test(a_write_that_may_be_applied_goes_to_no_other_process),
        cmocka_unit_test(only_a_write_that_an_exiting_node_has_never_read_goes_elsewhere),
        cmocka_unit_test(a_later_refusal_does_not_make_an_unknown_outcome_known),
        cmocka_unit_test(a_write_that_was_not_applied_goes_to_the_next_node),
        cmocka_unit_test(a_plain_value_is_read_as_one),
        cmocka_unit_test(a_read_decodes_each_kind_on_both_paths),
        cmocka_unit_test(bad_arguments_are_refused_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
