/* The gateway's pool of watches, on a fake libkv. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gate/watch/watch_pool.h"
#include "kv_keys.h"

static struct gate gate;
static kv_event_fn deliver;
static int open_watches, notified;
static size_t watch_bytes;

int kv_follow(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags, kv_event_fn told,
              void *arg, struct kv_follower **out)
{
    deliver = told;
    open_watches++;
    *out = arg;
    return KV_OK;
}

void kv_unfollow(struct kv *kv, struct kv_follower *follower)
{
    open_watches--;
}

size_t kv_follow_memory(const struct kv_follower *follower)
{
    return watch_bytes;
}

uint64_t kv_time_ms(const struct kv *kv)
{
    return 0;
}

const char *kv_permitted_prefix(const struct kv *kv)
{
    return "";
}

static void count(struct watch_member *m, const struct kv_event *e)
{
    notified++;
}

static void leave(struct watch_member *m, const struct kv_event *e)
{
    watch_leave(m);
}

static bool has_hung_up(const struct watch_member *m)
{
    return false;
}

static int join(struct watch_member *m, enum watch_kind kind, const char *prefix)
{
    static const struct watch_calls calls = {count, leave, has_hung_up};
    return watch_join(gate.watches, m, kind, bytes_str(prefix), &calls);
}

static void emit(const struct watch_member *m, enum kv_event_kind kind, const char *key)
{
    notified = 0;
    deliver(&(struct kv_event){.kind = kind, .key = key, .key_len = strlen(key), .message = ""}, m->from);
}

static void expect_watches(enum watch_kind kind, const char *first, const char *second, int expected)
{
    struct watch_member a = {0}, b = {0};
    assert_int_equal(join(&a, kind, first), KV_OK);
    assert_int_equal(join(&b, kind, second), KV_OK);
    assert_int_equal(open_watches, expected);
    emit(&b, KV_EVENT_READY, "");
    assert_null(b.from);
    watch_leave(&a);
    assert_int_equal(open_watches, kind == WATCH_FEED);
}

static void each_kind_has_its_rule_for_sharing(void **state)
{
    expect_watches(WATCH_KEY, "a", "a", 2);
    expect_watches(WATCH_REPLICAS, "", "", 1);
    expect_watches(WATCH_CHANGES, "a", "a", 1);
    expect_watches(WATCH_CHANGES, "a", "ab", 2);
    expect_watches(WATCH_FEED, "a", "ab", 1);
}

static void an_oversized_feed_ends_and_is_remembered(void **state)
{
    struct watch_member a = {0}, b = {0};
    assert_int_equal(join(&a, WATCH_FEED, "x"), KV_OK);
    assert_int_equal(join(&b, WATCH_FEED, "xy"), KV_OK);
    emit(&a, KV_EVENT_PUT, "xz");
    assert_int_equal(notified, 1);
    watch_bytes = 1U << 20;
    emit(&a, KV_EVENT_PUT, "xz");
    assert_int_equal(notified, 2);
    assert_int_equal(watch_state_of(&a), WATCH_ENDED);
    assert_int_equal(open_watches, 0);
    assert_int_equal(gate.watch_bytes, 0);
    watch_leave(&a);
    assert_int_equal(join(&a, WATCH_FEED, "x"), KV_E_OVERLOADED);
}

int main(void)
{
    static const struct gate_options options = {.memory_mib = 1};
    gate = (struct gate){.o = &options, .loop = uv_default_loop()};
    gate.watches = watch_pool_create(&gate);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_has_its_rule_for_sharing),
        cmocka_unit_test(an_oversized_feed_ends_and_is_remembered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
