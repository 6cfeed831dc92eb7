/* The gateway's pool of watches, on a fake libkv. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gate/watch/key_watch.h"
#include "gate/watch/watch_pool.h"
#include "kv_keys.h"
#include "kv_gateway.h"

static struct gate gate;
static kv_event_fn deliver;
static int open_watches, notified;
static size_t watch_bytes;
static void *last_watch, *read_arg;
static kv_result_fn read_done;

int kv_follow(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags, kv_event_fn told,
              void *arg, struct kv_follower **out)
{
    deliver = told;
    open_watches++;
    *out = last_watch = arg;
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

uint64_t kv_confirmed_time_ms(struct kv *kv)
{
    return kv_time_ms(kv);
}

uint64_t kv_time_ms(const struct kv *kv)
{
    return 0;
}

const char *kv_permitted_prefix(const struct kv *kv)
{
    return "";
}

int gate_get(struct gate *g, struct bytes key, const struct kv_request *request, size_t *largest,
             kv_result_fn done, void *arg)
{
    read_done = done;
    read_arg = arg;
    return KV_OK;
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

static void count_changes(const struct kv_event *e, void *changes)
{
    *(int *)changes += e->kind <= KV_EVENT_EXPIRED;
}

static void end_pause(uv_timer_t *timer)
{
    uv_stop(timer->loop);
}

/* Gives the watches' timer its turn, and returns whether a read is in flight. */
static bool is_reading(void)
{
    static uv_timer_t pause;
    if (!pause.loop)
        uv_timer_init(gate.loop, &pause);
    uv_timer_start(&pause, end_pause, 2, 0);
    uv_run(gate.loop, UV_RUN_DEFAULT);
    return read_done != NULL;
}

static void answer_read(int status, struct kv_stamp stamp)
{
    assert_true(is_reading());
    kv_result_fn done = read_done;
    read_done = NULL;
    done(&(struct kv_result){.status = status, .stamp = stamp, .proven = true}, read_arg);
}

static void report(enum kv_event_kind kind, struct kv_stamp stamp)
{
    deliver(&(struct kv_event){.kind = kind, .key = "k", .key_len = 1, .stamp = stamp, .message = ""},
            last_watch);
}

static void a_shared_watch_reports_a_merge_that_lowers_the_version(void **state)
{
    static struct key_watches *all; /* Its timer stays in the loop. */
    struct key_watch *watches[KEY_WATCHES_DEDICATED + 1];
    int changes = 0;
    watch_bytes = 0;
    all = key_watches_create(&gate);
    for (uint32_t i = 0; i <= KEY_WATCHES_DEDICATED; i++)
        assert_int_equal(key_watch_start(all, bytes_str("k"), count_changes, &changes, &watches[i]), KV_OK);
    report(KV_EVENT_READY, (struct kv_stamp){0});
    answer_read(KV_OK, (struct kv_stamp){5, 9});

    report(KV_EVENT_PUT, (struct kv_stamp){5, 9});
    report(KV_EVENT_PUT, (struct kv_stamp){4, 9});
    assert_false(is_reading());
    report(KV_EVENT_PUT, (struct kv_stamp){5, 8}); /* A plain put that has lost. */
    answer_read(KV_OK, (struct kv_stamp){5, 9});
    assert_int_equal(changes, 0);

    report(KV_EVENT_PUT, (struct kv_stamp){5, 7});
    assert_true(is_reading());
    report(KV_EVENT_PUT, (struct kv_stamp){5, 7}); /* This replica may have answered the read already. */
    answer_read(KV_OK, (struct kv_stamp){5, 9});
    answer_read(KV_OK, (struct kv_stamp){5, 7});
    assert_int_equal(changes, 1);
    report(KV_EVENT_DELETED, (struct kv_stamp){5, 6});
    answer_read(KV_E_NOT_FOUND, (struct kv_stamp){0});
    assert_int_equal(changes, 2);
    for (uint32_t i = 0; i <= KEY_WATCHES_DEDICATED; i++)
        key_watch_stop(watches[i]);
}

int main(void)
{
    static const struct gate_options options = {.memory_mib = 1};
    gate = (struct gate){.o = &options, .loop = uv_default_loop()};
    gate.watches = watch_pool_create(&gate);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_has_its_rule_for_sharing),
        cmocka_unit_test(an_oversized_feed_ends_and_is_remembered),
        cmocka_unit_test(a_shared_watch_reports_a_merge_that_lowers_the_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
