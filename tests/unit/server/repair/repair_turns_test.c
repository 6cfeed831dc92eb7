/* Peers that want to compare the same partition take turns. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv_error.h"
#include "server/repair/entropy_internal.h"

static void peers_that_keep_asking_take_turns(void **state)
{
    (void)state;
    struct ring ring = {.value.partitions = 16};
    struct entropy *e;
    uint32_t served = 0;
    assert_int_equal(entropy_create(&(struct entropy_config){.self = 1}, &e), KV_OK);
    assert_int_equal(entropy_ring_set(e, (struct now){0}, &ring), KV_OK);
    for (uint64_t us = 1; us < 2 * ENTROPY_ENGAGED_US; us += ENTROPY_AGAIN_US)
        for (uint32_t member = 4; member >= 2; member--)
            served |= (uint32_t)entropy_take_turn(e, 0, member, us) << member;
    assert_int_equal(served, 0x1c);
    entropy_destroy(e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(peers_that_keep_asking_take_turns)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
