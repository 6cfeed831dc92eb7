/* The sweep under dump and backup, against a store that is made up here: copies that are old, nodes that are
 * away, keys that go while they are read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/kvcli/data/sweep.h"
#include "cmd/kvcli/paged/paged.h"
#include "kv_causal.h"
#include "model/key.h"

#define KEYS 2500u

static struct stored {
    char name[16];
    uint32_t size;
    bool deleted, goes; /* goes: when it is asked for the first time */
    bool hidden;        /* no get finds it for `hidden_for` more */
} keys[KEYS];
static uint32_t old_copies; /* every so many-th key has an old copy, which a get with r = 1 finds; 0: none */
static uint32_t hidden_for, scans_fail, scans_incomplete, gets, scans;
static uint64_t now_ms;
static bool all_answered, rereplicated, partitioned;
static enum coverage coverage; /* of the last sweep */

static int by_token(const void *a, const void *b)
{
    uint64_t x = key_token(bytes_str(a)), y = key_token(bytes_str(b));
    return x < y ? -1 : x > y;
}

static struct stored *find(struct bytes key)
{
    char name[16] = "";
    memcpy(name, key.data, key.len);
    return bsearch(name, keys, KEYS, sizeof keys[0], by_token);
}

struct kv_request cli_request(const struct cli *cli)
{
    return (struct kv_request){.r = cli->r};
}

uint64_t cli_now_ms(void)
{
    return now_ms += 100;
}

/* Time passes without sleeping. */
int usleep(useconds_t us)
{
    now_ms += us / 1000;
    return 0;
}

const char *kv_reason(void)
{
    return "";
}

struct outage outage_ask(const struct cli *cli, struct kv *kv, const char *via, const struct outage *last)
{
    assert_string_equal(via, "n1");
    return (struct outage){.rereplicated = rereplicated, .partitioned = partitioned};
}

/* This store has no paged collections. */
void walks_add(struct walks *w, const struct pager_read *read, pager_result_fn done, void *arg)
{
    fail();
}

void walks_finish(struct walks *w) {}

void paged_report(struct bytes key, const char *message)
{
    fail();
}

void kv_wait(struct kv *kv)
{
    (void)kv;
}

int kv_causal(struct kv *kv, const void *key, size_t len, const struct kv_causal_op *op,
              const struct kv_request *request, kv_causal_fn done, void *arg)
{
    static char value[1 << 16];
    struct kv_result r = {.status = KV_E_NOT_FOUND, .message = "no such key", .value = value};
    (void)kv;
    gets++;
    struct stored *k = find(bytes_of(key, len));
    k->deleted |= k->goes;
    bool away = k->hidden && hidden_for > 0 && hidden_for--;
    if (!k->deleted && !away) {
        bool old = request->r == 1 && old_copies && (k - keys) % old_copies == 0;
        r = (struct kv_result){
            .message = "", .value = value, .value_len = k->size, .stamp = {old ? 4 : 5, 1}};
        snprintf(value, sizeof value, "%s", old ? "old" : "new");
    }
    done(&(struct kv_causal_result){.result = r, .kind = KV_KIND_PLAIN}, arg);
    return KV_OK;
}

int kv_scan(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after, uint32_t limit,
            const struct kv_request *request, kv_scan_fn done, void *arg)
{
    static struct kv_scan_entry entries[SWEEP_ROWS_MAX];
    struct kv_scan_page page = {.message = "",
                                .entries = entries,
                                .done = true,
                                .complete = !scans_incomplete,
                                .all_answered = all_answered,
                                .coordinator = "n1"};
    (void)kv, (void)prefix, (void)prefix_len, (void)request;
    scans++;
    scans_incomplete -= scans_incomplete > 0;
    if (scans_fail > 0) {
        scans_fail--;
        page = (struct kv_scan_page){.status = KV_E_TIMEOUT, .message = "no answer"};
    }
    for (uint32_t i = 0; i < KEYS && page.status == KV_OK; i++) { /* they are in token order */
        uint64_t token = key_token(bytes_str(keys[i].name));
        bool before = token < after.token || (token == after.token && after.key_len > 0);
        if (before || keys[i].deleted)
            continue;
        if (page.count == limit) {
            page.done = false;
            break;
        }
        entries[page.count++] = (struct kv_scan_entry){
            .key = keys[i].name, .key_len = strlen(keys[i].name), .stamp = {5, 1}, .value_len = keys[i].size};
        page.next = (struct kv_cursor){token, keys[i].name, strlen(keys[i].name)};
    }
    done(&page, arg);
    return KV_OK;
}

static int setup(void **state)
{
    memset(keys, 0, sizeof keys);
    for (uint32_t i = 0; i < KEYS; i++) {
        snprintf(keys[i].name, sizeof keys[i].name, "key %u", i);
        keys[i].size = 20;
    }
    qsort(keys, KEYS, sizeof keys[0], by_token);
    old_copies = hidden_for = scans_fail = scans_incomplete = gets = scans = 0;
    all_answered = rereplicated = false;
    return 0;
}

/* Goes through all pages; returns how many rows there were, each with its newest value. */
static uint32_t sweep(bool waits, uint32_t *without, int *status)
{
    static struct sweep s;
    struct cli cli = {0};
    uint32_t rows = 0;
    uint64_t last = 0;
    s = (struct sweep){.cli = &cli, .waits = waits, .patience_ms = 60000, .needs_all_sides = true};
    *without = 0;
    do {
        *status = sweep_next(&s, NULL);
        for (uint32_t i = 0; *status == KV_OK && i < s.count; i++) {
            uint64_t token = key_token(s.rows[i].key);
            assert_true(token > last);
            last = token;
            rows++;
            if (s.rows[i].status == KV_OK)
                assert_memory_equal(s.rows[i].value.data, "new", 3);
            else
                ++*without;
        }
    } while (*status == KV_OK && !s.done);
    coverage = s.coverage;
    sweep_deinit(&s);
    return rows;
}

static void test_all_is_there(void **state)
{
    uint32_t without;
    int status;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    assert_int_equal(without, 0);
    assert_int_equal(gets, KEYS);
    assert_int_equal(scans, 3);
}

static void test_old_copies_do_not_count(void **state)
{
    uint32_t without;
    int status;
    old_copies = 3;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    assert_int_equal(without, 0);
    assert_true(gets > KEYS);
}

static void test_keys_that_go(void **state)
{
    uint32_t without;
    int status;
    keys[7].goes = keys[1900].goes = true;
    assert_int_equal(sweep(true, &without, &status), KEYS - 2);
    assert_int_equal(without, 0);
    assert_int_equal(status, KV_OK);
}

/* A value that no get finds though the key is there is waited for. */
static void test_values_that_are_away(void **state)
{
    uint32_t without;
    int status;
    keys[700].hidden = true;
    hidden_for = 5;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    assert_int_equal(without, 0);
    hidden_for = UINT32_MAX;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    assert_int_equal(without, 1);
    assert_int_equal(coverage, COVERAGE_GAPS);
    assert_int_equal(sweep(false, &without, &status), KEYS);
    assert_int_equal(without, 1);
}

static void test_scans_that_fail(void **state)
{
    uint32_t without;
    int status;
    scans_fail = 2;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    scans_incomplete = 2;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    scans_fail = UINT32_MAX;
    assert_int_equal(sweep(true, &without, &status), 0);
    assert_int_equal(status, KV_E_TIMEOUT);
}

/* An incomplete scan suffices only if all live nodes answered and hold every partition. Otherwise the sweep
 * waits once, and then takes what there is. */
static void test_nodes_that_are_down(void **state)
{
    uint32_t without;
    int status;
    for (int i = 0; i < 4; i++) {
        uint64_t begun_ms = now_ms;
        all_answered = i & 1;
        rereplicated = i & 2;
        scans_incomplete = UINT32_MAX;
        assert_int_equal(sweep(true, &without, &status), KEYS);
        assert_int_equal(without, 0);
        assert_int_equal(coverage, i == 3 ? COVERAGE_LIVE_NODES : COVERAGE_GAPS);
        assert_in_range(now_ms - begun_ms, i == 3 ? 0 : 60000, i == 3 ? 2000 : 62000);
    }
    all_answered = false;
    scans_incomplete = 5;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    assert_int_equal(coverage, COVERAGE_ALL);
}

static void test_a_complete_scan_has_gaps_during_a_partition(void **state)
{
    uint32_t without;
    int status;
    partitioned = true;
    assert_int_equal(sweep(false, &without, &status), KEYS);
    partitioned = false;
    assert_int_equal(coverage, COVERAGE_GAPS);
}

/* Large values make small pages. */
static void test_memory_is_bounded(void **state)
{
    uint32_t without;
    int status;
    for (uint32_t i = 0; i < KEYS; i++)
        keys[i].size = 1 << 16;
    assert_int_equal(sweep(true, &without, &status), KEYS);
    assert_true(scans >= KEYS / 512);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_all_is_there, setup),
        cmocka_unit_test_setup(test_old_copies_do_not_count, setup),
        cmocka_unit_test_setup(test_keys_that_go, setup),
        cmocka_unit_test_setup(test_values_that_are_away, setup),
        cmocka_unit_test_setup(test_scans_that_fail, setup),
        cmocka_unit_test_setup(test_nodes_that_are_down, setup),
        cmocka_unit_test_setup(test_a_complete_scan_has_gaps_during_a_partition, setup),
        cmocka_unit_test_setup(test_memory_is_bounded, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
