/* Linearizability: violations planted by hand, and the zone test against an exhaustive search. */
#include "unit/sim/sim_check_support.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- by hand ---- */

static void test_stale_read(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t one = put_at(&h, 1, "one", 10, 20, 0);
    uint32_t two = put_at(&h, 2, "two", 30, 40, 0);
    uint32_t stale = get_at(&h, 3, "one", 50, 60, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_ORDER, one, two, stale, -1);
    story_end(&h);
}

static void test_read_that_goes_back(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t one = put_at(&h, 1, "one", 10, 20, 0);
    uint32_t two = put_at(&h, 2, "two", 30, 100, 0); /* still under way when it is read */
    uint32_t new = get_at(&h, 3, "two", 40, 50, 0);
    uint32_t old = get_at(&h, 4, "one", 60, 70, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_ORDER, one, two, new, old, -1);
    story_end(&h);
}

static void test_two_reads_in_opposite_orders(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t one = put_at(&h, 1, "one", 10, 100, 0);
    uint32_t two = put_at(&h, 2, "two", 10, 100, 0);
    uint32_t a = get_at(&h, 3, "one", 20, 30, 0), b = get_at(&h, 3, "two", 40, 50, 0);
    expect_clean(&h, check_linear);
    uint32_t c = get_at(&h, 4, "two", 20, 35, 0), d = get_at(&h, 4, "one", 40, 55, 0);
    (void)b, (void)c;
    expect_found(&h, check_linear, CHECK_LINEAR_ORDER, one, a, d, two, c, b, -1);
    story_end(&h);
}

static void test_value_from_nowhere(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t get = get_at(&h, 1, "ghost", 10, 20, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_NOBODY, get, -1);
    story_end(&h);
}

static void test_value_from_the_future(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t get = get_at(&h, 1, "one", 10, 20, 0);
    uint32_t put = put_at(&h, 1, "one", 30, 40, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_FUTURE, get, put, -1);
    story_end(&h);
}

static void test_refused_put_that_was_done(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t put = put_at(&h, 1, "one", 10, 20, REFUSED);
    expect_clean(&h, check_linear);
    uint32_t get = get_at(&h, 1, "one", 30, 40, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_REFUSED, put, get, -1);
    story_end(&h);
}

static void test_unknown_outcomes(void **state)
{
    struct history h;
    story_begin(&h);
    put_at(&h, 1, "one", 10, 20, 0);
    uint32_t two = put_at(&h, 2, "two", 30, 40, UNKNOWN);
    get_at(&h, 3, "one", 50, 60, 0); /* never, or not yet */
    get_at(&h, 3, "two", 70, 80, 0); /* it came late */
    put_at(&h, 2, "lost", 30, 40, UNKNOWN);
    get_at(&h, 4, NULL, 50, 60, UNKNOWN); /* a get that failed */
    expect_clean(&h, check_linear);
    uint32_t back = get_at(&h, 4, "one", 90, 95, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_ORDER, 0, two, 3, back, -1);
    story_end(&h);
}

static void test_absent_before_the_first_put_only(void **state)
{
    struct history h;
    story_begin(&h);
    get_at(&h, 1, NULL, 1, 5, 0);
    uint32_t put = put_at(&h, 1, "one", 10, 20, 0);
    get_at(&h, 2, NULL, 15, 25, 0); /* at the same time as the put */
    expect_clean(&h, check_linear);
    uint32_t lost = get_at(&h, 2, NULL, 30, 40, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_ABSENT, put, lost, -1);
    story_end(&h);
}

static void test_deletes(void **state)
{
    struct history h;
    story_begin(&h);
    put_at(&h, 1, "one", 10, 20, 0);
    uint32_t first = del_at(&h, 1, 30, 40, 0);
    get_at(&h, 2, NULL, 50, 60, 0);
    uint32_t two = put_at(&h, 1, "two", 70, 80, 0);
    del_at(&h, 1, 90, 200, 0);
    get_at(&h, 2, "two", 100, 110, 0);
    get_at(&h, 2, NULL, 150, 160, 0);
    expect_clean(&h, check_linear);
    uint32_t early = get_at(&h, 3, NULL, 84, 86, 0); /* between the second put and the second delete */
    expect_found(&h, check_linear, CHECK_LINEAR_ABSENT, first, two, early, -1);
    story_end(&h);
}

static void test_resurrected_delete(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t put = put_at(&h, 1, "one", 10, 20, 0);
    uint32_t del = del_at(&h, 2, 30, 40, 0);
    uint32_t get = get_at(&h, 3, "one", 50, 60, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_ORDER, put, del, get, -1);
    story_end(&h);
}

static void test_expiry(void **state)
{
    struct history h;
    story_begin(&h);
    uint32_t put = ttl_at(&h, 1, "one", 100, 1000, 1010);
    get_at(&h, 2, "one", 1050, 1060, 0);
    get_at(&h, 2, NULL, 1092, 1095, 0);  /* by a clock that is ahead */
    get_at(&h, 3, "one", 1097, 1099, 0); /* by one that is not */
    get_at(&h, 2, NULL, 1200, 1210, 0);
    expect_clean(&h, check_linear);
    uint32_t early = get_at(&h, 3, NULL, 1070, 1080, 0);
    expect_found(&h, check_linear, CHECK_LINEAR_ABSENT, put, early, -1);
    story_end(&h);
}

static void test_what_was_there_before(void **state)
{
    const struct check_options any = {.blank = false};
    struct check_report r;
    struct history h;
    story_begin(&h);
    get_at(&h, 1, "before", 10, 20, 0);
    put_at(&h, 1, "one", 30, 40, 0);
    get_at(&h, 1, "one", 50, 60, 0);
    assert_int_equal(history_sort(&h), KV_OK);
    assert_int_equal(check_linear(&h, &any, &r), KV_OK);
    assert_int_equal(r.found, 0);
    get_at(&h, 1, "before", 70, 80, 0);
    get_at(&h, 1, "other", 5, 9, 0);
    assert_int_equal(history_sort(&h), KV_OK);
    assert_int_equal(check_linear(&h, &any, &r), KV_OK);
    assert_int_equal(r.found, 2); /* it came back; and only one value can have been there */
    story_end(&h);
}

static void test_left_alone(void **state)
{
    struct check_report r;
    const struct check_options o = {.blank = true};
    struct history h;
    story_begin(&h);
    put_at(&h, 1, "one", 10, 20, SLOPPY); /* nothing is promised for this key */
    get_at(&h, 1, NULL, 30, 40, 0);
    story_key(&h, "b");
    put_at(&h, 1, "same", 10, 20, 0); /* nothing can be said about this one */
    put_at(&h, 1, "same", 30, 40, 0);
    get_at(&h, 1, NULL, 50, 60, 0);
    assert_int_equal(history_sort(&h), KV_OK);
    assert_int_equal(check_linear(&h, &o, &r), KV_OK);
    assert_int_equal(r.found, 0);
    assert_int_equal(r.judged, 0);
    assert_int_equal(r.skipped, 1);
    story_end(&h);
}

/* ---- against an exhaustive search ---- */

#define TINY_OPS 7u

/* Whether the operations not in `done` can follow in some order when the register holds `value`. */
static bool search(const struct history *h, uint32_t done, uint32_t value)
{
    bool needed = false;
    for (uint32_t i = 0; i < h->count; i++)
        needed = needed || (!(done & 1u << i) && h->ops[i].outcome == HISTORY_OK);
    if (!needed)
        return true;
    for (uint32_t i = 0; i < h->count; i++) {
        const struct history_op *op = &h->ops[i];
        bool first = !(done & 1u << i) && op->outcome != HISTORY_REFUSED &&
                     !(op->kind == HISTORY_GET && op->outcome != HISTORY_OK);
        for (uint32_t j = 0; j < h->count && first; j++)
            first = (done & 1u << j) || h->ops[j].outcome != HISTORY_OK || h->ops[j].end_ns >= op->start_ns;
        if (!first || (op->kind == HISTORY_GET && op->value != value))
            continue;
        if (search(h, done | 1u << i, op->kind == HISTORY_GET ? value : op->value))
            return true;
    }
    return false;
}

static bool is_put_by_somebody(const struct history *h, uint32_t value)
{
    for (uint32_t i = 0; i < h->count; i++)
        if (h->ops[i].kind == HISTORY_PUT && h->ops[i].value == value)
            return true;
    return false;
}

static bool is_linearizable(const struct history *h, bool blank)
{
    bool good = search(h, 0, HISTORY_ABSENT);
    for (uint32_t i = 0; i < h->count && !good && !blank; i++)
        if (h->ops[i].value != HISTORY_ABSENT && !is_put_by_somebody(h, h->ops[i].value))
            good = search(h, 0, h->ops[i].value);
    return good;
}

static void random_tiny(struct history *h, struct prng *p, uint32_t del_percent)
{
    char text[16];
    uint32_t count = 2 + (uint32_t)prng_below(p, TINY_OPS - 1), puts = 1 + (uint32_t)prng_below(p, 3);
    uint64_t width = 1 + prng_below(p, 8);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t start = prng_below(p, 16), end = start + prng_below(p, width);
        uint64_t doubt = prng_below(p, 12);
        int flags = doubt == 0 ? REFUSED : doubt < 3 ? UNKNOWN : 0;
        snprintf(text, sizeof text, "v%u", i < puts ? i : (uint32_t)prng_below(p, puts + 1));
        if (i < puts)
            put_at(h, i, text, start, end, flags);
        else if (prng_below(p, 100) < del_percent)
            del_at(h, i, start, end, flags);
        else if (doubt == 0)
            get_at(h, i, NULL, start, end, UNKNOWN);
        else
            get_at(h, i, prng_below(p, 4) == 0 ? NULL : text, start, end, 0);
    }
}

/* How many of `count` random tiny histories are wrong, and of how many of these the checker says so. */
static void compare(uint32_t count, uint32_t del_percent, bool blank, uint32_t *wrong, uint32_t *caught)
{
    const struct check_options o = {.blank = blank};
    struct check_report r;
    *wrong = *caught = 0;
    for (uint32_t seed = 0; seed < count; seed++) {
        struct history h;
        struct prng p;
        prng_init(&p, seed);
        story_begin(&h);
        random_tiny(&h, &p, del_percent);
        assert_int_equal(history_sort(&h), KV_OK);
        assert_int_equal(check_linear(&h, &o, &r), KV_OK);
        bool good = is_linearizable(&h, blank);
        if (good && r.found)
            fail_msg("seed %u, %u %% deletes: a good history is called wrong", seed, del_percent);
        if (!good && !r.found && del_percent == 0)
            fail_msg("seed %u: a wrong history is called good", seed);
        *wrong += !good;
        *caught += !good && r.found;
        story_end(&h);
    }
}

static void test_exact_without_deletes(void **state)
{
    uint32_t wrong, caught;
    compare(60000, 0, true, &wrong, &caught);
    assert_in_range(wrong, 12000, 48000); /* so that both answers are tried */
    compare(60000, 0, false, &wrong, &caught);
    assert_in_range(wrong, 12000, 48000);
}

/* With deletes the test may let something pass; how much is a figure to watch. */
static void test_sound_with_deletes(void **state)
{
    uint32_t wrong, caught;
    compare(60000, 30, true, &wrong, &caught);
    print_message("of %u wrong histories with deletes %u were caught\n", wrong, caught);
    assert_in_range(wrong, 12000, 48000);
    assert_true((uint64_t)caught * 1000 >= (uint64_t)wrong * 999);
    compare(60000, 30, false, &wrong, &caught);
    assert_true((uint64_t)caught * 1000 >= (uint64_t)wrong * 999);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_stale_read),
        cmocka_unit_test(test_read_that_goes_back),
        cmocka_unit_test(test_two_reads_in_opposite_orders),
        cmocka_unit_test(test_value_from_nowhere),
        cmocka_unit_test(test_value_from_the_future),
        cmocka_unit_test(test_refused_put_that_was_done),
        cmocka_unit_test(test_unknown_outcomes),
        cmocka_unit_test(test_absent_before_the_first_put_only),
        cmocka_unit_test(test_deletes),
        cmocka_unit_test(test_resurrected_delete),
        cmocka_unit_test(test_expiry),
        cmocka_unit_test(test_what_was_there_before),
        cmocka_unit_test(test_left_alone),
        cmocka_unit_test(test_exact_without_deletes),
        cmocka_unit_test(test_sound_with_deletes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
