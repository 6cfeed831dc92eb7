/* The members that a watcher asks before it gives a version up. */
#include "unit/client/client_support.h"

#include "unit/sites.h"

/* Only members that are on no preference list of the partition are of interest, and `first_id` is the first to consider. */
static void assert_unlisted_are_searched(struct sites sites, uint32_t first_id)
{
    struct ring *ring = sites_ring(sites);
    uint32_t listed[PREFERENCE_MAX], count = ring_preference(ring, 0, listed);
    uint32_t members = ring->value.member_count, searched = 0, unlisted = 0;
    for (uint32_t id = first_id; id <= members; id++)
        unlisted |= 1U << id;
    for (uint32_t i = 0; i < count; i++)
        unlisted &= ~(1U << listed[i]);
    for (uint32_t position = 0; position < 2 * members + count; position++)
        searched |= 1U << client_search_position(ring, listed, count, position);
    assert_int_not_equal(unlisted, 0);
    assert_int_equal(searched & unlisted, unlisted);
    ring_destroy(ring);
}

static void a_data_centre_without_replicas_is_searched(void **state)
{
    (void)state;
    assert_unlisted_are_searched((struct sites){.epoch = 2, .eu = 13, .us = 3, .factors = "eu=3,us=0"}, 14);
}

static void a_member_that_a_change_keeps_off_the_list_is_searched(void **state)
{
    (void)state;
    assert_unlisted_are_searched(
        (struct sites){.epoch = 2, .eu = 3, .us = 3, .factors = "eu=3,us=2", .phase = RING_PENDING}, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_data_centre_without_replicas_is_searched),
        cmocka_unit_test(a_member_that_a_change_keeps_off_the_list_is_searched),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
