/* Election Safety and State Machine Safety (figure 3 of the paper), and the meaning of a refusal. */
#include "course/raft/judge.h"

#include <inttypes.h>
#include <stdio.h>

#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"

/* The first report of an index. */
struct commit {
    const struct call *call; /* NULL for a no-op */
    uint32_t node;
    struct raft_status status;
};

struct consensus consensus;

void rules_begin(const struct script *script)
{
    buf_deinit(&consensus.reigns);
    buf_deinit(&consensus.log);
    memset(&consensus, 0, sizeof consensus);
    testbed_init(&(struct testbed_config){.seed = script->seed,
                                          .nodes = script->nodes,
                                          .keys = RAFT_KEYS,
                                          .message_bytes = RAFT_MESSAGE_BYTES});
}

/* ---- Leaders */

/* Returns a reign with a term from `first` to `last`, or NULL. */
static const struct reign *find_reign(uint64_t first, uint64_t last)
{
    const struct reign *reigns = (const void *)consensus.reigns.data;
    for (size_t i = 0; i < consensus.reigns.len / sizeof *reigns; i++)
        if (reigns[i].term >= first && reigns[i].term <= last)
            return &reigns[i];
    return NULL;
}

static void begin_reign(struct reign reign)
{
    timeline_landmark(reign.leader, SKETCH_STATE, "leads term %" PRIu64, reign.term);
    const struct reign *earlier = find_reign(reign.term, reign.term);
    if (!earlier)
        KV_ASSERT(buf_append(&consensus.reigns, bytes_of(&reign, sizeof reign)) == KV_OK);
    else if (earlier->leader != reign.leader)
        judge_fail(TWO_LEADERS, "Term %" PRIu64 " has two leaders: first n%u, and then n%u.", reign.term,
                   earlier->leader, reign.leader);
    if (reign.term >= consensus.newest.term)
        consensus.newest = reign;
}

void judge_status(struct host *host, struct raft_status status)
{
    struct raft_status before = report_of(host)->status;
    host->topic = status.term;
    if (status.term == before.term && status.is_leader == before.is_leader)
        return;
    report_of(host)->status = status;
    if (status.term > consensus.highest_term)
        consensus.highest_term = status.term;
    if (status.is_leader)
        begin_reign((struct reign){status.term, host->id});
    else
        timeline_detail(host->id, SKETCH_STATE, "%s in term %" PRIu64, before.is_leader ? "steps down" : "is",
                        status.term);
}

/* ---- Requests */

static uint64_t committed_count(void)
{
    return consensus.log.len / sizeof(struct commit);
}

static enum violation suspect_of_read(const struct host *host)
{
    if (!report_of(host)->status.is_leader || report_of(host)->status.term < consensus.newest.term)
        return DEPOSED_READ;
    return report_of(host)->applied < committed_count() ? EARLY_READ : NOT_LINEARIZABLE;
}

void rules_on_call(const struct call *call)
{
    const struct host *host = &testbed.hosts[call->node];
    *facts_of(call) =
        (struct call_facts){.term = report_of(host)->status.term, .suspect = suspect_of_read(host)};
}

static void check_refusal(const struct call *call)
{
    if (call->state == CALL_REFUSED && facts_of(call)->index && call->request.operation == CALL_PUT)
        judge_fail(FALSE_REFUSAL, "n%u refused %s, but that put was applied at index %" PRIu64 ".",
                   call->node, call_describe(call).text, facts_of(call)->index);
}

void rules_on_answer(const struct call *call)
{
    consensus.unchecked_answers += call->state == CALL_SUCCEEDED;
    check_refusal(call);
}

/* ---- The log */

static struct phrase describe_entry(const struct commit *commit)
{
    return commit->call ? call_describe(commit->call) : (struct phrase){"a no-op"};
}

/* In figure 8, a leader commits an entry of an earlier term, and another node has led a term between those two. */
static const struct reign *find_rival(const struct commit *commit)
{
    if (!commit->call || !commit->status.is_leader || !commit->status.term)
        return NULL;
    return find_reign(facts_of(commit->call)->term + 1, commit->status.term - 1);
}

static void fail_by_conflict(uint64_t index, const struct commit *first, const struct commit *second)
{
    const struct reign *rival = find_rival(first);
    char origin[160] = "";
    if (rival)
        snprintf(origin, sizeof origin,
                 " The first entry dates from term %" PRIu64 ", and n%u led term %" PRIu64 ".",
                 facts_of(first->call)->term, rival->leader, rival->term);
    timeline_highlight_index(index);
    if (first->call)
        timeline_highlight_call(first->call);
    judge_fail(rival ? OLD_ENTRY_REPLACED : ENTRIES_DIFFER,
               "Two different entries were applied at index %" PRIu64
               ". First n%u applied %s, as %s of term %" PRIu64 ". Then n%u applied %s, as %s.%s",
               index, first->node, describe_entry(first).text,
               first->status.is_leader ? "the leader" : "a follower", first->status.term, second->node,
               describe_entry(second).text, second->status.is_leader ? "a later leader" : "a follower",
               origin);
}

static void record_entry(uint64_t index, const struct commit *commit)
{
    char text[80];
    if (!timeline_is_recording())
        return;
    snprintf(text, sizeof text, "applies %" PRIu64 ": %s", index, describe_entry(commit).text);
    timeline_entry(commit->node, index, text);
}

void env_applied(uint64_t index, uint64_t request_id)
{
    struct host *host = host_calling(__func__);
    const struct call *call = host->state == HOST_DYING ? NULL : judge_find(__func__, request_id);
    if (judge.violation || host->state == HOST_DYING)
        return;
    /* A node may skip what others have applied, because it may have a snapshot. */
    if (index <= report_of(host)->applied || index > committed_count() + 1) {
        judge_fail(BROKEN_CONTRACT,
                   "n%u called env_applied() for index %" PRIu64 ", but its next index is %" PRIu64 ".",
                   host->id, index, report_of(host)->applied + 1);
        return;
    }
    report_of(host)->applied = index;
    struct commit commit = {call, host->id, report_of(host)->status};
    record_entry(index, &commit);
    if (index > committed_count())
        KV_ASSERT(buf_append(&consensus.log, bytes_of(&commit, sizeof commit)) == KV_OK);
    const struct commit *log = (const void *)consensus.log.data;
    if (log[index - 1].call != call) {
        fail_by_conflict(index, &log[index - 1], &commit);
    } else if (call) {
        facts_of(call)->index = index;
        check_refusal(call);
    }
}
