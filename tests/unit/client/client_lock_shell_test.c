/* The lifetime of a lock in libkv's shell. The node never answers, so a request is in flight whenever the lock ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/wait.h>
#include <unistd.h>

#include "kv_lock.h"
#include "unit/client/client_shell.h"

struct seen {
    int count, status;
    enum kv_lock_event_kind kind;
};

static void on_lock(struct kv_lock *lock, const struct kv_lock_event *e, void *arg)
{
    struct seen *seen = arg;
    *seen = (struct seen){seen->count + 1, e->status, e->kind};
    assert_int_equal(kv_lock_left_ms(lock), 0);
    if (e->kind >= KV_LOCK_RELEASED)
        kv_unlock(lock); /* A program may always do this in the callback. */
}

static struct kv *connect_and_lock(struct seen *seen, struct kv_lock **lock)
{
    struct kv_options options = options_for(MUTE, "127.0.0.1");
    struct kv *kv;
    options.timeout_ms = 300;
    assert_int_equal(kv_connect(&options, &kv), KV_OK);
    assert_int_equal(kv_lock(kv, "job", 3, NULL, on_lock, seen, lock), KV_OK);
    assert_int_equal(seen->count, 0);
    (void)kv_get_wait(kv, "k", 1, &(struct kv_request){.timeout_ms = 1},
                      NULL); /* The loop sends the lock's read. */
    *seen = (struct seen){0};
    return kv;
}

static void unlocking_ends_the_wait(void **state)
{
    struct seen seen = {0};
    struct kv_lock *lock;
    struct kv *kv = connect_and_lock(&seen, &lock);
    kv_unlock(lock);
    kv_unlock(lock);
    assert_int_equal(seen.count, 0);
    kv_wait(kv);
    assert_true(seen.count == 1 && seen.kind == KV_LOCK_RELEASED && seen.status == KV_OK);
    kv_disconnect(kv);
}

static void closing_ends_the_lock(void **state)
{
    struct seen seen = {0};
    kv_disconnect(connect_and_lock(&seen, NULL));
    assert_true(seen.count == 1 && seen.kind == KV_LOCK_FAILED && seen.status == KV_E_CLOSED);
}

static void a_child_process_leaves_the_lock_to_its_parent(void **state)
{
    struct seen seen = {0};
    struct kv_lock *lock;
    struct kv *kv = connect_and_lock(&seen, &lock);
    int status;
    pid_t child = fork();
    if (child == 0) {
        kv_unlock(lock);
        kv_disconnect(kv);
        _exit(seen.count);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    kv_disconnect(kv);
    assert_int_equal(seen.count, 1);
}

static void invalid_arguments_are_refused(void **state)
{
    static const struct kv_lock_options INVALID[] = {
        {.ttl_ms = 999}, {.hold_ms = UINT64_MAX}, {.holder = "two\nlines"}};
    static const char LONG[KV_KEY_MAX_BYTES + 1];
    struct kv *kv;
    assert_int_equal(kv_connect(NULL, &kv), KV_OK);
    for (size_t i = 0; i < sizeof INVALID / sizeof *INVALID; i++)
        assert_int_equal(kv_lock(kv, "job", 3, &INVALID[i], on_lock, NULL, NULL), KV_E_INVALID);
    assert_int_equal(kv_lock(kv, "", 0, NULL, on_lock, NULL, NULL), KV_E_INVALID);
    assert_int_equal(kv_lock(kv, LONG, sizeof LONG, NULL, on_lock, NULL, NULL), KV_E_TOO_LARGE);
    kv_close(kv, NULL, NULL);
    assert_int_equal(kv_lock(kv, "job", 3, NULL, on_lock, NULL, NULL), KV_E_CLOSED);
    kv_disconnect(kv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unlocking_ends_the_wait),
        cmocka_unit_test(closing_ends_the_lock),
        cmocka_unit_test(a_child_process_leaves_the_lock_to_its_parent),
        cmocka_unit_test(invalid_arguments_are_refused),
    };
    return cmocka_run_group_tests(tests, start_node, stop_node);
}
