/* What a gateway remembers between rounds: values and watches. These races are too rare or too slow for seeds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "round/state.h"
#include "round/watch.h"

#define KEY bytes_str("key")

static struct {
    uint64_t now_ms;
    kv_result_fn done;
    void *arg;
} host = {.now_ms = 1000};

static int update(struct rounds *all, struct step_state *step, struct bytes key, const struct kv_update *u,
                  uint32_t flags, kv_result_fn done, void *arg)
{
    host.done = done;
    host.arg = arg;
    return KV_OK;
}

static const char *reason(void)
{
    return "";
}

static uint64_t now_ms(const struct rounds *all, enum round_clock clock)
{
    return host.now_ms;
}

static bool is_closed(const struct rounds *all)
{
    return false;
}

static const struct round_port PORT = {
    .update = update, .reason = reason, .now_ms = now_ms, .is_closed = is_closed};
static struct rounds rounds = {.port = &PORT};

static void the_version_of_a_write_goes_only_to_its_own_value(void **state)
{
    const struct kv_result old = {.value = "old", .value_len = 3, .stamp = {1, 1}},
                           new = {.value = "new", .value_len = 3, .stamp = {2, 1}};
    for (int in_transaction = 0; in_transaction < 2; in_transaction++) {
        struct kv_result found;
        struct writing w =
            in_transaction
                ? known_committing(&rounds, KEY, &new)
                : known_writing(&rounds, KEY,
                                &(struct kv_update){.what = KV_SET, .value = "new", .value_len = 3});
        assert_false(known_value(&rounds, KEY, &found));
        known_read(&rounds, KEY, &old);
        if (in_transaction)
            known_committed(w, new.stamp);
        else
            known_written(w, &new);
        assert_true(known_value(&rounds, KEY, &found));
        assert_memory_equal(found.value, found.stamp.hlc == 1 ? "old" : "new", 3);
    }
    known_forget(&rounds);
}

static void on_watched(struct watch_reads *reads)
{
    assert_int_equal(reads->status, KV_OK);
}

static void answer(int status, uint64_t version)
{
    kv_result_fn done = host.done;
    host.done = NULL;
    KV_ASSERT(done);
    done(&(struct kv_result){.status = status, .message = "", .stamp.hlc = version}, host.arg);
}

/* The key has no row at WATCH, nor 80 s later at EXEC. The arguments are the result of a read halfway. */
static bool is_broken_after(int status, uint64_t version)
{
    struct watches watches = {0};
    struct arena arena;
    struct round round = {.all = &rounds};
    struct step_cell cell;
    struct watch_reads reads = {&rounds, &watches, &arena, .done = on_watched};
    arena_init(&arena, ROUND_ARENA_BYTES);
    step_init(&round.step);
    assert_true(watch_add(&watches, KEY) && step_add(&round.step, &cell, KEY));
    watch_read(&reads);
    answer(KV_E_NOT_FOUND, 0);
    host.now_ms += 40000;
    watch_refresh(&rounds, &watches);
    answer(status, version);
    host.now_ms += 40000;
    bool broken = watch_is_broken(&watches, &round.step);
    step_deinit(&round.step);
    watch_forget(&watches);
    arena_deinit(&arena);
    return broken;
}

static void a_watch_notices_a_write_whose_tombstone_is_collected(void **state)
{
    assert_false(is_broken_after(KV_E_NOT_FOUND, 0));
    assert_true(is_broken_after(KV_E_NOT_FOUND, 7));
    assert_true(is_broken_after(KV_OK, 7));
    assert_true(is_broken_after(KV_E_TIMEOUT, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_version_of_a_write_goes_only_to_its_own_value),
        cmocka_unit_test(a_watch_notices_a_write_whose_tombstone_is_collected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
