/* The transaction of kvcli load --replace: its locks, its writes, the check of its scan, and its limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kvcli/data/deploy_plan.h"

#define NOW_MS        5000U
#define FIRST_LOCK_ID 100U
#define LOCK          "state=held token=1 lease_ms=10000 id=5f0c2a91d3b47e68 holder=web1"

static struct deployment file;
static struct deploy_plan plan;
static struct kv_txn_entry stored[8];
static uint32_t stored_count;

static int setup(void **state)
{
    deployment_init(&file, bytes_str("p/"), false);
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
    deploy_plan_deinit(&plan);
    deploy_plan_init(&plan);
    return deploy_plan_make(&plan, &file, &(struct kv_listing){.count = stored_count, .entries = stored},
                            NOW_MS);
}

/* A condition is KEY@ for the listed version, KEY# for a lock's id, and KEY! for absence. A write is KEY=VALUE or -KEY. */
static void expect_txn(struct kv_txn txn, const char *wanted)
{
    struct buf text = {0};
    for (uint32_t i = 0; i < txn.condition_count; i++) {
        const struct kv_txn_condition *c = &txn.conditions[i];
        assert_true(c->test == KV_TXN_ABSENT || c->test == KV_TXN_VERSION);
        assert_true(c->test == KV_TXN_ABSENT || c->stamp.hlc == 7 || c->stamp.hlc == FIRST_LOCK_ID + i);
        (void)buf_printf(&text, "%.*s%c ", (int)c->key.len, (const char *)c->key.data,
                         c->test == KV_TXN_ABSENT ? '!'
                         : c->stamp.hlc == 7      ? '@'
                                                  : '#');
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

static void expect(const char *wanted)
{
    assert_int_equal(make(), KV_OK);
    expect_txn(txn_draft_view(&plan.draft), wanted);
}

static const struct client_scan_mark LIVE = {0}, DEAD = {.is_dead = true}, HELD = {.is_locked = true},
                                     DEAD_AND_HELD = {.is_dead = true, .is_locked = true};

/* Every listed key has the version 7. */
static void scan(const char *key, uint64_t version, struct client_scan_mark mark)
{
    struct kv_scan_entry entry = {.key = key, .key_len = strlen(key), .stamp = {version, 7}};
    assert_int_equal(deploy_plan_check_entry(&plan, &file, &entry, mark), KV_OK);
}

/* Ends a scan whose unread keys all have `value`. */
static void expect_conflict(const char *value, const char *wanted)
{
    assert_int_equal(deploy_plan_end_scan(&plan, &file), KV_OK);
    const struct kv_key *unread = (const void *)plan.unread.data;
    for (size_t i = 0; i < plan.unread.len / sizeof *unread; i++)
        assert_int_equal(deploy_plan_check_value(&plan, &file, unread[i], bytes_str(value)), KV_OK);
    assert_true(bytes_eq(plan.conflict, bytes_str(wanted)));
}

static void add_beside_an_unchanged_key(void)
{
    assert_null(add("new", "1", 0));
    assert_null(add("same", "1", 0));
    store("p/same", "1", 0);
    expect("p/new! then p/new=1");
}

static void a_quiet_prefix_passes_the_scan(void **state)
{
    add_beside_an_unchanged_key();
    scan("p/deleted", 3, DEAD);
    scan("p/new", 0, DEAD_AND_HELD);
    scan("p/same", 7, LIVE);
    expect_conflict("", "");
}

static void an_unknown_key_is_locked_by_the_next_attempt(void **state)
{
    add_beside_an_unchanged_key();
    scan("p/same", 7, LIVE);
    scan("p/written", 8, LIVE);
    expect_conflict("plain", "p/written");
    expect("p/new! p/written! then p/new=1");
    scan("p/held", 0, DEAD_AND_HELD);
    scan("p/same", 7, LIVE);
    scan("p/written", 8, HELD);
    expect_conflict("", "p/held");
    store("p/written", "plain", 0);
    expect("p/new! p/written@ p/held! then p/new=1 -p/written");
    scan("p/held", 0, DEAD_AND_HELD);
    scan("p/same", 7, LIVE);
    expect_conflict("", "");
}

static void an_unchanged_key_must_be_as_listed_and_free(void **state)
{
    add_beside_an_unchanged_key();
    const struct {
        uint64_t version;
        struct client_scan_mark mark;
    } cases[] = {{8, LIVE}, {7, HELD}, {7, DEAD}, {0, DEAD}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        buf_clear(&file.contended);
        expect("p/new! then p/new=1");
        if (cases[i].version)
            scan("p/same", cases[i].version, cases[i].mark);
        expect_conflict(LOCK, "p/same");
        expect("p/new! p/same@ then p/new=1");
        scan("p/same", 7, HELD);
        expect_conflict("", "");
    }
}

static void leases_pass_the_scan(void **state)
{
    store("p/listed", LOCK, 0);
    store("p/renewed", LOCK, 0);
    add_beside_an_unchanged_key();
    scan("p/appeared", 8, HELD);
    scan("p/appeared.lock-queue/1", 0, DEAD_AND_HELD);
    scan("p/listed", 7, LIVE);
    scan("p/renewed", 8, LIVE);
    scan("p/same", 7, LIVE);
    assert_int_equal(plan.unread.len, 2 * sizeof(struct kv_key));
    expect_conflict(LOCK, "");
}

static void a_value_in_place_of_a_lease_is_a_conflict(void **state)
{
    store("p/lease", LOCK, 0);
    add_beside_an_unchanged_key();
    scan("p/lease", 8, LIVE);
    scan("p/same", 7, LIVE);
    expect_conflict("plain", "p/lease");
    expect("p/new! then p/new=1"); /* The key is listed as a lease again, so it gets no lock. */
}

static void the_claim_names_each_lock_of_the_prelock(void **state)
{
    add_beside_an_unchanged_key();
    scan("p/held", 0, DEAD_AND_HELD);
    scan("p/held", 0, DEAD_AND_HELD);
    expect_conflict("", "p/held");
    assert_int_equal(make(), KV_OK);
    struct kv_txn prelock = deploy_plan_prelock(&plan);
    expect_txn(prelock, "p/new! p/held! p/same@ then");
    assert_int_equal(prelock.read_count, 3);
    assert_memory_equal(prelock.reads[1].data, "p/held", prelock.reads[1].len);
    const struct kv_stamp ids[] = {{FIRST_LOCK_ID, 1}, {FIRST_LOCK_ID + 1, 1}, {FIRST_LOCK_ID + 2, 1}};
    expect_txn(deploy_plan_claim(&plan, ids), "p/new# p/held# p/same# then p/new=1");
}

static void contended_keys_never_overfill_the_transaction(void **state)
{
    char key[20];
    add_beside_an_unchanged_key();
    for (uint32_t i = 0; i <= KV_TXN_LARGE_KEYS_MAX; i++) {
        (void)snprintf(key, sizeof key, "p/%u", i);
        scan(key, 0, DEAD_AND_HELD);
    }
    assert_int_equal(make(), KV_OK);
    assert_int_equal(deploy_plan_prelock(&plan).read_count, KV_TXN_LARGE_KEYS_MAX);
    assert_int_equal(deploy_plan_hold_ms(&plan), 8000);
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
    expect("p/a@ p/c@ p/d! then p/a=2 -p/c p/d=new");
    for (int fate = DEPLOY_ADDED; fate <= DEPLOY_UNCHANGED; fate++)
        assert_int_equal(plan.count[fate], 1);
}

static void an_equal_prefix_is_not_written(void **state)
{
    assert_null(add("a", "1", 0));
    store("p/a", "1", 0);
    expect("then");
}

static void an_addition_writes_no_other_key(void **state)
{
    assert_null(add("a", "new", 0));
    assert_null(add("c", "1", 9000));
    assert_null(add("d", "1", 0));
    store("p/b", LOCK, 0);
    store("p/c", "1", 9000);
    store("p/d", "1", 0);
    expect("p/a! then p/a=new");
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
    add_numbered(KV_LISTING_KEYS_MAX, 5);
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
        cmocka_unit_test_setup_teardown(a_quiet_prefix_passes_the_scan, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unknown_key_is_locked_by_the_next_attempt, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unchanged_key_must_be_as_listed_and_free, setup, teardown),
        cmocka_unit_test_setup_teardown(leases_pass_the_scan, setup, teardown),
        cmocka_unit_test_setup_teardown(a_value_in_place_of_a_lease_is_a_conflict, setup, teardown),
        cmocka_unit_test_setup_teardown(the_claim_names_each_lock_of_the_prelock, setup, teardown),
        cmocka_unit_test_setup_teardown(contended_keys_never_overfill_the_transaction, setup, teardown),
        cmocka_unit_test_setup_teardown(a_ttl_is_a_difference, setup, teardown),
        cmocka_unit_test_setup_teardown(locks_and_their_queues_are_left_out, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_must_fit_the_option, setup, teardown),
        cmocka_unit_test_setup_teardown(too_many_records_or_writes_are_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(long_keys_are_refused, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
