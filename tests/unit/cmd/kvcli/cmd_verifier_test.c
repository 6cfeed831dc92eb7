/* When kvcli follow --exec lists its prefix, and with which verdict it runs its command. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kvcli/data/follow_exec.h"
#include "cmd/kvcli/data/follow_verifier.h"
#include "kv_causal.h"

static struct listing watched;
static struct verifier verifier;
static uint64_t now_ms;

static void event(enum kv_event_kind kind, const char *key, const char *value)
{
    struct kv_event e = {.kind = kind,
                         .key = key,
                         .key_len = strlen(key),
                         .value = value,
                         .value_len = strlen(value),
                         .ttl_ms = 1000};
    assert_int_equal(listing_apply(&watched, &e, now_ms), KV_OK);
}

static int setup(void **state)
{
    now_ms = 1000;
    verifier = (struct verifier){0};
    listing_init(&watched);
    event(KV_EVENT_PUT, "a", "1");
    event(KV_EVENT_PUT, "b", "1");
    return 0;
}

static int teardown(void **state)
{
    verifier_deinit(&verifier);
    listing_deinit(&watched);
    return 0;
}

static enum verifier_action step(uint64_t after_ms)
{
    now_ms += after_ms;
    return verifier_step(&verifier, &watched, now_ms);
}

/* Each key and each value of `pairs` is one character. */
static void listed(const char *pairs, uint32_t renewed)
{
    struct kv_txn_entry entries[4];
    uint32_t count = 0;
    for (; *pairs; pairs += 2)
        entries[count++] =
            (struct kv_txn_entry){.key = {pairs, 1}, .found = true, .value = pairs + 1, .value_len = 1};
    verifier_listed(&verifier, &(struct kv_listing){KV_OK, "ok", count, entries, renewed}, now_ms);
}

static void failed(int status)
{
    verifier_listed(&verifier, &(struct kv_listing){.status = status, .message = "why"}, now_ms);
}

static void expect_run(int status)
{
    assert_int_equal(step(0), VERIFIER_RUN);
    assert_int_equal(verifier.status, status);
}

static void renewals_start_no_listing(void **state)
{
    assert_int_equal(step(0), VERIFIER_LIST);
    assert_int_equal(step(50), VERIFIER_WAIT);
    listed("a1b1", 2);
    expect_run(KV_OK);
    event(KV_EVENT_PUT, "a", "1");
    assert_int_equal(step(100000), VERIFIER_UNCHANGED);
    event(KV_EVENT_PUT, "a", "2");
    assert_int_equal(step(0), VERIFIER_LIST);
}

static void half_a_transaction_waits_for_the_rest(void **state)
{
    event(KV_EVENT_PUT, "a", "2");
    assert_int_equal(step(0), VERIFIER_LIST);
    listed("a2c2", 0);
    assert_int_equal(step(0), VERIFIER_WAIT);
    event(KV_EVENT_PUT, "c", "2");
    assert_int_equal(step(50), VERIFIER_WAIT);
    event(KV_EVENT_DELETED, "b", "");
    expect_run(KV_OK);
}

static void an_expired_key_that_is_kept_is_no_difference(void **state)
{
    event(KV_EVENT_EXPIRED, "a", "");
    assert_int_equal(step(0), VERIFIER_LIST);
    listed("a1", 0);
    assert_int_equal(step(0), VERIFIER_WAIT);
    event(KV_EVENT_EXPIRED, "b", "");
    expect_run(KV_OK);
}

static void renewals_count_only_without_a_new_value(void **state)
{
    assert_int_equal(step(0), VERIFIER_LIST);
    event(KV_EVENT_PUT, "a", "2");
    event(KV_EVENT_PUT, "a", "1");
    listed("a1b1", 1);
    assert_int_equal(step(0), VERIFIER_WAIT);
    assert_int_equal(step(VERIFIER_PAUSE_MS), VERIFIER_LIST);
    listed("a1b1", 1);
    expect_run(KV_OK);
}

static void contention_delays_a_run_for_a_bounded_time(void **state)
{
    uint64_t begun_ms = now_ms;
    uint32_t listings = 0;
    for (enum verifier_action action; (action = step(50)) != VERIFIER_RUN;) {
        assert_true(now_ms - begun_ms < VERIFIER_PATIENCE_MS + 2 * VERIFIER_COMPARE_MS);
        if (action == VERIFIER_LIST && listings++ % 2)
            failed(KV_E_BUSY);
        else if (action == VERIFIER_LIST)
            listed("a9b9", 0);
    }
    assert_int_equal(verifier.status, KV_E_BUSY);
    assert_true(now_ms - begun_ms >= VERIFIER_PATIENCE_MS);
}

static void an_outage_runs_at_once_and_is_retried_ever_more_slowly(void **state)
{
    assert_int_equal(step(0), VERIFIER_LIST);
    for (uint32_t pause_ms = VERIFIER_RETRY_MIN_MS; pause_ms < 4 * VERIFIER_RETRY_MAX_MS; pause_ms *= 2) {
        int status = pause_ms == 2 * VERIFIER_RETRY_MIN_MS ? KV_E_BUSY : KV_E_UNAVAILABLE;
        failed(status);
        expect_run(status);
        assert_int_equal(step((pause_ms < VERIFIER_RETRY_MAX_MS ? pause_ms : VERIFIER_RETRY_MAX_MS) - 1),
                         VERIFIER_UNCHANGED);
        assert_int_equal(step(1), VERIFIER_LIST);
    }
    failed(KV_E_TIMEOUT);
    expect_run(KV_E_TIMEOUT);
    event(KV_EVENT_PUT, "a", "2");
    assert_int_equal(step(0), VERIFIER_LIST);
    listed("a2b1", 0);
    expect_run(KV_OK);
    assert_int_equal(step(100000), VERIFIER_UNCHANGED);
}

static void a_listing_that_must_fail_is_not_sent(void **state)
{
    struct kv_event counter = {
        .kind = KV_EVENT_PUT, .key = "c", .key_len = 1, .value = "", .key_kind = KV_KIND_COUNTER};
    assert_int_equal(listing_apply(&watched, &counter, now_ms), KV_OK);
    expect_run(KV_E_WRONG_TYPE);
    event(KV_EVENT_DELETED, "c", "");
    while (watched.count <= KV_LISTING_KEYS_MAX) {
        char key[24];
        (void)snprintf(key, sizeof key, "%zu", watched.count);
        event(KV_EVENT_PUT, key, "");
    }
    expect_run(KV_E_TOO_LARGE);
    event(KV_EVENT_DELETED, "a", "");
    assert_int_equal(step(0), VERIFIER_LIST);
}

static void equal_input_is_repeated_only_when_it_becomes_consistent(void **state)
{
    struct exec x = {.state = EXEC_DONE, .input_status = KV_E_BUSY};
    assert_false(exec_wants(&x, bytes_str(""), KV_E_UNAVAILABLE));
    assert_true(exec_wants(&x, bytes_str(""), KV_OK));
    x.input_status = KV_OK;
    assert_false(exec_wants(&x, bytes_str(""), KV_OK));
    assert_false(exec_wants(&x, bytes_str(""), KV_E_BUSY));
    assert_true(exec_wants(&x, bytes_str("a"), KV_E_BUSY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(renewals_start_no_listing, setup, teardown),
        cmocka_unit_test_setup_teardown(half_a_transaction_waits_for_the_rest, setup, teardown),
        cmocka_unit_test_setup_teardown(an_expired_key_that_is_kept_is_no_difference, setup, teardown),
        cmocka_unit_test_setup_teardown(renewals_count_only_without_a_new_value, setup, teardown),
        cmocka_unit_test_setup_teardown(contention_delays_a_run_for_a_bounded_time, setup, teardown),
        cmocka_unit_test_setup_teardown(an_outage_runs_at_once_and_is_retried_ever_more_slowly, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_listing_that_must_fail_is_not_sent, setup, teardown),
        cmocka_unit_test(equal_input_is_repeated_only_when_it_becomes_consistent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
