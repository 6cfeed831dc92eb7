/* The student's nodes as processes: their starts, crashes, clocks and timers. */
#include <stdlib.h>

#include "base/hash.h"
#include "course/harness/student.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"

#define TICKS_PER_MS (US_PER_MS * FULL_SPEED)
#define TIMER_MAX_MS UINT32_MAX /* No run lasts as long, and ticks cannot overflow. */

struct testbed testbed;

struct host *host_calling(const char *function)
{
    if (!testbed.running)
        student_error("A function that reports a status or frees a node must call no env_ function.",
                      "%s() was called outside an event", function);
    return testbed.running;
}

void host_enter(struct host *host)
{
    KV_ASSERT(!testbed.running && host->state == HOST_UP);
    testbed.running = host;
    testbed.events++;
    host->outputs = host->syncs = 0;
}

void host_leave(struct host *host)
{
    KV_ASSERT(testbed.running == host);
    testbed.running = NULL;
    if (host->state == HOST_DYING)
        host_crash(host);
    else
        program_after_event(host);
    timeline_end_event();
}

/* ---- Clocks and timers */

static uint64_t ticks_now(const struct host *host)
{
    return host->ticks + (testbed.sim->now_us - host->ticks_at_us) * host->speed;
}

static void set_deadline(struct host_timer *timer, uint64_t due_ticks)
{
    uint64_t speed = timer->host->speed, now = ticks_now(timer->host);
    uint64_t left = due_ticks > now ? due_ticks - now : 0;
    timer->due_ticks = due_ticks;
    if (due_ticks && speed)
        sim_schedule(testbed.sim, &timer->event, testbed.sim->now_us + (left + speed - 1) / speed);
    else
        sim_cancel(testbed.sim, &timer->event);
}

static void fire_timer(struct sim *sim, struct sim_timer *event)
{
    (void)sim;
    struct host_timer *timer = container_of(event, struct host_timer, event);
    struct host *host = timer->host;
    timer->due_ticks = 0;
    host_enter(host);
    program_on_timer(host, (int)(timer - host->timers));
    host_leave(host);
}

void host_set_speed(struct host *host, uint32_t percent)
{
    host->ticks = ticks_now(host);
    host->ticks_at_us = testbed.sim->now_us;
    host->speed = percent;
    for (int i = 0; i < TESTBED_TIMERS; i++)
        set_deadline(&host->timers[i], host->timers[i].due_ticks);
}

static struct host_timer *find_timer(const char *function, int timer)
{
    struct host *host = host_calling(function);
    if (timer >= 0 && timer < TESTBED_TIMERS)
        return &host->timers[timer];
    judge_fail(BROKEN_CONTRACT, "n%u called %s() for timer %d, but the timers are 0 to %d.", host->id,
               function, timer, TESTBED_TIMERS - 1);
    return NULL;
}

/* A timer is always a little late, so that time passes even if a node keeps asking for 0 ms. */
void env_set_timer(int timer, uint64_t ms)
{
    struct host_timer *found = find_timer(__func__, timer);
    uint64_t late_ticks = sim_between(testbed.sim, TICKS_PER_MS / 10, TICKS_PER_MS / 5);
    ms = ms < TIMER_MAX_MS ? ms : TIMER_MAX_MS;
    if (found)
        set_deadline(found, ticks_now(found->host) + ms * TICKS_PER_MS + late_ticks);
}

void env_cancel_timer(int timer)
{
    struct host_timer *found = find_timer(__func__, timer);
    if (found)
        set_deadline(found, 0);
}

uint64_t env_now_ms(void)
{
    return ticks_now(host_calling(__func__)) / TICKS_PER_MS;
}

uint64_t env_random(uint64_t bound)
{
    struct host *host = host_calling(__func__);
    if (bound)
        return prng_below(&host->prng, bound);
    judge_fail(BROKEN_CONTRACT, "n%u called env_random(0), but the bound must be at least 1.", host->id);
    return 0;
}

/* ---- Processes */

void host_start(struct host *host)
{
    if (host->state != HOST_DOWN)
        return;
    host->state = HOST_UP;
    /* The numbers do not depend on earlier starts, so that shrinking can remove those. */
    prng_init(&host->prng, hash64_mix(testbed.sim->config.seed + testbed.sim->now_us) + host->id);
    if (host->starts++) {
        testbed.restarts++;
        timeline_landmark(host->id, SKETCH_UP, "restarts");
    }
    host_enter(host);
    program_start(host);
    host_leave(host);
}

void host_crash(struct host *host)
{
    if (host->state == HOST_DOWN)
        return;
    timeline_landmark(host->id, SKETCH_DOWN, "crashes%s%s", host->state == HOST_DYING ? " inside a sync" : "",
                      host->disk.dirty_to ? ", and loses unsynced writes" : "");
    program_stop(host);
    host->state = HOST_DOWN;
    host->topic = 0;
    host->doom = DOOM_NONE;
    host_disk_revert(&host->disk);
    for (int i = 0; i < TESTBED_TIMERS; i++)
        set_deadline(&host->timers[i], 0);
}

static void host_init(struct host *host, uint32_t id)
{
    uint64_t ahead_ms = hash64_mix(testbed.config.seed + id) % (testbed.config.skew_ms + 1);
    *host = (struct host){.id = id, .speed = FULL_SPEED, .ticks = ahead_ms * TICKS_PER_MS};
    for (int i = 0; i < TESTBED_TIMERS; i++)
        host->timers[i] = (struct host_timer){.event = {.fire = fire_timer, .embedded = true}, .host = host};
    for (uint32_t to = 1; to <= TESTBED_NODES_MAX; to++)
        list_init(&testbed.routes[id][to].held);
}

void testbed_init(const struct testbed_config *config)
{
    struct sim_config world = {.seed = config->seed,
                               .timing = config->seed,
                               .nodes = config->nodes + config->spare_nodes,
                               .delay_min_us = DELAY_MIN_US,
                               .delay_max_us = DELAY_MAX_US};
    KV_ASSERT(!testbed.sim && world.nodes <= TESTBED_NODES_MAX);
    testbed = (struct testbed){.config = *config, .sim = sim_create(&world), .nodes = config->nodes};
    /* Shrinking a script then leaves the delays of unrelated messages as they were. */
    testbed.sim->reseeds = true;
    srand((unsigned)config->seed); /* A student who calls rand() still gets repeatable runs. */
    judge_init();
    for (uint32_t id = 1; id <= world.nodes; id++)
        host_init(&testbed.hosts[id], id);
    hosts_each (host, ALL)
        host_start(host);
}

struct host *testbed_add_host(void)
{
    KV_ASSERT(testbed.nodes < testbed.sim->config.nodes);
    struct host *host = &testbed.hosts[++testbed.nodes];
    host_start(host);
    return host;
}

void testbed_deinit(void)
{
    routes_heal(); /* Held messages return to the simulation, which frees them. */
    sim_destroy(testbed.sim);
    testbed.sim = NULL;
    hosts_each (host, ALL) {
        if (host->state != HOST_DOWN)
            program_stop(host);
        buf_deinit(&host->disk.cached);
        buf_deinit(&host->disk.durable);
    }
}

struct wait {
    testbed_condition *done;
    const void *arg;
};

static bool is_over(struct sim *sim, void *arg)
{
    (void)sim;
    const struct wait *wait = arg;
    return judge.violation || (wait->done && wait->done(wait->arg));
}

bool testbed_run(testbed_condition *done, const void *arg, uint64_t limit_ms)
{
    return sim_run_until(testbed.sim, is_over, &(struct wait){done, arg}, limit_ms * US_PER_MS) &&
           !judge.violation;
}
