/* Carries out the steps of a script. */
#include "course/raft/script.h"

#include <inttypes.h>

#include "course/harness/steps.h"
#include "course/raft/timeline.h"
#include "sim/describe.h"
#include "sim/plan.h"

#define STEERING_LIMIT_MS 12000u
#define REPEAT_MS         10u
#define REPEAT_LIMIT_MS   1200u /* more than the longest election timeout */
#define FAULT_AMOUNT      40    /* a percentage, or a delay in ms */

void script_append(struct script *script, struct script_step step)
{
    KV_ASSERT(script->count < SCRIPT_STEPS_MAX);
    script->steps[script->count++] = step;
}

static uint32_t resolve(uint32_t set)
{
    uint32_t leader = NODE(judge.newest.leader ? judge.newest.leader : 1);
    set |= (set & LEADER ? leader : 0) | (set & FOLLOWERS ? ALL & ~leader : 0);
    return set & (NODE(testbed.nodes + 1) - NODE(1));
}

static struct host *first_of(uint32_t set)
{
    KV_ASSERT(set);
    return &testbed.hosts[__builtin_ctz(set)];
}

/* ---- The network */

static void set_cut(uint32_t one_side, uint32_t other_side, bool cut)
{
    hosts_each (a, one_side)
        hosts_each (b, other_side)
            testbed.routes[a->id][b->id].cut = testbed.routes[b->id][a->id].cut = cut;
}

static void split_off(uint32_t group)
{
    set_cut(ALL, ALL, false);
    set_cut(group, ~group, true);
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
                                                       .node = first_of(step->who)->id,
                                                       .peer = first_of(step->peers)->id,
                                                       .group = step->peers,
                                                       .amount = FAULT_AMOUNT,
                                                       .duration_us = step->amount * US_PER_MS});
}

/* ---- Steering */

/* A host, and its state when a step began. */
struct baseline {
    const struct host *host;
    uint64_t term, applied;
};

static bool has_won(const void *arg)
{
    const struct host *host = ((const struct baseline *)arg)->host;
    return host->status.is_leader && host->status.term == judge.newest.term;
}

static bool has_new_term(const void *arg)
{
    const struct baseline *before = arg;
    return before->host->status.term > before->term && before->host->status.term >= judge.newest.term;
}

static bool has_applied(const void *arg)
{
    const struct baseline *before = arg;
    return before->host->applied > before->applied;
}

static bool await(testbed_condition *done, const struct host *host)
{
    struct baseline before = {host, host->status.term, host->applied};
    return host->state == HOST_UP && testbed_run(done, &before, STEERING_LIMIT_MS);
}

static void favour(const struct script_step *step, uint32_t slow_percent)
{
    set_cut(ALL, ALL, true);
    set_cut(step->who, step->peers, false);
    hosts_each (host, ALL)
        host_set_speed(host, step->peers & NODE(host->id) ? slow_percent : 0);
    host_set_speed(first_of(step->who), FULL_SPEED);
}

static bool repeat_until_won(const struct script_step *step, uint32_t slow_percent)
{
    struct host *host = first_of(step->who);
    favour(step, FULL_SPEED);
    host_set_speed(host, slow_percent);
    for (uint32_t ms = 0; ms < REPEAT_LIMIT_MS; ms += REPEAT_MS) {
        hosts_each (peer, step->peers)
            route_repeat(&testbed.routes[host->id][peer->id]);
        if (testbed_run(has_won, &(struct baseline){.host = host}, REPEAT_MS))
            return true;
    }
    return false;
}

/* ---- Steps */

static void end_faults(uint32_t group)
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
    case GET: judge_call(host, RAFT_GET, step->key); break;
    case PUT:
        for (uint32_t i = 0; i < step->amount; i++)
            judge_call(host, RAFT_PUT, step->key);
        break;
    default:
        KV_ASSERT(step->verb == HOLD || step->verb == RELEASE || step->verb == THROTTLE);
        hosts_each (peer, step->peers)
            change_route(step, &testbed.routes[host->id][peer->id]);
    }
}

/* Returns false if the step has waited in vain. */
static bool perform(const struct script_step *step, uint32_t slow_percent)
{
    switch (step->verb) {
    case ELECT:
    case CAMPAIGN:
        favour(step, slow_percent);
        return await(step->verb == ELECT ? has_won : has_new_term, first_of(step->who));
    case REPEAT: return repeat_until_won(step, slow_percent);
    case AWAIT_APPLY: return await(has_applied, first_of(step->who));
    case SPLIT: split_off(step->who); break;
    case ISOLATE: set_cut(step->who, ALL, true); break;
    case FLAKY: testbed.flaky_percent = step->amount; break;
    case FAULT: begin_fault(step); break;
    case WAIT: testbed_run(NULL, NULL, step->amount); break;
    case EXPECT_LEADER:
    case EXPECT_NO_LEADER:
    case EXPECT_STALEMATE:
    case EXPECT_CALM:
    case EXPECT_SERVICE:
    case EXPECT_SUCCESSOR:
    case EXPECT_CAMPAIGN:
        end_faults(step->who);
        script_expect(step);
        break;
    default: hosts_each (host, step->who) perform_at(step, host);
    }
    return true;
}

static void perform_narrated(const struct script_step *step, uint32_t slow_percent)
{
    struct buf text = {0};
    uint64_t term = judge.newest.term;
    script_describe(step, &text);
    timeline_step((const char *)text.data);
    if (!perform(step, slow_percent) && !judge.violation)
        text_printf(&text, " The wait ends without that result, which is no failure.");
    if (judge.newest.term != term)
        text_printf(&text, " n%u wins term %" PRIu64 ".", judge.newest.leader, judge.newest.term);
    check_step("%s", (const char *)text.data);
    buf_deinit(&text);
}

uint32_t script_play(const struct script *script, enum play_mode mode)
{
    if (mode == PLAY_NARRATED) {
        timeline_enable();
        check_step("%u nodes start with empty disks.", script->nodes);
    }
    testbed_init(script->nodes, script->seed);
    uint32_t begun = 0;
    while (begun < script->count && !judge.violation) {
        struct script_step step = script->steps[begun++];
        step.who = resolve(step.who);
        step.peers = resolve(step.peers);
        if (mode == PLAY_NARRATED)
            perform_narrated(&step, script->slow_percent);
        else
            perform(&step, script->slow_percent);
        judge_history();
    }
    testbed_deinit();
    return begun;
}
