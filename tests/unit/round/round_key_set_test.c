/* Key sets, whose common order keeps the commands on several keys from deadlocking. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "round/key_set.h"
#include "kv_txn.h"

static bool add(struct key_set *set, struct arena *arena, uint32_t number)
{
    char key[16];
    (void)snprintf(key, sizeof key, "key%u", number);
    return key_set_add(set, arena, bytes_str(key));
}

static void the_order_does_not_depend_on_the_command(void **state)
{
    struct key_set up = {0}, down = {0};
    struct arena arena;
    arena_init(&arena, 4u << 20);
    for (uint32_t i = 0; i < KV_TXN_LARGE_KEYS_MAX; i++)
        assert_true(add(&up, &arena, i) && add(&up, &arena, i / 2) &&
                    add(&down, &arena, KV_TXN_LARGE_KEYS_MAX - 1 - i));
    assert_int_equal(up.count, KV_TXN_LARGE_KEYS_MAX);
    key_set_sort(&up);
    key_set_sort(&down);
    assert_true(key_set_includes(&up, &down));
    for (uint32_t i = 0; i < up.count; i++) {
        assert_true(bytes_eq(up.at[i].key, down.at[i].key));
        assert_true(i == 0 || up.at[i - 1].hash <= up.at[i].hash);
    }
    assert_false(up.overflowed);
    assert_true(add(&up, &arena, KV_TXN_LARGE_KEYS_MAX));
    assert_true(up.overflowed);
    assert_int_equal(up.count, KV_TXN_LARGE_KEYS_MAX);
    arena_deinit(&arena);
}

static void inclusion_compares_keys_and_not_only_hashes(void **state)
{
    struct key_set all = {0}, some = {0};
    struct arena arena;
    arena_init(&arena, 1u << 20);
    assert_true(add(&all, &arena, 1) && add(&all, &arena, 2) && add(&some, &arena, 2));
    assert_true(key_set_includes(&all, &some));
    assert_false(key_set_includes(&some, &all));
    some.at[0].key = bytes_str("a key with the same hash");
    assert_false(key_set_includes(&all, &some));
    arena_deinit(&arena);
}

static void a_set_is_unchanged_when_memory_runs_out(void **state)
{
    struct key_set set = {0};
    struct arena arena;
    arena_init(&arena, 1u << 20);
    assert_true(add(&set, &arena, 1));
    arena.limit_bytes = arena.used_bytes;
    assert_false(add(&set, &arena, 2));
    assert_true(add(&set, &arena, 1));
    assert_int_equal(set.count, 1);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_order_does_not_depend_on_the_command),
        cmocka_unit_test(inclusion_compares_keys_and_not_only_hashes),
        cmocka_unit_test(a_set_is_unchanged_when_memory_runs_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
