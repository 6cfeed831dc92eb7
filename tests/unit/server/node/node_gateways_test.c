#include "server/node/gateways.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct gateways directory;
static struct arena arena;
static const struct bytes *list;

static int set_up(void **state)
{
    (void)state;
    arena_init(&arena, (size_t)64 << 20);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    gateways_deinit(&directory);
    arena_deinit(&arena);
    return 0;
}

static uint32_t register_at(uint64_t now_us, uint32_t id, uint8_t content)
{
    uint8_t data[GATEWAY_ID_BYTES + 1] = {[GATEWAY_ID_BYTES] = content};
    be32_put(data, id);
    return gateways_register(&directory, now_us, bytes_of(data, sizeof data), &arena, &list);
}

static void test_a_registration_replaces_the_one_with_its_id(void **state)
{
    (void)state;
    assert_int_equal(register_at(0, 1, 'a'), 1);
    assert_int_equal(register_at(0, 2, 'b'), 2);
    assert_int_equal(register_at(0, 1, 'c'), 2);
    assert_int_equal(list[0].data[GATEWAY_ID_BYTES], 'c');
    assert_int_equal(list[1].data[GATEWAY_ID_BYTES], 'b');
}

static void test_registrations_expire_unless_renewed(void **state)
{
    (void)state;
    register_at(0, 1, 'a');
    register_at(0, 2, 'b');
    assert_int_equal(register_at(GATEWAY_TTL_US - 1, 2, 'b'), 2);
    assert_int_equal(register_at(GATEWAY_TTL_US, 3, 'c'), 2);
    assert_int_equal(be32_get(list[0].data), 2);
    assert_int_equal(be32_get(list[1].data), 3);
}

static void test_a_full_directory_keeps_its_gateways(void **state)
{
    (void)state;
    for (uint32_t id = 0; id < GATEWAYS_MAX; id++)
        register_at(0, id, 'a');
    assert_int_equal(register_at(1, GATEWAYS_MAX, 'b'), GATEWAYS_MAX);
    for (uint32_t i = 0; i < GATEWAYS_MAX; i++)
        assert_int_equal(be32_get(list[i].data), i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_registration_replaces_the_one_with_its_id, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_registrations_expire_unless_renewed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_full_directory_keeps_its_gateways, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
