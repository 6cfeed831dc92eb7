/* A contender for a lock, driven by hand against registers that stand for the lock's key and those of its queue. */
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
static struct stored {
    char suffix[QUEUE_SUFFIX_BYTES];
    bool present;
    struct kv_stamp version;
    uint64_t ttl_ms;
    char value[LEASE_MAX_BYTES];
} key, queue_keys[16];
static uint64_t writes;
static int queue_status; /* The failure of every request for the queue's keys, or KV_OK. */

static int reset(void **state)
{
    now_us = SECOND;
    clock_error_ms = 0;
    queue_status = KV_OK;
    memset(&key, 0, sizeof key);
    memset(queue_keys, 0, sizeof queue_keys);
    return 0;
}

static struct contender_time now(void)
{
    return (struct contender_time){now_us, EPOCH_MS + now_us / MS + (uint64_t)clock_error_ms};
}

static struct stored *key_of(const char *suffix)
{
    struct stored *k = queue_keys;
    if (!*suffix)
        return &key;
    while (*k->suffix && strcmp(k->suffix, suffix) != 0)
        assert_true(++k < queue_keys + sizeof queue_keys / sizeof *queue_keys);
    (void)snprintf(k->suffix, sizeof k->suffix, "%s", suffix);
    return k;
}

static void store(struct stored *k, const void *value, size_t len)
{
    k->present = true;
    writes++;
    k->version = (struct kv_stamp){hlc_from_ms(EPOCH_MS + now_us / MS) + writes, writes};
    (void)snprintf(k->value, sizeof k->value, "%.*s", (int)len, (const char *)value);
}

static struct kv_result apply_to(struct stored *k, const struct kv_update *u)
{
    static struct stored old;
    bool holds = u->condition == KV_IF_STAMP
                     ? k->present && u->stamp.origin == k->version.origin
                     : u->condition == KV_ALWAYS || k->present == (u->condition == KV_IF_PRESENT);
    struct kv_result r = {.status = holds ? KV_OK : KV_E_CONDITION, .message = "", .value = ""};
    old = *k;
    if (u->what == KV_READ)
        r.status = k->present ? KV_OK : KV_E_NOT_FOUND;
    if (u->what == KV_SET && holds) {
        store(k, u->value, u->value_len);
        k->ttl_ms = u->ttl_ms;
        if (!u->before)
            return (struct kv_result){.message = "", .value = "", .stamp = k->version};
    }
    if (old.present)
        r.value = old.value, r.value_len = strlen(old.value), r.stamp = old.version;
    return r;
}

static struct kv_result apply(const struct kv_update *u)
{
    return apply_to(&key, u);
}

static void begin(struct contender *c, struct kv_lock_options options)
{
    static uint64_t id;
    options.holder = options.holder ? options.holder : "tester";
    contender_init(c, now_us, &options, ++id);
}

/* Delivers the state of the key that the contender watches. */
static void show(struct contender *c)
{
    const struct stored *k = key_of(c->watch.suffix);
    if (k->present)
        contender_observed(
            c, now(),
            &(struct kv_event){
                .kind = KV_EVENT_PUT, .value = k->value, .value_len = strlen(k->value), .stamp = k->version});
}

/* Serves the contender until it has an event, and returns its kind, or 0 if it sleeps. */
static int serve(struct contender *c)
{
    for (;;) {
        enum contender_action action = contender_next(c, now());
        if (action == CONTENDER_SLEEP || action == CONTENDER_TELL)
            return action == CONTENDER_TELL ? (int)c->event.kind : 0;
        if (action == CONTENDER_WATCH) {
            show(c);
            contender_observed(c, now(), &(struct kv_event){.kind = KV_EVENT_READY});
        }
        if (action == CONTENDER_SEND) {
            struct kv_result r = apply(&c->update);
            contender_answered(c, now(), &r);
        }
        if (action == CONTENDER_QUEUE && queue_status != KV_E_AGAIN) { /* That status stands for silence. */
            struct kv_result r = queue_status ? (struct kv_result){.status = queue_status}
                                              : apply_to(key_of(c->queue.suffix), &c->queue.update);
            queue_answered(&c->queue, &r);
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
    lease = (struct lease){false, LEASE_TOKEN_MAX - 1, KV_LOCK_TIME_MAX_MS, UINT64_MAX, "", 0, 0};
    memset(lease.holder, 'h', KV_LOCK_HOLDER_MAX_BYTES);
    assert_true(lease_parse(bytes_of(out, lease_format(&lease, out)), &lease));
}

/* Release 0.8.0 accepts a holder of at most 200 bytes, and reads the optional fields as a part of it. */
static void the_optional_fields_count_towards_the_holder(void **state)
{
    const char *text =
        "state=held token=1 lease_ms=9 id=0000000000000001 holder=a turn=b ttl_ms=7 turn=00000000000000ff";
    char out[LEASE_MAX_BYTES];
    struct lease lease;
    assert_true(lease_parse(bytes_str(text), &lease));
    assert_true(lease.ttl_ms == 7 && lease.turn == 255);
    assert_string_equal(lease.holder, "a turn=b");
    lease_format(&lease, out);
    assert_string_equal(out, text);
    for (size_t i = 0; i < KV_LOCK_HOLDER_MAX_BYTES; i += 2)
        memcpy(lease.holder + i, "é", 3);
    lease.ttl_ms = KV_LOCK_TIME_MAX_MS;
    assert_true(lease_parse(bytes_of(out, lease_format(&lease, out)), &lease));
    assert_int_equal(lease.ttl_ms, KV_LOCK_TIME_MAX_MS);
    assert_int_equal(strlen(lease.holder), 158);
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
    acquire(&b, AT_ONCE);
    struct kv_result refusal = send_one(&c);
    char refused[LEASE_MAX_BYTES];
    refusal.value = memcpy(refused, key.value, sizeof refused);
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

static void a_newcomer_outwaits_only_the_ttl_of_a_dead_holder(void **state)
{
    struct contender a, b;
    acquire(&a, (struct kv_lock_options){.ttl_ms = 5000, .hold_ms = 60000});
    now_us += 60 * SECOND + 900 * MS;
    begin(&b, AT_ONCE);
    assert_int_equal(serve(&b), KV_LOCK_FAILED);
    assert_int_equal(b.event.status, KV_E_BUSY);
    uint64_t arrived_us = now_us += 100 * MS;
    begin(&b, AT_ONCE);
    assert_int_equal(await(&b), KV_LOCK_WAITING);
    assert_int_equal(await(&b), KV_LOCK_ACQUIRED);
    assert_int_equal(now_us, arrived_us + 5 * SECOND);
}

static void a_wrong_clock_ousts_no_holder(void **state)
{
    struct contender a, b;
    acquire(&a, DEFAULTS);
    clock_error_ms = 60000;
    begin(&b, AT_ONCE);
    assert_int_equal(serve(&b), KV_LOCK_WAITING);
    assert_int_equal(serve(&b), 0);
    assert_int_equal(await(&a), KV_LOCK_RENEWED);
    show(&b);
    assert_int_equal(serve(&b), KV_LOCK_FAILED);
    assert_int_equal(b.event.status, KV_E_BUSY);
}

static void a_lease_without_a_ttl_ends_by_its_timestamp(void **state)
{
    struct contender a;
    const char *text = "state=held token=1 lease_ms=86400000 id=00000000000000ff holder=a";
    store(&key, text, strlen(text));
    now_us += 86401 * SECOND;
    acquire(&a, AT_ONCE);
}

static void a_released_lock_expires_after_its_hold_and_its_token(void **state)
{
    struct contender a;
    begin(&a, (struct kv_lock_options){.hold_ms = 5000});
    a.expire_ms = 2000;
    assert_int_equal(serve(&a), KV_LOCK_ACQUIRED);
    assert_int_equal(key.ttl_ms, 0);
    now_us += SECOND;
    release(&a);
    assert_int_equal(key.ttl_ms, 4000 + 1000 + 2000);
    clock_error_ms = 60000;
    acquire(&a, AT_ONCE);
    a.expire_ms = 2000;
    assert_int_equal(key.ttl_ms, 0);
    release(&a);
    assert_int_equal(key.ttl_ms, 60000 + 2000);
}

static void a_waiter_has_its_turn_after_a_hold_before_the_key_expires(void **state)
{
    struct contender a, b;
    begin(&a, (struct kv_lock_options){.hold_ms = 5000});
    a.expire_ms = KV_LOCK_TTL_MIN_MS;
    assert_int_equal(serve(&a), KV_LOCK_ACQUIRED);
    release(&a);
    uint64_t expires_us = now_us + key.ttl_ms * 1000;
    now_us += 3 * SECOND;
    begin(&b, DEFAULTS);
    assert_int_equal(serve(&b), KV_LOCK_WAITING);
    assert_true(b.view.free_us + SECOND / 2 < expires_us);
}

static void a_creator_that_was_paused_takes_a_fresh_token(void **state)
{
    struct contender a, b;
    begin(&a, DEFAULTS);
    serve_one(&a);
    assert_int_equal(contender_next(&a, now()), CONTENDER_SEND);
    now_us += SECOND;
    uint64_t token = acquire(&b, DEFAULTS);
    release(&b);
    now_us += SECOND;
    key.present = false;
    struct kv_result created = apply(&a.update);
    contender_answered(&a, now(), &created);
    assert_int_equal(serve(&a), KV_LOCK_ACQUIRED);
    struct lease stored;
    assert_true(lease_parse(bytes_str(key.value), &stored));
    assert_true(a.event.token > token && stored.token == a.event.token);
}

/* ---- The queue ---- */

/* The first contender holds the lock, and the others wait. They arrive 10 ms apart. */
static void line_up(struct contender *c, size_t count)
{
    acquire(c, DEFAULTS);
    for (size_t i = 1; i < count; i++) {
        now_us += 10 * MS;
        begin(&c[i], DEFAULTS);
        assert_int_equal(serve(&c[i]), KV_LOCK_WAITING);
        assert_int_equal(serve(&c[i]), 0);
    }
}

static int wake(struct contender *c)
{
    show(c);
    return serve(c);
}

static void waiters_take_turns_and_only_the_next_watches_the_lock(void **state)
{
    struct contender c[4];
    line_up(c, 4);
    for (size_t turn = 0; turn < 10; turn++) {
        struct contender *holder = &c[turn % 4], *next = &c[(turn + 1) % 4];
        now_us += 10 * MS;
        for (size_t i = 1; i < 4; i++) {
            assert_int_equal(wake(&c[(turn + i) % 4]), 0);
            assert_int_equal(c[(turn + i) % 4].watch.state, i == 1 ? WATCH_CURRENT : WATCH_MARK);
        }
        release(holder);
        begin(holder, DEFAULTS);
        assert_int_equal(serve(holder), 0);
        assert_int_equal(wake(next), KV_LOCK_ACQUIRED);
        holder->obstacle = KV_E_BUSY; /* The loop above expects no report of the wait. */
    }
}

static void a_lock_without_rivals_leaves_no_other_key(void **state)
{
    struct contender a;
    for (int turn = 0; turn < 3; turn++) {
        acquire(&a, DEFAULTS);
        release(&a);
    }
    assert_false(queue_keys[0].present || queue_keys[1].present);
}

static void a_waiter_that_gives_up_passes_its_place_on(void **state)
{
    struct contender c[4];
    line_up(c, 4);
    release(&c[2]);
    assert_int_equal(wake(&c[3]), 0);
    assert_int_equal(c[3].watch.predecessor, c[1].own.id);
    release(&c[1]);
    release(&c[0]);
    assert_int_equal(wake(&c[3]), KV_LOCK_ACQUIRED);
}

static void a_dead_waiter_delays_the_others_briefly(void **state)
{
    struct contender c[4];
    line_up(c, 4);
    release(&c[0]);
    uint64_t released_us = now_us;
    for (; serve(&c[3]) == 0 && serve(&c[2]) == 0; now_us += 100)
        assert_true(now_us < released_us + 2 * SECOND);
    assert_int_equal(c[2].event.kind, KV_LOCK_ACQUIRED);
    assert_true(now_us > released_us + SECOND);
}

static void an_overtaken_waiter_joins_again(void **state)
{
    struct contender c[4];
    line_up(c, 4);
    release(&c[0]);
    assert_int_equal(await(&c[3]), KV_LOCK_ACQUIRED);
    assert_int_equal(serve(&c[2]), 0);
    assert_int_equal(c[2].queue.state, QUEUE_FIRST);
}

static void a_queue_that_fails_blocks_nobody(void **state)
{
    static const int FAILURES[] = {KV_E_UNAVAILABLE, KV_E_NOT_PERMITTED, KV_E_AGAIN};
    for (size_t i = 0; i < sizeof FAILURES / sizeof *FAILURES; i++) {
        struct contender a;
        acquire(&a, AT_ONCE);
        release(&a);
        uint64_t began_us = now_us;
        queue_status = FAILURES[i];
        begin(&a, DEFAULTS);
        assert_int_equal(await(&a), KV_LOCK_ACQUIRED);
        release(&a);
        assert_true(now_us - began_us <= (FAILURES[i] == KV_E_AGAIN ? 3 * SECOND : 0));
    }
}

static void a_free_lock_is_taken_at_the_end_of_the_wait(void **state)
{
    struct contender c[2], late;
    line_up(c, 2);
    release(&c[0]);
    begin(&late, (struct kv_lock_options){.wait_ms = 100});
    assert_int_equal(await(&late), KV_LOCK_ACQUIRED);
    assert_int_equal(late.own.turn, 0); /* It overtakes nobody for good. */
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
        store(&key, "precious", 8);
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

static void a_cluster_that_is_still_starting_is_awaited(void **state)
{
    struct contender a;
    begin(&a, AT_ONCE);
    fail_request(&a, KV_E_NO_NODE, false);
    assert_int_equal(serve(&a), KV_LOCK_FAILED);
    begin(&a, DEFAULTS);
    fail_request(&a, KV_E_NO_NODE, false);
    assert_int_equal(await(&a), KV_LOCK_WAITING);
    assert_int_equal(await(&a), KV_LOCK_ACQUIRED);
}

#define TEST(name) cmocka_unit_test_setup(name, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_value_has_the_documented_format),
        TEST(the_optional_fields_count_towards_the_holder),
        TEST(a_release_wakes_the_waiter),
        TEST(a_release_is_not_hidden_by_an_older_answer),
        TEST(tokens_grow_whatever_the_clock_says),
        TEST(a_waiter_counts_each_lease_on_its_own_clock),
        TEST(a_newcomer_outwaits_only_the_ttl_of_a_dead_holder),
        TEST(a_wrong_clock_ousts_no_holder),
        TEST(a_lease_without_a_ttl_ends_by_its_timestamp),
        TEST(a_released_lock_expires_after_its_hold_and_its_token),
        TEST(a_waiter_has_its_turn_after_a_hold_before_the_key_expires),
        TEST(a_creator_that_was_paused_takes_a_fresh_token),
        TEST(waiters_take_turns_and_only_the_next_watches_the_lock),
        TEST(a_lock_without_rivals_leaves_no_other_key),
        TEST(a_waiter_that_gives_up_passes_its_place_on),
        TEST(a_dead_waiter_delays_the_others_briefly),
        TEST(an_overtaken_waiter_joins_again),
        TEST(a_queue_that_fails_blocks_nobody),
        TEST(a_free_lock_is_taken_at_the_end_of_the_wait),
        TEST(the_wait_has_its_limit),
        TEST(the_hold_outlasts_a_release_and_a_death),
        TEST(the_lease_counts_from_the_sending),
        TEST(a_late_grant_is_renewed_before_it_counts),
        TEST(an_unknown_outcome_is_settled),
        TEST(giving_up_supersedes_a_write_that_is_still_on_its_way),
        TEST(a_broken_lock_is_reported_and_other_values_are_kept),
        TEST(a_cluster_that_is_still_starting_is_awaited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
