/* Carries out the capstone's own steps. */
#include "course/raft/script.h"

#include <inttypes.h>

#include "course/testbed/assignment.h"
#include "sim/describe.h"

#define STEERING_LIMIT_MS 12000u
#define REPEAT_MS         10u
#define REPEAT_LIMIT_MS   1200u /* more than the longest election timeout */

static uint32_t resolve(uint32_t set)
{
    uint32_t leader = NODE(consensus.newest.leader ? consensus.newest.leader : 1);
    set |= (set & LEADER ? leader : 0) | (set & FOLLOWERS ? ALL & ~leader : 0);
    return set & all_hosts();
}

void rules_resolve(struct script_step *step)
{
    step->who = resolve(step->who);
    step->peers = resolve(step->peers);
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
    return report_of(host)->status.is_leader && report_of(host)->status.term == consensus.newest.term;
}

static bool has_new_term(const void *arg)
{
    const struct baseline *before = arg;
    return report_of(before->host)->status.term > before->term &&
           report_of(before->host)->status.term >= consensus.newest.term;
}

static bool has_applied(const void *arg)
{
    const struct baseline *before = arg;
    return report_of(before->host)->applied > before->applied;
}

static bool await(testbed_condition *done, const struct host *host)
{
    struct baseline before = {host, report_of(host)->status.term, report_of(host)->applied};
    return host->state == HOST_UP && testbed_run(done, &before, STEERING_LIMIT_MS);
}

static void favour(const struct script_step *step, uint32_t slow_percent)
{
    routes_set_cut(ALL, ALL, true);
    routes_set_cut(step->who, step->peers, false);
    hosts_each (host, ALL)
        host_set_speed(host, step->peers & NODE(host->id) ? slow_percent : 0);
    host_set_speed(first_host(step->who), FULL_SPEED);
}

static bool repeat_until_won(const struct script_step *step, uint32_t slow_percent)
{
    struct host *host = first_host(step->who);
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

static void send_requests(const struct script_step *step)
{
    hosts_each (host, step->who) {
        if (step->verb == GET)
            judge_call(host, CALL_GET, step->key);
        for (uint32_t i = 0; step->verb == PUT && i < step->amount; i++)
            judge_call(host, CALL_PUT, step->key);
    }
}

/* Returns false if the step has waited in vain. */
static bool perform(const struct script_step *step, uint32_t slow_percent)
{
    switch (step->verb) {
    case ELECT:
    case CAMPAIGN:
        favour(step, slow_percent);
        return await(step->verb == ELECT ? has_won : has_new_term, first_host(step->who));
    case REPEAT: return repeat_until_won(step, slow_percent);
    case AWAIT_APPLY: return await(has_applied, first_host(step->who));
    case PUT:
    case GET: send_requests(step); break;
    case EXPECT_LEADER:
    case EXPECT_NO_LEADER:
    case EXPECT_STALEMATE:
    case EXPECT_CALM:
    case EXPECT_SERVICE:
    case EXPECT_SUCCESSOR:
    case EXPECT_CAMPAIGN:
        script_end_faults(step->who);
        script_expect(step);
        break;
    default: script_perform(step);
    }
    return true;
}

void rules_perform(const struct script *script, const struct script_step *step, struct buf *narration)
{
    /* A very slow voter never becomes a rival. A faster one suits designs that send from a timer, or that ignore
     * candidates until the last leader has timed out. */
    static const uint32_t slow_percents[] = {10, 30, 3};
    uint64_t term = consensus.newest.term;
    bool is_reached =
        perform(step, slow_percents[script->variation % (sizeof slow_percents / sizeof *slow_percents)]);
    if (narration && !is_reached && !judge.violation)
        text_printf(narration, " The wait ends without that result, which is no failure.");
    if (narration && consensus.newest.term != term)
        text_printf(narration, " n%u wins term %" PRIu64 ".", consensus.newest.leader, consensus.newest.term);
    judge_history();
}
