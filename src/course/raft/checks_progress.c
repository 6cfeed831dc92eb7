/* What a group of nodes must achieve once its faults have ended. The handout states these limits. They are generous,
 * because the slowest design that the handout allows must meet them with any seed. */
#include <inttypes.h>

#include "course/raft/script.h"
#include "sim/describe.h"

#define PROGRESS_SECONDS    30u
#define PROGRESS_MS         (PROGRESS_SECONDS * UINT64_C(1000))
#define SETTLE_MS           2000u
#define CALM_SECONDS        5u
#define CALM_MS             (CALM_SECONDS * UINT64_C(1000))
#define IDLE_MESSAGES_PER_S 1000u
#define ANSWER_MS           2000u
#define RETRY_MS            500u
#define DUPLICATE_PERCENT   30u /* A duplicated vote must not turn a minority into a majority. */
#define SLOW_PERCENT \
    10u /* On such a clock, the shortest election timeout outlasts the longest one of a rival. */
#define SLOW_SECONDS 5u /* on that clock */

/* Returns the group's only leader if all nodes of the group are in its term, and otherwise NULL. */
static struct host *leader_of(uint32_t group)
{
    struct host *leader = NULL;
    uint64_t term = report_of(first_host(group))->status.term;
    hosts_each (host, group) {
        if (report_of(host)->status.term != term)
            return NULL;
        if (report_of(host)->status.is_leader)
            leader = host;
    }
    return leader;
}

static bool has_leader(const void *group)
{
    return leader_of(*(const uint32_t *)group);
}

static bool has_no_leader(const void *group)
{
    return !has_leader(group);
}

static struct host *expect_leader(uint32_t group)
{
    if (testbed_run(has_leader, &group, PROGRESS_MS))
        return leader_of(group);
    struct buf states = {0};
    hosts_each (host, group)
        text_printf(&states, "%s n%u %s term %" PRIu64, states.len ? "," : "", host->id,
                    report_of(host)->status.is_leader ? "leads" : "is in", report_of(host)->status.term);
    judge_fail(NO_LEADER, "After %u s, the nodes have not agreed on a term and its leader:%s.",
               PROGRESS_SECONDS, (const char *)states.data);
    buf_deinit(&states);
    return NULL;
}

struct minority {
    uint32_t group;
    uint64_t term; /* Votes for terms up to this one may have crossed the partition before it began. */
};

static const struct host *usurper_in(const struct minority *minority)
{
    hosts_each (host, minority->group) {
        if (report_of(host)->status.is_leader && report_of(host)->status.term > minority->term)
            return host;
    }
    return NULL;
}

static bool has_usurper(const void *minority)
{
    return usurper_in(minority);
}

static void expect_no_leader(uint32_t group)
{
    struct minority minority = {group, consensus.highest_term};
    testbed.flaky_percent = DUPLICATE_PERCENT;
    if (testbed_run(has_usurper, &minority, CALM_MS))
        judge_fail(MINORITY_LEADER, "n%u has won an election in a group of only %d of the %u nodes.",
                   usurper_in(&minority)->id, __builtin_popcount(group), testbed.nodes);
    testbed.flaky_percent = 0;
}

/* The wait is as long as an election may take, so nodes that take turns by the clock cannot sit it out. */
static void expect_stalemate(uint32_t group)
{
    KV_ASSERT(group == all_hosts());
    hosts_each (from, ALL)
        hosts_each (to, ALL)
            testbed.routes[from->id][to->id].cut = (from->id - 1) / 2 != (to->id - 1) / 2;
    struct minority everyone = {ALL, consensus.highest_term};
    if (testbed_run(has_usurper, &everyone, PROGRESS_MS))
        judge_fail(MINORITY_LEADER, "n%u has won an election, although no node could reach a majority.",
                   usurper_in(&everyone)->id);
}

static void expect_calm(uint32_t group)
{
    expect_leader(group);
    testbed_run(NULL, NULL, SETTLE_MS);
    const struct host *leader = expect_leader(group);
    if (!leader)
        return;
    uint64_t before = testbed.messages, term = report_of(leader)->status.term;
    if (testbed_run(has_no_leader, &group, CALM_MS))
        judge_fail(UNSTABLE_LEADER,
                   "n%u led term %" PRIu64 ", and that term ended although nothing had failed.", leader->id,
                   term);
    uint64_t rate = (testbed.messages - before) / CALM_SECONDS;
    if (rate > IDLE_MESSAGES_PER_S)
        judge_fail(TOO_MANY_MESSAGES,
                   "The idle cluster sent %" PRIu64 " messages per second, but the limit is %u.", rate,
                   IDLE_MESSAGES_PER_S);
}

/* A group, and the node that a step singles out. */
struct contest {
    uint32_t group;
    const struct host *host;
    uint64_t term; /* the highest one when the step began */
};

static bool is_outranked(const struct contest *contest)
{
    hosts_each (member, contest->group) {
        if (report_of(member)->status.term <= report_of(contest->host)->status.term)
            return false;
    }
    return true;
}

/* A current leader or a candidate may rightly keep the group from electing, so the demand ends in those cases. */
static bool is_succession_over(const void *arg)
{
    const struct contest *contest = arg;
    return leader_of(contest->group) || !report_of(contest->host)->status.is_leader || !is_outranked(contest);
}

static void expect_successor(uint32_t group, const struct host *deposed)
{
    uint64_t term = consensus.highest_term;
    hosts_each (host, ALL) {
        testbed.routes[deposed->id][host->id].cut = false;
        testbed.routes[host->id][deposed->id].cut = true;
    }
    if (!testbed_run(is_succession_over, &(struct contest){group, deposed, term}, PROGRESS_MS))
        judge_fail(
            report_of(first_host(group))->status.term > term ? NO_LEADER : NO_TIMEOUT,
            "For %u s, the group has elected no leader, while n%u sent heartbeats of the old term %" PRIu64
            ".",
            PROGRESS_SECONDS, deposed->id, report_of(deposed)->status.term);
}

/* Only an election of its own takes a node beyond the terms of all nodes that it can hear. */
static bool has_campaigned_or_leader(const void *arg)
{
    const struct contest *contest = arg;
    hosts_each (rival, contest->group & ~NODE(contest->host->id)) {
        if (report_of(rival)->status.term >= report_of(contest->host)->status.term)
            return leader_of(contest->group);
    }
    return report_of(contest->host)->status.term > contest->term;
}

static void expect_campaign(uint32_t group, struct host *slow)
{
    host_set_speed(slow, SLOW_PERCENT);
    if (!testbed_run(has_campaigned_or_leader, &(struct contest){group, slow, consensus.highest_term},
                     SLOW_SECONDS * UINT64_C(1000) * FULL_SPEED / SLOW_PERCENT))
        judge_fail(NO_TIMEOUT, "For %u s on its own clock, n%u has had no leader, but has begun no election.",
                   SLOW_SECONDS, slow->id);
}

static uint32_t count_hosts_beyond(uint64_t index)
{
    uint32_t count = 0;
    hosts_each (host, ALL)
        count += report_of(host)->applied > index;
    return count;
}

/* Code that has applied entries before has another mistake than code that never does. */
static enum violation suspect_of_silence(const struct host *leader, const struct call *call)
{
    if (facts_of(call)->index || call->state == CALL_REFUSED || !count_hosts_beyond(0))
        return NO_SERVICE;
    return count_hosts_beyond(report_of(leader)->applied) ? LEADER_BEHIND : REPLICATION_STALLS;
}

/* Sends new requests to the leader until one of them succeeds. Returns NULL after a violation. */
static const struct call *expect_success(uint32_t group, enum call_operation operation, uint32_t key)
{
    uint64_t deadline_us = testbed.sim->now_us + PROGRESS_MS * US_PER_MS;
    for (struct host *leader = expect_leader(group); leader; leader = expect_leader(group)) {
        const struct call *call = judge_call(leader, operation, key);
        testbed_run(call_is_answered, call, ANSWER_MS);
        if (call->state == CALL_SUCCEEDED)
            return call;
        if (testbed.sim->now_us >= deadline_us)
            judge_fail(suspect_of_silence(leader, call),
                       "For %u s, no request has succeeded. The last one was %s, which the leader n%u %s.",
                       PROGRESS_SECONDS, call_describe(call).text, leader->id,
                       call->state == CALL_REFUSED ? "refused" : "did not answer");
        testbed_run(NULL, NULL, RETRY_MS);
    }
    return NULL;
}

struct catch_up {
    const struct host *host;
    const struct call *put;
};

static bool has_caught_up(const void *arg)
{
    const struct catch_up *goal = arg;
    return facts_of(goal->put)->index && report_of(goal->host)->applied >= facts_of(goal->put)->index;
}

/* The put comes first, because a leader without a no-op entry commits nothing until a client writes. For the same reason,
 * a change of the leader during the wait calls for another put. */
static void expect_service(uint32_t group)
{
    const struct call *put = expect_success(group, CALL_PUT, 0);
    if (!put)
        return;
    for (uint32_t key = 0; key < RAFT_KEYS; key++) {
        expect_success(group, CALL_GET, key);
        judge_history();
    }
    hosts_each (host, group) {
        struct catch_up goal = {host, put};
        if (!testbed_run(has_caught_up, &goal, SETTLE_MS) && consensus.newest.term != facts_of(put)->term)
            expect_success(group, CALL_PUT, 0);
        if (!testbed_run(has_caught_up, &goal, PROGRESS_MS))
            judge_fail(
                count_hosts_beyond(0) > 1 ? REPLICATION_STALLS : NODE_BEHIND,
                "%u s after %s was acknowledged, n%u has not applied it. Its last applied index is %" PRIu64
                ".",
                PROGRESS_SECONDS, call_describe(put).text, host->id, report_of(host)->applied);
    }
}

void script_expect(const struct script_step *step)
{
    uint32_t group = step->who;
    bool is_majority = 2 * (uint32_t)__builtin_popcount(group) > testbed.nodes;
    KV_ASSERT(is_majority == (step->verb != EXPECT_NO_LEADER));
    switch (step->verb) {
    case EXPECT_LEADER: expect_leader(group); break;
    case EXPECT_NO_LEADER: expect_no_leader(group); break;
    case EXPECT_STALEMATE: expect_stalemate(group); break;
    case EXPECT_CALM: expect_calm(group); break;
    case EXPECT_SUCCESSOR: expect_successor(group, first_host(step->peers)); break;
    case EXPECT_CAMPAIGN: expect_campaign(group, first_host(step->peers)); break;
    default: expect_service(group);
    }
}
