#include "course/testbed/script.h"

#include "course/harness/steps.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"
#include "sim/plan.h"

#define FAULT_AMOUNT 40 /* a percentage, or a delay in ms */

void script_append(struct script *script, struct script_step step)
{
    KV_ASSERT(script->count < SCRIPT_STEPS_MAX);
    script->steps[script->count++] = step;
}

static void split_off(uint32_t group)
{
    routes_set_cut(ALL, ALL, false);
    routes_set_cut(group, ~group, true);
    hosts_each (host, ALL)
        host_set_speed(host, FULL_SPEED);
}

static void change_route(const struct script_step *step, struct route *route)
{
    uint64_t us = step->amount * US_PER_MS;
    if (step->verb == HOLD)
        route->hold_until_us = us ? testbed.sim->now_us + us : UINT64_MAX;
    else if (step->verb == THROTTLE)
        route->gap_us = us;
    else
        route_release(route);
}

static void begin_fault(const struct script_step *step)
{
    KV_ASSERT(step->fault < FAULT_CLOG);
    if (!testbed.faults)
        testbed.faults = faults_create(testbed.sim, 0, 0);
    faults_perform(testbed.faults, &(struct plan_step){.fault = step->fault,
                                                       .node = first_host(step->who)->id,
                                                       .peer = first_host(step->peers)->id,
                                                       .group = step->peers,
                                                       .amount = FAULT_AMOUNT,
                                                       .duration_us = step->amount * US_PER_MS});
}

void script_end_faults(uint32_t group)
{
    routes_heal();
    split_off(group);
    hosts_each (host, group) {
        host->doom = DOOM_NONE;
        host_start(host);
    }
}

static void perform_at(const struct script_step *step, struct host *host)
{
    switch (step->verb) {
    case CLOCK: host_set_speed(host, step->amount); break;
    case CRASH: host_crash(host); break;
    case DOOM: host->doom = (enum doom)step->amount; break;
    case RESTART: host_start(host); break;
    default:
        KV_ASSERT(step->verb == HOLD || step->verb == RELEASE || step->verb == THROTTLE);
        hosts_each (peer, step->peers)
            change_route(step, &testbed.routes[host->id][peer->id]);
    }
}

void script_perform(const struct script_step *step)
{
    switch (step->verb) {
    case SPLIT: split_off(step->who); break;
    case ISOLATE: routes_set_cut(step->who, ALL, true); break;
    case FLAKY: testbed.flaky_percent = step->amount; break;
    case FAULT: begin_fault(step); break;
    case WAIT: testbed_run(NULL, NULL, step->amount); break;
    default: hosts_each (host, step->who) perform_at(step, host);
    }
}

static void perform_narrated(const struct script *script, const struct script_step *step)
{
    struct buf text = {0};
    script_describe(step, &text);
    timeline_step((const char *)text.data);
    rules_perform(script, step, &text);
    check_step("%s", (const char *)text.data);
    buf_deinit(&text);
}

uint32_t script_play(const struct script *script, enum play_mode mode)
{
    if (mode == PLAY_NARRATED) {
        timeline_enable();
        if (script->nodes == 1)
            check_step("Start one node with an empty disk.");
        else
            check_step("Start %u nodes with empty disks.", script->nodes);
    }
    rules_begin(script);
    uint32_t begun = 0;
    while (begun < script->count && !judge.violation) {
        struct script_step step = script->steps[begun++];
        rules_resolve(&step);
        if (mode == PLAY_NARRATED)
            perform_narrated(script, &step);
        else
            rules_perform(script, &step, NULL);
    }
    testbed_deinit();
    return begun;
}
