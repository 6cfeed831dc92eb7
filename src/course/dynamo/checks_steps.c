/* Carries out the assignment's own steps, and demands the progress that the stage promises. */
#include "base/hash.h"
#include "course/dynamo/hints.h"
#include "course/dynamo/rules.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"
#include "sim/describe.h"
#include "sim/explain/journal.h"

#define DRAIN_MS        10u /* Messages to a node that is down so long are lost. */
#define WAVES           3u
#define WAVE_MS         3u /* about half of a round of messages */
#define SUSPECT_POLLS   10u
#define SUSPECT_POLL_MS 500u

/* ---- Requests */

static uint32_t entrances_of(const struct script_step *step)
{
    return (rules.lesson >= RING ? step->who : N1) & all_hosts() & ~hosts_down();
}

/* The choice does not depend on the step's other keys, so that shrinking can remove those. */
static struct host *choose_entrance(const struct script_step *step, uint32_t key, uint32_t turn)
{
    uint32_t set = entrances_of(step);
    uint64_t skipped = (hash64_mix((uint64_t)step->salt << 32 | key) % UINT32_MAX + turn) %
                       (uint32_t)__builtin_popcount(set);
    while (skipped--)
        set &= set - 1;
    return first_host(set);
}

void rules_resolve(struct script_step *step)
{
    step->who &= all_hosts();
    step->peers &= all_hosts();
    if (step->verb < PUTS || step->verb > POWER_CUT)
        return;
    step->who = entrances_of(step);
    if (step->who && step->amount == 1 && step->verb != RIVAL_PUTS && step->verb != POLL)
        step->who = NODE(choose_entrance(step, step->key, 0)->id);
}

static void send_for_key(const struct script_step *step, uint32_t key, uint32_t wave)
{
    switch (step->verb) {
    case OVERLAP:
        for (uint32_t i = 0; i < 2 && entrances_of(step); i++) {
            bool is_put = hash64_mix((uint64_t)step->salt << 32 | key << 8 | wave << 1 | i) % 2;
            judge_call(choose_entrance(step, key, 0), is_put ? CALL_PUT : CALL_GET, key);
        }
        break;
    case POLL:
        hosts_each (host, step->who)
            judge_call(host, CALL_GET, key);
        break;
    case RIVAL_PUTS:
        for (uint32_t i = 0; i < 3 && entrances_of(step); i++)
            judge_call(choose_entrance(step, key, i / 2), CALL_PUT, key);
        break;
    default:
        judge_call(choose_entrance(step, key, 0),
                   step->verb == PUTS || step->verb == POWER_CUT ? CALL_PUT : CALL_GET, key);
    }
}

/* Sends the step's requests, and waits for their answers. Returns the position of the first call. */
static uint32_t exchange(const struct script_step *step)
{
    uint32_t first = judge.call_count;
    for (uint32_t wave = 0; wave < (step->verb == OVERLAP ? WAVES : 1); wave++) {
        if (wave)
            testbed_run(NULL, NULL, WAVE_MS);
        for (uint32_t key = step->key;
             key < step->key + step->amount && entrances_of(step) && !judge.violation; key++)
            send_for_key(step, key, wave);
    }
    uint64_t deadline_us = testbed.sim->now_us + ANSWER_MS * US_PER_MS;
    for (uint32_t i = first; i < judge.call_count && testbed.sim->now_us < deadline_us; i++)
        testbed_run(call_is_answered, &judge.calls[i],
                    (deadline_us - testbed.sim->now_us + US_PER_MS - 1) / US_PER_MS);
    return first;
}

/* Returns the hint for a call without an answer, or NULL if the stage promises none. */
static const char *promise_for(const struct call *call)
{
    static const char *const silent_hints[] = {
        [ONE_SERVER] = SERVER_SILENT_HINT, [HUB] = HUB_SILENT_HINT, [RING] = PEER_SILENT_HINT};
    const struct host *host = &testbed.hosts[call->node];
    if (host->state != HOST_UP)
        return NULL;
    if (!outage_is_disorder() && !hosts_down())
        return silent_hints[rules.lesson < RING ? rules.lesson : RING];
    if (!outage_is_disorder())
        return rules.lesson >= QUORUMS ? QUORUM_HINT : NULL;
    /* After a recovery, a failure detector may still shun the only nodes that are reachable. */
    bool has_recovered = rules.outage.link_changes > 1 || rules.outage.absent != hosts_down();
    bool is_owed = rules.lesson >= HANDOFF && call->request.operation == CALL_PUT && !has_recovered &&
                   hosts_reached(host) != NODE(host->id);
    return is_owed ? FALLBACK_HINT : NULL;
}

static void expect_answers(uint32_t first, uint32_t down_before)
{
    outage_observe();
    if (rules.only_measures || hosts_down() != down_before)
        return;
    for (const struct call *call = &judge.calls[first]; call < judge.calls + judge.call_count; call++) {
        const char *hint = call->state == CALL_PENDING ? promise_for(call) : NULL;
        if (hint) {
            timeline_highlight_call(call);
            judge_fail(blame(NO_ANSWER, hint, call), "n%u has not answered %s within %u ms.", call->node,
                       call_describe(call).text, ANSWER_MS);
            return;
        }
    }
}

static void expect_share(uint32_t first)
{
    uint32_t asked = judge.call_count - first, lost = 0;
    for (uint32_t i = first; i < judge.call_count; i++)
        lost += judge.calls[i].state == CALL_PENDING;
    if (hosts_down() && !outage_is_disorder() && 100 * lost > SHARE_PERCENT * asked)
        judge_fail(blame(SHARE_TOO_LARGE, SHARE_HINT, NULL),
                   "While only n%u was down, %u of %u keys could not be read. One death may cost %u %%.",
                   first_host(hosts_down())->id, lost, asked, SHARE_PERCENT);
}

static void perform_requests(const struct script_step *step)
{
    uint32_t down = hosts_down(), first = exchange(step);
    expect_answers(first, down);
    if (step->verb == EXPECT_SHARE)
        expect_share(first);
    if (step->verb == POWER_CUT) {
        hosts_each (host, ALL)
            host_crash(host);
        testbed_run(NULL, NULL, DRAIN_MS);
    }
}

/* ---- Recovery */

static void settle(void)
{
    script_end_faults(ALL);
    uint64_t since_us =
        rules.last_put_us > rules.outage.last_seen_us ? rules.last_put_us : rules.outage.last_seen_us;
    uint64_t end_us = since_us + SETTLE_MS * US_PER_MS;
    if (end_us > testbed.sim->now_us)
        testbed_run(NULL, NULL, (end_us - testbed.sim->now_us) / US_PER_MS + 1);
    outage_observe();
}

static void join(void)
{
    settle();
    uint32_t members = all_hosts();
    rules.chronicle.joins++;
    timeline_landmark(testbed_add_host()->id, SKETCH_UP, "joins");
    hosts_each (host, members)
        program_on_members(host);
    testbed_run(NULL, NULL, SETTLE_MS);
}

static void wipe(uint32_t victims)
{
    KV_ASSERT(__builtin_popcount(victims) <= 2);
    settle();
    hosts_each (host, victims) {
        rules.chronicle.wipes++;
        host_crash(host);
        host_disk_wipe(host);
    }
    outage_observe();
    settle();
}

/* ---- Suspicions */

static const char *hint_for_suspicion(const struct host *host, const struct host *suspect)
{
    if (testbed.routes[suspect->id][host->id].cut)
        return INDIRECT_HINT;
    return suspect->starts > 1 ? RETURN_HINT : PATIENCE_HINT;
}

static void check_suspects(struct host *host)
{
    uint32_t reached = hosts_reached(host), suspects = program_suspects(host);
    uint32_t wronged = suspects & reached, missed = all_hosts() & ~reached & ~suspects;
    if (!wronged && !missed)
        return;
    struct buf answer = {0};
    text_printf(&answer, "suspects %s", suspects ? "" : "no node");
    describe_nodes(suspects, &answer);
    timeline_landmark(host->id, SKETCH_STATE, "%s", (const char *)answer.data);
    const struct host *other = first_host(wronged ? wronged : missed);
    if (wronged)
        judge_fail(blame(FALSE_SUSPICION, hint_for_suspicion(host, other), NULL),
                   "n%u %s, although n%u has been running and connected for more than %u s.", host->id,
                   (const char *)answer.data, other->id, SETTLE_MS / 1000);
    else
        judge_fail(blame(MISSED_DEATH, DEATH_HINT, NULL),
                   "n%u %s, although n%u has been %s for more than %u s.", host->id,
                   (const char *)answer.data, other->id, other->state == HOST_UP ? "unreachable" : "down",
                   SETTLE_MS / 1000);
    buf_deinit(&answer);
}

static void expect_suspects(void)
{
    hosts_each (host, ALL)
        host->doom = DOOM_NONE;
    testbed_run(NULL, NULL, SETTLE_MS);
    for (uint32_t i = 0; i < SUSPECT_POLLS && !judge.violation; i++) {
        testbed_run(NULL, NULL, SUSPECT_POLL_MS);
        hosts_each (host, ~hosts_down())
            check_suspects(host);
    }
}

/* ---- Steps */

void rules_perform(const struct script *script, const struct script_step *step, struct buf *narration)
{
    (void)script, (void)narration;
    if (step->verb == SPLIT || step->verb == ISOLATE || step->verb == CUT_LINKS) {
        rules.outage.link_changes++;
        rules.chronicle.cuts++;
    }
    switch (step->verb) {
    case PUTS:
    case GETS:
    case RIVAL_PUTS:
    case OVERLAP:
    case POLL:
    case EXPECT_SHARE:
    case POWER_CUT: perform_requests(step); break;
    case CUT_LINKS: routes_set_cut(step->who, step->peers, true); break;
    case SETTLE: settle(); break;
    case JOIN: join(); break;
    case WIPE: wipe(step->who); break;
    case EXPECT_SUSPECTS: expect_suspects(); break;
    case COUNT:
        hosts_each (host, ALL)
            host->usage = (struct host_usage){.disk_bytes = host->usage.disk_bytes};
        break;
    default: script_perform(step);
    }
    outage_observe();
}
