/* Runs the views of several gateways against each other under seeded random faults. */
#include "gate/peers/view.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/prng.h"

#define GATEWAYS_MAX 7u
#define SEEDS        60u
#define STEP_MS      25u
#define QUIET_MS     5000u
#define HOUR_MS      3600000u

enum run_state { RUNNING, PAUSED, DEAD };

/* One gateway's end of a link. */
struct link_end {
    uint32_t slot; /* VIEW_SELF while the other gateway is unknown. */
    bool up;
    uint64_t received; /* The number of the last heartbeat. */
};

struct gateway {
    enum run_state run;
    struct view view;
    struct heartbeat heartbeat;
    uint64_t heartbeat_number, heartbeat_ms;
    struct link_end links[GATEWAYS_MAX];
    uint64_t master; /* An instance. */
    uint32_t switches;
};

static struct gateway gateways[GATEWAYS_MAX];
static bool dropped[GATEWAYS_MAX][GATEWAYS_MAX]; /* By sender and receiver. */
static uint32_t count;
static uint64_t now_ms, seed;
static struct prng prng;

#define CHECK(condition)                                                                   \
    do {                                                                                   \
        if (!(condition))                                                                  \
            fail_msg("seed %llu: %s does not hold", (unsigned long long)seed, #condition); \
    } while (0)

static uint32_t below(uint32_t bound)
{
    return (uint32_t)prng_below(&prng, bound);
}

static const struct view_member *self_of(uint32_t i)
{
    return &gateways[i].view.members[VIEW_SELF];
}

static void start(uint32_t i, uint64_t wall_clock_ms)
{
    struct gateway *g = &gateways[i];
    memset(g, 0, sizeof *g);
    peer_view_init(&g->view, now_ms, prng_u64(&prng) | 1, wall_clock_ms);
    view_set_health(&g->view, HEALTH_SERVING);
}

static void exchange(uint32_t to, uint32_t from)
{
    struct view *v = &gateways[to].view;
    struct link_end *end = &gateways[to].links[from];
    const struct gateway *sender = &gateways[from];
    if (sender->run != DEAD && (!end->slot || v->members[end->slot].instance != self_of(from)->instance)) {
        if (end->slot)
            view_remove(v, end->slot);
        *end =
            (struct link_end){.slot = view_add(v, self_of(from)->instance, self_of(from)->started_ms, true)};
    }
    if (dropped[from][to] || sender->run == PAUSED || below(2)) /* The last case is a random delay. */
        return;
    if (sender->run == DEAD && end->up) {
        view_link_broke(v, end->slot);
        view_refused(v, end->slot);
        end->up = false;
    } else if (sender->run == RUNNING && end->received < sender->heartbeat_number) {
        view_heartbeat_received(v, end->slot, &sender->heartbeat);
        *end = (struct link_end){end->slot, true, sender->heartbeat_number};
    }
}

static void step(uint32_t i)
{
    struct gateway *g = &gateways[i];
    view_advance(&g->view, now_ms);
    for (uint32_t from = 0; from < count; from++)
        if (from != i)
            exchange(i, from);
    if (view_update(&g->view) & VIEW_URGENT || now_ms - g->heartbeat_ms >= view_interval_ms(&g->view)) {
        view_make_heartbeat(&g->view, &g->heartbeat);
        g->heartbeat_number++;
        g->heartbeat_ms = now_ms;
    }
    const struct view_member *master = &g->view.members[g->view.master];
    CHECK(master->instance && master->state != PEER_UNREACHABLE);
    g->switches += master->instance != g->master;
    g->master = master->instance;
}

static void run_for(uint32_t ms)
{
    for (uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += STEP_MS)
        for (uint32_t i = 0; i < count; i++)
            if (gateways[i].run == RUNNING)
                step(i);
}

static void reset_link(uint32_t a, uint32_t b)
{
    for (uint32_t side = 0; side < 2; side++) {
        struct gateway *g = &gateways[side ? a : b];
        struct link_end *end = &g->links[side ? b : a];
        if (g->run == RUNNING && end->up)
            view_link_broke(&g->view, end->slot);
        *end = (struct link_end){.slot = end->slot};
    }
}

static void forget_switches(void)
{
    for (uint32_t i = 0; i < count; i++)
        gateways[i].switches = 0;
}

static uint32_t master_of(uint32_t i)
{
    uint32_t master = 0;
    while (master < count && self_of(master)->instance != gateways[i].master)
        master++;
    CHECK(master < count);
    return master;
}

/* Checks that all gateways see each other and agree, and returns their master. */
static uint32_t check_converged(void)
{
    for (uint32_t i = 0; i < count; i++) {
        CHECK(gateways[i].master == gateways[0].master);
        for (uint32_t k = 0; k < count; k++)
            CHECK(gateways[i].view.members[gateways[i].links[k].slot].state == PEER_LIVE);
    }
    return master_of(0);
}

static void check_switches(uint32_t expected, uint32_t except)
{
    for (uint32_t i = 0; i < count; i++)
        CHECK(i == except || gateways[i].switches == expected);
}

static uint32_t begin(uint32_t count_min)
{
    prng_init(&prng, seed);
    count = count_min + below(GATEWAYS_MAX - count_min + 1);
    now_ms = HOUR_MS;
    memset(dropped, 0, sizeof dropped);
    for (uint32_t i = 0; i < count; i++)
        start(i, now_ms + below(100));
    run_for(QUIET_MS);
    forget_switches();
    return check_converged();
}

static uint32_t other_than(uint32_t i)
{
    return (i + 1 + below(count - 1)) % count;
}

static void partition(uint32_t side_bits)
{
    for (uint32_t a = 0; a < count; a++)
        for (uint32_t b = 0; b < count; b++)
            dropped[a][b] = (side_bits >> a & 1) != (side_bits >> b & 1);
}

enum fault { KILL, PAUSE, DRAIN, ISOLATE, FAULTS };

static void inject(uint32_t i, enum fault fault)
{
    if (fault == KILL || fault == PAUSE)
        gateways[i].run = fault == KILL ? DEAD : PAUSED;
    else
        view_set_health(&gateways[i].view, fault == DRAIN ? HEALTH_DRAINING : HEALTH_ISOLATED);
}

/* A gateway restarts with a clock that is an hour behind, which makes it look older than all others. */
static void repair(uint32_t i)
{
    if (gateways[i].run == DEAD || self_of(i)->health == HEALTH_DRAINING)
        start(i, now_ms - HOUR_MS);
    view_set_health(&gateways[i].view, HEALTH_SERVING);
    gateways[i].run = RUNNING;
}

static void test_faults_of_other_gateways_leave_the_master_alone(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        uint32_t master = begin(2), victim = other_than(master);
        inject(victim, (enum fault)below(FAULTS));
        run_for(below(2 * QUIET_MS));
        bool restarts = gateways[victim].run == DEAD || self_of(victim)->health == HEALTH_DRAINING;
        repair(victim);
        run_for(QUIET_MS);
        CHECK(check_converged() == master);
        check_switches(0, restarts ? victim : count);
    }
}

static void test_a_failed_master_is_replaced_once_and_does_not_return(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        uint32_t old = begin(2);
        enum fault fault = (enum fault)below(FAULTS);
        inject(old, fault);
        run_for(fault == PAUSE ? 3000 : 500);
        check_switches(1, old);
        uint32_t next = master_of(other_than(old));
        repair(old);
        run_for(QUIET_MS);
        CHECK(check_converged() == next && next != old);
        check_switches(1, old);
    }
}

static void test_one_broken_link_changes_nothing(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        uint32_t master = begin(3), a = below(2) ? master : below(count), b = other_than(a);
        dropped[a][b] = below(2);
        dropped[b][a] = below(2);
        reset_link(a, b);
        run_for(2 * QUIET_MS);
        CHECK(check_converged() == master);
        check_switches(0, count);
    }
}

static void test_a_stall_or_an_outage_of_all_gateways_changes_nothing(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        uint32_t master = begin(2);
        now_ms += below(60000);
        run_for(QUIET_MS);
        for (enum health health = HEALTH_DOUBTFUL; health <= HEALTH_ISOLATED; health++)
            for (uint32_t i = 0; i < count; i++) {
                view_set_health(&gateways[i].view, health);
                run_for(500);
            }
        run_for(QUIET_MS);
        for (uint32_t i = 0, first = below(count); i < count; i++) {
            view_set_health(&gateways[(first + i) % count].view, HEALTH_SERVING);
            run_for(400);
            for (uint32_t k = 0; k < count; k++)
                CHECK(!self_of(k)->demoted && !view_is_stranded(&gateways[k].view));
        }
        run_for(QUIET_MS);
        CHECK(check_converged() == master);
        check_switches(0, count);
    }
}

static void test_only_an_isolated_gateway_that_has_lost_contact_is_stranded(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        begin(2);
        const struct view *v = &gateways[0].view;
        partition(1);
        run_for(QUIET_MS);
        CHECK(!view_is_stranded(v));
        inject(0, ISOLATE);
        run_for(500);
        CHECK(view_is_stranded(v));
        partition(0);
        run_for(QUIET_MS);
        CHECK(!view_is_stranded(v) && self_of(0)->demoted);
        for (uint32_t i = 1; i < count; i++)
            inject(i, KILL);
        run_for(500);
        CHECK(!view_is_stranded(v));
    }
}

static void test_a_gateway_that_hears_a_majority_is_not_stranded(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        begin(2);
        uint32_t side = 1 + below(count - 1);
        partition((1u << side) - 1);
        for (uint32_t i = 0; i < count; i++)
            inject(i, ISOLATE);
        run_for(QUIET_MS);
        for (uint32_t i = 0; i < count; i++)
            CHECK(view_is_stranded(&gateways[i].view) == (2 * (i < side ? side : count - side) <= count));
    }
}

static void test_each_side_of_a_partition_has_a_master_and_the_larger_side_wins(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        begin(2);
        uint32_t sides = 1 + below((1u << count) - 2), sizes[2] = {0}, masters[2] = {0};
        partition(sides);
        run_for(QUIET_MS);
        for (uint32_t i = 0; i < count; i++) {
            uint32_t side = sides >> i & 1, master = master_of(i);
            CHECK((sides >> master & 1) == side && (sizes[side]++ == 0 || masters[side] == master));
            masters[side] = master;
        }
        partition(0);
        run_for(QUIET_MS);
        uint32_t winner = check_converged();
        CHECK(winner == masters[0] || winner == masters[1]);
        CHECK(sizes[0] == sizes[1] || winner == masters[sizes[1] > sizes[0]]);
    }
}

static void test_views_converge_after_any_faults(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        begin(2);
        for (uint32_t round = 0; round < 20; round++) {
            uint32_t a = below(count), b = other_than(a);
            switch (below(5)) {
            case 0: inject(a, (enum fault)below(FAULTS)); break;
            case 1: repair(a); break;
            case 2: partition(below(1u << count)); break;
            case 3: dropped[a][b] = !dropped[a][b]; break;
            default: reset_link(a, b); break;
            }
            run_for(below(3000));
        }
        run_for(2 * QUIET_MS);
        forget_switches();
        run_for(QUIET_MS);
        check_switches(0, count); /* Even a network that stays broken causes no flapping. */
        partition(0);
        for (uint32_t i = 0; i < count; i++)
            repair(i);
        run_for(QUIET_MS);
        check_converged();
    }
}

static void test_a_gateway_with_other_settings_is_never_the_master(void **state)
{
    static struct view v;
    (void)state;
    peer_view_init(&v, 0, 1, 100);
    uint32_t other = view_add(&v, 2, 0, false);
    view_heartbeat_received(&v, other, &(struct heartbeat){.claim = {.epoch = 9, .master = 2}});
    view_set_health(&v, HEALTH_DRAINING);
    view_update(&v);
    assert_int_equal(v.members[other].state, PEER_LIVE);
    assert_int_equal(v.master, VIEW_SELF);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_faults_of_other_gateways_leave_the_master_alone),
        cmocka_unit_test(test_a_failed_master_is_replaced_once_and_does_not_return),
        cmocka_unit_test(test_one_broken_link_changes_nothing),
        cmocka_unit_test(test_a_stall_or_an_outage_of_all_gateways_changes_nothing),
        cmocka_unit_test(test_only_an_isolated_gateway_that_has_lost_contact_is_stranded),
        cmocka_unit_test(test_a_gateway_that_hears_a_majority_is_not_stranded),
        cmocka_unit_test(test_each_side_of_a_partition_has_a_master_and_the_larger_side_wins),
        cmocka_unit_test(test_views_converge_after_any_faults),
        cmocka_unit_test(test_a_gateway_with_other_settings_is_never_the_master),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
