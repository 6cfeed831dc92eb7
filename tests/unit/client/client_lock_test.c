/* A contender for a lock, driven by hand against a register that stands for the key. */
#include "client/lock/contender.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/clock.h"

#define MS       UINT64_C(1000)
#define SECOND   (1000 * MS)
#define EPOCH_MS UINT64_C(1800000000000)

static uint64_t now_us;
static int64_t clock_error_ms;
static struct {
    bool present;
    struct kv_stamp version;
    char value[LEASE_MAX_BYTES];
} key;

static int reset(void **state)
{
    now_us = SECOND;
    clock_error_ms = 0;
    memset(&key, 0, sizeof key);
    return 0;
}

static struct contender_time now(void)
{
    return (struct contender_time){now_us, EPOCH_MS + now_us / MS + (uint64_t)clock_error_ms};
}

static void store(const void *value, size_t len)
{
    key.present = true;
    key.version = (struct kv_stamp){hlc_from_ms(EPOCH_MS + now_us / MS), key.version.origin + 1};
    (void)snprintf(key.value, sizeof key.value, "%.*s", (int)len, (const char *)value);
}

static struct kv_result apply(const struct kv_update *u)
{
    bool holds =
        u->condition == KV_IF_ABSENT ? !key.present : key.present && u->stamp.origin == key.version.origin;
    struct kv_result r = {.status = KV_E_CONDITION, .message = "", .value = ""};
    if (u->what == KV_READ)
        r.status = key.present ? KV_OK : KV_E_NOT_FOUND;
    if (u->what == KV_SET && holds) {
        store(u->value, u->value_len);
        return (struct kv_result){.message = "", .value = "", .stamp = key.version};
    }
    if (key.present)
        r.value = key.value, r.value_len = strlen(key.value), r.stamp = key.version;
    return r;
}

static void begin(struct contender *c, struct kv_lock_options options)
{
    static uint64_t id;
    options.holder = options.holder ? options.holder : "tester";
    contender_init(c, now_us, &options, ++id);
}

static void show(struct contender *c)
{
    contender_observed(
        c, now(),
        &(struct kv_event){
            .kind = KV_EVENT_PUT, .value = key.value, .value_len = strlen(key.value), .stamp = key.version});
}

/* Serves the contender until it has an event, and returns its kind, or 0 if it sleeps. */
static int serve(struct contender *c)
{
    for (;;) {
        enum contender_action action = contender_next(c, now());
        if (action == CONTENDER_SLEEP || action == CONTENDER_TELL)
            return action == CONTENDER_TELL ? (int)c->event.kind : 0;
        if (action == CONTENDER_WATCH)
            contender_observed(c, now(), &(struct kv_event){.kind = KV_EVENT_READY});
        if (action == CONTENDER_SEND) {
            struct kv_result r = apply(&c->update);
            contender_answered(c, now(), &r);
        }
    }
}

/* As `serve`, but lets time pass. */
static int await(struct contender *c)
{
    int kind;
    while (!(kind = serve(c)))
        now_us = c->wake_us;
    return kind;
}

/* The next request fails with `status`, after it has been applied or not. */
static void fail_request(struct contender *c, int status, bool applied)
{
    enum contender_action action;
    while ((action = contender_next(c, now())) != CONTENDER_SEND) {
        assert_true(c->state != CONTENDER_OVER);
        now_us = action == CONTENDER_SLEEP ? c->wake_us : now_us;
    }
    if (applied)
        (void)apply(&c->update);
    contender_answered(
        c, now(),
        &(struct kv_result){.status = status, .unknown = status == KV_E_TIMEOUT, .message = "it failed"});
}

static struct kv_result send_one(struct contender *c)
{
    assert_int_equal(contender_next(c, now()), CONTENDER_SEND);
    return apply(&c->update);
}

static void serve_one(struct contender *c)
{
    struct kv_result r = send_one(c);
    contender_answered(c, now(), &r);
}

static uint64_t acquire(struct contender *c, struct kv_lock_options options)
{
    begin(c, options);
    assert_int_equal(serve(c), KV_LOCK_ACQUIRED);
    return c->event.token;
}

static void release(struct contender *c)
{
    contender_release(c, now_us);
    assert_int_equal(await(c), KV_LOCK_RELEASED);
    assert_int_equal(c->event.status, KV_OK);
}

static const struct kv_lock_options DEFAULTS, AT_ONCE = {.wait_ms = KV_LOCK_NO_WAIT};

static void the_value_has_the_documented_format(void **state)
{
    static const char *const FOREIGN[] = {"",
                                          "anna",
                                          "state=held token=1 lease_ms=1 id=1",
                                          "state=held token= lease_ms=1 id=1 holder=a",
                                          "state=held token=1 lease_ms=1 id=1 holder=a\n",
                                          "state=held token=9007199254740991 lease_ms=1 id=1 holder=a",
                                          "state=held token=18446744073709551617 lease_ms=1 id=1 holder=a",
                                          "state=held token=1 lease_ms=99999999999 id=1 holder=a"};
    const char *text = "state=released token=17 lease_ms=250 id=00000000000000ff holder=web 1";
    char out[LEASE_MAX_BYTES];
    struct lease lease;
    assert_true(lease_parse(bytes_str(text), &lease));
    assert_true(!lease.held && lease.token == 17 && lease.lease_ms == 250 && lease.id == 255);
    assert_int_equal(lease_format(&lease, out), strlen(text));
    assert_string_equal(out, text);
    for (size_t i = 0; i < sizeof FOREIGN / sizeof *FOREIGN; i++)
        assert_false(lease_parse(bytes_str(FOREIGN[i]), &lease));
    lease = (struct lease){false, LEASE_TOKEN_MAX - 1, KV_LOCK_TIME_MAX_MS, UINT64_MAX, ""};
    memset(lease.holder, 'h', KV_LOCK_HOLDER_MAX_BYTES);
    assert_true(lease_parse(bytes_of(out, lease_format(&lease, out)), &lease));
}

static void a_release_wakes_the_waiter(void **state)
{
    struct contender a, b;
    uint64_t token = acquire(&a, (struct kv_lock_options){.holder = "anna"});
    begin(&b, DEFAULTS);
    assert_int_equal(serve(&b), KV_LOCK_WAITING);
    assert_string_equal(b.event.message, "the lock is held by anna");
    assert_int_equal(serve(&b), 0);
    assert_int_equal(b.wake_us, now_us + 10 * SECOND); /* It does not poll. */
    release(&a);
    show(&b);
    assert_int_equal(serve(&b), KV_LOCK_ACQUIRED);
    assert_int_equal(b.event.status, KV_OK);
    assert_int_equal(b.event.token, token + 1); /* No time has passed. */
}

static void a_release_is_not_hidden_by_an_older_answer(void **state)
{
    struct contender a, b, c;
    acquire(&a, DEFAULTS);
    begin(&c, DEFAULTS);
    assert_int_equal(serve(&c), KV_LOCK_WAITING);
    assert_int_equal(serve(&c), 0);
    release(&a);
    show(&c);
    acquire(&b, DEFAULTS);
    struct kv_result refusal = send_one(&c);
    refusal.value =
        strcpy((char[LEASE_MAX_BYTES]){0}, key.value); // NOLINT(clang-analyzer-security.insecureAPI.strcpy)
    release(&b);
    show(&c);
    contender_answered(&c, now(), &refusal);
    assert_int_equal(serve(&c), KV_LOCK_ACQUIRED);
}

static void tokens_grow_whatever_the_clock_says(void **state)
{
    struct contender a;
    uint64_t token = acquire(&a, DEFAULTS);
    release(&a);
    clock_error_ms = -3600000;
    assert_int_equal(acquire(&a, DEFAULTS), token + 1);
    clock_error_ms = 0;
    now_us += SECOND;
    key.present = false;
    assert_true(acquire(&a, DEFAULTS) > token + 1);
}

static void a_waiter_counts_each_lease_on_its_own_clock(void **state)
{
    struct contender a, b;
    acquire(&a, DEFAULTS);
    begin(&b, DEFAULTS);
    assert_int_equal(serve(&b), KV_LOCK_WAITING);
    assert_int_equal(serve(&b), 0);
    assert_int_equal(await(&a), KV_LOCK_RENEWED);
    clock_error_ms = 3600000;
    show(&b);
    uint64_t renewed_us = now_us;
    assert_int_equal(await(&b), KV_LOCK_ACQUIRED);
    assert_int_equal(now_us, renewed_us + 10 * SECOND);
    assert_int_equal(contender_left_ms(&a, now_us - SECOND), 0);
    assert_int_equal(serve(&a), KV_LOCK_LOST);
}

static void a_newcomer_need_not_wait_for_an_old_lease(void **state)
{
    struct contender a, b;
    acquire(&a, DEFAULTS);
    now_us += 10 * SECOND + 900 * MS;
    begin(&b, AT_ONCE);
    assert_int_equal(serve(&b), KV_LOCK_FAILED);
    assert_int_equal(b.event.status, KV_E_BUSY);
    now_us += 100 * MS;
    acquire(&b, AT_ONCE);
}

static void the_wait_has_its_limit(void **state)
{
    struct contender a, b;
    acquire(&a, DEFAULTS);
    begin(&b, (struct kv_lock_options){.wait_ms = 2500});
    assert_int_equal(await(&b), KV_LOCK_WAITING);
    assert_int_equal(await(&b), KV_LOCK_FAILED);
    assert_int_equal(b.event.status, KV_E_BUSY);
    assert_int_equal(now_us, 3500 * MS);
}

static void the_hold_outlasts_a_release_and_a_death(void **state)
{
    for (int dies = 0; dies < 2; dies++) {
        struct contender a, b;
        uint64_t granted_us = now_us;
        acquire(&a, (struct kv_lock_options){.hold_ms = 30000});
        now_us += 100 * MS;
        if (!dies)
            release(&a);
        begin(&b, DEFAULTS);
        assert_int_equal(await(&b), KV_LOCK_WAITING);
        assert_int_equal(await(&b), KV_LOCK_ACQUIRED);
        assert_in_range(now_us - granted_us, 30 * SECOND, 30100 * MS);
        release(&b);
    }
}

static void the_lease_counts_from_the_sending(void **state)
{
    struct contender a;
    begin(&a, DEFAULTS);
    serve_one(&a);
    struct kv_result grant = send_one(&a);
    now_us += 2 * SECOND;
    contender_answered(&a, now(), &grant);
    assert_int_equal(serve(&a), KV_LOCK_ACQUIRED);
    assert_int_equal(contender_left_ms(&a, now_us), 7000);
    uint64_t ends_us = now_us + 7 * SECOND;
    while (now_us + SECOND < ends_us)
        fail_request(&a, KV_E_TIMEOUT, true);
    now_us = ends_us;
    assert_int_equal(serve(&a), KV_LOCK_LOST);
    assert_string_equal(a.event.message, "the lease was not renewed in time: it failed");
}

static void a_late_grant_is_renewed_before_it_counts(void **state)
{
    struct contender a;
    begin(&a, DEFAULTS);
    serve_one(&a);
    struct kv_result grant = send_one(&a);
    now_us += 9 * SECOND;
    contender_answered(&a, now(), &grant);
    assert_int_equal(serve(&a), KV_LOCK_ACQUIRED);
    assert_int_equal(contender_left_ms(&a, now_us), 9000);
}

static void an_unknown_outcome_is_settled(void **state)
{
    for (int applied = 0; applied < 2; applied++) {
        struct contender a;
        begin(&a, AT_ONCE);
        serve_one(&a);
        fail_request(&a, KV_E_TIMEOUT, applied);
        fail_request(&a, KV_E_UNAVAILABLE, false);
        assert_int_equal(await(&a), KV_LOCK_WAITING);
        assert_int_equal(await(&a), KV_LOCK_ACQUIRED);
        fail_request(&a, KV_E_TIMEOUT, applied);
        assert_int_equal(await(&a), KV_LOCK_RENEWED);
        contender_release(&a, now_us);
        fail_request(&a, KV_E_TIMEOUT, applied);
        release(&a);
        assert_non_null(strstr(key.value, "state=released"));
    }
}

static void giving_up_supersedes_a_write_that_is_still_on_its_way(void **state)
{
    struct contender a;
    begin(&a, DEFAULTS);
    serve_one(&a);
    fail_request(&a, KV_E_TIMEOUT, false);
    struct kv_update delayed = a.update;
    release(&a);
    assert_int_equal(apply(&delayed).status, KV_E_CONDITION);
    acquire(&a, AT_ONCE);
}

static void a_broken_lock_is_reported_and_other_values_are_kept(void **state)
{
    for (int releases = 0; releases < 2; releases++) {
        struct contender a;
        key.present = false;
        acquire(&a, DEFAULTS);
        store("precious", 8);
        if (releases)
            contender_release(&a, now_us);
        assert_int_equal(await(&a), KV_LOCK_LOST);
        assert_int_equal(a.event.status, KV_E_CONDITION);
        begin(&a, DEFAULTS);
        assert_int_equal(serve(&a), KV_LOCK_FAILED);
        assert_int_equal(a.event.status, KV_E_WRONG_TYPE);
        assert_string_equal(key.value, "precious");
    }
}

static void only_a_cluster_that_has_answered_is_awaited(void **state)
{
    struct contender a;
    begin(&a, DEFAULTS);
    fail_request(&a, KV_E_NO_NODE, false);
    assert_int_equal(serve(&a), KV_LOCK_FAILED);
    begin(&a, DEFAULTS);
    serve_one(&a);
    fail_request(&a, KV_E_NO_NODE, false);
    assert_int_equal(await(&a), KV_LOCK_WAITING);
    assert_int_equal(await(&a), KV_LOCK_ACQUIRED);
}

#define TEST(name) cmocka_unit_test_setup(name, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_value_has_the_documented_format),
        TEST(a_release_wakes_the_waiter),
        TEST(a_release_is_not_hidden_by_an_older_answer),
        TEST(tokens_grow_whatever_the_clock_says),
        TEST(a_waiter_counts_each_lease_on_its_own_clock),
        TEST(a_newcomer_need_not_wait_for_an_old_lease),
        TEST(the_wait_has_its_limit),
        TEST(the_hold_outlasts_a_release_and_a_death),
        TEST(the_lease_counts_from_the_sending),
        TEST(a_late_grant_is_renewed_before_it_counts),
        TEST(an_unknown_outcome_is_settled),
        TEST(giving_up_supersedes_a_write_that_is_still_on_its_way),
        TEST(a_broken_lock_is_reported_and_other_values_are_kept),
        TEST(only_a_cluster_that_has_answered_is_awaited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
