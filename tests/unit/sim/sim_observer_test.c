/* The observer reports a consistent picture of a run, and does not change the run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/map.h"
#include "sim/describe.h"
#include "sim/run.h"

struct seen {
    uint64_t counts[SIM_VERDICT + 1];
    struct map in_flight; /* the ids of the messages that have not arrived */
    struct buf text;
};

static void on_event(const struct sim_event *e, void *arg)
{
    struct seen *seen = arg;
    seen->counts[e->type]++;
    if (e->type == SIM_MESSAGE_SENT)
        assert_int_equal(map_set(&seen->in_flight, e->id, seen), 0);
    if (e->type == SIM_MESSAGE_DELIVERED || e->type == SIM_MESSAGE_DROPPED)
        assert_non_null(map_remove(&seen->in_flight, e->id));
    if (!e->message)
        return;
    buf_clear(&seen->text);
    describe_message(e->message, NULL, &seen->text);
    assert_true(seen->text.len > 0);
    assert_string_not_equal((const char *)seen->text.data, "administration");
}

static void test_observed_runs_are_unchanged(void **state)
{
    static const uint32_t classes[] = {FAULT_BIT(CRASH), FAULT_BIT(CUT), FAULT_BIT(OFFSET), FAULT_BIT(LOSS)};
    struct seen seen = {0};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct run_config config = {.seed = seed, .nodes = 4, .ops = 150, .seconds = 20};
        config.classes = classes[seed - 1];
        struct run_result plain, observed;
        run_seed(&config, &plain);
        config.observer = (struct sim_observer){on_event, &seen};
        map_init(&seen.in_flight);
        run_seed(&config, &observed);
        map_deinit(&seen.in_flight);
        assert_int_equal(plain.trace, observed.trace);
        run_result_deinit(&plain);
        run_result_deinit(&observed);
    }
    buf_deinit(&seen.text);
    assert_int_equal(seen.counts[SIM_OPERATION_BEGAN], seen.counts[SIM_OPERATION_ENDED]);
    static const enum sim_event_type expected[] = {SIM_MESSAGE_DROPPED, SIM_OPERATION_BEGAN, SIM_ROW_STORED,
                                                   SIM_NODE_DOWN,       SIM_LINK_CHANGED,    SIM_CLOCK_OFFSET,
                                                   SIM_VIEW_CHANGED,    SIM_RING_ADOPTED};
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++)
        assert_true(seen.counts[expected[i]] > 0);
}

static void test_message_text(void **state)
{
    struct buf text = {0};
    struct message m = {.type = MSG_WRITE};
    m.write = (struct msg_write){.flags = WRITE_BACK, .hint_count = 1, .hints = {3}};
    m.write.row = (struct row){.stamp = {hlc_from_ms(SIM_WALL_MS + 1250) + 2, 1},
                               .payload = blob_copy(bytes_str("a\n"))};
    describe_message(&m, NULL, &text);
    assert_string_equal((const char *)text.data, "read repair \"a?\" t=1250 (counter 2), hint for n3");
    message_release(&m);
    buf_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_observed_runs_are_unchanged),
        cmocka_unit_test(test_message_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
