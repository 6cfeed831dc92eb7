/* A member that makes progress with a large row is awaited, and every other member is bypassed at the usual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/coord/get_window.h"
#include "unit/server/coord/coord_support.h"

#define LAGGARD  2u
#define FALLBACK 3u

static const char *large_text(void)
{
    static char text[TRANSFER_LARGE_BYTES + 1];
    return memset(text, 'x', TRANSFER_LARGE_BYTES);
}

static void report_for(struct world *w, uint32_t position, uint64_t us, bool is_answer)
{
    for (uint64_t end_us = w->now.mono_us + us; w->now.mono_us < end_us; world_wait(w, TRANSFER_REPORT_US))
        coord_peer_progresses(w->coord, w->now, AT(w, position), is_answer);
}

static struct world *answered_put(const char *text)
{
    struct world *w = world_create(5, 3, 0);
    world_put(w, 0, 0, 5, text);
    world_ack(w, AT(w, 0), KV_OK);
    world_ack(w, AT(w, 1), KV_OK);
    assert_int_equal(world_answer(w)->status, KV_OK);
    return w;
}

static bool has_hint(struct world *w)
{
    return world_letters(w, AT(w, FALLBACK), MSG_WRITE) > 0;
}

static void a_replica_that_progresses_needs_no_hint(void **state)
{
    struct world *w = answered_put(large_text());
    report_for(w, LAGGARD, 20000 * MS, false);
    assert_false(has_hint(w));
    world_ack(w, AT(w, LAGGARD), KV_OK);
    assert_int_equal(coord_in_flight(w->coord), 0);
    world_destroy(w);
}

static void a_replica_without_progress_gets_its_hint_at_the_usual_time(void **state)
{
    struct world *w = answered_put(large_text());
    world_wait(w, COORD_WRITE_PATIENCE_US);
    assert_true(has_hint(w));
    world_destroy(w);
}

static void progress_does_not_excuse_a_small_row(void **state)
{
    struct world *w = answered_put("small");
    report_for(w, LAGGARD, COORD_WRITE_PATIENCE_US, false);
    assert_true(has_hint(w));
    world_destroy(w);
}

static void a_replica_gets_a_hint_if_it_stalls_or_lags_for_too_long(void **state)
{
    struct world *w = answered_put(large_text());
    report_for(w, LAGGARD, 200 * MS, false);
    world_wait(w, TRANSFER_QUIET_US + LIVENESS_PING_US);
    assert_true(has_hint(w));
    world_destroy(w);

    w = answered_put(large_text());
    report_for(w, LAGGARD, COORD_LAG_MAX_US + TRANSFER_QUIET_MAX_US + LIVENESS_PING_US, false);
    assert_true(has_hint(w));
    world_destroy(w);
}

static void progress_does_not_extend_the_timeout(void **state)
{
    struct world *w = world_create(5, 3, 0);
    struct row row = world_row(w, 5, large_text());
    world_request(w, &(struct msg_request){.op = OP_PUT, .timeout_us = 1500 * MS, .key = w->key, .row = row});
    world_ack(w, AT(w, 0), KV_OK);
    report_for(w, 1, 1450 * MS, false);
    assert_int_equal(w->answer_count, 0);
    assert_false(coord_peer_is_down(w->coord, w->now, AT(w, 1)));
    report_for(w, 1, 50 * MS, false);
    assert_int_equal(world_answer(w)->status, KV_E_TIMEOUT);
    row_release(&row);
    world_destroy(w);
}

/* Returns the number of replicas that a get has asked when `us` of its 2 s are over. */
static uint32_t readers_after(const char *text, bool is_answer, uint64_t us)
{
    struct world *w = world_create(5, 3, 0);
    world_holds(w, 0, 5, text);
    world_request(w, &(struct msg_request){.op = OP_GET, .timeout_us = 2000 * MS, .key = w->key});
    world_serve(w, AT(w, 0));
    assert_non_null(world_letter(w, AT(w, 1)));
    report_for(w, 1, us, is_answer);
    uint32_t readers = world_letter(w, AT(w, 2)) ? 3 : 2;
    world_destroy(w);
    return readers;
}

static void a_get_is_not_hedged_while_its_large_answer_is_coming(void **state)
{
    assert_int_equal(readers_after(large_text(), true, 1900 * MS), 2);
    assert_int_equal(readers_after(large_text(), false, 900 * MS), 2);
    assert_int_equal(readers_after(large_text(), false, 1500 * MS), 3);
    assert_int_equal(readers_after("small", true, 150 * MS), 3);
}

/* The window has room for three of the five gets. */
static struct world *crowd_of_gets(uint32_t timeout_us)
{
    struct world *w = world_create(5, 3, 0);
    coord_expect_value(w->coord, GET_WINDOW_BYTES / 3);
    for (uint32_t i = 0; i < 5; i++)
        world_request(w, &(struct msg_request){.op = OP_GET, .timeout_us = timeout_us, .key = w->key});
    assert_int_equal(world_letters(w, AT(w, 0), MSG_READ), 3);
    return w;
}

static void large_gets_take_turns(void **state)
{
    struct world *w = crowd_of_gets(2000 * MS);
    for (uint32_t position = 0; position < 3; position++)
        world_holds(w, position, 5, large_text());
    for (uint32_t turn = 0; turn < 5; turn++) {
        for (uint32_t position = 0; position < 3; position++)
            if (world_letter(w, AT(w, position)))
                world_serve(w, AT(w, position));
        world_wait(w, 1);
    }
    assert_int_equal(w->answer_count, 5);
    for (uint32_t i = 0; i < 5; i++)
        assert_int_equal(w->answers[i].response.status, KV_OK);
    world_destroy(w);
}

static void a_get_that_has_waited_too_long_is_refused_without_a_read(void **state)
{
    struct world *w = crowd_of_gets(2000 * MS);
    report_for(w, 1, 1600 * MS, true);
    assert_int_equal(w->answer_count, 2);
    assert_int_equal(w->answers[0].response.status, KV_E_OVERLOADED);
    assert_int_equal(world_letters(w, AT(w, 0), MSG_READ), 3);
    world_destroy(w);
}

static void stalled_and_slow_gets_return_their_room(void **state)
{
    struct world *w = crowd_of_gets(60000 * MS);
    world_wait(w, TRANSFER_QUIET_US + MS);
    assert_int_equal(world_letters(w, AT(w, 0), MSG_READ), 5);
    world_destroy(w);

    w = crowd_of_gets(60000 * MS);
    report_for(w, 1, GET_WINDOW_HOLD_US - 100 * MS, false);
    assert_int_equal(world_letters(w, AT(w, 0), MSG_READ), 3);
    report_for(w, 1, GET_WINDOW_HOLD_US, false);
    assert_int_equal(world_letters(w, AT(w, 0), MSG_READ), 5);
    world_destroy(w);
}

/* Returns the number of read repairs after a get whose replicas were so slow that a fallback has answered first. */
static uint32_t repairs_of_fallback(const char *text)
{
    struct world *w = world_create(5, 3, 0);
    world_holds(w, 0, 5, text);
    world_holds(w, 1, 5, text);
    world_get(w, 0, 0);
    world_wait(w, 450 * MS);
    world_serve(w, AT(w, FALLBACK));
    world_serve(w, AT(w, 0));
    world_serve(w, AT(w, 1));
    assert_int_equal(world_answer(w)->status, KV_OK);
    uint32_t repairs = world_letters(w, AT(w, FALLBACK), MSG_WRITE);
    world_destroy(w);
    return repairs;
}

static void a_fallback_gets_no_large_row_that_a_quorum_holds(void **state)
{
    assert_int_equal(repairs_of_fallback("small"), 1);
    assert_int_equal(repairs_of_fallback(large_text()), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_that_progresses_needs_no_hint),
        cmocka_unit_test(a_replica_without_progress_gets_its_hint_at_the_usual_time),
        cmocka_unit_test(progress_does_not_excuse_a_small_row),
        cmocka_unit_test(a_replica_gets_a_hint_if_it_stalls_or_lags_for_too_long),
        cmocka_unit_test(progress_does_not_extend_the_timeout),
        cmocka_unit_test(a_get_is_not_hedged_while_its_large_answer_is_coming),
        cmocka_unit_test(large_gets_take_turns),
        cmocka_unit_test(a_get_that_has_waited_too_long_is_refused_without_a_read),
        cmocka_unit_test(stalled_and_slow_gets_return_their_room),
        cmocka_unit_test(a_fallback_gets_no_large_row_that_a_quorum_holds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
