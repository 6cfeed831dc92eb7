/* The listing of kvcli follow --exec: what counts as a change, and when an expired key is removed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kvcli/follow_listing.h"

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
static void stay_healthy(struct listing *l, uint64_t from_ms, uint64_t to_ms)
{
    for (uint64_t now_ms = from_ms; now_ms <= to_ms; now_ms += 100)
        listing_confirm(l, now_ms, now_ms % 1000);
}

static void lines_are_sorted_and_quoted(void **state)
{
    struct listing l;
    listing_init(&l);
    assert_true(l.changed);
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
    assert_false(l.changed);
    apply(&l, KV_EVENT_PUT, "a", "2", 3000);
    assert_true(l.changed);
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
    assert_false(l.changed);
    stay_healthy(&l, 12000 + TTL_MS, 12000 + TTL_MS);
    expect_text(&l, false, "live\t1\n");
    listing_deinit(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_sorted_and_quoted),
        cmocka_unit_test(a_heartbeat_is_no_change),
        cmocka_unit_test(an_expiry_waits_until_the_nodes_are_heard),
        cmocka_unit_test(keys_get_one_more_ttl_after_an_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
