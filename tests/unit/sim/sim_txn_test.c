/* libkv's transactions on a simulated cluster. */
#include "unit/sim/txn_user.h"

#include "kv_gateway.h"

static struct kv_txn_condition unchanged(const struct user *u, uint32_t read, const char *key)
{
    struct kv_txn_entry entry = u->reads[read];
    entry.key = (struct kv_key){key, strlen(key)};
    return kv_txn_unchanged(&entry);
}

static void reads_see_the_state_before_the_writes(void **state)
{
    struct user *u = *state;
    assert_int_equal(run(u, TXN(READS(KEY("c"), KEY("a"), KEY("b"), KEY("a")),
                                WRITES(PUT("c", ""), REMOVE("a"), PUT("b", "3")))),
                     KV_OK);
    assert_int_equal(u->last.outcome, KV_TXN_COMMITTED);
    assert_string_equal(u->values, "-,1,2,1");
    struct kv_stamp of_c = u->versions[0], of_b = u->versions[2];
    assert_string_equal(snapshot(u), "-,3,");
    assert_memory_equal(&u->reads[1].stamp, &of_b, sizeof of_b);
    assert_memory_equal(&u->reads[2].stamp, &of_c, sizeof of_c);
    get_is(u->sim, sim_client(u->sim), 1, "b", "3", NULL);
}

static void a_failed_condition_is_named_and_changes_no_version(void **state)
{
    static const struct kv_txn_condition WRONG[] = {
        {KEY("b"), .test = KV_TXN_ABSENT},
        {KEY("b"), .test = KV_TXN_STILL_ABSENT},
        {KEY("b"), .test = KV_TXN_VERSION, .stamp = {1, 1}},
        {KEY("b"), .test = KV_TXN_VALUE, .value = "22", .value_len = 2},
        {KEY("c"), .test = KV_TXN_PRESENT},
        {KEY("c"), .test = KV_TXN_VALUE, .value = ""},
    };
    struct user *u = *state;
    snapshot(u);
    struct kv_txn_condition a = unchanged(u, 0, "a"), b = unchanged(u, 1, "b"), c = unchanged(u, 2, "c");
    for (size_t i = 0; i < sizeof WRONG / sizeof *WRONG; i++) {
        const struct kv_txn *shapes[] = {
            TXN(IF(a, WRONG[i]), WRITES(PUT("a", "x"), PUT("b", "x"))),
            TXN(IF(i < 4 ? b : c, WRONG[i]), WRITES(PUT("a", "x"))),
            TXN(IF(a, WRONG[i])),
            TXN(IF(WRONG[i]), WRITES({.key = WRONG[i].key, .remove = true})),
        };
        for (size_t k = 0; k < sizeof shapes / sizeof *shapes; k++) {
            assert_int_equal(run(u, shapes[k]), KV_E_CONDITION);
            assert_int_equal(u->last.outcome, KV_TXN_ABORTED);
            assert_int_equal(u->last.failed, shapes[k]->condition_count - 1);
            assert_int_equal(u->last.actual.found, i < 4);
            assert_string_equal(u->actual, i < 4 ? "2" : "");
        }
    }
    assert_int_equal(run(u, TXN(IF(a, b, c), WRITES(PUT("c", "3")))), KV_OK);
    assert_string_equal(snapshot(u), "1,2,3");
}

static void a_key_that_came_and_went_has_changed(void **state)
{
    struct user *u = *state;
    for (uint32_t round = 0; round < 2; round++) { /* First without a tombstone, then with one. */
        snapshot(u);
        struct kv_txn_condition c = unchanged(u, 2, "c");
        assert_int_equal(run(u, TXN(IF(c), WRITES(PUT("a", "1")))), KV_OK);
        assert_int_equal(run(u, TXN(IF(c), WRITES(PUT("c", "3")))), KV_OK);
        assert_int_equal(run(u, TXN(WRITES(REMOVE("c")))), KV_OK);
        assert_int_equal(run(u, TXN(IF(c), WRITES(PUT("a", "x")))), KV_E_CONDITION);
        assert_non_null(strstr(u->message, "the key 'c' was written since it was read"));
    }
    snapshot(u);
    struct kv_txn_condition c = unchanged(u, 2, "c");
    sim_run(u->sim, 200 * SECOND_US);
    snapshot(u);
    assert_int_equal(u->reads[2].stamp.hlc, 0);
    assert_int_equal(run(u, TXN(IF(c), WRITES(PUT("a", "x")))), KV_OK);
}

/* Whichever key the transaction waits for, a TTL begins only when the first key with that TTL is locked. */
static void keys_with_the_same_ttl_expire_together(void **state)
{
    enum { TTL_MS = 9000, SLACK_MS = 200 };
    static const struct kv_key KEYS[KEPT] = {KEY("a"), KEY("b"), KEY("c"), KEY("d")};
    struct user *u = *state, rival = {.sim = u->sim, .request.flags = KV_TXN_PRELOCK};
    connect(&rival);
    for (uint32_t busy = 0; busy <= KEPT; busy++) {
        for (uint32_t first = 0; first < KEPT - 1; first++) {
            struct kv_txn_write writes[KEPT];
            for (uint32_t i = 0; i < KEPT; i++)
                writes[i] = (struct kv_txn_write){KEYS[i], .ttl_ms = i < first ? 2 * TTL_MS + i : TTL_MS};
            if (busy < KEPT)
                assert_int_equal(run(&rival, TXN(READS(KEYS[busy]))), KV_OK);
            assert_int_equal(run(u, TXN(.writes = writes, .write_count = KEPT)), KV_OK);
            assert_int_equal(run(u, TXN(.reads = KEYS, .read_count = KEPT)), KV_OK);
            for (uint32_t i = first + 1; i < KEPT; i++)
                assert_int_equal(u->reads[i].expires_ms, u->reads[first].expires_ms);
            if (busy <= first || busy == KEPT)
                assert_in_range(u->reads[first].ttl_ms, TTL_MS - SLACK_MS, TTL_MS);
        }
    }
    sim_kv_destroy(rival.kv);
}

static void a_ttl_is_a_span_a_time_or_kept(void **state)
{
    struct user *u = *state;
    uint64_t until_ms = SIM_WALL_MS + sim_now_us(u->sim) / 1000 + 9000;
    assert_int_equal(
        run(u, TXN(WRITES({KEY("a"), .ttl_ms = 3000}, {KEY("b"), .ttl_ms = until_ms, .until = true}))),
        KV_OK);
    assert_int_equal(run(u, TXN(WRITES({KEY("b"), .value = "x", .value_len = 1, .ttl_ms = KV_TTL_KEEP},
                                       {KEY("c"), .ttl_ms = KV_TTL_KEEP}))),
                     KV_OK);
    assert_string_equal(snapshot(u), ",x,");
    assert_in_range(u->reads[0].ttl_ms, 2800, 3000);
    assert_int_equal(u->reads[1].expires_ms, until_ms);
    assert_int_equal(u->reads[2].ttl_ms, 0);
    struct kv_txn_condition a = unchanged(u, 0, "a");
    sim_run(u->sim, 4 * SECOND_US);
    assert_int_equal(run(u, TXN(IF(a), WRITES(PUT("c", "x")))), KV_E_CONDITION);
    assert_string_equal(snapshot(u), "-,x,");
}

static void the_number_of_requests_is_as_documented(void **state)
{
    struct user *u = *state;
    u->request.flags = KV_THROUGH_NODE; /* `steps` does not count the reads that go to the replicas. */
    run(u, TXN(READS(KEY("a"))));
    assert_int_equal(u->steps, 1);
    run(u, TXN(IF({KEY("a"), .test = KV_TXN_PRESENT}), WRITES(PUT("a", "x"))));
    assert_int_equal(u->steps, 1);
    snapshot(u);
    assert_int_equal(u->steps, 2 * 3);
    run(u, TXN(WRITES(PUT("a", "x"), PUT("b", "x"), PUT("c", "x"))));
    assert_int_equal(u->steps, 2 * 3 + 1);
}

struct plain_writer {
    struct user user;
    uint32_t left;
    char value[16];
};

static void write_next(struct plain_writer *w);

static void on_read_back(const struct kv_result *r, void *writer)
{
    struct plain_writer *w = writer;
    w->user.pending--;
    w->user.failed += r->status != KV_OK || !bytes_eq(bytes_of(r->value, r->value_len), bytes_str(w->value));
    if (w->left)
        write_next(w);
}

static void on_written(const struct kv_result *r, void *writer)
{
    on_single(r, writer);
    submit(writer,
           (struct client_order){.op = CLIENT_GET, .key = bytes_str("p"), .callback.result = on_read_back});
}

static void write_next(struct plain_writer *w)
{
    (void)snprintf(w->value, sizeof w->value, "%u", --w->left);
    submit(&w->user, (struct client_order){.op = CLIENT_PUT,
                                           .key = bytes_str("p"),
                                           .value = bytes_str(w->value),
                                           .callback.result = on_written});
}

static void reading_a_key_does_not_undo_its_plain_puts(void **state)
{
    struct user *u = *state, rival = {.sim = u->sim};
    struct plain_writer writer = {.user = {.sim = u->sim, .request.r = 2}, .left = 2000};
    connect(&writer.user);
    connect(&rival);
    for (write_next(&writer); writer.left;) {
        begin(&rival, TXN(WRITES(PUT("a", "x"), PUT("b", "x"))));
        assert_int_equal(run(u, TXN(READS(KEY("p"), KEY("a")), WRITES(PUT("c", "x")))), KV_OK);
        assert_int_equal(run(u, TXN(READS(KEY("p")), WRITES(PUT("q", "x")))), KV_OK);
        assert_int_equal(run(u, TXN(READS(KEY("p"), KEY("a")))), KV_OK);
        assert_int_equal(await(&rival), KV_OK);
    }
    await(&writer.user);
    assert_int_equal(writer.user.failed, 0);
    sim_kv_destroy(writer.user.kv);
    sim_kv_destroy(rival.kv);
}

static uint64_t locks_acquired(struct sim *s)
{
    uint64_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        count += updates_counters(sim_node(s, node)->updates).locks;
    return count;
}

static void keep_adding(const struct kv_result *r, void *arg)
{
    struct user *adder = arg;
    if (r)
        on_single(r, arg);
    if (adder->steps < 100)
        submit(adder, (struct client_order){.op = CLIENT_UPDATE,
                                            .key = bytes_str("a"),
                                            .update = &(struct kv_update){.what = KV_ADD, .number = 1},
                                            .callback.result = keep_adding});
}

/* A Redis client's SET may follow its DEL or EXPIRE, which are conditional writes. A lock on such a key could undo the SET. */
static void a_reader_locks_only_the_keys_that_keep_changing(void **state)
{
    struct user *u = *state, adder = {.sim = u->sim};
    connect(&adder);
    keep_adding(NULL, &adder);
    keep_adding(NULL, &adder);
    sim_run(u->sim, 20000);
    uint64_t before = locks_acquired(u->sim);
    snapshot(u);
    assert_int_equal(locks_acquired(u->sim) - before, 1);
    await(&adder);
    sim_kv_destroy(adder.kv);
}

/* Each transaction reads the key that the other one writes, so neither may wait for the other's lock while it holds its own. */
static void transactions_that_read_each_others_keys_neither_skew_nor_deadlock(void **state)
{
    struct user *u = *state, other = {.sim = u->sim};
    connect(&other);
    for (uint64_t lead_us = 0; lead_us < 6000; lead_us += 200) {
        assert_int_equal(run(u, TXN(WRITES(PUT("a", "on"), PUT("b", "on")))), KV_OK);
        begin(&other, TXN(READS(KEY("a")), WRITES(PUT("b", "off"))));
        sim_run(u->sim, lead_us);
        assert_int_equal(run(u, TXN(READS(KEY("b")), WRITES(PUT("a", "off")))), KV_OK);
        assert_int_equal(await(&other), KV_OK);
        assert_string_not_equal(u->values, other.values);
    }
    for (uint32_t node = 1; node <= NODES; node++)
        assert_int_equal(updates_counters(sim_node(u->sim, node)->updates).resolved_aborts, 0);
    sim_kv_destroy(other.kv);
}

static void on_causal(const struct kv_causal_result *r, void *arg)
{
    on_single(&r->result, arg);
}

static void a_mergeable_key_is_refused(void **state)
{
    struct user *u = *state;
    struct kv_causal_op add = {.action = KV_COUNTER_ADD, .amount = 1};
    submit(u, client_causal_order(bytes_str("c"), &add, NULL, on_causal, NULL));
    await(u);
    assert_int_equal(run(u, TXN(WRITES(PUT("c", "x")))), KV_E_WRONG_TYPE);
    assert_int_equal(run(u, TXN(WRITES({.key = KEY("c"), .remove = true}))), KV_E_WRONG_TYPE);
    assert_int_equal(run(u, TXN(WRITES(PUT("a", "x"), PUT("c", "x")))), KV_E_WRONG_TYPE);
    assert_int_equal(run(u, TXN(READS(KEY("a"), KEY("c")))), KV_E_WRONG_TYPE);
    assert_int_equal(u->last.outcome, KV_TXN_NOT_APPLIED);
    assert_non_null(strstr(u->message, "'c': it is a causal key, a counter or a set"));
}

static void overlapping_transactions_all_commit_at_the_first_attempt(void **state)
{
    static const char NAMES[] = "abcdefgh";
    struct user *u = *state;
    for (uint32_t i = 0; i < 100; i++) {
        struct kv_txn_write writes[sizeof NAMES];
        struct kv_txn txn = {.writes = writes};
        uint64_t chosen = 1 + prng_below(sim_prng(u->sim), 255);
        for (uint32_t k = 8; k-- > 0;)
            if (chosen >> k & 1)
                writes[txn.write_count++] = (struct kv_txn_write){.key = {&NAMES[k], 1}};
        begin(u, &txn);
    }
    await(u);
    assert_int_equal(u->failed, 0);
    for (uint32_t node = 1; node <= NODES; node++)
        assert_int_equal(updates_counters(sim_node(u->sim, node)->updates).resolved_aborts, 0);
}

static void a_lock_holder_overtakes_a_full_window_of_waiters(void **state)
{
    struct user *u = *state;
    u->steps = 0;
    begin(u, TXN(WRITES(PUT("a", "0"), PUT("b", "0"))));
    expect(u->sim, sim_run_until(u->sim, has_sent_second_lock, u, SECOND_US));
    for (uint32_t i = 0; i < 2 * CLIENT_WINDOW_FIRST; i++)
        submit(u, (struct client_order){.op = CLIENT_UPDATE,
                                        .key = bytes_str("a"),
                                        .update = &(struct kv_update){.what = KV_ADD, .number = 1},
                                        .callback.result = on_single});
    assert_int_equal(await(u), KV_OK);
    assert_int_equal(u->last.attempts, 1);
    assert_int_equal(u->failed, 0);
    assert_string_equal(snapshot(u), "2048,0,-");
}

static void begin_many(struct user *u, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char key[16];
        size_t len = (size_t)snprintf(key, sizeof key, "key-%u", i);
        begin(u, TXN(WRITES({.key = {key, len}}, {.key = {key + 1, len - 1}})));
    }
}

static void transactions_beyond_the_limit_wait_for_their_turn(void **state)
{
    struct user *u = *state;
    u->steps = 0;
    begin_many(u, 3 * TXN_RUNNING_MAX);
    assert_in_range(u->steps, 1, TXN_RUNNING_MAX);
    await(u);
    assert_int_equal(u->failed, 0);

    for (uint32_t node = 1; node <= NODES; node++)
        sim_pause(u->sim, node);
    uint64_t began_us = sim_now_us(u->sim);
    u->request.timeout_ms = 1000;
    begin_many(u, 10 * TXN_RUNNING_MAX);
    await(u);
    assert_int_equal(u->failed, 10 * TXN_RUNNING_MAX);
    assert_in_range(sim_now_us(u->sim) - began_us, 1, 3 * SECOND_US);
}

static void the_largest_transaction_commits(void **state)
{
    static char keys[KV_TXN_KEYS_MAX][KV_KEY_MAX_BYTES], value[5000];
    struct user *u = *state;
    struct kv_key reads[KV_TXN_KEYS_MAX];
    struct kv_txn_write writes[KV_TXN_KEYS_MAX];
    memset(value, 'v', sizeof value);
    for (uint32_t i = 0; i < KV_TXN_KEYS_MAX; i++) {
        keys[i][KV_KEY_MAX_BYTES - 1] = (char)i;
        reads[i] = (struct kv_key){keys[i], KV_KEY_MAX_BYTES};
        writes[i] = (struct kv_txn_write){.key = reads[i], .value = value, .value_len = sizeof value};
    }
    sim_kv_stop_after(u->kv, KV_TXN_STEP_COMMITTED);
    assert_int_equal(run(u, TXN(.writes = writes, .write_count = KV_TXN_KEYS_MAX)), KV_E_TIMEOUT);
    sim_kv_stop_after(u->kv, KV_TXN_STEP_NONE);
    assert_int_equal(run(u, TXN(.reads = reads, .read_count = KV_TXN_KEYS_MAX)), KV_OK);
    assert_int_equal(u->reads[KEPT - 1].value_len, sizeof value);
    assert_int_equal(run(u, TXN(.writes = writes, .write_count = KV_TXN_KEYS_MAX)), KV_OK);
}

static void reading_too_much_is_refused_and_leaves_no_lock(void **state)
{
    enum { FITTING = KV_TXN_READ_MAX_BYTES / VALUE_MAX_BYTES };
    static const char NAMES[] = "012345678";
    static char value[VALUE_MAX_BYTES];
    struct user *u = *state;
    struct kv_key reads[FITTING + 1];
    for (uint32_t i = 0; i <= FITTING; i++) {
        reads[i] = (struct kv_key){&NAMES[i], 1};
        assert_int_equal(run(u, TXN(WRITES({.key = reads[i], .value = value, .value_len = sizeof value}))),
                         KV_OK);
    }
    assert_int_equal(run(u, TXN(.reads = reads, .read_count = FITTING + 1)), KV_E_TOO_LARGE);
    assert_non_null(strstr(u->message, "64 MiB"));
    assert_int_equal(run(u, TXN(.reads = reads, .read_count = FITTING + 1, WRITES(PUT("a", "x")))),
                     KV_E_TOO_LARGE);
    assert_int_equal(u->last.outcome, KV_TXN_NOT_APPLIED);
    u->request.timeout_ms = 400; /* Too short for the nodes to resolve a lock. */
    assert_int_equal(run(u, TXN(.reads = reads + 1, .read_count = FITTING)), KV_OK);
    assert_string_equal(snapshot(u), "1,2,-");
}

static void a_session_sees_its_own_writes_in_both_directions(void **state)
{
    struct user *u = *state;
    assert_int_equal(session_open(bytes_str(KV_SESSION_NEW), &u->session), KV_OK);
    u->request.w = 1;
    submit(u, (struct client_order){.op = CLIENT_PUT,
                                    .key = bytes_str("b"),
                                    .value = bytes_str("new"),
                                    .callback.result = on_single});
    assert_int_equal(run(u, TXN(READS(KEY("b")), WRITES(PUT("c", "3")))), KV_OK);
    assert_string_equal(u->values, "new");
    assert_true(session_token_needs_majority(&u->session->token, bytes_str("c")));
    assert_true(u->session->token.hlc >= u->versions[0].hlc);
    assert_int_equal(u->session->pending, 0);
}

static void a_handle_can_be_closed_at_any_moment(void **state)
{
    struct user *u = *state;
    assert_int_equal(session_open(bytes_str(KV_SESSION_NEW), &u->session), KV_OK);
    for (uint64_t us = 0; us < 20000; us += 500) {
        assert_int_equal(run(u, TXN(WRITES(PUT("a", "1"), PUT("b", "2")))), KV_OK);
        begin(u, TXN(WRITES(PUT("a", "x"), PUT("b", "x"))));
        sim_run(u->sim, us);
        sim_kv_destroy(u->kv);
        assert_int_equal(u->session->pending, 0);
        assert_int_equal(u->session->refs, 1);
        u->pending = 0;
        connect(u);
        snapshot(u);
        assert_true(strcmp(u->values, "1,2,-") == 0 || strcmp(u->values, "x,x,-") == 0);
    }
    assert_string_equal(u->values, "x,x,-");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TXN_TEST(reads_see_the_state_before_the_writes),
        TXN_TEST(a_failed_condition_is_named_and_changes_no_version),
        TXN_TEST(a_key_that_came_and_went_has_changed),
        TXN_TEST(keys_with_the_same_ttl_expire_together),
        TXN_TEST(a_ttl_is_a_span_a_time_or_kept),
        TXN_TEST(the_number_of_requests_is_as_documented),
        TXN_TEST(reading_a_key_does_not_undo_its_plain_puts),
        TXN_TEST(a_reader_locks_only_the_keys_that_keep_changing),
        TXN_TEST(transactions_that_read_each_others_keys_neither_skew_nor_deadlock),
        TXN_TEST(a_mergeable_key_is_refused),
        TXN_TEST(overlapping_transactions_all_commit_at_the_first_attempt),
        TXN_TEST(a_lock_holder_overtakes_a_full_window_of_waiters),
        TXN_TEST(transactions_beyond_the_limit_wait_for_their_turn),
        TXN_TEST(the_largest_transaction_commits),
        TXN_TEST(reading_too_much_is_refused_and_leaves_no_lock),
        TXN_TEST(a_session_sees_its_own_writes_in_both_directions),
        TXN_TEST(a_handle_can_be_closed_at_any_moment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
