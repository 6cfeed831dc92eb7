/* The background scheduler, on a model of a node whose latency depends on its background work. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/id.h"
#include "model/outbox.h"
#include "server/storage/scheduler/scheduler.h"

#define SECOND     UINT64_C(1000000)
#define SLICE_US   UINT64_C(250)
#define ONLY(work) (1u << (work))

struct model {
    struct scheduler scheduler;
    uint64_t now_us;
    unsigned wanted;          /* A bit for each class that always has work. */
    uint64_t latency_us;      /* Of a request while no background work runs. 0: there are no requests. */
    uint64_t interference_us; /* Added to a request while background work runs. */
    uint32_t backlog;         /* Reported at each step, unless it is 0. */
    uint64_t ran_us[WORK_CLASSES];
    uint64_t mean_latency_us;
};

/* Each step is one slice long and completes one request. The results cover this call only. */
static void run(struct model *m, uint64_t duration_us)
{
    uint64_t sum_us = 0;
    memset(m->ran_us, 0, sizeof m->ran_us);
    for (uint64_t end_us = m->now_us + duration_us; m->now_us < end_us;) {
        unsigned running = 0;
        if (m->backlog)
            scheduler_set_backlog(&m->scheduler, m->now_us, m->backlog);
        for (enum work_class work = WORK_NONE; work < WORK_CLASSES; work++)
            if (m->wanted & ONLY(work) && scheduler_pause_us(&m->scheduler, m->now_us, work) == 0)
                running |= ONLY(work);
        m->now_us += SLICE_US;
        for (enum work_class work = WORK_NONE; work < WORK_CLASSES; work++) {
            if (!(running & ONLY(work)))
                continue;
            scheduler_charge(&m->scheduler, m->now_us, work, SLICE_US);
            m->ran_us[work] += SLICE_US;
        }
        uint64_t latency_us = m->latency_us + (running ? m->interference_us : 0);
        sum_us += latency_us;
        if (m->latency_us)
            scheduler_report(&m->scheduler, m->now_us,
                             (struct foreground_report){.completed = 1, .waited_us = latency_us});
    }
    m->mean_latency_us = sum_us / (duration_us / SLICE_US);
}

static struct model under_load(void)
{
    struct model m = {.now_us = 1000 * SECOND, .latency_us = 400};
    run(&m, 3 * SECOND);
    return m;
}

/* Returns the percentage of time that a class gets once the controller has settled. */
static uint64_t settled_percent(struct model *m, enum work_class work)
{
    run(m, 2 * SECOND);
    run(m, 4 * SECOND);
    return m->ran_us[work] * 100 / (4 * SECOND);
}

static void without_reports_everything_is_allowed(void **state)
{
    struct model m = {.wanted = ~0u};
    m.backlog = 50;
    run(&m, 2 * SECOND);
    for (enum work_class work = WORK_NONE; work < WORK_CLASSES; work++)
        assert_int_equal(m.ran_us[work], 2 * SECOND);
}

static void harmless_work_pauses_only_for_probes(void **state)
{
    struct model m = under_load();
    m.wanted = ONLY(WORK_ANTI_ENTROPY);
    assert_in_range(settled_percent(&m, WORK_ANTI_ENTROPY), 93, 95);
    assert_int_equal(m.scheduler.backoffs, 0);
}

static void new_work_begins_gently(void **state)
{
    struct model m = under_load();
    assert_int_equal(scheduler_share(&m.scheduler, m.now_us), SHARE_START);
}

static void latency_stays_near_its_baseline(void **state)
{
    for (uint64_t interference_us = 600; interference_us <= 2400; interference_us *= 2) {
        struct model m = under_load();
        m.wanted = ONLY(WORK_ANTI_ENTROPY);
        m.interference_us = interference_us;
        uint64_t percent = settled_percent(&m, WORK_ANTI_ENTROPY);
        assert_in_range(m.mean_latency_us, m.latency_us * 5 / 4, m.latency_us * 5 / 2);
        assert_in_range(percent, SHARE_MIN, 90);
        assert_true(m.scheduler.backoffs > 0);
    }
}

static void every_class_keeps_a_minimum_share(void **state)
{
    struct model m = under_load();
    m.wanted = ~ONLY(WORK_NONE);
    m.interference_us = SECOND / 10;
    assert_in_range(settled_percent(&m, WORK_ANTI_ENTROPY), SHARE_MIN - 1, SHARE_MIN);
    assert_true(m.ran_us[WORK_STREAMING] > 2 * m.ran_us[WORK_ANTI_ENTROPY]);
    assert_true(m.ran_us[WORK_URGENT] > m.ran_us[WORK_STREAMING] * 5 / 4);
    for (enum work_class work = WORK_URGENT; work < WORK_CLASSES; work++)
        assert_true(m.ran_us[work] >= 4 * SECOND * 4 / 100);
}

static void active_classes_divide_the_share(void **state)
{
    struct model alone = under_load(), pair = under_load();
    alone.wanted = ONLY(WORK_ANTI_ENTROPY);
    pair.wanted = ONLY(WORK_ANTI_ENTROPY) | ONLY(WORK_COMPACTION);
    run(&alone, SECOND / 4);
    run(&pair, SECOND / 4);
    assert_true(pair.ran_us[WORK_ANTI_ENTROPY] < alone.ran_us[WORK_ANTI_ENTROPY] * 2 / 3);
    assert_in_range(pair.ran_us[WORK_COMPACTION], pair.ran_us[WORK_ANTI_ENTROPY] * 9 / 10,
                    pair.ran_us[WORK_ANTI_ENTROPY] * 11 / 10);
}

static void an_idle_node_runs_at_full_speed(void **state)
{
    struct model m = under_load();
    m.wanted = ONLY(WORK_ANTI_ENTROPY);
    m.interference_us = SECOND / 10;
    run(&m, SECOND);
    m.latency_us = 0;
    run(&m, SCHEDULER_IDLE_US);
    run(&m, 2 * SECOND);
    assert_int_equal(m.ran_us[WORK_ANTI_ENTROPY], 2 * SECOND);
}

/* Latency that rises for another reason must not hold background work at its minimum for ever. */
static void the_baseline_follows_the_load(void **state)
{
    struct model m = under_load();
    m.wanted = ONLY(WORK_ANTI_ENTROPY);
    m.latency_us *= 10;
    run(&m, SECOND);
    assert_int_equal(scheduler_share(&m.scheduler, m.now_us), SHARE_MIN);
    run(&m, 10 * SECOND);
    assert_true(settled_percent(&m, WORK_ANTI_ENTROPY) > 90);
}

static void the_baseline_is_found_while_work_runs(void **state)
{
    struct model m = {
        .now_us = SECOND / 2, .wanted = ONLY(WORK_ANTI_ENTROPY), .latency_us = 400, .interference_us = 2000};
    assert_true(settled_percent(&m, WORK_ANTI_ENTROPY) < 50);
    assert_in_range(m.scheduler.baseline_us, 400, 450);
}

static void a_backlog_moves_time_from_streaming_to_compaction(void **state)
{
    struct model m = under_load();
    m.wanted = ONLY(WORK_STREAMING) | ONLY(WORK_COMPACTION);
    m.backlog = SHARE_FULL;
    assert_in_range(settled_percent(&m, WORK_STREAMING), 5, 6);
    assert_int_equal(m.ran_us[WORK_COMPACTION], 4 * SECOND);
    m.interference_us = SECOND / 10;
    m.backlog = 60;
    assert_in_range(settled_percent(&m, WORK_COMPACTION), 55, 60);
    m.backlog = 0;
    m.interference_us = 0;
    assert_true(settled_percent(&m, WORK_STREAMING) > 90);
}

static void a_stall_slows_repair_and_frees_the_engine(void **state)
{
    struct model m = under_load();
    scheduler_report(&m.scheduler, m.now_us, (struct foreground_report){.in_flight = 1});
    m.latency_us = 0;
    m.wanted = ONLY(WORK_ANTI_ENTROPY) | ONLY(WORK_FLUSH);
    assert_in_range(settled_percent(&m, WORK_ANTI_ENTROPY), SHARE_MIN - 1, SHARE_MIN);
    assert_int_equal(m.ran_us[WORK_FLUSH], 4 * SECOND);
}

static void a_pause_is_bounded(void **state)
{
    struct model m = under_load();
    scheduler_charge(&m.scheduler, m.now_us, WORK_SCRUBBING, 60 * SECOND);
    assert_int_equal(scheduler_pause_us(&m.scheduler, m.now_us, WORK_SCRUBBING), SCHEDULER_PAUSE_MAX_US);
    assert_int_equal(scheduler_pause_us(&m.scheduler, m.now_us, WORK_NONE), 0);
    assert_int_equal(scheduler_share(&m.scheduler, UINT64_MAX / 2), SHARE_FULL);
}

static bool upper_half_is_at_risk(const void *arg, uint64_t token)
{
    return token > UINT64_MAX / 2;
}

static enum work_class class_of(enum id_owner owner, struct effect effect)
{
    effect.op = id_make(owner, 1);
    return work_class_of(&effect, upper_half_is_at_risk, NULL);
}

static void effects_are_classified_by_their_owner(void **state)
{
    struct effect page = {.type = EF_STORE_ROWS};
    struct effect tree = {.type = EF_STORE_TREE, .tree = {.partition = 3, .partitions = 4}};
    assert_int_equal(class_of(ID_REPLICA, page), WORK_NONE);
    assert_int_equal(class_of(ID_FOLLOW, page), WORK_NONE);
    assert_int_equal(class_of(ID_DROP, page), WORK_CLEANUP);
    assert_int_equal(class_of(ID_ENTROPY, page), WORK_ANTI_ENTROPY);
    assert_int_equal(class_of(ID_TAKEOVER, page), WORK_STREAMING);
    page.rows.after.token = UINT64_MAX;
    assert_int_equal(class_of(ID_TAKEOVER, page), WORK_URGENT);
    assert_int_equal(class_of(ID_ENTROPY, tree), WORK_URGENT);
    tree.tree.rehash = true;
    assert_int_equal(class_of(ID_ENTROPY, tree), WORK_SCRUBBING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_reports_everything_is_allowed),
        cmocka_unit_test(harmless_work_pauses_only_for_probes),
        cmocka_unit_test(new_work_begins_gently),
        cmocka_unit_test(latency_stays_near_its_baseline),
        cmocka_unit_test(every_class_keeps_a_minimum_share),
        cmocka_unit_test(active_classes_divide_the_share),
        cmocka_unit_test(an_idle_node_runs_at_full_speed),
        cmocka_unit_test(the_baseline_follows_the_load),
        cmocka_unit_test(the_baseline_is_found_while_work_runs),
        cmocka_unit_test(a_backlog_moves_time_from_streaming_to_compaction),
        cmocka_unit_test(a_stall_slows_repair_and_frees_the_engine),
        cmocka_unit_test(a_pause_is_bounded),
        cmocka_unit_test(effects_are_classified_by_their_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
