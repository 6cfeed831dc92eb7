/* The choice of a process's generation. */
#include "server/membership/hub/internal.h"
#include "server/membership/swim/internal.h"
#include "server/node/recovery/generation.h"
#include "unit/server/node/node_support.h"

/* Stores of older releases count from 1, and may stop at either end of a block. */
static const uint64_t PREVIOUS[] = {1, 2, GENERATION_BLOCK - 1, GENERATION_BLOCK, 7 * GENERATION_BLOCK + 5};

static void a_new_store_begins_with_one(void **state)
{
    assert_int_equal(generation_next(0, 4711), 1);
}

static void starts_from_one_state_differ(void **state)
{
    for (size_t i = 0; i < sizeof PREVIOUS / sizeof *PREVIOUS; i++) {
        uint64_t below = PREVIOUS[i] + 1; /* What an older release would choose. */
        for (uint64_t random = 0; random < GENERATION_BLOCK - 1; random++) {
            uint64_t next = generation_next(PREVIOUS[i], random);
            assert_true(next > below);
            below = next;
        }
    }
}

/* The right disk, put back after a copy has run by mistake, must outrank that copy. */
static void a_start_from_a_later_state_outranks_the_others(void **state)
{
    uint64_t lowest = generation_next(1, 0), highest = generation_next(1, GENERATION_BLOCK - 2);
    assert_true(generation_next(lowest, 0) > highest);
    assert_true(generation_next(1, UINT64_MAX) <= highest);
}

static void gossip_about_many_restarts_is_believed(void **state)
{
    uint64_t generation = 1;
    for (int restarts = 0; restarts < 15; restarts++)
        generation = generation_next(generation, GENERATION_BLOCK - 2);
    assert_true(generation - 1 <= SWIM_GENERATION_JUMP);
    assert_true(generation - 1 <= HUB_GENERATION_JUMP);
}

/* Readers of JSON and Prometheus hold numbers as doubles. */
static void a_century_of_restarts_fits_a_double(void **state)
{
    const uint64_t restarts = UINT64_C(100) * 366 * 86400;
    uint64_t before = restarts * GENERATION_BLOCK, next = generation_next(before, UINT64_MAX);
    assert_true(next > before && next < UINT64_C(1) << 53);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_store_begins_with_one),
        cmocka_unit_test(starts_from_one_state_differ),
        cmocka_unit_test(a_start_from_a_later_state_outranks_the_others),
        cmocka_unit_test(gossip_about_many_restarts_is_believed),
        cmocka_unit_test(a_century_of_restarts_fits_a_double),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
