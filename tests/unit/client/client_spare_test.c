/* The rules by which commands on many keys treat locks, with the answers of the cluster made by hand. */
#include "client/lock/spare.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "kv_causal.h"
#include "kv_gateway.h"
#include "model/clock.h"

#define NOW_MS UINT64_C(1800000000000)
#define DAY_MS UINT64_C(86400000)

static const enum spare_intent WRITING[] = {SPARE_DELETE, SPARE_REPLACE, SPARE_REPLACE_LATER};
#define WRITING_END (WRITING + sizeof WRITING / sizeof *WRITING)

static struct spare job;

static struct kv_stamp version_at(uint64_t ms)
{
    return (struct kv_stamp){hlc_from_ms(ms), 1};
}

static struct bytes text_of(bool held, uint64_t token, uint64_t lease_ms, char room[LEASE_MAX_BYTES])
{
    struct lease lock = {.held = held,
                         .token = token,
                         .lease_ms = lease_ms,
                         .id = UINT64_C(0x5f0c2a91d3b47e68),
                         .holder = "web1"};
    return bytes_of(room, lease_format(&lock, room));
}

static void begin(enum spare_intent intent, struct bytes value)
{
    spare_init(&job, &(struct spare_order){.intent = intent, .key = bytes_str("k"), .value = value});
}

/* The lock comes from a backup that was taken with a version of this age. */
static void begin_saved(enum spare_intent intent, bool held, uint64_t token, uint64_t lease_ms,
                        uint64_t age_ms)
{
    static char room[LEASE_MAX_BYTES];
    char text[LEASE_MAX_BYTES];
    begin(intent, spare_save(text_of(held, token, lease_ms, text), version_at(NOW_MS - age_ms), room));
}

static enum spare_step answer(struct kv_result result)
{
    spare_answered(&job, NOW_MS, &result);
    return job.step;
}

static enum spare_step answer_status(int status)
{
    return answer((struct kv_result){.status = status, .proven = status == KV_E_NOT_FOUND});
}

/* The read, or the write that fails its condition, finds this value. */
static enum spare_step find(struct bytes value, uint64_t age_ms)
{
    return answer((struct kv_result){.status = job.step == SPARE_READ ? KV_OK : KV_E_CONDITION,
                                     .value = value.data,
                                     .value_len = value.len,
                                     .stamp = version_at(NOW_MS - age_ms)});
}

static enum spare_step find_lock(bool held, uint64_t token, uint64_t lease_ms, uint64_t age_ms)
{
    char text[LEASE_MAX_BYTES];
    return find(text_of(held, token, lease_ms, text), age_ms);
}

static struct lease written_lock(void)
{
    struct lease lock;
    assert_int_equal(job.step, SPARE_UPDATE);
    assert_true(lease_parse(bytes_of(job.update.value, job.update.value_len), &lock));
    return lock;
}

static void no_lock_escapes_the_filter_of_a_scan(void **state)
{
    struct lease longest = {.token = LEASE_TOKEN_MAX - 1, .lease_ms = KV_LOCK_TIME_MAX_MS}, shortest;
    char text[LEASE_MAX_BYTES];
    struct bytes least = bytes_str("state=held token=0 lease_ms=0 id=0 holder=");
    memset(longest.holder, 'h', sizeof longest.holder - 1);
    assert_true(lease_parse(least, &shortest));
    struct kv_scan_entry entry = {.kind = KV_KIND_PLAIN, .value_len = (uint32_t)least.len, .ttl_ms = 5};
    assert_true(spare_may_be_lock(&entry));
    entry.value_len--;
    assert_false(spare_may_be_lock(&entry));
    entry.value_len = (uint32_t)lease_format(&longest, text);
    assert_true(spare_may_be_lock(&entry));
    entry.kind = KV_KIND_SET;
    assert_false(spare_may_be_lock(&entry));
    assert_false(spare_may_be_lock(&(struct kv_scan_entry){.kind = KV_KIND_PLAIN, .value_len = 1000}));
}

static void timestamps_end_a_hold_but_no_lease(void **state)
{
    for (const enum spare_intent *intent = WRITING; intent < WRITING_END; intent++) {
        begin(*intent, bytes_str("other"));
        assert_int_equal(find_lock(true, 7, 1000, 400 * DAY_MS), SPARE_SPARED);
        assert_string_equal(job.why, "it is held by web1");
        begin(*intent, bytes_str("other"));
        assert_int_equal(find_lock(false, 7, 60000, 60500), SPARE_SPARED);
        begin(*intent, bytes_str("other"));
        assert_int_equal(find_lock(false, 7, 60000, 61000), SPARE_UPDATE);
        begin(*intent, bytes_str("other"));
        assert_int_equal(find_lock(false, 7, 0, 0), SPARE_UPDATE);
    }
    begin(SPARE_RENEW, bytes_str(""));
    assert_int_equal(find_lock(false, 7, 60000, DAY_MS), SPARE_SPARED);
}

static void a_free_lock_is_changed_only_on_its_version(void **state)
{
    for (const enum spare_intent *intent = WRITING; intent < WRITING_END; intent++) {
        begin(*intent, bytes_str("other"));
        assert_int_equal(find_lock(false, 7, 0, 50), SPARE_UPDATE);
        assert_int_equal(job.update.condition, KV_IF_STAMP);
        assert_int_equal(job.update.stamp.hlc, version_at(NOW_MS - 50).hlc);
        assert_int_equal(job.update.what, *intent == SPARE_DELETE ? KV_REMOVE : KV_SET);
        assert_int_equal(job.update.value_len, *intent == SPARE_REPLACE ? 5 : 0);
        struct spare asked = job;
        assert_int_equal(answer_status(KV_OK), *intent == SPARE_REPLACE_LATER ? SPARE_NO_LOCK : SPARE_DONE);
        job = asked;
        assert_int_equal(find_lock(true, 8, 1000, 0), SPARE_SPARED);
        job = asked;
        assert_int_equal(answer_status(KV_E_CONDITION), SPARE_UPDATE);
        assert_int_equal(job.update.condition, KV_IF_ABSENT);
        job = asked;
        for (uint64_t token = 8; job.step == SPARE_UPDATE && token < 100; token++)
            (void)find_lock(false, token, 0, 0);
        assert_int_equal(job.step, SPARE_SPARED);
    }
}

static void other_keys_are_left_to_the_caller(void **state)
{
    char text[LEASE_MAX_BYTES];
    struct bytes held = text_of(true, 7, 1000, text);
    for (const enum spare_intent *intent = WRITING; intent < WRITING_END; intent++) {
        begin(*intent, bytes_str("other"));
        assert_int_equal(find(bytes_str("state=held, but no lock"), 0), SPARE_NO_LOCK);
        begin(*intent, bytes_str("other"));
        assert_int_equal(
            answer((struct kv_result){.value = held.data, .value_len = held.len, .kind = KV_KIND_CAUSAL}),
            SPARE_NO_LOCK);
        begin(*intent, bytes_str("other"));
        assert_int_equal(answer_status(KV_E_CORRUPT), SPARE_NO_LOCK);
        begin(*intent, bytes_str("other"));
        assert_int_equal(answer_status(KV_E_NOT_FOUND),
                         *intent == SPARE_DELETE ? SPARE_UPDATE : SPARE_NO_LOCK);
    }
}

static void tokens_never_go_down(void **state)
{
    begin_saved(SPARE_REPLACE, false, 7, 600000, 0);
    assert_int_equal(find_lock(false, 8, 0, 0), SPARE_SPARED);
    begin_saved(SPARE_REPLACE, false, 7, 600000, 0);
    assert_int_equal(find_lock(false, 7, 0, 0), SPARE_DONE);
    begin_saved(SPARE_REPLACE, false, 7, 0, 0);
    assert_int_equal(find_lock(true, 6, 0, 0), SPARE_SPARED);
    begin_saved(SPARE_REPLACE, false, 7, 0, 0);
    (void)find_lock(false, 6, 0, 0);
    assert_int_equal(written_lock().token, 7);
    assert_int_equal(find_lock(false, 8, 0, 0), SPARE_SPARED);
    begin_saved(SPARE_CREATE, false, 7, 0, 0);
    assert_int_equal(answer_status(KV_E_NOT_FOUND), SPARE_UPDATE);
    assert_int_equal(job.update.condition, KV_IF_ABSENT);
    assert_int_equal(find_lock(false, 6, 0, 0), SPARE_PRESENT);
    for (const enum spare_intent *intent = WRITING; intent < WRITING_END; intent++) {
        begin(*intent, bytes_str("other"));
        assert_int_equal(find_lock(false, NOW_MS + 1, 0, 0), SPARE_SPARED);
    }
}

static void a_saved_lock_keeps_only_the_rest_of_its_time(void **state)
{
    static const uint64_t AGES_MS[] = {0, 45000, 60000, DAY_MS}, RESTS_MS[] = {60000, 15000, 0, 0};
    for (size_t i = 0; i < 2 * sizeof AGES_MS / sizeof *AGES_MS; i++) {
        begin_saved(SPARE_CREATE, i % 2, 7, 60000, AGES_MS[i / 2]);
        (void)answer_status(KV_E_NOT_FOUND);
        struct lease lock = written_lock();
        assert_int_equal(lock.lease_ms, RESTS_MS[i / 2]);
        assert_false(lock.held);
        assert_string_equal(lock.holder, "web1");
    }
    begin_saved(SPARE_CREATE, false, 7, 60000, -DAY_MS); /* The source's clock was ahead. */
    (void)answer_status(KV_E_NOT_FOUND);
    assert_int_equal(written_lock().lease_ms, 60000);
}

/* The holder would take a value with its own id for its own write. */
static void a_lock_without_a_saved_time_counts_from_its_token_and_loses_its_id(void **state)
{
    static const uint64_t TOKENS[] = {NOW_MS - 45000, NOW_MS - DAY_MS, NOW_MS + 1},
                          RESTS_MS[] = {15000, 0, 0};
    char text[LEASE_MAX_BYTES];
    for (size_t i = 0; i < sizeof TOKENS / sizeof *TOKENS; i++) {
        begin(SPARE_REPLACE, text_of(true, TOKENS[i], 60000, text));
        (void)find(bytes_str("other"), 0);
        assert_int_equal(job.update.condition, KV_IF_STAMP);
        assert_int_equal(written_lock().lease_ms, RESTS_MS[i]);
        assert_int_not_equal(written_lock().id, UINT64_C(0x5f0c2a91d3b47e68));
        assert_true(spare_is_same_grant(job.order.value, bytes_of(job.update.value, job.update.value_len)));
    }
    assert_false(spare_is_same_grant(bytes_str("other"), bytes_str("other")));
    assert_true(bytes_eq(spare_save(bytes_str("other"), version_at(NOW_MS), text), bytes_str("other")));
}

static uint64_t restored_ttl_ms(uint64_t token, struct kv_request request)
{
    begin_saved(SPARE_REPLACE, false, token, 60000, 0);
    job.order.request = request;
    assert_int_equal(answer_status(KV_E_NOT_FOUND), SPARE_UPDATE);
    return job.update.ttl_ms;
}

static void a_restored_key_outlives_its_hold_and_its_token(void **state)
{
    assert_int_equal(restored_ttl_ms(7, (struct kv_request){0}), 0);
    assert_int_equal(restored_ttl_ms(7, (struct kv_request){.ttl_ms = DAY_MS}), DAY_MS);
    assert_int_equal(restored_ttl_ms(7, (struct kv_request){.ttl_ms = 5}), 61000);
    assert_int_equal(restored_ttl_ms(NOW_MS + DAY_MS, (struct kv_request){.ttl_ms = 5}), DAY_MS + 1000);
    assert_int_equal(restored_ttl_ms(7, (struct kv_request){.ttl_ms = NOW_MS + 5, .flags = KV_UNTIL}),
                     NOW_MS + 61000);
}

static void a_failure_never_leads_to_a_blind_write_over_a_lock(void **state)
{
    begin(SPARE_REPLACE, bytes_str("other"));
    assert_int_equal(answer_status(KV_E_TIMEOUT), SPARE_FAILED);
    begin(SPARE_REPLACE, bytes_str("other"));
    assert_int_equal(answer_status(KV_E_UNAVAILABLE), SPARE_READ);
    assert_int_equal(job.request.r, 1);
    assert_int_equal(answer_status(KV_E_UNAVAILABLE), SPARE_FAILED);
    for (const enum spare_intent *intent = WRITING; intent < WRITING_END; intent++) {
        begin(*intent, bytes_str("other"));
        (void)find_lock(false, 7, 0, 0);
        struct spare asked = job;
        assert_int_equal(answer_status(KV_E_UNAVAILABLE),
                         *intent == SPARE_DELETE ? SPARE_SPARED : SPARE_FAILED);
        job = asked;
        assert_int_equal(answer((struct kv_result){.status = KV_E_TIMEOUT, .unknown = true}), SPARE_FAILED);
    }
    begin_saved(SPARE_CREATE, false, 7, 60000, DAY_MS);
    spare_answered(&job, 0, &(struct kv_result){.status = KV_E_NOT_FOUND});
    assert_int_equal(job.step, SPARE_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_lock_escapes_the_filter_of_a_scan),
        cmocka_unit_test(timestamps_end_a_hold_but_no_lease),
        cmocka_unit_test(a_free_lock_is_changed_only_on_its_version),
        cmocka_unit_test(other_keys_are_left_to_the_caller),
        cmocka_unit_test(tokens_never_go_down),
        cmocka_unit_test(a_saved_lock_keeps_only_the_rest_of_its_time),
        cmocka_unit_test(a_lock_without_a_saved_time_counts_from_its_token_and_loses_its_id),
        cmocka_unit_test(a_restored_key_outlives_its_hold_and_its_token),
        cmocka_unit_test(a_failure_never_leads_to_a_blind_write_over_a_lock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
