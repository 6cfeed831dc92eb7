/* A member that makes progress with a large row is awaited, and every other member is bypassed at the usual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_that_progresses_needs_no_hint),
        cmocka_unit_test(a_replica_without_progress_gets_its_hint_at_the_usual_time),
        cmocka_unit_test(progress_does_not_excuse_a_small_row),
        cmocka_unit_test(a_replica_gets_a_hint_if_it_stalls_or_lags_for_too_long),
        cmocka_unit_test(progress_does_not_extend_the_timeout),
        cmocka_unit_test(a_get_is_not_hedged_while_its_large_answer_is_coming),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
