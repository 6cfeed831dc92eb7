/* The listing of kvcli follow --exec: what counts as a change, and when an expired key is removed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kvcli/data/follow_listing.h"
#include "kv_error.h"

#define TTL_MS 10000u

static void apply(struct listing *l, enum kv_event_kind kind, const char *key, const char *value,
                  uint64_t now_ms)
{
    struct kv_event e = {.kind = kind,
                         .key = key,
                         .key_len = strlen(key),
                         .value = value,
                         .value_len = strlen(value),
                         .ttl_ms = TTL_MS};
    assert_int_equal(listing_apply(l, &e, now_ms), KV_OK);
}

static void expect_text(struct listing *l, bool json, const char *wanted)
{
    struct buf text = {0};
    assert_int_equal(listing_render(l, json, &text), KV_OK);
    assert_int_equal(buf_append_byte(&text, 0), KV_OK);
    assert_string_equal((const char *)text.data, wanted);
    buf_deinit(&text);
}

/* A healthy watch, whose lag grows to one second between two heartbeats. */
static void watch(struct listing *l, uint64_t from_ms, uint64_t to_ms, int check_status)
{
    struct bytes key;
    for (uint64_t now_ms = from_ms; now_ms <= to_ms; now_ms += 100) {
        while (listing_next_check(l, now_ms, &key))
            listing_checked(l, key, now_ms, check_status, now_ms);
        listing_confirm(l, now_ms, now_ms % 1000);
    }
}

static void stay_healthy(struct listing *l, uint64_t from_ms, uint64_t to_ms)
{
    watch(l, from_ms, to_ms, KV_E_NOT_FOUND);
}

static void lines_are_sorted_and_quoted(void **state)
{
    struct listing l;
    listing_init(&l);
    expect_text(&l, false, "");
    apply(&l, KV_EVENT_PUT, "b", "two\nlines", 1000);
    apply(&l, KV_EVENT_PUT, "a", "1", 1000);
    expect_text(&l, false, "a\t1\nb\t$'two\\nlines'\n");
    apply(&l, KV_EVENT_DELETED, "b", "", 1000);
    expect_text(&l, true, "{\"key\":\"a\",\"value\":\"1\"}\n");
    listing_deinit(&l);
}

static void a_heartbeat_is_no_change(void **state)
{
    struct listing l;
    listing_init(&l);
    apply(&l, KV_EVENT_PUT, "a", "1", 1000);
    expect_text(&l, false, "a\t1\n");
    apply(&l, KV_EVENT_PUT, "a", "1", 2000);
    apply(&l, KV_EVENT_DELETED, "unknown", "", 2000);
    assert_int_equal(l.changes, 1);
    apply(&l, KV_EVENT_PUT, "a", "2", 3000);
    assert_true(l.changes > 1);
    listing_deinit(&l);
}

static void an_expiry_waits_until_the_nodes_are_heard(void **state)
{
    struct listing l;
    listing_init(&l);
    apply(&l, KV_EVENT_PUT, "a", "1", 1000);
    stay_healthy(&l, 1000, 11200);
    apply(&l, KV_EVENT_EXPIRED, "a", "", 11200);
    stay_healthy(&l, 11200, 11900);
    expect_text(&l, false, "a\t1\n");
    stay_healthy(&l, 12000, 12000);
    expect_text(&l, false, "");
    listing_deinit(&l);
}

static void keys_get_one_more_ttl_after_an_outage(void **state)
{
    struct listing l;
    listing_init(&l);
    apply(&l, KV_EVENT_PUT, "dead", "1", 1000);
    apply(&l, KV_EVENT_PUT, "live", "1", 1000);
    stay_healthy(&l, 1000, 4000);
    expect_text(&l, false, "dead\t1\nlive\t1\n");
    apply(&l, KV_EVENT_EXPIRED, "dead", "", 11000);
    stay_healthy(&l, 12000, 12500);
    apply(&l, KV_EVENT_EXPIRED, "live", "", 12500);
    stay_healthy(&l, 12500, 15000);
    apply(&l, KV_EVENT_PUT, "live", "1", 15000);
    stay_healthy(&l, 15000, 12000 + TTL_MS - 100);
    assert_int_equal(l.changes, 2);
    stay_healthy(&l, 12000 + TTL_MS, 12000 + TTL_MS);
    expect_text(&l, false, "live\t1\n");
    listing_deinit(&l);
}

/* Key "a" has just expired at 11 s under a healthy watch, and "b" is alive. */
static void expire_a(struct listing *l)
{
    listing_init(l);
    apply(l, KV_EVENT_PUT, "a", "1", 1000);
    apply(l, KV_EVENT_PUT, "b", "1", 1000);
    stay_healthy(l, 1000, 11000);
    apply(l, KV_EVENT_EXPIRED, "a", "", 11000);
}

static void a_key_stays_while_its_checks_fail(void **state)
{
    static const int FAILURES[] = {KV_E_TIMEOUT, KV_E_UNAVAILABLE, KV_E_OVERLOADED};
    for (size_t i = 0; i < sizeof FAILURES / sizeof *FAILURES; i++) {
        struct listing l;
        expire_a(&l);
        watch(&l, 11000, 200000, FAILURES[i]);
        stay_healthy(&l, 200100, 200000 + TTL_MS - 100);
        assert_int_equal(l.count, 2);
        stay_healthy(&l, 200000 + TTL_MS, 200000 + TTL_MS);
        expect_text(&l, false, "b\t1\n");
        listing_deinit(&l);
    }
}

static void only_a_timeout_holds_other_keys(void **state)
{
    for (int slow = 0; slow < 2; slow++) {
        struct listing l;
        expire_a(&l);
        watch(&l, 11000, 11000, slow ? KV_E_TIMEOUT : KV_E_UNAVAILABLE);
        apply(&l, KV_EVENT_EXPIRED, "b", "", 11100);
        stay_healthy(&l, 11100, 13000);
        expect_text(&l, false, slow ? "a\t1\nb\t1\n" : "a\t1\n");
        listing_deinit(&l);
    }
}

static void full_disks_hold_a_key_that_is_absent(void **state)
{
    struct listing l;
    expire_a(&l);
    listing_outage(&l, 11000);
    stay_healthy(&l, 11000, 11000 + TTL_MS - 100);
    assert_int_equal(l.count, 2);
    stay_healthy(&l, 11000 + TTL_MS, 11000 + TTL_MS);
    assert_int_equal(l.count, 1);
    listing_deinit(&l);
}

static void a_slow_or_outdated_check_removes_nothing(void **state)
{
    struct listing l;
    struct bytes key;
    expire_a(&l);
    assert_true(listing_next_check(&l, 11000, &key));
    apply(&l, KV_EVENT_PUT, "a", "1", 11100);
    apply(&l, KV_EVENT_EXPIRED, "a", "", 11200);
    assert_true(listing_next_check(&l, 11200, &key));
    listing_checked(&l, key, 11000, KV_E_NOT_FOUND, 11300);
    listing_confirm(&l, 11300, 0);
    assert_int_equal(l.count, 2);
    listing_checked(&l, key, 11200, KV_E_NOT_FOUND, 12000);
    listing_confirm(&l, 12000, 0);
    assert_int_equal(l.count, 2);
    assert_true(listing_next_check(&l, 13000, &key));
    listing_checked(&l, key, 13000, KV_E_NOT_FOUND, 13800);
    listing_confirm(&l, 13800, 0);
    assert_int_equal(l.count, 1);
    listing_deinit(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_sorted_and_quoted),
        cmocka_unit_test(a_heartbeat_is_no_change),
        cmocka_unit_test(an_expiry_waits_until_the_nodes_are_heard),
        cmocka_unit_test(keys_get_one_more_ttl_after_an_outage),
        cmocka_unit_test(a_key_stays_while_its_checks_fail),
        cmocka_unit_test(only_a_timeout_holds_other_keys),
        cmocka_unit_test(full_disks_hold_a_key_that_is_absent),
        cmocka_unit_test(a_slow_or_outdated_check_removes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
