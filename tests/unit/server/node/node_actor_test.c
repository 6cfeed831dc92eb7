/* The write path of mergeable keys, on one node whose store and peers the test plays. */
#include "unit/server/node/node_support.h"

#include <stdio.h>
#include <stdlib.h>

#include "model/causal/causal.h"
#include "server/node/mergeable/outcomes.h"

#define PEERS 5u

/* The store and each peer hold one row, that of `key`. */
struct rig {
    struct bench b;
    struct endpoint client;
    char key[16];
    struct row rows[PEERS + 1]; /* By member id. Member 1 is the node itself. */
    int write_status;           /* Of the node's own store. */
    bool disk_full;
    uint32_t store_writes, answers;
    struct msg_response last;
    char log[256];
    struct event events[64];
    struct message messages[64];
    uint32_t head, tail;
};

static struct event *push(struct rig *g, enum event_type type)
{
    assert_true(g->tail - g->head < 64);
    struct event *e = &g->events[g->tail++ % 64];
    *e = (struct event){.type = type};
    return e;
}

static struct message *push_reply(struct rig *g, const struct effect *e, enum message_type type)
{
    struct message *m = &g->messages[g->tail % 64];
    struct event *in = push(g, EV_MESSAGE);
    *m = message_of(&g->b, type);
    m->id = e->send.message.id;
    in->message.from = e->send.to;
    in->message.message = m;
    return m;
}

static void take_send(struct rig *g, const struct effect *e)
{
    const struct message *m = &e->send.message;
    if (m->type == MSG_RESPONSE) {
        row_release(&g->last.row);
        g->last = m->response;
        g->last.row = row_ref(&m->response.row);
        g->answers++;
    } else if (m->type == MSG_WRITE) {
        assert_int_equal(row_merge(&g->rows[e->send.to.peer], &m->write.row, NULL), KV_OK);
        push_reply(g, e, MSG_WRITE_ACK);
    } else if (m->type == MSG_READ) {
        push_reply(g, e, MSG_READ_REPLY)->read_reply.row = row_ref(&g->rows[e->send.to.peer]);
    }
}

/* Queues the completions of the last step's effects. */
static void collect(struct rig *g)
{
    for (uint32_t i = 0; i < g->b.out.count; i++) {
        const struct effect *e = &g->b.out.effects[i];
        if (e->type == EF_SEND) {
            take_send(g, e);
        } else if (e->type == EF_LOG) {
            snprintf(g->log, sizeof g->log, "%s", e->log.text);
        } else if (e->type == EF_STORE_READ) {
            struct event *in = push(g, EV_STORE_READ);
            in->read.op = e->op;
            in->read.row = row_ref(&g->rows[1]);
            in->read.full = g->disk_full;
        } else if (e->type == EF_STORE_WRITE || e->type == EF_STORE_META) {
            struct event *in = push(g, EV_STORE_WRITTEN);
            in->written.op = e->op;
            in->written.status = e->type == EF_STORE_WRITE ? g->write_status : KV_OK;
            g->store_writes += e->type == EF_STORE_WRITE;
            if (e->type == EF_STORE_WRITE && g->write_status == KV_OK)
                assert_int_equal(row_merge(&g->rows[1], &e->write.row, NULL), KV_OK);
        }
    }
}

static void settle(struct rig *g)
{
    while (g->head < g->tail) {
        struct event *e = &g->events[g->head % 64];
        step(&g->b, e);
        collect(g);
        if (e->type == EV_MESSAGE)
            message_release(e->message.message);
        if (e->type == EV_STORE_READ)
            row_release(&e->read.row);
        g->head++;
    }
}

static bool is_replica(const struct rig *g)
{
    const struct ring *ring = g->b.node->ring;
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(ring, ring_partition(ring, key_token(bytes_str(g->key))), homes);
    while (count > 0 && homes[count - 1] != 1)
        count--;
    return count > 0;
}

static void begin(struct rig *g, uint32_t members, bool replica)
{
    memset(g, 0, sizeof *g);
    bench_member(&g->b, members);
    for (uint32_t i = 2; i <= members; i++)
        peer_up(&g->b, i);
    g->client = client(&g->b);
    uint32_t number = 0;
    do
        snprintf(g->key, sizeof g->key, "key%u", number++);
    while (is_replica(g) != replica);
}

static void end(struct rig *g)
{
    assert_int_equal(g->b.node->actors.pending, 0);
    for (uint32_t i = 0; i <= PEERS; i++)
        row_release(&g->rows[i]);
    row_release(&g->last.row);
    bench_destroy(&g->b);
}

/* The origin of the stamp tells the operations apart. */
static struct message operation_of(struct rig *g, uint64_t origin, uint8_t kind, uint8_t verb,
                                   struct bytes argument)
{
    struct message m = put_of(&g->b, g->key, "");
    m.request.op = OP_CAUSAL;
    m.request.row.stamp.origin = origin;
    m.request.row.raw_size = (uint32_t)argument.len;
    m.request.row.payload = blob_copy(argument);
    m.request.operation = (struct operation){.kind = kind, .verb = verb, .amount = 1};
    return m;
}

static struct message addition(struct rig *g, uint64_t origin)
{
    return operation_of(g, origin, ROW_COUNTER, OPERATION_ADD, bytes_str(""));
}

static struct message resent(struct message m)
{
    m.request.flags |= REQ_AGAIN;
    return m;
}

static void submit(struct rig *g, struct message m)
{
    say(&g->b, g->client, &m);
    collect(g);
}

static int run(struct rig *g, struct message m)
{
    uint32_t before = g->answers;
    submit(g, m);
    settle(g);
    assert_int_equal(g->answers, before + 1);
    return g->last.status;
}

static void assert_counter(const struct row *row, int64_t value, size_t actors)
{
    struct causal_state s;
    assert_int_equal(causal_decode(row_view_of(row), &s), KV_OK);
    assert_int_equal(causal_counter_value(&s), value);
    assert_int_equal(s.seen.len, actors);
    causal_state_deinit(&s);
}

static void waiting_operations_share_one_put_and_one_actor(void **state)
{
    struct rig g;
    begin(&g, 3, true);
    for (uint64_t i = 1; i <= ACTOR_BATCH_MAX + 1; i++)
        submit(&g, addition(&g, i));
    settle(&g);
    assert_int_equal(g.answers, ACTOR_BATCH_MAX + 1);
    assert_int_equal(g.last.number, ACTOR_BATCH_MAX + 1);
    assert_int_equal(g.store_writes, 2);
    for (uint32_t i = 1; i <= 3; i++)
        assert_counter(&g.rows[i], ACTOR_BATCH_MAX + 1, 1);
    assert_int_equal(map_count(&g.b.node->actors.keys), 0);
    end(&g);
}

static uint32_t puts_for_alternating_quorums(bool one_client)
{
    struct rig g;
    begin(&g, 3, true);
    const struct endpoint clients[] = {g.client, one_client ? g.client : client(&g.b)};
    for (uint32_t i = 1; i <= 6; i++) {
        struct message m = addition(&g, i);
        m.request.flags = i % 2 ? REQ_STRICT : 0;
        g.client = clients[i % 2];
        submit(&g, m);
    }
    settle(&g);
    assert_counter(&g.rows[1], 6, 1);
    end(&g);
    return g.store_writes;
}

static void only_the_order_of_one_client_splits_a_batch(void **state)
{
    assert_int_equal(puts_for_alternating_quorums(false), 2);
    assert_int_equal(puts_for_alternating_quorums(true), 6);
}

static void a_resent_write_is_replicated_again_but_applied_once(void **state)
{
    struct rig g;
    begin(&g, 3, true);
    assert_int_equal(run(&g, addition(&g, 1)), KV_OK);
    assert_int_equal(run(&g, addition(&g, 2)), KV_OK);
    row_release(&g.rows[2]);
    assert_int_equal(run(&g, resent(addition(&g, 1))), KV_OK);
    assert_int_equal(g.last.number, 1);
    assert_counter(&g.rows[2], 2, 1);

    /* The resent write may also overtake the original. */
    assert_int_equal(run(&g, resent(addition(&g, 3))), KV_OK);
    assert_int_equal(run(&g, addition(&g, 3)), KV_OK);
    assert_counter(&g.rows[1], 3, 1);
    assert_int_equal(g.b.node->actors.counters.resends, 2);
    end(&g);
}

/* The node forgets its row, and a peer then hands it an old copy. Continuing from there would reuse a dot. */
static void an_actor_retires_when_its_row_may_be_gone(void **state)
{
    for (int cause = 0; cause < 3; cause++) {
        struct rig g;
        begin(&g, 3, true);
        assert_int_equal(run(&g, addition(&g, 1)), KV_OK);
        struct row old_copy = row_ref(&g.rows[1]);
        assert_int_equal(run(&g, addition(&g, 2)), KV_OK);

        struct row_version version = {bytes_str(g.key), g.rows[1].stamp};
        struct effect collected = {.type = EF_STORE_DELETE, .remove = {.count = 1, .entries = &version}};
        struct effect delivered = {.type = EF_STORE_HINT_DONE,
                                   .hint_done = {.key = version.key, .drop_row = true}};
        if (cause < 2)
            actors_see_effect(g.b.node, cause ? &collected : &delivered);
        else
            actors_retire_all(g.b.node);
        row_release(&g.rows[1]);
        g.rows[1] = old_copy;

        assert_int_equal(run(&g, addition(&g, 3)), KV_OK);
        assert_counter(&g.rows[2], 3, 2);
        assert_int_equal(run(&g, resent(addition(&g, 2))), KV_E_TIMEOUT);
        assert_counter(&g.rows[2], 3, 2);
        end(&g);
    }
}

static void a_failed_write_to_the_own_store_loses_no_addition(void **state)
{
    struct rig g;
    begin(&g, 3, true);
    assert_int_equal(run(&g, addition(&g, 1)), KV_OK);
    g.write_status = KV_E_FULL;
    assert_int_equal(run(&g, addition(&g, 2)), KV_OK);
    g.write_status = KV_OK;
    assert_int_equal(run(&g, addition(&g, 3)), KV_OK);
    assert_counter(&g.rows[2], 3, 2);
    end(&g);
}

static void a_full_disk_refuses_additions_but_not_deletes(void **state)
{
    struct rig g;
    begin(&g, 3, true);
    assert_int_equal(run(&g, addition(&g, 1)), KV_OK);
    g.disk_full = true;
    assert_int_equal(run(&g, addition(&g, 2)), KV_E_OVERLOADED);
    assert_int_equal(g.last.asked, 0);
    assert_int_equal(run(&g, operation_of(&g, 3, ROW_COUNTER, OPERATION_DELETE, bytes_str(""))), KV_OK);
    assert_true(g.rows[2].flags & ROW_TOMBSTONE);
    end(&g);
}

static void a_node_that_is_no_replica_keeps_its_actor_in_memory_for_a_while(void **state)
{
    struct rig g;
    begin(&g, PEERS, false);
    for (uint64_t i = 1; i <= 10; i++)
        assert_int_equal(run(&g, addition(&g, i)), KV_OK);
    assert_true(row_is_absent(&g.rows[1]));
    assert_counter(&g.last.row, 10, 1);

    g.b.now.mono_us += ACTOR_IDLE_US;
    assert_true(actors_deadline_us(g.b.node) <= g.b.now.mono_us);
    g.b.node->now = g.b.now;
    actors_tick(g.b.node);
    assert_int_equal(map_count(&g.b.node->actors.keys), 0);
    g.b.now.wall_ms += ACTOR_IDLE_US / 1000;
    assert_int_equal(run(&g, addition(&g, 11)), KV_OK);
    assert_counter(&g.last.row, 11, 2);
    end(&g);
}

static void a_write_that_was_never_sent_leaves_no_trace(void **state)
{
    struct rig g;
    begin(&g, 3, true);
    assert_int_equal(run(&g, addition(&g, 1)), KV_OK);
    for (uint32_t i = 2; i <= 3; i++)
        step(&g.b, &(struct event){.type = EV_PEER_LOST, .peer = i});
    assert_int_equal(run(&g, addition(&g, 2)), KV_E_UNAVAILABLE);
    assert_int_equal(run(&g, operation_of(&g, 3, ROW_COUNTER, OPERATION_DELETE, bytes_str(""))),
                     KV_E_UNAVAILABLE);
    assert_counter(&g.rows[1], 1, 1);
    peer_up(&g.b, 2);
    assert_int_equal(run(&g, addition(&g, 2)), KV_OK);
    assert_counter(&g.rows[2], 2, 1);
    end(&g);
}

static void a_removal_takes_away_what_a_quorum_has(void **state)
{
    static const uint8_t list[] = {0, 0, 0, 1, 'a'};
    struct rig g;
    begin(&g, 3, true);
    assert_int_equal(run(&g, operation_of(&g, 1, ROW_SET, OPERATION_ADD, bytes_of(list, sizeof list))),
                     KV_OK);
    row_release(&g.rows[1]);
    actors_retire_all(g.b.node);
    assert_int_equal(run(&g, operation_of(&g, 2, ROW_SET, OPERATION_REMOVE, bytes_of(list, sizeof list))),
                     KV_OK);
    assert_int_equal(g.last.number, 1);
    assert_true(g.rows[3].flags & ROW_TOMBSTONE);

    for (size_t len = 0; len < sizeof list; len++) {
        assert_int_equal(run(&g, operation_of(&g, 10 + len, ROW_SET, OPERATION_ADD, bytes_of(list, len))),
                         KV_E_INVALID);
        assert_int_equal(g.last.refusal, CAUSAL_BAD_OPERATION);
    }
    end(&g);
}

static void a_refusal_also_holds_for_a_late_duplicate(void **state)
{
    struct rig g;
    begin(&g, 1, true);
    assert_int_equal(run(&g, put_of(&g.b, g.key, "plain")), KV_OK);
    assert_int_equal(run(&g, resent(addition(&g, 1))), KV_E_WRONG_TYPE);
    row_release(&g.rows[1]);
    assert_int_equal(run(&g, addition(&g, 1)), KV_E_WRONG_TYPE);
    assert_true(row_is_absent(&g.rows[1]));
    end(&g);
}

static void many_siblings_are_logged_and_then_refused(void **state)
{
    struct rig g;
    begin(&g, 1, true);
    for (uint64_t i = 1; i <= CAUSAL_SIBLINGS_MAX; i++) {
        assert_int_equal(run(&g, operation_of(&g, i, ROW_CAUSAL, OPERATION_PUT, bytes_str("value"))), KV_OK);
        assert_int_equal(strstr(g.log, "event=many_siblings") != NULL, i >= CAUSAL_SIBLINGS_WARN);
    }
    assert_int_equal(run(&g, operation_of(&g, 999, ROW_CAUSAL, OPERATION_PUT, bytes_str("value"))),
                     KV_E_SIBLINGS);
    end(&g);
}

static void a_state_enters_only_by_a_checked_merge(void **state)
{
    struct rig g;
    uint8_t saved[256];
    begin(&g, 1, true);
    assert_int_equal(run(&g, addition(&g, 1)), KV_OK);
    struct message put = put_of(&g.b, g.key, "");
    put.request.row = row_ref(&g.rows[1]);
    assert_int_equal(run(&g, put), KV_E_INVALID);

    size_t len = ROW_HEADER_BYTES + g.rows[1].raw_size;
    row_encode_header(&g.rows[1], saved);
    memcpy(saved + ROW_HEADER_BYTES, g.rows[1].payload->data, g.rows[1].raw_size);
    row_release(&g.rows[1]);
    assert_int_equal(run(&g, operation_of(&g, 2, 0, OPERATION_MERGE, bytes_of(saved, len - 1))),
                     KV_E_INVALID);
    for (uint64_t i = 3; i <= 4; i++)
        assert_int_equal(run(&g, operation_of(&g, i, 0, OPERATION_MERGE, bytes_of(saved, len))), KV_OK);
    assert_counter(&g.rows[1], 1, 1);
    end(&g);
}

static void a_node_with_an_unconfirmed_clock_does_not_act(void **state)
{
    struct rig g = {.key = "key"};
    bench_member(&g.b, 3);
    g.client = client(&g.b);
    struct message m = addition(&g, 1);
    m.request.w = 1;
    assert_int_equal(run(&g, m), KV_E_UNAVAILABLE);
    end(&g);
}

static void an_evicted_outcome_is_never_taken_for_a_new_write(void **state)
{
    const uint64_t count = UINT64_C(2) * OUTCOME_SETS * OUTCOME_WAYS;
    struct outcomes *all = calloc(1, sizeof *all);
    bool forgotten;
    for (uint64_t hlc = 1; hlc <= count; hlc++)
        outcomes_add(all, &(struct write_outcome){.id = {hlc, 7}});
    for (uint64_t hlc = 1; hlc <= count; hlc++) {
        const struct write_outcome *found = outcomes_find(all, (struct stamp){hlc, 7}, &forgotten);
        assert_true(found || (forgotten && hlc + 1000 < count));
    }
    assert_null(outcomes_find(all, (struct stamp){count + 1, 7}, &forgotten));
    assert_false(forgotten);
    free(all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_operations_share_one_put_and_one_actor),
        cmocka_unit_test(only_the_order_of_one_client_splits_a_batch),
        cmocka_unit_test(a_resent_write_is_replicated_again_but_applied_once),
        cmocka_unit_test(an_actor_retires_when_its_row_may_be_gone),
        cmocka_unit_test(a_failed_write_to_the_own_store_loses_no_addition),
        cmocka_unit_test(a_full_disk_refuses_additions_but_not_deletes),
        cmocka_unit_test(a_node_that_is_no_replica_keeps_its_actor_in_memory_for_a_while),
        cmocka_unit_test(a_write_that_was_never_sent_leaves_no_trace),
        cmocka_unit_test(a_removal_takes_away_what_a_quorum_has),
        cmocka_unit_test(a_refusal_also_holds_for_a_late_duplicate),
        cmocka_unit_test(many_siblings_are_logged_and_then_refused),
        cmocka_unit_test(a_state_enters_only_by_a_checked_merge),
        cmocka_unit_test(a_node_with_an_unconfirmed_clock_does_not_act),
        cmocka_unit_test(an_evicted_outcome_is_never_taken_for_a_new_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
