/* Which fallback nodes count towards the W of a put. The replicas are at positions 0 to 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "unit/server/coord/coord_support.h"

/* The fallback hands its copy over to the replica that has returned, which leaves one copy of the two. */
static void a_fallback_and_its_replica_count_once(void **state)
{
    (void)state;
    struct world *w = world_create(4, 3, 0);
    world_peer(w, AT(w, 1), false);
    world_put(w, 0, 2, 5, "value");
    world_ack(w, AT(w, 3), KV_OK);
    world_peer(w, AT(w, 1), true);
    world_ack(w, AT(w, 1), KV_OK);
    world_peer(w, AT(w, 2), false);
    assert_int_equal(w->answer_count, 0);
    assert_true(letter_hints(world_letter(w, AT(w, 3)), AT(w, 2)));
    world_ack(w, AT(w, 3), KV_OK);
    assert_int_equal(world_answer(w)->status, KV_OK);
    world_destroy(w);
}

static void two_fallbacks_for_one_replica_count_once(void **state)
{
    (void)state;
    struct world *w = world_create(5, 3, 0);
    world_peer(w, AT(w, 1), false);
    world_put(w, 0, 2, 5, "value");
    world_peer(w, AT(w, 3), false);
    world_ack(w, AT(w, 4), KV_OK);
    world_ack(w, AT(w, 3), KV_OK);
    world_peer(w, AT(w, 2), false);
    world_ack(w, AT(w, 0), KV_E_IO);
    assert_int_equal(w->answer_count, 0);
    world_destroy(w);
}

static void a_fallback_whose_replica_answers_takes_a_carried_hint(void **state)
{
    (void)state;
    struct world *w = world_create(4, 3, 0);
    world_peer(w, AT(w, 1), false);
    world_put(w, 0, 3, 5, "value");
    world_ack(w, AT(w, 0), KV_OK);
    world_ack(w, AT(w, 3), KV_OK);
    world_peer(w, AT(w, 1), true);
    world_peer(w, AT(w, 2), false);
    assert_true(letter_hints(world_letter(w, AT(w, 0)), AT(w, 2)));
    world_ack(w, AT(w, 1), KV_OK);
    assert_true(letter_hints(world_letter(w, AT(w, 3)), AT(w, 2)));
    world_ack(w, AT(w, 3), KV_OK);
    answer_is(world_answer(w), KV_OK, 4, 3, 3);
    world_destroy(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fallback_and_its_replica_count_once),
        cmocka_unit_test(two_fallbacks_for_one_replica_count_once),
        cmocka_unit_test(a_fallback_whose_replica_answers_takes_a_carried_hint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
