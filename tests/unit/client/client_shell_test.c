/* The libuv shell of libkv against a small node that runs in a thread of this process: real sockets, frames
 * in pieces, large values, garbage, and every way to open and close a handle. */
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/prng.h"
#include "unit/client/client_shell.h"

#define MIB (1u << 20)

/* What must run out of time has less of its own. */
static const struct kv_request hasty = {.timeout_ms = 200};

/* ---- blocking calls ---- */

static void blocking_calls(void **state)
{
    const char *const hosts[] = {"127.0.0.1", "localhost"};
    for (uint32_t h = 0; h < 2; h++) {
        struct kv_options options = options_for(WELL, hosts[h]);
        struct kv *kv;
        struct kv_result r;
        assert_int_equal(kv_connect(&options, &kv), KV_OK);
        assert_int_equal(kv_put_wait(kv, "k", 1, "value", 5, NULL, &r), KV_OK);
        assert_string_equal(r.coordinator, "n1");
        assert_int_equal(r.stamp.origin, kv_origin(kv));
        assert_int_equal(kv_get_wait(kv, "k", 1, NULL, &r), KV_OK);
        assert_int_equal(r.value_len, 5);
        assert_memory_equal(r.value, "value", 5); /* still there */
        assert_int_equal(kv_del_wait(kv, "k", 1, NULL, &r), KV_OK);
        assert_int_equal(kv_get_wait(kv, "k", 1, NULL, &r), KV_E_NOT_FOUND);
        assert_int_equal(r.value_len, 0);
        assert_int_equal(kv_get_wait(kv, "", 0, NULL, &r), KV_E_INVALID);
        assert_string_equal(r.message, "the key is empty; a key needs at least one byte");
        assert_int_equal(kv_pending(kv), 0);
        kv_disconnect(kv);
    }
}

static void values_of_all_sizes(void **state)
{
    for (enum manner manner = WELL; manner <= IN_PIECES; manner++) {
        struct kv_options options = options_for(manner, "127.0.0.1");
        struct kv *kv;
        struct kv_result r;
        struct prng prng;
        prng_init(&prng, 3);
        uint8_t *value = malloc(8 * MIB + 1);
        for (size_t i = 0; i <= 8 * MIB; i++)
            value[i] = (uint8_t)prng_u64(&prng);
        const size_t sizes[] = {0, 1, 600, 1024, 1025, 16384, 65536, 65537, 200000, MIB, 8 * MIB};
        size_t count = manner == IN_PIECES ? 9 : 11;
        assert_int_equal(kv_connect(&options, &kv), KV_OK);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(kv_put_wait(kv, "big", 3, value, sizes[i], NULL, &r), KV_OK);
            assert_int_equal(kv_get_wait(kv, "big", 3, NULL, &r), KV_OK);
            assert_int_equal(r.value_len, sizes[i]);
            assert_memory_equal(r.value, value, sizes[i]);
        }
        if (manner == WELL)
            assert_int_equal(kv_put_wait(kv, "big", 3, value, 8 * MIB + 1, NULL, &r), KV_E_TOO_LARGE);
        kv_disconnect(kv);
        free(value);
    }
}

static void bad_nodes_are_left(void **state)
{
    static const char *const why[] = {[GARBAGE] = "another protocol",
                                      [HUGE_FRAME] = "malformed message",
                                      [WRONG_VERSION] = "protocol version",
                                      [HANGS_UP] = "it closed the connection"};
    for (enum manner manner = GARBAGE; manner <= HANGS_UP; manner++) {
        struct kv_options options = options_for(manner, "127.0.0.1");
        struct kv *kv;
        struct kv_result r;
        assert_int_equal(kv_connect(&options, &kv), KV_OK);
        assert_int_equal(kv_put_wait(kv, "k", 1, "v", 1, NULL, &r), KV_E_NO_NODE);
        assert_false(r.unknown);
        assert_true(r.us < PATIENT_MS * UINT64_C(1000)); /* it does not wait for its deadline */
        assert_non_null(strstr(r.message, why[manner]));
        kv_disconnect(kv);
    }
}

static void nobody_listens(void **state)
{
    struct kv_options options = {.nodes = "127.0.0.1:1,[::1]:1", .timeout_ms = PATIENT_MS};
    struct kv *kv;
    struct kv_result r;
    assert_int_equal(kv_connect(&options, &kv), KV_OK);
    assert_int_equal(kv_get_wait(kv, "k", 1, NULL, &r), KV_E_NO_NODE);
    assert_true(r.us < PATIENT_MS * UINT64_C(1000));
    kv_disconnect(kv);
    options.nodes = "no.such.host.invalid:7";
    assert_int_equal(kv_connect(&options, &kv), KV_OK);
    assert_int_equal(kv_get_wait(kv, "k", 1, NULL, &r), KV_E_NO_NODE);
    kv_disconnect(kv);
}

static void mute_node_times_out(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    struct kv *kv;
    struct kv_result r;
    assert_int_equal(kv_connect(&options, &kv), KV_OK);
    assert_int_equal(kv_put_wait(kv, "k", 1, "v", 1, NULL, &r), KV_OK);
    node.manner = MUTE;
    assert_int_equal(kv_put_wait(kv, "k", 1, "v", 1, &hasty, &r), KV_E_TIMEOUT);
    assert_true(r.unknown);
    assert_true(r.us >= 200000);
    kv_disconnect(kv);
}

/* Behind a cut line requests run out of time, as with a node that is gone; then all is well again, on a new
 * connection. A line may be cut before there is one. */
static void cut_lines(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    struct kv *kv;
    struct kv_result r;
    for (int dialled = 0; dialled < 2; dialled++) {
        assert_int_equal(kv_connect(&options, &kv), KV_OK);
        if (dialled)
            assert_int_equal(kv_put_wait(kv, "k", 1, "v", 1, NULL, &r), KV_OK);
        assert_int_equal(kv_reach(kv, "127.0.0.1:1,127.0.0.1:2"), KV_OK);
        assert_int_not_equal(kv_put_wait(kv, "k", 1, "lost", 4, &hasty, &r), KV_OK);
        assert_int_equal(kv_reach(kv, "no address"), KV_E_INVALID);
        assert_int_not_equal(kv_get_wait(kv, "k", 1, &hasty, &r), KV_OK);
        assert_int_equal(kv_reach(kv, NULL), KV_OK);
        assert_int_equal(kv_put_wait(kv, "k", 1, "back", 4, NULL, &r), KV_OK);
        assert_int_equal(kv_reach(kv, options.nodes), KV_OK); /* the node is on our side */
        assert_int_equal(kv_get_wait(kv, "k", 1, NULL, &r), KV_OK);
        assert_memory_equal(r.value, "back", 4);
        kv_disconnect(kv);
    }
}

/* ---- asynchronous calls ---- */

struct flood {
    struct kv *kv;
    uint32_t puts, gets, bad;
};

#define FLOOD 20000u

static void on_flood_get(const struct kv_result *r, void *arg)
{
    struct flood *f = arg;
    f->gets++;
    f->bad += r->status != KV_OK || r->value_len != 100;
}

static void on_flood_put(const struct kv_result *r, void *arg)
{
    struct flood *f = arg;
    char key[16];
    f->bad += r->status != KV_OK;
    int len = snprintf(key, sizeof key, "key%u", f->puts++);
    f->bad += kv_get(f->kv, key, (size_t)len, NULL, on_flood_get, f) != KV_OK; /* from inside a callback */
}

static void many_requests_in_flight(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    uv_loop_t loop;
    struct flood f = {0};
    char value[100] = "v";
    uv_loop_init(&loop);
    assert_int_equal(kv_open(&loop, &options, &f.kv), KV_OK);
    int before = node.connections;
    for (uint32_t i = 0; i < FLOOD; i++) {
        char key[16];
        int len = snprintf(key, sizeof key, "key%u", i);
        assert_int_equal(kv_put(f.kv, key, (size_t)len, value, sizeof value, NULL, on_flood_put, &f), KV_OK);
    }
    assert_int_equal(kv_pending(f.kv), FLOOD);
    uv_run(&loop, UV_RUN_DEFAULT); /* returns: the handle is open, but idle */
    assert_int_equal(f.puts, FLOOD);
    assert_int_equal(f.gets, FLOOD);
    assert_int_equal(f.bad, 0);
    assert_int_equal(node.connections - before, 1);
    kv_close(f.kv, NULL, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

enum { BRIEF_MS = 3000 }; /* what everything may take: the node has no more, either, on a busy machine */

/* It calls, does something else for longer than that, and only then runs its loop; and the same from inside a
 * callback. */
static void dawdle(const struct kv_result *r, void *arg)
{
    struct flood *f = arg;
    f->puts++;
    f->bad += r->status != KV_OK;
    if (f->puts > 2)
        return;
    f->bad += kv_put(f->kv, "k", 1, "v", 1, NULL, dawdle, f) != KV_OK;
    uv_sleep(BRIEF_MS + 100);
}

static void a_busy_program_is_no_slow_node(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    struct flood f = {0};
    options.connect_timeout_ms = BRIEF_MS;
    options.timeout_ms = BRIEF_MS;
    assert_int_equal(kv_connect(&options, &f.kv), KV_OK);
    assert_int_equal(kv_put(f.kv, "k", 1, "v", 1, NULL, dawdle, &f), KV_OK);
    uv_sleep(BRIEF_MS + 100);
    kv_wait(f.kv);
    assert_int_equal(f.puts, 3);
    assert_int_equal(f.bad, 0);
    kv_disconnect(f.kv);
}

static void on_closed(void *arg)
{
    ++*(int *)arg;
}

static void on_end(const struct kv_result *r, void *arg)
{
    *(int *)arg = r->status;
}

struct closer {
    struct kv *kv;
    int closed;
    int called;
};

static void close_inside(const struct kv_result *r, void *arg)
{
    struct closer *c = arg;
    (void)r;
    c->called++;
    kv_close(c->kv, on_closed, &c->closed);
    assert_int_equal(kv_get(c->kv, "k", 1, NULL, close_inside, c), KV_E_CLOSED);
}

static void every_way_to_close(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    uv_loop_t loop;
    struct kv *kv;
    uv_loop_init(&loop);
    for (int when = 0; when < 6; when++) {
        int closed = 0, status = 1;
        options = options_for(when == 4 ? MUTE : WELL, when == 3 ? "localhost" : "127.0.0.1");
        assert_int_equal(kv_open(&loop, &options, &kv), KV_OK);
        if (when >= 1)
            assert_int_equal(kv_put(kv, "k", 1, "v", 1, NULL, on_end, &status), KV_OK);
        for (int turn = 0; turn < when && when != 5; turn++)
            uv_run(&loop, UV_RUN_NOWAIT);
        if (when == 5)
            uv_run(&loop, UV_RUN_DEFAULT);
        kv_close(kv, on_closed, &closed);
        assert_int_equal(closed, 0); /* never from inside the call */
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(closed, 1);
        if (when >= 1)
            assert_true(status == KV_OK || status == KV_E_CLOSED || status == KV_E_TIMEOUT);
        if (when == 5)
            assert_int_equal(status, KV_OK);
    }
    struct closer c = {0};
    options = options_for(WELL, "127.0.0.1");
    assert_int_equal(kv_open(&loop, &options, &c.kv), KV_OK);
    for (int i = 0; i < 10; i++)
        assert_int_equal(kv_get(c.kv, "k", 1, NULL, close_inside, &c), KV_OK);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(c.called, 10);
    assert_int_equal(c.closed, 1);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static void bad_options(void **state)
{
    uv_loop_t loop;
    struct kv *kv;
    struct kv_options options = {.nodes = "nowhere"};
    uv_loop_init(&loop);
    assert_int_equal(kv_open(&loop, &options, &kv), KV_E_INVALID);
    assert_int_equal(kv_connect(&options, &kv), KV_E_INVALID);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static pthread_t program_thread;

static void stand_still(int signal)
{
    (void)signal;
    uv_sleep(BRIEF_MS + 200);
}

/* Like SIGSTOP, the signal interrupts the loop's wait, and the WELCOME arrives during the pause. */
static void pause_program(void)
{
    node.before_welcome = NULL;
    uv_sleep(20);
    pthread_kill(program_thread, SIGUSR1);
    uv_sleep(50);
}

static void a_paused_program_is_no_slow_node(void **state)
{
    struct kv_options options = options_for(WELL, "127.0.0.1");
    struct kv *kv;
    options.connect_timeout_ms = BRIEF_MS;
    program_thread = pthread_self();
    assert_int_equal(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = stand_still}, NULL), 0);
    node.before_welcome = pause_program;
    assert_int_equal(kv_connect(&options, &kv), KV_OK);
    assert_int_equal(kv_put_wait(kv, "k", 1, "v", 1, NULL, NULL), KV_OK);
    kv_disconnect(kv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocking_calls),
        cmocka_unit_test(values_of_all_sizes),
        cmocka_unit_test(bad_nodes_are_left),
        cmocka_unit_test(nobody_listens),
        cmocka_unit_test(mute_node_times_out),
        cmocka_unit_test(many_requests_in_flight),
        cmocka_unit_test(every_way_to_close),
        cmocka_unit_test(bad_options),
        cmocka_unit_test(cut_lines),
        cmocka_unit_test(a_busy_program_is_no_slow_node),
        cmocka_unit_test(a_paused_program_is_no_slow_node),
    };
    return cmocka_run_group_tests(tests, start_node, stop_node);
}
