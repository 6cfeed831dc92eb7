/* Transactions that libkv refuses or cannot begin: bad requests, limits and a lack of memory. */
#include "unit/client/client_support.h"
#include "unit/oom.h"

#include <stdio.h>

static const struct kv_txn_write TWO_WRITES[] = {{.key = {"a", 1}, .value = "1", .value_len = 1},
                                                 {.key = {"b", 1}, .remove = true}};

struct result {
    struct outcome base;
    enum kv_txn_outcome outcome;
};

static void on_txn(const struct kv_txn_result *r, void *arg)
{
    struct result *out = arg;
    out->base.over = true;
    out->base.status = r->status;
    out->outcome = r->outcome;
    (void)snprintf(out->base.message, sizeof out->base.message, "%s", r->message);
}

static struct client_order order_of(const struct kv_txn *txn, struct result *out)
{
    return (struct client_order){.op = CLIENT_TXN, .txn = txn, .callback.txn = on_txn, .arg = out};
}

static int set_up(void **state)
{
    static struct world w;
    world_init(&w, 3, 0, NULL);
    world_warm_all(&w);
    *state = &w;
    return 0;
}

static int tear_down(void **state)
{
    world_deinit(*state);
    return 0;
}

static void expect_refusal(struct world *w, const struct kv_txn *txn, int status, const char *text)
{
    struct client_order order = order_of(txn, NULL);
    assert_int_equal(client_submit(w->client, w->now_us, &order), status);
    const char *why = client_refusal(w->client);
    if (!strstr(why, text))
        fail_msg("'%s' lacks '%s'", why, text);
}

static void the_idle_time_before_a_transaction_does_not_prolong_its_timeout(void **state)
{
    struct world *w = *state;
    struct result result = {0};
    struct client_order order = order_of(&(struct kv_txn){.writes = TWO_WRITES, .write_count = 2}, &result);
    world_say(w, KV_E_BUSY, 3);
    order.request = &(struct kv_request){.timeout_ms = 100};
    assert_int_equal(world_order(w, &order), KV_OK);
    client_stood_still(w->client, w->now_us, 10 * SECOND);
    world_run(w, 200 * MS);
    bool in_time = result.base.over;
    world_finish(w, &result.base);
    assert_true(in_time);
    assert_int_equal(result.base.status, KV_E_UNAVAILABLE);
}

static void an_invalid_request_is_refused_with_its_reason(void **state)
{
    struct world *w = *state;
    struct kv_txn_write writes[] = {TWO_WRITES[0], TWO_WRITES[0]};
    struct kv_txn one_write = {.writes = writes, .write_count = 1};
    expect_refusal(w, NULL, KV_E_INVALID, "is NULL");
    expect_refusal(w, &(struct kv_txn){0}, KV_E_INVALID, "the transaction is empty");
    expect_refusal(w, &(struct kv_txn){.read_count = 1}, KV_E_INVALID, "a list of the transaction is NULL");
    expect_refusal(w, &(struct kv_txn){.reads = &(struct kv_key){"", 0}, .read_count = 1}, KV_E_INVALID,
                   "a key of the transaction is empty");
    expect_refusal(w, &(struct kv_txn){.writes = writes, .write_count = 2}, KV_E_INVALID,
                   "the key 'a' twice");
    expect_refusal(
        w, &(struct kv_txn){.conditions = &(struct kv_txn_condition){.key = {"a", 1}}, .condition_count = 1},
        KV_E_INVALID, "conditions[0] has the test 0");
    writes[0].ttl_ms = UINT64_MAX - 1;
    expect_refusal(w, &one_write, KV_E_INVALID, "ttl_ms of writes[0] must be at most");
    writes[0] = (struct kv_txn_write){.key = {"a", 1}, .value_len = 1};
    expect_refusal(w, &one_write, KV_E_INVALID, "a value of the transaction is NULL");
}

static void a_request_beyond_a_limit_is_refused(void **state)
{
    static char names[KV_KEY_MAX_BYTES + 1];
    struct world *w = *state;
    static uint32_t numbers[KV_TXN_LARGE_KEYS_MAX];
    static struct kv_key reads[KV_TXN_LARGE_KEYS_MAX];
    static struct kv_txn_write writes[KV_TXN_WRITES_MAX + 1];
    struct kv_txn widest = {
        .reads = reads, .read_count = KV_TXN_LARGE_KEYS_MAX, .writes = writes, .write_count = 1};
    for (uint32_t i = 0; i < KV_TXN_LARGE_KEYS_MAX; i++) {
        numbers[i] = i;
        reads[i] = (struct kv_key){&numbers[i], sizeof *numbers};
    }
    for (uint32_t i = 0; i < 1000; i++)
        writes[i] = (struct kv_txn_write){.key = {names, i + 1}, .value = names, .value_len = 1u << 20};
    expect_refusal(w, &widest, KV_E_TOO_LARGE, "has 10001 keys; the limit is 10000");
    for (uint32_t i = 0; i < KV_TXN_LARGE_KEYS_MAX; i++)
        reads[i] = (struct kv_key){names, 2000};
    expect_refusal(w, &widest, KV_E_TOO_LARGE, "the keys of the transaction have 20000001 bytes");
    expect_refusal(w, &(struct kv_txn){.writes = writes, .write_count = KV_TXN_WRITES_MAX + 1},
                   KV_E_TOO_LARGE, "writes 5001 keys; the limit is 5000");
    expect_refusal(w, &(struct kv_txn){.writes = writes, .write_count = 1000}, KV_E_TOO_LARGE,
                   "have 500500 bytes; for that many keys the limit is 387484");
    expect_refusal(w, &(struct kv_txn){.reads = reads, .read_count = UINT32_MAX}, KV_E_TOO_LARGE,
                   "10000 of each");
    expect_refusal(w, &(struct kv_txn){.reads = &(struct kv_key){names, sizeof names}, .read_count = 1},
                   KV_E_TOO_LARGE, "a key has 4097 bytes");
    expect_refusal(w, &(struct kv_txn){.writes = writes, .write_count = KV_TXN_KEYS_MAX}, KV_E_TOO_LARGE,
                   "have 104857600 bytes; the limit is 16777216");
}

static void a_lack_of_memory_is_reported_exactly_once(void **state)
{
    struct world *w = *state;
    struct kv_txn txn = {.writes = TWO_WRITES, .write_count = 2};
    for (int allowed = 0, refused = 1; refused; allowed++) {
        struct result result = {0};
        struct client_order order = order_of(&txn, &result);
        oom_after(allowed);
        int rc = client_submit(w->client, w->now_us, &order);
        refused = oom_end();
        world_warm(w); /* Any event collects the finished requests. */
        world_drain(w);
        assert_true(rc == KV_OK || rc == KV_E_NO_MEMORY);
        assert_int_equal(result.base.over, rc == KV_OK);
        if (rc == KV_OK)
            assert_int_equal(result.outcome,
                             result.base.status == KV_OK ? KV_TXN_COMMITTED : KV_TXN_NOT_APPLIED);
        assert_true(refused || result.outcome == KV_TXN_COMMITTED);
        assert_int_equal(client_pending(w->client), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_idle_time_before_a_transaction_does_not_prolong_its_timeout,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_invalid_request_is_refused_with_its_reason, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_request_beyond_a_limit_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lack_of_memory_is_reported_exactly_once, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
