/* The transaction of kvcli load --replace: its conditions, its writes and its limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kvcli/data/deploy_plan.h"

#define NOW_MS 5000U
#define LOCK   "state=held token=1 lease_ms=10000 id=5f0c2a91d3b47e68 holder=web1"

static struct deployment file;
static struct deploy_plan plan;
static struct kv_txn_entry stored[8];
static uint32_t stored_count;

static int setup(void **state)
{
    assert_int_equal(deployment_init(&file, bytes_str("p/"), 0, false), KV_OK);
    deploy_plan_init(&plan);
    stored_count = 0;
    return 0;
}

static int teardown(void **state)
{
    deployment_deinit(&file);
    deploy_plan_deinit(&plan);
    return 0;
}

static const char *add(const char *key, const char *value, uint64_t expires_ms)
{
    return deployment_add(
        &file, (struct deploy_record){bytes_str(key), bytes_str(value), expires_ms, expires_ms != 0, 0});
}

static void store(const char *key, const char *value, uint64_t expires_ms)
{
    stored[stored_count++] = (struct kv_txn_entry){.key = {key, strlen(key)},
                                                   .found = true,
                                                   .value = value,
                                                   .value_len = strlen(value),
                                                   .stamp = {7, 7},
                                                   .ttl_ms = expires_ms ? expires_ms - NOW_MS : 0,
                                                   .expires_ms = expires_ms};
}

static int make(void)
{
    (void)deployment_finish(&file, NOW_MS);
    for (uint32_t i = 0; i < file.marker_count; i++)
        file.markers[i].stamp = (struct kv_stamp){7, 7};
    return deploy_plan_make(&plan, &file, &(struct kv_listing){.count = stored_count, .entries = stored},
                            NOW_MS);
}

/* A condition is KEY@ for a version, KEY! for absence, and KEY? for an absence without a write. A write is KEY=VALUE or -KEY. */
static void expect_txn(struct kv_txn txn, const char *wanted)
{
    struct buf text = {0};
    for (uint32_t i = 0; i < txn.condition_count; i++) {
        const struct kv_txn_condition *c = &txn.conditions[i];
        assert_true(c->test == KV_TXN_ABSENT || c->stamp.hlc == 7);
        (void)buf_printf(&text, "%.*s%c ", (int)c->key.len, (const char *)c->key.data,
                         c->test == KV_TXN_ABSENT    ? '!'
                         : c->test == KV_TXN_VERSION ? '@'
                                                     : '?');
    }
    (void)buf_printf(&text, "then");
    for (uint32_t i = 0; i < txn.write_count; i++) {
        const struct kv_txn_write *w = &txn.writes[i];
        (void)buf_printf(&text, " %s%.*s", w->remove ? "-" : "", (int)w->key.len, (const char *)w->key.data);
        if (!w->remove)
            (void)buf_printf(&text, "=%.*s", (int)w->value_len, (const char *)w->value);
    }
    assert_string_equal((const char *)text.data, wanted);
    buf_deinit(&text);
}

/* Leaves out the markers of the prefix p/, which end every transaction that writes. */
static void expect(const char *wanted)
{
    assert_int_equal(make(), KV_OK);
    struct kv_txn txn = txn_draft_view(&plan.draft);
    if (txn.write_count) {
        txn.condition_count -= 2;
        txn.write_count -= 1;
    }
    expect_txn(txn, wanted);
}

static void expect_markers(const char *prefix, size_t permitted_len, const char *wanted)
{
    deployment_deinit(&file);
    assert_int_equal(deployment_init(&file, bytes_str(prefix), permitted_len, false), KV_OK);
    assert_null(add("k", "1", 0));
    assert_int_equal(make(), KV_OK);
    expect_txn(txn_draft_view(&plan.draft), wanted);
}

static void overlapping_prefixes_share_markers(void **state)
{
    expect_markers("a/b/", 0,
                   "a/b/k! a/.replace-marker? a/.replace-below! a/b/.replace-marker? a/b/.replace-below? "
                   "then a/b/k=1 -a/.replace-below -a/b/.replace-marker");
}

static void markers_stay_within_the_permitted_prefix(void **state)
{
    expect_markers("a/b/", strlen("a/b"),
                   "a/b/k! a/b/.replace-marker? a/b/.replace-below? then a/b/k=1 -a/b/.replace-marker");
}

static void only_differences_are_written(void **state)
{
    assert_null(add("d", "new", 0));
    assert_null(add("a", "overridden", 0));
    assert_null(add("b", "same", 0));
    assert_null(add("a", "2", 0));
    store("p/a", "1", 0);
    store("p/b", "same", 0);
    store("p/c", "1", 0);
    expect("p/a@ p/b@ p/c@ p/d! then p/a=2 -p/c p/d=new");
    for (int fate = DEPLOY_ADDED; fate <= DEPLOY_UNCHANGED; fate++)
        assert_int_equal(plan.count[fate], 1);
}

static void an_equal_prefix_is_not_written(void **state)
{
    assert_null(add("a", "1", 0));
    store("p/a", "1", 0);
    expect("p/a@ then");
}

static void an_addition_writes_no_other_key(void **state)
{
    assert_null(add("a", "new", 0));
    assert_null(add("c", "1", 9000));
    assert_null(add("d", "1", 0));
    store("p/b", LOCK, 0);
    store("p/c", "1", 9000);
    store("p/d", "1", 0);
    expect("p/a! p/c@ p/d@ then p/a=new");
}

static void a_ttl_is_a_difference(void **state)
{
    assert_null(add("a", "1", 0));
    assert_null(add("b", "1", 9000));
    assert_null(add("c", "1", NOW_MS));
    assert_null(
        deployment_add(&file, (struct deploy_record){bytes_str("d"), bytes_str("1"), .ttl_ms = 4000}));
    assert_null(add("e", "1", NOW_MS));
    store("p/a", "1", 9000);
    store("p/b", "1", 0);
    store("p/c", "1", 0);
    store("p/d", "1", 9000);
    expect("p/a@ p/b@ p/c@ p/d@ then p/a=1 p/b=1 -p/c p/d=1");
    assert_int_equal(plan.expired, 2);
}

static void locks_and_their_queues_are_left_out(void **state)
{
    assert_null(add("a", "plain", 0));
    assert_null(add("saved", LOCK, 0));
    assert_null(add("saved.lock-queue", "1", 0));
    assert_int_equal(deployment_finish(&file, NOW_MS), 1);
    store("p/a", LOCK, 0);
    store("p/b", LOCK, 0);
    store("p/b.lock-queue", "1", 0);
    store("p/b.lock-queue/1", "done", 0);
    expect("then");
    assert_int_equal(plan.count[DEPLOY_SPARED], 3);
    assert_true(bytes_eq(plan.blocked, bytes_str("p/a")));
}

static void keys_must_fit_the_option(void **state)
{
    assert_non_null(strstr(add("p/a", "1", 0), "--within"));
    file.has_whole_keys = true;
    assert_non_null(strstr(add("a", "1", 0), "--prefix"));
    assert_non_null(strstr(add("p/.replace-marker", "1", 0), "reserves"));
    assert_null(add("p/a", "1", 0));
    expect("p/a! then p/a=1");
}

static void add_numbered(int count, int digits)
{
    char key[200];
    for (int i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "%0*d", digits, i);
        assert_null(add(key, "", 0));
    }
}

static void too_many_records_or_writes_are_refused(void **state)
{
    add_numbered(KV_TXN_LARGE_KEYS_MAX - 2, 5);
    assert_non_null(strstr(add("x", "", 0), "10,000"));
    assert_int_equal(make(), KV_E_TOO_LARGE);
    assert_non_null(strstr(plan.draft.error, "5000"));
}

static void long_keys_are_refused(void **state)
{
    add_numbered(3000, 150);
    assert_int_equal(make(), KV_E_TOO_LARGE);
    assert_non_null(strstr(plan.draft.error, "commit record"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_differences_are_written, setup, teardown),
        cmocka_unit_test_setup_teardown(an_equal_prefix_is_not_written, setup, teardown),
        cmocka_unit_test_setup_teardown(an_addition_writes_no_other_key, setup, teardown),
        cmocka_unit_test_setup_teardown(overlapping_prefixes_share_markers, setup, teardown),
        cmocka_unit_test_setup_teardown(markers_stay_within_the_permitted_prefix, setup, teardown),
        cmocka_unit_test_setup_teardown(a_ttl_is_a_difference, setup, teardown),
        cmocka_unit_test_setup_teardown(locks_and_their_queues_are_left_out, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_must_fit_the_option, setup, teardown),
        cmocka_unit_test_setup_teardown(too_many_records_or_writes_are_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(long_keys_are_refused, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
