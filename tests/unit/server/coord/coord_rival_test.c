/* Rounds that compete with another proposer or with mergeable writes. */
#include "unit/mergeable.h"

#include "model/guarded.h"
#include "unit/server/coord/lock_cluster.h"

enum { KEY, RIVAL = 1, PROPOSER = 2 };

static struct cluster *c;

static int set_up(void **state)
{
    c = cluster_create(1);
    return 0;
}

static int tear_down(void **state)
{
    cluster_destroy(c);
    return 0;
}

static uint32_t ask(uint32_t node, struct msg_request request, const char *value)
{
    return submit(c, node, KEY, request, bytes_str(value));
}

static const struct msg_response *reply_to(uint32_t request)
{
    run_for_ms(c, 1500);
    assert_true(c->replied[request]);
    return &c->replies[request];
}

static struct msg_request add(int64_t number)
{
    return (struct msg_request){.update = {.what = UPDATE_ADD, .number = number}};
}

static void assert_total(const char *value)
{
    const struct msg_response *r = reply_to(ask(RIVAL, add(0), ""));
    assert_int_equal(r->status, KV_OK);
    assert_true(bytes_eq(blob_bytes(r->row.payload), bytes_str(value)));
}

/* The key's replicas change after this write, so their deduplication tables begin with its row. */
static void write_and_move(uint32_t node)
{
    uint32_t request = ask(node, add(1), "");
    settle(c);
    assert_int_equal(c->replies[request].status, KV_OK);
    c->tables_begin = c->nodes[node].keys[KEY].row.stamp;
    advance(c, 100 * MS);
}

/* The proposer's accept reaches nobody, which it cannot know, and a rival decides another row. */
static uint32_t lose_to_a_rival(struct msg_request request)
{
    uint32_t id = ask(PROPOSER, request, "");
    while (c->queue[0].message.type != MSG_WRITE)
        deliver(c, 0);
    while (c->queued)
        lose(c, 0);
    advance(c, 50 * MS);
    uint32_t rival = ask(RIVAL, add(100), "");
    run_for_ms(c, 20);
    assert_true(c->replied[rival] && !c->replied[id]);
    return id;
}

static void new_replicas_show_that_a_lost_accept_had_no_effect(void **state)
{
    write_and_move(RIVAL);
    assert_int_equal(reply_to(lose_to_a_rival(add(10)))->status, KV_OK);
    assert_total("111");
}

/* The first copy may have been part of a row that is older than the tables. */
static void new_replicas_cannot_vouch_for_a_repeated_request(void **state)
{
    struct msg_request request = add(10);
    request.flags = REQ_AGAIN;
    write_and_move(RIVAL);
    assert_int_equal(reply_to(ask(PROPOSER, request, ""))->status, KV_E_TIMEOUT);
    assert_total("1");
}

/* The ballots of the one-round path keep the time of their prepare, which is before the request's id. */
static void new_replicas_cannot_vouch_for_an_accept_of_the_one_round_path(void **state)
{
    write_and_move(PROPOSER);
    assert_int_equal(reply_to(lose_to_a_rival(add(10)))->status, KV_E_TIMEOUT);
}

static uint32_t last_to_answer(void)
{
    uint32_t homes[REPLICAS_MAX];
    ring_homes(c->world->ring, ring_partition(c->world->ring, key_token(key_of(KEY))), homes);
    return homes[NODES - 1];
}

/* Applies a request, and returns the copy that its client sends when the answer is lost. */
static struct msg_request apply_once(void)
{
    struct msg_request request = add(10);
    request.row.stamp = (struct stamp){cluster_step(c).hlc, 77};
    assert_int_equal(reply_to(ask(RIVAL, request, ""))->status, KV_OK);
    request.flags = REQ_AGAIN;
    return request;
}

static void the_last_replica_is_awaited_if_only_it_can_recall_a_request(void **state)
{
    struct msg_request copy = apply_once();
    for (uint32_t id = 1; id <= NODES; id++)
        c->nodes[id].forgetful = id != last_to_answer();
    assert_int_equal(reply_to(ask(PROPOSER, copy, ""))->status, KV_OK);
    assert_total("10");
}

/* The first replica has missed the request's row, and only the last one has accepted a later row. */
static void a_recalled_answer_is_not_given_up_for_an_undecided_row(void **state)
{
    struct msg_request copy = apply_once();
    struct acceptor *first = &c->nodes[first_home(c, KEY)].keys[KEY];
    struct node_model *last = &c->nodes[last_to_answer()];
    row_release(&first->row);
    first->row = row_absent();
    last->keys[KEY].row.stamp.hlc++;
    last->forgetful = true;
    assert_int_equal(reply_to(ask(PROPOSER, copy, ""))->status, KV_OK);
    assert_total("10");
}

/* The first copy has waited for a lock, so one prepare asks about both copies under the same id. */
static void both_copies_of_a_request_hear_what_the_replicas_recall(void **state)
{
    const struct msg_request lock = {.update = {.what = UPDATE_LOCK},
                                     .lock = {.txn = {1, 1}, .intent = LOCK_INTENT_PUT}};
    struct msg_request request = add(10);
    request.row.stamp = (struct stamp){cluster_step(c).hlc, 77};
    ask(PROPOSER, lock, "x");
    uint32_t first = ask(PROPOSER, request, "");
    run_for_ms(c, 200);
    request.flags = REQ_AGAIN;
    uint32_t second = ask(PROPOSER, request, "");
    assert_int_equal(reply_to(first)->status, KV_OK); /* The resolver aborts the lock. */
    assert_int_equal(reply_to(second)->status, KV_OK);
    assert_total("10");
}

/* Every mergeable write preempts an accept, so on a busy key the requests of such a batch would time out. */
static void a_refusal_because_of_a_state_needs_no_accept(void **state)
{
    const struct msg_request refused[] = {
        {.update = {.what = UPDATE_LOCK}, .lock = {.txn = {1, 1}, .intent = LOCK_INTENT_PUT}},
        {.update = {.what = UPDATE_APPEND}},
        {.update = {.what = UPDATE_SET, .condition = UPDATE_IF_ABSENT}},
    };
    const int statuses[] = {KV_E_WRONG_TYPE, KV_E_WRONG_TYPE, KV_E_CONDITION};
    assert_int_equal(reply_to(ask(RIVAL, add(1), ""))->status, KV_OK);
    struct row counter = counter_of(1, cluster_step(c).hlc, 5);
    for (uint32_t id = 1; id <= NODES; id++) {
        assert_int_equal(row_merge(&c->nodes[id].keys[KEY].row, &counter, NULL), KV_OK);
        assert_true(row_is_overlaid(&c->nodes[id].keys[KEY].row));
    }
    row_release(&counter);
    uint32_t accepts = c->accepts;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_int_equal(reply_to(ask(PROPOSER, refused[i], "x"))->status, statuses[i]);
    assert_int_equal(c->accepts, accepts);
}

enum put_age { NEWER = 1, CONFIRMED, OLDER };

static struct stamp stamp_of_put(enum put_age age)
{
    return (struct stamp){c->start_hlc - hlc_from_ms(age), 1};
}

/* The replicas hold these puts. The first replica has shown the confirmed put to a strict read, so both others must withdraw it. */
static uint32_t confirm_put(enum put_age first, enum put_age second, enum put_age last)
{
    const enum put_age held[NODES] = {first, second, last};
    for (uint32_t id = 1; id <= NODES; id++) {
        c->nodes[id].withdraws = id != 1;
        c->nodes[id].keys[KEY].row =
            (struct row){.kind = ROW_REGISTER,
                         .stamp = stamp_of_put(held[id - 1]),
                         .raw_size = 1,
                         .payload = blob_copy(bytes_str(held[id - 1] == CONFIRMED ? "7" : "1"))};
    }
    struct update confirmation = {.what = UPDATE_PUT, .condition = UPDATE_IF_PRESENT, .number = INT64_MAX};
    return ask(PROPOSER, (struct msg_request){.update = confirmation, .row.stamp = stamp_of_put(CONFIRMED)},
               "7");
}

static void run_without_last_replica(uint32_t ms)
{
    for (; ms > 0; ms--) {
        for (uint32_t i = 0; i < c->queued;) {
            if (c->queue[i].to == NODES)
                i++;
            else
                deliver(c, i);
        }
        advance(c, MS);
    }
}

static void assert_answered(uint32_t request, int status)
{
    assert_true(c->replied[request]);
    assert_int_equal(c->replies[request].status, status);
}

static void assert_applied_anew(uint32_t request)
{
    assert_int_equal(reply_to(request)->status, KV_OK);
    assert_total("7");
}

static void a_slow_replica_is_awaited_if_its_withdrawal_is_needed(void **state)
{
    uint32_t request = confirm_put(NEWER, NEWER, NEWER);
    run_without_last_replica(200);
    assert_applied_anew(request);
}

static void a_replica_that_refuses_the_prepare_is_asked_again_to_withdraw(void **state)
{
    uint32_t request = confirm_put(NEWER, NEWER, NEWER);
    c->nodes[NODES].keys[KEY].promised = (struct stamp){hlc_add_ms(cluster_step(c).hlc, 1), 1};
    assert_applied_anew(request);
}

static void a_withdrawal_counts_if_it_arrives_with_the_newer_put(void **state)
{
    uint32_t request = confirm_put(CONFIRMED, OLDER, NEWER);
    run_without_last_replica(1);
    assert_applied_anew(request);
}

static void the_wait_for_a_withdrawal_ends(void **state)
{
    uint32_t request = confirm_put(NEWER, NEWER, NEWER);
    run_without_last_replica(1500);
    assert_answered(request, KV_E_CONDITION);
}

static void a_replica_that_always_refuses_does_not_block_the_key(void **state)
{
    uint32_t request = confirm_put(NEWER, NEWER, NEWER);
    c->nodes[NODES].keys[KEY].promised = (struct stamp){UINT64_MAX, 1};
    run_for_ms(c, 100);
    assert_answered(request, KV_E_CONDITION);
}

static void a_withdrawal_that_cannot_suffice_is_not_awaited(void **state)
{
    uint32_t request = confirm_put(NEWER, NEWER, NEWER);
    c->nodes[2].withdraws = false;
    run_without_last_replica(1);
    assert_answered(request, KV_E_CONDITION);
}

static void the_newest_put_awaits_no_withdrawal(void **state)
{
    uint32_t request = confirm_put(CONFIRMED, CONFIRMED, CONFIRMED);
    run_without_last_replica(1);
    assert_answered(request, KV_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(new_replicas_show_that_a_lost_accept_had_no_effect, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(new_replicas_cannot_vouch_for_a_repeated_request, set_up, tear_down),
        cmocka_unit_test_setup_teardown(new_replicas_cannot_vouch_for_an_accept_of_the_one_round_path, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_last_replica_is_awaited_if_only_it_can_recall_a_request, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_recalled_answer_is_not_given_up_for_an_undecided_row, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(both_copies_of_a_request_hear_what_the_replicas_recall, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_refusal_because_of_a_state_needs_no_accept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_slow_replica_is_awaited_if_its_withdrawal_is_needed, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_replica_that_refuses_the_prepare_is_asked_again_to_withdraw, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_withdrawal_counts_if_it_arrives_with_the_newer_put, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_wait_for_a_withdrawal_ends, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_replica_that_always_refuses_does_not_block_the_key, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_withdrawal_that_cannot_suffice_is_not_awaited, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_newest_put_awaits_no_withdrawal, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
