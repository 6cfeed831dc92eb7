/* Anti-entropy exchanges mergeable rows in both directions. */
#include "unit/server/repair/entropy_lab.h"
#include "unit/mergeable.h"

enum { KEYS = 50 };

/* Two replicas with one concurrent addition each. Returns after the session that follows their connection. */
static void exchange(uint64_t first_age_ms, int64_t second_age_ms)
{
    struct lab *lab = lab_create(2, 2, 4, 1);
    char text[LAB_KEY_MAX];
    uint64_t now_ms = lab->now.wall_ms;
    struct row rows[] = {counter_of(1, hlc_from_ms(now_ms - first_age_ms), 1),
                         counter_of(2, hlc_from_ms(now_ms - (uint64_t)second_age_ms), 2)};
    for (uint32_t i = 0; i < KEYS; i++) {
        lab_merge_row(lab, &lab->stores[1], lab_key(i, text), &rows[i % 2]);
        lab_merge_row(lab, &lab->stores[2], lab_key(i, text), &rows[1 - i % 2]);
    }
    lab_put(lab, KEYS, 1, 10, 1);
    lab_connect(lab);
    for (uint32_t i = 0; i < 1000 && lab_counters(lab).sessions == 0; i++)
        lab_run(lab, 10000);
    assert_int_equal(lab_differing(lab), 0);
    for (uint32_t i = 0; i < KEYS; i++)
        assert_int_equal(total_of(&lab_find(&lab->stores[1], lab_key(i, text))->row), 3);
    row_release(&rows[0]);
    row_release(&rows[1]);
    lab_destroy(lab);
}

static void one_session_gives_both_replicas_the_merge(void **state)
{
    exchange(60000, 50000);
}

/* A busy key always has a recent stamp. One in the future stays recent throughout the test. */
static void a_recent_stamp_does_not_postpone_the_repair(void **state)
{
    exchange(60000, -60000);
}

/* A newer put does not include the ballot of a guarded row, whichever replica begins the session. */
static void one_session_exchanges_a_ballot_and_a_newer_put(void **state)
{
    struct lab *lab = lab_create(2, 2, 4, 1);
    char text[LAB_KEY_MAX];
    struct row rows[] = {lab_row(lab, 1, 10), lab_row(lab, 2, 10)};
    rows[0].flags |= ROW_ROUND_FLAGS;
    for (uint32_t i = 0; i < KEYS; i++) {
        lab_merge_row(lab, &lab->stores[1], lab_key(i, text), &rows[i % 2]);
        lab_merge_row(lab, &lab->stores[2], lab_key(i, text), &rows[1 - i % 2]);
    }
    lab_connect(lab);
    for (uint32_t i = 0; i < 1000 && lab_counters(lab).sessions == 0; i++)
        lab_run(lab, 10000);
    assert_int_equal(lab_differing(lab), 0);
    for (uint32_t i = 0; i < KEYS; i++)
        assert_true(lab_find(&lab->stores[1], lab_key(i, text))->row.flags & ROW_OVERLAID);
    row_release(&rows[0]);
    row_release(&rows[1]);
    lab_destroy(lab);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_session_gives_both_replicas_the_merge),
        cmocka_unit_test(a_recent_stamp_does_not_postpone_the_repair),
        cmocka_unit_test(one_session_exchanges_a_ballot_and_a_newer_put),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
