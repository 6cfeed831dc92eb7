/* Calls at odd moments: inside callbacks, after closing, on the other kind of handle, with NULL where
 * something is expected. Each works or says why not. Nodes are not needed: none listens where these look for
 * one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>
#include <uv.h>

#include "kv.h"
#include "kv_many.h"

static const struct kv_options nowhere = {.nodes = "127.0.0.1:1"};

static struct kv *connect_nowhere(void)
{
    struct kv *kv;
    assert_int_equal(kv_connect(&nowhere, &kv), KV_OK);
    return kv;
}

struct told {
    struct kv *kv;
    int calls, closed;
    struct kv_result inside;
    struct kv_scan_page page;
};

static void on_closed(void *arg)
{
    ((struct told *)arg)->closed++;
}

static void count(const struct kv_result *r, void *arg)
{
    struct told *t = arg;
    assert_int_equal(r->status, KV_E_NO_NODE);
    t->calls++;
}

/* Nodes that it is told of later are looked for by the request that waits already, too. */
static void more_nodes(void **state)
{
    struct kv *kv = connect_nowhere();
    struct told t = {.kv = kv};
    const char *const bad[] = {NULL, "", "127.0.0.1", "127.0.0.1:2,,", "127.0.0.1:0"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(kv_add_nodes(kv, bad[i]), KV_E_INVALID);
    assert_true(kv_reason()[0] != '\0');
    assert_int_equal(kv_get(kv, "k", 1, NULL, count, &t), KV_OK);
    assert_int_equal(kv_add_nodes(kv, "127.0.0.1:3, 127.0.0.1:4"), KV_OK);
    kv_wait(kv);
    assert_int_equal(t.calls, 1);
    struct kv_result r;
    assert_int_equal(kv_get_wait(kv, "k", 1, NULL, &r), KV_E_NO_NODE);
    assert_non_null(strstr(r.message, "127.0.0.1:4"));
    kv_disconnect(kv);
}

/* ---- inside a callback ---- */

static void waits(const struct kv_result *r, void *arg)
{
    struct told *t = arg;
    (void)r;
    kv_wait(t->kv);
    assert_int_equal(kv_get_wait(t->kv, "k", 1, NULL, &t->inside), KV_E_INVALID);
    assert_non_null(strstr(t->inside.message, "a callback cannot wait"));
    assert_int_equal(kv_put_wait(t->kv, "k", 1, "v", 1, NULL, &t->inside), KV_E_INVALID);
    assert_int_equal(kv_del_wait(t->kv, "k", 1, NULL, NULL), KV_E_INVALID);
    assert_non_null(strstr(kv_reason(), "a callback cannot wait"));
    assert_int_equal(kv_scan_wait(t->kv, "", 0, (struct kv_cursor){0}, 0, NULL, &t->page), KV_E_INVALID);
    assert_non_null(strstr(t->page.message, "a callback cannot wait"));
    assert_int_equal(kv_get(t->kv, "k", 1, NULL, count, t), KV_OK);
}

static void a_callback_cannot_wait_and_is_told_so(void **state)
{
    struct told t = {.kv = connect_nowhere()};
    struct kv_result r;
    assert_int_equal(kv_get(t.kv, "k", 1, NULL, waits, &t), KV_OK);
    kv_wait(t.kv);
    assert_int_equal(t.calls, 1);
    assert_int_equal(kv_get(t.kv, "k", 1, NULL, waits, &t), KV_OK);
    while (t.calls < 2) /* in the callback of a call that waits, too */
        assert_int_equal(kv_get_wait(t.kv, "k", 1, NULL, &r), KV_E_NO_NODE);
    kv_disconnect(t.kv);
}

static void disconnects(const struct kv_result *r, void *arg)
{
    struct told *t = arg;
    (void)r;
    t->calls++;
    kv_disconnect(t->kv);
    assert_int_equal(kv_get(t->kv, "k", 1, NULL, count, t), KV_E_CLOSED);
    assert_string_equal(kv_reason(), "the handle is closed");
}

static void a_callback_may_disconnect(void **state)
{
    for (int waiting = 0; waiting < 2; waiting++) {
        struct told t = {.kv = connect_nowhere()};
        struct kv_result r = {0};
        for (int i = 0; i < 5; i++)
            assert_int_equal(kv_get(t.kv, "k", 1, NULL, disconnects, &t), KV_OK);
        if (waiting) {
            int rc = kv_get_wait(t.kv, "k", 1, NULL, &r);
            assert_true(rc == KV_E_CLOSED || rc == KV_E_NO_NODE);
            assert_true(strlen(r.message) > 0);
        } else {
            kv_wait(t.kv);
        }
        kv_wait(t.kv);
        assert_int_equal(t.calls, 5);
        assert_int_equal(kv_get_wait(t.kv, "k", 1, NULL, &r), KV_E_CLOSED);
        assert_string_equal(r.message, "the handle is closed");
        kv_disconnect(t.kv);
    }
}

/* ---- closing ---- */

static void kv_close_on_a_handle_with_its_own_loop(void **state)
{
    for (int how = 0; how < 4; how++) {
        struct told t = {.kv = connect_nowhere()};
        assert_int_equal(kv_get(t.kv, "k", 1, NULL, NULL, NULL), KV_OK);
        if (how % 2)
            kv_finish(t.kv, on_closed, &t);
        else
            kv_close(t.kv, on_closed, &t);
        assert_int_equal(t.closed, 0);
        if (how < 2) {
            kv_wait(t.kv);
            assert_int_equal(t.closed, 1);
            kv_wait(t.kv);
            kv_close(t.kv, on_closed, &t); /* is closed */
            assert_int_equal(kv_pending(t.kv), 0);
        }
        kv_disconnect(t.kv);
        assert_int_equal(t.closed, 1);
    }
}

static void kv_finish_closes_behind_the_last_answer(void **state)
{
    uv_loop_t loop;
    struct told t = {0};
    uv_loop_init(&loop);
    for (int requests = 0; requests < 3; requests++) {
        t = (struct told){0};
        assert_int_equal(kv_open(&loop, &nowhere, &t.kv), KV_OK);
        for (int i = 0; i < requests; i++)
            assert_int_equal(kv_put(t.kv, "k", 1, "v", 1, NULL, count, &t), KV_OK); /* not KV_E_CLOSED */
        kv_finish(t.kv, on_closed, &t);
        assert_int_equal(t.closed, 0);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(t.calls, requests);
        assert_int_equal(t.closed, 1);
    }
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* ---- the other kind of handle ---- */

static void a_handle_of_kv_open(void **state)
{
    uv_loop_t loop;
    struct told t = {0};
    struct kv_result r;
    uv_loop_init(&loop);
    assert_int_equal(kv_open(&loop, &nowhere, &t.kv), KV_OK);
    assert_int_equal(kv_get_wait(t.kv, "k", 1, NULL, &r), KV_E_INVALID);
    assert_non_null(strstr(r.message, "kv_connect"));
    assert_int_equal(kv_put_wait(t.kv, "k", 1, "v", 1, NULL, NULL), KV_E_INVALID);
    assert_int_equal(kv_get(t.kv, "k", 1, NULL, count, &t), KV_OK);
    kv_wait(t.kv); /* runs its loop */
    assert_int_equal(t.calls, 1);
    kv_close(t.kv, on_closed, &t);
    kv_wait(t.kv);
    assert_int_equal(t.closed, 1);
    assert_int_equal(kv_open(&loop, &nowhere, &t.kv), KV_OK);
    kv_disconnect(t.kv); /* is kv_close */
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* ---- NULL ---- */

static void nothing_where_something_is_expected(void **state)
{
    struct kv *kv;
    struct kv_result r;
    uv_loop_t loop;
    kv_close(NULL, NULL, NULL);
    kv_finish(NULL, NULL, NULL);
    kv_disconnect(NULL);
    kv_wait(NULL);
    assert_int_equal(kv_pending(NULL), 0);
    assert_int_equal(kv_origin(NULL), 0);
    assert_int_equal(kv_reach(NULL, NULL), KV_E_INVALID);
    assert_int_equal(kv_add_nodes(NULL, "127.0.0.1:2"), KV_E_INVALID);
    assert_int_equal(kv_get(NULL, "k", 1, NULL, NULL, NULL), KV_E_INVALID);
    assert_int_equal(kv_get_wait(NULL, "k", 1, NULL, &r), KV_E_INVALID);
    assert_string_equal(r.message, "the handle is NULL");
    assert_int_equal(kv_open(NULL, NULL, &kv), KV_E_INVALID);
    uv_loop_init(&loop);
    assert_int_equal(kv_open(&loop, NULL, NULL), KV_E_INVALID);
    assert_int_equal(uv_loop_close(&loop), 0);
    kv = connect_nowhere();
    assert_int_equal(kv_put_wait(kv, "k", 1, "v", 1, NULL, NULL), KV_E_NO_NODE);
    assert_int_equal(kv_get_wait(kv, "k", 1, NULL, NULL), KV_E_NO_NODE);
    assert_int_equal(kv_get_wait(kv, NULL, 1, NULL, &r), KV_E_INVALID);
    assert_int_equal(kv_status(kv, NULL, NULL, NULL), KV_OK);
    assert_int_equal(kv_scan(kv, NULL, 0, (struct kv_cursor){0}, 0, NULL, NULL, NULL), KV_OK);
    kv_wait(kv);
    kv_disconnect(kv);
}

/* A page that does not come says where to go on, and leaves the last one alone. */
static void a_scan_that_fails_goes_on_where_it_was(void **state)
{
    struct kv *kv = connect_nowhere();
    struct kv_scan_page page;
    struct kv_cursor at = {7, "key", 3};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(kv_scan_wait(kv, "", 0, at, 0, NULL, &page), KV_E_NO_NODE);
        assert_non_null(strstr(page.message, "127.0.0.1:1"));
        assert_memory_equal(&page.next, &at, sizeof at);
        assert_int_equal(page.count, 0);
        assert_false(page.done);
        at = page.next;
    }
    kv_disconnect(kv);
}

static void on_values(const struct kv_many *many, void *arg)
{
    *(int *)arg = many->status;
    assert_non_null(strstr(many->message, "127.0.0.1:1"));
}

static void a_scan_with_values_that_fails_says_why(void **state)
{
    struct kv *kv = connect_nowhere();
    int status = KV_OK;
    assert_int_equal(kv_scan_values(kv, "", 0, (struct kv_cursor){0}, 0, NULL, on_values, &status), KV_OK);
    kv_wait(kv);
    assert_int_equal(status, KV_E_NO_NODE);
    kv_disconnect(kv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(more_nodes),
        cmocka_unit_test(a_callback_cannot_wait_and_is_told_so),
        cmocka_unit_test(a_callback_may_disconnect),
        cmocka_unit_test(kv_close_on_a_handle_with_its_own_loop),
        cmocka_unit_test(kv_finish_closes_behind_the_last_answer),
        cmocka_unit_test(a_handle_of_kv_open),
        cmocka_unit_test(nothing_where_something_is_expected),
        cmocka_unit_test(a_scan_that_fails_goes_on_where_it_was),
        cmocka_unit_test(a_scan_with_values_that_fails_says_why),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
