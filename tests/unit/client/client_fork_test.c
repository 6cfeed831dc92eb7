/* A handle, and a process that was forked from the one that opened it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/wait.h>
#include <unistd.h>

#include "unit/client/client_shell.h"

static void note_closed(void *arg)
{
    *(bool *)arg = true;
}

/* The exit status: which step went wrong. */
static int use_inherited(struct kv *kv, uv_loop_t *loop, uint64_t origin)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    struct kv_result r;
    struct kv *own;
    bool closed = false;
    if (kv_get(kv, "k", 1, NULL, NULL, NULL) != KV_E_INVALID || !strstr(kv_reason(), "forked"))
        return 1;
    if (!loop && (kv_get_wait(kv, "k", 1, NULL, &r) != KV_E_INVALID || !strstr(r.message, "forked")))
        return 2;
    if (kv_add_nodes(kv, "127.0.0.1:1") != KV_E_INVALID || kv_reach(kv, NULL) != KV_E_INVALID ||
        kv_pending(kv))
        return 3;
    kv_wait(kv);
    if (loop) {
        uv_loop_fork(loop);
        uv_run(loop, UV_RUN_NOWAIT); /* nothing is read or written */
        kv_close(kv, note_closed, &closed);
        uv_run(loop, UV_RUN_DEFAULT);
        if (!closed || uv_loop_close(loop) != 0)
            return 4;
    } else {
        kv_disconnect(kv);
    }
    if (kv_connect(&options, &own) != KV_OK || kv_origin(own) == origin)
        return 5;
    if (kv_get_wait(own, "k", 1, NULL, &r) != KV_OK || r.value_len != 5)
        return 6;
    kv_disconnect(own);
    return 0;
}

static void in_child(struct kv *kv, uv_loop_t *loop)
{
    int status;
    pid_t child = fork();
    if (child == 0)
        _exit(use_inherited(kv, loop, kv_origin(kv)));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void count_answer(const struct kv_result *r, void *arg)
{
    *(int *)arg += r->status == KV_OK;
}

/* The parent's connection, and what is in flight on it, are as they were. */
static void a_child_leaves_its_parents_handle_alone(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    struct kv *kv;
    int answers = 0;
    assert_int_equal(kv_connect(&options, &kv), KV_OK);
    assert_int_equal(kv_put_wait(kv, "k", 1, "value", 5, NULL, NULL), KV_OK);
    in_child(kv, NULL);
    int before = node.connections;
    assert_int_equal(kv_get_wait(kv, "k", 1, NULL, NULL), KV_OK);
    assert_int_equal(node.connections, before);
    kv_disconnect(kv);

    uv_loop_t loop;
    uv_loop_init(&loop);
    assert_int_equal(kv_open(&loop, &options, &kv), KV_OK);
    assert_int_equal(kv_put(kv, "k", 1, "value", 5, NULL, count_answer, &answers), KV_OK);
    while (!answers)
        uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(kv_get(kv, "k", 1, NULL, count_answer, &answers), KV_OK); /* in flight meanwhile */
    in_child(kv, &loop);
    before = node.connections;
    kv_finish(kv, NULL, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(answers, 2);
    assert_int_equal(node.connections, before);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_child_leaves_its_parents_handle_alone)};
    return cmocka_run_group_tests(tests, start_node, stop_node);
}
