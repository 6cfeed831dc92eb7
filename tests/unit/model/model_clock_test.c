/* The hybrid clock: order of what is minted, bounds of what is accepted, and the floor over lives that end at
 * any moment, with a wall clock that jumps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/prng.h"
#include "model/clock.h"
#include "model/limits.h"
#include "unit/death.h"

#define WALL_MS UINT64_C(1700000000000)
#define HOUR_MS UINT64_C(3600000)

static struct clock running(uint64_t wall_ms)
{
    struct clock c;
    clock_init(&c, 0);
    clock_floor_written(&c, clock_floor_wanted(&c, wall_ms));
    return c;
}

static void receive_takes_the_larger_and_adds_nothing(void **state)
{
    struct clock c = running(WALL_MS);
    uint64_t own = hlc_from_ms(WALL_MS);
    clock_receive(&c, own);
    clock_receive(&c, own - 1);
    assert_true(c.hlc == own);
    clock_receive(&c, own);
    assert_true(c.hlc == own);
    clock_receive(&c, own + 12345);
    assert_true(c.hlc == own + 12345);
}

static void peek_advances_nothing(void **state)
{
    struct clock c = running(WALL_MS);
    uint64_t own = hlc_from_ms(WALL_MS);
    clock_receive(&c, own);
    assert_true(clock_peek(&c, WALL_MS + 3) == hlc_from_ms(WALL_MS + 3));
    assert_true(clock_peek(&c, WALL_MS - 3) == own);
    assert_true(c.hlc == own);
}

static void accepts_up_to_the_drift_beyond_the_wall(void **state)
{
    struct clock c = running(WALL_MS);
    clock_receive(&c, hlc_from_ms(WALL_MS));
    uint64_t most = hlc_from_ms(WALL_MS + CLOCK_DRIFT_MAX_MS);
    assert_true(clock_accepts(&c, WALL_MS, 0));
    assert_true(clock_accepts(&c, WALL_MS, most));
    assert_false(clock_accepts(&c, WALL_MS, most + 1));
    assert_false(clock_accepts(&c, WALL_MS, UINT64_MAX));
}

/* A cluster whose clock once ran ahead goes on, a millisecond at a time. */
static void accepts_up_to_a_millisecond_beyond_its_own(void **state)
{
    struct clock c = running(WALL_MS);
    uint64_t ahead = hlc_from_ms(WALL_MS + HOUR_MS) + 99;
    clock_receive(&c, ahead);
    assert_true(clock_accepts(&c, WALL_MS, ahead + hlc_from_ms(1)));
    assert_false(clock_accepts(&c, WALL_MS, ahead + hlc_from_ms(1) + 1));
}

static void the_end_of_time_does_not_wrap(void **state)
{
    struct clock c = running(WALL_MS);
    clock_receive(&c, UINT64_MAX);
    assert_true(clock_accepts(&c, WALL_MS, UINT64_MAX));
    clock_floor_written(&c, clock_floor_wanted(&c, WALL_MS));
    assert_true(clock_floor_wanted(&c, WALL_MS) == 0);
}

/* ---- the floor ------------------------------------------------------------------------------- */

static void the_floor_is_never_lowered(void **state)
{
    struct clock c;
    clock_init(&c, 0);
    uint64_t wanted = clock_floor_wanted(&c, WALL_MS);
    assert_true(wanted == hlc_from_ms(WALL_MS + HLC_RESERVE_MS));
    clock_floor_written(&c, wanted);
    clock_floor_written(&c, wanted - 1); /* an older word of the disk */
    assert_true(c.floor == wanted);
}

static void the_floor_is_wanted_again_when_half_is_used_up(void **state)
{
    struct clock c = running(WALL_MS);
    const uint64_t half_ms = HLC_RESERVE_MS / 2;
    assert_true(clock_floor_wanted(&c, WALL_MS + half_ms - 1) == 0);
    assert_true(clock_floor_wanted(&c, WALL_MS + half_ms) == hlc_from_ms(WALL_MS + half_ms + HLC_RESERVE_MS));
}

/* Restarted again and again, its clock must not run away from its peers. */
static void many_short_lives_do_not_drive_the_clock_ahead(void **state)
{
    uint64_t wall_ms = WALL_MS, floor = 0;
    for (int i = 0; i < 1000; i++, wall_ms += HLC_RESERVE_AHEAD_MS) {
        struct clock c;
        clock_init(&c, floor);
        uint64_t wanted = clock_floor_wanted(&c, wall_ms);
        floor = wanted ? wanted : floor;
        clock_floor_written(&c, floor);
        clock_receive(&c, clock_peek(&c, wall_ms));
        assert_true(hlc_to_ms(c.hlc) <= wall_ms + HLC_RESERVE_MS);
    }
    assert_true(hlc_to_ms(floor) <= wall_ms + HLC_RESERVE_MS);
}

static void a_quick_restart_settles_until_peers_accept(void **state)
{
    struct clock before = running(WALL_MS), peer = running(WALL_MS), c;
    clock_init(&c, before.floor);
    uint32_t wait_ms = clock_settle_ms(&c, WALL_MS);
    assert_int_equal(wait_ms, HLC_RESERVE_MS - CLOCK_DRIFT_MAX_MS);
    assert_false(clock_accepts(&peer, WALL_MS + wait_ms - 1, c.hlc));
    assert_true(clock_accepts(&peer, WALL_MS + wait_ms, c.hlc));
    assert_int_equal(clock_settle_ms(&c, WALL_MS + wait_ms), 0);
    assert_int_equal(clock_settle_ms(&c, WALL_MS + wait_ms + 100), 0);
    assert_int_equal(clock_settle_ms(&c, WALL_MS + HOUR_MS), 0);
    /* No waiting heals a wall clock that was set back. */
    assert_int_equal(clock_settle_ms(&c, WALL_MS - HOUR_MS), HLC_RESERVE_MS - CLOCK_DRIFT_MAX_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(receive_takes_the_larger_and_adds_nothing),
        cmocka_unit_test(peek_advances_nothing),
        cmocka_unit_test(accepts_up_to_the_drift_beyond_the_wall),
        cmocka_unit_test(accepts_up_to_a_millisecond_beyond_its_own),
        cmocka_unit_test(the_end_of_time_does_not_wrap),
        cmocka_unit_test(the_floor_is_never_lowered),
        cmocka_unit_test(the_floor_is_wanted_again_when_half_is_used_up),
        cmocka_unit_test(many_short_lives_do_not_drive_the_clock_ahead),
        cmocka_unit_test(a_quick_restart_settles_until_peers_accept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
