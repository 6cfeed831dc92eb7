/* How even the ring is, how little a change moves, and what it costs to make one. The bounds are the figures
 * of docs/benchmarks.md, "Balance of the ring".
 *
 * A member that is lighter than the mean moves less than the mean when it comes or goes; averaged over all
 * leaving members no placement can be below 1.00. So the table has both: the newest member leaving, and the
 * mean over all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <math.h>
#include <stdio.h>
#include <time.h>

#include "unit/ring/ring_support.h"

/* Factors of the least possible: the share of the member that comes or goes. */
struct figures {
    uint32_t members;
    double busiest; /* over mean */
    double join;    /* member n + 1 joins */
    double leave;   /* member n leaves */
    double leave_mean;
    double leave_worst;
};

static const struct figures bounds[] = {
    {3, 1.00, 1.00, 0.00, 0.00, 0.00}, /* of three, none can leave and make anything move */
    {5, 1.04, 0.96, 0.96, 1.01, 1.05},  {10, 1.05, 1.02, 1.03, 1.01, 1.05},
    {30, 1.05, 1.05, 0.97, 1.04, 1.10}, {100, 1.06, 1.32, 1.17, 1.17, 1.30},
};

static double moved_over_least(const struct ring *from, const struct ring *to)
{
    const struct ring *larger = from->value.member_count > to->value.member_count ? from : to;
    double least = (double)larger->value.partitions * larger->homes / larger->value.member_count;
    return ring_moved(from, to) / least;
}

static struct figures measure(uint32_t members)
{
    struct ring *r = numbered_ring(members, 0), *grown = numbered_ring(members + 1, 0);
    struct figures f = {
        .members = members, .busiest = ring_max_over_mean(r), .join = moved_over_least(r, grown)};
    for (uint32_t id = 1; id <= members; id++) {
        struct ring *shrunk = numbered_ring(members, id);
        f.leave = moved_over_least(r, shrunk);
        f.leave_mean += f.leave / members;
        f.leave_worst = fmax(f.leave_worst, f.leave);
        ring_destroy(shrunk);
    }
    ring_destroy(r);
    ring_destroy(grown);
    return f;
}

/* Compared as they are stated: with two places. */
static bool no_worse(double figure, double bound)
{
    return round(figure * 100) <= round(bound * 100);
}

static void no_worse_than_the_design(void **state)
{
    printf("members  busiest/mean  join   leave  leave: mean  worst   (moved over the least possible)\n");
    for (size_t i = 0; i < sizeof bounds / sizeof bounds[0]; i++) {
        const struct figures *b = &bounds[i];
        struct figures f = measure(b->members);
        printf("%7u  %12.3f  %.3f  %.3f  %11.3f  %.3f\n", f.members, f.busiest, f.join, f.leave, f.leave_mean,
               f.leave_worst);
        assert_true(no_worse(f.busiest, b->busiest));
        assert_true(no_worse(f.join, b->join));
        assert_true(no_worse(f.leave, b->leave));
        assert_true(no_worse(f.leave_mean, b->leave_mean));
        assert_true(no_worse(f.leave_worst, b->leave_worst));
    }
}

/* From three members to forty, one at a time, and back: what a growing cluster copies in its life. */
static void a_cluster_that_grows_moves_little(void **state)
{
    double moved_up = 0, moved_down = 0, least = 0;
    struct ring *r = numbered_ring(3, 0);
    for (uint32_t n = 4; n <= 40; n++) {
        struct ring *next = numbered_ring(n, 0);
        moved_up += ring_moved(r, next);
        moved_down += ring_moved(next, r);
        least += (double)RING_PARTITIONS * REPLICAS_DEFAULT / n;
        ring_destroy(r);
        r = next;
    }
    ring_destroy(r);
    printf("3 to 40 members: %.3f, back: %.3f\n", moved_up / least, moved_down / least);
    assert_true(moved_up / least <= 1.05);
    assert_true(moved_down / least <= 1.05);
}

static double cpu_seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* The best of a few: others may run meanwhile. */
static double seconds_to_make(uint32_t members)
{
    double best = INFINITY;
    for (int run = 0; run < 5; run++) {
        struct ring_value v = numbered_value(members, 0);
        double before = cpu_seconds();
        struct ring *r = ring_taking(&v);
        best = fmin(best, cpu_seconds() - before);
        ring_destroy(r);
    }
    return best;
}

/* A walk over all members for each partition or each point would take a hundred times as long. */
static void ten_times_the_members_cost_little_more_than_ten_times(void **state)
{
    assert_true(seconds_to_make(1000) < 30 * seconds_to_make(100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_worse_than_the_design),
        cmocka_unit_test(a_cluster_that_grows_moves_little),
        cmocka_unit_test(ten_times_the_members_cost_little_more_than_ten_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
